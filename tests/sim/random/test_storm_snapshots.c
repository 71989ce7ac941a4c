/* All nodes return from snapshots of different moments. Each seed draws:
 *
 * 1. the order of the snapshots, and the pauses, records and restarts between them;
 * 2. the order in which the nodes start, and how long each runs before the next;
 * 3. whether the controller is recovered at once, or only if the remedies do not suffice.
 *
 * The operator follows the remedies in their printed order. Once the check passes, the log has every
 * record of the newest broker's snapshot. */
#include "broker/partition/partition_gap.h"
#include "tests/lib/c/test.h"

#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/sim_operator.h"

enum { BROKERS = 3, NODES = BROKERS + 1, PATIENCE_MS = 180000 };
/* A follower learns of a commit with the next heartbeat, and then writes its mark. */
enum { MARKED_MS = 300 };

struct world {
    struct served_cluster c;
    struct sim *sim;
    struct sim_operator op;
    int nodes[NODES];
    struct sim_disk *snapshots[FLOTILLA_NODES + 1];
};

static void restart(struct world *w, int node)
{
    flotilla_stop(w->c.f, node);
    flotilla_start(w->c.f, node);
    flotilla_run(w->c.f, 1500);
}

static void world_init(struct world *w, uint64_t seed)
{
    struct flotilla *f = begin(seed, 1, BROKERS);
    *w = (struct world){
        .c = { f, kafka_new(f, "client", (int[]){ 1, 2, 3, 0 }), sysadmin_new(f, "operator") },
        .sim = flotilla_sim(f),
        .nodes = { BROKER(1), BROKER(2), BROKER(3), CONTROLLER(1) },
    };
    w->op = (struct sim_operator){ f, .admin = w->c.admin, .follows_printed_order = true };
}

static void world_close(struct world *w)
{
    sysadmin_free(w->c.admin);
    end(w->c.f, w->c.client);
}

static void shuffle(struct world *w)
{
    for (int i = NODES - 1; i > 0; i--) {
        int k = (int)sim_random(w->sim, (uint64_t)i + 1), node = w->nodes[k];
        w->nodes[k] = w->nodes[i];
        w->nodes[i] = node;
    }
}

static void run_a_while(struct world *w)
{
    static const uint64_t longest_ms[] = { 1, 2000, 10000, 30000 };
    flotilla_run(w->c.f, sim_random(w->sim, longest_ms[sim_random(w->sim, 4)]));
}

static void produce(struct world *w, uint32_t n)
{
    for (int i = 0; i < 100; i++, flotilla_run(w->c.f, 200))
        if (blocking_produce_values(w->c.client, "orders", 0, 0, n) == 0) return;
    fail_msg("the partition takes no records");
}

static void take_snapshot(struct world *w, int node)
{
    w->snapshots[node] = sim_disk_new(w->sim, NULL);
    sim_disk_copy(w->snapshots[node], "data", flotilla_disk(w->c.f, node), "data");
}

static void restore_all(struct world *w)
{
    for (int i = 0; i < NODES; i++) {
        flotilla_kill(w->c.f, w->nodes[i], SIM_KILL);
        flotilla_restore_snapshot(w->c.f, w->nodes[i], w->snapshots[w->nodes[i]]);
    }
    kafka_free(w->c.client);
    w->c.client = kafka_new(w->c.f, "later", (int[]){ 1, 2, 3, 0 });
}

static void recover_controller(struct world *w)
{
    char text[2048];
    if (flotilla_is_alive(w->c.f, CONTROLLER(1))) flotilla_stop(w->c.f, CONTROLLER(1));
    WANT(w->c.f, flotilla_force_recover(w->c.f, CONTROLLER(1), text));
    flotilla_start(w->c.f, CONTROLLER(1));
    flotilla_run(w->c.f, 3000);
}

static void resolve(struct world *w)
{
    struct sim_operator *o = &w->op;
    if (!operator_resolves(o, PATIENCE_MS)) fail_msg("%s (%s)", o->problem, o->error);
}

static void expect_records(struct world *w, int64_t at_least)
{
    struct kafka_log *log = kafka_read(w->c.client, "orders", 0, PATIENCE_MS);
    WANT(w->c.f, log != NULL);
    assert_in_range(kafka_log_end(log), at_least, INT32_MAX);
    kafka_log_free(log);
}

static void start_in_any_order(void *arg, uint64_t seed)
{
    struct world w;
    int64_t kept = 0;
    world_init(&w, seed);
    create(w.c.client, "orders", 1, BROKERS);
    flotilla_run(w.c.f, 6000);
    shuffle(&w);
    for (int i = 0; i < NODES; i++) {
        while (sim_random(w.sim, 4) == 0) restart(&w, BROKER(1 + (int)sim_random(w.sim, BROKERS)));
        run_a_while(&w);
        produce(&w, 10);
        flotilla_run(w.c.f, MARKED_MS);
        take_snapshot(&w, w.nodes[i]);
        if (w.nodes[i] != CONTROLLER(1)) kept = 10 * (int64_t)(i + 1);
    }
    restore_all(&w);
    /* Only a recovery tells the status that an outdated broker may be the newest. */
    bool may_outdate_newest = w.nodes[NODES - 1] == CONTROLLER(1);
    if (seed % 2 == 0) shuffle(&w); /* otherwise the oldest starts first */
    bool recovers = sim_random(w.sim, 3) != 0 || may_outdate_newest;
    for (int i = 0; i < NODES; i++) {
        if (!recovers || w.nodes[i] != CONTROLLER(1)) flotilla_start(w.c.f, w.nodes[i]);
        run_a_while(&w);
    }
    if (recovers || !operator_resolves(&w.op, 20000)) {
        recover_controller(&w);
        for (int n = 1; n <= BROKERS; n++) restart(&w, BROKER(n));
        resolve(&w);
    }
    expect_records(&w, kept);
    world_close(&w);
}

TEST(newest_snapshot_survives_any_order_of_starts)
{
    sim_for_seeds(1, 16, start_in_any_order, NULL);
}

TEST(recovered_partition_passes_the_terms_that_older_snapshots_have_skipped)
{
    start_in_any_order(NULL, 189);
}

TEST(newest_snapshot_is_not_replaced_although_it_has_run_past_the_recovery)
{
    start_in_any_order(NULL, 1016);
}

/* Only broker 3's snapshot has records, which are of a term that the other snapshots do not know. */
static void snapshot_across_an_election(struct world *w)
{
    world_init(w, 1);
    WANT(w->c.f, operator_runs(&w->op, "topic create orders --place 1,2,3 --wait") == 0);
    flotilla_run(w->c.f, 6000);
    for (int i = 0; i < NODES; i++) take_snapshot(w, w->nodes[i]);
    int leader = BROKER(flotilla_partition_leader(w->c.f, "orders", 0));
    flotilla_stop(w->c.f, leader);
    produce(w, 10);
    flotilla_run(w->c.f, MARKED_MS);
    take_snapshot(w, BROKER(3));
    flotilla_start(w->c.f, leader);
}

static void start_older_brokers(struct world *w)
{
    restore_all(w);
    for (int n = 1; n < BROKERS; n++) flotilla_start(w->c.f, BROKER(n));
    flotilla_run(w->c.f, 40000);
}

TEST(newest_snapshot_does_not_follow_a_second_leader_of_its_term)
{
    struct world w;
    snapshot_across_an_election(&w);
    start_older_brokers(&w);
    produce(&w, 1); /* at the index and in the term of the ten */
    flotilla_start_all(w.c.f);
    flotilla_run(w.c.f, 5000);
    resolve(&w);
    expect_records(&w, 10);
    world_close(&w);
}

TEST(a_second_leader_of_a_term_is_noticed_although_the_offsets_agree)
{
    struct world w;
    snapshot_across_an_election(&w);
    start_older_brokers(&w);
    produce(&w, 10);
    flotilla_start_all(w.c.f);
    assert_int_not_equal(operator_runs(&w.op, "cluster status --check --wait --timeout 30s"), 0);
    resolve(&w);
    world_close(&w);
}

TEST(newest_snapshot_is_not_replaced_although_only_it_is_outdated)
{
    struct world w;
    snapshot_across_an_election(&w);
    flotilla_run(w.c.f, 15000);
    take_snapshot(&w, CONTROLLER(1));
    start_older_brokers(&w);
    for (int n = 1; n < BROKERS; n++) restart(&w, BROKER(n));
    recover_controller(&w);
    flotilla_start(w.c.f, BROKER(3));
    resolve(&w);
    expect_records(&w, 10);
    world_close(&w);
}

/* The commit names no leader epoch, and no node can tell that another is outdated. */
static void commit_between_snapshots(void *arg, uint64_t seed)
{
    struct world w;
    world_init(&w, seed);
    WANT(w.c.f, operator_runs(&w.op, "topic create orders --place 1 --wait") == 0);
    produce(&w, 10);
    mirror_offsets_commit(&w.c, "early", "orders", 0, 5);
    flotilla_run(w.c.f, 6000);
    take_snapshot(&w, BROKER(1));
    produce(&w, 40);
    mirror_offsets_commit(&w.c, "ahead", "orders", 0, 50);
    /* Otherwise the commit may be on only one of the snapshots, which no mark protects yet. */
    flotilla_run(w.c.f, MARKED_MS);
    for (int i = 1; i < NODES; i++) take_snapshot(&w, w.nodes[i]);
    restore_all(&w);
    for (int n = BROKERS; n >= 1; n--) flotilla_start(w.c.f, BROKER(n));
    run_a_while(&w);
    recover_controller(&w);
    resolve(&w);
    produce(&w, 50);
    /* The first of the new records, which follow a gap. */
    assert_int_equal(mirror_offsets_read(&w.c, "ahead", "orders", 0), 10 + GAP_BURST_OFFSETS);
    assert_int_equal(mirror_offsets_read(&w.c, "early", "orders", 0), 5);
    world_close(&w);
}

TEST(snapshots_of_almost_one_moment_limit_committed_offsets)
{
    sim_for_seeds(1, 3, commit_between_snapshots, NULL);
}
