/* What the findings about groups and queues share: how long the oldest unread record has waited,
 * the limit, and the cause. docs/reference/group-lag.md has the rule. Nothing here has effects. */
#ifndef FLOTILLA_HEALTH_WAIT_H
#define FLOTILLA_HEALTH_WAIT_H

#include "common/health/problems.h"

/* The numbers of both enums are sent in struct wait_facts. */
enum wait_position {
    WAIT_POSITION_NONE,
    WAIT_POSITION_COMMIT,
    WAIT_POSITION_FETCH,
    WAIT_POSITION_SUBSCRIPTION,
    WAIT_POSITIONS
};

enum wait_cause {
    WAIT_NONE,
    WAIT_NO_MEMBER,
    WAIT_NO_COMMIT, /* and no member */
    WAIT_UNASSIGNED,
    WAIT_REBALANCE,
    WAIT_TRANSACTION,
    WAIT_NO_PROGRESS,
    WAIT_READING,
    WAIT_STANDBY,
    WAIT_UNSUBSCRIBED,
    WAIT_NO_WORKER,
    WAIT_IN_PROGRESS,
    WAIT_CAUSES
};

struct wait_text {
    char text[128];
};

static inline bool wait_is_over_limit(const struct wait_facts *w)
{
    return w->limit_ms >= 0 && w->waited_ms > w->limit_ms;
}

/* Whether `a` needs more attention. */
bool wait_is_worse(const struct wait_facts *a, const struct wait_facts *b);
/* Both are NULL for NONE, and for a number of a later release. */
const char *wait_position_name(const struct wait_facts *w);
const char *wait_cause_name(const struct wait_facts *w);
/* "at least 20 min (limit 15 min)" */
struct wait_text wait_measure_text(const struct wait_facts *w);
/* "no member for 20 min" */
struct wait_text wait_cause_text(const struct wait_facts *w);
/* "in 20 min", or "at any moment" */
struct wait_text wait_forecast_text(int64_t in_ms);

/* Copies the facts into the finding that was just listed. */
void problems_set_wait(struct problems *ps, const struct wait_facts *w);
/* Adds the command that ends the finding, given the highest limit that the retention allows. */
void remedy_raise_limit(struct problems *ps, const char *group, int64_t waited_ms,
                        int64_t limit_max_ms);

#endif
