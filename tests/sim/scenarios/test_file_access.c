/* Brokers that cannot open, rename or overwrite files as they like: few descriptors, missing
 * permissions, overlayfs, and a full copy-on-write file system. */
#include <stdlib.h>

#include "broker/broker.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_operator.h"

enum { PARTITIONS = 30, DESCRIPTORS = 40, WRITERS = 10 };

static struct flotilla *start_cluster(uint64_t seed, int brokers)
{
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = brokers,
                                  .controller_sets = { "replace_after=2s" },
                                  .broker_sets = { "erase_grace=1s", "log.roll.ms=1s",
                                                   "log.retention.check.interval.ms=500ms",
                                                   seed % 2 == 0 ? "sync=auto" : "sync=file" } };
    struct flotilla *f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    return f;
}

/* ---- few descriptors ---- */

static void assert_file_is_durable(void *arg, const char *path, size_t size_bytes)
{
    size_t durable_bytes = 0;
    if (strstr(path, "partitions/") == NULL) return;
    sim_disk_peek_durable(arg, path, &durable_bytes);
    if (durable_bytes != size_bytes) fail_msg("%s was closed without a sync", path);
}

static void check_partition(struct flotilla *f, struct kafka *k, int32_t partition,
                            struct kafka_writer *w)
{
    struct kafka_log *log = kafka_read(k, "many", partition, 20000);
    WANT(f, log != NULL);
    kafka_check(log, &w, 1, NULL);
    assert_int_equal(kafka_log_end(log), kafka_writer_acked(w));
    kafka_log_free(log);
}

static void write_with_few_descriptors(void *arg, uint64_t seed)
{
    struct flotilla *f = start_cluster(seed, 3);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    struct kafka_writer *writers[WRITERS];
    for (int i = 1; i <= 3; i++)
        sim_process_limit_files(flotilla_process(f, BROKER(i)), DESCRIPTORS);
    create(k, "many", PARTITIONS, 3);
    for (int i = 0; i < WRITERS; i++)
        writers[i] = kafka_writer_new(k, "w", "many", i, (struct sim_range){ 50, 400 });
    for (int round = 1; round <= 3; round++) {
        for (int i = 0; i < WRITERS; i++) WANT(f, kafka_writer_run(writers[i], 1, 20000));
        if (round == 3)
            flotilla_stop(f, BROKER(round));
        else
            flotilla_kill(f, BROKER(round), SIM_POWER_LOSS);
        flotilla_start(f, BROKER(round));
    }
    for (int i = 0; i < WRITERS; i++) kafka_writer_stop(writers[i]);
    flotilla_run(
        f, 25000); /* until the journal's entries are in segments, and their index is synced */
    for (int i = 1; i <= 3; i++) {
        struct sim_disk *disk = flotilla_disk(f, BROKER(i));
        sim_disk_walk(disk, assert_file_is_durable, disk);
        assert_in_range(sim_process_files(flotilla_process(f, BROKER(i))), 1, DESCRIPTORS / 2);
    }
    for (int i = 0; i < WRITERS; i++) check_partition(f, k, i, writers[i]);
    end(f, k);
}

TEST(more_partitions_than_descriptors_lose_nothing)
{
    sim_for_seeds(1, 2, write_with_few_descriptors, NULL);
}

/* Without a roll or a restart, only the closing of the file can sync its index. */
TEST(an_index_is_synced_before_it_is_closed)
{
    struct flotilla_opts opts = { .controllers = 1, .brokers = 1, .broker_sets = { "sync=file" } };
    struct flotilla *f = flotilla_new(1, &opts);
    struct sim_disk *disk = flotilla_disk(f, BROKER(1));
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    sim_process_limit_files(flotilla_process(f, BROKER(1)), DESCRIPTORS);
    create(k, "many", PARTITIONS, 1);
    flotilla_run(f, 15000);
    sim_disk_walk(disk, assert_file_is_durable, disk);
    end(f, k);
}

/* ---- missing permissions ---- */

static void assert_status_blames_access(struct flotilla *f, struct sysadmin *admin)
{
    char why[512] = "", topic[64];
    int32_t partition, broker;
    for (int i = 0; i < 50 && strstr(why, "is offline: data/partitions/") == NULL; i++) {
        flotilla_run(f, 130);
        WANT(f, !sysadmin_sees_all_settled(admin, why));
    }
    if (strstr(why, "is offline: data/partitions/") == NULL || strstr(why, "flotilla ") != NULL)
        fail_msg("the status says: %s", why);
    assert_false(sysadmin_sees_faulty(admin, topic, &partition, &broker));
}

static void deny_at_start(int brokers, const char *pattern)
{
    struct flotilla *f = start_cluster(1, brokers);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    struct sysadmin *admin = sysadmin_new(f, "admin");
    struct sim_disk *disk = flotilla_disk(f, BROKER(1));
    create(k, "orders", 1, (int16_t)brokers);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 5, 10000));
    flotilla_stop(f, BROKER(1));
    sim_disk_fail_always(disk, SIM_OP_OPEN | SIM_OP_LIST, pattern, SIM_FAULT_DENIED, 0);
    flotilla_start(f, BROKER(1));
    flotilla_run(f, 8000); /* longer than replace_after */
    assert_status_blames_access(f, admin);
    sim_disk_heal(disk);
    WANT(f, sysadmin_settle(admin, 20000));
    assert_int_equal(sim_process_trace_count(flotilla_process(f, BROKER(1)), "trash"), 0);
    read_and_check(f, k, "orders", w, NULL);
    sysadmin_free(admin);
    end(f, k);
}

TEST(an_unreadable_segment_is_reported_without_destructive_advice)
{
    deny_at_start(1, "data/partitions/*.log");
}

TEST(an_unreadable_replica_directory_is_not_replaced)
{
    deny_at_start(3, "data/partitions/*");
}

TEST(a_directory_that_becomes_read_only_does_not_end_the_broker)
{
    struct flotilla *f = start_cluster(1, 1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    struct sysadmin *admin = sysadmin_new(f, "admin");
    struct sim_disk *disk = flotilla_disk(f, BROKER(1));
    create(k, "orders", 1, 1);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    sim_disk_fail_always(disk, SIM_OP_OPEN | SIM_OP_CREATE | SIM_OP_UNLINK, "data/partitions/*",
                         SIM_FAULT_DENIED, 0);
    flotilla_run(f, 8000);
    assert_status_blames_access(f, admin);
    sim_disk_heal(disk);
    WANT(f, kafka_writer_run(w, 5, 20000));
    read_and_check(f, k, "orders", w, NULL);
    sysadmin_free(admin);
    end(f, k);
}

/* ---- erasing ---- */

static void await_no_folders(struct flotilla *f)
{
    for (int i = 0; i < 120 && flotilla_folders(f, 1) > 0; i++) flotilla_run(f, 500);
    WANT(f, flotilla_folders(f, 1) == 0);
}

TEST(a_directory_that_cannot_be_renamed_is_erased_despite_a_restart)
{
    struct flotilla *f = start_cluster(1, 1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    struct sim_process *broker = flotilla_process(f, BROKER(1));
    create(k, "orders", 1, 1);
    sim_disk_fail_always(flotilla_disk(f, BROKER(1)), SIM_OP_RENAME, "data/partitions/*-0-?",
                         SIM_FAULT_IO, 0);
    WANT(f, kafka_delete_topic(k, "orders", 20000, NULL) == 0);
    for (int i = 0; i < 500 && sim_process_trace_count(broker, "erased in place") == 0; i++)
        flotilla_run(f, 10);
    assert_int_equal(flotilla_folders(f, 1), 1);
    flotilla_kill(f, BROKER(1), SIM_POWER_LOSS);
    flotilla_start(f, BROKER(1));
    await_no_folders(f);
    end(f, k);
}

static bool note_action(void *arg, enum remedy_action action, int node)
{
    (void)node;
    *(enum remedy_action *)arg = action;
    return false;
}

/* Heals the disk in between. */
static void expect_failing_cleanup(struct flotilla *f, const char *cause, enum remedy_action remedy)
{
    enum remedy_action advised = REMEDY_ACTIONS;
    struct sim_operator o = {
        .f = f, .admin = sysadmin_new(f, "admin"), .act = note_action, .arg = &advised
    };
    WANT(f, operator_awaits(&o, PROBLEM_BROKER_CLEANUP_FAILING));
    flotilla_run(f, 40000);
    assert_int_not_equal(operator_runs(&o, "cluster status --check"), 0);
    WANT(f, operator_sees(&o, PROBLEM_BROKER_CLEANUP_FAILING));
    if (strstr(o.problem, cause) == NULL) fail_msg("the status says: %s", o.problem);
    assert_false(operator_step(&o));
    assert_int_equal(advised, remedy);
    sim_disk_heal(flotilla_disk(f, BROKER(1)));
    WANT(f, operator_resolves(&o, 300000));
    sysadmin_free(o.admin);
}

TEST(a_failed_compaction_is_a_problem_until_it_succeeds)
{
    struct flotilla *f = start_cluster(1, 1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    sim_disk_fail_always(flotilla_disk(f, BROKER(1)), SIM_OP_CREATE, "data/partitions/*/*.[0-9]*.*",
                         SIM_FAULT_FULL, 0);
    WANT(f, kafka_create_compacted(k, "users", 20000, NULL) == 0);
    kafka_writer_keys(kafka_writer_new(k, "w", "users", 0, (struct sim_range){ 200, 400 }), 3);
    expect_failing_cleanup(f, "compaction of users-0 failed", REMEDY_FREE_SPACE);
    end(f, k);
}

TEST(a_failed_checkpoint_is_a_problem_until_it_succeeds)
{
    struct flotilla *f = start_cluster(1, 1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    const char *const settings[] = { "retention.ms", "2000", NULL };
    WANT(f, kafka_create_configured(k, "orders", 1, settings, 20000, NULL) == 0);
    sim_disk_fail_always(flotilla_disk(f, BROKER(1)), SIM_OP_CREATE,
                         "data/partitions/*/partition.meta*", SIM_FAULT_DENIED, 0);
    kafka_writer_new(k, "w", "orders", 0, (struct sim_range){ 200, 400 });
    expect_failing_cleanup(f, "checkpoint failed", REMEDY_REPAIR);
    end(f, k);
}

TEST(a_failed_erase_is_reported_until_it_succeeds)
{
    struct flotilla *f = start_cluster(1, 1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    struct sim_disk *disk = flotilla_disk(f, BROKER(1));
    const char *const *reported;
    create(k, "orders", 1, 1);
    sim_disk_fail_always(disk, SIM_OP_UNLINK, "data/trash/*", SIM_FAULT_DENIED, 0);
    WANT(f, kafka_delete_topic(k, "orders", 20000, NULL) == 0);
    flotilla_run(f, 25000);
    assert_int_equal(catalog_strangers(flotilla_broker(f, 1)->catalog, &reported), 1);
    assert_non_null(strstr(reported[0], "not erased: data/trash/"));
    expect_failing_cleanup(f, "not erased: data/trash/", REMEDY_REPAIR);
    await_no_folders(f);
    flotilla_run(f, 100);
    assert_int_equal(catalog_strangers(flotilla_broker(f, 1)->catalog, &reported), 0);
    end(f, k);
}

/* ---- a full copy-on-write file system ---- */

TEST(failing_overwrites_and_truncations_do_not_end_a_broker)
{
    struct flotilla *f = start_cluster(1, 3);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 5, 10000));
    struct sim_disk *disk = flotilla_disk(f, BROKER(flotilla_partition_leader(f, "orders", 0)));
    sim_disk_fail_always(disk, SIM_OP_WRITE | SIM_OP_TRUNCATE, NULL, SIM_FAULT_FULL, 0);
    flotilla_run(f, 5000);
    WANT(f, kafka_writer_run(w, 5, 10000));
    sim_disk_heal(disk);
    flotilla_settle(f, 20000);
    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}
