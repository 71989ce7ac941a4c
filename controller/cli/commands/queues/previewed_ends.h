/* Where the partitions ended when a purge or a redrive was previewed: {TOPIC: [OFFSET, ...]}. The change
 * leaves the messages from there on, and those of topics and partitions that are not listed.
 *
 * A dry run prints them as "ends", and --ends takes them back. The functions return an enum cli_exit. */
#ifndef FLOTILLA_CLI_PREVIEWED_ENDS_H
#define FLOTILLA_CLI_PREVIEWED_ENDS_H

#include "controller/cli/client/brokers.h"

/* Those of --ends, or else the present ones of the topics if the user gets a preview, or else NULL. A
 * topic that does not exist is left out. The caller releases *out in any case. */
int previewed_ends_get(struct cli *cli, struct brokers *b, const char *const *topics, size_t n,
                       json_t **out);
/* A reset can bring finished messages back below the ends. The first call adds the group's state epochs
 * to `ends`, and later calls fail if those have changed. */
int previewed_ends_pin_group(struct cli *cli, struct brokers *b, const char *group,
                             const char *topic, json_t *ends);
int64_t previewed_end(const json_t *ends, const char *topic, int32_t partition);

#endif
