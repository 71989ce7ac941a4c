/* admin_command -- what a person tells the controllers and Kafka's protocol has no words for
 * (AdminCommand): checks that say what is in the way, one metadata command, and a sentence about what
 * was done and what comes next. Shared by admin_command.c, admin_partition.c, admin_nodes.c. */
#ifndef FLOTILLA_CONTROLLER_API_ADMIN_COMMAND_H
#define FLOTILLA_CONTROLLER_API_ADMIN_COMMAND_H

#include "controller/context/peers.h"
#include "controller/state/query.h"
#include "proto/gen/admin_command.h"

struct admin_command {
    struct request *request;
    struct controller *controller;
    struct arena *arena;
    struct admin_command_request q;
    struct command_op op;
    const char *message;   /* if the command is accepted */
    uint64_t operation_id; /* for the response, like the plan */
    struct admin_command_plan *plan;
    struct candidate candidate; /* controller add: the newcomer */
    struct env_timer deadline;
};

/* Each takes the command over and answers it. */
void admin_command_refuse(struct admin_command *take_c, enum status why, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Proposes; if it is applied the answer is `message` (in the arena or static). */
void admin_command_propose(struct admin_command *take_c, const struct metadata_command *m,
                           const char *message);
/* Done without a command. */
void admin_command_done(struct admin_command *take_c, const char *message);

/* admin_partition.c. The first two answer the command if they find nothing, and return false or 0. */
bool admin_find_active_topic(struct admin_command *c, struct topic_row *out);
uint64_t admin_find_raft_group(struct admin_command *c);
void admin_partition_reassign(struct admin_command *take_c);
void admin_partition_replace(struct admin_command *take_c);
void admin_partition_recover(struct admin_command *take_c);
void admin_partition_elect(struct admin_command *take_c);
void admin_topic_free_name(struct admin_command *take_c);

/* admin_adopt.c */
void admin_topic_adopt(struct admin_command *take_c);

/* admin_discard.c */
void admin_topic_discard(struct admin_command *take_c);

/* admin_undelete.c */
void admin_topic_undelete(struct admin_command *take_c);

/* admin_nodes.c */
void admin_controller_add(struct admin_command *take_c);
void admin_controller_remove(struct admin_command *take_c);
/* `at_risk` names the partitions that may need the old data directory, and may be empty. */
void admin_broker_replace(struct admin_command *take_c, const char *at_risk);
void admin_broker_remove(struct admin_command *take_c);

/* admin_outdated.c */
void admin_broker_accept(struct admin_command *take_c);
/* For a broker with an outdated or a new data directory. */
void admin_broker_replace_any(struct admin_command *take_c);
void admin_controller_replace(struct admin_command *take_c);

/* admin_operations.c */
void admin_rebalance(struct admin_command *take_c);
void admin_broker_decommission(struct admin_command *take_c);
void admin_broker_recommission(struct admin_command *take_c);
void admin_maintenance_begin(struct admin_command *take_c);
void admin_maintenance_end(struct admin_command *take_c);
void admin_topic_replication(struct admin_command *take_c);
void admin_operation_cancel(struct admin_command *take_c);
void admin_reassignment_cancel(struct admin_command *take_c);

/* upgrade.c */
void admin_feature_level(struct admin_command *take_c);

#endif
