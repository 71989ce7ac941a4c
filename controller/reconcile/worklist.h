/* The Raft groups that the reconciler still has to compare.
 *
 * A group is pending when its metadata or a report about it has changed, or when a comparison had no
 * room for its actions. It is parked when one of its brokers has too many requests in flight, and
 * becomes pending again when that broker has room. The worklist only makes the reconciler fast: a
 * periodic sweep compares everything, whatever is listed here.
 *
 * Owned by struct reconciler. A zeroed struct is an empty worklist. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_WORKLIST_H
#define FLOTILLA_CONTROLLER_RECONCILE_WORKLIST_H

#include "controller/plan/reconcile.h"
#include "controller/reconcile/group_set.h"

struct worklist {
    struct group_changes pending;
    struct parked_groups *parked; /* private */
};

void worklist_clear(struct worklist *l);
/* Adds every group of `w` to the pending ones, or removes it from them. */
void worklist_add(struct worklist *l, const struct wanted *w);
void worklist_remove(struct worklist *l, const struct wanted *w);
/* Parks the groups of `w` that have a replica on a broker without room for another request. */
void worklist_park(struct worklist *l, const struct wanted *w);
/* Makes as many parked groups pending as the brokers of `w` have room for. */
void worklist_unpark(struct worklist *l, const struct wanted *w);

#endif
