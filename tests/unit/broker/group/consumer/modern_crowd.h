/* modern_crowd -- consumers around one modern_group, as tests speak of them. Each uses what it was told
 * last and lets go of the rest with its next heartbeat, as Kafka's client does. What is to be stored
 * goes into a ledger at once, unless `holds_stores`. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_GROUP_CONSUMER_MODERN_CROWD_H
#define FLOTILLA_TESTS_UNIT_BROKER_GROUP_CONSUMER_MODERN_CROWD_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "broker/group/consumer/modern_group.h"
#include "common/base/limits.h"
#include "common/base/rng.h"
#include "tests/unit/broker/group/core/records.h"
#include "tests/unit/broker/metadata/images.h"

enum { SESSION_MS = 45000, REBALANCE_MS = 60000, WAITS = -1000, CROWD = 16, USES_MAX = 256 };

struct consumer {
    struct consumer *next;
    char id[32];
    const char *instance, *regex, *assignor;
    struct modern_identity identity;
    const char *topics[4];
    uint32_t unknown; /* and so many that do not exist */
    int32_t epoch;
    bool is_slow; /* goes on using what it should let go of */
    struct topic_partition uses[USES_MAX];
    uint32_t uses_n;
    int heard; /* the last answer's error, or WAITS */
    char text[256];
    /* under way */
    struct modern_heartbeat h;
    struct consumer_group_heartbeat_request q;
    struct arena arena;
    bool is_asking;
};

struct crowd {
    struct modern_groups all;
    struct modern_group *g;
    struct cluster *cluster;
    struct ledger *ledger;
    struct arena images;
    uint64_t version, now_ms;
    struct consumer *consumers;
    struct trace trace;
    char traced[TRACE_LINE_SIZE]; /* the last line */
    bool holds_stores;
    uint64_t store; /* under way; 0: none */
    unsigned stores;
    bool loses_stores;        /* they never get into the log */
    struct rng *fails;        /* not NULL: one store in eight fails, in the log or not */
    uint32_t stored_together; /* records in the last one */
    size_t request_bytes;     /* memory of a request with its answer; 0: plenty */
};

static inline void crowd_traced(struct trace *t, enum trace_level level, const char *line)
{
    struct crowd *f = CONTAINER_OF(t, struct crowd, trace);
    snprintf(f->traced, sizeof f->traced, "%s", line);
}

static inline void crowd_topic(struct crowd *f, const char *name, uint8_t id, int partitions)
{
    struct err err;
    struct cluster_image x =
        f->version == 0 ? images_full(&f->images, 1) : images_delta(++f->version);
    if (f->version == 0) f->version = 1;
    images_add_topic(&x, &f->images, name, id, 1000u * id, partitions);
    assert_int_equal(cluster_apply(f->cluster, &x, &err), STATUS_OK);
}

static inline int crowd_setup(void **state)
{
    static const struct topic_config defaults;
    struct crowd *f = calloc(1, sizeof *f);
    f->now_ms = 1000;
    f->trace = (struct trace){ .level_min = TRACE_INFO, .write = crowd_traced };
    f->cluster = cluster_new(&defaults);
    f->ledger = ledger_new();
    arena_init(&f->images, MIB(16));
    f->all = (struct modern_groups){ .session_timeout_ms = SESSION_MS,
                                     .heartbeat_interval_ms = 5000,
                                     .members_max = CROWD,
                                     .cluster = f->cluster,
                                     .trace = &f->trace };
    crowd_topic(f, "orders", 1, 4);
    f->g = modern_group_new(&f->all, slice_of_text("g"));
    *state = f;
    return 0;
}

/* ---- stores ---- */

static inline void crowd_settle(struct crowd *f);

static inline void crowd_store(struct crowd *f)
{
    struct arena a;
    struct stored *records;
    uint32_t n;
    arena_init(&a, MIB(16));
    f->store = modern_group_store(f->g, 0, &a, &records, &n);
    f->stores++;
    f->stored_together = n;
    if (f->loses_stores) n = 0;
    for (uint32_t i = 0; i < n; i += RECORDS_MAX) {
        struct record_batch b;
        struct buf *bytes = batch_of(NULL, records + i, n - i < RECORDS_MAX ? n - i : RECORDS_MAX);
        assert_int_equal(record_batch_view(buf_slice(bytes), &b), STATUS_OK);
        assert_int_equal(ledger_apply(f->ledger, &b), STATUS_OK);
        buf_unref(bytes);
    }
    arena_close(&a);
}

static inline void crowd_stored(struct crowd *f, enum kafka_error error)
{
    uint64_t number = f->store;
    assert_int_not_equal(number, 0);
    f->store = 0;
    modern_group_stored(f->g, number, error, f->now_ms);
    crowd_settle(f);
}

static inline void crowd_settle(struct crowd *f)
{
    for (struct classic_wait *w; (w = modern_group_next_answer(f->g)) != NULL;) w->answer(w);
    if (!modern_group_wants_store(f->g)) return;
    bool fails = f->fails != NULL && rng_below(f->fails, 8) == 0;
    if (f->fails != NULL) f->loses_stores = fails && rng_below(f->fails, 2) == 0;
    crowd_store(f);
    if (!f->holds_stores) crowd_stored(f, fails ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_NONE);
}

/* ---- consumers ---- */

static inline struct consumer *consumer(struct crowd *f, const char *id)
{
    struct consumer *c = calloc(1, sizeof *c);
    snprintf(c->id, sizeof c->id, "%s", id);
    c->topics[0] = "orders";
    c->next = f->consumers;
    return f->consumers = c;
}

static inline void crowd_take(struct consumer *c,
                              const struct consumer_group_heartbeat_assignment *x)
{
    c->uses_n = 0;
    for (uint32_t i = 0; i < x->topic_partitions.n; i++)
        for (uint32_t j = 0; j < x->topic_partitions.at[i].partitions.n; j++)
            c->uses[c->uses_n++] = topic_partition_of(x->topic_partitions.at[i].topic_id,
                                                      x->topic_partitions.at[i].partitions.at[j]);
}

static inline void crowd_answer(struct classic_wait *w)
{
    struct consumer *c = CONTAINER_OF(w, struct consumer, h.wait);
    c->heard = c->h.a.error_code;
    slice_to_text(c->h.a.error_message, c->text, sizeof c->text);
    if (c->heard == 0) {
        c->epoch = c->h.a.member_epoch;
        if (c->h.a.assignment != NULL && !c->is_slow) crowd_take(c, c->h.a.assignment);
    }
    c->is_asking = false;
    arena_close(&c->arena);
}

static inline void crowd_say_uses(struct consumer *c)
{
    struct consumer_group_heartbeat_topic_partitions_array *to = &c->q.topic_partitions;
    to->is_null = false;
    to->at = arena_array(&c->arena, c->uses_n, sizeof *to->at);
    for (to->n = 0; to->n < c->uses_n; to->n++) {
        to->at[to->n].topic_id = c->uses[to->n].topic_id;
        to->at[to->n].partitions = (struct int32_array){ &c->uses[to->n].partition, 1, false };
    }
}

static inline void crowd_say_topics(struct consumer *c)
{
    struct string_array *names = &c->q.subscribed_topic_names;
    names->at = arena_array(&c->arena, 4 + c->unknown, sizeof *names->at);
    names->is_null = false;
    for (int i = 0; i < 4 && c->topics[i] != NULL; i++)
        names->at[names->n++] = slice_of_text(c->topics[i]);
    for (uint32_t i = 0; i < c->unknown; i++)
        names->at[names->n++] = slice_of_text(arena_printf(&c->arena, "unknown%u", i));
    c->q.subscribed_topic_regex = slice_of_text(c->regex);
}

static inline int crowd_ask(struct crowd *f, struct consumer *c, int32_t epoch)
{
    enum kafka_error error;
    const char *why = NULL;
    assert_false(c->is_asking);
    arena_init(&c->arena, f->request_bytes > 0 ? f->request_bytes : MIB(16));
    consumer_group_heartbeat_request_init(&c->q);
    c->q.group_id = slice_of_text("g");
    c->q.member_id = slice_of_text(c->id);
    c->q.member_epoch = epoch;
    c->q.instance_id = slice_of_text(c->instance);
    c->q.server_assignor = slice_of_text(c->assignor);
    if (epoch == 0) c->uses_n = 0;
    /* after an error, too, a client says all that it can: what it shall have may have been in that answer */
    if (epoch == 0 || c->heard != KAFKA_NONE) c->q.rebalance_timeout_ms = REBALANCE_MS;
    if (epoch >= 0) {
        crowd_say_uses(c);
        crowd_say_topics(c);
    }
    c->h = (struct modern_heartbeat){ .wait.answer = crowd_answer,
                                      .q = &c->q,
                                      .client_id = slice_of_text("client"),
                                      .client_host = slice_of_text("/10.0.0.1"),
                                      .identity = c->identity,
                                      .arena = &c->arena };
    c->heard = WAITS;
    c->is_asking = true;
    error = modern_heartbeat_check(&c->q, 1, &c->arena, &why);
    assert_int_equal(error, KAFKA_NONE);
    modern_group_heartbeat(f->g, &c->h, f->now_ms);
    crowd_settle(f);
    return c->heard;
}

static inline int join(struct crowd *f, struct consumer *c)
{
    return crowd_ask(f, c, 0);
}

static inline int beat(struct crowd *f, struct consumer *c)
{
    return crowd_ask(f, c, c->epoch);
}

static inline int leave(struct crowd *f, struct consumer *c)
{
    int heard = crowd_ask(f, c, -1);
    c->uses_n = 0;
    return heard;
}

static inline void pass(struct crowd *f, uint64_t ms)
{
    f->now_ms += ms;
    modern_group_tick(f->g, f->now_ms);
    crowd_settle(f);
}

/* Everybody beats until nothing changes any more. */
static inline void calm(struct crowd *f, int rounds)
{
    for (int i = 0; i < rounds; i++)
        for (struct consumer *c = f->consumers; c != NULL; c = c->next)
            if (c->epoch > 0) beat(f, c);
}

static inline struct modern_facts facts(const struct crowd *f)
{
    struct modern_facts x;
    modern_group_facts(f->g, &x);
    return x;
}

/* No partition is used by two. */
static inline void assert_nobody_shares(const struct crowd *f)
{
    for (const struct consumer *a = f->consumers; a != NULL; a = a->next)
        for (const struct consumer *b = a->next; b != NULL; b = b->next)
            for (uint32_t i = 0; i < a->uses_n; i++)
                for (uint32_t j = 0; j < b->uses_n; j++)
                    assert_false(memcmp(&a->uses[i], &b->uses[j], sizeof a->uses[i]) == 0);
}

/* Another broker coordinates now: it knows what the ledger knows. */
static inline void take_over(struct crowd *f)
{
    modern_group_end(f->g, KAFKA_NOT_COORDINATOR);
    for (struct classic_wait *w; (w = modern_group_next_answer(f->g)) != NULL;) w->answer(w);
    modern_group_free(f->g);
    f->store = 0;
    f->g = modern_group_load(&f->all, ledger_group(f->ledger, slice_of_text("g")), f->now_ms);
    crowd_settle(f);
}

static inline int crowd_teardown(void **state)
{
    struct crowd *f = *state;
    modern_group_end(f->g, KAFKA_NOT_COORDINATOR);
    for (struct classic_wait *w; (w = modern_group_next_answer(f->g)) != NULL;) w->answer(w);
    modern_group_free(f->g);
    for (struct consumer *c = f->consumers, *next; c != NULL; c = next) {
        next = c->next;
        free(c);
    }
    ledger_free(f->ledger);
    cluster_free(f->cluster);
    arena_close(&f->images);
    free(f);
    return 0;
}

#endif
