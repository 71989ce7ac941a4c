/* Finds what the brokers forward to the topics that `flotilla topic delete` is about to delete. */
#ifndef FLOTILLA_CLI_TOPIC_DEPENDENTS_H
#define FLOTILLA_CLI_TOPIC_DEPENDENTS_H

#include "controller/cli/client/topic_set.h"

/* Warns of each topic that is a dead-letter topic, or the target or check topic of a staging topic
 * that stays. It skips what the user may not describe, and fails only if there is no response. */
int topic_dependents_warn(struct cli *cli, const struct topic_set *deleted);

#endif
