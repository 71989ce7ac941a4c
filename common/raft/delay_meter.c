/* The thresholds of the debt that delay_meter.h describes.
 *
 * With the default election timeout, a sample is late from 250 ms on. It adds at most 1.5 s to
 * the debt, and a ninth of the time between samples repays it. A debt of 2.25 s makes a peer
 * suspect, one of 4.25 s makes it slow, and 15 s without a late sample clear the debt. All of
 * these times grow with the election timeout. */
#include "common/raft/delay_meter.h"

#include "common/base/order.h"

enum {
    PEERS_FACTOR = 4,
    /* With a very short election timeout, ordinary scheduling delays would otherwise count. */
    FLOOR_MIN_MS = 250,
    /* In floors. */
    SAMPLE_MAX = 6,
    DEBT_SLOW = 3 * SAMPLE_MAX,
    /* The debt grows if samples are late for more than a tenth of the time. */
    REPAYMENT_DIVISOR = 9,
};

uint64_t delay_floor_ms(uint64_t election_timeout_ms)
{
    return election_timeout_ms / 3 > FLOOR_MIN_MS ? election_timeout_ms / 3 : FLOOR_MIN_MS;
}

void delay_meter_add(struct delay_meter *m, struct delay_sample sample, uint64_t now_ms,
                     uint64_t election_timeout_ms)
{
    uint64_t floor_ms = delay_floor_ms(election_timeout_ms), slow_ms = DEBT_SLOW * floor_ms;
    bool is_late = sample.delay_ms >= floor_ms && sample.delay_ms >= PEERS_FACTOR * sample.peers_ms;
    uint64_t quiet_ms = now_ms - m->late_at_ms;
    if (is_late) quiet_ms -= min_u64(quiet_ms, sample.duration_ms);
    uint64_t repaid_ms = quiet_ms / REPAYMENT_DIVISOR;
    uint64_t of_excess_ms = min_u64(repaid_ms, m->excess_ms);
    repaid_ms -= of_excess_ms;
    if (repaid_ms >= m->debt_ms || quiet_ms >= DELAY_QUIET_TIMEOUTS * election_timeout_ms)
        *m = (struct delay_meter){ 0 };
    if (!is_late) return;
    uint64_t capped_ms = min_u64(sample.duration_ms, SAMPLE_MAX * floor_ms);
    m->excess_ms -= min_u64(of_excess_ms, m->excess_ms);
    m->excess_ms = min_u64(m->excess_ms + sample.duration_ms - capped_ms, SAMPLE_MAX * floor_ms);
    m->debt_ms -= min_u64(repaid_ms, m->debt_ms);
    m->debt_ms = min_u64(m->debt_ms + capped_ms, slow_ms);
    m->late_at_ms = now_ms;
    /* The margin allows for what the short gaps between three long delays have repaid. */
    m->is_slow |= m->debt_ms + floor_ms >= slow_ms;
    m->is_suspect |= 2 * m->debt_ms >= slow_ms;
}
