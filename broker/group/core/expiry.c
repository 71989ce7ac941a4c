#include "broker/group/core/expiry.h"

/* Kafka uses only one of the two times. Its next sweep therefore deletes an offset that an
 * administrator has just set for a group that has long been empty. */
int64_t offset_last_used_ms(const struct expiry *e, const struct ledger_offset *o)
{
    return !e->has_members && e->empty_since_ms > o->commit_ms ? e->empty_since_ms : o->commit_ms;
}

static bool is_old(const struct expiry *e, const struct ledger_offset *o)
{
    if (o->expire_ms >= 0) return e->now_ms >= o->expire_ms; /* its client said when */
    return e->now_ms - offset_last_used_ms(e, o) >= e->retention_ms;
}

/* What members read is asked last: that is looked for among all of them. */
bool offset_is_dormant(const struct expiry *e, struct slice topic, const struct ledger_offset *o)
{
    return is_old(e, o) && (!e->has_members || (e->is_read != NULL && !e->is_read(e->arg, topic)));
}

bool offset_is_expired(const struct expiry *e, struct slice topic, const struct ledger_offset *o,
                       enum offset_log log)
{
    if (log == OFFSET_LOG_DELETED) return true;
    if (!offset_is_dormant(e, topic, o)) return false;
    bool is_kept = e->keeps_dormant && o->expire_ms < 0 && log == OFFSET_LOG_PRESENT;
    return !is_kept || offset_last_used_ms(e, o) < e->evicted_before_ms;
}
