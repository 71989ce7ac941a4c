#include "tests/sim/cluster/tiered_cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "broker/broker.h"
#include "proto/gen/list_offsets.h"
#include "proto/transaction_filter.h"

enum { FETCH_VERSION = 12, LIST_OFFSETS_VERSION = 11, FETCH_WAIT_MS = 500, RECONNECT_MS = 100 };

static void create_topic(struct tiered *t, const struct tiered_opts *opts)
{
    const char *settings[2 + sizeof opts->settings / sizeof *opts->settings + 1] = {
        "remote.storage.enable", "true"
    };
    char why[256] = "";
    memcpy((void *)(settings + 2), (const void *)opts->settings, sizeof opts->settings);
    int32_t partitions = opts->partitions != 0 ? opts->partitions : 1;
    if (kafka_create_configured(t->k, TIERED_TOPIC, partitions, settings, 20000, why) != 0)
        kafka_fail(t->k, "the tiered topic is not created: %s", why);
}

struct tiered *tiered_new(const struct tiered_opts *opts)
{
    struct tiered *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->bucket = sim_bucket_new(1);
    struct flotilla_opts cluster = {
        .controllers = 1,
        .brokers = opts->brokers != 0 ? opts->brokers : 3,
        .bucket = t->bucket,
        .identity = opts->identity,
        .controller_sets = { "auto.leader.rebalance.enable=false" },
        .broker_sets = { "log.retention.check.interval.ms=500ms", "log.cleaner.backoff.ms=500ms",
                         "remote.object_bytes=16KiB", "remote.upload_every=1s",
                         "remote.delete_after=2s", "remote.list_every=10s", opts->broker_sets[0],
                         opts->broker_sets[1], opts->broker_sets[2], opts->broker_sets[3] },
    };
    int brokers[FLOTILLA_BROKERS + 1] = { 0 };
    for (int i = 0; i < cluster.brokers; i++) brokers[i] = i + 1;
    t->f = flotilla_new(1, &cluster);
    flotilla_start_all(t->f);
    flotilla_settle(t->f, 20000);
    t->k = kafka_new(t->f, "client", brokers);
    t->admin = sysadmin_new(t->f, "operator");
    t->inspector = tiering_inspector_new(t->k, t->bucket);
    create_topic(t, opts);
    return t;
}

void tiered_free(struct tiered *t)
{
    tiering_inspector_free(t->inspector);
    for (int n = 1; n <= flotilla_brokers(t->f); n++)
        if (flotilla_is_alive(t->f, BROKER(n))) flotilla_stop(t->f, BROKER(n));
    sysadmin_free(t->admin);
    kafka_free(t->k);
    flotilla_free(t->f);
    sim_bucket_free(t->bucket);
    free(t);
}

/* ---- looking inside ---- */

int tiered_leader(struct tiered *t, int32_t partition)
{
    TIERED_AWAIT(t, flotilla_partition_leader(t->f, TIERED_TOPIC, partition) != 0);
    return flotilla_partition_leader(t->f, TIERED_TOPIC, partition);
}

struct partition *tiered_replica(struct tiered *t, int broker, int32_t partition)
{
    const struct broker *b = flotilla_broker(t->f, broker);
    const struct cluster_topic *topic =
        b != NULL ? cluster_topic_by_name(b->cluster, slice_of_text(TIERED_TOPIC)) : NULL;
    return topic != NULL
               ? catalog_find(b->catalog, topic->topic_id, partition, CATALOG_ANY_RAFT_GROUP)
               : NULL;
}

static struct partition *leader_replica(struct tiered *t, int32_t partition)
{
    TIERED_AWAIT(t, tiered_replica(t, tiered_leader(t, partition), partition) != NULL);
    return tiered_replica(t, tiered_leader(t, partition), partition);
}

struct tiering_status tiered_status(struct tiered *t)
{
    return tiering_status(leader_replica(t, 0));
}

const struct manifest *tiered_manifest(struct tiered *t)
{
    TIERED_AWAIT(t, tiering_manifest(leader_replica(t, 0)) != NULL);
    return tiering_manifest(leader_replica(t, 0));
}

struct rlog_facts tiered_log(struct tiered *t, int broker)
{
    struct partition *p;
    struct rlog_facts facts;
    TIERED_AWAIT(t, (p = tiered_replica(t, broker, 0)) != NULL && partition_replica(p) != NULL &&
                        replica_log(partition_replica(p)) != NULL);
    rlog_facts(replica_log(partition_replica(p)), &facts);
    return facts;
}

struct remote_partition tiered_partition_id(struct tiered *t)
{
    return (struct remote_partition){ partition_spec(leader_replica(t, 0))->id.topic_id, 0 };
}

size_t tiered_count_keys(struct tiered *t, enum remote_key_kind kind)
{
    const struct sim_object *objects;
    struct remote_partition id = tiered_partition_id(t);
    size_t n = sim_bucket_objects(t->bucket, "", &objects), count = 0;
    for (size_t i = 0; i < n; i++) {
        struct remote_key key;
        count += remote_key_parse(id, objects[i].key, &key) && key.kind == kind;
    }
    return count;
}

int64_t tiered_wall_ms(struct tiered *t)
{
    return env_wall_ms(t->k->env);
}

/* ---- acting ---- */

int tiered_set(struct tiered *t, const char *name, const char *value)
{
    return sysadmin_set(t->admin, SYSADMIN_TOPIC, TIERED_TOPIC, name, value);
}

void tiered_fail_bucket(struct tiered *t, enum sim_bucket_fault fault)
{
    sim_bucket_heal(t->bucket);
    sim_bucket_options(t->bucket)->percent[fault] = 100;
}

void tiered_restart_brokers(struct tiered *t, enum sim_crash how)
{
    for (int n = 1; n <= flotilla_brokers(t->f); n++) flotilla_kill(t->f, BROKER(n), how);
    for (int n = 1; n <= flotilla_brokers(t->f); n++) flotilla_start(t->f, BROKER(n));
    flotilla_run(t->f, RECONNECT_MS);
}

/* ---- writing ---- */

struct direct_write {
    struct partition_append append;
    struct partition_marker marker;
    enum status result;
};

static void on_appended(struct partition_append *a, enum status result)
{
    CONTAINER_OF(a, struct direct_write, append)->result = result;
}

static void on_marked(struct partition_marker *m, enum status result)
{
    CONTAINER_OF(m, struct direct_write, marker)->result = result;
}

static void await_write(struct tiered *t, const struct direct_write *write)
{
    TIERED_AWAIT(t, write->result != STATUS_COUNT);
    if (write->result != STATUS_OK) kafka_fail(t->k, "append: %s", status_text(write->result));
}

static void append_transactional(struct tiered *t, int32_t partition, struct buf *take_batch)
{
    struct direct_write write = { .append = { .batch = { take_batch, buf_slice(take_batch) },
                                              .timeout_ms = TIERED_WAIT_MS,
                                              .txn.number = 1,
                                              .cb = on_appended },
                                  .result = STATUS_COUNT };
    partition_append_start(leader_replica(t, partition), &write.append);
    await_write(t, &write);
}

void tiered_end_transaction(struct tiered *t, int64_t transaction, enum txn_outcome outcome)
{
    struct direct_write write = {
        .marker = { .marker = { .producer_id = transaction, .outcome = outcome, .txn_number = 1 },
                    .timeout_ms = TIERED_WAIT_MS,
                    .cb = on_marked },
        .result = STATUS_COUNT
    };
    partition_marker_start(leader_replica(t, 0), &write.marker);
    await_write(t, &write);
}

static void value_of(int64_t offset, char out[TIERED_VALUE_BYTES + 1])
{
    snprintf(out, TIERED_VALUE_BYTES + 1, "v/%-*" PRId64, TIERED_VALUE_BYTES - 2, offset);
}

int64_t tiered_append(struct tiered *t, struct tiered_batch batch)
{
    int64_t offset = (int64_t)partition_high_watermark(leader_replica(t, batch.partition));
    uint32_t n = batch.records != 0 ? batch.records : TIERED_BATCH_RECORDS;
    int64_t timestamp_ms = batch.timestamp_ms != 0 ? batch.timestamp_ms : tiered_wall_ms(t);
    struct arena arena;
    arena_init(&arena, MIB(16));
    struct record *records = arena_array(&arena, n, sizeof *records);
    for (uint32_t i = 0; i < n; i++) {
        char *value = arena_alloc(&arena, TIERED_VALUE_BYTES + 1);
        value_of(offset + i, value);
        records[i] = (struct record){ .timestamp_ms = timestamp_ms + i,
                                      .key = slice_of_text(batch.key),
                                      .value = slice_of_text(batch.is_tombstone ? NULL : value) };
    }
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    if (batch.transaction != 0)
        options = (struct record_batch_options){ .producer_id = batch.transaction,
                                                 .base_sequence = -1,
                                                 .attributes = BATCH_TRANSACTIONAL };
    struct buf *bytes = record_batch_new(NULL, records, n, options);
    arena_close(&arena);
    int16_t error = 0;
    if (batch.transaction != 0)
        append_transactional(t, batch.partition, bytes);
    else
        error = blocking_produce(t->k, TIERED_TOPIC, batch.partition, bytes, NULL);
    if (error != 0) kafka_fail(t->k, "Produce: error %d", error);
    return offset + n;
}

int64_t tiered_produce(struct tiered *t, int32_t partition, int batches)
{
    int64_t end_offset = 0;
    for (int i = 0; i < batches; i++)
        end_offset = tiered_append(t, (struct tiered_batch){ .partition = partition });
    return end_offset;
}

void tiered_await_remote(struct tiered *t, int32_t partition)
{
    uint64_t end_offset = partition_high_watermark(leader_replica(t, partition));
    TIERED_AWAIT(t, tiering_status(leader_replica(t, partition)).local_start_offset >= end_offset);
}

/* ---- reading ---- */

struct fetch_partition_result *tiered_fetch(struct tiered *t, struct tiered_fetch fetch,
                                            struct arena *arena)
{
    struct fetch_request request;
    struct fetch_response response;
    struct fetch_topic topic = { .name = slice_of_text(TIERED_TOPIC) };
    struct blocking_call call;
    int leader = tiered_leader(t, fetch.first_partition);
    int broker = fetch.broker != 0 ? fetch.broker : leader;
    fetch_request_init(&request);
    bool fits = fetch_partition_array_init(&topic.partitions, arena,
                                           fetch.partitions != 0 ? (uint32_t)fetch.partitions : 1);
    ASSERT(fits);
    for (uint32_t i = 0; i < topic.partitions.n; i++) {
        fetch_partition_init(&topic.partitions.at[i]);
        topic.partitions.at[i].index = fetch.first_partition + (int32_t)i;
        topic.partitions.at[i].fetch_offset = fetch.offsets[i];
        topic.partitions.at[i].max_bytes = KIB(256);
        if (fetch.last_epoch != 0) topic.partitions.at[i].last_fetched_epoch = fetch.last_epoch;
    }
    request.isolation_level = (int8_t)fetch.isolation;
    request.max_wait_ms = FETCH_WAIT_MS;
    request.min_bytes = fetch.offsets[0] % 2 == 0 ? 1 : 2; /* with 2, the broker counts first */
    request.max_bytes = MIB(1);
    request.topics = (struct fetch_topic_array){ .at = &topic, .n = 1 };
    if (broker != leader) request.rack_id = slice_of_text("elsewhere");
    fetch_request_encode(blocking_call_begin(&call, t->k, broker, API_FETCH, FETCH_VERSION),
                         FETCH_VERSION, &request);
    if (!blocking_call_run(&call, arena)) kafka_fail(t->k, "a Fetch gets no response");
    fetch_response_decode(&call.body, FETCH_VERSION, arena, &response);
    ASSERT(reader_done(&call.body) == STATUS_OK && response.error_code == 0);
    return response.topics.at->partitions.at;
}

static int64_t check_records(struct tiered *t, const struct record_batch *b, int64_t from_offset)
{
    struct record_iterator it;
    int64_t count = 0;
    record_iterator_init(&it, b, b->records);
    for (struct record r; record_next(&it, &r);) {
        char value[TIERED_VALUE_BYTES + 1];
        value_of(r.offset, value);
        if (!slice_is_null(r.value) && !slice_equal_text(r.value, value))
            kafka_fail(t->k, "offset %" PRId64 " has a wrong value", r.offset);
        count += r.offset >= from_offset;
    }
    return count;
}

/* Returns the number of records, and moves the offset and the epoch behind them. */
static int64_t consume_response(struct tiered *t, const struct fetch_partition_result *result,
                                int64_t *offset, int32_t *epoch)
{
    if (result->diverging_epoch.epoch >= 0)
        kafka_fail(t->k, "a consumer is told of a truncation at offset %" PRId64, *offset);
    struct transaction_filter filter = transaction_filter_of(result->aborted_transactions);
    struct slice bytes = records_piece(&result->records).slice;
    int64_t count = 0;
    for (struct record_batch b; record_batch_view(bytes, &b) == STATUS_OK;
         bytes = slice_of(bytes.at + b.bytes.n, bytes.n - b.bytes.n)) {
        if (!record_batch_crc_holds(&b)) kafka_fail(t->k, "a consumer gets a corrupt batch");
        if (!transaction_filter_is_aborted(&filter, &b) && !record_batch_is_marker(&b))
            count += check_records(t, &b, *offset);
        if (b.leader_epoch < *epoch) kafka_fail(t->k, "a consumer sees the leader epoch fall");
        *offset = record_batch_offset_end(&b);
        *epoch = b.leader_epoch;
    }
    return count;
}

int64_t tiered_consume(struct tiered *t, int broker, int64_t offset, enum isolation isolation)
{
    struct partition_facts facts;
    partition_facts(leader_replica(t, 0), &facts);
    uint64_t end_offset =
        isolation == ISOLATION_COMMITTED ? facts.last_stable_offset : facts.high_watermark;
    int64_t count = 0;
    int32_t epoch = 0;
    for (uint64_t end_ms = sim_now_ms(t->k->sim) + TIERED_WAIT_MS; (uint64_t)offset < end_offset;) {
        struct arena arena;
        arena_init(&arena, MIB(4));
        const struct fetch_partition_result *result =
            tiered_fetch(t,
                         (struct tiered_fetch){ broker, .offsets = &offset, .isolation = isolation,
                                                .last_epoch = epoch },
                         &arena);
        if (result->error_code != 0) flotilla_run(t->f, KAFKA_RETRY_MS);
        if ((result->error_code != 0 && !kafka_may_repeat(result->error_code)) ||
            sim_now_ms(t->k->sim) > end_ms)
            kafka_fail(t->k, "the consumer stops at offset %" PRId64 " with error %d", offset,
                       result->error_code);
        count += consume_response(t, result, &offset, &epoch);
        arena_close(&arena);
    }
    return count;
}

int64_t tiered_list_offset(struct tiered *t, int64_t timestamp)
{
    struct list_offsets_request request;
    struct list_offsets_response response;
    struct list_offsets_partition partition;
    struct blocking_call call;
    struct arena arena;
    list_offsets_request_init(&request);
    list_offsets_partition_init(&partition);
    partition.timestamp = timestamp;
    struct list_offsets_topic topic = { .name = slice_of_text(TIERED_TOPIC),
                                        .partitions = { .at = &partition, .n = 1 } };
    request.replica_id = -1;
    request.timeout_ms = 5000;
    request.topics = (struct list_offsets_topic_array){ .at = &topic, .n = 1 };
    arena_init(&arena, MIB(1));
    list_offsets_request_encode(blocking_call_begin(&call, t->k, tiered_leader(t, 0),
                                                    API_LIST_OFFSETS, LIST_OFFSETS_VERSION),
                                LIST_OFFSETS_VERSION, &request);
    if (!blocking_call_run(&call, &arena)) kafka_fail(t->k, "ListOffsets gets no response");
    list_offsets_response_decode(&call.body, LIST_OFFSETS_VERSION, &arena, &response);
    ASSERT(reader_done(&call.body) == STATUS_OK);
    const struct list_offsets_partition_result *result = response.topics.at->partitions.at;
    int64_t offset = result->error_code != 0 ? result->error_code - 1000 : result->offset;
    arena_close(&arena);
    return offset;
}
