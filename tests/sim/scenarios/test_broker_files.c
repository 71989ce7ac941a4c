/* Clusters whose brokers' files differ in a default or in a listener. The invariant:
 *
 * Files  While a majority of the brokers' files keeps a record, no replica deletes it, whichever broker
 *        leads and whichever nodes are down. */
#include "tests/lib/c/test.h"

#include "broker/broker.h"
#include "common/base/rng.h"
#include "controller/controller.h"
#include "proto/gen/metadata.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/sim_operator.h"

enum { BROKERS = 3, PATIENCE_MS = 60000, SHORT_MS = 2000, LONG_MS = 86400000, WATCH_MS = 12000 };
#define SHORT "log.retention.ms=2000"
#define LONG "log.retention.ms=86400000"

static struct flotilla *f;
static struct kafka *client;
static struct sim_operator op;

/* `files` has one option for each broker. Only the first `started` brokers run. */
static void begin_with(uint64_t seed, const char *const files[BROKERS], int started, int32_t level)
{
    f = flotilla_new(seed, &(struct flotilla_opts){
                               .controllers = 3,
                               .brokers = BROKERS,
                               .broker_sets = { "log.retention.check.interval.ms=300",
                                                "log.roll.ms=500" } });
    for (int n = 1; n <= 3; n++) flotilla_start(f, CONTROLLER(n));
    flotilla_controller(f, 3)->node.identity.feature_level_max = level;
    for (int n = 1; n <= BROKERS; n++) {
        flotilla_reconfigure(f, BROKER(n), (const char *[]){ files[n - 1], NULL });
        if (n > started) continue;
        flotilla_start(f, BROKER(n));
        flotilla_settle(f, PATIENCE_MS);
    }
    client = kafka_new(f, "client", (const int[]){ 1, 2, 3, 0 });
    op = (struct sim_operator){ .f = f, .admin = sysadmin_new(f, "operator") };
}

static void end_scene(void)
{
    sysadmin_free(op.admin);
    end(f, client);
}

/* Every broker leads one of the partitions. */
static void fill_topic(void)
{
    create(client, "ledger", BROKERS, BROKERS);
    for (int32_t i = 0; i < BROKERS; i++) {
        struct kafka_writer *w = kafka_writer_new(client, "writer", "ledger", i, brisk);
        WANT(f, kafka_writer_run(w, 100, PATIENCE_MS));
        kafka_writer_stop(w);
    }
}

static void count_trimmed(void *count, struct partition *p)
{
    struct partition_facts facts;
    partition_facts(p, &facts);
    *(int *)count += facts.log_start_offset > 0;
}

static int trimmed_replicas(void)
{
    int count = 0;
    for (int n = 1; n <= BROKERS; n++)
        if (flotilla_is_alive(f, BROKER(n)))
            catalog_each(flotilla_broker(f, n)->catalog, count_trimmed, &count);
    return count;
}

static bool has_deleted(void *unused)
{
    return trimmed_replicas() > 0;
}

static void expect_records_kept(uint64_t ms)
{
    if (flotilla_run_until(f, has_deleted, NULL, ms))
        fail_msg("Files: one broker's file has deleted records of %d replicas", trimmed_replicas());
}

static bool is_in_force(void *retention_ms)
{
    for (int n = 1; n <= BROKERS; n++)
        if (flotilla_is_alive(f, BROKER(n)) &&
            cluster_topic_defaults(flotilla_broker(f, n)->cluster)->retention_ms !=
                *(int64_t *)retention_ms)
            return false;
    return true;
}

static void await_in_force(int64_t retention_ms)
{
    WANT(f, flotilla_run_until(f, is_in_force, &retention_ms, PATIENCE_MS));
}

static void kill_node(int node)
{
    if (flotilla_is_alive(f, node)) flotilla_kill(f, node, SIM_KILL);
}

static void restart_with(int broker, const char *file)
{
    kill_node(BROKER(broker));
    flotilla_reconfigure(f, BROKER(broker), (const char *[]){ file, NULL });
    flotilla_start(f, BROKER(broker));
}

static void one_short_file(void *arg, uint64_t seed)
{
    struct rng dice = { seed };
    const char *files[BROKERS] = { LONG, LONG, LONG };
    const char *odd_file = seed % 2 == 0 ? SHORT : "log.retention.bytes=1";
    int odd = 1 + (int)rng_below(&dice, BROKERS);
    if (seed / 2 % 2 == 0) files[odd - 1] = odd_file;
    begin_with(seed, files, BROKERS, seed % 3 == 0 ? FEATURE_LEVEL_7 : FEATURE_LEVEL_NEWEST);
    fill_topic();
    restart_with(odd, odd_file);
    expect_records_kept(WATCH_MS);
    for (int i = 0; i < 12; i++) {
        int n = 1 + (int)rng_below(&dice, 3);
        int node = rng_below(&dice, 2) == 0 ? CONTROLLER(n) : BROKER(n);
        if (flotilla_is_alive(f, node))
            flotilla_kill(f, node, rng_below(&dice, 2) == 0 ? SIM_KILL : SIM_POWER_LOSS);
        else
            flotilla_start(f, node);
        expect_records_kept(rng_below(&dice, WATCH_MS));
    }
    end_scene();
}

TEST(one_brokers_shorter_retention_deletes_no_record)
{
    sim_for_seeds(1, 6, one_short_file, NULL);
}

TEST(a_shorter_file_deletes_no_record_while_the_controllers_are_down)
{
    begin_with(1, (const char *[]){ LONG, LONG, LONG }, BROKERS, FEATURE_LEVEL_NEWEST);
    fill_topic();
    for (int n = 1; n <= 3; n++) kill_node(CONTROLLER(n));
    for (int n = 1; n <= BROKERS; n++) restart_with(n, SHORT);
    expect_records_kept(WATCH_MS);

    for (int n = 1; n <= BROKERS; n++) { /* now without the cached metadata */
        char path[CONFIG_TEXT_SIZE + 8];
        snprintf(path, sizeof path, "%s/image", flotilla_broker(f, n)->config->data);
        kill_node(BROKER(n));
        sim_disk_remove(flotilla_disk(f, BROKER(n)), path);
        flotilla_start(f, BROKER(n));
        assert_int_equal(cluster_version(flotilla_broker(f, n)->cluster), 0);
    }
    expect_records_kept(WATCH_MS);
    end_scene();
}

TEST(longer_files_apply_while_the_controllers_are_down)
{
    const char *const minute = "log.retention.ms=60000";
    begin_with(1, (const char *[]){ minute, minute, minute }, BROKERS, FEATURE_LEVEL_NEWEST);
    fill_topic();
    for (int n = 1; n <= 3; n++) kill_node(CONTROLLER(n));
    for (int n = 1; n <= BROKERS; n++) restart_with(n, LONG);
    expect_records_kept(70000);
    end_scene();
}

TEST(a_rolling_change_applies_with_its_last_broker_and_never_fails_the_check)
{
    begin_with(1, (const char *[]){ LONG, LONG, LONG }, BROKERS, FEATURE_LEVEL_NEWEST);
    fill_topic();
    for (int n = 1; n < BROKERS; n++) {
        restart_with(n, SHORT);
        assert_int_equal(operator_runs(&op, "cluster status --wait --check --timeout 2m"), 0);
        assert_true(operator_awaits(&op, PROBLEM_BROKER_DEFAULT_DIFFERS));
    }
    /* A new leader must hear all brokers before it finds that they agree. */
    for (int i = 0; i < 3; i++) {
        int leader = CONTROLLER(flotilla_leader(f));
        kill_node(leader);
        expect_records_kept(WATCH_MS);
        flotilla_start(f, leader);
    }
    restart_with(BROKERS, SHORT);
    await_in_force(SHORT_MS);
    WANT(f, flotilla_run_until(f, has_deleted, NULL, PATIENCE_MS));
    assert_true(operator_resolves(&op, PATIENCE_MS));
    end_scene();
}

TEST(a_cluster_setting_applies_at_once_and_ends_the_warning)
{
    begin_with(1, (const char *[]){ LONG, SHORT, LONG }, BROKERS, FEATURE_LEVEL_NEWEST);
    fill_topic();
    assert_true(operator_awaits(&op, PROBLEM_BROKER_DEFAULT_DIFFERS));
    assert_int_equal(sysadmin_set(op.admin, SYSADMIN_BROKER, "", "log.retention.ms", "3000"), 0);
    await_in_force(3000);
    assert_false(operator_sees(&op, PROBLEM_BROKER_DEFAULT_DIFFERS));
    assert_int_equal(sysadmin_set(op.admin, SYSADMIN_BROKER, "", "log.retention.ms", NULL), 0);
    await_in_force(LONG_MS);
    end_scene();
}

TEST(a_new_cluster_takes_the_longest_retention)
{
    begin_with(1, (const char *[]){ SHORT, SHORT, LONG }, BROKERS, FEATURE_LEVEL_NEWEST);
    await_in_force(LONG_MS);
    end_scene();
}

TEST(the_first_brokers_file_does_not_decide_for_those_that_join_later)
{
    begin_with(1, (const char *[]){ SHORT, LONG, LONG }, 1, FEATURE_LEVEL_NEWEST);
    create(client, "early", 1, 1);
    await_in_force(SHORT_MS);
    for (int n = 2; n <= BROKERS; n++) flotilla_start(f, BROKER(n));
    flotilla_settle(f, PATIENCE_MS);
    await_in_force(LONG_MS);
    end_scene();
}

TEST(one_brokers_longer_retention_does_not_fill_the_other_disks)
{
    begin_with(1, (const char *[]){ SHORT, SHORT, SHORT }, BROKERS, FEATURE_LEVEL_NEWEST);
    create(client, "logs", 1, BROKERS);
    restart_with(2, LONG);
    assert_true(operator_awaits(&op, PROBLEM_BROKER_DEFAULT_DIFFERS));
    flotilla_run(f, WATCH_MS);
    assert_true(is_in_force(&(int64_t){ SHORT_MS }));
    end_scene();
}

/* Returns the number of replicas that the topic gets if a client asks that broker for it. */
static uint32_t auto_create_at(int broker, const char *name)
{
    enum { VERSION = 8 };
    struct metadata_topic topic = { .name = slice_of_text(name) };
    struct metadata_request q = { .topics = { .at = &topic, .n = 1 },
                                  .allow_auto_topic_creation = true };
    uint32_t replicas_n = 0;
    for (int ms = 0; replicas_n == 0 && ms < PATIENCE_MS; ms += 1000) {
        struct metadata_response a;
        struct blocking_call call;
        struct arena arena;
        arena_init(&arena, SIZE_MAX);
        flotilla_run(f, 1000);
        metadata_request_encode(blocking_call_begin(&call, client, broker, API_METADATA, VERSION),
                                VERSION, &q);
        assert_true(blocking_call_run(&call, &arena));
        metadata_response_decode(&call.body, VERSION, &arena, &a);
        if (a.topics.at->partitions.n > 0) replicas_n = a.topics.at->partitions.at->replica_nodes.n;
        arena_close(&arena);
    }
    return replicas_n;
}

TEST(one_brokers_lower_replication_factor_gives_no_topic_fewer_copies)
{
    begin_with(1,
               (const char *[]){ "default.replication.factor=1",
                                 "offsets.topic.replication.factor=1",
                                 "transaction.state.log.replication.factor=1" },
               BROKERS, FEATURE_LEVEL_NEWEST);
    assert_int_equal(auto_create_at(1, "orders"), BROKERS);
    assert_int_equal(auto_create_at(2, "__consumer_offsets"), BROKERS);
    assert_int_equal(auto_create_at(3, "__transaction_state"), BROKERS);
    assert_true(operator_awaits(&op, PROBLEM_BROKER_DEFAULT_DIFFERS));
    end_scene();
}

static void restart_controller_with(int n, const char *file)
{
    kill_node(CONTROLLER(n));
    flotilla_reconfigure(f, CONTROLLER(n), (const char *[]){ file, NULL });
    flotilla_start(f, CONTROLLER(n));
    flotilla_settle(f, PATIENCE_MS);
}

static size_t default_replicas_under(int leader, const char *name)
{
    for (int tries = 0; flotilla_leader(f) != leader; tries++) {
        assert_true(tries < 50);
        int other = CONTROLLER(flotilla_leader(f));
        kill_node(other);
        flotilla_run(f, 3000);
        flotilla_start(f, other);
        flotilla_settle(f, PATIENCE_MS);
    }
    create(client, name, 1, -1);
    return auto_create_at(1, name);
}

TEST(the_majority_of_the_controllers_files_decides_the_default_replication_factor)
{
    begin_with(1, (const char *[]){ LONG, LONG, LONG }, BROKERS, FEATURE_LEVEL_NEWEST);
    restart_controller_with(1, "default.replication.factor=1");
    assert_int_equal(default_replicas_under(1, "outvoted"), BROKERS);
    assert_true(operator_awaits(&op, PROBLEM_CONTROLLER_DEFAULT_DIFFERS));
    restart_controller_with(2, "default.replication.factor=1");
    assert_int_equal(default_replicas_under(3, "agreed"), 1);
    end_scene();
}

TEST(a_replication_factor_that_all_files_state_applies)
{
    const char *const one = "default.replication.factor=1";
    begin_with(1, (const char *[]){ one, one, one }, BROKERS, FEATURE_LEVEL_NEWEST);
    assert_int_equal(auto_create_at(1, "orders"), 1);
    end_scene();
}

TEST(a_shorter_retention_of_offsets_applies_only_once_all_files_state_it)
{
    const char *const minute = "offsets.retention.minutes=1";
    const char *const groups[] = { "a", "b", "c", "d", "e", "f", "g", "h", "i" };
    begin_with(1, (const char *[]){ minute, LONG, LONG }, BROKERS, FEATURE_LEVEL_NEWEST);
    fill_topic();
    struct served_cluster c = { .f = f, .client = client };
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++)
        mirror_offsets_commit(&c, groups[i], "ledger", 0, 1);
    flotilla_run(f, 3 * 60000);
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++)
        assert_int_equal(mirror_offsets_read(&c, groups[i], "ledger", 0), 1);

    for (int n = 2; n <= BROKERS; n++) restart_with(n, minute);
    flotilla_run(f, 3 * 60000);
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++)
        assert_int_equal(mirror_offsets_read(&c, groups[i], "ledger", 0), -1);
    end_scene();
}

/* The listener is on loopback, where passwords need no TLS. */
static void restart_with_logins(int broker, const char *mechanisms)
{
    char authentication[96], advertised[64];
    snprintf(authentication, sizeof authentication, "listeners.sasl.authentication=%s", mechanisms);
    snprintf(advertised, sizeof advertised, "listeners.sasl.advertised=sasl%d:9094", broker);
    kill_node(BROKER(broker));
    flotilla_reconfigure(f, BROKER(broker),
                         (const char *[]){ "listeners.sasl.bind=127.0.0.1:9094", advertised,
                                           authentication, "authorization=off", NULL });
    flotilla_start(f, BROKER(broker));
    flotilla_settle(f, PATIENCE_MS);
    flotilla_run(f, 1000);
}

TEST(a_missing_mechanism_fails_the_check_on_a_new_broker_but_not_in_a_rolling_change)
{
    const char *const check = "cluster status --wait --check --timeout 30s --listener kafka";
    begin_with(1, (const char *[]){ LONG, LONG, LONG }, 2, FEATURE_LEVEL_NEWEST);
    for (int n = 1; n <= 2; n++) restart_with_logins(n, "SCRAM-SHA-256");
    restart_with_logins(1, "SCRAM-SHA-256,SCRAM-SHA-512");
    assert_true(operator_awaits(&op, PROBLEM_LISTENER_MECHANISMS_DIFFER));
    assert_int_equal(operator_runs(&op, "%s", check), 0);
    restart_with_logins(2, "SCRAM-SHA-256,SCRAM-SHA-512");
    assert_false(operator_sees(&op, PROBLEM_LISTENER_MECHANISMS_DIFFER));

    restart_with_logins(3, "SCRAM-SHA-256");
    assert_true(operator_awaits(&op, PROBLEM_LISTENER_MECHANISM_MISSING));
    assert_int_equal(operator_runs(&op, "%s", check), 1);
    assert_non_null(strstr(op.error, "does not offer SCRAM-SHA-512"));
    end_scene();
}
