/* guard -- the one file between the world and raft_step. Nobody else calls it.
 *
 * libraft trusts its caller and its peers completely, and distributions build it without its
 * assertions: a broken precondition is silent corruption, a stall or a crash there. Each row of
 * GUARD_RULES is one precondition, what its breach does, and what the guard does instead; "L" is the
 * number of a defect or duty of libraft 0.22.1 in our list, which this table is. A row that hits is
 * counted; each has a scripted test (tests/unit/common/raft/test_guard.c).
 *
 * life    guard_init (zero, raft_init, seed, pre-vote, window) -> guard_start -> steps
 *         -> guard_close (and guard_init again: "closed and started from disk")
 * owner   struct replica. An update is valid until the next step.
 * memory  payloads never enter libraft: a received append carries a one-byte token as its batch, and
 *         only configurations carry bytes (L29). */
#ifndef FLOTILLA_RAFT_GUARD_H
#define FLOTILLA_RAFT_GUARD_H

#include <raft.h>

#include "common/base/trace.h"
#include "common/raft/configuration.h"
#include "proto/replica_problem.h"

/* name, number, what the row does */
#define GUARD_RULES(X)                                                                             \
    /* -- every message -- */                                                                      \
    X(SENDER_NONE, "L9", "drop: the sender is missing, has no address, or is this replica")        \
    X(SENDER_FOREIGN, "L9", "drop: the sending replica belongs to another node")                   \
    X(TERM_BOUND, "L9", "drop: the term is 0 or implausibly far ahead")                            \
    X(TYPE_UNKNOWN, "L6", "drop: unknown message type")                                            \
    /* -- votes -- */                                                                              \
    X(CANDIDATE_FOREIGN, "L9", "drop: the candidate is not the sender")                            \
    X(CANDIDATE_LOG, "L10", "drop: the candidate's last log term is impossible")                   \
    X(VOTE_STRAY, "L15", "drop: a vote for an election that is not running here")                  \
    X(PRE_VOTE_AHEAD, "L6", "drop: a pre-vote granted beyond the next term")                       \
    X(VOTE_STANDBY, "L32", "correct: a standby votes, as it may have been promoted")               \
    X(LEADER_SILENT, "L33", "correct: a standby forgets its silent leader")                        \
    X(VOTES_UNHEARD, "L34", "correct: a failed candidate repeats the pre-vote")                    \
    X(PRE_VOTE_BEHIND, "L35", "correct: tell an outdated candidate the current term")              \
    X(SOLE_VOTER, "L14", "a sole voter leads only in a new, durable term")                         \
    /* -- appends and snapshots from a leader -- */                                                \
    X(TWO_LEADERS, "L7", "stop: another leader exists in this leader's term")                      \
    X(PREV_TERM, "L10", "drop: previous index and previous term are inconsistent")                 \
    X(PREV_BELOW_TRAIL, "L10", "drop: entries start at index 1, below the start of any log")       \
    X(ENTRY_TERM, "L10", "drop: entry terms are 0, decreasing or out of range")                    \
    X(ENTRY_TYPE, "L10", "drop: unknown entry type")                                               \
    X(CONFIGURATION_BYTES, "L10", "drop: malformed configuration")                                 \
    X(CHANGE_NOT_FIRST, "L3", "drop: a membership change is not first in its append")              \
    X(CHANGE_UNCONFIRMED, "L3", "confirm the previous membership change before the next")          \
    X(COMMITTED_CONFLICT, "L11", "stop: " REPLICA_PROBLEM_DIVERGED)                                \
    X(PREV_COMMITTED, "L8", "correct: skip committed entries below the log start")                 \
    X(COMMIT_BEYOND, "L11", "correct: limit the commit index to this append's entries")            \
    X(SNAPSHOT_FIELDS, "L22", "drop: invalid snapshot index, term or configuration index")         \
    X(SNAPSHOT_STRAY, "L22", "drop: the snapshot is not from the current leader")                  \
    X(SNAPSHOT_HELD, "L22", "hold: keep the log until the snapshot is transferred")                \
    X(STALE_RESULT, "L30", "correct: initialise the response to an outdated leader")               \
    /* -- results at a leader -- */                                                                \
    X(REJECT_BELOW_MATCH, "L8", "correct: resend entries that a follower has lost")                \
    X(CONFLICT_SEARCH, "L36", "correct: skip back over a follower's conflicting entries")          \
    X(RESULT_INDEX, "L8", "drop: acknowledges entries beyond the end of the log")                  \
    X(SNAPSHOT_MOVED, "L22", "correct: restart a snapshot that has been superseded")               \
    /* -- our own calls -- */                                                                      \
    X(TIME_FELL, "L23", "correct: time went backwards")                                            \
    X(START_DISK, "L27", "stop: the state on disk is inconsistent")                                \
    X(START_OVERLAP, "L8", "start at the base: too few entries below the checkpoint")              \
    X(PERSISTED_STALE, "L2", "drop: the entries are already stored or were truncated")             \
    X(PERSISTED_BEYOND, "L2", "correct: limit the stored index to the end of the log")             \
    X(PERSISTED_ROLE, "L2", "drop: a candidate has no writes in progress")                         \
    X(SUBMIT_ROLE, "L18", "reject: not the leader, or transferring leadership")                    \
    X(SUBMIT_TERM, "L5", "reject: the leader's term is out of range")                              \
    X(CHANGE_OWN_COMMIT, "L1", "reject: no entry of the current term is committed yet")            \
    X(CHANGE_RUNNING, "L3", "reject: another membership change is in progress")                    \
    X(CHANGE_STEP, "L4", "reject: a change must affect exactly one member")                        \
    X(CONFIRM_ORDER, "L3", "drop: this is not the pending configuration")                          \
    X(TRIM_BOUNDS, "L8", "drop: the trim point is out of range")                                   \
    X(TRANSFER_TARGET, "L18", "reject: the target is not another up-to-date voter")

enum guard_rule {
#define GUARD_ENUM(name, number, text) GUARD_##name,
    GUARD_RULES(GUARD_ENUM)
#undef GUARD_ENUM
        GUARD_RULE_COUNT
};

/* One per shard. */
struct guard_hits {
    uint64_t n[GUARD_RULE_COUNT];
};

const char *guard_rule_name(enum guard_rule rule);
const char *guard_rule_number(enum guard_rule rule); /* "L7" */
const char *guard_rule_text(enum guard_rule rule);

enum guard_verdict {
    GUARD_STEPPED, /* *u is to be performed before anything else is stepped */
    GUARD_DROPPED, /* nothing happened */
    GUARD_HELD,    /* an InstallSnapshot for install.c; libraft has not seen it */
    GUARD_STOP,    /* two histories: this replica must not go on */
    GUARD_FAILED,  /* libraft refused (guard->rv); after a RECEIVE: close and start from disk */
};

/* What a leader remembers of a peer, beyond libraft's progress. */
struct guard_anchor {
    uint64_t replica_id;
    uint64_t index;          /* of an InstallSnapshot that it has not answered */
    uint64_t conflict_index; /* the first probe that it has rejected since it last accepted one */
    uint64_t doubted_index;  /* acknowledgements up to it are no match; 0: all are */
};

struct guard {
    struct raft *raft;
    uint64_t commit;          /* replica's own running maximum, kept by the replica; 0 before */
    uint64_t earlier_commit;  /* an index that was committed before the start; 0: none is known */
    uint32_t window;          /* entries in flight to one peer; overlap W = window + 1 */
    uint32_t quorum_grace_ms; /* a leader's next timeout waits so much longer for a majority */
    enum guard_rule last;     /* that hit last */
    int rv;                   /* of the last GUARD_FAILED */
    /* private */
    struct guard_hits *hits;
    struct trace *trace;
    const char *name;
    uint64_t time_ms;
    uint64_t led_term; /* of the last leader that was heard */
    struct raft_entry submitted;
    struct guard_anchor anchors[MEMBERS_MAX];
};

struct guard_options {
    uint64_t replica_id;
    const char *address; /* "<node>/<replica>" */
    uint32_t seed;
    uint32_t election_timeout_ms;
    uint32_t window;
    struct guard_hits *hits;
    struct trace *trace;
    const char *name; /* for traces; stays valid */
};

/* False: the library that runs is not the one these rules were made for. Once per process. */
bool guard_library_is_known(void);

/* `raft` is zeroed and initialised here. g->commit is kept over a close and init. */
void guard_init(struct guard *g, struct raft *raft, const struct guard_options *o);
void guard_close(struct guard *g);
void guard_hit(struct guard *g, enum guard_rule rule);

/* ---- START ---- */

struct guard_run {
    uint64_t last_index;
    uint32_t term;
};

struct guard_start {
    uint32_t term;
    uint64_t vote;
    bool
        term_is_new; /* (term, vote = self) was made durable for this start: a lone voter may lead */
    uint64_t index;  /* metadata: checkpoint X or base */
    uint32_t index_term;
    uint64_t configuration_index; /* in force at `index` */
    struct slice configuration;
    uint64_t start_index; /* of entries[0] */
    /* Entries [base + 1, start_index) are held, too. libraft takes an array of entries and keeps the runs of
     * their terms: of a long log those are given here, or a start took 40 bytes for each entry. */
    uint64_t base;
    const struct guard_run *below; /* NULL: start_index = base + 1 */
    size_t below_n;
    struct raft_entry *entries; /* term, type; buf for changes; borrowed */
    uint32_t n;
};
enum guard_verdict guard_start(struct guard *g, uint64_t now_ms, const struct guard_start *s,
                               struct raft_update *u);
/* Whether a START may use a checkpoint at `index` above a log that begins after `base`. */
bool guard_overlap_is_enough(struct guard *g, uint64_t index, uint64_t base);

/* libraft counts the entries that it knows in 32 bits, and takes another one for the last when there are
 * more: it is told that those up to there are gone, held or not. Who lacks them copies the log. */
uint64_t guard_base_min(uint64_t last_index);

/* ---- RECEIVE ---- */

/* How many of an append's entries go in the next step: up to the next change, which begins its own
 * (L3). */
size_t guard_split(const struct raft_entry *entries, size_t n);
/* An append that begins with a change proves the one before committed: its index, to be confirmed
 * with guard_configuration before this append is stepped; else 0. */
uint64_t guard_unconfirmed(struct guard *g, const struct raft_message *m);
/* A follower's response shows that it lacks entries which it has acknowledged to this leader. */
bool guard_contradicts_match(const struct guard *g, const struct raft_message *m);
/* Checks, mends and steps. Entries' batch fields are the guard's. */
enum guard_verdict guard_receive(struct guard *g, uint64_t now_ms, struct raft_message *m,
                                 struct raft_update *u);

/* ---- our own events ---- */

enum guard_verdict guard_persisted(struct guard *g, uint64_t now_ms, uint64_t index,
                                   struct raft_update *u);
enum guard_verdict guard_timeout(struct guard *g, uint64_t now_ms, struct raft_update *u);
/* Moves the start of the election timer, or of a leader's quorum check, forward to a past time. */
void guard_restart_timer(struct guard *g, uint64_t at_ms);
/* A follower's election timer expires after `delay_ms`, once, instead of after a random time. */
void guard_expire_timer(struct guard *g, uint64_t now_ms, unsigned delay_ms);
/* A follower has no leader until it gets the next append. */
void guard_forget_leader(struct guard *g);
/* One entry at the end. `configuration` for changes, else SLICE_NULL. DROPPED: refused. */
enum guard_verdict guard_submit(struct guard *g, uint64_t now_ms, enum raft_entry_type type,
                                struct slice configuration, struct raft_update *u);
/* A committed change, on every replica, in order. */
enum guard_verdict guard_configuration(struct guard *g, uint64_t now_ms, uint64_t index,
                                       struct slice configuration, struct raft_update *u);
/* Entries up to `base` are gone; `index` is at or below the checkpoint. */
struct guard_trim {
    uint64_t index;
    uint64_t base;
    uint64_t configuration_index; /* in force at `index` */
    struct slice configuration;
};
enum guard_verdict guard_trim(struct guard *g, uint64_t now_ms, const struct guard_trim *t,
                              struct raft_update *u);
enum guard_verdict guard_transfer(struct guard *g, uint64_t now_ms, uint64_t replica_id,
                                  struct raft_update *u);

/* ---- facts of libraft that it offers no function for ---- */

/* 0: not known here. */
uint64_t guard_term_at(const struct guard *g, uint64_t index);
uint64_t guard_last_index(const struct guard *g);
bool guard_is_leader(const struct guard *g);
/* Whom it follows in the current term; 0 = nobody. libraft, asked for a vote in a transfer, takes the new term and
 * goes on naming the leader of the old one. */
uint64_t guard_followed(const struct guard *g, const char **address);
/* This replica is the only voter of the configuration in effect. */
bool guard_is_sole_voter(const struct guard *g);
uint64_t guard_match(const struct guard *g, uint64_t replica_id); /* leader only; 0 = unknown */

/* The flags, with the parentheses that libraft's lack. */
enum {
    UPDATE_PROMISE = (RAFT_UPDATE_CURRENT_TERM) | (RAFT_UPDATE_VOTED_FOR),
    UPDATE_ENTRIES = (RAFT_UPDATE_ENTRIES),
    UPDATE_MESSAGES = (RAFT_UPDATE_MESSAGES),
    UPDATE_STATE = (RAFT_UPDATE_STATE),
    UPDATE_COMMIT = (RAFT_UPDATE_COMMIT_INDEX),
    UPDATE_SNAPSHOT = (RAFT_UPDATE_SNAPSHOT),
};

#endif
