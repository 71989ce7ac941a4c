/* Keeps flotilla acl add from storing a mistyped ACL without a word. */
#ifndef FLOTILLA_CLI_ACL_SPELLING_H
#define FLOTILLA_CLI_ACL_SPELLING_H

#include "controller/cli/commands/security/acl_options.h"

/* Whether the ACL can never match. If no topic can have its name, this asks the schema registry. */
bool acl_spelling_is_dead(struct cli *cli, const struct acl_binding *acl, struct err *why);
/* Refuses ACLs that can never match, unless --force is given. Returns an enum cli_exit. */
int acl_spelling_check(struct cli *cli, const struct acl_list *acls);
/* Warns of a name that differs only in case from an existing user or topic, and of a literal topic
 * name that looks like a prefix. Those can match one day, so they are no errors. */
void acl_spelling_warn(struct cli *cli, const struct acl_list *acls);
/* Lets the set decide as the nodes do about users with a password. It asks only if that matters. */
void acl_spelling_know_passwords(struct cli *cli, struct acl_set *set);

#endif
