/* Derives the ages of what a failover would bring back.
 *
 * Each age is that of the oldest part, and is unknown if any part is. The ages count from these
 * moments:
 *
 * - Records: the last Fetch request whose reported end a partition has reached, and the last
 *   listing of the source's topics.
 * - Offsets: the last OffsetFetch request whose result is stored, for each group that the source
 *   uses.
 * - Metadata: the last successful comparison of topics, settings, rules and schemas. */
#include "controller/mirror/recovery_point.h"

#include "common/config/staging_topic.h"
#include "controller/mirror/group_status.h"
#include "controller/mirror/schema_sync.h"

static int64_t older_of(int64_t a_ms, int64_t b_ms)
{
    if (a_ms < 0 || b_ms < 0) return AGE_UNKNOWN;
    return a_ms > b_ms ? a_ms : b_ms;
}

static bool follows_source(const struct mirror_topic_row *row)
{
    return mirror_phase_is_copying(row->stored.phase) && !row->stored.is_source_deleted;
}

static void add_age(struct records_age *sum, const char *topic, int64_t age_ms)
{
    if (older_of(sum->all_ms, age_ms) == sum->all_ms) return;
    sum->all_ms = age_ms;
    sum->slowest_topic = topic;
}

/* The age of the last sign that a paused partition lacks nothing. `r` may be NULL. */
static int64_t age_if_idle(const struct mirror_watch *w, const struct mirror_topic_row *row,
                           const struct mirror_partition_report *r)
{
    if (!row->stored.is_paused || r == NULL || r->reason != MIRROR_REASON_NONE) return AGE_UNKNOWN;
    const struct watched_topic *t = mirror_watch_find(w, slice_of_text(row->name));
    if (t == NULL || t->ends.n != (size_t)row->partitions) return AGE_UNKNOWN;
    const struct source_end *end = &t->ends.at[r->partition];
    return end->offset == r->copied_offset ? mirror_watch_age_ms(w, end->confirmed_ms)
                                           : AGE_UNKNOWN;
}

static void add_partition(struct records_age *sum, const struct mirror_watch *w,
                          const struct mirror_topic_row *row, const struct reported_partition *p)
{
    const struct mirror_partition_report *r = p->report;
    int64_t age_ms = AGE_UNKNOWN;
    /* A broker of 0.3.0 reports only its lag. */
    if (r != NULL && r->lag_ms >= 0) age_ms = (r->age_ms >= 0 ? r->age_ms : r->lag_ms) + p->age_ms;
    /* Skipped records may have canceled messages, which stay pending until the log start passes them. */
    bool lacks_commands =
        r != NULL && is_staging_topic(row->topic_id) && r->log_start_offset < r->gap_end_offset;
    add_age(sum, row->name, lacks_commands ? AGE_UNKNOWN : age_ms);
    int64_t idle_ms = age_if_idle(w, row, r);
    sum->awaited_ms = older_of(sum->awaited_ms, idle_ms >= 0 ? idle_ms : age_ms);
    if (r != NULL && r->gap_age_ms >= 0 && (sum->gap_ms == 0 || r->gap_age_ms < sum->gap_ms))
        sum->gap_ms = r->gap_age_ms + 1;
}

struct records_age recovery_point_of_records(const struct mirror_watch *w)
{
    struct records_age sum = { 0 };
    ARRAY_OF(struct reported_partition) partitions = { 0 };
    /* The source may have created a topic since the last listing. */
    int64_t listed_ms = sum.awaited_ms = mirror_watch_age_ms(w, w->topics_listed_ms);
    for (size_t i = 0; i < w->topics.n; i++) {
        const struct mirror_topic_row *row = &w->topics.at[i];
        if (!follows_source(row)) continue;
        ARRAY_RESERVE(&partitions, (size_t)row->partitions);
        broker_reports_of_topic(w->all->reports, row, partitions.at);
        for (int32_t p = 0; p < row->partitions; p++)
            add_partition(&sum, w, row, &partitions.at[p]);
    }
    ARRAY_FREE(&partitions);
    sum.all_ms = older_of(sum.all_ms, listed_ms);
    /* Only their later results can stand in for records that were purged before they were copied. */
    if (sum.gap_ms != 0 && sum.awaited_ms >= sum.gap_ms) sum.awaited_ms = AGE_UNKNOWN;
    for (const struct watched_topic *t = w->watched; t != NULL; t = t->hh.next) {
        if (!mirror_watch_lacks(w, t)) continue;
        add_age(&sum, t->name, AGE_UNKNOWN);
        sum.awaited_ms = AGE_UNKNOWN;
    }
    /* The same holds for the last records of a topic that was deleted, or failed over alone. */
    if (w->cut_short_ms != 0 && sum.awaited_ms >= mirror_watch_age_ms(w, w->cut_short_ms))
        sum.awaited_ms = AGE_UNKNOWN;
    return sum;
}

int64_t recovery_point_of_offsets(const struct mirror_watch *w)
{
    int64_t age_ms = 0, covered = 0;
    for (size_t i = 0; i < broker_reports_count(w->all->reports); i++) {
        const struct mirror_report_coordinator *c = group_status_of_broker(w, i);
        if (c == NULL || c->partitions == 0) continue;
        if (c->offsets_age_ms < 0) return AGE_UNKNOWN;
        covered += c->partitions;
        age_ms = older_of(age_ms, c->offsets_age_ms + broker_reports_age_ms(w->all->reports, i));
    }
    return group_status_covers_all(w, covered) ? age_ms : AGE_UNKNOWN;
}

int64_t recovery_point_of_metadata(const struct mirror_watch *w)
{
    int64_t age_ms = older_of(mirror_watch_age_ms(w, w->topics_compared_ms),
                              mirror_watch_age_ms(w, w->access_current_ms));
    age_ms = older_of(age_ms, schema_sync_age_ms(w->schema_sync));
    for (const struct watched_topic *t = w->watched; t != NULL; t = t->hh.next) {
        const struct mirror_topic_row *row = mirror_watch_row(w, slice_of_text(t->name));
        if (row != NULL ? !follows_source(row) : !mirror_watch_is_uncreated(w, t)) continue;
        bool is_copied = row != NULL && t->reason == MIRROR_REASON_NONE;
        age_ms =
            older_of(age_ms, is_copied ? mirror_watch_age_ms(w, t->described_ms) : AGE_UNKNOWN);
    }
    return age_ms;
}

void recovery_point_remember(struct mirror_watch *w, struct records_age records)
{
    const int64_t ages_ms[MIRROR_PARTS] = { records.all_ms, recovery_point_of_offsets(w),
                                            recovery_point_of_metadata(w) };
    for (size_t part = 0; part < MIRROR_PARTS; part++)
        if (ages_ms[part] >= 0)
            w->last_known_ms[part] = (int64_t)env_now_ms(w->env) - ages_ms[part];
}

int64_t recovery_point_last_known_age_ms(const struct mirror_watch *w)
{
    int64_t age_ms = 0;
    for (size_t part = 0; part < MIRROR_PARTS; part++)
        age_ms = older_of(age_ms, (int64_t)env_now_ms(w->env) - w->last_known_ms[part]);
    return age_ms;
}

void mirroring_read_ages(struct mirroring *m, struct metrics_reading *into)
{
    static const char *const parts[MIRROR_PARTS] = { "records", "offsets", "metadata" };
    int64_t now_ms = (int64_t)env_now_ms(m->opts.env);
    mirroring_load(m);
    for (size_t i = 0; i < m->watches.n; i++) {
        struct mirror_watch *w = m->watches.at[i];
        if (!mirror_phase_is_copying(w->row.stored.phase)) continue;
        recovery_point_remember(w, recovery_point_of_records(w));
        for (size_t part = 0; part < MIRROR_PARTS; part++) {
            metrics_emit(into, (const char *[]){ w->name, parts[part] },
                         (double)(now_ms - w->last_known_ms[part]) / 1000);
        }
    }
}
