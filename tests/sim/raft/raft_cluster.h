/* raft_cluster -- hosts of one raft group in the simulated world, with a network of frames that a
 * test controls, a machine that remembers what was applied, and an oracle that watches:
 *
 *   one leader a term; what is committed is the same everywhere and never changes; applied without
 *   holes; what was acknowledged is durable on a majority at that moment, and stays in the log; a read
 *   that was confirmed sees all that anybody had applied when it came
 *
 * A node is one process with one disk, one host and the replicas that were started on it; replica n of
 * node n exists from the beginning. Links lose what is under way when they are cut, and begin a new
 * generation when they heal, as connections do. A breach of an invariant ASSERTs. */
#ifndef FLOTILLA_TESTS_SIM_RAFT_RAFT_CLUSTER_H
#define FLOTILLA_TESTS_SIM_RAFT_RAFT_CLUSTER_H

#include "common/raft/guard.h"
#include "common/raft/host.h"
#include "tests/sim/env/env_sim.h"

enum {
    CLUSTER_NODES = 6,     /* 1 .. CLUSTER_NODES */
    CLUSTER_REPLICAS = 16, /* ids 1 .. CLUSTER_REPLICAS */
    CLUSTER_GROUP = 1001,
    CLUSTER_ELECTION_MS = 750,
    CLUSTER_TICK_MS = 100,
    CLUSTER_HOT_KEYS = 61,
    CLUSTER_KEYS = 251,
};

struct cluster;

struct cluster_opts {
    size_t voters;          /* nodes 1 .. voters hold the first voters */
    uint64_t segment_bytes; /* 0: large */
    size_t tail_bytes;      /* kept in memory; small: cold reads */
    bool has_state_files;   /* the machine writes a state file at checkpoints and exports */
    size_t state_bytes;     /* of such a file; 0: a few */
    bool has_cold_keys;     /* some are written so seldom that their last word gets compacted */
    bool hints;             /* a crash is proven to the others (redial refused) */
    bool sleeps;            /* the group may sleep */
    bool may_die;           /* a process may end by itself (env_fatal): its test looks at it */
    /* Frames of one link overtake each other, arrive twice, or again seconds later, as no connection lets
     * them. */
    bool datagrams;
    bool stalls_delay_frames; /* otherwise a stalled or paused process still takes them */
    /* May change each frame, and each answer to a question, on its way. The oracle sleeps then. NULL: nobody does. */
    void (*forge)(void *arg, struct buf *message, bool is_frame);
    void *forge_arg;
    struct sim_range link_ms;
    struct sim_opts *sim; /* may be NULL */
    struct sim_disk_opts *disk;
};

struct cluster *raft_cluster_new(uint64_t seed, const struct cluster_opts *o);
void raft_cluster_free(struct cluster *c);
struct sim *cluster_sim(struct cluster *c);
struct sim_process *cluster_process(struct cluster *c, int node);
struct sim_disk *cluster_disk(struct cluster *c, int node);
struct host *cluster_host(struct cluster *c, int node);

/* ---- processes and links ---- */

void cluster_crash(struct cluster *c, int node, enum sim_crash how);
/* A new incarnation; the replicas that were started on it come back. */
void cluster_restart(struct cluster *c, int node);
bool cluster_is_alive(struct cluster *c, int node);
/* Everything through host_close_start, then the process is gone. False: it took over 10 s. */
bool cluster_stop(struct cluster *c, int node, uint64_t transfer_ms);
void cluster_cut(struct cluster *c, int from, int to);
void cluster_cut_both(struct cluster *c, int a, int b);
void cluster_isolate(struct cluster *c, int node);
void cluster_heal(struct cluster *c, int a, int b);
void cluster_heal_all(struct cluster *c);
/* Both directions begin a new generation: what is under way is lost. */
void cluster_reset_link(struct cluster *c, int a, int b);
/* One-way delay of this direction; frames of one link never overtake each other. */
void cluster_delay(struct cluster *c, int from, int to, struct sim_range ms);
/* The others hear that the node is proven dead (true or not). */
void cluster_hint(struct cluster *c, int dead);
void cluster_hint_one(struct cluster *c, int at, int dead);
/* The link takes nothing more (its socket is full), until it is opened again. */
void cluster_block(struct cluster *c, int from, int to, bool is_blocked);
/* Frames and bytes that were sent on a link so far. */
uint64_t cluster_frames(struct cluster *c, int from, int to);
/* Every frame on its way passes here first; false = lost. NULL = none. */
void cluster_on_frame(struct cluster *c,
                      bool (*fn)(void *arg, int from, int to, struct slice frame), void *arg);

/* Bytes as if they had come from that node just now; what host_receive said. */
enum status cluster_inject(struct cluster *c, int from, int to, struct slice frame);

/* ---- replicas ---- */

/* Makes a newcomer's folder on the node and starts it. */
void cluster_start_newcomer(struct cluster *c, int node, uint64_t replica_id);
void cluster_stop_replica(struct cluster *c, int node, uint64_t replica_id);
/* One that was stopped, from its folder. */
void cluster_start_replica(struct cluster *c, int node, uint64_t replica_id);
/* As the control plane would: each living replica hears who the members are. */
void cluster_tell_members(struct cluster *c);
struct replica *cluster_replica(struct cluster *c, uint64_t replica_id); /* NULL: does not run */
struct replica_facts cluster_facts(struct cluster *c, uint64_t replica_id);
int cluster_node_of(struct cluster *c, uint64_t replica_id);
/* Serving leader of the highest term; 0 = none. */
uint64_t cluster_leader(struct cluster *c);
/* What the machine last heard of role, and why it stopped (STATUS_OK: it did not). */
enum status cluster_stopped(struct cluster *c, uint64_t replica_id);

/* ---- time ---- */

void cluster_run(struct cluster *c, uint64_t ms);
/* 0 = no leader served within max_ms. */
uint64_t cluster_run_until_leader(struct cluster *c, uint64_t max_ms);
bool cluster_run_until_applied(struct cluster *c, uint64_t replica_id, uint64_t index,
                               uint64_t max_ms);
/* All living replicas that are members have applied all that the leader has. */
bool cluster_run_until_even(struct cluster *c, uint64_t max_ms);
bool cluster_run_until_state(struct cluster *c, uint64_t replica_id, enum replica_state state,
                             uint64_t max_ms);

/* ---- writing ---- */

struct cluster_writes {
    uint64_t proposed, refused, acknowledged, lost;
};
/* Proposes at the replica now; OK: it was appended. */
enum status cluster_propose(struct cluster *c, uint64_t replica_id, size_t value_bytes);
enum status cluster_propose_type(struct cluster *c, uint64_t replica_id, enum entry_type type);
/* n proposals, one after the other as the leader takes them; all acknowledged, or false. */
bool cluster_write(struct cluster *c, uint64_t replica_id, size_t n, size_t value_bytes);
struct cluster_writes cluster_writes(struct cluster *c);

/* OK, or what the change or transfer answered; TIMED_OUT after max_ms. */
enum status cluster_change(struct cluster *c, uint64_t replica_id, enum replica_change_kind kind,
                           int node, uint64_t member, uint64_t max_ms);
enum status cluster_transfer(struct cluster *c, uint64_t replica_id, uint64_t to,
                             uint64_t timeout_ms);
/* As cluster_change, without waiting for what comes of it. */
void cluster_change_begin(struct cluster *c, uint64_t replica_id, enum replica_change_kind kind,
                          int node, uint64_t member);
void cluster_transfer_begin(struct cluster *c, uint64_t replica_id, uint64_t to);
void cluster_checkpoint(struct cluster *c, uint64_t replica_id, uint64_t log_start_offset);
/* A read that must not be old: what replica_confirm answered; TIMED_OUT after max_ms, too. */
enum status cluster_confirm(struct cluster *c, uint64_t replica_id, uint64_t max_ms);
void cluster_confirm_begin(struct cluster *c, uint64_t replica_id);
struct cluster_reads {
    uint64_t begun, confirmed, refused;
};
struct cluster_reads cluster_reads(struct cluster *c);
/* Compacts what it may; records have one of few keys, and some are tombstones, which stay for so long.
 * OK, what the compaction answered, or NOT_READY: it may touch nothing now. */
enum status cluster_compact(struct cluster *c, uint64_t replica_id, uint64_t delete_retention_ms);
/* The same without waiting for what comes of it. */
void cluster_compact_begin(struct cluster *c, uint64_t replica_id, uint64_t delete_retention_ms);
/* Who reads the replica's log by offset, from its first to its last, ends with the last value of every
 * key; a tombstone is there until its time is over; below the clean offset no key stands twice. Nothing may have been dropped. */
void cluster_check_values(struct cluster *c, uint64_t replica_id);
/* What the owner of the node's host says of its disk. */
void cluster_set_disk_low(struct cluster *c, int node, bool is_low);
bool cluster_may_answer(struct cluster *c, uint64_t replica_id);
/* P3: what a leader that may answer lacks, nobody had applied an election timeout ago. */
void cluster_check_answers(struct cluster *c);
bool cluster_is_asleep(struct cluster *c, uint64_t replica_id);
/* A sleeping replica has applied and synced its whole log, and does not sleep on for long after a
 * replica that it relies on has woken. Call it every few milliseconds. */
void cluster_check_sleep(struct cluster *c);

/* Everything acknowledged is in the log of a majority's machines; call it when all is even. */
void cluster_check_acknowledged(struct cluster *c);
/* What every replica says of itself, to stderr. */
void cluster_print(struct cluster *c);
uint64_t cluster_hits(struct cluster *c, enum guard_rule rule);

#endif
