/* The controllers' part of tiered storage: topic deletion, and brokers with another bucket. */
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"
#include "tests/sim/cluster/sim_bucket.h"

enum { REPEAT_MS = 600000, OBJECTS = 20 };

static struct {
    struct sim_bucket *bucket;
    struct flotilla *f;
    struct kafka *k;
    struct sysadmin *admin;
} w;

static void start(uint64_t seed, struct flotilla_opts opts)
{
    opts.controllers = 3;
    opts.brokers = 2;
    opts.bucket = w.bucket = sim_bucket_new(seed);
    opts.controller_sets[0] = "remote.list_every=10m";
    opts.controller_sets[1] = "remote.delete_after=3s";
    sim_bucket_options(w.bucket)->page_size = 7;
    w.f = flotilla_new(seed, &opts);
    flotilla_start_all(w.f);
    flotilla_settle(w.f, 20000);
    w.k = kafka_new(w.f, "client", (const int[]){ 1, 0 });
    w.admin = sysadmin_new(w.f, "admin");
}

static void stop(void)
{
    for (int n = 1; n <= 3; n++)
        if (flotilla_is_alive(w.f, CONTROLLER(n))) flotilla_stop(w.f, CONTROLLER(n));
    sysadmin_free(w.admin);
    end(w.f, w.k);
    sim_bucket_free(w.bucket);
}

static void store(const char *prefix, const char *name)
{
    char key[BUCKET_KEY_SIZE];
    snprintf(key, sizeof key, "%s/%s", prefix, name);
    sim_bucket_store(w.bucket, key, slice_of_text("x"));
}

static void create_with_objects(const char *topic, char id[UUID_TEXT_SIZE])
{
    struct arena arena;
    struct cluster_status_response status;
    create(w.k, topic, 1, 1);
    flotilla_run(w.f, 1000); /* The controllers claim the bucket only while it is empty. */
    arena_init(&arena, SIZE_MAX);
    WANT(w.f, sysadmin_status(w.admin, &arena, &status));
    for (uint32_t i = 0; i < status.partitions.n; i++)
        if (slice_equal_text(status.partitions.at[i].topic, topic))
            uuid_to_text(status.partitions.at[i].topic_id, id);
    for (int i = 0; i < OBJECTS; i++) store(id, arena_printf(&arena, "0/%d", i));
    arena_close(&arena);
}

static void delete_topic(const char *topic)
{
    char why[256];
    assert_int_equal(kafka_delete_topic(w.k, topic, 20000, why), 0);
}

static bool has_only_marker(void *id)
{
    const struct sim_object *objects;
    return sim_bucket_objects(w.bucket, id, &objects) == 1 &&
           strstr(objects->key, "/deleted") != NULL;
}

static bool is_empty(void *id)
{
    return sim_bucket_objects(w.bucket, id, NULL) == 0;
}

static bool status_says(void *words)
{
    struct arena arena;
    struct cluster_status_response status;
    bool is_found = false;
    arena_init(&arena, SIZE_MAX);
    WANT(w.f, sysadmin_status(w.admin, &arena, &status));
    for (uint32_t i = 0; i < status.remote_findings.n; i++)
        is_found |= strstr(arena_text(&arena, status.remote_findings.at[i].detail), words) != NULL;
    arena_close(&arena);
    return is_found;
}

static void purge_with_faults(void *arg, uint64_t seed)
{
    char id[UUID_TEXT_SIZE], kept[UUID_TEXT_SIZE];
    start(seed, (struct flotilla_opts){ 0 });
    create_with_objects("t", id);
    create_with_objects("kept", kept);
    store("AAAAAAAAAAAAAAAAAAAAAQ", "0/of-a-forgotten-topic");
    uint32_t *percent = sim_bucket_options(w.bucket)->percent;
    percent[SIM_BUCKET_FAIL] = percent[SIM_BUCKET_LOSE_RESPONSE] = 15;
    percent[SIM_BUCKET_HANG] = 2;
    delete_topic("t");
    flotilla_run(w.f, sim_random(flotilla_sim(w.f), 300));
    flotilla_kill(w.f, CONTROLLER(flotilla_leader(w.f)), SIM_POWER_LOSS);
    WANT(w.f, flotilla_run_until(w.f, has_only_marker, id, REPEAT_MS));

    sim_bucket_heal(w.bucket);
    flotilla_run(w.f, 90000);
    store(id, "0/late");
    sim_wall_jump(flotilla_sim(w.f), REPEAT_MS);
    create(w.k, "wakes-the-purger", 1, 1);
    WANT(w.f, flotilla_run_until(w.f, is_empty, id, 60000));
    assert_int_equal(sim_bucket_objects(w.bucket, kept, NULL), OBJECTS);
    assert_int_equal(sim_bucket_objects(w.bucket, "AAAAAAAAAAAAAAAAAAAAAQ", NULL), 1);
    stop();
}

TEST(deleted_topic_is_purged_twice_despite_faults_and_a_new_leader)
{
    sim_for_seeds(1, 3, purge_with_faults, NULL);
}

TEST(deleted_topic_is_kept_from_its_deletion_whatever_leaders_follow)
{
    char id[UUID_TEXT_SIZE];
    start(1, (struct flotilla_opts){ .controller_sets[2] = "remote.keep_deleted_topics=2m" });
    create_with_objects("t", id);
    delete_topic("t");
    flotilla_run(w.f, 90000);
    flotilla_kill(w.f, CONTROLLER(flotilla_leader(w.f)), SIM_POWER_LOSS);
    flotilla_run(w.f, 20000);
    assert_int_equal(sim_bucket_objects(w.bucket, id, NULL), OBJECTS + 1);
    WANT(w.f, flotilla_run_until(w.f, has_only_marker, id, 30000));
    stop();
}

static enum sim_bucket_fault lock_objects(void *id, const struct sim_bucket_request *r)
{
    bool is_locked = r->verb == BUCKET_DELETE && strncmp(r->key, id, UUID_TEXT_SIZE - 1) == 0;
    return is_locked ? SIM_BUCKET_REJECT : SIM_BUCKET_NO_FAULT;
}

TEST(undeletable_object_is_reported_and_blocks_no_other_topic)
{
    char locked[UUID_TEXT_SIZE], other[UUID_TEXT_SIZE];
    start(1, (struct flotilla_opts){ 0 });
    create_with_objects("locked", locked);
    create_with_objects("other", other);
    sim_bucket_options(w.bucket)->on_request = lock_objects;
    sim_bucket_options(w.bucket)->arg = locked;
    delete_topic("locked");
    delete_topic("other");
    WANT(w.f, flotilla_run_until(w.f, has_only_marker, other, 60000));
    WANT(w.f, flotilla_run_until(w.f, status_says, (void *)"deleted topic locked", 20000));
    sim_bucket_options(w.bucket)->on_request = NULL;
    WANT(w.f, flotilla_run_until(w.f, has_only_marker, locked, 60000));
    flotilla_run(w.f, 1000);
    WANT(w.f, !status_says((void *)"deleted topic locked"));
    stop();
}

TEST(tiering_is_refused_while_a_live_broker_has_no_bucket)
{
    start(1, (struct flotilla_opts){ .nodes_without_bucket = 1U << BROKER(2) });
    create(w.k, "t", 1, 1);
    WANT(w.f, status_says((void *)"broker 2 has no bucket, but controller"));
    assert_int_equal(sysadmin_set(w.admin, SYSADMIN_TOPIC, "t", "remote.storage.enable", "true"),
                     KAFKA_INVALID_CONFIG);
    assert_int_equal(sysadmin_set(w.admin, SYSADMIN_BROKER, "", "log.remote.storage.enable",
                                  "true"),
                     KAFKA_INVALID_CONFIG);
    flotilla_stop(w.f, BROKER(2));
    flotilla_run(w.f, 20000);
    assert_int_equal(sysadmin_set(w.admin, SYSADMIN_TOPIC, "t", "remote.storage.enable", "true"),
                     0);
    stop();
}

TEST(brokers_do_not_write_to_a_bucket_that_the_controllers_do_not_have)
{
    start(1, (struct flotilla_opts){ .nodes_without_bucket = 1U << 1 | 1U << 2 | 1U << 3 });
    flotilla_run(w.f, 20000);
    assert_int_equal(sim_bucket_objects(w.bucket, "", NULL), 0);
    WANT(w.f, status_says((void *)"has not marked this bucket"));
    stop();
}
