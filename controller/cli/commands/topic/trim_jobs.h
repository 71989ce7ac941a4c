/* Finds the unfinished jobs and unread records that a command is about to delete. */
#ifndef FLOTILLA_CLI_TRIM_JOBS_H
#define FLOTILLA_CLI_TRIM_JOBS_H

#include "controller/cli/client/offsets.h"

/* The plan for one partition. */
struct trim {
    int32_t partition;
    int64_t previous_start, start, end;
};

/* Warns of each group that would lose some. It never fails, because a trim must work while the
 * coordinators do not. For a queue, it also warns if it finds no group or may have missed one. */
void trim_jobs_warn(const struct offsets *o, const struct trim *trims, uint32_t n);
/* False if no share group or subscription is known to read the topic, and none can have been missed. */
bool trim_jobs_may_exist(const struct offsets *o);

#endif
