/* members_fixture -- members of the consumer group "g" over the wire: three brokers with their controller on
 * virtual time, and consumers of the classic protocol, each with a connection of its own. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_MEMBERS_FIXTURE_H
#define FLOTILLA_TESTS_UNIT_BROKER_HANDLERS_MEMBERS_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "broker/broker.h"
#include "broker/group/classic/classic_group.h"
#include "broker/group/coordinator.h"
#include "common/config/internal_topic.h"
#include "proto/gen/api.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/describe_groups.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/list_groups.h"
#include "tests/unit/broker/handlers/question.h"

enum { BROKERS = 3, SESSION_MS = 10000 };

struct scene {
    struct flotilla *f;
    int coordinator; /* of "g" */
};

/* A consumer with a connection of its own. */
struct consumer {
    struct kafka *k;
    const char *instance; /* NULL: dynamic */
    char id[CLASSIC_MEMBER_ID_SIZE], assignment[64];
    uint8_t assigned[256]; /* the same, as it came */
    size_t assigned_n;
    int32_t generation;
    struct slice seen[4]; /* ids that a leader was shown */
    uint32_t seen_n;
    char texts[4][CLASSIC_MEMBER_ID_SIZE];
    struct slice subscription; /* null: of no topics */
    struct slice assigns;      /* as a leader, to everybody; null: each its place among them */
    struct question x;         /* under way */
};

/* FindCoordinator, which makes __consumer_offsets first. */
static inline void find_coordinator(struct scene *s)
{
    struct question x;
    struct find_coordinator_request q;
    struct find_coordinator_response a;
    struct kafka *k = kafka_new(s->f, "finder", (int[]){ 1, 2, 3, 0 });
    do {
        int asked = flotilla_broker(s->f, 1) != NULL ? 0 : 1;
        question_begin(&x, k, (size_t)asked, API_FIND_COORDINATOR, 3);
        find_coordinator_request_init(&q);
        q.key = slice_of_text("g");
        find_coordinator_request_encode(&x.w, 3, &q);
        question_ask(&x);
        find_coordinator_response_decode(&x.body, 3, &x.arena, &a);
        s->coordinator = a.node_id;
        question_end(&x);
    } while (a.error_code != 0 || flotilla_broker(s->f, s->coordinator) == NULL);
    kafka_free(k);
}

static inline int setup(void **state)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    s->f = flotilla_new(1, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = BROKERS,
                               /* These tests do not follow a coordinator that moves by itself. */
                               .controller_sets = { "auto.leader.rebalance.enable=false" },
                               .broker_sets = { "offsets.topic.num.partitions=2",
                                                "offsets.retention.minutes=10080" } });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, 20000);
    find_coordinator(s);
    return 0;
}

static inline int teardown(void **state)
{
    struct scene *s = *state;
    flotilla_free(s->f);
    free(s);
    return 0;
}

/* It hears no other broker: what it knows may be old. */
static inline void cut_off_coordinator(struct scene *s)
{
    for (int i = 1; i <= BROKERS; i++)
        if (i != s->coordinator)
            sim_cut(flotilla_process(s->f, BROKER(s->coordinator)),
                    flotilla_process(s->f, BROKER(i)), SIM_BOTH_WAYS);
}

static inline struct consumer *member_new(struct scene *s, const char *host)
{
    struct consumer *m = calloc(1, sizeof *m);
    m->k = kafka_new(s->f, host, (int[]){ 1, 2, 3, 0 });
    m->generation = -1;
    m->subscription = m->assigns = SLICE_NULL;
    return m;
}

static inline void member_free(struct consumer *m)
{
    kafka_free(m->k);
    free(m);
}

static inline int16_t at_most(int16_t version, int16_t newest)
{
    return version < newest ? version : newest;
}

/* ---- one request each ---- */

static inline void join_send(struct scene *s, struct consumer *m, int16_t version)
{
    struct join_group_request q;
    struct join_group_protocol range = { slice_of_text("range"), slice_of("\0\0\0\0\0\0", 6) };
    if (!slice_is_null(m->subscription)) range.metadata = m->subscription;
    question_begin(&m->x, m->k, (size_t)s->coordinator - 1, API_JOIN_GROUP, version);
    join_group_request_init(&q);
    q.group_id = slice_of_text("g");
    q.session_timeout_ms = SESSION_MS;
    q.rebalance_timeout_ms = version >= 1 ? 30000 : -1;
    q.member_id = slice_of_text(m->id);
    if (version >= 5) q.group_instance_id = slice_of_text(m->instance);
    q.protocol_type = slice_of_text("consumer");
    q.protocols = (struct join_group_protocol_array){ .at = &range, .n = 1 };
    join_group_request_encode(&m->x.w, version, &q);
    question_send(&m->x, 60000);
}

static inline int join_wait(struct consumer *m)
{
    struct join_group_response a;
    question_wait(&m->x);
    if (m->x.result != STATUS_OK) {
        question_end(&m->x);
        return -1;
    }
    join_group_response_decode(&m->x.body, m->x.version, &m->x.arena, &a);
    slice_to_text(a.member_id, m->id, sizeof m->id);
    m->generation = a.generation_id;
    m->seen_n = a.members.n;
    for (uint32_t i = 0; i < a.members.n; i++) {
        slice_to_text(a.members.at[i].member_id, m->texts[i], sizeof m->texts[i]);
        m->seen[i] = slice_of_text(m->texts[i]);
    }
    if (a.error_code == 0) assert_true(slice_equal_text(a.protocol_name, "range"));
    if (a.error_code == 0 && m->x.version >= 7)
        assert_true(slice_equal_text(a.protocol_type, "consumer"));
    question_end(&m->x);
    return a.error_code;
}

static inline int join(struct scene *s, struct consumer *m, int16_t version)
{
    join_send(s, m, version);
    int error = join_wait(m);
    if (error != KAFKA_MEMBER_ID_REQUIRED) return error;
    assert_true(version >= 4);
    join_send(s, m, version);
    return join_wait(m);
}

static inline void sync_send(struct scene *s, struct consumer *m, int16_t version)
{
    static const char *const places[] = { "first", "second", "third", "fourth" };
    struct sync_group_request q;
    struct sync_group_assignment assignments[4];
    question_begin(&m->x, m->k, (size_t)s->coordinator - 1, API_SYNC_GROUP, version);
    sync_group_request_init(&q);
    q.group_id = slice_of_text("g");
    q.generation_id = m->generation;
    q.member_id = slice_of_text(m->id);
    if (version >= 5) { /* both, or it is refused */
        q.protocol_type = slice_of_text("consumer");
        q.protocol_name = slice_of_text("range");
    }
    for (uint32_t i = 0; i < m->seen_n; i++)
        assignments[i] = (struct sync_group_assignment){ m->seen[i], slice_is_null(m->assigns)
                                                                         ? slice_of_text(places[i])
                                                                         : m->assigns };
    q.assignments = (struct sync_group_assignment_array){ .at = assignments, .n = m->seen_n };
    sync_group_request_encode(&m->x.w, version, &q);
    question_send(&m->x, 60000);
}

static inline int sync_wait(struct consumer *m)
{
    struct sync_group_response a;
    question_wait(&m->x);
    assert_int_equal(m->x.result, STATUS_OK);
    sync_group_response_decode(&m->x.body, m->x.version, &m->x.arena, &a);
    slice_to_text(a.assignment, m->assignment, sizeof m->assignment);
    assert_true(a.assignment.n <= sizeof m->assigned);
    if (a.assignment.n > 0) memcpy(m->assigned, a.assignment.at, a.assignment.n);
    m->assigned_n = a.assignment.n;
    question_end(&m->x);
    return a.error_code;
}

static inline int sync(struct scene *s, struct consumer *m, int16_t version)
{
    sync_send(s, m, version);
    return sync_wait(m);
}

static inline int heartbeat(struct scene *s, struct consumer *m, int16_t version)
{
    struct heartbeat_request q;
    struct heartbeat_response a;
    question_begin(&m->x, m->k, (size_t)s->coordinator - 1, API_HEARTBEAT, version);
    heartbeat_request_init(&q);
    q.group_id = slice_of_text("g");
    q.generation_id = m->generation;
    q.member_id = slice_of_text(m->id);
    heartbeat_request_encode(&m->x.w, version, &q);
    question_ask(&m->x);
    heartbeat_response_decode(&m->x.body, version, &m->x.arena, &a);
    question_end(&m->x);
    return a.error_code;
}

static inline int leave(struct scene *s, struct consumer *m, int16_t version)
{
    struct leave_group_request q;
    struct leave_group_response a;
    struct leave_group_member who = { .member_id = slice_of_text(m->id) };
    question_begin(&m->x, m->k, (size_t)s->coordinator - 1, API_LEAVE_GROUP, version);
    leave_group_request_init(&q);
    q.group_id = slice_of_text("g");
    if (version < 3)
        q.member_id = who.member_id;
    else
        q.members = (struct leave_group_member_array){ .at = &who, .n = 1 };
    leave_group_request_encode(&m->x.w, version, &q);
    question_ask(&m->x);
    leave_group_response_decode(&m->x.body, version, &m->x.arena, &a);
    int error = a.error_code != 0 || version < 3 ? a.error_code : a.members.at[0].error_code;
    question_end(&m->x);
    return error;
}

#endif
