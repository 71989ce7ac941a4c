/* Faults are injected, and an operator follows whatever the status advises. The invariants:
 *
 * Spare   If the cluster is healthy, any one node can stop. Every partition with three replicas then
 *         takes writes and keeps every acknowledged record.
 * Advice  A remedy that is not marked as lossy loses no acknowledged record, and the problem ends.
 * Quiet   Without faults, an everyday workload lists no lasting problem. */
#include "tests/lib/c/test.h"

#include "broker/agent/caught_up.h"
#include "broker/broker.h"
#include "common/config/staging_topic.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "tests/sim/cluster/flotilla_crew.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/schema_story.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/sim_secure.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/sim/cluster/txn_workload.h"
#include "tests/unit/common/rpc/raw.h"

enum { NODES = 3, PARTITIONS = 3, EVIDENCE_MS = 12000, FAILOVER_MS = 30000, REPAIR_MS = 400000 };

static struct flotilla *f;
static struct sim_operator op;
static struct kafka_writer *writers[PARTITIONS];
/* The actions that would end each node's faults: bit 1 << action. */
static unsigned cures[FLOTILLA_NODES + 1];

#define INVARIANT(name, fact)                                                                      \
    do {                                                                                           \
        if (!(fact))                                                                               \
            fail_msg("%s: not %s\nproblem: %s\nlast error: %s", name, #fact, op.problem,           \
                     op.error);                                                                    \
    } while (0)
#define RUN(...) INVARIANT("set-up", operator_runs(&op, __VA_ARGS__) == 0)
#define AWAIT(code) INVARIANT("evidence", operator_awaits(&op, code))

/* ---- the scene ---- */

static int peer_of(int node, int steps)
{
    int first = node >= BROKER(1) ? BROKER(1) : CONTROLLER(1);
    return first + (node - first + steps) % NODES;
}

static int any_broker(void)
{
    return BROKER(1 + (int)draw(NODES));
}

static void kill_node(int node)
{
    if (flotilla_is_alive(f, node)) flotilla_kill(f, node, draw(2) ? SIM_KILL : SIM_POWER_LOSS);
}

static void restart_with(int node, const char *const *sets)
{
    kill_node(node);
    flotilla_reconfigure(f, node, sets);
    flotilla_try_start(f, node);
}

/* Only the right action on the right node helps. "start" includes the connection to the node. */
static bool act(void *arg, enum remedy_action action, int named)
{
    for (int node = 1; node <= FLOTILLA_NODES; node++) {
        if ((named != 0 && node != named) || !(cures[node] & 1U << action)) continue;
        cures[node] &= ~(1U << action);
        if (action == REMEDY_FREE_SPACE) sim_disk_set_others(flotilla_disk(f, node), 0);
        if (action == REMEDY_RECONFIGURE) restart_with(node, NULL);
        if (action == REMEDY_REPAIR) sim_disk_heal(flotilla_disk(f, node));
        if (action == REMEDY_REPAIR || action == REMEDY_START) sim_heal_all(flotilla_sim(f));
        return true;
    }
    return false;
}

static void follow_advice(void)
{
    INVARIANT("Advice", operator_resolves(&op, REPAIR_MS));
}

static void begin_with(uint64_t seed, struct flotilla_opts opts)
{
    arena_init(&arena, SIZE_MAX);
    *HERE = served_cluster_start(f = flotilla_new(seed, &opts));
    op = (struct sim_operator){ .f = f, .admin = HERE->admin, .act = act };
    memset(cures, 0, sizeof cures);
    RUN("topic create orders --partitions %d --replication 3 --wait", PARTITIONS);
    for (int i = 0; i < PARTITIONS; i++)
        writers[i] = kafka_writer_new(HERE->client, TEXT("w%d", i), "orders", i,
                                      (struct sim_range){ 100, 400 });
    flotilla_run(f, 3000 + draw(3000));
    follow_advice();
}

static struct flotilla_opts usual_options(void)
{
    return (struct flotilla_opts){
        .controllers = NODES,
        .brokers = NODES,
        .broker_sets = { "erase_grace=1s", "offsets.topic.num.partitions=2",
                         "transaction.state.log.num.partitions=2",
                         "group.min.session.timeout.ms=1s", "group.consumer.session.timeout.ms=4s",
                         "log.cleaner.backoff.ms=300ms" }
    };
}

static void check_records(const char *invariant)
{
    for (int i = 0; i < PARTITIONS; i++) kafka_writer_stop(writers[i]);
    for (int i = 0; i < PARTITIONS; i++) {
        EVENTUALLY(kafka_writer_is_idle(writers[i]));
        struct kafka_log *log = kafka_read(HERE->client, "orders", i, FAILOVER_MS);
        INVARIANT(invariant, log != NULL);
        kafka_check(log, &writers[i], 1, NULL);
        kafka_log_free(log);
        kafka_writer_go_on(writers[i]);
    }
}

static void check_spare(int node)
{
    kill_node(node);
    for (int i = 0; i < PARTITIONS; i++)
        INVARIANT("Spare", kafka_writer_run(writers[i], 30, FAILOVER_MS));
    INVARIANT("Spare", operator_runs(&op, "cluster throttle %dMiB", 100 + (int)draw(1000)) == 0);
    check_records("Spare");
    flotilla_start(f, node);
}

static void end_scene(void)
{
    served_cluster_free(HERE);
    HERE->f = NULL;
    arena_close(&arena);
}

/* The node stops at the first moment at which the status allows it. */
static void repair_and_end(void)
{
    follow_advice();
    check_spare(draw(4) == 0 ? CONTROLLER(1 + (int)draw(NODES)) : any_broker());
    end_scene();
}

/* ---- faults of one node ---- */

static void isolate(int node)
{
    for (int n = 1; n <= NODES; n++)
        if (CONTROLLER(n) != node)
            sim_cut(flotilla_process(f, node), flotilla_process(f, CONTROLLER(n)), SIM_BOTH_WAYS);
    cures[node] |= 1U << REMEDY_START;
}

static void cut_from_peer(int node)
{
    sim_cut(flotilla_process(f, node), flotilla_process(f, peer_of(node, 1)), SIM_BOTH_WAYS);
    cures[node] |= 1U << REMEDY_REPAIR;
}

static void wipe(int node)
{
    kill_node(node);
    flotilla_wipe(f, node);
    flotilla_try_start(f, node);
}

static void leave_bytes(int node, uint64_t free_bytes)
{
    struct sim_disk *d = flotilla_disk(f, node);
    sim_disk_set_others(d, free_bytes == 0
                               ? sim_disk_options(d)->size_bytes
                               : sim_disk_options(d)->size_bytes - sim_disk_used(d) - free_bytes);
    cures[node] |= 1U << REMEDY_FREE_SPACE;
}

static void nearly_fill_disk(int node)
{
    leave_bytes(node, KIB(500));
}

static void fill_disk(int node)
{
    leave_bytes(node, 0);
}

static void refuse_log_writes(int node)
{
    sim_disk_fail_always(flotilla_disk(f, node), SIM_OP_WRITE, "*.log", SIM_FAULT_FULL, 0);
    cures[node] |= 1U << REMEDY_REPAIR;
    (void)operator_runs(&op, "cluster throttle 99MiB");
}

static void slow_disk(int node)
{
    sim_disk_fail_always(flotilla_disk(f, node), SIM_OP_SYNC | SIM_OP_SYNCFS, NULL, SIM_FAULT_HANG,
                         500);
    cures[node] |= 1U << REMEDY_REPAIR;
}

static void deny_files(int node)
{
    kill_node(node);
    sim_disk_fail_always(flotilla_disk(f, node), SIM_OP_OPEN, "*/partitions/*/*", SIM_FAULT_DENIED,
                         0);
    cures[node] |= 1U << REMEDY_REPAIR;
    flotilla_try_start(f, node);
}

static void note_replica_directory(void *directory, const char *path, size_t n)
{
    if (strstr(path, "/partitions/") != NULL)
        *(char **)directory = TEXT("%.*s", (int)(strrchr(path, '/') - path), path);
}

static void remove_replica(int node)
{
    char *directory = NULL;
    kill_node(node);
    sim_disk_walk(flotilla_disk(f, node), note_replica_directory, &directory);
    if (directory != NULL) sim_disk_remove(flotilla_disk(f, node), directory);
    flotilla_try_start(f, node);
}

static void misconfigure(int node, const char *set)
{
    restart_with(node, (const char *[]){ set, NULL });
    cures[node] |= 1U << REMEDY_RECONFIGURE;
}

static void bind_other_port(int node)
{
    misconfigure(node, "listeners.kafka.bind=0.0.0.0:9999");
}

static void advertise_peer(int node)
{
    misconfigure(node, TEXT("listeners.kafka.advertised=%s:%d", flotilla_host(f, peer_of(node, 1)),
                            KAFKA_PORT));
}

static void firewall(int node)
{
    sim_cut(sysadmin_process(HERE->admin), flotilla_process(f, node), SIM_BOTH_WAYS);
    cures[node] |= 1U << REMEDY_REPAIR;
}

static struct fault {
    void (*inject)(int node);
    int first_node;
    enum problem_code code;
    bool loses_data, is_alone;
} faults[] = {
    { nearly_fill_disk, BROKER(1), .code = PROBLEM_BROKER_DISK_FULL },
    { fill_disk, BROKER(1), .code = PROBLEM_REPLICA_OFFLINE, .is_alone = true },
    { kill_node, BROKER(1), .code = PROBLEM_BROKER_OFFLINE },
    { isolate, BROKER(1), .code = PROBLEM_BROKER_OFFLINE },
    { cut_from_peer, BROKER(1), .code = PROBLEM_PARTITION_DEGRADED },
    { wipe, BROKER(1), .code = PROBLEM_BROKER_DATA_LOST, .loses_data = true },
    { slow_disk, BROKER(1), .code = PROBLEM_BROKER_SLOW, .is_alone = true },
    { deny_files, BROKER(1), .code = PROBLEM_REPLICA_OFFLINE },
    { remove_replica, BROKER(1), .code = PROBLEM_REPLICA_DAMAGED, .loses_data = true },
    { bind_other_port, BROKER(1), .code = PROBLEM_LISTENER_UNREACHABLE },
    { firewall, BROKER(1), .code = PROBLEM_LISTENER_UNREACHABLE },
    { advertise_peer, BROKER(1), .code = PROBLEM_LISTENER_ADDRESS_SHARED },
    { kill_node, CONTROLLER(1), .code = PROBLEM_CONTROLLER_OFFLINE },
    { isolate, CONTROLLER(1), .code = PROBLEM_CONTROLLER_OFFLINE, .is_alone = true },
    { wipe, CONTROLLER(1), .code = PROBLEM_CONTROLLER_DATA_LOST, .loses_data = true },
    { refuse_log_writes, CONTROLLER(1), .code = PROBLEM_CONTROLLER_NOT_IN_SYNC, .is_alone = true },
};
enum { FAULTS = sizeof faults / sizeof *faults };

static bool is_healthy(void)
{
    json_t *status = operator_status(&op);
    bool result = json_is_true(json_object_get(status, "is_healthy"));
    json_decref(status);
    return result;
}

static void one_fault(void *arg, uint64_t seed)
{
    const struct fault *fault = &faults[seed % FAULTS];
    begin_with(seed, usual_options());
    int node = fault->first_node + (int)draw(NODES);
    fault->inject(node);
    flotilla_run(f, EVIDENCE_MS);
    if (is_healthy()) check_spare(peer_of(node, 2));
    AWAIT(fault->code);
    repair_and_end();
}

TEST(each_fault_of_a_node_is_named_and_its_remedy_ends_it)
{
    sim_for_seeds(0, FAULTS, one_fault, NULL);
}

/* The last fault shows only on a follower, and the seed draws the node. */
static void last_fault(void *arg, uint64_t seed)
{
    one_fault(arg, (seed * FAULTS) - 1);
}

TEST(a_controller_that_cannot_write_its_log_is_named_whether_or_not_it_leads)
{
    sim_for_seeds(2, 4, last_fault, NULL);
}

TEST(new_partitions_do_not_fail_the_check)
{
    begin_with(1, usual_options());
    for (int i = 0; i < 5; i++) {
        RUN("topic create new%d --partitions 3 --replication 3", i);
        if (!is_healthy()) fail_msg("%s", op.problem);
    }
    end_scene();
}

/* At most one fault loses data, because two can take a majority. */
static void several_faults(void *arg, uint64_t seed)
{
    bool has_lost_data = false;
    begin_with(seed, usual_options());
    for (uint64_t left = 2 + draw(4); left > 0;) {
        const struct fault *fault = &faults[draw(FAULTS)];
        if (fault->is_alone || (fault->loses_data && has_lost_data)) continue;
        has_lost_data |= fault->loses_data;
        fault->inject(fault->first_node + (int)draw(NODES));
        flotilla_run(f, draw(6000));
        if (draw(3) == 0) operator_step(&op);
        left--;
    }
    flotilla_run(f, EVIDENCE_MS);
    repair_and_end();
}

TEST(remedies_end_several_faults_at_once_without_a_loss)
{
    sim_for_seeds(1, 6, several_faults, NULL);
}

/* ---- stories ---- */

#define STORY(name)                                                                                \
    static void name##_with(void *arg, uint64_t seed);                                             \
    TEST(name)                                                                                     \
    {                                                                                              \
        sim_for_seeds(1, 1, name##_with, NULL);                                                    \
    }                                                                                              \
    static void name##_with(void *arg, uint64_t seed)

static bool is_ready(int node)
{
    char reason[256];
    return caught_up_poll(flotilla_broker(f, node - BROKER(0))->agent, reason);
}

STORY(only_the_broker_with_a_full_disk_is_unready_until_it_has_space)
{
    begin_with(seed, usual_options());
    int node = any_broker();
    for (int n = 1; n <= NODES; n++) EVENTUALLY(is_ready(BROKER(n)));
    fill_disk(node);
    AWAIT(PROBLEM_BROKER_DISK_FULL);
    for (int n = 1; n <= NODES; n++) assert_int_equal(is_ready(BROKER(n)), BROKER(n) != node);
    follow_advice();
    EVENTUALLY(is_ready(node));
    repair_and_end();
}

STORY(a_filling_disk_is_named_before_it_is_full)
{
    begin_with(seed, usual_options());
    leave_bytes(any_broker(), MIB(10));
    AWAIT(PROBLEM_BROKER_DISK_FILLING);
    assert_true(is_healthy());
    follow_advice();
    end_scene();
}

STORY(a_silent_broker_is_named_before_its_session_expires)
{
    begin_with(seed, usual_options());
    isolate(any_broker());
    AWAIT(PROBLEM_BROKER_UNREPORTED);
    repair_and_end();
}

STORY(a_cluster_without_power_is_started_by_its_remedies)
{
    begin_with(seed, usual_options());
    for (int n = 1; n <= NODES; n++) kill_node(BROKER(n));
    AWAIT(PROBLEM_NO_ACTIVE_BROKER);
    for (int n = 1; n <= NODES; n++) kill_node(CONTROLLER(n));
    AWAIT(PROBLEM_CONTROLLERS_UNAVAILABLE);
    repair_and_end();
}

/* Returns the survivor, which lacks acknowledged records. */
static int lose_majority(void)
{
    int survivor = any_broker();
    kill_node(survivor);
    for (int i = 0; i < PARTITIONS; i++) assert_true(kafka_writer_run(writers[i], 30, FAILOVER_MS));
    for (int i = 1; i < NODES; i++) {
        kill_node(peer_of(survivor, i));
        op.lost_nodes |= 1U << peer_of(survivor, i);
    }
    assert_false(operator_resolves(&op, 30000));
    return survivor;
}

STORY(no_lossless_remedy_gives_up_a_majority_that_is_merely_away)
{
    begin_with(seed, usual_options());
    lose_majority();
    op.lost_nodes = 0;
    follow_advice();
    check_records("Advice");
    end_scene();
}

STORY(lossy_remedies_end_the_loss_of_a_majority)
{
    begin_with(seed, usual_options());
    int survivor = lose_majority();
    for (int i = 0; i < PARTITIONS; i++) kafka_writer_give_up(writers[i]);
    for (int i = 1; i < NODES; i++) wipe(peer_of(survivor, i));
    assert_false(operator_resolves(&op, 20000));
    op.may_lose_records = true;
    follow_advice();
    assert_true(blocking_log_end(HERE->client, "orders", 0) > 0);
    end_scene();
}

STORY(lossy_remedies_end_the_loss_of_a_topics_only_replica)
{
    begin_with(seed, usual_options());
    RUN("topic create single --partitions 1 --replication 1 --wait");
    wipe(BROKER(flotilla_partition_leader(f, "single", 0)));
    AWAIT(PROBLEM_BROKER_DATA_LOST);
    assert_false(operator_resolves(&op, 20000));
    op.may_lose_records = true;
    repair_and_end();
}

STORY(a_listener_that_only_some_brokers_have_is_named)
{
    begin_with(seed, usual_options());
    for (int n = 1; n <= NODES; n++) {
        restart_with(BROKER(n), (const char *[]){
                                    "listeners.outside.bind=0.0.0.0:9094",
                                    TEXT("listeners.outside.advertised=outside%d:9094", n), NULL });
        flotilla_settle(f, 30000);
        AWAIT(n < NODES ? PROBLEM_LISTENER_MISSING : PROBLEM_LISTENER_UNCHECKED);
        RUN("cluster status --wait --check --timeout 2m --listener kafka");
        assert_int_equal(operator_runs(&op, "cluster status --check --listener outside"), 1);
        assert_int_equal(strstr(op.error, "lacks the listener outside") != NULL, n < NODES);
    }
    RUN("cluster status --wait --check --timeout 2m");
    assert_int_equal(operator_runs(&op, "cluster status --check --listener outside"), 1);
    for (int n = 1; n <= NODES; n++)
        sim_name_set(flotilla_sim(f), TEXT("outside%d", n), flotilla_process(f, BROKER(n)));
    repair_and_end();
}

static struct sim_secure tls[FLOTILLA_NODES + 1];

static void install_tls(int node, struct env *env)
{
    struct process_id process = { node, PROCESS_CONTROLLER };
    if (node >= BROKER(1)) process = (struct process_id){ node - BROKER(0), PROCESS_BROKER };
    tls[node] = (struct sim_secure){ .secure.mode = SECURE_DIAL,
                                     .certificate.identity = secure_peer_of_process(process) };
    sim_secure_install(&tls[node], env);
}

static bool renew(void *arg, enum remedy_action action, int node)
{
    tls[node].secure.expires_ms = 0;
    tls[node].secure.has_reload_failed = false;
    return true;
}

STORY(a_certificate_fails_the_check_only_once_it_has_expired)
{
    begin_with(seed, (struct flotilla_opts){
                         .controllers = NODES, .brokers = NODES, .before_open = install_tls });
    int node = any_broker();
    tls[node].secure.expires_ms = env_wall_ms(sim_process_env(flotilla_process(f, node))) + 60000;
    tls[node].secure.has_reload_failed = true;
    AWAIT(PROBLEM_CERTIFICATE_EXPIRING);
    AWAIT(PROBLEM_CERTIFICATE_UNUSABLE);
    assert_true(is_healthy());
    AWAIT(PROBLEM_CERTIFICATE_EXPIRED);
    assert_false(is_healthy());
    op.act = renew;
    follow_advice();
    end_scene();
}

static void reload_invalid_file(void *broker)
{
    struct broker *b = broker;
    ((struct config_broker *)b->config)->security.is_reload_invalid = true;
    broker_reload(b);
}

STORY(a_failed_reload_is_a_warning_until_the_file_is_in_effect)
{
    begin_with(seed, usual_options());
    int node = any_broker();
    sim_process_call(flotilla_process(f, node), reload_invalid_file,
                     flotilla_broker(f, node - BROKER(0)));
    AWAIT(PROBLEM_CONFIG_NOT_APPLIED);
    assert_true(is_healthy());
    restart_with(node, NULL);
    repair_and_end();
}

STORY(a_listener_at_its_limit_is_a_warning_until_the_limit_is_raised)
{
    enum { CONNECTIONS = 17 };
    begin_with(seed, usual_options());
    int node = any_broker();
    restart_with(node, (const char *[]){ "max.connections=16", NULL });
    flotilla_run(f, 3000); /* The other nodes must connect again before the listener is full. */
    follow_advice();
    struct raw *clients = calloc(CONNECTIONS, sizeof *clients);
    for (int i = 0; i < CONNECTIONS; i++)
        raw_open(&clients[i], flotilla_process(f, CONTROLLER(1)),
                 TEXT("broker%d", node - BROKER(0)), BROKER_PORT);
    AWAIT(PROBLEM_LISTENER_FULL);
    assert_true(is_healthy());
    cures[node] = 1U << REMEDY_RECONFIGURE;
    follow_advice();
    assert_int_equal(cures[node], 0);
    for (int i = 0; i < CONNECTIONS; i++) raw_close(&clients[i]);
    free(clients);
    end_scene();
}

STORY(replicas_on_one_machine_are_spread)
{
    begin_with(seed,
               (struct flotilla_opts){ .controllers = NODES, .brokers = 4, .machines = "abca" });
    RUN("partition reassign orders-0 --brokers 1,2,4 --wait");
    AWAIT(PROBLEM_PARTITION_SHARES_MACHINE);
    AWAIT(PROBLEM_PARTITION_QUORUM_EXPOSED);
    repair_and_end();
}

static bool status_says(const char *key)
{
    json_t *status = operator_status(&op);
    bool is_true = json_is_true(json_object_get(status, key));
    json_decref(status);
    return is_true;
}

STORY(topic_with_two_replicas_is_healthy_but_forbids_a_stop_until_it_has_three)
{
    begin_with(seed, usual_options());
    RUN("topic create pair --partitions 2 --replication 2 --wait");
    AWAIT(PROBLEM_TOPIC_TWO_REPLICAS);
    EVENTUALLY(status_says("is_healthy"));
    assert_false(status_says("may_stop_node"));
    follow_advice();
    assert_true(status_says("may_stop_node"));
    end_scene();
}

STORY(topic_with_one_replica_forbids_a_stop_without_a_problem)
{
    begin_with(seed, usual_options());
    RUN("topic create scratch --replication 1 --wait");
    follow_advice();
    assert_false(status_says("may_stop_node"));
    end_scene();
}

static void lose_controllers(void)
{
    for (int n = 1; n <= NODES; n++) kill_node(CONTROLLER(n));
    for (int n = 1; n <= NODES; n++) flotilla_wipe(f, CONTROLLER(n));
}

static void start_controllers(void)
{
    for (int n = 1; n <= NODES; n++) flotilla_start(f, CONTROLLER(n));
}

STORY(the_replica_of_a_topic_whose_deletion_was_forgotten_is_named_and_erased)
{
    char text[2048];
    begin_with(seed, usual_options());
    RUN("topic create gone --partitions 1 --replication 3 --wait");
    kill_node(BROKER(3));
    RUN("topic delete gone --wait");
    flotilla_run(f, 5000);
    lose_controllers();
    start_controllers();
    AWAIT(PROBLEM_BROKER_REJECTED);
    lose_controllers();
    if (!flotilla_restore_from_brokers(f, CONTROLLER(1), 1, text)) fail_msg("%s", text);
    start_controllers();
    AWAIT(PROBLEM_CONTROLLER_NOT_MEMBER);
    assert_false(operator_resolves(&op, 40000));
    AWAIT(PROBLEM_REPLICA_LEFTOVER);
    assert_int_equal(flotilla_folders(f, 3), PARTITIONS + 1);
    op.may_lose_records = true;
    follow_advice();
    EVENTUALLY(flotilla_folders(f, 3) == PARTITIONS);
    repair_and_end();
}

STORY(a_topic_that_a_recovery_missed_is_adopted_and_not_discarded)
{
    char text[2048], id[UUID_TEXT_SIZE];
    begin_with(seed, usual_options());
    kill_node(CONTROLLER(1));
    RUN("topic create missed --partitions 1 --replication 3 --wait");
    EVENTUALLY(blocking_produce_values(HERE->client, "missed", 0, 0, 5) == 0);
    uuid_to_text(local_topic("missed")->topic_id, id);
    assert_int_not_equal(operator_runs(&op, "topic discard %s --force", id), 0);
    kill_all(HERE);
    for (int n = 2; n <= NODES; n++) flotilla_wipe(f, CONTROLLER(n));
    for (int i = 0; i < PARTITIONS; i++) kafka_writer_stop(writers[i]);
    if (!flotilla_force_recover(f, CONTROLLER(1), text)) fail_msg("%s", text);
    flotilla_start_all(f);
    AWAIT(PROBLEM_TOPIC_NOT_ADOPTED);
    assert_int_not_equal(operator_runs(&op, "topic discard %s", id), 0);
    RUN("topic discard %s --force --dry-run", id);
    RUN("cluster config --unset retention.paused");
    follow_advice();
    assert_true(blocking_wait_for_end(HERE->client, "missed", 0, 5, FAILOVER_MS));
    check_records("Advice");
    end_scene();
}

STORY(a_forced_recovery_deletes_nothing_by_a_retention_that_it_has_revived)
{
    char text[2048];
    struct flotilla_opts opts = usual_options();
    opts.broker_sets[6] = "log.retention.check.interval.ms=1s";
    begin_with(seed, opts);
    for (int i = 0; i < PARTITIONS; i++) kafka_writer_stop(writers[i]);
    RUN("topic create brief --partitions 1 --replication 3 --config retention.ms=5000 --wait");
    flotilla_run(f, 1000);
    kill_node(CONTROLLER(1));
    RUN("topic config brief --set retention.ms=-1");
    EVENTUALLY(blocking_produce_values(HERE->client, "brief", 0, 0, 5) == 0);
    kill_all(HERE);
    for (int n = 2; n <= NODES; n++) flotilla_wipe(f, CONTROLLER(n));
    if (!flotilla_force_recover(f, CONTROLLER(1), text)) fail_msg("%s", text);
    flotilla_start_all(f);
    assert_false(operator_resolves(&op, FAILOVER_MS));
    INVARIANT("Advice", blocking_log_start(HERE->client, "brief", 0) == 0);
    AWAIT(PROBLEM_RETENTION_PAUSED);
    expect_words(slice_of_text(text), "Retention is paused");
    op.may_lose_records = true;
    follow_advice();
    EVENTUALLY(blocking_log_start(HERE->client, "brief", 0) == 5);
    end_scene();
}

STORY(a_validated_topic_without_its_subject_takes_records_again)
{
    begin_with(seed, usual_options());
    int32_t id = must_register(HERE, "checked-value", "schema");
    create_configured(HERE, "checked", validated);
    RUN("schema delete checked-value --yes");
    AWAIT(PROBLEM_TOPIC_SCHEMA_MISSING);
    follow_advice();
    EVENTUALLY(produce_id(HERE, "checked", id) == 0);
    repair_and_end();
}

STORY(messages_without_a_target_are_named_until_it_exists)
{
    const struct staged_record delayed = { .value = "v",
                                           .headers = { { HEADER_DELAY_MS, "10000" } } };
    begin_with(seed, usual_options());
    RUN("topic create target --partitions 1 --wait");
    RUN("topic create later --partitions 1 --deliver-to target --wait");
    EVENTUALLY(blocking_produce(HERE->client, "later", 0,
                                staged_batch_new(&delayed, 1, RECORD_BATCH_PLAIN), NULL) == 0);
    assert_int_equal(kafka_delete_topic(HERE->client, "target", FAILOVER_MS, NULL), 0);
    AWAIT(PROBLEM_FORWARDING_STALLED);
    RUN("topic create target --partitions 1 --if-not-exists");
    repair_and_end();
}

static bool opens_transaction(const char *topic)
{
    const struct init_producer_id_request q = { .transactional_id = slice_of_text("orphan"),
                                                .transaction_timeout_ms = 600000,
                                                .producer_id = -1,
                                                .producer_epoch = -1 };
    struct init_producer_id_response a;
    const struct find_coordinator_request find = { .key = q.transactional_id, .key_type = 1 };
    struct find_coordinator_response coordinator;
    CALL(HERE, 1, API_FIND_COORDINATOR, find_coordinator, 3, &find, &coordinator);
    if (coordinator.error_code != 0) return false;
    CALL(HERE, coordinator.node_id, API_INIT_PRODUCER_ID, init_producer_id, 5, &q, &a);
    if (a.error_code != 0) return false;
    const struct record_batch_options options = { a.producer_id, a.producer_epoch,
                                                  .attributes = BATCH_TRANSACTIONAL };
    struct buf *batch = staged_batch_new(&(struct staged_record){ .value = "v" }, 1, options);
    return blocking_produce_as(HERE->client, "orphan", topic, 0, batch, NULL) == 0;
}

STORY(an_orphaned_transaction_is_aborted_by_a_lossy_remedy)
{
    begin_with(seed, usual_options());
    RUN("topic create results --partitions 1 --wait");
    EVENTUALLY(opens_transaction("results"));
    RUN("topic delete __transaction_state --wait");
    for (int n = 1; n <= NODES; n++)
        restart_with(BROKER(n), (const char *[]){ "transaction.max.timeout.ms=1s", NULL });
    AWAIT(PROBLEM_TRANSACTION_OVERDUE);
    assert_false(operator_resolves(&op, 20000));
    op.may_lose_records = true;
    repair_and_end();
}

STORY(a_deletion_without_a_majority_ends_when_the_brokers_return)
{
    begin_with(seed, usual_options());
    RUN("topic create scratch --partitions 1 --replication 3 --wait");
    kill_node(BROKER(1));
    kill_node(BROKER(2));
    (void)operator_runs(&op, "topic delete scratch --timeout 5s");
    AWAIT(PROBLEM_TOPIC_DELETING);
    repair_and_end();
}

STORY(a_restore_is_a_problem_until_it_has_ended)
{
    restore_story_begin(seed, 1, 1);
    op = (struct sim_operator){ .f = f = HERE->f,
                                .admin = HERE->admin,
                                .only_restores_redundancy = true };
    create_tiered("tiered", "delete");
    upload_objects("tiered", 1);
    flotilla_run(f, GRACE_MS);
    lose_all_disks();
    restore_admin_start(HERE);
    kill_node(BROKER(1));
    AWAIT(PROBLEM_RESTORE_RUNNING);
    AWAIT(PROBLEM_BROKER_OFFLINE);
    follow_advice();
    RUN("cluster status --wait --check --timeout 5m");
    assert_true(blocking_wait_for_end(HERE->client, "tiered", 0, 10, FAILOVER_MS));
    restore_story_end(NULL);
}

/* ---- Quiet ---- */

enum { EVERYDAY_EVENTS = 7, LASTING_MS = 60000 };

static void load_all_disks(uint64_t sync_ms)
{
    for (int n = 1; n <= NODES; n++)
        sim_disk_options(flotilla_disk(f, BROKER(n)))->sync_us =
            (struct sim_range){ 500 * sync_ms, 1000 * sync_ms };
}

static void everyday_event(int event, struct crew *crew)
{
    switch (event) {
    case 0:
        RUN("topic create scratch --partitions %d", 1 + (int)draw(6));
        RUN("topic delete scratch");
        return;
    case 1: create_configured(HERE, "awaits-its-first-producer", validated); return;
    case 2:
        RUN("group reset temporary orders");
        RUN("group delete temporary");
        return;
    case 3: crew_crash(crew, 0); return;
    case 4: RUN("broker maintenance %d --wait", 1 + (int)draw(NODES)); return;
    case 5: RUN("partition reassign orders-0 --brokers 3,2,1"); return;
    default: /* The writers offer more than the equally busy disks can take. */
        load_all_disks(50 + draw(200));
        for (int i = 0; i < PARTITIONS; i++)
            kafka_writer_rush(writers[i], 2 * (uint64_t)LASTING_MS);
        flotilla_run(f, 30000);
    }
}

static void expect_quiet(void)
{
    uint64_t end_ms = now_ms() + LASTING_MS;
    for (int quiet_seconds = 0; quiet_seconds < 3; flotilla_run(f, 1000)) {
        json_t *status = operator_status(&op);
        quiet_seconds =
            json_array_size(json_object_get(status, "problems")) == 0 ? quiet_seconds + 1 : 0;
        json_decref(status);
        INVARIANT("Quiet", now_ms() < end_ms);
    }
}

STORY(an_everyday_workload_lists_no_lasting_problem)
{
    begin_with(seed, usual_options());
    struct txn_workload *transactions = txn_workload_new(f, HERE->client, "orders");
    struct crew *crew = crew_new(f, "orders", CREW_MIXED);
    for (int member = 0; member < 2; member++) crew_start(crew, member);
    for (int i = 0, first = (int)draw(EVERYDAY_EVENTS); i < EVERYDAY_EVENTS; i++) {
        everyday_event((first + i) % EVERYDAY_EVENTS, crew);
        expect_quiet();
    }
    assert_true(txn_workload_tally(transactions).commits > 0 && crew_commits(crew) > 0);
    for (int i = 0; i < PARTITIONS; i++) kafka_writer_stop(writers[i]);
    load_all_disks(1);
    crew_free(crew);
    txn_workload_abandon(transactions);
    txn_workload_expect_all_ended(transactions);
    txn_workload_judge(transactions);
    txn_workload_free(transactions);
    end_scene();
}
