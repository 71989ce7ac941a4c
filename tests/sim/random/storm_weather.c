/* What happens to a cluster without anybody's doing: processes, machines, networks, disks and clocks
 * fail, and some time later they are well again.
 *
 * Nothing here loses what was synced, for ever: whatever comes of it is the product's to bear. */
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/node/node.h"
#include "common/raft/host_private.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

enum {
    FULL_ROOM_BYTES_MAX = 256 << 10, /* what a full disk still has */
    LOW_ROOM_BYTES = 900 << 10,      /* a little less than low_disk */
    SLOW_PPM = 200000,
    SLOW_MS = 700,
    RESET_PPM = 20000,
    RETRY_MS = 500, /* a supervisor that starts a process anew */
};

/* A stand-by that is about to become a voter. */
struct recruit {
    bool is_awaited;
    int32_t partition;
    uint64_t replica_id;
    int leader, broker;
    int32_t away_ms;
};

struct weather {
    struct storm *s;
    struct recruit recruit;
    const char *ends_by[FLOTILLA_NODES + 1]; /* the deed that waits at its disk; NULL: none */
    bool has_hung[FLOTILLA_NODES + 1];
    /* An error that nobody heard of is told to whoever syncs that file next, also after a restart. */
    bool has_met_errors[FLOTILLA_NODES + 1];
    size_t due; /* blows that are not undone yet */
};

/* ---- what undoes a blow ---- */

struct later {
    struct weather *w;
    void (*undo)(struct later *l);
    int node, other;
};

static void undo_now(void *arg)
{
    struct later *l = arg;
    struct weather *w = l->w;
    l->undo(l);
    free(l);
    w->due--;
}

static bool undo_after(struct storm *s, int32_t ms, void (*undo)(struct later *l), int node,
                       int other)
{
    struct later *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    *l = (struct later){ s->weather, undo, node, other };
    s->weather->due++;
    sim_at(s->sim, (uint64_t)ms, undo_now, l);
    return true;
}

/* ---- processes ---- */

/* As a supervisor does it: again and again, if there is no room to begin. */
static void come_back(struct later *l)
{
    struct storm *s = l->w->s;
    if (flotilla_is_alive(s->f, l->node)) return;
    if (!flotilla_try_start(s->f, l->node)) undo_after(s, RETRY_MS, come_back, l->node, 0);
}

static bool end(struct storm *s, int node, enum sim_crash how, int32_t away_ms)
{
    if (node == 0 || !flotilla_is_alive(s->f, node)) return false;
    flotilla_kill(s->f, node, how);
    return undo_after(s, away_ms, come_back, node, 0);
}

static void disk_is_well(struct storm *s, int node)
{
    sim_disk_heal(flotilla_disk(s->f, node));
    sim_disk_crash_at(flotilla_disk(s->f, node), 0, SIM_POWER_LOSS);
    s->weather->ends_by[node] = NULL;
}

void storm_disk_fails(struct storm *s, int node)
{
    s->weather->has_met_errors[node] = true;
}

/* It ends a process whose disk has not answered for half a minute (host_watch.c). */
static bool was_watch(const struct storm *s, int node)
{
    const char *why = sim_process_fatal(flotilla_process(s->f, node));
    return s->weather->has_hung[node] && why != NULL && strstr(why, "disk is unresponsive");
}

/* It says so itself; without a word it was ended from outside. */
static bool was_disk(const struct storm *s, int node)
{
    const char *why = sim_process_fatal(flotilla_process(s->f, node));
    return why == NULL
               ? s->weather->ends_by[node] != NULL
               : s->weather->has_met_errors[node] && strstr(why, status_text(STATUS_IO)) != NULL;
}

/* A process that ends by itself has met a disk that fails, or the test fails. */
static bool on_death(void *arg, int node)
{
    struct storm *s = arg;
    bool is_watch = was_watch(s, node);
    tally_corner(s->tally, "watch ends a process", is_watch);
    if (!is_watch && !was_disk(s, node)) return false;
    if (sim_process_fatal(flotilla_process(s->f, node)) == NULL)
        tally_trap(s->tally, s->weather->ends_by[node], 1);
    disk_is_well(s, node);
    return undo_after(s, 50 + (int32_t)storm_dice(s, 1000), come_back, node, 0);
}

static bool kill_one(struct storm *s, const int32_t *a)
{
    return end(s, storm_node(s, a[0]), SIM_KILL, a[1]);
}

static bool lose_power(struct storm *s, const int32_t *a)
{
    return end(s, storm_node(s, a[0]), SIM_POWER_LOSS, a[1]);
}

/* Peers hear nothing of it. */
static bool fall_silent(struct storm *s, const int32_t *a)
{
    return end(s, storm_node(s, a[0]), SIM_CRASH_SILENT, a[1]);
}

/* All controllers (0), all brokers (1), or all. */
static bool lose_a_room(struct storm *s, const int32_t *a)
{
    bool any = false;
    for (int i = 1; i <= flotilla_controllers(s->f); i++)
        if (a[0] != 1) any |= end(s, CONTROLLER(i), SIM_POWER_LOSS, a[1]);
    for (int i = 1; i <= flotilla_brokers(s->f); i++)
        if (a[0] != 0) any |= end(s, BROKER(i), SIM_POWER_LOSS, a[1]);
    return any;
}

/* It ends in the middle of what its disk does then. */
static bool end_midway(struct storm *s, const int32_t *a, enum sim_crash how, const char *deed)
{
    int node = storm_node(s, a[0]);
    if (node == 0 || !flotilla_is_alive(s->f, node)) return false;
    s->weather->ends_by[node] = deed;
    sim_disk_crash_at(flotilla_disk(s->f, node), (uint64_t)a[1], how);
    return false; /* on_death counts it */
}

static bool crash(struct storm *s, const int32_t *a)
{
    return end_midway(s, a, SIM_POWER_LOSS, "weather crash");
}

/* The next start finds half a procedure in the cache, and nothing of it need be durable. */
static bool kill_midway(struct storm *s, const int32_t *a)
{
    return end_midway(s, a, SIM_KILL, "weather kill-midway");
}

static void resume(struct later *l)
{
    struct flotilla *f = l->w->s->f;
    if (flotilla_is_alive(f, l->node)) sim_process_resume(flotilla_process(f, l->node));
}

static bool stop(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]);
    if (node == 0 || !flotilla_is_alive(s->f, node)) return false;
    sim_process_pause(flotilla_process(s->f, node));
    return undo_after(s, a[1], resume, node, 0);
}

static bool stall(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]);
    if (node == 0 || !flotilla_is_alive(s->f, node)) return false;
    sim_process_stall(flotilla_process(s->f, node), (uint64_t)a[1]);
    return true;
}

/* ---- the network ---- */

struct pair {
    int a, b;
    struct sim_process *from, *to;
};

static struct sim_process *process_at(struct storm *s, int host)
{
    return host == HOST_CLIENT ? kafka_process(s->k) : flotilla_process(s->f, host);
}

static int host_of(struct storm *s, int32_t argument)
{
    return argument == HOST_CLIENT ? HOST_CLIENT : storm_node(s, argument);
}

static bool pair_of(struct storm *s, const int32_t *a, struct pair *out)
{
    *out = (struct pair){ .a = host_of(s, a[0]), .b = host_of(s, a[1]) };
    if (out->a == 0 || out->b == 0 || out->a == out->b) return false;
    bool has_client = out->a == HOST_CLIENT || out->b == HOST_CLIENT;
    if (has_client && out->a < BROKER(1) && out->b < BROKER(1)) return false; /* they never meet */
    out->from = process_at(s, out->a);
    out->to = process_at(s, out->b);
    return true;
}

static void heal(struct later *l)
{
    sim_heal(process_at(l->w->s, l->node), process_at(l->w->s, l->other), SIM_BOTH_WAYS);
}

static bool cut(struct storm *s, const int32_t *a)
{
    struct pair p;
    if (!pair_of(s, a, &p)) return false;
    sim_cut(p.from, p.to, SIM_BOTH_WAYS);
    return undo_after(s, a[2], heal, p.a, p.b);
}

static bool cut_one_way(struct storm *s, const int32_t *a)
{
    struct pair p;
    if (!pair_of(s, a, &p)) return false;
    sim_cut(p.from, p.to, SIM_ONE_WAY);
    return undo_after(s, a[2], heal, p.a, p.b);
}

static void cut_between(struct storm *s, int a, int b, int32_t ms)
{
    sim_cut(process_at(s, a), process_at(s, b), SIM_BOTH_WAYS);
    undo_after(s, ms, heal, a, b);
}

void storm_rejects(struct storm *s, int node, int other, int32_t ms)
{
    sim_reject(process_at(s, node), process_at(s, other));
    undo_after(s, ms, heal, node, other);
}

static bool isolate(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]);
    for (int i = 1; node != 0 && i <= FLOTILLA_NODES; i++)
        if (i != node && storm_node(s, i) != 0) cut_between(s, node, i, a[1]);
    return node != 0;
}

/* The client is on the leader's side of a cut, and hears of no successor from anybody else. */
static bool strand(struct storm *s, const int32_t *a)
{
    int leader = storm_node(s, NODE_LEADER);
    for (int i = 1; leader != 0 && i <= flotilla_brokers(s->f); i++)
        if (BROKER(i) != leader) cut_between(s, HOST_CLIENT, BROKER(i), a[0]);
    return isolate(s, (int32_t[]){ NODE_LEADER, a[0] });
}

/* Two sides that do not hear each other, and one process that hears both. */
static bool bridge(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]);
    for (int i = 1; node != 0 && i <= FLOTILLA_NODES; i++)
        for (int j = i + 1; j <= FLOTILLA_NODES; j++)
            if ((i + j) % 2 != 0 && i != node && j != node && storm_node(s, i) != 0 &&
                storm_node(s, j) != 0)
                cut_between(s, i, j, a[1]);
    return node != 0;
}

static bool reset(struct storm *s, const int32_t *a)
{
    struct pair p;
    if (!pair_of(s, a, &p)) return false;
    sim_reset_streams(p.from, p.to);
    return true;
}

/* Both sides go on with streams that are none. */
static bool lose_streams(struct storm *s, const int32_t *a)
{
    struct pair p;
    if (!pair_of(s, a, &p)) return false;
    sim_lose_streams(p.from, p.to);
    return true;
}

static void link_is_well(struct later *l)
{
    struct storm *s = l->w->s;
    struct sim_process *a = process_at(s, l->node), *b = process_at(s, l->other);
    sim_link_delay(a, b, SIM_BOTH_WAYS, sim_options(s->sim)->link_us);
    sim_link_resets(a, b, SIM_BOTH_WAYS, 0);
}

static bool slow_link(struct storm *s, const int32_t *a)
{
    struct pair p;
    if (!pair_of(s, a, &p)) return false;
    uint64_t most_us = 5000 + storm_dice(s, 300000);
    sim_link_delay(p.from, p.to, SIM_BOTH_WAYS, (struct sim_range){ most_us / 4, most_us });
    return undo_after(s, a[2], link_is_well, p.a, p.b);
}

static bool flaky_link(struct storm *s, const int32_t *a)
{
    struct pair p;
    if (!pair_of(s, a, &p)) return false;
    sim_link_resets(p.from, p.to, SIM_BOTH_WAYS, RESET_PPM);
    return undo_after(s, a[2], link_is_well, p.a, p.b);
}

static void client_is_reset(struct later *l)
{
    struct storm *s = l->w->s;
    sim_reset_streams(kafka_process(s->k), flotilla_process(s->f, l->node));
}

/* Producers lose their connections while the leader waits for its followers, and repeat what it still has in hand. */
static bool lose_answers(struct storm *s, const int32_t *a)
{
    enum { WRITING_MS = 20 };
    int leader = storm_node(s, NODE_LEADER);
    if (leader == 0) return false;
    for (int i = 1; i <= flotilla_brokers(s->f); i++)
        if (BROKER(i) != leader) cut_between(s, leader, BROKER(i), a[0]);
    kafka_writer_rush(s->writers[0], WRITING_MS);
    return undo_after(s, WRITING_MS, client_is_reset, leader, 0);
}

/* ---- a promotion that its voter does not hear of ---- */

enum { RARELY_MS = 10, RECRUIT_CUT_MS = 1500 };

static void leader_falls(struct later *l)
{
    end(l->w->s, l->node, SIM_KILL, l->other);
}

static void look_for_recruit(void *arg)
{
    struct storm *s = arg;
    struct recruit *r = &s->weather->recruit;
    if (!r->is_awaited) return;
    uint64_t standby =
        flotilla_partition_standby(s->f, STORM_TOPIC, r->partition, &r->leader, &r->broker);
    bool is_promoted = r->replica_id != 0 && standby != r->replica_id;
    r->replica_id = standby;
    if (!is_promoted) {
        sim_at(s->sim, standby == 0 ? RARELY_MS : 1, look_for_recruit, s);
        return;
    }
    r->is_awaited = false;
    if (!flotilla_is_alive(s->f, BROKER(r->leader))) return; /* nobody knows who was promoted */
    if (r->leader == r->broker) return;                      /* it leads already */
    cut_between(s, BROKER(r->leader), BROKER(r->broker), RECRUIT_CUT_MS);
    undo_after(s, 10, leader_falls, BROKER(r->leader), r->away_ms);
}

void storm_awaits_recruit(struct storm *s, int32_t partition, int32_t away_ms)
{
    struct recruit *r = &s->weather->recruit;
    bool is_looking = r->is_awaited;
    *r = (struct recruit){ .is_awaited = true, .partition = partition, .away_ms = away_ms };
    if (!is_looking) look_for_recruit(s);
}

/* ---- disks and clocks ---- */

static void mend_disk(struct later *l)
{
    sim_disk_heal(flotilla_disk(l->w->s->f, l->node));
}

static bool slow_disk(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]);
    if (node == 0) return false;
    sim_disk_fail_often(flotilla_disk(s->f, node), SIM_OPS_ALL, NULL, SLOW_PPM, SIM_FAULT_HANG,
                        1 + storm_dice(s, SLOW_MS));
    return undo_after(s, a[1], mend_disk, node, 0);
}

static void disk_answers(struct later *l)
{
    struct storm *s = l->w->s;
    const struct node *n = flotilla_node(s->f, l->node);
    tally_corner(s->tally, "watch moves leaders away", n != NULL && n->host->is_disk_hung);
    mend_disk(l);
}

/* Nothing comes back from it before it answers again, all at once. */
static bool hang_disk(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]);
    if (node == 0) return false;
    s->weather->has_hung[node] = true;
    sim_disk_fail_always(flotilla_disk(s->f, node), SIM_OPS_ALL, NULL, SIM_FAULT_STUCK,
                         sim_now_ms(s->sim) + (uint64_t)a[1]);
    return undo_after(s, a[1], disk_answers, node, 0);
}

enum {
    SYNCS = SIM_OP_SYNC | SIM_OP_SYNCFS | SIM_OP_SYNC_FOLDER | SIM_OP_WRITEBACK,
    WRITES = SIM_OP_WRITE | SIM_OP_RENAME,
};

/* The next such operation but n fails: once, as Linux tells it. */
static bool disk_error(struct storm *s, int node, unsigned ops, int32_t n)
{
    if (node == 0 || !flotilla_is_alive(s->f, node)) return false;
    storm_disk_fails(s, node);
    sim_disk_fail_next(flotilla_disk(s->f, node), ops, NULL, (uint32_t)n, SIM_FAULT_IO, 0);
    return false; /* count_errors does */
}

static bool sync_error(struct storm *s, const int32_t *a)
{
    return disk_error(s, storm_node(s, a[0]), SYNCS, a[1]);
}

static bool write_error(struct storm *s, const int32_t *a)
{
    return disk_error(s, storm_node(s, a[0]), WRITES, a[1]);
}

/* Some file stays when it should go. */
static bool unlink_error(struct storm *s, const int32_t *a)
{
    return disk_error(s, storm_node(s, a[0]), SIM_OP_UNLINK, a[1]);
}

static void count_errors(struct storm *s, int node)
{
    const struct sim_disk *d = flotilla_disk(s->f, node);
    tally_trap(s->tally, "weather sync-error", sim_disk_ops_failed(d, SYNCS));
    tally_trap(s->tally, "weather write-error", sim_disk_ops_failed(d, WRITES));
    tally_trap(s->tally, "weather unlink-error", sim_disk_ops_failed(d, SIM_OP_UNLINK));
}

static void make_room(struct later *l)
{
    sim_disk_set_others(flotilla_disk(l->w->s->f, l->node), 0);
}

static bool leave_room(struct storm *s, const int32_t *a, uint64_t bytes)
{
    int node = storm_node(s, a[0]);
    if (node == 0) return false;
    struct sim_disk *d = flotilla_disk(s->f, node);
    uint64_t taken = sim_disk_used(d) + bytes;
    sim_disk_set_others(d, sim_disk_options(d)->size_bytes - taken);
    return undo_after(s, a[1], make_room, node, 0);
}

static bool fill_disk(struct storm *s, const int32_t *a)
{
    return leave_room(s, a, storm_dice(s, FULL_ROOM_BYTES_MAX));
}

/* For long enough to be noticed. */
static bool nearly_fill_disk(struct storm *s, const int32_t *a)
{
    return leave_room(s, a, LOW_ROOM_BYTES);
}

/* By seconds. The sum of all stays below the hour that Kafka allows a record to lie ahead. */
static bool turn_clock(struct storm *s, const int32_t *a)
{
    int node = storm_node(s, a[0]);
    if (node == 0) return false;
    sim_process_wall_jump(flotilla_process(s->f, node), (int64_t)a[1] * 1000);
    return true;
}

/* ---- the part ---- */

#define NODE { ARGUMENT_NODE, 0, 0 }
#define HOST { ARGUMENT_HOST, 0, 0 }
#define MS(least, most) { ARGUMENT_MS, (least), (most) }
#define NUMBER(least, most) { ARGUMENT_NUMBER, (least), (most) }

static const struct verb verbs[] = {
    { "kill", 8, { NODE, MS(50, 5000) }, kill_one, false },
    { "power", 8, { NODE, MS(50, 5000) }, lose_power, false },
    { "silence", 3, { NODE, MS(50, 5000) }, fall_silent, false },
    { "room", 2, { NUMBER(0, 2), MS(50, 5000) }, lose_a_room, false },
    { "crash", 4, { NODE, NUMBER(1, 200) }, crash, false },
    { "kill-midway", 4, { NODE, NUMBER(1, 200) }, kill_midway, false },
    { "stop", 4, { NODE, MS(100, 4000) }, stop, false },
    { "stall", 2, { NODE, MS(100, 4000) }, stall, false },
    { "cut", 5, { HOST, HOST, MS(100, 6000) }, cut, false },
    { "cut-one-way", 4, { HOST, HOST, MS(100, 6000) }, cut_one_way, false },
    { "isolate", 3, { NODE, MS(100, 6000) }, isolate, false },
    { "strand", 2, { MS(500, 6000) }, strand, false },
    { "bridge", 2, { NODE, MS(100, 6000) }, bridge, false },
    { "reset", 3, { HOST, HOST }, reset, false },
    { "lose-streams", 3, { HOST, HOST }, lose_streams, false },
    { "lose-answers", 2, { MS(200, 1500) }, lose_answers, false },
    { "slow-link", 3, { HOST, HOST, MS(100, 6000) }, slow_link, false },
    { "flaky-link", 3, { HOST, HOST, MS(100, 6000) }, flaky_link, false },
    { "slow-disk", 3, { NODE, MS(100, 6000) }, slow_disk, false },
    { "hung-disk", 2, { NODE, NUMBER(1000, 40000) }, hang_disk, false },
    { "full-disk", 3, { NODE, MS(1000, 6000) }, fill_disk, false },
    { "low-disk", 2, { NODE, MS(6000, 12000) }, nearly_fill_disk, false },
    { "sync-error", 3, { NODE, NUMBER(1, 50) }, sync_error, false },
    { "write-error", 3, { NODE, NUMBER(1, 50) }, write_error, false },
    { "unlink-error", 3, { NODE, NUMBER(1, 8) }, unlink_error, false },
    { "clock", 2, { NODE, NUMBER(-120, 120) }, turn_clock, false },
};

static void begin(struct storm *s)
{
    s->weather = calloc(1, sizeof *s->weather);
    ASSERT(s->weather != NULL);
    s->weather->s = s;
    flotilla_on_death(s->f, on_death, s);
}

/* All that waits to be undone is undone at once; what was to go wrong does not any more. */
static void calm(struct storm *s)
{
    s->weather->recruit.is_awaited = false;
    for (int i = 1; i <= FLOTILLA_NODES; i++) {
        if (storm_node(s, i) == 0) continue;
        disk_is_well(s, i);
        count_errors(s, i);
    }
    while (s->weather->due > 0) flotilla_run(s->f, 50);
    sim_heal_all(s->sim);
    flotilla_start_all(s->f);
    for (int i = 1; i <= FLOTILLA_NODES; i++) /* a start on a slow disk was paid for in advance */
        if (storm_node(s, i) != 0)
            flotilla_run(s->f, sim_process_stalled_ms(flotilla_process(s->f, i)));
}

static void finish(struct storm *s)
{
    free(s->weather);
}

const struct storm_part weather_part = {
    .verbs = { .part = "weather", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .begin = begin,
    .calm = calm,
    .end = finish,
};
