/* flotilla topic trim: deletes the oldest records of a topic with DeleteRecords. */
#ifndef FLOTILLA_CLI_TOPIC_TRIM_H
#define FLOTILLA_CLI_TOPIC_TRIM_H

#include "controller/cli/client/cli.h"

extern const struct option topic_trim_options[];
int topic_trim_run(struct cli *cli, const struct args *args);

#endif
