/* What a broker reports about the retention of the topics that share groups read: full and abandoned
 * queues, records that expired unfinished, and dead letters that are not backed up.
 *
 * Part of struct share_service and used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_FINDINGS_H
#define FLOTILLA_BROKER_SHARE_SHARE_FINDINGS_H

#include "broker/group/core/group_id.h"
#include "proto/queue_finding.h"

struct share_delivery;
struct share_partition;
struct share_service;

/* Recent losses. They outlast the leadership, but not the process. All zeros is empty. */
struct share_losses {
    struct share_loss {
        struct uuid topic_id;
        char group[GROUP_ID_LABEL_SIZE];
        uint64_t records;
        uint64_t listed_until_ms;
    } at[QUEUE_FINDINGS_PER_KIND];
};

/* The findings of the latest pass over the led partitions, which heartbeats repeat until next_ms. */
struct share_findings_scan {
    struct arena arena;
    struct queue_finding_array findings;
    uint64_t next_ms;
};

/* The log start offset has passed records that the group had not finished. */
void share_findings_note_expired(const struct share_partition *sp, struct slice group_id,
                                 uint64_t records);
/* The enum queue_finding_kind that says why the group reaches no new record, or -1. */
int8_t share_findings_full_window(const struct share_delivery *d);
/* For a heartbeat. What does not fit the arena is left out. */
void share_findings_report(struct share_service *s, struct arena *a,
                           struct queue_finding_array *out);

#endif
