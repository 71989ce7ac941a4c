/* 1. A heartbeat gives the assignment, and Metadata the leaders of its partitions.
 * 2. A ShareFetch is outstanding at each of those leaders. The acquired records of each response are
 *    printed and acknowledged. While a slow reader takes them, all locks are renewed.
 * 3. Without --follow, the read ends when no leader has brought records, and the coordinator and the
 *    leaders confirm that nothing is available.
 * 4. At the end the sessions are closed, which releases what was not printed, and the member leaves.
 *
 * The outstanding requests together never ask for more records than the reader is expected to take.
 * After a signal, a retriable error or a new assignment, their records are printed before the sessions
 * are closed. A record whose acknowledgement fails is delivered again, so none is skipped. */
#include "controller/cli/commands/records/consume_share.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/compress/decompress.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/client/leader_requests.h"
#include "controller/cli/client/offsets.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/share_groups.h"
#include "proto/gen/api.h"
#include "proto/gen/share_acknowledge.h"
#include "proto/gen/share_fetch.h"
#include "proto/gen/share_group_heartbeat.h"
#include "proto/kafka_error.h"
#include "proto/share_member.h"

enum {
    REQUEST_MS = 10000,
    LEAVE_MS = 3000,
    WAIT_MS = 250,
    BRIEF_WAIT_MS = 20, /* while another leader may need the records that this one is asked for */
    IDLE_PER_WAIT = 8,  /* that wait grows to this fraction of the time without records */
    PAUSE_MS = 100,
    HEARTBEAT_MS_MAX = 1000,
    FETCH_RECORDS = 500,
    DELIVERY_MS = 1000, /* for which a slow reader's records are acquired in advance */
    FETCH_BYTES = 8 << 20,
    ACQUIRE_RECORD_LIMIT = 1,
    EPOCH_END = -1, /* of a member, and of a session */
};
enum { ACK_GAP, ACK_ACCEPT, ACK_RELEASE, ACK_REJECT, ACK_RENEW };

static const struct exchange heartbeat = EXCHANGE(API_SHARE_GROUP_HEARTBEAT, 1);
static const struct exchange share_fetch = EXCHANGE(API_SHARE_FETCH, 2);
static const struct exchange share_acknowledge = EXCHANGE(API_SHARE_ACKNOWLEDGE, 2);

struct source {
    struct offsets *at; /* the topic and its leaders */
    struct uuid id;
    int32_t *assigned;
    uint32_t assigned_n;
};

struct session {
    int32_t broker;
    int32_t epoch; /* of the next request; 0: it is not open */
    bool is_idle;  /* its last response had no records */
    /* From a ShareFetch until its records are acknowledged. */
    struct leader_request *fetch;
    int64_t asked_records;
    uint64_t locked_ms; /* before its records were acquired, or their locks renewed */
};

struct member {
    const struct consume_share_opts *opts;
    struct cli *cli;
    char id[UUID_TEXT_SIZE];
    int32_t epoch;
    uint64_t heartbeat_due_ms, progress_ms;
    struct source *sources;
    size_t sources_n;
    struct session sessions[LIMIT_BROKERS];
    size_t sessions_n;
    size_t turn; /* the session that gets the next ShareFetch */
    struct leader_requests fetches;
    bool is_outdated; /* the sessions do not fit the assignment or the leaders */
    int8_t ack;
    int64_t left;
    int64_t acquire_max; /* for the reader of a pipe */
    uint64_t poll_due_ms;
    int failed; /* while the records of a response are printed */
};

static bool keep_locks(void *arg);

static struct source *source_of(struct member *m, struct uuid topic_id)
{
    for (size_t i = 0; i < m->sources_n; i++)
        if (uuid_equal(m->sources[i].id, topic_id)) return &m->sources[i];
    return NULL;
}

static int fail_with(struct member *m, int16_t code, struct slice text)
{
    return cli_fail_with(m->cli, failure_of_kafka(code),
                         arena_printf(&m->cli->arena, "share group %s", m->opts->group), text);
}

/* ---- membership ---- */

/* Errors that a retry does not cure are left to the caller, which has the broker's message. */
static int16_t heartbeat_code(const void *response)
{
    int16_t code = ((const struct share_group_heartbeat_response *)response)->error_code;
    return failure_is_passing(code) ? code : 0;
}

static int send_heartbeat(struct member *m, struct share_group_heartbeat_response *r)
{
    const struct topic_set *topics = &m->opts->topics;
    struct share_group_heartbeat_request q;
    share_group_heartbeat_request_init(&q);
    q.group_id = slice_of_text(m->opts->group);
    q.member_id = slice_of_text(m->id);
    q.member_epoch = m->epoch;
    if (m->epoch == 0) {
        struct slice *names = arena_array(&m->cli->arena, topics->n, sizeof *names);
        ASSERT(names != NULL);
        for (size_t i = 0; i < topics->n; i++) names[i] = slice_of_text(topics->names[i]);
        q.subscribed_topic_names = (struct string_array){ .at = names, .n = (uint32_t)topics->n };
    }
    struct group_question ask = { m->opts->group, &heartbeat, &q, heartbeat_code };
    return groups_ask(m->cli, m->opts->brokers, &ask, r, NULL);
}

static void set_assignment(struct member *m, const struct share_group_heartbeat_assignment *given)
{
    for (size_t i = 0; i < m->sources_n; i++) m->sources[i].assigned_n = 0;
    for (uint32_t i = 0; i < given->topic_partitions.n; i++) {
        const struct int32_array *partitions = &given->topic_partitions.at[i].partitions;
        struct source *s = source_of(m, given->topic_partitions.at[i].topic_id);
        if (s == NULL || partitions->n == 0) continue;
        ARRAY_RESIZE(s->assigned, partitions->n);
        memcpy(s->assigned, partitions->at, partitions->n * sizeof *s->assigned);
        s->assigned_n = partitions->n;
    }
    m->is_outdated = true;
}

static int send_heartbeat_if_due(struct member *m)
{
    struct share_group_heartbeat_response r;
    if (loop_now_ms(&m->cli->loop) < m->heartbeat_due_ms) return CLI_DONE;
    int failed = send_heartbeat(m, &r);
    if (failed != CLI_DONE) return failed;
    if (m->epoch > 0 &&
        (r.error_code == KAFKA_UNKNOWN_MEMBER_ID || r.error_code == KAFKA_FENCED_MEMBER_EPOCH)) {
        cli_warn(m->cli, "share group %s dropped this member; joining again", m->opts->group);
        m->epoch = 0;
        return CLI_DONE;
    }
    if (r.error_code != 0) return fail_with(m, r.error_code, r.error_message);
    m->epoch = r.member_epoch;
    m->heartbeat_due_ms = loop_now_ms(&m->cli->loop) + (r.heartbeat_interval_ms < HEARTBEAT_MS_MAX
                                                            ? (uint64_t)r.heartbeat_interval_ms
                                                            : HEARTBEAT_MS_MAX);
    if (r.assignment != NULL) set_assignment(m, r.assignment);
    return CLI_DONE;
}

/* ---- sessions ---- */

static int32_t leader_of(const struct source *s, int32_t partition)
{
    const struct topic_place *place = &s->at->place;
    return (uint32_t)partition < place->partitions_n ? place->partitions[partition].leader : -1;
}

static int32_t next_epoch(struct session *s)
{
    int32_t epoch = s->epoch;
    s->epoch = epoch == INT32_MAX ? 1 : epoch + 1;
    return epoch;
}

/* If this fails, a broker releases the records when their locks expire. */
static void close_sessions(struct member *m)
{
    struct share_acknowledge_request q = { .group_id = slice_of_text(m->opts->group),
                                           .member_id = slice_of_text(m->id),
                                           .session_epoch = EPOCH_END };
    leader_requests_cancel(&m->fetches);
    for (const struct session *s = m->sessions; s < m->sessions + m->sessions_n; s++)
        if (s->epoch > 0)
            leader_requests_send(&m->fetches, leader_request_new(s->broker), &share_acknowledge, &q,
                                 LEAVE_MS);
    brokers_wait(m->opts->brokers);
    leader_requests_cancel(&m->fetches);
    m->sessions_n = 0;
}

static void add_session(struct member *m, int32_t broker)
{
    for (size_t i = 0; i < m->sessions_n; i++)
        if (m->sessions[i].broker == broker) return;
    if (broker < 0)
        m->is_outdated = true;
    else if (m->sessions_n < LIMIT_BROKERS)
        m->sessions[m->sessions_n++] = (struct session){ .broker = broker };
}

static int renew_sessions(struct member *m)
{
    close_sessions(m);
    m->is_outdated = false;
    offsets_refresh_all(m->sources->at, m->sources_n);
    for (struct source *s = m->sources; s < m->sources + m->sources_n; s++) {
        int failed = offsets_require(s->at);
        if (failed != CLI_DONE) return failed;
        if (!uuid_equal(s->id, s->at->place.id))
            return cli_fail(m->cli, CLI_NOT_FOUND, "topic %s was deleted and created again",
                            s->at->topic);
        for (uint32_t i = 0; i < s->assigned_n; i++) add_session(m, leader_of(s, s->assigned[i]));
    }
    return CLI_DONE;
}

/* Whether the error of a session or a partition goes away with new sessions. */
static bool is_retriable(int16_t code)
{
    return failure_is_passing(code) || code == KAFKA_SHARE_SESSION_NOT_FOUND ||
           code == KAFKA_INVALID_SHARE_SESSION_EPOCH || code == KAFKA_SHARE_SESSION_LIMIT_REACHED;
}

static int take_error(struct member *m, int16_t code, struct slice text)
{
    if (code == 0) return CLI_DONE;
    m->is_outdated = true;
    return is_retriable(code) ? CLI_DONE : fail_with(m, code, text);
}

/* ---- records ---- */

/* The records of one partition in a response, and the acknowledgements that they get. */
struct delivery {
    const char *topic;
    int32_t partition;
    struct share_acknowledge_acknowledgement_array acks; /* one for each acquired range */
    uint32_t next;                                       /* the range that has been reached */
    int64_t last_printed;
};

static void print_if_acquired(struct member *m, struct delivery *d, const struct record *r)
{
    while (d->next < d->acks.n && d->acks.at[d->next].last_offset < r->offset) d->next++;
    if (d->next == d->acks.n || r->offset < d->acks.at[d->next].first_offset) return;
    m->opts->print(m->opts->arg, d->topic, d->partition, r);
    if (!pipe_pacer_deliver(m->opts->pacer, keep_locks, m)) {
        m->left = 0;
        return;
    }
    d->acks.at[d->next].types.at[r->offset - d->acks.at[d->next].first_offset] = m->ack;
    d->last_printed = r->offset;
    m->left--;
}

static enum status print_batch(struct member *m, struct delivery *d, const struct record_batch *b)
{
    struct decompressed plain = { 0 };
    struct record_iterator it;
    if (!record_batch_crc_holds(b)) return STATUS_CORRUPT;
    if ((b->attributes & BATCH_CONTROL) != 0) return STATUS_OK;
    enum status s = decompress(record_batch_codec(b), b->records, DECOMPRESS_BYTES_MAX, &plain);
    if (s == STATUS_OK) {
        record_iterator_init(&it, b, plain.bytes);
        m->cli->upcoming.records = &it;
        for (struct record r; m->left > 0 && record_next(&it, &r);) print_if_acquired(m, d, &r);
        m->cli->upcoming.records = NULL;
        s = it.status;
    }
    decompressed_close(&plain);
    return s;
}

/* Every acquired offset begins as a gap, and keeps that type if there is no such record. */
static bool lay_out_acks(struct arena *a, const struct share_fetch_acquired_array *acquired,
                         struct share_acknowledge_acknowledgement_array *out)
{
    if (!share_acknowledge_acknowledgement_array_init(out, a, acquired->n)) return false;
    for (uint32_t i = 0; i < acquired->n; i++) {
        int64_t first = acquired->at[i].first_offset, last = acquired->at[i].last_offset;
        if (first < 0 || last < first || last - first >= INT32_MAX) return false;
        uint32_t n = (uint32_t)(last - first) + 1;
        out->at[i] = (struct share_acknowledge_acknowledgement){
            first, last, { .at = arena_array(a, n, sizeof(int8_t)), .n = n }
        };
        if (out->at[i].types.at == NULL) return false;
    }
    return true;
}

static void drop_unprinted(struct delivery *d)
{
    while (d->acks.n > 0 && d->acks.at[d->acks.n - 1].first_offset > d->last_printed) d->acks.n--;
    if (d->acks.n == 0) return;
    struct share_acknowledge_acknowledgement *last = &d->acks.at[d->acks.n - 1];
    if (last->last_offset > d->last_printed) last->last_offset = d->last_printed;
    last->types.n = (uint32_t)(last->last_offset - last->first_offset) + 1;
}

static int print_partition(struct member *m, const char *topic,
                           const struct share_fetch_partition_result *p, struct arena *a,
                           struct share_acknowledge_partition_array *acks)
{
    struct delivery d = { .topic = topic, .partition = p->index, .last_printed = -1 };
    struct slice bytes = records_piece(&p->records).slice;
    enum status s = lay_out_acks(a, &p->acquired, &d.acks) ? STATUS_OK : STATUS_MALFORMED;
    while (s == STATUS_OK && bytes.n > 0 && m->left > 0) {
        struct record_batch b;
        s = record_batch_view(bytes, &b);
        if (s != STATUS_OK) break;
        m->cli->upcoming.batches = bytes = slice_after(bytes, b.bytes.n);
        s = print_batch(m, &d, &b);
    }
    if (s != STATUS_OK)
        return cli_fail(m->cli, CLI_FAILED, "%s-%d: %s", topic, p->index, status_text(s));
    if (m->left == 0) drop_unprinted(&d);
    if (d.acks.n > 0)
        acks->at[acks->n++] = (struct share_acknowledge_partition){ p->index, d.acks };
    return CLI_DONE;
}

static int print_response(struct member *m, const struct share_fetch_response *r, struct arena *a,
                          struct share_acknowledge_topic_array *acks)
{
    int failed = take_error(m, r->error_code, r->error_message);
    ASSERT(share_acknowledge_topic_array_init(acks, a, r->topics.n));
    acks->n = 0;
    for (uint32_t i = 0; failed == CLI_DONE && i < r->topics.n; i++) {
        const struct share_fetch_topic_result *t = &r->topics.at[i];
        const struct source *s = source_of(m, t->topic_id);
        struct share_acknowledge_topic *to = &acks->at[acks->n];
        to->topic_id = t->topic_id;
        ASSERT(share_acknowledge_partition_array_init(&to->partitions, a, t->partitions.n));
        to->partitions.n = 0;
        for (uint32_t j = 0; failed == CLI_DONE && s != NULL && j < t->partitions.n; j++) {
            const struct share_fetch_partition_result *p = &t->partitions.at[j];
            failed = p->error_code != 0 ? take_error(m, p->error_code, p->error_message)
                                        : print_partition(m, s->at->topic, p, a, &to->partitions);
        }
        acks->n += to->partitions.n > 0;
    }
    return failed;
}

/* ---- one leader ---- */

static bool send_acks(struct member *m, struct session *s, struct arena *a,
                      struct share_acknowledge_request q)
{
    struct share_acknowledge_response r;
    struct err err;
    q.group_id = slice_of_text(m->opts->group);
    q.member_id = slice_of_text(m->id);
    q.session_epoch = next_epoch(s);
    bool is_done = brokers_ask(m->opts->brokers, s->broker, &share_acknowledge, &q, REQUEST_MS, a,
                               &r, &err) == STATUS_OK &&
                   r.error_code == 0;
    for (uint32_t i = 0; is_done && i < r.topics.n; i++)
        for (uint32_t j = 0; j < r.topics.at[i].partitions.n; j++)
            is_done &= r.topics.at[i].partitions.at[j].error_code == 0;
    return is_done;
}

static void acknowledge(struct member *m, struct session *s, struct arena *a,
                        struct share_acknowledge_topic_array acks)
{
    if (send_acks(m, s, a, (struct share_acknowledge_request){ .topics = acks })) return;
    m->is_outdated = true;
    cli_warn(m->cli, "broker %d did not confirm an acknowledgement, so records may be repeated",
             s->broker);
}

static struct share_acknowledge_topic renewals_of(const struct share_fetch_topic_result *t,
                                                  struct arena *a)
{
    struct share_acknowledge_topic renewals = { .topic_id = t->topic_id };
    ASSERT(share_acknowledge_partition_array_init(&renewals.partitions, a, t->partitions.n));
    for (uint32_t i = 0; i < t->partitions.n; i++) {
        struct share_acknowledge_partition *to = &renewals.partitions.at[i];
        to->index = t->partitions.at[i].index;
        if (!lay_out_acks(a, &t->partitions.at[i].acquired, &to->acknowledgements))
            to->acknowledgements.n = 0;
        for (uint32_t j = 0; j < to->acknowledgements.n; j++)
            memset(to->acknowledgements.at[j].types.at, ACK_RENEW,
                   to->acknowledgements.at[j].types.n);
    }
    return renewals;
}

/* If a renewal fails, so does the acknowledgement that follows, which reports it. */
static void renew_locks(struct member *m, struct session *s, const struct share_fetch_response *r)
{
    struct share_acknowledge_request q = { .is_renew_ack = true };
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    ASSERT(share_acknowledge_topic_array_init(&q.topics, &a, r->topics.n));
    for (uint32_t i = 0; i < q.topics.n; i++) q.topics.at[i] = renewals_of(&r->topics.at[i], &a);
    s->locked_ms = loop_now_ms(&m->cli->loop);
    (void)send_acks(m, s, &a, q);
    arena_close(&a);
}

static bool has_records(const struct share_fetch_response *r)
{
    for (uint32_t i = 0; r != NULL && i < r->topics.n; i++)
        for (uint32_t j = 0; j < r->topics.at[i].partitions.n; j++)
            if (r->topics.at[i].partitions.at[j].acquired.n > 0) return true;
    return false;
}

/* Also keeps those of the responses that arrive while the reader is busy. */
static bool keep_locks(void *arg)
{
    struct member *m = arg;
    uint64_t now_ms = loop_now_ms(&m->cli->loop);
    if (now_ms >= m->poll_due_ms) {
        m->poll_due_ms = now_ms + PAUSE_MS;
        loop_turn(&m->cli->loop);
        for (struct session *s = m->sessions; s < m->sessions + m->sessions_n; s++) {
            const struct share_fetch_response *r =
                s->fetch != NULL ? s->fetch->call.response : NULL;
            if (has_records(r) &&
                now_ms >= s->locked_ms + (uint64_t)r->acquisition_lock_timeout_ms / 3)
                renew_locks(m, s, r);
        }
    }
    if (now_ms < m->heartbeat_due_ms) return true;
    struct arena outer = scratch_begin(m->cli);
    m->failed = send_heartbeat_if_due(m);
    scratch_end(m->cli, outer);
    return m->failed == CLI_DONE && !m->opts->is_interrupted();
}

static void list_partitions(const struct member *m, int32_t broker, struct arena *a,
                            struct share_fetch_topic_array *out)
{
    ASSERT(share_fetch_topic_array_init(out, a, (uint32_t)m->sources_n));
    out->n = 0;
    for (const struct source *s = m->sources; s < m->sources + m->sources_n; s++) {
        struct share_fetch_topic *t = &out->at[out->n];
        t->topic_id = s->at->place.id;
        ASSERT(share_fetch_partition_array_init(&t->partitions, a, s->assigned_n));
        t->partitions.n = 0;
        for (uint32_t i = 0; i < s->assigned_n; i++)
            if (leader_of(s, s->assigned[i]) == broker)
                t->partitions.at[t->partitions.n++].index = s->assigned[i];
        out->n += t->partitions.n > 0;
    }
}

/* A record that is acquired and not printed loses one of its delivery attempts, and other members
 * cannot take it. The reader of a pipe may want only a few, or be slow, so the requests begin small and
 * follow its pace. */
static void adapt_to_reader(struct member *m, int64_t printed_n, uint64_t took_ms)
{
    if (m->opts->pacer->kind == PIPE_PACER_OFF || printed_n == 0) return;
    int64_t n = took_ms > DELIVERY_MS ? 1 + printed_n * DELIVERY_MS / (int64_t)took_ms
                                      : m->acquire_max + 3 * printed_n;
    m->acquire_max = n < FETCH_RECORDS ? n : FETCH_RECORDS;
}

static int deliver_response(struct member *m, const struct share_fetch_response *r, struct arena *a,
                            struct share_acknowledge_topic_array *acks)
{
    int64_t left_before = m->left;
    uint64_t began_ms = loop_now_ms(&m->cli->loop);
    int failed = print_response(m, r, a, acks);
    if (failed == CLI_DONE && !pipe_pacer_drain(m->opts->pacer, keep_locks, m)) failed = CLI_FAILED;
    if (m->left > 0)
        adapt_to_reader(m, left_before - m->left, loop_now_ms(&m->cli->loop) - began_ms);
    return failed;
}

static void send_fetch(struct member *m, struct session *s, int64_t records, int32_t wait_ms)
{
    s->fetch = leader_request_new(s->broker);
    struct share_fetch_request *q = arena_alloc(&s->fetch->arena, sizeof *q);
    *q = (struct share_fetch_request){
        .group_id = slice_of_text(m->opts->group),
        .member_id = slice_of_text(m->id),
        .session_epoch = next_epoch(s),
        .max_wait_ms = wait_ms,
        .min_bytes = 1,
        .max_bytes = FETCH_BYTES,
        .max_records = (int32_t)records,
        .batch_size = FETCH_RECORDS,
        .acquire_mode = ACQUIRE_RECORD_LIMIT,
    };
    if (q->session_epoch == 0) list_partitions(m, s->broker, &s->fetch->arena, &q->topics);
    s->asked_records = records;
    s->locked_ms = loop_now_ms(&m->cli->loop);
    s->fetch->context = s;
    s->fetch->call.is_long_poll = true;
    leader_requests_send(&m->fetches, s->fetch, &share_fetch, q, REQUEST_MS);
}

static bool are_all_idle(const struct member *m)
{
    for (size_t i = 0; i < m->sessions_n; i++)
        if (!m->sessions[i].is_idle) return false;
    return true;
}

/* A reader that takes fewer records than there are leaders makes these wait in turn. */
static int32_t choose_wait_ms(const struct member *m, int64_t total)
{
    if (!are_all_idle(m)) return BRIEF_WAIT_MS;
    uint64_t wait_ms = (loop_now_ms(&m->cli->loop) - m->progress_ms) / IDLE_PER_WAIT;
    if (total >= (int64_t)m->sessions_n || wait_ms > WAIT_MS) return WAIT_MS;
    return wait_ms > BRIEF_WAIT_MS ? (int32_t)wait_ms : BRIEF_WAIT_MS;
}

/* The last records of --count must not wait for an idle leader in every turn, but that leader must be
 * asked again in time, because it may have got records. */
static bool skips_turn(const struct member *m, const struct session *s)
{
    return s->is_idle && m->left <= FETCH_RECORDS &&
           loop_now_ms(&m->cli->loop) < s->locked_ms + WAIT_MS;
}

/* Divides the records that the reader is expected to take among the leaders. An idle leader is asked
 * for one. The others take turns at the rest, because small shares would each cost a commit. */
static void send_fetches(struct member *m)
{
    bool is_paced = m->opts->pacer->kind != PIPE_PACER_OFF;
    int64_t total = is_paced && m->acquire_max < m->left ? m->acquire_max : m->left;
    int64_t wanted = total < FETCH_RECORDS ? total : FETCH_RECORDS, unasked = total;
    bool are_idle = are_all_idle(m), is_busy = false;
    int32_t wait_ms = choose_wait_ms(m, total);
    for (const struct session *s = m->sessions; s < m->sessions + m->sessions_n; s++) {
        unasked -= s->asked_records;
        is_busy |= s->fetch != NULL && !s->is_idle;
    }
    for (size_t i = 0, first = m->turn; i < m->sessions_n; i++) {
        struct session *s = &m->sessions[(first + i) % m->sessions_n];
        if (s->fetch != NULL || (!are_idle && skips_turn(m, s))) continue;
        if (unasked <= 0 || (!s->is_idle && is_busy && unasked < wanted)) return;
        int64_t records = s->is_idle ? 1 : unasked < wanted ? unasked : wanted;
        send_fetch(m, s, records, wait_ms);
        unasked -= records;
        is_busy |= !s->is_idle;
        m->turn = (first + i + 1) % m->sessions_n;
    }
}

/* Waits for the next response, if a ShareFetch is outstanding. */
static int take_response(struct member *m)
{
    struct leader_request *fetch = leader_requests_next(&m->fetches);
    if (fetch == NULL) return CLI_DONE;
    struct session *s = fetch->context;
    struct share_acknowledge_topic_array acks = { 0 };
    int failed = CLI_DONE;
    s->is_idle = !has_records(fetch->call.response);
    if (fetch->call.response != NULL)
        failed = deliver_response(m, fetch->call.response, &fetch->arena, &acks);
    else
        m->is_outdated = true;
    if (failed == CLI_DONE) failed = cli_flush(m->cli);
    if (failed == CLI_DONE && acks.n > 0) acknowledge(m, s, &fetch->arena, acks);
    if (pipe_pacer_is_closed(m->opts->pacer)) m->left = 0;
    s->fetch = NULL;
    s->asked_records = 0;
    leader_request_free(fetch);
    return failed != CLI_DONE ? failed : m->failed;
}

/* ---- the end ---- */

enum holder { HELD_BY_NO_MEMBER, HELD_BY_OTHERS, HELD_BY_THIS_MEMBER };

static void mark_holder(const struct int32_array *partitions, enum holder holder,
                        enum holder *holders, uint32_t holders_n)
{
    for (uint32_t i = 0; i < partitions->n; i++)
        if ((uint32_t)partitions->at[i] < holders_n) holders[partitions->at[i]] = holder;
}

/* By partition number, in the command's arena. */
static enum holder *holders_of(struct member *m, const struct source *s,
                               const struct share_group_describe_group *group)
{
    uint32_t n = s->at->place.partitions_n;
    enum holder *holders = arena_array(&m->cli->arena, n, sizeof *holders);
    ASSERT(holders != NULL);
    for (uint32_t i = 0; i < group->members.n; i++) {
        const struct share_group_describe_member *other = &group->members.at[i];
        const struct share_group_describe_topic_partitions_array *topics =
            &other->assignment.topic_partitions;
        if (slice_equal_text(other->member_id, m->id)) continue;
        for (uint32_t j = 0; j < topics->n; j++)
            if (uuid_equal(topics->at[j].topic_id, s->at->place.id))
                mark_holder(&topics->at[j].partitions, HELD_BY_OTHERS, holders, n);
    }
    mark_holder(&(struct int32_array){ .at = s->assigned, .n = s->assigned_n }, HELD_BY_THIS_MEMBER,
                holders, n);
    return holders;
}

static int ask_for_work(struct member *m, const struct source *s, uint32_t partition,
                        bool *has_work)
{
    struct share_records_request q = { .group_id = slice_of_text(m->opts->group),
                                       .topic = slice_of_text(s->at->topic),
                                       .partition = (int32_t)partition };
    struct share_reply reply = { 0 };
    struct arena outer = scratch_begin(m->cli);
    int failed = share_groups_records(m->cli, m->opts->brokers, &q, &reply);
    scratch_end(m->cli, outer);
    *has_work = reply.has_work;
    return failed;
}

/* Empty responses do not prove that no record is available. The coordinator assigns a partition only
 * once its state exists, and a leader also responds without records if it has just been elected, is
 * still reading, or enforces a quota. */
static int confirm_drained(struct member *m, bool *is_drained)
{
    struct share_group_describe_group group;
    uint32_t elsewhere = 0;
    int failed = share_groups_describe(m->cli, m->opts->brokers, m->opts->group, &group);
    *is_drained = false;
    if (failed != CLI_DONE) return failed;
    for (const struct source *s = m->sources; s < m->sources + m->sources_n; s++) {
        const enum holder *holders = holders_of(m, s, &group);
        for (uint32_t i = 0; i < s->at->place.partitions_n; i++) {
            bool may_have_work = holders[i] == HELD_BY_NO_MEMBER;
            if (holders[i] == HELD_BY_THIS_MEMBER) failed = ask_for_work(m, s, i, &may_have_work);
            if (failed != CLI_DONE || may_have_work) return failed;
            elsewhere += holders[i] == HELD_BY_OTHERS;
        }
    }
    if (elsewhere > 0)
        cli_warn(m->cli,
                 "share group %s assigns %" PRIu32 " of the partitions only to other members, so "
                 "records may remain there",
                 m->opts->group, elsewhere);
    *is_drained = true;
    return CLI_DONE;
}

/* ---- the command ---- */

static bool is_fetching(const struct member *m)
{
    return m->fetches.oldest != NULL;
}

static bool may_be_drained(const struct member *m)
{
    return !m->opts->is_following && are_all_idle(m);
}

static int step(struct member *m, bool *is_drained)
{
    struct cli *cli = m->cli;
    int64_t left_before = m->left;
    int failed = send_heartbeat_if_due(m);
    if (failed == CLI_DONE && m->is_outdated && !is_fetching(m)) failed = renew_sessions(m);
    if (failed != CLI_DONE) return failed;
    if (!m->is_outdated && !may_be_drained(m)) send_fetches(m);
    failed = take_response(m);
    if (m->left != left_before) m->progress_ms = loop_now_ms(&cli->loop);
    if (failed != CLI_DONE || m->left == 0) return failed;
    bool is_working = is_fetching(m) || (m->sessions_n > 0 && !m->is_outdated);
    if (is_working && !is_fetching(m) && may_be_drained(m)) {
        failed = confirm_drained(m, is_drained);
        if (failed != CLI_DONE || *is_drained) return failed;
        for (size_t i = 0; i < m->sessions_n; i++) m->sessions[i].is_idle = false;
        is_working = false;
    }
    if (is_working) return CLI_DONE;
    loop_pause(&cli->loop, PAUSE_MS);
    if (m->opts->is_following || loop_now_ms(&cli->loop) - m->progress_ms <= cli->timeout_ms)
        return CLI_DONE;
    return cli_fail(
        cli, CLI_TIMED_OUT,
        "share group %s: no partition was readable for %g s; see flotilla cluster status",
        m->opts->group, (double)cli->timeout_ms / 1000);
}

static int read_all(struct member *m)
{
    bool is_drained = false;
    int failed = CLI_DONE;
    m->progress_ms = loop_now_ms(&m->cli->loop);
    while (failed == CLI_DONE && m->left > 0 && !is_drained &&
           (!m->opts->is_interrupted() || is_fetching(m))) {
        struct arena outer = scratch_begin(m->cli);
        failed = m->opts->is_interrupted() ? take_response(m) : step(m, &is_drained);
        scratch_end(m->cli, outer);
    }
    return failed;
}

static void leave(struct member *m)
{
    struct share_group_heartbeat_response r;
    close_sessions(m);
    if (m->epoch == 0) return;
    m->epoch = EPOCH_END;
    if (m->cli->timeout_ms > LEAVE_MS) m->cli->timeout_ms = LEAVE_MS;
    (void)send_heartbeat(m, &r); /* otherwise the session expires */
}

static int8_t ack_option(const struct args *args)
{
    const char *name = args_text(args, "ack", "accept");
    if (strcmp(name, "accept") == 0) return ACK_ACCEPT;
    return strcmp(name, "release") == 0 ? ACK_RELEASE : ACK_REJECT;
}

int consume_share(const struct consume_share_opts *opts)
{
    struct member m = { .opts = opts,
                        .cli = opts->cli,
                        .sources = calloc(opts->topics.n, sizeof *m.sources),
                        .sources_n = opts->topics.n,
                        .fetches.brokers = opts->brokers,
                        .ack = ack_option(opts->cli->args),
                        .left = opts->count,
                        .acquire_max = 1 };
    struct uuid id;
    struct offsets *topics = calloc(m.sources_n, sizeof *topics);
    ASSERT(m.sources != NULL && topics != NULL);
    env_random(m.cli->opts->env, &id, sizeof id);
    uuid_to_text(id, m.id);
    memcpy(m.id, CLI_MEMBER_PREFIX, sizeof CLI_MEMBER_PREFIX - 1);
    int failed =
        offsets_open_all(topics, m.sources_n, m.cli, opts->brokers, opts->topics.names, -1);
    for (size_t i = 0; i < m.sources_n; i++)
        m.sources[i] = (struct source){ &topics[i], .id = topics[i].place.id };
    if (failed == CLI_DONE) failed = read_all(&m);
    leave(&m);
    for (size_t i = 0; i < m.sources_n; i++) {
        free(m.sources[i].assigned);
        offsets_close(&topics[i]);
    }
    free(topics);
    free(m.sources);
    return failed;
}
