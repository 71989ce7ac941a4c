/* What becomes of a partition's old records: where its log should start (the leader's decision, which all
 * follow), when a file ends so that it can go or be compacted, and whether it is to be compacted (each
 * replica's own matter). */
#include <stdlib.h>

#include "broker/partition/compactor.h"
#include "broker/partition/partition_dedup.h"
#include "broker/partition/partition_impl.h"
#include "broker/partition/partition_queue.h"
#include "common/base/array.h"

static struct rlog *log_of(const struct partition *p)
{
    return p->replica != NULL && !p->is_ended ? replica_log(p->replica) : NULL;
}

struct rlog_options partition_log_options(const struct topic_config *config)
{
    return (struct rlog_options){ .segment_bytes = (uint64_t)config->segment_bytes,
                                  .segment_ms = retention_roll_age_ms(config),
                                  .compacted_period_ms = retention_period_ms(config) };
}

/* ---- erasing records below the log start offset ---- */

/* A smaller log that DeleteRecords has emptied waits for the next retention check, because some
 * applications empty their topics every few seconds. */
#define ERASE_AT_ONCE_BYTES MIB(8)

static bool has_records(const struct rlog_segment_facts *s)
{
    return s->offset_end > s->offset_base;
}

static void roll_if_emptied(const struct partition *p, struct rlog *log)
{
    struct rlog_segment_facts active = rlog_active_segment(log);
    if (has_records(&active) && active.offset_end <= partition_local_start_offset(p))
        rlog_roll(log);
}

/* A busy queue or staging partition never runs empty, so its finished records would stay on the disk
 * until the segment reaches segment.bytes. */
static void roll_if_draining(const struct partition *p, struct rlog *log)
{
    if (!p->spec.config.has_queue_retention && !extensions_replace_retention(p)) return;
    struct rlog_segment_facts active = rlog_active_segment(log);
    if (active.offset_base < p->log_start_offset && active.size_bytes > ERASE_AT_ONCE_BYTES)
        rlog_roll(log);
}

/* Asks Raft to drop the finished segments that hold only deleted or remote records. */
static void drop_deleted_segments(struct partition *p, const struct rlog *log)
{
    size_t n;
    uint64_t end_index = 0, start_offset = partition_local_start_offset(p);
    struct rlog_segment_facts *segments = rlog_all_segments(log, &n);
    for (size_t i = 0; i + 1 < n && segments[i].offset_end <= start_offset; i++)
        if (has_records(&segments[i])) end_index = segments[i].last_index + 1;
    free(segments);
    if (end_index == 0) return;
    replica_checkpoint(p->replica, start_offset);
    replica_release_below(p->replica, end_index);
}

void partition_after_trim(struct partition *p)
{
    struct rlog *log = log_of(p);
    struct rlog_facts facts;
    if (log == NULL) return;
    rlog_facts(log, &facts);
    if (facts.size_bytes > ERASE_AT_ONCE_BYTES) roll_if_emptied(p, log);
    roll_if_draining(p, log);
    drop_deleted_segments(p, log);
}

/* The segment with offsets on both sides of the log start offset. */
static bool find_partial_segment(const struct partition *p, const struct rlog *log,
                                 struct rlog_segment_facts *out)
{
    size_t n, i = 0;
    struct rlog_segment_facts *segments = rlog_all_segments(log, &n);
    while (i + 1 < n && segments[i].offset_end <= p->log_start_offset) i++;
    *out = segments[i];
    free(segments);
    return out->offset_base < p->log_start_offset && p->log_start_offset < out->offset_end;
}

/* DeleteRecords can name any offset, and followers roll their segments at other offsets than the
 * leader. The compactor rewrites the segment that is left with deleted records. */
static void schedule_purge(struct partition *p, struct rlog *log, int64_t wall_ms)
{
    struct cleaning_state *c = &p->cleaning;
    struct rlog_segment_facts partial;
    uint64_t now_ms = env_now_ms(p->shard->env);
    if (p->log_start_offset <= c->purged_offset || !find_partial_segment(p, log, &partial)) {
        c->partial_since_ms = c->purge_offset = 0;
        return;
    }
    if (c->partial_since_ms == 0 || partial.offset_base != c->partial_offset_base) {
        c->partial_offset_base = partial.offset_base;
        c->partial_since_ms = now_ms;
    }
    partition_date_segments(p, &partial, 1, wall_ms);
    if (!retention_purge_is_due(&partial, &p->spec.config, now_ms - c->partial_since_ms,
                                partition_time(p, wall_ms).earliest_ms))
        return;
    c->purge_offset = p->log_start_offset;
    if (partial.first_index == rlog_active_segment(log).first_index) rlog_roll(log);
}

/* ---- compacting a queue ---- */

/* While the log start offset moves, it frees the disk without any copying. A follower's checks are not
 * in step with the leader's, so one unchanged offset proves nothing. */
static bool needs_queue_compaction(const struct partition *p)
{
    const struct topic_config *config = &p->spec.config;
    if (!config->has_queue_retention || !config->is_deleted) return false;
    return p->cleaning.unchanged_checks >= 2 ||
           offset_set_end(partition_discarded(p)) > p->log_start_offset;
}

static void describe_queue(const struct partition *p, struct cleaning_log *out)
{
    out->discarded = partition_discarded(p);
    out->erased = &p->cleaning.erased;
    out->is_disk_low = p->shard->is_disk_low;
}

static void schedule_queue_compaction(struct partition *p, struct rlog *log)
{
    struct cleaning_state *c = &p->cleaning;
    c->unchanged_checks =
        c->checked_start_offset == p->log_start_offset ? c->unchanged_checks + 1 : 0;
    c->checked_start_offset = p->log_start_offset;
    if (p->log_start_offset >= offset_set_end(&c->erased)) offset_set_close(&c->erased);
    if (!needs_queue_compaction(p)) return;
    /* The active segment of a busy queue always ends above the last stable offset. */
    struct cleaning_log of = { .last_stable_offset = UINT64_MAX };
    struct rlog_segment_facts *segments = rlog_all_segments(log, &of.n);
    of.segments = segments;
    describe_queue(p, &of);
    size_t n = cleaning_queue_segments(&of, &p->spec.config);
    free(segments);
    if (n == of.n) rlog_roll(log);
    if (n > 0 && p->shard->compactor != NULL) compactor_wake(p->shard->compactor);
}

/* ---- retention ---- */

static void on_retained(struct partition_trim *t, enum status result)
{
    t->partition->is_retaining = false;
}

/* A staging partition or a queue needs no record below `unneeded_offset`, but its copies do. Those
 * records stay until the next check, so that mirrors can fetch them, and until they are uploaded. */
static uint64_t early_log_start(struct partition *p, uint64_t unneeded_offset)
{
    uint64_t start = p->cleaning.unneeded_offset;
    p->cleaning.unneeded_offset = unneeded_offset;
    if (append_check_place(p) == STATUS_DISK_FULL) return unneeded_offset;
    if (unneeded_offset < start) start = unneeded_offset;
    uint64_t uploaded_offset = partition_queue_uploaded_offset(p);
    return uploaded_offset < start ? uploaded_offset : start;
}

struct rlog_segment_facts *partition_retained_segments(const struct partition *p, size_t *n)
{
    struct rlog_segment_facts *segments = rlog_all_segments(log_of(p), n);
    void *state;
    const struct remote_log *remote = remote_log_of(p, &state);
    /* The objects of a compacted topic are a backup, and are larger than its log. */
    bool has_remote_records = partition_local_start_offset(p) > p->log_start_offset;
    if (remote != NULL && (!p->spec.config.is_compacted || has_remote_records))
        remote->add_objects(state, &segments, n);
    return segments;
}

uint64_t partition_offsets_beyond_retention(const struct partition *p,
                                            const struct topic_config *limits, int64_t wall_ms)
{
    const struct rlog *log = log_of(p);
    if (log == NULL || (limits->retention_ms < 0 && limits->retention_bytes < 0)) return 0;
    size_t n;
    struct rlog_segment_facts *present = partition_retained_segments(p, &n);
    struct rlog_segment_facts *rolled = ARRAY_RESIZE(present, n + 1);
    rolled[n] = (struct rlog_segment_facts){ .size_bytes = 0 };
    uint64_t start = retention_log_start(rolled, n + 1, limits, p->log_start_offset, UINT64_MAX,
                                         partition_retention_age(p, limits->retention_ms, wall_ms));
    free(rolled);
    return start - p->log_start_offset;
}

/* A gap in the bucket makes the records before it unrestorable, although their results may not be
 * uploaded yet. Retention therefore gives an upload until the next check. */
static uint64_t start_after_upload(struct partition *p, uint64_t start)
{
    uint64_t previous = p->cleaning.expired_offset;
    p->cleaning.expired_offset = start;
    void *state;
    const struct remote_log *remote = remote_log_of(p, &state);
    return remote != NULL && previous < start && remote->hurry_before_trim(p, start) ? previous
                                                                                     : start;
}

/* Unlike ordinary retention, it ignores retention.bytes. The share groups finish and count the records
 * below the new log start offset. */
static void expire_unfinished(struct partition *p, int64_t wall_ms)
{
    if (queue_has_missed_setting(p)) return; /* the period may have been removed */
    struct topic_config limits = topic_config_default();
    limits.retention_ms = p->spec.config.role.period_ms;
    uint64_t start = p->log_start_offset + partition_offsets_beyond_retention(p, &limits, wall_ms);
    uint64_t stable = partition_last_stable_offset(p), needed = extensions_first_needed_offset(p);
    if (stable < start) start = stable;
    if (needed < start) start = needed;
    partition_retain_from(p, start_after_upload(p, start));
}

/* Lowers `start` to the segment with the first spared record, as far as retention.bytes allows. */
static uint64_t spare_unfinished(const struct partition *p, uint64_t start, int64_t wall_ms)
{
    uint64_t spared = partition_first_spared_offset(p);
    if (start <= spared) return start;
    struct topic_config by_size = p->spec.config;
    by_size.retention_ms = -1;
    struct retention_age age = partition_retention_age(p, p->spec.config.retention_ms, wall_ms);
    size_t n;
    struct rlog_segment_facts *segments = partition_retained_segments(p, &n);
    uint64_t kept =
        retention_log_start(segments, n, &p->spec.config, p->log_start_offset, spared, age);
    kept = retention_log_start(segments, n, &by_size, kept, start, age);
    free(segments);
    ASSERT(kept <= start);
    return kept;
}

/* Where the leader wants the log to start. */
static uint64_t wanted_log_start(struct partition *p, int64_t wall_ms)
{
    uint64_t limit = partition_last_stable_offset(p), needed = extensions_first_needed_offset(p);
    if (needed < limit) limit = needed;
    if (extensions_replace_retention(p)) return early_log_start(p, limit);
    if (p->spec.config.has_queue_retention) {
        uint64_t unfinished = queue_first_unfinished_offset(p);
        return early_log_start(p, unfinished < limit ? unfinished : limit);
    }
    if (!p->spec.config.is_deleted) return p->log_start_offset;
    size_t n;
    struct rlog_segment_facts *segments = partition_retained_segments(p, &n);
    uint64_t start =
        retention_log_start(segments, n, &p->spec.config, p->log_start_offset, limit,
                            partition_retention_age(p, p->spec.config.retention_ms, wall_ms));
    free(segments);
    return start_after_upload(p, start);
}

void partition_retain(struct partition *p, int64_t wall_ms)
{
    struct rlog *log = log_of(p);
    if (log == NULL) return;
    if (p->spec.config.role.deduplicates) dedup_check(p);
    roll_if_emptied(p, log);
    drop_deleted_segments(p, log);
    if (!extensions_replace_retention(p)) schedule_purge(p, log, wall_ms);
    schedule_queue_compaction(p, log);
    void *state;
    const struct remote_log *remote = remote_log_of(p, &state);
    if (remote != NULL) remote->on_retention_check(state);
    if (!p->is_serving || partition_is_restoring(p)) return;
    arrival_log_sample(p, wall_ms);
    if (p->is_retaining) return;
    if (p->spec.config.role.has_period && p->spec.config.is_deleted) expire_unfinished(p, wall_ms);
    uint64_t start = wanted_log_start(p, wall_ms);
    if (p->spec.config.has_queue_retention || p->spec.config.is_dead_letter_topic ||
        partition_extension(p, EXTENSION_SHARE) != NULL)
        queue_on_retention_check(p, start);
    if (!partition_may_be_queue(p)) partition_retain_from(p, spare_unfinished(p, start, wall_ms));
}

void partition_retain_from(struct partition *p, uint64_t start)
{
    if (p->spec.config.is_retention_paused) return;
    uint64_t kept_offset = partition_dedup_kept_offset(p);
    if (kept_offset < start) start = kept_offset;
    if (p->is_retaining || start <= p->log_start_offset) return;
    TRACE_INFO(p->shard->env->trace,
               "retention advanced the log start offset partition=%s-%d offset=%llu previous=%llu",
               p->spec.topic, p->spec.id.partition, (unsigned long long)start,
               (unsigned long long)p->log_start_offset);
    p->is_retaining = true;
    p->retention = (struct partition_trim){ .offset = start, .cb = on_retained };
    partition_trim_start(p, &p->retention);
}

uint64_t partition_next_log_start(const struct partition *p)
{
    bool is_moving =
        p->is_retaining && p->retention.is_proposed && p->retention.offset > p->log_start_offset;
    return is_moving ? p->retention.offset : p->log_start_offset;
}

bool partition_starts_by_retention(const struct partition *p)
{
    return p->retention.is_proposed && p->retention.offset == p->log_start_offset;
}

/* ---- the active segment ---- */

/* A segment that existed at the first check is as old as its first record; without a timestamp it
 * counts as old, so that restarts cannot postpone its deadline. Later segments age by the monotonic
 * clock. Wrong timestamps and clock jumps therefore cause at most one early roll per start. */
static int64_t age_ms(struct partition *p, const struct rlog_segment_facts *active, int64_t wall_ms)
{
    struct cleaning_state *c = &p->cleaning;
    int64_t now_ms = (int64_t)env_now_ms(p->shard->env);
    if (active->first_index != c->active_first_index) {
        int64_t first_ms = active->timestamp_first_ms > 0 ? active->timestamp_first_ms : 0;
        bool is_found = c->active_first_index == 0 && first_ms < wall_ms;
        c->active_first_index = active->first_index;
        c->active_since_ms = now_ms - (is_found ? wall_ms - first_ms : 0);
    }
    return now_ms - c->active_since_ms;
}

void partition_roll_if_due(struct partition *p, int64_t wall_ms)
{
    struct rlog *log = log_of(p);
    if (log == NULL) return;
    struct rlog_segment_facts active = rlog_active_segment(log);
    if (!has_records(&active)) return;
    const struct topic_config *config = &p->spec.config;
    bool is_old = age_ms(p, &active, wall_ms) >= retention_roll_age_ms(config);
    int64_t now_ms = partition_time(p, wall_ms).earliest_ms;
    partition_date_segments(p, &active, 1, wall_ms);
    bool is_expired = config->is_deleted && config->retention_ms >= 0 &&
                      active.timestamp_max_ms >= 0 &&
                      now_ms - active.timestamp_max_ms > config->retention_ms;
    if (is_old || is_expired || retention_exceeds_local(&active, config, now_ms)) rlog_roll(log);
}

/* ---- compaction ---- */

/* How long a leader keeps entries for an offline follower: no longer than a deadline allows. */
static uint64_t follower_wait_ms(const struct partition *p)
{
    if (p->spec.config.has_queue_retention && p->shard->is_disk_low) return 0;
    return p->cleaning.purge_offset != 0 ? 0 : (uint64_t)p->spec.config.max_compaction_lag_ms;
}

/* The bucket must get every tombstone before compaction may remove it. */
static void hold_back_for_uploads(const struct partition *p, struct cleaning_log *log,
                                  struct topic_config *config)
{
    void *state;
    const struct remote_log *remote = remote_log_of(p, &state);
    if (remote == NULL || !config->is_compacted) return;
    uint64_t end_offset = remote->compaction_end_offset(state);
    if (end_offset == 0)
        config->is_compacted = false;
    else if (end_offset < log->last_stable_offset)
        log->last_stable_offset = end_offset;
}

/* A subscribed queue gets every record, also one that a later record replaces. */
static void hold_back_for_subscriptions(const struct partition *p, struct cleaning_log *log)
{
    const void *state = partition_extension(p, EXTENSION_SHARE);
    if (state == NULL || !p->spec.config.is_compacted) return;
    uint64_t end_offset =
        extension_type_of(p, EXTENSION_SHARE)->queue_readers->first_unforwarded_offset(state);
    if (end_offset < log->last_stable_offset) log->last_stable_offset = end_offset;
}

struct cleaning partition_cleaning(const struct partition *p, int64_t wall_ms)
{
    struct rlog *log = log_of(p);
    bool is_queue = needs_queue_compaction(p);
    bool may_have_work = is_queue || p->spec.config.is_compacted || p->cleaning.purge_offset != 0;
    if (log == NULL || !may_have_work) return (struct cleaning){ .below_index = 0 };
    if (env_now_ms(p->shard->env) < p->cleaning.rests_until_ms)
        return (struct cleaning){ .failure = p->cleaning.failure };
    struct rlog_facts facts;
    rlog_facts(log, &facts);
    struct cleaning_log of = { .clean_offset = facts.clean_offset,
                               .below_index =
                                   replica_compact_below(p->replica, follower_wait_ms(p)),
                               .last_stable_offset = partition_last_stable_offset(p),
                               .purge_offset = p->cleaning.purge_offset };
    struct topic_config config = p->spec.config;
    hold_back_for_uploads(p, &of, &config);
    hold_back_for_subscriptions(p, &of);
    if (is_queue) describe_queue(p, &of);
    struct rlog_segment_facts *segments = rlog_all_segments(log, &of.n);
    of.segments = segments;
    if (config.min_compaction_lag_ms > 0) partition_date_segments(p, segments, of.n, wall_ms);
    struct cleaning plan = cleaning_plan(&of, &config, partition_time(p, wall_ms).earliest_ms);
    free(segments);
    if (plan.below_index != 0) plan.failure = p->cleaning.failure;
    return plan;
}

uint64_t partition_note_cleaning(struct partition *p, enum status result)
{
    uint64_t now_ms = env_now_ms(p->shard->env);
    if (p->cleaning.failure == STATUS_OK) p->cleaning.failing_since_ms = now_ms;
    if (result != STATUS_CANCELED) p->cleaning.failure = result;
    return now_ms - p->cleaning.failing_since_ms;
}

void partition_rest_cleaning(struct partition *p, uint64_t ms)
{
    p->cleaning.rests_until_ms = env_now_ms(p->shard->env) + ms;
}

void partition_purged(struct partition *p, uint64_t offset)
{
    struct cleaning_state *c = &p->cleaning;
    c->purged_offset = offset;
    c->partial_since_ms = 0;
    if (c->purge_offset <= offset) c->purge_offset = 0;
}
