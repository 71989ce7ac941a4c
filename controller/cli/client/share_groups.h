/* The requests that the commands send about share groups. Results are in the command's arena. Every
 * function returns CLI_DONE or has reported what failed. */
#ifndef FLOTILLA_CLI_SHARE_GROUPS_H
#define FLOTILLA_CLI_SHARE_GROUPS_H

#include "controller/cli/client/brokers.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/share_group_describe.h"
#include "proto/gen/share_records.h"

/* It also works with brokers that know no share groups. */
int share_groups_has(struct cli *cli, struct brokers *b, const char *group, bool *out);
/* The same, and fails if there is no such share group. */
int share_groups_require(struct cli *cli, struct brokers *b, const char *group);
int share_groups_describe(struct cli *cli, struct brokers *b, const char *group,
                          struct share_group_describe_group *out);
/* Of all partitions in which the group has state. A partition without a leader has an error code. */
int share_groups_offsets(struct cli *cli, struct brokers *b, const char *group,
                         struct describe_share_group_offsets_topic_result_array *out);
/* The same for many groups of one coordinator. It asks once, and is empty if that fails. */
struct describe_share_group_offsets_group_result_array
share_groups_offsets_at(struct cli *cli, struct brokers *b, int32_t coordinator,
                        struct string_array groups);
/* The start offsets in the form of a consumer group's committed offsets. */
int share_groups_start_offsets(struct cli *cli, struct brokers *b, const char *group,
                               struct offset_fetch_topic_result_array *out);
int share_groups_reset(struct cli *cli, struct brokers *b, const char *group,
                       const struct offset_commit_topic *offsets);
/* Lists the unfinished records of one partition. */
int share_groups_records(struct cli *cli, struct brokers *b, const struct share_records_request *q,
                         struct share_reply *out);
/* The group's state in one partition. It asks once, reports nothing, and returns the error code. */
int16_t share_groups_peek(struct cli *cli, struct brokers *b, struct slice group,
                          struct slice topic, int32_t partition, struct share_reply *out);
/* The number of leased records. It asks once, and returns -1 without a message if that fails. */
int32_t share_groups_leased(struct cli *cli, struct brokers *b, const char *group,
                            struct slice topic, int32_t partition);

#endif
