/* Several brokers on one machine, and evening out traffic, on whole clusters. The invariants:
 *
 * MA1  No assignment that the controllers choose has two replicas on one machine while a machine with an
 *     open broker has none.
 * MA2  After a rebalance, no broker serves more than 1.2 times the mean traffic.
 * MA3  A steady load then causes no further move. */
#include <stdlib.h>
#include <string.h>

#include "controller/controller.h"
#include "controller/plan/seen.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { PATIENCE_MS = 120000, LOOK_MS = 250 };
enum { PARTITIONS = 300, HOT = 10, BATCH_BYTES = 24 << 10, BATCH_EVERY_MS = 4000 };

struct world {
    struct flotilla *f;
    struct kafka *k;
    struct sysadmin *admin;
    const char *machines; /* NULL while MA1 is not checked */
    struct arena arena;
    struct cluster_status_response status; /* as of the last look */
    int32_t hot[HOT];                      /* partitions of "orders" */
    size_t hot_n;
    uint64_t next_batch_ms;
    bool only_reads; /* so that no replica moves because of the disks */
};

static uint64_t now_ms(const struct world *w)
{
    return sim_now_ms(flotilla_sim(w->f));
}

static void check_machines(const struct world *w)
{
    int leader = flotilla_leader(w->f);
    if (leader == 0 || w->machines == NULL) return;
    const struct wanted *wanted = reconciler_wanted(flotilla_controller(w->f, leader)->reconciler);
    for (size_t i = 0; i < wanted->partitions_n; i++) {
        const struct placement p = wanted_assignment(&wanted->partitions[i]);
        for (size_t a = 0; a < p.n; a++)
            for (size_t b = 0; b < a; b++)
                WANT(w->f,
                     w->machines[p.brokers[a] - 1] != w->machines[p.brokers[b] - 1]); /* MA1 */
    }
}

static bool write_batch(struct world *w, int32_t partition)
{
    static const uint8_t value[BATCH_BYTES];
    const struct record record = { .timestamp_ms = env_wall_ms(w->k->env),
                                   .key = SLICE_NULL,
                                   .value = slice_of(value, sizeof value) };
    return blocking_produce(w->k, "orders", partition,
                            record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN), NULL) == 0;
}

static bool read_last_batch(struct world *w, int32_t partition)
{
    struct arena arena;
    struct fetch_partition_result result;
    int64_t end = blocking_log_end(w->k, "orders", partition);
    arena_init(&arena, MIB(1));
    bool has_read =
        end > 0 && blocking_fetch(w->k, "orders", partition, end - 1, &arena, &result) == 0;
    arena_close(&arena);
    return has_read;
}

static void make_traffic_if_due(struct world *w)
{
    if (now_ms(w) < w->next_batch_ms) return;
    w->next_batch_ms += BATCH_EVERY_MS;
    for (size_t i = 0; i < w->hot_n; i++)
        while (!(w->only_reads ? read_last_batch : write_batch)(w, w->hot[i]))
            flotilla_run(w->f, LOOK_MS);
}

static void run(struct world *w, uint64_t ms)
{
    for (uint64_t until_ms = now_ms(w) + ms; now_ms(w) < until_ms;) {
        flotilla_run(w->f, LOOK_MS);
        check_machines(w);
        make_traffic_if_due(w);
    }
}

static void look(struct world *w)
{
    uint64_t until_ms = now_ms(w) + PATIENCE_MS;
    do {
        WANT(w->f, now_ms(w) < until_ms);
        run(w, LOOK_MS);
        arena_close(&w->arena);
        arena_init(&w->arena, MIB(16));
    } while (!sysadmin_status(w->admin, &w->arena, &w->status));
}

static bool is_at_rest(const struct cluster_status_response *s, uint32_t brokers)
{
    for (uint32_t i = 0; i < s->operations.n; i++)
        if (s->operations.at[i].state < CLUSTER_STATUS_OPERATION_STATE_HOLDING) return false;
    for (uint32_t i = 0; i < s->partitions.n; i++)
        if (s->partitions.at[i].verdict != CLUSTER_STATUS_VERDICT_SETTLED) return false;
    for (uint32_t i = 0; i < s->brokers.n; i++)
        if (!s->brokers.at[i].is_connected && !slice_equal_text(s->brokers.at[i].state, "removed"))
            return false;
    return s->brokers.n == brokers;
}

static void await_rest(struct world *w, uint32_t brokers)
{
    uint64_t until_ms = now_ms(w) + PATIENCE_MS;
    for (look(w); !is_at_rest(&w->status, brokers); look(w)) WANT(w->f, now_ms(w) < until_ms);
}

static void order(struct world *w, enum admin_command_kind kind, int32_t broker)
{
    struct admin_command_request q = sysadmin_request(kind);
    char text[512] = "";
    q.broker_id = broker;
    for (int tries = 0; sysadmin_command(w->admin, &q, 3000, text) != 0; tries++) {
        if (tries == 20) fail_msg("%s: %s", admin_command_kind_text(kind), text);
        run(w, 500);
    }
}

/* Returns the number of moves. */
static int rebalance(struct world *w)
{
    order(w, ADMIN_COMMAND_KIND_REBALANCE, -1);
    await_rest(w, (uint32_t)flotilla_brokers(w->f));
    return w->status.operations.at[w->status.operations.n - 1].moves_done;
}

static void world_begin(struct world *w, uint64_t seed, const struct flotilla_opts *opts,
                        int brokers_started)
{
    *w = (struct world){ .f = flotilla_new(seed, opts) };
    arena_init(&w->arena, MIB(16));
    for (int i = 1; i <= opts->controllers; i++) flotilla_start(w->f, CONTROLLER(i));
    for (int i = 1; i <= brokers_started; i++) flotilla_start(w->f, BROKER(i));
    flotilla_settle(w->f, PATIENCE_MS);
    w->k = kafka_new(w->f, "client", (int[]){ 1, 2, 3, 4, 5, 6, 0 });
    w->admin = sysadmin_new(w->f, "operator");
    await_rest(w, (uint32_t)brokers_started);
}

static void world_end(struct world *w)
{
    arena_close(&w->arena);
    sysadmin_free(w->admin);
    end(w->f, w->k);
}

/* ---- machines ---- */

static size_t sharing(const struct world *w)
{
    size_t n = 0;
    for (uint32_t i = 0; i < w->status.partitions.n; i++)
        n += w->status.partitions.at[i].shares_machine;
    return n;
}

static void lose_controller_leader(struct world *w)
{
    run(w, sim_random(flotilla_sim(w->f), 1000));
    int leader = flotilla_leader(w->f);
    if (leader == 0) return;
    flotilla_kill(w->f, CONTROLLER(leader), SIM_POWER_LOSS);
    flotilla_start(w->f, CONTROLLER(leader));
}

static void grow_from_two_machines(void *arg, uint64_t seed)
{
    static const char machines[] = "aabbcc";
    struct world w;
    world_begin(&w, seed,
                &(struct flotilla_opts){ .controllers = 3, .brokers = 6, .machines = machines }, 4);
    create(w.k, "orders", 4, 3);
    struct kafka_writer *writer =
        kafka_writer_new(w.k, "w", "orders", 0, (struct sim_range){ 100, 400 });
    await_rest(&w, 4);
    assert_int_equal(sharing(&w), 0); /* there is no choice yet */

    flotilla_start(w.f, BROKER(5));
    flotilla_start(w.f, BROKER(6));
    await_rest(&w, 6);
    assert_int_equal(sharing(&w), 4);
    order(&w, ADMIN_COMMAND_KIND_REBALANCE, -1);
    lose_controller_leader(&w);
    await_rest(&w, 6);
    assert_int_equal(sharing(&w), 0);

    w.machines = machines;
    create(w.k, "payments", 4, 3);
    order(&w, ADMIN_COMMAND_KIND_BROKER_DECOMMISSION, 1 + (int32_t)(seed % 4));
    lose_controller_leader(&w);
    await_rest(&w, 6);

    flotilla_kill(w.f, BROKER(5), SIM_POWER_LOSS);
    flotilla_kill(w.f, BROKER(6), SIM_POWER_LOSS);
    WANT(w.f, kafka_writer_run(writer, 5, PATIENCE_MS));
    read_and_check(w.f, w.k, "orders", writer, NULL);
    world_end(&w);
}

TEST(replicas_spread_over_machines_and_survive_the_loss_of_one)
{
    sim_for_seeds(1, 2, grow_from_two_machines, NULL);
}

/* ---- traffic ---- */

static size_t most_hot_leaders(const struct world *w)
{
    size_t led[FLOTILLA_BROKERS + 1] = { 0 }, most = 0;
    for (size_t i = 0; i < w->hot_n; i++)
        if (++led[w->status.partitions.at[w->hot[i]].leader_broker_id] > most) most++;
    return most;
}

static uint64_t newest_replica(const struct world *w)
{
    uint64_t newest = 0;
    for (uint32_t i = 0; i < w->status.partitions.n; i++)
        for (uint32_t j = 0; j < w->status.partitions.at[i].replicas.n; j++) {
            uint64_t id = w->status.partitions.at[i].replicas.at[j].replica_id;
            if (id > newest) newest = id;
        }
    return newest;
}

/* Some of the six brokers have no replica of a hot partition, so leaderships alone cannot even them. */
TEST(a_rebalance_moves_leaders_at_once_and_replicas_when_the_traffic_lasts)
{
    struct world w;
    world_begin(&w, 1, &(struct flotilla_opts){ .controllers = 1, .brokers = 6 }, 6);
    create(w.k, "orders", PARTITIONS, 3);
    await_rest(&w, 6);
    for (int32_t i = 0; i < PARTITIONS && w.hot_n < HOT; i++)
        if (w.status.partitions.at[i].leader_broker_id <= 2) w.hot[w.hot_n++] = i;
    assert_int_equal(most_hot_leaders(&w), HOT / 2);
    uint64_t replica_before = newest_replica(&w);
    w.next_batch_ms = now_ms(&w);

    run(&w, 45000); /* the disks still differ too little for a move */
    assert_true(rebalance(&w) > 0);
    assert_in_range(most_hot_leaders(&w), 3, 4);
    assert_int_equal(newest_replica(&w), replica_before);

    w.only_reads = true;
    run(&w, 295000);
    assert_true(rebalance(&w) > 0);
    WANT(w.f, 10 * most_hot_leaders(&w) * 6 <= 12 * HOT); /* MA2 */
    for (int round = 0; round < 3; round++) {
        run(&w, 20000);
        WANT(w.f, rebalance(&w) == 0); /* MA3 */
    }
    world_end(&w);
}
