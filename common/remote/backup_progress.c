#include "common/remote/backup_progress.h"

#include <inttypes.h>
#include <string.h>

uint64_t backup_jobs_serial(struct backup_jobs *jobs, const struct backup_job *job)
{
    if (job->kind == BACKUP_JOB_KIND_NONE) return 0;
    size_t i = 0;
    while (i + 1 < BACKUP_JOBS_MAX && jobs->recent[i].id != job->id) i++;
    struct backup_job_serial found = jobs->recent[i];
    if (found.id != job->id || found.serial == 0)
        found = (struct backup_job_serial){ job->id, ++jobs->last_serial };
    memmove(jobs->recent + 1, jobs->recent, i * sizeof found);
    jobs->recent[0] = found;
    return found.serial;
}

struct backup_progress backup_progress_none(void)
{
    return (struct backup_progress){ .delay = slice_of_text(""), .fault = slice_of_text("") };
}

void backup_progress_add(struct backup_progress *sum, const struct backup_progress *part)
{
    if (part->delay.n > 0 && (sum->delay.n == 0 || part->age_ms > sum->age_ms))
        sum->delay = part->delay;
    if (sum->fault.n == 0) sum->fault = part->fault;
    if (part->age_ms > sum->age_ms) sum->age_ms = part->age_ms;
    sum->partitions += part->partitions;
    sum->unreported += part->unreported;
    sum->pending += part->pending;
    sum->faults += part->faults;
    sum->offsets += part->offsets;
    sum->waiting_offsets += part->waiting_offsets;
    sum->offloaded += part->offloaded;
    sum->groups += part->groups;
    sum->size_bytes += part->size_bytes;
    sum->read_bytes += part->read_bytes;
}

bool backup_health_is_done(const struct backup_health *h)
{
    return h->records.pending + h->offsets.pending + h->metadata.pending == 0;
}

struct backup_part backup_health_part(const struct backup_health *h, size_t i)
{
    const struct backup_part parts[BACKUP_PARTS] = { { "records", &h->records },
                                                     { "offsets", &h->offsets },
                                                     { "metadata", &h->metadata } };
    return parts[i];
}

bool backup_part_is_late(struct backup_part part, uint64_t age_max_ms, struct err *why)
{
    const struct backup_progress *p = part.progress;
    if (p->age_ms <= age_max_ms) return false;
    err_set(why, "a restore would lose the %s of the last %" PRIu64 " s%s%.*s", part.name,
            p->age_ms / 1000, p->delay.n > 0 ? ": " : "", (int)p->delay.n,
            (const char *)p->delay.at);
    return true;
}
