/* group_view -- a consumer group as ListGroups and DescribeGroups show it, at the desk that has it: as it
 * lives, or as it was stored. */
#ifndef FLOTILLA_BROKER_HANDLERS_GROUP_VIEW_H
#define FLOTILLA_BROKER_HANDLERS_GROUP_VIEW_H

#include "broker/group/consumer_group.h"

#define GROUP_TYPE_CLASSIC "classic"
#define GROUP_TYPE_CONSUMER "consumer" /* KIP-848 */
#define GROUP_TYPE_SHARE "share"       /* KIP-932 */
#define GROUP_TYPE_STREAMS "streams"   /* KIP-1071 */

struct group_view {
    const char *state, *type;             /* "Empty", one of GROUP_TYPE */
    struct slice protocol_type, protocol; /* "" where nobody ever joined; protocol: unless Stable */
    uint32_t members;
    const struct consumer_group *live; /* who they are; NULL: nobody */
    const char *last_rebalance;        /* why, for people; "" = not here */
};

/* The texts are valid in this turn. False: there is no such consumer group. */
bool group_view(const struct desk *d, struct slice id, struct group_view *out);
/* Those that live and are not in the ledger yet: their first generation is on its way. NULL begins and ends. */
const struct consumer_group *group_view_next_new(const struct desk *d,
                                                 const struct consumer_group *after);

#endif
