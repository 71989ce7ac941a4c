/* Sums up what the coordinators report about one mirror's groups. Private to controller/mirror. The
 * results are valid until the caller returns to the loop. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_GROUP_STATUS_H
#define FLOTILLA_CONTROLLER_MIRROR_GROUP_STATUS_H

#include "controller/mirror/mirror_watch.h"

/* NULL if the i-th broker has no current report. */
const struct mirror_report_coordinator *group_status_of_broker(const struct mirror_watch *w,
                                                               size_t i);
/* Whether __consumer_offsets exists, and has no more partitions than these. */
bool group_status_covers_all(const struct mirror_watch *w, int64_t partitions);

/* Fills in the groups and whether they are complete. Returns false if the arena is full. */
bool group_status_describe(const struct mirror_watch *w, struct arena *a,
                           struct describe_mirrors_mirror *out);

struct group_problem {
    const char *kind;
    struct err detail; /* names one such group */
};

enum { GROUP_PROBLEM_KINDS = 3 };

/* At most one of each kind. Returns their number. */
size_t group_status_problems(const struct mirror_watch *w,
                             struct group_problem out[GROUP_PROBLEM_KINDS]);

#endif
