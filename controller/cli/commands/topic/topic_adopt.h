/* flotilla topic adopt */
#ifndef FLOTILLA_CLI_TOPIC_ADOPT_H
#define FLOTILLA_CLI_TOPIC_ADOPT_H

#include "controller/cli/client/cli.h"

extern const char topic_adopt_help[];
extern const struct option topic_adopt_options[];
int topic_adopt_run(struct cli *cli, const struct args *args);

#endif
