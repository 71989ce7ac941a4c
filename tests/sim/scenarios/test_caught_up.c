/* An orchestrator restarts nodes as fast as /readyz/caught-up allows. The invariant: a node that
 * passes has every entry on its disk that was committed before it started, and goes on passing. */
#include "broker/agent/caught_up.h"
#include "broker/broker.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

#define TOPIC "orders"
enum { NODES = 3, PATIENCE_MS = 60000, RESTARTS = 6 };

struct probe {
    struct flotilla *f;
    int node;
    char reason[256];
};

static bool is_broker(int node)
{
    return node > FLOTILLA_CONTROLLERS;
}

static bool passes(void *arg)
{
    struct probe *p = arg;
    if (is_broker(p->node))
        return caught_up_poll(flotilla_broker(p->f, p->node - BROKER(0))->agent, p->reason);
    return controller_has_caught_up(flotilla_controller(p->f, p->node), p->reason);
}

static void await_probe(struct flotilla *f, int node)
{
    struct probe p = { .f = f, .node = node };
    if (!flotilla_run_until(f, passes, &p, PATIENCE_MS)) fail_msg("node %d: %s", node, p.reason);
}

static void expect_failing(struct flotilla *f, int node, const char *words)
{
    struct probe p = { .f = f, .node = node };
    assert_false(flotilla_run_until(f, passes, &p, PATIENCE_MS));
    if (strstr(p.reason, words) == NULL) fail_msg("'%s' is not in: %s", words, p.reason);
}

/* Of the node's replica of the topic, or of the metadata. All zero if it has none. */
static struct replica_facts facts_of(struct flotilla *f, int node)
{
    struct replica_facts facts = { .commit_index = 0 };
    const struct replica *r = NULL;
    if (is_broker(node)) {
        const struct broker *b = flotilla_broker(f, node - BROKER(0));
        const struct cluster_topic *t = cluster_topic_by_name(b->cluster, slice_of_text(TOPIC));
        struct partition *p =
            t != NULL ? catalog_find(b->catalog, t->topic_id, 0, CATALOG_ANY_RAFT_GROUP) : NULL;
        if (p != NULL) r = partition_replica(p);
    } else {
        r = metadata_group_replica(flotilla_controller(f, node)->metadata);
    }
    if (r != NULL) replica_facts(r, &facts);
    return facts;
}

static int peer_of(int node, int steps)
{
    int first = is_broker(node) ? BROKER(1) : CONTROLLER(1);
    return first + (node - first + steps) % NODES;
}

static void delay_peers(struct flotilla *f, int node, struct sim_range us)
{
    for (int i = 1; i < NODES; i++)
        sim_link_delay(flotilla_process(f, node), flotilla_process(f, peer_of(node, i)),
                       SIM_BOTH_WAYS, us);
}

/* Slow links leave time between being ready and having caught up. */
static void start_and_check(struct flotilla *f, int node)
{
    uint64_t committed = 0;
    for (int i = 1; i < NODES; i++) {
        uint64_t index = facts_of(f, peer_of(node, i)).commit_index;
        if (index > committed) committed = index;
    }
    assert_true(committed > 0);
    delay_peers(f, node, (struct sim_range){ 20000, 60000 });
    flotilla_start(f, node);
    await_probe(f, node);
    if (facts_of(f, node).durable_index < committed)
        fail_msg("node %d passes /readyz/caught-up without all committed entries", node);
    delay_peers(f, node, (struct sim_range){ 0, 0 });
}

static void restart_at_random(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 2, 3, 0 });
    create(k, TOPIC, 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", TOPIC, 0, brisk);
    for (int i = 0; i < RESTARTS; i++) {
        int n = 1 + (int)sim_random(flotilla_sim(f), NODES);
        int node = i % 3 == 0 ? CONTROLLER(n) : BROKER(n);
        if (sim_random(flotilla_sim(f), 2) == 0)
            flotilla_stop(f, node);
        else
            flotilla_kill(f, node, SIM_CRASH_LOSES_CACHE);
        WANT(f, kafka_writer_run(w, 200, PATIENCE_MS));
        if (!is_broker(node)) create(k, (const char[]){ (char)('a' + i), '\0' }, 2, 3);
        start_and_check(f, node);
    }
    read_and_check(f, k, TOPIC, w, NULL);
    end(f, k);
}

TEST(a_node_that_passes_has_all_that_was_committed_before_its_start)
{
    sim_for_seeds(1, 6, restart_at_random, NULL);
}

TEST(a_node_keeps_passing_when_all_others_fail)
{
    struct flotilla *f = three_and_three(1);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 0 });
    create(k, TOPIC, 1, 3);
    await_probe(f, BROKER(1));
    await_probe(f, CONTROLLER(1));
    for (int n = 2; n <= NODES; n++) {
        flotilla_kill(f, BROKER(n), SIM_KILL);
        flotilla_kill(f, CONTROLLER(n), SIM_KILL);
    }
    flotilla_run(f, 20000);
    assert_true(passes(&(struct probe){ .f = f, .node = BROKER(1) }));
    assert_true(passes(&(struct probe){ .f = f, .node = CONTROLLER(1) }));
    end(f, k);
}

TEST(a_broker_needs_a_quorum_of_its_partitions_but_no_controller)
{
    struct flotilla *f = begin(1, 1, NODES);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 0 });
    create(k, TOPIC, 1, 3);
    flotilla_run(f, 5000);
    for (int n = 1; n <= NODES; n++) flotilla_stop(f, BROKER(n));
    flotilla_stop(f, CONTROLLER(1));
    flotilla_start(f, BROKER(1));
    expect_failing(f, BROKER(1), "orders-0 has no leader");
    flotilla_start(f, BROKER(2));
    await_probe(f, BROKER(1));
    await_probe(f, BROKER(2));
    end(f, k);
}

TEST(a_broker_waits_for_a_topic_that_was_created_while_it_was_down)
{
    struct flotilla *f = begin(1, 1, NODES);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 0 });
    flotilla_run(f, 2000);
    flotilla_kill(f, BROKER(3), SIM_POWER_LOSS);
    create(k, TOPIC, 1, 3);
    start_and_check(f, BROKER(3));
    end(f, k);
}

static void replace_a_disk(void *arg, uint64_t seed)
{
    struct flotilla *f = begin(seed, 1, NODES);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 2, 3, 0 });
    struct sysadmin *admin = sysadmin_new(f, "admin");
    create(k, TOPIC, 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", TOPIC, 0, brisk);
    WANT(f, kafka_writer_run(w, 50, PATIENCE_MS));
    flotilla_kill(f, BROKER(3), SIM_KILL);
    flotilla_wipe(f, BROKER(3));
    flotilla_start(f, BROKER(3));
    expect_failing(f, BROKER(3), "replace");
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_BROKER_REPLACE);
    char text[1024];
    q.broker_id = 3;
    assert_int_equal(sysadmin_command(admin, &q, PATIENCE_MS, text), 0);
    await_probe(f, BROKER(3));
    flotilla_kill(f, BROKER(1 + (int)(seed % 2)), SIM_KILL);
    WANT(f, kafka_writer_run(w, 50, PATIENCE_MS));
    read_and_check(f, k, TOPIC, w, NULL);
    sysadmin_free(admin);
    end(f, k);
}

TEST(a_broker_with_a_new_disk_passes_only_when_another_may_stop)
{
    sim_for_seeds(1, 4, replace_a_disk, NULL);
}
