/* Tells whether a step of a plan changes a group's settings so that the group can lose records. */
#ifndef FLOTILLA_CLI_GROUP_LOSS_H
#define FLOTILLA_CLI_GROUP_LOSS_H

#include "controller/cli/client/brokers.h"
#include "proto/gen/incremental_alter_configs.h"

/* Warns of each loss. Returns false, after a failure, if the step must not run because the files do not
 * accept that. A dry run only foresees the question. `queue` is NULL unless the group is that SQS
 * queue's. Outside a plan, it does nothing. */
bool group_loss_confirm(struct cli *cli, struct brokers *b, const char *group, const char *queue,
                        const struct incremental_alter_configs_config_array *changes);

#endif
