/* Keeps queue retention from deleting jobs after the restore of a lost partition.
 *
 * The restored partition has no state of share groups. Its retention would follow the first group that
 * returns, and delete the jobs that an idle one has not done. */
#ifndef FLOTILLA_CLI_QUEUE_HOLD_H
#define FLOTILLA_CLI_QUEUE_HOLD_H

#include "controller/cli/client/brokers.h"

/* Empties the cleanup policy of a topic with queue retention, unless at most one share group is known to
 * use it. `share_groups` lists all of the cluster, or is NULL if that is unknown. With --dry-run it only
 * prints. Returns an enum cli_exit. */
int queue_hold_if_shared(struct cli *cli, struct brokers *brokers, struct slice topic,
                         const struct string_array *share_groups);
/* Says how to end the hold, if the controllers have restored a new topic with one. */
void queue_hold_explain(struct cli *cli, const char *topic);

#endif
