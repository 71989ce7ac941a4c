/* Medium appends bypass the journal while it could not keep up with them:
 *
 * 1. A frame's delay is what it takes beyond twice the disk's latency and a transfer at 200 MB/s.
 *    A fast disk thus has no delays, and neither has one that only has a long latency.
 * 2. A bypass begins after a period in which the delays add up to a quarter of the time, and half
 *    of the frames' bytes were long appends. Appends become long while they wait.
 * 3. Each long append extends the bypass by a little more than the time that the journal needed for
 *    as many bytes. The bypass thus ends soon after the load falls, or if the segments are slower.
 * 4. It ends after two minutes in any case, because the disk may have become faster.
 *
 * There is no bypass while more than 400 logs get medium or large appends, because a request for
 * each of those would cost more than the second write.
 *
 * No result is kept in favour of the journal, so a burst bypasses it whatever load came before. */
#include "common/storage/journal_policy.h"

#include "common/base/order.h"

enum {
    FAST_DISK_BYTES_PER_US = 200,
    /* Longer than the delay that the flushes of one rotation cause on a disk of 25 MB/s. */
    PERIOD_US = 2 * 1000 * 1000,
    PERIOD_BYTES_MIN = 4 << 20,
    /* The segments may fall this far behind, because they must first take the journaled entries. */
    LEAD_BYTES = 32 << 20,
    BUSY_LOGS_MAX = 400,
    EPOCH_US = 8 * 1000 * 1000,
    BYPASS_US_MAX = 120 * 1000 * 1000,
};

/* Each rotation writes a small frame. The estimate rises slowly, as a frame can be queued. */
static void learn_latency(struct journal_policy *p, uint64_t bytes, uint64_t duration_us)
{
    if (p->latency_us == 0)
        p->latency_us = duration_us;
    else if (duration_us < p->latency_us)
        p->latency_us = (p->latency_us + duration_us) / 2;
    else if (bytes <= JOURNAL_SMALL_BYTES)
        p->latency_us = min_u64(duration_us, p->latency_us + (p->latency_us / 4) + 1);
}

static void extend_bypass(struct journal_policy *p, uint64_t now_us, uint64_t bytes)
{
    uint64_t until_us = max_u64(p->bypass_until_us, now_us) + (bytes * 1000 / p->bytes_per_ms);
    uint64_t lead_us = (uint64_t)LEAD_BYTES * 1000 / p->bytes_per_ms;
    p->bypass_until_us = min_u64(min_u64(until_us, now_us + lead_us), p->bypass_deadline_us);
}

static bool is_short_of_bandwidth(const struct journal_policy *p, uint64_t period_us)
{
    return p->period.long_bytes >= PERIOD_BYTES_MIN &&
           2 * p->period.long_bytes >= p->period.bytes && 4 * p->delay_us >= (int64_t)period_us;
}

bool journal_policy_count_frame(struct journal_policy *p, uint64_t now_us,
                                struct journal_load frame, uint64_t duration_us)
{
    learn_latency(p, frame.bytes, duration_us);
    uint64_t fast_us = (2 * p->latency_us) + (frame.bytes / FAST_DISK_BYTES_PER_US);
    p->delay_us += (int64_t)duration_us - (int64_t)fast_us;
    p->period.bytes += frame.bytes;
    p->period.long_bytes += frame.long_bytes;
    uint64_t period_us = now_us - p->period_began_us;
    if (period_us < PERIOD_US) return false;
    bool begins = now_us >= p->bypass_until_us && now_us >= p->crowded_until_us &&
                  is_short_of_bandwidth(p, period_us);
    if (begins) {
        p->bytes_per_ms = (p->period.long_bytes * 1000 / period_us) + 1;
        p->bypass_deadline_us = now_us + BYPASS_US_MAX;
        extend_bypass(p, now_us, LEAD_BYTES);
    }
    p->period_began_us = now_us;
    p->period = (struct journal_load){};
    p->delay_us = 0;
    return begins;
}

static void count_busy_log(struct journal_policy *p, uint64_t now_us, uint64_t *log_epoch)
{
    uint64_t epoch = (now_us / EPOCH_US) + 1;
    if (p->epoch != epoch) p->busy_logs_n = 0;
    if (*log_epoch != epoch) p->busy_logs_n++;
    p->epoch = *log_epoch = epoch;
    if (p->busy_logs_n <= BUSY_LOGS_MAX) return;
    p->crowded_until_us = now_us + EPOCH_US;
    p->bypass_until_us = 0;
}

void journal_policy_count_append(struct journal_policy *p, uint64_t now_us, uint64_t bytes,
                                 uint64_t *log_epoch)
{
    if (bytes > JOURNAL_SMALL_BYTES) count_busy_log(p, now_us, log_epoch);
    if (bytes >= JOURNAL_LONG_BYTES && !journal_policy_takes_medium(p, now_us))
        extend_bypass(p, now_us, bytes + (bytes / 8));
}

bool journal_policy_takes_medium(const struct journal_policy *p, uint64_t now_us)
{
    return now_us >= p->bypass_until_us;
}
