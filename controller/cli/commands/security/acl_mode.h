/* Corrects the verdicts of `flotilla acl explain` where the ACLs are not enforced, or do not decide. */
#ifndef FLOTILLA_CLI_ACL_MODE_H
#define FLOTILLA_CLI_ACL_MODE_H

#include "controller/cli/client/access_client.h"

/* Each row keeps its verdict as `is_allowed_by_acls`. A denied one becomes allowed if some broker does
 * not enforce the ACLs, and its reason then says so. The brokers' `super_users` and `deny_principals` count too. */
void acl_mode_explain(struct cli *cli, struct slice principal, json_t *rows);
/* Whether a broker has the principal in `deny_principals`. */
bool acl_mode_is_locked_out(struct cli *cli, struct slice principal);
/* Whether no Deny binds the principal, because it is a super user or the ACLs are not enforced. */
bool acl_mode_is_exempt(struct cli *cli, struct slice principal);

#endif
