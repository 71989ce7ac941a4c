/* flotilla group delete and delete-offsets. */
#ifndef FLOTILLA_CLI_GROUP_DELETE_H
#define FLOTILLA_CLI_GROUP_DELETE_H

#include "controller/cli/client/cli.h"

extern const struct option group_delete_options[], group_delete_offsets_options[];
int group_delete_run(struct cli *cli, const struct args *args);
int group_delete_offsets_run(struct cli *cli, const struct args *args);

#endif
