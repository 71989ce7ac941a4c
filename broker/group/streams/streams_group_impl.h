/* The inside of struct streams_group, for the files of this directory. */
#ifndef FLOTILLA_BROKER_GROUP_STREAMS_STREAMS_GROUP_IMPL_H
#define FLOTILLA_BROKER_GROUP_STREAMS_STREAMS_GROUP_IMPL_H

#include "broker/group/consumer/modern_group_impl.h"
#include "broker/group/streams/streams_group.h"
#include "broker/group/streams/task_set.h"

#define STREAMS_SHUTDOWN_DETAIL "Member %s has requested the shutdown of the application."

enum task_role { ROLE_ACTIVE, ROLE_STANDBY, ROLE_WARMUP, ROLES };
enum task_stage {
    STAGE_ASSIGNED, /* the member may use these */
    STAGE_REVOKING, /* it must give these up, and has not confirmed that */
    STAGE_TARGET,
    STAGE_REPORTED, /* in its last heartbeat that had task lists; not stored */
    STAGES
};

struct streams_member {
    struct modern_member base;
    struct streams_member_value
        metadata; /* points into base.said and at `endpoint`; owns its tag array */
    struct streams_endpoint endpoint;
    uint64_t process;                         /* the hash of its process id */
    struct partition_set sets[STAGES][ROLES]; /* use streams_tasks */
    uint32_t positions[STAGES][ROLES];        /* of the last search in each set */
    struct task_offsets offsets, end_offsets;
    struct task_offsets measured_ends; /* see streams_group_each_unmeasured */
    uint64_t measurement_due_ms;
    uint64_t tasks_hash; /* of the last task lists, which are not read twice; 0: there were none */
    bool is_in_sync;     /* the reported tasks are the assigned ones */
    bool is_restoring;   /* it has reported the end offset of an active task */
    bool must_stop;      /* it was a member when a shutdown was requested, and still is */
    bool is_tracked;     /* see streams_member_track */
    struct task_copy *copies; /* its entries in the group's lists, while it is tracked */
    uint64_t releases_seen;   /* by its last reconciliation */
    uint64_t endpoint_hash;   /* its share of the group's */
    size_t charged_bytes;
};

struct streams_group {
    struct modern_group base;
    struct topology *topology;     /* never NULL while there are members */
    struct topology_layout layout; /* as of base.topics_version */
    uint64_t topology_store;   /* stores from this one on carry the topology, until one commits */
    uint64_t metadata_version; /* from which base.topics_hash was derived */
    uint64_t settings_hash;
    bool was_ready; /* all topics of this topology have existed */

    struct partition_map copies; /* of each task: a list of the assigned or revoking ones */
    uint64_t releases;           /* rises whenever a member may have released a task */
    uint64_t endpoints_hash;     /* 0: no member has an endpoint */
    uint64_t endpoints_paid_us;  /* see streams_endpoints_are_due */
    bool has_warmups;            /* in the target */
    uint64_t delayed_until_ms;   /* the initial rebalance delay */

    uint32_t shutdowns, members_to_stop;
    char shutdown_member[TRACE_ESCAPED_SIZE];

    uint64_t creation_due_ms;
    struct err creation_error;
    bool is_creation_throttled; /* that error is a quota's, which only delays the creation */
};

static inline struct streams_member *streams_member_of(struct modern_member *m)
{
    return CONTAINER_OF(m, struct streams_member, base);
}

static inline struct streams_member *streams_member_at(struct list *node)
{
    return streams_member_of(LIST_ENTRY(node, struct modern_member, node));
}

static inline const struct streams_config *streams_settings(const struct streams_group *g)
{
    return &cluster_group_config(g->base.all->cluster, buf_slice(g->base.name))->streams;
}

/* streams_member.c */
struct partition_set *streams_tasks(struct streams_member *m, enum task_stage stage,
                                    enum task_role role);
/* The task as it stands in that set, or NULL. */
const struct topic_partition *streams_find_task(struct streams_member *m, enum task_stage stage,
                                                enum task_role role, struct topic_partition task);
/* The role in which the member has the task at that stage, or ROLES. */
enum task_role streams_role(struct streams_member *m, enum task_stage stage,
                            struct topic_partition task);
/* Returns false if the arena is full. */
bool streams_member_write(const struct streams_group *g, struct streams_member *m,
                          enum task_stage stage, struct arena *a, struct streams_tasks *out);
/* Enters the member in the group's `copies` and `endpoints_hash`. Untrack it around every change of
 * its process, endpoint, and assigned or revoking tasks. */
void streams_member_track(struct streams_group *g, struct streams_member *m);
void streams_member_untrack(struct streams_group *g, struct streams_member *m);
/* For an untracked member: whether another member of its process has a copy. */
bool streams_sibling_has(struct streams_group *g, const struct streams_member *m,
                         struct topic_partition task);
/* Returns whether the metadata has changed. */
bool streams_member_update(struct streams_group *g, struct streams_member *m,
                           const struct streams_member_value *metadata);
/* Brings the memory budget up to date with the member's tasks and offsets. */
void streams_member_charge(struct streams_member *m);
void streams_member_set_must_stop(struct streams_group *g, struct streams_member *m,
                                  bool must_stop);
/* Null if the member lacks that tag. */
struct slice streams_member_tag(const struct streams_member *m, struct slice name);
void streams_member_close(struct modern_group *group, struct modern_member *member);

/* streams_warmup.c */
bool streams_member_is_caught_up(const struct streams_member *m, struct topic_partition task,
                                 int64_t acceptable_lag);
/* Whether its last report shows that it is not caught up. */
bool streams_member_lags(const struct streams_member *m, struct topic_partition task,
                         int64_t acceptable_lag);
/* Call it after a change of the member's end offsets or assigned tasks. */
void streams_member_note_restores(struct streams_member *m);
bool streams_member_has_warmed_up(const struct streams_group *g, struct streams_member *m);

/* streams_topics.c */
void streams_refresh_layout(struct streams_group *g);
/* This broker's metadata may be too old to justify a change of the group's tasks. */
bool streams_awaits_metadata(const struct streams_group *g);
/* The detail of the layout's status, with the last error of a creation. */
void streams_layout_detail(const struct streams_group *g, struct err *out);

/* streams_target.c: raises the epoch if topics or settings have changed, and computes its target. */
void streams_renew_target(struct streams_group *g, uint64_t now_ms);

/* streams_reconcile.c */
struct streams_progress {
    int32_t epoch;   /* that the member sent */
    bool has_report; /* this heartbeat has task lists */
    bool is_forced;  /* the member has joined again, or its process has changed */
};
/* Takes the member a step towards its target. Returns whether its assigned tasks have changed. */
bool streams_reconcile(struct streams_group *g, struct streams_member *m,
                       const struct streams_progress *progress, uint64_t now_ms);

/* streams_response.c. Returns false if the arena is full. */
bool streams_respond(struct streams_group *g, struct streams_member *m, struct streams_heartbeat *h,
                     bool sends_tasks, uint64_t now_ms);

/* streams_endpoints.c */
int32_t streams_endpoints_epoch(const struct streams_group *g);
/* Whether the group may write its table now. A large group spreads that work over time. */
bool streams_endpoints_are_due(const struct streams_group *g, uint64_t now_ms);
bool streams_endpoints_write(struct streams_group *g, uint64_t now_ms, struct arena *a,
                             struct streams_group_heartbeat_endpoint_array *out);

#endif
