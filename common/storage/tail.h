/* tail -- the newest entries of one log in memory: a ring of descriptors, dense by index, up to the
 * log's last. Of a suffix of them the bytes are here too.
 * life    tail_init -> tail_push, tail_cut, tail_drop_first -> tail_close
 * owner   struct rlog; loop thread
 * bytes   a slot holds one reference to its piece's buf. Readers are served from here; what is not
 *         here is read from disk. */
#ifndef FLOTILLA_STORAGE_TAIL_H
#define FLOTILLA_STORAGE_TAIL_H

#include <stdbool.h>

#include "common/base/list.h"
#include "common/storage/entry.h"

struct tail_slot {
    struct entry entry; /* piece.buf == NULL: the bytes are on disk only */
    uint32_t position;  /* in its segment */
};

struct tail {
    uint64_t first_index; /* of the oldest slot; first_index + n == the log's last + 1 */
    size_t n;
    uint64_t piece_first; /* from here on every slot has its piece; first_index + n if none has */
    /* private */
    struct tail_budget *budget;
    struct tail_slot *slots;
    size_t capacity, head;
};

/* Empty: the next entry is `next_index`. Its pieces count against `budget`, which may be NULL. */
void tail_init(struct tail *t, uint64_t next_index, struct tail_budget *budget);
void tail_close(struct tail *t);
static inline uint64_t tail_end(const struct tail *t)
{
    return t->first_index + t->n;
}
/* Takes a reference to the piece's buf, if there is one. */
void tail_push(struct tail *t, const struct entry *e, uint32_t position);
/* NULL if the index is not held. Valid until the next push, cut or drop. */
struct tail_slot *tail_at(const struct tail *t, uint64_t index);
/* Slots from `index` on go; below what is held the ring is empty and goes on at `index`. */
void tail_cut(struct tail *t, uint64_t index);
void tail_drop_first(struct tail *t);
/* The first held entry whose offset_end is above `offset`; NULL if there is none. */
struct tail_slot *tail_find_offset(const struct tail *t, uint64_t offset);

/* ---- tail_budget: bytes that the logs of a shard keep only to serve readers from memory ---------- */

/* A log with droppable entries. When the shard is over its budget they go, one at a time, the logs
 * taking turns. */
struct tail_member {
    /* Drops its oldest droppable entry; false if it has none left (then it leaves the list). */
    bool (*drop)(struct tail_member *m);
    /* private */
    struct list node;
};

struct tail_budget {
    size_t limit_bytes, used_bytes; /* of pieces */
    size_t pinned_bytes;            /* of the bufs that they lie in, each counted once */
    struct list members;            /* those with something to drop */
};

/* Also true if the pieces pin more than twice the limit, as small ones in shared bufs can. */
bool tail_budget_is_exceeded(const struct tail_budget *b);
void tail_member_init(struct tail_member *m, bool (*drop)(struct tail_member *m));
void tail_member_close(struct tail_member *m);
/* "I have something to drop." Idempotent. */
void tail_budget_offer(struct tail_budget *b, struct tail_member *m);
/* Drops until the budget holds or nothing can be dropped. */
void tail_budget_enforce(struct tail_budget *b);

#endif
