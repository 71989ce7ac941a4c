#include "common/base/buf.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/crc_prefixes.h"

void account_init(struct account *a, size_t limit_bytes)
{
    *a = (struct account){ .limit_bytes = limit_bytes };
    list_init(&a->waiters);
}

void account_wait(struct account *a, struct account_waiter *w)
{
    if (w->node.next == NULL) list_init(&w->node);
    if (!list_is_linked(&w->node)) list_push_back(&a->waiters, &w->node);
}

void account_forget(struct account_waiter *w)
{
    if (w->node.next != NULL) list_remove(&w->node);
}

static void account_wake(struct account *a)
{
    struct list woken; /* a woken one may wait again at once: then it is for the next time */
    list_init(&woken);
    list_splice_back(&woken, &a->waiters);
    for (struct list *node; (node = list_pop_front(&woken)) != NULL;) {
        struct account_waiter *w = LIST_ENTRY(node, struct account_waiter, node);
        w->on_room(w);
    }
}

void account_add(struct account *a, size_t bytes)
{
    a->used_bytes += bytes;
}

void account_subtract(struct account *a, size_t bytes)
{
    ASSERT(a->used_bytes >= bytes);
    a->used_bytes -= bytes;
    if (!account_is_short(a) && !list_is_empty(&a->waiters)) account_wake(a);
}

struct buf *buf_new(struct account *account, size_t size_bytes)
{
    struct buf *b = malloc(sizeof *b + size_bytes);
    ASSERT(b != NULL);
    b->refs = 1;
    b->tail_refs = 0;
    b->account = account;
    b->received_crcs = NULL;
    b->size_bytes = size_bytes;
    if (account != NULL) account_add(account, size_bytes);
    return b;
}

struct buf *buf_copy(struct account *account, struct slice from)
{
    struct buf *b = buf_new(account, from.n);
    if (from.n > 0) memcpy(b->bytes, from.at, from.n);
    return b;
}

struct buf *buf_ref(struct buf *b)
{
    ASSERT(b->refs > 0);
    b->refs++;
    return b;
}

void buf_unref(struct buf *b)
{
    if (b == NULL) return;
    ASSERT(b->refs > 0);
    if (--b->refs > 0) return;
    struct account *a = b->account;
    size_t size_bytes = b->size_bytes;
    if (b->received_crcs != NULL) crc_prefixes_free(b->received_crcs);
    free(b);
    if (a != NULL) account_subtract(a, size_bytes);
}

struct piece piece_keep(struct account *account, struct piece p)
{
    if (p.buf != NULL && p.slice.n >= p.buf->size_bytes / 2)
        return (struct piece){ buf_ref(p.buf), p.slice };
    struct buf *copy = buf_copy(account, p.slice);
    return (struct piece){ copy, buf_slice(copy) };
}

/* A full tail takes a quarter of the budget, and has bufs of both accounts. */
static bool memory_is_plentiful(const struct account *own, const struct account *of_buf)
{
    if (own == NULL || of_buf == NULL) return false;
    size_t used_bytes = own->used_bytes + (of_buf != own ? of_buf->used_bytes : 0);
    return used_bytes <= own->limit_bytes / 8 * 3 &&
           of_buf->used_bytes <= of_buf->limit_bytes / 8 * 3;
}

/* A piece that fills less than half of its buf shares that buf only if all of this holds:
 *
 * - The pieces together fill seven eighths of the buf. They usually leave the logs' tails at
 *   about the same time, so little is wasted.
 * - The piece is too large to be copied cheaply.
 * - At most three eighths of the budget are in use, counting the bufs of peers on a follower.
 *   That bounds the shared bufs, whatever holds them, well below the three quarters at which
 *   backpressure begins. */
struct piece piece_keep_among(struct account *account, struct piece p, size_t all_bytes)
{
    enum { SHARED_BYTES_MIN = 2048 }; /* A smaller piece is cheap to copy, and would pin much. */
    ASSERT(p.slice.n <= all_bytes);
    if (p.buf != NULL && p.slice.n >= SHARED_BYTES_MIN && all_bytes >= p.buf->size_bytes / 8 * 7 &&
        memory_is_plentiful(account, p.buf->account))
        return (struct piece){ buf_ref(p.buf), p.slice };
    return piece_keep(account, p);
}
