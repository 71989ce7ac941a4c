/* Reading records that are only in the bucket. */
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/partition/partition_find.h"
#include "common/raft/sleep.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/tiered_cluster.h"

#define SHORT_LOCAL_RETENTION "local.retention.ms", "500"
enum { STORAGE_ERROR = KAFKA_STORAGE_ERROR - 1000 };

static struct tiered *with_short_local_retention(void)
{
    return tiered_new(&(struct tiered_opts){ .settings = { SHORT_LOCAL_RETENTION } });
}

static int16_t fetch_error(struct tiered *t, int64_t offset, size_t *size_bytes)
{
    struct arena arena;
    arena_init(&arena, MIB(4));
    const struct fetch_partition_result *result =
        tiered_fetch(t, (struct tiered_fetch){ .offsets = &offset }, &arena);
    int16_t error = result->error_code;
    *size_bytes = records_size_bytes(&result->records);
    arena_close(&arena);
    return error;
}

TEST(records_leave_every_disk_and_are_read_from_every_replica)
{
    struct tiered *t = with_short_local_retention();
    int64_t end = tiered_produce(t, 0, 100);
    tiered_await_remote(t, 0);
    for (int n = 1; n <= 3; n++) TIERED_AWAIT(t, tiered_log(t, n).offset_base == (uint64_t)end);
    end = tiered_produce(t, 0, 2);
    for (int n = 1; n <= 3; n++)
        assert_int_equal(tiered_consume(t, n, 0, ISOLATION_UNCOMMITTED), end);
    assert_int_equal(tiered_consume(t, 0, 123, ISOLATION_COMMITTED), end - 123);

    flotilla_kill(t->f, CONTROLLER(1), SIM_KILL);
    tiered_restart_brokers(t, SIM_CRASH_LOSES_CACHE);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end);
    end = tiered_produce(t, 0, 2);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end);
    tiered_free(t);
}

TEST(list_offsets_names_the_boundaries_of_both_tiers)
{
    struct tiered *t = with_short_local_retention();
    tiered_fail_bucket(t, SIM_BUCKET_FAIL);
    int64_t remote_end = tiered_produce(t, 0, 10);
    assert_int_equal(tiered_list_offset(t, -4), 0);
    assert_int_equal(tiered_list_offset(t, -5), -1);
    assert_int_equal(tiered_list_offset(t, -6), 0);
    sim_bucket_heal(t->bucket);
    tiered_await_remote(t, 0);
    tiered_fail_bucket(t, SIM_BUCKET_FAIL);
    int64_t end = tiered_produce(t, 0, 1);
    assert_int_equal(tiered_list_offset(t, -1), end);
    assert_int_equal(tiered_list_offset(t, -2), 0);
    assert_int_equal(tiered_list_offset(t, -4), remote_end);
    assert_int_equal(tiered_list_offset(t, -5), remote_end - 1);
    assert_int_equal(tiered_list_offset(t, -6), remote_end);
    tiered_free(t);
}

TEST(searches_by_time_find_the_exact_record_in_either_tier)
{
    struct tiered *t = with_short_local_retention();
    int64_t base_ms = tiered_wall_ms(t) - 100000;
    for (int i = 0; i < 80; i++) /* batch 33 is the newest of all */
        tiered_append(t,
                      (struct tiered_batch){ .timestamp_ms = base_ms + (i == 33 ? 5000 : 10 * i) });
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_set(t, "local.retention.ms", "-2"), 0);
    flotilla_run(t->f, 500);
    tiered_append(t, (struct tiered_batch){ .timestamp_ms = base_ms + 900 });

    assert_int_equal(tiered_list_offset(t, 0), 0);
    assert_int_equal(tiered_list_offset(t, base_ms + 202), 20 * 5 + 2);
    assert_int_equal(tiered_list_offset(t, base_ms + 207), 21 * 5);
    assert_int_equal(tiered_list_offset(t, base_ms + 700), 33 * 5);
    assert_int_equal(tiered_list_offset(t, -3), 33 * 5 + 4);
    assert_int_equal(tiered_list_offset(t, base_ms + 6000), -1);

    assert_int_equal(blocking_delete_records(t->k, TIERED_TOPIC, 0, 34 * 5 + 1), 0);
    assert_int_equal(tiered_list_offset(t, 0), 34 * 5 + 1);
    assert_int_equal(tiered_list_offset(t, base_ms + 700), 70 * 5);
    assert_int_equal(tiered_list_offset(t, base_ms + 850), 80 * 5);
    assert_int_equal(tiered_list_offset(t, -3), 80 * 5 + 4);
    tiered_free(t);
}

static enum sim_bucket_fault count_gets(void *count, const struct sim_bucket_request *request)
{
    *(int *)count += request->verb == BUCKET_GET && strncmp(request->key, "owner/", 6) != 0;
    return SIM_BUCKET_NO_FAULT;
}

/* Redpanda 7819, KAFKA-16780 */
TEST(a_transaction_aborted_across_the_local_start_stays_hidden)
{
    struct tiered *t = with_short_local_retention();
    int64_t first = tiered_append(t, (struct tiered_batch){ .transaction = 7 }) - 5;
    tiered_append(t, (struct tiered_batch){ .transaction = 8 });
    tiered_end_transaction(t, 8, TXN_COMMIT);
    tiered_produce(t, 0, 60);
    int64_t open = tiered_append(t, (struct tiered_batch){ .transaction = 9 }) - 5;
    tiered_append(t, (struct tiered_batch){ .transaction = 7 });
    flotilla_run(t->f, 3000);
    assert_int_equal(tiered_status(t).uploaded_end_offset, first);

    tiered_end_transaction(t, 7, TXN_ABORT);
    tiered_produce(t, 0, 1);
    TIERED_AWAIT(t, tiered_status(t).uploaded_end_offset >= (uint64_t)open);
    flotilla_run(t->f, 3000);
    assert_int_equal(tiered_status(t).uploaded_end_offset, open);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_COMMITTED), 61 * 5);
    tiered_end_transaction(t, 9, TXN_COMMIT);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_COMMITTED), 63 * 5);
    tiered_await_remote(t, 0);
    for (int n = 1; n <= 3; n++)
        assert_int_equal(tiered_consume(t, n, 0, ISOLATION_COMMITTED), 63 * 5);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), 65 * 5);

    /* The first response needs its object's footer and one range, and nothing of later objects. */
    int gets = 0;
    struct arena arena;
    arena_init(&arena, MIB(4));
    tiered_restart_brokers(t, SIM_KILL);
    sim_bucket_options(t->bucket)->on_request = count_gets;
    sim_bucket_options(t->bucket)->arg = &gets;
    const struct fetch_partition_result *result =
        tiered_fetch(t,
                     (struct tiered_fetch){ .offsets = &first, .isolation = ISOLATION_COMMITTED },
                     &arena);
    assert_int_equal(result->aborted_transactions.n, 1);
    assert_int_equal(result->aborted_transactions.at[0].producer_id, 7);
    assert_true(gets <= 3); /* with the prefetch */
    sim_bucket_options(t->bucket)->on_request = NULL;
    arena_close(&arena);
    tiered_free(t);
}

/* Reads the first batch again and again, so that a read is under way at every moment. */
struct rereader {
    struct partition_read read;
    struct partition *partition;
    bool began_locally, was_overtaken, is_done;
    int faults;
};

static void reread(struct rereader *r);

static void on_reread(struct partition_read *read, enum status result)
{
    struct rereader *r = CONTAINER_OF(read, struct rereader, read);
    r->faults += result != STATUS_OK || read->entries.n == 0 || read->aborted.n != 1;
    r->was_overtaken = r->began_locally && read->is_remote;
    r->is_done = read->is_remote || r->faults > 0;
    partition_read_close(read);
    if (!r->is_done) reread(r);
}

static void reread(struct rereader *r)
{
    enum status result;
    r->read = (struct partition_read){ .bytes_max = 1, .is_read_committed = true, .cb = on_reread };
    bool has_ended = partition_read_start(r->partition, &r->read, &result);
    ASSERT(!has_ended); /* it has to wait for the disk or the bucket */
    r->began_locally = !r->read.is_remote;
}

/* KAFKA-16073. The local start also takes the aborted transaction out of the local index. */
TEST(a_local_read_that_the_local_start_overtakes_begins_again_remotely)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){ 0 });
    tiered_append(t, (struct tiered_batch){ .transaction = 7 });
    tiered_end_transaction(t, 7, TXN_ABORT);
    int64_t end = tiered_produce(t, 0, 20);
    TIERED_AWAIT(t, tiered_status(t).uploaded_end_offset == (uint64_t)end);
    tiered_restart_brokers(t, SIM_KILL); /* so that reads go to the disk */
    TIERED_AWAIT(t, tiered_list_offset(t, -1) == end);
    struct rereader r = { .partition = tiered_replica(t, tiered_leader(t, 0), 0) };
    reread(&r);
    assert_int_equal(tiered_set(t, "local.retention.ms", "1"), 0);
    TIERED_AWAIT(t, r.is_done);
    assert_int_equal(r.faults, 0);
    assert_true(r.was_overtaken);
    tiered_free(t);
}

static void start_move(struct tiered *t, int32_t *brokers)
{
    char text[512];
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_REASSIGN);
    q.topic = slice_of_text(TIERED_TOPIC);
    q.partition = 0;
    q.brokers = (struct int32_array){ .at = brokers, .n = 3 };
    assert_int_equal(sysadmin_command(t->admin, &q, 20000, text), 0);
}

static int32_t broker_without_replica(struct tiered *t)
{
    int32_t broker = 1;
    while (tiered_replica(t, broker, 0) != NULL) broker++;
    return broker;
}

TEST(a_moved_replica_copies_only_local_records_and_downloads_nothing)
{
    struct tiered *t =
        tiered_new(&(struct tiered_opts){ .brokers = 4, .settings = { SHORT_LOCAL_RETENTION } });
    int64_t end = tiered_produce(t, 0, 100);
    tiered_await_remote(t, 0);
    TIERED_AWAIT(t, tiered_log(t, tiered_leader(t, 0)).offset_base == (uint64_t)end);
    int32_t new_broker = broker_without_replica(t);
    uint64_t get_bytes = sim_bucket_counts(t->bucket).get_bytes;
    start_move(t, (int32_t[]){ new_broker, new_broker % 4 + 1, (new_broker + 1) % 4 + 1 });
    assert_true(sysadmin_settle(t->admin, TIERED_WAIT_MS));
    assert_int_equal(sim_bucket_counts(t->bucket).get_bytes, get_bytes);
    assert_int_equal(tiered_log(t, new_broker).offset_base, end);
    assert_int_equal(tiered_consume(t, new_broker, 7, ISOLATION_UNCOMMITTED), end - 7);
    tiered_free(t);
}

/* Aiven's plugin 663. The records have three leader epochs, and the leader's replica is moved. */
TEST(a_consumer_that_lags_during_a_move_sees_no_reset_and_no_truncation)
{
    struct tiered *t =
        tiered_new(&(struct tiered_opts){ .brokers = 4, .settings = { SHORT_LOCAL_RETENTION } });
    int64_t end = 0;
    for (int epoch = 0; epoch < 3; epoch++) {
        end = tiered_produce(t, 0, 40);
        tiered_await_remote(t, 0);
        tiered_restart_brokers(t, SIM_KILL);
        TIERED_AWAIT(t, tiered_list_offset(t, -1) == end);
    }
    struct sim_bucket_opts *bucket = sim_bucket_options(t->bucket);
    bucket->latency_ms_min = bucket->latency_ms_max = 2000;
    int32_t old = tiered_leader(t, 0);
    start_move(t, (int32_t[]){ old % 4 + 1, (old + 1) % 4 + 1, (old + 2) % 4 + 1 });
    assert_int_equal(tiered_leader(t, 0), old);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_COMMITTED), end);
    assert_int_not_equal(tiered_leader(t, 0), old);
    tiered_free(t);
}

static bool is_asleep(struct tiered *t, int broker)
{
    return replica_is_asleep(partition_replica(tiered_replica(t, broker, 0)));
}

TEST(a_sleeping_partition_uploads_and_a_remote_read_does_not_wake_it)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){
        .settings = { SHORT_LOCAL_RETENTION }, .broker_sets = { "remote.upload_every=30s" } });
    int64_t end = tiered_produce(t, 0, 1);
    tiered_await_remote(t, 0);
    int leader = tiered_leader(t, 0);
    tiered_produce(t, 0, 1);
    TIERED_AWAIT(t, is_asleep(t, leader));
    assert_int_equal(tiered_status(t).uploaded_end_offset, end);
    tiered_await_remote(t, 0);
    flotilla_run(t->f, 5000);
    for (int n = 1; n <= 3; n++) TIERED_AWAIT(t, is_asleep(t, n));
    for (int n = 1; n <= 3; n++) {
        assert_int_equal(tiered_consume(t, n, 0, ISOLATION_COMMITTED), 2 * end);
        assert_true(is_asleep(t, n) && is_asleep(t, leader));
    }
    tiered_free(t);
}

/* KAFKA-14915. The partitions' data is larger than the cache. */
TEST(one_fetch_of_fifty_remote_partitions_progresses_in_all)
{
    enum { PARTITIONS = 50, RECORDS = 2500 };
    struct tiered *t = tiered_new(&(struct tiered_opts){
        .brokers = 1,
        .partitions = PARTITIONS,
        .settings = { SHORT_LOCAL_RETENTION },
        .broker_sets = { "remote.memory=16MiB", "remote.object_bytes=4MiB" } });
    int64_t offsets[PARTITIONS] = { 0 };
    for (int32_t p = 0; p < PARTITIONS; p++)
        for (int i = 0; i < 2; i++)
            tiered_append(t, (struct tiered_batch){ .partition = p, .records = RECORDS / 2 });
    for (int32_t p = 0; p < PARTITIONS; p++) tiered_await_remote(t, p);
    struct sim_bucket_counts before = sim_bucket_counts(t->bucket);
    for (int done = 0, fetches = 0; done < PARTITIONS; fetches++) {
        struct arena arena;
        arena_init(&arena, MIB(8));
        const struct fetch_partition_result *results =
            tiered_fetch(t, (struct tiered_fetch){ .partitions = PARTITIONS, .offsets = offsets },
                         &arena);
        for (int32_t p = 0; p < PARTITIONS; p++) {
            struct record_batch b;
            assert_int_equal(results[p].error_code, 0);
            if (record_batch_view(records_piece(&results[p].records).slice, &b) != STATUS_OK)
                continue;
            assert_int_equal(b.base_offset, offsets[p]);
            offsets[p] = record_batch_offset_end(&b);
            done += offsets[p] == RECORDS;
        }
        arena_close(&arena);
        assert_true(fetches < 1000);
    }
    assert_true(sim_bucket_counts(t->bucket).get_bytes - before.get_bytes < 2 * before.put_bytes);
    tiered_free(t);
}

struct search {
    struct partition_find find;
    enum status result;
};

static void on_found(struct partition_find *f, enum status result)
{
    CONTAINER_OF(f, struct search, find)->result = result;
}

/* KAFKA-15859 */
TEST(a_hanging_bucket_holds_up_no_produce_and_no_local_read_or_search)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){
        .brokers = 1, .partitions = 2, .settings = { SHORT_LOCAL_RETENTION } });
    tiered_produce(t, 1, 20);
    tiered_await_remote(t, 1);
    tiered_fail_bucket(t, SIM_BUCKET_HANG);
    struct search searches[20];
    for (size_t i = 0; i < 20; i++) {
        searches[i] = (struct search){ .find.cb = on_found, .result = STATUS_COUNT };
        partition_find_start(tiered_replica(t, 1, 1), &searches[i].find);
    }
    uint64_t begun_ms = sim_now_ms(t->k->sim);
    tiered_produce(t, 0, 1);
    assert_int_equal(tiered_list_offset(t, 0), 0);
    struct arena arena;
    arena_init(&arena, MIB(4));
    const struct fetch_partition_result *results =
        tiered_fetch(t, (struct tiered_fetch){ .partitions = 2, .offsets = (int64_t[]){ 0, 0 } },
                     &arena);
    assert_true(records_size_bytes(&results[0].records) > 0);
    assert_int_equal(results[1].error_code, 0);
    assert_int_equal(records_size_bytes(&results[1].records), 0);
    assert_true(sim_now_ms(t->k->sim) - begun_ms < 400);
    arena_close(&arena);
    for (size_t i = 0; i < 20; i++) {
        TIERED_AWAIT(t, searches[i].result != STATUS_COUNT);
        assert_int_equal(searches[i].result, STATUS_IO);
    }
    tiered_free(t);
}

TEST(a_failing_bucket_gives_a_retriable_error_with_its_message_in_the_status)
{
    static const enum sim_bucket_fault faults[] = { SIM_BUCKET_FAIL, SIM_BUCKET_REJECT,
                                                    SIM_BUCKET_FALSE_404, SIM_BUCKET_CORRUPT };
    struct tiered *t = with_short_local_retention();
    int64_t end = tiered_produce(t, 0, 20);
    tiered_await_remote(t, 0);
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
        int16_t error;
        size_t size_bytes;
        tiered_fail_bucket(t, faults[i]);
        TIERED_AWAIT(t, (error = fetch_error(t, 0, &size_bytes)) != 0 || size_bytes > 0);
        assert_int_equal(error, KAFKA_STORAGE_ERROR);
        assert_int_equal(tiered_list_offset(t, 0), STORAGE_ERROR);
        assert_string_not_equal(tiered_status(t).error, "");
        flotilla_run(t->f, 3000);
    }
    sim_bucket_heal(t->bucket);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end);
    TIERED_AWAIT(t, tiered_status(t).error[0] == '\0');
    tiered_free(t);
}

/* The leader epoch of a batch is outside the batch's own checksum. */
TEST(a_corrupt_object_is_reported_with_its_key_and_never_served_or_skipped)
{
    struct tiered *t = with_short_local_retention();
    int64_t end = tiered_produce(t, 0, 60);
    tiered_await_remote(t, 0);
    struct remote_object o = tiered_manifest(t)->chain.objects.at[0];
    struct remote_key_text key = remote_object_key(tiered_partition_id(t), &o);
    sim_bucket_find(t->bucket, key.text)->bytes[15] ^= 1;
    size_t size_bytes;
    assert_int_equal(fetch_error(t, 0, &size_bytes), KAFKA_STORAGE_ERROR);
    assert_int_equal(size_bytes, 0);
    assert_int_equal(tiered_status(t).damaged_objects_n, 1);
    assert_non_null(strstr(tiered_status(t).error, key.text));
    assert_int_equal(tiered_consume(t, 0, (int64_t)o.end_offset, ISOLATION_UNCOMMITTED),
                     end - (int64_t)o.end_offset);

    struct text text = { 0 };
    metrics_render(flotilla_broker(t->f, tiered_leader(t, 0))->node.metrics, &text);
    assert_non_null(strstr(text.at, "remote_objects_damaged{topic=\"events\"} 1"));
    assert_non_null(strstr(text.at, "remote_upload_lag_seconds{topic=\"events\"} 0"));
    text_close(&text);

    sim_bucket_find(t->bucket, key.text)->bytes[15] ^= 1;
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), end);
    assert_int_equal(tiered_status(t).damaged_objects_n, 0);
    tiered_free(t);
}

/* KAFKA-15388. Compaction leaves holes, and an open transaction makes an object end in one. */
TEST(a_consumer_reads_across_a_hole_that_ends_an_object)
{
    struct tiered *t = tiered_new(&(struct tiered_opts){
        .settings = { "cleanup.policy", "compact", "segment.ms", "500", "min.cleanable.dirty.ratio",
                      "0", "remote.log.copy.disable", "true" } });
    tiered_append(t, (struct tiered_batch){ .key = "kept", .records = 1 });
    for (int i = 0; i < 20; i++) tiered_append(t, (struct tiered_batch){ .key = "replaced" });
    int64_t end =
        tiered_append(t, (struct tiered_batch){ .key = "replaced",
                                                .records = 1,
                                                .timestamp_ms = tiered_wall_ms(t) + 9000 });
    for (int n = 1; n <= 3; n++) TIERED_AWAIT(t, tiered_log(t, n).clean_offset == (uint64_t)end);
    assert_int_equal(tiered_set(t, "cleanup.policy", "delete"), 0);
    assert_int_equal(tiered_set(t, "retention.ms", "30000"), 0); /* an object spans 7.5 s */
    assert_int_equal(tiered_set(t, "remote.log.copy.disable", "false"), 0);
    assert_int_equal(tiered_set(t, "local.retention.bytes", "0"), 0);
    tiered_await_remote(t, 0);
    assert_int_equal(tiered_manifest(t)->chain.objects.n, 2);
    assert_int_equal(tiered_consume(t, 0, 0, ISOLATION_UNCOMMITTED), 2);
    assert_int_equal(tiered_consume(t, 0, 50, ISOLATION_COMMITTED), 1);
    tiered_free(t);
}
