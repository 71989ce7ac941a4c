/* read_committed across restarts, snapshot transfers, retention and compaction. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/partition/txn_trio.h"

#define BATCH(...) ((struct txn_batch){ .producer = __VA_ARGS__ })

enum { SMALL_SEGMENT_BYTES = 4096 }; /* an index entry then has eight rows */

static struct rlog_facts log_facts(struct txn_trio *x, int i)
{
    struct rlog_facts facts;
    rlog_facts(replica_log(x->t->node[i]->replica), &facts);
    return facts;
}

static void restart(struct txn_trio *x, int i)
{
    trio_stop(x->t, i);
    txn_start(x, i);
    txn_find_leader(x);
}

/* n transactions with keys of their own, of which every tenth commits. Appends their offsets to
 * `committed`. */
static void mostly_abort(struct txn_trio *x, int n, char *committed)
{
    for (int i = 0; i < n; i++) {
        char key[24];
        unsigned long long offset = txn_facts(x).high_watermark;
        snprintf(key, sizeof key, "%llu ", offset);
        txn_run(x, 7, key, i % 10 == 0 ? TXN_COMMIT : TXN_ABORT);
        if (i % 10 == 0) memcpy(committed + strlen(committed), key, strlen(key) + 1);
    }
}

/* ---- compaction, started as broker/partition/compactor.c starts it ---- */

struct compaction {
    struct replica_compaction run;
    struct partition *partition;
    struct aborted_lookup aborted;
    size_t calls, windows, files_left;
    enum status result;
    bool (*may_replace)(struct rlog_compaction *c);
};

static void on_aborted(struct aborted_lookup *lookup, enum status result)
{
    struct compaction *c = CONTAINER_OF(lookup, struct compaction, aborted);
    rlog_compact_take_aborted(&c->run.log, result, lookup->rows, lookup->n, lookup->end_offset);
}

static void find_aborted(struct rlog_compaction *log, uint64_t from_offset)
{
    struct compaction *c = CONTAINER_OF(log, struct compaction, run.log);
    enum status result;
    c->windows++;
    c->aborted = (struct aborted_lookup){ .from_offset = from_offset,
                                          .end_offset = partition_aborted_window_end(c->partition,
                                                                                     from_offset),
                                          .cb = on_aborted };
    if (partition_find_aborted(c->partition, &c->aborted, &result)) on_aborted(&c->aborted, result);
}

static bool may_replace(struct rlog_compaction *log)
{
    struct compaction *c = CONTAINER_OF(log, struct compaction, run.log);
    return c->files_left-- > 0 && c->may_replace(log);
}

static void on_compacted(struct replica_compaction *run, enum status result)
{
    struct compaction *c = CONTAINER_OF(run, struct compaction, run);
    c->calls++;
    c->result = result;
}

/* It is interrupted after so many files. */
static void compaction_start(struct txn_trio *x, int i, struct compaction *c, size_t files)
{
    struct partition *p = txn_partition(x, i);
    struct env *env = x->t->node[i]->node.env;
    struct cleaning plan = { 0 };
    p->spec.config.min_cleanable_dirty_ratio = 0;
    p->spec.config.max_compaction_lag_ms = 1; /* the leader does not wait long for followers */
    for (int round = 0; round < 60; round++) {
        plan = partition_cleaning(p, env_wall_ms(env));
        if (plan.below_index != 0) break;
        if (plan.release_index != 0) replica_release_below(p->replica, plan.release_index);
        trio_run(x->t, 500);
    }
    assert_true(plan.below_index != 0);
    *c = (struct compaction){ .run = { .log = { .below_index = plan.below_index,
                                                .now_ms = env_wall_ms(env),
                                                .purge_offset = plan.purge_offset,
                                                .keys_max = 1000,
                                                .find_aborted = find_aborted },
                                       .cb = on_compacted },
                              .partition = p,
                              .files_left = files };
    replica_compact_start(p->replica, &c->run);
    c->may_replace = c->run.log.may_replace;
    c->run.log.may_replace = may_replace;
}

static size_t compact(struct txn_trio *x, int i, size_t files)
{
    struct compaction c;
    compaction_start(x, i, &c, files);
    txn_wait(x, &c.calls);
    assert_int_equal(c.result, files == SIZE_MAX ? STATUS_OK : STATUS_CANCELED);
    return c.windows;
}

static void on_trimmed(struct partition_trim *trim, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

static void delete_records(struct txn_trio *x, uint64_t offset)
{
    struct partition_trim trim = { .offset = offset, .cb = on_trimmed };
    partition_trim_start(txn_partition(x, x->leader), &trim);
    trio_run(x->t, 500);
    assert_int_equal(txn_facts(x).log_start_offset, offset);
}

static void ignore_entries(struct rlog_read *op, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

static void on_moved(struct replica_transfer *transfer, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

/* ---- tests ---- */

/* Redpanda 3036 and 10671 */
TEST(readers_stop_at_the_oldest_open_transaction_also_after_an_election)
{
    struct txn_trio *x = txn_new(3, 0, false);
    assert_int_equal(txn_write(x, BATCH(1, .is_plain = true), 0), STATUS_OK);
    assert_int_equal(txn_write(x, BATCH(2), 1), STATUS_OK);
    assert_int_equal(txn_write(x, BATCH(3), 1), STATUS_OK);
    assert_int_equal(txn_write(x, BATCH(2, .sequence = 1), 1), STATUS_OK);
    assert_int_equal(txn_end(x, 3, 0, TXN_COMMIT, 1), STATUS_OK);
    txn_expect_seen(x, "0 ");
    trio_kill(x->t, x->leader, SIM_KILL);
    x->leader = trio_wait_leader(x->t);
    assert_string_equal(txn_seen(x, x->leader, 0, 4096), "0 ");
    assert_string_equal(txn_seen(x, x->leader, 1, 4096), "");
    assert_string_equal(txn_seen(x, x->leader, 2, 4096), "");
    assert_int_equal(trio_read_all(x->t, x->leader, 0), 5);
    assert_int_equal(txn_end(x, 2, 0, TXN_ABORT, 1), STATUS_OK);
    txn_expect_seen(x, "0 2 ");
    assert_string_equal(txn_seen(x, x->leader, 3, 4096), "");
    txn_free(x);
}

TEST(old_index_rows_leave_memory_and_are_read_back_after_a_restart_or_crash)
{
    struct txn_trio *x = txn_new(3, SMALL_SEGMENT_BYTES, false);
    char committed[512] = "";
    assert_int_equal(txn_write(x, BATCH(9), 1), STATUS_OK); /* it spans all parts */
    mostly_abort(x, 40, committed);
    assert_int_equal(txn_end(x, 9, 0, TXN_ABORT, 1), STATUS_OK);
    txn_expect_seen(x, committed);
    for (int i = 1; i <= 3; i++)
        assert_true(aborted_index_recent_count(txn_partition(x, i)->aborted) < 8);
    trio_kill(x->t, 1, SIM_KILL);
    txn_start(x, 1);
    restart(x, 2);
    txn_expect_seen(x, committed);
    txn_free(x);
}

TEST(retention_stops_at_the_last_stable_offset_but_delete_records_does_not)
{
    struct txn_trio *x = txn_new(1, SMALL_SEGMENT_BYTES, false);
    char committed[512] = "";
    mostly_abort(x, 40, committed);
    assert_int_equal(txn_write(x, BATCH(9), 1), STATUS_OK);
    mostly_abort(x, 40, committed);
    assert_int_equal(txn_write(x, BATCH(9, .sequence = 1), 1), STATUS_OK);
    partition_retain(txn_partition(x, 1), INT64_MAX / 2);
    trio_run(x->t, 500);
    assert_in_range(txn_facts(x).log_start_offset, 1, 80);
    assert_int_equal(txn_facts(x).last_stable_offset, 80);
    delete_records(x, 141);
    assert_int_equal(txn_facts(x).last_stable_offset, 141);
    txn_expect_seen(x, "");
    assert_int_equal(txn_end(x, 9, 0, TXN_ABORT, 1), STATUS_OK);
    txn_expect_seen(x, "141 ");
    txn_free(x);
}

/* KAFKA-14055 */
TEST(compaction_lets_neither_an_aborted_record_nor_a_marker_replace_a_value)
{
    struct txn_trio *x = txn_new(1, SMALL_SEGMENT_BYTES, true);
    char committed[512] = "0 4 ";
    txn_run(x, 7, "a", TXN_COMMIT);
    txn_run(x, 7, "a", TXN_ABORT);
    assert_int_equal(txn_write(x, BATCH(8, .key = "\0\0\0\1", .key_n = 4), 1), STATUS_OK);
    assert_int_equal(txn_end(x, 8, 0, TXN_COMMIT, 1), STATUS_OK);
    mostly_abort(x, 30, committed);
    uint64_t open_offset = txn_facts(x).high_watermark;
    assert_int_equal(txn_write(x, BATCH(9, .key = "a"), 1), STATUS_OK);
    char later[2048] = "";
    mostly_abort(x, 200, later);
    restart(x, 1);
    compact(x, 1, SIZE_MAX);
    assert_in_range(log_facts(x, 1).offset_at_base, 6, open_offset);
    txn_expect_seen(x, committed);
    struct trio_read r; /* read_uncommitted: the markers and the aborted record are gone */
    assert_int_equal(trio_read(x->t, 1, &r, 1, 1), STATUS_OK);
    assert_int_equal(r.read.entries.entries[0].offset, 4);
    partition_read_close(&r.read);
    txn_free(x);
}

/* KAFKA-13727 and Redpanda 7819 */
TEST(compaction_that_stops_between_data_and_marker_hides_no_later_commit)
{
    struct txn_trio *x = txn_new(1, SMALL_SEGMENT_BYTES, true);
    char committed[4096] = "";
    assert_int_equal(txn_write(x, BATCH(9, .key = "a"), 1), STATUS_OK);
    mostly_abort(x, 40, committed);
    assert_int_equal(txn_end(x, 9, 0, TXN_ABORT, 1), STATUS_OK);
    assert_int_equal(txn_write(x, BATCH(9, .sequence = 1, .key = "b"), 2), STATUS_OK);
    assert_int_equal(txn_end(x, 9, 0, TXN_COMMIT, 2), STATUS_OK);
    strcat(committed, "82 ");
    mostly_abort(x, 400, committed);
    restart(x, 1);
    compact(x, 1, 1);
    assert_in_range(log_facts(x, 1).offset_at_base, 1, 81);
    txn_expect_seen(x, committed);
    assert_true(compact(x, 1, SIZE_MAX) > 2); /* several windows of the index */
    assert_true(log_facts(x, 1).offset_at_base > 400);
    txn_expect_seen(x, committed);
    txn_free(x);
}

TEST(a_read_that_compaction_overtakes_starts_again)
{
    struct txn_trio *x = txn_new(1, SMALL_SEGMENT_BYTES, true);
    char committed[4096] = "";
    mostly_abort(x, 200, committed);
    restart(x, 1);
    struct trio_read r;
    struct compaction c;
    txn_read_start(x, 1, &r, 2, 1);
    assert_int_equal(r.calls, 0);
    /* The test holds the disk's response back until compaction has finished. */
    void (*on_entries)(struct rlog_read *op, enum status result) = r.read.entries.cb;
    r.read.entries.cb = ignore_entries;
    compaction_start(x, 1, &c, SIZE_MAX);
    txn_wait(x, &c.calls);
    assert_int_equal(r.read.entries.entries[0].offset, 2); /* it is aborted */
    on_entries(&r.read.entries, STATUS_OK);
    txn_read_finish(x, &r);
    assert_string_equal(x->seen, "20 ");
    txn_free(x);
}

TEST(a_purge_waits_for_open_transactions_and_then_drops_aborted_batches)
{
    struct txn_trio *x = txn_new(1, SMALL_SEGMENT_BYTES, false);
    struct partition *p = txn_partition(x, 1);
    char committed[4096] = "";
    txn_run(x, 7, NULL, TXN_COMMIT);
    assert_int_equal(txn_write(x, BATCH(9), 1), STATUS_OK);
    mostly_abort(x, 200, committed);
    delete_records(x, 1);
    partition_retain(p, env_wall_ms(p->shard->env));
    struct cleaning plan = partition_cleaning(p, env_wall_ms(p->shard->env));
    assert_int_equal(plan.below_index + plan.release_index, 0);
    assert_int_equal(txn_end(x, 9, 0, TXN_ABORT, 1), STATUS_OK);
    compact(x, 1, SIZE_MAX);
    assert_true(log_facts(x, 1).offset_at_base > 5);
    txn_expect_seen(x, committed);
    txn_free(x);
}

/* Redpanda's report on Kafka's compaction: a replica that missed the markers must not guess. */
TEST(a_follower_that_was_away_while_markers_were_compacted_can_lead)
{
    struct txn_trio *x = txn_new(3, SMALL_SEGMENT_BYTES, true);
    char committed[4096] = "1 ";
    int away = x->leader % 3 + 1;
    assert_int_equal(txn_write(x, BATCH(8, .key = "a"), 1), STATUS_OK);
    assert_int_equal(txn_write(x, BATCH(9, .key = "b"), 1), STATUS_OK);
    trio_run(x->t, 300);
    trio_stop(x->t, away);
    assert_int_equal(txn_end(x, 8, 0, TXN_ABORT, 1), STATUS_OK);
    assert_int_equal(txn_end(x, 9, 0, TXN_COMMIT, 1), STATUS_OK);
    mostly_abort(x, 200, committed);
    assert_int_equal(txn_write(x, BATCH(8, .sequence = 1, .key = "c"), 2), STATUS_OK);
    compact(x, x->leader, SIZE_MAX);
    txn_start(x, away);
    trio_run(x->t, 5000);
    assert_true(log_facts(x, away).offset_at_base > 4);
    struct replica_transfer transfer = { .to = (uint64_t)away, .timeout_ms = 3000, .cb = on_moved };
    replica_transfer_start(x->t->node[x->leader]->replica, &transfer);
    trio_run(x->t, 3500);
    txn_find_leader(x);
    assert_int_equal(x->leader, away);
    assert_int_equal(txn_facts(x).last_stable_offset, 404);
    txn_expect_seen(x, committed);
    assert_int_equal(txn_end(x, 8, 0, TXN_ABORT, 2), STATUS_OK);
    txn_expect_seen(x, committed);
    txn_free(x);
}

/* The follower keeps its own uncompacted entries, but gets the leader's index with the snapshot. */
TEST(a_snapshot_from_a_leader_that_compacted_more_hides_aborted_records)
{
    struct txn_trio *x = txn_new(3, SMALL_SEGMENT_BYTES, true);
    char committed[4096] = "", later[4096] = "";
    int away = x->leader % 3 + 1;
    mostly_abort(x, 200, committed);
    trio_run(x->t, 300);
    trio_stop(x->t, away);
    /* A follower whose log ends exactly where the leader's begins needs a snapshot. */
    uint64_t end_index = log_facts(x, x->leader).last_index;
    rlog_roll(replica_log(x->t->node[x->leader]->replica));
    assert_int_equal(txn_write(x, BATCH(9, .key = "a"), 1), STATUS_OK); /* compaction stops here */
    mostly_abort(x, 200, later);
    for (int run = 0; run < 3 && log_facts(x, x->leader).base_index < end_index; run++)
        compact(x, x->leader, SIZE_MAX);
    assert_int_equal(log_facts(x, x->leader).base_index, end_index);
    mostly_abort(x, 20, later);
    txn_start(x, away);
    trio_run(x->t, 5000);
    assert_true(log_facts(x, away).offset_at_base < log_facts(x, x->leader).offset_at_base);
    txn_expect_seen(x, committed);
    txn_free(x);
}
