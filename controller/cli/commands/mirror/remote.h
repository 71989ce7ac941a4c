/* Sends Kafka requests to the source or to this cluster in the same way, so that one piece of code
 * reads both. Nothing here asks a cluster to create a topic or to find a coordinator, which would
 * create one too.
 *
 * Owned by a command, which calls it from straight code (loop.h). */
#ifndef FLOTILLA_CLI_MIRROR_REMOTE_H
#define FLOTILLA_CLI_MIRROR_REMOTE_H

#include "common/security/acl.h"
#include "controller/cli/client/brokers.h"
#include "proto/gen/metadata.h"

struct remote {
    struct cli *cli;
    const char *name; /* "the source" or "this cluster" */
    /* As of the last remote_refresh, which invalidates pointers into it. Topics have valid names and
     * are in their order; partitions are in the order of their numbers. */
    struct metadata_response metadata;
    struct brokers *brokers;
    struct kafka_source *source;              /* NULL for this cluster */
    const struct preloaded_topics *preloaded; /* see inventory_preload; may be NULL */
    /* private */
    struct arena metadata_arena;
};

/* Both list the topics, and return an enum cli_exit after printing any error. Close the remote in
 * either case. A source with another id than `cluster_id` is refused, unless that is empty. */
int remote_open_source(struct remote *r, struct cli *cli, const struct kafka_source *source,
                       struct slice cluster_id);
int remote_open_local(struct remote *r, struct cli *cli);
/* Accepts a zeroed struct. */
void remote_close(struct remote *r);

/* A failure leaves the metadata as it was. */
enum status remote_refresh(struct remote *r, struct err *err);
/* NULL if the cluster does not list it. */
const struct metadata_topic_result *remote_topic(const struct remote *r, struct slice name);
int32_t remote_leader(const struct remote *r, struct slice topic, int32_t partition); /* or -1 */

/* For an open source. */
bool remote_is_flotilla(const struct remote *r);

/* Whether the authorized operations of a Metadata response rule this one out. False is no permission,
 * because Redpanda does not report them. */
static inline bool remote_denies(int32_t operations, enum acl_operation operation)
{
    return operations >= 0 && (operations & 1 << operation) == 0;
}

/* As brokers_start, with the command's timeout. */
void remote_start(struct remote *r, struct broker_request *q, struct arena *a);
/* One request, which is repeated until the command's timeout while it gets no response. */
enum status remote_ask(struct remote *r, struct broker_request *q, struct arena *a);
/* Asks all brokers at once. The results are in the order of the metadata's brokers. */
const struct broker_request *remote_ask_each(struct remote *r, int16_t api_key, int16_t version,
                                             const void *request, struct arena *a);

/* Explains an error code of Kafka's protocol, in the cluster's own words if it gave any. */
void remote_explain(const struct remote *r, int16_t error_code, struct slice message,
                    struct err *err);

#endif
