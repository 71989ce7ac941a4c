/* The policy takes one step at the end of each period:
 *
 * 1. Watching: medium appends are journaled. It goes on if there are many, and they wait long.
 * 2. Measuring: the same once more. Only now does the wait include the competition of the flushes.
 * 3. Settling: medium appends go to their segments, and take the journaled entries along.
 * 4. Trying: it measures the wait and the throughput on that path.
 * 5. Keeping or bypassing: the faster path is used for at least 30 times as long as the trial took.
 *    Step 1 follows. That step halves the rate of a disk that is short of bandwidth, so bypassing
 *    lasts up to ten times as long while the wait stays about the same.
 *
 * If the load ends during steps 2 to 4, the policy returns to step 1. */
#include "common/storage/journal_policy.h"

enum {
    /* A period has both of these. With default settings, it then spans a rotation and its flushes. */
    PERIOD_BYTES = 16 << 20,
    PERIOD_MIN_US = 250 * 1000,
    PERIOD_MAX_US = 8 * 1000 * 1000,
    LONG_WAIT_US = 2000,
    HOLD_FACTOR = 30,
    HOLD_MIN_US = 30 * 1000 * 1000,
    STEADY_HOLD_FACTOR = 10,
};

static uint64_t mean_wait_us(const struct journal_period *period)
{
    if (period->timed_bytes == 0) return 0;
    return (uint64_t)(period->waited_byte_us / (double)period->timed_bytes);
}

static bool is_under_pressure(const struct journal_period *period)
{
    return period->medium_bytes >= period->bytes / 8 && mean_wait_us(period) >= LONG_WAIT_US;
}

static struct journal_result result_of(const struct journal_period *period, uint64_t now_us)
{
    return (struct journal_result){
        .wait_us = mean_wait_us(period),
        .bytes_per_ms = period->bytes * 1000 / (now_us - period->began_us),
    };
}

/* At a fixed rate only the waits differ. At full speed they can be about equal, because producers keep
 * the same bytes in flight. More throughput with much longer waits only means that the load has
 * grown. The journal wins a close result, because it needs less CPU time. */
static bool segments_win(const struct journal_policy *p)
{
    if (p->segments.wait_us * 10 < p->journal.wait_us * 9) return true;
    return p->segments.wait_us * 3 < p->journal.wait_us * 4 &&
           p->segments.bytes_per_ms * 5 > p->journal.bytes_per_ms * 6;
}

static bool result_holds(const struct journal_policy *p, uint64_t now_us)
{
    uint64_t age_us = now_us - p->trial_ended_us, wait_us = mean_wait_us(&p->period);
    if (age_us < p->hold_us) return true;
    return p->state == JOURNAL_POLICY_BYPASSING && age_us < STEADY_HOLD_FACTOR * p->hold_us &&
           p->period.bytes >= PERIOD_BYTES && wait_us * 2 < p->segments.wait_us * 3 &&
           p->segments.wait_us * 2 < wait_us * 3;
}

static enum journal_policy_state end_trial(struct journal_policy *p, uint64_t now_us)
{
    uint64_t hold_us = HOLD_FACTOR * (now_us - p->trial_began_us);
    p->trial_ended_us = now_us;
    p->hold_us = hold_us > HOLD_MIN_US ? hold_us : HOLD_MIN_US;
    p->segments = result_of(&p->period, now_us);
    return segments_win(p) ? JOURNAL_POLICY_BYPASSING : JOURNAL_POLICY_KEEPING;
}

static enum journal_policy_state end_period(struct journal_policy *p, uint64_t now_us)
{
    if (result_holds(p, now_us)) return p->state;
    if (p->period.bytes < PERIOD_BYTES) return JOURNAL_POLICY_WATCHING;
    switch (p->state) {
    case JOURNAL_POLICY_WATCHING:
        return is_under_pressure(&p->period) ? JOURNAL_POLICY_MEASURING : JOURNAL_POLICY_WATCHING;
    case JOURNAL_POLICY_MEASURING:
        p->journal = result_of(&p->period, now_us);
        p->trial_began_us = now_us;
        return is_under_pressure(&p->period) ? JOURNAL_POLICY_SETTLING : JOURNAL_POLICY_WATCHING;
    case JOURNAL_POLICY_SETTLING: return JOURNAL_POLICY_TRYING;
    case JOURNAL_POLICY_TRYING: return end_trial(p, now_us);
    case JOURNAL_POLICY_KEEPING:
    case JOURNAL_POLICY_BYPASSING: break;
    }
    return JOURNAL_POLICY_WATCHING;
}

void journal_policy_count(struct journal_policy *p, uint64_t now_us, uint64_t bytes,
                          uint64_t wait_us)
{
    struct journal_period *period = &p->period;
    uint64_t length_us = period->bytes >= PERIOD_BYTES ? PERIOD_MIN_US : PERIOD_MAX_US;
    /* One sync can finish half of a period's bytes, so a period never ends among its appends. */
    if (now_us != period->last_us && period->last_us - period->began_us >= length_us) {
        p->state = end_period(p, period->last_us);
        *period = (struct journal_period){ .began_us = period->last_us };
    }
    period->last_us = now_us;
    period->bytes += bytes;
    if (bytes > JOURNAL_SMALL_BYTES && bytes <= JOURNAL_MEDIUM_BYTES) period->medium_bytes += bytes;
    if (wait_us > 0) period->timed_bytes += bytes;
    period->waited_byte_us += (double)bytes * (double)wait_us;
}

bool journal_policy_takes_medium(const struct journal_policy *p)
{
    return p->state == JOURNAL_POLICY_WATCHING || p->state == JOURNAL_POLICY_MEASURING ||
           p->state == JOURNAL_POLICY_KEEPING;
}
