/* Finds the obstacles that the dry runs of a plan cannot. A dry run sees the cluster without the earlier
 * steps, and the cluster makes none for a reviewer who may not run the step. */
#ifndef FLOTILLA_CLI_PLAN_OUTCOME_H
#define FLOTILLA_CLI_PLAN_OUTCOME_H

#include "controller/cli/client/cli.h"
#include "controller/cli/commands/cluster_file/plan.h"

/* Adds each as an error of the plan. */
void plan_outcome_check(struct cli *cli, const struct declarations *files, struct plan *plan);

#endif
