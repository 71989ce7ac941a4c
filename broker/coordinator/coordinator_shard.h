/* Tracks the partitions of an internal topic that this broker leads. A coordinator keeps one shard
 * for each of them, from the moment the partition serves until its leadership ends. The committed
 * state is the partition's content; whatever else a shard knows is lost with it.
 *
 * A coordinator embeds a struct coordinator_topic, and embeds a struct coordinator_shard in its
 * state of each partition. Both are used only on the event loop. */
#ifndef FLOTILLA_BROKER_COORDINATOR_COORDINATOR_SHARD_H
#define FLOTILLA_BROKER_COORDINATOR_COORDINATOR_SHARD_H

#include "broker/metadata/cluster.h"
#include "broker/partition/catalog.h"
#include "common/base/hash_table.h"
#include "common/config/internal_topic.h"
#include "proto/kafka_error.h"

struct coordinator_topic;
struct write_batch;

struct coordinator_shard {
    struct coordinator_topic *topic;
    struct partition *partition;
    int32_t number; /* of the partition */
    /* private to coordinator_write.c */
    struct write_batch *filling; /* the records of this loop iteration, or NULL */
    struct list sent;            /* struct write_batch: appended, without a result yet */
    size_t sent_bytes;           /* of `filling` and `sent` */
    /* Failed batches that may still commit, until the high watermark reaches doubtful_until. */
    size_t doubtful_bytes;
    uint64_t doubtful_until;
    /* private */
    UT_hash_handle hh;
};

struct coordinator_topic {
    struct env *env;
    struct account *account;
    const struct catalog *catalog;
    const struct cluster *cluster;
    enum internal_topic kind;
    uint64_t write_timeout_ms;
    /* Allocates the coordinator's state of the partition, and calls coordinator_shard_add. */
    void (*open)(struct coordinator_topic *t, struct partition *p);
    /* Calls coordinator_shard_remove, and frees that state. */
    void (*close)(struct coordinator_shard *s);
    /* The owner only reads the following fields. */
    uint64_t records_written, batches_written;
    size_t batches; /* without a result yet, including those of closed shards */
    bool is_ended;
    /* private */
    struct coordinator_shard *shards;
};

/* The partition that stores a group id or transactional id, as Kafka computes it. */
int32_t coordinator_partition(struct slice key, int32_t partitions);

/* The topic's metadata. NULL if it does not exist, or if an ordinary topic has its name. */
const struct cluster_topic *coordinator_topic_metadata(const struct coordinator_topic *t);
/* Opens or closes a shard after the leadership or state of any partition has changed. */
void coordinator_topic_on_change(struct coordinator_topic *t, struct partition *p);
/* Closes all shards permanently. */
void coordinator_topic_end(struct coordinator_topic *t);
/* Whether this broker has won a partition that it does not serve yet. */
bool coordinator_topic_is_loading(const struct coordinator_topic *t);

/* Finds the shard that coordinates the key; *out is valid during this loop iteration. The errors are
 * NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS (this broker is about to serve it) and
 * COORDINATOR_NOT_AVAILABLE (the topic does not exist yet). */
enum kafka_error coordinator_shard_find(struct coordinator_topic *t, struct slice key,
                                        struct coordinator_shard **out);
/* Iterates over the shards. NULL begins and ends. */
struct coordinator_shard *coordinator_shard_next(const struct coordinator_topic *t,
                                                 const struct coordinator_shard *after);

void coordinator_shard_add(struct coordinator_topic *t, struct coordinator_shard *s,
                           struct partition *p);
/* Writes that were not appended yet fail with NOT_COORDINATOR. */
void coordinator_shard_remove(struct coordinator_shard *s);

#endif
