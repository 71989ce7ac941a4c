/* Shows a streams group: the partitions of its members, and the tasks of its processes. Pure. */
#ifndef FLOTILLA_CONTROLLER_CLI_VIEWS_STREAMS_VIEW_H
#define FLOTILLA_CONTROLLER_CLI_VIEWS_STREAMS_VIEW_H

#include "controller/cli/views/group_view.h"
#include "proto/gen/streams_group_describe.h"

/* Orders the lists in `g`, which the next function relies on. Returns false if the arena is full.
 * A task is taken to read its partition of every input, which a narrower input may not have. */
bool group_facts_of_streams(struct streams_group_describe_group *g, struct arena *a,
                            struct group_facts *out);
/* An active task's `lag` counts input records, and any task's `restore_lag` changelog records. */
json_t *streams_task_rows(const struct streams_group_describe_group *g,
                          const struct group_lines *lines);
extern const struct column streams_task_columns[];

/* Whether an internal or joined topic may have the wrong count if `topic` had so many partitions. */
bool streams_growth_conflicts(const struct streams_group_describe_group *g, struct slice topic,
                              int32_t partitions);

#endif
