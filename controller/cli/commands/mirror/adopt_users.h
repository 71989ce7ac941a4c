/* flotilla mirror resume --adopt-user: a standby's own users become copies of the source's namesakes. */
#ifndef FLOTILLA_CLI_MIRROR_ADOPT_USERS_H
#define FLOTILLA_CLI_MIRROR_ADOPT_USERS_H

#include "controller/cli/commands/mirror/mirror_client.h"

/* Returns an enum cli_exit. */
int adopt_users_run(struct cli *cli);

#endif
