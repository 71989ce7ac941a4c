/* Turns what a survey has seen into the starts of a group (broker/group/group_starts.h).
 *
 * librdkafka commits only where it has read a record. In a quiet partition that has older records, a
 * restart would therefore apply `latest` again, and skip what has arrived meanwhile. The coordinator
 * cannot know the policy, but the partition's leader has seen where the member began.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_BROKER_LAG_LAG_STARTS_H
#define FLOTILLA_BROKER_LAG_LAG_STARTS_H

#include "broker/group/coordinator.h"
#include "broker/lag/lag_verdict.h"

/* The offset above the log start at which the member of a partition without a commit has certainly
 * begun, and still waits; or -1. Pure. */
int64_t lag_starts_waiting_offset(const struct lag_group *g, const struct lag_partition *p);
/* Whether the commit is below the log start, and the member's policy has then skipped records that are
 * still in the log. Until it commits, every restart would skip again, so the group resumes at the log
 * start instead. Pure. */
bool lag_starts_has_skipped_retained(const struct lag_partition *p);

void lag_starts_note(struct coordinator *c, const struct cluster *cluster,
                     const struct lag_group *g);

#endif
