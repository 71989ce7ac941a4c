#include "broker/tiering/tiering_backup.h"

#include "broker/tiering/tiering_impl.h"
#include "broker/tiering/tiering_status.h"

/* `tp` may be NULL. The records below the log start offset need no upload. */
static uint64_t restorable_end_offset(const struct tiered_partition *tp,
                                      const struct partition_facts *facts)
{
    bool has_chain = tp != NULL && tp->leader != NULL && tp->manifest.chain.generation != 0 &&
                     janitor_has_marked(tp->janitor) &&
                     !manifest_needs_recovery(&tp->manifest, facts->term);
    return has_chain ? tp->manifest.chain.end_offset : facts->log_start_offset;
}

struct upload_progress tiering_upload_progress(const struct tiering_service *s, struct partition *p,
                                               uint64_t urgent_end_offset)
{
    const struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (tp != NULL && tp->leader != NULL) tiering_leader_hurry(tp->leader, urgent_end_offset);
    uint64_t end_offset = restorable_end_offset(tp, &facts);
    bool has_objects = tp != NULL && end_offset > facts.log_start_offset;
    return (struct upload_progress){
        /* A partition that is being restored has no new records that an offset could wait for. */
        .high_watermark = partition_is_restoring(p) ? 0 : facts.high_watermark,
        .restorable_end_offset = end_offset,
        .generation = has_objects ? tp->manifest.chain.generation : 0,
        .metadata_version = cluster_version(s->opts.cluster),
        .needed_version = tp != NULL ? tp->manifest.metadata_version : 0,
    };
}

void tiering_seal(struct partition *p)
{
    enum { SEAL_MS = 10000 };
    if (!partition_spec(p)->config.is_tiered) return;
    struct tiered_partition *tp = partition_extension_attach(p, EXTENSION_TIERING);
    tp->sealed_until_ms = env_now_ms(tiered_env(tp)) + SEAL_MS;
}

bool tiering_hurry_before_trim(struct partition *p, uint64_t offset)
{
    const struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    const struct topic_config *config = &partition_spec(p)->config;
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (tp == NULL || tp->leader == NULL || tp->service->opts.bucket == NULL ||
        !config->is_tiered || config->is_upload_disabled || offset > facts.high_watermark ||
        offset <= facts.log_start_offset || offset <= tp->manifest.chain.end_offset ||
        replica_has_low_voter(partition_replica(p)))
        return false;
    tiering_leader_hurry(tp->leader, offset);
    return true;
}

/* By their timestamps, the records from this offset on are at least so old. */
static uint64_t backlog_age_ms(const struct tiered_partition *tp, uint64_t offset)
{
    const struct rlog *log = replica_log(partition_replica(tp->partition));
    if (log == NULL) return 0;
    size_t n, i = 0;
    struct rlog_segment_facts *segments = rlog_all_segments(log, &n);
    int64_t written_ms = -1, wall_ms = env_wall_ms(tiered_env(tp));
    while (i < n && segments[i].offset_end <= offset) i++;
    if (i < n)
        written_ms = segments[i].offset_base >= offset ? segments[i].timestamp_first_ms
                                                       : segments[i].timestamp_max_ms;
    free(segments);
    return written_ms > 0 && written_ms < wall_ms ? (uint64_t)(wall_ms - written_ms) : 0;
}

static struct backup_progress known_progress(const struct tiered_partition *tp,
                                             const struct partition_facts *facts)
{
    const struct tiering_status status = tiering_status(tp->partition);
    uint64_t end_offset = restorable_end_offset(tp, facts);
    struct backup_progress p = backup_progress_none();
    p.partitions = 1;
    p.offsets = end_offset - facts->log_start_offset;
    p.waiting_offsets = facts->high_watermark > end_offset ? facts->high_watermark - end_offset : 0;
    p.offloaded = status.local_start_offset > facts->log_start_offset;
    p.size_bytes = tp->manifest.chain.size_bytes;
    p.age_ms = janitor_unmarked_ms(tp->janitor);
    if (status.upload_lag_ms > (int64_t)p.age_ms) p.age_ms = (uint64_t)status.upload_lag_ms;
    if (status.upload_lag_ms >= 0 && tiering_leader_has_backlog(tp->leader)) {
        uint64_t age_ms = backlog_age_ms(tp, status.uploaded_end_offset);
        if (age_ms > p.age_ms) p.age_ms = age_ms;
    }
    if (p.waiting_offsets > 0) p.delay = slice_of_text(status.error);
    const char *fault = tp->damage_text != NULL ? tp->damage_text : archived_fault(tp);
    if (fault == NULL) fault = partition_verifier_refusal(tp);
    p.faults = fault != NULL;
    if (fault != NULL) p.fault = slice_of_text(fault);
    return p;
}

static struct backup_progress progress_of_restore(const struct backup_job *job)
{
    struct backup_progress p = backup_progress_none();
    p.partitions = p.unreported = 1;
    p.pending = job->kind != BACKUP_JOB_KIND_NONE;
    p.delay = slice_of_text("it is being restored from the bucket");
    return p;
}

bool tiering_backup_report(struct partition *p, const struct backup_job *job,
                           struct backup_progress *out)
{
    struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (tp != NULL && tp->restorer != NULL) {
        *out = progress_of_restore(job);
        return true;
    }
    if (tp == NULL || tp->leader == NULL || !facts.is_serving || tiered_topic(tp) == NULL ||
        tp->service->opts.bucket == NULL)
        return false;
    uint64_t serial = backup_jobs_serial(&tp->service->jobs, job);
    *out = known_progress(tp, &facts);
    if (job->kind == BACKUP_JOB_KIND_UPLOAD && !partition_spec(p)->config.is_upload_disabled) {
        uint64_t target_offset = tiering_leader_upload_now(tp->leader, serial);
        uint64_t end_offset = restorable_end_offset(tp, &facts);
        out->pending = end_offset < target_offset;
        out->waiting_offsets = out->pending > 0 ? target_offset - end_offset : 0;
        const char *delay = tiering_leader_transaction_delay(tp->leader, 0);
        if (out->pending > 0 && out->delay.n == 0 && delay != NULL)
            out->delay = slice_of_text(delay);
        out->pending |= !janitor_mark_now(tp->janitor, serial);
    } else if (job->kind >= BACKUP_JOB_KIND_LIST) {
        partition_verifier_report(tp, job->kind, serial, out);
    }
    return true;
}
