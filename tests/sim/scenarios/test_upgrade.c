/* Raising the feature level under faults. A node plays an older program by announcing a lower level as
 * its highest, and by serving at any level. tests/upgrade has the real releases. */
#include <stdlib.h>

#include "broker/broker.h"
#include "controller/controller.h"
#include "controller/state/query.h"
#include "proto/gen/api.h"
#include "proto/gen/update_features.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/unit/broker/handlers/question.h"

enum { CONTROLLERS = 3, SETTLE_MS = 30000 };

/* The level of a rolling upgrade, and one from which the cluster must be stopped. */
enum { OLD_LEVEL = FEATURE_LEVEL_PREVIOUS, UNSERVED_LEVEL = FEATURE_LEVEL_PREVIOUS - 1 };

/* Three controllers, broker 1 with a topic that is being written, and broker 2, not started yet. */
struct scenario {
    struct flotilla *f;
    struct kafka *kafka;
    struct kafka_writer *writer;
    struct sysadmin *admin;
    char text[512]; /* of the last command */
};

static struct identity *identity_of(struct scenario *s, int node)
{
    return node <= FLOTILLA_CONTROLLERS ? &flotilla_controller(s->f, node)->node.identity
                                        : &flotilla_broker(s->f, node - BROKER(0))->node.identity;
}

static struct store *store_of(struct scenario *s, int controller)
{
    return metadata_group_store(flotilla_controller(s->f, controller)->metadata);
}

static void restart(struct scenario *s, int node, int32_t feature_level_max)
{
    if (flotilla_is_alive(s->f, node)) flotilla_kill(s->f, node, SIM_KILL);
    flotilla_start(s->f, node);
    identity_of(s, node)->feature_level_max = feature_level_max;
    if (feature_level_max < FEATURE_LEVEL_NEWEST)
        identity_of(s, node)->feature_level_min = FEATURE_LEVEL_OLDEST;
}

/* Long enough for the brokers to find the leader, and for the leader to stop waiting for them. */
static void settle(struct scenario *s)
{
    flotilla_settle(s->f, SETTLE_MS);
    flotilla_run(s->f, 4000);
}

/* Bootstraps a cluster in which `old_controller` runs an older program; 0 means that none does. */
static void bootstrap(struct scenario *s, uint64_t seed, int old_controller)
{
    *s = (struct scenario){
        .f = flotilla_new(seed, &(struct flotilla_opts){ .controllers = CONTROLLERS,
                                                         .brokers = 2,
                                                         .may_die = true }),
    };
    for (int n = 1; n <= CONTROLLERS; n++)
        restart(s, CONTROLLER(n), n == old_controller ? OLD_LEVEL : FEATURE_LEVEL_NEWEST);
    flotilla_start(s->f, BROKER(1));
    flotilla_settle(s->f, SETTLE_MS);
    s->kafka = kafka_new(s->f, "client", (const int[]){ 1, 0 });
    s->admin = sysadmin_new(s->f, "operator");
    create(s->kafka, "orders", 1, 1);
    s->writer = kafka_writer_new(s->kafka, "writer", "orders", 0, (struct sim_range){ 100, 300 });
}

/* A cluster at the old level in which every process supports the newest. */
static void begin_upgraded(struct scenario *s, uint64_t seed)
{
    bootstrap(s, seed, 3);
    restart(s, CONTROLLER(3), FEATURE_LEVEL_NEWEST);
    settle(s);
    assert_int_equal(store_feature_level(store_of(s, 1)), OLD_LEVEL);
}

static void finish(struct scenario *s)
{
    WANT(s->f, kafka_writer_run(s->writer, 2, SETTLE_MS));
    read_and_check(s->f, s->kafka, "orders", s->writer, NULL);
    sysadmin_free(s->admin);
    end(s->f, s->kafka);
}

static enum status finalize(struct scenario *s)
{
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_FEATURE_LEVEL);
    q.level = FEATURE_LEVEL_NEWEST;
    int code = sysadmin_command(s->admin, &q, 2000, s->text);
    return code < 0 ? STATUS_TIMED_OUT : status_of_code((int16_t)code);
}

static void assert_rejected(struct scenario *s, const char *reason)
{
    assert_int_equal(finalize(s), STATUS_UNSUPPORTED_VERSION);
    if (strstr(s->text, reason) == NULL) fail_msg("'%s' lacks '%s'", s->text, reason);
    assert_int_equal(store_feature_level(store_of(s, flotilla_leader(s->f))), OLD_LEVEL);
}

static bool is_at_newest_level(void *arg)
{
    struct scenario *s = arg;
    for (int n = 1; n <= CONTROLLERS; n++)
        if (flotilla_is_alive(s->f, CONTROLLER(n)) &&
            store_feature_level(store_of(s, n)) != FEATURE_LEVEL_NEWEST)
            return false;
    return cluster_feature_level(flotilla_broker(s->f, 1)->cluster) == FEATURE_LEVEL_NEWEST;
}

static bool is_even(void *f)
{
    return flotilla_metadata_is_even(f);
}

static void assert_migrated_once_everywhere(struct scenario *s)
{
    WANT(s->f, flotilla_run_until(s->f, is_at_newest_level, s, SETTLE_MS));
    flotilla_run(s->f, 500);
    /* The leader may be storing the brokers' default retention just now. */
    WANT(s->f, flotilla_run_until(s->f, is_even, s->f, SETTLE_MS));
    for (int n = 1; n <= CONTROLLERS; n++) {
        struct feature_level_history history;
        query_feature_level_history(store_of(s, n), &history);
        assert_int_equal(history.n, 2);
    }
    assert_int_equal(identity_of(s, BROKER(1))->feature_level, FEATURE_LEVEL_NEWEST);
}

static int a_follower(struct scenario *s)
{
    return flotilla_leader(s->f) % CONTROLLERS + 1;
}

/* ---- bootstrap ---- */

TEST(a_new_cluster_starts_at_the_highest_level_of_all_its_controllers)
{
    for (int old = 0; old <= CONTROLLERS; old++) {
        struct scenario s;
        bootstrap(&s, 1, old);
        assert_int_equal(store_feature_level(store_of(&s, flotilla_leader(s.f))),
                         old == 0 ? FEATURE_LEVEL_NEWEST : OLD_LEVEL);
        finish(&s);
    }
}

/* ---- the check ---- */

TEST(finalizing_names_each_process_that_is_too_old_or_down)
{
    struct scenario s;
    bootstrap(&s, 1, 2);
    restart(&s, BROKER(2), OLD_LEVEL);
    settle(&s);
    assert_rejected(&s, "controller 2 supports only level 7, broker 2 supports only level 7");

    restart(&s, CONTROLLER(2), FEATURE_LEVEL_NEWEST);
    restart(&s, BROKER(2), FEATURE_LEVEL_NEWEST);
    settle(&s);
    flotilla_kill(s.f, BROKER(2), SIM_KILL);
    settle(&s);
    assert_rejected(&s, ": broker 2 is not connected.");

    /* The next leader has never heard from broker 2. */
    int leader = flotilla_leader(s.f);
    char reason[80];
    flotilla_kill(s.f, CONTROLLER(leader), SIM_KILL);
    settle(&s);
    snprintf(reason, sizeof reason, ": controller %d is not connected, broker 2 is not", leader);
    assert_rejected(&s, reason);

    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_BROKER_REMOVE);
    q.broker_id = 2;
    assert_int_equal(sysadmin_command(s.admin, &q, SETTLE_MS, s.text), 0);
    flotilla_start(s.f, CONTROLLER(leader));
    settle(&s);
    assert_int_equal(finalize(&s), STATUS_OK);
    assert_migrated_once_everywhere(&s);
    finish(&s);
}

static uint64_t leaders_last_index(struct scenario *s)
{
    struct replica_facts facts;
    struct controller *leader = flotilla_controller(s->f, flotilla_leader(s->f));
    replica_facts(metadata_group_replica(leader->metadata), &facts);
    return facts.last_index;
}

TEST(an_older_broker_that_registers_during_the_check_stops_the_upgrade)
{
    struct scenario s;
    begin_upgraded(&s, 1);
    uint64_t before = leaders_last_index(&s);
    restart(&s, BROKER(2), OLD_LEVEL);
    while (leaders_last_index(&s) == before) sim_step(flotilla_sim(s.f));
    /* The registration is in the leader's log, and stays uncommitted during the check. */
    for (int n = 1; n <= CONTROLLERS; n++)
        if (n != flotilla_leader(s.f)) sim_process_stall(flotilla_process(s.f, CONTROLLER(n)), 300);
    assert_int_equal(finalize(&s), STATUS_NOT_READY);
    settle(&s);
    assert_rejected(&s, "broker 2 supports only level 7");
    finish(&s);
}

TEST(an_older_broker_is_rejected_after_finalizing)
{
    struct scenario s;
    begin_upgraded(&s, 1);
    assert_int_equal(finalize(&s), STATUS_OK);
    restart(&s, BROKER(2), OLD_LEVEL);
    flotilla_run(s.f, 3000);
    assert_false(flotilla_node_is_ready(s.f, BROKER(2)));
    assert_true(a_node_says(s.f, "broker 2 supports feature levels 1 to 7"));
    restart(&s, BROKER(2), FEATURE_LEVEL_NEWEST);
    settle(&s);

    /* Now it knows broker 1 from its metadata cache, and connects without the controllers. */
    restart(&s, BROKER(2), OLD_LEVEL);
    flotilla_run(s.f, 3000);
    assert_non_null(sim_process_trace_find(flotilla_process(s.f, BROKER(1)),
                                           "broker 2 supports feature levels up to 7"));
    finish(&s);
}

/* ---- faults ---- */

enum victim { VICTIM_LEADER, VICTIM_FOLLOWER };

/* Returns false if the finalization needs fewer than `nth` disk operations on the victim. */
static bool crash_while_finalizing(enum victim which, enum sim_crash how, uint64_t nth)
{
    struct scenario s;
    begin_upgraded(&s, nth);
    int victim = CONTROLLER(which == VICTIM_LEADER ? flotilla_leader(s.f) : a_follower(&s));
    sim_disk_crash_at(flotilla_disk(s.f, victim), nth, how);
    enum status status = finalize(&s);
    flotilla_run(s.f, 200);
    sim_disk_crash_at(flotilla_disk(s.f, victim), 0, how);
    bool has_crashed = !flotilla_is_alive(s.f, victim);
    if (has_crashed) flotilla_start(s.f, victim); /* fails if the tables do not match the level */
    if (status != STATUS_OK) {
        settle(&s);
        assert_int_equal(finalize(&s), STATUS_OK);
    }
    assert_migrated_once_everywhere(&s);
    assert_int_equal(flotilla_deaths(s.f), has_crashed);
    finish(&s);
    return has_crashed;
}

TEST(a_leader_that_is_killed_at_any_point_of_the_migration_recovers)
{
    uint64_t nth = 1;
    while (crash_while_finalizing(VICTIM_LEADER, SIM_KILL, nth)) nth++;
    assert_true(nth > 5);
}

TEST(a_follower_that_loses_power_at_any_point_of_the_migration_recovers)
{
    uint64_t nth = 1;
    while (crash_while_finalizing(VICTIM_FOLLOWER, SIM_POWER_LOSS, nth)) nth++;
    assert_true(nth > 5);
}

TEST(a_migration_that_all_controllers_lose_in_a_power_failure_is_repeated)
{
    struct scenario s;
    begin_upgraded(&s, 1);
    assert_int_equal(finalize(&s), STATUS_OK);
    for (int n = 1; n <= CONTROLLERS; n++) {
        sim_disk_options(flotilla_disk(s.f, CONTROLLER(n)))->loss = SIM_LOSS_ALL;
        flotilla_kill(s.f, CONTROLLER(n), SIM_POWER_LOSS);
    }
    for (int n = 1; n <= CONTROLLERS; n++) {
        flotilla_start(s.f, CONTROLLER(n));
        assert_true(store_feature_level(store_of(&s, n)) < FEATURE_LEVEL_NEWEST);
    }
    assert_migrated_once_everywhere(&s);
    finish(&s);
}

/* Finalizes while a follower that has just passed the check misses the entry. It is down afterwards. */
static int finalize_without_a_follower(struct scenario *s)
{
    int follower = a_follower(s);
    sim_process_pause(flotilla_process(s->f, CONTROLLER(follower)));
    assert_int_equal(finalize(s), STATUS_OK);
    assert_int_equal(store_feature_level(store_of(s, follower)), OLD_LEVEL);
    flotilla_kill(s->f, CONTROLLER(follower), SIM_KILL);
    return follower;
}

TEST(a_lagging_controller_migrates_when_it_catches_up_from_the_log)
{
    struct scenario s;
    begin_upgraded(&s, 1);
    int follower = finalize_without_a_follower(&s);
    create(s.kafka, "later", 1, 1);
    flotilla_start(s.f, CONTROLLER(follower));
    assert_migrated_once_everywhere(&s);
    finish(&s);
}

struct filler {
    struct metadata_group *metadata;
    struct command_op op;
    bool is_done;
};

static void on_filled(struct command_op *op, enum status result)
{
    assert_int_equal(result, STATUS_OK);
    CONTAINER_OF(op, struct filler, op)->is_done = true;
}

/* The topic does not exist, so the command takes space only in the log. */
static void propose_filler(void *arg)
{
    static const uint8_t padding[30000];
    struct filler *x = arg;
    struct config_entry entry = { .name = slice_of(padding, sizeof padding),
                                  .value = slice_of(padding, sizeof padding) };
    struct metadata_command c = { .kind = METADATA_COMMAND_SET_TOPIC_CONFIGS };
    c.set_topic_configs.configs = (struct config_entry_array){ .at = &entry, .n = 1 };
    x->op.cb = on_filled;
    command_start(x->metadata, &x->op, &c);
}

static bool is_filled(void *arg)
{
    return ((struct filler *)arg)->is_done;
}

/* Writes more than two segments of 16 MiB, after which the first one is deleted. */
static void truncate_metadata_log(struct scenario *s)
{
    int leader = flotilla_leader(s->f);
    for (int i = 0; i < 600; i++) {
        struct filler x = { .metadata = flotilla_controller(s->f, leader)->metadata };
        sim_process_call(flotilla_process(s->f, CONTROLLER(leader)), propose_filler, &x);
        WANT(s->f, sim_run_until(flotilla_sim(s->f), is_filled, &x, SETTLE_MS));
    }
}

TEST(a_lagging_controller_installs_a_snapshot_of_the_new_level)
{
    struct scenario s;
    begin_upgraded(&s, 1);
    int follower = finalize_without_a_follower(&s);
    truncate_metadata_log(&s);
    flotilla_start(s.f, CONTROLLER(follower));
    assert_int_equal(store_feature_level(store_of(&s, follower)), OLD_LEVEL);
    assert_migrated_once_everywhere(&s);

    struct rlog_facts facts;
    struct metadata_group *metadata = flotilla_controller(s.f, follower)->metadata;
    rlog_facts(replica_log(metadata_group_replica(metadata)), &facts);
    assert_true(facts.base_index > 200); /* it never had the entry that raised the level */
    restart(&s, CONTROLLER(follower), FEATURE_LEVEL_NEWEST);
    assert_migrated_once_everywhere(&s);
    finish(&s);
}

/* ---- forced recovery ---- */

static int32_t level_after_recovery(struct scenario *s)
{
    char text[2048];
    flotilla_run(s->f, 1000);
    for (int n = 1; n <= CONTROLLERS; n++) flotilla_kill(s->f, CONTROLLER(n), SIM_POWER_LOSS);
    if (!flotilla_recover(s->f, CONTROLLER(1), text)) fail_msg("not recovered: %s", text);
    flotilla_start(s->f, CONTROLLER(1));
    flotilla_settle(s->f, SETTLE_MS);
    return store_feature_level(store_of(s, 1));
}

TEST(forced_recovery_keeps_the_level)
{
    struct scenario s;
    begin_upgraded(&s, 1);
    assert_int_equal(level_after_recovery(&s), OLD_LEVEL);
    finish(&s);

    begin_upgraded(&s, 2);
    assert_int_equal(finalize(&s), STATUS_OK);
    assert_int_equal(level_after_recovery(&s), FEATURE_LEVEL_NEWEST);
    finish(&s);
}

/* ---- through Kafka's UpdateFeatures ---- */

enum update_mode { UPDATE_APPLY, UPDATE_VALIDATE };

static int update_features(struct scenario *s, int16_t level, enum update_mode mode)
{
    struct update_features_update update = { .feature = slice_of_text("flotilla.version"),
                                             .level = level,
                                             .upgrade_type = 1 };
    struct update_features_request q = { .timeout_ms = 5000,
                                         .updates = { .at = &update, .n = 1 },
                                         .validate_only = mode == UPDATE_VALIDATE };
    struct update_features_response a;
    struct question x;
    question_begin(&x, s->kafka, 0, API_UPDATE_FEATURES, 2);
    update_features_request_encode(&x.w, x.version, &q);
    question_ask(&x);
    update_features_response_decode(&x.body, x.version, &x.arena, &a);
    slice_to_text(a.error_message, s->text, sizeof s->text);
    question_end(&x);
    return a.error_code;
}

TEST(update_features_raises_the_level_and_never_lowers_it)
{
    struct scenario s;
    begin_upgraded(&s, 1);
    assert_int_equal(update_features(&s, FEATURE_LEVEL_NEWEST + 1, UPDATE_APPLY),
                     KAFKA_INVALID_UPDATE_VERSION);
    assert_int_equal(update_features(&s, FEATURE_LEVEL_NEWEST, UPDATE_VALIDATE), KAFKA_NONE);
    assert_int_equal(store_feature_level(store_of(&s, flotilla_leader(s.f))), OLD_LEVEL);

    assert_int_equal(update_features(&s, FEATURE_LEVEL_NEWEST, UPDATE_APPLY), KAFKA_NONE);
    assert_int_equal(cluster_feature_level(flotilla_broker(s.f, 1)->cluster), FEATURE_LEVEL_NEWEST);
    assert_int_equal(update_features(&s, FEATURE_LEVEL_NEWEST, UPDATE_APPLY), KAFKA_NONE);
    assert_int_equal(update_features(&s, OLD_LEVEL, UPDATE_APPLY), KAFKA_INVALID_UPDATE_VERSION);
    assert_non_null(strstr(s.text, "cannot be downgraded"));
    assert_migrated_once_everywhere(&s);
    finish(&s);
}

TEST(update_features_names_a_stopped_broker)
{
    struct scenario s;
    begin_upgraded(&s, 1);
    flotilla_start(s.f, BROKER(2));
    settle(&s);
    flotilla_stop(s.f, BROKER(2));
    flotilla_run(s.f, 15000);
    for (enum update_mode mode = UPDATE_APPLY; mode <= UPDATE_VALIDATE; mode++) {
        assert_int_equal(update_features(&s, FEATURE_LEVEL_NEWEST, mode),
                         KAFKA_INVALID_UPDATE_VERSION);
        assert_non_null(strstr(s.text, "broker 2 is not connected"));
    }
    assert_int_equal(store_feature_level(store_of(&s, flotilla_leader(s.f))), OLD_LEVEL);
    finish(&s);
}

/* ---- the reminder ---- */

TEST(the_status_reminds_of_an_upgrade_after_a_week_across_restarts)
{
    enum { DAY_MS = 86400000 };
    struct scenario s;
    bootstrap(&s, 1, CONTROLLERS);
    struct sim_operator op = { .f = s.f, .admin = s.admin };
    restart(&s, CONTROLLER(CONTROLLERS), FEATURE_LEVEL_NEWEST);
    flotilla_run(s.f, 10000);
    sim_wall_jump(flotilla_sim(s.f), 6 * (int64_t)DAY_MS);
    for (int n = 1; n <= CONTROLLERS; n++) restart(&s, CONTROLLER(n), FEATURE_LEVEL_NEWEST);
    settle(&s);
    assert_false(operator_sees(&op, PROBLEM_UPGRADE_UNFINALIZED));

    sim_wall_jump(flotilla_sim(s.f), DAY_MS);
    assert_true(operator_sees(&op, PROBLEM_UPGRADE_UNFINALIZED));
    assert_int_equal(operator_runs(&op, "cluster status --check"), 0);
    assert_int_equal(operator_runs(&op, "cluster upgrade --finalize"), 0);
    assert_false(operator_sees(&op, PROBLEM_UPGRADE_UNFINALIZED));
    sysadmin_free(s.admin);
    end(s.f, s.kafka);
}

/* ---- from a level that this release does not serve at ---- */

enum { BROKERS = 3, LOST_BROKER = 3 };

static const int all_nodes[] = { CONTROLLER(1), CONTROLLER(2), CONTROLLER(3),
                                 BROKER(1),     BROKER(2),     BROKER(3) };

/* Every node runs an old program, and a topic with three replicas is being written. */
static void begin_unserved(struct scenario *s, uint64_t seed)
{
    *s = (struct scenario){
        .f = flotilla_new(seed, &(struct flotilla_opts){ .controllers = CONTROLLERS,
                                                         .brokers = BROKERS + 1,
                                                         .may_die = true }),
    };
    for (size_t i = 0; i < sizeof all_nodes / sizeof *all_nodes; i++)
        restart(s, all_nodes[i], UNSERVED_LEVEL);
    flotilla_settle(s->f, SETTLE_MS);
    s->kafka = kafka_new(s->f, "client", (const int[]){ 1, 2, 0 });
    s->admin = sysadmin_new(s->f, "operator");
    create(s->kafka, "orders", 1, BROKERS);
    s->writer = kafka_writer_new(s->kafka, "writer", "orders", 0, (struct sim_range){ 100, 300 });
    WANT(s->f, kafka_writer_run(s->writer, 5, SETTLE_MS));
    flotilla_run(s->f, 1000); /* the brokers store their metadata */
    assert_int_equal(store_feature_level(store_of(s, 1)), UNSERVED_LEVEL);
}

static void kill_all(struct scenario *s)
{
    for (size_t i = 0; i < sizeof all_nodes / sizeof *all_nodes; i++)
        if (flotilla_is_alive(s->f, all_nodes[i])) flotilla_kill(s->f, all_nodes[i], SIM_KILL);
}

static void start_surviving_brokers(struct scenario *s)
{
    for (int n = 1; n < LOST_BROKER; n++) flotilla_start(s->f, BROKER(n));
}

static void assert_raised_once_everywhere(struct scenario *s)
{
    flotilla_settle(s->f, SETTLE_MS);
    WANT(s->f, flotilla_run_until(s->f, is_even, s->f, SETTLE_MS));
    for (int n = 1; n <= CONTROLLERS; n++) {
        if (!flotilla_is_alive(s->f, CONTROLLER(n))) continue;
        struct feature_level_history history;
        query_feature_level_history(store_of(s, n), &history);
        assert_int_equal(history.n, 2);
        assert_int_equal(store_feature_level(store_of(s, n)), FEATURE_LEVEL_PREVIOUS);
    }
    assert_int_equal(identity_of(s, BROKER(1))->feature_level, FEATURE_LEVEL_PREVIOUS);
}

static bool has_leader(void *f)
{
    return flotilla_leader(f) != 0;
}

TEST(a_stopped_cluster_raises_its_level_despite_a_lagging_controller_and_a_lost_broker)
{
    struct scenario s;
    begin_unserved(&s, 1);
    flotilla_kill(s.f, CONTROLLER(a_follower(&s)), SIM_POWER_LOSS);
    create(s.kafka, "later", 1, 1);
    flotilla_kill(s.f, BROKER(LOST_BROKER), SIM_POWER_LOSS);
    kill_all(&s);
    start_surviving_brokers(&s);
    for (int n = 1; n <= CONTROLLERS; n++) flotilla_start(s.f, CONTROLLER(n));
    WANT(s.f, sim_run_until(flotilla_sim(s.f), has_leader, s.f, 3 * SETTLE_MS));
    assert_int_equal(store_feature_level(store_of(&s, flotilla_leader(s.f))),
                     FEATURE_LEVEL_PREVIOUS);
    assert_raised_once_everywhere(&s);
    assert_non_null(
        cluster_topic_by_name(flotilla_broker(s.f, 1)->cluster, slice_of_text("later")));

    settle(&s);
    assert_rejected(&s, ": broker 3 is not connected.");
    flotilla_wipe(s.f, BROKER(LOST_BROKER));
    flotilla_start(s.f, BROKER(LOST_BROKER));
    flotilla_run(s.f, 3000);
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_BROKER_REPLACE);
    q.broker_id = LOST_BROKER;
    assert_int_equal(sysadmin_command(s.admin, &q, SETTLE_MS, s.text), 0);
    settle(&s);
    assert_int_equal(finalize(&s), STATUS_OK);
    assert_int_equal(flotilla_deaths(s.f), 0);
    finish(&s);
}

struct raising {
    struct flotilla *f;
    int victim;
};

static bool has_crashed_or_raised(void *arg)
{
    const struct raising *x = arg;
    return !flotilla_is_alive(x->f, x->victim) || flotilla_node_is_ready(x->f, x->victim);
}

/* Only two controllers run, so both must store the entry, and one of them leads. Returns false if the
 * victim needs fewer than `nth` disk operations. */
static bool crash_while_raising(int victim, uint64_t nth)
{
    struct scenario s;
    begin_unserved(&s, 1);
    kill_all(&s);
    start_surviving_brokers(&s);
    for (int n = 1; n < CONTROLLERS; n++) flotilla_start(s.f, CONTROLLER(n));
    sim_disk_crash_at(flotilla_disk(s.f, victim), nth, SIM_POWER_LOSS);
    WANT(s.f, flotilla_run_until(s.f, has_crashed_or_raised, &(struct raising){ s.f, victim },
                                 SETTLE_MS));
    sim_disk_crash_at(flotilla_disk(s.f, victim), 0, SIM_POWER_LOSS);
    bool has_crashed = !flotilla_is_alive(s.f, victim);
    if (has_crashed) flotilla_start(s.f, victim);
    flotilla_start(s.f, CONTROLLER(CONTROLLERS));
    assert_raised_once_everywhere(&s);
    assert_int_equal(flotilla_deaths(s.f), has_crashed);
    finish(&s);
    return has_crashed;
}

TEST(a_node_that_loses_power_at_any_point_of_raising_the_level_recovers)
{
    static const int victims[] = { CONTROLLER(1), CONTROLLER(2), BROKER(1) };
    for (size_t i = 0; i < sizeof victims / sizeof *victims; i++) {
        uint64_t nth = 1;
        while (crash_while_raising(victims[i], nth)) nth++;
        assert_true(nth > 5);
    }
}

TEST(brokers_open_no_replica_below_the_served_level_but_give_their_metadata_to_a_recovery)
{
    struct scenario s;
    char text[2048];
    begin_unserved(&s, 1);
    kill_all(&s);
    start_surviving_brokers(&s);
    flotilla_run(s.f, 20000);
    for (int n = 1; n < LOST_BROKER; n++)
        assert_false(catalog_is_open(flotilla_broker(s.f, n)->catalog));
    assert_true(a_node_says(s.f, "waiting for metadata of feature level 7"));

    flotilla_wipe(s.f, CONTROLLER(1));
    if (!flotilla_restore_from_brokers(s.f, CONTROLLER(1), 1, text)) fail_msg("%s", text);
    flotilla_start(s.f, CONTROLLER(1));
    assert_raised_once_everywhere(&s);
    finish(&s);
}

TEST(a_recovered_controller_raises_the_level)
{
    struct scenario s;
    char text[2048];
    begin_unserved(&s, 1);
    kill_all(&s);
    start_surviving_brokers(&s);
    flotilla_run(s.f, 3000);
    if (!flotilla_recover(s.f, CONTROLLER(1), text)) fail_msg("%s", text);
    flotilla_start(s.f, CONTROLLER(1));
    assert_raised_once_everywhere(&s);
    finish(&s);
}

/* ---- a mistaken rolling upgrade ---- */

static void assert_exits(struct scenario *s, int node, uint64_t within_ms)
{
    flotilla_run(s->f, within_ms);
    assert_false(flotilla_is_alive(s->f, node));
    assert_non_null(sim_process_trace_find(flotilla_process(s->f, node), FEATURE_LEVEL_ADVICE));
}

static void roll_back_and_finish(struct scenario *s)
{
    for (size_t i = 0; i < sizeof all_nodes / sizeof *all_nodes; i++)
        restart(s, all_nodes[i], UNSERVED_LEVEL);
    settle(s);
    for (int n = 1; n <= CONTROLLERS; n++)
        assert_int_equal(store_feature_level(store_of(s, n)), UNSERVED_LEVEL);
    finish(s);
}

TEST(a_new_program_exits_in_its_directory_check_while_an_old_one_runs)
{
    struct scenario s;
    begin_unserved(&s, 1);
    for (int n = 1; n <= CONTROLLERS; n++) flotilla_kill(s.f, CONTROLLER(n), SIM_KILL);
    flotilla_start(s.f, CONTROLLER(1));
    assert_exits(&s, CONTROLLER(1), 1000);
    for (int n = 1; n <= CONTROLLERS; n++) restart(&s, CONTROLLER(n), UNSERVED_LEVEL);
    for (int n = 1; n <= BROKERS; n++) flotilla_kill(s.f, BROKER(n), SIM_KILL);
    flotilla_start(s.f, BROKER(1));
    assert_exits(&s, BROKER(1), 15000);
    roll_back_and_finish(&s);
}

TEST(a_new_program_exits_when_it_meets_an_old_one_that_started_later)
{
    struct scenario s;
    begin_unserved(&s, 1);
    kill_all(&s);
    flotilla_start(s.f, CONTROLLER(1));
    flotilla_start(s.f, BROKER(1));
    flotilla_run(s.f, 5000);
    assert_int_equal(flotilla_deaths(s.f), 0);
    for (int n = 2; n <= CONTROLLERS; n++) restart(&s, CONTROLLER(n), UNSERVED_LEVEL);
    assert_exits(&s, CONTROLLER(1), 15000);
    assert_exits(&s, BROKER(1), 0);
    roll_back_and_finish(&s);
}

TEST(a_new_controller_waits_for_stalled_old_brokers_before_it_raises_the_level)
{
    struct scenario s;
    begin_unserved(&s, 1);
    for (int n = 1; n <= BROKERS; n++) sim_process_stall(flotilla_process(s.f, BROKER(n)), 20000);
    for (int n = 1; n <= CONTROLLERS; n++) flotilla_kill(s.f, CONTROLLER(n), SIM_KILL);
    for (int n = 1; n <= CONTROLLERS; n++) flotilla_start(s.f, CONTROLLER(n));
    assert_exits(&s, CONTROLLER(1), SETTLE_MS);
    roll_back_and_finish(&s);
}

TEST(a_broker_opens_its_replicas_once_it_can_record_the_level)
{
    struct scenario s;
    begin_unserved(&s, 1);
    kill_all(&s);
    start_surviving_brokers(&s);
    struct env *env = sim_process_env(flotilla_process(s.f, BROKER(1)));
    assert_int_equal(env_path_make_folder(env, "data/identity.new"), STATUS_OK);
    for (int n = 1; n <= CONTROLLERS; n++) flotilla_start(s.f, CONTROLLER(n));
    flotilla_run(s.f, 2 * SETTLE_MS);
    assert_true(a_node_says(s.f, "cannot record feature level 7"));
    assert_int_equal(env_path_rename(env, "data/identity.new", "data/obstacle"), STATUS_OK);
    assert_raised_once_everywhere(&s);
    finish(&s);
}

TEST(an_empty_new_broker_exits_instead_of_joining_an_old_cluster)
{
    struct scenario s;
    begin_unserved(&s, 1);
    flotilla_start(s.f, BROKER(BROKERS + 1));
    assert_exits(&s, BROKER(BROKERS + 1), 5000);
    roll_back_and_finish(&s);
}

TEST(a_new_controller_bootstraps_no_cluster_with_one_that_is_too_old)
{
    for (int old = 1; old <= 2; old++) {
        struct scenario s = { .f = flotilla_new(1, &(struct flotilla_opts){ .controllers =
                                                                                CONTROLLERS }) };
        for (int n = 1; n <= CONTROLLERS; n++)
            restart(&s, CONTROLLER(n), n == old ? UNSERVED_LEVEL : FEATURE_LEVEL_NEWEST);
        flotilla_run(s.f, 10000);
        for (int n = 1; n <= CONTROLLERS; n++)
            assert_true(uuid_is_zero(identity_of(&s, CONTROLLER(n))->cluster_id));
        flotilla_free(s.f);
    }
}
