/* topic_view -- a partition as Metadata and DescribeTopicPartitions show it, and the brokers that go with it. */
#ifndef FLOTILLA_BROKER_HANDLERS_TOPIC_VIEW_H
#define FLOTILLA_BROKER_HANDLERS_TOPIC_VIEW_H

#include "broker/context/context.h"
#include "proto/kafka_error_map.h"
#include "proto/wire.h"

struct partition_view {
    enum kafka_error error;          /* LEADER_NOT_AVAILABLE while nobody leads */
    int32_t leader_id, leader_epoch; /* -1: none known */
    bool is_presumed;                /* the leader: it did not say so itself */
    bool is_missed;                  /* the leader, by its follower here: another may be elected */
    struct int32_array replicas;     /* that stay, by preference; then voters that leave */
    struct int32_array isr;     /* voters on reachable brokers that the leader counts as in sync */
    struct int32_array offline; /* on brokers that are not heard */
};

/* Clients are told of it, by Metadata and DescribeCluster alike. So is every leader that a view names. */
bool broker_is_listed(const struct broker *b, const struct cluster_broker *cb);
/* A broker that this one hears follows it in some Raft group. */
bool broker_is_followed(const struct broker *b, int32_t node_id);
/* False: over the arena's limit. */
bool partition_view(const struct broker *b, const struct cluster_topic *t,
                    const struct cluster_partition *p, struct arena *a, struct partition_view *out);
/* The same for any index below cluster_announced_partitions. */
bool partition_view_at(const struct broker *b, const struct cluster_topic *t, size_t partition,
                       struct arena *a, struct partition_view *out);
/* Only the view's leader_id. */
int32_t partition_view_leader(const struct broker *b, const struct cluster_topic *t,
                              const struct cluster_partition *p);
/* The follower is in the ISR of `leading`, the leader on this broker, and is close enough that it
 * will not send a consumer back (replica_keeps_up). */
bool replica_serves_reads(const struct broker *b, const struct cluster_replica *r,
                          const struct replica_facts *leading);
/* As its leader here sees it: one that stays is away, lost, no voter yet, or far behind. */
bool partition_is_under_replicated(const struct broker *b, const struct cluster_partition *p,
                                   const struct replica_facts *leading);

#endif
