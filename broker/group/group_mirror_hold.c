/* A committed offset says that the results of the records below it are written, possibly to any other
 * topic. If a failover brought back the offset but not those results, the group would skip input. So:
 *
 * 1. A round holds a group's offsets back, and notes when it fetched them.
 * 2. The controller leader says up to which time the records of all partitions are copied.
 * 3. Once that has passed the noted time, a job stores the offsets.
 *
 * A group holds one set, the oldest, so it advances even while the records are always behind. A set
 * that is lost with its coordinator, or that a rewind supersedes, is replaced in the next round.
 *
 * A refresh waits too, because its client may be a lag monitor. In case it is a consumer, the response
 * has the source's current offsets from memory.
 *
 * A consumer without an offset, or with one below the log start, begins at the end by default. While a
 * copy cannot follow the source, it is therefore raised to the local log start. */
#include <stdlib.h>

#include "broker/group/group_mirror_impl.h"
#include "common/base/assert.h"

enum { GROUPS_PER_RELEASE = 100 };

/* The texts follow the offsets in the same allocation. */
struct held_offsets {
    uint64_t ticket;
    int64_t asked_ms, fetched_ms;
    bool is_share;
    uint32_t n;
    struct source_offset at[];
};

void held_offsets_drop(struct mirrored_group *g)
{
    free(g->held);
    g->held = NULL;
}

static size_t size_with_texts(const struct source_offset *offsets, uint32_t n)
{
    size_t bytes = n * sizeof *offsets;
    for (uint32_t i = 0; i < n; i++) bytes += offsets[i].topic.n + offsets[i].metadata.n;
    return bytes;
}

static uint8_t *move_text(struct slice *text, uint8_t *to)
{
    if (text->n > 0) memcpy(to, text->at, text->n);
    text->at = to;
    return to + text->n;
}

static void copy_with_texts(struct source_offset *to, const struct source_offset *from, uint32_t n)
{
    uint8_t *texts = (uint8_t *)(to + n);
    for (uint32_t i = 0; i < n; i++) {
        to[i] = from[i];
        texts = move_text(&to[i].metadata, move_text(&to[i].topic, texts));
    }
}

static struct held_offsets *held_offsets_new(const struct job_item *item,
                                             const struct source_offset *offsets, uint32_t n)
{
    struct held_offsets *held = malloc(sizeof *held + size_with_texts(offsets, n));
    ASSERT(held != NULL);
    *held = (struct held_offsets){ .ticket = item->ticket,
                                   .asked_ms = item->asked_ms,
                                   .fetched_ms = item->fetched_ms,
                                   .is_share = item->job->is_share,
                                   .n = n };
    copy_with_texts(held->at, offsets, n);
    return held;
}

/* Whether the group has been rewound, or created again, since the held offsets were fetched. */
static bool is_superseded(const struct held_offsets *held, const struct job_item *item)
{
    if (item->ticket <= held->ticket) return false;
    struct held_offsets *newer = held_offsets_new(item, item->offsets, item->offsets_n);
    bool is_found = false;
    qsort(newer->at, newer->n, sizeof *newer->at, source_offsets_compare);
    for (const struct source_offset *old = held->at; old < held->at + held->n && !is_found; old++) {
        const struct source_offset *now =
            bsearch(old, newer->at, newer->n, sizeof *old, source_offsets_compare);
        is_found = now != NULL && now->offset != OFFSET_DELETED &&
                   (old->offset == OFFSET_DELETED || now->offset < old->offset);
    }
    free(newer);
    return is_found;
}

void held_offsets_keep(const struct job_item *item)
{
    struct mirrored_group *g = item->group;
    if (g->held != NULL && g->held->ticket >= g->stored_ticket && !is_superseded(g->held, item))
        return;
    held_offsets_drop(g);
    g->held = held_offsets_new(item, item->offsets, item->offsets_n);
}

void refreshed_offsets_keep(const struct job_item *item, const struct source_offset *offsets,
                            uint32_t n)
{
    struct mirrored_group *g = item->group;
    free(g->refreshed);
    g->refreshed = held_offsets_new(item, offsets, n);
    qsort(g->refreshed->at, n, sizeof *offsets, source_offsets_compare);
}

const struct source_offset *refreshed_offsets_find(const struct mirrored_group *g, uint64_t ticket,
                                                   struct slice topic, int32_t partition)
{
    const struct source_offset key = { .topic = topic, .partition = partition };
    if (g->refreshed == NULL || g->refreshed->ticket < ticket) return NULL;
    return bsearch(&key, g->refreshed->at, g->refreshed->n, sizeof key, source_offsets_compare);
}

static void move_to_job(struct mirror_job *j, struct mirrored_group *g)
{
    const struct held_offsets *held = g->held;
    mirror_job_add(j, g);
    struct job_item *item = &j->items.at[j->items.n - 1];
    item->has_offsets = true;
    item->ticket = held->ticket;
    item->asked_ms = held->asked_ms;
    item->offsets_n = held->n;
    item->offsets = arena_alloc(&j->arena, size_with_texts(held->at, held->n));
    copy_with_texts(item->offsets, held->at, held->n);
    held_offsets_drop(g);
}

void held_offsets_release(struct group_mirror *m, int64_t copied_until_ms)
{
    struct mirror_job *consumers = NULL, *shares = NULL;
    for (struct mirrored_group *g = m->groups; g != NULL; g = g->hh.next) {
        if (g->held == NULL || g->is_storing || g->held->fetched_ms >= copied_until_ms) continue;
        struct mirror_job **job = g->held->is_share ? &shares : &consumers;
        if (*job == NULL) *job = mirror_job_new(m, JOB_RELEASE, g->held->is_share);
        move_to_job(*job, g);
        if ((*job)->items.n < GROUPS_PER_RELEASE) continue;
        mirror_job_store(*job);
        *job = NULL;
    }
    if (consumers != NULL) mirror_job_store(consumers);
    if (shares != NULL) mirror_job_store(shares);
}

/* The source's offsets are unknown, so they set no limit. */
static void add_copies_to_job(struct mirror_job *j, struct mirrored_group *g,
                              const struct ledger_group *stored)
{
    mirror_job_add(j, g);
    struct job_item *item = &j->items.at[j->items.n - 1];
    item->has_offsets = true;
    item->ticket = g->stored_ticket;
    item->offsets = arena_array(&j->arena, stored->offsets_n, sizeof *item->offsets);
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(stored, t)) != NULL;) {
        const struct cluster_topic *topic = group_mirror_topic(j->mirror, t->name);
        if (topic == NULL) continue;
        struct source_offset o = { .topic = arena_slice(&j->arena, t->name),
                                   .offset = INT64_MAX,
                                   .has_topic = true,
                                   .topic_id = topic->mirror->source_topic_id };
        for (uint32_t i = 0; i < t->offsets_n; i++) {
            o.partition = t->offsets[i].partition;
            if (t->offsets[i].is_copy) item->offsets[item->offsets_n++] = o;
        }
    }
}

void unlisted_offsets_raise(struct group_mirror *m)
{
    struct mirror_job *job = NULL;
    for (struct desk *d = NULL; (d = coordinator_next_desk(m->all->coordinator, d)) != NULL;) {
        for (const struct marked_group *x = NULL;
             (x = mirror_marks_next(ledger_marks(d->ledger), m->since_version, x)) != NULL;) {
            struct mirrored_group *g =
                group_mirror_has_copies(m, x->id) ? mirrored_group_get(m, x->id) : NULL;
            if (g == NULL || g->listing == m->listings || g->jobs > 0) continue;
            if (job == NULL) job = mirror_job_new(m, JOB_RAISE, false);
            add_copies_to_job(job, g, ledger_group(d->ledger, x->id));
            if (job->items.n < GROUPS_PER_RELEASE) continue;
            mirror_job_store(job);
            job = NULL;
        }
    }
    if (job != NULL) mirror_job_store(job);
}
