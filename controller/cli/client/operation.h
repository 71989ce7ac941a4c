/* Sends a command that starts or cancels an operation, and follows it with --wait. The controllers
 * carry the operation out, so interrupting the command stops only the waiting. */
#ifndef FLOTILLA_CLI_OPERATION_H
#define FLOTILLA_CLI_OPERATION_H

#include "controller/cli/client/cli.h"
#include "controller/cli/client/confirm.h"
#include "proto/gen/admin_command.h"

struct operation_order {
    struct admin_command_request request;
    const char *what; /* "broker 3" */
    /* The command that undoes it, or NULL. "" stands for flotilla cluster cancel with its id. */
    const char *undo;
};

struct operation_order operation_order(enum admin_command_kind kind, const char *what);
/* These return an enum cli_exit. Commands that call operation_send have the option --wait. */
int operation_send(struct cli *cli, const struct operation_order *order);
/* Only sends the command, and prints nothing unless it fails. */
int operation_ask(struct cli *cli, const struct operation_order *order,
                  struct admin_command_response *r);
/* Waits until the operation is done or, for maintenance, has taken effect. Id 0 stands for the
 * reassignments that belong to no operation. */
int operation_wait(struct cli *cli, uint64_t operation_id);
/* Warns of a reduction in replicas, and then calls confirm. True if the command may go on. */
bool operation_confirm_replicas(struct cli *cli, const char *topic, const char *what, int before,
                                int after);
/* ClusterStatus without partitions. */
int operation_status(struct cli *cli, struct arena *a, struct cluster_status_response *out);

#endif
