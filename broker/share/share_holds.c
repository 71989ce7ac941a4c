/* Leases and durable locks, which are together called holds.
 *
 * 1. The window gives the record its holder and deadline at once.
 * 2. The hold is written to the log. Applying it changes only the replicated state, because the
 *    window may be further ahead by then.
 * 3. The holder is answered when that entry has committed.
 *
 * The response of step 3 can be lost with the leadership or the connection. The hold is then
 * *detached*: its holder gets the record again if it asks for records, and no other client does. */
#include <stdlib.h>

#include "broker/share/share_impl.h"

struct share_hold share_hold_now(const struct share_delivery *d, enum share_hold_kind kind,
                                 uint64_t holder_id, int64_t duration_ms)
{
    int64_t wall_ms = env_wall_ms(share_env(d));
    /* The loop's own time lags behind the wall clock in a long iteration, which would end a restored
     * hold early by that much. */
    uint64_t now_ms = env_clock_us(share_env(d)) / 1000;
    /* The clocks are rounded down. */
    if (kind != SHARE_HOLD_LOCK && duration_ms > 0) duration_ms++;
    return (struct share_hold){ .kind = kind,
                                .holder_id = holder_id,
                                .duration_ms = (int32_t)duration_ms,
                                .due_ms = now_ms + (uint64_t)duration_ms,
                                .wall_ms = wall_ms > 0 ? wall_ms : 0 };
}

struct share_hold share_lock_now(const struct share_delivery *d, uint64_t holder_id)
{
    const struct group_config *config = share_config(d);
    return share_hold_now(d, config->has_durable_locks ? SHARE_HOLD_DURABLE_LOCK : SHARE_HOLD_LOCK,
                          holder_id, config->record_lock_duration_ms);
}

int64_t share_first_leased_ms(const struct share_delivery *d, int64_t offset, int64_t wall_ms)
{
    const struct share_range *range = share_group_range_at(d->state, offset);
    return range != NULL && range->first_leased_ms > 0 ? range->first_leased_ms : wall_ms;
}

static void enter(struct share_delivery *d, struct share_record *r, const struct share_hold *hold)
{
    enum share_phase phase = hold->kind == SHARE_HOLD_LEASE ? SHARE_LEASED : SHARE_ACQUIRED;
    /* A lock that was written stays durable, even if the group's setting has changed. */
    r->is_durable = hold->kind != SHARE_HOLD_LOCK || (r->phase == phase && r->is_durable);
    if (r->phase != phase) share_window_move(&d->window, r, phase);
    r->is_detached = false;
    r->holder_id = hold->holder_id;
    r->due_ms = hold->due_ms;
    share_delivery_schedule(d, hold->due_ms);
}

bool share_hold_grant(struct share_delivery *d, struct share_record *r,
                      const struct share_hold *hold)
{
    enter(d, r, hold);
    if (!r->is_durable) return false;
    bool is_lease = hold->kind == SHARE_HOLD_LEASE;
    struct share_range range = {
        .first_offset = r->offset,
        .end_offset = r->offset + 1,
        .outcome = is_lease ? SHARE_OUTCOME_LEASED : SHARE_OUTCOME_LOCKED,
        .delivery_count = r->failed_deliveries,
        .retry_at_ms = hold->wall_ms + hold->duration_ms,
        .duration_ms = hold->duration_ms,
        .holder_id = hold->holder_id,
        .first_leased_ms = is_lease ? share_first_leased_ms(d, r->offset, hold->wall_ms) : 0,
    };
    share_writer_update(&d->owner->writer, d->state->group_id, d->state->generation, range);
    return true;
}

void share_extend_locks(struct share_delivery *d, const struct share_acquired *acquired,
                        int64_t duration_ms)
{
    uint64_t due_ms = share_hold_now(d, SHARE_HOLD_LOCK, SHARE_NO_HOLDER, duration_ms).due_ms;
    for (size_t i = 0; i < acquired->ranges_n; i++) {
        const struct share_fetch_acquired *range = &acquired->ranges[i];
        struct share_record *r = share_window_find(&d->window, range->first_offset);
        for (int64_t offset = range->first_offset; offset <= range->last_offset; offset++, r++) {
            ASSERT(r->offset == offset && r->phase == SHARE_ACQUIRED);
            r->due_ms = due_ms;
        }
    }
}

void share_shorten_locks(struct share_delivery *d, uint64_t holder_id, uint64_t active_ms)
{
    const struct group_config *config = share_config(d);
    if (!share_pace_extends_locks(config)) return;
    uint64_t due_ms = active_ms + (uint64_t)config->record_lock_duration_ms;
    for (struct share_record *r = d->window.records; r < d->window.records + d->window.n; r++) {
        if (r->phase != SHARE_ACQUIRED || r->holder_id != holder_id || r->due_ms <= due_ms)
            continue;
        r->due_ms = due_ms;
        share_delivery_schedule(d, due_ms);
    }
}

void share_hold_restore(struct share_delivery *d, const struct share_range *range)
{
    bool is_lease = range->outcome == SHARE_OUTCOME_LEASED;
    struct share_hold hold =
        share_hold_now(d, is_lease ? SHARE_HOLD_LEASE : SHARE_HOLD_DURABLE_LOCK, range->holder_id,
                       0);
    /* A clock that is behind that of the previous leader adds at most the whole duration. */
    int64_t left_ms = range->retry_at_ms - hold.wall_ms;
    if (left_ms > range->duration_ms) left_ms = range->duration_ms;
    if (left_ms > 0) hold.due_ms += (uint64_t)left_ms + 1;
    for (int64_t offset = range->first_offset; offset < range->end_offset; offset++) {
        struct share_record *r =
            share_window_append_retry(&d->window, offset, range->delivery_count);
        if (is_lease && left_ms <= 0) continue;
        enter(d, r, &hold);
        if (range->holder_id != SHARE_NO_HOLDER) share_hold_detach(d, r);
    }
}

/* ---- detached holds ---- */

void share_hold_detach(struct share_delivery *d, struct share_record *r)
{
    ASSERT(share_record_is_held(r) && r->is_durable);
    r->is_detached = true;
    d->detached.is_outdated = true;
}

static int by_holder(const void *left, const void *right)
{
    const struct share_detached_row *a = left, *b = right;
    if (a->holder_id != b->holder_id) return a->holder_id > b->holder_id ? 1 : -1;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

static void index_detached(struct share_detached *index, const struct share_window *w)
{
    free(index->rows);
    *index = (struct share_detached){
        .rows = calloc(w->counts[SHARE_ACQUIRED] + w->counts[SHARE_LEASED] + 1, sizeof *index->rows)
    };
    ASSERT(index->rows != NULL);
    for (size_t i = 0; i < w->n; i++) {
        const struct share_record *r = &w->records[i];
        if (share_record_is_held(r) && r->is_detached)
            index->rows[index->n++] = (struct share_detached_row){ r->holder_id, r->offset };
    }
    qsort(index->rows, index->n, sizeof *index->rows, by_holder);
}

static size_t first_row_from(const struct share_detached *index, struct share_detached_row key)
{
    size_t low = 0, high = index->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (by_holder(&index->rows[middle], &key) >= 0)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

struct share_record *share_hold_next_detached(struct share_delivery *d,
                                              const struct share_hold *hold, int64_t from_offset)
{
    struct share_detached *index = &d->detached;
    struct share_window *w = &d->window;
    if (index->is_outdated) index_detached(index, w);
    size_t first =
        first_row_from(index, (struct share_detached_row){ hold->holder_id, from_offset });
    size_t end = first;
    enum share_phase phase = hold->kind == SHARE_HOLD_LEASE ? SHARE_LEASED : SHARE_ACQUIRED;
    for (; end < index->n && index->rows[end].holder_id == hold->holder_id; end++) {
        struct share_record *r = share_window_find(w, index->rows[end].offset);
        if (r != NULL && r->phase == phase && r->is_detached) return r;
    }
    if (end > first) { /* so that the holder's later requests do not visit these rows again */
        memmove(&index->rows[first], &index->rows[end], (index->n - end) * sizeof *index->rows);
        index->n -= end - first;
    }
    return NULL;
}
