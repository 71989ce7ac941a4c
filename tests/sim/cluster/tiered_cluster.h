/* A cluster with a bucket and one tiered topic, for scripted tests. Every function runs the world
 * until it has its result, and fails the test if that is not what it expects.
 *
 * The record at offset n has a value that begins with "v/<n>" and takes TIERED_VALUE_BYTES. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_TIERED_CLUSTER_H
#define FLOTILLA_TESTS_SIM_CLUSTER_TIERED_CLUSTER_H

#include "broker/partition/partition_marker.h"
#include "broker/tiering/tiering_service.h"
#include "broker/tiering/tiering_status.h"
#include "proto/kafka_error_map.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"
#include "tests/sim/cluster/tiering_inspector.h"

#define TIERED_TOPIC "events"
enum {
    TIERED_VALUE_BYTES = 100,
    TIERED_BATCH_RECORDS = 5,
    TIERED_OBJECT_BYTES = 16 << 10,
    TIERED_LIST_EVERY_MS = 10000,
    TIERED_DELETE_AFTER_MS = 2000,
    TIERED_WAIT_MS = 120000,
};

struct tiered_opts {
    int brokers;              /* 0 means 3 */
    int32_t partitions;       /* 0 means 1 */
    const char *settings[14]; /* names and values in turn, besides remote.storage.enable=true */
    const char *broker_sets[4];
    struct sim_identity *identity; /* may be NULL */
};

struct tiered {
    struct flotilla *f;
    struct kafka *k;
    struct sysadmin *admin;
    struct sim_bucket *bucket;
    struct tiering_inspector *inspector;
};

struct tiered *tiered_new(const struct tiered_opts *opts);
/* Stops the living brokers cleanly, which shows that they leave nothing behind. */
void tiered_free(struct tiered *t);

#define TIERED_AWAIT(t, condition)                                                                 \
    for (uint64_t end_ms_ = sim_now_ms((t)->k->sim) + TIERED_WAIT_MS; !(condition);                \
         flotilla_run((t)->f, 20))                                                                 \
        if (sim_now_ms((t)->k->sim) > end_ms_)                                                     \
    kafka_fail((t)->k, "%s:%d: never true: %s", __FILE__, __LINE__, #condition)

/* ---- looking inside ---- */

/* n of the broker that leads the partition, once there is one. */
int tiered_leader(struct tiered *t, int32_t partition);
/* NULL if broker n has no replica of it. */
struct partition *tiered_replica(struct tiered *t, int broker, int32_t partition);
/* These are about partition 0 at its leader. */
struct tiering_status tiered_status(struct tiered *t);
const struct manifest *tiered_manifest(struct tiered *t);
struct rlog_facts tiered_log(struct tiered *t, int broker);
struct remote_partition tiered_partition_id(struct tiered *t);
size_t tiered_count_keys(struct tiered *t, enum remote_key_kind kind);
int64_t tiered_wall_ms(struct tiered *t);

/* ---- acting ---- */

/* Returns the error code. A NULL value deletes the setting. */
int tiered_set(struct tiered *t, const char *name, const char *value);
/* From now on every request gets this fault. */
void tiered_fail_bucket(struct tiered *t, enum sim_bucket_fault fault);
void tiered_restart_brokers(struct tiered *t, enum sim_crash how);

struct tiered_batch {
    int32_t partition;
    uint32_t records;     /* 0 means TIERED_BATCH_RECORDS */
    int64_t timestamp_ms; /* of the first record; each next one is 1 ms later. 0 means now. */
    const char *key;      /* of all records; may be NULL */
    bool is_tombstone;
    int64_t transaction; /* not 0: the producer id of a transaction, which needs no coordinator */
};
/* Both return the offset after what they have written. */
int64_t tiered_append(struct tiered *t, struct tiered_batch batch);
int64_t tiered_produce(struct tiered *t, int32_t partition, int batches);
void tiered_end_transaction(struct tiered *t, int64_t transaction, enum txn_outcome outcome);
/* Waits until every record of the partition is only in the bucket. */
void tiered_await_remote(struct tiered *t, int32_t partition);

struct tiered_fetch {
    int broker;                          /* 0 means the leader of the first partition */
    int32_t first_partition, partitions; /* 0 partitions means 1 */
    const int64_t *offsets;
    enum isolation isolation;
    int32_t last_epoch; /* of the batch before the offset; 0 if it is not known */
};
/* One Fetch that waits up to half a second. The results are in the arena. */
struct fetch_partition_result *tiered_fetch(struct tiered *t, struct tiered_fetch fetch,
                                            struct arena *arena);
/* Reads partition 0 from the offset to its end as a consumer would, and checks every value and
 * leader epoch. Retriable errors are retried. Returns the number of records. `broker` is as above. */
int64_t tiered_consume(struct tiered *t, int broker, int64_t offset, enum isolation isolation);
/* ListOffsets for partition 0. Returns the offset, or the error code minus 1000. */
int64_t tiered_list_offset(struct tiered *t, int64_t timestamp);

#endif
