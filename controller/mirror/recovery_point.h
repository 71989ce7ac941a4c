/* How old that is which a failover would bring back. Private to controller/mirror.
 *
 * All results are ages in milliseconds: the copy has everything that the source had so long ago. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_RECOVERY_POINT_H
#define FLOTILLA_CONTROLLER_MIRROR_RECOVERY_POINT_H

#include "controller/mirror/mirror_watch.h"

enum { AGE_UNKNOWN = -1 };

struct records_age {
    int64_t all_ms;
    const char *slowest_topic; /* NULL if none is to blame; valid in this loop iteration */
    /* What group offsets wait for. It counts a paused
     * partition as current while the source has nothing more. */
    int64_t awaited_ms;
    int64_t gap_ms; /* since a partition last skipped deleted records; 0: never */
};

struct records_age recovery_point_of_records(const struct mirror_watch *w);
int64_t recovery_point_of_offsets(const struct mirror_watch *w);
/* Of topics, settings, ACLs and quotas. */
int64_t recovery_point_of_metadata(const struct mirror_watch *w);

/* Notes the ages that are known now. `records` is the result of recovery_point_of_records. */
void recovery_point_remember(struct mirror_watch *w, struct records_age records);
/* Of the oldest part. It keeps growing while that part's age is unknown. */
int64_t recovery_point_last_known_age_ms(const struct mirror_watch *w);

#endif
