#include "tests/sim/cluster/faulty_member.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/heartbeat.h"
#include "proto/gen/join_group.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/sync_group.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/blocking_client.h"

enum { ID_SIZE = 96, MEMBERS_SEEN = 32, DELIVERY_MS = 100 };

enum phase { JOINING, SYNCING, WORKING, DOWN };

struct faulty_member {
    struct faulty_member_opts opts;
    struct kafka *k;
    struct kafka_request request;
    int16_t api_key; /* of that request */
    enum phase phase;
    char id[ID_SIZE];
    int32_t generation; /* or member epoch */
    struct uuid topic_id;
    uint8_t owned;
    bool commits_next, has_reached_fault;
    uint64_t next_ms;
    uint64_t fault_ms; /* not 0 while the request of the fault travels */
    /* What a leader assigns. An assignment is one byte, with a bit for each partition. */
    char ids[MEMBERS_SEEN][ID_SIZE];
    uint8_t shares[MEMBERS_SEEN];
    uint32_t members_n;
};

static uint64_t now_ms(const struct faulty_member *m)
{
    return sim_now_ms(m->k->sim);
}

/* ---- responses ---- */

/* A cooperative leader withholds a partition until its owner has revoked it (KIP-429). */
static void assign(struct faulty_member *m, const struct join_group_member_array *members)
{
    uint8_t owned[MEMBERS_SEEN], all_owned = 0;
    ASSERT(members->n <= MEMBERS_SEEN);
    m->members_n = members->n;
    for (uint32_t i = 0; i < members->n; i++) {
        struct slice metadata = members->at[i].metadata;
        slice_to_text(members->at[i].member_id, m->ids[i], ID_SIZE);
        owned[i] = metadata.at[metadata.n - 1];
        all_owned |= owned[i];
    }
    for (uint32_t i = 0; i < members->n; i++) {
        m->shares[i] = 0;
        for (uint32_t p = i; p < MEMBER_PARTITIONS; p += members->n)
            m->shares[i] |= (uint8_t)(1u << p);
        m->shares[i] &= (uint8_t)(owned[i] | ~all_owned);
    }
}

static int16_t on_joined(struct faulty_member *m, struct reader *body, struct arena *arena)
{
    struct join_group_response a;
    join_group_response_decode(body, m->request.version, arena, &a);
    if (a.error_code != KAFKA_NONE && a.error_code != KAFKA_MEMBER_ID_REQUIRED) return a.error_code;
    slice_to_text(a.member_id, m->id, sizeof m->id);
    if (a.error_code != KAFKA_NONE) return KAFKA_NONE;
    m->generation = a.generation_id;
    m->phase = SYNCING;
    assign(m, &a.members);
    return KAFKA_NONE;
}

static int16_t on_synced(struct faulty_member *m, struct reader *body, struct arena *arena)
{
    struct sync_group_response a;
    sync_group_response_decode(body, m->request.version, arena, &a);
    if (a.error_code != KAFKA_NONE) return a.error_code;
    uint8_t assigned = a.assignment.n > 0 ? a.assignment.at[0] : 0;
    m->phase = (m->owned & ~assigned) != 0 ? JOINING : WORKING;
    m->owned = assigned;
    return KAFKA_NONE;
}

static int16_t on_consumer_heartbeat(struct faulty_member *m, struct reader *body,
                                     struct arena *arena)
{
    struct consumer_group_heartbeat_response a;
    consumer_group_heartbeat_response_decode(body, m->request.version, arena, &a);
    if (a.error_code != KAFKA_NONE) return a.error_code;
    m->generation = a.member_epoch;
    m->phase = WORKING;
    if (a.assignment == NULL) return KAFKA_NONE;
    m->owned = 0;
    for (uint32_t i = 0; i < a.assignment->topic_partitions.n; i++) {
        const struct int32_array *partitions = &a.assignment->topic_partitions.at[i].partitions;
        m->topic_id = a.assignment->topic_partitions.at[i].topic_id;
        for (uint32_t j = 0; j < partitions->n; j++) m->owned |= (uint8_t)(1u << partitions->at[j]);
    }
    return KAFKA_NONE;
}

static int16_t take_response(struct faulty_member *m, struct reader *body, struct arena *arena)
{
    struct heartbeat_response heartbeat;
    struct offset_commit_response commit;
    switch (m->api_key) {
    case API_JOIN_GROUP: return on_joined(m, body, arena);
    case API_SYNC_GROUP: return on_synced(m, body, arena);
    case API_CONSUMER_GROUP_HEARTBEAT: return on_consumer_heartbeat(m, body, arena);
    case API_HEARTBEAT:
        heartbeat_response_decode(body, m->request.version, arena, &heartbeat);
        return heartbeat.error_code;
    default:
        offset_commit_response_decode(body, m->request.version, arena, &commit);
        return commit.topics.at[0].partitions.at[0].error_code;
    }
}

static void on_response(struct kafka_request *r, enum status result, struct reader *body)
{
    struct faulty_member *m = CONTAINER_OF(r, struct faulty_member, request);
    struct arena arena;
    if (result != STATUS_OK || m->phase == DOWN || m->fault_ms != 0) return;
    arena_init(&arena, MIB(1));
    int16_t error = take_response(m, body, &arena);
    ASSERT(reader_done(body) == STATUS_OK);
    arena_close(&arena);
    switch (error) {
    case KAFKA_NONE:
    case KAFKA_STALE_MEMBER_EPOCH: break;
    case KAFKA_REBALANCE_IN_PROGRESS:
    case KAFKA_ILLEGAL_GENERATION: m->phase = JOINING; break;
    case KAFKA_UNRELEASED_INSTANCE_ID: m->phase = DOWN; break; /* its last life has not expired */
    default: kafka_fail(m->k, "%s got error %d for API %d", m->opts.host, error, m->api_key);
    }
}

/* ---- requests ---- */

static void encode_join(struct faulty_member *m, struct writer *w)
{
    struct join_group_request q;
    /* A subscription to the topic. Its user data has the owned partitions. */
    uint8_t subscription[] = "\0\0\0\0\0\1\0\6" MEMBER_TOPIC "\0\0\0\1";
    if (m->opts.protocol == MEMBER_EAGER) m->owned = 0;
    subscription[sizeof subscription - 1] = m->owned;
    struct join_group_protocol protocol = { slice_of_text("bits"),
                                            slice_of(subscription, sizeof subscription) };
    join_group_request_init(&q);
    q.group_id = slice_of_text(m->opts.group);
    q.session_timeout_ms = MEMBER_SESSION_MS;
    q.rebalance_timeout_ms = MEMBER_REBALANCE_MS;
    q.member_id = slice_of_text(m->id);
    q.group_instance_id = slice_of_text(m->opts.instance_id);
    q.protocol_type = slice_of_text("consumer");
    q.protocols = (struct join_group_protocol_array){ .at = &protocol, .n = 1 };
    join_group_request_encode(w, m->request.version, &q);
}

static void encode_sync(struct faulty_member *m, struct writer *w)
{
    struct sync_group_request q;
    struct sync_group_assignment assignments[MEMBERS_SEEN];
    for (uint32_t i = 0; i < m->members_n; i++)
        assignments[i] =
            (struct sync_group_assignment){ slice_of_text(m->ids[i]), slice_of(&m->shares[i], 1) };
    sync_group_request_init(&q);
    q.group_id = slice_of_text(m->opts.group);
    q.generation_id = m->generation;
    q.member_id = slice_of_text(m->id);
    q.group_instance_id = slice_of_text(m->opts.instance_id);
    q.protocol_type = slice_of_text("consumer");
    q.protocol_name = slice_of_text("bits");
    q.assignments = (struct sync_group_assignment_array){ .at = assignments, .n = m->members_n };
    sync_group_request_encode(w, m->request.version, &q);
}

static void encode_heartbeat(struct faulty_member *m, struct writer *w)
{
    struct heartbeat_request q;
    heartbeat_request_init(&q);
    q.group_id = slice_of_text(m->opts.group);
    q.generation_id = m->generation;
    q.member_id = slice_of_text(m->id);
    q.group_instance_id = slice_of_text(m->opts.instance_id);
    heartbeat_request_encode(w, m->request.version, &q);
}

static void encode_consumer_heartbeat(struct faulty_member *m, struct writer *w)
{
    struct consumer_group_heartbeat_request q;
    struct slice topic = slice_of_text(MEMBER_TOPIC);
    int32_t partitions[MEMBER_PARTITIONS];
    struct consumer_group_heartbeat_topic_partitions owned = { .topic_id = m->topic_id,
                                                               .partitions.at = partitions };
    for (int32_t p = 0; p < MEMBER_PARTITIONS; p++)
        if ((m->owned >> p & 1u) != 0) partitions[owned.partitions.n++] = p;
    consumer_group_heartbeat_request_init(&q);
    q.group_id = slice_of_text(m->opts.group);
    q.member_id = slice_of_text(m->id);
    q.member_epoch = m->generation;
    q.instance_id = slice_of_text(m->opts.instance_id);
    q.rebalance_timeout_ms = MEMBER_REBALANCE_MS;
    q.subscribed_topic_names = (struct string_array){ .at = &topic, .n = 1 };
    q.topic_partitions =
        (struct consumer_group_heartbeat_topic_partitions_array){ .at = &owned,
                                                                  .n = m->owned != 0 };
    consumer_group_heartbeat_request_encode(w, m->request.version, &q);
}

static void encode_commit(struct faulty_member *m, struct writer *w)
{
    struct offset_commit_request q;
    struct offset_commit_topic t;
    struct offset_commit_partition p;
    offset_commit_partition_init(&p);
    p.partition_index = __builtin_ctz(m->owned);
    offset_commit_topic_init(&t);
    t.name = slice_of_text(MEMBER_TOPIC);
    t.partitions = (struct offset_commit_partition_array){ .at = &p, .n = 1 };
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(m->opts.group);
    q.generation_id_or_member_epoch = m->generation;
    q.member_id = slice_of_text(m->id);
    q.group_instance_id = slice_of_text(m->opts.instance_id);
    q.topics = (struct offset_commit_topic_array){ .at = &t, .n = 1 };
    offset_commit_request_encode(w, m->request.version, &q);
}

struct request_kind {
    int16_t api_key, version;
    void (*encode)(struct faulty_member *m, struct writer *w);
};

static struct request_kind next_request(const struct faulty_member *m)
{
    if (m->phase == WORKING && m->commits_next && m->owned != 0)
        return (struct request_kind){ API_OFFSET_COMMIT, 9, encode_commit };
    if (m->opts.protocol == MEMBER_CONSUMER)
        return (struct request_kind){ API_CONSUMER_GROUP_HEARTBEAT, 1, encode_consumer_heartbeat };
    if (m->phase == JOINING) return (struct request_kind){ API_JOIN_GROUP, 9, encode_join };
    if (m->phase == SYNCING) return (struct request_kind){ API_SYNC_GROUP, 5, encode_sync };
    return (struct request_kind){ API_HEARTBEAT, 4, encode_heartbeat };
}

static void send_next(struct faulty_member *m)
{
    struct request_kind kind = next_request(m);
    struct writer w;
    if (kind.api_key == m->opts.at.api_key && --m->opts.at.count == 0) {
        m->has_reached_fault = true;
        m->fault_ms = now_ms(m) + DELIVERY_MS;
        if (m->opts.at.is_unsent) return;
    }
    m->api_key = kind.api_key;
    m->commits_next = !m->commits_next;
    m->next_ms = now_ms(m) + MEMBER_HEARTBEAT_MS / 2;
    kafka_begin_as(m->k, &m->request, 0, kind.api_key, kind.version, &w);
    kind.encode(m, &w);
    kafka_send(&m->request, &w, MEMBER_REBALANCE_MS, on_response);
}

/* ---- the test's side ---- */

void faulty_member_await_coordinator(struct kafka *k)
{
    struct find_coordinator_request q;
    struct find_coordinator_response a;
    struct blocking_call call;
    struct arena arena;
    find_coordinator_request_init(&q);
    q.key = slice_of_text("any");
    arena_init(&arena, MIB(1));
    do {
        find_coordinator_request_encode(blocking_call_begin(&call, k, 1, API_FIND_COORDINATOR, 0),
                                        0, &q);
        ASSERT(blocking_call_run(&call, &arena));
        find_coordinator_response_decode(&call.body, 0, &arena, &a);
        flotilla_run(k->f, 1000);
    } while (a.error_code != KAFKA_NONE);
    arena_close(&arena);
}

struct faulty_member *faulty_member_new(struct flotilla *f, const struct faulty_member_opts *opts)
{
    struct faulty_member *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->opts = *opts;
    m->k = kafka_new(f, opts->host, (const int[]){ 1, 0 });
    if (opts->protocol == MEMBER_CONSUMER) snprintf(m->id, sizeof m->id, "%s", opts->host);
    return m;
}

void faulty_member_free(struct faulty_member *m)
{
    kafka_free(m->k);
    free(m);
}

void faulty_member_fail(struct faulty_member *m)
{
    m->fault_ms = 0;
    if (m->opts.fault != MEMBER_RECONNECTS) m->phase = DOWN;
    if (m->opts.fault != MEMBER_HANGS) link_cut(m->k->brokers[0].link);
}

void faulty_member_fail_at(struct faulty_member *m, struct fault_point at)
{
    m->opts.at = at;
}

void faulty_member_step(struct faulty_member *m)
{
    if (m->fault_ms != 0 && now_ms(m) >= m->fault_ms) faulty_member_fail(m);
    if (m->fault_ms != 0 || m->phase == DOWN || m->request.is_running) return;
    if (m->phase != WORKING || now_ms(m) >= m->next_ms) send_next(m);
}

bool faulty_member_has_reached_fault(const struct faulty_member *m)
{
    return m->has_reached_fault;
}

int32_t faulty_member_generation(const struct faulty_member *m)
{
    return m->generation;
}

uint8_t faulty_member_partitions(const struct faulty_member *m)
{
    return m->phase == WORKING ? m->owned : 0;
}
