/* Sums the activity that the nodes report into one tree, and shows that tree as text. Pure. */
#ifndef FLOTILLA_CLI_ACTIVITY_VIEW_H
#define FLOTILLA_CLI_ACTIVITY_VIEW_H

#include <jansson.h>

#include "common/base/text.h"
#include "proto/gen/describe_node.h"

/* activity_sum_new, then activity_sum_add for each broker, then activity_sum_finish, which turns the
 * same object into the tree. `partitions_n` is 0 unless one topic was requested. */
json_t *activity_sum_new(uint32_t partitions_n);
/* `a` is NULL if the broker's activity is unknown. */
void activity_sum_add(json_t *sum, int32_t broker_id, const struct describe_node_activity *a);
void activity_sum_finish(json_t *sum);

/* Shows at most `rows_max` clients, and as many refusals. Adds the cells to the tree's rows. */
void activity_view_add(json_t *tree, size_t rows_max, struct text *text);

#endif
