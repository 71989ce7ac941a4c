/* flotilla topic discard */
#ifndef FLOTILLA_CLI_TOPIC_DISCARD_H
#define FLOTILLA_CLI_TOPIC_DISCARD_H

#include "controller/cli/client/cli.h"

extern const char topic_discard_help[];
extern const struct option topic_discard_options[];
int topic_discard_run(struct cli *cli, const struct args *args);

#endif
