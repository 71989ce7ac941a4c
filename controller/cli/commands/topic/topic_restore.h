/* `flotilla topic restore`. */
#ifndef FLOTILLA_CLI_TOPIC_RESTORE_H
#define FLOTILLA_CLI_TOPIC_RESTORE_H

#include "controller/cli/client/cli.h"

extern const char topic_restore_help[];
extern const struct option topic_restore_options[];
int topic_restore_run(struct cli *cli, const struct args *args);

#endif
