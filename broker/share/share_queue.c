#include "broker/share/share_queue.h"

#include "broker/share/share_impl.h"

bool share_queue_is_open(const struct share_delivery *d)
{
    return d->is_queue_open;
}

void share_queue_open(struct share_delivery *d)
{
    d->is_queue_open = true;
}

/* Every empty receive asks, so a window with room is not counted. As at Amazon, a FIFO queue never
 * reports this limit. */
bool share_queue_has_too_many_in_flight(const struct share_delivery *d)
{
    return share_delivery_room(d) == 0 && !share_is_fifo(d) &&
           share_counts_of(d).limit == SHARE_LIMIT_IN_FLIGHT;
}

/* ---- receiving ---- */

enum status share_queue_receive(struct share_delivery *d, const struct queue_request *q,
                                struct share_budget *budget, struct share_acquired *out)
{
    int64_t wanted = budget->records;
    struct share_hold lease = share_hold_now(d, SHARE_HOLD_LEASE, q->attempt_id, q->visibility_ms);
    enum status s = share_acquire_with(d, &lease, budget, out);
    share_polls_note_receive(d, wanted - budget->records);
    return s;
}

static int32_t epoch_at(const struct share_delivery *d, int64_t offset)
{
    return (int32_t)partition_epoch_at(d->owner->partition, (uint64_t)offset);
}

void share_queue_list(const struct share_delivery *d, const struct share_acquired *leased,
                      struct queue_message_array *out)
{
    int64_t wall_ms = env_wall_ms(share_env(d));
    for (size_t i = 0; i < leased->ranges_n; i++) {
        const struct share_fetch_acquired *range = &leased->ranges[i];
        for (int64_t offset = range->first_offset; offset <= range->last_offset; offset++)
            out->at[out->n++] = (struct queue_message){
                .lease = { .offset = offset,
                           .generation = d->state->generation,
                           .leader_epoch = epoch_at(d, offset),
                           .delivery_count = range->delivery_count },
                .first_received_ms = share_first_leased_ms(d, offset, wall_ms),
            };
    }
}

/* ---- deleting and changing the visibility ---- */

/* A forced recovery can give an offset to another record, but only in another epoch. The epoch of a
 * record that is only in the bucket is unknown. */
static bool names_record_of(const struct share_delivery *d, const struct queue_lease *lease)
{
    if (lease->generation != d->state->generation) return false;
    if (lease->offset < 0 || lease->offset >= d->window.end_offset || lease->delivery_count < 1)
        return false;
    int32_t epoch = epoch_at(d, lease->offset);
    return epoch == lease->leader_epoch || epoch == 0 || lease->leader_epoch == 0;
}

/* Sets *out to the record that the action changes, or to NULL. */
static enum queue_outcome resolve(const struct share_delivery *d, enum queue_action action,
                                  const struct queue_lease *lease, struct share_record **out)
{
    *out = NULL;
    if (!names_record_of(d, lease)) return QUEUE_OUTCOME_INVALID;
    bool deletes = action == QUEUE_ACTION_DELETE;
    struct share_record *r = share_window_find(&d->window, lease->offset);
    /* A record that is being written was deleted by an earlier item of the same request. */
    if (r == NULL || r->phase == SHARE_WRITING)
        return deletes ? QUEUE_OUTCOME_DONE : QUEUE_OUTCOME_NOT_IN_FLIGHT;
    if (r->phase == SHARE_ACQUIRED || lease->delivery_count > r->failed_deliveries)
        return QUEUE_OUTCOME_INVALID;
    bool is_current = lease->delivery_count == r->failed_deliveries &&
                      (r->phase == SHARE_LEASED || r->phase == SHARE_AVAILABLE);
    /* A slow worker must not change the lease of another, and some exit on an error. */
    if (!deletes && !is_current) return QUEUE_OUTCOME_DONE;
    *out = r;
    return QUEUE_OUTCOME_DONE;
}

/* The client has the record, so its receive attempt needs no second response. */
static void change_visibility(struct share_delivery *d, struct share_record *r,
                              int32_t visibility_ms)
{
    struct share_hold lease = share_hold_now(d, SHARE_HOLD_LEASE, SHARE_NO_HOLDER, visibility_ms);
    (void)share_hold_grant(d, r, &lease);
    if (visibility_ms == 0) share_delivery_make_available(d, r);
    share_count(d, (enum share_counter)(visibility_ms > 0 ? SHARE_ACK_RENEW : SHARE_ACK_RELEASE),
                1);
}

static void take_back(struct share_delivery *d, struct share_record *r)
{
    if (r->failed_deliveries < INT16_MAX) r->failed_deliveries--;
    change_visibility(d, r, 0);
}

/* After a lease is taken back, the next has the same count. Only its holder tells the two apart. */
static bool is_of_attempt(const struct share_record *r, uint64_t attempt_id)
{
    return attempt_id != SHARE_NO_HOLDER && r->holder_id == attempt_id;
}

/* Whether the window is ahead of the replicated state in a way that decides the outcome. */
static bool is_in_doubt(const struct share_delivery *d, int64_t offset)
{
    const struct share_record *r = share_window_find(&d->window, offset);
    return r != NULL && r->phase == SHARE_WRITING;
}

/* In a FIFO queue, a late deletion would release the successor while another worker has the record. */
static bool has_expired(const struct share_delivery *d, const struct queue_lease *lease)
{
    if (!share_is_fifo(d) || !names_record_of(d, lease)) return false;
    const struct share_record *r = share_window_find(&d->window, lease->offset);
    return r != NULL && r->phase != SHARE_WRITING &&
           (r->phase != SHARE_LEASED || lease->delivery_count < r->failed_deliveries);
}

enum share_queue_progress share_queue_change(struct share_delivery *d,
                                             const struct queue_request *q,
                                             struct queue_result *results)
{
    for (uint32_t i = 0; i < q->items.n; i++)
        if (is_in_doubt(d, q->items.at[i].lease.offset)) return SHARE_QUEUE_BUSY;
    enum share_queue_progress progress = SHARE_QUEUE_UNCHANGED;
    for (uint32_t i = 0; i < q->items.n; i++) {
        const struct queue_lease *lease = &q->items.at[i].lease;
        struct share_record *r = NULL;
        results[i].outcome =
            has_expired(d, lease) ? QUEUE_OUTCOME_EXPIRED : resolve(d, q->action, lease, &r);
        if (r == NULL && q->action == QUEUE_ACTION_DELETE &&
            results[i].outcome == QUEUE_OUTCOME_DONE)
            share_late_deletes_note_finished(&d->late_deletes, lease->offset,
                                             lease->delivery_count);
        if (r == NULL) continue;
        progress = SHARE_QUEUE_WRITTEN;
        if (q->action == QUEUE_ACTION_DELETE) {
            share_late_deletes_note(&d->late_deletes, lease->offset, lease->delivery_count,
                                    r->failed_deliveries, env_now_ms(share_env(d)));
            share_delivery_finish(d, r);
            share_count(d, (enum share_counter)SHARE_ACK_ACCEPT, 1);
        } else {
            change_visibility(d, r, q->items.at[i].visibility_ms);
        }
    }
    return progress;
}

static bool is_listed(const struct queue_item_array *items, const struct share_record *r)
{
    for (uint32_t i = 0; i < items->n; i++)
        if (items->at[i].lease.offset == r->offset &&
            items->at[i].lease.delivery_count == r->failed_deliveries)
            return true;
    return false;
}

/* A take_back names the id of its receive, so that a repeated one ends no other lease. */
enum share_queue_progress share_queue_take_back_attempt(struct share_delivery *d,
                                                        const struct queue_request *q)
{
    enum share_queue_progress progress = SHARE_QUEUE_UNCHANGED;
    for (size_t i = 0; i < d->window.n; i++) {
        struct share_record *r = &d->window.records[i];
        bool is_leased_or_expired = r->phase == SHARE_LEASED || r->phase == SHARE_AVAILABLE;
        if (!is_leased_or_expired || !is_of_attempt(r, q->attempt_id) || is_listed(&q->items, r))
            continue;
        take_back(d, r);
        progress = SHARE_QUEUE_WRITTEN;
    }
    return progress;
}

void share_queue_take_back(struct share_delivery *d, uint64_t attempt_id,
                           const struct queue_message_array *messages)
{
    for (uint32_t i = 0; i < messages->n; i++) {
        struct share_record *r;
        (void)resolve(d, QUEUE_ACTION_CHANGE_VISIBILITY, &messages->at[i].lease, &r);
        if (r != NULL && is_of_attempt(r, attempt_id)) take_back(d, r);
    }
}

/* ---- purging ---- */

/* A reset would need a group without members, and would invalidate the handles of running jobs. */
enum share_queue_progress share_queue_purge(struct share_delivery *d, int64_t end_offset)
{
    struct share_window *w = &d->window;
    bool is_done = d->state->frontier >= end_offset;
    share_writer_begin_dismissal(&d->owner->writer);
    for (size_t i = 0; i < w->n && w->records[i].offset < end_offset; i++) {
        struct share_record *r = &w->records[i];
        if (r->phase == SHARE_FINISHED) continue;
        is_done = false;
        if (r->phase != SHARE_WRITING) share_delivery_finish(d, r);
    }
    if (w->end_offset < end_offset) share_delivery_skip_to(d, end_offset);
    share_writer_end_dismissal(&d->owner->writer);
    return is_done ? SHARE_QUEUE_UNCHANGED : SHARE_QUEUE_BUSY;
}
