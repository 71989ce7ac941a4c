#include "broker/share/share_state.h"

#include <stdlib.h>

#include "common/base/limits.h"

/* Far longer than a call can be delayed between two brokers. */
enum { DELETED_GROUP_KEPT_MS = 3600 * 1000 };
enum { DISMISSED_RANGES_MAX = 64 };

static bool is_deleted(const struct share_group_state *g)
{
    return g->deleted_at_ms >= 0;
}

static struct share_group_state *find(const struct share_state *s, struct slice group_id)
{
    struct share_group_state *g;
    HASH_FIND(hh, s->groups, group_id.at, group_id.n, g);
    return g;
}

const struct share_group_state *share_state_find(const struct share_state *s, struct slice group_id)
{
    const struct share_group_state *g = find(s, group_id);
    return g != NULL && !is_deleted(g) ? g : NULL;
}

const struct share_group_state *share_state_next(const struct share_state *s,
                                                 const struct share_group_state *after)
{
    const struct share_group_state *g = after != NULL ? after->hh.next : s->groups;
    while (g != NULL && is_deleted(g)) g = g->hh.next;
    return g;
}

int64_t share_state_epoch(const struct share_state *s, struct slice group_id)
{
    const struct share_group_state *g = find(s, group_id);
    return g != NULL ? g->state_epoch : -1;
}

int64_t share_state_deleted_offset(const struct share_state *s, struct slice group_id)
{
    const struct share_group_state *g = find(s, group_id);
    return g != NULL && is_deleted(g) ? g->frontier : -1;
}

/* ---- the table of groups ---- */

static bool has_room(const struct share_state *s, struct slice group_id)
{
    return HASH_COUNT(s->groups) < SHARE_GROUPS_MAX &&
           s->group_ids_bytes + group_id.n <= SHARE_GROUP_IDS_BYTES_MAX;
}

static struct share_group_state *group_add(struct share_state *s, struct slice group_id)
{
    struct share_group_state *g = calloc(1, sizeof *g + group_id.n);
    ASSERT(g != NULL);
    g->group_id = slice_of(memcpy(g + 1, group_id.at, group_id.n), group_id.n);
    HASH_ADD_KEYPTR(hh, s->groups, g->group_id.at, g->group_id.n, g);
    s->group_ids_bytes += group_id.n;
    return g;
}

static void group_remove(struct share_state *s, struct share_group_state *g)
{
    s->group_ids_bytes -= g->group_id.n;
    HASH_DEL(s->groups, g);
    free(g->ranges.at);
    offset_set_close(&g->dismissed);
    free(g);
}

void share_state_close(struct share_state *s)
{
    while (s->groups != NULL) group_remove(s, s->groups);
    s->metadata_version = s->queue_version = 0;
    offset_set_close(&s->discarded);
    s->has_history = false;
    offset_set_close(&s->history);
}

/* Forgets the deleted groups that are old, and younger ones if `newcomer` needs their room. */
static void forget_deleted(struct share_state *s, struct slice newcomer, int64_t time_ms)
{
    for (struct share_group_state *g = s->groups, *next; g != NULL; g = next) {
        next = g->hh.next;
        if (!is_deleted(g)) continue;
        if (time_ms - g->deleted_at_ms > DELETED_GROUP_KEPT_MS || !has_room(s, newcomer))
            group_remove(s, g);
    }
}

/* ---- ranges ---- */

/* The index of the first range that ends after the offset. */
static size_t range_after(const struct share_group_state *g, int64_t offset)
{
    size_t low = 0, high = g->ranges.n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (g->ranges.at[middle].end_offset > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

const struct share_range *share_group_range_at(const struct share_group_state *g, int64_t offset)
{
    size_t i = range_after(g, offset);
    return i < g->ranges.n && g->ranges.at[i].first_offset <= offset ? &g->ranges.at[i] : NULL;
}

struct offset_set share_group_finished(const struct share_group_state *g, uint64_t first_offset)
{
    struct offset_set unfinished = { 0 };
    for (size_t i = 0; i < g->ranges.n; i++)
        offset_set_append(&unfinished, (uint64_t)g->ranges.at[i].first_offset,
                          (uint64_t)g->ranges.at[i].end_offset);
    struct offset_set finished =
        offset_set_complement(&unfinished, first_offset, (uint64_t)g->frontier);
    offset_set_close(&unfinished);
    return finished;
}

bool share_group_add_history(const struct share_group_state *g, struct offset_set *history)
{
    struct offset_set finished = share_group_finished(g, 0);
    struct offset_set left = offset_set_complement(&finished, 0, (uint64_t)g->frontier);
    offset_set_add_all(&left, &g->dismissed);
    offset_set_close(&finished);
    finished = offset_set_complement(&left, 0, (uint64_t)g->frontier);
    offset_set_close(&left);
    bool counts = g->skipped_offset == 0 || offset_set_end(&finished) > (uint64_t)g->skipped_offset;
    if (counts) offset_set_add_all(history, &finished);
    offset_set_close(&finished);
    return counts;
}

/* Replaces the ranges [from, to) of the group. */
static void splice(struct share_group_state *g, size_t from, size_t to,
                   const struct share_ranges *with)
{
    struct share_ranges *all = &g->ranges;
    size_t behind = all->n - to, n = from + with->n + behind;
    all->at = share_array_fit(all->at, &all->capacity, n > all->n ? n : all->n, sizeof *all->at);
    memmove(&all->at[from + with->n], &all->at[to], behind * sizeof *all->at);
    if (with->n > 0) memcpy(&all->at[from], with->at, with->n * sizeof *all->at);
    all->n = n;
}

/* The offsets that the frontier passes are unfinished until an update says otherwise. */
static void advance_frontier(struct share_group_state *g, int64_t offset)
{
    if (offset <= g->frontier) return;
    share_ranges_append(&g->ranges, (struct share_range){ .first_offset = g->frontier,
                                                          .end_offset = offset,
                                                          .outcome = SHARE_OUTCOME_AVAILABLE });
    g->frontier = offset;
}

/* Appends what the ranges [*at, to) of the group say about [first_offset, end_offset). */
static void keep_between(const struct share_group_state *g, size_t *at, size_t to,
                         int64_t first_offset, int64_t end_offset, struct share_ranges *out)
{
    for (; *at < to && g->ranges.at[*at].first_offset < end_offset; ++*at) {
        struct share_range kept = g->ranges.at[*at];
        bool continues = kept.end_offset > end_offset;
        if (kept.first_offset < first_offset) kept.first_offset = first_offset;
        if (continues) kept.end_offset = end_offset;
        if (kept.first_offset < kept.end_offset) share_ranges_append(out, kept);
        if (continues) return;
    }
}

/* One merge pass over the ranges that the updates overlap or touch. */
static void update(struct share_group_state *g, const struct share_range_array *updates)
{
    if (updates->n == 0) return;
    int64_t end_offset = updates->at[updates->n - 1].end_offset;
    advance_frontier(g, end_offset);
    size_t from = range_after(g, updates->at[0].first_offset - 1);
    size_t to = range_after(g, end_offset);
    if (to < g->ranges.n) to++;
    struct share_ranges merged = { 0 };
    size_t at = from;
    int64_t done_offset = 0;
    for (uint32_t i = 0; i < updates->n; i++) {
        const struct share_range *u = &updates->at[i];
        keep_between(g, &at, to, done_offset, u->first_offset, &merged);
        if (u->outcome != SHARE_OUTCOME_FINISHED) share_ranges_append(&merged, *u);
        done_offset = u->end_offset;
    }
    keep_between(g, &at, to, done_offset, INT64_MAX, &merged);
    splice(g, from, to, &merged);
    free(merged.at);
}

/* ---- changes ---- */

enum status share_entry_read(struct slice payload, struct arena *arena, struct share_entry *out)
{
    if (payload.n == 0 || payload.at[0] > SHARE_FORMAT_HISTORY) return STATUS_MALFORMED;
    struct reader r = reader_of(payload);
    share_entry_decode(&r, payload.at[0], arena, out);
    return reader_done(&r);
}

bool share_ranges_are_valid(const struct share_range_array *ranges)
{
    int64_t end_offset = 0;
    for (uint32_t i = 0; i < ranges->n; i++) {
        const struct share_range *r = &ranges->at[i];
        if (r->first_offset < end_offset || r->end_offset <= r->first_offset ||
            r->delivery_count < 0 || r->retry_at_ms < 0 || r->duration_ms < 0)
            return false;
        if (!share_outcome_is_hold(r->outcome) &&
            (r->duration_ms != 0 || r->holder_id != 0 || r->first_leased_ms != 0))
            return false;
        end_offset = r->end_offset;
    }
    return true;
}

bool share_change_is_valid(const struct share_change *change)
{
    return change->group_id.n > 0 && change->epoch >= 0 && change->start_offset >= 0 &&
           share_ranges_are_valid(&change->ranges);
}

/* A later group then repeats the records in that gap, which is better than skipping dismissed ones. */
static void close_smallest_gap(struct offset_set *s)
{
    size_t best = 1;
    for (size_t i = 2; i < s->n; i++)
        if (s->at[i].first - s->at[i - 1].end < s->at[best].first - s->at[best - 1].end) best = i;
    s->at[best - 1].end = s->at[best].end;
    s->n--;
    memmove(&s->at[best], &s->at[best + 1], (s->n - best) * sizeof *s->at);
}

static void dismiss(struct share_group_state *g, const struct share_range_array *updates)
{
    for (const struct share_range *u = updates->at; u < updates->at + updates->n; u++) {
        if (u->outcome != SHARE_OUTCOME_FINISHED) continue;
        struct offset_set_range range = { (uint64_t)u->first_offset, (uint64_t)u->end_offset };
        offset_set_add_all(&g->dismissed, &(struct offset_set){ .at = &range, .n = 1 });
        if (g->dismissed.n > DISMISSED_RANGES_MAX) close_smallest_gap(&g->dismissed);
    }
}

/* The group gets the records from that offset on again. */
static void undismiss_from(struct share_group_state *g, uint64_t offset)
{
    struct offset_set *s = &g->dismissed;
    while (s->n > 0 && s->at[s->n - 1].first >= offset) s->n--;
    if (offset_set_end(s) > offset) s->at[s->n - 1].end = offset;
}

static void replace(struct share_group_state *g, const struct share_change *change, int64_t time_ms)
{
    free(g->ranges.at);
    g->ranges = (struct share_ranges){ 0 };
    g->generation = change->epoch;
    g->skipped_offset = change->is_skip ? change->start_offset : 0;
    g->frontier = change->start_offset;
    undismiss_from(g, change->kind == SHARE_CHANGE_KIND_RESET ? (uint64_t)change->start_offset : 0);
    g->deleted_at_ms = change->kind == SHARE_CHANGE_KIND_DELETE ? time_ms : -1;
}

struct share_ranges share_ranges_of_finished(const struct offset_set *offsets)
{
    struct share_ranges finished = { 0 };
    for (size_t i = 0; i < offsets->n; i++)
        share_ranges_append(&finished,
                            (struct share_range){ .first_offset = (int64_t)offsets->at[i].first,
                                                  .end_offset = (int64_t)offsets->at[i].end,
                                                  .outcome = SHARE_OUTCOME_FINISHED });
    return finished;
}

/* A group that starts among discarded records has only the others to do. */
static void finish_discarded(struct share_group_state *g, const struct offset_set *discarded)
{
    struct share_ranges finished = share_ranges_of_finished(discarded);
    update(g, &(struct share_range_array){ .at = finished.at, .n = (uint32_t)finished.n });
    free(finished.at);
}

void share_state_discard(struct share_state *s, struct slice encoded)
{
    if (encoded.n == 0) return;
    struct offset_set more = offset_set_decode(encoded);
    offset_set_add_all(&s->discarded, &more);
    offset_set_close(&more);
}

enum share_effect share_state_apply(struct share_state *s, const struct share_change *change,
                                    int64_t time_ms)
{
    struct share_group_state *g = find(s, change->group_id);
    if (change->kind == SHARE_CHANGE_KIND_UPDATE) {
        if (g == NULL || is_deleted(g) || g->generation != change->epoch) return SHARE_IGNORED;
        update(g, &change->ranges);
        if (change->is_dismissal && change->ranges.n > 0) dismiss(g, &change->ranges);
        return SHARE_UPDATED;
    }
    if (time_ms < 0) time_ms = 0;
    if (g != NULL && change->epoch <= g->state_epoch) return SHARE_IGNORED;
    bool keeps_state = g != NULL && !is_deleted(g) && change->kind == SHARE_CHANGE_KIND_INITIALIZE;
    if (change->keeps_history && g != NULL && !is_deleted(g))
        s->has_history |= share_group_add_history(g, &s->history);
    if (g == NULL) {
        forget_deleted(s, change->group_id, time_ms);
        if (!has_room(s, change->group_id)) return SHARE_IGNORED;
        g = group_add(s, change->group_id);
    }
    g->state_epoch = change->epoch;
    if (keeps_state) return SHARE_IGNORED;
    replace(g, change, time_ms);
    if (!is_deleted(g)) update(g, &change->ranges);
    if (!is_deleted(g)) finish_discarded(g, &s->discarded);
    return SHARE_REPLACED;
}

/* ---- the state file ---- */

static uint8_t format_of(const struct share_state *s)
{
    if (s->has_history) return SHARE_FORMAT_HISTORY;
    for (const struct share_group_state *g = s->groups; g != NULL; g = g->hh.next)
        if (g->skipped_offset > 0 || g->dismissed.n > 0) return SHARE_FORMAT_HISTORY;
    if (s->discarded.n > 0) return SHARE_FORMAT_DISCARDS;
    if (s->queue_version != 0) return SHARE_FORMAT_HOLDS;
    for (const struct share_group_state *g = s->groups; g != NULL; g = g->hh.next) {
        for (size_t i = 0; i < g->ranges.n; i++)
            if (share_outcome_is_hold(g->ranges.at[i].outcome)) return SHARE_FORMAT_HOLDS;
    }
    return 0;
}

struct buf *share_state_save(const struct share_state *s)
{
    struct share_snapshot snapshot;
    share_snapshot_init(&snapshot);
    snapshot.version = format_of(s);
    snapshot.metadata_version = s->metadata_version;
    snapshot.queue_version = s->queue_version;
    struct buf *discarded = offset_set_encode(&s->discarded, UINT64_MAX, SIZE_MAX);
    if (discarded != NULL) snapshot.discarded = buf_slice(discarded);
    struct buf *history = offset_set_encode(&s->history, UINT64_MAX, SIZE_MAX);
    if (history != NULL) snapshot.history = buf_slice(history);
    snapshot.has_history = s->has_history;
    snapshot.groups.at = calloc(HASH_COUNT(s->groups) + 1, sizeof *snapshot.groups.at);
    ASSERT(snapshot.groups.at != NULL);
    struct buf *dismissed[SHARE_GROUPS_MAX];
    for (const struct share_group_state *g = s->groups; g != NULL; g = g->hh.next) {
        struct buf *encoded = offset_set_encode(&g->dismissed, UINT64_MAX, SIZE_MAX);
        dismissed[snapshot.groups.n] = encoded;
        snapshot.groups.at[snapshot.groups.n++] = (struct share_snapshot_group){
            .group_id = g->group_id,
            .state_epoch = g->state_epoch,
            .generation = g->generation,
            .deleted_at_ms = g->deleted_at_ms,
            .frontier = g->frontier,
            .skipped_offset = g->skipped_offset,
            .dismissed = encoded != NULL ? buf_slice(encoded) : slice_of_text(""),
            .ranges = { .at = g->ranges.at, .n = (uint32_t)g->ranges.n },
        };
    }
    struct writer w;
    writer_init(&w, NULL);
    share_snapshot_encode(&w, snapshot.version, &snapshot);
    for (uint32_t i = 0; i < snapshot.groups.n; i++) buf_unref(dismissed[i]);
    free(snapshot.groups.at);
    buf_unref(discarded);
    buf_unref(history);
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    return bytes;
}

static bool saved_group_is_valid(const struct share_snapshot_group *saved)
{
    const struct share_range_array *ranges = &saved->ranges;
    if (saved->group_id.n == 0 || saved->frontier < 0 || saved->deleted_at_ms < -1 ||
        saved->skipped_offset < 0 || !share_ranges_are_valid(ranges))
        return false;
    int64_t unfinished = 0;
    for (uint32_t i = 0; i < ranges->n; i++) {
        if (ranges->at[i].outcome == SHARE_OUTCOME_FINISHED) return false;
        if (ranges->at[i].end_offset > saved->frontier) return false;
        unfinished += ranges->at[i].end_offset - ranges->at[i].first_offset;
    }
    return unfinished <= SHARE_UNFINISHED_MAX;
}

/* offset_set_decode skips what is malformed, so the set must encode to the same bytes again. */
static bool load_offsets(struct offset_set *out, struct slice saved)
{
    *out = offset_set_decode(saved);
    struct buf *again = offset_set_encode(out, UINT64_MAX, SIZE_MAX);
    bool is_intact = again == NULL ? saved.n == 0 : slice_equal(buf_slice(again), saved);
    buf_unref(again);
    return is_intact;
}

static bool load_group(struct share_state *s, const struct share_snapshot_group *saved)
{
    if (!saved_group_is_valid(saved) || find(s, saved->group_id) != NULL ||
        !has_room(s, saved->group_id))
        return false;
    struct share_group_state *g = group_add(s, saved->group_id);
    g->state_epoch = saved->state_epoch;
    g->generation = saved->generation;
    g->deleted_at_ms = saved->deleted_at_ms;
    g->skipped_offset = saved->skipped_offset;
    g->frontier = saved->frontier;
    splice(g, 0, 0, &(struct share_ranges){ .at = saved->ranges.at, .n = saved->ranges.n });
    return load_offsets(&g->dismissed, saved->dismissed) && g->dismissed.n <= DISMISSED_RANGES_MAX;
}

enum status share_state_load(struct share_state *s, struct slice bytes)
{
    share_state_close(s);
    if (bytes.n == 0) return STATUS_OK;
    if (bytes.at[0] > SHARE_FORMAT_HISTORY) return STATUS_MALFORMED;
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    struct reader r = reader_of(bytes);
    struct share_snapshot snapshot;
    share_snapshot_decode(&r, bytes.at[0], &arena, &snapshot);
    bool is_valid = reader_done(&r) == STATUS_OK;
    s->metadata_version = snapshot.metadata_version;
    s->queue_version = snapshot.queue_version;
    s->has_history = snapshot.has_history == 1;
    is_valid = is_valid && snapshot.has_history <= 1 &&
               load_offsets(&s->discarded, snapshot.discarded) &&
               load_offsets(&s->history, snapshot.history);
    for (uint32_t i = 0; is_valid && i < snapshot.groups.n; i++)
        is_valid = load_group(s, &snapshot.groups.at[i]);
    is_valid = is_valid && snapshot.version == format_of(s);
    arena_close(&arena);
    if (!is_valid) share_state_close(s);
    return is_valid ? STATUS_OK : STATUS_MALFORMED;
}
