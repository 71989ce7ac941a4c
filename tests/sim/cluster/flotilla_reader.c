/* A reader fetches from where it is, and asks Metadata when that fails: at the leader it knows, and, while
 * it follows what is written, in turn at all others, as followers serve, too. What has left the log before
 * it came is a hole in what it read. The gap after a forced recovery is no hole, because it excuses no
 * missing value. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/partition/partition_gap.h"
#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "proto/record.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

enum { FETCH_WAIT_MS = 200, FETCH_BYTES = 64 << 10 };
enum { KEYS_CHECKED = 256 /* last values that are looked for: more than any writer has keys */ };

/* ---- what was read ---- */

struct kafka_value {
    char name[KAFKA_NAME_SIZE]; /* "": it had left the log before it was read */
    uint64_t n;
    size_t offset;
};

struct kafka_log {
    struct kafka_value *at; /* one for each offset outside the gaps */
    size_t n, room;
    size_t end;    /* the next offset */
    int32_t epoch; /* of the last batch */
    bool is_compacted;
};

static bool is_hole(const struct kafka_value *v)
{
    return v->name[0] == '\0';
}

static struct kafka_value *log_next(struct kafka_log *log)
{
    if (log->n == log->room) {
        log->room = log->room * 2 + 1024;
        log->at = realloc(log->at, log->room * sizeof *log->at);
        ASSERT(log->at != NULL);
    }
    log->at[log->n] = (struct kafka_value){ .offset = log->end++ };
    return &log->at[log->n++];
}

static int compare_offset(const void *offset, const void *value)
{
    size_t a = *(const size_t *)offset, b = ((const struct kafka_value *)value)->offset;
    return (a > b) - (a < b);
}

/* NULL inside a gap. */
static const struct kafka_value *log_find(const struct kafka_log *log, size_t offset)
{
    return bsearch(&offset, log->at, log->n, sizeof *log->at, compare_offset);
}

static void log_skip_to(struct kafka_log *log, uint64_t offset)
{
    while (log->end < offset) log_next(log);
}

/* I7, P2 */
static void offsets_follow_each_other(struct kafka *k, const struct kafka_log *log, int64_t offset)
{
    if ((uint64_t)offset != log->end)
        kafka_fail(k, "offset %lld where %zu should follow", (long long)offset, log->end);
}

static void log_add(struct kafka *k, struct kafka_log *log, const struct record *r)
{
    if (log->is_compacted) log_skip_to(log, (uint64_t)r->offset);
    offsets_follow_each_other(k, log, r->offset);
    char text[64];
    struct kafka_value *v = log_next(log);
    slice_to_text(r->value, text, sizeof text);
    char *slash = strchr(text, '/');
    if (slash == NULL || slash - text >= KAFKA_NAME_SIZE)
        kafka_fail(k, "a record that nobody wrote at offset %lld: '%s'", (long long)r->offset,
                   text);
    snprintf(v->name, sizeof v->name, "%.*s", (int)(slash - text), text);
    v->n = strtoull(slash + 1, NULL, 10);
}

static void log_add_batch(struct kafka *k, struct kafka_log *log, const struct record_batch *b)
{
    struct record_iterator it;
    struct record r;
    if (!record_batch_crc_holds(b) || record_batch_is_internal(b))
        kafka_fail(k, "a batch at offset %lld that is none", (long long)b->base_offset);
    /* Only a log that has skipped terms here may also skip a whole gap. */
    if (b->leader_epoch - log->epoch >= SKIPPED_TERMS_MIN &&
        b->base_offset - (int64_t)log->end >= GAP_BURST_OFFSETS)
        log->end = (size_t)b->base_offset;
    log->epoch = b->leader_epoch;
    record_iterator_init(&it, b, b->records);
    while (record_next(&it, &r))
        if (r.offset >= (int64_t)log->end) log_add(k, log, &r);
    if (it.status != STATUS_OK) kafka_fail(k, "a batch whose records do not decode");
}

static void log_add_records(struct kafka *k, struct kafka_log *log, struct slice bytes)
{
    struct record_batch b;
    while (bytes.n > 0) {
        uint32_t size;
        if (record_batch_size(bytes, &size) != STATUS_OK || size > bytes.n)
            return; /* the last one may be cut by max_bytes */
        if (record_batch_view(slice_of(bytes.at, size), &b) != STATUS_OK)
            kafka_fail(k, "Fetch: a batch that does not decode");
        log_add_batch(k, log, &b);
        bytes = slice_of(bytes.at + size, bytes.n - size);
    }
}

void kafka_log_free(struct kafka_log *log)
{
    if (log == NULL) return;
    free(log->at);
    free(log);
}

uint64_t kafka_log_offsets(const struct kafka_log *log)
{
    return log->n;
}

uint64_t kafka_log_end(const struct kafka_log *log)
{
    return log->end;
}

uint64_t kafka_log_start(const struct kafka_log *log)
{
    uint64_t at = 0;
    while (at < log->n && is_hole(&log->at[at])) at++;
    return at < log->n ? log->at[at].offset : log->end;
}

/* ---- readers ---- */

struct kafka_reader {
    struct list node;
    struct kafka *kafka;
    struct kafka_finder at;
    struct kafka_request request;
    struct env_timer timer;
    struct kafka_log *log;
    int64_t high_watermark; /* as a leader told it last */
    bool asks_leader;       /* a follower's may be lower (KIP-392) */
    bool stops_at_end, is_at_end;
    bool avoids_followers;
    bool lost_its_place; /* what it wants is not in the log any more */
    size_t turn;
};

static void fetch_step(struct kafka_reader *r);
static void on_fetch_step(struct env_timer *t);
static void on_fetch_place(struct kafka_request *q, enum status result, struct reader *body);
static void on_fetched(struct kafka_request *q, enum status result, struct reader *body);
static void on_log_start(struct kafka_request *q, enum status result, struct reader *body);

static void fetch_in(struct kafka_reader *r, uint64_t ms)
{
    env_timer_start(r->kafka->env, &r->timer, ms, on_fetch_step);
}

static void on_fetch_step(struct env_timer *t)
{
    fetch_step(CONTAINER_OF(t, struct kafka_reader, timer));
}

struct kafka_reader *kafka_reader_new(struct kafka *k, const char *topic, int32_t partition)
{
    struct kafka_reader *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->kafka = k;
    r->log = calloc(1, sizeof *r->log);
    kafka_finder_init(&r->at, k, topic, partition);
    list_init(&r->node);
    list_push_back(&k->readers, &r->node);
    fetch_in(r, 0);
    return r;
}

void kafka_reader_avoid_followers(struct kafka_reader *r)
{
    r->avoids_followers = true;
}

uint64_t kafka_reader_offset(const struct kafka_reader *r)
{
    return r->log->end;
}

static size_t next_to_ask(struct kafka_reader *r)
{
    bool asks_leader = r->stops_at_end || ++r->turn % 2 == 0;
    return asks_leader ? kafka_at(r->kafka, r->at.place.leader) : r->turn / 2 % r->kafka->brokers_n;
}

static void fetch(struct kafka_reader *r)
{
    struct writer out;
    struct fetch_request q;
    struct fetch_topic t;
    struct fetch_partition p;
    fetch_request_init(&q);
    fetch_topic_init(&t);
    fetch_partition_init(&p);
    p.index = r->at.partition;
    p.current_leader_epoch = r->at.place.epoch;
    p.fetch_offset = (int64_t)r->log->end;
    p.max_bytes = FETCH_BYTES;
    t.topic_id = r->at.place.topic_id;
    t.partitions = (struct fetch_partition_array){ .at = &p, .n = 1 };
    q.max_wait_ms = FETCH_WAIT_MS;
    q.min_bytes = 1 + (int32_t)(r->log->end % 2); /* above 1, the broker counts before it reads */
    q.max_bytes = FETCH_BYTES;
    size_t broker = r->avoids_followers ? kafka_at(r->kafka, r->at.place.leader) : next_to_ask(r);
    r->asks_leader = broker == kafka_at(r->kafka, r->at.place.leader);
    if (!r->asks_leader) q.rack_id = slice_of_text("elsewhere"); /* else no follower serves it */
    q.topics = (struct fetch_topic_array){ .at = &t, .n = 1 };
    kafka_begin(r->kafka, &r->request, broker, API_FETCH, &out);
    fetch_request_encode(&out, r->request.version, &q);
    kafka_send(&r->request, &out, KAFKA_ANSWER_MS, on_fetched);
}

/* Where does the log begin? */
static void ask_log_start(struct kafka_reader *r)
{
    struct writer out;
    kafka_begin(r->kafka, &r->request, kafka_at(r->kafka, r->at.place.leader), API_LIST_OFFSETS,
                &out);
    kafka_list_offsets_encode(&out, r->request.version, r->at.topic, r->at.partition, -2);
    kafka_send(&r->request, &out, KAFKA_ANSWER_MS, on_log_start);
}

static void fetch_step(struct kafka_reader *r)
{
    if (r->kafka->is_ending || r->is_at_end || r->request.is_running) return;
    if (r->lost_its_place && kafka_finder_knows(&r->at))
        ask_log_start(r);
    else if (kafka_finder_knows(&r->at))
        fetch(r);
    else
        kafka_finder_ask(&r->at, &r->request, on_fetch_place);
}

static void on_fetch_place(struct kafka_request *q, enum status result, struct reader *body)
{
    struct kafka_reader *r = CONTAINER_OF(q, struct kafka_reader, request);
    struct kafka_place place;
    bool known = result == STATUS_OK &&
                 kafka_metadata_read(r->kafka, body, q->version, r->at.partition, &place);
    if (known) r->at.place = place;
    fetch_in(r, known ? 0 : KAFKA_RETRY_MS);
}

static void on_log_start(struct kafka_request *q, enum status result, struct reader *body)
{
    struct kafka_reader *r = CONTAINER_OF(q, struct kafka_reader, request);
    if (r->kafka->is_ending) return;
    fetch_in(r, KAFKA_RETRY_MS);
    r->at.place.leader = -1;
    if (result != STATUS_OK) return;
    int64_t start;
    int16_t error = kafka_list_offsets_read(r->kafka, body, q->version, &start);
    if (error == 0 && start <= (int64_t)r->log->end)
        kafka_fail(r->kafka, "%s-%d begins at %lld, and %zu is out of range", r->at.topic,
                   r->at.partition, (long long)start, r->log->end);
    if (error == 0) log_skip_to(r->log, (uint64_t)start);
    r->lost_its_place = error != 0;
}

/* I6, P2 */
static void a_reader_sees_no_high_watermark_fall(struct kafka_reader *r, int64_t told)
{
    if (told < r->high_watermark)
        kafka_fail(r->kafka, "a reader is told of a high watermark of %lld after %lld",
                   (long long)told, (long long)r->high_watermark);
    r->high_watermark = told;
}

static void judge_fetched(struct kafka_reader *r, const struct fetch_response *a)
{
    struct kafka *k = r->kafka;
    if (a->error_code != 0 || a->topics.n != 1 || a->topics.at[0].partitions.n != 1)
        kafka_fail(k, "Fetch: error %d, %u topics", a->error_code, a->topics.n);
    const struct fetch_partition_result *p = &a->topics.at[0].partitions.at[0];
    if (p->error_code == 0) {
        log_add_records(k, r->log, records_piece(&p->records).slice);
        if (p->records.n > 0 && (int64_t)r->log->end > p->high_watermark) /* P2 */
            kafka_fail(k, "records up to %zu were read, and committed is what lies before %lld",
                       r->log->end, (long long)p->high_watermark);
        if (r->asks_leader) a_reader_sees_no_high_watermark_fall(r, p->high_watermark);
        r->is_at_end = r->stops_at_end && (int64_t)r->log->end >= p->high_watermark;
        fetch_in(r, 1);
        return;
    }
    if (p->error_code == 1) {
        r->lost_its_place = true;
        fetch_in(r, 1);
        return;
    }
    if (!kafka_may_repeat(p->error_code))
        kafka_fail(k, "Fetch from %zu: error %d, high watermark %lld", r->log->end, p->error_code,
                   (long long)p->high_watermark);
    for (uint32_t i = 0; i < a->node_endpoints.n; i++)
        kafka_learn_broker(k, a->node_endpoints.at[i].node_id, a->node_endpoints.at[i].host,
                           a->node_endpoints.at[i].port);
    kafka_finder_hint(&r->at, p->current_leader.leader_id, p->current_leader.leader_epoch);
    fetch_in(r, KAFKA_RETRY_MS);
}

static void on_fetched(struct kafka_request *q, enum status result, struct reader *body)
{
    struct kafka_reader *r = CONTAINER_OF(q, struct kafka_reader, request);
    if (r->kafka->is_ending) return;
    if (result != STATUS_OK) {
        r->at.place.leader = -1;
        fetch_in(r, KAFKA_RETRY_MS);
        return;
    }
    struct fetch_response a;
    struct arena arena;
    arena_init(&arena, MIB(1));
    fetch_response_decode(body, q->version, &arena, &a);
    if (reader_done(body) != STATUS_OK) kafka_fail(r->kafka, "Fetch: it does not decode");
    judge_fetched(r, &a);
    arena_close(&arena);
}

static void reader_free(struct kafka_reader *r)
{
    list_remove(&r->node);
    env_timer_stop(r->kafka->env, &r->timer);
    kafka_log_free(r->log);
    free(r);
}

static bool reader_is_done(void *arg)
{
    const struct kafka_reader *r = arg;
    return r->is_at_end;
}

static bool reader_is_quiet(void *arg)
{
    const struct kafka_reader *r = arg;
    return !r->request.is_running;
}

static struct kafka_log *read_all(struct kafka *k, const char *topic, int32_t partition,
                                  uint64_t max_ms, bool is_compacted)
{
    struct kafka_reader *r = kafka_reader_new(k, topic, partition);
    r->log->is_compacted = is_compacted;
    r->stops_at_end = true;
    bool done = flotilla_run_until(k->f, reader_is_done, r, max_ms);
    r->is_at_end = true;
    ASSERT(flotilla_run_until(k->f, reader_is_quiet, r, 2 * KAFKA_ANSWER_MS));
    struct kafka_log *log = NULL;
    if (done) {
        log = r->log;
        r->log = NULL;
    }
    reader_free(r);
    return log;
}

struct kafka_log *kafka_read(struct kafka *k, const char *topic, int32_t partition, uint64_t max_ms)
{
    return read_all(k, topic, partition, max_ms, false);
}

struct kafka_log *kafka_read_compacted(struct kafka *k, const char *topic, int32_t partition,
                                       uint64_t max_ms)
{
    return read_all(k, topic, partition, max_ms, true);
}

/* ---- the end ---- */

void kafka_readers_end(struct kafka *k)
{
    LIST_FOR_EACH(node, &k->readers)
    env_timer_stop(k->env, &LIST_ENTRY(node, struct kafka_reader, node)->timer);
}

void kafka_readers_free(struct kafka *k)
{
    LIST_FOR_EACH_SAFE(node, &k->readers)
    reader_free(LIST_ENTRY(node, struct kafka_reader, node));
}

/* ---- the judge ---- */

static const struct kafka_writer *writer_of(struct kafka_writer *const *writers, size_t n,
                                            const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(kafka_writer_name(writers[i]), name) == 0) return writers[i];
    return NULL;
}

/* I10, P4. Without a gap, too, but where the log has one. */
static void records_stand_once_and_in_order(struct kafka *k, const struct kafka_log *log,
                                            const struct kafka_writer *w)
{
    uint64_t next = 0;
    bool may_skip = false;
    for (size_t at = 0; at < log->n; at++) {
        const struct kafka_value *v = &log->at[at];
        may_skip |= is_hole(v);
        if (strcmp(v->name, kafka_writer_name(w)) != 0) continue;
        if (v->n < next || (v->n > next && !may_skip))
            kafka_fail(k, "%s/%llu stands at offset %zu, where %llu should follow: %s", v->name,
                       (unsigned long long)v->n, v->offset, (unsigned long long)next,
                       v->n < next ? "doubled or out of order" : "values before it are lost");
        next = v->n + 1;
        may_skip = false;
    }
    if (next > kafka_writer_written(w))
        kafka_fail(k, "%s/%llu was never written", kafka_writer_name(w),
                   (unsigned long long)next - 1);
}

/* I7, P1. As far as this log goes. */
static void records_stand_where_they_were_acknowledged(struct kafka *k, const struct kafka_log *log,
                                                       const struct kafka_writer *w)
{
    const char *name = kafka_writer_name(w);
    for (uint64_t n = 0; n < kafka_writer_written(w); n++) {
        int64_t at = kafka_writer_offset(w, n);
        if (at < 0 || (uint64_t)at >= log->end) continue;
        const struct kafka_value *v = log_find(log, (size_t)at);
        if (v == NULL)
            kafka_fail(k, "LOST: %s/%llu was acknowledged at offset %lld, which a gap has skipped",
                       name, (unsigned long long)n, (long long)at);
        if (!is_hole(v) && (v->n != n || strcmp(v->name, name) != 0))
            kafka_fail(k, "LOST: %s/%llu was acknowledged at offset %lld, where %s/%llu stands",
                       name, (unsigned long long)n, (long long)at, v->name,
                       (unsigned long long)v->n);
    }
}

/* I7, P1 */
static void the_log_ends_behind_all_that_was_acknowledged(struct kafka *k,
                                                          const struct kafka_log *log,
                                                          const struct kafka_writer *w)
{
    for (uint64_t n = 0; n < kafka_writer_written(w); n++) {
        int64_t at = kafka_writer_offset(w, n);
        if (at >= (int64_t)log->end)
            kafka_fail(k,
                       "LOST: %s/%llu was acknowledged at offset %lld and is not in the log of %zu",
                       kafka_writer_name(w), (unsigned long long)n, (long long)at, log->end);
    }
}

/* I8, P2 */
static void what_was_read_is_in_the_final_log(struct kafka *k, const struct kafka_log *log,
                                              const struct kafka_log *read)
{
    if (read->n > log->n) kafka_fail(k, "%zu records were read, the log has %zu", read->n, log->n);
    for (size_t at = 0; at < read->n; at++) {
        const struct kafka_value *was = &read->at[at], *is = &log->at[at];
        if (was->offset != is->offset)
            kafka_fail(k, "offset %zu was read where the log has %zu", was->offset, is->offset);
        if (is_hole(was) || is_hole(is)) continue;
        if (strcmp(was->name, is->name) != 0 || was->n != is->n)
            kafka_fail(k, "offset %zu was read as %s/%llu and is %s/%llu", is->offset, was->name,
                       (unsigned long long)was->n, is->name, (unsigned long long)is->n);
    }
}

static void check_beginning(const struct kafka_log *log, struct kafka_writer *const *writers,
                            size_t n)
{
    struct kafka *k = kafka_writer_client(writers[0]);
    for (size_t at = 0; at < log->n; at++)
        if (!is_hole(&log->at[at]) && writer_of(writers, n, log->at[at].name) == NULL)
            kafka_fail(k, "'%s' at offset %zu was written by nobody", log->at[at].name,
                       log->at[at].offset);
    for (size_t i = 0; i < n; i++) {
        records_stand_once_and_in_order(k, log, writers[i]);
        records_stand_where_they_were_acknowledged(k, log, writers[i]);
    }
}

void kafka_check_so_far(const struct kafka_reader *reader, struct kafka_writer *const *writers,
                        size_t n)
{
    check_beginning(reader->log, writers, n);
}

void kafka_check(const struct kafka_log *log, struct kafka_writer *const *writers, size_t n,
                 const struct kafka_reader *reader)
{
    struct kafka *k = kafka_writer_client(writers[0]);
    check_beginning(log, writers, n);
    for (size_t i = 0; i < n; i++)
        the_log_ends_behind_all_that_was_acknowledged(k, log, writers[i]);
    if (reader != NULL) what_was_read_is_in_the_final_log(k, log, reader->log);
}

/* P2: what is missing is never the last record of a key. */
static void check_last_of_key(struct kafka *k, const struct kafka_log *log,
                              const struct kafka_writer *w, uint64_t acked)
{
    for (size_t at = log->n; at > 0; at--) {
        const struct kafka_value *v = &log->at[at - 1];
        if (!is_hole(v) && v->n >= acked && kafka_writer_key(w, v->n) == kafka_writer_key(w, acked))
            return;
    }
    kafka_fail(k, "LOST: %s/%llu was acknowledged, and its key has no value as late",
               kafka_writer_name(w), (unsigned long long)acked);
}

uint64_t kafka_check_keys(const struct kafka_log *log, const struct kafka_writer *w)
{
    struct kafka *k = kafka_writer_client(w);
    uint64_t missing = 0, keys_seen = 0;
    kafka_check(log, (struct kafka_writer *[]){ (struct kafka_writer *)w }, 1, NULL);
    for (uint64_t n = kafka_writer_written(w); n > 0 && keys_seen < KEYS_CHECKED; n--) {
        if (kafka_writer_offset(w, n - 1) < 0) continue;
        check_last_of_key(k, log, w, n - 1);
        keys_seen++;
    }
    for (size_t at = 0; at < log->n; at++) missing += is_hole(&log->at[at]);
    return missing;
}
