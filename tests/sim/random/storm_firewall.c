/* Faults of the network between nodes, in runs that have a workload.
 *
 * A firewall that answers with resets makes a running process look dead. Its peers then elect a new
 * leader at once, while the old one still believes that it leads. A lost link leaves every partition
 * a majority, but two brokers can no longer call each other. */
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

/* The brokers have given up a silent link by then, and nothing that crossed it is still in flight. */
enum { NOTICED_MS = 5000 };

/* Clients still reach the node. */
static bool firewall(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]);
    for (int i = 1; node != 0 && i <= FLOTILLA_NODES; i++)
        if (i != node && storm_node(s, i) != 0) storm_rejects(s, node, i, a[1]);
    return node != 0;
}

static bool reject(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]), other = storm_node(s, a[1]);
    if (node == 0 || other == 0 || node == other) return false;
    storm_rejects(s, node, other, a[2]);
    return true;
}

struct leaders {
    int from, to; /* brokers */
};

/* Finds partitions of the two topics that different brokers lead. If there are none, it moves one. */
static struct leaders separate_leaders(struct storm *s, const char *from_topic,
                                       const char *to_topic)
{
    uint64_t end_ms = sim_now_ms(s->sim) + STORM_CALM_MS;
    while (sim_now_ms(s->sim) < end_ms) {
        int to = flotilla_partition_leader(s->f, to_topic, 0);
        for (int32_t partition = 0; to != 0 && partition < STORM_PARTITIONS; partition++) {
            int from = flotilla_partition_leader(s->f, from_topic, partition);
            if (from != 0 && from != to) return (struct leaders){ from, to };
        }
        if (to != 0) storm_move(s, to_topic, to + 1);
        flotilla_run(s->f, 1000);
    }
    storm_fail(s, "one broker keeps leading both %s and %s", from_topic, to_topic);
}

bool storm_lose_link(struct storm *s, const char *from_topic, const char *to_topic)
{
    enum lost_link how = (enum lost_link)scenario_setting(s->scenario, SETTING_lost_link);
    if (how == LOST_LINK_NONE) return false;
    struct leaders leaders = separate_leaders(s, from_topic, to_topic);
    struct sim_process *a = flotilla_process(s->f, BROKER(leaders.from));
    struct sim_process *b = flotilla_process(s->f, BROKER(leaders.to));
    if (how == LOST_LINK_DROPS)
        sim_cut(a, b, SIM_BOTH_WAYS);
    else
        sim_reject(a, b);
    tally_corner(s->tally, "links lost between two leaders", 1);
    flotilla_run(s->f, NOTICED_MS);
    return true;
}

void storm_restore_link(struct storm *s)
{
    sim_heal_all(s->sim);
    flotilla_settle(s->f, STORM_CALM_MS);
}

#define NODE { ARGUMENT_NODE, 0, 0 }
#define MS(least, most) { ARGUMENT_MS, (least), (most) }

static const struct verb verbs[] = {
    { "firewall", 3, { NODE, MS(300, 4000) }, firewall, false },
    { "reject", 2, { NODE, NODE, MS(300, 8000) }, reject, false },
};

const struct storm_part firewall_part = {
    .verbs = { .part = "firewall",
               .at = verbs,
               .n = sizeof verbs / sizeof *verbs,
               .scope = VERBS_OF_ANY_WORKLOAD },
};
