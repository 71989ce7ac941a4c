/* The status of topics for any user, also while the controllers are down.
 *
 * The controllers' ClusterStatus says the most, but needs Describe on the cluster. Without it, the
 * same structure is filled from a broker's Metadata response, which has the topics that the user may
 * describe, their leaders and their replicas. */
#ifndef FLOTILLA_CLI_TOPIC_STATUS_H
#define FLOTILLA_CLI_TOPIC_STATUS_H

#include "controller/cli/client/cli.h"
#include "proto/gen/cluster_status.h"

struct topic_status {
    struct cluster_status_response cluster;
    /* It has no nodes, Raft groups, offsets or sizes then. A replica's state is "in sync", "out of
     * sync" or "offline". */
    bool is_from_broker;
};

/* Of one topic, or of all (NULL), in the command's arena. Returns an enum cli_exit, and has printed
 * the reason for a failure. A topic that does not exist has no partitions, or fails with
 * CLI_NOT_FOUND. */
int topic_status_get(struct cli *cli, const char *topic, struct topic_status *out);

/* Only what a broker knows, allocated in `a`; prints nothing but a failure to find any broker.
 * DENIED means that the user may not describe the topic. */
enum status topic_status_of_broker(struct cli *cli, const char *topic, uint64_t timeout_ms,
                                   struct arena *a, struct cluster_status_response *out,
                                   struct err *err);
/* Only what the controllers know, which includes the topics that the user may not describe. `topics` is
 * NULL for all. It prints nothing, and returns false without a response or Describe on the cluster. */
bool topic_status_of_controllers(struct cli *cli, const struct string_array *topics,
                                 struct cluster_status_response *out);
/* Sets *out to the id of the topic that has this name, or to zero if there is none or the user may not
 * describe it. It asks a broker, or else the controllers. Returns an enum cli_exit. */
int topic_status_id(struct cli *cli, const char *topic, struct uuid *out);
/* Whether a broker has said that this user lacks Describe on the cluster. Asking the controllers
 * anyway would add a denial to their logs and metrics. Call cli_controllers first. */
bool topic_status_is_restricted(const struct cli *cli);

#endif
