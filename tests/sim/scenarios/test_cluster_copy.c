/* A copy of the whole cluster runs at other addresses, beside its original. It has the original's
 * configuration unchanged, or one with only its own addresses. Each seed draws:
 *
 * 1. whether the original is stopped for the copy's start, or runs and is cut off meanwhile;
 * 2. a broker and a controller of the copy that never start, so that their old addresses stay current;
 * 3. restarts of nodes of both clusters.
 *
 * No node of the original ever leaves, and the original has every record and no problem. */
#include "tests/lib/c/test.h"

#include "common/node/node.h"
#include "common/rpc/hello_race.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/two_clusters.h"

enum { BROKERS = 3, AGING_MS = 20000, PATIENCE_MS = 60000 };

static bool exists(struct flotilla *f, int node)
{
    return flotilla_process(f, node) != NULL;
}

static void restart_some_node(struct flotilla *f)
{
    int node = 1 + (int)sim_random(flotilla_sim(f), FLOTILLA_NODES);
    if (!flotilla_is_alive(f, node)) return;
    flotilla_kill(f, node, SIM_KILL);
    flotilla_start(f, node);
}

static bool has_lost_a_node(void *original)
{
    for (int node = 1; node <= FLOTILLA_NODES; node++) {
        const struct node *n = flotilla_node(original, node);
        if (n != NULL && n->identity.standing == STANDING_OUTDATED) return true;
    }
    return false;
}

/* No node of the original remembers a run of the copy. */
static void check_runs(struct flotilla *f, struct flotilla *copy)
{
    for (int node = 1; node <= FLOTILLA_NODES; node++)
        for (int other = 1; other <= FLOTILLA_NODES; other++) {
            const struct node *n = flotilla_node(f, node), *clone = flotilla_node(copy, other);
            if (n == NULL || clone == NULL) continue;
            const struct greeting *seen = acquaintances_find(n->known, clone->identity.process);
            WANT(f, seen == NULL || seen->draw != clone->identity.draw);
        }
}

static void run_beside(void *arg, uint64_t seed)
{
    bool is_unchanged = *(const bool *)arg;
    struct flotilla_opts opts = { .controllers = seed % 3 == 0 ? 1 : 3, .brokers = BROKERS };
    struct served_cluster original = served_cluster_start(flotilla_new(seed, &opts));
    struct flotilla *f = original.f, *copy = flotilla_new_beside(f, "copy-", &opts);
    struct sim *sim = flotilla_sim(f);
    struct sim_operator o = { .f = f, .admin = original.admin, .only_restores_redundancy = true };
    bool is_stopped = sim_random(sim, 3) != 0, is_partial = seed % 2 == 0;
    create(original.client, "orders", 1, BROKERS);
    struct kafka_writer *w =
        kafka_writer_new(original.client, "w", "orders", 0, (struct sim_range){ 100, 500 });
    flotilla_run(f, 6000);

    for (int node = 1; node <= FLOTILLA_NODES; node++) {
        if (!exists(f, node)) continue;
        if (is_stopped) flotilla_stop(f, node);
        flotilla_restore_snapshot(copy, node, flotilla_disk(f, node));
    }
    if (is_unchanged) flotilla_configure_like(copy, f);
    if (!is_stopped) clusters_cut(f, copy);
    for (int node = 1; node <= FLOTILLA_NODES; node++)
        if (exists(f, node) && !(is_partial && (node == BROKER(3) || node == CONTROLLER(3))))
            flotilla_start(copy, node);
    flotilla_run(f, AGING_MS);
    if (!is_partial && !is_unchanged)
        flotilla_settle(copy, PATIENCE_MS); /* so a whole cluster can be moved */

    clusters_heal(f, copy);
    for (int node = 1; node <= FLOTILLA_NODES; node++) {
        if (!exists(f, node) || flotilla_is_alive(f, node)) continue;
        flotilla_start(f, node);
        flotilla_run(f, sim_random(sim, 3000)); /* the copy calls before the other nodes do */
    }
    for (int round = 0; round < 8; round++) {
        if (flotilla_run_until(f, has_lost_a_node, f, 6000))
            fail_msg("a copy of the cluster has made a node of the original outdated");
        check_runs(f, copy);
        restart_some_node(sim_random(sim, 3) == 0 ? copy : f);
    }
    if (!operator_resolves(&o, PATIENCE_MS)) fail_msg("the original has a problem: %s", o.problem);
    WANT(f, kafka_writer_run(w, 5, PATIENCE_MS));
    read_and_check(f, original.client, "orders", w, NULL);
    flotilla_free(copy);
    served_cluster_free(&original);
}

TEST(a_copy_of_the_whole_cluster_never_disturbs_the_original)
{
    sim_for_seeds(1, 12, run_beside, &(bool){ false });
}

TEST(a_copy_with_unchanged_configuration_never_disturbs_the_original)
{
    sim_for_seeds(1, 12, run_beside, &(bool){ true });
}

TEST(a_broker_that_calls_but_cannot_be_called_back_is_listed_with_that_reason)
{
    struct flotilla_opts opts = { .controllers = 1, .brokers = BROKERS };
    struct served_cluster original = served_cluster_start(flotilla_new(1, &opts));
    struct flotilla *f = original.f, *copy = flotilla_new_beside(f, "copy-", &opts);
    struct sim_operator o = { .f = f, .admin = original.admin };
    flotilla_stop(f, BROKER(3));
    sim_cut(flotilla_process(f, CONTROLLER(1)), flotilla_process(f, BROKER(3)), SIM_BOTH_WAYS);
    flotilla_restore_snapshot(copy, BROKER(3), flotilla_disk(f, BROKER(3)));
    flotilla_configure_like(copy, f);
    flotilla_start(copy, BROKER(3));
    flotilla_run(f, AGING_MS);
    json_t *status = operator_reads(&o, "cluster status --json");
    char *text = json_dumps(status, 0);
    WANT(f, strstr(text, HELLO_UNCONFIRMED) != NULL);
    free(text);
    json_decref(status);
    flotilla_free(copy);
    served_cluster_free(&original);
}

/* The steps of docs/operations/restore-snapshots.md, after which the firewall fails. */
TEST(a_rehearsed_restore_works_and_leaves_the_original_alone)
{
    struct flotilla_opts opts = { .controllers = 1, .brokers = BROKERS };
    struct served_cluster original = served_cluster_start(flotilla_new(1, &opts));
    struct flotilla *f = original.f, *copy = flotilla_new_beside(f, "copy-", &opts);
    struct sim_operator o = { .f = f, .admin = original.admin, .only_restores_redundancy = true };
    char text[2048];
    create(original.client, "orders", 1, BROKERS);
    struct kafka_writer *w =
        kafka_writer_new(original.client, "w", "orders", 0, (struct sim_range){ 100, 500 });
    flotilla_run(f, 6000);
    clusters_cut(f, copy);
    flotilla_restore_snapshot(copy, CONTROLLER(1), flotilla_disk(f, CONTROLLER(1)));
    for (int n = 1; n < BROKERS; n++) {
        flotilla_restore_snapshot(copy, BROKER(n), flotilla_disk(f, BROKER(n)));
        flotilla_start(copy, BROKER(n));
    }
    WANT(copy, flotilla_force_recover(copy, CONTROLLER(1), text));
    flotilla_start(copy, CONTROLLER(1));
    flotilla_run(f, AGING_MS);
    WANT(copy, flotilla_partition_leader(copy, "orders", 0) != 0);

    clusters_heal(f, copy);
    flotilla_run(f, AGING_MS);
    for (int node = 1; node <= FLOTILLA_NODES; node++) {
        if (!exists(f, node)) continue;
        flotilla_stop(f, node);
        flotilla_start(f, node);
        WANT(f, !flotilla_run_until(f, has_lost_a_node, f, 6000));
    }
    if (!operator_resolves(&o, PATIENCE_MS)) fail_msg("the original has a problem: %s", o.problem);
    read_and_check(f, original.client, "orders", w, NULL);
    flotilla_free(copy);
    served_cluster_free(&original);
}
