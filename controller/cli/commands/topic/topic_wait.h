/* The --wait of a command for many topics. The command makes and reports all its changes first, so
 * that an interrupted or failed wait leaves nothing undone or untold.
 *
 * Lives for one command. All zeros is an empty list. */
#ifndef FLOTILLA_CLI_TOPIC_WAIT_H
#define FLOTILLA_CLI_TOPIC_WAIT_H

#include "common/base/array.h"
#include "controller/cli/client/await.h"

struct topic_wait {
    ARRAY_OF(struct await) goals; /* each owns its topic's name */
};

/* Both do nothing without --wait, and in a dry run. */
void topic_wait_add_created(struct topic_wait *w, const struct cli *cli, const char *topic);
void topic_wait_add_deleted(struct topic_wait *w, const struct cli *cli, const char *topic,
                            struct uuid id);

/* Waits for each TOPIC_BATCH_MAX topics with one timeout, and empties the list. Returns the command's
 * exit status, which was `so_far` before the wait. */
int topic_wait_finish(struct topic_wait *w, struct cli *cli, int so_far);

#endif
