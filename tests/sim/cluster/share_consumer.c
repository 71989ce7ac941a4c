#include "tests/sim/cluster/share_consumer.h"

#include "proto/gen/alter_share_group_offsets.h"
#include "proto/gen/delete_share_group_offsets.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/gen/share_acknowledge.h"
#include "proto/gen/share_fetch.h"
#include "proto/gen/share_group_heartbeat.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/share_admin.h"

enum { RETRY_MS = 100, ROUNDS = 600, FETCH_WAIT_MS = 200 };
enum { EPOCH_OPEN = 0, EPOCH_CLOSE = -1, ACCEPT = 1, REJECT = 3, RECORD_LIMIT = 1 };

struct attempt {
    const struct share_consumer *consumer;
    struct slice group, topic, member;
    int64_t argument, result;
    int broker;
    struct arena arena;
    struct blocking_call call;
};

/* Whether the broker has responded. */
#define EXCHANGE(x, name, version, q, a)                                                           \
    (name##_request_encode(blocking_call_begin(&(x)->call, (x)->consumer->at->client, (x)->broker, \
                                               name##_api_key, version),                           \
                           version, q),                                                            \
     blocking_call_run(&(x)->call, &(x)->arena) &&                                                 \
         (name##_response_decode(&(x)->call.body, version, &(x)->arena, a), true))

static int64_t retry(const struct share_consumer *c, bool (*try_once)(struct attempt *x),
                     int64_t argument)
{
    struct attempt x = { c, slice_of_text(c->group), slice_of_text(c->topic),
                         slice_of_text(c->member), .argument = argument };
    for (int round = 0; round < ROUNDS; round++) {
        for (x.broker = 1; x.broker <= flotilla_brokers(c->at->f); x.broker++) {
            arena_init(&x.arena, SIZE_MAX);
            bool has_succeeded = try_once(&x);
            arena_close(&x.arena);
            if (has_succeeded) return x.result;
        }
        flotilla_run(c->at->f, RETRY_MS);
    }
    kafka_fail(c->at->client, "no broker serves share group %s", c->group);
}

/* ---- the member ---- */

static bool try_heartbeat(struct attempt *x)
{
    struct share_group_heartbeat_request q = { .group_id = x->group,
                                               .member_id = x->member,
                                               .member_epoch = (int32_t)x->argument,
                                               .rack_id = SLICE_NULL,
                                               .subscribed_topic_names = { .at = &x->topic,
                                                                           .n = 1 } };
    struct share_group_heartbeat_response a;
    if (!EXCHANGE(x, share_group_heartbeat, 1, &q, &a)) return false;
    if (q.member_epoch == EPOCH_CLOSE)
        return a.error_code == 0 || a.error_code == KAFKA_UNKNOWN_MEMBER_ID;
    return a.error_code == 0 && a.assignment != NULL && a.assignment->topic_partitions.n > 0;
}

void share_consumer_join(const struct share_consumer *c)
{
    retry(c, try_heartbeat, EPOCH_OPEN);
}

void share_consumer_leave(const struct share_consumer *c)
{
    retry(c, try_heartbeat, EPOCH_CLOSE);
}

static void process(struct attempt *x, const struct share_fetch_partition_result *p)
{
    const struct share_consumer *c = x->consumer;
    struct consumed_log log = { 0 };
    consumed_log_take(&log, c->at->client,
                      &(struct fetch_partition_result){ .records = p->records });
    for (uint32_t i = 0; i < p->acquired.n; i++) {
        for (size_t k = 0; k < log.records.n; k++) {
            const struct consumed_record *r = &log.records.at[k];
            if (r->offset < p->acquired.at[i].first_offset ||
                r->offset > p->acquired.at[i].last_offset)
                continue;
            if (c->process != NULL) c->process(c->arg, r->value);
            x->result++;
        }
    }
    consumed_log_close(&log);
}

static bool try_acknowledge(struct attempt *x, struct uuid topic_id, int32_t epoch,
                            const struct share_fetch_acquired_array *ranges)
{
    int8_t type = x->consumer->rejects ? REJECT : ACCEPT;
    struct share_acknowledge_partition p = { 0 };
    share_acknowledge_acknowledgement_array_init(&p.acknowledgements, &x->arena, ranges->n);
    p.acknowledgements.n = 0;
    for (uint32_t i = 0; i < ranges->n; i++) {
        int64_t first =
            ranges->at[i].first_offset + (i == 0 && epoch == 1 && x->consumer->leaves_first);
        if (first > ranges->at[i].last_offset) continue;
        p.acknowledgements.at[p.acknowledgements.n++] = (struct share_acknowledge_acknowledgement){
            first, ranges->at[i].last_offset, { .at = &type, .n = 1 }
        };
    }
    struct share_acknowledge_topic topic = { topic_id, { .at = &p, .n = 1 } };
    struct share_acknowledge_request q = { .group_id = x->group,
                                           .member_id = x->member,
                                           .session_epoch = epoch,
                                           .topics = { .at = &topic, .n = 1 } };
    struct share_acknowledge_response a;
    return EXCHANGE(x, share_acknowledge, 2, &q, &a) && a.error_code == 0;
}

static bool try_accept(struct attempt *x)
{
    struct uuid topic_id = share_admin_topic_id(x->consumer->at->client, x->consumer->topic);
    struct share_fetch_partition p = { 0 };
    struct share_fetch_topic topic = { topic_id, { .at = &p, .n = 1 } };
    struct share_fetch_request q = { .group_id = x->group,
                                     .member_id = x->member,
                                     .max_wait_ms = FETCH_WAIT_MS,
                                     .max_bytes = INT32_MAX,
                                     .max_records = (int32_t)x->argument,
                                     .acquire_mode = RECORD_LIMIT,
                                     .topics = { .at = &topic, .n = 1 } };
    /* A session's first responses are small. */
    for (; q.max_records > 0; q.session_epoch += 2, q.max_wait_ms = 0) {
        struct share_fetch_response a;
        if (!EXCHANGE(x, share_fetch, 2, &q, &a) || a.error_code != 0 ||
            a.topics.at->partitions.at->error_code != 0)
            return false;
        const struct share_fetch_partition_result *result = a.topics.at->partitions.at;
        if (result->acquired.n == 0) break;
        int64_t before = x->result;
        process(x, result);
        q.max_records -= (int32_t)(x->result - before);
        if (!try_acknowledge(x, topic_id, q.session_epoch + 1, &result->acquired)) return false;
    }
    return try_acknowledge(x, topic_id, EPOCH_CLOSE, &(struct share_fetch_acquired_array){ 0 });
}

uint32_t share_consumer_accept(const struct share_consumer *c, int32_t records_max)
{
    return (uint32_t)retry(c, try_accept, records_max);
}

/* ---- the operator ---- */

static bool try_describe(struct attempt *x)
{
    struct describe_share_group_offsets_topic topic = { x->topic,
                                                        { .at = &(int32_t){ 0 }, .n = 1 } };
    struct describe_share_group_offsets_group group = { x->group, { .at = &topic, .n = 1 } };
    struct describe_share_group_offsets_request q = { .groups = { .at = &group, .n = 1 } };
    struct describe_share_group_offsets_response a;
    if (!EXCHANGE(x, describe_share_group_offsets, 1, &q, &a) || a.groups.at->error_code != 0)
        return false;
    x->result = a.groups.at->topics.at->partitions.at->start_offset;
    return a.groups.at->topics.at->partitions.at->error_code == 0;
}

int64_t share_consumer_start_offset(const struct share_consumer *c)
{
    return retry(c, try_describe, 0);
}

static bool try_reset(struct attempt *x)
{
    struct alter_share_group_offsets_partition p = { .start_offset = x->argument };
    struct alter_share_group_offsets_topic topic = { x->topic, { .at = &p, .n = 1 } };
    struct alter_share_group_offsets_request q = { x->group, { .at = &topic, .n = 1 } };
    struct alter_share_group_offsets_response a;
    return EXCHANGE(x, alter_share_group_offsets, 0, &q, &a) && a.error_code == 0 &&
           a.topics.at->partitions.at->error_code == 0;
}

void share_consumer_reset(const struct share_consumer *c, int64_t start_offset)
{
    retry(c, try_reset, start_offset);
}

static bool try_delete(struct attempt *x)
{
    struct delete_share_group_offsets_topic topic = { x->topic };
    struct delete_share_group_offsets_request q = { x->group, { .at = &topic, .n = 1 } };
    struct delete_share_group_offsets_response a;
    return EXCHANGE(x, delete_share_group_offsets, 0, &q, &a) && a.error_code == 0;
}

void share_consumer_delete_offsets(const struct share_consumer *c)
{
    retry(c, try_delete, 0);
}
