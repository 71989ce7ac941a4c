/* flotilla topic offsets. */
#ifndef FLOTILLA_CLI_TOPIC_OFFSETS_H
#define FLOTILLA_CLI_TOPIC_OFFSETS_H

#include "controller/cli/client/cli.h"

extern const struct option topic_offsets_options[];
int topic_offsets_run(struct cli *cli, const struct args *args);

#endif
