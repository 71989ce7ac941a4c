/* Reads where a group stands in its partitions. Results are in the command's arena, and the
 * functions return CLI_DONE or have reported what failed. */
#ifndef FLOTILLA_CLI_GROUP_POSITIONS_H
#define FLOTILLA_CLI_GROUP_POSITIONS_H

#include "controller/cli/client/brokers.h"
#include "controller/cli/client/undo.h"
#include "proto/gen/offset_fetch.h"

int group_committed(struct cli *cli, struct brokers *b, struct slice group,
                    struct offset_fetch_topic_result_array *out);
/* For commands that can do without the offsets: there are none if the user may not see them. */
int group_committed_if_allowed(struct cli *cli, struct brokers *b, struct slice group,
                               struct offset_fetch_topic_result_array *out);

/* The same, or the start offsets if the group turns out to be a share group. */
int group_positions(struct cli *cli, struct brokers *b, const char *group,
                    struct offset_fetch_topic_result_array *out, bool *is_share);
/* The same, and fails if the group has none or the user may not see them. */
int group_positions_require(struct cli *cli, struct brokers *b, const char *group,
                            struct offset_fetch_topic_result_array *out, bool *is_share);
/* It has no partitions if the group has no position in the topic. */
struct offset_fetch_topic_result group_positions_in(struct offset_fetch_topic_result_array all,
                                                    const char *topic);
/* Adds the commands that commit these offsets again, few enough in each to fit an argument. */
void group_positions_note(struct undo *undo, const char *group, bool is_share,
                          const struct offset_fetch_topic_result *t);

const char *group_kind(bool is_share);

#endif
