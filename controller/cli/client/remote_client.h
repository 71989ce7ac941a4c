/* The requests about tiered storage. Each function returns an enum cli_exit, and has printed the
 * reason for a failure. The responses are in the command's arena. */
#ifndef FLOTILLA_CLI_REMOTE_CLIENT_H
#define FLOTILLA_CLI_REMOTE_CLIENT_H

#include "controller/cli/client/cli.h"
#include "proto/gen/check_remote.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/describe_remote.h"
#include "proto/gen/purge_remote.h"

/* Of one topic with its partitions, or the sums of all topics (NULL). */
int remote_describe(struct cli *cli, const char *topic, struct describe_remote_response *out);
/* Probes the bucket from every node, or else polls the job. This response is in `arena`. */
int remote_check(struct cli *cli, struct backup_job *job, struct arena *arena,
                 struct check_remote_response *out);
int remote_purge(struct cli *cli, const struct purge_remote_request *q,
                 struct purge_remote_response *out);

/* For `topic describe`: the partitions of the tiered topics among those in `status`. It asks only if
 * the cluster has a bucket. After a failure it warns and returns nothing. */
struct describe_remote_topic_array remote_topics_of(struct cli *cli,
                                                    const struct cluster_status_response *status);
/* For a preview: it reports no failure, and then returns nothing. */
struct remote_usage_array remote_partitions_of(struct cli *cli, const char *topic);
/* NULL if the topic is not among them. */
const struct describe_remote_topic *remote_topic_find(const struct describe_remote_topic_array *all,
                                                      struct slice name);

#endif
