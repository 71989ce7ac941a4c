/* Combines a deployment with the files in the directory of `flotilla cluster init`: common.yaml, and
 * the configurations of an earlier run. Nothing here writes.
 *
 * The functions that return an int return CLI_DONE, or an exit status after reporting the cause. */
#ifndef FLOTILLA_CLI_DEPLOYMENT_FILES_H
#define FLOTILLA_CLI_DEPLOYMENT_FILES_H

#include "controller/cli/client/cli.h"
#include "controller/cli/commands/cluster/deployment.h"
#include "controller/cli/files/option_file.h"

#define DEPLOYMENT_COMMON_FILE "common.yaml"

struct deployment_common {
    struct option_file options; /* none if there is no such file */
    bool has_console;
};

/* Takes --allow, --rack and --quorum from the earlier run, unless the command line has them. */
int deployment_keep_earlier(struct cli *cli, const char *root, size_t earlier_machines_n,
                            struct deployment *d);
/* Reads common.yaml, and checks that every node would accept its configuration with it. */
int deployment_read_common(struct cli *cli, const char *root, const struct deployment *d,
                           struct deployment_common *out);
/* A node's whole configuration, from malloc. */
char *deployment_file_text(const struct deployment *d, const struct deployment_node *node,
                           const struct deployment_common *common, struct arena *arena);

#endif
