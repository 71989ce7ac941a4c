/* Read-ahead for a reader that bypasses the page cache, and so gets none from the kernel:
 *
 * 1. A direct read that leaves entries behind names the range that will be read next.
 * 2. A job reads that range into a window, while the response is sent.
 * 3. The log's next large read takes the window. If the job still runs, only a read that begins
 *    with that range waits for it.
 * 4. That read checks the window's bytes against the index, like any others. A truncation,
 *    compaction or repair therefore need not invalidate a window.
 * 5. A read with a higher limit reads the rest from the disk. One with a lower limit only borrows
 *    the window: it copies its part, and leaves the rest for the next read.
 *
 * A read that does not begin after the previous one shows that the backlog has several readers.
 * They then share the page cache, so that the disk is read once. Reads also use the page cache while
 * the shard's windows fill their budget. A failed job leaves no window; the reader finds the cause. */
#include <stdlib.h>

#include "common/storage/rlog_inside.h"

enum {
    EXPIRY_MS = 10000,
    MEMORY_DIVISOR = 8, /* The windows of a shard may take this part of its memory budget. */
    WINDOW_SLACK_BYTES = 64 << 10,
};

struct read_ahead {
    struct rlog *log;
    struct env_timer expiry;
    uint64_t first_index, first_offset; /* where the latest direct read began */
    size_t bytes_max;                   /* of that read */
    uint64_t next_index, next_offset;   /* where it ended */
    bool is_shared;

    size_t size_bytes; /* of the range; counted in the shard until the window is gone */
    uint64_t position;
    struct segment_window window; /* the job's while it runs */
    bool was_borrowed;            /* a part of the window has been served */
    bool runs;
    struct read_job base;
    struct segment_view view;
    struct direct_read *waiter;
};

static bool has_budget(const struct rlog_shard *shard, size_t bytes)
{
    const struct account *account = shard->account;
    return account == NULL ||
           (!account_is_short(account) &&
            shard->read_ahead_bytes + bytes <= account->limit_bytes / MEMORY_DIVISOR);
}

static void drop_window(struct read_ahead *a)
{
    ASSERT(!a->runs && a->log->shard->read_ahead_bytes >= a->size_bytes);
    a->log->shard->read_ahead_bytes -= a->size_bytes;
    a->size_bytes = 0;
    segment_window_close(&a->window);
}

void rlog_read_ahead_close(struct rlog *l)
{
    if (l->read_ahead == NULL) return;
    env_timer_stop(l->env, &l->read_ahead->expiry);
    drop_window(l->read_ahead);
    free(l->read_ahead);
    l->read_ahead = NULL;
}

static void on_expiry(struct env_timer *t)
{
    struct read_ahead *a = CONTAINER_OF(t, struct read_ahead, expiry);
    if (a->runs)
        env_timer_start(a->log->env, t, EXPIRY_MS, on_expiry);
    else
        rlog_read_ahead_close(a->log);
}

/* ---- 3 ---- */

static void hand_over(struct read_ahead *a, struct direct_read *read)
{
    ASSERT(read->window.piece.buf == NULL && a->size_bytes > WINDOW_SLACK_BYTES);
    /* A single batch can exceed any limit, so an unchanged limit always fits. */
    bool fits =
        a->size_bytes - WINDOW_SLACK_BYTES <= read->bytes_max || a->bytes_max <= read->bytes_max;
    read->is_borrowed = a->was_borrowed || !fits;
    read->window = a->window;
    a->window = (struct segment_window){ .position = 0 };
    drop_window(a);
    read->start(read);
}

/* A job may hang on a bad sector, which must not hold up the readers of other ranges. */
static bool is_same_reader(const struct read_ahead *a, const struct rlog_read *op)
{
    bool by_index = op->from_index != 0;
    if (a->waiter != NULL) return false;
    if (a->runs)
        return by_index ? op->from_index == a->next_index : op->from_offset == a->next_offset;
    return by_index ? op->from_index > a->first_index : op->from_offset > a->first_offset;
}

void rlog_read_ahead_claim(struct rlog *l, const struct rlog_read *op, struct direct_read *read)
{
    struct read_ahead *a = l->read_ahead;
    if (a != NULL && !is_same_reader(a, op)) a->is_shared = true;
    if (a != NULL && a->is_shared) {
        if (!a->runs) drop_window(a);
        read->start(read);
        return;
    }
    bool takes_window = a != NULL && a->size_bytes > 0;
    read->bytes_max = op->bytes_max;
    read->is_allowed = takes_window || has_budget(l->shard, op->bytes_max);
    if (!takes_window)
        read->start(read);
    else if (a->runs)
        a->waiter = read;
    else
        hand_over(a, read);
}

/* ---- 2 ---- */

static void ahead_work(struct env_job *job)
{
    struct read_ahead *a = CONTAINER_OF(job, struct read_ahead, base.job);
    struct env_file *log;
    char path[STORAGE_PATH_SIZE];
    segment_view_path(path, &a->view, SEGMENT_LOG);
    if (env_file_open(job->env, path, ENV_OPEN_READ, &log) != STATUS_OK) return;
    if (!env_file_is_cached(log, a->position + a->size_bytes / 2))
        segment_window_read(&a->window, log, a->position, a->size_bytes);
    env_file_close(log);
}

static void ahead_done(struct env_job *job)
{
    struct read_ahead *a = CONTAINER_OF(job, struct read_ahead, base.job);
    struct direct_read *waiter = a->waiter;
    a->runs = false;
    a->waiter = NULL;
    rlog_read_job_unpin(a->log, &a->base);
    rlog_read_job_end(a->log, &a->base);
    if (waiter != NULL) hand_over(a, waiter);
}

/* The env has ended, and rlog_read_ahead_close follows. */
static void ahead_abandon(struct read_job *job)
{
    CONTAINER_OF(job, struct read_ahead, base)->runs = false;
}

static void ahead_start(struct read_ahead *a, struct segment *s, const struct direct_read *read)
{
    struct rlog *l = a->log;
    a->position = read->next_position;
    a->size_bytes = read->next_bytes;
    l->shard->read_ahead_bytes += a->size_bytes;
    a->view = rlog_view(l, s);
    a->runs = true;
    rlog_read_job_begin(l, &a->base, ahead_abandon);
    rlog_read_job_pin(l, &a->base, s);
    env_spawn(l->env, &a->base.job, ENV_JOB_READ, ahead_work, ahead_done);
}

/* ---- 1, 5 ---- */

/* Returns false if the read has left no window that is worth keeping. */
static bool take_back(struct read_ahead *a, struct direct_read *read)
{
    const struct piece *bytes = &read->window.piece;
    size_t left_bytes = segment_window_bytes_from(&read->window, read->next_position);
    if (!read->is_borrowed || left_bytes <= WINDOW_SLACK_BYTES ||
        !has_budget(a->log->shard, bytes->slice.n))
        return false;
    /* The next job changes the reference count, which is not atomic. */
    ASSERT(bytes->buf->refs == 1 && bytes->buf->account == NULL);
    a->size_bytes = bytes->slice.n;
    a->log->shard->read_ahead_bytes += a->size_bytes;
    a->was_borrowed = true;
    a->window = read->window;
    read->window = (struct segment_window){ .position = 0 };
    return true;
}

void rlog_read_ahead_next(struct rlog *l, const struct read_job *job, struct direct_read *read,
                          const struct entry *entries, size_t n)
{
    struct read_ahead *a = l->read_ahead;
    if (a != NULL && (a->runs || a->is_shared)) return;
    rlog_read_ahead_close(l);
    /* A truncation waits only for the reads that began before it, and may free the segment. */
    bool is_gone = job->cut_low != UINT64_MAX || job->segment->is_dropped || l->closing != NULL;
    if (read->next_bytes == 0 || is_gone) return;
    l->read_ahead = a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->log = l;
    a->first_index = entries[0].index;
    a->first_offset = entries[0].offset;
    a->next_index = entries[n - 1].index + 1;
    a->next_offset = entry_offset_end(&entries[n - 1]);
    a->bytes_max = read->bytes_max;
    env_timer_start(l->env, &a->expiry, EXPIRY_MS, on_expiry);
    if (take_back(a, read)) return;
    if (read->next_bytes > WINDOW_SLACK_BYTES && has_budget(l->shard, read->next_bytes))
        ahead_start(a, job->segment, read);
}
