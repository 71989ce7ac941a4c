/* flotilla topic list and flotilla topic describe. */
#ifndef FLOTILLA_CLI_TOPIC_SHOW_H
#define FLOTILLA_CLI_TOPIC_SHOW_H

#include "controller/cli/client/cli.h"

extern const struct option topic_list_options[], topic_describe_options[];
int topic_list_run(struct cli *cli, const struct args *args);
int topic_describe_run(struct cli *cli, const struct args *args);

#endif
