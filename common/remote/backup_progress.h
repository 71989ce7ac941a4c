/* What the uploaders of records, offsets and metadata share: the order of the operator's jobs, and
 * sums of their progress (proto/schema/control/backup_health.schema). Nothing here has effects. */
#ifndef FLOTILLA_COMMON_REMOTE_BACKUP_PROGRESS_H
#define FLOTILLA_COMMON_REMOTE_BACKUP_PROGRESS_H

#include "common/base/err.h"
#include "proto/gen/backup_health.h"

enum {
    BACKUP_JOBS_MAX = 32
}; /* beyond that, the job that was polled least recently starts again */

/* Numbers the jobs in the order in which a node first sees them. Work that was begun for one serial
 * number satisfies all lower ones, so no clocks are compared. All zeros is empty. */
struct backup_jobs {
    struct backup_job_serial {
        uint64_t id, serial;
    } recent[BACKUP_JOBS_MAX];
    uint64_t last_serial;
};

/* 0 for the kind `none`. */
uint64_t backup_jobs_serial(struct backup_jobs *jobs, const struct backup_job *job);

struct backup_progress backup_progress_none(void);
/* The sum borrows the part's texts. */
void backup_progress_add(struct backup_progress *sum, const struct backup_progress *part);
/* Whether the job that the health was reported for has ended, with or without faults. */
bool backup_health_is_done(const struct backup_health *h);

enum { BACKUP_PARTS = 3 };

struct backup_part {
    const char *name; /* "records", "offsets" or "metadata" */
    const struct backup_progress *progress;
};
struct backup_part backup_health_part(const struct backup_health *h, size_t i);
/* Whether the part is older than `age_max_ms`. If so, `why` says that, and what holds it up. */
bool backup_part_is_late(struct backup_part part, uint64_t age_max_ms, struct err *why);

#endif
