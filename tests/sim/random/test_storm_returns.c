/* Randomized switches and returns of a topic with several partitions. Producers stay behind on the
 * primary, some of them in open transactions, and the standby trims while it is in use. Either cluster
 * may lose records that the other has, and skip their offsets or use them again. The checker of invariant S7
 * reads only the primary's log and the saved files. An application also
 * keeps a table in a compacted topic, and must find it unchanged on both clusters after each return.
 *
 *     SIM_SEEDS=200 build/release/tests/sim_storm_returns
 *
 * S7  After a return, each acknowledged record that was not trimmed is once in the primary's log
 *     or in the saved files. A return whose dry run passes succeeds. Both clusters then have the
 *     application's last value for each key of a compacted topic. */
#include "common/storage/durable.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/gapless_recovery.h"
#include "tests/sim/cluster/mirror_story.h"
#include "tests/sim/cluster/sim_operator.h"

enum { PARTITIONS = 3, CYCLES = 3, RECORDS_MAX = 256, TRANSACTION_MS = 20000, KEYS = 6 };

#define PRIMARY SOURCE
#define STANDBY TARGET
#define TAILS "/tails"
#define RETURN                                                                                     \
    "mirror return m --to " SOURCE_PREFIX "controller1:9190 --tails " TAILS " --timeout 90s"

/* The value of record i is "v/i". */
static struct acknowledged {
    uint32_t copies;
    bool is_trimmed;
} records[RECORDS_MAX];
static uint32_t records_n;
static struct sim_operator at_standby;
static bool reuses_offsets;

static uint64_t dice(uint64_t sides)
{
    return sim_random(flotilla_sim(STANDBY->f), sides);
}

static void require(const char *command)
{
    TRACE_INFO(STANDBY->client->env->trace, "event: %s", command);
    if (operator_runs(&at_standby, "%s", command) != 0)
        kafka_fail(STANDBY->client, "S7: %s: %s", command, at_standby.error);
}

static struct acknowledged *record_of(const char *value)
{
    return &records[strtoul(value + strlen("v/"), NULL, 10)];
}

/* ---- producers and operators ---- */

static void write_some(struct served_cluster *c)
{
    for (int32_t p = 0; p < PARTITIONS; p++) {
        uint32_t n = (uint32_t)dice(3);
        if (n > 0) EVENTUALLY(blocking_produce_values(c->client, "t", p, records_n, n) == 0);
        records_n += n;
    }
}

/* A restart has closed the client's connection, which only a request notices. */
static bool is_connected(int broker)
{
    struct blocking_call call;
    blocking_call_begin(&call, PRIMARY->client, broker, API_API_VERSIONS, 0);
    return blocking_call_run(&call, &arena);
}

static bool has_producer_id(struct init_producer_id_response *a)
{
    struct find_coordinator_request finding = { .key = slice_of_text("x"), .key_type = 1 };
    struct find_coordinator_response found; /* creates __transaction_state */
    struct init_producer_id_request q = { finding.key, .transaction_timeout_ms = TRANSACTION_MS,
                                          .producer_id = -1, .producer_epoch = -1 };
    if (!is_connected(1)) return false;
    CALL(PRIMARY, 1, API_FIND_COORDINATOR, find_coordinator, 3, &finding, &found);
    if (found.error_code != 0 || !is_connected(found.node_id)) return false;
    CALL(PRIMARY, found.node_id, API_INIT_PRODUCER_ID, init_producer_id, 5, &q, a);
    return a->error_code == 0;
}

static void abandon_a_transaction(void)
{
    struct init_producer_id_response id;
    struct record record = { .timestamp_ms = env_wall_ms(PRIMARY->client->env),
                             .value = slice_of_text("undecided") };
    int32_t partition = (int32_t)dice(PARTITIONS);
    EVENTUALLY(has_producer_id(&id));
    struct record_batch_options options = { id.producer_id, id.producer_epoch, 0,
                                            BATCH_TRANSACTIONAL };
    EVENTUALLY(blocking_produce_as(PRIMARY->client, "x", "t", partition,
                                   record_batch_new(NULL, &record, 1, options), NULL) == 0);
}

static void trim_the_standby(void)
{
    int32_t partition = (int32_t)dice(PARTITIONS);
    struct consumed_log log =
        consumed_log_read(STANDBY->client, "t", partition, ISOLATION_COMMITTED);
    for (size_t i = 0; i < log.records.n; i++)
        record_of(log.records.at[i].value)->is_trimmed = true;
    assert_int_equal(blocking_delete_records(STANDBY->client, "t", partition, log.position), 0);
    consumed_log_close(&log);
}

/* ---- the compacted topic ---- */

/* A record's value is its key's version. Version 0 means that the key is deleted. */
struct table {
    uint32_t versions[KEYS];
};
static struct table written;
static uint32_t last_version;
static bool has_table;

static void create_table(void)
{
    create_compacted_table(PRIMARY, "table", dice(4) == 0 ? "86400000" : "15000");
    written = (struct table){ 0 };
    last_version = 0;
}

static void change_table(struct served_cluster *c, uint32_t keys)
{
    for (uint64_t n = 1 + dice(keys); n > 0; n--) {
        uint32_t key = (uint32_t)dice(keys), version = dice(3) == 0 ? 0 : ++last_version;
        struct record r = { .timestamp_ms = env_wall_ms(c->client->env),
                            .key = slice_of_text(arena_printf(&arena, "%u", key)),
                            .value = version == 0
                                         ? SLICE_NULL
                                         : slice_of_text(arena_printf(&arena, "%u", version)) };
        EVENTUALLY(blocking_produce(c->client, "table", 0,
                                    record_batch_new(NULL, &r, 1, RECORD_BATCH_PLAIN), NULL) == 0);
        written.versions[key] = version;
    }
}

/* At times, one key then stays busy until compaction has removed the tombstones of the others. */
static void use_table(struct served_cluster *c)
{
    if (!has_table || dice(5) == 0) return;
    change_table(c, KEYS);
    for (uint64_t n = dice(3) * 6; n > 0; n--) {
        flotilla_run(c->f, 8000);
        change_table(c, 1);
    }
}

static struct table read_table(struct served_cluster *c)
{
    struct table table = { 0 };
    struct consumed_log log = consumed_log_read(c->client, "table", 0, ISOLATION_COMMITTED);
    for (size_t i = 0; i < log.records.n; i++)
        table.versions[strtoul(log.records.at[i].key, NULL, 10)] =
            (uint32_t)strtoul(log.records.at[i].value, NULL, 10);
    consumed_log_close(&log);
    return table;
}

static void judge_table(struct served_cluster *c)
{
    struct table found = read_table(c);
    for (int key = 0; key < KEYS; key++)
        if (found.versions[key] != written.versions[key])
            kafka_fail(c->client, "S7: key %d has version %u on the %s, and not %u", key,
                       found.versions[key], c == PRIMARY ? "primary" : "standby",
                       written.versions[key]);
}

/* ---- forced recoveries ---- */

/* Writes at one cluster until the other has the records, while the last broker of `loser` is down. */
static void write_past_a_replica(struct served_cluster *writer, struct served_cluster *loser)
{
    struct served_cluster *copy = writer == PRIMARY ? STANDBY : PRIMARY;
    flotilla_run(loser->f, 2000);
    flotilla_kill(loser->f, BROKER(3), SIM_POWER_LOSS);
    flotilla_run(loser->f, 10000);
    write_some(writer);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        int64_t end;
        EVENTUALLY((end = blocking_log_end(writer->client, "t", p)) >= 0);
        EVENTUALLY(blocking_log_end(copy->client, "t", p) >= end);
    }
}

static void recover_from_the_outdated_replica(struct served_cluster *c)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    for (int n = 1; n <= 2; n++) flotilla_kill(c->f, BROKER(n), SIM_POWER_LOSS);
    flotilla_start(c->f, BROKER(3));
    flotilla_run(c->f, PATIENCE_MS);
    if (reuses_offsets) next_recovery_leaves_no_gap(c->f);
    if (operator_runs(&op, "partition recover t-%d --from 3 --force", (int)dice(PARTITIONS)) != 0)
        kafka_fail(c->client, "partition recover: %s", op.error);
    flotilla_start_all(c->f);
    flotilla_settle(c->f, PATIENCE_MS);
    flotilla_run(c->f, PATIENCE_MS); /* a return needs a report from every leader */
}

/* ---- the checker ---- */

static void count_saved(void *env, const char *name, bool is_folder)
{
    struct buf *file;
    assert_int_equal(durable_read(env, arena_printf(&arena, TAILS "/%s", name), MIB(1), &file),
                     STATUS_OK);
    for (const char *at = arena_text(&arena, buf_slice(file)); (at = strstr(at, "\"v/")) != NULL;)
        record_of(++at)->copies++;
    buf_unref(file);
}

static void judge(void)
{
    struct env *env = sim_process_env(sysadmin_process(STANDBY->admin));
    for (uint32_t i = 0; i < records_n; i++) records[i].copies = 0;
    env_path_list(env, TAILS, count_saved, env);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        struct consumed_log log = consumed_log_read(PRIMARY->client, "t", p, ISOLATION_COMMITTED);
        for (size_t i = 0; i < log.records.n; i++) record_of(log.records.at[i].value)->copies++;
        consumed_log_close(&log);
    }
    for (uint32_t i = 0; i < records_n; i++)
        if (records[i].copies != !records[i].is_trimmed)
            kafka_fail(PRIMARY->client, "S7: the primary and the files have record %u %u times", i,
                       records[i].copies);
}

/* ---- the run ---- */

/* A transaction at offsets that the primary has lost can stop the return, first while it is open and
 * then as a different record. The topic is not saved, so the checker notices a needless deletion of a tail. */
static void clear_blockers(void)
{
    if (operator_runs(&at_standby, RETURN " --dry-run") == 0) return;
    expect_words(slice_of_text(at_standby.error), "1 blocker");
    flotilla_run(PRIMARY->f, TRANSACTION_MS + 2000);
    if (operator_runs(&at_standby, RETURN " --dry-run") == 0) return;
    struct sim_operator op = { PRIMARY->f, .admin = PRIMARY->admin };
    assert_int_equal(operator_runs(&op, "topic delete t --yes --wait"), 0);
}

/* `loser` may be NULL. */
static void switch_and_return(struct served_cluster *loser)
{
    use_table(PRIMARY);
    if (loser != NULL)
        write_past_a_replica(PRIMARY, loser);
    else
        write_some(PRIMARY);
    flotilla_run(STANDBY->f, dice(2) * 2000);
    require(dice(4) == 0 ? "mirror promote m --wait --yes --timeout 60s --leave-source-writable"
                         : "mirror failover m --yes --timeout 60s");
    if (loser != NULL) recover_from_the_outdated_replica(loser);
    if (dice(4) == 0) {
        flotilla_kill(PRIMARY->f, BROKER(1), SIM_POWER_LOSS);
        flotilla_start_all(PRIMARY->f);
        flotilla_settle(PRIMARY->f, PATIENCE_MS);
    }
    if (has_table) written = read_table(STANDBY); /* a failover may lose the last changes */
    use_table(STANDBY);
    write_some(STANDBY);
    /* Only the records show what the standby has lost. */
    if (loser == NULL && dice(2) == 0) trim_the_standby();
    bool has_stayed = dice(3) > 0;
    if (has_stayed) write_some(PRIMARY);
    bool has_transaction = has_stayed && dice(3) > 0;
    if (has_transaction) abandon_a_transaction();
    if (has_transaction && loser == PRIMARY)
        clear_blockers();
    else
        require(RETURN " --dry-run");
    if (dice(3) == 0) {
        require(RETURN " --yes --no-promote");
        if (loser == STANDBY) {
            write_past_a_replica(STANDBY, STANDBY);
            recover_from_the_outdated_replica(STANDBY);
        }
        write_some(STANDBY);
        use_table(STANDBY);
    }
    require(RETURN " --yes");
    judge();
    if (!has_table) return;
    judge_table(PRIMARY);
    judge_table(STANDBY);
}

static void one_storm(void *arg, uint64_t seed)
{
    const struct flotilla_opts opts = {
        .controllers = 1, .brokers = 1, .broker_sets = { "transaction.state.log.num.partitions=1" }
    };
    struct flotilla_opts primary = opts, standby = opts;
    struct served_cluster *loser = seed % 3 == 0 ? PRIMARY : seed % 3 == 1 ? STANDBY : NULL;
    if (loser != NULL) (loser == PRIMARY ? &primary : &standby)->brokers = 3;
    mirror_story_begin(seed, &primary, &standby);
    at_standby = (struct sim_operator){ STANDBY->f, .admin = STANDBY->admin };
    reuses_offsets = seed % 4 != 0;
    records_n = 0;
    memset(records, 0, sizeof records);
    create(PRIMARY->client, "t", PARTITIONS, -1);
    if (has_table) create_table();
    require("mirror create m " SOURCE_PREFIX "broker1:9092 --standby --wait --timeout 60s");
    for (int cycle = 0; cycle < CYCLES; cycle++) switch_and_return(dice(3) > 0 ? loser : NULL);
    mirror_story_end(NULL);
}

TEST(return_keeps_or_saves_every_record_once)
{
    has_table = true;
    sim_for_seeds(1, 4, one_storm, NULL);
}

/* In this run, a rewritten partition is continued before another one makes the topic diverge. */
TEST(records_that_the_return_has_copied_are_not_saved_as_a_tail)
{
    has_table = false; /* it would change the course of the run */
    one_storm(NULL, UINT64_C(351013185387));
}
