/* Verification and markers, with the races that left transactions hanging in other systems. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/partition/txn_trio.h"

#define BATCH(...) ((struct txn_batch){ .producer = __VA_ARGS__ })

static void expect_refused(struct txn_trio *x, const struct trio_append *a,
                           enum txn_verdict verdict)
{
    assert_int_equal(txn_result(x, a), STATUS_REFUSED);
    assert_int_equal(a->append.txn.verdict, verdict);
    assert_false(a->append.was_appended);
}

TEST(batches_wait_in_order_behind_one_verification_while_other_producers_proceed)
{
    struct txn_trio *x = txn_new(3, 0, false);
    for (int32_t i = 0; i < 3; i++) txn_send(x, (size_t)i, BATCH(7, .sequence = i));
    assert_int_equal(txn_result(x, txn_send(x, 3, BATCH(8, .is_plain = true))), STATUS_OK);
    assert_int_equal(x->asked_n, 1);
    txn_answer(x, TXN_VERIFIED, 1);
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(txn_result(x, &x->t->append[i]), STATUS_OK);
        assert_int_equal(x->t->append[i].append.base_offset, i + 1);
    }
    assert_int_equal(x->asked_n, 0);
    assert_int_equal(txn_facts(x).last_stable_offset, 1);
    txn_expect_seen(x, "0 ");
    assert_true(partition_oldest_transaction_ms(txn_partition(x, x->leader)) >= 300);
    assert_int_equal(txn_end(x, 7, 0, TXN_COMMIT, 1), STATUS_OK);
    txn_expect_seen(x, "0 1 2 3 ");
    assert_int_equal(partition_oldest_transaction_ms(txn_partition(x, x->leader)), 0);
    txn_free(x);
}

/* KAFKA-16386 */
TEST(an_unavailable_coordinator_fails_the_queue_and_no_batch_overtakes)
{
    struct txn_trio *x = txn_new(1, 0, false);
    for (int32_t i = 0; i < 2; i++) txn_send(x, (size_t)i, BATCH(7, .sequence = i));
    txn_answer(x, TXN_UNAVAILABLE, 0);
    for (size_t i = 0; i < 2; i++) expect_refused(x, &x->t->append[i], TXN_UNAVAILABLE);
    assert_int_equal(txn_write(x, BATCH(7, .sequence = 2), 1), STATUS_NOT_LEADER);
    for (int32_t i = 0; i < 3; i++)
        assert_int_equal(txn_write(x, BATCH(7, .sequence = i), 1), STATUS_OK);
    txn_free(x);
}

TEST(a_silent_coordinator_fails_the_queue_at_the_first_deadline)
{
    struct txn_trio *x = txn_new(1, 0, false);
    txn_send(x, 0, BATCH(7));
    trio_run(x->t, 3000);
    txn_send(x, 1, BATCH(7, .sequence = 1));
    expect_refused(x, &x->t->append[0], TXN_UNAVAILABLE);
    assert_int_equal(x->t->append[1].calls, 1);
    assert_int_equal(x->asked_n, 0);
    txn_free(x);
}

TEST(a_verification_is_canceled_with_its_last_client_or_the_leadership)
{
    struct txn_trio *x = txn_new(3, 0, false);
    partition_append_forget(&txn_send(x, 0, BATCH(7))->append);
    assert_int_equal(x->asked_n, 0);
    struct trio_append *a = txn_send(x, 0, BATCH(7));
    for (int i = 1; i <= 3; i++)
        if (i != x->leader) trio_kill(x->t, i, SIM_KILL);
    assert_int_equal(txn_result(x, a), STATUS_NOT_LEADER);
    assert_int_equal(x->asked_n, 0);
    txn_free(x);
}

/* KIP-890 */
TEST(a_batch_that_arrives_after_its_abort_marker_opens_nothing)
{
    struct txn_trio *x = txn_new(1, 0, false);
    assert_int_equal(txn_write(x, BATCH(7), 1), STATUS_OK);
    struct txn_mark m;
    txn_mark_start(x, &m, (struct txn_marker){ 7, 0, TXN_ABORT, 0, 1 });
    struct trio_append *late =
        txn_send(x, 0, BATCH(7, .sequence = 1)); /* the marker is in flight */
    txn_answer(x, TXN_NOT_ENROLLED, 0);
    expect_refused(x, late, TXN_NOT_ENROLLED);
    txn_wait(x, &m.calls);
    assert_int_equal(txn_facts(x).last_stable_offset, 2);
    txn_free(x);
}

TEST(a_verification_that_is_answered_after_the_marker_opens_nothing)
{
    struct txn_trio *x = txn_new(1, 0, false);
    struct trio_append *late = txn_send(x, 0, BATCH(7));
    assert_int_equal(txn_end(x, 7, 0, TXN_ABORT, 1), STATUS_OK);
    struct trio_append *next = txn_send(x, 1, BATCH(7));
    producers_forget_below(txn_partition(x, 1)->producers, UINT64_MAX);
    txn_answer(x, TXN_VERIFIED, 1);
    expect_refused(x, late, TXN_NOT_ENROLLED);
    txn_answer(x, TXN_VERIFIED, 2); /* the next transaction's batch asks for itself */
    assert_int_equal(txn_result(x, next), STATUS_OK);
    txn_free(x);
}

TEST(an_append_that_its_caller_verified_is_refused_after_the_marker)
{
    struct txn_trio *x = txn_new(1, 0, false);
    assert_int_equal(txn_end(x, 7, 0, TXN_ABORT, 1), STATUS_OK);
    for (int64_t i = 0; i < 3; i++) {
        struct record_batch_options unsequenced = { 7, 0, -1, BATCH_TRANSACTIONAL };
        struct trio_append *a = &x->t->append[i];
        *a = (struct trio_append){ .trio = x->t };
        a->append = (struct partition_append){ .batch = trio_batch(x->t, 1, 1, 1, 0, unsequenced),
                                               .timeout_ms = 5000,
                                               .txn = { .number = i == 0 ? 1 : 2 },
                                               .cb = trio_on_appended };
        partition_append_start(txn_partition(x, 1), &a->append);
    }
    expect_refused(x, &x->t->append[0], TXN_NOT_ENROLLED);
    assert_int_equal(txn_end(x, 7, 0, TXN_COMMIT, 2), STATUS_OK);
    txn_expect_seen(x, "1 2 ");
    txn_free(x);
}

/* KIP-1228 */
TEST(a_duplicate_marker_does_not_end_the_next_transaction)
{
    struct txn_trio *x = txn_new(3, 0, false);
    struct txn_mark first, again;
    assert_int_equal(txn_write(x, BATCH(7), 1), STATUS_OK);
    txn_mark_start(x, &first, (struct txn_marker){ 7, 0, TXN_COMMIT, 0, 1 });
    txn_mark_start(x, &again, first.op.marker);
    txn_wait(x, &again.calls);
    assert_int_equal(first.calls, 1);
    assert_int_equal(txn_write(x, BATCH(7, .sequence = 1), 2), STATUS_OK);
    trio_kill(x->t, x->leader, SIM_KILL);
    txn_find_leader(x);
    assert_int_equal(txn_end(x, 7, 0, TXN_COMMIT, 1), STATUS_OK);
    assert_int_equal(txn_facts(x).high_watermark, 3);
    assert_int_equal(txn_facts(x).last_stable_offset, 2);
    assert_int_equal(txn_end(x, 7, 0, TXN_ABORT, 2), STATUS_OK);
    txn_expect_seen(x, "0 ");
    txn_free(x);
}

TEST(a_marker_with_a_higher_epoch_fences_the_old_one_and_restarts_the_sequence)
{
    struct txn_trio *x = txn_new(1, 0, false);
    assert_int_equal(txn_write(x, BATCH(7, .sequence = 5, .may_enrol = true), 1),
                     STATUS_OUT_OF_ORDER);
    assert_int_equal(txn_write(x, BATCH(7, .may_enrol = true), 1), STATUS_OK);
    assert_int_equal(txn_write(x, BATCH(7, .sequence = 1, .is_plain = true), 1), STATUS_CONFLICT);
    assert_int_equal(txn_end(x, 7, 1, TXN_COMMIT, 1), STATUS_OK);
    assert_int_equal(txn_write(x, BATCH(7, .sequence = 1), 2), STATUS_PRODUCER_FENCED);
    assert_int_equal(txn_write(x, BATCH(7, .epoch = 1, .sequence = 1), 2), STATUS_OUT_OF_ORDER);
    assert_int_equal(txn_write(x, BATCH(7, .epoch = 1), 2), STATUS_OK);
    assert_int_equal(txn_end(x, 7, INT16_MAX, TXN_COMMIT, 2), STATUS_OK);
    txn_expect_seen(x, "0 2 ");
    txn_free(x);
}

TEST(an_operator_aborts_only_an_open_transaction_of_the_named_epoch)
{
    struct txn_trio *x = txn_new(1, 0, false);
    assert_int_equal(txn_end(x, 7, 2, TXN_ABORT, TXN_NUMBER_NONE), STATUS_CONFLICT);
    assert_int_equal(txn_write(x, BATCH(7, .epoch = 2), 1), STATUS_OK);
    assert_int_equal(txn_end(x, 7, 1, TXN_ABORT, TXN_NUMBER_NONE), STATUS_PRODUCER_FENCED);
    assert_int_equal(txn_end(x, 7, 2, TXN_ABORT, TXN_NUMBER_NONE), STATUS_OK);
    assert_int_equal(txn_facts(x).last_stable_offset, 2);
    txn_expect_seen(x, "");
    txn_free(x);
}

TEST(a_marker_is_written_on_a_low_disk)
{
    struct txn_trio *x = txn_new(1, 0, false);
    assert_int_equal(txn_write(x, BATCH(7), 1), STATUS_OK);
    x->t->node[1]->shard.is_disk_low = true;
    assert_int_equal(txn_write(x, BATCH(7, .sequence = 1), 1), STATUS_DISK_FULL);
    assert_int_equal(txn_end(x, 7, 0, TXN_COMMIT, 1), STATUS_OK);
    txn_free(x);
}

static void on_closed(struct partition_closing *closing, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

/* KAFKA-5202 */
TEST(a_marker_for_a_deleted_topic_counts_only_once_the_closing_has_committed)
{
    struct txn_trio *x = txn_new(3, 0, false);
    struct partition_closing closing = { .cb = on_closed };
    assert_int_equal(txn_write(x, BATCH(7), 1), STATUS_OK);
    assert_int_equal(partition_close_topic(txn_partition(x, x->leader), &closing), STATUS_OK);
    assert_int_equal(txn_end(x, 7, 0, TXN_COMMIT, 1), STATUS_NOT_LEADER);
    trio_run(x->t, 300);
    assert_int_equal(txn_end(x, 7, 0, TXN_COMMIT, 1), STATUS_DELETED);
    txn_free(x);
}

static uint16_t state_file_version(struct txn_trio *x)
{
    char path[128];
    uint8_t head[6];
    size_t got;
    struct env_file *file;
    trio_stop(x->t, 1);
    txn_start(x, 1);
    trio_wait_leader(x->t);
    struct trio_node *node = x->t->node[1];
    snprintf(path, sizeof path, "data/partition/%s", rlog_state_name(replica_log(node->replica)));
    assert_int_equal(env_file_open(node->node.env, path, ENV_OPEN_READ, &file), STATUS_OK);
    assert_int_equal(env_file_read(file, head, sizeof head, 0, &got), STATUS_OK);
    env_file_close(file);
    return (uint16_t)(head[4] << 8 | head[5]);
}

TEST(the_first_transaction_gives_the_state_file_its_sections)
{
    struct txn_trio *x = txn_new(1, 0, false);
    assert_int_equal(txn_write(x, BATCH(8, .is_plain = true), 0), STATUS_OK);
    assert_int_equal(state_file_version(x), 2);
    txn_find_leader(x);
    assert_int_equal(txn_write(x, BATCH(7), 1), STATUS_OK);
    assert_int_equal(state_file_version(x), 3);
    assert_int_equal(txn_facts(x).last_stable_offset, 1);
    txn_free(x);
}

/* KAFKA-9144 */
TEST(eviction_takes_producers_that_ended_with_a_marker_but_no_open_one)
{
    struct txn_trio *x = txn_new(1, 0, false);
    struct producer_state found;
    assert_int_equal(txn_write(x, BATCH(7), 1), STATUS_OK);
    assert_int_equal(txn_end(x, 8, 4, TXN_ABORT, 1), STATUS_OK);
    assert_int_equal(state_file_version(x), 3);
    struct producers *producers = txn_partition(x, 1)->producers;
    assert_true(producers_state(producers, 8, &found));
    assert_true(found.epoch == 4 && found.last_sequence == -1 && found.coordinator_epoch == 3);
    producers_forget_below(producers, UINT64_MAX);
    assert_false(producers_state(producers, 8, &found));
    assert_true(producers_state(producers, 7, &found));
    assert_int_equal(found.txn_first_offset, 0);
    txn_free(x);
}

TEST(a_transaction_beyond_the_limit_of_open_ones_gets_a_retriable_error)
{
    struct txn_trio *x = txn_new(1, 0, false);
    assert_int_equal(txn_write(x, BATCH(0), 1), STATUS_OK);
    for (int64_t id = 1; id < OPEN_TRANSACTIONS_MAX; id++)
        producers_commit(txn_partition(x, 1)->producers,
                         &(struct producer_batch){
                             .producer_id = id, .count = 1, .kind = PRODUCER_TRANSACTIONAL });
    expect_refused(x, txn_send(x, 0, BATCH(OPEN_TRANSACTIONS_MAX)), TXN_UNAVAILABLE);
    assert_int_equal(txn_write(x, BATCH(0, .sequence = 1), 1), STATUS_OK);
    txn_free(x);
}
