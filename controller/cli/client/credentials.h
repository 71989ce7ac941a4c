/* The login options of the flotilla command: a user with a password, or a token. */
#ifndef FLOTILLA_CLI_CREDENTIALS_H
#define FLOTILLA_CLI_CREDENTIALS_H

#include "common/rpc/login.h"
#include "controller/cli/client/cli.h"

/* Sets cli->credentials if a login is given; later calls do nothing. Returns false after it has
 * reported an error. */
bool credentials_open(struct cli *cli);
/* Wipes the password, after the last connection has closed. */
void credentials_close(struct cli *cli);
/* For a command that reads standard input: fails with CLI_USAGE if an option names it too. */
int credentials_leave_input(struct cli *cli);

#endif
