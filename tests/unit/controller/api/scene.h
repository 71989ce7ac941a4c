/* scene -- controllers, and three brokers that registered and run nothing: what they say comes from
 * `outside`. */
#ifndef FLOTILLA_TESTS_UNIT_CONTROLLER_API_SCENE_H
#define FLOTILLA_TESTS_UNIT_CONTROLLER_API_SCENE_H

#include "proto/gen/broker_heartbeat.h"
#include "proto/gen/broker_register.h"
#include "proto/gen/hello.h"
#include "tests/unit/controller/council.h"

struct scene {
    struct council c;
    char text[512]; /* of the last answer's error */
};

/* ---- brokers ---- */

static inline struct greeting_facts facts_of(int32_t node_id)
{
    struct greeting_facts me;
    greeting_facts_init(&me);
    me.node_id = node_id;
    me.role = NODE_ROLE_BROKER;
    me.folder_id = (struct uuid){ { 0xb0, (uint8_t)node_id } };
    me.boot = me.draw = 1;
    me.version_min = HELLO_VERSION_MIN;
    me.version_max = HELLO_VERSION_MAX;
    me.feature_level_max = FEATURE_LEVEL_NEWEST;
    return me;
}

static inline void greet(struct scene *s, int seat, int32_t node_id)
{
    struct hello_request q;
    struct hello_response a;
    struct writer w;
    hello_request_init(&q);
    q.me = facts_of(node_id);
    writer_init(&w, NULL);
    hello_request_encode(&w, 0, &q);
    struct reader r = council_ask(&s->c, s->c.outside, seat, API_HELLO, 0, &w);
    hello_response_decode(&r, 0, &s->c.arena, &a);
    assert_int_equal(a.error_code, 0);
}

static inline void register_broker(struct scene *s, int32_t node_id)
{
    struct broker_register_request q;
    struct broker_register_response a;
    struct writer w;
    broker_register_request_init(&q);
    q.me = facts_of(node_id);
    q.feature_level_min = q.feature_level_max = FEATURE_LEVEL_NEWEST;
    writer_init(&w, NULL);
    broker_register_request_encode(&w, 0, &q);
    struct reader r = council_send(&s->c, API_BROKER_REGISTER, 0, &w);
    broker_register_response_decode(&r, 0, &s->c.arena, &a);
    assert_int_equal(a.error_code, 0);
}

/* A full heartbeat with replicas that no table knows. */
static inline void report_replicas(struct scene *s, int32_t node_id, uint64_t sequence,
                                   uint32_t replicas)
{
    struct broker_heartbeat_request q;
    struct broker_heartbeat_response a;
    struct writer w;
    broker_heartbeat_request_init(&q);
    q.node_id = node_id;
    q.boot = q.draw = 1;
    q.sequence = sequence;
    assert_true(broker_heartbeat_replica_array_init(&q.replicas, &s->c.arena, replicas));
    for (uint32_t i = 0; i < replicas; i++)
        q.replicas.at[i].raft_group = q.replicas.at[i].replica_id = 1001 + i;
    q.is_full = true;
    writer_init(&w, NULL);
    broker_heartbeat_request_encode(&w, 0, &q);
    struct reader r = council_send(&s->c, API_BROKER_HEARTBEAT, 0, &w);
    broker_heartbeat_response_decode(&r, 0, &s->c.arena, &a);
    assert_int_equal(a.error_code, 0);
}

static inline void beat(struct scene *s, int32_t node_id)
{
    report_replicas(s, node_id, 1, 0);
}

static inline void begin_with(struct scene *s, int seats)
{
    memset(s, 0, sizeof *s);
    council_new(&s->c, 1, seats);
    council_start(&s->c);
    council_settle(&s->c);
    for (int32_t id = 1; id <= 3; id++) {
        greet(s, council_leader(&s->c), id);
        register_broker(s, id);
        beat(s, id);
    }
}

static inline void begin(struct scene *s)
{
    begin_with(s, 1);
}

static inline void end(struct scene *s)
{
    council_free(&s->c);
}

#endif
