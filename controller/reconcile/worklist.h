/* The Raft groups that the reconciler still has to compare. A steady group (reconcile_is_steady) is
 * on no list, and costs nothing until a change touches it.
 *
 * A group is pending when its metadata, a report about it or one of its brokers has changed, or when
 * a comparison had no room for its actions. It is unsteady when its last comparison found it so; each
 * round then makes it due. It is also parked when one of its brokers has too many requests in flight,
 * and becomes pending again when that broker has room.
 *
 * Owned by struct reconciler. A zeroed struct is an empty worklist. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_WORKLIST_H
#define FLOTILLA_CONTROLLER_RECONCILE_WORKLIST_H

#include "controller/plan/reconcile.h"
#include "controller/reconcile/group_set.h"

struct worklist {
    struct group_changes pending;
    /* private */
    struct group_set unsteady, due;
    struct parked_groups *parked;
};

void worklist_clear(struct worklist *l);
/* Whether any group is pending or due. */
bool worklist_has_work(const struct worklist *l);
/* Whether the group is pending, due or unsteady. */
bool worklist_has(const struct worklist *l, uint64_t raft_group);
bool worklist_is_unsteady(const struct worklist *l, uint64_t raft_group);
/* Makes the unsteady groups due, unless the last round is still under way. Returns how many are due. */
size_t worklist_begin_round(struct worklist *l);
/* Takes at most `max` distinct groups off the lists. Pending and due groups take turns. */
size_t worklist_take(struct worklist *l, uint64_t *out, size_t max);
void worklist_remove(struct worklist *l, uint64_t raft_group);
void worklist_add_unsteady(struct worklist *l, uint64_t raft_group);
/* Makes every group of `w` pending. */
void worklist_add(struct worklist *l, const struct wanted *w);
/* Parks the groups of `w` that have a replica on a broker without room for another request. */
void worklist_park(struct worklist *l, const struct wanted *w);
/* Makes as many parked groups pending as the brokers of `w` have room for. */
void worklist_unpark(struct worklist *l, const struct wanted *w);

#endif
