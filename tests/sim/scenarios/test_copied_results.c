/* Compares what a backup or a standby has with a plain model of a job, which reads "input", writes
 * one record to "results" for each, and then commits. No topic has settings. The invariants:
 *
 * C3  A job's progress is never ahead of its results, and a restored topic has its groups' progress.
 * C6  A copy deletes no record that its original would have kept. */
#include "tests/lib/c/test.h"

#include "common/base/feature_level.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/share_consumer.h"
#include "tests/sim/cluster/sim_operator.h"

#define FROM_SOURCE "m " SOURCE_PREFIX "broker1:9092"

enum { BACKUP_MS = 5 * UPLOAD_MS, SHORT_RETENTION_MS = 20000 };

static int end_story(void **state)
{
    if (bucket == NULL) return mirror_story_end(state);
    restore_story_end(state);
    bucket = NULL;
    return 0;
}

TEST_FIXTURE(NULL, end_story)

static void require(struct served_cluster *c, const char *command)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

static bool passes(struct served_cluster *c, const char *command)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    return operator_runs(&op, "%s", command) == 0;
}

static int64_t records_in(struct served_cluster *c, const char *topic)
{
    struct consumed_log log = consumed_log_read(c->client, topic, 0, ISOLATION_COMMITTED);
    int64_t n = (int64_t)log.records.n;
    consumed_log_close(&log);
    return n;
}

/* ---- a backup ---- */

static void begin_job(uint64_t seed, int brokers)
{
    arena_init(&arena, SIZE_MAX);
    bucket = sim_bucket_new(seed);
    struct flotilla_opts opts = story_options(1, brokers);
    opts.broker_sets[3] = "offsets.topic.num.partitions=2";
    opts.broker_sets[4] = "log.retention.ms=-1";
    *HERE = served_cluster_start(flotilla_new(seed, &opts));
    create(HERE->client, "input", 1, -1);
    create(HERE->client, "results", 1, -1);
}

static void process(int64_t offset)
{
    EVENTUALLY(produce_one(HERE, "input") == 0);
    EVENTUALLY(produce_one(HERE, "results") == 0);
    mirror_offsets_commit(HERE, "job", "input", 0, offset + 1);
}

/* The new cluster's files keep records only briefly. */
static void restore_elsewhere(void)
{
    kill_all(HERE);
    struct flotilla_opts opts = story_options(1, flotilla_brokers(HERE->f));
    opts.broker_sets[3] = "offsets.topic.num.partitions=2";
    opts.broker_sets[4] = arena_printf(&arena, "log.retention.ms=%d", SHORT_RETENTION_MS);
    *OTHER = served_cluster_start(flotilla_new_beside(HERE->f, "other-", &opts));
    restore(OTHER, REQUEST(START, .is_forced = true));
}

static void lose_cluster_at_random(void *arg, uint64_t seed)
{
    begin_job(seed, 3);
    int64_t backed_up = 1 + (int64_t)draw(5), done = 0;
    while (done < backed_up) process(done++);
    flotilla_run(HERE->f, BACKUP_MS);
    for (uint64_t n = draw(10); n > 0; n--) {
        process(done++);
        flotilla_run(HERE->f, draw(1500));
    }
    restore_elsewhere();
    int64_t progress = mirror_offsets_read(OTHER, "job", "input", 0);
    int64_t results = records_in(OTHER, "results");
    if (progress < backed_up || results < progress)
        fail_msg("C3: the job is at %d with %d results, and the backup had %d", (int)progress,
                 (int)results, (int)backed_up);
    flotilla_run(OTHER->f, 3 * (uint64_t)SHORT_RETENTION_MS);
    if (records_in(OTHER, "results") < results) fail_msg("C6: the restore has deleted results");
    end_story(NULL);
}

TEST(a_restore_has_the_results_of_its_progress_and_keeps_them)
{
    sim_for_seeds(1, 2, lose_cluster_at_random, NULL);
}

static void restore_topic_at_random(void *arg, uint64_t seed)
{
    begin_job(seed, 3);
    const struct share_consumer worker = { HERE, "workers", "input", .member = "worker" };
    upload_objects("input", 2);
    mirror_offsets_commit(HERE, "former", "input", 0, 1);
    flotilla_run(HERE->f, BACKUP_MS);
    mirror_offsets_delete_group(HERE, "former");
    flotilla_run(HERE->f, 3 * (uint64_t)GRACE_MS);
    for (int round = 0; round < 2; round++) {
        int64_t committed = 1 + (int64_t)draw(19), finished = 1 + (int64_t)draw(19);
        mirror_offsets_commit(HERE, "job", "input", 0, committed);
        share_consumer_reset(&worker, finished);
        flotilla_run(HERE->f, BACKUP_MS);
        require(HERE, "topic delete input --yes --wait");
        flotilla_run(HERE->f, draw(GRACE_MS / 2));
        require(HERE, "topic restore input --yes --timeout 60s");
        int64_t job = mirror_offsets_read(HERE, "job", "input", 0);
        int64_t workers = share_consumer_start_offset(&worker);
        if (job != committed || workers != finished)
            fail_msg("C3: the groups resume at %d and %d instead of %d and %d", (int)job,
                     (int)workers, (int)committed, (int)finished);
        assert_int_equal(mirror_offsets_read(HERE, "former", "input", 0), -1);
        flotilla_run(HERE->f, 2 * (uint64_t)GRACE_MS);
    }
    end_story(NULL);
}

TEST(a_deleted_topic_returns_with_the_progress_of_its_groups)
{
    sim_for_seeds(1, 2, restore_topic_at_random, NULL);
}

TEST(a_topic_that_is_tiered_by_default_can_change_until_records_are_only_in_the_bucket)
{
    begin_job(1, 1);
    create(HERE->client, "scratch", 1, 1);
    upload_objects("input", 1);
    upload_objects("results", 1);
    require(HERE, "topic config results --set cleanup.policy=compact --yes");
    require(HERE, "topic config scratch --set remote.storage.enable=false --yes");
    flotilla_run(HERE->f, BACKUP_MS);
    require(HERE, "remote verify");
    require(HERE, "topic config input --set local.retention.ms=1 --yes");
    EVENTUALLY(tiering_status(leader_of("input")).local_start_offset == 10);
    require(HERE, "topic config input --unset local.retention.ms --yes");
    flotilla_run(HERE->f, BACKUP_MS);
    assert_false(passes(HERE, "topic config input --set cleanup.policy=compact --yes"));
    assert_false(passes(HERE, "cluster config set log.remote.storage.enable false --yes"));
}

TEST(an_upgrade_uploads_no_further_topic_and_verify_asks_for_a_decision)
{
    arena_init(&arena, SIZE_MAX);
    bucket = sim_bucket_new(1);
    const struct flotilla_opts opts = story_options(3, 1);
    struct flotilla *f = flotilla_new(1, &opts);
    flotilla_start_all(f);
    flotilla_controller(f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_7;
    flotilla_settle(f, PATIENCE_MS);
    *HERE = (struct served_cluster){ f, kafka_new(f, "client", (int[]){ 1, 0 }),
                                     sysadmin_new(f, "admin") };
    fill(HERE, "results", 1);
    flotilla_stop(HERE->f, CONTROLLER(1));
    start_all(HERE);
    flotilla_run(HERE->f, BACKUP_MS);
    require(HERE, "cluster upgrade --finalize");
    flotilla_run(HERE->f, BACKUP_MS);
    assert_int_equal(cluster_feature_level(flotilla_broker(HERE->f, 1)->cluster),
                     FEATURE_LEVEL_NEWEST);
    assert_int_equal(sim_bucket_objects(bucket, prefix_of("results"), NULL), 0);
    assert_false(passes(HERE, "remote verify"));
    require(HERE, "topic config results --set remote.storage.enable=false --yes");
    flotilla_run(HERE->f, BACKUP_MS);
    require(HERE, "remote verify");
}

/* ---- a mirror ---- */

static void begin_with_dead_letters(void)
{
    const struct flotilla_opts opts = { ONE_BROKER,
                                        .broker_sets = { "offsets.topic.num.partitions=1" } };
    mirror_story_begin(1, &opts, &opts);
    fill(SOURCE, "jobs", 1);
    fill(SOURCE, "other", 1);
    require(SOURCE, "topic create later --deliver-to jobs --wait");
    require(SOURCE, "group config workers --dead-letters failed");
    require(SOURCE, "group reset workers jobs --share --to beginning --yes");
    require(SOURCE, "group config others --dead-letters unrelated");
    require(SOURCE, "group reset others other --share --to beginning --yes");
}

TEST(a_standby_adds_the_topics_that_a_selected_one_needs)
{
    begin_with_dead_letters();
    const struct share_consumer worker = { SOURCE, "workers", "jobs", "w", .rejects = true };
    require(TARGET, "mirror create " FROM_SOURCE " --standby --topic jobs");
    share_consumer_join(&worker);
    assert_int_equal(share_consumer_accept(&worker, 10), 10);
    flotilla_run(TARGET->f, TWO_ROUNDS_MS);
    require(TARGET, "mirror status m --check");
    assert_non_null(local_topic("later"));
    assert_null(local_topic("unrelated"));
    if (local_topic("failed") == NULL || records_in(TARGET, "failed") != 10)
        fail_msg("C3: the standby lacks the dead letters of its finished jobs");
}

TEST(a_migration_fails_its_check_until_a_dead_letter_topic_is_selected_or_excluded)
{
    begin_with_dead_letters();
    start_mirror("jobs", "later");
    flotilla_run(TARGET->f, 20000);
    expect_words(findings(), "dead letters");
    assert_false(passes(TARGET, "mirror status m --check"));
    require(TARGET, "mirror update m --exclude-topic failed --yes");
    EVENTUALLY(passes(TARGET, "mirror status m --check"));
}

static void begin_with_streams_and_half_messages(void)
{
    static const char *const topics[] = { "counter-store-changelog", "counter-key-repartition",
                                          "counters-store-changelog", "checks" };
    begin_with_dead_letters();
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++) fill(SOURCE, topics[i], 1);
    require(SOURCE, "topic create outbox --deliver-to jobs --check-topic checks --wait");
    require(SOURCE, "group reset counter jobs --to end --yes");
    require(SOURCE, "group reset counters other --to end --yes");
}

TEST(a_standby_adds_check_topics_and_the_state_of_a_copied_application)
{
    begin_with_streams_and_half_messages();
    require(TARGET, "mirror create " FROM_SOURCE " --standby --topic jobs");
    flotilla_run(TARGET->f, TWO_ROUNDS_MS);
    if (local_topic("counter-store-changelog") == NULL)
        fail_msg("C3: the standby has an application's progress without its state");
    assert_non_null(local_topic("counter-key-repartition"));
    assert_non_null(local_topic("checks"));
    assert_null(local_topic("counters-store-changelog"));
    require(TARGET, "mirror status m --check");
}

TEST(a_migration_fails_its_check_until_a_changelog_is_selected_or_excluded)
{
    begin_with_streams_and_half_messages();
    start_mirror("jobs", "later outbox failed");
    flotilla_run(TARGET->f, 20000);
    expect_words(findings(), "Streams");
    assert_false(passes(TARGET, "mirror status m --check"));
    require(TARGET, "mirror update m --exclude-topic counter-* --yes");
    EVENTUALLY(passes(TARGET, "mirror status m --check"));
}

TEST(a_topic_that_is_created_after_a_failover_keeps_what_the_primary_would)
{
    const struct flotilla_opts standby = {
        ONE_BROKER, .broker_sets = { "log.retention.ms=20000", "log.segment.bytes=1MiB",
                                     "log.retention.check.interval.ms=1s" }
    };
    mirror_story_begin(1, NULL, &standby);
    fill(SOURCE, "input", 1);
    require(TARGET, "mirror create " FROM_SOURCE " --standby --exclude-topic local --wait");
    require(TARGET, "mirror failover m --yes --timeout 60s");
    fill(TARGET, "results", 1);
    fill(TARGET, "local", 1);
    EVENTUALLY(blocking_log_start(TARGET->client, "local", 0) == 10);
    flotilla_run(TARGET->f, SHORT_RETENTION_MS);
    if (records_in(TARGET, "results") != 10) fail_msg("C6: the standby has deleted results");
}
