#include "common/raft/stall.h"

#include "common/raft/replica_contacts.h"
#include "common/raft/replica_private.h"

struct stall stall_latest(const struct host *h, uint64_t now_ms)
{
    if (now_ms - h->alive_ms <= h->options.election_timeout_ms / 2) return h->last_stall;
    return (struct stall){ .began_ms = h->alive_ms, .ended_ms = now_ms };
}

bool stall_awaits_followers(const struct host *h, uint64_t now_ms)
{
    uint64_t ended_ms = stall_latest(h, now_ms).ended_ms;
    uint64_t timeout_ms = h->options.election_timeout_ms;
    /* A process that lags so much may stall again first. It accepts writes within its grace. */
    if (h->lag.sustained_ms > timeout_ms / 2 || now_ms - ended_ms > timeout_ms / 2) return false;
    if (host_is_stalled(h)) return true;
    LIST_FOR_EACH(it, &h->leaders)
    {
        const struct replica *r = LIST_ENTRY(it, struct replica, leading);
        if (replica_majority_expires_ms(r) < ended_ms + timeout_ms) return true;
    }
    return false;
}

bool stall_has_sole_voter(const struct host *h)
{
    LIST_FOR_EACH(it, &h->leaders)
    {
        if (guard_is_sole_voter(&LIST_ENTRY(it, struct replica, leading)->guard)) return true;
    }
    return false;
}
