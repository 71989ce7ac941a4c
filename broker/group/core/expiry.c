#include "broker/group/core/expiry.h"

static bool is_old(const struct expiry *e, const struct ledger_offset *o)
{
    if (o->expire_ms >= 0) return e->now_ms >= o->expire_ms; /* its client said when */
    /* Kafka looks at the one time or the other, and takes an offset that somebody set for a consumer
     * group long empty with the next sweep. */
    int64_t since_ms = o->commit_ms;
    if (!e->has_members && e->empty_since_ms > since_ms) since_ms = e->empty_since_ms;
    return e->now_ms - since_ms >= e->retention_ms;
}

/* What members read is asked last: that is looked for among all of them. */
bool offset_is_expired(const struct expiry *e, struct slice topic, const struct ledger_offset *o)
{
    if (e->is_deleted != NULL && !uuid_is_zero(o->topic_id) && e->is_deleted(e->arg, o->topic_id))
        return true;
    if (!is_old(e, o)) return false;
    return !e->has_members || (e->is_read != NULL && !e->is_read(e->arg, topic));
}
