/* Tells whether the users' passwords have changed, and whether they equal their secrets. The latter needs
 * ClusterAction, with which the caller may read the hashes. */
#ifndef FLOTILLA_CLI_LIVE_PASSWORDS_H
#define FLOTILLA_CLI_LIVE_PASSWORDS_H

#include "controller/cli/commands/cluster_file/live_cluster.h"

/* Options of a live user. Either is absent if it is unknown. */
#define LIVE_PASSWORD_STAMP "stamp"         /* changes whenever the password is set */
#define LIVE_PASSWORD_IS_SECRET "is-secret" /* "true" or "false" */

enum live_passwords_depth { LIVE_PASSWORDS_STAMPED, LIVE_PASSWORDS_COMPARED };

/* For the users of the scope's present and previous files. Only a comparison reads the secrets of the
 * present ones. Returns an enum cli_exit. */
int live_passwords_read(struct cli *cli, struct live_scope scope, enum live_passwords_depth depth,
                        struct live_cluster *live);

#endif
