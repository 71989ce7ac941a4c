/* Trouble with the retention of topics that share groups read. Partition leaders find it, heartbeats
 * carry it, and the controller leader turns it into problems. Nothing here has effects. */
#ifndef FLOTILLA_PROTO_QUEUE_FINDING_H
#define FLOTILLA_PROTO_QUEUE_FINDING_H

#include "proto/gen/control_common.h"

/* These numbers are sent to other nodes. */
enum queue_finding_kind {
    QUEUE_FINDING_FULL = 0,
    QUEUE_FINDING_ABANDONED = 1,
    QUEUE_FINDING_EXPIRED = 2,
    QUEUE_FINDING_UNTIERED = 3, /* the topic is the group's dead-letter topic */
    QUEUE_FINDING_EXHAUSTED = 4,
    /* The topic is the group's dead-letter topic, and lacks the queue retention of its source. */
    QUEUE_FINDING_UNPROTECTED = 5,
    /* The group's window has no room (enum share_limit), and `records` wait behind it. */
    QUEUE_FINDING_FULL_IN_FLIGHT = 6,
    QUEUE_FINDING_FULL_BEHIND_KEYS = 7,
    QUEUE_FINDING_FULL_OF_OTHER_GROUPS = 8,
    QUEUE_FINDING_FULL_OF_RETRIES = 9,
    /* The topic keeps `records` beyond its inherited retention.ms, because they are unfinished. */
    QUEUE_FINDING_OVERDUE = 10,
    /* Of a feed group: its topic was deleted before up to `records` were forwarded; -1: unknown. */
    QUEUE_FINDING_FEED_DELETED = 11,
    /* Likewise: its body filter has passed over `records`. The controller only stores it. */
    QUEUE_FINDING_FEED_UNREADABLE = 12,
    QUEUE_FINDING_KINDS
};

enum {
    QUEUE_FINDINGS_PER_KIND = 32,
    QUEUE_FINDINGS_MAX = QUEUE_FINDING_KINDS * QUEUE_FINDINGS_PER_KIND,
};

/* Copies a finding into a list that only these functions have filled. Findings of the same kind, topic
 * and group are summed. One that is beyond the limit, or of an unknown kind, is left out. Returns false
 * if the arena is full. */
bool queue_findings_add(struct queue_finding_array *list, struct arena *a,
                        const struct queue_finding *f);
bool queue_findings_add_all(struct queue_finding_array *list, struct arena *a,
                            const struct queue_finding_array *more);

#endif
