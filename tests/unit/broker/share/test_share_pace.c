#include "broker/share/share_pace.h"
#include "tests/lib/c/test.h"

struct member {
    struct share_pace pace;
    struct group_config config;
    uint64_t now_ms;
};

static int64_t limit_of(struct member *m)
{
    return share_pace_limit(&m->pace, &m->config, 1, m->now_ms);
}

/* Takes a response of at most 500 records, and returns their number. */
static int64_t work(struct member *m, uint64_t fixed_ms, uint64_t each_ms, bool succeeds)
{
    int64_t limit = limit_of(m), n = limit < 500 ? limit : 500;
    share_pace_deliver(&m->pace, n, limit, m->now_ms);
    uint64_t took_ms = fixed_ms + (uint64_t)n * each_ms;
    m->now_ms += took_ms;
    struct share_pace_acks acks = {
        .accepted = succeeds ? n : 0,
        .failed = succeeds ? 0 : n,
        .is_late = (int64_t)took_ms > share_pace_lock_ms(&m->pace, &m->config),
    };
    share_pace_acknowledge(&m->pace, &m->config, acks, m->now_ms);
    return n;
}

TEST(a_quick_member_soon_gets_whole_responses_and_starts_again_after_a_pause)
{
    struct member m = { .config = group_config_default() };
    for (int64_t n = 1; n < 500; n *= 4) assert_int_equal(work(&m, 2, 0, true), n);
    assert_int_equal(work(&m, 2, 0, true), 500);
    m.now_ms += 2000;
    assert_true(limit_of(&m) >= 500); /* it may have worked for another broker */
    share_pace_find_nothing(&m.pace);
    assert_int_equal(limit_of(&m), 1);
}

TEST(a_member_with_slow_jobs_gets_at_most_two)
{
    struct member m = { .config = group_config_default() };
    for (int i = 0; i < 20; i++) assert_in_range(work(&m, 0, i < 10 ? 4000 : 20000, true), 1, 2);
}

TEST(one_slow_job_after_many_quick_ones_is_no_sign_of_parallel_work)
{
    struct member m = { .config = group_config_default() };
    for (int i = 0; i < 10; i++) work(&m, 0, 5, true);
    share_pace_deliver(&m.pace, 1, limit_of(&m), m.now_ms);
    m.now_ms += 4000;
    share_pace_acknowledge(&m.pace, &m.config, (struct share_pace_acks){ .accepted = 1 }, m.now_ms);
    assert_int_equal(limit_of(&m), 2);
}

TEST(a_reduction_that_does_not_shorten_the_response_is_undone)
{
    struct member m = { .config = group_config_default() };
    for (int i = 0; i < 10; i++) work(&m, 10, 0, true);
    assert_int_equal(work(&m, 6000, 0, true), 500);
    assert_int_equal(work(&m, 5900, 0, true), 250);
    assert_int_equal(work(&m, 6000, 0, true), 500);
}

TEST(a_pause_after_a_slow_response_starts_again_with_one_record)
{
    struct member m = { .config = group_config_default() };
    for (int i = 0; i < 10; i++) work(&m, 6000, 0, true);
    assert_true(limit_of(&m) >= 500);
    share_pace_find_nothing(&m.pace);
    m.now_ms += 2000;
    assert_int_equal(limit_of(&m), 1);
}

TEST(the_whole_responses_of_a_new_group_end_without_a_measurement)
{
    struct member m = { .config = group_config_default() };
    share_pace_deliver(&m.pace, 1, SHARE_PACE_UNLIMITED, m.now_ms);
    assert_int_equal(limit_of(&m), 1);
}

TEST(a_member_that_runs_slow_jobs_in_parallel_gets_whole_responses)
{
    struct member m = { .config = group_config_default() };
    for (int i = 0; i < 10; i++) work(&m, 20000, 0, true);
    assert_int_equal(work(&m, 20000, 0, true), 500);
}

TEST(quick_failures_raise_a_limit_only_to_sixteen)
{
    struct member m = { .config = group_config_default() };
    for (int i = 0; i < 10; i++) work(&m, 0, 1, false);
    assert_int_equal(limit_of(&m), 16);
}

TEST(with_a_set_lock_duration_only_an_expired_lock_lowers_the_limit)
{
    struct member m = { .config = group_config_default() };
    group_config_apply(&m.config, slice_of_text("share.record.lock.duration.ms"),
                       slice_of_text("60000"));
    for (int i = 0; i < 2; i++) assert_int_equal(work(&m, 0, 100, true), 500);
    assert_int_equal(work(&m, 0, 1000, true), 500);
    for (int i = 0; i < 2; i++) assert_int_equal(work(&m, 0, 1000, true), 30);
}
