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
    const char *path;
    struct option_file options; /* none if there is no such file */
    bool has_console;           /* set by deployment_check_common */
};

/* If it returns false, `err` names the file. */
bool deployment_read_options(struct cli *cli, const char *path, struct option_file *out,
                             struct err *err);
int deployment_read_common(struct cli *cli, const char *root, struct deployment_common *out);
/* Takes --allow, --rack and --quorum from the earlier run, unless the command line has them. The
 * first two also give way to common.yaml. */
int deployment_keep_earlier(struct cli *cli, const char *root, size_t earlier_machines_n,
                            const struct option_file *common, struct deployment *d);
/* Checks that every node would accept its configuration with common.yaml. */
int deployment_check_common(struct cli *cli, const struct deployment *d,
                            struct deployment_common *common);

#endif
