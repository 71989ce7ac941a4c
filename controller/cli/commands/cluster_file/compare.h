/* Compares cluster files with a cluster, and gives the commands that remove the differences. It compares
 * meanings, by passing both sides through the functions with which the commands read their options.
 * docs/internals/cluster-file.md has the reasons for its rules. Pure. */
#ifndef FLOTILLA_CLI_COMPARE_H
#define FLOTILLA_CLI_COMPARE_H

#include "controller/cli/commands/cluster_file/live_cluster.h"
#include "controller/cli/commands/cluster_file/plan.h"

#define AUTHORIZATION "authorization"

struct compare_input {
    const struct command_group *groups;
    const struct declarations *files;
    /* What these declare and `files` do not is removed also without `prunes`. It may be empty. */
    const struct declarations *previous;
    const struct live_cluster *live;
    /* Maps each subject that has a `file` to the row that compare_schema_check prints for it. If the
     * command gave no verdict, the row has only "failure", and "is_mistake" if the file is the cause. */
    const json_t *schema_checks;
    bool prunes, sets_passwords;
    bool is_review;     /* another user may apply the plan */
    bool deletes_users; /* that only the previous files have */
    /* With this, only the users and ACLs in `created` are removed because the previous files have them.
     * See created_list.h. A NULL list has all of those. */
    bool lists_created;
    json_t *created;
};

/* `out` is initialized and empty. */
void compare_cluster(const struct compare_input *in, struct plan *out);

/* The `schema check` that tells whether the subject has the declared schema. Its texts are in the plan. */
struct plan_command compare_schema_check(const struct command_group *groups,
                                         const struct declaration *schema, struct plan *plan);

#endif
