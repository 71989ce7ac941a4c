/* `flotilla schema config`: the compatibility level, normalization and mode. */
#ifndef FLOTILLA_CLI_SCHEMA_CONFIG_H
#define FLOTILLA_CLI_SCHEMA_CONFIG_H

#include "controller/cli/client/cli.h"

int schema_config_run(struct cli *cli, const struct args *args);

#endif
