/* Makes the topics of the cluster that a planned switch leaves read-only, before the other cluster's
 * become writable.
 *
 * The fence is a topic's setting, whose value is the id of the other cluster. A reverse mirror could
 * not serve for that: it begins only after the promotion, and needs a login at the other cluster. It
 * takes the place of the fence when it continues the topic.
 *
 * A function that returns an int returns an enum cli_exit, and has printed the reason unless that is
 * CLI_DONE. Each works on the cluster of `cli`. */
#ifndef FLOTILLA_CLI_MIRROR_TOPIC_FENCE_H
#define FLOTILLA_CLI_MIRROR_TOPIC_FENCE_H

#include "controller/cli/commands/mirror/remote.h"

struct topic_fence {
    const char *role;           /* "the primary" or "the standby" */
    struct slice cluster_id;    /* that `cli` must lead to */
    struct slice owner_id;      /* of the other cluster */
    struct string_array topics; /* those that the cluster lacks are ignored */
    bool awaits_producers;      /* otherwise a running producer is a failure */
    /* Set for a whole mirror. The fence then covers all topics of the cluster that this selects, except
     * the spared ones, and forbids creating more. */
    const struct mirror_selection *selection;
    struct string_array spared;
    /* Those that the mirror goes on copying. No subscription may connect one of them with `topics`. */
    struct string_array staying;
};

/* Changes nothing. It fails if the user or the feature level does not allow the fence, if another
 * cluster has taken a topic over, or if the fence would split a subscription. */
int topic_fence_check(struct cli *cli, const struct topic_fence *f);
/* Watches for producers first, so that it does not stop a cluster that is in use. It returns when the
 * brokers know the fence. A failure may leave some topics fenced. */
int topic_fence_raise(struct cli *cli, const struct topic_fence *f);
int topic_fence_lift(struct cli *cli, const struct topic_fence *f);

/* Sets one setting of the topics, or removes it if `value` is a null slice. */
int topic_fence_set(struct remote *cluster, const struct string_array *topics, const char *name,
                    struct slice value);

#endif
