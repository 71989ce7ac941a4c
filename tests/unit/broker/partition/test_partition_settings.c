/* Appends under validation, compression.type and min.insync.replicas, and the bound on producer state. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/partition/trio.h"

#include "broker/partition/partition_impl.h"
#include "common/compress/recompress.h"

static struct trio *start(int nodes, const char *name, const char *value)
{
    struct topic_config config = topic_config_default();
    topic_config_apply(&config, slice_of_text(name), slice_of_text(value));
    struct trio *t = trio_new(nodes, &config);
    t->is_client = true;
    trio_wait_leader(t);
    trio_run(t, 2000);
    return t;
}

static int follower_of(int leader)
{
    return leader % 3 + 1;
}

static bool is_validating(void *append)
{
    return partition_append_is_validating(append);
}

static void await_job(struct trio *t, struct trio_append *a)
{
    assert_true(sim_run_until(t->sim, is_validating, &a->append, 1000));
}

/* ---- validation ---- */

static void append_zstd(struct trio *t, struct trio_append *a, size_t value_bytes, uint32_t claimed)
{
    struct piece plain = trio_batch(t, 1, 1, value_bytes, 0, RECORD_BATCH_PLAIN);
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    struct record_batch view;
    struct recompressed c;
    options.attributes = CODEC_ZSTD;
    assert_int_equal(record_batch_view(plain.slice, &view), STATUS_OK);
    assert_int_equal(recompress_at_level(CODEC_ZSTD, 1, view.records, &c), STATUS_OK);
    struct buf *b = record_batch_around(&t->node[1]->node.account, c.bytes, claimed,
                                        view.base_timestamp_ms, view.max_timestamp_ms, options);
    recompressed_close(&c);
    buf_unref(plain.buf);
    trio_append_piece(t, 1, a, (struct piece){ b, buf_slice(b) }, 5000);
}

TEST(batches_of_one_job_keep_their_order_around_large_and_malformed_ones)
{
    struct trio *t = start(1, "compression.type", "producer");
    append_zstd(t, &t->append[0], 10, 1);
    append_zstd(t, &t->append[1], MIB(9), 1);
    append_zstd(t, &t->append[2], 10, 2);
    trio_append(t, 1, &t->append[3], 1, 10);
    append_zstd(t, &t->append[4], 10, 1);
    await_job(t, &t->append[0]);
    assert_true(partition_append_is_validating(&t->append[4].append));
    assert_int_equal(t->node[1]->shard.validations_running, 1);
    trio_run(t, 500);
    for (int i = 0; i < 5; i++) {
        assert_int_equal(t->append[i].calls, 1);
        assert_int_equal(t->append[i].result, i == 2 ? STATUS_INVALID : STATUS_OK);
        if (i != 2) assert_int_equal(t->append[i].append.base_offset, i < 2 ? i : i - 1);
    }
    trio_free(t);
}

TEST(only_a_large_batch_waits_for_the_job_of_another_large_one)
{
    struct trio *t = start(1, "compression.type", "producer");
    struct partition_shard *shard = &t->node[1]->shard;
    shard->is_large_validation_running = true; /* for another partition */
    append_zstd(t, &t->append[0], MIB(1), 1);
    append_zstd(t, &t->append[1], MIB(9), 1);
    trio_run(t, 500);
    assert_int_equal(t->append[0].calls, 1);
    assert_int_equal(t->append[0].result, STATUS_OK);
    assert_int_equal(t->append[1].calls, 0);
    assert_int_equal(shard->validations_running, 0);
    trio_run(t, 5000);
    assert_int_equal(t->append[1].result, STATUS_TIMED_OUT);
    assert_true(list_is_empty(&shard->large_validations_waiting));
    trio_free(t);
}

TEST(appends_that_share_a_job_and_fail_during_it_are_each_answered_once)
{
    struct trio *t = start(1, "compression.type", "producer");
    for (int i = 0; i < 3; i++) append_zstd(t, &t->append[i], 10, 1);
    await_job(t, &t->append[2]);
    partition_end(t->node[1]->partition);
    trio_run(t, 500);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(t->append[i].calls, 1);
        assert_int_equal(t->append[i].result, STATUS_CLOSED);
    }
    trio_free(t);
}

/* ---- recompression ---- */

TEST(recompressed_batches_keep_their_order_and_are_deduplicated)
{
    struct trio *t = start(3, "compression.type", "zstd");
    int leader = trio_leader(t);
    for (int32_t i = 0; i < 5; i++) trio_idempotent(t, leader, &t->append[i], 7, 0, 2 * i, 2);
    trio_idempotent(t, leader, &t->append[5], 7, 0, 2, 2);
    trio_run(t, 500);
    for (int i = 0; i < 6; i++) {
        assert_int_equal(t->append[i].calls, 1);
        assert_int_equal(t->append[i].result, STATUS_OK);
        assert_int_equal(t->append[i].append.base_offset, i < 5 ? 2 * i : 2);
    }
    struct trio_read r;
    struct record_batch stored;
    assert_int_equal(trio_read(t, follower_of(leader), &r, 0, 1), STATUS_OK);
    assert_int_equal(record_batch_view(r.read.entries.entries[0].piece.slice, &stored), STATUS_OK);
    assert_int_equal(record_batch_codec(&stored), CODEC_ZSTD);
    partition_read_close(&r.read);
    assert_int_equal(trio_read_all(t, leader, 0), 10);
    assert_int_equal(t->node[leader]->shard.recompressed_bytes, 0);
    trio_free(t);
}

TEST(a_batch_that_needs_no_job_waits_behind_one_that_does)
{
    struct trio *t = start(1, "compression.type", "uncompressed");
    struct record_batch_options gzip = RECORD_BATCH_PLAIN;
    gzip.attributes = CODEC_GZIP; /* but it is not compressed */
    trio_append_piece(t, 1, &t->append[0], trio_batch(t, 1, 1, 10, 0, gzip), 5000);
    trio_append(t, 1, &t->append[1], 1, 10);
    assert_false(t->append[1].append.was_appended);
    trio_run(t, 500);
    assert_int_equal(t->append[0].result, STATUS_INVALID);
    assert_int_equal(t->append[1].calls, 1);
    assert_int_equal(t->append[1].result, STATUS_OK);
    trio_free(t);
}

TEST(an_append_that_fails_during_its_job_is_answered_once_after_it)
{
    struct trio *t = start(1, "compression.type", "gzip");
    trio_append(t, 1, &t->append[0], 1, 10);
    trio_append(t, 1, &t->append[1], 1, 10);
    await_job(t, &t->append[0]);
    partition_end(t->node[1]->partition);
    trio_run(t, 500);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(t->append[i].calls, 1);
        assert_int_equal(t->append[i].result, STATUS_CLOSED);
    }
    assert_int_equal(trio_facts(t, 1).offset_end, 0);
    trio_free(t);
}

TEST(a_repeat_is_told_the_log_append_time_of_the_original)
{
    struct trio *t = start(1, "message.timestamp.type", "LogAppendTime");
    for (int i = 0; i < 3; i++) {
        trio_idempotent(t, 1, &t->append[i], 7, 0, i % 2, 1);
        trio_run(t, 500);
    }
    assert_true(t->append[0].append.log_append_time_ms > 0);
    assert_int_equal(t->append[2].append.log_append_time_ms,
                     t->append[0].append.log_append_time_ms);
    trio_free(t);
}

/* ---- min.insync.replicas ---- */

TEST(acks_all_waits_for_as_many_replicas_as_the_topic_demands)
{
    struct trio *t = start(3, "min.insync.replicas", "3");
    int leader = trio_leader(t);
    assert_int_equal(trio_write(t, leader, 1, 10, NULL), STATUS_OK);
    sim_process_pause(t->process[follower_of(leader)]);
    trio_idempotent(t, leader, &t->append[0], 7, 0, 0, 1);
    trio_run(t, 200);
    trio_idempotent(t, leader, &t->append[1], 7, 0, 0, 1); /* a retry must wait as well */
    trio_run(t, 200);
    assert_int_equal(trio_facts(t, leader).high_watermark, 2);
    assert_int_equal(t->append[0].calls + t->append[1].calls, 0);
    sim_process_resume(t->process[follower_of(leader)]);
    trio_run(t, 2000);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(t->append[i].calls, 1);
        assert_int_equal(t->append[i].result, STATUS_OK);
    }
    trio_free(t);
}

TEST(acks_all_is_rejected_while_the_isr_is_too_small)
{
    struct trio *t = start(3, "min.insync.replicas", "3");
    int leader = trio_leader(t);
    struct trio_append *a = &t->append[0];
    trio_kill(t, follower_of(leader), SIM_KILL);
    trio_append_piece(t, leader, a, trio_batch(t, leader, 1, 10, 0, RECORD_BATCH_PLAIN), 120000);
    trio_run(t, 60000);
    assert_int_equal(a->result, STATUS_UNAVAILABLE);
    assert_true(a->append.was_appended);
    assert_int_equal(trio_write(t, leader, 1, 10, NULL), STATUS_UNAVAILABLE);
    assert_int_equal(trio_facts(t, leader).offset_end, 1);
    t->is_client = false; /* as with acks=1 */
    assert_int_equal(trio_write(t, leader, 1, 10, NULL), STATUS_OK);
    t->is_client = true;
    trio_start(t, follower_of(leader));
    trio_run(t, 15000);
    assert_int_equal(trio_write(t, trio_leader(t), 1, 10, NULL), STATUS_OK);
    trio_free(t);
}

TEST(min_insync_replicas_is_capped_at_the_replication_factor)
{
    struct trio *t = start(3, "min.insync.replicas", "100");
    assert_int_equal(trio_write(t, trio_leader(t), 1, 10, NULL), STATUS_OK);
    trio_free(t);
}

/* ---- producer state ---- */

enum { MEMORY_BYTES = 1 << 20, ENTRIES_MAX = MEMORY_BYTES / 4 / PRODUCER_BYTES, PRODUCERS = 3000 };

static void write_as_many_producers(struct trio *t)
{
    for (int id = 0; id < PRODUCERS; id++) {
        trio_idempotent(t, trio_leader(t), &t->append[id % 50], id, 0, 0, 1);
        if (id % 50 == 49) trio_run(t, 200);
    }
    trio_run(t, 1000);
    assert_int_equal(trio_facts(t, trio_leader(t)).high_watermark, PRODUCERS);
}

static void assert_same_producers(struct trio *t, int one, int other)
{
    struct buf *a = producers_save(t->node[one]->partition->producers);
    struct buf *b = producers_save(t->node[other]->partition->producers);
    assert_true(slice_equal(buf_slice(a), buf_slice(b)));
    buf_unref(a);
    buf_unref(b);
}

TEST(all_replicas_forget_the_same_producers_when_memory_is_short)
{
    struct trio *t = start(3, "retention.ms", "-1");
    int leader = trio_leader(t), follower = follower_of(leader);
    for (int i = 1; i <= t->n; i++) t->node[i]->node.account.limit_bytes = MEMORY_BYTES;
    write_as_many_producers(t);
    assert_in_range(t->node[leader]->shard.producers.count, ENTRIES_MAX / 2,
                    ENTRIES_MAX + ENTRIES_MAX / 16);
    trio_kill(t, follower, SIM_KILL);
    trio_start(t, follower); /* with much more memory */
    trio_run(t, 5000);
    assert_same_producers(t, leader, follower);
    assert_same_producers(t, leader, follower_of(follower));
    trio_idempotent(t, leader, &t->append[0], PRODUCERS - 100, 0, 0, 1);
    trio_run(t, 200);
    assert_int_equal(t->append[0].append.base_offset, PRODUCERS - 100);
    trio_free(t);
}

TEST(a_follower_with_less_memory_than_its_leader_bounds_its_producers_by_itself)
{
    struct trio *t = start(3, "retention.ms", "-1");
    int leader = trio_leader(t), follower = follower_of(leader);
    t->node[follower]->node.account.limit_bytes = MEMORY_BYTES;
    write_as_many_producers(t);
    assert_int_equal(t->node[leader]->shard.producers.count, PRODUCERS);
    assert_in_range(t->node[follower]->shard.producers.count, ENTRIES_MAX,
                    2 * ENTRIES_MAX + ENTRIES_MAX / 16);
    trio_free(t);
}
