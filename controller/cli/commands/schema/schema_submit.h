/* `flotilla schema register` and `check`, which send a schema file to the registry. */
#ifndef FLOTILLA_CLI_SCHEMA_SUBMIT_H
#define FLOTILLA_CLI_SCHEMA_SUBMIT_H

#include "controller/cli/client/cli.h"

int schema_submit_register(struct cli *cli, const struct args *args);
int schema_submit_check(struct cli *cli, const struct args *args);

#endif
