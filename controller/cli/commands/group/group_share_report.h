/* A share group's wait is measured by the leaders of its partitions, not by its coordinator. This joins
 * their responses into the report that a coordinator gives on a consumer group. Results are in the
 * command's arena, and failures are not reported. */
#ifndef FLOTILLA_CLI_GROUP_SHARE_REPORT_H
#define FLOTILLA_CLI_GROUP_SHARE_REPORT_H

#include "controller/cli/client/brokers.h"
#include "proto/gen/lag_report.h"

struct group_share_responses {
    struct broker_request *at; /* one for each broker */
    uint32_t n;
};

struct group_share_responses group_share_report_ask(struct cli *cli, struct brokers *b);
/* NULL if no broker has measured the group. */
const struct lag_report *group_share_report_of(struct cli *cli, struct group_share_responses all,
                                               struct slice group);
/* Asks about one group, and prints its findings as warnings. */
void group_share_report_warn(struct cli *cli, struct brokers *b, struct slice group);

#endif
