#include "common/storage/tail.h"

#include <stdlib.h>

#include "common/storage/rlog.h"

enum { CAPACITY_FIRST = 4 };

void tail_init(struct tail *t, uint64_t next_index, struct tail_budget *budget)
{
    *t = (struct tail){ .first_index = next_index, .piece_first = next_index, .budget = budget };
}

void tail_close(struct tail *t)
{
    tail_cut(t, t->first_index);
    free(t->slots);
    t->slots = NULL;
    t->capacity = 0;
}

static struct tail_slot *slot_at(const struct tail *t, size_t i)
{
    return &t->slots[(t->head + i) & (t->capacity - 1)];
}

static void resize(struct tail *t, size_t capacity)
{
    struct tail_slot *slots = malloc(capacity * sizeof *slots);
    ASSERT(slots != NULL);
    for (size_t i = 0; i < t->n; i++) slots[i] = *slot_at(t, i);
    free(t->slots);
    t->slots = slots;
    t->capacity = capacity;
    t->head = 0;
}

static void charge(struct tail_budget *b, struct piece piece)
{
    b->used_bytes += piece.slice.n;
    if (piece.buf->tail_refs++ == 0) b->pinned_bytes += piece.buf->size_bytes;
}

static void refund(struct tail_budget *b, struct piece piece)
{
    ASSERT(b->used_bytes >= piece.slice.n && b->pinned_bytes >= piece.buf->size_bytes);
    b->used_bytes -= piece.slice.n;
    if (--piece.buf->tail_refs == 0) b->pinned_bytes -= piece.buf->size_bytes;
}

void tail_push(struct tail *t, const struct entry *e, uint32_t position)
{
    ASSERT(e->index == tail_end(t));
    if (t->n == t->capacity) resize(t, t->capacity == 0 ? CAPACITY_FIRST : 2 * t->capacity);
    *slot_at(t, t->n++) = (struct tail_slot){ .entry = *e, .position = position };
    if (e->piece.buf == NULL) {
        t->piece_first = tail_end(t);
        return;
    }
    buf_ref(e->piece.buf);
    if (t->budget != NULL) charge(t->budget, e->piece);
}

struct tail_slot *tail_at(const struct tail *t, uint64_t index)
{
    if (index < t->first_index || index >= tail_end(t)) return NULL;
    return slot_at(t, index - t->first_index);
}

static void slot_release(struct tail *t, struct tail_slot *slot)
{
    if (slot->entry.piece.buf == NULL) return;
    if (t->budget != NULL) refund(t->budget, slot->entry.piece);
    buf_unref(slot->entry.piece.buf);
}

void tail_cut(struct tail *t, uint64_t index)
{
    while (t->n > 0 && tail_end(t) > index) slot_release(t, slot_at(t, --t->n));
    if (index < t->first_index) t->first_index = index;
    if (t->piece_first > tail_end(t)) t->piece_first = tail_end(t);
}

void tail_drop_first(struct tail *t)
{
    ASSERT(t->n > 0);
    slot_release(t, slot_at(t, 0));
    t->head = (t->head + 1) & (t->capacity - 1);
    t->first_index++;
    t->n--;
    if (t->piece_first < t->first_index) t->piece_first = t->first_index;
    if (t->capacity > CAPACITY_FIRST && t->n < t->capacity / 4) resize(t, t->capacity / 2);
}

struct tail_slot *tail_find_offset(const struct tail *t, uint64_t offset)
{
    size_t low = 0, high = t->n; /* the answer lies in [low, high] */
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (entry_offset_end(&slot_at(t, middle)->entry) > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return low == t->n ? NULL : slot_at(t, low);
}

/* ---- budget ---- */

struct tail_budget *tail_budget_new(size_t limit_bytes)
{
    struct tail_budget *b = calloc(1, sizeof *b);
    ASSERT(b != NULL);
    b->limit_bytes = limit_bytes;
    list_init(&b->members);
    return b;
}

void tail_budget_free(struct tail_budget *b)
{
    if (b == NULL) return;
    ASSERT(list_is_empty(&b->members));
    free(b);
}

bool tail_budget_is_exceeded(const struct tail_budget *b)
{
    return b->used_bytes > b->limit_bytes || b->pinned_bytes / 2 > b->limit_bytes;
}

void tail_member_init(struct tail_member *m, bool (*drop)(struct tail_member *m))
{
    m->drop = drop;
    list_init(&m->node);
}

void tail_member_close(struct tail_member *m)
{
    list_remove(&m->node);
}

void tail_budget_offer(struct tail_budget *b, struct tail_member *m)
{
    if (!list_is_linked(&m->node)) list_push_back(&b->members, &m->node);
}

void tail_budget_enforce(struct tail_budget *b)
{
    while (tail_budget_is_exceeded(b)) {
        struct list *node = list_pop_front(&b->members);
        if (node == NULL) return; /* what is left waits for its sync or for its owner */
        struct tail_member *m = LIST_ENTRY(node, struct tail_member, node);
        if (m->drop(m)) list_push_back(&b->members, &m->node);
    }
}
