/* The halves of `flotilla acl add` and `acl delete`, for a plan that compares their options and sends the
 * ACLs of many steps in one request. All return an enum cli_exit, and have reported a failure. */
#ifndef FLOTILLA_CLI_ACL_COMMANDS_H
#define FLOTILLA_CLI_ACL_COMMANDS_H

#include "controller/cli/commands/security/acl_options.h"

/* The bindings that `acl add` creates, and that `acl delete` removes given the same options. It sends
 * no request. */
int acl_commands_parse(struct cli *cli, struct acl_list *out);
/* It takes --dry-run, --force and --deny from the command line, so the ACLs must agree in those. */
int acl_commands_add(struct cli *cli, struct acl_list acls);
/* Not for a dry run. */
int acl_commands_delete(struct cli *cli, struct acl_list acls);
/* For a new user: warns if its name has Allows, which may be those of a deleted user. */
int acl_commands_warn_of_inherited(struct cli *cli, const char *user);
/* Whether the caller has Alter on the cluster, as changes of ACLs and users need. */
int acl_commands_check_may_alter(struct cli *cli, const char *what);
/* Whether the cluster refuses new ACLs because authorization is off. It still lists ACLs then. */
int acl_commands_ask_if_disabled(struct cli *cli, bool *is_disabled);

#endif
