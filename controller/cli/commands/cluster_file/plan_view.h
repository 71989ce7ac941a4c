/* A plan as text and as JSON. The caller frees each result. Pure. */
#ifndef FLOTILLA_CLI_PLAN_VIEW_H
#define FLOTILLA_CLI_PLAN_VIEW_H

#include "controller/cli/commands/cluster_file/plan.h"

/* Everything but the errors, and a summary. */
char *plan_view_text(const struct plan *plan);
/* The steps that are not done. */
char *plan_view_remaining(const struct plan *plan);
json_t *plan_view_tree(const struct plan *plan);

#endif
