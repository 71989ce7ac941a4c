/* What the user, acl and quota commands share. Each function returns an enum cli_exit, and has
 * printed the reason unless that is CLI_DONE. */
#ifndef FLOTILLA_CLI_ACCESS_CLIENT_H
#define FLOTILLA_CLI_ACCESS_CLIENT_H

#include "common/security/acl.h"
#include "controller/cli/client/cli.h"

/* Fails with "<what>: <message>" unless the code of Kafka's protocol is 0. */
int access_client_check(struct cli *cli, const char *what, int16_t error_code,
                        struct slice message);
int access_client_check_count(struct cli *cli, uint32_t results, uint32_t expected);
/* After a change: warns about each broker that has not confirmed it. */
void access_client_warn_if_stale(struct cli *cli);

/* NULL if an ACL for a group with this permission can match; otherwise why it cannot. An Allow works where
 * any node reads groups, but a Deny only if no node can be used to evade it. The controller leader
 * judges that, and is asked only once until its verdict is forgotten. */
const char *access_client_why_group_is_dead(struct cli *cli, enum acl_permission permission);
void access_client_forget_group_rules(struct cli *cli);

#endif
