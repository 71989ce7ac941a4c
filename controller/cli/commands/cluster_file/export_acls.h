/* The `acls` of an exported file. */
#ifndef FLOTILLA_CLI_EXPORT_ACLS_H
#define FLOTILLA_CLI_EXPORT_ACLS_H

#include "controller/cli/commands/cluster_file/live_cluster.h"

/* A list of entries that expand to exactly the ACLs on the selected resources. It sorts live->acls,
 * and adds a remark for each ACL that `acl add` cannot create. */
json_t *export_acls(struct live_cluster *live, const struct mirror_selection *selection);

#endif
