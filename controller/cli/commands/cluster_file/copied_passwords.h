/* A standby cannot set the password of a copied user, so apply --set-passwords compares it instead. */
#ifndef FLOTILLA_CLI_COPIED_PASSWORDS_H
#define FLOTILLA_CLI_COPIED_PASSWORDS_H

#include "controller/cli/commands/cluster_file/live_cluster.h"
#include "controller/cli/commands/cluster_file/plan.h"

/* Adds a mismatch for each copy whose password is not that of its secret. It compares nothing unless
 * the caller has ClusterAction, and so may read the hashes. Returns an enum cli_exit. */
int copied_passwords_compare(struct cli *cli, const struct declarations *files,
                             const struct live_cluster *live, struct plan *plan);

#endif
