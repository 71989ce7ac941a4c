/* Compares the starts and ends of every partition.
 *
 * 1. Note the source's last stable offsets. Whatever is written later is not compared.
 * 2. Wait while the copies approach those offsets and the source's log starts.
 * 3. Report ends and starts that do not fit together. */
#include <inttypes.h>

#include "controller/cli/commands/mirror/records_check.h"

#include "common/config/sqs_queue.h"

enum { PAUSE_MS = 200 };

static void add_partitions(struct records_check *c, const struct topic_settings *source,
                           const struct topic_settings *local)
{
    const struct describe_mirrors_topic *t = verification_topic(c->v, local->topic);
    const struct metadata_topic_result *there = remote_topic(c->v->remotes[SIDE_SOURCE], t->name);
    struct topic_config config = inventory_config(local);
    bool is_queue =
        config.has_queue_retention || !slice_is_null(inventory_setting(local, SQS_SETTING_CREATED));
    bool has_worked_here = c->v->mirror.is_reverse || t->state == DESCRIBE_MIRRORS_STATE_PROMOTED;
    for (uint32_t i = 0; i < t->partitions.n && i < there->partitions.n; i++) {
        const struct describe_mirrors_partition *p = &t->partitions.at[i];
        c->partitions[c->n++] = (struct partition_check){
            .topic = t,
            .partition = p->partition,
            .is_compacted = config.is_compacted,
            .may_discard = { is_queue, is_queue },
            .lists_absent = is_queue && !has_worked_here,
            .may_be_tiered = { source->failure != NULL || inventory_is_tiered(source),
                               inventory_is_tiered(local) },
            .tombstone_retention_ms = config.delete_retention_ms,
            .promoted_at = t->state == DESCRIBE_MIRRORS_STATE_PROMOTED ? p->end_offset : -1,
            .key = { { there->topic_id, t->topic_id }, p->partition },
        };
    }
    if (there->partitions.n == 0)
        findings_add(c->v->findings, FINDING_UNCHECKED, "records",
                     arena_text(&c->v->arena, t->name), "the source lists no partitions");
}

static void list_partitions(struct records_check *c)
{
    struct verification *v = c->v;
    struct topic_settings *settings[SIDES];
    size_t topics_n = verification_settings(v, settings), capacity = 0;
    for (uint32_t i = 0; i < v->mirror.topics.n; i++)
        capacity += v->mirror.topics.at[i].partitions.n;
    c->partitions = arena_array(&v->arena, capacity, sizeof *c->partitions);
    c->offsets = arena_array(&v->arena, capacity, sizeof *c->offsets);
    for (size_t i = 0; i < topics_n; i++) {
        const struct topic_settings *s = &settings[SIDE_LOCAL][i];
        if (s->failure == NULL)
            add_partitions(c, &settings[SIDE_SOURCE][i], s);
        else
            findings_add(v->findings, FINDING_UNCHECKED, "records", arena_text(&v->arena, s->topic),
                         "cannot tell whether it is compacted: %s", s->failure);
    }
    /* The metadata has been read again since the topics were compared. */
    if (topics_n < v->comparable_topics)
        findings_add(v->findings, FINDING_UNCHECKED, "records", NULL,
                     "%zu topics are no longer listed by both clusters",
                     v->comparable_topics - topics_n);
}

static int64_t *field_of(struct partition_check *p, enum side side, enum offset_kind kind)
{
    if (kind == OFFSET_START) return &p->start[side];
    return side == SIDE_SOURCE && kind == OFFSET_END ? &p->source_high_watermark : &p->end[side];
}

/* Returns whether one of them has changed in a partition that `is_awaited`. */
static bool read_offsets(struct records_check *c, enum side side, enum offset_kind kind,
                         bool (*is_awaited)(const struct partition_check *p))
{
    struct partition_offset *asked = c->offsets;
    bool has_changed = false;
    size_t n = 0;
    for (const struct partition_check *p = c->partitions; p < c->partitions + c->n; p++)
        if (!p->has_failed)
            asked[n++] =
                (struct partition_offset){ .topic = p->topic->name, .partition = p->partition };
    inventory_offsets(c->v->remotes[side], kind, asked, n);
    for (struct partition_check *p = c->partitions; p < c->partitions + c->n; p++) {
        struct err err;
        if (p->has_failed) continue;
        const struct partition_offset *item = asked++;
        has_changed |=
            is_awaited != NULL && is_awaited(p) && *field_of(p, side, kind) != item->offset;
        *field_of(p, side, kind) = item->offset;
        if (item->offset >= 0) continue;
        remote_explain(c->v->remotes[side], item->error_code, SLICE_NULL, &err);
        partition_check_fail(c, p, err.text);
    }
    return has_changed;
}

static bool is_behind(const struct partition_check *p)
{
    return !p->has_failed && verification_is_copying(p->topic) &&
           (p->end[SIDE_LOCAL] < p->end[SIDE_SOURCE] ||
            p->start[SIDE_LOCAL] < p->start[SIDE_SOURCE]);
}

static void await_copies(struct records_check *c)
{
    uint64_t progress_ms = now_of(c);
    for (;; loop_pause(&c->v->cli->loop, PAUSE_MS)) {
        char line[80];
        size_t behind = 0;
        read_offsets(c, SIDE_LOCAL, OFFSET_START, NULL);
        if (read_offsets(c, SIDE_LOCAL, OFFSET_END, is_behind)) progress_ms = now_of(c);
        for (size_t i = 0; i < c->n; i++) behind += is_behind(&c->partitions[i]);
        if (behind == 0 || now_of(c) - progress_ms >= c->v->opts.catch_up_ms) return;
        snprintf(line, sizeof line, "verifying: waiting for %zu partitions to catch up", behind);
        ticker_show(c->v->cli, &c->ticker, line);
    }
}

/* `start` is the source's log start from before the wait. */
static void check_offsets(struct records_check *c, struct partition_check *p, int64_t start)
{
    struct findings *f = c->v->findings;
    if (p->promoted_at >= 0) p->end[SIDE_LOCAL] = p->promoted_at;
    if (p->end[SIDE_LOCAL] > p->source_high_watermark)
        findings_add(f, FINDING_DIFFERENCE, "offsets", partition_check_name(c, p),
                     "copied up to %" PRId64 ", but the source ends at %" PRId64,
                     p->end[SIDE_LOCAL], p->source_high_watermark);
    if (p->promoted_at >= 0 && p->start[SIDE_LOCAL] > p->start[SIDE_SOURCE]) {
        findings_add(f, FINDING_NOTE, "offsets", partition_check_name(c, p),
                     "its oldest records have been deleted here since the promotion");
        p->start[SIDE_SOURCE] = p->start[SIDE_LOCAL];
    } else if (p->promoted_at < 0 && p->start[SIDE_LOCAL] < start) {
        findings_add(f, FINDING_WARNING, "offsets", partition_check_name(c, p),
                     "starts at %" PRId64 " at the source, but at %" PRId64
                     " here until all topics have caught up",
                     start, p->start[SIDE_LOCAL]);
    } else if (p->promoted_at < 0 && p->start[SIDE_LOCAL] > p->start[SIDE_SOURCE]) {
        findings_add(f, FINDING_DIFFERENCE, "offsets", partition_check_name(c, p),
                     "starts at %" PRId64 " at the source, but at %" PRId64 " here",
                     p->start[SIDE_SOURCE], p->start[SIDE_LOCAL]);
    }
    if (p->end[SIDE_LOCAL] > p->end[SIDE_SOURCE]) p->end[SIDE_LOCAL] = p->end[SIDE_SOURCE];
    /* Only the records can tell whether the offsets beyond the local end hold any. */
    int64_t last = c->v->opts.last, from = p->end[SIDE_LOCAL];
    if (!c->v->opts.skips[VERIFY_RECORDS]) from = last > 0 ? from - last : 0;
    if (from > p->start[SIDE_SOURCE]) p->start[SIDE_SOURCE] = from;
}

/* The source's offsets only rise, so they are read once more after the local ones. */
void records_check_offsets(struct records_check *c)
{
    list_partitions(c);
    int64_t *starts = arena_array(&c->v->arena, c->n, sizeof *starts);
    read_offsets(c, SIDE_SOURCE, OFFSET_START, NULL);
    read_offsets(c, SIDE_SOURCE, OFFSET_STABLE, NULL);
    for (size_t i = 0; i < c->n; i++) starts[i] = c->partitions[i].start[SIDE_SOURCE];
    await_copies(c);
    read_offsets(c, SIDE_SOURCE, OFFSET_START, NULL);
    read_offsets(c, SIDE_SOURCE, OFFSET_END, NULL);
    for (size_t i = 0; i < c->n; i++)
        if (!c->partitions[i].has_failed) check_offsets(c, &c->partitions[i], starts[i]);
}
