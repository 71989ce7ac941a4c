/* What a client knows about the source: its id, brokers, topics and leaders.
 *
 * The latest response wins, and it may be outdated: a broker can lack a topic that was just created.
 * Owned by the client and used only on the event loop. */
#ifndef FLOTILLA_KAFKA_CLIENT_METADATA_H
#define FLOTILLA_KAFKA_CLIENT_METADATA_H

#include "common/base/array.h"
#include "common/base/uuid.h"
#include "common/env/env.h"

/* A response beyond one of these limits is rejected as a whole. */
enum {
    KAFKA_CLUSTER_ID_SIZE = 128,
    KAFKA_BROKERS_MAX = 1024,
    KAFKA_PARTITIONS_MAX = 1 << 20, /* of all topics; a topic counts as one more */
};

struct kafka_node {
    int32_t node_id;
    struct env_address address;
};

struct kafka_partition {
    int32_t leader_id;    /* -1 if it has none */
    int32_t leader_epoch; /* -1 if it is unknown */
    int32_t replicas_n;
    int16_t error_code;
};

struct kafka_topic {
    const char *name; /* has only the characters that Kafka allows */
    struct uuid id;   /* zero if the source has no topic ids, as before Kafka 2.8 */
    /* Of the topic, such as UNKNOWN_TOPIC_OR_PARTITION or TOPIC_AUTHORIZATION_FAILED. */
    int16_t error_code;
    bool is_internal;
    uint64_t updated_us; /* env time at which the request for it was sent */
    uint32_t partitions_n;
    struct kafka_partition *partitions; /* by index */
};

struct kafka_metadata {
    char cluster_id[KAFKA_CLUSTER_ID_SIZE]; /* printable; empty until it is known */
    ARRAY_OF(struct kafka_node) brokers;    /* the live ones, by node id */
    ARRAY_OF(struct kafka_topic *) topics;  /* by name */
};

/* These return NULL for what is unknown. */
const struct kafka_node *kafka_metadata_broker(const struct kafka_metadata *m, int32_t node_id);
const struct kafka_topic *kafka_metadata_topic(const struct kafka_metadata *m, struct slice name);
const struct kafka_partition *kafka_metadata_partition(const struct kafka_metadata *m,
                                                       struct slice topic, int32_t index);

/* ---- for the client ---- */

struct metadata_response;

enum kafka_metadata_scope { KAFKA_METADATA_SOME_TOPICS, KAFKA_METADATA_ALL_TOPICS };

/* Returns OK, CONFLICT for another cluster's response, NOT_READY or MALFORMED. A failure changes
 * nothing. */
enum status kafka_metadata_apply(struct kafka_metadata *m, const struct metadata_response *response,
                                 enum kafka_metadata_scope scope, uint64_t sent_us,
                                 struct err *err);
/* Adds or moves one broker. Returns false if the address is invalid or there are too many. */
bool kafka_metadata_add_broker(struct kafka_metadata *m, int32_t node_id, struct slice host,
                               int32_t port);
void kafka_metadata_close(struct kafka_metadata *m);

#endif
