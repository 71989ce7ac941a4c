/* Shows a coordinator's report on a group's lag. It computes nothing. The report is NULL if no broker
 * has made one, as below feature level 6. */
#ifndef FLOTILLA_CLI_LAG_VIEW_H
#define FLOTILLA_CLI_LAG_VIEW_H

#include "common/base/text.h"
#include "controller/cli/views/group_view.h"
#include "proto/gen/lag_report.h"

/* Adds the age, the trend, the forecasts, `topics` and `findings` to a group's JSON object. */
void lag_view_put(const struct lag_report *report, json_t *group);
/* Adds the columns `behind` and `finding` to rows of groups or partitions, for a table. */
json_t *lag_view_with_words(json_t *take_rows);
/* Adds a line for each topic with unread records, and then the findings. */
void lag_view_add(const struct lag_report *report, struct text *text);
/* Copies the report into the lines of its partitions. Where a line keeps its own committed offset, it
 * corrects the lag of the report's topic instead. */
void lag_view_fill(const struct lag_report *report, struct group_lines *lines);

#endif
