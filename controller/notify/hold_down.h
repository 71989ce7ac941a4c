/* Decides when the problem of one object is due. A problem that returns within ALERT_QUIET_MS
 * continues a series of episodes, and from HOLD_DOWN_FLAPS on, their durations add up.
 *
 * All zeros is the initial state. It has no effects, and its times are monotonic. */
#ifndef FLOTILLA_NOTIFY_HOLD_DOWN_H
#define FLOTILLA_NOTIFY_HOLD_DOWN_H

#include "common/health/problem_table.h"

enum { HOLD_DOWN_FLAPS = 4 }; /* more than a few rolling restarts cause */

struct hold_down {
    uint32_t episodes;
    int64_t began_ms, ended_ms; /* of the latest episode */
    int64_t earlier_ms;         /* the duration of those that have ended */
    int64_t known_ms;           /* the alert's texts have included it since then */
    bool is_due, was_due;       /* in this episode, and in any of the series */
};

/* The hold-down time of the code, or less for a finding with this wait, which may be NULL. */
int64_t hold_down_time_ms(enum problem_code code, const struct wait_facts *wait);

void hold_down_begin(struct hold_down *h, int64_t began_ms, int64_t known_ms);
void hold_down_end(struct hold_down *h, int64_t ended_ms);
/* Whether an episode that begins now would continue the series. */
bool hold_down_may_continue(const struct hold_down *h, int64_t now_ms);
/* Returns whether the running episode is due. It then stays due. */
bool hold_down_check(struct hold_down *h, int64_t time_ms, int64_t now_ms);

/* Whether the alert of `cause`, once due, stands for that of `effect`, which then waits. */
bool hold_down_covers(enum problem_code cause, enum problem_code effect);
bool hold_down_has_cover(enum problem_code effect);

#endif
