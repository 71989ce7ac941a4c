#include "controller/mirror/promotion_plan.h"

#include <inttypes.h>

#include "common/config/staging_topic.h"
#include "proto/mirror_selection.h"

void source_end_observe(struct source_end *end, int64_t offset, uint64_t sent_ms, uint64_t now_ms)
{
    if (offset != end->offset) {
        end->moved_after_ms = end->confirmed_ms;
        end->since_ms = now_ms;
    }
    end->offset = offset;
    end->confirmed_ms = sent_ms;
}

static bool is_copied(const struct observed_topic *t, int32_t partition, struct err *why)
{
    const struct mirror_partition_report *r = t->partitions[partition].report;
    const struct source_end *end = &t->ends[partition];
    struct stored_mirror_partition directives = directives_of(t->row, partition);
    /* Only an operator's repair leaves a copy beyond the source's end. */
    bool may_be_ahead = directives.keep_at_offset >= 0 || directives.skip_to_offset > end->offset;
    if (r == NULL)
        err_set(why, "the leader of partition %d has not reported", partition);
    else if (r->copied_offset < 0)
        err_set(why, "the copy of partition %d has not begun", partition);
    else if (mirror_reason_blocks(r->reason))
        err_set(why, "partition %d is blocked: %s", partition, mirror_reason_text(r->reason));
    else if (end->stable_offset != end->offset)
        err_set(why, "partition %d has an open transaction at the source, from offset %" PRId64,
                partition, end->stable_offset);
    else if (r->copied_offset < end->offset)
        err_set(why, "partition %d has %" PRId64 " offsets left to copy", partition,
                end->offset - r->copied_offset);
    else if (r->copied_offset > end->offset && !may_be_ahead)
        err_set(why, "partition %d is ahead of the source's last known end", partition);
    else
        return true;
    return false;
}

static bool are_ends_known(const struct observed_topic *t, uint64_t confirmed_ms, uint64_t now_ms,
                           struct err *why)
{
    for (int32_t i = 0; i < t->row->partitions; i++) {
        const struct source_end *end = (size_t)i < t->ends_n ? &t->ends[i] : NULL;
        if (end != NULL && end->offset >= 0 && end->stable_offset >= 0 &&
            end->confirmed_ms >= confirmed_ms && now_ms - end->confirmed_ms <= PROMOTION_FRESH_MS)
            continue;
        err_set(why, "the source has not reported the end of partition %d%s%s", i,
                t->ends_error != NULL ? ": " : "", t->ends_error != NULL ? t->ends_error : "");
        return false;
    }
    if (t->ends_n == (size_t)t->row->partitions) return true;
    err_set(why, "the source has %zu partitions, and %d are copied", t->ends_n, t->row->partitions);
    return false;
}

static bool has_stood_still(const struct observed_topic *t, struct err *why)
{
    int32_t latest = 0;
    int64_t still_ms = INT64_MAX;
    for (int32_t i = 0; i < t->row->partitions; i++) {
        int64_t ms = (int64_t)t->ends[i].confirmed_ms - (int64_t)t->ends[i].since_ms;
        if (ms >= still_ms) continue;
        still_ms = ms;
        latest = i;
    }
    if (still_ms >= PROMOTION_STILL_MS) return true;
    err_set(why, "partition %d of the source has been idle for %" PRId64 " of %d s", latest,
            still_ms > 0 ? still_ms / 1000 : 0, PROMOTION_STILL_MS / 1000);
    return false;
}

bool promotion_plan_needs_consent(const struct observed_topic *t)
{
    if (t->row->stored.allows_expiry || t->row->stored.is_source_deleted) return false;
    for (int32_t i = 0; i < t->row->partitions; i++)
        if (t->partitions[i].report != NULL && t->partitions[i].report->expiring_offsets > 0)
            return true;
    return false;
}

/* The request is refused if this is known by then, but the records may be copied later. */
static bool awaits_consent(const struct observed_topic *t, struct err *why)
{
    if (!promotion_plan_needs_consent(t)) return false;
    err_set(why, "retention would delete records that the source still keeps");
    return true;
}

bool promotion_plan_is_ready(const struct observed_topic *t, uint64_t confirmed_ms, uint64_t now_ms,
                             struct err *why)
{
    if (t->row->stored.is_source_deleted && !t->is_listed) return true;
    enum mirror_reason reason =
        t->row->stored.is_source_deleted ? MIRROR_REASON_SOURCE_DELETED : t->reason;
    if (t->row->stored.is_paused || reason != MIRROR_REASON_NONE) {
        err_set(why, "the topic is not being copied: %s",
                reason != MIRROR_REASON_NONE ? mirror_reason_text(reason) : "paused");
        return false;
    }
    if (!are_ends_known(t, confirmed_ms, now_ms, why)) return false;
    for (int32_t i = 0; i < t->row->partitions; i++)
        if (!is_copied(t, i, why)) return false;
    return !awaits_consent(t, why) && has_stood_still(t, why);
}

enum describe_mirrors_obstacle promotion_plan_obstacle(const struct observed_topic *t,
                                                       uint64_t confirmed_ms, struct err *why)
{
    uint64_t late_ms = confirmed_ms + PROMOTION_GRACE_MS;
    for (size_t i = 0; i < t->ends_n; i++) {
        const struct source_end *end = &t->ends[i];
        if (end->moved_after_ms < late_ms ||
            end->confirmed_ms >= end->since_ms + PROMOTION_STILL_MS)
            continue;
        err_set(why, "partition %zu of the source was written in the last %d s%s", i,
                PROMOTION_STILL_MS / 1000,
                t->has_staging_topics
                    ? " (a staging topic writes too, until you set " STAGING_DELIVER_PAUSED
                      "=true on it there)"
                    : "");
        return DESCRIBE_MIRRORS_OBSTACLE_SOURCE_BUSY;
    }
    for (size_t i = 0; i < t->ends_n; i++) {
        const struct source_end *end = &t->ends[i];
        if (end->confirmed_ms < late_ms || end->stable_offset < 0 ||
            end->stable_offset >= end->offset)
            continue;
        err_set(why, "partition %zu has an open transaction at the source, from offset %" PRId64, i,
                end->stable_offset);
        return DESCRIBE_MIRRORS_OBSTACLE_OPEN_TRANSACTION;
    }
    return awaits_consent(t, why) ? DESCRIBE_MIRRORS_OBSTACLE_RECORDS_WOULD_EXPIRE
                                  : DESCRIBE_MIRRORS_OBSTACLE_NONE;
}

bool promotion_plan_has_ended(const struct observed_topic *t)
{
    for (int32_t i = 0; i < t->row->partitions; i++)
        if (t->partitions[i].report == NULL || t->partitions[i].report->end_entry_offset < 0)
            return false;
    return true;
}

/* ---- repairs ---- */

static enum mirror_reason reason_of(const struct observed_topic *t, int32_t partition)
{
    const struct mirror_partition_report *r = t->partitions[partition].report;
    return r != NULL ? r->reason : MIRROR_REASON_NONE;
}

static enum status plan_recopy(const struct observed_topic *t, bool is_forced,
                               struct metadata_command_changed_topic *out, struct err *err)
{
    bool is_blocked = t->row->stored.is_source_deleted;
    for (int32_t i = 0; i < t->row->partitions; i++)
        is_blocked |= mirror_reason_blocks(reason_of(t, i));
    if (!is_blocked && !is_forced) return STATUS_NOT_FOUND;
    if (!t->is_listed) {
        err_set(err,
                "The source does not list topic '%s', so this may be its only copy. To give it "
                "up, delete the topic.",
                t->row->name);
        return STATUS_INVALID;
    }
    out->change = COMMAND_MIRROR_CHANGE_RECOPY;
    return STATUS_OK;
}

/* The log has passed these offsets already, so skipping to them only records the decision. */
static enum status plan_accepted_loss(const struct observed_topic *t,
                                      struct metadata_command_changed_topic *out)
{
    enum status status = STATUS_NOT_FOUND;
    out->change = COMMAND_MIRROR_CHANGE_SKIP;
    for (int32_t i = 0; i < t->row->partitions; i++) {
        if (!has_unaccepted_loss(t, i)) continue;
        out->offsets.at[i] = t->partitions[i].report->lost_to_offset;
        status = STATUS_OK;
    }
    return status;
}

static enum status plan_keep(const struct observed_topic *t,
                             struct metadata_command_changed_topic *out)
{
    enum status status = STATUS_NOT_FOUND;
    out->change = COMMAND_MIRROR_CHANGE_KEEP;
    for (int32_t i = 0; i < t->row->partitions; i++) {
        enum mirror_reason reason = reason_of(t, i);
        if (reason != MIRROR_REASON_DIVERGED && reason != MIRROR_REASON_TOMBSTONES_MISSED) continue;
        out->offsets.at[i] = t->partitions[i].report->log_end_offset;
        status = STATUS_OK;
    }
    return status == STATUS_OK ? status : plan_accepted_loss(t, out);
}

static enum status plan_skip(const struct observed_topic *t, const struct alter_mirror_request *q,
                             struct metadata_command_changed_topic *out, struct err *err)
{
    int32_t partition = -1, found = 0;
    for (int32_t i = 0; i < t->row->partitions; i++) {
        if (reason_of(t, i) != MIRROR_REASON_UNREADABLE || (q->partition >= 0 && q->partition != i))
            continue;
        partition = i;
        found++;
    }
    if (found == 0) return STATUS_NOT_FOUND;
    if (found > 1) {
        err_set(err, "Topic '%s' has %d unreadable partitions. Name one.", t->row->name, found);
        return STATUS_INVALID;
    }
    const struct mirror_partition_report *r = t->partitions[partition].report;
    if (q->offset <= r->log_end_offset) {
        err_set(err, "Partition %d is copied up to offset %" PRId64 ". Give a higher one.",
                partition, r->log_end_offset);
        return STATUS_INVALID;
    }
    /* A skip cannot be undone, and one beyond the end would drop records that are yet to come. */
    if (r->source_end_offset >= 0 && q->offset > r->source_end_offset) {
        err_set(err, "Partition %d of the source was last seen to end at offset %" PRId64 ".",
                partition, r->source_end_offset);
        return STATUS_INVALID;
    }
    out->change = COMMAND_MIRROR_CHANGE_SKIP;
    out->offsets.at[partition] = q->offset;
    return STATUS_OK;
}

static bool is_named(const struct string_array *patterns, const char *topic)
{
    return patterns->n == 1 && slice_equal_text(patterns->at[0], topic);
}

enum status promotion_plan_repair(const struct observed_topic *t,
                                  const struct alter_mirror_request *q, struct arena *a,
                                  struct metadata_command_changed_topic *out, struct err *err)
{
    metadata_command_changed_topic_init(out);
    out->topic_id = t->row->topic_id;
    if (!mirror_phase_is_copying(t->row->stored.phase)) return STATUS_NOT_FOUND;
    /* The copy of a deleted topic needs no repair, and must not stop that of the others. */
    if (t->row->stored.is_source_deleted && !t->is_listed && !is_named(&q->topics, t->row->name))
        return STATUS_NOT_FOUND;
    bool is_forced = q->repair == ALTER_MIRROR_REPAIR_REPLACE;
    if (is_forced && !is_named(&q->topics, t->row->name)) return STATUS_NOT_FOUND;
    if (is_forced || q->repair == ALTER_MIRROR_REPAIR_RECOPY)
        return plan_recopy(t, is_forced, out, err);
    out->offsets.n = (uint32_t)t->row->partitions;
    out->offsets.at = arena_array(a, out->offsets.n, sizeof *out->offsets.at);
    if (out->offsets.at == NULL) return STATUS_NO_MEMORY;
    for (uint32_t i = 0; i < out->offsets.n; i++) out->offsets.at[i] = -1;
    return q->repair == ALTER_MIRROR_REPAIR_KEEP ? plan_keep(t, out) : plan_skip(t, q, out, err);
}
