/* Computes a consumer group's lag and decides what is wrong with the group. Every tool shows this
 * result. docs/reference/group-lag.md explains the rules.
 *
 * A struct lag_group is one observation. Its `history` fields are copies from the previous one, or
 * zero. lag_verdict advances them and fills in the results, and has no other effect. */
#ifndef FLOTILLA_BROKER_LAG_LAG_VERDICT_H
#define FLOTILLA_BROKER_LAG_LAG_VERDICT_H

#include "broker/group/core/rebalance_causes.h"
#include "proto/gen/lag_calls.h"
#include "proto/gen/lag_report.h"

enum {
    LAG_TREND_SAMPLES = 4,
    LAG_FIRST_FETCH_MS = 15000, /* a new owner has begun to read by then */
    LAG_LONG_WAIT_MS = 25000,   /* several times the usual pause between commits */
};

/* Checkpoints store these numbers. */
enum lag_finding {
    LAG_STUCK,
    LAG_UNDECIDED,
    LAG_BLOCKED,
    LAG_OVERTAKEN,
    LAG_FALLING_BEHIND,
    LAG_REBALANCE_STALLED,
    LAG_REBALANCE_REPEATING,
    LAG_FINDINGS
};

struct lag_member {
    struct member_name name;
    uint64_t client;         /* see reader_notes_client */
    int32_t poll_timeout_ms; /* its library leaves the group if it is not polled for so long */
    bool has_committed; /* since its last rebalance, which makes even a rare committer commit */
    bool fetches_on;    /* result: it has done so in some partition */
    bool is_busy;       /* result: it is working through the backlog of some partition */
};

struct lag_partition_history {
    bool is_set;
    bool has_record; /* at next_offset */
    bool began_at_end, has_first_offset;
    bool is_cut;                         /* the position is where a recovery has cut the log */
    bool fetches_on;                     /* the owner has fetched further records during the wait */
    bool is_reading;                     /* it has proved to read without ever committing */
    bool is_stuck;                       /* only progress or expiry clears it */
    bool has_new_owner;                  /* since the position was found */
    const struct lag_member *last_owner; /* kept during a long wait; may be NULL */
    uint32_t fetches, rewinds;           /* these three are from the last reading */
    int64_t fetch_offset;
    int64_t stalled_ms;  /* for how long the fetches have not kept up */
    int64_t fetching_ms; /* for how long they have, without a rewind */
    int64_t position, end_offset;
    int64_t next_offset; /* only markers and aborted records lie between the position and it */
    int64_t timestamp_ms;
    int64_t age_ms;    /* of this history */
    int64_t waited_ms; /* for how long a running consumer has left a record unread */
    int64_t waiting_since_wall_ms;
    int64_t absent_ms;        /* for how long no consumer has run */
    int64_t pace_ms;          /* the longest recent wait that ended with a commit */
    int64_t advanced_wall_ms; /* 0: no progress has been observed */
    int64_t blocked_ms;       /* the age of the open transaction at the position */
    int64_t overtaken_ms;
    int64_t missing_records;                 /* between the position and the log start offset */
    int64_t skipped_records, skipped_ago_ms; /* missed, and now behind the position */
};

struct lag_partition {
    int32_t index;
    bool is_copy;             /* a mirror or a restore wrote the offset */
    int64_t committed_offset; /* -1: none */
    int64_t commit_wall_ms;
    int64_t stored_offset; /* these two are for log_cuts_limit */
    uint32_t commit_term;
    struct lag_member *owner; /* may be NULL */
    const struct lag_log *log;
    struct lag_reading reading; /* the leader's reply to lag_verdict_reader */
    struct lag_partition_history history;
    /* Results. */
    int64_t records, age_ms; /* -1: unknown */
    bool has_advanced;       /* by a commit since the previous observation */
    bool has[LAG_FINDINGS];
};

struct lag_topic_history {
    struct lag_sample {
        int64_t at_ms;
        double written, read, records; /* sums over the partitions */
    } samples[LAG_TREND_SAMPLES];      /* the newest first */
    uint32_t samples_n, partitions_n;
    uint32_t rises; /* consecutive samples at which the group had read, and yet lagged more */
    double last_read, records_before_growth;
    bool is_falling_behind;
    uint32_t listed; /* a bit for each finding of the previous observation */
};

struct lag_topic {
    struct uuid id;
    const char *name;
    int64_t retention_ms; /* -1: no limit */
    struct lag_partition *partitions;
    uint32_t partitions_n;
    struct lag_topic_history history;
    /* Results. */
    bool has_commits;
    bool is_carried[LAG_FINDINGS]; /* listed only because its end has not been observed */
    struct lag_summary summary;
    bool has[LAG_FINDINGS];
};

/* Rebalances start again at a new coordinator, so it lists their findings until it can tell. */
struct lag_carry {
    bool is_inherited;
    int64_t left_ms;
};

struct lag_group_history {
    struct lag_carry stall, repeating;
    int64_t at_ms;
    uint64_t wait_id;
    int64_t waited_ms;
    uint32_t rebalances, repeats; /* as in struct rebalance_causes */
    uint32_t runs;
    struct lag_streak {
        bool spans_runs;
        uint32_t rebalances, repeats;
        int64_t first_ms, last_ms;
    } streak;
};

struct lag_group {
    struct slice id;
    int64_t now_ms, wall_ms;
    bool is_paused;                        /* a classic rebalance keeps the members from reading */
    const struct lag_member *awaited;      /* by a rebalance; may be NULL */
    const char *awaited_action;            /* "rejoin" */
    uint64_t wait_id;                      /* differs for another member or rebalance */
    const struct rebalance_causes *causes; /* NULL if no member is remembered */
    uint32_t runs;                         /* how often the group has become empty */
    struct lag_topic *topics;
    uint32_t topics_n;
    struct lag_group_history history;
    /* Results. */
    bool is_carried[LAG_FINDINGS]; /* as in a topic, for the findings about rebalances */
    struct lag_summary summary;
    bool has[LAG_FINDINGS];
};

/* What to ask the partition's leader before lag_verdict. */
struct lag_reader lag_verdict_reader(const struct lag_partition *p);
void lag_verdict(struct lag_group *g);
/* Of the partitions with that finding, the one that lags most, or NULL. */
const struct lag_partition *lag_topic_worst(const struct lag_topic *t, enum lag_finding finding);
/* The lag of a reader that never commits only rises, which would fire the alerts on growing lag. */
bool lag_topic_is_charted(const struct lag_topic *t);
/* Whether the group needs further observations even if the coordinator no longer has it. */
bool lag_group_is_pending(const struct lag_group *g);

/* Start from LAG_SUMMARY_EMPTY. */
#define LAG_SUMMARY_EMPTY ((struct lag_summary){ .is_complete = true, .loses_records_in_ms = -1 })
void lag_summary_add(struct lag_summary *sum, const struct lag_summary *part);

#endif
