#include "controller/notify/outbox.h"

#include "common/base/assert.h"

static bool takes(const struct outbox *o, enum problem_code code)
{
    return !o->receiver->skips[code] && problem_alerting_of(code).urgency >= o->receiver->urgency;
}

/* After a failure, the code's present state is sent even if the receiver should have it already. The
 * request may have taken effect, and only a delivery shows that the receiver works again. */
static enum notice_kind difference(const struct outbox *o, const struct alerts *alerts,
                                   enum problem_code code)
{
    const struct alert *a = &alerts->of[code];
    const struct delivery *d = &o->of[code];
    if (a->state == ALERT_CLOSED)
        return d->is_open || (d->failures > 0 && takes(o, code)) ? NOTICE_CLOSE : NOTICE_NONE;
    if (!takes(o, code)) return NOTICE_NONE;
    bool has_news = a->due.latest_known_ms > d->opened_ms;
    int64_t repeat_ms = has_news ? OUTBOX_UPDATE_MS : OUTBOX_REMINDER_MS;
    if (a->state == ALERT_OPEN && (!d->is_open || alerts->swept_ms - d->opened_ms >= repeat_ms))
        return NOTICE_OPEN;
    bool is_stale = d->is_open && alerts->swept_ms - d->refreshed_ms >= MINUTE_MS;
    if (is_stale && o->receiver->format->needs_refresh) return NOTICE_REFRESH;
    return a->state == ALERT_OPEN && d->failures > 0 ? NOTICE_OPEN : NOTICE_NONE;
}

static bool has_failures(const struct outbox *o)
{
    for (enum problem_code code = 0; code < PROBLEM_CODES; code++)
        if (o->of[code].failures > 0) return true;
    return false;
}

/* Failures count first, so that a notice which the receiver always rejects blocks no other. */
static bool precedes(const struct outbox *o, struct notice a, struct notice b)
{
    if (b.kind == NOTICE_NONE) return true;
    if (o->of[a.code].failures != o->of[b.code].failures)
        return o->of[a.code].failures < o->of[b.code].failures;
    if ((a.kind == NOTICE_REFRESH) != (b.kind == NOTICE_REFRESH)) return a.kind < b.kind;
    int lead = (int)problem_alerting_of(a.code).urgency - (int)problem_alerting_of(b.code).urgency;
    return lead != 0 ? lead > 0 : a.kind < b.kind;
}

struct notice outbox_next(struct outbox *o, const struct alerts *alerts, int64_t now_ms)
{
    struct notice next = { .kind = NOTICE_NONE };
    for (enum problem_code code = 0; alerts->has_swept && code < PROBLEM_CODES; code++) {
        struct notice n = { difference(o, alerts, code), code, alerts->swept_ms };
        if (n.kind == NOTICE_NONE && !takes(o, code)) o->of[code].failures = 0;
        if (n.kind != NOTICE_NONE && precedes(o, n, next)) next = n;
    }
    o->is_failing = has_failures(o);
    ASSERT(next.kind != NOTICE_CLOSE || alerts->of[next.code].state == ALERT_CLOSED);
    /* A new notice does not wait for the long pauses of those that keep failing. */
    int64_t pause_ms = o->of[next.code].failures > 0 ? o->pause_ms : OUTBOX_PAUSE_MS_MIN;
    if (o->pause_ms > 0 && now_ms < o->failed_ms + pause_ms) next.kind = NOTICE_NONE;
    return next;
}

void outbox_note_delivery(struct outbox *o, struct notice n)
{
    struct delivery *d = &o->of[n.code];
    *d = (struct delivery){ .is_open = n.kind != NOTICE_CLOSE,
                            .opened_ms = n.kind == NOTICE_OPEN ? n.swept_ms : d->opened_ms,
                            .refreshed_ms = n.swept_ms };
    o->pause_ms = 0;
    o->is_failing = has_failures(o);
}

void outbox_remind(struct outbox *o)
{
    for (struct delivery *d = o->of; d < o->of + PROBLEM_CODES; d++)
        d->opened_ms -= OUTBOX_REMINDER_MS;
}

void outbox_note_failure(struct outbox *o, struct notice n, int64_t now_ms)
{
    o->of[n.code].failures++;
    if (!o->is_failing) o->failing_since_ms = now_ms;
    o->pause_ms = o->is_failing && o->pause_ms > 0 ? 2 * o->pause_ms : OUTBOX_PAUSE_MS_MIN;
    if (o->pause_ms > OUTBOX_PAUSE_MS_MAX) o->pause_ms = OUTBOX_PAUSE_MS_MAX;
    o->failed_ms = now_ms;
    o->is_failing = true;
}
