#include "broker/tiering/tiering_plan.h"

#include "broker/partition/retention.h"
#include "common/base/order.h"
#include "common/raft/host.h"

/* The small objects at the chain's end that one object may still replace. */
struct small_run {
    size_t n;
    uint64_t first_offset, size_bytes;
    int64_t span_ms;
};

static struct tiering_step propose(struct tiering_entry entry)
{
    return (struct tiering_step){ .kind = TIERING_PROPOSE, .entry = entry };
}

static struct tiering_step upload(struct upload_plan plan)
{
    return (struct tiering_step){ .kind = TIERING_UPLOAD, .upload = plan };
}

static const struct tiering_step nothing = { .kind = TIERING_WAIT };

/* ---- facts ---- */

static uint64_t local_start_offset(const struct tiering_view *v)
{
    return max_u64(v->manifest->local_start_offset, v->log_start_offset);
}

static bool has_remote_records(const struct tiering_view *v)
{
    return v->manifest->local_start_offset > v->log_start_offset;
}

static bool has_open_chain(const struct tiering_view *v)
{
    return v->manifest->chain.generation != 0 && !v->manifest->is_closed;
}

static bool may_copy(const struct tiering_view *v)
{
    return v->config->is_tiered && !v->config->is_upload_disabled && v->has_bucket;
}

static bool may_upload_now(const struct tiering_view *v)
{
    return may_copy(v) && !v->is_backing_off;
}

static uint64_t next_generation(const struct tiering_view *v)
{
    return max_u64(v->wall_ms > 0 ? (uint64_t)v->wall_ms : 0, v->manifest->newest_generation + 1);
}

/* Uploading a range again is safe only while the log holds it as it was written. */
static bool can_upload_again(const struct tiering_view *v, uint64_t first_offset)
{
    return !v->config->is_compacted && first_offset >= local_start_offset(v) &&
           first_offset >= v->clean_offset && first_offset >= v->discarded_end_offset;
}

/* Where the local part of the damaged object begins. */
static uint64_t repair_offset(const struct tiering_view *v)
{
    return max_u64(v->damaged->first_offset, local_start_offset(v));
}

static struct small_run find_small_run(const struct tiering_view *v)
{
    const struct object_chain *chain = &v->manifest->chain;
    struct small_run run = { .first_offset = chain->end_offset };
    int64_t span_max_ms = retention_period_ms(v->config), newest_ms = 0, oldest_ms = INT64_MAX;
    for (size_t i = chain->objects.n; i-- > 0 && run.n < TIERING_MERGE_OBJECTS_MAX;) {
        const struct remote_object *o = &chain->objects.at[i];
        uint64_t first_offset = max_u64(o->first_offset, v->log_start_offset);
        if (o->max_timestamp_ms > newest_ms) newest_ms = o->max_timestamp_ms;
        if (o->max_timestamp_ms < oldest_ms) oldest_ms = o->max_timestamp_ms;
        if (o->is_final || o->generation != chain->generation ||
            !can_upload_again(v, first_offset) || run.size_bytes >= v->object_bytes ||
            (span_max_ms != 0 && newest_ms - oldest_ms > span_max_ms))
            break;
        run = (struct small_run){ .n = run.n + 1,
                                  .first_offset = first_offset,
                                  .size_bytes = run.size_bytes + o->size_bytes,
                                  .span_ms = newest_ms - oldest_ms };
    }
    return run;
}

/* The records of open transactions cannot be uploaded yet. */
static uint64_t stable_waiting_bytes(const struct tiering_view *v)
{
    uint64_t end_offset = v->manifest->chain.end_offset;
    if (v->last_stable_offset <= end_offset) return 0;
    double share =
        (double)(v->last_stable_offset - end_offset) / (double)(v->high_watermark - end_offset);
    return (uint64_t)(share * (double)v->waiting_bytes);
}

/* ---- generations ---- */

/* The lost leader may have merged the small objects and deleted them, so they are uploaded again. */
static struct tiering_step plan_recovery(const struct tiering_view *v)
{
    return propose((struct tiering_entry){
        .kind = TIERING_ENTRY_RECOVER,
        .recover = { .generation = next_generation(v),
                     .has_lost_uploads = v->has_lost_uploads,
                     .first_offset = v->manifest->is_closed ? v->manifest->chain.end_offset
                                                            : find_small_run(v).first_offset } });
}

/* Compaction waits for uploads, but not for those that make no progress. */
static bool are_uploads_stalled(const struct tiering_view *v)
{
    return !may_copy(v) || (v->is_failing && v->failing_ms >= TIERING_OUTAGE_MS) ||
           (v->is_disk_low && (v->is_failing || v->waiting_bytes > v->object_bytes));
}

static bool must_close_chain(const struct tiering_view *v)
{
    if (!has_open_chain(v) || has_remote_records(v)) return false;
    uint64_t end_offset = v->manifest->chain.end_offset;
    return v->clean_offset > end_offset ||
           (v->damaged != NULL && !can_upload_again(v, repair_offset(v))) ||
           (v->config->is_compacted && v->last_stable_offset > end_offset &&
            are_uploads_stalled(v));
}

static bool is_compaction_urgent(const struct tiering_view *v)
{
    return v->config->is_compacted && v->is_disk_low;
}

static struct tiering_step plan_end_of_generation(const struct tiering_view *v)
{
    const struct manifest *m = v->manifest;
    bool is_rebuilding = m->rebuild.generation != 0;
    if (!v->config->is_tiered && v->config->deletes_on_disable &&
        (m->chain.generation != 0 || is_rebuilding))
        return propose((struct tiering_entry){ .kind = TIERING_ENTRY_DISABLE,
                                               .disable.metadata_version = v->metadata_version });
    if (is_rebuilding && m->rebuild_term == v->term &&
        m->rebuild.end_offset >= max_u64(m->rebuild_end_offset, m->chain.end_offset))
        return propose((struct tiering_entry){ .kind = TIERING_ENTRY_COMPLETE,
                                               .complete.generation = m->rebuild.generation });
    bool closes = must_close_chain(v);
    bool gives_up = m->rebuild_term != v->term || is_compaction_urgent(v) || !may_copy(v) ||
                    (v->config->is_compacted && are_uploads_stalled(v));
    if (closes || (is_rebuilding && gives_up))
        return propose((struct tiering_entry){ .kind = TIERING_ENTRY_ABANDON,
                                               .abandon.closes_chain = closes });
    return nothing;
}

/* Only the objects after the last rebuild count, because another rebuild would not merge the others. */
static bool has_many_small_objects(const struct tiering_view *v)
{
    const struct manifest *m = v->manifest;
    uint64_t bytes_per_object = min_u64(TIERING_REBUILD_BYTES_PER_OBJECT, v->object_bytes / 4);
    return m->chain.objects.n - chain_find(&m->chain, m->rebuild_end_offset) >
           TIERING_REBUILD_OBJECTS_MIN + v->local_bytes / bytes_per_object;
}

static bool is_rebuild_due(const struct tiering_view *v)
{
    const struct manifest *m = v->manifest;
    if (has_remote_records(v) || is_compaction_urgent(v)) return false;
    if (!has_open_chain(v)) return true;
    bool is_old = v->wall_ms - (int64_t)m->chain.generation >= TIERING_REBUILD_AGE_MS;
    bool has_changed =
        m->chain.end_offset > m->rebuild_end_offset || m->chain.size_bytes > v->local_bytes;
    return v->config->is_compacted && (m->chain.size_bytes > 2 * v->local_bytes + v->object_bytes ||
                                       (is_old && has_changed) || has_many_small_objects(v));
}

/* A rebuild pauses compaction, so a probe first shows that the bucket takes writes. */
static struct tiering_step plan_new_generation(const struct tiering_view *v)
{
    const struct manifest *m = v->manifest;
    bool may_have_lost_uploads = v->was_restored || v->term > REFOUND_TERMS_MISSED_MAX;
    if (m->rebuild.generation != 0 || (v->high_watermark == 0 && !may_have_lost_uploads))
        return nothing;
    bool is_log_as_written = !v->config->is_compacted && v->clean_offset <= v->log_start_offset;
    if (m->chain.generation == 0 && is_log_as_written)
        return propose((struct tiering_entry){
            .kind = TIERING_ENTRY_BEGIN, .begin = { next_generation(v), v->metadata_version } });
    if (!is_rebuild_due(v)) return nothing;
    if (!v->has_probed) return (struct tiering_step){ .kind = TIERING_PROBE };
    return propose((struct tiering_entry){
        .kind = TIERING_ENTRY_REBUILD, .rebuild = { next_generation(v), v->metadata_version } });
}

/* ---- uploads ---- */

static struct tiering_step merge(const struct tiering_view *v, struct small_run run,
                                 uint64_t end_offset_max)
{
    const struct object_chain *chain = &v->manifest->chain;
    bool grows = end_offset_max > chain->end_offset;
    return upload((struct upload_plan){
        .kind = UPLOAD_MERGE,
        .generation = chain->generation,
        .first_offset = run.first_offset,
        .end_offset_min = chain->end_offset,
        .end_offset_max = end_offset_max,
        .expected_bytes = run.size_bytes + (grows ? stable_waiting_bytes(v) : 0),
        .span_ms = retention_period_ms(v->config),
        .is_final = true,
    });
}

static struct tiering_step append(const struct tiering_view *v, const struct object_chain *chain,
                                  uint64_t expected_bytes)
{
    if (chain->objects.n >= CHAIN_OBJECTS_MAX) return nothing;
    return upload((struct upload_plan){
        .kind = UPLOAD_APPEND,
        .generation = chain->generation,
        .first_offset = chain->end_offset,
        .end_offset_min = chain->end_offset + 1,
        .end_offset_max = UINT64_MAX,
        .expected_bytes = expected_bytes,
        .span_ms = retention_period_ms(v->config),
        .is_final = v->config->is_compacted || chain == &v->manifest->rebuild,
    });
}

static struct tiering_step plan_repair(const struct tiering_view *v)
{
    const struct object_chain *chain = &v->manifest->chain;
    if (v->damaged == NULL || !has_open_chain(v) || !can_upload_again(v, repair_offset(v)))
        return nothing;
    uint64_t end_offset = chain_object_end(chain, chain_find(chain, v->damaged->first_offset));
    return upload((struct upload_plan){
        .kind = UPLOAD_REPAIR,
        .generation = v->damaged->generation,
        .first_offset = repair_offset(v),
        .end_offset_min = end_offset,
        .end_offset_max = end_offset,
        .expected_bytes = v->damaged->size_bytes,
        .is_final = v->damaged->is_final,
        .damaged_nonce = v->damaged->nonce,
    });
}

static struct tiering_step plan_chain_upload(const struct tiering_view *v)
{
    const struct object_chain *chain = &v->manifest->chain;
    if (!has_open_chain(v)) return nothing;
    struct small_run run = v->is_disk_low ? (struct small_run){ .n = 0 } : find_small_run(v);
    int64_t span_max_ms = retention_period_ms(v->config);
    if (run.n == TIERING_MERGE_OBJECTS_MAX ||
        (run.n > 1 && span_max_ms != 0 && run.span_ms >= span_max_ms - span_max_ms / 4))
        return merge(v, run, chain->end_offset);
    if (v->last_stable_offset <= chain->end_offset) return nothing;
    uint64_t waiting_bytes = stable_waiting_bytes(v);
    bool is_full = run.size_bytes + waiting_bytes >= v->object_bytes;
    if (is_full && run.n > 0) return merge(v, run, UINT64_MAX);
    bool is_late = v->has_inherited_backlog || v->is_hurried || v->lag_ms >= v->upload_every_ms ||
                   (v->is_disk_low && v->lag_ms >= TIERING_LOW_DISK_UPLOAD_MS);
    return is_full || is_late ? append(v, chain, waiting_bytes) : nothing;
}

static struct tiering_step plan_upload(const struct tiering_view *v)
{
    const struct manifest *m = v->manifest;
    struct tiering_step step = plan_repair(v);
    if (step.kind != TIERING_WAIT) return step;
    step = plan_chain_upload(v);
    bool can_rebuild = m->rebuild.generation != 0 &&
                       v->last_stable_offset >= m->rebuild_end_offset &&
                       v->last_stable_offset > m->rebuild.end_offset;
    if (can_rebuild && (v->prefers_rebuild || step.kind == TIERING_WAIT))
        return append(v, &m->rebuild, v->local_bytes);
    return step;
}

/* ---- the local start offset ---- */

static struct tiering_step plan_local_start(const struct tiering_view *v)
{
    const struct manifest *m = v->manifest;
    if (!v->config->is_tiered || v->config->is_compacted || !v->has_bucket || !has_open_chain(v) ||
        m->rebuild.generation != 0)
        return nothing;
    uint64_t offset = v->is_disk_low ? m->chain.end_offset : v->expired_offset;
    offset = min_u64(min_u64(offset, m->chain.end_offset), v->needed_offset);
    if (v->damaged != NULL) offset = min_u64(offset, v->damaged->first_offset);
    if (offset <= local_start_offset(v)) return nothing;
    struct small_run run = find_small_run(v);
    if (run.n > 1 && offset > run.first_offset && !v->is_disk_low && may_upload_now(v))
        return merge(v, run, m->chain.end_offset);
    /* If this leader runs from a snapshot, a later merge or purge may have deleted its objects. */
    size_t i = chain_find(&m->chain, local_start_offset(v));
    if (v->awaits_listing && !v->is_disk_low && m->chain.objects.at[i].term != v->term)
        return nothing;
    return propose(
        (struct tiering_entry){ .kind = TIERING_ENTRY_LOCAL_START, .local_start.offset = offset });
}

struct tiering_entry tiering_plan_release(const struct tiering_view *v)
{
    uint64_t newest = v->manifest->newest_generation;
    return (struct tiering_entry){ .kind = TIERING_ENTRY_RELEASE,
                                   .release.generation =
                                       newest != 0 ? newest : next_generation(v) };
}

struct tiering_step tiering_plan(const struct tiering_view *v)
{
    /* An earlier leader has acted on newer settings than this broker knows. */
    if (v->metadata_version < v->manifest->metadata_version) return nothing;
    if (v->has_lost_uploads || manifest_needs_recovery(v->manifest, v->term))
        return plan_recovery(v);
    struct tiering_step step = plan_end_of_generation(v);
    if (step.kind == TIERING_WAIT) step = plan_local_start(v);
    if (step.kind != TIERING_WAIT || !may_upload_now(v)) return step;
    step = plan_new_generation(v);
    return step.kind != TIERING_WAIT ? step : plan_upload(v);
}
