/* What the tests of restores under mistakes and damage share: one bucket, and a cluster whose hosts,
 * clock and clients outlive its disks. Include it after test.h, with restore_story_end as teardown. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_RESTORE_STORY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_RESTORE_STORY_H

#include "broker/broker.h"
#include "broker/partition/partition_gap.h"
#include "broker/tiering/tiering_status.h"
#include "proto/record.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/restore_admin.h"
#include "tests/sim/cluster/sim_bucket.h"

enum { UPLOAD_MS = 3000, GRACE_MS = 20000 };

#define HERE TARGET
#define OTHER SOURCE /* a second cluster with the same bucket */
#define REQUEST(...) ((struct restore_cluster_request){ __VA_ARGS__ })
#define START .action = RESTORE_CLUSTER_ACTION_START

static struct sim_bucket *bucket;

static inline struct flotilla_opts story_options(int controllers, int brokers)
{
    return (struct flotilla_opts){
        .controllers = controllers,
        .brokers = brokers,
        .bucket = bucket,
        .controller_sets = { "remote.upload_every=1s", "remote.delete_after=20s" },
        .broker_sets = { "remote.upload_every=1s", "remote.delete_after=3s",
                         "log.retention.check.interval.ms=500ms" },
    };
}

static inline void restore_story_begin_with(uint64_t seed, struct flotilla_opts opts)
{
    arena_init(&arena, SIZE_MAX);
    opts.bucket = bucket = sim_bucket_new(seed);
    *HERE = served_cluster_start(flotilla_new(seed, &opts));
    flotilla_run(HERE->f, 2000); /* until the brokers have reported their bucket */
}

static inline void restore_story_begin(uint64_t seed, int controllers, int brokers)
{
    restore_story_begin_with(seed, story_options(controllers, brokers));
}

static inline void start_other_cluster(void)
{
    const struct flotilla_opts opts = story_options(1, flotilla_brokers(HERE->f));
    *OTHER = served_cluster_start(flotilla_new_beside(HERE->f, "other-", &opts));
}

static inline int restore_story_end(void **state)
{
    if (HERE->f == NULL) return 0;
    if (OTHER->f != NULL) served_cluster_free(OTHER);
    served_cluster_free(HERE);
    HERE->f = OTHER->f = NULL;
    sim_bucket_free(bucket);
    arena_close(&arena);
    return 0;
}

static inline void kill_all(struct served_cluster *c)
{
    for (int node = 1; node <= BROKER(flotilla_brokers(c->f)); node++)
        if (flotilla_is_alive(c->f, node)) flotilla_kill(c->f, node, SIM_POWER_LOSS);
}

static inline void start_all(struct served_cluster *c)
{
    flotilla_start_all(c->f);
    flotilla_settle(c->f, PATIENCE_MS);
}

/* A new, empty cluster takes its place, at the same addresses. */
static inline void lose_all_disks(void)
{
    kill_all(HERE);
    for (int n = 1; n <= flotilla_controllers(HERE->f); n++) flotilla_wipe(HERE->f, CONTROLLER(n));
    for (int n = 1; n <= flotilla_brokers(HERE->f); n++) flotilla_wipe(HERE->f, BROKER(n));
    start_all(HERE);
}

static inline void restore(struct served_cluster *c, struct restore_cluster_request q)
{
    restore_admin_start_with(c, q);
    restore_admin_await(c);
}

static inline uint64_t draw(uint64_t below)
{
    return sim_random(flotilla_sim(HERE->f), below);
}

static inline void crash_a_node(void)
{
    int leader = flotilla_leader(HERE->f);
    int node = leader != 0 && draw(2) == 0
                   ? CONTROLLER(leader)
                   : BROKER(1 + (int)draw((uint64_t)flotilla_brokers(HERE->f)));
    flotilla_kill(HERE->f, node, SIM_POWER_LOSS);
    flotilla_run(HERE->f, draw(1500));
    flotilla_start(HERE->f, node);
}

static inline void expect_refused(struct restore_cluster_response a, const char *words)
{
    expect_words(a.preview != NULL ? a.preview->obstacle : a.error_message, words);
}

/* ---- topics ---- */

static inline void create_tiered(const char *topic, const char *cleanup_policy)
{
    const char *const settings[] = { "remote.storage.enable", "true", "cleanup.policy",
                                     cleanup_policy, NULL };
    assert_int_equal(kafka_create_configured(HERE->client, topic, 1, settings, PATIENCE_MS, NULL),
                     0);
}

static inline int number_of(const struct consumed_record *r)
{
    return (int)strtol(r->value + strlen("v/"), NULL, 10);
}

/* The offset that the next record would get if no restore had left a gap. */
static inline int64_t next_number(const char *topic)
{
    int64_t end = blocking_log_end(HERE->client, topic, 0);
    if (end < GAP_BURST_OFFSETS) return end;
    struct consumed_log log = consumed_log_read(HERE->client, topic, 0, ISOLATION_COMMITTED);
    int number = number_of(&log.records.at[log.records.n - 1]) + 1;
    consumed_log_close(&log);
    return number;
}

/* Each object has ten records with different keys, and the value "v/<number>". */
static inline void upload_objects(const char *topic, int objects)
{
    for (int i = 0; i < objects; i++) {
        struct record records[10];
        int64_t offset;
        EVENTUALLY((offset = next_number(topic)) >= 0);
        for (int j = 0; j < 10; j++) {
            struct slice text = slice_of_text(arena_printf(&arena, "v/%d", (int)offset + j));
            records[j] = (struct record){ .offset = j,
                                          .timestamp_ms = env_wall_ms(
                                              sim_process_env(kafka_process(HERE->client))),
                                          .key = text,
                                          .value = text };
        }
        const struct record_batch_options anonymous = { .producer_id = -1,
                                                        .producer_epoch = -1,
                                                        .base_sequence = -1 };
        EVENTUALLY(blocking_produce(HERE->client, topic, 0,
                                    record_batch_new(NULL, records, 10, anonymous), &offset) == 0);
        flotilla_run(HERE->f, UPLOAD_MS);
    }
}

static inline char *prefix_of(const char *topic)
{
    char *id = arena_alloc(&arena, UUID_TEXT_SIZE);
    uuid_to_text(local_topic(topic)->topic_id, id);
    return id;
}

static inline char *key_of(const char *topic, int first_offset)
{
    const struct sim_object *objects;
    size_t n = sim_bucket_objects(bucket, prefix_of(topic), &objects), i = 0;
    while (i < n && strstr(objects[i].key, arena_printf(&arena, "/%020d-", first_offset)) == NULL)
        i++;
    assert_true(i < n);
    return arena_text(&arena, slice_of_text(objects[i].key));
}

static inline enum sim_bucket_fault reject_reads_of(void *words, const struct sim_bucket_request *r)
{
    return r->verb == BUCKET_GET && strstr(r->key, words) != NULL ? SIM_BUCKET_REJECT
                                                                  : SIM_BUCKET_NO_FAULT;
}

static inline void intercept(enum sim_bucket_fault (*on_request)(void *,
                                                                 const struct sim_bucket_request *),
                             const void *arg)
{
    sim_bucket_options(bucket)->on_request = on_request;
    sim_bucket_options(bucket)->arg = (void *)arg;
}

/* The numbers of upload_objects that a consumer gets, as in "[0,10)[20,30)". Only a gap before a
 * record makes its offset differ from its number. */
static inline const char *readable(struct served_cluster *c, const char *topic)
{
    struct consumed_log log = consumed_log_read(c->client, topic, 0, ISOLATION_COMMITTED);
    const char *text = "";
    for (size_t i = 0; i < log.records.n; i++) {
        const struct consumed_record *r = &log.records.at[i];
        int n = number_of(r);
        assert_true(r->offset == n || r->offset >= n + GAP_BURST_OFFSETS);
        if (i == 0 || number_of(r - 1) + 1 != n) text = arena_printf(&arena, "%s[%d,", text, n);
        if (i + 1 == log.records.n || number_of(r + 1) != n + 1)
            text = arena_printf(&arena, "%s%d)", text, n + 1);
    }
    consumed_log_close(&log);
    return text;
}

static inline const struct partition *leader_of(const char *topic)
{
    const struct cluster_topic *known = local_topic(topic);
    const struct broker *b = flotilla_broker(HERE->f, flotilla_partition_leader(HERE->f, topic, 0));
    return catalog_find(b->catalog, known->topic_id, 0, known->partitions->raft_group);
}

/* Invariant: no acknowledged record is missing from the cluster that acknowledged it. It covers the
 * writer's values in [first, end). */
static inline void expect_acknowledged(const char *topic, const struct kafka_writer *w,
                                       uint64_t first, uint64_t end)
{
    struct consumed_log log = consumed_log_read(HERE->client, topic, 0, ISOLATION_COMMITTED);
    const struct consumed_record *r = log.records.at, *last = r + log.records.n;
    assert_true(first < end);
    for (uint64_t n = first; n < end; n++) {
        const char *value =
            arena_printf(&arena, "%s/%llu", kafka_writer_name(w), (unsigned long long)n);
        int64_t offset = kafka_writer_offset(w, n);
        while (r < last && r->offset < offset) r++;
        if (r == last || r->offset != offset || strcmp(r->value, value) != 0)
            fail_msg("%s was acknowledged at offset %lld of %s, and is missing", value,
                     (long long)offset, topic);
    }
    consumed_log_close(&log);
}

#endif
