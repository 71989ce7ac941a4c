/* The findings of subscriptions that cannot forward, and of body filters that cannot read their
 * topic's records. They concern one application, and not the cluster's health.
 *
 * Part of struct share_service and used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SUBSCRIPTION_FINDINGS_H
#define FLOTILLA_BROKER_SHARE_SUBSCRIPTION_FINDINGS_H

#include "common/base/slice.h"
#include "common/base/uuid.h"

struct arena;
struct partition;
struct problems;
struct queue_finding_array;
struct share_partition;
struct share_service;

enum { UNREADABLE_BODIES_KEPT = 32 };

/* The subscriptions that have passed over such records most recently. They outlast the leadership, but
 * not the process. All zeros is empty. */
struct unreadable_bodies {
    struct unreadable_body {
        struct uuid topic_id, queue_id;
        uint64_t records;
        int32_t partition; /* of the first one */
        int64_t offset;
        uint64_t listed_until_ms;
    } at[UNREADABLE_BODIES_KEPT];
};

/* The queue's body filter has passed over that many records that are no JSON objects. It may be 0. */
void subscription_findings_note_unreadable(struct share_partition *sp, struct slice queue,
                                           uint64_t records, int64_t first_offset);
/* For a heartbeat. */
void subscription_findings_add(struct share_service *s, struct problems *ps);
/* Also for a heartbeat: the numbers of unreadable records, which the controller stores. */
void subscription_findings_count(const struct share_service *s, struct arena *a,
                                 struct queue_finding_array *out);
/* Those of one feed group in a led partition. Any other group has none. */
void subscription_findings_describe(struct share_service *s, const struct partition *p,
                                    struct slice group_id, struct problems *ps);

#endif
