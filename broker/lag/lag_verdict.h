/* Measures how long a consumer group's oldest unread records have waited, and decides its findings.
 * Every tool shows this result. docs/reference/group-lag.md has the rule.
 *
 * A struct lag_group is one observation. Its `history` fields are copies from the previous one, or
 * zero. lag_verdict advances them and fills in the results, and has no other effect. */
#ifndef FLOTILLA_BROKER_LAG_LAG_VERDICT_H
#define FLOTILLA_BROKER_LAG_LAG_VERDICT_H

#include "broker/lag/lag_rebalances.h"
#include "common/health/wait.h"
#include "proto/gen/lag_calls.h"
#include "proto/gen/lag_report.h"

/* Checkpoints store these numbers. */
enum lag_finding {
    LAG_STUCK,
    LAG_BLOCKED = 2,
    LAG_OVERTAKEN,
    LAG_FALLING_BEHIND,
    LAG_REBALANCE_STALLED,
    LAG_REBALANCE_REPEATING,
    LAG_FINDINGS
};

struct lag_member {
    struct member_name name;
    uint64_t client; /* see reader_notes_client */
    uint64_t id_hash;
    int32_t poll_timeout_ms; /* after which its library leaves, if the application hangs */
    int64_t joined_ms;       /* on the clock of now_ms; 0: it is not known */
};

struct lag_partition_history {
    bool is_set;
    bool has_record;    /* at next_offset */
    bool is_cut;        /* the position is where a recovery has cut the log */
    bool is_fetched;    /* without a commit, the position is that of a fetch */
    bool has_new_owner; /* which may begin after first_position */
    uint64_t owner_hash;
    int64_t owned_wall_ms;  /* since when that member has the partition */
    int64_t fed_wall_ms;    /* since when it has had records from it */
    int64_t first_position; /* with is_fetched: where the group began to read */
    uint32_t leader_term;
    int64_t position;
    int64_t next_offset;   /* only markers and aborted records lie between the position and it */
    int64_t moved_wall_ms; /* when the position last changed */
    /* Every record below that offset had arrived by that time. A later leader may know less. */
    int64_t sampled_offset, sampled_wall_ms;
    bool is_at_least;
    int64_t overtaken_ms, lost_wall_ms;
    int64_t missing_records;                 /* between the position and the log start offset */
    int64_t skipped_records, skipped_ago_ms; /* missed, and now behind the position */
};

struct lag_partition {
    int32_t index;
    bool is_copy;             /* a mirror or a restore wrote the offset */
    int64_t committed_offset; /* -1: none */
    bool awaits_commit;       /* it has none, but its group has others, so a fetch is no progress */
    int64_t commit_wall_ms;
    int64_t stored_offset; /* these two are for log_cuts_limit */
    uint32_t commit_term;
    uint32_t leader_term;
    struct lag_member *owner; /* may be NULL */
    const struct lag_log *log;
    struct lag_reading reading; /* the leader's reply to lag_verdict_reader */
    struct lag_partition_history history;
    /* Results. */
    struct wait_facts wait;
    bool has[LAG_FINDINGS];
};

struct lag_topic_history {
    struct lag_sample {
        int64_t at_ms;        /* 0: none */
        double written, read; /* sums of offsets */
        uint32_t partitions_n;
    } older, newer;
    uint32_t subscribed_n; /* the topic's partitions, when a member last subscribed to it */
    uint32_t listed;       /* a bit for each finding of the previous observation */
};

struct lag_topic {
    struct uuid id;
    const char *name;
    int64_t retention_ms, limit_ms; /* -1: none */
    int64_t limit_max_ms;           /* that the retention allows */
    bool is_standby;                /* a mirror copies the group's offsets in it */
    bool is_unsubscribed;           /* the group has members, and none subscribes to it */
    bool has_commits;
    struct lag_partition *partitions;
    uint32_t partitions_n;
    struct lag_topic_history history;
    /* Results. */
    const struct lag_partition *worst; /* which decides the finding about the lag */
    bool is_carried[LAG_FINDINGS];     /* listed only because its end has not been observed */
    struct lag_summary summary;
    bool has[LAG_FINDINGS];
};

struct lag_group_history {
    int64_t at_ms;
    bool had_members;
    bool never_commits;      /* a member has read without any commit for longer than it can hang */
    int64_t emptied_wall_ms; /* when the last member was seen to have left, or 0 */
    int64_t reset_wall_ms;   /* when a tool last moved the offsets, or 0 */
    struct lag_rebalance_history rebalances;
};

struct lag_group {
    struct slice id;
    int64_t now_ms, wall_ms;
    bool has_members;
    bool is_paused; /* a classic rebalance keeps the members from reading */
    struct lag_rebalances rebalances;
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

/* Start from LAG_SUMMARY_EMPTY. */
#define LAG_SUMMARY_EMPTY ((struct lag_summary){ .is_complete = true, .loses_records_in_ms = -1 })
void lag_summary_add(struct lag_summary *sum, const struct lag_summary *part);

#endif
