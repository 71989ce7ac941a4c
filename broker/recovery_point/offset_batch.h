/* The records of one write of copied offsets to __consumer_offsets. Plain data. */
#ifndef FLOTILLA_BROKER_RECOVERY_POINT_OFFSET_BATCH_H
#define FLOTILLA_BROKER_RECOVERY_POINT_OFFSET_BATCH_H

#include "broker/group/coordinator.h"
#include "broker/group/log_ranges.h"
#include "broker/recovery_point/held_offsets.h"
#include "common/base/barrier.h"

enum { OFFSET_BATCH_MAX = 200 }; /* they fit a record batch even with the longest group id */

struct offset_batch {
    struct offset_commit_value values[OFFSET_BATCH_MAX];
    struct stored records[OFFSET_BATCH_MAX + 1]; /* with room for a mark */
    uint32_t n;
};

/* Another cluster's leader epochs mean nothing here, and would stall or rewind a Java consumer. */
static inline struct offset_commit_value offset_copy(const struct coordinator_opts *opts,
                                                     struct offset_key key, int64_t offset,
                                                     struct slice metadata)
{
    const struct cluster_topic *t = cluster_topic_by_id(opts->cluster, key.topic_id);
    const struct cluster_partition *p = t != NULL ? cluster_partition(t, key.partition) : NULL;
    return (struct offset_commit_value){ .offset = offset,
                                         .leader_epoch = -1,
                                         .metadata = metadata,
                                         .commit_timestamp_ms = env_wall_ms(opts->env),
                                         .expire_timestamp_ms = -1,
                                         .topic_id = key.topic_id,
                                         .partition_term = p != NULL ? p->leader_term : 0,
                                         .is_copy = true };
}

/* A copy with the offset BARRIER_DELETED becomes a tombstone. */
static inline void offset_batch_add(struct offset_batch *b, struct slice group_id,
                                    struct slice topic, int32_t partition,
                                    struct offset_commit_value v)
{
    b->values[b->n] = v;
    b->records[b->n] = (struct stored){
        { COORDINATOR_KEY_OFFSET_COMMIT, .offset_commit = { group_id, topic, partition } },
        v.offset != BARRIER_DELETED || v.is_provisional ? &b->values[b->n] : NULL
    };
    b->n++;
}

#endif
