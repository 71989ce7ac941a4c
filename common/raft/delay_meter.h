/* Decides whether a series of delays is lastingly worse than that of the peers. Pure.
 *
 * A sample is *late* if it reaches a third of the election timeout and four times the peers' delay.
 * Late samples add their duration to a debt, and the time between them pays it off slowly. One
 * sample adds at most a third of the debt that makes the series *slow*, so one long pause never does. */
#ifndef FLOTILLA_RAFT_DELAY_METER_H
#define FLOTILLA_RAFT_DELAY_METER_H

#include <stdbool.h>
#include <stdint.h>

/* So many election timeouts without a late sample clear the debt. */
enum { DELAY_QUIET_TIMEOUTS = 20 };

/* A zeroed struct is ready for use. */
struct delay_meter {
    uint64_t debt_ms;
    uint64_t excess_ms;  /* of long samples over their cap; it is repaid before the debt */
    uint64_t late_at_ms; /* when the last late sample ended */
    bool is_suspect;     /* halfway to slow, or slow */
    bool is_slow;
};

struct delay_sample {
    uint64_t delay_ms;
    uint64_t peers_ms;    /* the delay that is usual in this cluster now */
    uint64_t duration_ms; /* the time up to now that the sample stands for */
};

/* No shorter delay is ever late. */
uint64_t delay_floor_ms(uint64_t election_timeout_ms);
void delay_meter_add(struct delay_meter *m, struct delay_sample sample, uint64_t now_ms,
                     uint64_t election_timeout_ms);

#endif
