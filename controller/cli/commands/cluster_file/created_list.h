/* The file of --created, which tells what cluster files have created from what they have only found.
 *
 * It has one entry on each line, so that two lists are joined by appending one to the other:
 *
 *   user NAME
 *   acl BINDING
 *   password NAME<tab>STAMP   the files set the password of a user that they found with this stamp
 *
 * In memory, it is a JSON object from each entry to the text after its tab. An entry is written before
 * its step runs, and removed after its object, so an interrupted run leaves nothing unlisted. */
#ifndef FLOTILLA_CLI_CREATED_LIST_H
#define FLOTILLA_CLI_CREATED_LIST_H

#include "controller/cli/commands/cluster_file/plan.h"

/* The key of an entry, in the plan's memory. `kind` is its first word. */
const char *created_list_key(struct plan *plan, const char *kind, const char *name);

/* Both return an enum cli_exit. *out is NULL if the file does not exist. */
int created_list_read(struct cli *cli, const char *path, json_t **out);
int created_list_write(struct cli *cli, const char *path, json_t *list);

#endif
