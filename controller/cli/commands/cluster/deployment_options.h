/* The options of one node of a deployment as a list that can be changed, and the file that states them.
 *
 * Keys are the options' own, never Kafka's aliases; deployment_read_options renames those.
 * Plain data in its owner's arena. Nothing here does I/O. */
#ifndef FLOTILLA_CLI_DEPLOYMENT_OPTIONS_H
#define FLOTILLA_CLI_DEPLOYMENT_OPTIONS_H

#include "common/config/option.h"
#include "controller/cli/commands/cluster/deployment.h"
#include "controller/cli/files/option_file.h"

/* In a value of common.yaml, these stand for the machine's first host and for the node's name. */
#define DEPLOYMENT_HOST_WORD "<host>"
#define DEPLOYMENT_NODE_WORD "<node>"

/* NULL if that node's program has no such option. */
const struct config_option *deployment_option(const struct deployment_node *node, const char *key);
/* The options that cluster init gives the node, with those of common.yaml over them. */
struct option_file deployment_options(const struct deployment *d,
                                      const struct deployment_node *node,
                                      const struct option_file *common, struct arena *arena);
/* Gives `key` the values of `entry`, or removes it if that is NULL. */
void deployment_options_set(struct option_file *options, const char *key,
                            const struct option_file_entry *entry, struct arena *arena);
/* Whether their values mean the same, as 1d and 24h do. NULL equals only NULL. */
bool deployment_entries_equal(const struct option_file_entry *a, const struct option_file_entry *b);
/* A copy of an entry with one value, which is replaced. */
struct option_file_entry *deployment_entry_with(const struct option_file_entry *entry,
                                                const char *value, struct arena *arena);
/* The node's configuration file. */
const char *deployment_options_text(const struct deployment *d, const struct deployment_node *node,
                                    const struct option_file *options, struct arena *arena);
/* Loads that text as the node would, but without its environment and files. Returns NULL with the
 * cause in `err`. The caller frees the result. */
struct config *deployment_options_load(const struct deployment_node *node, const char *text,
                                       struct err *err);

#endif
