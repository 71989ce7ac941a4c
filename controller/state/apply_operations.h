/* The commands about operations and reassignments, and the hooks that keep their two tables in step
 * with the other commands. Below feature level 2 the commands are rejected and the hooks do nothing.
 *
 * Private to controller/state. */
#ifndef FLOTILLA_CONTROLLER_STATE_APPLY_OPERATIONS_H
#define FLOTILLA_CONTROLLER_STATE_APPLY_OPERATIONS_H

#include "controller/plan/placement.h"
#include "controller/state/applying.h"

/* ---- apply_operations.c ---- */

void apply_start_operation(struct applying *a, const struct metadata_command_start_operation *x);
void apply_end_operation(struct applying *a, const struct metadata_command_end_operation *x);
/* End the operations on a broker that was removed, or on a topic that is being deleted. */
void operations_end_of_broker(struct applying *a, int32_t node_id);
void operations_end_of_topic(struct applying *a, struct uuid topic_id);
bool need_operation_tables(struct applying *a);

/* ---- apply_reassignments.c ---- */

void apply_move_partitions(struct applying *a, const struct metadata_command_move_partitions *x);
void apply_cancel_reassignments(struct applying *a,
                                const struct metadata_command_cancel_reassignments *x);
/* Records the current assignment as the original one, just before a manual reassignment that also
 * sets the topic's replication factor to `wish`. */
void reassignment_begin(struct applying *a, uint64_t raft_group, int32_t wish);
/* Ends the partition's reassignment if only its assigned replicas are left and all of them vote. */
void reassignment_settle(struct applying *a, uint64_t raft_group);
void reassignment_forget(struct applying *a, uint64_t raft_group);
/* Returns the partitions that an operation has moved or is moving to their original replicas. */
void reassignments_undo(struct applying *a, uint64_t operation_id);

/* ---- apply_replicas.c ---- */

/* Listed brokers keep their replica or get a new one, and the other replicas leave. */
void assign_brokers(struct applying *a, uint64_t raft_group, const struct int32_array *brokers);
void set_replication_wish(struct applying *a, struct uuid topic_id, int32_t wish);

#endif
