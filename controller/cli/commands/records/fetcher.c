/* A round of a read that ends takes these steps:
 *
 * 1. Send a Fetch to every leader of the first unfinished topic. It also names the leader's ranges of
 *    the following topics, so that many small topics cost no request each.
 * 2. Take the responses in the order of the leaders, so that the output does not depend on timing.
 * 3. Keep a response that has records of later topics. It takes the place of a Fetch in their step 1,
 *    unless the earlier topics have cut it short, which would change the order of the partitions.
 *
 * A round of a read that follows the topics takes these:
 *
 * 1. Send a long poll for all topics to every leader that has none outstanding.
 * 2. Take the first response. The other requests stay outstanding.
 *
 * After a retriable error, the leaders are looked up for the next round. A partition can then be in
 * two requests, so a result counts only while the range is where it was requested. Any other error is
 * reported, and ends the read. */
#include "controller/cli/commands/records/fetcher.h"

#include <inttypes.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "proto/kafka_error.h"

enum {
    REQUEST_MS = 10000,
    WAIT_MS = 250,     /* after which the command can heed a signal, or send a heartbeat */
    STEP_WAIT_MS = 10, /* the records exist, unless they lie beyond the last stable offset */
    PAUSE_MS = 100,
    ON_WAIT_MS = 1000,
    /* Many leaders share the first, but each may send the second. */
    ROUND_BYTES = 32 << 20,
    FETCH_BYTES_MIN = 1 << 20,
    AHEAD_RANGES = 1000, /* a Fetch with so many names no further topic */
};

static const struct exchange fetch = EXCHANGE(API_FETCH, 13);

struct asked_range {
    size_t source;
    struct consume_range *range;
    int64_t offset;
    const struct fetch_partition_result *result; /* NULL if the response has none */
    bool is_cut_short; /* a Fetch that began with its topic might have brought more */
};

typedef ARRAY_OF(struct asked_range) asked_ranges;

/* The context of a leader_request. */
struct leader_fetch {
    struct fetch_request request;
    struct asked_range *asked; /* in the order of the request */
    size_t asked_n;
    size_t next;      /* the first that has not been taken */
    size_t filled_n;  /* those from here on have brought no records */
    uint64_t lookups; /* of the fetcher, when it was sent */
};

struct leaders {
    int32_t at[LIMIT_BROKERS];
    size_t n;
};

static struct cli *cli_of(const struct fetcher *f)
{
    return f->topics->cli;
}

static bool is_done(const struct consume_range *range)
{
    return range->position >= range->end;
}

static bool is_source_finished(const struct fetch_source *s)
{
    for (uint32_t i = 0; i < s->n; i++)
        if (!is_done(&s->ranges[i])) return false;
    return true;
}

static const struct partition_place *place_of(const struct fetcher *f, size_t source,
                                              const struct consume_range *range)
{
    return &f->topics[source].place.partitions[range->partition];
}

/* A step goes on until it has something to show for itself, so that repeating it comes to an end. */
static bool is_spent(const struct fetcher *f)
{
    const struct consume_budget *b = f->budget;
    if (b == NULL || (f->advances == 0 && b->throttle_ms == 0)) return false;
    return b->fetched_bytes >= b->bytes || loop_now_ms(&cli_of(f)->loop) >= b->until_ms;
}

/* ---- requests ---- */

static void list_leaders(const struct fetcher *f, size_t source, struct leaders *out)
{
    const struct fetch_source *s = &f->sources[source];
    for (uint32_t i = 0; i < s->n && out->n < LIMIT_BROKERS; i++) {
        if (is_done(&s->ranges[i])) continue;
        int32_t leader = place_of(f, source, &s->ranges[i])->leader;
        size_t known = 0;
        while (known < out->n && out->at[known] != leader) known++;
        if (known == out->n) out->at[out->n++] = leader;
    }
}

/* Only a read_committed Fetch tells which transactions were aborted, and only a read_uncommitted one
 * goes beyond the last stable offset. A step therefore asks a leader for its stable ranges first. */
static bool reads_committed(const struct fetcher *f, int32_t leader)
{
    const struct fetch_source *s = &f->sources[f->first];
    if (f->budget == NULL) return f->topics->is_read_committed;
    for (const struct consume_range *r = s->ranges; r < s->ranges + s->n; r++)
        if (!is_done(r) && !r->is_unstable && place_of(f, f->first, r)->leader == leader)
            return true;
    return false;
}

static void add_topic(struct fetcher *f, size_t source, struct leader_request *to,
                      asked_ranges *asked)
{
    struct leader_fetch *lf = to->context;
    const struct fetch_source *s = &f->sources[source];
    ARRAY_OF(struct consume_range *) ranges = { 0 };
    for (struct consume_range *r = s->ranges; r < s->ranges + s->n; r++)
        if (!is_done(r) && place_of(f, source, r)->leader == to->call.node_id &&
            !(lf->request.isolation_level == 1 && r->is_unstable))
            ARRAY_APPEND(&ranges, r);
    if (ranges.n == 0) return;
    struct fetch_plan plan = s->plan;
    plan.is_following = f->is_following || source != f->first;
    size_t n = fetch_plan_choose(&plan, ranges.at, ranges.n);
    struct fetch_topic *t = &lf->request.topics.at[lf->request.topics.n++];
    t->topic_id = f->topics[source].place.id;
    ASSERT(fetch_partition_array_init(&t->partitions, &to->arena, (uint32_t)n));
    for (size_t i = 0; i < n; i++) {
        struct consume_range *r = ranges.at[i];
        struct fetch_partition *p = &t->partitions.at[i];
        p->index = r->partition;
        p->current_leader_epoch = place_of(f, source, r)->leader_epoch;
        p->fetch_offset = r->position;
        p->max_bytes = fetch_plan_max_bytes(&s->plan, r);
        ARRAY_APPEND(asked, (struct asked_range){ source, r, .offset = r->position });
    }
    ARRAY_FREE(&ranges);
}

/* The Fetch names up to `topics_n` topics, and is one of `leaders_n` that are outstanding together. */
static void send_fetch(struct fetcher *f, int32_t leader, size_t topics_n, size_t leaders_n)
{
    struct leader_request *r = leader_request_new(leader);
    struct leader_fetch *lf = r->context = arena_alloc(&r->arena, sizeof *lf);
    struct fetch_request *q = &lf->request;
    asked_ranges asked = { 0 };
    int32_t share_bytes = ROUND_BYTES / (int32_t)leaders_n;
    if (share_bytes < FETCH_BYTES_MIN) share_bytes = FETCH_BYTES_MIN;
    fetch_request_init(q);
    q->max_wait_ms = f->budget != NULL ? STEP_WAIT_MS : WAIT_MS;
    q->min_bytes = 1;
    q->isolation_level = reads_committed(f, leader) ? 1 : 0;
    q->max_bytes = f->sources[f->first].plan.fetch_bytes;
    if (q->max_bytes > share_bytes) q->max_bytes = share_bytes;
    if (f->budget != NULL && q->isolation_level == 0) topics_n = 1;
    ASSERT(fetch_topic_array_init(&q->topics, &r->arena, (uint32_t)topics_n));
    q->topics.n = 0;
    for (size_t i = 0; i < topics_n && (f->is_following || asked.n < AHEAD_RANGES); i++)
        add_topic(f, (f->first + i) % f->n, r, &asked);
    lf->asked = arena_array(&r->arena, asked.n, sizeof *asked.at);
    ASSERT(asked.n > 0 && lf->asked != NULL);
    for (; lf->asked_n < asked.n; lf->asked_n++) lf->asked[lf->asked_n] = asked.at[lf->asked_n];
    ARRAY_FREE(&asked);
    lf->lookups = f->lookups;
    r->call.is_long_poll = f->is_following || f->on_wait != NULL;
    leader_requests_send(&f->requests, r, &fetch, q, REQUEST_MS);
}

/* ---- responses ---- */

/* A read that follows needs one response, and any other read needs all. */
static bool lacks_responses(const struct fetcher *f)
{
    size_t running_n = 0, n = 0;
    for (const struct leader_request *r = f->requests.oldest; r != NULL; r = r->next, n++)
        running_n += r->call.is_running;
    return running_n > 0 && (!f->is_following || running_n == n);
}

static void on_wait_timer(struct env_timer *timer)
{
    loop_over(&cli_of(CONTAINER_OF(timer, struct fetcher, wait_timer))->loop);
}

/* On a slow link, a round can take longer than a group's session. Returns false if it is to stop. */
static bool await_responses(struct fetcher *f)
{
    struct env *env = cli_of(f)->loop.env;
    while (!f->sink.is_stopped && lacks_responses(f)) {
        if (f->on_wait != NULL) env_timer_start(env, &f->wait_timer, ON_WAIT_MS, on_wait_timer);
        brokers_wait_any(f->requests.brokers);
        env_timer_stop(env, &f->wait_timer);
        if (f->on_wait != NULL && lacks_responses(f)) f->sink.is_stopped = !f->on_wait(f->sink.arg);
    }
    return !f->sink.is_stopped;
}

static int require_topic(struct offsets *t, const struct topic_place *before)
{
    int failed = offsets_require(t);
    if (failed != CLI_DONE) return failed;
    if (!uuid_equal(before->id, t->place.id))
        return cli_fail(t->cli, CLI_NOT_FOUND, "topic %s was deleted and created again", t->topic);
    if (t->place.partitions_n >= before->partitions_n) return CLI_DONE;
    return cli_fail(t->cli, CLI_FAILED,
                    "a broker does not know the new partitions of topic %s yet; try again",
                    t->topic);
}

static int look_up_leaders(struct fetcher *f)
{
    struct topic_place *before = calloc(f->n, sizeof *before);
    int failed = CLI_DONE;
    ASSERT(before != NULL);
    for (size_t i = 0; i < f->n; i++) before[i] = f->topics[i].place;
    loop_pause(&cli_of(f)->loop, PAUSE_MS);
    f->lookups++;
    f->needs_lookup = false;
    offsets_refresh_all(f->topics, f->n);
    for (size_t i = 0; failed == CLI_DONE && i < f->n; i++)
        if (f->n == 1 || !is_source_finished(&f->sources[i]))
            failed = require_topic(&f->topics[i], &before[i]);
    free(before);
    return failed;
}

/* After OFFSET_OUT_OF_RANGE. The lookup drops the cached log start offsets. */
static bool skip_trimmed(struct fetcher *f, struct consume_range *r)
{
    int64_t start = -1;
    if (!r->skips_trimmed || look_up_leaders(f) != CLI_DONE ||
        offsets_find(&f->topics[f->current], r->partition, TIMESTAMP_EARLIEST, &start) !=
            CLI_DONE ||
        start <= r->position)
        return false;
    r->position = start < r->end ? start : r->end;
    r->has_skipped = true;
    f->progress_ms = loop_now_ms(&cli_of(f)->loop);
    return true;
}

static void note_retriable(struct fetcher *f, const struct leader_fetch *lf)
{
    f->needs_lookup |= lf->lookups == f->lookups;
}

/* A response usually has the order of its request, so each search starts behind the last result. */
static void match_results(struct fetcher *f, struct leader_request *r)
{
    struct leader_fetch *lf = r->context;
    const struct fetch_response *response = r->call.response;
    if (response == NULL || response->error_code != 0) note_retriable(f, lf);
    if (response == NULL) return;
    if (f->budget != NULL) f->budget->throttle_ms = response->throttle_time_ms;
    size_t at = 0;
    for (uint32_t t = 0; t < response->topics.n; t++) {
        const struct fetch_topic_result *topic = &response->topics.at[t];
        for (uint32_t i = 0; i < topic->partitions.n; i++) {
            const struct fetch_partition_result *p = &topic->partitions.at[i];
            for (size_t tries = 0; tries < lf->asked_n; tries++) {
                size_t index = at++ % lf->asked_n;
                struct asked_range *a = &lf->asked[index];
                if (a->range->partition != p->index ||
                    !uuid_equal(f->topics[a->source].place.id, topic->topic_id))
                    continue;
                a->result = p;
                if (index >= lf->filled_n && records_size_bytes(&p->records) > 0)
                    lf->filled_n = index + 1;
                break;
            }
        }
    }
}

static int take_result(struct fetcher *f, const struct leader_fetch *lf,
                       const struct asked_range *a)
{
    const struct fetch_partition_result *p = a->result;
    struct consume_range *r = a->range;
    struct fetch_plan *plan = &f->sources[a->source].plan;
    const char *topic = f->topics[a->source].topic;
    if (p == NULL || r->position != a->offset || is_done(r)) return CLI_DONE;
    f->current = a->source;
    if (p->error_code != 0 && failure_is_passing(p->error_code)) {
        note_retriable(f, lf);
        return CLI_DONE;
    }
    if (p->error_code == KAFKA_OFFSET_OUT_OF_RANGE && skip_trimmed(f, r)) return CLI_DONE;
    if (p->error_code != 0)
        return cli_fail(cli_of(f), failure_of_kafka(p->error_code).exit,
                        "%s-%d, at offset %" PRId64 ": %s", topic, p->index, r->position,
                        failure_of_kafka(p->error_code).text);
    int failed = consume_take(cli_of(f), topic, r, p, plan, &f->sink);
    if (r->position > a->offset) {
        f->advances++;
        fetch_plan_end_turn(plan, r);
    }
    if (f->budget != NULL) {
        f->budget->fetched_bytes += records_size_bytes(&p->records);
        r->is_unstable |= p->last_stable_offset >= 0 && r->position >= p->last_stable_offset;
    }
    return failed;
}

/* Takes the results of the response's next topic. */
static int take_topic(struct fetcher *f, struct leader_fetch *lf)
{
    size_t first = lf->next, source = lf->asked[first].source;
    uint64_t advances = f->advances;
    int failed = CLI_DONE;
    for (; lf->next < lf->asked_n && lf->asked[lf->next].source == source; lf->next++)
        if (failed == CLI_DONE && !f->sink.is_stopped)
            failed = take_result(f, lf, &lf->asked[lf->next]);
    /* Ranges that bring nothing must not keep the others from being asked. */
    for (size_t i = first; f->advances == advances && i < lf->next; i++)
        fetch_plan_end_turn(&f->sources[source].plan, lf->asked[i].range);
    return failed;
}

/* ---- a read that follows ---- */

static int follow(struct fetcher *f)
{
    struct leaders leaders = { .n = 0 };
    for (size_t i = 0; i < f->n; i++) list_leaders(f, i, &leaders);
    for (size_t i = 0; i < leaders.n; i++)
        if (!leader_requests_has(&f->requests, leaders.at[i]))
            send_fetch(f, leaders.at[i], f->n, leaders.n);
    struct leader_request *r = await_responses(f) ? leader_requests_next(&f->requests) : NULL;
    if (r == NULL) return CLI_DONE;
    struct leader_fetch *lf = r->context;
    uint64_t advances = f->advances;
    int failed = CLI_DONE;
    match_results(f, r);
    while (failed == CLI_DONE && lf->next < lf->asked_n) {
        /* The first topic with records goes last, so that it cannot fill every response. */
        if (f->advances == advances) f->first = (lf->asked[lf->next].source + 1) % f->n;
        failed = take_topic(f, lf);
    }
    leader_request_free(r);
    return failed;
}

/* ---- a read that ends ---- */

/* Only the first batch of a response may exceed a partition's limit, and the response has a limit too. */
static void mark_cut_short(struct fetcher *f, struct leader_fetch *lf)
{
    size_t before_bytes = 0;
    for (size_t first = 0, end = 0; first < lf->filled_n; first = end) {
        size_t source = lf->asked[first].source;
        size_t limit_bytes = (size_t)f->sources[source].plan.partition_bytes;
        bool is_cut_short = false;
        for (; end < lf->asked_n && lf->asked[end].source == source; end++) {
            const struct fetch_partition_result *p = lf->asked[end].result;
            size_t size_bytes = p != NULL ? records_size_bytes(&p->records) : 0;
            is_cut_short |=
                size_bytes == 0 || before_bytes + limit_bytes > (size_t)lf->request.max_bytes;
            before_bytes += size_bytes;
        }
        if (first == 0 || !is_cut_short) continue;
        for (size_t i = first; i < end; i++) lf->asked[i].is_cut_short = true;
        f->cut_short = source;
    }
}

static void drop_used_responses(struct fetcher *f)
{
    size_t kept = 0;
    for (size_t i = 0; i < f->ahead.n; i++) {
        struct leader_fetch *lf = f->ahead.at[i]->context;
        while (lf->next < lf->filled_n &&
               (lf->asked[lf->next].source < f->first || lf->asked[lf->next].is_cut_short))
            lf->next++;
        if (lf->next < lf->filled_n)
            f->ahead.at[kept++] = f->ahead.at[i];
        else
            leader_request_free(f->ahead.at[i]);
    }
    f->ahead.n = kept;
}

static struct leader_fetch *kept_response(const struct fetcher *f, int32_t leader)
{
    for (size_t i = 0; i < f->ahead.n; i++)
        if (f->ahead.at[i]->call.node_id == leader) return f->ahead.at[i]->context;
    return NULL;
}

static int read_first_topic(struct fetcher *f)
{
    struct leaders leaders = { .n = 0 };
    while (f->first + 1 < f->n && is_source_finished(&f->sources[f->first])) f->first++;
    drop_used_responses(f);
    list_leaders(f, f->first, &leaders);
    for (size_t i = 0; i < leaders.n; i++) {
        const struct leader_fetch *kept = kept_response(f, leaders.at[i]);
        /* Topics that are cut short are large, and the next one would probably be fetched twice too. */
        bool reads_ahead = kept == NULL && (f->cut_short == 0 || f->cut_short != f->first);
        if (kept == NULL || kept->asked[kept->next].source != f->first)
            send_fetch(f, leaders.at[i], reads_ahead ? f->n - f->first : 1, leaders.n);
    }
    if (!await_responses(f)) leaders.n = 0;
    int failed = CLI_DONE;
    for (size_t i = 0; i < leaders.n && failed == CLI_DONE && !is_spent(f); i++) {
        struct leader_fetch *lf = kept_response(f, leaders.at[i]);
        if (leader_requests_has(&f->requests, leaders.at[i])) {
            struct leader_request *r = leader_requests_next(&f->requests);
            match_results(f, r);
            ARRAY_APPEND(&f->ahead, r);
            lf = r->context;
            mark_cut_short(f, lf);
        }
        failed = take_topic(f, lf);
    }
    leader_requests_cancel(&f->requests);
    drop_used_responses(f);
    return failed;
}

/* ---- rounds ---- */

bool fetcher_is_finished(const struct fetcher *f)
{
    for (size_t i = f->is_following ? 0 : f->first; i < f->n; i++)
        if (!is_source_finished(&f->sources[i])) return false;
    return true;
}

int fetcher_round(struct fetcher *f)
{
    struct cli *cli = cli_of(f);
    uint64_t advances = f->advances;
    f->sink.is_stopped = false;
    int failed = f->is_following ? follow(f) : read_first_topic(f);
    int flushed = cli_flush(cli);
    if (failed == CLI_DONE) failed = flushed;
    if (failed == CLI_DONE && f->needs_lookup) failed = look_up_leaders(f);
    if (f->advances != advances) f->progress_ms = loop_now_ms(&cli->loop);
    if (failed != CLI_DONE || f->is_following || f->sink.is_stopped || fetcher_is_finished(f) ||
        loop_now_ms(&cli->loop) - f->progress_ms <= cli->timeout_ms)
        return failed;
    return cli_fail(cli, CLI_TIMED_OUT,
                    "%s: no records arrived for %g s, although the end was not reached; see "
                    "flotilla cluster status, and for records in a bucket flotilla remote status",
                    f->topics[f->first].topic, (double)cli->timeout_ms / 1000);
}

int fetcher_run(struct fetcher *f)
{
    int failed = CLI_DONE;
    fetcher_restart(f);
    while (failed == CLI_DONE && !f->sink.is_stopped && !fetcher_is_finished(f) && !is_spent(f))
        failed = fetcher_round(f);
    fetcher_close(f);
    return failed;
}

void fetcher_restart(struct fetcher *f)
{
    fetcher_close(f);
    f->requests.brokers = f->topics->brokers;
    f->sink.shows_aborted = f->budget != NULL;
    f->first = f->cut_short = 0;
    f->progress_ms = loop_now_ms(&cli_of(f)->loop);
}

void fetcher_close(struct fetcher *f)
{
    leader_requests_cancel(&f->requests);
    for (size_t i = 0; i < f->ahead.n; i++) leader_request_free(f->ahead.at[i]);
    ARRAY_FREE(&f->ahead);
}

int consume_step(struct offsets *at, struct consume_range *ranges, uint32_t n,
                 struct consume_budget *budget, consume_record_cb on_record, void *arg)
{
    struct fetch_source s = { ranges, n, budget != NULL ? *budget->plan : FETCH_PLAN_OF_COMMAND };
    int failed = fetcher_run(&(struct fetcher){
        .topics = at, .sources = &s, .n = 1, .sink = { on_record, .arg = arg }, .budget = budget });
    if (budget != NULL) *budget->plan = s.plan;
    return failed;
}

int consume_ranges(struct offsets *at, struct consume_range *ranges, uint32_t n,
                   consume_record_cb on_record, void *arg)
{
    return consume_step(at, ranges, n, NULL, on_record, arg);
}
