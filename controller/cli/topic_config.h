/* topic_config -- flotilla topic config: shows a topic's configuration, or changes it. */
#ifndef FLOTILLA_CLI_TOPIC_CONFIG_H
#define FLOTILLA_CLI_TOPIC_CONFIG_H

#include "controller/cli/cli.h"

extern const struct option topic_config_options[];
int topic_config_run(struct cli *cli, const struct args *args);

/* "name=value"; both point into the text. False: there is no name or no '='. */
bool topic_config_split(const char *text, struct slice *name, struct slice *value);
/* Converts a value with a unit, such as retention.ms=7d or segment.bytes=64MiB, to the plain number
 * that Kafka's APIs take. Any other value is returned as it is, for the controller to check. */
struct slice topic_config_without_unit(struct arena *a, struct slice name, struct slice value);

#endif
