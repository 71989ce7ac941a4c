/* Events per second over about the last half minute. The previous period is weighted by the part of it
 * that is still within that time. Plain data; times are monotonic. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_RATE_H
#define FLOTILLA_BROKER_SHARE_SHARE_RATE_H

#include <stdbool.h>
#include <stdint.h>

enum { SHARE_RATE_PERIOD_MS = 30000, SHARE_RATE_SPAN_MS_MIN = 5000 };

/* The owner sets period_start_ms, and zeroes the rest. */
struct share_rate {
    uint64_t period_start_ms;
    uint64_t current, previous;
    bool has_previous;
};

static inline void share_rate_add(struct share_rate *r, uint64_t now_ms, uint64_t events)
{
    if (now_ms >= r->period_start_ms + SHARE_RATE_PERIOD_MS) {
        uint64_t periods = (now_ms - r->period_start_ms) / SHARE_RATE_PERIOD_MS;
        r->period_start_ms += periods * SHARE_RATE_PERIOD_MS;
        r->previous = periods == 1 ? r->current : 0;
        r->current = 0;
        r->has_previous = true;
    }
    r->current += events;
}

static inline double share_rate_per_second(struct share_rate r, uint64_t now_ms)
{
    share_rate_add(&r, now_ms, 0);
    double span_ms = (double)(now_ms - r.period_start_ms), events = (double)r.current;
    if (!r.has_previous)
        return 1000 * events /
               (span_ms > SHARE_RATE_SPAN_MS_MIN ? span_ms : SHARE_RATE_SPAN_MS_MIN);
    events += (double)r.previous * (1 - span_ms / SHARE_RATE_PERIOD_MS);
    return 1000 * events / SHARE_RATE_PERIOD_MS;
}

#endif
