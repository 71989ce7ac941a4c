/* One raft group under everything at once: crashes that lose unsynced bytes, cuts, slow links, slow
 * disks, pauses, transfers, members that come and go, checkpoints that drop segments. The cluster's
 * oracle checks each step; at the end all faults stop, and it must become even.
 * SIM_SEED=n runs one seed, SIM_SEEDS=n that many, SIM_PRINT=1 shows the traces. */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/rng.h"
#include "tests/lib/c/test.h"
#include "tests/sim/raft/raft_cluster.h"

enum { RUN_MS = 40000, HEAL_MS = 60000, FOR_LONG_MS = 3600000, SEEDS = 12 };

struct storm {
    struct cluster *c;
    struct rng rng;
    uint64_t seed;
    uint64_t next_replica;
    /* what this seed is about: chance of each kind, in 1000 per 20 ms */
    unsigned crash, cut, heal, reset, hint, pause, transfer, change, checkpoint, slow, disk, full,
        stop, compact, depose;
    unsigned writes; /* proposals per 20 ms, at most */
    bool keeps_tombstones;
    bool is_mostly_idle; /* few writes and fewer faults, so that most faults hit a sleeping group */
    size_t rounds_asleep;
    bool is_down[CLUSTER_NODES + 1];
    uint64_t up_at[CLUSTER_NODES + 1];
    size_t crashes, changes, transfers, stops, compactions, deposed;
};

static uint64_t below(struct storm *s, uint64_t n)
{
    return rng_below(&s->rng, n);
}

static bool chance(struct storm *s, unsigned in_thousand)
{
    return below(s, 1000) < in_thousand;
}

static int some_node(struct storm *s)
{
    return 1 + (int)below(s, 4);
}

/* ---- what happens ---- */

static void crash(struct storm *s)
{
    static const enum sim_crash kinds[] = { SIM_KILL, SIM_POWER_LOSS, SIM_CRASH_LOSES_CACHE };
    int node = some_node(s);
    if (s->is_down[node]) return;
    if (chance(s, 150)) {
        sim_process_resume(cluster_process(s->c, node));
        bool stopped = cluster_stop(s->c, node, below(s, 500));
        ASSERT(stopped);
    } else {
        cluster_crash(s->c, node, kinds[below(s, 3)]);
    }
    s->is_down[node] = true;
    s->up_at[node] = sim_now_ms(cluster_sim(s->c)) + 50 + below(s, 4000);
    s->crashes++;
}

static void come_back(struct storm *s)
{
    for (int node = 1; node <= 4; node++)
        if (s->is_down[node] && s->up_at[node] <= sim_now_ms(cluster_sim(s->c))) {
            s->is_down[node] = false;
            sim_disk_set_others(cluster_disk(s->c, node), 0); /* hard states are written anew */
            cluster_restart(s->c, node);
        }
}

static void cut(struct storm *s)
{
    int a = some_node(s), b = some_node(s);
    if (a == b) return;
    switch (below(s, 3)) {
    case 0: cluster_cut(s->c, a, b); break;
    case 1: cluster_cut_both(s->c, a, b); break;
    case 2: cluster_isolate(s->c, a); break;
    }
}

static void slow(struct storm *s)
{
    int a = some_node(s), b = some_node(s);
    static const uint64_t ms[] = { 1, 5, 30, 120 };
    if (a == b) return;
    uint64_t max = ms[below(s, 4)];
    cluster_delay(s->c, a, b, (struct sim_range){ 1, max });
}

static void resume(void *arg)
{
    if (sim_process_is_alive(arg)) sim_process_resume(arg);
}

static void stand_still(struct storm *s)
{
    int node = some_node(s);
    if (s->is_down[node]) return;
    if (chance(s, 500)) {
        sim_process_stall(cluster_process(s->c, node), 50 + below(s, 1500));
        return;
    }
    sim_process_pause(cluster_process(s->c, node));
    sim_at(cluster_sim(s->c), 50 + below(s, 3000), resume, cluster_process(s->c, node));
}

static void disk_hangs(struct storm *s)
{
    sim_disk_fail_next(cluster_disk(s->c, some_node(s)),
                       SIM_OP_WRITE | SIM_OP_SYNC | SIM_OP_SYNCFS | SIM_OP_READ | SIM_OP_RENAME,
                       NULL, 1 + (uint32_t)below(s, 20), SIM_FAULT_HANG, 20 + below(s, 1500));
}

static void make_room(void *arg)
{
    sim_disk_set_others(arg, 0);
}

static void disk_fills(struct storm *s)
{
    struct sim_disk *d = cluster_disk(s->c, some_node(s));
    uint64_t left = below(s, 4) * KIB(16);
    uint64_t used = sim_disk_used(d), size = sim_disk_options(d)->size_bytes;
    if (size > used + left) sim_disk_set_others(d, size - used - left);
    sim_at(cluster_sim(s->c), 500 + below(s, 3000), make_room, d);
}

/* The control plane: a stand-by more, promoted when it caught up, members beyond three removed. */
static void change_at(struct storm *s, uint64_t leader)
{
    struct replica_facts f = cluster_facts(s->c, leader);
    const struct member *m = &f.members[below(s, f.members_n)];
    s->changes++;
    if (m->role == MEMBER_STANDBY) {
        bool away = chance(s, 200);
        cluster_change_begin(s->c, leader, away ? CHANGE_REMOVE : CHANGE_PROMOTE, m->node_id,
                             m->replica_id);
    } else if (f.members_n > 3) {
        cluster_change_begin(s->c, leader, chance(s, 300) ? CHANGE_DEMOTE : CHANGE_REMOVE,
                             m->node_id, m->replica_id);
    } else if (s->next_replica <= CLUSTER_REPLICAS) {
        int node = some_node(s);
        if (s->is_down[node]) return;
        sim_disk_set_others(cluster_disk(s->c, node), 0); /* without room no folder is made */
        cluster_start_newcomer(s->c, node, s->next_replica);
        cluster_change_begin(s->c, leader, CHANGE_ADD_STANDBY, node, s->next_replica++);
    }
}

static void change(struct storm *s)
{
    uint64_t leader = cluster_leader(s->c);
    if (leader != 0) change_at(s, leader);
}

/* A command that was meant for the last leader meets one that is only just elected. */
static void change_early(struct storm *s)
{
    for (uint64_t id = 1; s->change > 0 && id < s->next_replica; id++) {
        struct replica_facts f = cluster_facts(s->c, id);
        if (f.role == REPLICA_LEADER && !f.serving && f.members_n > 3 && chance(s, 500))
            change_at(s, id);
    }
}

/* As the control plane does: a replica ends in the middle of whatever it does, and begins again. */
static void stop_one(struct storm *s)
{
    uint64_t id = 1 + below(s, s->next_replica - 1);
    int node = cluster_node_of(s->c, id);
    if (node == 0 || cluster_replica(s->c, id) == NULL) return;
    sim_process_resume(cluster_process(s->c, node));
    cluster_stop_replica(s->c, node, id);
    if (chance(s, 500)) cluster_run(s->c, below(s, 2000));
    cluster_start_replica(s->c, node, id);
    s->stops++;
}

static void write_some(struct storm *s);
static void read_some(struct storm *s);

/* Cut off and taken for dead, a leader is succeeded long before it notices; then one of the others hears it
 * again, and whoever reads here asks that one. */
static void depose(struct storm *s)
{
    uint64_t leader = cluster_leader(s->c);
    int node = leader == 0 ? 0 : cluster_node_of(s->c, leader), other = some_node(s);
    if (node == 0 || node == other) return;
    cluster_isolate(s->c, node);
    cluster_hint(s->c, node);
    for (uint64_t left = 5 + below(s, 40); left > 0; left--) {
        cluster_run(s->c, 10);
        write_some(s);
    }
    cluster_heal(s->c, node, other);
    read_some(s);
    s->deposed++;
}

static void transfer(struct storm *s)
{
    uint64_t leader = cluster_leader(s->c);
    if (leader == 0) return;
    s->transfers++;
    cluster_transfer_begin(s->c, leader, 0);
}

/* Either segments are dropped, or they are compacted and every key keeps its last value. */
static void checkpoint(struct storm *s)
{
    uint64_t id = 1 + below(s, CLUSTER_REPLICAS);
    struct replica_facts f = cluster_facts(s->c, id);
    cluster_checkpoint(s->c, id, s->compact == 0 ? f.offset_end : 0);
}

static void compact(struct storm *s)
{
    uint64_t id = 1 + below(s, s->next_replica - 1);
    if (cluster_replica(s->c, id) == NULL) return;
    s->compactions++;
    cluster_compact_begin(s->c, id, s->keeps_tombstones ? FOR_LONG_MS : below(s, 5000));
}

static void write_some(struct storm *s)
{
    if (s->is_mostly_idle && !chance(s, s->seed % 2 == 0 ? 8 : 80)) return;
    uint64_t n = below(s, s->writes + 1);
    uint64_t leader = cluster_leader(s->c);
    for (uint64_t i = 0; leader != 0 && i < n; i++)
        if (cluster_propose(s->c, leader, below(s, 4) == 0 ? 2000 : 50) != STATUS_OK) return;
    for (uint64_t id = 1; id <= 5; id++) /* a deposed leader that does not know it yet */
        if (cluster_facts(s->c, id).serving && id != leader) cluster_propose(s->c, id, 20);
}

/* Wherever somebody believes that it leads: the cluster checks that no answer is old. */
static void read_some(struct storm *s)
{
    for (uint64_t id = 1; id < s->next_replica; id++)
        if (cluster_facts(s->c, id).role == REPLICA_LEADER && chance(s, 300))
            cluster_confirm_begin(s->c, id);
}

static void minute(struct storm *s)
{
    struct {
        unsigned chance;
        void (*happens)(struct storm *s);
    } kinds[] = {
        { s->crash, crash },           { s->cut, cut },
        { s->pause, stand_still },     { s->slow, slow },
        { s->transfer, transfer },     { s->change, change },
        { s->checkpoint, checkpoint }, { s->disk, disk_hangs },
        { s->full, disk_fills },       { s->stop, stop_one },
        { s->compact, compact },       { s->depose, depose },
    };
    come_back(s);
    if (chance(s, s->heal)) cluster_heal_all(s->c);
    if (chance(s, s->reset)) cluster_reset_link(s->c, 1, 2);
    if (chance(s, s->hint)) cluster_hint(s->c, some_node(s));
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (chance(s, kinds[i].chance) && (!s->is_mostly_idle || chance(s, 200)))
            kinds[i].happens(s);
    change_early(s);
    write_some(s);
    read_some(s);
    cluster_check_answers(s->c);
    cluster_check_sleep(s->c);
    s->rounds_asleep += cluster_is_asleep(s->c, cluster_leader(s->c));
}

/* ---- a run ---- */

/* Swarm: each seed leaves out some kinds, so that others get room. */
static unsigned some(struct storm *s, unsigned most)
{
    return chance(s, 350) ? 0 : 1 + (unsigned)below(s, most);
}

static void draw(struct storm *s)
{
    s->crash = some(s, 12);
    s->cut = some(s, 15);
    s->heal = 5 + (unsigned)below(s, 30);
    s->reset = some(s, 10);
    s->hint = some(s, 5);
    s->pause = some(s, 8);
    s->slow = some(s, 10);
    s->transfer = some(s, 10);
    s->change = some(s, 25);
    s->checkpoint = some(s, 40);
    s->disk = some(s, 10);
    s->full = chance(s, 700) ? 0 : 1 + (unsigned)below(s, 4);
    s->writes = 1 + (unsigned)below(s, 12);
    s->stop = some(s, 8);
    s->compact = chance(s, 500) ? 0 : 1 + (unsigned)below(s, 60);
    s->depose = some(s, 8);
    s->keeps_tombstones = chance(s, 300);
}

static void calm(struct storm *s)
{
    for (int a = 1; a <= CLUSTER_NODES; a++)
        for (int b = 1; b <= CLUSTER_NODES; b++)
            if (a != b) cluster_delay(s->c, a, b, (struct sim_range){ 1, 1 });
    for (int node = 1; node <= 4; node++) {
        if (cluster_is_alive(s->c, node)) sim_process_resume(cluster_process(s->c, node));
        s->up_at[node] = 0;
        sim_disk_heal(cluster_disk(s->c, node));
        sim_disk_set_others(cluster_disk(s->c, node), 0);
    }
    come_back(s);
    cluster_heal_all(s->c);
    cluster_tell_members(s->c);
}

static void run(void *arg, uint64_t seed)
{
    struct sim_opts so = sim_opts_default();
    so.print = getenv("SIM_PRINT") != NULL;
    so.trace_level = TRACE_DEBUG;
    struct storm s = { .seed = seed, .rng = { seed * 2654435761u + 1 }, .next_replica = 4 };
    size_t *rounds_asleep = arg;
    s.is_mostly_idle = rounds_asleep != NULL;
    draw(&s);
    size_t voters = below(&s, 5) == 0 ? 1 + below(&s, 2) : 3;
    s.c = raft_cluster_new(seed, &(struct cluster_opts){
                                     .voters = voters,
                                     .segment_bytes = chance(&s, 500) ? KIB(16) : KIB(128),
                                     .tail_bytes = chance(&s, 500) ? KIB(4) : MIB(8),
                                     .has_state_files = chance(&s, 500),
                                     .has_cold_keys = true,
                                     .sleeps = true,
                                     .hints = chance(&s, 500),
                                     .datagrams = chance(&s, 150),
                                     .link_ms = { 1, 1 + below(&s, 5) },
                                     .sim = &so,
                                 });
    while (sim_now_ms(cluster_sim(s.c)) < RUN_MS) {
        minute(&s);
        cluster_run(s.c, 20);
    }
    calm(&s);
    cluster_run(s.c, 4000); /* who stands still now comes back */
    bool is_even = cluster_run_until_even(s.c, HEAL_MS);
    struct cluster_writes w = cluster_writes(s.c);
    struct cluster_reads r = cluster_reads(s.c);
    struct replica_facts f = cluster_facts(s.c, cluster_leader(s.c));
    fprintf(stderr,
            "seed=%llu %s proposed=%llu acked=%llu lost=%llu refused=%llu read=%llu old=%llu "
            "term=%u commit=%llu crashes=%zu changes=%zu transfers=%zu stops=%zu compactions=%zu "
            "deposed=%zu members=%zu asleep=%zu\n",
            (unsigned long long)seed, is_even ? "even" : "NOT EVEN", (unsigned long long)w.proposed,
            (unsigned long long)w.acknowledged, (unsigned long long)w.lost,
            (unsigned long long)w.refused, (unsigned long long)r.confirmed,
            (unsigned long long)r.refused, f.term, (unsigned long long)f.commit_index, s.crashes,
            s.changes, s.transfers, s.stops, s.compactions, s.deposed, f.members_n,
            s.rounds_asleep);
    if (!is_even) cluster_print(s.c);
    if (!is_even) sim_print_tail(cluster_sim(s.c), 60);
    assert_true(is_even);
    cluster_check_acknowledged(s.c);
    for (uint64_t id = 1; id < s.next_replica && s.compact > 0; id++)
        if (cluster_facts(s.c, id).last_index == f.last_index) cluster_check_values(s.c, id);
    if (rounds_asleep != NULL) *rounds_asleep += s.rounds_asleep;
    raft_cluster_free(s.c);
}

TEST(a_storm_loses_nothing_and_ends_even)
{
    sim_for_seeds(1, SEEDS, run, NULL);
}

TEST(a_storm_over_a_sleeping_group_loses_nothing_and_ends_even)
{
    size_t rounds_asleep = 0;
    sim_for_seeds(1, SEEDS, run, &rounds_asleep);
    assert_true(rounds_asleep > 0 || getenv("SIM_SEED") != NULL);
}
