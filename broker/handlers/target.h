/* target -- the partition that a client means: looked up by name or id, hosted here or not, with the
 * error it gets and who leads (KIP-951), so that every handler answers alike. */
#ifndef FLOTILLA_BROKER_HANDLERS_TARGET_H
#define FLOTILLA_BROKER_HANDLERS_TARGET_H

#include "broker/context/context.h"
#include "common/rpc/authorize.h"
#include "proto/kafka_error_map.h"

struct target {
    enum kafka_error error;
    const struct cluster_topic *topic;         /* NULL: unknown */
    const struct cluster_partition *partition; /* NULL: no such partition */
    struct partition *hosted;                  /* NULL unless a replica is here */
    struct partition_facts facts;              /* of hosted */
    bool is_about_to_serve;                    /* worth waiting for */
};

/* The broker's role in a request decides which errors its clients retry. */
enum target_role { TARGET_AS_LEADER, TARGET_AS_COORDINATOR, TARGET_AS_ANY_BROKER };

/* Clients take UNKNOWN_TOPIC_OR_PARTITION and UNKNOWN_TOPIC_ID for facts. While the metadata is
 * incomplete, this replaces them with an error that is retried. Other errors pass unchanged. */
enum kafka_error target_doubt(const struct broker *b, enum target_role role,
                              enum kafka_error error);
/* Checks the ACLs of a topic, which is given by id if the name is null. Returns NONE,
 * TOPIC_AUTHORIZATION_FAILED, or UNKNOWN_TOPIC_ID (see target_doubt) for an id that has no name
 * to check. */
enum kafka_error target_authorize(const struct request *r, enum acl_operation operation,
                                  struct slice name, struct uuid topic_id);
/* By id if the name is null. A client_epoch below 1 is not checked. NONE: it serves here. */
void target_find(const struct broker *b, struct slice name, struct uuid topic_id, int32_t index,
                 int32_t client_epoch, struct target *out);
/* The same for who reads records: a follower that keeps up serves, too (KIP-392). */
void target_find_to_read(const struct broker *b, struct slice name, struct uuid topic_id,
                         int32_t index, int32_t client_epoch, struct target *out);
/* Who leads, to be told with an error: -1, -1 unless it is known in an epoch at or above the
 * client's. */
void target_leader(const struct target *t, int32_t client_epoch, int32_t *leader_id,
                   int32_t *leader_epoch);

#endif
