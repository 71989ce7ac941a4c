/* Sums up what was observed of a mirror topic, for DescribeMirrors and `cluster status`. Pure. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_STATUS_PLAN_H
#define FLOTILLA_CONTROLLER_MIRROR_STATUS_PLAN_H

#include "controller/mirror/observed.h"
#include "proto/gen/describe_mirrors.h"

/* Fills in everything but `skipped_settings` and `partitions`. Returns false if the arena is full. */
bool status_plan_topic(const struct stored_mirror *m, const struct observed_topic *t,
                       struct arena *a, struct describe_mirrors_topic *out);
/* `report` is where the result's report is kept. */
void status_plan_partition(const struct observed_topic *t, int32_t partition,
                           struct mirror_partition_report *report,
                           struct describe_mirrors_partition *out);

/* The offsets that the source has beyond the end entries: "0:100-119, 2:7-7". Returns their number. */
int64_t status_plan_uncopied(const struct observed_topic *t, char *ranges, size_t size);

/* Whether the topic has the finding `records_lost`. */
bool status_plan_has_lost_records(const struct observed_topic *t);

enum describe_mirrors_kept status_plan_kept(const struct observed_topic *t);

#endif
