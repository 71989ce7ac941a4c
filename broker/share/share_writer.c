#include "broker/share/share_writer.h"

#include <stdlib.h>

#include "broker/partition/partition_extension.h"
#include "broker/share/share_state.h"
#include "common/base/feature_level.h"

enum {
    /* Upper bounds of the encoded sizes. */
    CHANGE_BYTES = 32,
    RANGE_BYTES = 47,
    /* An entry ends at the first size if it can, and at the second one in any case. */
    ENTRY_BYTES_ENOUGH = 512 << 10,
    ENTRY_BYTES_MAX = 3584 << 10,
    RETRY_MS = 5,
};
_Static_assert(ENTRY_BYTES_ENOUGH + CHANGE_BYTES + INT16_MAX + RANGE_BYTES * SHARE_UNFINISHED_MAX <
                   ENTRY_BYTES_MAX,
               "the acknowledgements of one partition fit one entry");

struct queued_change {
    struct share_change change; /* without its ranges; the group id lies in `group_id` */
    struct buf *group_id;
    struct share_ranges ranges;
};

/* One entry, from its first change until it is applied. */
struct share_write {
    struct list node;
    struct queued_change *changes;
    size_t changes_n, changes_capacity;
    size_t size_bytes;
    uint8_t format;
    bool is_queue_mark;    /* it takes no changes */
    struct buf *discarded; /* may be NULL */
    struct proposal proposal;
    struct list commits;
};

static void on_flush(struct env_deferred *d);

void share_writer_init(struct share_writer *w, struct env *env, const struct cluster *cluster,
                       struct partition *p)
{
    *w = (struct share_writer){ .env = env, .cluster = cluster, .partition = p };
    list_init(&w->queued);
    list_init(&w->proposed);
}

static void write_end(struct share_write *take_write, enum status result)
{
    list_remove(&take_write->node);
    for (struct list *node; (node = list_pop_front(&take_write->commits)) != NULL;) {
        struct share_commit *c = LIST_ENTRY(node, struct share_commit, node);
        c->cb(c, result);
    }
    for (size_t i = 0; i < take_write->changes_n; i++) {
        buf_unref(take_write->changes[i].group_id);
        free(take_write->changes[i].ranges.at);
    }
    free(take_write->changes);
    buf_unref(take_write->discarded);
    free(take_write);
}

void share_writer_abandon(struct share_writer *w)
{
    env_defer_cancel(&w->flush);
    env_timer_stop(w->env, &w->retry_timer);
    list_splice_back(&w->proposed, &w->queued);
    for (struct list *node; (node = list_pop_front(&w->proposed)) != NULL;) {
        struct share_write *write = LIST_ENTRY(node, struct share_write, node);
        proposal_forget(&write->proposal);
        write_end(write, STATUS_NOT_LEADER);
    }
}

/* ---- queueing ---- */

/* The newest entry if it is smaller than bytes_max, otherwise a new one. */
static struct share_write *write_below(struct share_writer *w, size_t bytes_max)
{
    env_defer(w->env, &w->flush, on_flush);
    if (!list_is_empty(&w->queued)) {
        struct share_write *last = LIST_ENTRY(w->queued.prev, struct share_write, node);
        if (last->size_bytes < bytes_max && !last->is_queue_mark) return last;
    }
    struct share_write *write = calloc(1, sizeof *write);
    ASSERT(write != NULL);
    list_init(&write->node);
    list_init(&write->commits);
    list_push_back(&w->queued, &write->node);
    return write;
}

static struct queued_change *add_change(struct share_write *write,
                                        const struct share_change *change)
{
    write->changes = share_array_fit(write->changes, &write->changes_capacity, write->changes_n + 1,
                                     sizeof *write->changes);
    struct queued_change *queued = &write->changes[write->changes_n++];
    *queued =
        (struct queued_change){ .change = *change, .group_id = buf_copy(NULL, change->group_id) };
    queued->change.group_id = buf_slice(queued->group_id);
    write->size_bytes += CHANGE_BYTES + change->group_id.n;
    return queued;
}

void share_writer_begin_atomic(struct share_writer *w)
{
    (void)write_below(w, ENTRY_BYTES_ENOUGH);
}

void share_writer_begin_dismissal(struct share_writer *w)
{
    ASSERT(!w->is_dismissing);
    w->is_dismissing = cluster_feature_level(w->cluster) >= FEATURE_LEVEL_8;
}

void share_writer_end_dismissal(struct share_writer *w)
{
    w->is_dismissing = false;
}

void share_writer_replace(struct share_writer *w, const struct share_change *change)
{
    ASSERT(change->kind != SHARE_CHANGE_KIND_UPDATE &&
           change->ranges.n <= SHARE_UNFINISHED_MAX + 1);
    struct share_write *write = write_below(w, ENTRY_BYTES_ENOUGH);
    struct queued_change *queued = add_change(write, change);
    for (uint32_t i = 0; i < change->ranges.n; i++)
        share_ranges_append(&queued->ranges, change->ranges.at[i]);
    write->size_bytes += queued->ranges.n * RANGE_BYTES;
    if (change->is_skip || change->keeps_history) write->format = SHARE_FORMAT_HISTORY;
}

void share_writer_mark_queue(struct share_writer *w)
{
    write_below(w, 0)->is_queue_mark = true;
}

void share_writer_discard(struct share_writer *w, struct buf *take_offsets)
{
    struct share_write *write = write_below(w, 0);
    write->is_queue_mark = true;
    write->format = SHARE_FORMAT_DISCARDS;
    write->discarded = take_offsets;
}

static bool is_continued_by(const struct queued_change *queued, struct slice group_id,
                            int64_t generation, int64_t first_offset)
{
    return queued->change.kind == SHARE_CHANGE_KIND_UPDATE && queued->change.epoch == generation &&
           queued->ranges.n > 0 &&
           queued->ranges.at[queued->ranges.n - 1].end_offset <= first_offset &&
           slice_equal(queued->change.group_id, group_id);
}

void share_writer_update(struct share_writer *w, struct slice group_id, int64_t generation,
                         struct share_range range)
{
    struct share_write *write = write_below(w, ENTRY_BYTES_MAX);
    struct queued_change *last =
        write->changes_n > 0 ? &write->changes[write->changes_n - 1] : NULL;
    if (last == NULL || last->change.is_dismissal != w->is_dismissing ||
        !is_continued_by(last, group_id, generation, range.first_offset))
        last = add_change(write, &(struct share_change){ .kind = SHARE_CHANGE_KIND_UPDATE,
                                                         .group_id = group_id,
                                                         .epoch = generation,
                                                         .is_dismissal = w->is_dismissing });
    if (w->is_dismissing) write->format = SHARE_FORMAT_HISTORY;
    if (share_outcome_is_hold(range.outcome) && write->format < SHARE_FORMAT_HOLDS)
        write->format = SHARE_FORMAT_HOLDS;
    size_t ranges_n = last->ranges.n;
    share_ranges_append(&last->ranges, range);
    write->size_bytes += (last->ranges.n - ranges_n) * RANGE_BYTES;
}

void share_writer_note_metadata(struct share_writer *w, struct slice group_id, int64_t generation)
{
    add_change(write_below(w, ENTRY_BYTES_MAX),
               &(struct share_change){
                   .kind = SHARE_CHANGE_KIND_UPDATE, .group_id = group_id, .epoch = generation });
}

void share_writer_wait(struct share_writer *w, struct share_commit *c)
{
    ASSERT(!list_is_empty(&w->queued));
    list_init(&c->node);
    list_push_back(&LIST_ENTRY(w->queued.prev, struct share_write, node)->commits, &c->node);
}

enum counted_changes { ALL_CHANGES, NO_UPDATES };

static uint64_t lowest_offset_in(const struct list *writes, enum counted_changes counted,
                                 uint64_t lowest)
{
    LIST_FOR_EACH(node, writes)
    {
        const struct share_write *write = LIST_ENTRY(node, struct share_write, node);
        for (size_t i = 0; i < write->changes_n; i++) {
            const struct queued_change *c = &write->changes[i];
            bool is_update = c->change.kind == SHARE_CHANGE_KIND_UPDATE;
            if (is_update && counted == NO_UPDATES) continue;
            if (is_update && c->ranges.n == 0) continue;
            int64_t offset = is_update ? c->ranges.at[0].first_offset : c->change.start_offset;
            if ((uint64_t)offset < lowest) lowest = (uint64_t)offset;
        }
    }
    return lowest;
}

uint64_t share_writer_lowest_offset(const struct share_writer *w)
{
    return lowest_offset_in(&w->proposed, ALL_CHANGES,
                            lowest_offset_in(&w->queued, ALL_CHANGES, UINT64_MAX));
}

uint64_t share_writer_lowest_reset_offset(const struct share_writer *w)
{
    return lowest_offset_in(&w->proposed, NO_UPDATES,
                            lowest_offset_in(&w->queued, NO_UPDATES, UINT64_MAX));
}

static bool has_discard(const struct list *writes)
{
    LIST_FOR_EACH(node, writes)
    {
        if (LIST_ENTRY(node, struct share_write, node)->discarded != NULL) return true;
    }
    return false;
}

bool share_writer_is_discarding(const struct share_writer *w)
{
    return has_discard(&w->proposed) || has_discard(&w->queued);
}

/* ---- proposing ---- */

static struct buf *encode(const struct share_write *write, uint64_t metadata_version)
{
    struct share_entry entry;
    share_entry_init(&entry);
    entry.version = write->format;
    entry.metadata_version = metadata_version;
    if (write->discarded != NULL) entry.discarded = buf_slice(write->discarded);
    entry.changes.at = calloc(write->changes_n + 1, sizeof *entry.changes.at);
    ASSERT(entry.changes.at != NULL);
    for (size_t i = 0; i < write->changes_n; i++) {
        const struct queued_change *queued = &write->changes[i];
        struct share_change *change = &entry.changes.at[entry.changes.n++];
        *change = queued->change;
        change->ranges.at = queued->ranges.at;
        change->ranges.n = (uint32_t)queued->ranges.n;
    }
    struct writer w;
    writer_init(&w, NULL);
    share_entry_encode(&w, entry.version, &entry);
    free(entry.changes.at);
    struct buf *payload = writer_finish_buf(&w);
    ASSERT(payload != NULL);
    return payload;
}

static void on_proposal_ended(struct proposal *proposal, enum status result)
{
    write_end(CONTAINER_OF(proposal, struct share_write, proposal), result);
}

static void on_retry(struct env_timer *t)
{
    struct share_writer *w = CONTAINER_OF(t, struct share_writer, retry_timer);
    env_defer(w->env, &w->flush, on_flush);
}

/* A refused entry stays at the head of the queue, because later updates build on it. */
static void on_flush(struct env_deferred *d)
{
    struct share_writer *w = CONTAINER_OF(d, struct share_writer, flush);
    while (!list_is_empty(&w->queued) && !env_timer_is_running(&w->retry_timer)) {
        struct share_write *write = LIST_ENTRY(w->queued.next, struct share_write, node);
        if (write->changes_n == 0 && !write->is_queue_mark) {
            write_end(write, STATUS_OK); /* the acknowledgements only renewed locks */
            continue;
        }
        struct buf *payload = encode(write, cluster_version(w->cluster));
        write->proposal.cb = on_proposal_ended;
        enum status s =
            partition_propose(w->partition, EXTENSION_SHARE, buf_slice(payload), &write->proposal);
        buf_unref(payload);
        if (s == STATUS_OK)
            list_push_back(&w->proposed, list_pop_front(&w->queued));
        else if (s == STATUS_DELETED)
            write_end(write, s);
        else
            env_timer_start(w->env, &w->retry_timer, RETRY_MS, on_retry);
    }
}
