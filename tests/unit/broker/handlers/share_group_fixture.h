/* A simulated cluster of three brokers with the topic "t" of three partitions, and a client that
 * sends the requests of the share group "g" one at a time to its coordinator. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_SHARE_GROUP_FIXTURE_H
#define FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_SHARE_GROUP_FIXTURE_H

#include <stdlib.h>

#include "broker/broker.h"
#include "common/config/internal_topic.h"
#include "proto/gen/alter_share_group_offsets.h"
#include "proto/gen/api.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/delete_share_group_offsets.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/messages.h"
#include "proto/gen/share_group_heartbeat.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/unit/broker/handlers/question.h"

enum { BROKERS = 3, PARTITIONS = 3, RECORDS = 20, SETTLE_MS = 30000, REQUEST_MS = 15000 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    struct question question; /* the last one, which owns the memory of its response */
    int coordinator;          /* the broker that led the group's partition most recently */
    /* Runs once while the next request is in flight. May be NULL. */
    void (*during_request)(struct scene *s);
};

struct consumer {
    const char *id;
    int32_t epoch, interval_ms;
    uint32_t partitions; /* its assignment, as a bit for each partition number */
    uint32_t topics_n;
    bool was_told; /* the last response had an assignment */
};

/* False if there is no response. `name` is that of the API's schema. */
static inline bool ask(struct scene *s, const char *name, int16_t version, const void *request,
                       void *response)
{
    char type_name[64];
    struct question *x = &s->question;
    int leader = flotilla_partition_leader(s->f, CONSUMER_OFFSETS_TOPIC, 0);
    if (leader != 0) s->coordinator = leader;
    arena_close(&x->arena);
    buf_unref(x->bytes);
    snprintf(type_name, sizeof type_name, "%s_request", name);
    const struct message_type *type = message_type_find(type_name);
    question_begin(x, s->k, (size_t)s->coordinator - 1, type->api_key, version);
    type->encode(&x->w, version, request);
    question_send(x, REQUEST_MS);
    void (*during_request)(struct scene *s) = s->during_request;
    s->during_request = NULL;
    if (during_request != NULL) during_request(s);
    question_wait(x);
    if (x->result != STATUS_OK) return false;
    snprintf(type_name, sizeof type_name, "%s_response", name);
    message_type_find(type_name)->decode(&x->body, version, &x->arena, response);
    assert_int_equal(reader_done(&x->body), STATUS_OK);
    return true;
}

/* ---- the cluster ---- */

static inline void fill_partition(struct scene *s, const char *topic, int32_t partition)
{
    char name[KAFKA_NAME_SIZE];
    snprintf(name, sizeof name, "%.8s%d", topic, partition);
    struct kafka_writer *w =
        kafka_writer_new(s->k, name, topic, partition, (struct sim_range){ 1, 1 });
    assert_true(kafka_writer_run(w, RECORDS, SETTLE_MS));
    kafka_writer_stop(w);
    while (!kafka_writer_is_idle(w)) flotilla_run(s->f, 10);
}

static inline void scene_begin(struct scene *s, uint64_t seed)
{
    struct find_coordinator_request q = { .key = slice_of_text("g") };
    struct find_coordinator_response a;
    *s = (struct scene){ .coordinator = 1 };
    s->f = flotilla_new(seed,
                        &(struct flotilla_opts){ .controllers = 1,
                                                 .brokers = BROKERS,
                                                 .broker_sets = { "offsets.topic.num.partitions=1",
                                                                  "offsets.retention.minutes=1",
                                                                  "group.max.size=40" } });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 2, 3, 0 });
    assert_int_equal(kafka_create_topic(s->k, "t", PARTITIONS, 3, SETTLE_MS, NULL), 0);
    assert_true(ask(s, "find_coordinator", 3, &q, &a));
    assert_int_equal(a.error_code, 0);
    for (int32_t i = 0; i < PARTITIONS; i++) fill_partition(s, "t", i);
}

static inline void scene_end(struct scene *s)
{
    arena_close(&s->question.arena);
    buf_unref(s->question.bytes);
    kafka_free(s->k);
    flotilla_free(s->f);
}

/* As the partition's leader has it; -1 if the group has no state there. */
static inline int64_t start_offset(struct scene *s, const char *topic, int32_t partition)
{
    struct share_call call = { .action = SHARE_ACTION_DESCRIBE, .group_id = slice_of_text("g") };
    struct share_reply reply;
    assert_int_equal(share_admin_call(s->k, topic, partition, &call, &reply), KAFKA_NONE);
    return reply.start_offset;
}

/* ---- requests; each returns the first error code in its response, or KAFKA_NO_ANSWER ---- */

/* `topic` NULL: the subscription is unchanged. */
static inline int16_t heartbeat(struct scene *s, struct consumer *m, const char *topic)
{
    struct slice name = slice_of_text(topic);
    struct share_group_heartbeat_request q = {
        .group_id = slice_of_text("g"),
        .member_id = slice_of_text(m->id),
        .member_epoch = m->epoch,
        .subscribed_topic_names = { .at = &name, .n = topic != NULL, .is_null = topic == NULL },
    };
    struct share_group_heartbeat_response a;
    if (!ask(s, "share_group_heartbeat", 1, &q, &a)) return KAFKA_NO_ANSWER;
    if (a.error_code != 0) return a.error_code;
    m->epoch = a.member_epoch;
    m->interval_ms = a.heartbeat_interval_ms;
    m->was_told = a.assignment != NULL;
    if (a.assignment == NULL) return 0;
    m->partitions = 0;
    m->topics_n = a.assignment->topic_partitions.n;
    for (uint32_t t = 0; t < m->topics_n; t++)
        for (uint32_t i = 0; i < a.assignment->topic_partitions.at[t].partitions.n; i++)
            m->partitions |= 1U << a.assignment->topic_partitions.at[t].partitions.at[i];
    return 0;
}

static inline int16_t leave(struct scene *s, struct consumer *m)
{
    *m = (struct consumer){ .id = m->id, .epoch = -1 };
    int16_t code = heartbeat(s, m, NULL);
    m->epoch = 0;
    return code;
}

static inline int16_t reset(struct scene *s, const char *topic, int32_t partition, int64_t offset)
{
    struct alter_share_group_offsets_partition p = { partition, offset };
    struct alter_share_group_offsets_topic t = { slice_of_text(topic), { .at = &p, .n = 1 } };
    struct alter_share_group_offsets_request q = { slice_of_text("g"), { .at = &t, .n = 1 } };
    struct alter_share_group_offsets_response a;
    if (!ask(s, "alter_share_group_offsets", 0, &q, &a)) return KAFKA_NO_ANSWER;
    if (a.error_code != 0) return a.error_code;
    return a.topics.at->partitions.at->error_code;
}

static inline int16_t delete_offsets(struct scene *s, const char *topic)
{
    struct delete_share_group_offsets_topic t = { slice_of_text(topic) };
    struct delete_share_group_offsets_request q = { slice_of_text("g"), { .at = &t, .n = 1 } };
    struct delete_share_group_offsets_response a;
    if (!ask(s, "delete_share_group_offsets", 0, &q, &a)) return KAFKA_NO_ANSWER;
    if (a.error_code != 0) return a.error_code;
    return a.topics.at->error_code;
}

static inline int16_t delete_group(struct scene *s)
{
    struct slice id = slice_of_text("g");
    struct delete_groups_request q = { .groups_names = { .at = &id, .n = 1 } };
    struct delete_groups_response a;
    if (!ask(s, "delete_groups", 2, &q, &a)) return KAFKA_NO_ANSWER;
    return a.results.at->error_code;
}

#endif
