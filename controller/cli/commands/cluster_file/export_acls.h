/* The `acls` of an exported file. */
#ifndef FLOTILLA_CLI_EXPORT_ACLS_H
#define FLOTILLA_CLI_EXPORT_ACLS_H

#include "controller/cli/commands/cluster_file/live_cluster.h"

/* A list of entries that expand to the ACLs on the selected resources, and to every Deny that may bind
 * a principal of those Allows. It sorts live->acls, and adds a remark for each ACL that `acl add` cannot create. */
json_t *export_acls(struct live_cluster *live, const struct mirror_selection *selection);
/* If not, an export leaves the ACL out, and --prune keeps it. */
bool export_can_declare_acl(const struct acl_binding *acl, struct err *why);
/* False only if no caller has both principals. Whatever its resource, such a Deny then limits no such Allow. */
bool export_deny_may_bind(struct slice denied, struct slice allowed);

#endif
