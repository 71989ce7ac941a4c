#include "broker/share/share_delete.h"

#include "broker/share/share_impl.h"

enum { DELETED_LOCKS_MAX = 1000 };

int64_t share_delete_reach(const struct share_delivery *d)
{
    return d->window.end_offset + (int64_t)share_delivery_room(d);
}

struct share_record *share_delete_row(struct share_delivery *d, int64_t offset)
{
    struct share_window *w = &d->window;
    while (w->end_offset <= offset) (void)share_window_append(w, w->end_offset);
    return share_window_find(w, offset);
}

enum share_queue_progress share_delete(struct share_delivery *d, int64_t offset,
                                       enum queue_outcome *outcome)
{
    struct share_window *w = &d->window;
    struct partition_facts facts;
    partition_facts(d->owner->partition, &facts);
    share_delivery_expire(d);
    /* A row in an open transaction would stop a group that reads its keys. */
    int64_t end_offset = (int64_t)facts.last_stable_offset;
    *outcome = QUEUE_OUTCOME_INVALID;
    if (offset < 0 || (offset >= end_offset && offset >= w->end_offset))
        return SHARE_QUEUE_UNCHANGED;
    *outcome = QUEUE_OUTCOME_OUT_OF_REACH;
    if (offset >= share_delete_reach(d)) return SHARE_QUEUE_UNCHANGED;
    struct share_record *r = share_delete_row(d, offset);
    *outcome = QUEUE_OUTCOME_NOT_IN_FLIGHT;
    if (r == NULL) return SHARE_QUEUE_UNCHANGED;
    if (r->phase == SHARE_WRITING) return SHARE_QUEUE_BUSY;
    *outcome = r->is_moving ? QUEUE_OUTCOME_WAS_MOVING : QUEUE_OUTCOME_DONE;
    if (r->phase == SHARE_ACQUIRED) {
        if (w->deleted_locks.n == DELETED_LOCKS_MAX) w->deleted_locks.n = 0;
        ARRAY_APPEND(&w->deleted_locks, offset);
    }
    share_delivery_finish(d, r);
    return SHARE_QUEUE_WRITTEN;
}
