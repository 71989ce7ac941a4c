/* seen -- finding things in what brokers reported. Pure; everything is borrowed. */
#ifndef FLOTILLA_CONTROLLER_PLAN_SEEN_H
#define FLOTILLA_CONTROLLER_PLAN_SEEN_H

#include "common/base/arena.h"
#include "controller/plan/reconcile.h"

/* NULL = never heard of. */
const struct seen_broker *seen_broker_find(const struct seen *s, int32_t node_id);
/* NULL = it does not say that it has it. */
const struct seen_replica *seen_replica_find(const struct seen_broker *b, uint64_t raft_group,
                                             uint64_t replica_id);
const struct seen_group *seen_group_find(const struct seen_broker *b, uint64_t raft_group);
const struct wanted_broker *wanted_broker_find(const struct wanted *w, int32_t node_id);
/* How many partitions from the i-th on are of its topic. */
size_t wanted_same_topic(const struct wanted *w, size_t i);
/* Starts the placement of more partitions of this topic, counting those that it has. */
void wanted_resume_placement(const struct wanted *w, struct uuid topic_id,
                             struct placement_broker *brokers, size_t n);
/* Topics that live, in order of name: a request may ask for very many. */
struct wanted_topic {
    struct slice name;
    const struct wanted_partition *first; /* by number */
    size_t n;
};
struct wanted_topics {
    struct wanted_topic *at;
    size_t n;
};
/* In the arena; false: over its limit. */
bool wanted_topics_list(const struct wanted *w, struct arena *a, struct wanted_topics *out);
const struct wanted_topic *wanted_topics_find(const struct wanted_topics *t, struct slice name);
/* NULL: there is no such partition. `t` may be NULL. */
const struct wanted_partition *wanted_topic_partition(const struct wanted_topic *t, int32_t number);
/* The brokers of the replicas that stay, the preferred one first. */
struct placement wanted_assignment(const struct wanted_partition *p);
/* It has the default replication factor, and gets more replicas if there are enough brokers. */
bool wanted_may_be_raised(const struct wanted_partition *p);
/* The first replica that stays: it should lead. */
const struct wanted_replica *wanted_preferred(const struct wanted_partition *p);
/* Why it would not keep a leadership, which would go to and fro: "has no room", "has a damaged copy"; or NULL. */
const char *seen_why_unfit(const struct seen *s, const struct wanted_partition *p,
                           const struct wanted_replica *r);
const struct wanted_replica *wanted_replica_find(const struct wanted_partition *p,
                                                 uint64_t replica_id);
const struct seen_member *seen_member_find(const struct seen_leader *l, uint64_t replica_id);
/* By the leader's measure of time if it reports one, else by entries. */
bool seen_has_caught_up(const struct seen_leader *l, const struct seen_member *m);

enum seen_progress {
    PROGRESS_ABSENT,      /* its broker is offline, it does not run, or it is not a member */
    PROGRESS_OPENING,     /* it loads its log or installs a snapshot */
    PROGRESS_UNCONFIRMED, /* the leader has not reported since its broker connected */
    PROGRESS_BEHIND,
    PROGRESS_UNRESPONSIVE, /* it runs, but the leader has long had no response from it */
    PROGRESS_CAUGHT_UP,
};
enum seen_progress seen_progress(const struct seen *s, const struct wanted_partition *p,
                                 const struct wanted_replica *r, const struct seen_leader *leader);
const char *seen_state_name(enum seen_state state);
/* It takes part, damaged or not. */
static inline bool seen_runs(const struct seen_replica *r)
{
    return r->state == SEEN_RUNNING || r->state == SEEN_DAMAGED;
}
/* Its log is not whole, whether it runs or not. NULL is not. */
static inline bool seen_is_damaged(const struct seen_replica *r)
{
    return r != NULL && (r->state == SEEN_FAULTY || r->state == SEEN_DAMAGED);
}

#endif
