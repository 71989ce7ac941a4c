/* reconcile -- compares what should be (tables) with what is (brokers' reports) and says what to do
 * next. Pure and idempotent: asked twice it answers the same; whatever is lost, a push, an answer,
 * the controller itself, is repaired by comparing again.
 *
 * One partition's life, each arrow one action, recorded by a command before the next depends on it:
 *   create   START join=false to the founding voters -> RECORD created -> their leader reports an
 *            entry of its own term -> RECORD founded: from then on nobody gets join=false
 *   grow     (a row appears) START join=true -> RECORD created -> ADD_STANDBY -> PROMOTE -> RECORD voter
 *   move     grow, then TRANSFER if the leader leaves, REMOVE -> TOMBSTONE -> STOP -> ERASE -> ERASED;
 *            the REMOVE of one that does not run comes before the PROMOTE
 *   delete   CLOSE at the leader -> a majority reports it committed, of every partition
 *            -> FINISH_DELETE (name free, tombstones) -> STOP -> ERASE -> ERASED
 *   recover  (by a person) REFOUND at the survivor -> RECORD created, founded -> grow; the others are
 *            stopped, and erased only then
 *
 *   replace  a replica that is lost or faulty, a broker that came with a new folder, by a person or
 *            after `replace_after`: REPLACE_REPLICA, REPLACE_BROKER -> grow, then as a move
 *
 * Nothing here acts alone where data could be lost: a raft group without a majority is explained and
 * waits for a person, and nobody of it is replaced. Stop never deletes; ERASE needs a committed
 * tombstone; a replica that nobody knows is reported and left alone. */
#ifndef FLOTILLA_CONTROLLER_PLAN_RECONCILE_H
#define FLOTILLA_CONTROLLER_PLAN_RECONCILE_H

#include "common/base/slow_reason.h"
#include "common/base/uuid.h"
#include "controller/plan/ailments.h"
#include "controller/plan/attempts.h"
#include "controller/plan/membership.h"
#include "controller/plan/placement.h"
#include "controller/plan/rebalance.h"
#include "proto/replica_problem.h"

/* ---- wanted: plain copies of the tables (filled by controller/state/query_wanted) ---- */

struct wanted_replica {
    uint64_t replica_id;
    int32_t broker;
    enum replica_fate fate;
    bool founder;           /* one of the founding voters; that set never changes */
    bool created;           /* recorded: a broker made its folder */
    bool voter;             /* recorded: founding voter, or seen promoted */
    uint64_t refound_from;  /* != 0: made from this replica's log, by a person's command */
    bool is_in_maintenance; /* its broker is, so it should not lead */
};

struct wanted_partition {
    const char *topic;
    struct uuid topic_id;
    int32_t partition;
    uint64_t raft_group;
    bool deleting;        /* its topic is being deleted */
    bool founded;         /* recorded: a leader had an entry of its own term */
    int replication_wish; /* -1: raised as brokers join */
    bool elect_preferred; /* somebody asked for it; kept by the runner, not by the tables */
    size_t n;
    struct wanted_replica
        replicas[PLAN_REPLICAS_MAX]; /* in order: the first that stays is preferred */
};

/* A replica whose folder may, and shall, be erased; not yet while is_kept: its raft group is being founded
 * anew from another one's log, and if that is damaged this one may be needed. */
struct wanted_tombstone {
    uint64_t raft_group;
    uint64_t replica_id;
    const char *topic;
    struct uuid topic_id;
    int32_t partition;
    int32_t broker;
    bool is_kept;
};

struct wanted_broker {
    struct placement_broker
        place;                 /* node id, rack; usable = active; replicas and leaders counted */
    bool held;                 /* a new folder under a known id: waits to be replaced */
    bool is_registration_void; /* it has not registered since the controllers were recovered */
    bool is_in_maintenance;
    /* kept by the runner, not by the tables */
    size_t requests; /* that it has not answered yet */
    bool unreached;  /* there is no connection to it */
};

enum {
    /* Requests to one broker at a time: who is slow leaves room for the others. */
    PLAN_REQUESTS_MAX = 1024,
    /* The same while it is not reached: they wait for a connection, and say so when none comes. */
    PLAN_REQUESTS_UNREACHED_MAX = 16,
};

struct wanted {
    const struct wanted_partition *partitions; /* all of a topic together, ordered by partition */
    size_t partitions_n;
    const struct wanted_tombstone *tombstones;
    size_t tombstones_n;
    const struct wanted_broker *brokers; /* by node id */
    size_t brokers_n;
    /* Partitions of a held broker may be missing, so the planner cannot decide to replace it (P16). */
    bool is_partial;
};

/* ---- seen: what brokers reported (filled by the broker sessions) ---- */

enum seen_state {
    SEEN_OPENING,
    SEEN_RUNNING,
    SEEN_DAMAGED, /* runs, and its log has damage that does not mend itself */
    SEEN_STOPPED,
    SEEN_FULL,
    SEEN_INACCESSIBLE, /* its broker cannot open its files and keeps trying; no data is lost */
    SEEN_FAULTY
};

struct seen_replica {
    uint64_t raft_group;
    uint64_t replica_id;
    enum seen_state state;
    bool closing_committed; /* knows that the closing batch is committed */
    uint64_t last_index;    /* of its log; 0: it has none */
    const char *problem;    /* FAULTY, DAMAGED, FULL: file and position; else "" */
    enum replica_fault fault;
    struct uuid topic_id; /* as its folder says */
    int32_t partition;
    uint64_t size_bytes;
    uint32_t term;
    uint64_t leader_replica_id; /* that it follows in that term; 0: none */
};

struct seen_group {
    uint64_t raft_group;
    struct seen_leader leader; /* as the broker says of itself */
    bool closing_in_log;
};

struct seen_broker {
    int32_t node_id;
    /* Its session is alive, and it has not said that it is stopping: else the rest is what it said
     * last, and nothing is given to it, least of all leadership. */
    bool connected;
    bool is_stopping; /* its last heartbeat announced a clean shutdown */
    bool is_disk_low;
    enum slow_reason slow_reason;
    uint64_t connected_ms; /* when its session last became alive */
    uint64_t heard_ms;     /* last heartbeat that brought what follows up to date; 0 = never */
    const struct seen_replica *replicas; /* sorted by (raft_group, replica_id) */
    size_t replicas_n;
    const struct seen_group *led; /* raft groups that it leads, sorted by raft_group */
    size_t led_n;
    size_t led_omitted_n; /* it leads these too, but they are not part of this comparison */
};

struct orphans;

struct seen {
    const struct seen_broker *brokers; /* by node id */
    size_t brokers_n;
    const struct ailments *ailments;   /* how long it has been so; NULL: nobody counts */
    const struct rebalance *rebalance; /* NULL: auto.leader.rebalance.enable is off */
    const struct orphans *orphans;     /* NULL: the controllers were never recovered */
};

/* ---- what to do ---- */

enum action_kind {
    /* requests to `broker` */
    ACTION_START,
    ACTION_STOP,
    ACTION_ERASE,
    ACTION_REFOUND,
    /* requests to the raft group's leader, on `broker`, in `term` */
    ACTION_ADD_STANDBY,
    ACTION_PROMOTE,
    ACTION_REMOVE,
    ACTION_TRANSFER,
    ACTION_CLOSE,
    /* metadata commands; the runner may put several of one kind into one command */
    ACTION_RECORD,          /* record_replicas: created, voter, founded */
    ACTION_REPLACE_REPLICA, /* replace_replica: it missed the founding, or does not mend itself */
    ACTION_REPLACE_BROKER,  /* replace_broker: it has been held for long enough */
    ACTION_TOMBSTONE,       /* tombstone_replicas */
    ACTION_ERASED,          /* erased_replicas */
    ACTION_FINISH_DELETE,   /* finish_delete: the topic's name is free */
    ACTION_RAISE,           /* assign_partition: the wish can be fulfilled further */
    ACTION_ADOPT,           /* adopt_replicas: the Raft group has members that a recovery missed */
    ACTION_KINDS
};

struct action_member {
    int32_t broker;
    uint64_t replica_id;
    bool voter;
};

struct action {
    enum action_kind kind;
    struct attempt_key key; /* for attempts_started / _ended */
    uint64_t basis;         /* for attempts_started */
    const char *topic;      /* borrowed from wanted */
    struct uuid topic_id;
    int32_t partition;
    uint64_t raft_group;
    uint64_t replica_id; /* that is started, stopped, added, led to ... */
    int32_t broker;      /* who gets the request; for commands whose replica it is */
    int32_t member_node; /* ADD_STANDBY, PROMOTE, REMOVE, TRANSFER: where replica_id lives */
    uint32_t term;       /* leader's, for requests to a leader */
    uint64_t configuration_index;             /* changes: only if this is still the latest there */
    bool join;                                /* START */
    uint64_t refound_from;                    /* REFOUND: the survivor's replica id */
    const char *why;                          /* REPLACE_REPLICA: for the trace */
    bool set_created, set_voter, set_founded; /* RECORD */
    struct action_member members[PLAN_REPLICAS_MAX]; /* START, REFOUND: NodeMembers */
    size_t members_n;
    size_t staying_n;           /* ADOPT: the members after so many leave */
    struct placement placement; /* RAISE: the whole new assignment */
};

const char *action_name(enum action_kind kind); /* "start", "add_standby", ... */

/* Everything that can be done now and is neither running nor backing off. Returns how many; cut at
 * out_max (the rest comes with the next comparison). */
size_t reconcile_plan(const struct wanted *w, const struct seen *s, const struct attempts *a,
                      uint64_t now_ms, struct action out[], size_t out_max);

/* The partition needs no action, and time alone cannot change that: only its metadata, a report about
 * it, a requested election or a change of one of its brokers can. For a partition that may be raised
 * (wanted_may_be_raised), so can a change of any broker. Its tombstones are not considered. */
bool reconcile_is_steady(const struct wanted *w, const struct wanted_partition *p,
                         const struct seen *s);

/* ---- what to say about it ---- */

enum verdict_kind {
    VERDICT_SETTLED, /* what is, is what should be */
    VERDICT_WORKING, /* actions run or are due, or replicas are catching up */
    VERDICT_BLOCKED, /* waits for a broker, for a retry, or for an operator */
};

/* What an operator can do about a partition whose missing replicas never return. */
struct last_resort {
    const struct wanted_replica *survivor; /* to recover from; may be NULL */
    bool may_restore, may_delete;
};

struct verdict {
    enum verdict_kind kind;
    char wanted[192]; /* "voters on brokers 1, 2, 3" */
    char is[256];     /* "leader broker 2 in term 7; voters on 1, 2; stand-by on 4 (120 behind)" */
    char blocked[1024];    /* "broker 3 is not connected"; "" if SETTLED */
    char next_action[192]; /* "start replica 7 on broker 2"; "" = none until something changes */
    uint64_t next_try_ms;  /* on the plan's clock; 0 = it is under way, or there is none */
    struct last_resort last_resort;
    bool is_replaceable[PLAN_REPLICAS_MAX]; /* it is damaged or gone, and can be spared */
};

/* The same comparison, told instead of done. p is one of w->partitions. */
void reconcile_explain(const struct wanted *w, const struct wanted_partition *p,
                       const struct seen *s, const struct attempts *a, uint64_t now_ms,
                       struct verdict *out);

/* Whether every partition of the broker has a leader and a sound majority without it. */
bool reconcile_can_spare_broker(const struct wanted *w, const struct seen *s, int32_t broker);

const char *verdict_name(enum verdict_kind kind);

/* The leader with the highest term that any broker ever said, if that one is connected; NULL = none is
 * known. */
const struct seen_group *reconcile_leader(const struct wanted_partition *p, const struct seen *s);
/* A leader whose broker is not connected, and which a connected replica follows in the newest known
 * term. The partition then serves, although the controllers cannot change it. */
struct unheard_leader {
    const struct wanted_replica *replica; /* NULL: none */
    uint32_t term;
};
struct unheard_leader reconcile_unheard_leader(const struct wanted_partition *p,
                                               const struct seen *s);
/* CreateTopics may answer: a majority of its replicas run and a leader serves. */
bool reconcile_is_ready(const struct wanted_partition *p, const struct seen *s);

/* A replica that a broker has and no table knows: kept, reported. Returns how many there are. */
struct stranger {
    int32_t broker;
    uint64_t raft_group;
    uint64_t replica_id;
    struct uuid topic_id;
};
size_t reconcile_strangers(const struct wanted *w, const struct seen *s, struct stranger out[],
                           size_t out_max);

#endif
