/* Compares the offsets and records of every partition.
 *
 * 1. Note the source's last stable offsets. Whatever is written later is not compared.
 * 2. Wait while the copies approach those offsets and the source's log starts.
 * 3. Report ends and starts that do not fit together.
 * 4. Compare the records of a few partitions at a time. Each round sends one Fetch to every leader
 *    that a comparison waits for, in both clusters.
 *
 * After an error, the leaders are looked up again. A partition that makes no progress for two minutes,
 * or for --timeout, is reported as not compared. */
#include <inttypes.h>

#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "controller/cli/commands/mirror/mirror_wait.h"
#include "controller/cli/commands/mirror/verify.h"
#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "proto/kafka_error.h"

enum {
    PAUSE_MS = 200,
    /* Kafka can take 20 s to replace a leader, and giving up discards hours of comparing. */
    STALL_MS_MAX = 120000,
    WINDOW = 64,            /* partitions that are compared at once */
    ROUND_BYTES = 16 << 20, /* from one broker */
    PARTITION_BYTES_MIN = LIMIT_BATCH_BYTES_DEFAULT,
    PARTITION_BYTES_MAX = 4 << 20,
    FETCH_VERSION = 12, /* the last that names topics */
    FETCH_WAIT_MS = 100,
    /* A broker may also return nothing because of a quota or of its memory, so one is no proof. */
    EMPTY_RESPONSES_AT_END = 5,
    KEYS_MAX = 4 << 20, /* of about 100 bytes each */
};

struct partition_check {
    const struct describe_mirrors_topic *topic;
    int32_t partition;
    bool is_compacted;
    int64_t promoted_at; /* -1 while the partition is a mirror */
    int64_t start[SIDES], end[SIDES];
    int64_t source_high_watermark;
    bool has_failed; /* and that has been reported */
    struct comparison *comparison;
    uint64_t progress_ms;
    unsigned empty_responses[SIDES];
    const char *last_error;
};

struct records_check {
    struct verification *v;
    struct partition_check *partitions;
    struct partition_offset *offsets; /* room for read_offsets */
    size_t n, begun;
    struct partition_check *window[WINDOW];
    size_t window_n, keys_left, rounds;
    bool needs_refresh[SIDES];
    struct ticker ticker;
};

static const char *name_of(struct records_check *c, const struct partition_check *p)
{
    return arena_printf(&c->v->arena, "%.*s/%d", (int)p->topic->name.n,
                        (const char *)p->topic->name.at, p->partition);
}

static void fail(struct records_check *c, struct partition_check *p, const char *why)
{
    if (!p->has_failed)
        findings_add(c->v->findings, FINDING_UNCHECKED, "records", name_of(c, p), "%s", why);
    p->has_failed = true;
}

static uint64_t now_of(const struct records_check *c)
{
    return loop_now_ms(&c->v->cli->loop);
}

/* ---- offsets ---- */

static void add_partitions(struct records_check *c, const struct describe_mirrors_topic *t,
                           bool is_compacted)
{
    uint32_t there = remote_topic(c->v->remotes[SIDE_SOURCE], t->name)->partitions.n;
    for (uint32_t i = 0; i < t->partitions.n && i < there; i++) {
        const struct describe_mirrors_partition *p = &t->partitions.at[i];
        c->partitions[c->n++] = (struct partition_check){
            .topic = t,
            .partition = p->partition,
            .is_compacted = is_compacted,
            .promoted_at = t->state == DESCRIBE_MIRRORS_STATE_PROMOTED ? p->end_offset : -1,
        };
    }
}

static void list_partitions(struct records_check *c)
{
    struct verification *v = c->v;
    const struct describe_mirrors_topic_array *topics = &v->mirror.topics;
    struct topic_settings *settings = arena_array(&v->arena, topics->n, sizeof *settings);
    size_t topics_n = 0, capacity = 0;
    for (uint32_t i = 0; i < topics->n; i++) {
        if (!verification_is_comparable(v, &topics->at[i])) continue;
        settings[topics_n++].topic = topics->at[i].name;
        capacity += topics->at[i].partitions.n;
    }
    inventory_settings(v->remotes[SIDE_LOCAL], settings, topics_n, &v->arena);
    c->partitions = arena_array(&v->arena, capacity, sizeof *c->partitions);
    c->offsets = arena_array(&v->arena, capacity, sizeof *c->offsets);
    for (const struct topic_settings *s = settings; s < settings + topics_n; s++) {
        if (s->failure == NULL)
            add_partitions(c, verification_topic(v, s->topic), inventory_config(s).is_compacted);
        else
            findings_add(v->findings, FINDING_UNCHECKED, "records", arena_text(&v->arena, s->topic),
                         "cannot tell whether it is compacted: %s", s->failure);
    }
}

static int64_t *field_of(struct partition_check *p, enum side side, enum offset_kind kind)
{
    if (kind == OFFSET_START) return &p->start[side];
    return side == SIDE_SOURCE && kind == OFFSET_END ? &p->source_high_watermark : &p->end[side];
}

/* Returns whether one of them has changed in a partition that `is_awaited`. */
static bool read_offsets(struct records_check *c, enum side side, enum offset_kind kind,
                         bool (*is_awaited)(const struct partition_check *p))
{
    struct partition_offset *asked = c->offsets;
    bool has_changed = false;
    size_t n = 0;
    for (const struct partition_check *p = c->partitions; p < c->partitions + c->n; p++)
        if (!p->has_failed)
            asked[n++] =
                (struct partition_offset){ .topic = p->topic->name, .partition = p->partition };
    inventory_offsets(c->v->remotes[side], kind, asked, n);
    for (struct partition_check *p = c->partitions; p < c->partitions + c->n; p++) {
        struct err err;
        if (p->has_failed) continue;
        const struct partition_offset *item = asked++;
        has_changed |=
            is_awaited != NULL && is_awaited(p) && *field_of(p, side, kind) != item->offset;
        *field_of(p, side, kind) = item->offset;
        if (item->offset >= 0) continue;
        remote_explain(c->v->remotes[side], item->error_code, SLICE_NULL, &err);
        fail(c, p, err.text);
    }
    return has_changed;
}

static bool is_behind(const struct partition_check *p)
{
    return !p->has_failed && verification_is_copying(p->topic) &&
           (p->end[SIDE_LOCAL] < p->end[SIDE_SOURCE] ||
            p->start[SIDE_LOCAL] < p->start[SIDE_SOURCE]);
}

static void await_copies(struct records_check *c)
{
    uint64_t progress_ms = now_of(c);
    for (;; loop_sleep(&c->v->cli->loop, PAUSE_MS)) {
        char line[80];
        size_t behind = 0;
        read_offsets(c, SIDE_LOCAL, OFFSET_START, NULL);
        if (read_offsets(c, SIDE_LOCAL, OFFSET_END, is_behind)) progress_ms = now_of(c);
        for (size_t i = 0; i < c->n; i++) behind += is_behind(&c->partitions[i]);
        if (behind == 0 || now_of(c) - progress_ms >= c->v->opts.catch_up_ms) return;
        snprintf(line, sizeof line, "verifying: waiting for %zu partitions to catch up", behind);
        ticker_show(c->v->cli, &c->ticker, line);
    }
}

/* `start` is the source's log start from before the wait. */
static void check_offsets(struct records_check *c, struct partition_check *p, int64_t start)
{
    struct findings *f = c->v->findings;
    if (p->promoted_at >= 0) p->end[SIDE_LOCAL] = p->promoted_at;
    if (p->end[SIDE_LOCAL] > p->source_high_watermark)
        findings_add(f, FINDING_DIFFERENCE, "offsets", name_of(c, p),
                     "copied up to %" PRId64 ", but the source ends at %" PRId64,
                     p->end[SIDE_LOCAL], p->source_high_watermark);
    if (p->promoted_at >= 0 && p->start[SIDE_LOCAL] > p->start[SIDE_SOURCE]) {
        findings_add(f, FINDING_NOTE, "offsets", name_of(c, p),
                     "its oldest records have been deleted here since the promotion");
        p->start[SIDE_SOURCE] = p->start[SIDE_LOCAL];
    } else if (p->promoted_at < 0 &&
               (p->start[SIDE_LOCAL] < start || p->start[SIDE_LOCAL] > p->start[SIDE_SOURCE])) {
        findings_add(f, FINDING_DIFFERENCE, "offsets", name_of(c, p),
                     "starts at %" PRId64 " at the source, but at %" PRId64 " here",
                     p->start[SIDE_SOURCE], p->start[SIDE_LOCAL]);
    }
    if (p->end[SIDE_LOCAL] > p->end[SIDE_SOURCE]) p->end[SIDE_LOCAL] = p->end[SIDE_SOURCE];
    /* Only the records can tell whether the offsets beyond the local end hold any. */
    int64_t last = c->v->opts.last, from = p->end[SIDE_LOCAL];
    if (!c->v->opts.skips[VERIFY_RECORDS]) from = last > 0 ? from - last : 0;
    if (from > p->start[SIDE_SOURCE]) p->start[SIDE_SOURCE] = from;
}

/* The source's offsets only rise, so they are read once more after the local ones. */
static void compare_offsets(struct records_check *c)
{
    int64_t *starts = arena_array(&c->v->arena, c->n, sizeof *starts);
    read_offsets(c, SIDE_SOURCE, OFFSET_START, NULL);
    read_offsets(c, SIDE_SOURCE, OFFSET_STABLE, NULL);
    for (size_t i = 0; i < c->n; i++) starts[i] = c->partitions[i].start[SIDE_SOURCE];
    await_copies(c);
    read_offsets(c, SIDE_SOURCE, OFFSET_START, NULL);
    read_offsets(c, SIDE_SOURCE, OFFSET_END, NULL);
    for (size_t i = 0; i < c->n; i++)
        if (!c->partitions[i].has_failed) check_offsets(c, &c->partitions[i], starts[i]);
}

/* ---- one round of fetches ---- */

struct leader_fetch {
    struct broker_request remote;
    struct fetch_request request;
    struct fetch_topic topics[WINDOW];
    struct fetch_partition partitions[WINDOW];
    struct partition_check *checks[WINDOW];
    uint32_t n;
};

static struct leader_fetch *fetch_for(struct leader_fetch *fetches, size_t *n, int32_t leader)
{
    for (size_t i = 0; i < *n; i++)
        if (fetches[i].remote.node_id == leader) return &fetches[i];
    struct leader_fetch *f = &fetches[(*n)++];
    f->remote = (struct broker_request){ API_FETCH, FETCH_VERSION, leader, .request = &f->request };
    fetch_request_init(&f->request);
    f->request.max_wait_ms = FETCH_WAIT_MS;
    f->request.min_bytes = 1;
    f->request.max_bytes = ROUND_BYTES;
    f->request.isolation_level = 1;
    f->request.topics = (struct fetch_topic_array){ .at = f->topics };
    return f;
}

static void fetch_add(struct leader_fetch *f, struct partition_check *p, int64_t offset,
                      int32_t max_bytes)
{
    struct fetch_topic_array *topics = &f->request.topics;
    struct fetch_partition *partition = &f->partitions[f->n];
    if (topics->n == 0 || !slice_equal(topics->at[topics->n - 1].name, p->topic->name))
        topics->at[topics->n++] =
            (struct fetch_topic){ .name = p->topic->name, .partitions.at = partition };
    topics->at[topics->n - 1].partitions.n++;
    fetch_partition_init(partition);
    partition->index = p->partition;
    partition->fetch_offset = offset;
    partition->max_bytes = max_bytes;
    f->checks[f->n++] = p;
}

/* Only the first partition of a Fetch gets a batch above its limit, so they take turns at being that. */
static size_t plan_fetches(struct records_check *c, enum side side, struct leader_fetch *fetches)
{
    size_t n = 0, share_bytes = ROUND_BYTES / c->window_n;
    if (share_bytes < PARTITION_BYTES_MIN) share_bytes = PARTITION_BYTES_MIN;
    if (share_bytes > PARTITION_BYTES_MAX) share_bytes = PARTITION_BYTES_MAX;
    for (size_t i = 0; i < c->window_n; i++) {
        struct partition_check *p = c->window[(c->rounds + i) % c->window_n];
        int64_t offset;
        if (!comparison_wants(p->comparison, side, &offset)) continue;
        int32_t leader = remote_leader(c->v->remotes[side], p->topic->name, p->partition);
        if (leader >= 0) {
            fetch_add(fetch_for(fetches, &n, leader), p, offset, (int32_t)share_bytes);
        } else {
            p->last_error =
                side == SIDE_SOURCE ? "it has no leader at the source" : "it has no leader here";
            c->needs_refresh[side] = true;
        }
    }
    return n;
}

static void follow_starts(struct records_check *c, struct partition_check *p)
{
    int64_t start[SIDES];
    for (int side = SIDE_LOCAL; side >= SIDE_SOURCE; side--) {
        struct partition_offset item = { .topic = p->topic->name, .partition = p->partition };
        inventory_offsets(c->v->remotes[side], OFFSET_START, &item, 1);
        start[side] = item.offset;
    }
    if (p->promoted_at >= 0 && start[SIDE_LOCAL] > start[SIDE_SOURCE])
        start[SIDE_SOURCE] = start[SIDE_LOCAL];
    comparison_set_starts(p->comparison, start);
}

static void take_error(struct records_check *c, enum side side, struct partition_check *p,
                       int16_t error_code)
{
    struct err err;
    remote_explain(c->v->remotes[side], error_code, SLICE_NULL, &err);
    p->last_error = arena_printf(&c->v->arena, "%s", err.text);
    c->needs_refresh[side] = true;
    if (error_code == KAFKA_OFFSET_OUT_OF_RANGE)
        follow_starts(c, p);
    else if (!failure_is_passing(error_code))
        fail(c, p, err.text);
}

static void take_partition(struct records_check *c, enum side side, struct partition_check *p,
                           const struct fetch_partition_result *result, bool is_response_empty)
{
    int64_t offset;
    if (result->error_code != 0) {
        take_error(c, side, p, result->error_code);
    } else if (comparison_feed(p->comparison, side, result)) {
        p->progress_ms = now_of(c);
        p->empty_responses[side] = 0;
    } else if (!is_response_empty) {
        p->progress_ms = records_size_bytes(&result->records) == 0 ? now_of(c) : p->progress_ms;
    } else if (comparison_wants(p->comparison, side, &offset) &&
               result->last_stable_offset > offset &&
               ++p->empty_responses[side] == EMPTY_RESPONSES_AT_END) {
        comparison_feed_end(p->comparison, side);
        p->empty_responses[side] = 0;
    }
}

static bool is_empty(const struct fetch_response *response)
{
    for (uint32_t i = 0; i < response->topics.n; i++)
        for (uint32_t j = 0; j < response->topics.at[i].partitions.n; j++)
            if (records_size_bytes(&response->topics.at[i].partitions.at[j].records) > 0)
                return false;
    return response->throttle_time_ms == 0;
}

static void take_response(struct records_check *c, enum side side, const struct leader_fetch *f)
{
    const struct fetch_response *response = f->remote.response;
    for (uint32_t i = 0; i < f->n && (response == NULL || response->error_code != 0); i++) {
        f->checks[i]->last_error = response != NULL
                                       ? failure_of_kafka(response->error_code).text
                                       : arena_printf(&c->v->arena, "%s", f->remote.err.text);
        c->needs_refresh[side] = true;
    }
    if (response == NULL) return;
    bool has_nothing = is_empty(response);
    for (uint32_t i = 0; i < response->topics.n; i++) {
        const struct fetch_topic_result *t = &response->topics.at[i];
        for (uint32_t j = 0; j < t->partitions.n; j++)
            for (uint32_t k = 0; k < f->n; k++)
                if (f->checks[k]->partition == t->partitions.at[j].index &&
                    slice_equal(f->checks[k]->topic->name, t->name))
                    take_partition(c, side, f->checks[k], &t->partitions.at[j], has_nothing);
    }
}

static void fetch_round(struct records_check *c)
{
    struct leader_fetch *fetches[SIDES];
    size_t n[SIDES];
    struct arena arena;
    struct err ignored;
    arena_init(&arena, SIZE_MAX / 2);
    for (enum side side = 0; side < SIDES; side++) {
        fetches[side] = arena_array(&arena, c->window_n, sizeof *fetches[side]);
        n[side] = plan_fetches(c, side, fetches[side]);
        for (size_t i = 0; i < n[side]; i++)
            remote_start(c->v->remotes[side], &fetches[side][i].remote, &arena);
    }
    for (enum side side = 0; side < SIDES; side++) brokers_wait(c->v->remotes[side]->brokers);
    for (enum side side = 0; side < SIDES; side++)
        for (size_t i = 0; i < n[side]; i++) take_response(c, side, &fetches[side][i]);
    arena_close(&arena);
    c->rounds++;
    for (enum side side = 0; side < SIDES; side++) {
        if (!c->needs_refresh[side]) continue;
        loop_sleep(&c->v->cli->loop, PAUSE_MS);
        remote_refresh(c->v->remotes[side], &ignored);
        c->needs_refresh[side] = false;
    }
}

/* ---- the window ---- */

static void report_tally(struct records_check *c, const struct partition_check *p,
                         struct offset_tally tally, const char *what)
{
    if (tally.count > 0)
        findings_add(c->v->findings, FINDING_DIFFERENCE, "records", name_of(c, p),
                     "%s: %" PRId64 ", the first at offset %" PRId64, what, tally.count,
                     tally.first_offset);
}

static void end_comparison(struct records_check *c, struct partition_check *p)
{
    const struct comparison_result *r = comparison_result(p->comparison);
    if (r->failure.text[0] != '\0') fail(c, p, r->failure.text);
    report_tally(c, p, r->missing, "records that only the source has");
    report_tally(c, p, r->extra, "records that only this cluster has");
    report_tally(c, p, r->changed, "records that differ");
    report_tally(c, p, r->stale, "keys whose latest values differ");
    if (r->uncopied_offset >= 0)
        findings_add(c->v->findings, FINDING_DIFFERENCE, "offsets", name_of(c, p),
                     "offsets %" PRId64 " to %" PRId64 " of the source %s", r->uncopied_offset,
                     p->end[SIDE_SOURCE] - 1,
                     p->promoted_at >= 0 ? "were not copied before the promotion"
                                         : "are not copied yet");
    c->v->compared[VERIFY_RECORDS] += r->records;
    c->v->bytes += r->bytes;
    c->v->partitions += !p->has_failed;
    comparison_free(p->comparison);
}

static void begin_comparison(struct records_check *c, struct partition_check *p)
{
    struct comparison_opts opts = { .is_compacted = p->is_compacted, .keys_left = &c->keys_left };
    memcpy(opts.start, p->start, sizeof opts.start);
    memcpy(opts.end, p->end, sizeof opts.end);
    env_random(c->v->cli->opts->env, &opts.secret, sizeof opts.secret);
    p->comparison = comparison_new(&opts);
    p->progress_ms = now_of(c);
    c->window[c->window_n++] = p;
}

static void move_window(struct records_check *c)
{
    const struct cli *cli = c->v->cli;
    uint64_t stall_ms_max = args_has(cli->args, "timeout") ? cli->timeout_ms : STALL_MS_MAX;
    size_t kept = 0;
    for (size_t i = 0; i < c->window_n; i++) {
        struct partition_check *p = c->window[i];
        if (!comparison_is_done(p->comparison) && now_of(c) - p->progress_ms > stall_ms_max)
            fail(c, p, p->last_error != NULL ? p->last_error : "its records do not arrive");
        if (p->has_failed || comparison_is_done(p->comparison))
            end_comparison(c, p);
        else
            c->window[kept++] = p;
    }
    for (c->window_n = kept; c->window_n < WINDOW && c->begun < c->n; c->begun++)
        if (!c->partitions[c->begun].has_failed) begin_comparison(c, &c->partitions[c->begun]);
}

static void show_progress(struct records_check *c)
{
    char line[100], bytes[16];
    int64_t total_bytes = c->v->bytes;
    for (size_t i = 0; i < c->window_n; i++)
        total_bytes += comparison_result(c->window[i]->comparison)->bytes;
    snprintf(line, sizeof line, "verifying: %s of records, %zu of %zu partitions done",
             show_bytes((uint64_t)total_bytes, bytes), c->begun - c->window_n, c->n);
    ticker_show(c->v->cli, &c->ticker, line);
}

void verify_records(struct verification *v)
{
    struct records_check c = { .v = v, .keys_left = KEYS_MAX };
    c.ticker = (struct ticker){ .shown_ms = now_of(&c), .has_shown = true };
    list_partitions(&c);
    compare_offsets(&c);
    for (move_window(&c); c.window_n > 0; move_window(&c)) {
        fetch_round(&c);
        show_progress(&c);
    }
}
