#include "broker/partition/producers.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/hash_table.h"
#include "common/base/list.h"
#include "proto/wire.h"

enum { SNAPSHOT_MAGIC = 0x464c5053 /* "FLPS" */, SNAPSHOT_PLAIN = 1, SNAPSHOT_TRANSACTIONS = 2 };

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
    enum producer_batch_kind kind;
    int64_t txn_number;
    struct list node;
};

struct producer {
    int64_t id;
    int16_t epoch;
    uint8_t kept_n;                           /* in this epoch */
    int32_t coordinator_epoch;                /* as in struct producer_state */
    int64_t used_ms;                          /* the log's time when it last wrote */
    uint64_t last_offset;                     /* of its last batch or marker */
    int64_t txn_first_offset;                 /* likewise */
    uint64_t txn_since_ms;                    /* likewise */
    int64_t ended_number, verified_number;    /* as in struct producer_txn */
    struct sequence_range kept[BATCHES_KEPT]; /* oldest first */
    struct list pending;                      /* struct pending, oldest first */
    struct list used; /* in producers.by_use or .open; in neither if all its batches are pending */
    struct list pooled; /* in the pool's by_use while it is in producers.by_use */
    struct producers *table;
    UT_hash_handle hh;
};

static_assert(sizeof(struct producer) + 32 <= PRODUCER_BYTES, "the budget counts whole entries");

struct producers {
    struct producer *by_id;
    struct producer *latest; /* of the latest batch, or NULL; saves three cache misses in by_id */
    struct list by_use;      /* committed ones, longest unused first */
    size_t committed_n;      /* in by_use */
    struct list open;        /* those with an open transaction, by its first offset */
    size_t open_n;
    struct list forwarders; /* longest unused first */
    size_t forwarders_n;
    bool has_transactions; /* now or earlier */
    int64_t expiration_ms;
    int64_t newest_ms;          /* the log's time: largest batch time applied */
    uint64_t kept_offset;       /* see producers_keep_from */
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
    p->kept_offset = UINT64_MAX;
    list_init(&p->by_use);
    list_init(&p->open);
    list_init(&p->forwarders);
    return p;
}

void producers_join(struct producers *p, struct producer_pool *pool, void *owner)
{
    ASSERT(p->by_id == NULL);
    if (pool->by_use.next == NULL) list_init(&pool->by_use);
    p->pool = pool;
    p->owner = owner;
}

static bool is_committed(const struct producer *r)
{
    return list_is_linked(&r->used);
}

static bool has_open_txn(const struct producer *r)
{
    return r->txn_first_offset >= 0;
}

static bool is_forwarder(const struct producer *r)
{
    return producer_id_is_forwarder(r->id) && !has_open_txn(r);
}

static void unlink_used(struct producers *p, struct producer *r)
{
    if (!is_committed(r)) return;
    list_remove(&r->used);
    if (is_forwarder(r)) {
        p->forwarders_n--;
        return;
    }
    if (has_open_txn(r))
        p->open_n--;
    else
        p->committed_n--;
    if (p->pool == NULL) return;
    list_remove(&r->pooled);
    p->pool->count--;
}

static void link_used(struct producers *p, struct producer *r)
{
    if (is_forwarder(r)) {
        list_push_back(&p->forwarders, &r->used);
        p->forwarders_n++;
        return;
    }
    list_push_back(has_open_txn(r) ? &p->open : &p->by_use, &r->used);
    if (has_open_txn(r))
        p->open_n++;
    else
        p->committed_n++;
    if (p->pool == NULL) return;
    if (!has_open_txn(r)) list_push_back(&p->pool->by_use, &r->pooled);
    p->pool->count++;
}

void producer_pool_close(struct producer_pool *pool)
{
    free_list_close(&pool->spare_pending);
}

static struct free_list *spare_pending(const struct producers *p)
{
    return p->pool != NULL ? &p->pool->spare_pending : NULL;
}

static void pending_free_all(struct producer *r)
{
    for (struct list *node; (node = list_pop_front(&r->pending)) != NULL;)
        free_list_give(spare_pending(r->table), LIST_ENTRY(node, struct pending, node));
}

static void producer_free(struct producers *p, struct producer *r)
{
    pending_free_all(r);
    unlink_used(p, r);
    if (p->latest == r) p->latest = NULL;
    HASH_DEL(p->by_id, r);
    free(r);
}

static void producers_clear(struct producers *p)
{
    struct producer *r, *next;
    HASH_ITER(hh, p->by_id, r, next)
    producer_free(p, r);
    p->newest_ms = 0;
    p->has_transactions = false;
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

static struct producer *producer_find(const struct producers *p, int64_t id)
{
    struct producer *r = p->latest;
    if (r != NULL && r->id == id) return r;
    HASH_FIND(hh, p->by_id, &id, sizeof id, r);
    return r;
}

static struct producer *producer_get(struct producers *p, int64_t id, int16_t epoch)
{
    struct producer *r = producer_find(p, id);
    p->latest = r;
    if (r != NULL) return r;
    r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->id = id;
    r->epoch = epoch;
    r->coordinator_epoch = -1;
    r->txn_first_offset = -1;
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

/* The producer's highest epoch, and the last batch with a sequence in it, if there is one. */
struct position {
    int16_t epoch;
    const struct sequence_range *last;
};

static struct position position_of(const struct producer *r)
{
    struct position at = { .epoch = is_committed(r) ? r->epoch : -1,
                           .last = r->kept_n > 0 ? &r->kept[r->kept_n - 1] : NULL };
    LIST_FOR_EACH(node, &r->pending)
    {
        const struct pending *q = LIST_ENTRY(node, struct pending, node);
        if (q->epoch > at.epoch) at = (struct position){ .epoch = q->epoch };
        if (q->range.first >= 0) at.last = &q->range;
    }
    return at;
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

static uint64_t forwarded_number(int16_t epoch, int32_t sequence)
{
    return ((uint64_t)(uint16_t)epoch << FORWARDER_SEQUENCE_BITS) + (uint32_t)sequence;
}

static uint64_t forwarded_end(int16_t epoch, const struct sequence_range *range)
{
    uint32_t count = (((uint32_t)range->last - (uint32_t)range->first) & INT32_MAX) + 1;
    return forwarded_number(epoch, range->first) + count;
}

uint64_t producers_forwarded_end(const struct producers *p, int64_t producer_id)
{
    const struct producer *r = producer_find(p, producer_id);
    return r != NULL && r->kept_n > 0 ? forwarded_end(r->epoch, &r->kept[r->kept_n - 1]) : 0;
}

/* A new leader may cut the same records into other batches, so any overlap counts as a repeat. The
 * sender then learns from producers_forwarded_end where to continue. */
static enum producers_verdict check_forwarded(const struct producer *r,
                                              const struct producer_batch *b, uint64_t *offset,
                                              uint64_t *index)
{
    uint64_t first = forwarded_number(b->epoch, b->sequence_first);
    if (r == NULL) return PRODUCERS_APPEND;
    *offset = r->last_offset;
    if (first < producers_forwarded_end(r->table, r->id)) return PRODUCERS_REPEAT;
    if (list_is_empty(&r->pending)) return PRODUCERS_APPEND;
    const struct pending *last = LIST_ENTRY(r->pending.prev, struct pending, node);
    *offset = last->range.offset;
    *index = last->range.index;
    return first < forwarded_end(last->epoch, &last->range) ? PRODUCERS_IN_FLIGHT
                                                            : PRODUCERS_APPEND;
}

enum producers_verdict producers_check(struct producers *p, const struct producer_batch *b,
                                       uint64_t *offset, uint64_t *index)
{
    ASSERT(b->producer_id >= 0);
    ASSERT(b->count >= 1);
    const struct producer *r = producer_find(p, b->producer_id);
    if (producer_id_is_forwarder(b->producer_id)) return check_forwarded(r, b, offset, index);
    if (r == NULL) return b->sequence_first <= 0 ? PRODUCERS_APPEND : PRODUCERS_MIDDLE;
    enum producers_verdict verdict;
    struct position at = position_of(r);
    *offset = at.last != NULL ? at.last->offset : r->last_offset;
    if (b->epoch < at.epoch) return PRODUCERS_FENCED;
    if (b->sequence_first < 0) return PRODUCERS_APPEND;
    if (b->epoch > at.epoch || at.last == NULL)
        return b->sequence_first == 0 ? PRODUCERS_APPEND : PRODUCERS_OUT_OF_ORDER;
    if (find_repeat(r, b, &verdict, offset, index)) return verdict;
    return b->sequence_first == sequence_add(at.last->last, 1) ? PRODUCERS_APPEND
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
    struct pending *q = free_list_take(spare_pending(p), sizeof *q);
    q->range = range_of(b);
    q->epoch = b->epoch;
    q->kind = b->kind;
    q->txn_number = b->txn_number;
    if (b->kind == PRODUCER_TRANSACTIONAL && b->txn_number > r->verified_number)
        r->verified_number = b->txn_number;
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
    free_list_give(spare_pending(r->table), q);
}

static void kept_add(struct producer *r, const struct producer_batch *b)
{
    bool is_stale_marker = b->kind == PRODUCER_MARKER && is_committed(r) && b->epoch < r->epoch;
    if (is_stale_marker) return;
    if (b->epoch != r->epoch) r->kept_n = 0;
    r->epoch = b->epoch;
    if (b->sequence_first < 0) return;
    if (r->kept_n == BATCHES_KEPT) memmove(r->kept, r->kept + 1, --r->kept_n * sizeof *r->kept);
    r->kept[r->kept_n] = range_of(b);
    r->kept[r->kept_n++].timestamp_ms = b->timestamp_max_ms;
}

/* A producer keeps its place among the open transactions until its marker. */
static void mark_used(struct producers *p, struct producer *r, const struct producer_batch *b)
{
    if (has_open_txn(r) && b->kind != PRODUCER_MARKER) return;
    if (p->pool != NULL) p->pool->added += !is_committed(r);
    unlink_used(p, r);
    r->txn_first_offset = b->kind == PRODUCER_TRANSACTIONAL ? (int64_t)b->offset : -1;
    r->txn_since_ms = b->kind == PRODUCER_TRANSACTIONAL ? b->applied_ms : 0;
    link_used(p, r);
}

static void committed_forget(struct producers *p, struct producer *r)
{
    if (list_is_empty(&r->pending)) {
        producer_free(p, r);
        return;
    }
    r->kept_n = 0;
    r->ended_number = 0;
    r->coordinator_epoch = -1;
    unlink_used(p, r);
}

/* By the log's time and by number, both the same on every replica. */
static void forget_old(struct producers *p)
{
    if (p->forwarders_n > FORWARDERS_MAX)
        committed_forget(p, LIST_ENTRY(p->forwarders.next, struct producer, used));
    while (!list_is_empty(&p->by_use)) {
        struct producer *r = LIST_ENTRY(p->by_use.next, struct producer, used);
        bool expired =
            p->committed_n > PRODUCERS_KEPT && p->newest_ms - r->used_ms > p->expiration_ms;
        if (r->last_offset >= p->kept_offset) expired = false;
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
    r->last_offset = b->offset;
    p->has_transactions |= b->kind != PRODUCER_PLAIN;
    if (b->kind == PRODUCER_MARKER) {
        r->coordinator_epoch = b->coordinator_epoch;
        if (b->txn_number > r->ended_number) r->ended_number = b->txn_number;
    }
    mark_used(p, r, b);
    forget_old(p);
}

void producers_drop_pending(struct producers *p)
{
    struct producer *r, *next;
    HASH_ITER(hh, p->by_id, r, next)
    {
        pending_free_all(r);
        if (!is_committed(r)) producer_free(p, r);
    }
}

/* ---- transactions ---- */

struct producer_txn producers_txn(const struct producers *p, int64_t producer_id)
{
    const struct producer *r = producer_find(p, producer_id);
    if (r == NULL) return (struct producer_txn){ .epoch = -1 };
    struct producer_txn txn = { .is_open = has_open_txn(r),
                                .epoch = position_of(r).epoch,
                                .ended_number = r->ended_number,
                                .verified_number = r->verified_number };
    LIST_FOR_EACH(node, &r->pending)
    {
        const struct pending *q = LIST_ENTRY(node, struct pending, node);
        if (q->kind != PRODUCER_PLAIN) txn.is_open = q->kind == PRODUCER_TRANSACTIONAL;
        if (q->kind != PRODUCER_MARKER) continue;
        txn.marker_index = q->range.index;
        if (q->txn_number > txn.ended_number) txn.ended_number = q->txn_number;
    }
    return txn;
}

static struct producer_state state_of(const struct producer *r)
{
    const struct sequence_range *last = r->kept_n > 0 ? &r->kept[r->kept_n - 1] : NULL;
    bool has_own_time = last != NULL && last->offset == r->last_offset && last->timestamp_ms >= 0;
    return (struct producer_state){
        .producer_id = r->id,
        .epoch = r->epoch,
        .last_sequence = last != NULL ? last->last : -1,
        .last_timestamp_ms = has_own_time ? last->timestamp_ms : r->used_ms,
        .coordinator_epoch = r->coordinator_epoch,
        .ended_number = r->ended_number,
        .txn_first_offset = r->txn_first_offset,
        .txn_since_ms = r->txn_since_ms,
    };
}

bool producers_state(const struct producers *p, int64_t producer_id, struct producer_state *out)
{
    const struct producer *r = producer_find(p, producer_id);
    if (r == NULL || !is_committed(r)) return false;
    *out = state_of(r);
    return true;
}

bool producers_oldest_open(const struct producers *p, struct producer_state *out)
{
    if (list_is_empty(&p->open)) return false;
    *out = state_of(LIST_ENTRY(p->open.next, struct producer, used));
    return true;
}

size_t producers_open_count(const struct producers *p)
{
    return p->open_n;
}

void producers_each(const struct producers *p,
                    void (*each)(void *arg, const struct producer_state *state), void *arg)
{
    const struct list *lists[] = { &p->by_use, &p->open, &p->forwarders };
    for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
        LIST_FOR_EACH(node, lists[i])
        {
            struct producer_state state = state_of(LIST_ENTRY(node, struct producer, used));
            each(arg, &state);
        }
    }
}

/* ---- the bound on all tables of a broker ---- */

void producers_keep_from(struct producers *p, uint64_t offset)
{
    p->kept_offset = offset;
}

void producers_forget_below(struct producers *p, uint64_t offset)
{
    while (!list_is_empty(&p->by_use)) {
        struct producer *r = LIST_ENTRY(p->by_use.next, struct producer, used);
        if (r->last_offset >= offset) break;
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
        p->selected_below = r->last_offset + 1;
        n--;
    }
    for (struct producers *p = selected; p != NULL; p = p->next_selected) {
        p->selected_n = 0;
        expire(p->owner, p->selected_below);
    }
}

/* ---- snapshot: magic, version, producers as in producers_each, CRC32C of all before it ---- */

static void write_producer(struct writer *w, const struct producer *r, uint16_t version)
{
    write_int64(w, r->id);
    write_int16(w, r->epoch);
    write_int64(w, r->used_ms);
    write_uint8(w, r->kept_n);
    for (size_t i = 0; i < r->kept_n; i++) {
        write_int32(w, r->kept[i].first);
        write_int32(w, r->kept[i].last);
        write_uint64(w, r->kept[i].offset);
    }
    if (version < SNAPSHOT_TRANSACTIONS) return;
    write_uint64(w, r->last_offset);
    write_int64(w, r->ended_number);
    write_int32(w, r->coordinator_epoch);
    write_int64(w, r->txn_first_offset);
}

struct buf *producers_save(const struct producers *p)
{
    uint16_t version = p->has_transactions ? SNAPSHOT_TRANSACTIONS : SNAPSHOT_PLAIN;
    struct writer w;
    writer_init(&w, NULL);
    write_uint32(&w, SNAPSHOT_MAGIC);
    write_uint16(&w, version);
    write_int64(&w, p->newest_ms);
    write_uint32(&w, (uint32_t)(p->committed_n + p->open_n + p->forwarders_n));
    LIST_FOR_EACH(node, &p->by_use)
    write_producer(&w, LIST_ENTRY(node, struct producer, used), version);
    LIST_FOR_EACH(node, &p->open)
    write_producer(&w, LIST_ENTRY(node, struct producer, used), version);
    LIST_FOR_EACH(node, &p->forwarders)
    write_producer(&w, LIST_ENTRY(node, struct producer, used), version);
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
    bool lacks_batch = kept_n == 0 && !p->has_transactions;
    if (id < 0 || lacks_batch || kept_n > BATCHES_KEPT || producer_find(p, id) != NULL) {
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
        r->last_offset = range->offset;
    }
    if (p->has_transactions) {
        r->last_offset = read_uint64(rd);
        r->ended_number = read_int64(rd);
        r->coordinator_epoch = read_int32(rd);
        r->txn_first_offset = read_int64(rd);
    }
    link_used(p, r);
    if (p->pool != NULL) p->pool->added++;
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
    uint16_t version = read_uint16(&rd);
    if (version < SNAPSHOT_PLAIN || version > SNAPSHOT_TRANSACTIONS)
        return STATUS_UNSUPPORTED_VERSION;
    p->has_transactions = version == SNAPSHOT_TRANSACTIONS;
    p->newest_ms = read_int64(&rd);
    uint32_t n = read_uint32(&rd);
    for (uint32_t i = 0; i < n && reader_ok(&rd); i++) read_producer(p, &rd);
    enum status s = reader_done(&rd);
    if (s != STATUS_OK) producers_clear(p);
    return s;
}
