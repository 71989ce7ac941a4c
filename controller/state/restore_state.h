/* How far a restore of this cluster from its bucket has come. Below feature level 3 there is none. */
#ifndef FLOTILLA_CONTROLLER_STATE_RESTORE_STATE_H
#define FLOTILLA_CONTROLLER_STATE_RESTORE_STATE_H

#include "controller/state/restore_plan.h"
#include "proto/gen/metadata_commands.h"

struct applying;

struct restore_state {
    uint64_t restore_id;        /* the index of the entry that began it; 0 unless it runs */
    int32_t offsets_partitions; /* not 0 while the coordinators load the offsets */
    int64_t ended_ms;           /* 0 unless a restore has finished */
};

struct restore_state restore_state_of(struct store *s);
/* Topics that are not internal, including those that are being deleted. */
size_t restore_topics_in_the_way(struct store *s);
/* The first producer id that has not been handed out. */
uint64_t restore_next_producer_id(struct store *s);

/* ---- for controller/state ---- */

/* Rejects the changes of topics that a running restore could not follow. */
bool restore_admits(struct applying *a, const struct metadata_command *c);
void apply_step_restore(struct applying *a, const struct metadata_command_step_restore *x);
void restore_state_put(struct applying *a, struct restore_state state);

#endif
