/* The ledger as a partition keeps it: the same on every replica, through restarts and copies. */
#include "broker/group/core/ledger.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/group/core/records.h"
#include "tests/unit/broker/partition/trio.h"

enum { PARTITIONS = 20 };

static bool is_any_topic(struct uuid topic_id)
{
    return true;
}

static int setup(void **state)
{
    struct topic_config c = topic_config_default();
    c.segment_bytes = 16 << 10;
    static struct extension_type groups;
    groups = ledger_content;
    groups.is_always_attached = is_any_topic;
    *state = trio_new_with(3, &c, &groups);
    trio_wait_leader(*state);
    return 0;
}

static int teardown(void **state)
{
    trio_free(*state);
    return 0;
}

static const struct ledger *ledger_at(struct trio *t, int i)
{
    return partition_content(t->node[i]->partition);
}

static void commit(struct trio *t, int32_t partition, int64_t offset)
{
    int leader = trio_wait_leader(t);
    struct trio_append *a = &t->append[0];
    struct offset_commit_value v = { .offset = offset, .expire_timestamp_ms = -1 };
    struct stored s = { key_of_offset("g", "t", partition), offset >= 0 ? &v : NULL };
    struct buf *b = batch_of(&t->node[leader]->node.account, &s, 1);
    /* record_batch_new gives it the first record's time, which is 0: as old as it can be */
    trio_append_piece(t, leader, a, (struct piece){ b, buf_slice(b) }, 5000);
    for (int ms = 0; ms < 6000 && a->calls == 0; ms++) trio_run(t, 1);
    assert_int_equal(a->result, STATUS_OK);
    /* Who hears of the commit finds it in the ledger. */
    const struct ledger_offset *o =
        ledger_offset(ledger_group(ledger_at(t, leader), slice_of_text("g")), slice_of_text("t"),
                      partition);
    assert_int_equal(o != NULL ? o->offset : -1, offset);
}

/* All of them hold the same, to the last byte. */
static void assert_even(struct trio *t, size_t offsets)
{
    trio_run(t, 500);
    struct buf *first = bytes_of_ledger(ledger_at(t, 1));
    for (int i = 1; i <= 3; i++) {
        struct buf *bytes = bytes_of_ledger(ledger_at(t, i));
        assert_int_equal(ledger_offsets(ledger_at(t, i)), offsets);
        assert_true(slice_equal(buf_slice(bytes), buf_slice(first)));
        buf_unref(bytes);
    }
    buf_unref(first);
}

TEST(every_replica_has_what_was_committed)
{
    struct trio *t = *state;
    for (int i = 0; i < 60; i++) commit(t, i % PARTITIONS, i);
    commit(t, 3, -1);
    assert_even(t, PARTITIONS - 1);
}

TEST(a_ledger_survives_the_power_of_all)
{
    struct trio *t = *state;
    for (int i = 0; i < 60; i++) commit(t, i % PARTITIONS, i);
    for (int i = 1; i <= 3; i++) trio_kill(t, i, SIM_POWER_LOSS);
    for (int i = 1; i <= 3; i++) trio_start(t, i);
    trio_wait_leader(t);
    assert_even(t, PARTITIONS);
}

struct trim {
    struct partition_trim op;
    enum status result;
};

static void on_trim(struct partition_trim *op, enum status result)
{
    CONTAINER_OF(op, struct trim, op)->result = result;
}

/* Everything so far lies below the log's start: only the checkpoint's state still tells it. */
static void drop_the_log(struct trio *t)
{
    int leader = trio_wait_leader(t);
    struct trim x = { .op = { .offset = trio_facts(t, leader).high_watermark, .cb = on_trim },
                      .result = STATUS_BUSY };
    partition_trim_start(t->node[leader]->partition, &x.op);
    trio_run(t, 1000);
    assert_int_equal(x.result, STATUS_OK);
}

TEST(what_the_log_has_dropped_is_in_the_checkpoint)
{
    struct trio *t = *state;
    for (int i = 0; i < 900; i++) commit(t, i % PARTITIONS, i);
    drop_the_log(t);
    for (int i = 1; i <= 3; i++) trio_kill(t, i, SIM_POWER_LOSS);
    for (int i = 1; i <= 3; i++) trio_start(t, i);
    trio_wait_leader(t);
    for (int i = 1; i <= 3; i++) {
        struct rlog_facts log;
        rlog_facts(replica_log(t->node[i]->replica), &log);
        assert_true(log.checkpoint.index > 500);
    }
    assert_even(t, PARTITIONS);
}

TEST(a_replica_far_behind_gets_the_ledger_with_its_copy)
{
    struct trio *t = *state;
    int behind = trio_leader(t) == 1 ? 2 : 1;
    commit(t, 0, 1);
    commit(t, PARTITIONS, 1); /* which it will have to forget */
    trio_run(t, 200);
    trio_kill(t, behind, SIM_KILL);
    commit(t, PARTITIONS, -1);
    for (int i = 0; i < 900; i++) commit(t, i % PARTITIONS, i);
    drop_the_log(t);
    trio_start(t, behind);
    trio_run(t, 5000);
    assert_even(t, PARTITIONS);
}

TEST_FIXTURE(setup, teardown)
