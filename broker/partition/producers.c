#include "broker/partition/producers.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/hash_table.h"
#include "common/base/list.h"
#include "proto/wire.h"

enum { SNAPSHOT_MAGIC = 0x464c5053 /* "FLPS" */, SNAPSHOT_VERSION = 1 };

struct sequence_range {
    int32_t first, last; /* first may be greater: sequences wrap from 2^31 - 1 to 0 */
    uint64_t offset;
    union {
        uint64_t index;       /* while pending */
        int64_t timestamp_ms; /* once committed */
    };
};

struct pending {
    struct sequence_range range;
    int16_t epoch;
    struct list node;
};

struct producer {
    int64_t id;
    int16_t epoch;
    int64_t used_ms;                          /* the log's time when it last wrote */
    struct sequence_range kept[BATCHES_KEPT]; /* oldest first */
    size_t kept_n;                            /* 0 = only pending batches are known */
    struct list pending;                      /* struct pending, oldest first */
    struct list used;                         /* in producers.by_use while kept_n > 0 */
    struct list pooled;                       /* in the pool's by_use, likewise */
    struct producers *table;
    UT_hash_handle hh;
};

static_assert(sizeof(struct producer) + 32 <= PRODUCER_BYTES, "the budget counts whole entries");

struct producers {
    struct producer *by_id;
    struct list by_use; /* committed ones, longest unused first */
    size_t committed_n;
    int64_t expiration_ms;
    int64_t newest_ms;          /* the log's time: largest batch time applied */
    struct producer_pool *pool; /* may be NULL */
    void *owner;
    /* Used only inside producer_pool_select. */
    size_t selected_n;
    uint64_t selected_below;
    struct producers *next_selected;
};

struct producers *producers_new(int64_t expiration_ms)
{
    struct producers *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->expiration_ms = expiration_ms;
    list_init(&p->by_use);
    return p;
}

void producers_join(struct producers *p, struct producer_pool *pool, void *owner)
{
    ASSERT(p->by_id == NULL);
    if (pool->by_use.next == NULL) list_init(&pool->by_use);
    p->pool = pool;
    p->owner = owner;
}

static void unlink_used(struct producers *p, struct producer *r)
{
    if (!list_is_linked(&r->used)) return;
    list_remove(&r->used);
    p->committed_n--;
    if (p->pool == NULL) return;
    list_remove(&r->pooled);
    p->pool->count--;
}

static void pending_free_all(struct producer *r)
{
    for (struct list *node; (node = list_pop_front(&r->pending)) != NULL;)
        free(LIST_ENTRY(node, struct pending, node));
}

static void producer_free(struct producers *p, struct producer *r)
{
    pending_free_all(r);
    unlink_used(p, r);
    HASH_DEL(p->by_id, r);
    free(r);
}

static void producers_clear(struct producers *p)
{
    struct producer *r, *next;
    HASH_ITER(hh, p->by_id, r, next)
    producer_free(p, r);
    p->newest_ms = 0;
}

void producers_free(struct producers *p)
{
    if (p == NULL) return;
    producers_clear(p);
    free(p);
}

size_t producers_count(const struct producers *p)
{
    return HASH_COUNT(p->by_id);
}

static struct producer *producer_find(struct producers *p, int64_t id)
{
    struct producer *r;
    HASH_FIND(hh, p->by_id, &id, sizeof id, r);
    return r;
}

static struct producer *producer_get(struct producers *p, int64_t id, int16_t epoch)
{
    struct producer *r = producer_find(p, id);
    if (r != NULL) return r;
    r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->id = id;
    r->epoch = epoch;
    list_init(&r->pending);
    list_init(&r->used);
    list_init(&r->pooled);
    r->table = p;
    HASH_ADD(hh, p->by_id, id, sizeof r->id, r);
    return r;
}

static int32_t sequence_add(int32_t sequence, uint32_t n)
{
    return (int32_t)(((uint32_t)sequence + n) & INT32_MAX);
}

static struct sequence_range range_of(const struct producer_batch *b)
{
    return (struct sequence_range){ .first = b->sequence_first,
                                    .last = sequence_add(b->sequence_first, b->count - 1),
                                    .offset = b->offset,
                                    .index = b->index };
}

static bool same_sequences(const struct sequence_range *a, const struct sequence_range *b)
{
    return a->first == b->first && a->last == b->last;
}

static const struct pending *pending_last(const struct producer *r)
{
    return list_is_empty(&r->pending) ? NULL : LIST_ENTRY(r->pending.prev, struct pending, node);
}

/* Is this batch one that we have, in this epoch? */
static bool find_repeat(const struct producer *r, const struct producer_batch *b,
                        enum producers_verdict *verdict, uint64_t *offset, uint64_t *index)
{
    struct sequence_range range = range_of(b);
    LIST_FOR_EACH(node, &r->pending)
    {
        const struct pending *q = LIST_ENTRY(node, struct pending, node);
        if (q->epoch == b->epoch && same_sequences(&q->range, &range)) {
            *verdict = PRODUCERS_IN_FLIGHT;
            *offset = q->range.offset;
            *index = q->range.index;
            return true;
        }
    }
    for (size_t i = 0; r->epoch == b->epoch && i < r->kept_n; i++) {
        if (same_sequences(&r->kept[i], &range)) {
            *verdict = PRODUCERS_REPEAT;
            *offset = r->kept[i].offset;
            *index = 0;
            return true;
        }
    }
    return false;
}

enum producers_verdict producers_check(struct producers *p, const struct producer_batch *b,
                                       uint64_t *offset, uint64_t *index)
{
    ASSERT(b->producer_id >= 0);
    ASSERT(b->count >= 1);
    const struct producer *r = producer_find(p, b->producer_id);
    if (r == NULL) return b->sequence_first == 0 ? PRODUCERS_APPEND : PRODUCERS_MIDDLE;
    enum producers_verdict verdict;
    const struct pending *last = pending_last(r);
    const struct sequence_range *before = last != NULL ? &last->range : &r->kept[r->kept_n - 1];
    int16_t epoch = last != NULL ? last->epoch : r->epoch;
    *offset = before->offset;
    if (b->epoch < epoch) return PRODUCERS_FENCED;
    if (b->epoch > epoch) return b->sequence_first == 0 ? PRODUCERS_APPEND : PRODUCERS_OUT_OF_ORDER;
    if (find_repeat(r, b, &verdict, offset, index)) return verdict;
    return b->sequence_first == sequence_add(before->last, 1) ? PRODUCERS_APPEND
                                                              : PRODUCERS_OUT_OF_ORDER;
}

int64_t producers_repeat_timestamp_ms(struct producers *p, const struct producer_batch *b)
{
    const struct producer *known = producer_find(p, b->producer_id);
    struct sequence_range range = range_of(b);
    for (size_t i = 0; known != NULL && i < known->kept_n; i++)
        if (same_sequences(&known->kept[i], &range)) return known->kept[i].timestamp_ms;
    return -1;
}

void producers_pend(struct producers *p, const struct producer_batch *b)
{
    struct producer *r = producer_get(p, b->producer_id, b->epoch);
    struct pending *q = calloc(1, sizeof *q);
    ASSERT(q != NULL);
    q->range = range_of(b);
    q->epoch = b->epoch;
    list_init(&q->node);
    list_push_back(&r->pending, &q->node);
}

static void pending_settle(struct producer *r, const struct producer_batch *b)
{
    if (list_is_empty(&r->pending)) return;
    struct pending *q = LIST_ENTRY(r->pending.next, struct pending, node);
    ASSERT(q->range.index >= b->index); /* commits come in index order */
    if (q->range.index > b->index) return;
    list_remove(&q->node);
    free(q);
}

static void kept_add(struct producer *r, const struct producer_batch *b)
{
    if (b->epoch != r->epoch) r->kept_n = 0;
    r->epoch = b->epoch;
    if (r->kept_n == BATCHES_KEPT) memmove(r->kept, r->kept + 1, --r->kept_n * sizeof *r->kept);
    r->kept[r->kept_n] = range_of(b);
    r->kept[r->kept_n++].timestamp_ms = b->timestamp_max_ms;
}

static void mark_used(struct producers *p, struct producer *r)
{
    bool is_new = !list_is_linked(&r->used);
    unlink_used(p, r);
    list_push_back(&p->by_use, &r->used);
    p->committed_n++;
    if (p->pool == NULL) return;
    list_push_back(&p->pool->by_use, &r->pooled);
    p->pool->count++;
    p->pool->added += is_new;
}

static void committed_forget(struct producers *p, struct producer *r)
{
    if (list_is_empty(&r->pending)) {
        producer_free(p, r);
        return;
    }
    r->kept_n = 0;
    unlink_used(p, r);
}

/* By the log's time and by number, both the same on every replica. */
static void forget_old(struct producers *p)
{
    while (!list_is_empty(&p->by_use)) {
        struct producer *r = LIST_ENTRY(p->by_use.next, struct producer, used);
        bool expired =
            p->committed_n > PRODUCERS_KEPT && p->newest_ms - r->used_ms > p->expiration_ms;
        if (!expired && p->committed_n <= PRODUCERS_MAX) break;
        committed_forget(p, r);
    }
}

void producers_commit(struct producers *p, const struct producer_batch *b)
{
    ASSERT(b->count >= 1);
    struct producer *r = producer_get(p, b->producer_id, b->epoch);
    pending_settle(r, b);
    if (b->timestamp_max_ms > p->newest_ms) p->newest_ms = b->timestamp_max_ms;
    kept_add(r, b);
    r->used_ms = p->newest_ms;
    mark_used(p, r);
    forget_old(p);
}

void producers_drop_pending(struct producers *p)
{
    struct producer *r, *next;
    HASH_ITER(hh, p->by_id, r, next)
    {
        pending_free_all(r);
        if (r->kept_n == 0) producer_free(p, r);
    }
}

/* ---- the bound on all tables of a broker ---- */

static uint64_t last_offset(const struct producer *r)
{
    return r->kept[r->kept_n - 1].offset;
}

void producers_forget_below(struct producers *p, uint64_t offset)
{
    while (!list_is_empty(&p->by_use)) {
        struct producer *r = LIST_ENTRY(p->by_use.next, struct producer, used);
        if (last_offset(r) >= offset) break;
        committed_forget(p, r);
    }
}

void producer_pool_select(struct producer_pool *pool, size_t n,
                          void (*expire)(void *owner, uint64_t below_offset))
{
    struct producers *selected = NULL;
    for (struct list *node = pool->by_use.next; node != &pool->by_use && n > 0; node = node->next) {
        const struct producer *r = LIST_ENTRY(node, struct producer, pooled);
        struct producers *p = r->table;
        if (p->committed_n - p->selected_n <= PRODUCERS_NEVER_SELECTED) continue;
        if (p->selected_n++ == 0) {
            p->next_selected = selected;
            selected = p;
        }
        p->selected_below = last_offset(r) + 1;
        n--;
    }
    for (struct producers *p = selected; p != NULL; p = p->next_selected) {
        p->selected_n = 0;
        expire(p->owner, p->selected_below);
    }
}

/* ---- snapshot: magic, version, producers longest unused first, CRC32C of all before it ---- */

static void write_producer(struct writer *w, const struct producer *r)
{
    write_int64(w, r->id);
    write_int16(w, r->epoch);
    write_int64(w, r->used_ms);
    write_uint8(w, (uint8_t)r->kept_n);
    for (size_t i = 0; i < r->kept_n; i++) {
        write_int32(w, r->kept[i].first);
        write_int32(w, r->kept[i].last);
        write_uint64(w, r->kept[i].offset);
    }
}

struct buf *producers_save(const struct producers *p)
{
    struct writer w;
    writer_init(&w, NULL);
    write_uint32(&w, SNAPSHOT_MAGIC);
    write_uint16(&w, SNAPSHOT_VERSION);
    write_int64(&w, p->newest_ms);
    write_uint32(&w, (uint32_t)p->committed_n);
    LIST_FOR_EACH(node, &p->by_use)
    write_producer(&w, LIST_ENTRY(node, struct producer, used));
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    struct buf *all = buf_new(NULL, body->size_bytes + sizeof(uint32_t));
    memcpy(all->bytes, body->bytes, body->size_bytes);
    uint32_t crc = crc32c(0, body->bytes, body->size_bytes);
    writer_init(&w, NULL);
    write_uint32(&w, crc);
    struct buf *seal = writer_finish_buf(&w);
    memcpy(all->bytes + body->size_bytes, seal->bytes, sizeof crc);
    buf_unref(seal);
    buf_unref(body);
    return all;
}

static void read_producer(struct producers *p, struct reader *rd)
{
    int64_t id = read_int64(rd);
    int16_t epoch = read_int16(rd);
    int64_t used_ms = read_int64(rd);
    uint8_t kept_n = read_uint8(rd);
    if (!reader_ok(rd)) return;
    if (id < 0 || kept_n == 0 || kept_n > BATCHES_KEPT || producer_find(p, id) != NULL) {
        reader_fail(rd, STATUS_MALFORMED);
        return;
    }
    struct producer *r = producer_get(p, id, epoch);
    r->used_ms = used_ms;
    for (r->kept_n = 0; r->kept_n < kept_n; r->kept_n++) {
        struct sequence_range *range = &r->kept[r->kept_n];
        range->first = read_int32(rd);
        range->last = read_int32(rd);
        range->offset = read_uint64(rd);
        range->timestamp_ms = -1;
    }
    mark_used(p, r);
}

enum status producers_load(struct producers *p, struct slice bytes)
{
    producers_clear(p);
    if (bytes.n < sizeof(uint32_t)) return STATUS_MALFORMED;
    struct slice body = slice_of(bytes.at, bytes.n - sizeof(uint32_t));
    struct reader seal = reader_of(slice_of(body.at + body.n, sizeof(uint32_t)));
    if (read_uint32(&seal) != crc32c(0, body.at, body.n)) return STATUS_CORRUPT;
    struct reader rd = reader_of(body);
    if (read_uint32(&rd) != SNAPSHOT_MAGIC) return STATUS_MALFORMED;
    if (read_uint16(&rd) != SNAPSHOT_VERSION) return STATUS_UNSUPPORTED_VERSION;
    p->newest_ms = read_int64(&rd);
    uint32_t n = read_uint32(&rd);
    for (uint32_t i = 0; i < n && reader_ok(&rd); i++) read_producer(p, &rd);
    enum status s = reader_done(&rd);
    if (s != STATUS_OK) producers_clear(p);
    return s;
}
