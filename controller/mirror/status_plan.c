#include "controller/mirror/status_plan.h"

#include <inttypes.h>
#include <stdio.h>

#include "proto/mirror_selection.h"

/* The offsets come from the source, which may claim anything. */
static int64_t add_saturating(int64_t sum, int64_t more)
{
    return more > INT64_MAX - sum ? INT64_MAX : sum + more;
}

static int64_t source_end_of(const struct observed_topic *t, size_t partition)
{
    return partition < t->ends_n ? t->ends[partition].offset : -1;
}

/* The copy of such a topic has nothing to catch up with. */
static bool is_deleted(const struct observed_topic *t)
{
    return t->row->stored.is_source_deleted && !t->is_recreated;
}

enum describe_mirrors_kept status_plan_kept(const struct observed_topic *t)
{
    enum describe_mirrors_kept kept = DESCRIBE_MIRRORS_KEPT_YES;
    if (!t->row->stored.is_source_deleted) return DESCRIBE_MIRRORS_KEPT_NO;
    if (mirror_phase_is_copying(t->row->stored.phase)) return kept;
    if (t->row->stored.phase == MIRROR_PHASE_ENDING) return DESCRIBE_MIRRORS_KEPT_UNKNOWN;
    for (int32_t i = 0; i < t->row->partitions; i++) {
        const struct mirror_partition_report *r = t->partitions[i].report;
        /* A partition that was added after the promotion has the end -1. */
        if (r == NULL)
            kept = DESCRIBE_MIRRORS_KEPT_UNKNOWN;
        else if (r->log_end_offset > 0 && r->log_end_offset > directives_of(t->row, i).end_offset)
            return DESCRIBE_MIRRORS_KEPT_NO;
    }
    return kept;
}

/* -1 if it is unknown. */
static int64_t lag_of(const struct observed_topic *t, int32_t partition)
{
    const struct mirror_partition_report *r = t->partitions[partition].report;
    if (!mirror_phase_is_copying(t->row->stored.phase) && !t->row->stored.is_failover) return 0;
    if (is_deleted(t)) return 0;
    if (r == NULL || r->copied_offset < 0) return -1;
    int64_t end = r->source_end_offset;
    /* After a failover, only the controller leader still watches the source. */
    if (t->row->stored.is_failover && !t->is_returned && source_end_of(t, (size_t)partition) > end)
        end = source_end_of(t, (size_t)partition);
    if (end < 0) return -1;
    return end > r->copied_offset ? end - r->copied_offset : 0;
}

void status_plan_partition(const struct observed_topic *t, int32_t partition,
                           struct mirror_partition_report *report,
                           struct describe_mirrors_partition *out)
{
    const struct reported_partition *p = &t->partitions[partition];
    describe_mirrors_partition_init(out);
    out->partition = partition;
    out->lag_offsets = lag_of(t, partition);
    out->end_offset = directives_of(t->row, partition).end_offset;
    out->source_end_offset = source_end_of(t, (size_t)partition);
    if (p->report == NULL) return;
    *report = *p->report;
    if (report->lag_ms >= 0) report->lag_ms += p->age_ms;
    if (is_deleted(t)) report->lag_ms = 0;
    out->leader_broker_id = p->broker;
    out->report = report;
}

int64_t status_plan_uncopied(const struct observed_topic *t, char *ranges, size_t size)
{
    enum { RANGE_BYTES_MAX = 64 };
    int64_t total = 0;
    size_t used = 0;
    bool is_cut = false;
    ranges[0] = '\0';
    if (t->row->stored.phase != MIRROR_PHASE_ENDED || t->is_returned || t->is_excluded) return 0;
    for (size_t i = 0; i < t->ends_n; i++) {
        /* A partition without an end entry was added to the source after the promotion. */
        int64_t from = directives_of(t->row, (int32_t)i).end_offset, to = source_end_of(t, i);
        if (from < 0) from = 0;
        if (to <= from) continue;
        total = add_saturating(total, to - from);
        is_cut |= size - used < RANGE_BYTES_MAX;
        if (!is_cut)
            used += (size_t)snprintf(ranges + used, size - used, "%s%zu:%" PRId64 "-%" PRId64,
                                     used > 0 ? ", " : "", i, from, to - 1);
    }
    if (is_cut) snprintf(ranges + used, size - used, ", ...");
    return total;
}

static void sum_partitions(const struct observed_topic *t, struct describe_mirrors_topic *out)
{
    enum { LONG_TRANSACTION_MS = 3000 };
    out->lag_offsets = out->lag_ms = 0;
    for (int32_t i = 0; i < t->row->partitions; i++) {
        const struct reported_partition *p = &t->partitions[i];
        int64_t lag = lag_of(t, i);
        out->lag_offsets =
            lag < 0 || out->lag_offsets < 0 ? -1 : add_saturating(out->lag_offsets, lag);
        if (p->report == NULL || p->report->lag_ms < 0)
            out->lag_ms = -1;
        else if (out->lag_ms >= 0 && p->report->lag_ms + p->age_ms > out->lag_ms)
            out->lag_ms = p->report->lag_ms + p->age_ms;
        out->unknown_partitions += p->report == NULL;
        if (p->report == NULL) continue;
        out->has_open_transaction |= p->report->stable_still_ms >= LONG_TRANSACTION_MS;
        out->size_bytes += p->report->size_bytes;
        out->expiring_offsets = add_saturating(out->expiring_offsets, p->report->expiring_offsets);
        out->lost_offsets = add_saturating(out->lost_offsets, p->report->lost_offsets);
    }
    if (!mirror_phase_is_copying(t->row->stored.phase) && !t->row->stored.is_failover)
        out->lag_ms = 0;
    if (is_deleted(t)) out->lag_ms = 0;
}

/* A reason that blocks wins over one that is retried. */
static bool is_worse(enum mirror_reason reason, enum mirror_reason than)
{
    return reason != MIRROR_REASON_NONE &&
           (than == MIRROR_REASON_NONE ||
            (mirror_reason_blocks(reason) && !mirror_reason_blocks(than)));
}

/* An operator who knows of only one would lose the others' records with --recopy. */
static const char *list_blocked(const struct observed_topic *t, enum mirror_reason reason,
                                struct arena *a)
{
    enum { LISTED_MAX = 16, NUMBER_BYTES = 13 };
    char list[LISTED_MAX * NUMBER_BYTES];
    size_t used = 0;
    int32_t n = 0;
    for (int32_t i = 0; i < t->row->partitions; i++) {
        const struct mirror_partition_report *r = t->partitions[i].report;
        if (r != NULL && r->reason == reason && ++n <= LISTED_MAX)
            used += (size_t)snprintf(list + used, sizeof list - used, "%s%d", n > 1 ? ", " : "", i);
    }
    if (n < 2 || !mirror_reason_blocks(reason)) return "";
    return arena_printf(a, "%d partitions (%s%s), which `mirror status --partitions` explains; ", n,
                        list, n > LISTED_MAX ? ", ..." : "");
}

static bool find_reason(const struct observed_topic *t, struct arena *a,
                        struct describe_mirrors_topic *out)
{
    if (t->row->stored.is_source_deleted) {
        out->reason = MIRROR_REASON_SOURCE_DELETED;
        out->detail = slice_of_text(t->is_recreated ? "the source's topic was created again"
                                                    : "the source's topic was deleted");
        return true;
    }
    out->reason = t->reason;
    out->detail = slice_of_text(t->detail);
    const struct mirror_partition_report *worst = NULL;
    for (int32_t i = 0; i < t->row->partitions; i++) {
        const struct mirror_partition_report *r = t->partitions[i].report;
        if (r == NULL || !is_worse(r->reason, out->reason)) continue;
        out->reason = r->reason;
        worst = r;
    }
    /* A low disk is the only failure of a copier that has a detail and no reason. */
    for (int32_t i = 0;
         out->reason == MIRROR_REASON_NONE && !out->is_disk_low && i < t->row->partitions; i++) {
        const struct mirror_partition_report *r = t->partitions[i].report;
        out->is_disk_low = r != NULL && r->detail.n > 0;
        if (out->is_disk_low) worst = r;
    }
    if (worst == NULL) return true;
    const char *all = list_blocked(t, out->reason, a);
    if (all == NULL) return false;
    out->detail =
        slice_of_text(arena_printf(a, "%spartition %d%s%.*s", all, worst->partition,
                                   worst->detail.n > 0 ? ": " : "", (int)worst->detail.n,
                                   worst->detail.n > 0 ? (const char *)worst->detail.at : ""));
    return !slice_is_null(out->detail);
}

static enum describe_mirrors_state state_of(const struct stored_mirror *m,
                                            const struct stored_mirror_topic *stored,
                                            const struct describe_mirrors_topic *t)
{
    if (stored->phase == MIRROR_PHASE_ENDED) return DESCRIBE_MIRRORS_STATE_PROMOTED;
    if (stored->phase == MIRROR_PHASE_ENDING) return DESCRIBE_MIRRORS_STATE_PROMOTING;
    if (mirror_reason_blocks(t->reason)) return DESCRIBE_MIRRORS_STATE_BLOCKED;
    if (m->is_paused || stored->is_paused) return DESCRIBE_MIRRORS_STATE_PAUSED;
    if (stored->phase != MIRROR_PHASE_MIRRORING) return DESCRIBE_MIRRORS_STATE_PROMOTING;
    return t->unknown_partitions > 0 ? DESCRIBE_MIRRORS_STATE_UNKNOWN
                                     : DESCRIBE_MIRRORS_STATE_MIRRORING;
}

/* A partition's leader notices a deletion before the controllers have confirmed it. */
static enum describe_mirrors_at_source at_source_of(const struct observed_topic *t,
                                                    enum mirror_reason reason)
{
    const struct stored_mirror_topic *stored = &t->row->stored;
    if (!stored->is_source_deleted && mirror_phase_is_copying(stored->phase))
        return t->is_missing || reason == MIRROR_REASON_SOURCE_DELETED
                   ? DESCRIBE_MIRRORS_AT_SOURCE_MISSING
                   : DESCRIBE_MIRRORS_AT_SOURCE_PRESENT;
    if (t->is_recreated) return DESCRIBE_MIRRORS_AT_SOURCE_RECREATED;
    return stored->is_source_deleted && !t->is_listed ? DESCRIBE_MIRRORS_AT_SOURCE_DELETED
                                                      : DESCRIBE_MIRRORS_AT_SOURCE_PRESENT;
}

bool status_plan_topic(const struct stored_mirror *m, const struct observed_topic *t,
                       struct arena *a, struct describe_mirrors_topic *out)
{
    const struct stored_mirror_topic *stored = &t->row->stored;
    char ranges[256];
    describe_mirrors_topic_init(out);
    out->name = slice_of_text(t->row->name);
    out->topic_id = t->row->topic_id;
    out->source_topic_id = stored->source_topic_id;
    out->phase = stored->phase;
    out->is_failover = stored->is_failover;
    out->partition_count = t->row->partitions;
    out->uncopied_offsets = status_plan_uncopied(t, ranges, sizeof ranges);
    sum_partitions(t, out);
    if (mirror_phase_is_copying(stored->phase) && !find_reason(t, a, out)) return false;
    out->state = state_of(m, stored, out);
    out->at_source = at_source_of(t, out->reason);
    out->successor_id = t->successor_id;
    out->kept = status_plan_kept(t);
    out->has_unaccepted_loss = status_plan_has_lost_records(t);
    out->uncopied_ranges = arena_slice(a, slice_of_text(ranges));
    return !slice_is_null(out->uncopied_ranges);
}

/* Kafka Streams deletes the records of such a topic as soon as it has processed them. */
static bool is_repartition_topic(const char *name)
{
    const char *suffix = strrchr(name, '-');
    return suffix != NULL && strcmp(suffix, "-repartition") == 0;
}

bool status_plan_has_lost_records(const struct observed_topic *t)
{
    if (!mirror_phase_is_copying(t->row->stored.phase) || is_repartition_topic(t->row->name))
        return false;
    for (int32_t i = 0; i < t->row->partitions; i++)
        if (has_unaccepted_loss(t, i)) return true;
    return false;
}
