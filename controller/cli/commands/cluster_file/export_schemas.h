/* The schema files of `flotilla export --schemas`. */
#ifndef FLOTILLA_CLI_EXPORT_SCHEMAS_H
#define FLOTILLA_CLI_EXPORT_SCHEMAS_H

#include "controller/cli/commands/cluster_file/live_cluster.h"

/* Writes the latest version of each subject into the directory, and gives its declaration the keys
 * `file` and `reference`. Returns an enum cli_exit, and has printed the reason for a failure. */
int export_schemas(struct cli *cli, struct live_cluster *live, const char *directory);

#endif
