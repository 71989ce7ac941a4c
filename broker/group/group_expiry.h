/* Gives core/expiry.h the facts of one group. The sweep, the lag survey and the retention of queues
 * use it, so they agree on which offsets are dormant.
 *
 * Valid within one event-loop iteration, and must not be moved. */
#ifndef FLOTILLA_BROKER_GROUP_GROUP_EXPIRY_H
#define FLOTILLA_BROKER_GROUP_GROUP_EXPIRY_H

#include "broker/group/core/expiry.h"
#include "broker/group/group_topics.h"

struct group_expiry {
    struct expiry rule;
    /* private */
    const struct desk *desk;
    const struct ledger_group *stored;
    struct slice topic; /* the one that was asked about last */
    bool is_topic_read;
    struct group_topics subscribed;
};

void group_expiry_open(struct group_expiry *x, const struct desk *d, const struct ledger_group *g);
void group_expiry_close(struct group_expiry *x);
/* False for every offset of a group that a mirror still copies. */
bool group_expiry_is_dormant(struct group_expiry *x, struct slice topic,
                             const struct ledger_offset *o);

#endif
