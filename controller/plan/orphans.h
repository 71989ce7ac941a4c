/* Orphans are replicas that a broker reports and that the tables lack. After a recovery of the
 * controllers they show what it missed: moves, forced recoveries, added partitions and new topics.
 *
 * The broker sessions own the index and keep it current. It may also hold replicas that have a
 * deletion marker, or that got a row after their last report. Event loop only. */
#ifndef FLOTILLA_CONTROLLER_PLAN_ORPHANS_H
#define FLOTILLA_CONTROLLER_PLAN_ORPHANS_H

#include "controller/plan/reconcile.h"

struct orphan {
    struct seen_replica replica; /* without `problem` */
    struct seen_leader view;     /* its broker, term and configuration, also if it only follows */
    bool is_closing;             /* its topic was being deleted */
    char topic[LIMIT_TOPIC_NAME + 1]; /* "" if its broker does not know the name */
    struct orphan *next;              /* of the same Raft group */
};

/* A zeroed struct is empty. */
struct orphans {
    struct orphan_group *groups;
};

/* ---- orphans.c: the index; `all` may be NULL where it is const ---- */

void orphans_put(struct orphans *all, const struct orphan *orphan);
void orphans_remove(struct orphans *all, int32_t broker, const struct seen_replica *replica);
const struct orphan *orphans_of(const struct orphans *all, uint64_t raft_group);
/* Iterates over all of them, beginning and ending with NULL. */
const struct orphan *orphans_next(const struct orphans *all, const struct orphan *previous);

/* ---- plan_orphans.c ---- */

bool orphans_are_running(const struct orphans *all, const struct wanted_partition *p);
/* The broker has not reported its replicas since the controllers were recovered. */
bool orphans_may_be_on(const struct wanted_broker *broker, const struct seen *s);
/* Whether the partition may live on replicas that the tables lack. Bootstrapping it again would
 * then give it two histories. `why` tells the operator what to do. */
bool orphans_may_supersede(const struct wanted *w, const struct wanted_partition *p,
                           const struct seen *s, struct err *why);

#endif
