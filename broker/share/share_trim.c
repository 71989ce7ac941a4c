#include "broker/share/share_trim.h"

#include <stdlib.h>

#include "common/compress/decompress.h"
#include "proto/record.h"

/* Walks the batches together with the acquired ranges, which may span several of them. */
struct cursor {
    const struct share_acquired *acquired;
    struct record_batch batch;
    size_t first_range; /* the first that reaches into the batch */
};

/* Moves on to batch i, and returns whether less than half of it is acquired. */
static bool is_mostly_unwanted(struct cursor *c, size_t i)
{
    const struct share_acquired *a = c->acquired;
    enum status s = record_batch_view(a->batches[i].slice, &c->batch);
    ASSERT(s == STATUS_OK);
    int64_t first = c->batch.base_offset, last = record_batch_offset_end(&c->batch) - 1, wanted = 0;
    while (c->first_range < a->ranges_n && a->ranges[c->first_range].last_offset < first)
        c->first_range++;
    for (size_t k = c->first_range; k < a->ranges_n && a->ranges[k].first_offset <= last; k++) {
        const struct share_fetch_acquired *range = &a->ranges[k];
        wanted += (range->last_offset < last ? range->last_offset : last) -
                  (range->first_offset > first ? range->first_offset : first) + 1;
    }
    return 2 * wanted < c->batch.count;
}

bool share_trim_is_useful(const struct share_acquired *acquired)
{
    struct cursor c = { .acquired = acquired };
    for (size_t i = 0; i < acquired->batches_n; i++)
        if (is_mostly_unwanted(&c, i)) return true;
    return false;
}

/* Returns how many records it wrote; 0 if the batch is malformed. */
static uint32_t write_wanted(const struct cursor *c, struct slice plain, struct writer *w)
{
    const struct share_acquired *a = c->acquired;
    struct record_iterator it;
    struct record r;
    size_t k = c->first_range;
    uint32_t n = 0;
    record_iterator_init(&it, &c->batch, plain);
    it.wanted_offset = k < a->ranges_n ? a->ranges[k].first_offset : INT64_MAX;
    for (int64_t previous = -1; record_next(&it, &r); previous = r.offset) {
        if (r.offset <= previous) return 0;
        while (k < a->ranges_n && a->ranges[k].last_offset < r.offset) k++;
        it.wanted_offset = k < a->ranges_n ? a->ranges[k].first_offset : INT64_MAX;
        if (r.offset < it.wanted_offset) continue;
        if (!record_write(w, &r, &c->batch, c->batch.base_timestamp_ms)) return 0;
        n++;
    }
    return it.status == STATUS_OK ? n : 0;
}

/* The result is not compressed. NULL if it would be no smaller, or the batch cannot be opened. */
static struct buf *trim_batch(const struct cursor *c)
{
    const struct record_batch *b = &c->batch;
    struct decompressed plain;
    if (decompress(record_batch_codec(b), b->records, DECOMPRESS_BYTES_MAX, &plain) != STATUS_OK)
        return NULL;
    struct writer w;
    writer_init(&w, NULL);
    w.bytes_max = b->records.n;
    uint32_t n = write_wanted(c, plain.bytes, &w);
    struct buf *records = n > 0 ? writer_finish_buf(&w) : NULL, *trimmed = NULL;
    writer_close(&w);
    decompressed_close(&plain);
    if (records != NULL)
        trimmed =
            record_batch_keep(b, &(struct record_batch_rest){
                                     .encoded = buf_slice(records),
                                     .n = n,
                                     .attributes = b->attributes & (uint16_t)~BATCH_CODEC_MASK,
                                     .base_timestamp_ms = b->base_timestamp_ms,
                                     .max_timestamp_ms = b->max_timestamp_ms,
                                 });
    buf_unref(records);
    return trimmed;
}

static void trim_work(struct env_job *job)
{
    struct share_trim *t = CONTAINER_OF(job, struct share_trim, job);
    struct cursor c = { .acquired = t->acquired };
    for (size_t i = 0; i < t->acquired->batches_n; i++)
        if (is_mostly_unwanted(&c, i)) t->trimmed[i] = trim_batch(&c);
}

static void on_trimmed(struct env_job *job)
{
    struct share_trim *t = CONTAINER_OF(job, struct share_trim, job);
    for (size_t i = 0; i < t->acquired->batches_n; i++) {
        if (t->trimmed[i] == NULL) continue;
        struct buf *counted = buf_copy(t->account, buf_slice(t->trimmed[i]));
        buf_unref(t->trimmed[i]);
        buf_unref(t->acquired->batches[i].buf);
        t->acquired->batches[i] = (struct piece){ .buf = counted, .slice = buf_slice(counted) };
    }
    free((void *)t->trimmed);
    struct share_jobs *jobs = t->jobs;
    t->cb(t);
    share_jobs_end(jobs);
}

void share_trim_start(struct share_jobs *jobs, struct share_trim *t)
{
    t->trimmed = (struct buf **)calloc(t->acquired->batches_n, sizeof *t->trimmed);
    ASSERT(t->trimmed != NULL);
    t->jobs = jobs;
    share_jobs_begin(jobs);
    env_spawn(jobs->env, &t->job, ENV_JOB_READ, trim_work, on_trimmed);
}
