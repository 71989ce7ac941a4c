/* Snapshots of data directories return in the middle of a storm, in place of their node or as a clone
 * beside it. Peers lag, and the witnesses and the copy restart. Every checker sees the restored node.
 *
 * The weather can hide all witnesses from a starting copy, which guarantees.md excludes. Such a copy
 * is removed before it opens a replica, so no loss needs an excuse. test_storm_copies.c controls all
 * faults itself, and so can also require that a copy is noticed.
 *
 * I19  A node that was proved outdated takes no part, whichever nodes restart. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/node/node.h"
#include "tests/sim/random/storm.h"

enum { OF_BROKER, OF_CONTROLLER, ROLES };
enum { AGING_MS = 9000, LAG_MS = 1500, RESTARTS = 3, RETRY_MS = 100, ELECTION_MAX_MS = 2000 };

struct snapshot {
    struct storm *storm;
    int node;
    int runs_at; /* `node`, or FLOTILLA_CLONE */
    struct sim_disk *disk;
    uint64_t restored_ms;      /* in place of its node; 0: never */
    struct greeting first_run; /* of a node that starts from it */
};

struct copies {
    struct snapshot of[ROLES];
};

static void take_snapshot(struct storm *s, int node, struct snapshot *out)
{
    const struct node *n = flotilla_node(s->f, node);
    uint64_t age = host_age(n->host) + 2; /* the newer of the file's two values */
    *out = (struct snapshot){ .storm = s,
                              .node = node,
                              .disk = sim_disk_new(s->sim, NULL),
                              .first_run = { .process = n->identity.process,
                                             .folder_id = n->identity.folder_id,
                                             .boot = n->identity.boot + 1,
                                             .age = age,
                                             .age_at_start = age } };
    sim_disk_copy(out->disk, "data", flotilla_disk(s->f, node), "data");
}

static bool has_witness(void *arg)
{
    const struct snapshot *x = arg;
    for (int i = 1; i <= FLOTILLA_NODES; i++) {
        const struct node *n = flotilla_node(x->storm->f, i);
        const struct greeting *seen =
            n != NULL ? acquaintances_latest_run(n->known, &x->first_run) : NULL;
        if (seen != NULL && greeting_is_outdated(&x->first_run, seen)) return true;
    }
    return false;
}

static bool is_member(void *arg)
{
    const struct snapshot *x = arg;
    return flotilla_is_member(x->storm->f, x->runs_at);
}

static bool has_verdict(const struct snapshot *x)
{
    size_t n;
    return sim_disk_peek_durable(flotilla_disk(x->storm->f, x->runs_at), "data/verdict", &n) !=
           NULL;
}

/* I19, P6. False if the copy has started unnoticed. */
static bool stays_out(struct snapshot *x, uint64_t ms)
{
    if (!is_member(x) && !sim_run_until(x->storm->sim, is_member, x, ms)) return true;
    if (has_verdict(x)) storm_fail(x->storm, "a node that was proved outdated takes part again");
    return false;
}

/* Returns whether the node was running. */
static bool cut_power(struct storm *s, int node)
{
    if (!flotilla_is_alive(s->f, node)) return false;
    flotilla_kill(s->f, node, SIM_POWER_LOSS);
    return true;
}

static int some_node(struct storm *s, int role)
{
    return role == OF_BROKER
               ? BROKER(1 + (int)storm_dice(s, (uint64_t)flotilla_brokers(s->f)))
               : CONTROLLER(1 + (int)storm_dice(s, (uint64_t)flotilla_controllers(s->f)));
}

/* One node after the other is down while the copy runs. Returns the one that is down at the end. */
static int run_copy(struct snapshot *x, int down, uint64_t step_ms)
{
    struct storm *s = x->storm;
    flotilla_try_start(s->f, x->runs_at);
    for (int i = 0; stays_out(x, step_ms) && i < RESTARTS; i++) {
        if (!flotilla_is_alive(s->f, down) && !flotilla_try_start(s->f, down)) break;
        if (is_member(x)) continue;
        down = storm_dice(s, 3) == 0 ? x->runs_at : some_node(s, (int)storm_dice(s, ROLES));
        cut_power(s, down);
        if (x->runs_at == storm_bad_broker(s)) storm_loses_one(s, x->node);
    }
    return down;
}

/* False if `node` may no longer lose its data: a partition that a client has created meanwhile has no
 * replica on the peer, and would be left with one of three. */
static bool let_peer_lag(struct storm *s, int node, int peer)
{
    int broker = node - BROKER(0);
    size_t replicas = broker > 0 ? flotilla_folders(s->f, broker) : 0;
    if (cut_power(s, peer)) flotilla_run(s->f, LAG_MS);
    return broker <= 0 || peer == node || flotilla_folders(s->f, broker) <= replicas;
}

static bool roll_back(struct storm *s, const int32_t *a)
{
    int role = a[1];
    struct snapshot *x = &s->copies->of[role];
    if (!flotilla_run_until(s->f, has_witness, x, AGING_MS) ||
        !(role == OF_BROKER ? storm_can_lose_one(s) : storm_can_lose_controller(s)))
        return false;
    if (role == OF_BROKER) storm_loses_one(s, x->node);
    int down = some_node(s, role);
    if (!let_peer_lag(s, x->node, down)) {
        storm_starts_again(s, down, RETRY_MS);
        return false;
    }
    cut_power(s, x->node);
    if (role == OF_BROKER) storm_loses_one(s, x->node);
    flotilla_restore_snapshot(s->f, x->node, x->disk);
    x->restored_ms = sim_now_ms(s->sim);
    x->runs_at = x->node;
    down = run_copy(x, down, (uint64_t)a[0]);
    bool was_noticed = has_verdict(x);
    if (role == OF_BROKER)
        storm_wipes_broker(s, x->node - BROKER(0));
    else
        storm_wipes_controller(s, x->node);
    storm_starts_again(s, down, RETRY_MS);
    return was_noticed;
}

bool storm_has_rolled_back_lately(const struct storm *s, int node)
{
    if (s->copies == NULL) return false;
    const struct snapshot *x = &s->copies->of[node < BROKER(1) ? OF_CONTROLLER : OF_BROKER];
    return x->node == node && x->restored_ms != 0 &&
           sim_now_ms(s->sim) < x->restored_ms + ELECTION_MAX_MS;
}

static bool clone_node(struct storm *s, const int32_t *a)
{
    struct snapshot *x = &s->copies->of[a[1]];
    flotilla_clone(s->f, x->node, x->disk);
    x->runs_at = FLOTILLA_CLONE;
    int down = run_copy(x, FLOTILLA_CLONE, (uint64_t)a[0]);
    cut_power(s, FLOTILLA_CLONE);
    if (down != FLOTILLA_CLONE) storm_starts_again(s, down, RETRY_MS);
    return has_verdict(x);
}

static void begin(struct storm *s)
{
    s->copies = calloc(1, sizeof *s->copies);
    ASSERT(s->copies != NULL);
    take_snapshot(s, storm_bad_broker(s), &s->copies->of[OF_BROKER]);
    take_snapshot(s, storm_bad_controller(s), &s->copies->of[OF_CONTROLLER]);
}

static void end(struct storm *s)
{
    free(s->copies);
    s->copies = NULL;
}

static const struct verb verbs[] = {
    { "roll-back", 14, { { ARGUMENT_MS, 200, 2500 }, { ARGUMENT_NUMBER, 0, 1 } }, roll_back, true },
    { "clone", 8, { { ARGUMENT_MS, 200, 2500 }, { ARGUMENT_NUMBER, 0, 1 } }, clone_node, true },
};

const struct storm_part copies_part = {
    .verbs = { .part = "copies", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .begin = begin,
    .end = end,
};
