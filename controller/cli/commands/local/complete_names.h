/* Completes the names of topics and groups, by asking the cluster that the command line names. */
#ifndef FLOTILLA_CLI_COMPLETE_NAMES_H
#define FLOTILLA_CLI_COMPLETE_NAMES_H

#include "controller/cli/client/cli.h"

/* Prints the names that can stand for the last of the command's arguments. It prints nothing else,
 * never reads a terminal or a pipe, and gives up after a second unless --timeout says otherwise. */
void complete_names(struct cli *cli);

#endif
