/* Operations, their plans and reassignments, as JSON trees and as text. Pure. */
#ifndef FLOTILLA_CLI_OPERATION_VIEW_H
#define FLOTILLA_CLI_OPERATION_VIEW_H

#include "controller/cli/format/show.h"
#include "proto/gen/admin_command.h"
#include "proto/gen/cluster_status.h"

enum { OPERATION_LINE_SIZE = 768 };

/* NULL if it is not listed. Id 0 stands for the reassignments that belong to no operation. */
const struct cluster_status_operation *operation_find(const struct cluster_status_response *s,
                                                      uint64_t operation_id);
bool operation_has_ended(const struct cluster_status_operation *o);
/* "12 of 40 moves done, 1.5 GiB left, about 3 min", and what blocks it. Returns `out`. */
const char *operation_progress_line(const struct cluster_status_operation *o,
                                    char out[OPERATION_LINE_SIZE]);

json_t *operations_tree(const struct cluster_status_response *s);
enum operations_choice { OPERATIONS_ALL, OPERATIONS_RUNNING };
json_t *operation_rows(const struct cluster_status_response *s, enum operations_choice which);
extern const struct column operation_columns[];

/* JSON null if the partition is not being reassigned. */
json_t *move_tree(const struct cluster_status_move *move);
/* One row for each partition that is being reassigned, for JSON and for the table. */
json_t *reassignment_rows(const struct cluster_status_response *s);
extern const struct column reassignment_columns[];

/* `obstacle` is what would block the plan, and may be empty. */
json_t *plan_tree(const struct admin_command_plan *plan, struct slice obstacle);
/* From malloc. */
char *plan_text(const struct admin_command_plan *plan, struct slice obstacle);

#endif
