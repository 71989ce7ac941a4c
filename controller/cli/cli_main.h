/* The entry point of the flotilla command, and the table of all its commands. The directories below
 * receive the table as an argument, so none of them depends on a command above it. */
#ifndef FLOTILLA_CLI_CLI_MAIN_H
#define FLOTILLA_CLI_CLI_MAIN_H

#include "controller/cli/client/cli.h"

/* In the order of --help. The last group has no commands. */
extern const struct command_group command_groups[];

/* Runs one command line. The caller starts and stops the environment. Returns an enum cli_exit. */
int cli_main(const struct cli_opts *opts, int argc, char *const *argv);

#endif
