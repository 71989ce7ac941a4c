/* Carries the operator's edits of the nodes' files over `cluster init --update`.
 *
 * Beside each file, cluster init stores what it has generated for it. An edit is an option in which
 * the file differs from that: added, changed or removed.
 *
 * 1. An edit stays, unless common.yaml or the command line has since given that option another value.
 *    The newer statement then wins, with a warning.
 * 2. A new node gets the edits that all earlier nodes of its kind have, with its own host and ports.
 *    A warning names each edit that it does not get.
 *
 * Releases before 0.8.0 stored no such copy. Their files are compared with what cluster init generates
 * without common.yaml.
 *
 * Everything lives in the arena of struct cli. Nothing here writes. */
#ifndef FLOTILLA_CLI_DEPLOYMENT_EDITS_H
#define FLOTILLA_CLI_DEPLOYMENT_EDITS_H

#include "controller/cli/commands/cluster/deployment_files.h"

struct deployment_edits;

/* Reads the files of the `earlier` machines, which has none in a new cluster. It differs from `d` only
 * in machines_n, and in a host that is being replaced. Returns CLI_DONE, or an exit status after
 * reporting the cause. */
int deployment_edits_read(struct cli *cli, const char *root, const struct deployment *d,
                          const struct deployment *earlier, const struct option_file *common,
                          struct deployment_edits **out);

struct deployment_node_files {
    const char *text;      /* NULL if the node's file has the right options already */
    const char *generated; /* the same without edits, for DEPLOYMENT_GENERATED_FILE */
};

/* Takes the node's name. */
#define DEPLOYMENT_GENERATED_FILE ".%s.generated"

struct deployment_node_files deployment_edits_apply(const struct deployment_edits *edits,
                                                    const struct deployment_node *node);

#endif
