#include "controller/notify/hold_down.h"

#include "common/health/wait.h"
#include "controller/notify/alerts.h"

/* The table's times for findings about lag are meant for the default limit, or a higher one. */
enum { USUAL_LAG_LIMIT_MS = 15 * MINUTE_MS };

/* A cause is at least as urgent as its effect, and is due sooner. */
static const struct cover {
    enum problem_code cause, effect;
} covers[] = {
    { PROBLEM_BUCKET_FAILING, PROBLEM_BACKUP_LATE },
    { PROBLEM_BUCKET_FAILING, PROBLEM_TIERING_FAILING },
    { PROBLEM_BUCKET_FENCED, PROBLEM_BACKUP_LATE },
    { PROBLEM_BUCKET_FENCED, PROBLEM_TIERING_FAILING },
    { PROBLEM_MIRROR_BEHIND, PROBLEM_MIRROR_SOURCE_UNREADABLE },
};
#define COVERS_END (covers + sizeof covers / sizeof *covers)

int64_t hold_down_time_ms(enum problem_code code, const struct wait_facts *wait)
{
    if (wait == NULL || !wait_is_over_limit(wait))
        return (int64_t)problem_alerting_of(code).hold_down_minutes * MINUTE_MS;
    /* Only a group that reads can catch up by itself. */
    if (code == FINDING_GROUP_FALLING_BEHIND && wait->cause != WAIT_READING)
        code = FINDING_GROUP_STUCK;
    int64_t time_ms = (int64_t)problem_alerting_of(code).hold_down_minutes * MINUTE_MS;
    bool may_lose = wait->loses_records_in_ms >= 0 && wait->loses_records_in_ms <= 2 * time_ms;
    if (wait->limit_ms < USUAL_LAG_LIMIT_MS)
        time_ms = time_ms * wait->limit_ms / USUAL_LAG_LIMIT_MS;
    /* A group that has drifted past its limit has been listed for its whole excess, and so is due at
     * once. One that was reset to old records begins with a large excess, and gets time to start. */
    int64_t half_excess_ms = (wait->waited_ms - wait->limit_ms) / 2;
    return may_lose && half_excess_ms < time_ms ? half_excess_ms : time_ms;
}

bool hold_down_may_continue(const struct hold_down *h, int64_t now_ms)
{
    return h->episodes > 0 && now_ms - h->ended_ms < ALERT_QUIET_MS;
}

void hold_down_begin(struct hold_down *h, int64_t began_ms, int64_t known_ms)
{
    if (!hold_down_may_continue(h, began_ms)) *h = (struct hold_down){ 0 };
    h->episodes++;
    h->began_ms = began_ms;
    if (!h->was_due) h->known_ms = known_ms;
}

void hold_down_end(struct hold_down *h, int64_t ended_ms)
{
    h->earlier_ms += ended_ms - h->began_ms;
    h->ended_ms = ended_ms;
    h->is_due = false;
}

bool hold_down_check(struct hold_down *h, int64_t time_ms, int64_t now_ms)
{
    int64_t earlier_ms = h->episodes >= HOLD_DOWN_FLAPS ? h->earlier_ms : 0;
    h->is_due |= earlier_ms + now_ms - h->began_ms >= time_ms;
    h->was_due |= h->is_due;
    return h->is_due;
}

bool hold_down_covers(enum problem_code cause, enum problem_code effect)
{
    for (const struct cover *c = covers; c < COVERS_END; c++)
        if (c->cause == cause && c->effect == effect) return true;
    return false;
}

bool hold_down_has_cover(enum problem_code effect)
{
    for (const struct cover *c = covers; c < COVERS_END; c++)
        if (c->effect == effect) return true;
    return false;
}
