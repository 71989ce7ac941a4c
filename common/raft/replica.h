/* replica -- our member of one raft group: struct raft (decides), rlog (bytes), hard state (promises)
 * and a state machine. The only callers of raft_step are replica.c and its guard.
 *
 *   OPENING -> RUNNING <-> HOLDING (a promise is being made durable; events wait in order)
 *      |          |-> INSTALLING (closes, adopts, opens again: still the same struct)
 *      v          v-> FULL (no room on disk, or no descriptor; opens again when there is)
 *   FAULTY     CLOSING -> freed
 *   (damage that another replica can mend: OPENING again)
 *
 * owner   struct host. Pointers are valid until replica_close's callback. */
#ifndef FLOTILLA_RAFT_REPLICA_H
#define FLOTILLA_RAFT_REPLICA_H

#include "common/raft/state_machine.h"
#include "common/storage/rlog.h"

struct host;
/* The base of a founder's log. With 1 libraft takes an empty newcomer for one that is not behind,
 * and sends it nothing. */
enum { FOUNDING_INDEX = 2, FOUNDING_TERM = 1 };

struct replica;

enum member_role { MEMBER_VOTER = 1, MEMBER_STANDBY = 2 };

/* A member of a raft group. In raft's configuration: id = replica_id, address = "<node>/<replica>",
 * so a replica routes by its log alone. */
struct member {
    int32_t node_id;
    uint64_t replica_id;
    enum member_role role;
};

enum { MEMBERS_MAX = 2 * LIMIT_REPLICATION + 1 };

struct replica_spec {
    struct rlog_id id;
    char folder[256];
    struct rlog_options options;
    const struct state_machine *machine;
    void *machine_arg;
    /* The folder was made just now by replica_create_folder: nothing was promised under this id. */
    bool is_new;
    /* A new replica starts in this term, as if it had seen it and not voted. */
    uint32_t term_floor;
    /* A sync of the host's file system has made the directory's entries durable. */
    bool is_folder_synced;
    /* The directory is on the host's file system and as rlog_create_all has just left it, so nothing is
     * read from it. If is_founder, it was created with the members in `known`. */
    bool skips_recovery, is_founder;
    /* P9: so little is written that it needs room at the leader alone. */
    bool writes_little;
    /* Whose replicas others are, besides the members of its configuration: NodeMembers of the newest
     * Start, and who was heard since. A newcomer has no configuration, and that of one that was away
     * may lack its leader. */
    struct member known[MEMBERS_MAX];
    size_t known_n;
};

/* ---- proposals ---- */

enum { PROPOSAL_OUTCOME_WAIT_MS = 4000 };

/* One entry on its way to commit. Embedded in the request that waits. */
struct proposal {
    enum entry_type type;
    /* Takes a reference. Header fields that the batch CRC leaves out (base offset, leader epoch) are
     * stamped in place by the replica; the buf's holder must be the only user of those bytes. */
    struct piece piece;
    uint32_t count; /* offsets it takes */
    /* Its sender cannot safely repeat it. If the leader is deposed or closed first, the callback waits
     * for the outcome (see proposals.c), and OK may then come before the entry is applied. */
    bool awaits_outcome;
    /* Exactly once. OK: committed, and it is this entry (same term) that stands at `index`; called
     * after apply. NOT_LEADER, only with awaits_outcome: it will never commit. LEADERSHIP_LOST: unknown
     * outcome. CANCELED by proposal_forget is not called. */
    void (*cb)(struct proposal *p, enum status result);
    /* filled by replica_propose */
    uint64_t index;
    uint64_t offset;
    uint32_t term;
    /* private */
    struct list node;
};

/* OK: appended (index, offset, term are known), cb will come, never from inside. NOT_LEADER,
 * NOT_READY (no own-term commit yet), BUSY (too much uncommitted, or a transfer runs), DELETED (a
 * closing entry is in the log), DISK_FULL: nothing was appended, no cb. */
enum status replica_propose(struct replica *r, struct proposal *p);
/* The waiter has gone (client left, deadline passed): the entry stays, cb never comes. */
void proposal_forget(struct proposal *p);

/* ---- reads that must not be old ---- */

/* "I still lead, as a majority of the voters said to something that was sent after this call." All who
 * wait for it share one round of questions, and all raft groups of two processes share its frames. */
struct replica_confirm {
    /* Exactly once, never from inside replica_confirm_start. OK: what anybody was acknowledged before
     * the call is applied here. NOT_LEADER: it does not lead, or leads no more. TIMED_OUT: no majority
     * answered within an election timeout. */
    void (*cb)(struct replica_confirm *c, enum status result);
    /* private */
    struct list node;
    uint64_t began_ms;
};
void replica_confirm_start(struct replica *r, struct replica_confirm *c);
/* The reader has gone: cb never comes. */
void replica_confirm_forget(struct replica_confirm *c);

/* ---- facts ---- */

enum replica_state {
    REPLICA_OPENING,
    REPLICA_RUNNING,
    REPLICA_HOLDING,
    REPLICA_INSTALLING,
    REPLICA_FULL,
    REPLICA_FAULTY,
    REPLICA_CLOSING,
};

/* How far a member is behind, as its leader measures it by time (replica_sync.c). */
enum member_sync {
    SYNC_CAUGHT_UP,    /* in the ISR, and close enough to take over from another voter */
    SYNC_LAGGING,      /* in the ISR, but several seconds behind */
    SYNC_PRESUMED,     /* in the ISR while a new leader waits for its first acknowledgement */
    SYNC_CATCHING_UP,  /* not in the ISR */
    SYNC_UNRESPONSIVE, /* not in the ISR, and has not responded for many election timeouts */
};
bool member_sync_is_in_isr(enum member_sync sync);

struct replica_facts {
    struct rlog_id id;
    enum replica_state state;
    enum replica_role role;
    uint32_t term;
    uint64_t leader;       /* replica id, 0 = unknown */
    int32_t leader_node;   /* -1 = unknown */
    bool serving;          /* leader with an own-term commit */
    uint64_t commit_index; /* own running maximum, clamped to what is held */
    uint64_t applied_index;
    uint64_t last_index, durable_index;
    uint64_t offset_end; /* next offset, uncommitted included */
    uint64_t configuration_index;
    bool configuration_committed;
    struct member members[MEMBERS_MAX];
    size_t members_n;
    uint64_t match_index[MEMBERS_MAX];  /* leader only, same order */
    enum member_sync sync[MEMBERS_MAX]; /* leader only, same order */
    bool closing_in_log;                /* only barriers may follow */
    /* FAULTY: file and position; FULL: why, if not for room; RUNNING: damage that does not mend
     * itself, where nobody needed those bytes yet; else NULL. */
    const char *problem;
    enum replica_fault fault;
};
void replica_facts(const struct replica *r, struct replica_facts *out);
/* Two of those facts, for the paths that every Fetch takes for every partition. */
int32_t replica_leader_node(const struct replica *r);
uint64_t replica_offset_end(const struct replica *r);
/* A leader answers only while a majority of voters was heard within the election timeout (a voter
 * counts if its process was heard, hosts that replica and has not reported it stopped). */
bool replica_may_answer(const struct replica *r);
/* Of a leader: that member, not only its process, has spoken within the election timeout. */
bool replica_has_heard(const struct replica *r, uint64_t replica_id);
/* The number of voters in the ISR, including the leader. 0 unless this replica is the leader. */
size_t replica_in_sync_count(const struct replica *r);
/* Of a leader: it hears a majority of voters only with those whose disks are low (host_set_disk_low). P9: they
 * take what they are sent, and once they are full nobody leads. Never of one that writes little. */
bool replica_needs_low_disks(const struct replica *r);
/* Of a leader: its own disk is low, or that of a voter that it hears. */
bool replica_has_low_voter(const struct replica *r);
/* A follower may serve reads: it heard its leader within the election timeout, and what it has
 * applied is at most REPLICA_LAG_ENTRIES and replica.lag.time.max.ms behind the leader's commits.
 * After a restart, it has also applied all that it may have served before. */
enum { REPLICA_LAG_ENTRIES = 4096 };
bool replica_keeps_up(const struct replica *r);
struct rlog *replica_log(struct replica *r); /* NULL unless RUNNING or HOLDING */
const struct replica_spec *replica_spec_of(const struct replica *r);
struct replica_tally {
    uint64_t elections;      /* times it became a candidate */
    uint64_t leader_changes; /* times another leader, or none, became known */
    uint64_t entries_applied;
};
void replica_tally(const struct replica *r, struct replica_tally *out);
/* Also of a log that is being opened. */
void replica_set_options(struct replica *r, struct rlog_options options);
/* Log lines about this replica name its topic and partition from now on. */
void replica_set_topic(struct replica *r, const char *topic);
/* Replaces replica_spec.known. */
void replica_set_known(struct replica *r, const struct member *members, size_t n);

/* ---- changes; leader only, one at a time ---- */

enum replica_change_kind { CHANGE_ADD_STANDBY, CHANGE_PROMOTE, CHANGE_DEMOTE, CHANGE_REMOVE };

struct replica_change {
    enum replica_change_kind kind;
    struct member member;
    /* OK when committed. NOT_LEADER, BUSY (another runs, no own-term commit, a promoted one is not
     * caught up), INVALID (with why; removing or demoting the leader itself: transfer first),
     * LEADERSHIP_LOST, CLOSED. Never from inside replica_change_start. */
    void (*cb)(struct replica_change *c, enum status result);
    struct err err;
    /* private */
    struct list node;
    uint64_t index;
    uint32_t term;
};
void replica_change_start(struct replica *r, struct replica_change *c);

struct replica_transfer {
    uint64_t to; /* replica id; 0 = the best */
    uint64_t timeout_ms;
    /* OK: leads no more. TIMED_OUT (serves on), NOT_LEADER, BUSY (another runs), INVALID (`to` is no
     * other voter), UNREACHABLE (the target is offline or declines leadership), CLOSED. Never from
     * inside replica_transfer_start. */
    void (*cb)(struct replica_transfer *t, enum status result);
    /* private */
    struct env_timer timer;
    struct replica *replica;
    struct list node;
    uint32_t tries;
    uint64_t chosen; /* the target that was picked for `to` = 0 */
};
/* Holds proposals (BUSY), waits until the target has everything, then transfers; once more if it did
 * not take; gives up at the timeout and serves on. */
void replica_transfer_start(struct replica *r, struct replica_transfer *t);
/* It could lead on, and another one would do better: its leadership goes to the best of the other voters,
 * if that one is there. */
void replica_step_aside(struct replica *r);

/* X moves as far as applied, snapshots and W allow, and segments below `log_start_offset` go.
 * Runs by itself at roll and clean stop; retention and DeleteRecords call it. */
void replica_checkpoint(struct replica *r, uint64_t log_start_offset);

/* The owner wants to drop or compact the segments below this index. The replica starts a checkpoint
 * that allows it, after the leader has padded the log if it is too short (padding.c). Call it again
 * for as long as the segments remain. */
void replica_release_below(struct replica *r, uint64_t index);

/* ---- compaction ---- */

/* Segments wholly below this index may be compacted now; 0: none, not even what was before. A leader
 * keeps the entries that an offline follower lacks for follower_wait_ms, within 5 s to 10 min. */
uint64_t replica_compact_below(const struct replica *r, uint64_t follower_wait_ms);

struct replica_compaction {
    /* Given: below_index (at most replica_compact_below), times, keys_max. Filled: tally, err. */
    struct rlog_compaction log;
    /* As rlog_compaction's. Never from inside replica_compact_start. */
    void (*cb)(struct replica_compaction *c, enum status result);
    /* private */
    struct replica *replica;
    bool is_running;
};
/* One at a time; it ends with the replica. */
void replica_compact_start(struct replica *r, struct replica_compaction *c);
/* The callback comes soon. */
void replica_compact_stop(struct replica_compaction *c);

#endif
