/* The topics that the members of one group subscribe to. OffsetDelete and offset expiry ask about
 * many topics, so the members are visited once, at the first question.
 *
 * Valid within one event-loop iteration. Initialize it with `{ .group = group }`. */
#ifndef FLOTILLA_BROKER_GROUP_GROUP_TOPICS_H
#define FLOTILLA_BROKER_GROUP_GROUP_TOPICS_H

#include "broker/group/consumer_group.h"

struct group_topics {
    const struct consumer_group *group;
    /* private */
    bool is_collected, is_complete;
    struct name_counts names;
};

/* Also true if a member's subscription does not decode or its pattern is not resolved yet. */
bool group_topics_may_include(struct group_topics *topics, struct slice topic);
/* The topics that members name, without those that only match a pattern. NULL if one does not decode. */
const struct name_counts *group_topics_named(struct group_topics *topics);
void group_topics_close(struct group_topics *topics);

#endif
