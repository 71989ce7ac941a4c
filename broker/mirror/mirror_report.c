/* What a broker's leaders say about their mirrored partitions, to the controllers and as metrics. */
#include "proto/gen/mirror_report.h"

#include <inttypes.h>

#include "broker/mirror/mirror_impl.h"
#include "broker/mirror/mirror_state.h"
#include "broker/partition/partition_queue.h"
#include "common/config/mirror_settings.h"
#include "common/config/staging_topic.h"
#include "proto/mirror_selection.h"

/* A change of the source's leader takes a moment, and is not worth a report. */
enum { UNREACHABLE_PATIENCE_MS = 2000 };

/* NULL unless this broker leads and serves the partition. */
static struct mirror_partition *find_led(const struct mirror_service *m,
                                         const struct cluster_topic *topic, size_t partition,
                                         struct partition_facts *facts)
{
    struct mirror_partition *mp = mirror_service_find(m, topic, (int32_t)partition);
    if (mp == NULL || mp->copier == NULL) return NULL;
    partition_facts(mp->partition, facts);
    copier_update_lag(mp->copier);
    return facts->is_serving ? mp : NULL;
}

/* Until then, the state and the copier describe an earlier mirror of the same log. */
static bool has_begun(const struct mirror_partition *mp, const struct stored_mirror_topic *goal)
{
    return mp->state.since_version >= goal->since_version;
}

static bool has_ended(const struct mirror_partition *mp, const struct stored_mirror_topic *goal)
{
    return mp->state.has_ended && has_begun(mp, goal);
}

static bool is_failing(const struct copier *c)
{
    return c->detail != NULL && (c->reason != MIRROR_REASON_SOURCE_UNREACHABLE ||
                                 copier_failing_ms(c) >= UNREACHABLE_PATIENCE_MS);
}

static enum mirror_reason reason_of(const struct mirror_partition *mp,
                                    const struct stored_mirror_topic *goal)
{
    if (!mirror_state_is_mirroring(&mp->state)) return MIRROR_REASON_NONE;
    if (goal->is_source_deleted) return MIRROR_REASON_SOURCE_DELETED;
    if (mp->state.block_reason != MIRROR_REASON_NONE) return mp->state.block_reason;
    if (source_fetch_is_starved(mp->copier)) return MIRROR_REASON_SOURCE_UNREACHABLE;
    return is_failing(mp->copier) ? mp->copier->reason : MIRROR_REASON_NONE;
}

/* ---- MirrorReport ---- */

static const char *detail_of(const struct mirror_partition *mp, enum mirror_reason reason,
                             uint64_t log_end, struct arena *a)
{
    static const char options[] =
        "Run `flotilla mirror resume` with --recopy to copy the topic again, or with --keep to "
        "accept that.";
    int64_t source_offset = mp->state.block_source_offset;
    if (reason == MIRROR_REASON_DIVERGED && source_offset >= 0)
        return arena_printf(a,
                            "The copy ends at offset %" PRIu64
                            ", but differs from the source's log from offset %" PRId64 " on. %s",
                            log_end, source_offset, options);
    if (reason == MIRROR_REASON_DIVERGED && mirror_state_is_unproven(&mp->state))
        return arena_printf(a,
                            "This cluster's log ends at offset %" PRIu64
                            ", but the source does not have its last records. Save the partition "
                            "with `flotilla consume -o json` first. %s",
                            log_end, options);
    if (reason == MIRROR_REASON_DIVERGED)
        return arena_printf(a,
                            "The copy ends at offset %" PRIu64
                            ", but the source has lost some of its records. %s",
                            log_end, options);
    if (reason == MIRROR_REASON_TOMBSTONES_MISSED)
        return arena_printf(a,
                            "The copy lagged by more than delete.retention.ms, and the source has "
                            "compacted its log from offset %" PRId64
                            " on. Keys that were deleted there may survive here. %s Before "
                            "--recopy, raise that setting at the source above the time that the "
                            "copy takes. After --keep, `flotilla mirror verify` finds such keys.",
                            source_offset, options);
    if (source_fetch_is_starved(mp->copier))
        return arena_printf(a,
                            "The source has records up to offset %" PRId64
                            ", but keeps returning none at offset %" PRIu64
                            ". If its topic is tiered, check that it can read its bucket.",
                            mp->copier->offered_offset, mp->copier->fetch_offset);
    return is_failing(mp->copier) ? arena_text(a, slice_of_text(mp->copier->detail)) : NULL;
}

/* Unfinished jobs explain why the source keeps old records, and stay here as well. */
static uint64_t expiring_offsets(const struct mirror_partition *mp, uint64_t log_start_offset)
{
    const struct partition *p = mp->partition;
    int64_t wall_ms = env_wall_ms(mp->service->opts.env);
    struct topic_config limits =
        mirror_tolerated_retention(partition_spec(p)->config, log_start_offset);
    uint64_t n = partition_offsets_beyond_retention(p, &limits, wall_ms);
    if (n == 0 || log_start_offset + n <= partition_first_spared_offset(p)) return n;
    limits.retention_ms = -1;
    return partition_offsets_beyond_retention(p, &limits, wall_ms);
}

static void describe(const struct mirror_partition *mp, const struct stored_mirror_topic *goal,
                     const struct partition_facts *facts, struct arena *a,
                     struct mirror_partition_report *out)
{
    const struct mirror_lag *lag = &mp->copier->lag;
    int64_t now_ms = mirror_now_ms(mp->service);
    struct rlog_facts log = { .size_bytes = 0 };
    struct rlog *rlog = replica_log(partition_replica(mp->partition));
    if (rlog != NULL) rlog_facts(rlog, &log);
    mirror_partition_report_init(out);
    out->partition = partition_spec(mp->partition)->id.partition;
    out->term = facts->term;
    out->log_start_offset = (int64_t)facts->log_start_offset;
    out->log_end_offset = (int64_t)facts->high_watermark;
    out->size_bytes = log.size_bytes;
    if (!has_begun(mp, goal)) {
        out->copied_offset = -1;
        return;
    }
    out->begin_offset = (int64_t)mp->state.begin_offset;
    out->reason = reason_of(mp, goal);
    out->detail = slice_of_text(detail_of(mp, out->reason, facts->high_watermark, a));
    /* Equal ends must not let a promotion pass before the logs have been compared. */
    bool is_unproven =
        (mirror_state_is_unproven(&mp->state) || source_check_awaits_purge(mp->copier)) &&
        !mirror_reason_blocks(out->reason);
    out->copied_offset = is_unproven ? -1 : copier_copied_offset(mp->copier);
    out->source_start_offset = lag->source.start_offset;
    out->source_stable_offset = lag->source.stable_offset;
    out->source_end_offset = lag->source.end_offset;
    if (mp->state.has_ended && lag->source.end_offset < 0 &&
        mp->state.source_end_offset > (int64_t)mp->state.end_offset)
        out->source_end_offset = mp->state.source_end_offset;
    if (lag->stable_since_ms >= 0) out->stable_still_ms = lag->seen_ms - lag->stable_since_ms;
    if (lag->caught_up_ms >= 0) out->lag_ms = now_ms - lag->caught_up_ms;
    if (mp->copier->age.caught_up_ms >= 0) out->age_ms = now_ms - mp->copier->age.caught_up_ms;
    if (mp->copier->gap_ms >= 0) out->gap_age_ms = now_ms - mp->copier->gap_ms;
    out->gap_end_offset = mp->copier->gap_end_offset;
    out->lost_offsets = (int64_t)mp->state.lost_offsets;
    if (mp->state.lost_offsets > 0) {
        out->lost_from_offset = (int64_t)mp->state.lost_from_offset;
        out->lost_to_offset = (int64_t)mp->state.lost_to_offset;
    }
    if (mirror_state_is_mirroring(&mp->state) &&
        !is_staging_topic(partition_spec(mp->partition)->id.topic_id))
        out->expiring_offsets = (int64_t)expiring_offsets(mp, facts->log_start_offset);
    if (!has_ended(mp, goal)) return;
    out->copied_offset = out->end_entry_offset = (int64_t)mp->state.end_offset;
    out->source_epoch = mirror_state_last_epoch(&mp->state, mp->state.end_offset);
}

struct reporting {
    const struct mirror_service *service;
    struct arena *arena;
    ARRAY_OF(struct mirror_report_topic) topics;
    ARRAY_OF(struct mirror_partition_report) rows; /* of the current topic */
    bool fits;
};

static void *copy_to(struct reporting *r, const void *elements, size_t n, size_t element_bytes)
{
    void *copy = arena_array(r->arena, n, element_bytes);
    if (copy != NULL && n > 0) memcpy(copy, elements, n * element_bytes);
    r->fits &= copy != NULL;
    return copy;
}

static void report_topic(void *arg, const struct cluster_topic *topic)
{
    struct reporting *r = arg;
    r->rows.n = 0;
    for (size_t i = 0; topic->mirror != NULL && i < topic->partitions_n; i++) {
        struct partition_facts facts;
        const struct mirror_partition *mp = find_led(r->service, topic, i, &facts);
        if (mp == NULL) continue;
        ARRAY_RESERVE(&r->rows, r->rows.n + 1);
        describe(mp, topic->mirror, &facts, r->arena, &r->rows.at[r->rows.n++]);
    }
    if (r->rows.n == 0) return;
    struct mirror_report_topic row = { .topic_id = topic->topic_id };
    row.partitions.at = copy_to(r, r->rows.at, r->rows.n, sizeof *r->rows.at);
    row.partitions.n = (uint32_t)r->rows.n;
    ARRAY_APPEND(&r->topics, row);
}

bool mirror_service_report(struct mirror_service *m, struct arena *a,
                           struct mirror_report_topic_array *out)
{
    struct reporting r = { .service = m, .arena = a, .fits = true };
    cluster_each_topic(m->opts.cluster, report_topic, &r);
    out->at = copy_to(&r, r.topics.at, r.topics.n, sizeof *r.topics.at);
    out->n = r.fits ? (uint32_t)r.topics.n : 0;
    ARRAY_FREE(&r.topics);
    ARRAY_FREE(&r.rows);
    return r.fits;
}

/* ---- metrics ---- */

enum gauge { GAUGE_LAG_SECONDS, GAUGE_LAG_OFFSETS, GAUGE_BLOCKED };

struct reading {
    const struct mirror_service *service;
    struct metrics_reading *into;
    enum gauge gauge;
};

static bool is_blocking(enum mirror_reason reason)
{
    return reason == MIRROR_REASON_DIVERGED || reason == MIRROR_REASON_TOMBSTONES_MISSED ||
           reason == MIRROR_REASON_UNREADABLE;
}

/* Negative if it is unknown. */
static double gauge_of(enum gauge gauge, const struct mirror_partition *mp,
                       const struct stored_mirror_topic *goal)
{
    const struct copier *c = mp->copier;
    int64_t source_end = c->lag.source.end_offset, copied = copier_copied_offset(c);
    /* A leader that has never caught up must raise an alert too. */
    int64_t since_ms = c->lag.caught_up_ms >= 0 ? c->lag.caught_up_ms : c->leads_since_ms;
    switch (gauge) {
    case GAUGE_LAG_SECONDS: return (double)(mirror_now_ms(mp->service) - since_ms) / 1000;
    case GAUGE_LAG_OFFSETS:
        if (source_end < 0) return -1;
        return source_end > copied ? (double)(source_end - copied) : 0;
    case GAUGE_BLOCKED: return is_blocking(reason_of(mp, goal));
    }
    UNREACHABLE();
}

static void read_topic(void *arg, const struct cluster_topic *topic)
{
    const struct reading *r = arg;
    const struct stored_mirror_topic *goal = topic->mirror;
    double total = -1;
    if (goal == NULL || goal->phase == MIRROR_PHASE_ENDED || goal->is_source_deleted) return;
    for (size_t i = 0; i < topic->partitions_n; i++) {
        struct partition_facts facts;
        const struct mirror_partition *mp = find_led(r->service, topic, i, &facts);
        if (mp == NULL || has_ended(mp, goal)) continue;
        double value = gauge_of(r->gauge, mp, goal);
        if (value < 0) return;
        if (r->gauge != GAUGE_LAG_SECONDS && total >= 0)
            total += value;
        else if (value > total)
            total = value;
    }
    char mirror[LIMIT_TOPIC_NAME + 1];
    if (total >= 0 && slice_to_text(goal->mirror, mirror, sizeof mirror))
        metrics_emit(r->into, (const char *[]){ mirror, topic->name }, total);
}

static void read_gauge(const struct mirror_service *m, struct metrics_reading *into,
                       enum gauge gauge)
{
    cluster_each_topic(m->opts.cluster, read_topic, &(struct reading){ m, into, gauge });
}

static void read_lag_seconds(void *service, struct metrics_reading *into)
{
    read_gauge(service, into, GAUGE_LAG_SECONDS);
}

static void read_lag_offsets(void *service, struct metrics_reading *into)
{
    read_gauge(service, into, GAUGE_LAG_OFFSETS);
}

static void read_blocked(void *service, struct metrics_reading *into)
{
    read_gauge(service, into, GAUGE_BLOCKED);
}

void mirror_metrics_open(struct mirror_service *m)
{
    static const char *const labels[] = { "mirror", "topic" };
    struct metrics *metrics = m->opts.metrics;
    metrics_read(metrics, METRIC_GAUGE, "mirror_lag_seconds",
                 "Time since the copy last reached an end that the source reported; the maximum "
                 "of the partitions that this broker leads. It also grows while the source is "
                 "silent.",
                 labels, 2, read_lag_seconds, m);
    metrics_read(metrics, METRIC_GAUGE, "mirror_lag_offsets",
                 "Offsets that the source has reported and that are not copied; the sum of the "
                 "partitions that this broker leads. Absent until the source has responded, "
                 "and while the topic is paused or blocked.",
                 labels, 2, read_lag_offsets, m);
    metrics_read(metrics, METRIC_GAUGE, "mirror_partitions_blocked",
                 "Mirrored partitions that this broker leads and that wait for the operator.",
                 labels, 2, read_blocked, m);
    m->copied_bytes =
        metrics_counters(metrics, "mirror_bytes_total",
                         "Bytes of record batches that this broker copied from a mirror's source.",
                         labels, 1);
}
