#include "broker/share/share_pace.h"
#include "tests/lib/c/test.h"

struct member {
    struct share_pace pace;
    struct group_config config;
    uint64_t now_ms;
};

static int64_t limit_of(struct member *m)
{
    int64_t limit = share_pace_limit(&m->pace, &m->config, m->now_ms);
    return limit != SHARE_PACE_UNKNOWN ? limit : 1;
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
        .is_late = (int64_t)took_ms > share_pace_lock_ms(&m->pace, &m->config, 1),
    };
    share_pace_acknowledge(&m->pace, &m->config, acks, m->now_ms);
    return n;
}

TEST(a_quick_member_soon_gets_whole_responses_and_starts_again_after_a_pause)
{
    struct member m = { .config = group_config_default() };
    for (int64_t n = 1; n < 500; n *= 4) assert_int_equal(work(&m, 1, 1, true), n);
    assert_int_equal(work(&m, 1, 1, true), 500);
    m.now_ms += 3600000;
    assert_int_equal(limit_of(&m), 1);
}

TEST(a_member_with_slow_jobs_gets_two_only_as_a_probe)
{
    struct member m = { .config = group_config_default() };
    int64_t records = 0;
    for (int i = 0; i < 20; i++) records += work(&m, 0, 20000, true);
    assert_int_equal(records, 21);
}

TEST(a_member_that_runs_slow_jobs_in_parallel_gets_whole_responses)
{
    struct member m = { .config = group_config_default() };
    for (int i = 0; i < 10; i++) work(&m, 20000, 0, true);
    assert_int_equal(work(&m, 20000, 0, true), 500);
}

TEST(quick_failures_raise_no_limit)
{
    struct member m = { .config = group_config_default() };
    for (int i = 0; i < 5; i++) work(&m, 0, 500, true);
    for (int i = 0; i < 5; i++) assert_int_equal(work(&m, 0, 1, false), 6);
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
