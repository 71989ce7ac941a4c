/* The stored struct restore_plan: the operator's choices for a restore of the cluster, and the
 * restores of single topics. Below feature level 4 it is empty. */
#ifndef FLOTILLA_CONTROLLER_STATE_RESTORE_PLAN_H
#define FLOTILLA_CONTROLLER_STATE_RESTORE_PLAN_H

#include "controller/state/store.h"
#include "proto/gen/metadata_commands.h"

/* Topics that are restored at one time. Every metadata image lists them. */
enum { LIMIT_TOPIC_RESTORES = 32 };

/* The arena must have no limit. */
struct restore_plan restore_plan_of(struct store *s, struct arena *arena);
/* For an image: null if the plan is empty. Returns NO_MEMORY. */
enum status restore_plan_encoded(struct store *s, struct arena *arena, struct slice *out);
/* The running or latest restore into this topic, or NULL. */
struct topic_restore_plan *restore_plan_find(const struct restore_plan *plan, struct uuid topic_id);
/* Whether a running restore has this topic as its target, and as its source. */
bool restore_plan_fills(struct store *s, struct uuid topic_id);
bool restore_plan_reads(struct store *s, struct uuid topic_id);

/* ---- for controller/state ---- */

struct applying;

void restore_plan_replace(struct applying *a, struct slice encoded);
void restore_plan_begin_cluster(struct applying *a, const struct cluster_restore_plan *cluster);
void restore_plan_end_cluster(struct applying *a);
void apply_restore_topic(struct applying *a, const struct metadata_command_restore_topic *x);
void apply_restore_partitions(struct applying *a,
                              const struct metadata_command_restore_partitions *x);
void apply_update_restore_plan(struct applying *a,
                               const struct metadata_command_update_restore_plan *x);

#endif
