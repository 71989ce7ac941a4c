/* Alerts under faults of the cluster and of their receivers. The invariants:
 *
 * Reach     A due alert reaches every working receiver. It is repeated only by a leader whose
 *           predecessor died within SPREAD_MS of sending it.
 * Evidence  Nothing closes for lack of evidence.
 * Agreement The status lists every open problem. Each scene ends with this check, for all codes.
 * Calm      Restarting replicated nodes in turn, within ten minutes each, pages no one.
 * Apart     No receiver delays another.
 * Secrecy   No secret appears in a log, an event, the status or an error. */
#include "tests/lib/c/test.h"

#include "common/history/history.h"
#include "controller/api/history_collector.h"
#include "controller/context/context.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/sim_receivers.h"
#include "tests/sim/cluster/sim_secure.h"

enum {
    NODES = 3,
    MINUTE = 60000,
    SPREAD_MS = 6000,
    NOTICE_MS = 40000, /* for the evidence, two sweeps and the delivery */
};

#define PAGER (&sim_receivers.pager)
#define CHAT (&sim_receivers.chat)
#define HEARTBEATS sim_receivers.heartbeat.requests

static struct flotilla *f;
static struct sim_operator op;

#define INVARIANT(name, fact)                                                                      \
    do {                                                                                           \
        if (!(fact)) fail_msg("%s: not %s\nlast error: %s", name, #fact, op.error);                \
    } while (0)
#define WITHIN(name, ms, fact)                                                                     \
    do {                                                                                           \
        for (uint64_t end_ms = now_ms() + (ms); !(fact) && now_ms() < end_ms;)                     \
            flotilla_run(f, 250);                                                                  \
        INVARIANT(name, fact);                                                                     \
    } while (0)

static void begin_with(uint64_t seed, struct flotilla_opts opts)
{
    arena_init(&arena, SIZE_MAX);
    *HERE = served_cluster_start(f = flotilla_new(seed, &opts));
    op = (struct sim_operator){ .f = f, .admin = HERE->admin };
    assert_int_equal(operator_runs(&op, "topic create orders --replication 3 --wait"), 0);
}

static void begin_scene(uint64_t seed, int controllers)
{
    struct flotilla_opts opts = { .controllers = controllers, .brokers = NODES };
    sim_receivers_configure(&opts);
    begin_with(seed, opts);
}

static bool mentions(const char *command, const char *words)
{
    json_t *output = operator_reads(&op, arena_printf(&arena, "%s -o json", command));
    char *text = json_dumps(output, 0);
    bool result = strstr(text, words) != NULL;
    free(text);
    json_decref(output);
    return result;
}

static void check_secrecy(void)
{
    for (int n = 1; n <= flotilla_controllers(f); n++)
        INVARIANT("Secrecy",
                  sim_process_trace_count(flotilla_process(f, n), SIM_NOTIFY_SECRET) == 0);
    INVARIANT("Secrecy", !mentions("cluster events", SIM_NOTIFY_SECRET));
    INVARIANT("Secrecy", !mentions("cluster status", SIM_NOTIFY_SECRET));
    INVARIANT("Secrecy", strstr(op.error, SIM_NOTIFY_SECRET) == NULL);
}

static bool has_open_problem(enum problem_code code)
{
    return history_collector_has_open(flotilla_controller(f, flotilla_leader(f))->history_collector,
                                      code, NULL);
}

/* A problem that has just ended is open for two more sweeps. */
static void check_agreement(void)
{
    EVENTUALLY(flotilla_leader(f) != 0);
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++) {
        const char *listed = arena_printf(&arena, "\"code\": \"%s\"", problem_row(code)->code);
        if (!has_open_problem(code) || mentions("cluster status --no-probe", listed)) continue;
        flotilla_run(f, 15000);
        if (has_open_problem(code)) fail_msg("Agreement: the status lacks %s", listed);
    }
}

static void end_scene(void)
{
    check_agreement();
    check_secrecy();
    served_cluster_free(HERE);
    HERE->f = NULL;
    arena_close(&arena);
}

static void fill_disk(int node)
{
    struct sim_disk *d = flotilla_disk(f, node);
    sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - KIB(500));
}

static void restart_controller(void)
{
    flotilla_stop(f, CONTROLLER(1));
    flotilla_start(f, CONTROLLER(1));
}

static void replace_leader(void)
{
    EVENTUALLY(flotilla_leader(f) != 0);
    int leader = CONTROLLER(flotilla_leader(f));
    if (draw(3) == 0)
        flotilla_stop(f, leader);
    else
        flotilla_kill(f, leader, draw(2) ? SIM_KILL : SIM_POWER_LOSS);
    flotilla_run(f, 3000 + draw(8000));
    flotilla_start(f, leader);
}

/* Returns how many leaders died soon after a request, which their successors may repeat. */
static unsigned run_with_faults(uint64_t ms)
{
    unsigned repeats = 0;
    for (uint64_t end_ms = now_ms() + ms; now_ms() < end_ms;) {
        PAGER->fault = (enum sim_receiver_fault)draw(SIM_RECEIVER_FAULTS);
        CHAT->fault = (enum sim_receiver_fault)draw(SIM_RECEIVER_FAULTS);
        flotilla_run(f, draw(MINUTE));
        unsigned requests = PAGER->requests + CHAT->requests;
        flotilla_run(f, SPREAD_MS);
        if (draw(2) == 0) continue;
        repeats += requests != PAGER->requests + CHAT->requests;
        replace_leader();
    }
    PAGER->fault = CHAT->fault = SIM_RECEIVER_WORKS;
    return repeats;
}

static void one_incident(void *arg, uint64_t seed)
{
    begin_scene(seed, NODES);
    int node = BROKER(1 + (int)draw(NODES));
    bool is_offline = seed % 2 == 0;
    enum problem_code code = is_offline ? PROBLEM_BROKER_OFFLINE : PROBLEM_BROKER_DISK_FULL;
    const struct sim_alert *paged = &PAGER->alerts[code], *posted = &CHAT->alerts[code];
    if (is_offline)
        flotilla_kill(f, node, SIM_POWER_LOSS);
    else
        fill_disk(node);
    unsigned repeats = run_with_faults((is_offline ? 12 : 4) * MINUTE);
    WITHIN("Reach", 5 * MINUTE + NOTICE_MS, paged->is_open && posted->is_open);
    flotilla_run(f, SPREAD_MS);
    replace_leader();
    flotilla_run(f, MINUTE);
    INVARIANT("Reach", paged->opens <= 1 + repeats && posted->opens <= 1 + repeats);

    if (is_offline) flotilla_start(f, node);
    sim_disk_set_others(flotilla_disk(f, node), 0);
    run_with_faults(3 * MINUTE);
    INVARIANT("Evidence", paged->closes + posted->closes == 0);
    WITHIN("Reach", 10 * MINUTE + NOTICE_MS, !paged->is_open && !posted->is_open);
    flotilla_run(f, MINUTE);
    INVARIANT("Reach", paged->closes == 1 && posted->closes == 1);
    for (enum problem_code other = 0; other < PROBLEM_CODES; other++)
        if (other != PROBLEM_NODE_RESTARTING) /* replace_leader crashes the controllers */
            INVARIANT("Calm", other == code || PAGER->alerts[other].opens == 0);
    end_scene();
}

TEST(an_alert_opens_and_closes_once_despite_new_leaders_and_failing_receivers)
{
    sim_for_seeds(1, 4, one_incident, NULL);
}

TEST(a_full_disk_stays_open_while_its_broker_is_silent_and_the_leader_changes)
{
    begin_scene(1, NODES);
    const struct sim_alert *paged = &PAGER->alerts[PROBLEM_BROKER_DISK_FULL];
    fill_disk(BROKER(2));
    WITHIN("Reach", MINUTE + NOTICE_MS, paged->is_open);
    assert_true(mentions("cluster status", "\"due\": \"page\""));
    assert_non_null(strstr(PAGER->body, "broker 2 is not active: its disk is full"));
    flotilla_kill(f, BROKER(2), SIM_KILL);
    flotilla_run(f, MINUTE);
    replace_leader();
    flotilla_run(f, 6 * MINUTE);
    INVARIANT("Evidence", paged->closes == 0);
    assert_true(mentions("cluster events --kind alert", "broker_disk_full sent to pager"));
    end_scene();
}

TEST(a_problem_with_the_bucket_does_not_end_because_its_broker_is_silent)
{
    arena_init(&arena, SIZE_MAX);
    bucket = sim_bucket_new(1);
    struct flotilla_opts opts = story_options(1, 2);
    opts.nodes_without_bucket = 1U << BROKER(2);
    *HERE = served_cluster_start(f = flotilla_new(1, &opts));
    op = (struct sim_operator){ .f = f, .admin = HERE->admin };
    WITHIN("set-up", MINUTE, mentions("cluster events", "bucket_mismatch"));
    flotilla_kill(f, BROKER(2), SIM_KILL);
    flotilla_run(f, MINUTE);
    INVARIANT("Evidence", !mentions("cluster events", "bucket_mismatch ended"));
    restore_story_end(NULL);
}

TEST(a_slow_rolling_restart_pages_no_one)
{
    static const int nodes[] = { BROKER(1),     BROKER(2),     BROKER(3),
                                 CONTROLLER(1), CONTROLLER(2), CONTROLLER(3) };
    begin_scene(1, NODES);
    for (size_t i = 0; i < sizeof nodes / sizeof *nodes; i++) {
        flotilla_stop(f, nodes[i]);
        flotilla_run(f, i % 3 == 0 ? 9 * MINUTE + 30000 : 2 * MINUTE);
        flotilla_start(f, nodes[i]);
        assert_int_equal(operator_runs(&op, "cluster status --wait --check --timeout 2m"), 0);
    }
    INVARIANT("Calm", PAGER->requests == 0);
    assert_true(HEARTBEATS >= 24 && HEARTBEATS <= 32);
    end_scene();
}

TEST(two_rolling_restarts_send_nothing_even_if_they_kill_the_nodes)
{
    begin_scene(1, NODES);
    for (int i = 0; i < 2 * 2 * NODES; i++) {
        int node = i / NODES % 2 == 0 ? BROKER(1 + i % NODES) : CONTROLLER(1 + i % NODES);
        flotilla_kill(f, node, SIM_KILL);
        flotilla_run(f, 40000);
        flotilla_start(f, node);
        assert_int_equal(operator_runs(&op, "cluster status --wait --check --timeout 2m"), 0);
    }
    flotilla_run(f, MINUTE);
    INVARIANT("Calm", CHAT->requests == 0);
    end_scene();
}

static void flap(int node, bool crashes, int times)
{
    for (int i = 0; i < times; i++) {
        if (crashes)
            flotilla_kill(f, node, SIM_KILL);
        else
            flotilla_stop(f, node);
        flotilla_run(f, 90000);
        flotilla_start(f, node);
        flotilla_run(f, 30000);
    }
}

TEST(a_broker_in_a_crash_loop_pages_once)
{
    begin_scene(1, 1);
    flap(BROKER(2), /* crashes */ true, 9);
    INVARIANT("Reach", PAGER->alerts[PROBLEM_NODE_RESTARTING].opens == 1 && CHAT->requests == 1);
    assert_non_null(strstr(PAGER->body, "broker 2 has crashed or been restarted 4 times"));
    assert_true(operator_sees(&op, PROBLEM_NODE_RESTARTING));
    WITHIN("Reach", 26 * MINUTE, !PAGER->alerts[PROBLEM_NODE_RESTARTING].is_open);
    end_scene();
}

TEST(a_crash_loop_with_the_back_off_of_kubernetes_pages_once)
{
    static const int pauses_s[] = { 10, 20, 40, 80, 160, 300, 300 };
    begin_scene(1, 1);
    for (size_t i = 0; i < sizeof pauses_s / sizeof *pauses_s; i++) {
        flotilla_kill(f, BROKER(2), SIM_KILL);
        flotilla_run(f, (uint64_t)pauses_s[i] * 1000 + 10000);
        flotilla_start(f, BROKER(2));
        flotilla_run(f, 20000);
    }
    INVARIANT("Reach", PAGER->alerts[PROBLEM_NODE_RESTARTING].opens == 1 && PAGER->requests == 1);
    end_scene();
}

TEST(a_loop_of_clean_restarts_pages_for_the_node_and_for_its_only_replica)
{
    begin_scene(1, 1);
    assert_int_equal(operator_runs(&op, "topic create scratch --place 2 --wait"), 0);
    for (int i = 0; i < 10; i++) {
        flotilla_stop(f, BROKER(2));
        flotilla_run(f, 20000);
        flotilla_start(f, BROKER(2));
        flotilla_run(f, 20000);
    }
    WITHIN("Reach", NOTICE_MS, PAGER->alerts[PROBLEM_NODE_RESTARTING].is_open);
    INVARIANT("Reach", PAGER->alerts[PROBLEM_PARTITION_UNAVAILABLE].opens == 1);
    end_scene();
}

TEST(an_unavailable_scratch_topic_does_not_hide_a_later_outage)
{
    begin_scene(1, 1);
    const struct sim_alert *paged = &PAGER->alerts[PROBLEM_PARTITION_UNAVAILABLE];
    assert_int_equal(operator_runs(&op, "topic create scratch --place 3 --wait"), 0);
    flotilla_kill(f, BROKER(3), SIM_KILL);
    WITHIN("Reach", MINUTE + NOTICE_MS, paged->is_open);
    flotilla_run(f, 16 * MINUTE);
    INVARIANT("Reach", paged->opens == 1);
    flotilla_kill(f, BROKER(2), SIM_KILL);
    WITHIN("Reach", MINUTE + NOTICE_MS, paged->opens == 2);
    assert_non_null(strstr(PAGER->body, "orders-0"));
    end_scene();
}

TEST(the_absences_of_a_flapping_broker_add_up_across_leaders)
{
    begin_scene(1, NODES);
    flap(BROKER(2), /* crashes */ false, 5);
    INVARIANT("Calm", CHAT->requests == 0);
    replace_leader();
    flap(BROKER(2), /* crashes */ false, 3);
    INVARIANT("Reach", PAGER->alerts[PROBLEM_BROKER_OFFLINE].opens == 1 && CHAT->requests == 1);
    end_scene();
}

TEST(a_broker_that_is_stopped_for_maintenance_sends_nothing_until_the_mode_ends)
{
    begin_scene(1, 1);
    assert_int_equal(operator_runs(&op, "broker maintenance 3 --wait"), 0);
    flotilla_stop(f, BROKER(3));
    flotilla_run(f, MINUTE);
    restart_controller();
    flotilla_run(f, 17 * MINUTE);
    assert_true(operator_sees(&op, PROBLEM_BROKER_IN_MAINTENANCE));
    INVARIANT("Calm", CHAT->requests == 0);
    assert_int_equal(operator_runs(&op, "broker maintenance 3 --off"), 0);
    WITHIN("Reach", 10 * MINUTE + NOTICE_MS, PAGER->alerts[PROBLEM_BROKER_OFFLINE].is_open);
    end_scene();
}

TEST(a_broker_that_is_left_in_maintenance_is_listed_an_hour_after_its_start)
{
    begin_scene(1, 1);
    assert_int_equal(operator_runs(&op, "broker maintenance 3 --wait"), 0);
    flotilla_run(f, 10 * MINUTE);
    flap(BROKER(3), /* crashes */ false, 1);
    flotilla_run(f, 52 * MINUTE);
    assert_false(operator_sees(&op, PROBLEM_BROKER_LEFT_IN_MAINTENANCE));
    flotilla_run(f, 10 * MINUTE);
    assert_true(operator_sees(&op, PROBLEM_BROKER_LEFT_IN_MAINTENANCE));
    assert_true(operator_resolves(&op, 2 * MINUTE));
    INVARIANT("Calm", CHAT->requests == 0);
    end_scene();
}

TEST(a_crash_pages_although_the_maintenance_mode_was_left_on)
{
    begin_scene(1, 1);
    assert_int_equal(operator_runs(&op, "broker maintenance 3 --wait"), 0);
    flap(BROKER(3), /* crashes */ false, 1);
    flotilla_kill(f, BROKER(3), SIM_KILL);
    flotilla_run(f, MINUTE);
    restart_controller();
    WITHIN("Reach", 9 * MINUTE + NOTICE_MS, PAGER->alerts[PROBLEM_BROKER_OFFLINE].is_open);
    end_scene();
}

TEST(maintenance_does_not_excuse_the_partitions_of_another_broker)
{
    struct flotilla_opts opts = { .controllers = 1, .brokers = 4 };
    sim_receivers_configure(&opts);
    begin_with(1, opts);
    assert_int_equal(operator_runs(&op, "topic create other --place 1,2,4 --wait"), 0);
    assert_int_equal(operator_runs(&op, "broker maintenance 3 --wait"), 0);
    flotilla_stop(f, BROKER(3));
    for (int peer = 1; peer <= 2; peer++)
        sim_cut(flotilla_process(f, BROKER(4)), flotilla_process(f, BROKER(peer)), SIM_BOTH_WAYS);
    WITHIN("Reach", 16 * MINUTE + NOTICE_MS, CHAT->alerts[PROBLEM_PARTITION_DEGRADED].is_open);
    end_scene();
}

TEST(a_dead_broker_is_one_page_without_a_ticket_for_its_partitions)
{
    begin_scene(1, 1);
    flotilla_kill(f, BROKER(2), SIM_KILL);
    flotilla_run(f, 17 * MINUTE);
    assert_non_null(strstr(PAGER->body, "Remedy: start broker 2, or repair"));
    restart_controller();
    flotilla_run(f, 2 * MINUTE);
    INVARIANT("Calm", CHAT->alerts[PROBLEM_BROKER_OFFLINE].is_open && CHAT->requests == 1);
    end_scene();
}

static struct sim_secure tls[FLOTILLA_NODES + 1];
static void (*attach_receivers)(int node, struct env *env);

static void install_tls(int node, struct env *env)
{
    struct process_id process = { node, PROCESS_CONTROLLER };
    if (node >= BROKER(1)) process = (struct process_id){ node - BROKER(0), PROCESS_BROKER };
    tls[node] = (struct sim_secure){ .secure.mode = SECURE_DIAL,
                                     .certificate.identity = secure_peer_of_process(process) };
    sim_secure_install(&tls[node], env);
    attach_receivers(node, env);
}

TEST(a_certificate_that_disconnects_the_brokers_stays_listed_and_pages)
{
    struct flotilla_opts opts = { .controllers = 1, .brokers = NODES };
    sim_receivers_configure(&opts);
    attach_receivers = opts.before_open;
    opts.before_open = install_tls;
    begin_with(1, opts);
    for (int node = BROKER(1); node <= BROKER(NODES); node++)
        tls[node].secure.expires_ms =
            env_wall_ms(sim_process_env(flotilla_process(f, node))) + MINUTE;
    flotilla_run(f, MINUTE);
    for (int node = BROKER(1); node <= BROKER(NODES); node++) flotilla_kill(f, node, SIM_KILL);
    WITHIN("Reach", MINUTE + NOTICE_MS, PAGER->alerts[PROBLEM_CERTIFICATE_EXPIRED].is_open);
    assert_true(operator_sees(&op, PROBLEM_CERTIFICATE_EXPIRED));
    assert_int_equal(operator_runs(&op, "cluster status"), 0);
    assert_ptr_equal(strchr(op.output, '\n'), strstr(op.output, "\n\nerror certificate_expired"));
    assert_false(mentions("cluster status", "on a new, empty one"));
    WITHIN("Reach", 2 * MINUTE, PAGER->alerts[PROBLEM_NO_ACTIVE_BROKER].is_open);
    assert_non_null(strstr(PAGER->body, "no broker is active; broker 1: the certificate"));
    restart_controller();
    flotilla_run(f, MINUTE);
    INVARIANT("Agreement", operator_sees(&op, PROBLEM_CERTIFICATE_EXPIRED));
    assert_false(mentions("cluster status", "on a new, empty one"));
    end_scene();
}

TEST(a_problem_becomes_due_although_its_broker_has_fallen_silent)
{
    begin_scene(1, 1);
    fill_disk(BROKER(2));
    WITHIN("set-up", NOTICE_MS, mentions("cluster events", "broker_disk_full"));
    flotilla_kill(f, BROKER(2), SIM_KILL);
    WITHIN("Reach", MINUTE + NOTICE_MS, PAGER->alerts[PROBLEM_BROKER_DISK_FULL].is_open);
    assert_non_null(strstr(PAGER->body, "broker 2 is not active: its disk is full"));
    end_scene();
}

TEST(one_outage_that_hits_two_brokers_seconds_apart_is_sent_once)
{
    begin_scene(1, 1);
    const struct sim_alert *paged = &PAGER->alerts[PROBLEM_BROKER_OFFLINE];
    flotilla_stop(f, BROKER(1));
    flotilla_run(f, 45000);
    flotilla_stop(f, BROKER(2));
    WITHIN("Reach", 10 * MINUTE, paged->is_open);
    assert_non_null(strstr(PAGER->body, "broker 1 is not active\\nbroker 2 is not active"));
    flotilla_run(f, 17 * MINUTE);
    INVARIANT("Reach", paged->opens == 1);
    end_scene();
}

static enum sim_bucket_fault reject_all(void *arg, const struct sim_bucket_request *r)
{
    return SIM_BUCKET_REJECT;
}

TEST(a_revoked_key_of_the_bucket_is_one_ticket)
{
    bucket = sim_bucket_new(1);
    struct flotilla_opts opts = story_options(1, NODES);
    sim_receivers_configure(&opts);
    begin_with(1, opts);
    create_tiered("events", "delete");
    flotilla_run(f, 20000);
    intercept(reject_all, NULL);
    assert_int_equal(blocking_produce_values(HERE->client, "events", 0, 0, 1), 0);
    flotilla_run(f, 22 * MINUTE);
    assert_true(operator_sees(&op, PROBLEM_BACKUP_LATE));
    assert_false(operator_sees(&op, PROBLEM_BACKUP_UNUSABLE));
    INVARIANT("Reach", CHAT->alerts[PROBLEM_BUCKET_FAILING].is_open && CHAT->requests == 1);
    restore_story_end(NULL);
}

TEST(the_last_warning_of_a_stopped_broker_is_listed_but_sends_nothing)
{
    bucket = sim_bucket_new(1);
    struct flotilla_opts opts = story_options(1, NODES);
    sim_receivers_configure(&opts);
    begin_with(1, opts);
    create_tiered("events", "delete");
    flotilla_run(f, 20000);
    intercept(reject_all, NULL);
    assert_int_equal(blocking_produce_values(HERE->client, "events", 0, 0, 1), 0);
    int leader = flotilla_partition_leader(f, "events", 0);
    const char *name = arena_printf(&arena, "tiered storage on broker %d", leader);
    WITHIN("set-up", 3 * MINUTE, mentions("cluster events", name));
    flotilla_stop(f, BROKER(leader));
    intercept(NULL, NULL);
    flotilla_run(f, 7 * MINUTE);
    INVARIANT("Agreement", mentions("cluster status", name));
    INVARIANT("Calm", CHAT->requests == 0);
    restore_story_end(NULL);
}

/* Puts a problem with this code into the history, about something that the next test silences.
 * Returns false for a code that names no node, topic or group. */
static bool plant_problem(enum problem_code code, int controller)
{
    const struct problem_row *row = problem_row(code);
    const char *const objects[][2] = {
        { "broker", "broker 2" },
        { "node", code % 2 == 0 ? "node broker 2" : "node broker-2" },
        { "listener", "listener broker-2/kafka" },
        { "controller", arena_printf(&arena, "controller %d", controller) },
        { "partition", row->is_finding ? "partition orders-0" : "partitions" },
        { "topic", "topic orders" },
        { "group", "group billing" },
    };
    struct controller *c = flotilla_controller(f, flotilla_leader(f));
    for (size_t i = 0; i < sizeof objects / sizeof *objects; i++) {
        if (strcmp(objects[i][0], row->object_kind) != 0) continue;
        struct history_event e = {
            .kind = slice_of_text(row->is_finding ? "finding" : "problem"),
            .code = slice_of_text(row->code),
            .object = slice_of_text(objects[i][1]),
            .message = slice_of_text(row->code),
            .topic = strstr(objects[i][1], "orders") ? slice_of_text("orders") : SLICE_NULL,
            .group = strstr(objects[i][1], "billing") ? slice_of_text("billing") : SLICE_NULL,
        };
        history_record(c->history, (struct history_entry){ .time_ms = env_wall_ms(c->env),
                                                           .entry_class = HISTORY_CLASS_HEALTH,
                                                           .event = &e });
        return true;
    }
    if (strstr("cluster address mirror client", row->object_kind) == NULL)
        fail_msg("status_evidence.c has no rule for the object kind %s", row->object_kind);
    return false;
}

TEST(no_code_ends_while_what_it_names_is_silent_and_each_ends_when_that_reports)
{
    static const char seen_by_leader[] =
        "controller_offline controller_data_lost controller_not_in_sync controller_not_member "
        "controller_outdated broker_offline broker_in_maintenance broker_unreported "
        "broker_left_in_maintenance "
        "broker_data_lost broker_rejected broker_outdated node_restarting node_disputed "
        "partition_unavailable partition_degraded partition_changing partition_shares_machine "
        "partition_quorum_exposed topic_not_adopted topic_schema_missing";
    bool is_planted[PROBLEM_CODES];
    begin_scene(1, NODES);
    assert_int_equal(operator_runs(&op, "group reset billing orders --to beginning --yes"), 0);
    int leader = flotilla_leader(f), follower = leader % NODES + 1;
    const int silent[] = { BROKER(1), BROKER(2), CONTROLLER(follower) };
    for (size_t i = 0; i < 3; i++) flotilla_kill(f, silent[i], SIM_KILL);
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++)
        is_planted[code] = strstr(seen_by_leader, problem_row(code)->code) == NULL &&
                           plant_problem(code, follower);
    flotilla_run(f, SPREAD_MS);
    flotilla_stop(f, CONTROLLER(leader));
    flotilla_start(f, CONTROLLER(leader));
    flotilla_run(f, 2 * MINUTE);
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++)
        if (is_planted[code] && !has_open_problem(code))
            fail_msg("Evidence: %s has ended", problem_row(code)->code);
    check_agreement();

    for (size_t i = 0; i < 3; i++) flotilla_start(f, silent[i]);
    flotilla_run(f, 2 * MINUTE);
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++)
        if (has_open_problem(code) != (code == FINDING_QUEUE_JOBS_REPEATED))
            fail_msg("Reach: %s is in the wrong state", problem_row(code)->code);
    flotilla_run(f, 14 * MINUTE); /* the brokers have counted late deletions again */
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++)
        if (has_open_problem(code)) fail_msg("Reach: %s has not ended", problem_row(code)->code);
    end_scene();
}

TEST(a_deleted_topic_ends_its_finding_although_it_has_no_leader)
{
    begin_scene(1, 1);
    assert_int_equal(operator_runs(&op, "topic create scratch --place 3 --wait"), 0);
    assert_int_equal(operator_runs(&op, "topic config scratch --set flotilla.silence.limit.ms=1m"),
                     0);
    WITHIN("set-up", MINUTE + NOTICE_MS, has_open_problem(FINDING_TOPIC_SILENT));
    flotilla_kill(f, BROKER(3), SIM_KILL);
    flotilla_run(f, MINUTE);
    INVARIANT("Agreement", mentions("cluster status --findings", "a partition has no leader"));
    assert_int_equal(operator_runs(&op, "topic delete scratch --force --yes"), 0);
    WITHIN("Reach", NOTICE_MS, !has_open_problem(FINDING_TOPIC_SILENT));
    end_scene();
}

TEST(a_silent_topic_stays_open_while_it_has_no_leader)
{
    begin_scene(1, 1);
    const struct sim_alert *posted = &CHAT->alerts[FINDING_TOPIC_SILENT];
    assert_int_equal(operator_runs(&op, "topic config orders --set flotilla.silence.limit.ms=1m"),
                     0);
    WITHIN("Reach", 2 * MINUTE + NOTICE_MS, posted->is_open);
    flotilla_kill(f, BROKER(1), SIM_KILL);
    flotilla_kill(f, BROKER(2), SIM_KILL);
    flotilla_run(f, 7 * MINUTE);
    INVARIANT("Evidence", posted->closes == 0);
    end_scene();
}

TEST(a_dead_consumer_is_reported_before_a_short_retention_overtakes_it)
{
    begin_scene(1, 1);
    assert_int_equal(operator_runs(&op, "topic config orders --set retention.ms=10m"), 0);
    assert_int_equal(operator_runs(&op, "group reset billing orders --to beginning --yes"), 0);
    assert_int_equal(blocking_produce_values(HERE->client, "orders", 0, 0, 1), 0);
    WITHIN("Reach", 9 * MINUTE, CHAT->alerts[FINDING_GROUP_FALLING_BEHIND].is_open);
    end_scene();
}

static void flood_history(void)
{
    char filler[HISTORY_TEXT_BYTES_MAX];
    memset(filler, 'x', sizeof filler);
    struct controller *c = flotilla_controller(f, 1);
    struct history_event e = { .kind = slice_of_text("finding"),
                               .object = slice_of_text(""),
                               .message = slice_of(filler, sizeof filler) };
    for (size_t bytes = 0; bytes <= HISTORY_EVENT_BYTES_MAX; bytes += sizeof filler)
        for (enum history_class k = HISTORY_CLASS_HEALTH; k <= HISTORY_CLASS_CHANGE; k++)
            history_record(c->history, (struct history_entry){ .time_ms = env_wall_ms(c->env),
                                                               .entry_class = k,
                                                               .event = &e });
}

TEST(a_pager_that_has_missed_a_short_alert_is_failing_until_a_delivery)
{
    begin_scene(1, 1);
    const struct sim_alert *warned = &CHAT->alerts[PROBLEM_NOTIFICATIONS_FAILING];
    PAGER->fault = SIM_RECEIVER_REJECTS;
    fill_disk(BROKER(1));
    WITHIN("set-up", MINUTE + NOTICE_MS, PAGER->requests > 0);
    sim_disk_set_others(flotilla_disk(f, BROKER(1)), 0);
    WITHIN("Reach", 20 * MINUTE + NOTICE_MS, warned->is_open);
    unsigned heartbeats = HEARTBEATS;
    restart_controller();
    flotilla_run(f, 8 * MINUTE);
    INVARIANT("Evidence", warned->closes == 0 && HEARTBEATS == heartbeats);
    PAGER->fault = SIM_RECEIVER_WORKS;
    WITHIN("Reach", 10 * MINUTE + NOTICE_MS, !warned->is_open);
    end_scene();
}

TEST(a_flood_of_events_neither_repeats_an_alert_nor_keeps_it_open)
{
    begin_scene(1, 1);
    const struct sim_alert *paged = &PAGER->alerts[PROBLEM_BROKER_OFFLINE];
    flotilla_stop(f, BROKER(2));
    WITHIN("Reach", 10 * MINUTE + NOTICE_MS, paged->is_open);
    flood_history();
    flotilla_run(f, 20000);
    restart_controller();
    flotilla_run(f, MINUTE);
    assert_true(mentions("cluster status", "\"due\": \"page\""));
    flotilla_run(f, 16 * MINUTE);
    INVARIANT("Reach", paged->opens == 1);
    flotilla_start(f, BROKER(2));
    flotilla_run(f, MINUTE);
    flood_history();
    restart_controller();
    WITHIN("Reach", 5 * MINUTE + NOTICE_MS, paged->closes == 1);
    end_scene();
}

TEST(a_hanging_receiver_delays_no_other_and_stops_the_heartbeat_until_it_works)
{
    begin_scene(1, NODES);
    CHAT->fault = SIM_RECEIVER_HANGS;
    fill_disk(BROKER(1));
    WITHIN("Reach", MINUTE + NOTICE_MS, CHAT->requests > 0);
    WITHIN("Apart", 1000, PAGER->alerts[PROBLEM_BROKER_DISK_FULL].is_open);
    flotilla_run(f, 14 * MINUTE);
    assert_false(operator_sees(&op, PROBLEM_NOTIFICATIONS_FAILING));
    assert_true(operator_awaits(&op, PROBLEM_NOTIFICATIONS_FAILING));
    assert_true(mentions("cluster status", "receiver chat has failed"));
    assert_in_range(CHAT->requests, 5, 9);
    flotilla_run(f, 20000);
    check_secrecy();

    unsigned heartbeats = HEARTBEATS;
    replace_leader();
    flotilla_run(f, 3 * MINUTE);
    assert_true(operator_sees(&op, PROBLEM_NOTIFICATIONS_FAILING));
    assert_int_equal(HEARTBEATS, heartbeats);
    CHAT->fault = SIM_RECEIVER_WORKS;
    WITHIN("Reach", 6 * MINUTE, CHAT->alerts[PROBLEM_BROKER_DISK_FULL].is_open);
    WITHIN("the heartbeat resumes", MINUTE, HEARTBEATS > heartbeats);
    end_scene();
}

TEST(controllers_without_a_quorum_send_no_heartbeat)
{
    begin_scene(1, NODES);
    WITHIN("the heartbeat begins", MINUTE, HEARTBEATS > 0);
    for (int n = 1; n <= NODES; n++)
        sim_cut(flotilla_process(f, n), flotilla_process(f, 1 + n % NODES), SIM_BOTH_WAYS);
    flotilla_run(f, 10000);
    unsigned heartbeats = HEARTBEATS;
    flotilla_run(f, 3 * MINUTE);
    assert_int_equal(HEARTBEATS, heartbeats);
    sim_heal_all(flotilla_sim(f));
    WITHIN("the heartbeat resumes", MINUTE, HEARTBEATS > heartbeats);
    end_scene();
}

static void put_file(int node, const char *text)
{
    sim_disk_put(flotilla_disk(f, node), SIM_NOTIFY_PATH, text, strlen(text));
}

TEST(an_invalid_change_keeps_the_old_receivers_and_a_new_address_gets_the_open_alerts)
{
    begin_scene(1, 1);
    const struct sim_alert *paged = &PAGER->alerts[PROBLEM_BROKER_DISK_FULL];
    put_file(CONTROLLER(1), "receivers:\n  pager: {format: webhook, classified}\n");
    assert_true(operator_awaits(&op, PROBLEM_NOTIFICATIONS_FAILING));
    assert_true(mentions("cluster status", "notify.yaml:2:28: unknown key"));
    assert_int_not_equal(operator_runs(&op, "notify test"), 0);
    check_secrecy();
    fill_disk(BROKER(1));
    WITHIN("Reach", MINUTE + NOTICE_MS, paged->is_open);

    put_file(CONTROLLER(1), "name: renamed\n" SIM_NOTIFY_FILE);
    flotilla_run(f, MINUTE);
    assert_false(operator_sees(&op, PROBLEM_NOTIFICATIONS_FAILING));
    assert_int_equal(paged->opens, 1);
    put_file(CONTROLLER(1), "receivers.pager: {format: webhook, url: https://pager.test/other}");
    WITHIN("Reach", NOTICE_MS, paged->opens == 2);
    end_scene();
}

TEST(a_file_that_loses_its_receivers_is_invalid_unless_it_says_so)
{
    static const char *const truncated[] = { "", "heartbeat: https://heartbeat.test/\n" };
    begin_scene(1, 1);
    for (size_t i = 0; i < 2; i++) {
        put_file(CONTROLLER(1), truncated[i]);
        flotilla_run(f, NOTICE_MS);
        assert_true(mentions("cluster status", "it names no receiver"));
        assert_int_not_equal(operator_runs(&op, "notify test"), 0);
    }
    fill_disk(BROKER(1));
    WITHIN("Reach", MINUTE + NOTICE_MS, PAGER->alerts[PROBLEM_BROKER_DISK_FULL].is_open);
    put_file(CONTROLLER(1), "receivers: {}\n");
    flotilla_run(f, NOTICE_MS);
    assert_false(operator_sees(&op, PROBLEM_NOTIFICATIONS_FAILING));
    end_scene();
}

TEST(a_controller_that_never_had_receivers_needs_none)
{
    begin_scene(1, 1);
    flotilla_stop(f, CONTROLLER(1));
    flotilla_start(f, CONTROLLER(1));
    put_file(CONTROLLER(1), "name: production\n"); /* before its first read */
    flotilla_run(f, NOTICE_MS);
    assert_int_not_equal(operator_runs(&op, "notify test"), 0);
    INVARIANT("the error", strstr(op.error, "names no receiver") != NULL);
    assert_false(operator_sees(&op, PROBLEM_NOTIFICATIONS_FAILING));
    end_scene();
}

TEST(the_unusable_file_of_a_follower_is_reported_before_it_leads)
{
    begin_scene(1, NODES);
    int follower = flotilla_leader(f) % NODES + 1;
    put_file(CONTROLLER(follower), "recievers: {}\n");
    flotilla_run(f, NOTICE_MS);
    assert_true(mentions("cluster status",
                         arena_printf(&arena, "if controller %d leads, its notify.file is unusable",
                                      follower)));
    WITHIN("Reach", 6 * MINUTE, CHAT->alerts[PROBLEM_NOTIFICATIONS_FAILING].is_open);
    put_file(CONTROLLER(follower), SIM_NOTIFY_FILE);
    flotilla_run(f, NOTICE_MS);
    assert_false(operator_sees(&op, PROBLEM_NOTIFICATIONS_FAILING));
    end_scene();
}

TEST(a_controller_without_the_option_is_reported_whichever_controller_leads)
{
    static const char *const without_file[] = { "notify.file=", NULL };
    begin_scene(1, NODES);
    int follower = flotilla_leader(f) % NODES + 1;
    flotilla_stop(f, CONTROLLER(follower));
    flotilla_reconfigure(f, CONTROLLER(follower), without_file);
    flotilla_start(f, CONTROLLER(follower));
    WITHIN("Reach", 10 * MINUTE + NOTICE_MS, CHAT->alerts[PROBLEM_NOTIFICATIONS_FAILING].is_open);
    assert_non_null(strstr(CHAT->body, "notify.file is not set"));
    for (int i = 0; i < 20 && flotilla_leader(f) != follower; i++) {
        replace_leader();
        flotilla_run(f, NOTICE_MS);
        INVARIANT("Evidence", operator_sees(&op, PROBLEM_NOTIFICATIONS_FAILING));
    }
    assert_true(mentions("cluster status", "the present leader has no receivers"));
    end_scene();
}

TEST(a_file_is_rolled_out_without_a_warning_unless_a_controller_is_left_out)
{
    begin_scene(1, NODES);
    for (int n = 1; n < NODES; n++) {
        put_file(CONTROLLER(n), "name: other\n" SIM_NOTIFY_FILE);
        flotilla_run(f, 4 * MINUTE);
    }
    INVARIANT("Calm", !mentions("cluster events", "notifications_failing"));
    WITHIN("Reach", MINUTE + NOTICE_MS, has_open_problem(PROBLEM_NOTIFICATIONS_FAILING));
    assert_true(mentions("cluster status", "differs from that of the present leader"));
    check_secrecy();
    put_file(CONTROLLER(NODES), "name: other\n" SIM_NOTIFY_FILE);
    WITHIN("Reach", NOTICE_MS, !has_open_problem(PROBLEM_NOTIFICATIONS_FAILING));
    end_scene();
}

TEST(the_status_without_a_quorum_names_its_problem)
{
    begin_scene(1, NODES);
    for (int n = 1; n < NODES; n++) flotilla_stop(f, CONTROLLER(n));
    flotilla_run(f, NOTICE_MS);
    assert_int_not_equal(operator_runs(&op, "cluster status"), 0);
    assert_non_null(strstr(op.output, "controllers_unavailable"));
    for (int n = 1; n < NODES; n++) flotilla_start(f, CONTROLLER(n));
    flotilla_settle(f, PATIENCE_MS);
    end_scene();
}

TEST(the_test_command_uses_every_controller_and_fails_for_each_fault)
{
    begin_scene(1, NODES);
    const struct sim_alert *paged = &PAGER->alerts[PROBLEM_CODES];
    assert_int_equal(operator_runs(&op, "notify test"), 0);
    flotilla_run(f, MINUTE); /* no controller closes it again */
    assert_true(paged->opens == NODES && paged->closes == NODES);
    for (CHAT->fault = SIM_RECEIVER_REJECTS; CHAT->fault < SIM_RECEIVER_FAULTS; CHAT->fault++) {
        assert_int_not_equal(operator_runs(&op, "notify test"), 0);
        INVARIANT("the error", strstr(op.error, "6 requests have failed") != NULL);
    }
    CHAT->fault = SIM_RECEIVER_WORKS;
    put_file(CONTROLLER(2), "name: other\n" SIM_NOTIFY_FILE);
    assert_int_not_equal(operator_runs(&op, "notify test"), 0);
    INVARIANT("the error", strstr(op.error, "notify.file differs") != NULL);
    flotilla_stop(f, CONTROLLER(2));
    assert_int_not_equal(operator_runs(&op, "notify test"), 0);
    INVARIANT("the error", strstr(op.error, "no response from the controller") != NULL);
    assert_false(paged->is_open);

    /* The command gives up first, so the controllers abandon their requests. */
    CHAT->fault = SIM_RECEIVER_HANGS;
    flotilla_start(f, CONTROLLER(2));
    flotilla_settle(f, PATIENCE_MS);
    for (int i = 0; i < 5; i++) assert_int_not_equal(operator_runs(&op, "notify test -t 1s"), 0);
    INVARIANT("the error", strstr(op.error, "no response from the controller") != NULL);
    flotilla_stop(f, CONTROLLER(2));
    end_scene();
}

TEST(the_rehearsal_of_a_restore_sends_nothing)
{
    restore_story_begin(1, 1, 1);
    create_tiered("events", "delete");
    flotilla_run(f = HERE->f, 20000);
    struct flotilla_opts opts = story_options(1, 1);
    sim_receivers_configure(&opts);
    *OTHER = served_cluster_start(flotilla_new_beside(f, "other-", &opts));
    WITHIN("the heartbeat begins", MINUTE, HEARTBEATS > 0);
    restore(OTHER, REQUEST(.action = RESTORE_CLUSTER_ACTION_REHEARSE));
    unsigned heartbeats = HEARTBEATS;
    flotilla_kill(OTHER->f, BROKER(1), SIM_KILL);
    flotilla_run(f, 4 * MINUTE);
    assert_int_equal(HEARTBEATS + PAGER->requests + CHAT->requests, heartbeats);
    restore_story_end(NULL);
}
