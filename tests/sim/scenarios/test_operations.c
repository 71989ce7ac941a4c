/* Rebalancing, decommissioning, maintenance, replication changes, cancelling and throttling, on whole
 * clusters under load. These invariants are checked on the controller leader while a test waits:
 *
 * O1  A broker that is being decommissioned gets no new replica.
 * O2  No partition has fewer recorded voters than both its old and its new replication factor.
 * O3  A removed broker has no replica.
 *
 * Every test ends by checking that each acknowledged record is in the log once. */
#include <stdlib.h>

#include "controller/controller.h"
#include "controller/plan/seen.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { PATIENCE_MS = 120000, LOOK_MS = 200, MAINTAINED = 2 };

struct world {
    struct flotilla *f;
    struct sim *sim;
    struct kafka *k;
    struct sysadmin *admin;
    struct kafka_writer *writer; /* of orders-0 */
    size_t voters_min;
    uint64_t newest_replica[FLOTILLA_BROKERS + 1]; /* when the broker was closed; 0: it is open */
    struct arena arena;
    struct cluster_status_response status; /* as of the last look */
};

/* ---- invariants ---- */

static void check_broker(struct world *w, const struct wanted *wanted, int32_t broker)
{
    const struct wanted_broker *b = wanted_broker_find(wanted, broker);
    uint64_t newest = 1;
    for (size_t i = 0; i < wanted->partitions_n; i++)
        for (size_t j = 0; j < wanted->partitions[i].n; j++) {
            const struct wanted_replica *r = &wanted->partitions[i].replicas[j];
            if (r->broker != broker) continue;
            WANT(w->f, b != NULL); /* O3 */
            if (r->replica_id > newest) newest = r->replica_id;
        }
    uint64_t *at_closing = &w->newest_replica[broker];
    if (b == NULL || !b->place.is_closed)
        *at_closing = 0;
    else if (*at_closing == 0)
        *at_closing = newest;
    WANT(w->f, *at_closing == 0 || newest <= *at_closing); /* O1 */
}

static void check_invariants(struct world *w)
{
    int leader = flotilla_leader(w->f);
    if (leader == 0) return;
    const struct wanted *wanted = reconciler_wanted(flotilla_controller(w->f, leader)->reconciler);
    for (int32_t broker = 1; broker <= FLOTILLA_BROKERS; broker++) check_broker(w, wanted, broker);
    for (size_t i = 0; i < wanted->partitions_n; i++) {
        size_t voters = 0;
        for (size_t j = 0; j < wanted->partitions[i].n; j++)
            voters += wanted->partitions[i].replicas[j].voter;
        WANT(w->f, voters >= w->voters_min); /* O2 */
    }
}

/* ---- the operator ---- */

static void look(struct world *w)
{
    uint64_t until_ms = sim_now_ms(w->sim) + PATIENCE_MS;
    do {
        WANT(w->f, sim_now_ms(w->sim) < until_ms);
        flotilla_run(w->f, LOOK_MS);
        check_invariants(w);
        arena_close(&w->arena);
        arena_init(&w->arena, MIB(16));
    } while (!sysadmin_status(w->admin, &w->arena, &w->status));
}

static const struct cluster_status_operation *newest_operation(const struct world *w)
{
    static const struct cluster_status_operation none = { .broker_id = -1 };
    return w->status.operations.n > 0 ? &w->status.operations.at[w->status.operations.n - 1]
                                      : &none;
}

static bool is_at_rest(const struct world *w)
{
    for (uint32_t i = 0; i < w->status.operations.n; i++)
        if (w->status.operations.at[i].state < CLUSTER_STATUS_OPERATION_STATE_HOLDING) return false;
    for (uint32_t i = 0; i < w->status.partitions.n; i++)
        if (w->status.partitions.at[i].verdict != CLUSTER_STATUS_VERDICT_SETTLED) return false;
    return true;
}

static void give_up_after(struct world *w, uint64_t until_ms, const char *what)
{
    if (sim_now_ms(w->sim) < until_ms) return;
    struct slice detail = newest_operation(w)->detail;
    flotilla_print(w->f);
    fail_msg("never true: %s (%.*s)", what, (int)detail.n,
             detail.n > 0 ? (const char *)detail.at : "");
}

#define AWAIT(w, condition)                                                                        \
    for (uint64_t until_ms = sim_now_ms((w)->sim) + PATIENCE_MS; look(w), !(condition);)           \
    give_up_after(w, until_ms, #condition)

/* Repeats the command while no controller answers it. */
static void order(struct world *w, struct admin_command_request q)
{
    char text[512] = "";
    for (int tries = 0; sysadmin_command(w->admin, &q, 3000, text) != 0; tries++) {
        if (tries == 20) fail_msg("%s: %s", admin_command_kind_text(q.kind), text);
        flotilla_run(w->f, 500);
    }
}

static void order_on_broker(struct world *w, enum admin_command_kind kind, int32_t broker)
{
    struct admin_command_request q = sysadmin_request(kind);
    q.broker_id = broker;
    order(w, q);
}

static struct admin_command_request on_orders(enum admin_command_kind kind)
{
    struct admin_command_request q = sysadmin_request(kind);
    q.topic = slice_of_text("orders");
    q.partition = 0;
    return q;
}

static void reassign(struct world *w, struct placement to)
{
    struct admin_command_request q = on_orders(ADMIN_COMMAND_KIND_PARTITION_REASSIGN);
    q.brokers = (struct int32_array){ .at = to.brokers, .n = (uint32_t)to.n };
    order(w, q);
}

static void set(struct world *w, enum sysadmin_resource type, const char *name, const char *key,
                const char *value)
{
    assert_int_equal(sysadmin_set(w->admin, type, name, key, value), 0);
    flotilla_run(w->f, LOOK_MS);
}

static const struct cluster_status_broker *broker_at(const struct world *w, int broker)
{
    return &w->status.brokers.at[broker - 1];
}

static bool is_even(const struct world *w)
{
    for (uint32_t i = 0; i < w->status.brokers.n; i++)
        for (uint32_t j = 0; j < w->status.brokers.n; j++) {
            const struct cluster_status_broker *a = &w->status.brokers.at[i],
                                               *b = &w->status.brokers.at[j];
            if (a->replicas > b->replicas + 1 || a->leaders > b->leaders + 1) return false;
        }
    return true;
}

/* One decimal digit for each assigned broker of the partition, in order. */
static int assignment_of(const struct world *w, uint32_t partition)
{
    const struct cluster_status_replica_array *replicas =
        &w->status.partitions.at[partition].replicas;
    int digits = 0;
    for (uint32_t i = 0; i < replicas->n; i++)
        if (replicas->at[i].is_wanted) digits = 10 * digits + replicas->at[i].broker_id;
    return digits;
}

static bool detail_has(const struct world *w, const char *words)
{
    struct slice detail = newest_operation(w)->detail;
    return detail.n > 0 && memmem(detail.at, detail.n, words, strlen(words)) != NULL;
}

/* ---- worlds ---- */

/* The topic is created on the first three brokers, before the others start. */
static void world_begin(struct world *w, uint64_t seed, const struct flotilla_opts *o,
                        int32_t partitions)
{
    *w = (struct world){ .f = flotilla_new(seed, o), .voters_min = 3 };
    w->sim = flotilla_sim(w->f);
    arena_init(&w->arena, MIB(16));
    for (int i = 1; i <= o->controllers; i++) flotilla_start(w->f, CONTROLLER(i));
    for (int i = 1; i <= 3; i++) flotilla_start(w->f, BROKER(i));
    flotilla_settle(w->f, PATIENCE_MS);
    w->k = kafka_new(w->f, "client", (int[]){ 1, 2, 3, 0 });
    w->admin = sysadmin_new(w->f, "operator");
    create(w->k, "orders", partitions, 3);
    w->writer = kafka_writer_new(w->k, "w", "orders", 0, (struct sim_range){ 50, 300 });
    for (int i = 4; i <= o->brokers; i++) flotilla_start(w->f, BROKER(i));
    AWAIT(w, is_at_rest(w) && (int)w->status.brokers.n == o->brokers &&
                 broker_at(w, o->brokers)->is_connected);
}

static void world_end(struct world *w)
{
    read_and_check(w->f, w->k, "orders", w->writer, NULL);
    arena_close(&w->arena);
    sysadmin_free(w->admin);
    end(w->f, w->k);
}

/* Returns the size of orders-0, to which nothing is written afterwards. */
static uint64_t fill(struct world *w)
{
    kafka_writer_rush(w->writer, 1000);
    flotilla_run(w->f, 1000);
    kafka_writer_stop(w->writer);
    flotilla_run(w->f, 6000); /* until the brokers have reported it */
    look(w);
    return w->status.partitions.at[0].replicas.at[0].size_bytes;
}

/* ---- under faults ---- */

/* One node fails for a while, at a random moment. Half of the time it is the controller leader. */
static void inject_fault(struct world *w)
{
    flotilla_run(w->f, sim_random(w->sim, 700));
    int brokers = flotilla_brokers(w->f), leader = flotilla_leader(w->f);
    int node = leader != 0 && sim_random(w->sim, 2) == 0
                   ? CONTROLLER(leader)
                   : BROKER(1 + (int)sim_random(w->sim, (uint64_t)brokers));
    uint64_t kind = sim_random(w->sim, 3);
    if (kind < 2) flotilla_kill(w->f, node, kind == 0 ? SIM_KILL : SIM_POWER_LOSS);
    for (int other = 1; kind == 2 && other <= BROKER(brokers); other++)
        if (other != node && (other <= flotilla_controllers(w->f) || other >= BROKER(1)))
            sim_cut(flotilla_process(w->f, node), flotilla_process(w->f, other), SIM_BOTH_WAYS);
    for (uint64_t looks = 1 + sim_random(w->sim, 12); looks > 0; looks--) {
        flotilla_run(w->f, LOOK_MS);
        if (kind < 2) check_invariants(w); /* a leader that is cut off has outdated tables */
    }
    sim_heal_all(w->sim);
    if (kind < 2) flotilla_start(w->f, node);
    AWAIT(w, node < BROKER(1) || broker_at(w, node - BROKER(0))->is_connected);
}

static void grow_and_shrink(void *arg, uint64_t seed)
{
    struct world w;
    world_begin(&w, seed, &(struct flotilla_opts){ .controllers = 3, .brokers = 5 }, 5);
    order(&w, sysadmin_request(ADMIN_COMMAND_KIND_REBALANCE));
    inject_fault(&w);
    inject_fault(&w);
    AWAIT(&w, is_at_rest(&w) && is_even(&w));

    struct admin_command_request q = on_orders(ADMIN_COMMAND_KIND_TOPIC_REPLICATION);
    q.replication = 4;
    order(&w, q);
    inject_fault(&w);
    AWAIT(&w, is_at_rest(&w));
    w.voters_min = 4;

    int leaving = 1 + (int)sim_random(w.sim, 5);
    order_on_broker(&w, ADMIN_COMMAND_KIND_BROKER_DECOMMISSION, leaving);
    inject_fault(&w);
    AWAIT(&w, is_at_rest(&w));
    assert_true(slice_equal_text(broker_at(&w, leaving)->state, "removed"));
    world_end(&w);
}

TEST(operations_finish_under_faults)
{
    sim_for_seeds(1, 3, grow_and_shrink, NULL);
}

/* The cancellation arrives at any step of the move, also while an original replica is being removed. */
static void move_and_cancel(void *arg, uint64_t seed)
{
    struct world w;
    char text[512];
    world_begin(&w, seed, &(struct flotilla_opts){ .controllers = 3, .brokers = 5 }, 1);
    for (int round = 0; round < 6; round++) {
        struct admin_command_request q = on_orders(ADMIN_COMMAND_KIND_REASSIGNMENT_CANCEL);
        int original = assignment_of(&w, 0), target = original == 123 ? 452 : 123;
        reassign(&w, (struct placement){ { target / 100, target / 10 % 10, target % 10 }, 3 });
        flotilla_run(w.f, sim_random(w.sim, 1200));
        int error = sysadmin_command(w.admin, &q, PATIENCE_MS, text);
        if (round % 3 == 2) inject_fault(&w);
        AWAIT(&w, is_at_rest(&w));
        assert_int_equal(assignment_of(&w, 0), error == 0 ? original : target);
    }
    world_end(&w);
}

TEST(a_cancellation_at_any_step_restores_the_original_replicas)
{
    sim_for_seeds(1, 3, move_and_cancel, NULL);
}

/* ---- scripted ---- */

TEST(a_decommission_closes_the_broker_and_recommission_returns_its_replicas)
{
    struct world w;
    world_begin(&w, 1, &(struct flotilla_opts){ .controllers = 1, .brokers = 4 }, 3);
    fill(&w);
    int before[] = { assignment_of(&w, 0), assignment_of(&w, 1), assignment_of(&w, 2) };
    set(&w, SYSADMIN_BROKER, "4", "follower.replication.throttled.rate", "100");
    set(&w, SYSADMIN_TOPIC, "orders", "follower.replication.throttled.replicas", "0:4");
    order_on_broker(&w, ADMIN_COMMAND_KIND_BROKER_DECOMMISSION, 1);
    AWAIT(&w, newest_operation(&w)->moves_done == 2);
    create(w.k, "payments", 4, 3);
    look(&w);
    assert_int_equal(broker_at(&w, 1)->replicas, 0);
    order_on_broker(&w, ADMIN_COMMAND_KIND_BROKER_RECOMMISSION, 1);
    AWAIT(&w, is_at_rest(&w));
    for (uint32_t i = 0; i < 3; i++) assert_int_equal(assignment_of(&w, i), before[i]);
    assert_int_equal(newest_operation(&w)->state, CLUSTER_STATUS_OPERATION_STATE_CANCELLED);
    world_end(&w);
}

TEST(a_blocked_decommission_says_why_and_goes_on_when_it_can)
{
    struct world w;
    world_begin(&w, 1, &(struct flotilla_opts){ .controllers = 1, .brokers = 4 }, 2);
    flotilla_kill(w.f, BROKER(4), SIM_KILL);
    AWAIT(&w, !broker_at(&w, 4)->is_connected);
    order_on_broker(&w, ADMIN_COMMAND_KIND_BROKER_DECOMMISSION, 1);
    AWAIT(&w, newest_operation(&w)->state == CLUSTER_STATUS_OPERATION_STATE_BLOCKED);
    assert_true(detail_has(&w, "no broker can take a replica of orders-0"));
    flotilla_kill(w.f, BROKER(1), SIM_KILL);
    flotilla_start(w.f, BROKER(4));
    AWAIT(&w, is_at_rest(&w));
    assert_true(slice_equal_text(broker_at(&w, 1)->state, "removed"));
    world_end(&w);
}

TEST(a_cancellation_returns_nothing_to_a_broker_that_is_being_decommissioned)
{
    struct world w;
    char text[512];
    struct admin_command_request q = on_orders(ADMIN_COMMAND_KIND_REASSIGNMENT_CANCEL);
    world_begin(&w, 1, &(struct flotilla_opts){ .controllers = 1, .brokers = 4 }, 1);
    fill(&w);
    set(&w, SYSADMIN_BROKER, "", "replica.transfer.rate", "100");
    reassign(&w, (struct placement){ { 1, 2, 4 }, 3 });
    order_on_broker(&w, ADMIN_COMMAND_KIND_BROKER_DECOMMISSION, 3);
    assert_int_not_equal(sysadmin_command(w.admin, &q, PATIENCE_MS, text), 0);
    assert_non_null(strstr(text, "is being decommissioned"));
    uint64_t start_ms = sim_now_ms(w.sim);
    set(&w, SYSADMIN_BROKER, "", "replica.transfer.rate", NULL);
    AWAIT(&w, is_at_rest(&w));
    assert_true(sim_now_ms(w.sim) - start_ms < 8000); /* the pause of the old rate has ended */
    assert_true(slice_equal_text(broker_at(&w, 3)->state, "removed"));
    world_end(&w);
}

TEST(maintenance_keeps_leadership_away_across_restarts_and_then_returns_it)
{
    struct world w;
    world_begin(&w, 1, &(struct flotilla_opts){ .controllers = 1, .brokers = 3 }, 6);
    order_on_broker(&w, ADMIN_COMMAND_KIND_MAINTENANCE_BEGIN, MAINTAINED);
    AWAIT(&w, newest_operation(&w)->state == CLUSTER_STATUS_OPERATION_STATE_HOLDING);
    assert_int_equal(broker_at(&w, MAINTAINED)->leaders, 0);
    AWAIT(&w, broker_at(&w, 1)->leaders == 3 && broker_at(&w, 3)->leaders == 3);
    flotilla_stop(w.f, CONTROLLER(1));
    flotilla_stop(w.f, BROKER(MAINTAINED));
    flotilla_start(w.f, CONTROLLER(1));
    flotilla_start(w.f, BROKER(MAINTAINED));
    for (int i = 0; i < 50; i++) {
        look(&w);
        assert_int_equal(broker_at(&w, MAINTAINED)->leaders, 0);
    }
    order_on_broker(&w, ADMIN_COMMAND_KIND_MAINTENANCE_END, MAINTAINED);
    AWAIT(&w, is_at_rest(&w));
    assert_int_equal(broker_at(&w, MAINTAINED)->leaders, 2);
    world_end(&w);
}

TEST(auto_rebalance_fills_a_new_broker_and_replaces_one_that_stays_away)
{
    struct world w;
    struct flotilla_opts o = { .controllers = 1,
                               .brokers = 4,
                               .controller_sets = { "auto_rebalance=true", "evacuate_after=10s" } };
    world_begin(&w, 1, &o, 4);
    AWAIT(&w, is_at_rest(&w) && is_even(&w));

    order_on_broker(&w, ADMIN_COMMAND_KIND_MAINTENANCE_BEGIN, MAINTAINED);
    flotilla_stop(w.f, BROKER(MAINTAINED));
    flotilla_run(w.f, 20000);
    look(&w);
    assert_int_equal(broker_at(&w, MAINTAINED)->replicas, 3);
    flotilla_start(w.f, BROKER(MAINTAINED));
    order_on_broker(&w, ADMIN_COMMAND_KIND_MAINTENANCE_END, MAINTAINED);
    AWAIT(&w, is_at_rest(&w));

    uint64_t killed_ms = sim_now_ms(w.sim);
    flotilla_kill(w.f, BROKER(1), SIM_KILL);
    AWAIT(&w, broker_at(&w, 1)->replicas < 3);
    assert_true(sim_now_ms(w.sim) - killed_ms >= 8000); /* counted from its last heartbeat */
    AWAIT(&w, is_at_rest(&w) && broker_at(&w, 1)->replicas == 0);
    flotilla_start(w.f, BROKER(1));
    AWAIT(&w, is_at_rest(&w) && is_even(&w));
    world_end(&w);
}

TEST(nothing_moves_unless_auto_rebalance_is_set)
{
    struct world w;
    struct flotilla_opts o = { .controllers = 1,
                               .brokers = 4,
                               .controller_sets = { "evacuate_after=1s" } };
    world_begin(&w, 1, &o, 2);
    flotilla_kill(w.f, BROKER(1), SIM_KILL);
    flotilla_run(w.f, 15000);
    look(&w);
    assert_int_equal(w.status.operations.n, 0);
    world_end(&w);
}

/* Also checks the estimate that the status gives halfway. */
static uint64_t time_move_ms(struct world *w, int32_t to, uint64_t size_bytes)
{
    uint64_t start_ms = sim_now_ms(w->sim), expected_end_ms = 0;
    reassign(w, (struct placement){ { 1, 2, to }, 3 });
    for (look(w); !is_at_rest(w); look(w)) {
        const struct cluster_status_operation *o = newest_operation(w);
        give_up_after(w, start_ms + PATIENCE_MS, "the move ends");
        if (expected_end_ms == 0 && o->remaining_ms > 0 && o->bytes_left < size_bytes / 2)
            expected_end_ms = sim_now_ms(w->sim) + (uint64_t)o->remaining_ms;
    }
    uint64_t now_ms = sim_now_ms(w->sim);
    if (now_ms - start_ms > 10000) assert_in_range(expected_end_ms, now_ms - 4000, now_ms + 4000);
    return now_ms - start_ms;
}

TEST(each_throttle_paces_the_transfers_that_it_names)
{
    struct world w;
    char rate[32];
    world_begin(&w, 1, &(struct flotilla_opts){ .controllers = 1, .brokers = 4 }, 1);
    uint64_t size = fill(&w);
    snprintf(rate, sizeof rate, "%llu", (unsigned long long)size / 12);
    set(&w, SYSADMIN_BROKER, "", "replica.transfer.rate", rate);
    assert_in_range(time_move_ms(&w, 4, size), 10000, 16000);
    set(&w, SYSADMIN_BROKER, "", "replica.transfer.rate", NULL);

    set(&w, SYSADMIN_BROKER, "1", "leader.replication.throttled.rate", rate);
    set(&w, SYSADMIN_TOPIC, "orders", "leader.replication.throttled.replicas", "0:2,1:1");
    assert_in_range(time_move_ms(&w, 3, size), 0, 5000);
    set(&w, SYSADMIN_TOPIC, "orders", "leader.replication.throttled.replicas", "0:2,0:1");
    assert_in_range(time_move_ms(&w, 4, size), 10000, 16000);
    world_end(&w);
}
