/* Corrects the verdicts of `flotilla acl explain` where the ACLs are not enforced. */
#ifndef FLOTILLA_CLI_ACL_MODE_H
#define FLOTILLA_CLI_ACL_MODE_H

#include "controller/cli/client/access_client.h"

/* Each row keeps its verdict as `is_allowed_by_acls`. A denied one becomes allowed if some broker does
 * not enforce the ACLs, and its reason then says so. */
void acl_mode_explain(struct cli *cli, json_t *rows);

#endif
