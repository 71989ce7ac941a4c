/* Counts the rebalances of one group that a deployment does not explain.
 *
 * A rolling deployment replaces each member once, however many rebalances that takes. A departure
 * therefore counts as a repeat only if the member had joined after the previous repeat. A member that
 * stays causes a repeat if it keeps requesting rebalances while the membership is unchanged.
 *
 * A crash is the expiry of a member that had only just joined. Its successors join before its session
 * ends, so the repeats alone would notice a crash loop late.
 *
 * Plain data inside a group, which is not stored. All zeros is the initial state. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_REBALANCE_CAUSES_H
#define FLOTILLA_BROKER_GROUP_CORE_REBALANCE_CAUSES_H

#include <stdint.h>

#include "common/base/slice.h"

struct member_name {
    struct slice id, client_id, host;
};

/* The host without the slash that Kafka puts before it. */
static inline struct slice member_name_address(struct member_name name)
{
    return name.host.n > 0 ? slice_of(name.host.at + 1, name.host.n - 1) : slice_of_text("");
}

struct rebalance_causes {
    uint32_t rebalances, repeats, crashes;
    uint32_t requests; /* by members, since the membership last changed */
    /* The member that caused the last repeat. Longer names are cut. */
    bool has_left;
    char member_id[160], client_id[112], host[48];
};

/* Returns the value to pass to rebalance_causes_leave for this member. */
uint32_t rebalance_causes_join(struct rebalance_causes *c);
void rebalance_causes_leave(struct rebalance_causes *c, struct member_name member,
                            uint32_t repeats_at_join);
/* Before rebalance_causes_leave. The member sent heartbeats for that long. */
void rebalance_causes_expire(struct rebalance_causes *c, struct member_name member,
                             int64_t lived_ms);
void rebalance_causes_request(struct rebalance_causes *c, struct member_name member);

#endif
