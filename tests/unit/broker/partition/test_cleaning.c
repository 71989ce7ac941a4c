#include "broker/partition/cleaning.h"
#include "tests/lib/c/test.h"

enum { N = 6 };

struct given {
    struct rlog_segment_facts segments[N];
    struct cleaning_log log;
    struct topic_config config;
};

/* Of 1000 bytes and 100 offsets each, their newest records at 1000, 2000 .. ms: two that were compacted,
 * with numbers 3 to 12, and four of the raft log, from index 201 on, 100 entries each. */
static void given(struct given *g)
{
    *g = (struct given){ .config = topic_config_default() };
    for (uint64_t i = 0; i < N; i++) {
        bool is_compacted = i < 2;
        uint64_t first = is_compacted ? 3 + 5 * i : 201 + 100 * (i - 2);
        g->segments[i] = (struct rlog_segment_facts){ .first_index = first,
                                                      .last_index = first + (is_compacted ? 4 : 99),
                                                      .is_compacted = is_compacted,
                                                      .offset_base = i * 100,
                                                      .offset_end = i * 100 + 100,
                                                      .size_bytes = 1000,
                                                      .timestamp_max_ms = (int64_t)(i + 1) * 1000,
                                                      .timestamp_first_ms = -1,
                                                      .delete_horizon_ms = INT64_MAX };
    }
    g->config.is_compacted = true;
    g->log = (struct cleaning_log){ .segments = g->segments,
                                    .n = N,
                                    .clean_offset = 200,
                                    .below_index = 1000,
                                    .last_stable_offset = 600 };
}

static struct cleaning plan(const struct given *g)
{
    return cleaning_plan(&g->log, &g->config, 10000);
}

TEST(a_log_is_due_when_enough_of_it_is_new)
{
    struct given g;
    given(&g);
    assert_int_equal(plan(&g).below_index, 501); /* 3 of 5; the last is written to */
    g.config.min_cleanable_dirty_ratio = 0.6;
    assert_int_equal(plan(&g).below_index, 0);
    assert_int_equal(plan(&g).release_index, 0);
    g.log.clean_offset = 500;
    g.config.min_cleanable_dirty_ratio = 0;
    assert_int_equal(plan(&g).below_index, 0); /* nothing is new */
}

/* A forced recovery can revive an old cleanup.policy=compact. */
TEST(paused_retention_also_pauses_compaction)
{
    struct given g;
    given(&g);
    assert_int_not_equal(plan(&g).below_index, 0);
    g.config.is_retention_paused = true;
    assert_int_equal(plan(&g).below_index, 0);
}

TEST(what_raft_still_needs_waits_for_its_checkpoint)
{
    struct given g;
    given(&g);
    g.log.below_index = 350;
    assert_int_equal(plan(&g).below_index, 0); /* 1 of 3 */
    assert_int_equal(plan(&g).release_index, 501);
    g.log.below_index = 401;
    g.config.min_cleanable_dirty_ratio = 0.4;
    assert_int_equal(plan(&g).below_index, 401);
    g.log.below_index = 0; /* somebody copies the log */
    assert_int_equal(plan(&g).below_index, 0);
}

TEST(what_is_young_or_not_committed_stays)
{
    struct given g;
    given(&g);
    g.config.min_cleanable_dirty_ratio = 0;
    g.config.min_compaction_lag_ms = 5500; /* now is 10000: records up to 4500 */
    assert_int_equal(plan(&g).below_index, 401);
    g.config.min_compaction_lag_ms = 0;
    g.log.last_stable_offset = 350;
    assert_int_equal(plan(&g).below_index, 301);
}

TEST(what_is_late_is_due_however_little_it_is)
{
    struct given g;
    given(&g);
    g.config.min_cleanable_dirty_ratio = 1;
    g.config.max_compaction_lag_ms = 8000; /* the first new record came after 2000 */
    assert_int_equal(plan(&g).below_index, 0);
    g.config.max_compaction_lag_ms = 7999;
    assert_int_equal(plan(&g).below_index, 501);
    assert_true(plan(&g).is_late);
}

/* A map that was too small: what was written anew is not clean yet. */
TEST(what_a_run_did_not_get_to_is_new_still)
{
    struct given g;
    given(&g);
    g.log.clean_offset = 150;
    g.log.below_index = 201;
    g.config.min_cleanable_dirty_ratio = 0.3;
    assert_int_equal(plan(&g).below_index, 13);
}

TEST(a_future_timestamp_does_not_postpone_the_maximum_lag)
{
    struct given g;
    given(&g);
    g.config.min_cleanable_dirty_ratio = 1;
    g.config.max_compaction_lag_ms = 1000;
    g.segments[2].timestamp_first_ms = 9500;
    assert_int_equal(plan(&g).below_index, 0);
    g.segments[2].timestamp_first_ms = 99000;
    assert_int_equal(plan(&g).below_index, 501);
}

TEST(an_expired_tombstone_makes_a_clean_log_due)
{
    struct given g;
    given(&g);
    g.config.min_cleanable_dirty_ratio = 1;
    g.segments[0].delete_horizon_ms = 10000;
    assert_int_equal(plan(&g).below_index, 0);
    g.segments[0].delete_horizon_ms = 9999;
    assert_int_equal(plan(&g).below_index, 13);
}

TEST(a_purge_takes_the_segment_with_the_offset_under_any_policy)
{
    struct given g;
    given(&g);
    g.config.is_compacted = false;
    g.log.purge_offset = 300;
    assert_int_equal(plan(&g).below_index, 0); /* whole segments are dropped instead */
    g.log.purge_offset = 350;
    assert_int_equal(plan(&g).below_index, 401);
    assert_int_equal(plan(&g).purge_offset, 350);
    g.log.below_index = 400;
    assert_int_equal(plan(&g).below_index, 0);
    assert_int_equal(plan(&g).release_index, 401);
}
