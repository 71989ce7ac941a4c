/* Rot on a disk is found before anybody needs those bytes, at the pace that was asked for. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "common/node/node.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_kafka.h"

enum { BROKERS = 3, MINUTE = 60000 };

/* Three brokers with some records on each, which nobody writes or reads any more. */
static struct flotilla *at_rest_with(const struct flotilla_opts *o)
{
    static const struct sim_range brisk = { 5, 40 };
    struct flotilla *f = flotilla_new(1, o);
    char why[256];
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    assert_int_equal(kafka_create_topic(k, "orders", 2, BROKERS, 20000, why), 0);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    assert_true(kafka_writer_run(w, 100, 20000));
    kafka_writer_stop(w);
    flotilla_run(f, 11000); /* until the entries have left the journal and are indexed */
    kafka_free(k);
    return f;
}

static struct flotilla *at_rest(const char *scrub_every)
{
    struct flotilla_opts o = { .controllers = 1, .brokers = BROKERS };
    o.broker_sets[0] = scrub_every;
    return at_rest_with(&o);
}

static struct scrub_facts facts_of(struct flotilla *f, int broker)
{
    return host_scrubbed(flotilla_node(f, BROKER(broker))->host);
}

static void rot_log(void *arg, const char *path, size_t n)
{
    if (strncmp(path, "data/partitions/", 16) == 0 && strstr(path, ".log") != NULL && n > 1000)
        sim_disk_flip(arg, path, 700, 3);
}

static bool second_has_found_some(void *arg)
{
    return facts_of(arg, 2).damages > 0;
}

TEST(rot_is_found_and_mended_though_nobody_reads)
{
    struct flotilla *f = at_rest("scrub_every=2m");
    struct sim_disk *disk = flotilla_disk(f, BROKER(2));
    assert_int_equal(facts_of(f, 2).damages, 0);
    sim_disk_walk(disk, rot_log, disk);
    assert_true(flotilla_run_until(f, second_has_found_some, f, 6 * MINUTE));
    assert_int_equal(facts_of(f, 2).damages, 1);
    assert_int_equal(facts_of(f, 1).damages + facts_of(f, 3).damages, 0);
    assert_int_equal(sim_process_trace_count(flotilla_process(f, BROKER(2)),
                                             "background scrub found corruption"),
                     1);
    flotilla_run(f, 1000);
    assert_int_equal(sim_process_trace_count(flotilla_process(f, BROKER(2)), "corruption repaired"),
                     1);
    flotilla_free(f);
}

/* An entry of the first file, and all of its index. */
static void rot_beyond_help(void *arg, const char *path, size_t n)
{
    if (strstr(path, "/00000000000000000003.") == NULL) return;
    rot_log(arg, path, n);
    for (size_t at = 64; strstr(path, ".index") != NULL && at < n; at += 40)
        sim_disk_flip(arg, path, at, 1);
}

struct largest {
    char path[256];
    size_t n;
};

static void note_largest_log(void *arg, const char *path, size_t n)
{
    struct largest *x = arg;
    if (strstr(path, "/00000000000000000003.log") == NULL || n <= x->n) return;
    snprintf(x->path, sizeof x->path, "%s", path);
    x->n = n;
}

TEST(who_runs_on_with_damage_that_stays_is_replaced)
{
    struct flotilla_opts o = { .controllers = 1,
                               .brokers = BROKERS,
                               .controller_sets = { "replace_after=5m" },
                               .broker_sets = { "scrub_every=2m", "log.roll.ms=60000",
                                                "log.retention.check.interval.ms=60000" } };
    struct flotilla *f = at_rest_with(&o);
    struct sim_process *controller = flotilla_process(f, CONTROLLER(1));
    struct sim_disk *disk = flotilla_disk(f, BROKER(2));
    flotilla_run(f, 3 * MINUTE);
    struct largest rotten = { .n = 0 }, successor = { .n = 0 };
    sim_disk_walk(disk, note_largest_log, &rotten);
    uint8_t *whole = sim_disk_read(disk, rotten.path, &rotten.n);
    sim_disk_walk(disk, rot_beyond_help, disk);
    flotilla_run(f, 4 * MINUTE);
    assert_true(sim_process_trace_count(flotilla_process(f, BROKER(2)),
                                        "corruption cannot be repaired") > 0);
    assert_int_equal(sim_process_trace_count(controller, "its log is corrupt"), 0);
    flotilla_run(f, 8 * MINUTE);
    assert_true(sim_process_trace_count(controller, "its log is corrupt") > 0);

    /* Under another id, with the bytes as they were. */
    size_t n;
    assert_null(sim_disk_peek_durable(disk, rotten.path, &n));
    sim_disk_walk(disk, note_largest_log, &successor);
    assert_true(successor.n >= rotten.n);
    assert_memory_equal(sim_disk_peek_durable(disk, successor.path, &n), whole, rotten.n);
    free(whole);
    flotilla_free(f);
}

static void count_marks(void *arg, const char *path, size_t n)
{
    *(size_t *)arg += strstr(path, "/damaged-") != NULL;
}

static void count_problems(void *arg, struct partition *p)
{
    struct replica_facts facts;
    replica_facts(partition_replica(p), &facts);
    *(size_t *)arg += facts.problem != NULL;
}

static struct flotilla *at_rest_with_a_full_file(struct largest *log)
{
    struct flotilla_opts o = { .controllers = 1,
                               .brokers = BROKERS,
                               .broker_sets = { "scrub_every=2m", "log.roll.ms=60000",
                                                "log.retention.check.interval.ms=60000" } };
    struct flotilla *f = at_rest_with(&o);
    flotilla_run(f, 3 * MINUTE);
    *log = (struct largest){ .n = 0 };
    sim_disk_walk(flotilla_disk(f, BROKER(2)), note_largest_log, log);
    return f;
}

/* A batch and the records that say what it was: no peer can be asked for it. Done twice, it is whole again. */
static void flip_beyond_mending(struct sim_disk *disk, const struct largest *log)
{
    char index[300];
    snprintf(index, sizeof index, "%.*s.index", (int)strlen(log->path) - 4, log->path);
    sim_disk_flip(disk, log->path, 700, 3);
    for (size_t at = 64 + 2 * 40; at < 64 + 16 * 40; at += 40) sim_disk_flip(disk, index, at, 1);
}

static size_t marks_on(const struct sim_disk *disk)
{
    size_t marks = 0;
    sim_disk_walk(disk, count_marks, &marks);
    return marks;
}

/* P16: a start does not read old files, and the scrub comes by in a week. Meanwhile the others might leave. */
TEST(a_restart_does_not_forget_damage_that_stays)
{
    struct largest log;
    struct flotilla *f = at_rest_with_a_full_file(&log);
    struct sim_disk *disk = flotilla_disk(f, BROKER(2));
    for (int is_damaged = 1; is_damaged >= 0; is_damaged--) {
        flip_beyond_mending(disk, &log);
        flotilla_run(f, 4 * MINUTE);
        flotilla_stop(f, BROKER(2));
        flotilla_start(f, BROKER(2));
        flotilla_run(f, 5000);
        size_t problems = 0;
        catalog_each(flotilla_broker(f, 2)->catalog, count_problems, &problems);
        assert_int_equal(problems, is_damaged);
        assert_int_equal(marks_on(disk), is_damaged);
    }
    flotilla_free(f);
}

TEST(damage_that_cannot_be_marked_is_said_once_and_marked_later)
{
    struct largest log;
    struct flotilla *f = at_rest_with_a_full_file(&log);
    struct sim_disk *disk = flotilla_disk(f, BROKER(2));
    sim_disk_fail_always(disk, SIM_OP_CREATE, "*damaged-*", SIM_FAULT_FULL, 0);
    flip_beyond_mending(disk, &log);
    flotilla_run(f, 4 * MINUTE);
    assert_true(sim_disk_faults_met(disk) > 1);
    assert_int_equal(sim_process_trace_count(flotilla_process(f, BROKER(2)),
                                             "cannot record the position"),
                     1);
    sim_disk_heal(disk);
    flotilla_run(f, 2 * MINUTE);
    assert_int_equal(marks_on(disk), 1);

    /* Whole again, and the mark cannot go: nobody is told of damage. */
    uint64_t met = sim_disk_faults_met(disk);
    sim_disk_fail_always(disk, SIM_OP_UNLINK, "*damaged-*", SIM_FAULT_DENIED, 0);
    flip_beyond_mending(disk, &log);
    for (int i = 0; i < 20 && sim_disk_faults_met(disk) == met; i++) flotilla_run(f, MINUTE);
    assert_true(sim_disk_faults_met(disk) > met);
    assert_int_equal(sim_process_trace_count(flotilla_process(f, BROKER(2)),
                                             "cannot record the position"),
                     1);
    flotilla_free(f);
}

/* Nobody else has it, so it stays: and each look at it costs a rest. */
TEST(a_file_that_is_gone_keeps_the_scrub_from_no_other_log)
{
    struct flotilla_opts o = { .controllers = 1,
                               .brokers = 1,
                               .broker_sets = { "scrub_every=10s", "log.roll.ms=60000",
                                                "log.retention.check.interval.ms=60000" } };
    struct flotilla *f = flotilla_new(1, &o);
    struct sim_disk *disk = flotilla_disk(f, BROKER(1));
    struct largest gone = { .n = 0 };
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    assert_int_equal(kafka_create_topic(k, "orders", 2, 1, 20000, NULL), 0);
    for (int32_t p = 0; p < 2; p++) {
        struct kafka_writer *w = kafka_writer_new(k, "w", "orders", p, (struct sim_range){ 8, 9 });
        assert_true(kafka_writer_run(w, p == 0 ? 3000 : 10, MINUTE));
        kafka_writer_stop(w);
    }
    flotilla_run(f, 3 * MINUTE);
    sim_disk_walk(disk, note_largest_log, &gone);
    sim_disk_remove(disk, gone.path);
    flotilla_run(f, 20000);
    assert_true(facts_of(f, 1).damages > 0);
    uint64_t bytes = facts_of(f, 1).bytes;
    flotilla_run(f, MINUTE);
    assert_true(facts_of(f, 1).bytes > bytes);
    kafka_free(k);
    flotilla_free(f);
}

static void add_log(void *arg, const char *path, size_t n)
{
    if (strncmp(path, "data/partitions/", 16) == 0 && strstr(path, ".log") != NULL)
        *(uint64_t *)arg += n;
}

TEST(everything_is_read_once_in_the_time_given)
{
    struct flotilla *f = at_rest("scrub_every=2m");
    uint64_t bytes = 0;
    struct sim_disk *disk = flotilla_disk(f, BROKER(1));
    sim_disk_walk(disk, add_log, &bytes);
    flotilla_run(f, 2 * MINUTE);
    uint64_t before = facts_of(f, 1).bytes;
    flotilla_run(f, 8 * MINUTE);
    uint64_t checked = facts_of(f, 1).bytes - before;
    assert_in_range(checked, 3 * bytes, 5 * bytes);
    flotilla_free(f);
}

TEST(by_default_a_broker_at_rest_reads_next_to_nothing)
{
    struct flotilla *f = at_rest(NULL);
    flotilla_run(f, 10 * MINUTE);
    /* one step of many small ones, which its share of a week follows */
    assert_true(facts_of(f, 1).bytes > 0);
    uint64_t before = facts_of(f, 1).bytes;
    flotilla_run(f, 10 * MINUTE);
    assert_int_equal(facts_of(f, 1).bytes, before);
    flotilla_free(f);
}

/* ---- controllers ---- */

static void rot_metadata(void *arg, const char *path, size_t n)
{
    if (strcmp(path, "data/metadata.db") == 0) sim_disk_flip(arg, path, n - 2000, 3);
    if (strncmp(path, "data/metadata/", 14) == 0 && strstr(path, ".log") != NULL && n > 1000)
        sim_disk_flip(arg, path, 700, 3);
}

static size_t said(struct flotilla *f, int controller, const char *what)
{
    return sim_process_trace_count(flotilla_process(f, CONTROLLER(controller)), what);
}

TEST(rot_at_a_majority_of_controllers_is_mended_before_they_restart)
{
    struct flotilla *f = at_rest_with(&(struct flotilla_opts){
        .controllers = 3, .brokers = BROKERS, .controller_sets = { "scrub_every=10s" } });
    flotilla_run(f, 20000);
    for (int n = 1; n <= 2; n++) {
        struct sim_disk *disk = flotilla_disk(f, CONTROLLER(n));
        sim_disk_walk(disk, rot_metadata, disk);
    }
    flotilla_run(f, 30000);
    for (int n = 1; n <= 3; n++) {
        assert_int_equal(said(f, n, "corruption repaired"), n <= 2);
        assert_int_equal(said(f, n, "metadata page repaired from memory"), n <= 2);
        assert_int_equal(said(f, n, "cannot be repaired"), 0);
    }
    flotilla_stop(f, CONTROLLER(1));
    flotilla_kill(f, CONTROLLER(2), SIM_POWER_LOSS);
    flotilla_kill(f, CONTROLLER(3), SIM_POWER_LOSS);
    flotilla_start(f, CONTROLLER(1));
    flotilla_start(f, CONTROLLER(2));
    flotilla_settle(f, 20000);
    flotilla_run(f, 2000); /* the follower hears what is committed */
    assert_true(flotilla_metadata_is_even(f));
    flotilla_free(f);
}
