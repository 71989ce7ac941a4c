/* When medium appends bypass the journal, on a model of a disk. */
#include "common/base/limits.h"
#include "common/base/order.h"
#include "common/storage/journal_policy.h"
#include "tests/lib/c/test.h"

enum { LOGS_MAX = 1000, SECOND_US = 1000 * 1000 };

struct disk {
    uint64_t mb_per_s, latency_us;
};

struct load {
    size_t logs;
    uint64_t append_bytes;
    uint64_t mb_per_s; /* 0: as fast as possible */
};

struct model {
    struct journal_policy policy;
    uint64_t now_us;
    uint64_t log_epochs[LOGS_MAX];
    size_t next_log;
};

static const struct disk slow = { 25, 200 }, gp3 = { 125, 1000 }, fast = { 1000, 100 };
static const struct load burst = { 100, KIB(64), 0 };

/* Returns the percentage of the time in which medium appends were journaled. A frame also pays for
 * the flush of its bytes, and a round of the segments takes three requests in a row. */
static uint64_t run(struct model *m, struct disk disk, struct load load, uint64_t seconds)
{
    uint64_t began_us = m->now_us, journaled_us = 0;
    size_t n = min_u64(load.logs, MIB(1) / load.append_bytes);
    uint64_t bytes = n * load.append_bytes, transfer_us = bytes / disk.mb_per_s;
    struct journal_load frame = { bytes, load.append_bytes >= JOURNAL_LONG_BYTES ? bytes : 0 };
    journal_policy_count_frame(&m->policy, m->now_us, (struct journal_load){ KIB(4), 0 },
                               disk.latency_us);
    while (m->now_us < began_us + (seconds * SECOND_US)) {
        bool takes = journal_policy_takes_medium(&m->policy, m->now_us);
        uint64_t disk_us =
            takes ? disk.latency_us + (2 * transfer_us) : (3 * disk.latency_us) + transfer_us;
        uint64_t step_us = max_u64(disk_us, load.mb_per_s > 0 ? bytes / load.mb_per_s : 0);
        m->now_us += step_us;
        if (takes) journaled_us += step_us;
        if (takes) journal_policy_count_frame(&m->policy, m->now_us, frame, disk_us);
        for (size_t i = 0; i < n; i++)
            journal_policy_count_append(&m->policy, m->now_us, load.append_bytes,
                                        &m->log_epochs[m->next_log++ % load.logs]);
    }
    return 100 * journaled_us / (m->now_us - began_us);
}

TEST(burst_bypasses_the_journal_within_seconds_whatever_load_came_before)
{
    static const struct load before[] = {
        { 100, KIB(2), 7 }, { 100, KIB(12), 7 }, { 12, KIB(32), 2 }, { 12, KIB(32), 7 }
    };
    for (size_t i = 0; i < sizeof before / sizeof *before; i++) {
        struct model m = {};
        run(&m, slow, before[i], 30);
        run(&m, slow, burst, 5);
        assert_int_equal(run(&m, slow, burst, 60), 0);
    }
}

TEST(lasting_burst_rarely_returns_to_the_journal_of_a_cloud_volume)
{
    struct model m = {};
    assert_in_range(run(&m, slow, burst, 600), 1, 2);
    m = (struct model){};
    assert_in_range(run(&m, gp3, burst, 600), 1, 2);
}

TEST(fast_disk_and_disk_with_a_long_latency_keep_the_journal)
{
    static const struct disk disks[] = { { 1000, 100 }, { 350, 100 }, { 1000, 4000 } };
    for (size_t i = 0; i < sizeof disks / sizeof *disks; i++) {
        struct model m = {};
        assert_int_equal(run(&m, disks[i], burst, 60), 100);
        assert_int_equal(run(&m, disks[i], (struct load){ 1, KIB(64), 0 }, 60), 100);
    }
}

TEST(short_appends_a_light_load_and_many_logs_keep_the_journal_of_a_slow_disk)
{
    static const struct load loads[] = { { 100, KIB(16), 0 },
                                         { 12, KIB(64), 2 },
                                         { 1000, KIB(32), 0 } };
    for (size_t i = 0; i < sizeof loads / sizeof *loads; i++) {
        struct model m = {};
        assert_int_equal(run(&m, slow, loads[i], 60), 100);
    }
}

TEST(bypass_ends_soon_after_the_load_falls_shortens_or_widens)
{
    static const struct load after[] = { { 100, KIB(64), 2 },
                                         { 100, KIB(12), 11 },
                                         { 1000, KIB(64), 0 } };
    for (size_t i = 0; i < sizeof after / sizeof *after; i++) {
        struct model m = {};
        assert_in_range(run(&m, slow, burst, 20), 0, 20);
        run(&m, slow, after[i], 5);
        assert_int_equal(run(&m, slow, after[i], 60), 100);
    }
}

TEST(bypass_ends_within_two_minutes_after_the_disk_has_become_fast)
{
    struct model m = {};
    assert_in_range(run(&m, slow, burst, 20), 0, 20);
    run(&m, fast, burst, 120);
    assert_int_equal(run(&m, fast, burst, 60), 100);
}
