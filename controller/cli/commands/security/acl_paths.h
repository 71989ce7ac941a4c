/* The copy paths of a cluster (common/security/copy_path.h), for `acl paths` and `acl explain`.
 *
 * acl_paths_list and acl_paths_explain return an enum cli_exit, and have printed the result or the reason for a failure.
 * `set` is made from `acls`, which are all ACLs of the cluster. */
#ifndef FLOTILLA_CLI_ACL_PATHS_H
#define FLOTILLA_CLI_ACL_PATHS_H

#include "controller/cli/commands/security/acl_options.h"

/* Lists every path with its owner, and the principals that the rules for paths affect. */
int acl_paths_list(struct cli *cli, const struct acl_list *acls, const struct acl_set *set);

/* Returns whether the owner of any path is subject to the changed ACLs; false if the paths cannot be read.
 * Unless `kept` is NULL, it warns of each such path that those ACLs do not cover. */
bool acl_paths_warn(struct cli *cli, const struct acl_set *changed, const struct acl_set *kept);

/* The groups of the principal that `acl explain` is about, as in "Group:eng". */
struct acl_groups {
    struct slice *at;
    size_t n;
};

/* Prints the rows of `acl explain`, one for each question, with the paths that bear on each. */
int acl_paths_explain(struct cli *cli, const struct acl_set *set, const struct acl_groups *groups,
                      const struct acl_list *questions, json_t *take_rows,
                      const struct column *columns);

#endif
