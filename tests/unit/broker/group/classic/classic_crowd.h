/* classic_crowd -- consumers around one classic_group, as tests speak of them: they come, assign, fall
 * silent; what each heard last is kept. Time passes when `pass` says so. What is to be stored is stored
 * at once, unless `holds_stores`. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_GROUP_CLASSIC_CLASSIC_CROWD_H
#define FLOTILLA_TESTS_UNIT_BROKER_GROUP_CLASSIC_CLASSIC_CROWD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "broker/group/classic/classic_group.h"
#include "common/base/limits.h"
#include "common/base/rng.h"

enum {
    SESSION_MS = 10000,
    REBALANCE_MS = 60000,
    WAITS = -1000,
    NOT_YET = -1001,
    PROTOCOLS_MAX = 40,
    CROWD = 16
};

/* A client process. Its requests lie here until they are answered. */
struct consumer {
    struct consumer *next;
    const char *name, *instance; /* client id; NULL: dynamic */
    char id[CLASSIC_MEMBER_ID_SIZE];
    int32_t generation, session_ms, rebalance_ms;
    int16_t version;
    bool is_leader;
    const char *type;
    struct join_group_protocol protocols[PROTOCOLS_MAX];
    uint32_t protocols_n;
    /* heard: error codes, or WAITS; after JoinGroup, NOT_YET */
    int joined, synced, left;
    bool skips_assignment;
    uint32_t sees_n;
    char sees[CROWD][CLASSIC_MEMBER_ID_SIZE]; /* the leader: all members' ids */
    char protocol[32], leader[CLASSIC_MEMBER_ID_SIZE], assignment[64];
    /* under way */
    struct classic_join join;
    struct join_group_request join_q;
    struct classic_sync sync;
    struct sync_group_request sync_q;
    struct sync_group_assignment assignments[CROWD];
    char texts[CROWD][64];
};

struct crowd {
    struct classic_groups all;
    struct account account; /* of all that members say */
    struct classic_group *g;
    struct consumer *consumers;
    uint64_t now_ms, ids;
    struct trace trace;
    char traced[TRACE_LINE_SIZE]; /* the last line */
    bool holds_stores;
    uint64_t store;      /* under way; 0: none */
    struct arena stored; /* what the last store holds */
    struct group_metadata_value value;
    unsigned stores;
};

static inline void crowd_traced(struct trace *t, enum trace_level level, const char *line)
{
    struct crowd *f = CONTAINER_OF(t, struct crowd, trace);
    snprintf(f->traced, sizeof f->traced, "%s", line);
}

static inline int crowd_setup(void **state)
{
    struct crowd *f = calloc(1, sizeof *f);
    f->now_ms = 1000;
    f->trace = (struct trace){ .level_min = TRACE_INFO, .write = crowd_traced };
    f->all = (struct classic_groups){ .session_timeout_min_ms = 6000,
                                      .session_timeout_max_ms = 1800000,
                                      .members_max = 1000,
                                      .account = &f->account,
                                      .trace = &f->trace };
    account_init(&f->account, MIB(64));
    f->g = classic_group_new(&f->all, slice_of_text("orders"));
    arena_init(&f->stored, 1 << 20);
    *state = f;
    return 0;
}

/* A new one; it lives as long as the crowd. */
static inline struct consumer *consumer(struct crowd *f, const char *name)
{
    struct consumer *c = calloc(1, sizeof *c);
    *c =
        (struct consumer){ .name = name,
                           .type = "consumer",
                           .session_ms = SESSION_MS,
                           .rebalance_ms = REBALANCE_MS,
                           .version = 9,
                           .generation = -1,
                           .protocols = { { slice_of_text("range"), slice_of("\0\0\0\0\0\0", 6) } },
                           .protocols_n = 1,
                           .next = f->consumers };
    return f->consumers = c;
}

static inline struct consumer *static_consumer(struct crowd *f, const char *instance)
{
    struct consumer *c = consumer(f, "client");
    c->instance = instance;
    return c;
}

/* The same client, on another connection. */
static inline struct consumer *consumer_twin(struct crowd *f, const struct consumer *of)
{
    struct consumer *c = consumer(f, of->name), *next = c->next;
    *c = *of;
    c->next = next;
    return c;
}

static inline void consumer_likes(struct consumer *c, const char *first, const char *second)
{
    c->protocols_n = second == NULL ? 1 : 2;
    c->protocols[0].name = slice_of_text(first);
    c->protocols[1] = (struct join_group_protocol){ slice_of_text(second == NULL ? "" : second),
                                                    c->protocols[0].metadata };
}

/* ---- what comes out ---- */

static inline void on_joined(struct classic_wait *w)
{
    struct consumer *c = CONTAINER_OF(w, struct consumer, join.wait);
    const struct join_group_response *a = &c->join.a;
    assert_int_equal(c->joined, WAITS); /* answered once */
    c->joined = a->error_code;
    if (a->error_code == KAFKA_NONE || a->error_code == KAFKA_MEMBER_ID_REQUIRED)
        slice_to_text(a->member_id, c->id, sizeof c->id);
    if (a->error_code != KAFKA_NONE) return;
    c->generation = a->generation_id;
    c->synced = NOT_YET;
    c->skips_assignment = a->skip_assignment;
    slice_to_text(a->protocol_name, c->protocol, sizeof c->protocol);
    slice_to_text(a->leader, c->leader, sizeof c->leader);
    c->is_leader = strcmp(c->leader, c->id) == 0;
    c->sees_n = a->members.n;
    for (uint32_t i = 0; i < a->members.n; i++)
        slice_to_text(a->members.at[i].member_id, c->sees[i], sizeof c->sees[i]);
}

static inline void on_synced(struct classic_wait *w)
{
    struct consumer *c = CONTAINER_OF(w, struct consumer, sync.wait);
    assert_int_equal(c->synced, WAITS);
    c->synced = c->sync.a.error_code;
    slice_to_text(c->sync.a.assignment, c->assignment, sizeof c->assignment);
}

static inline void settle(struct crowd *f);

static inline void stored(struct crowd *f, enum kafka_error error)
{
    uint64_t number = f->store;
    assert_int_not_equal(number, 0);
    f->store = 0;
    classic_group_stored(f->g, number, error, f->now_ms);
    settle(f);
}

/* Encoded and decoded, so that it is a copy. */
static inline void store(struct crowd *f)
{
    struct group_metadata_value value;
    struct writer w;
    f->store = classic_group_store(f->g, &value);
    f->stores++;
    writer_init(&w, NULL);
    group_metadata_value_encode(&w, 3, &value);
    struct buf *bytes = writer_finish_buf(&w);
    assert_non_null(bytes);
    arena_close(&f->stored);
    arena_init(&f->stored, 1 << 20);
    struct reader rd = reader_of(arena_slice(&f->stored, buf_slice(bytes)));
    group_metadata_value_decode(&rd, 3, &f->stored, &f->value);
    assert_int_equal(reader_done(&rd), STATUS_OK);
    buf_unref(bytes);
    if (!f->holds_stores) stored(f, KAFKA_NONE);
}

static inline void settle(struct crowd *f)
{
    for (struct classic_wait *w; (w = classic_group_next_answer(f->g)) != NULL;) w->answer(w);
    if (classic_group_wants_store(f->g)) store(f);
}

static inline int crowd_teardown(void **state)
{
    struct crowd *f = *state;
    classic_group_end(f->g, KAFKA_NOT_COORDINATOR);
    settle(f);
    classic_group_free(f->g);
    assert_int_equal(f->account.used_bytes, 0);
    arena_close(&f->stored);
    for (struct consumer *c; (c = f->consumers) != NULL;) {
        assert_true(c->joined != WAITS && c->synced != WAITS);
        f->consumers = c->next;
        free(c);
    }
    free(f);
    return 0;
}

static inline void pass(struct crowd *f, uint64_t ms)
{
    uint64_t end_ms = f->now_ms + ms;
    while (classic_group_deadline_ms(f->g) <= end_ms) {
        f->now_ms = classic_group_deadline_ms(f->g);
        classic_group_tick(f->g, f->now_ms);
        settle(f);
    }
    f->now_ms = end_ms;
}

/* ---- what they ask ---- */

/* One JoinGroup. */
static inline int join_once(struct crowd *f, struct consumer *c)
{
    join_group_request_init(&c->join_q);
    c->join_q.session_timeout_ms = c->session_ms;
    c->join_q.rebalance_timeout_ms = c->rebalance_ms;
    c->join_q.member_id = slice_of_text(c->id);
    c->join_q.group_instance_id = slice_of_text(c->instance);
    c->join_q.protocol_type = slice_of_text(c->type);
    c->join_q.protocols =
        (struct join_group_protocol_array){ .at = c->protocols, .n = c->protocols_n };
    c->join = (struct classic_join){ .wait.answer = on_joined,
                                     .q = &c->join_q,
                                     .version = c->version,
                                     .client_id = slice_of_text(c->name),
                                     .client_host = slice_of_text("/127.0.0.1") };
    f->ids++;
    memcpy(&c->join.random, &f->ids, sizeof f->ids);
    c->joined = WAITS;
    classic_group_join(f->g, &c->join, f->now_ms);
    settle(f);
    return c->joined;
}

/* As clients do: again with the id, if it is asked for. */
static inline int join(struct crowd *f, struct consumer *c)
{
    return join_once(f, c) == KAFKA_MEMBER_ID_REQUIRED ? join_once(f, c) : c->joined;
}

/* The leader assigns to each member "<its place>@<generation>". */
static inline int sync(struct crowd *f, struct consumer *c)
{
    sync_group_request_init(&c->sync_q);
    c->sync_q.generation_id = c->generation;
    c->sync_q.member_id = slice_of_text(c->id);
    c->sync_q.group_instance_id = slice_of_text(c->instance);
    for (uint32_t i = 0; i < c->sees_n && !c->skips_assignment; i++) {
        snprintf(c->texts[i], sizeof c->texts[i], "%u@%d", i, c->generation);
        c->assignments[i] =
            (struct sync_group_assignment){ slice_of_text(c->sees[i]), slice_of_text(c->texts[i]) };
        c->sync_q.assignments.n = i + 1;
    }
    c->sync_q.assignments.at = c->assignments;
    c->sync = (struct classic_sync){ .wait.answer = on_synced, .q = &c->sync_q };
    c->synced = WAITS;
    classic_group_sync(f->g, &c->sync, f->now_ms);
    settle(f);
    return c->synced;
}

static inline int heartbeat(struct crowd *f, const struct consumer *c)
{
    struct heartbeat_request q = { .generation_id = c->generation,
                                   .member_id = slice_of_text(c->id),
                                   .group_instance_id = slice_of_text(c->instance) };
    return classic_group_heartbeat(f->g, &q, f->now_ms);
}

static inline int commit(struct crowd *f, const struct consumer *c)
{
    return classic_group_commit(f->g, slice_of_text(c->id), slice_of_text(c->instance),
                                c->generation, f->now_ms);
}

struct leaver {
    struct classic_leave leave;
    struct leave_group_member_array who;
    struct leave_group_member_result results[CROWD];
    bool is_answered;
};

static inline void on_left(struct classic_wait *w)
{
    struct leaver *l = CONTAINER_OF(w, struct leaver, leave.wait);
    assert_false(l->is_answered);
    l->is_answered = true;
}

static inline void leave_all(struct crowd *f, struct leaver *l, struct leave_group_member *who,
                             uint32_t n)
{
    *l = (struct leaver){ .who = { .at = who, .n = n } };
    l->leave.wait.answer = on_left;
    l->leave.members = &l->who;
    l->leave.results = (struct leave_group_member_result_array){ .at = l->results, .n = n };
    classic_group_leave(f->g, &l->leave, f->now_ms);
    settle(f);
}

static inline int leave(struct crowd *f, const struct consumer *c)
{
    struct leaver l;
    struct leave_group_member who = { slice_of_text(c->id), slice_of_text(c->instance),
                                      slice_of_text("closed") };
    leave_all(f, &l, &who, 1);
    assert_true(l.is_answered);
    return l.results[0].error_code;
}

/* The connection ends while it waits. */
static inline void hang_up(struct crowd *f, struct consumer *c)
{
    assert_true(c->joined == WAITS || c->synced == WAITS);
    classic_group_forget(f->g, c->joined == WAITS ? &c->join.wait : &c->sync.wait, f->now_ms);
    c->joined = c->synced = 0;
    settle(f);
}

/* All of them are members, and have their partitions: as after a quiet start. */
static inline void crowd_start(struct crowd *f, struct consumer **who, size_t n)
{
    for (size_t i = 0; i < n; i++) assert_int_equal(join(f, who[i]), WAITS);
    pass(f, CLASSIC_QUIET_MAX_MS);
    for (size_t i = n; i-- > 0;) sync(f, who[i]); /* the leader last */
    for (size_t i = 0; i < n; i++) {
        assert_int_equal(who[i]->joined, KAFKA_NONE);
        assert_int_equal(who[i]->synced, KAFKA_NONE);
    }
}
#define START(f, ...)                                                                              \
    crowd_start(f, (struct consumer *[]){ __VA_ARGS__ },                                           \
                sizeof((struct consumer *[]){ __VA_ARGS__ }) / sizeof(struct consumer *))

static inline struct classic_facts facts(const struct crowd *f)
{
    struct classic_facts facts;
    classic_group_facts(f->g, &facts);
    return facts;
}

#endif
