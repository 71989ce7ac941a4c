/* Discards the finished records behind an unfinished one:
 *
 * 1. At each retention check, the leader notes the offsets that are needed: unfinished ones,
 *    those of open intents, and all from the last stable offset on.
 * 2. Offsets that were needed at neither this check nor the one before pass the same questions
 *    as a log start offset (share_retention.c).
 * 3. If they take enough space, one share entry adds them to the replicated set of discarded
 *    offsets. A queue that finishes its records in order writes none.
 * 4. Each replica gives that set to the compactor, which then ignores keys, and does not read
 *    segments that lose every record.
 *
 * Applying a reset finishes the discarded offsets again.
 * The set goes when the log start offset passes its end.
 *
 * Compaction also drops the entries with delivery state, which the state file has. It therefore
 * runs without discarded offsets when the log start offset does not advance and such entries
 * pile up. Objects in the bucket are never merged from a range with discarded offsets, because a
 * restore starts at older positions. A staging topic is not compacted at all: its timers are
 * addressed by Raft index, and a copy needs its receipts. */
#include "broker/share/share_discard.h"

#include "broker/partition/partition_dedup.h"
#include "broker/share/redrive.h"
#include "broker/share/share_impl.h"
#include "common/base/order.h"

void share_discard_close(struct share_discard *x)
{
    offset_set_close(&x->needed);
    offset_set_close(&x->kept);
    offset_set_close(&x->source_safe);
    offset_set_close(&x->source_latest);
}

void share_discard_follow_source(void *share_partition, struct slice safe, struct slice latest)
{
    struct share_partition *sp = share_partition;
    struct share_discard *x = &sp->retention.discard;
    if (!share_partition_leads(sp)) return;
    offset_set_close(&x->source_safe);
    offset_set_close(&x->source_latest);
    x->source_safe = offset_set_decode(safe);
    x->source_latest = offset_set_decode(latest);
}

static void add_from(struct offset_set *out, uint64_t offset)
{
    struct offset_set rest = { 0 };
    offset_set_append(&rest, offset, UINT64_MAX);
    offset_set_add_all(out, &rest);
    offset_set_close(&rest);
}

void share_discard_add_group(const struct share_delivery *d, struct offset_set *out)
{
    struct offset_set own = { 0 };
    for (size_t i = 0; i < d->window.n && d->window.records[i].offset < d->state->frontier; i++) {
        const struct share_record *r = &d->window.records[i];
        if (r->phase != SHARE_FINISHED)
            offset_set_append(&own, (uint64_t)r->offset, (uint64_t)r->offset + 1);
    }
    offset_set_append(&own, (uint64_t)d->state->frontier, UINT64_MAX);
    offset_set_add_all(out, &own);
    offset_set_close(&own);
}

void share_discard_add_unfinished(const struct share_partition *sp, struct offset_set *out)
{
    struct share_holder holder = share_retention_holder(sp);
    if (holder.group_id.n == 0 || redrive_alone_finishes(sp)) {
        struct offset_set unmoved =
            offset_set_complement(redrive_finished(sp), holder.offset, UINT64_MAX);
        offset_set_add_all(out, &unmoved);
        offset_set_close(&unmoved);
    }
    if (holder.group_id.n > 0 && share_partition_delivery(sp, holder.group_id) == NULL)
        add_from(out, holder.offset);
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next)
        share_discard_add_group(d, out);
    add_from(out, share_writer_lowest_reset_offset(&sp->writer));
}

static bool is_copy(const struct share_partition *sp)
{
    return partition_check_writable(sp->partition) != STATUS_OK;
}

/* The local groups cannot tell what a copy may discard: a drill is undone, some of the source's groups may
 * be missing here, and a reset at the source brings back every record that it has not discarded. */
static void add_kept_by_source(const struct share_partition *sp, struct offset_set *out)
{
    struct offset_set kept =
        offset_set_complement(&sp->retention.discard.source_safe, 0, UINT64_MAX);
    offset_set_add_all(out, &kept);
    offset_set_close(&kept);
}

static void add_needed(const struct share_partition *sp, struct offset_set *out)
{
    struct partition_facts facts;
    partition_facts(sp->partition, &facts);
    if (is_copy(sp)) add_kept_by_source(sp, out);
    share_discard_add_unfinished(sp, out);
    partition_queue_add_pinned(sp->partition, out);
    add_from(out, facts.last_stable_offset);
}

/* What may go below the offset, or nothing if that gains too little. A reset makes a group's state
 * of the records that stay between the others, so their number has the same limit. */
static struct offset_set choose(const struct share_partition *sp, uint64_t end_offset)
{
    const struct offset_set *kept = &sp->retention.discard.kept;
    end_offset = min_u64(end_offset, offset_set_end_of_first(kept, SHARE_UNFINISHED_MAX));
    struct offset_set chosen = offset_set_complement(kept, 0, end_offset);
    struct offset_set old = { 0 };
    offset_set_add_all(&old, kept);
    offset_set_add_all(&old, &sp->state.discarded);
    /* The log start offset will take the records before the first unfinished one, except in a copy. */
    uint64_t from =
        is_copy(sp) ? partition_next_log_start(sp->partition) : share_retention_holder(sp).offset;
    struct offset_set gain = offset_set_complement(&old, from, end_offset);
    if (!partition_queue_is_worth_discarding(sp->partition, &gain)) offset_set_close(&chosen);
    offset_set_close(&gain);
    offset_set_close(&old);
    return chosen;
}

/* As with the log start offset, a finished record stays until the next check unless a disk is low.
 * For a copy, the source has waited already. */
uint64_t share_discard_plan(struct share_partition *sp)
{
    struct share_discard *x = &sp->retention.discard;
    offset_set_close(&x->kept);
    x->kept = x->needed;
    x->needed = (struct offset_set){ 0 };
    if (x->kept.n == 0) add_from(&x->kept, 0);
    x->is_copy = is_copy(sp);
    if (x->is_copy || partition_queue_has_low_disk(sp->partition)) offset_set_close(&x->kept);
    add_needed(sp, &x->needed);
    offset_set_add_all(&x->kept, &x->needed);
    uint64_t end_offset = partition_queue_uploaded_offset(sp->partition);
    if (!x->is_copy) end_offset = min_u64(end_offset, partition_dedup_kept_offset(sp->partition));
    struct offset_set chosen = choose(sp, end_offset);
    x->end_offset = offset_set_end(&chosen);
    offset_set_close(&chosen);
    return x->end_offset;
}

static void assert_finished(const struct share_partition *sp, const struct offset_set *chosen)
{
    for (const struct share_group_state *g = NULL; (g = share_state_next(&sp->state, g)) != NULL;) {
        ASSERT(offset_set_end(chosen) <= (uint64_t)g->frontier);
        for (const struct share_range *r = g->ranges.at; r < g->ranges.at + g->ranges.n; r++)
            ASSERT(offset_set_count(chosen, (uint64_t)r->first_offset, (uint64_t)r->end_offset) ==
                   0);
    }
}

static void assert_discarded_by_source(const struct share_discard *x,
                                       const struct offset_set *chosen)
{
    struct offset_set kept = offset_set_complement(chosen, 0, UINT64_MAX);
    offset_set_add_all(&kept, &x->source_latest);
    ASSERT(kept.n == 1 && kept.at->first == 0);
    offset_set_close(&kept);
}

void share_discard_below(struct share_partition *sp, uint64_t end_offset)
{
    struct share_discard *x = &sp->retention.discard;
    if (x->end_offset == 0 || x->is_copy != is_copy(sp) || share_writer_is_discarding(&sp->writer))
        return;
    add_needed(sp, &x->kept); /* a group may have been created or rewound since the check */
    struct offset_set chosen = choose(sp, min_u64(end_offset, x->end_offset));
    if (chosen.n > 0) {
        if (x->is_copy) assert_discarded_by_source(x, &chosen);
        assert_finished(sp, &chosen);
        share_writer_discard(&sp->writer, offset_set_encode(&chosen, UINT64_MAX, SIZE_MAX));
    }
    offset_set_close(&chosen);
}
