/* Finds the topics, partitions and replicas that a recovery of the controllers has missed, and
 * rejects the commands that would cover them with new ones.
 *
 * It also notices controllers that run from a copy and have not been recovered yet.
 *
 * Part of the reconciler. Event loop only. */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_MISSED_CHANGES_H
#define FLOTILLA_CONTROLLER_RECONCILE_MISSED_CHANGES_H

#include "controller/plan/orphans.h"

struct reconciler;

void missed_changes_watch(struct reconciler *r);
void missed_changes_unwatch(struct reconciler *r);
/* A broker has heard a leader of `term` that had applied `index`. False, with the reason, if this
 * leader's log lacks that entry. The broker must then get no metadata, so that it keeps its own. */
bool missed_changes_admit_broker(struct reconciler *r, int32_t broker, uint32_t term,
                                 uint64_t index, struct err *why);
/* A broker that was rejected in that way in the last seconds, or -1. */
int32_t missed_changes_witness(const struct reconciler *r);
/* For struct seen. */
const struct orphans *missed_changes_orphans(const struct reconciler *r);
/* Iterates over the replicas of partitions that the metadata lacks and that were not being deleted,
 * beginning and ending with NULL. They are valid until the next heartbeat. */
const struct orphan *missed_changes_next(struct reconciler *r, const struct orphan *previous);
/* The same, including those that were being deleted. */
const struct orphan *missed_changes_next_leftover(struct reconciler *r,
                                                  const struct orphan *previous);
/* Whether such a replica leads a partition that `flotilla topic adopt` can bring back. */
bool missed_changes_is_adoptable(const struct reconciler *r, const struct orphan *o);
/* See orphans_may_supersede. `p` is from the last reconciler_wanted. */
bool reconciler_may_be_outdated(struct reconciler *r, const struct wanted_partition *p,
                                struct err *why);

#endif
