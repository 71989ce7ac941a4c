/* Finds the records that match the filters of subscriptions:
 *
 * 1. Read committed batches, from memory, disk or the bucket.
 * 2. In a job, open each batch once, and give each record to every filter.
 *
 * After a failure, the rows cover only what was examined before it. */
#include <stdlib.h>

#include "broker/share/feed.h"
#include "broker/sqs/sns_delivery.h"
#include "common/base/order.h"
#include "common/compress/decompress.h"

enum { READ_BYTES = 1 << 20, OPENED_BYTES_ENOUGH = 16 << 20 };

/* The end_offset of a row that still has room, while the job runs. */
#define ROW_OPEN INT64_MAX

struct feed_scan *feed_scan_new(struct feed_plan *plan)
{
    struct feed_scan *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->rows = calloc(plan->n, sizeof *s->rows);
    ASSERT(s->rows != NULL);
    s->plan = feed_plan_ref(plan);
    return s;
}

static void scan_end(struct feed_scan *take_s)
{
    if (take_s->on_done != NULL) take_s->on_done(take_s, take_s->arg);
    for (size_t i = 0; i < take_s->n; i++) ARRAY_FREE(&take_s->rows[i].matches);
    share_chunk_free(take_s->chunk);
    feed_plan_unref(take_s->plan);
    share_jobs_end(take_s->jobs);
    free(take_s->rows);
    free(take_s);
}

void feed_scan_cancel(struct feed_scan *scan)
{
    scan->on_done = NULL;
}

/* ---- step 2 ---- */

struct walk {
    struct feed_scan *scan;
    size_t open_rows, opened_bytes;
    bool is_transactional; /* the batch */
};

/* `r` is NULL if no filter can read the record. Every queue then learns of it. */
static void offer(struct walk *w, const struct record *r, struct feed_match match)
{
    struct filter_input *input = NULL;
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* in proportion to the record */
    for (struct feed_scan_row *row = w->scan->rows; row < w->scan->rows + w->scan->n; row++) {
        if (row->end_offset != ROW_OPEN || match.offset < row->first_offset) continue;
        if (match.offset >= row->limit_offset) {
            row->end_offset = row->limit_offset;
            w->open_rows--;
            continue;
        }
        if (match.offset < row->plain_offset && !w->is_transactional) continue;
        const struct message_filter *filter = row->filter;
        if (r != NULL && !message_filter_is_empty(filter)) {
            if (input == NULL) input = sns_delivery_filter_input(r, &arena);
            if (!message_filter_can_read(filter, input) && row->unreadable++ == 0)
                row->first_unreadable_offset = match.offset;
            if (!message_filter_matches(filter, input)) continue;
        }
        ARRAY_APPEND(&row->matches, match);
        if (row->matches.n < row->matches_max) continue;
        row->end_offset = match.offset + 1;
        w->open_rows--;
    }
    arena_close(&arena);
}

/* Returns the offset after the batch, or `next` if it must be tried again. The rest of a malformed
 * batch counts as one unreadable record. */
static int64_t scan_batch(struct walk *w, struct slice bytes, int64_t next)
{
    struct record_batch b;
    struct decompressed plain;
    struct record_iterator it = { .status = record_batch_view(bytes, &b) };
    ASSERT(it.status == STATUS_OK); /* the log has checked it */
    int64_t end_offset = record_batch_offset_end(&b);
    w->is_transactional = (b.attributes & BATCH_TRANSACTIONAL) != 0;
    it.status = decompress(record_batch_codec(&b), b.records, DECOMPRESS_BYTES_MAX, &plain);
    if (it.status == STATUS_NO_MEMORY) return next;
    w->opened_bytes += it.status == STATUS_OK ? plain.bytes.n : OPENED_BYTES_ENOUGH;
    if (it.status == STATUS_OK) {
        record_iterator_init(&it, &b, plain.bytes);
        for (struct record r; w->open_rows > 0 && record_next(&it, &r);) {
            if (r.offset < next || r.offset >= end_offset) continue;
            next = r.offset + 1;
            bool is_too_large = it.record_bytes > FORWARD_RECORD_BYTES_MAX;
            offer(w, &r,
                  (struct feed_match){ r.offset,
                                       is_too_large ? FEED_ITEM_UNREADABLE : FEED_ITEM_RECORD });
        }
        decompressed_close(&plain);
    }
    /* The last offset is ahead of every subscription that has begun the batch. */
    if (it.status != STATUS_OK && next < end_offset)
        offer(w, NULL, (struct feed_match){ end_offset - 1, FEED_ITEM_UNREADABLE });
    return end_offset;
}

/* Returns the offset below which every record was offered. */
static int64_t scan_chunk(struct walk *w, const struct share_chunk *chunk)
{
    int64_t offset = chunk->first_offset;
    while (offset < chunk->end_offset && w->open_rows > 0 &&
           w->opened_bytes < OPENED_BYTES_ENOUGH) {
        const struct share_span *span = share_chunk_span_from(chunk, offset);
        if (span == NULL) return chunk->end_offset;
        int64_t first = max_i64(offset, span->first_offset);
        offset = scan_batch(w, chunk->batches[span->batch].slice, first);
        if (offset == first) break;
    }
    return offset;
}

static void scan_work(struct env_job *job)
{
    struct feed_scan *s = CONTAINER_OF(job, struct feed_scan, job);
    share_chunk_index(s->chunk);
    for (size_t i = 0; i < s->n; i++) s->rows[i].end_offset = ROW_OPEN;
    int64_t end_offset = scan_chunk(&(struct walk){ s, .open_rows = s->n }, s->chunk);
    for (struct feed_scan_row *row = s->rows; row < s->rows + s->n; row++)
        if (row->end_offset == ROW_OPEN)
            row->end_offset = max_i64(row->first_offset, min_i64(end_offset, row->limit_offset));
}

static void on_scanned(struct env_job *job)
{
    scan_end(CONTAINER_OF(job, struct feed_scan, job));
}

/* ---- step 1 ---- */

/* A redrive has returned the job to one share group. The subscriptions got its original. */
static bool is_foreign(const void *reader, struct slice addressee)
{
    return addressee.n > 0;
}

static void on_failed(struct env_deferred *d)
{
    scan_end(CONTAINER_OF(d, struct feed_scan, failure));
}

static void on_read(struct partition_read *read, enum status result)
{
    struct feed_scan *s = CONTAINER_OF(read, struct feed_scan, read);
    if (result == STATUS_OK && read->entries.n > 0 && s->on_done != NULL)
        s->chunk = share_chunk_new(&(struct share_chunk_source){
            .first_offset = s->first_offset,
            .is_foreign = is_foreign,
            .entries = read->entries.entries,
            .entries_n = read->entries.n,
            .aborted = read->aborted.rows,
            .aborted_n = read->aborted.n,
            .is_read_committed = true,
        });
    partition_read_close(read);
    if (s->chunk != NULL)
        env_spawn(s->jobs->env, &s->job, ENV_JOB_READ, scan_work, on_scanned);
    else
        env_defer(s->jobs->env, &s->failure, on_failed);
}

void feed_scan_start(struct feed_scan *take_scan, struct share_partition *sp,
                     void (*on_done)(struct feed_scan *scan, void *arg), void *arg)
{
    struct feed_scan *s = take_scan;
    ASSERT(s->n > 0 && s->n <= s->plan->n);
    for (struct feed_scan_row *row = s->rows; row < s->rows + s->n; row++) {
        ASSERT(row->first_offset >= s->first_offset && row->first_offset < row->limit_offset &&
               row->matches_max > 0);
        row->end_offset = row->first_offset;
    }
    s->on_done = on_done;
    s->arg = arg;
    s->jobs = &sp->service->jobs;
    s->read = (struct partition_read){ .offset = (uint64_t)s->first_offset,
                                       .bytes_max = READ_BYTES,
                                       .is_read_committed = true,
                                       .cb = on_read };
    share_jobs_begin(s->jobs);
    enum status result;
    if (partition_read_start(sp->partition, &s->read, &result)) on_read(&s->read, result);
}
