/* One streams group with its metadata and its stored records, for unit tests and fuzz targets. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_GROUP_STREAMS_STREAMS_FIXTURE_H
#define FLOTILLA_TESTS_UNIT_BROKER_GROUP_STREAMS_STREAMS_FIXTURE_H

#include "broker/group/streams/streams_group.h"
#include "tests/unit/broker/group/core/records.h"
#include "tests/unit/broker/metadata/images.h"

struct fixture {
    struct modern_groups all;
    struct modern_group *g;
    struct cluster *cluster;
    struct ledger *ledger;
    struct account account;
    struct trace trace;
    struct arena arena;
    uint64_t version, now_ms;
    unsigned stores;
    bool fails_stores;
};

static inline void fixture_discard_line(struct trace *t, enum trace_level level, const char *line)
{
}

static inline void fixture_topic(struct fixture *f, const char *name, uint8_t id, int partitions)
{
    struct err err;
    struct cluster_image x =
        ++f->version == 1 ? images_full(&f->arena, 1) : images_delta(f->version);
    images_add_topic(&x, &f->arena, name, id, UINT64_C(100000) * id, partitions);
    enum status s = cluster_apply(f->cluster, &x, &err);
    ASSERT(s == STATUS_OK);
}

/* The topics "in" and "log" have so many partitions. */
static inline void fixture_init(struct fixture *f, int partitions)
{
    static const struct topic_config defaults;
    *f = (struct fixture){ .cluster = cluster_new(&defaults),
                           .ledger = ledger_new(),
                           .now_ms = 1000,
                           .trace = { .level_min = TRACE_WARN, .write = fixture_discard_line } };
    arena_init(&f->arena, SIZE_MAX);
    account_init(&f->account, LIMIT_GROUP_MEMBERS_BYTES);
    f->all = (struct modern_groups){ STREAMS_SESSION_TIMEOUT_MS, STREAMS_HEARTBEAT_INTERVAL_MS,
                                     .members_max = 6,           .cluster = f->cluster,
                                     .account = &f->account,     .trace = &f->trace };
    fixture_topic(f, "in", 1, partitions);
    fixture_topic(f, "log", 2, partitions);
    cluster_set_freshness(f->cluster, CLUSTER_CURRENT);
    f->g = streams_group_new(&f->all, slice_of_text("g"));
}

static inline void fixture_close(struct fixture *f)
{
    modern_group_free(f->g);
    ASSERT(f->account.used_bytes == 0);
    ledger_free(f->ledger);
    cluster_free(f->cluster);
    arena_close(&f->arena);
}

static inline void fixture_store(struct fixture *f)
{
    struct stored *records;
    uint32_t n;
    if (!modern_group_wants_store(f->g)) return;
    uint64_t number = modern_group_store(f->g, 0, &f->arena, &records, &n);
    ASSERT(n > 0);
    for (uint32_t i = 0; i < n && !f->fails_stores; i++) {
        struct buf *value = records[i].value != NULL ? bytes_of_value(&records[i]) : NULL;
        put_into_ledger(f->ledger, records[i].key, value != NULL ? buf_slice(value) : SLICE_NULL);
        buf_unref(value);
    }
    f->stores++;
    modern_group_stored(f->g, number,
                        f->fails_stores ? KAFKA_COORDINATOR_NOT_AVAILABLE : KAFKA_NONE, f->now_ms);
}

static inline void fixture_wait(struct fixture *f, uint64_t ms)
{
    modern_group_tick(f->g, f->now_ms += ms);
    fixture_store(f);
}

static inline void fixture_fail_over(struct fixture *f)
{
    const struct ledger_group *stored = ledger_group(f->ledger, slice_of_text("g"));
    modern_group_free(f->g);
    f->g = stored != NULL ? streams_group_load(&f->all, stored, f->now_ms)
                          : streams_group_new(&f->all, slice_of_text("g"));
    fixture_store(f);
}

static inline struct streams_group_heartbeat_response
fixture_send(struct fixture *f, const struct streams_group_heartbeat_request *q)
{
    struct streams_heartbeat h = {
        .q = q, .version = 1, .client_host = slice_of_text("host"), .arena = &f->arena
    };
    h.a.error_code = (int16_t)streams_heartbeat_check(&h, &f->all, NULL);
    if (h.a.error_code == KAFKA_NONE) {
        streams_group_heartbeat(streams_group_of(f->g), &h, f->now_ms);
        fixture_store(f);
        const struct classic_wait *answered = modern_group_next_answer(f->g);
        ASSERT(answered == &h.wait);
    }
    topology_free(h.topology);
    return h.a;
}

/* A join with one subtopology, "0", which reads "in" and has the changelog "log". */
static inline struct streams_group_heartbeat_request fixture_join(struct fixture *f,
                                                                  const char *member)
{
    struct streams_group_heartbeat_request q = { .group_id = slice_of_text("g"),
                                                 .member_id = slice_of_text(member),
                                                 .rebalance_timeout_ms = 20000,
                                                 .topology =
                                                     arena_alloc(&f->arena, sizeof *q.topology) };
    streams_subtopology_array_init(&q.topology->subtopologies, &f->arena, 1);
    struct streams_subtopology *s = q.topology->subtopologies.at;
    s->subtopology_id = slice_of_text("0");
    s->source_topics =
        (struct string_array){ .at = arena_alloc(&f->arena, sizeof(struct slice)), .n = 1 };
    s->source_topics.at[0] = slice_of_text("in");
    streams_topic_info_array_init(&s->state_changelog_topics, &f->arena, 1);
    s->state_changelog_topics.at[0].name = slice_of_text("log");
    return q;
}

/* Sends `q`, and turns it into the member's next heartbeat. */
static inline struct streams_group_heartbeat_response
fixture_beat(struct fixture *f, struct streams_group_heartbeat_request *q)
{
    struct streams_group_heartbeat_response a = fixture_send(f, q);
    if (a.error_code != KAFKA_NONE) return a;
    q->topology = NULL;
    q->member_epoch = a.member_epoch;
    q->endpoint_information_epoch = a.endpoint_information_epoch;
    if (a.active_tasks.is_null) return a;
    q->active_tasks = a.active_tasks;
    q->standby_tasks = a.standby_tasks;
    q->warmup_tasks = a.warmup_tasks;
    return a;
}

#endif
