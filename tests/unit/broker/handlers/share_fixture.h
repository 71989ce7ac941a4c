/* Members of the share group "g" that send one request at a time to the leader of "t"-0, in the
 * cluster of transactions_fixture.h. Responses are summarised as text, so that a test compares
 * strings: "0-4x1 7x2" means offsets 0 to 4 on their first delivery, and offset 7 on its second. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_SHARE_FIXTURE_H
#define FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_SHARE_FIXTURE_H

#include <inttypes.h>

#include "broker/share/share_impl.h"
#include "common/base/metrics.h"
#include "common/compress/recompress.h"
#include "proto/gen/delete_records.h"
#include "proto/gen/elect_leaders.h"
#include "proto/gen/share_acknowledge.h"
#include "proto/gen/share_records.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/unit/broker/handlers/transactions_fixture.h"

#define SETTINGS(...) ((const char *const[]){ __VA_ARGS__, NULL })

enum { SHARE_VERSION = 2, SUMMARY_SIZE = 512 };

struct share_member {
    struct scene *scene;
    struct kafka *k;
    const char *group, *id;
    int broker; /* of its session; 0: it has none */
    int32_t epoch;
    /* Of the next ShareFetch. */
    int32_t max_records, max_wait_ms;
    int8_t acquire_mode;
    bool wants_no_bytes;
    struct share_fetch_acknowledgement_array acks;
    /* Of the last response. */
    int16_t error, partition_error, ack_error;
    int32_t leader_id, records_sent;
    char summary[SUMMARY_SIZE];
    struct question question;
};

static inline struct share_member member_of(struct scene *s, const char *id)
{
    return (struct share_member){
        .scene = s, .k = s->k, .group = "g", .id = id, .max_records = 500, .acquire_mode = 1
    };
}

/* ---- the coordinator and the operator ---- */

static inline int16_t set_state(struct scene *s, enum share_action action, int64_t state_epoch,
                                int64_t start_offset)
{
    struct share_call call = { .action = action,
                               .group_id = slice_of_text("g"),
                               .state_epoch = state_epoch,
                               .start_offset = start_offset,
                               .start_timestamp_ms = -1 };
    return share_admin_call(s->k, "t", 0, &call, NULL);
}

static inline struct share_reply describe_state(struct scene *s)
{
    struct share_call call = { .action = SHARE_ACTION_DESCRIBE, .group_id = slice_of_text("g") };
    struct share_reply reply;
    assert_int_equal(share_admin_call(s->k, "t", 0, &call, &reply), KAFKA_NONE);
    return reply;
}

static inline void share_setup_with_defaults(void **state, uint64_t seed)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    s->f =
        flotilla_new(seed,
                     &(struct flotilla_opts){
                         .controllers = 1,
                         .brokers = BROKERS,
                         .controller_sets = { "auto.leader.rebalance.enable=false" },
                         .broker_sets = { "transaction.state.log.num.partitions=1",
                                          "offsets.topic.num.partitions=1",
                                          "errors.deadletterqueue.auto.create.topics.enable=true",
                                          "log.retention.check.interval.ms=500ms",
                                          "log.cleaner.backoff.ms=300ms" } });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 2, 3, 0 });
    assert_int_equal(kafka_create_topic(s->k, "t", PARTITIONS, 3, SETTLE_MS, NULL), 0);
    s->topic_id = share_admin_topic_id(s->k, "t");
    assert_int_equal(set_state(s, SHARE_ACTION_INITIALIZE, 10, -2), KAFKA_NONE);
}

/* A failed record returns at once, and a response's size and locks do not depend on earlier ones. */
static inline void share_setup_with_seed(void **state, uint64_t seed)
{
    share_setup_with_defaults(state, seed);
    share_admin_configure_group(((struct scene *)*state)->k, "g",
                                SETTINGS("share.retry.backoff.ms", "0",
                                         "share.record.lock.duration.ms", "30000"));
}

static inline int share_setup(void **state)
{
    share_setup_with_seed(state, 1);
    return 0;
}

static inline void configure(struct scene *s, const char *const *settings)
{
    share_admin_configure_group(s->k, "g", settings);
}

static inline void append_batch(struct scene *s, int32_t index, struct buf *take_batch)
{
    struct piece piece = { take_batch, buf_slice(take_batch) };
    struct produce_partition partition = { .index = index, .records = records_of(&piece) };
    struct produce_topic topic = { .name = slice_of_text("t"),
                                   .partitions = { .at = &partition, .n = 1 } };
    struct produce_request q = { .acks = -1,
                                 .timeout_ms = SETTLE_MS,
                                 .topics = { .at = &topic, .n = 1 } };
    struct produce_response a;
    struct question x;
    question_begin(&x, s->k, (size_t)leader_of(s, "t", index) - 1, API_PRODUCE, 9);
    produce_request_encode(&x.w, 9, &q);
    question_ask(&x);
    produce_response_decode(&x.body, 9, &x.arena, &a);
    assert_int_equal(a.topics.at->partitions.at->error_code, KAFKA_NONE);
    question_end(&x);
    buf_unref(take_batch);
}

/* One record for each character, which is its key and its value. A dot stands for no key. Every
 * record has the header origin=test. */
static inline struct buf *batch_of(struct scene *s, const char *keys, unsigned codec)
{
    static const char header[] = "\x0c"
                                 "origin"
                                 "\x08"
                                 "test";
    uint32_t n = (uint32_t)strlen(keys);
    int64_t now_ms = env_wall_ms(s->k->env);
    struct record *records = calloc(n, sizeof *records);
    for (uint32_t i = 0; i < n; i++)
        records[i] = (struct record){ .timestamp_ms = now_ms,
                                      .key = keys[i] == '.' ? SLICE_NULL : slice_of(&keys[i], 1),
                                      .value = slice_of(&keys[i], 1),
                                      .headers_n = 1,
                                      .headers = slice_of_text(header) };
    struct buf *plain = records_encode(NULL, records, n);
    struct recompressed packed;
    assert_int_equal(recompress(codec, buf_slice(plain), SLICE_NULL, &packed), STATUS_OK);
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    options.attributes = (uint16_t)codec;
    struct buf *batch = record_batch_around(NULL, packed.bytes, n, now_ms, now_ms, options);
    recompressed_close(&packed);
    buf_unref(plain);
    free(records);
    return batch;
}

static inline void append(struct scene *s, const char *keys)
{
    append_batch(s, 0, batch_of(s, keys, CODEC_NONE));
}

static inline void append_many(struct scene *s, char key, size_t n)
{
    char *keys = calloc(n + 1, 1);
    append(s, memset(keys, key, n));
    free(keys);
}

static inline void delete_below(struct scene *s, int64_t offset)
{
    struct delete_records_partition partition = { .offset = offset };
    struct delete_records_topic topic = { .name = slice_of_text("t"),
                                          .partitions = { .at = &partition, .n = 1 } };
    struct delete_records_request q = { .topics = { .at = &topic, .n = 1 },
                                        .timeout_ms = SETTLE_MS };
    struct delete_records_response a;
    struct question x;
    question_begin(&x, s->k, (size_t)leader_of(s, "t", 0) - 1, API_DELETE_RECORDS, 2);
    delete_records_request_encode(&x.w, 2, &q);
    question_ask(&x);
    delete_records_response_decode(&x.body, 2, &x.arena, &a);
    assert_int_equal(a.topics.at->partitions.at->low_watermark, offset);
    question_end(&x);
}

/* Leaves the killed broker dead, and returns it. */
static inline int fail_over(struct scene *s)
{
    int old = leader_of(s, "t", 0);
    flotilla_kill(s->f, BROKER(old), SIM_KILL);
    assert_int_not_equal(leader_of(s, "t", 0), old);
    return old;
}

/* Asks for the preferred leaders of all partitions, and waits a second at most. */
static inline void elect_preferred_leaders(struct scene *s)
{
    struct elect_leaders_request q = { .topics.is_null = true, .timeout_ms = 1000 };
    struct question x;
    question_begin(&x, s->k, 0, API_ELECT_LEADERS, 2);
    elect_leaders_request_encode(&x.w, 2, &q);
    question_ask(&x);
    elect_leaders_response_decode(&x.body, 2, &x.arena, &(struct elect_leaders_response){ 0 });
    question_end(&x);
}

static inline void assert_metric(struct scene *s, const char *family, const char *line)
{
    struct text text = { 0 };
    metrics_render_family(flotilla_broker(s->f, leader_of(s, "t", 0))->node.metrics, family, &text);
    if (text.at == NULL || strstr(text.at, line) == NULL) fail_msg("no %s in %s", line, text.at);
    text_close(&text);
}

/* ---- ShareFetch ---- */

static inline void summarise(struct share_member *m, const struct share_fetch_partition_result *p)
{
    for (uint32_t i = 0; i < p->acquired.n; i++) {
        const struct share_fetch_acquired *r = &p->acquired.at[i];
        char last[24] = "";
        size_t used = strlen(m->summary);
        if (r->last_offset > r->first_offset)
            snprintf(last, sizeof last, "-%" PRId64, r->last_offset);
        snprintf(m->summary + used, SUMMARY_SIZE - used, "%s%" PRId64 "%sx%d", used > 0 ? " " : "",
                 r->first_offset, last, r->delivery_count);
    }
    struct record_batch b;
    for (struct slice rest = records_piece(&p->records).slice; rest.n > 0;
         rest = slice_of(rest.at + b.bytes.n, rest.n - b.bytes.n)) {
        assert_int_equal(record_batch_view(rest, &b), STATUS_OK);
        assert_true(record_batch_crc_holds(&b));
        m->records_sent += b.count;
    }
    m->partition_error = p->error_code;
    m->ack_error = p->acknowledge_error_code;
    m->leader_id = p->current_leader.leader_id;
}

static inline void fetch_send_to(struct share_member *m, int broker)
{
    if (broker != m->broker) m->epoch = 0;
    m->broker = broker;
    struct share_fetch_partition partition = { .acknowledgements = m->acks };
    struct share_fetch_topic topic = { m->scene->topic_id, { .at = &partition, .n = 1 } };
    struct share_fetch_request q = {
        .group_id = slice_of_text(m->group),
        .member_id = slice_of_text(m->id),
        .session_epoch = m->epoch,
        .max_wait_ms = m->max_wait_ms,
        .max_bytes = m->wants_no_bytes ? 0 : INT32_MAX,
        .max_records = m->max_records,
        .acquire_mode = m->acquire_mode,
        .topics = { .at = &topic, .n = m->epoch == 0 || m->acks.n > 0 },
    };
    question_begin(&m->question, m->k, (size_t)broker - 1, API_SHARE_FETCH, SHARE_VERSION);
    share_fetch_request_encode(&m->question.w, SHARE_VERSION, &q);
    question_send(&m->question, 120000);
    m->acks.n = 0;
}

static inline const char *fetch_receive(struct share_member *m)
{
    struct share_fetch_response a;
    question_wait(&m->question);
    assert_int_equal(m->question.result, STATUS_OK);
    share_fetch_response_decode(&m->question.body, SHARE_VERSION, &m->question.arena, &a);
    m->error = a.error_code;
    m->summary[0] = '\0';
    m->records_sent = m->partition_error = m->ack_error = 0;
    if (a.topics.n > 0) summarise(m, a.topics.at->partitions.at);
    if (a.error_code == KAFKA_NONE) m->epoch++;
    question_end(&m->question);
    return m->summary;
}

static inline const char *take(struct share_member *m)
{
    fetch_send_to(m, leader_of(m->scene, "t", 0));
    return fetch_receive(m);
}

/* ---- ShareAcknowledge ---- */

/* `types` has one letter for all offsets or one for each: Gap, Accept, reLease, Reject, reNew. Returns
 * the request's error, or else the partition's. */
static inline int16_t ack_range(struct share_member *m, int64_t first, int64_t last,
                                const char *types)
{
    static const char letters[] = "GALRN?";
    int8_t numbers[32];
    struct share_acknowledge_acknowledgement batch = { first, last, { .at = numbers } };
    for (; types[batch.types.n] != '\0'; batch.types.n++)
        numbers[batch.types.n] = (int8_t)(strchr(letters, types[batch.types.n]) - letters);
    struct share_acknowledge_partition partition = { .acknowledgements = { .at = &batch,
                                                                           .n = last >= 0 } };
    struct share_acknowledge_topic topic = { m->scene->topic_id, { .at = &partition, .n = 1 } };
    struct share_acknowledge_request q = { .group_id = slice_of_text(m->group),
                                           .member_id = slice_of_text(m->id),
                                           .session_epoch = m->epoch,
                                           .is_renew_ack = strchr(types, 'N') != NULL,
                                           .topics = { .at = &topic, .n = 1 } };
    struct share_acknowledge_response a;
    struct question x;
    question_begin(&x, m->k, (size_t)m->broker - 1, API_SHARE_ACKNOWLEDGE, SHARE_VERSION);
    share_acknowledge_request_encode(&x.w, SHARE_VERSION, &q);
    question_ask(&x);
    share_acknowledge_response_decode(&x.body, SHARE_VERSION, &x.arena, &a);
    int16_t error = a.error_code;
    if (error == KAFKA_NONE) {
        m->epoch++;
        error = a.topics.at->partitions.at->error_code;
    }
    question_end(&x);
    return error;
}

static inline void ack(struct share_member *m, int64_t first, const char *types)
{
    assert_int_equal(ack_range(m, first, first + (int64_t)strlen(types) - 1, types), KAFKA_NONE);
}

static inline void close_session(struct share_member *m)
{
    m->epoch = -1;
    assert_int_equal(ack_range(m, -1, -1, ""), KAFKA_NONE);
}

/* ---- ShareRecords ---- */

/* Asks broker 1. The summary has "offset:status:count[:member]" for each record. */
static inline int16_t ask_records(struct scene *s, struct share_records_request q,
                                  struct share_reply *reply, char summary[SUMMARY_SIZE])
{
    static const char *const names[] = { "available", "acquired", "backoff", "blocked",
                                         "archiving" };
    struct share_records_response a;
    struct question x;
    if (q.group_id.n == 0) q.group_id = slice_of_text("g");
    q.topic = slice_of_text("t");
    question_begin(&x, s->k, 0, API_SHARE_RECORDS, 0);
    share_records_request_encode(&x.w, 0, &q);
    question_ask(&x);
    share_records_response_decode(&x.body, 0, &x.arena, &a);
    summary[0] = '\0';
    for (uint32_t i = 0; i < a.result.records.n; i++) {
        const struct share_pending_record *r = &a.result.records.at[i];
        char member[32];
        size_t used = strlen(summary);
        slice_to_text(r->member_id, member, sizeof member);
        snprintf(summary + used, SUMMARY_SIZE - used, "%s%" PRId64 ":%s:%d%s%s",
                 used > 0 ? " " : "", r->offset, names[r->status], r->delivery_count,
                 member[0] != '\0' ? ":" : "", member);
    }
    *reply = a.result;
    question_end(&x);
    return a.error_code;
}

static inline void assert_pending(struct scene *s, const char *expected)
{
    struct share_reply reply;
    char summary[SUMMARY_SIZE];
    assert_int_equal(ask_records(s, (struct share_records_request){ .max_records = 20 }, &reply,
                                 summary),
                     0);
    assert_string_equal(summary, expected);
}

#endif
