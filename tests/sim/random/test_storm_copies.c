/* Outdated copies of data directories (P6). Each seed draws:
 *
 * 1. a broker or a controller, of which a snapshot is taken;
 * 2. the nodes that are down while the snapshot ages, and so lag and know nothing;
 * 3. whether the snapshot replaces its node or runs as a clone;
 * 4. kills, power losses, stops, starts and lost links of all nodes, and further restores.
 *
 * The only restriction is that of guarantees.md: one node that knows the later state responds when the
 * copy first starts. At the end the operator follows the status, and no loss is excused. */
#include "tests/lib/c/test.h"

#include "broker/broker.h"
#include "common/node/node.h"
#include "common/rpc/client.h"
#include "proto/gen/api.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/sim_operator.h"

enum { BROKERS = 3, AGING_MS = 13000, CHECK_MS = 2100, PATIENCE_MS = 60000 };
enum { LOG_AGING_MS = 25000, NO_NAMES_MS = 1200 };
static const struct sim_range leisurely = { 100, 500 };

struct world {
    struct flotilla *f;
    struct sim *sim;
    struct kafka *k;
    struct sysadmin *admin;
    struct kafka_writer *replicated;
    struct kafka_writer *unreplicated; /* to a partition on the original alone; may be NULL */
    struct sim_disk *snapshot;
    int original, copy; /* the same node, unless the copy is FLOTILLA_CLONE */
    int witness;
    bool was_copy_admitted;
};

static struct world world_new(uint64_t seed, int controllers)
{
    struct world w = { .f = begin(seed, controllers, BROKERS) };
    w.sim = flotilla_sim(w.f);
    w.k = kafka_new(w.f, "client", (int[]){ 1, 2, 3, 0 });
    w.admin = sysadmin_new(w.f, "operator");
    create(w.k, "orders", 1, BROKERS);
    w.replicated = kafka_writer_new(w.k, "w", "orders", 0, leisurely);
    flotilla_run(w.f, 1000);
    return w;
}

static void world_free(struct world *w)
{
    sysadmin_free(w->admin);
    end(w->f, w->k);
}

static struct sim_disk *snapshot_of(struct world *w, int node)
{
    struct sim_disk *snapshot = sim_disk_new(w->sim, NULL);
    sim_disk_copy(snapshot, "data", flotilla_disk(w->f, node), "data");
    return snapshot;
}

static bool one_in(struct world *w, uint64_t n)
{
    return sim_random(w->sim, n) == 0;
}

static int some_peer(struct world *w)
{
    for (;;) {
        int node = 1 + (int)sim_random(w->sim, FLOTILLA_NODES);
        if (node != w->original && flotilla_process(w->f, node) != NULL) return node;
    }
}

static void take_down(struct world *w, int node)
{
    if (!flotilla_is_alive(w->f, node)) return;
    if (one_in(w, 3))
        flotilla_stop(w->f, node);
    else
        flotilla_kill(w->f, node, one_in(w, 2) ? SIM_KILL : SIM_POWER_LOSS);
}

static void bring_up(struct world *w, int node)
{
    if (!flotilla_is_alive(w->f, node)) flotilla_start(w->f, node);
}

static void restart_role(struct world *w, int first, int n)
{
    for (int node = first; node < first + n; node++) {
        take_down(w, node);
        bring_up(w, node);
        flotilla_run(w->f, 1000);
    }
}

static bool note_admission(void *arg)
{
    struct world *w = arg;
    w->was_copy_admitted |= flotilla_is_member(w->f, w->copy);
    return false;
}

/* The nodes that were down return while all that have run are gone. */
static void swap_peers(struct world *w)
{
    bool was_down[FLOTILLA_NODES + 1] = { false };
    for (int node = 1; node <= FLOTILLA_NODES; node++) {
        if (node == w->copy || flotilla_process(w->f, node) == NULL) continue;
        was_down[node] = !flotilla_is_alive(w->f, node);
        take_down(w, node);
    }
    for (int node = 1; node <= FLOTILLA_NODES; node++)
        if (was_down[node]) bring_up(w, node);
}

static void publish_names(struct world *w, bool do_resolve)
{
    for (int node = 1; node <= FLOTILLA_NODES; node++) {
        struct sim_process *p = flotilla_process(w->f, node);
        if (p != NULL && node != w->copy)
            sim_name_set(w->sim, sim_process_name(p), do_resolve ? p : NULL);
    }
}

static void start_copy(struct world *w)
{
    take_down(w, w->copy);
    sim_heal_all(w->sim);
    if (one_in(w, 3))
        for (int node = 1; node <= FLOTILLA_NODES; node++) take_down(w, node);
    bring_up(w, w->witness);
    flotilla_run(w->f, 500);
    flotilla_restore_snapshot(w->f, w->copy, w->snapshot);
    flotilla_start(w->f, w->copy);
    if (one_in(w, 3)) { /* a restored volume is slow at first */
        sim_process_stall(flotilla_process(w->f, w->copy), CHECK_MS);
        sim_run_until(w->sim, note_admission, w, 2 * CHECK_MS);
    } else if (w->copy == w->original && one_in(w, 2)) { /* a new machine has no DNS at first */
        publish_names(w, false);
        sim_run_until(w->sim, note_admission, w, NO_NAMES_MS);
        publish_names(w, true);
    }
    sim_run_until(w->sim, note_admission, w, CHECK_MS);
}

static void inject_fault(struct world *w)
{
    int node = one_in(w, 4) ? w->copy : some_peer(w), other = some_peer(w);
    switch (sim_random(w->sim, 8)) {
    case 0: restart_role(w, CONTROLLER(1), flotilla_controllers(w->f)); break;
    case 1: restart_role(w, BROKER(1), BROKERS); break;
    case 2: start_copy(w); break;
    case 3:
        if (node != other)
            sim_cut(flotilla_process(w->f, node), flotilla_process(w->f, other), SIM_BOTH_WAYS);
        break;
    case 4:
    case 5: swap_peers(w); break;
    default:
        flotilla_start_all(w->f);
        bring_up(w, w->copy);
        take_down(w, node);
        take_down(w, other);
    }
    sim_run_until(w->sim, note_admission, w, sim_random(w->sim, 5000));
    const struct broker *clone = flotilla_broker(w->f, FLOTILLA_CLONE - BROKER(0));
    if (clone != NULL && agent_is_registered(clone->agent))
        fail_msg("a clone has displaced its original");
}

static bool is_listed(struct world *w, enum problem_code code)
{
    return operator_sees(&(struct sim_operator){ .f = w->f, .admin = w->admin }, code);
}

static int command(struct world *w, enum admin_command_kind kind, int node)
{
    char text[512];
    struct admin_command_request q = sysadmin_request(kind);
    q.broker_id = node - BROKER(0);
    return sysadmin_command(w->admin, &q, PATIENCE_MS, text);
}

static void resolve(struct world *w)
{
    char text[2048];
    if (w->copy == FLOTILLA_CLONE) {
        WANT(w->f, is_listed(w, PROBLEM_NODE_CLONED));
        take_down(w, w->copy);
    } else if (w->copy >= BROKER(1)) {
        WANT(w->f, is_listed(w, PROBLEM_BROKER_OUTDATED));
        WANT(w->f,
             w->unreplicated == NULL || command(w, ADMIN_COMMAND_KIND_BROKER_REPLACE, w->copy) > 0);
    } else if (flotilla_controllers(w->f) > 1) {
        WANT(w->f, is_listed(w, PROBLEM_CONTROLLER_OUTDATED));
    } else {
        WANT(w->f, a_node_says(w->f, "--recover"));
        take_down(w, w->copy);
        WANT(w->f, flotilla_recover(w->f, w->copy, text));
        bring_up(w, w->copy);
    }
    struct sim_operator o = { .f = w->f,
                              .admin = w->admin,
                              .may_lose_records = w->unreplicated != NULL };
    WANT(w->f, operator_resolves(&o, 2 * PATIENCE_MS));
}

static void draw_original(struct world *w)
{
    w->original = one_in(w, 3) ? CONTROLLER(1) : BROKER(1 + (int)sim_random(w->sim, BROKERS));
    if (w->original >= BROKER(1) && one_in(w, 2)) {
        create(w->k, "single", 1, 1);
        w->original = BROKER(flotilla_partition_leader(w->f, "single", 0));
        w->unreplicated = kafka_writer_new(w->k, "u", "single", 0, leisurely);
        flotilla_run(w->f, 1000);
    }
    w->snapshot = snapshot_of(w, w->original);
    w->copy = one_in(w, 3) ? FLOTILLA_CLONE : w->original;
    if (w->copy == FLOTILLA_CLONE) flotilla_clone(w->f, w->original, w->snapshot);
}

static void age_snapshot(struct world *w)
{
    w->witness = some_peer(w);
    for (int i = 0; i < 2; i++) {
        int node = some_peer(w);
        if (node != w->witness) take_down(w, node);
    }
    flotilla_run(w->f, AGING_MS);
    if (one_in(w, 3)) restart_role(w, w->original, 1);
    /* The producer would otherwise stop the run at a reused offset, before the checks say why. */
    if (w->unreplicated != NULL && w->copy == w->original) kafka_writer_give_up(w->unreplicated);
}

static void copy_among_faults(void *arg, uint64_t seed)
{
    struct world w = world_new(seed, seed % 2 == 0 ? 3 : 1);
    draw_original(&w);
    age_snapshot(&w);
    start_copy(&w);
    bool is_last_copy = w.unreplicated != NULL && w.copy == w.original;
    if (is_last_copy) w.unreplicated = kafka_writer_new(w.k, "late", "single", 0, leisurely);
    for (uint64_t n = 2 + sim_random(w.sim, 5); n > 0; n--) inject_fault(&w);
    sim_heal_all(w.sim);
    flotilla_start_all(w.f);
    bring_up(&w, w.copy);
    kafka_writer_stop(w.replicated);
    flotilla_run(w.f, 10000);

    WANT(w.f, w.copy != FLOTILLA_CLONE || flotilla_node_is_ready(w.f, w.original));
    struct kafka_log *log = kafka_read(w.k, "orders", 0, PATIENCE_MS);
    WANT(w.f, log != NULL);
    kafka_check(log, &w.replicated, 1, NULL);
    kafka_log_free(log);
    if (is_last_copy && kafka_writer_acked(w.unreplicated) > 0)
        fail_msg("an outdated copy has acknowledged a write");
    if (w.was_copy_admitted) fail_msg("an outdated copy has taken part"); /* I19 */
    kafka_writer_go_on(w.replicated);
    resolve(&w);
    WANT(w.f, w.unreplicated == NULL || kafka_writer_run(w.unreplicated, 3, PATIENCE_MS));
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    if (w.unreplicated != NULL && !is_last_copy)
        read_and_check(w.f, w.k, "single", w.unreplicated, NULL);
    world_free(&w);
}

TEST(copy_stays_out_whichever_nodes_restart)
{
    sim_for_seeds(1, 16, copy_among_faults, NULL);
}

/* ---- scripted cases ---- */

/* To its peers, a machine that was reverted with its memory has a lower age and no connections. */
static void show_later_age(struct world *w, int node, int witness)
{
    const struct node *peer = flotilla_node(w->f, witness);
    struct greeting later =
        *acquaintances_find(peer->known, flotilla_node(w->f, node)->identity.process);
    enum greeting_news news;
    struct err err;
    later.age += 600;
    assert_int_equal(acquaintances_judge(peer->known, later.cluster_id, &later, &news, &err),
                     STATUS_OK);
    sim_reset_streams(flotilla_process(w->f, node), flotilla_process(w->f, witness));
}

static void revert_with_memory(void *arg, uint64_t seed)
{
    struct world w = world_new(seed, 3);
    w.original = w.copy = seed % 2 == 0 ? BROKER(2) : CONTROLLER(2);
    show_later_age(&w, w.copy, w.copy + 1);
    flotilla_run(w.f, 10000);
    resolve(&w);
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    world_free(&w);
}

TEST(machine_that_was_reverted_with_its_memory_leaves)
{
    sim_for_seeds(1, 2, revert_with_memory, NULL);
}

TEST(one_machine_that_contradicts_all_others_stops_none)
{
    struct world w = world_new(1, 3);
    const int others[] = { CONTROLLER(2), CONTROLLER(3), BROKER(2), BROKER(3) };
    for (size_t i = 0; i < 4; i++) {
        show_later_age(&w, others[i], CONTROLLER(1));
        show_later_age(&w, others[i], BROKER(1));
    }
    flotilla_run(w.f, 30000);
    for (size_t i = 0; i < 4; i++) WANT(w.f, flotilla_is_member(w.f, others[i]));
    WANT(w.f, is_listed(&w, PROBLEM_NODE_DISPUTED));
    WANT(w.f, kafka_writer_run(w.replicated, 5, PATIENCE_MS));
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    world_free(&w);
}

/* Broker 2 misses the writes of brokers 1 and 3. Those two are then down, and broker 3 is restored. */
static struct world with_records_on_one_stopped_broker(void)
{
    struct world w = world_new(1, 1);
    w.original = w.copy = BROKER(3);
    w.snapshot = snapshot_of(&w, w.copy);
    take_down(&w, BROKER(2));
    flotilla_run(w.f, AGING_MS);
    take_down(&w, BROKER(1));
    take_down(&w, w.copy);
    flotilla_restore_snapshot(w.f, w.copy, w.snapshot);
    bring_up(&w, BROKER(2));
    flotilla_run(w.f, CHECK_MS);
    return w;
}

TEST(lagging_broker_learns_the_evidence_from_the_controllers)
{
    struct world w = with_records_on_one_stopped_broker();
    take_down(&w, CONTROLLER(1));
    bring_up(&w, w.copy);
    flotilla_run(w.f, 2 * CHECK_MS);
    WANT(w.f, !flotilla_is_member(w.f, w.copy));
    flotilla_start_all(w.f);
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    world_free(&w);
}

TEST(copy_is_not_accepted_while_a_better_replica_may_return)
{
    struct world w = with_records_on_one_stopped_broker();
    bring_up(&w, w.copy);
    flotilla_run(w.f, 10000);
    WANT(w.f, command(&w, ADMIN_COMMAND_KIND_BROKER_ACCEPT, w.copy) > 0);
    bring_up(&w, BROKER(1));
    WANT(w.f, command(&w, ADMIN_COMMAND_KIND_BROKER_ACCEPT, w.copy) == 0);
    take_down(&w, BROKER(1));
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    world_free(&w);
}

static void encode_accept_of_broker_2(struct ask *a, struct writer *out)
{
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_BROKER_ACCEPT);
    q.broker_id = 2;
    q.timeout_ms = PATIENCE_MS;
    admin_command_request_encode(out, 0, &q);
}

static void expect_response(struct ask *a, enum status result, struct reader *body)
{
    assert_int_equal(result, STATUS_OK);
}

/* Only broker 1 has every record. */
static struct world with_two_restored_brokers(uint64_t seed)
{
    struct world w = world_new(seed, 1);
    struct sim_disk *snapshots[] = { snapshot_of(&w, BROKER(2)), snapshot_of(&w, BROKER(3)) };
    flotilla_run(w.f, AGING_MS);
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    flotilla_run(w.f, 1000);
    for (int i = 0; i < 2; i++) {
        take_down(&w, BROKER(2 + i));
        flotilla_restore_snapshot(w.f, BROKER(2 + i), snapshots[i]);
        bring_up(&w, BROKER(2 + i));
    }
    flotilla_run(w.f, 10000);
    return w;
}

static void accept_two_at_once(void *arg, uint64_t seed)
{
    struct world w = with_two_restored_brokers(seed);
    struct sysadmin *colleague = sysadmin_new(w.f, "colleague");
    struct ask first = { .api_key = API_ADMIN_COMMAND,
                         .is_for_any = true,
                         .timeout_ms = PATIENCE_MS,
                         .encode = encode_accept_of_broker_2,
                         .cb = expect_response };
    ask_start(sysadmin_client(colleague), &first);
    WANT(w.f, command(&w, ADMIN_COMMAND_KIND_BROKER_ACCEPT, BROKER(3)) == 0);
    WANT(w.f, sysadmin_settle(w.admin, PATIENCE_MS));
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    flotilla_run(w.f, CHECK_MS); /* its response can follow the return of its broker */
    sysadmin_free(colleague);
    world_free(&w);
}

TEST(copies_that_are_accepted_at_once_do_not_outvote_the_intact_replica)
{
    sim_for_seeds(1, 6, accept_two_at_once, NULL);
}

TEST(replica_that_copies_have_outvoted_is_erased_only_by_a_lossy_remedy)
{
    enum { BEYOND_REPLACE_AFTER_MS = 11 * 60000 };
    struct world w = with_two_restored_brokers(1);
    struct sim_operator o = { .f = w.f, .admin = w.admin };
    for (int n = 2; n <= BROKERS; n++) {
        sim_cut(flotilla_process(w.f, BROKER(1)), flotilla_process(w.f, BROKER(n)), SIM_BOTH_WAYS);
        WANT(w.f, operator_runs(&o, "broker accept %d --force", n) == 0);
    }
    flotilla_run(w.f, 10000);
    sim_heal_all(w.sim);
    WANT(w.f, operator_awaits(&o, PROBLEM_REPLICA_DAMAGED));
    restart_role(&w, BROKER(1), 1);
    flotilla_run(w.f, BEYOND_REPLACE_AFTER_MS);
    WANT(w.f, !operator_resolves(&o, 10000));
    o.may_lose_records = true;
    WANT(w.f, operator_resolves(&o, PATIENCE_MS));
    world_free(&w);
}

static void restore_logs(struct world *w, int node)
{
    struct sim_disk *disk = flotilla_disk(w->f, node);
    sim_disk_remove(disk, "data/partitions");
    sim_disk_copy(disk, "data/partitions", w->snapshot, "data/partitions");
}

/* The directory's age stays current, so no witness can object. Broker 2 misses the writes. */
static void restore_only_the_logs(void *arg, uint64_t seed)
{
    struct world w = world_new(seed, 1);
    take_down(&w, BROKER(2));
    flotilla_run(w.f, LOG_AGING_MS);
    w.snapshot = snapshot_of(&w, BROKER(3));
    flotilla_run(w.f, LOG_AGING_MS);
    flotilla_kill(w.f, BROKER(1), SIM_KILL);
    take_down(&w, BROKER(3));
    restore_logs(&w, BROKER(3));
    bring_up(&w, BROKER(2));
    bring_up(&w, BROKER(3));
    flotilla_run(w.f, 10000);
    bring_up(&w, BROKER(1));
    WANT(w.f, operator_resolves(&(struct sim_operator){ .f = w.f, .admin = w.admin }, PATIENCE_MS));
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    world_free(&w);
}

TEST(log_that_was_restored_without_its_directory_does_not_vote)
{
    sim_for_seeds(1, 6, restore_only_the_logs, NULL);
}

static void reassign(struct sim_operator *o, const char *brokers)
{
    WANT(o->f, operator_runs(o, "partition reassign orders-0 --brokers %s --wait", brokers) == 0);
}

TEST(only_replica_is_recovered_from_a_log_that_was_restored_without_its_directory)
{
    struct world w = world_new(1, 1);
    struct sim_operator o = { .f = w.f, .admin = w.admin };
    reassign(&o, "3");
    int64_t kept = kafka_writer_end(w.replicated);
    flotilla_stop(w.f, BROKER(3));
    w.snapshot = snapshot_of(&w, BROKER(3));
    bring_up(&w, BROKER(3));
    flotilla_run(w.f, LOG_AGING_MS);
    kafka_writer_give_up(w.replicated);
    flotilla_stop(w.f, BROKER(3));
    restore_logs(&w, BROKER(3));
    bring_up(&w, BROKER(3));
    WANT(w.f, operator_awaits(&o, PROBLEM_REPLICA_DAMAGED));
    WANT(w.f, operator_runs(&o, "partition recover orders-0 --from 3") != 0);
    assert_non_null(strstr(o.error, "even if they were acknowledged"));
    flotilla_run(w.f, PATIENCE_MS); /* until the status also offers to delete the topic */
    o.may_lose_records = true;
    WANT(w.f, operator_resolves(&o, PATIENCE_MS));
    struct kafka_log *log = kafka_read(w.k, "orders", 0, PATIENCE_MS);
    WANT(w.f, log != NULL && (int64_t)kafka_log_end(log) >= kept);
    kafka_log_free(log);
    world_free(&w);
}

TEST(newer_copies_stay_recoverable_after_a_former_sole_voter_is_accepted)
{
    struct world w = world_new(1, 1);
    struct sim_operator o = { .f = w.f, .admin = w.admin };
    struct sim_disk *snapshots[BROKERS];
    reassign(&o, "3");
    snapshots[2] = snapshot_of(&w, BROKER(3));
    reassign(&o, "3,1,2");
    flotilla_run(w.f, AGING_MS);
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    flotilla_run(w.f, AGING_MS);
    for (int i = 0; i < 2; i++) snapshots[i] = snapshot_of(&w, BROKER(1 + i));
    flotilla_run(w.f, AGING_MS);
    for (int i = 0; i < BROKERS; i++) take_down(&w, BROKER(1 + i));
    for (int i = 0; i < BROKERS; i++) flotilla_restore_snapshot(w.f, BROKER(1 + i), snapshots[i]);
    flotilla_start_all(w.f);
    flotilla_run(w.f, 10000);
    WANT(w.f, operator_runs(&o, "broker accept 3 --force") == 0);
    flotilla_run(w.f, 10000);
    WANT(w.f, operator_runs(&o, "broker replace 1") != 0);
    for (int n = 1; n <= 2; n++) WANT(w.f, operator_runs(&o, "broker accept %d", n) == 0);
    WANT(w.f, operator_awaits(&o, PROBLEM_REPLICA_DAMAGED));
    restart_role(&w, BROKER(1), 2);
    WANT(w.f, !operator_resolves(&o, 10000));
    take_down(&w, BROKER(3));
    flotilla_run(w.f, PATIENCE_MS);
    WANT(w.f, operator_runs(&o, "partition recover orders-0 --from 1 --force") == 0);
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    world_free(&w);
}

TEST(image_from_before_the_first_registration_is_reported_as_outdated)
{
    struct world w = { .f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 1,
                                                                     .brokers = BROKERS }) };
    w.sim = flotilla_sim(w.f);
    bring_up(&w, BROKER(3));
    flotilla_run(w.f, CHECK_MS);
    w.snapshot = snapshot_of(&w, BROKER(3));
    flotilla_start_all(w.f);
    flotilla_settle(w.f, PATIENCE_MS);
    w.k = kafka_new(w.f, "client", (int[]){ 1, 2, 3, 0 });
    w.admin = sysadmin_new(w.f, "operator");
    create(w.k, "orders", 1, BROKERS);
    flotilla_run(w.f, AGING_MS);
    take_down(&w, BROKER(3));
    flotilla_restore_snapshot(w.f, BROKER(3), w.snapshot);
    bring_up(&w, BROKER(3));
    struct sim_operator o = { .f = w.f, .admin = w.admin };
    WANT(w.f, operator_awaits(&o, PROBLEM_BROKER_OUTDATED));
    WANT(w.f, operator_resolves(&o, PATIENCE_MS));
    world_free(&w);
}

/* Brokers 1 or 2 have every record, so not even a remedy that is marked as lossy may lose one. */
static void accept_after_reassignment(void *arg, uint64_t seed)
{
    static const char *const before[] = { "3", "3,1", "3,1,2" };
    static const char *const after[] = { "3,1,2", "1", "3,2", "1,2" };
    struct world w = world_new(seed, 1);
    /* If both have them, no lossy remedy is needed either. */
    struct sim_operator o = { .f = w.f, .admin = w.admin, .may_lose_records = seed % 4 != 0 };
    reassign(&o, before[seed % 3]);
    flotilla_run(w.f, sim_random(w.sim, 1000));
    w.snapshot = snapshot_of(&w, BROKER(3));
    reassign(&o, after[seed % 4]);
    flotilla_run(w.f, AGING_MS);
    take_down(&w, BROKER(3));
    flotilla_restore_snapshot(w.f, BROKER(3), w.snapshot);
    bring_up(&w, BROKER(3));
    WANT(w.f, operator_awaits(&o, PROBLEM_BROKER_OUTDATED));
    WANT(w.f, operator_runs(&o, "broker accept 3") == 0);
    flotilla_run(w.f, 5000);
    if (!operator_resolves(&o, 5 * PATIENCE_MS)) fail_msg("%s (%s)", o.problem, o.error);
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    world_free(&w);
}

TEST(accepted_copy_does_not_revive_an_old_configuration)
{
    sim_for_seeds(1, 12, accept_after_reassignment, NULL);
}

/* The steps of docs/operations/restore-snapshots.md, with snapshots that are up to a minute apart. */
static void restore_all(void *arg, uint64_t seed)
{
    struct world w = world_new(seed, 1);
    struct sim_operator o = { .f = w.f, .admin = w.admin, .may_lose_records = true };
    struct sim_disk *snapshots[FLOTILLA_NODES + 1] = { 0 };
    int order[1 + BROKERS];
    char text[2048];
    int64_t in_all = kafka_writer_end(w.replicated);
    flotilla_run(w.f, 500);
    for (int i = 0; i <= BROKERS; i++) {
        do order[i] = some_peer(&w);
        while (snapshots[order[i]] != NULL);
        snapshots[order[i]] = snapshot_of(&w, order[i]);
        snprintf(text, sizeof text, "between%d", i);
        if (one_in(&w, 2)) create(w.k, text, 1, BROKERS);
        flotilla_run(w.f, sim_random(w.sim, 20000));
    }
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    kafka_free(w.k);
    for (int i = 0; i <= BROKERS; i++) take_down(&w, order[i]);
    for (int i = BROKERS; i >= 0; i--) {
        flotilla_restore_snapshot(w.f, order[i], snapshots[order[i]]);
        if (order[i] >= BROKER(1)) bring_up(&w, order[i]);
        flotilla_run(w.f, 1000);
    }
    WANT(w.f, flotilla_force_recover(w.f, CONTROLLER(1), text));
    bring_up(&w, CONTROLLER(1));
    restart_role(&w, BROKER(1), BROKERS);
    if (!operator_resolves(&o, 5 * PATIENCE_MS)) fail_msg("%s (%s)", o.problem, o.error);
    w.k = kafka_new(w.f, "later", (int[]){ 1, 2, 3, 0 });
    struct kafka_log *log = kafka_read(w.k, "orders", 0, PATIENCE_MS);
    WANT(w.f, log != NULL && (int64_t)kafka_log_end(log) >= in_all);
    kafka_log_free(log);
    world_free(&w);
}

TEST(cluster_returns_from_snapshots_of_all_nodes)
{
    sim_for_seeds(1, 6, restore_all, NULL);
}

/* The brokers' snapshots are a few seconds apart, and they are restored at different times. */
static void follow_printed_order(void *arg, uint64_t seed)
{
    struct world w = world_new(seed, 1);
    struct sim_operator o = { .f = w.f, .admin = w.admin, .follows_printed_order = true };
    struct sim_disk *snapshots[BROKERS + 1] = { 0 };
    int newest = 1 + (int)(seed % BROKERS), oldest = 1 + (newest % BROKERS);
    flotilla_run(w.f, 5000);
    for (int i = 0; i < BROKERS; i++) {
        int n = 1 + ((newest + i) % BROKERS);
        flotilla_run(w.f, 2000 + sim_random(w.sim, 3000));
        if (n == newest) read_and_check(w.f, w.k, "orders", w.replicated, NULL);
        flotilla_run(w.f, 500);
        snapshots[n] = snapshot_of(&w, BROKER(n));
    }
    for (int n = 1; n <= BROKERS; n++) {
        flotilla_run(w.f, AGING_MS);
        take_down(&w, BROKER(n));
        flotilla_restore_snapshot(w.f, BROKER(n), snapshots[n]);
    }
    flotilla_start_all(w.f);
    flotilla_run(w.f, 10000);
    WANT(w.f, operator_runs(&o, "broker accept %d", oldest) != 0);
    assert_non_null(strstr(o.error, "has a newer copy"));
    if (!operator_resolves(&o, 5 * PATIENCE_MS)) fail_msg("%s (%s)", o.problem, o.error);
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    world_free(&w);
}

TEST(remedies_in_their_printed_order_keep_the_newest_snapshot)
{
    sim_for_seeds(1, 6, follow_printed_order, NULL);
}

static void produce(struct world *w, uint32_t n)
{
    for (int i = 0; i < 100; i++, flotilla_run(w->f, 200))
        if (blocking_produce_values(w->k, "single", 0, 0, n) == 0) return;
    fail_msg("the partition takes no records");
}

/* Odd seeds restore the broker and accept it. Even seeds restore its logs and recover the partition. */
static void shorten_log(void *arg, uint64_t seed)
{
    struct world w = world_new(seed, 1);
    struct served_cluster c = { w.f, w.k, w.admin };
    struct sim_operator o = { .f = w.f, .admin = w.admin, .may_lose_records = true };
    mirror_offsets_commit(&c, "early", "orders", 0, 0);
    WANT(w.f, operator_runs(&o, "topic create single --place 3 --wait") == 0);
    produce(&w, 10);
    flotilla_stop(w.f, BROKER(3));
    w.snapshot = snapshot_of(&w, BROKER(3));
    bring_up(&w, BROKER(3));
    produce(&w, 40);
    flotilla_run(w.f, LOG_AGING_MS);
    mirror_offsets_commit(&c, "early", "single", 0, 5);
    mirror_offsets_commit(&c, "ahead", "single", 0, 50);
    flotilla_stop(w.f, BROKER(3));
    if (seed % 2 == 1)
        flotilla_restore_snapshot(w.f, BROKER(3), w.snapshot);
    else
        restore_logs(&w, BROKER(3));
    bring_up(&w, BROKER(3));
    flotilla_run(w.f, 10000);
    if (!operator_resolves(&o, 5 * PATIENCE_MS)) fail_msg("%s (%s)", o.problem, o.error);

    produce(&w, 50);
    int64_t first_new = blocking_log_end(w.k, "single", 0) - 50;
    assert_true(first_new > 50); /* both leave a gap */
    mirror_offsets_commit(&c, "later", "single", 0, first_new + 40);
    restart_role(&w, BROKER(1), BROKERS);
    WANT(w.f, operator_resolves(&o, PATIENCE_MS));
    assert_int_equal(mirror_offsets_read(&c, "ahead", "single", 0), first_new);
    assert_int_equal(mirror_offsets_read(&c, "early", "single", 0), 5);
    assert_int_equal(mirror_offsets_read(&c, "later", "single", 0), first_new + 40);
    world_free(&w);
}

TEST(group_resumes_where_the_log_lost_its_end)
{
    sim_for_seeds(1, 4, shorten_log, NULL);
}

/* The snapshot is too recent for any witness. Odd seeds also restart the brokers. */
static void restore_recent_controller(void *arg, uint64_t seed)
{
    struct world w = world_new(seed, 1);
    struct sim_operator o = { .f = w.f, .admin = w.admin };
    char text[2048];
    w.snapshot = snapshot_of(&w, CONTROLLER(1));
    create(w.k, "between", 1, BROKERS);
    flotilla_kill(w.f, CONTROLLER(1), SIM_KILL);
    for (int n = 1; n <= BROKERS && seed % 2 == 1; n++) flotilla_kill(w.f, BROKER(n), SIM_KILL);
    flotilla_restore_snapshot(w.f, CONTROLLER(1), w.snapshot);
    flotilla_start_all(w.f);
    WANT(w.f, operator_awaits(&o, PROBLEM_METADATA_OUTDATED));
    WANT(w.f, operator_runs(&o, "topic create next --place 1,2,3") != 0);
    assert_non_null(strstr(o.error, "--recover"));
    WANT(w.f, kafka_writer_run(w.replicated, 3, PATIENCE_MS));

    take_down(&w, CONTROLLER(1));
    WANT(w.f, flotilla_force_recover(w.f, CONTROLLER(1), text));
    bring_up(&w, CONTROLLER(1));
    if (!operator_resolves(&o, 2 * PATIENCE_MS)) fail_msg("%s (%s)", o.problem, o.error);
    create(w.k, "next", 1, BROKERS);
    WANT(w.f, operator_resolves(&o, PATIENCE_MS) && flotilla_hosted(w.f, 1) == 3);
    /* Brokers that were killed may not have stored its name, so it may be adopted under another. */
    if (seed % 2 == 0)
        WANT(w.f,
             kafka_writer_run(kafka_writer_new(w.k, "b", "between", 0, brisk), 3, PATIENCE_MS));
    WANT(w.f, kafka_writer_run(kafka_writer_new(w.k, "n", "next", 0, brisk), 3, PATIENCE_MS));
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    world_free(&w);
}

TEST(controller_that_has_lost_its_last_entries_draws_no_id_before_its_recovery)
{
    sim_for_seeds(1, 4, restore_recent_controller, NULL);
}

/* Its directory is not behind any run of its own, but its replicas have been given up. */
TEST(machine_that_returns_after_its_replacement_stays_out)
{
    struct world w = world_new(1, 3);
    flotilla_stop(w.f, BROKER(3));
    flotilla_clone(w.f, BROKER(3), flotilla_disk(w.f, BROKER(3)));
    flotilla_wipe(w.f, BROKER(3));
    bring_up(&w, BROKER(3));
    flotilla_run(w.f, CHECK_MS);
    WANT(w.f, command(&w, ADMIN_COMMAND_KIND_BROKER_REPLACE, BROKER(3)) == 0);
    bring_up(&w, FLOTILLA_CLONE);
    flotilla_run(w.f, 2 * CHECK_MS);
    WANT(w.f, !flotilla_is_member(w.f, FLOTILLA_CLONE) && is_listed(&w, PROBLEM_NODE_CLONED));
    read_and_check(w.f, w.k, "orders", w.replicated, NULL);
    /* The original is not to be replaced because it has stopped. */
    flotilla_run(w.f, 40000);
    flotilla_stop(w.f, BROKER(3));
    flotilla_run(w.f, 2 * CHECK_MS);
    WANT(w.f, is_listed(&w, PROBLEM_NODE_CLONED) && is_listed(&w, PROBLEM_BROKER_OFFLINE) &&
                  !is_listed(&w, PROBLEM_BROKER_OUTDATED));
    world_free(&w);
}

static void note_rejection(void *known)
{
    acquaintances_fenced_us(known);
}

/* A peer rejects the new directory until the old one has been silent for long enough. Each rejection
 * starts a check, and one of those reaches the leader while it commits the registration. */
TEST(empty_directory_that_starts_right_after_a_power_loss_is_not_outdated)
{
    struct world w = world_new(1, 1);
    flotilla_kill(w.f, BROKER(3), SIM_POWER_LOSS);
    flotilla_wipe(w.f, BROKER(3));
    sim_disk_options(flotilla_disk(w.f, CONTROLLER(1)))->sync_us =
        (struct sim_range){ 1000000, 1000000 };
    bring_up(&w, BROKER(3));
    for (int ms = 0; ms < AGING_MS; ms += 100) {
        flotilla_run(w.f, 100);
        WANT(w.f, flotilla_is_member(w.f, BROKER(3)));
        sim_process_call(flotilla_process(w.f, BROKER(3)), note_rejection,
                         flotilla_node(w.f, BROKER(3))->known);
    }
    WANT(w.f, is_listed(&w, PROBLEM_BROKER_DATA_LOST));
    world_free(&w);
}
