/* The FILE argument of a command that produces binary data. The name - means standard output.
 *
 * Each function returns CLI_DONE, or reports the failure and returns the exit status. */
#ifndef FLOTILLA_CLI_BINARY_OUTPUT_H
#define FLOTILLA_CLI_BINARY_OUTPUT_H

#include "controller/cli/client/cli.h"

bool binary_output_is_stdout(const char *path);
/* Call it before the work begins. */
int binary_output_check(struct cli *cli, const char *path);
/* A file is replaced only when the new one is complete, and only its owner can read it. */
int binary_output_write(struct cli *cli, const char *path, struct slice content);

#endif
