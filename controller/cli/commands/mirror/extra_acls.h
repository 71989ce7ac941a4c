/* Judges the ACLs that only this cluster has. It needs some of its own, but an Allow may also be one
 * that the source has revoked since an earlier mirror or a failover. */
#ifndef FLOTILLA_CLI_MIRROR_EXTRA_ACLS_H
#define FLOTILLA_CLI_MIRROR_EXTRA_ACLS_H

#include "controller/cli/commands/mirror/findings.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "proto/gen/access_tables.h"

struct extra_acls_opts {
    const struct remote *source;
    const struct mirror_selection *selection;
    struct stored_acl_array there, here; /* as mirror_acls_plan orders them */
    /* Of an Allow that names a copied topic, or a principal of the source's ACLs. */
    enum finding_kind suspect_kind;
};

/* Other ACLs get a warning. Those of the command's own user and of --local-principal get a note.
 * Returns whether any is suspect. */
bool extra_acls_report(const struct extra_acls_opts *opts, struct findings *out);

#endif
