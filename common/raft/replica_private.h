/* replica_private -- what the files of one replica share. Nobody outside common/raft includes it.
 *
 *   replica.c    events in, one raft_step, its effects in order
 *   replica_facts.c     what can be read without a step
 *   replica_contacts.c  which members a leader has heard
 *   life.c       open (hard state, log, machine, START) and close, for stop, full disk, adoption
 *   proposals.c  entries of this leader that wait for their commit
 *   apply.c      committed entries into the state machine
 *   changes.c    membership      transfer.c  leadership      checkpoint.c  X, and what lies below it
 *   confirm.c    reads of a leader that wait until a majority says that it still leads
 *   install.c    the copy of a replica that is far behind    lease.c       the leader's side of it
 *   mend.c       damage on disk, undone with what another replica has (lease.c answers that, too)
 *   compaction.c what lies below X is written anew, without what later records replaced
 *   campaign.c   when a replica may start an election     lag.c         graces for slow processes
 *   sleep.c      an idle group stops its heartbeats
 *   mailbox.c    messages that wait for their step         lanes.c       messages that wait to leave */
#ifndef FLOTILLA_RAFT_REPLICA_PRIVATE_H
#define FLOTILLA_RAFT_REPLICA_PRIVATE_H

#include "common/base/hash_table.h"
#include "common/raft/guard.h"
#include "common/raft/host_private.h"
#include "common/raft/lanes.h"
#include "common/raft/mailbox.h"
#include "common/raft/sleep.h"

/* Who has been heard by this leader in its term. */
struct contact {
    uint64_t replica_id;
    uint64_t at_ms;
    bool is_disk_low; /* as it said then */
    bool declines_leadership;
};

/* A member's replication progress in time, kept by the leader for its term. */
struct follower {
    uint64_t replica_id;
    enum member_sync sync;
    uint32_t link_generation; /* of the connection on which it joined the ISR */
    uint64_t heard_ms;        /* its last response, or when tracking began */
    uint64_t caught_up_ms;    /* it has every entry that was committed at this time */
    uint64_t goal_index;      /* the commit index at goal_ms; 0 before its first response */
    uint64_t goal_ms;
};

/* What only a leader knows. Most replicas follow, so it is allocated for a term as the leader. */
struct leadership {
    struct contact contacts[MEMBERS_MAX];
    struct follower followers[MEMBERS_MAX];
};

struct replica_key {
    uint64_t raft_group, replica_id;
};

/* A read of the replica's log, allocated while it runs. */
struct replica_read {
    struct replica *replica;
    struct rlog_read op;
};

/* X moves: the machine makes its state independent of the log up to X, the log notes it. */
struct checkpoint {
    bool is_wanted, is_running;
    bool was_last;             /* the one before a clean stop was begun */
    uint64_t log_start_offset; /* segments below may go */
    uint64_t rests_until_ms;   /* after a failure */
    uint64_t starves_from_ms;  /* it is due, and what is applied is not durable here; else 0 */
    struct state_checkpoint state;
    struct rlog_checkpoint_op log;
    struct replica_read *read; /* of the entry at X, for its offset */
    uint64_t asked_index, asked_offset;
    struct env_job forgetting;
};

/* So many entries below a checkpoint stay in the Raft log, for appends that are still in flight. */
enum { REPLICA_OVERLAP_ENTRIES = LIMIT_INFLIGHT_ENTRIES + 1 };

/* Many times what a vote takes: then hardly ever two ask for votes at one time, which elects nobody. */
enum { REPLICA_PATIENCE_MS = 100 };

struct padding {
    uint64_t release_index;   /* the owner wants the segments below it gone; 0 = none */
    uint64_t requested_index; /* leader: a follower needs the log to reach it */
    uint64_t next_round_ms;
};

/* Reads that wait for a round of questions: who came before it began is in `asking`. */
struct confirms {
    struct list waiting, asking;
    uint32_t term; /* of `round` */
    uint64_t round;
    uint64_t commit_index; /* when the round began */
    uint64_t said[MEMBERS_MAX];
    size_t said_n; /* replicas that know of no newer term, in this round */
    bool tick_is_due;
};

enum sleep_state { SLEEP_AWAKE, SLEEP_LEADING, SLEEP_FOLLOWING };

enum partner_state {
    PARTNER_ASKED,   /* a follower that has not confirmed yet */
    PARTNER_ASLEEP,  /* the pulses of its process count for it */
    PARTNER_OFFLINE, /* a follower without a link; the others are a majority */
    PARTNER_AWAKE,   /* a leader whose WAKE is being handled */
};

/* A follower of a sleeping leader, or the leader of a sleeping follower. */
struct sleep_partner {
    struct peer *peer;
    uint64_t replica_id;
    enum partner_state state;
};

struct sleep {
    enum sleep_state state;
    uint32_t partners_n; /* 0 while awake */
    uint64_t since_ms;
    uint64_t active_ms; /* when it last ran */
    /* leader only */
    uint64_t round;        /* of its SLEEP request */
    uint64_t ticked_index; /* the log's last index at the last tick */
    uint32_t busy_ticks;   /* in a row, with a write */
    uint32_t retry_ticks;  /* left to wait, after a sleep that a follower did not confirm */
    struct sleep_partner partners[LIMIT_REPLICATION];
};

/* The commit index is not durable, so a restarted follower applies less at first than it has served
 * before. All of that lies below the first entry of its leader's term, or at most at a commit index
 * that this leader has sent since the restart. The follower serves once it has applied both (P2). */
struct read_floor {
    uint64_t term;  /* of the leader; 0 until one is heard */
    uint64_t index; /* the lowest commit index heard in that term */
    bool is_reached;
};

/* Why a replica's log is closed, and what comes after. */
enum reopen { REOPEN_NOT, REOPEN_NOW, REOPEN_WITH_ROOM, REOPEN_ADOPTED, REOPEN_NEVER };

struct replica {
    struct host *host;
    struct replica_spec spec;
    struct replica_key key;
    UT_hash_handle hh;        /* host->replicas */
    struct list dirty;        /* host->dirty or host->routine */
    struct list hinted;       /* host->hinted */
    struct list leading;      /* host->leaders */
    struct list ticking;      /* host->ticking */
    struct list active;       /* host->active */
    struct deadline deadline; /* host->deadlines, milliseconds; never later than timeout_ms */
    uint64_t timeout_ms;
    uint64_t dirty_ms; /* when it joined that queue */
    bool is_routine;   /* that queue is host->routine */
    uint32_t ticked;   /* host->ticks when it last went to the end of host->ticking */
    /* Follows "replica=" in log lines: "1001/7", or "1001/7 partition=orders-0" once named. */
    char *name; /* for log lines */
    enum replica_state state;
    enum replica_fault fault; /* of the problem */
    char *problem;            /* NULL: none; see replica_set_problem */
    enum status problem_why;  /* of what replica_fail said last */
    uint32_t children; /* operations in flight whose structs live here: the log waits for them */

    /* libraft */
    struct raft raft;
    struct guard guard;
    bool raft_is_up;
    struct configuration members; /* in effect, as libraft has them; see replica_configuration */
    bool members_are_old;
    struct raft_update update; /* being performed; see `effects` */
    enum { EFFECTS_NONE, EFFECTS_HELD, EFFECTS_RUNNING } effects;
    struct entry *sources; /* bytes of update.entries.batch[0 ..): what was submitted or received */
    struct entry submitting;
    struct mailbox_message *receiving; /* the append whose part is being performed */
    struct hard_state_put promise;
    uint64_t promise_began_ms;

    /* the log */
    struct rlog *log; /* NULL while it is closed */
    struct replica_opening *opening;
    struct rlog_close log_closing;
    bool log_is_closing;
    struct env_timer room_timer;
    bool room_was_polled;
    unsigned refusals;  /* by the disk, since it ran: of what a start puts right */
    struct env_job job; /* install's adoption */
    enum reopen reopen;
    enum status stopped_why; /* not OK: the machine is to be told */
    bool machine_has_state;  /* imported once: a reopened log goes on where it was */
    uint32_t start_term;     /* what START begins with */
    uint64_t start_vote;
    bool start_term_is_new;

    /* events that wait */
    struct mailbox mailbox;
    uint64_t damage_met_behind; /* this entry: an append that was dropped, as last traced */
    uint64_t damage_met_term;   /* its leader's, until entries of it come whole; 0: none */
    uint64_t durable_index;     /* told by the log, not yet stepped */
    bool timeout_is_due, tick_is_due, barrier_is_due, trim_is_due;

    /* commit and apply */
    uint64_t commit_index;  /* own running maximum, clamped to what is held */
    uint64_t leader_commit; /* as its leader last said */
    /* Follower: leader_commit at goal_ms. It moves on when it has been applied. */
    uint64_t goal_index, goal_ms;
    struct read_floor read_floor;
    uint64_t applied_index;
    uint64_t confirmed_index; /* newest configuration that libraft knows as committed */
    uint64_t closing_index;   /* of a closing entry in the log, 0 = none */
    uint64_t applied_offset;  /* next offset behind applied_index */
    uint64_t told_applied;    /* machine->applied was called up to here */
    uint64_t unwritten_bytes; /* its share of the host's */
    struct unsaved unsaved;   /* applied since the last checkpoint */
    struct list hungry;       /* host->hungry */
    struct replica_read *apply_read;
    bool apply_is_reading;
    uint64_t apply_rests_until_ms; /* no descriptor to read it with */

    /* role, as last told to the machine */
    enum replica_role role;
    uint32_t term;
    bool has_known_leader;         /* in any term since this process has started */
    uint64_t predecessor_until_ms; /* a deposed leader may await outcomes until then */
    uint64_t leader;
    int32_t leader_node;
    bool role_is_untold;
    bool leadership_was_lost; /* since the machine was last told */
    uint64_t own_first;       /* leader: its first entry of its term */
    uint64_t leads_since_ms;
    bool serving;
    struct leadership *leadership; /* NULL unless it leads */
    bool sync_is_untold;
    uint64_t settled_index; /* committed and durable at the host's log_ends_ms */

    struct mark_slot *mark_slot; /* NULL until it has applied an entry */
    struct {
        uint64_t term, incarnation;
    } heard_leader;      /* the sender of the latest append */
    uint32_t first_term; /* when this process first opened it; 0 before */
    uint32_t least_term; /* see replica_raise_term */

    struct sleep sleep;
    struct replica_tally tally;
    struct campaign campaign;
    uint64_t hint_ends_ms; /* election timeout is short until then; 0 = it is not */
    uint32_t patience_ms;  /* beyond T, with a leader that is silent */
    uint64_t asked_ms;     /* candidate: when it asked for votes */
    uint32_t votes_ms;     /* so long it waits for them beyond its election timeout */
    bool vote_is_split;    /* another one has asked in the same term */
    uint64_t late_read_ms; /* when it last stepped aside for a read that hangs */

    struct list proposals;          /* of one term, by rising index */
    struct env_timer outcome_timer; /* ends the wait of those that await their outcome */
    struct {
        uint64_t term, index;
    } proven; /* a successor has shown that the entries of that term are committed up to that index */
    struct confirms confirms;
    struct list lanes;
    struct list changes; /* waiting; the first may be running */
    bool change_is_running;
    struct list transfers; /* the first is running, the others are refused */
    bool transfer_is_sent;
    struct replica_transfer leaving; /* the host's own: its end, a hung disk */
    bool is_leaving;

    struct checkpoint checkpoint;
    struct padding padding;
    struct replica_compaction *compaction; /* NULL: none runs */
    struct install *install;               /* NULL unless far behind */
    struct list leases;
    struct mend *mend; /* NULL until damage was found */
    struct list loans; /* entries that are being read for others who mend */

    struct replica_close *closing;
};

/* ---- replica.c ---- */

/* Marks it dirty: replica_run comes in this turn's phase 2. */
void replica_wake(struct replica *r);
/* The same for a heartbeat or its response, which may wait behind other work. */
void replica_wake_for_heartbeat(struct replica *r);
void replica_run(struct replica *r);
/* A follower gives up its leader without campaigning, so that it grants votes. Only between steps. */
void replica_forget_leader(struct replica *r);
/* A follower commits and applies its log, which its leader has reported as committed. It acts as on a
 * heartbeat, but sends no response. Only between steps. */
void replica_commit_whole_log(struct replica *r);
/* Performs the effects of the step that just was. */
void replica_effects(struct replica *r);
/* It stops by itself and stays so: CONFLICT, FAULTY. */
__attribute__((format(printf, 4, 5))) void replica_fail_as(struct replica *r,
                                                           enum replica_fault fault,
                                                           enum status why, const char *format,
                                                           ...);
#define replica_fail(r, ...) replica_fail_as(r, REPLICA_FAULT_OTHER, __VA_ARGS__)
/* When it takes its leader for gone; 0 = it has none, or waits no longer already. */
uint64_t replica_silent_at(const struct replica *r);
/* A candidate that has asked for votes waits for them until then; 0 = it has not. */
uint64_t replica_votes_until(const struct replica *r);
/* Entry of a batch that is stamped; piece borrowed. */
struct entry replica_stamp(struct replica *r, enum entry_type type, struct piece piece,
                           uint32_t count);
/* Steps one entry of ours; false: libraft or the guard refused. */
bool replica_submit(struct replica *r, enum raft_entry_type type, struct slice configuration);
/* Starts r->leaving; `cb` may be NULL. False: it runs already. */
bool replica_leave(struct replica *r, uint64_t timeout_ms,
                   void (*cb)(struct replica_transfer *t, enum status result));

/* ---- replica_facts.c ---- */

/* Members in effect; none while it is closed. Valid until the next step. */
const struct configuration *replica_configuration(const struct replica *r);
int32_t replica_node_of(const struct replica *r, uint64_t replica_id); /* -1 = unknown */
bool replica_is_leader(const struct replica *r);
/* raft_step may be called now. */
bool replica_can_step(const struct replica *r);
/* The configuration in force at `index`; NULL if none is known. */
const struct rlog_configuration *replica_configuration_at(const struct replica *r, uint64_t index);

/* ---- replica_contacts.c ---- */

/* What a follower says about its disk and its process in the `capacity` of a response. */
unsigned short contact_capacity(const struct host *h);
/* The leader has an AppendEntries response of its term. */
void contact_heard(struct replica *r, const struct raft_message *m, uint64_t said_ms);
/* NULL if this replica does not lead, or has had no response from that member in its term. */
struct contact *replica_contact(const struct replica *r, uint64_t replica_id);
/* Of a leader: that member is heard, and its disk is not low. */
bool replica_hears_of_room(const struct replica *r, uint64_t replica_id);
/* Of a leader: that member said that it is shutting down, or that its disk hangs. */
bool replica_member_declines(const struct replica *r, uint64_t replica_id);
/* Who is not heard counts: another leader may hear it. */
bool replica_majority_may_have_room(const struct replica *r);

/* ---- replica_sync.c; leader only ---- */

void sync_begin(struct replica *r);
/* After libraft has processed an AppendEntries response of the current term. */
void sync_on_response(struct replica *r, const struct raft_message *response);
/* Before libraft processes a response for which guard_contradicts_match holds. */
void sync_on_lost_entries(struct replica *r, const struct raft_message *response);
void sync_on_tick(struct replica *r);
/* A follower that slept had every entry at that time. */
void sync_on_pulse(struct replica *r, uint64_t replica_id, uint64_t at_ms);
/* The member has every committed entry, or had within the last heartbeat interval. */
bool sync_is_close(const struct replica *r, uint64_t replica_id);
enum member_sync replica_member_sync(const struct replica *r, uint64_t replica_id);

/* ---- sleep.c ---- */

/* A leader's tick. True: the group sleeps, so libraft does not get the tick. */
bool sleep_takes_tick(struct replica *r);
/* After each run: wakes a replica that has work again. */
void sleep_poll(struct replica *r);
/* Does nothing if the replica is awake. */
void sleep_end(struct replica *r);
/* When a pulse last vouched for that follower of a sleeping leader; 0: none does. */
uint64_t sleep_heard_ms(const struct replica *r, uint64_t replica_id);

/* ---- life.c ---- */

struct replica *replica_new(struct host *h, const struct replica_spec *spec);
void replica_open(struct replica *r);
/* Copies the text; NULL clears it. */
void replica_set_problem(struct replica *r, enum replica_fault fault, const char *text);
struct replica_read *replica_read_new(struct replica *r, const struct rlog_read *op);
/* Releases the entries too, and sets *read to NULL. */
void replica_read_free(struct replica_read **read);
/* Closes log and libraft in this turn, then does as `why` says. The strongest reason wins. */
void replica_reopen(struct replica *r, enum reopen why);
/* What a replica that is closing does next. */
void replica_close_run(struct replica *r);
/* It is a follower of nobody now, as far as the machine knows. */
void replica_role_ends(struct replica *r);
/* One that is closed or faulty begins anew from its folder. */
void replica_open_again(struct replica *r);
/* On its disk, to be opened after it had none. Any thread; blocking, for a moment. */
bool replica_has_room(const struct replica *r);
void replica_child_begin(struct replica *r);
/* The operation is over; may continue a close that waited for it. */
void replica_child_end(struct replica *r);
/* Frees it without callbacks: the env has ended. */
void replica_dispose(struct replica *r);
void replica_free_memory(struct replica *r); /* the last step of both ends */

/* ---- proposals.c, apply.c, changes.c, transfer.c, confirm.c, checkpoint.c ---- */

/* Calls back those whose outcome is known. */
void proposals_settle(struct replica *r);
/* Leadership has ended: only the proposals that await their outcome stay. */
void proposals_deposed(struct replica *r);
/* An AppendEntries request has arrived, which may have to wait for its step. */
void proposals_on_append(struct replica *r, const struct raft_append_entries *append);
/* Whether a close must wait for an outcome. The replica is woken when that may have changed. */
bool proposals_delay_close(struct replica *r);
void proposals_end(struct replica *r, enum status why);
/* Longer than a broker's default session, which bounds the stalls that may double no record. */
enum { PREDECESSOR_WAIT_MS = 15000 };
/* Whether the log's base must stay where it is, because an earlier leader may still await outcomes. */
bool proposals_predecessor_needs_log(const struct replica *r);

void apply_run(struct replica *r);
void apply_dispose(struct replica *r);

bool changes_step(struct replica *r);
void changes_applied(struct replica *r);
void changes_end(struct replica *r, enum status why);

bool transfer_step(struct replica *r);
/* P9: a leader whose disk is low steps aside, if a voter with room has caught up and might take writes. */
void transfer_to_room(struct replica *r);
/* For a slow broker. Returns whether a transfer is running now. */
bool transfer_to_healthy(struct replica *r);
/* Nothing may be proposed: somebody who is there is about to lead. */
bool transfer_holds(const struct replica *r);
void transfer_end(struct replica *r, enum status why);

void confirms_run(struct replica *r);
/* It leads no more, or closes. */
void confirms_end(struct replica *r);
/* Another replica asks, or answers. */
void confirms_answer(struct replica *r, int32_t node_id, uint64_t from,
                     const struct peer_rpc_confirm *question);
void confirms_heard(struct replica *r, uint64_t from, const struct peer_rpc_confirm_result *answer);

void checkpoint_poll(struct replica *r);
/* One has been due for long: a leader applies no more than its own disk has, until it begins. */
bool checkpoint_starves(const struct replica *r);
void checkpoint_forget_applied(struct replica *r);
/* One more before a clean stop; false: none is needed, or it is done. */
bool checkpoint_last(struct replica *r);
bool checkpoint_trim(struct replica *r);
/* Entries up to there could be gone, and libraft be told of it; 0: none could now. */
uint64_t checkpoint_base_max(const struct replica *r);
void checkpoint_dispose(struct replica *r);

/* ---- padding.c ---- */

void padding_poll(struct replica *r);
/* A follower adds its request to a result. The receiver takes it out before libraft sees it. */
void padding_request(const struct replica *r, struct raft_append_entries_result *result);
void padding_take_request(struct replica *r, struct raft_append_entries_result *result);

/* ---- compaction.c ---- */

/* Begins one that waits, once libraft was told. */
void compaction_run(struct replica *r);
/* What libraft is to be told for it: entries up to there are gone. 0: nothing. */
uint64_t compaction_base(const struct replica *r);
void compaction_stop(struct replica *r);

/* ---- install.c, lease.c ---- */

void install_hold(struct replica *r, const struct raft_message *m);
/* With the log closed; the replica is opened again then, whatever came of it. */
void install_adopt(struct replica *r);
/* Why it will not catch up as long as it has its old log; NULL: it may. */
const char *install_problem(const struct replica *r);
void install_stop(struct replica *r);
void install_dispose(struct replica *r);

/* ---- mend.c ---- */

/* A start or a reader met damage there. */
void mend_note(struct replica *r, struct rlog_range where);
/* Its folder says that this entry stayed damaged; 0: none did. */
void mend_recall(struct replica *r, uint64_t index);
/* Goes on with it if it can: while the replica runs, and while it is faulty. */
void mend_run(struct replica *r);
/* Damage was noted, and is looked at now. Of a log that is open only what is committed can be. */
bool mend_may_help(const struct replica *r);
/* Damage that does not mend itself: entry or file and position; NULL = none is known. */
const char *mend_problem(const struct replica *r);
/* The replica closes: what is under way ends soon. */
void mend_stop(struct replica *r);
void mend_dispose(struct replica *r);

/* Lowest index that somebody still copies from; UINT64_MAX = nobody does. */
uint64_t lease_pin(struct replica *r);
enum { LEASE_IDLE_MS = 60000 /* without a question it ends */ };
/* Somebody does, and what was compacted must not be compacted again meanwhile. */
bool lease_holds(const struct replica *r);
void lease_end_all(struct replica *r);
void lease_end_finished(struct replica *r);
void lease_dispose(struct replica *r);

#endif
