/* classic_protocol -- by which protocol a consumer group's partitions are assigned ("range",
 * "cooperative-sticky"): one that all members know. Pure: members in, a name out. */
#ifndef FLOTILLA_BROKER_GROUP_CLASSIC_CLASSIC_PROTOCOL_H
#define FLOTILLA_BROKER_GROUP_CLASSIC_CLASSIC_PROTOCOL_H

#include "broker/group/classic/classic_member.h"
#include "broker/group/core/name_counts.h"

/* How many members offer each protocol, so that a join does not have to visit all members. */
struct classic_protocols {
    struct name_counts offers;
    uint32_t members;
};
void classic_protocols_add(struct classic_protocols *p, const struct classic_member *m);
void classic_protocols_remove(struct classic_protocols *p, const struct classic_member *m);

/* Is one of these known to all members, `but` this one (who asks; may be NULL)? */
bool classic_protocol_is_common(const struct classic_protocols *p,
                                const struct join_group_protocol_array *wanted,
                                const struct classic_member *but);
/* Of those that all know, each member votes for the one that it likes best. As many votes: the one that
 * the oldest member prefers. There is one: nobody is let in without. */
struct slice classic_protocol_elect(const struct classic_protocols *p, const struct list *members);

#endif
