#include <stdlib.h>
#include <string.h>

#include "controller/reconcile/traffic.h"
#include "tests/lib/c/test.h"

enum { GROUP = 7, START_MS = 123456, REPORT_MS = 5300, MINUTE_MS = 60000 };

struct fixture {
    struct traffic_history history;
    uint64_t now_ms;
};

static struct fixture fixture_of(void)
{
    struct fixture f = { .now_ms = START_MS };
    traffic_history_restart(&f.history, f.now_ms);
    return f;
}

/* Clients write at this rate and read twice as much. */
static void run(struct fixture *f, uint64_t ms, uint64_t bytes_per_second)
{
    uint64_t bytes = bytes_per_second * REPORT_MS / 1000;
    for (uint64_t until_ms = f->now_ms + ms; f->now_ms < until_ms;) {
        f->now_ms += REPORT_MS;
        traffic_history_prune(&f->history, f->now_ms);
        if (bytes > 0)
            traffic_history_add(&f->history, f->now_ms, REPORT_MS,
                                &(struct broker_heartbeat_traffic){ GROUP, bytes, 2 * bytes });
    }
}

static void assert_rate(const struct fixture *f, enum balance_measure measure, uint64_t expected)
{
    uint64_t rates[BALANCE_MEASURES];
    traffic_history_rates(&f->history, f->now_ms, GROUP, rates);
    assert_in_range(rates[measure], expected * 99 / 100, expected * 101 / 100);
}

TEST(a_steady_rate_is_exact_although_reports_straddle_the_buckets)
{
    struct fixture f = fixture_of();
    run(&f, 20000, 1000);
    assert_false(traffic_history_is_known(&f.history, f.now_ms));
    run(&f, 10000, 1000);
    assert_true(traffic_history_is_known(&f.history, f.now_ms));
    for (int i = 0; i < 200; i++) {
        assert_rate(&f, BALANCE_SERVED_RECENTLY, 3000);
        assert_rate(&f, BALANCE_WRITTEN_LASTINGLY, f.now_ms - START_MS < 308000 ? 0 : 1000);
        run(&f, REPORT_MS, 1000);
    }
    traffic_history_restart(&f.history, 0);
}

TEST(a_burst_is_recent_but_not_lasting)
{
    struct fixture f = fixture_of();
    run(&f, 6 * MINUTE_MS, 1000);
    run(&f, 3 * MINUTE_MS, 50000);
    assert_rate(&f, BALANCE_SERVED_RECENTLY, 150000);
    assert_rate(&f, BALANCE_SERVED_LASTINGLY, 3000);
    run(&f, 3 * MINUTE_MS, 50000);
    assert_rate(&f, BALANCE_SERVED_LASTINGLY, 150000);
    traffic_history_restart(&f.history, 0);
}

TEST(a_silent_partition_falls_to_zero_and_is_forgotten)
{
    struct fixture f = fixture_of();
    run(&f, 6 * MINUTE_MS, 1000);
    run(&f, 90000, 0);
    assert_rate(&f, BALANCE_SERVED_RECENTLY, 0);
    assert_rate(&f, BALANCE_SERVED_LASTINGLY, 0);
    run(&f, 12 * MINUTE_MS, 0);
    assert_null(f.history.by_raft_group);
}

TEST(a_report_from_before_this_leader_counts_only_its_share)
{
    struct fixture f = fixture_of();
    f.now_ms += 30000;
    traffic_history_add(&f.history, f.now_ms, 3600000,
                        &(struct broker_heartbeat_traffic){ GROUP, 3600000, 0 });
    assert_rate(&f, BALANCE_SERVED_RECENTLY, 1000);
    traffic_history_restart(&f.history, 0);
}
