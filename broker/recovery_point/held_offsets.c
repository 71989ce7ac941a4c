#include "broker/recovery_point/held_offsets.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/offset_set.h"

struct held_offset *held_offsets_find(struct held_offset *table, struct offset_key key)
{
    struct held_offset *h;
    HASH_FIND(hh, table, &key, sizeof key, h);
    return h;
}

struct held_offset *held_offsets_observe(struct held_offset **table, struct offset_key key,
                                         struct barrier_observation start,
                                         struct barrier_observation o)
{
    struct held_offset *h = held_offsets_find(*table, key);
    if (h == NULL) {
        h = malloc(sizeof *h);
        ASSERT(h != NULL);
        *h = (struct held_offset){ .key = key, .stored_offset = -1 };
        HASH_ADD(hh, *table, key, sizeof key, h);
        barrier_reset(&h->barrier, start);
    } else if (h->barrier.safe.offset == BARRIER_DELETED && o.offset != BARRIER_DELETED) {
        h->deleted_wall_ms = 0;
        barrier_reset(&h->barrier, start);
    }
    barrier_observe(&h->barrier, o);
    return h;
}

static struct barrier_observation count_finished(struct barrier_observation o)
{
    struct offset_set above = offset_set_decode(o.metadata);
    if (o.offset < 0) o.offset = 0;
    o.offset += (int64_t)offset_set_count(&above, (uint64_t)o.offset, UINT64_MAX);
    offset_set_close(&above);
    return o;
}

void held_offset_observe_finished(struct held_offset *h, struct barrier_observation start,
                                  struct barrier_observation o)
{
    if (!h->has_finished) barrier_reset(&h->finished, count_finished(start));
    h->has_finished = true;
    barrier_observe(&h->finished, count_finished(o));
}

bool held_offsets_open(struct held_offset *table, int64_t copied_until_ms)
{
    bool has_moved = false;
    for (struct held_offset *h = table; h != NULL; h = h->hh.next) {
        has_moved |= barrier_open(&h->barrier, copied_until_ms);
        has_moved |= barrier_open(&h->finished, copied_until_ms);
    }
    return has_moved;
}

int64_t held_offsets_safe_ms(const struct held_offset *table, int64_t observed_ms)
{
    int64_t safe_ms = observed_ms;
    for (const struct held_offset *h = table; h != NULL; h = h->hh.next) {
        if (barrier_is_waiting(&h->barrier) && h->barrier.safe.confirmed_ms < safe_ms)
            safe_ms = h->barrier.safe.confirmed_ms;
        if (barrier_is_waiting(&h->finished) && h->finished.safe.confirmed_ms < safe_ms)
            safe_ms = h->finished.safe.confirmed_ms;
    }
    return safe_ms;
}

void held_offsets_remove(struct held_offset **table, struct held_offset *take_row)
{
    HASH_DEL(*table, take_row);
    barrier_close(&take_row->barrier);
    barrier_close(&take_row->finished);
    free(take_row);
}

void held_offsets_clear(struct held_offset **table)
{
    while (*table != NULL) held_offsets_remove(table, *table);
}
