/* buf -- counted bytes: what a socket read is what the handler checks, the log writes, a peer is
 * sent and a reader gets, without a copy.
 * life    buf_new (one reference) -> buf_ref / buf_unref -> freed with the last
 * owner   one shard: the count is not atomic. A job on another thread may read or fill the bytes
 *         while the operation that spawned it holds a reference.
 * bound   every buf counts against one struct account from birth to last unref. An account never
 *         refuses: who takes bytes from outside asks account_is_full first and stops reading. */
#ifndef FLOTILLA_BASE_BUF_H
#define FLOTILLA_BASE_BUF_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/list.h"
#include "common/base/slice.h"

struct account_waiter {
    void (*on_room)(struct account_waiter *w); /* called once, when there is room again */
    /* private */
    struct list node;
};

struct account {
    size_t used_bytes;
    size_t limit_bytes;
    /* private */
    struct list waiters;
};

void account_init(struct account *a, size_t limit_bytes);
static inline bool account_is_full(const struct account *a)
{
    return a->used_bytes >= a->limit_bytes;
}
/* Three quarters are used: from there on who could do without takes nothing, and who waits is called
 * once it is less. */
static inline bool account_is_short(const struct account *a)
{
    return a->used_bytes >= a->limit_bytes / 4 * 3;
}
/* A quarter more than there is: who may still take when it is full goes no further. */
static inline bool account_is_flooded(const struct account *a)
{
    return a->used_bytes >= a->limit_bytes + a->limit_bytes / 4;
}
/* Calls w->on_room from some buf_unref once the account is not short any more. The
 * callback marks itself dirty only (it runs inside somebody's unref). */
void account_wait(struct account *a, struct account_waiter *w);
void account_forget(struct account_waiter *w);

/* Bytes that are on their way counted before they are there, as by a job that reads from disk. */
void account_add(struct account *a, size_t bytes);
void account_subtract(struct account *a, size_t bytes);

struct buf {
    uint32_t refs;
    uint32_t tail_refs; /* those of `refs` that logs' tails hold (common/storage/tail.h) */
    struct account *account;
    struct crc_prefixes *received_crcs; /* owned; NULL unless an I/O thread has filled the buf */
    size_t size_bytes;
    uint8_t bytes[];
};

/* `account` may be NULL (tests, start-up). Out of memory ends the process. */
struct buf *buf_new(struct account *account, size_t size_bytes);
struct buf *buf_copy(struct account *account, struct slice from);
struct buf *buf_ref(struct buf *b);
/* NULL is fine. */
void buf_unref(struct buf *b);

static inline struct slice buf_slice(const struct buf *b)
{
    return slice_of(b->bytes, b->size_bytes);
}

/* A piece of a buf: what is kept and passed on. The holder of a piece holds one reference. */
struct piece {
    struct buf *buf;
    struct slice slice; /* inside buf->bytes */
};

/* A reference of one's own to what stays for long, as in a log's tail: to a copy if it is less than half
 * of its buf. So what is kept takes twice its own bytes at most, and who has a budget for those holds no
 * memory that everybody waits for. */
struct piece piece_keep(struct account *account, struct piece p);
/* Like piece_keep, for one of several pieces of a buf that are all kept, and have `all_bytes`
 * together. While memory is plentiful they share a buf that they nearly fill. One of them may outlive
 * the others and pin that buf, but such bufs never take more than three eighths of an account. */
struct piece piece_keep_among(struct account *account, struct piece p, size_t all_bytes);

#endif
