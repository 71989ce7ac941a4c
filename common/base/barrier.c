#include "common/base/barrier.h"

#include "common/base/assert.h"

static void assign(struct barrier_position *to, const struct barrier_position *from)
{
    if (from->metadata != NULL) buf_ref(from->metadata);
    buf_unref(to->metadata);
    *to = *from;
}

void barrier_reset(struct barrier *b, struct barrier_observation o)
{
    barrier_close(b);
    b->safe.offset = b->awaited.offset = b->latest.offset = o.offset;
    barrier_observe(b, o);
}

void barrier_close(struct barrier *b)
{
    buf_unref(b->safe.metadata);
    buf_unref(b->awaited.metadata);
    buf_unref(b->latest.metadata);
    *b = (struct barrier){ 0 };
}

void barrier_observe(struct barrier *b, struct barrier_observation o)
{
    bool was_waiting = barrier_is_waiting(b);
    if (!slice_equal(barrier_metadata(&b->latest), o.metadata)) {
        buf_unref(b->latest.metadata);
        b->latest.metadata = o.metadata.n > 0 ? buf_copy(NULL, o.metadata) : NULL;
    }
    if (o.offset != b->latest.offset) b->latest.reached_ms = o.answered_ms;
    b->latest.offset = o.offset;
    b->latest.confirmed_ms = o.asked_ms;
    if (!was_waiting || o.offset <= b->awaited.offset) assign(&b->awaited, &b->latest);
    if (o.offset <= b->safe.offset) assign(&b->safe, &b->latest);
    ASSERT(b->safe.offset <= b->awaited.offset && b->awaited.offset <= b->latest.offset);
}

bool barrier_open(struct barrier *b, int64_t copied_until_ms)
{
    if (!barrier_is_waiting(b) || b->awaited.reached_ms >= copied_until_ms) return false;
    assign(&b->safe, b->latest.reached_ms < copied_until_ms ? &b->latest : &b->awaited);
    assign(&b->awaited, &b->latest);
    return true;
}

void barrier_await_latest(struct barrier *b)
{
    assign(&b->awaited, &b->latest);
}
