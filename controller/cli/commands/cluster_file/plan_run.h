/* Checks and runs the steps of a plan through their commands' own code, on the connections of the calling
 * command. Adjacent steps share requests where their command can serve many objects.
 *
 * 1. plan_check makes the dry run of each step, which tells of errors and of steps that would ask.
 * 2. plan_apply reads every password, asks about each blocked step, and runs the steps in order.
 *    With --dry-run, it stops before the first step.
 *
 * Nothing has changed until the first step runs. The first failure then ends the run. Nothing is rolled
 * back, because the next plan begins where this one has stopped. */
#ifndef FLOTILLA_CLI_PLAN_RUN_H
#define FLOTILLA_CLI_PLAN_RUN_H

#include "controller/cli/client/cli.h"
#include "controller/cli/commands/cluster_file/plan.h"

enum plan_purpose {
    PLAN_TO_SHOW, /* the caller needs no permission for the steps */
    PLAN_TO_APPLY,
};

/* These return an enum cli_exit. The first reports only a cluster that does not respond and a user without a password, and adds its other
 * findings to the plan. */
int plan_check(struct cli *cli, struct plan *plan, enum plan_purpose purpose);
int plan_apply(struct cli *cli, struct plan *plan);

/* Sets *out to the `schema_checks` of compare.h, also after a failure. The caller releases it. */
int plan_check_schemas(struct cli *cli, const struct declarations *files, struct plan *plan,
                       json_t **out);

#endif
