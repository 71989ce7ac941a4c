/* Finds the queues and share groups whose oldest waiting message has waited beyond the group's lag
 * limit. Dead letters are meant to wait, so they are listed only while they are new, and before they
 * expire. It also lists the queues whose jobs run twice (share_late_deletes.h). Used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_UNATTENDED_H
#define FLOTILLA_BROKER_SHARE_SHARE_UNATTENDED_H

#include <stdbool.h>
#include <stdint.h>

#include "broker/group/core/group_id.h"
#include "broker/share/share_late_deletes.h"
#include "common/base/array.h"
#include "common/base/limits.h"
#include "common/health/wait.h"

struct arrivals;
struct partition;
struct share_delivery;
struct share_service;

struct unattended_queue {
    char topic[LIMIT_TOPIC_NAME + 1];
    char group[GROUP_ID_LABEL_SIZE]; /* empty: no group reads it */
    bool is_group_exact, is_queue_group;
    bool has_new_dead_letters;          /* `wait` describes those, and `group` is empty */
    struct share_delete_counts deletes; /* if any are late, this finding is about those */
    int deliveries;                     /* of the message that has waited longest, at least */
    int64_t blocked;                    /* messages that wait behind one with their key */
    struct wait_facts wait;
    int64_t limit_max_ms;
};

/* The result of the latest scan of the led partitions, which heartbeats repeat until next_ms. */
struct share_unattended {
    ARRAY_OF(struct unattended_queue) queues;
    bool is_complete;
    uint64_t next_ms;
    uint64_t visits; /* of partitions, by all scans */
};

/* Returns false while a queue over its limit has yet to be examined. */
bool share_unattended_add_findings(struct share_service *s, const struct arrivals *arrivals,
                                   struct problems *ps);
/* Measures one group in a led partition now, and adds its finding if it has one. `d` is NULL if the
 * group has no state in the partition yet. */
struct wait_facts share_unattended_describe(struct share_service *s,
                                            const struct arrivals *arrivals,
                                            const struct partition *p, struct slice group,
                                            struct share_delivery *d, struct problems *ps);

#endif
