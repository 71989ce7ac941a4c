/* flotilla user import: takes over the SCRAM keys of a Kafka cluster, so that its passwords work. */
#ifndef FLOTILLA_CLI_USER_IMPORT_H
#define FLOTILLA_CLI_USER_IMPORT_H

#include "controller/cli/client/cli.h"

int user_import_run(struct cli *cli, const struct args *args);

#endif
