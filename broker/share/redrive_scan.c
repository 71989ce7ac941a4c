/* Finds out where the dead letters in a stretch of the log have come from:
 *
 * 1. Read committed batches, from memory, disk or the bucket.
 * 2. In a job, open them and read each record's error headers.
 *
 * In a redrive's target, it finds the originals of dead letters instead. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/partition/key_hash.h"
#include "broker/partition/producers.h"
#include "broker/share/redrive.h"
#include "common/compress/decompress.h"
#include "proto/schema_frame.h"

enum { SCAN_BYTES = 1 << 20 };

void redrive_scan_free(struct redrive_scan *take_scan)
{
    if (take_scan == NULL) return;
    take_scan->on_loaded = NULL;
    if (take_scan->is_loading) return;
    arena_close(&take_scan->arena);
    writer_close(&take_scan->originals);
    offset_set_close(&take_scan->wanted);
    free(take_scan->letters);
    free(take_scan);
}

static void end_loading(struct redrive_scan *s)
{
    share_chunk_free(s->chunk);
    s->is_loading = false;
    share_jobs_end(s->jobs);
}

static void end_loading_and_notify(struct redrive_scan *s)
{
    end_loading(s);
    if (s->on_loaded != NULL)
        s->on_loaded(s->arg);
    else
        redrive_scan_free(s);
}

/* ---- step 2 ---- */

static struct slice keep(struct redrive_scan *s, struct slice text, struct slice previous)
{
    return slice_equal(text, previous) ? previous : arena_slice(&s->arena, text);
}

static void add_letter(struct redrive_scan *s, int64_t offset, struct dead_letter_origin origin)
{
    struct dead_letter_origin previous = { 0 };
    if (s->n > 0) previous = s->letters[s->n - 1].origin;
    origin.topic = keep(s, origin.topic, previous.topic);
    origin.group_id = keep(s, origin.group_id, previous.group_id);
    s->letters = share_array_fit(s->letters, &s->capacity, s->n + 1, sizeof *s->letters);
    s->letters[s->n++] = (struct redrive_letter){ .offset = offset, .origin = origin };
}

/* The producer id tells a topic from an earlier one of its name. A copy that `dlq replay` of 0.7.0
 * has written to a queue names the place of its first original in a header. */
static uint64_t job_hash_of(const struct redrive_letter *l, const struct record *r)
{
    char own_place[48];
    snprintf(own_place, sizeof own_place, "%d-%" PRId64, l->origin.partition, l->origin.offset);
    struct slice place = schema_frame_header(r, "sqs:replay-of");
    uint64_t parts[] = {
        (uint64_t)l->producer_id,
        key_hash_of(l->origin.group_id),
        key_hash_of(slice_is_null(place) ? slice_of_text(own_place) : place),
        l->key_hash,
        key_hash_of(r->value),
    };
    return key_hash_of(slice_of(parts, sizeof parts));
}

static void describe_letter(struct redrive_letter *l, const struct record *r, int64_t producer_id)
{
    l->timestamp_ms = r->timestamp_ms;
    l->producer_id = producer_id;
    l->key_hash = key_hash_of(r->key);
    if (l->origin.is_genuine && l->origin.offset >= 0) l->job_hash = job_hash_of(l, r);
}

/* If the record does not fit behind the others, the scan ends before it. */
static void add_original(struct redrive_scan *s, const struct record *r, size_t size_bytes)
{
    if (!offset_set_has(&s->wanted, (uint64_t)r->offset) ||
        size_bytes > REDRIVE_ORIGINALS_BYTES_MAX)
        return;
    if (s->originals.size_bytes + size_bytes > REDRIVE_ORIGINALS_BYTES_MAX)
        s->chunk->end_offset = r->offset;
    else
        redrive_original_encode(&s->originals, 0,
                                &(struct redrive_original){ r->offset, r->timestamp_ms, r->key,
                                                            r->value, r->headers });
}

/* A batch that cannot be read to its end stands as one more letter without a copy. */
static void scan_batch(struct redrive_scan *s, const struct share_span *span)
{
    struct record_batch b;
    struct decompressed plain;
    struct record_iterator it = { .status =
                                      record_batch_view(s->chunk->batches[span->batch].slice, &b) };
    ASSERT(it.status == STATUS_OK); /* the log has checked it */
    int64_t next = span->first_offset > s->end_offset ? span->first_offset : s->end_offset;
    it.status = decompress(record_batch_codec(&b), b.records, DECOMPRESS_BYTES_MAX, &plain);
    if (it.status == STATUS_OK) {
        record_iterator_init(&it, &b, plain.bytes);
        for (struct record r; record_next(&it, &r) && r.offset < s->chunk->end_offset;) {
            if (r.offset < next) continue;
            next = r.offset + 1;
            if (s->wanted.n > 0) {
                add_original(s, &r, it.record_bytes);
                continue;
            }
            struct dead_letter_origin origin = dead_letter_origin_of(&r);
            origin.is_copy &= it.record_bytes <= FORWARD_RECORD_BYTES_MAX;
            origin.is_genuine &= producer_id_is_forwarder(b.producer_id);
            add_letter(s, r.offset, origin);
            describe_letter(&s->letters[s->n - 1], &r, b.producer_id);
        }
        decompressed_close(&plain);
    }
    s->end_offset = record_batch_offset_end(&b);
    if (it.status != STATUS_OK && next < s->end_offset)
        add_letter(s, next, (struct dead_letter_origin){ .is_copy = false });
}

static void scan_work(struct env_job *job)
{
    struct redrive_scan *s = CONTAINER_OF(job, struct redrive_scan, job);
    share_chunk_index(s->chunk);
    for (const struct share_span *span;
         s->end_offset < s->chunk->end_offset &&
         (span = share_chunk_span_from(s->chunk, s->end_offset)) != NULL;)
        scan_batch(s, span);
    s->end_offset = s->chunk->end_offset;
}

static void on_scanned(struct env_job *job)
{
    end_loading_and_notify(CONTAINER_OF(job, struct redrive_scan, job));
}

/* Returns whether the job is running. */
static bool start_job(struct redrive_scan *s, enum status read_result)
{
    const struct partition_read *read = &s->read;
    if (read_result == STATUS_OK && read->entries.n > 0 && s->on_loaded != NULL)
        s->chunk = share_chunk_new(&(struct share_chunk_source){
            .first_offset = s->end_offset,
            .entries = read->entries.entries,
            .entries_n = read->entries.n,
            .aborted = read->aborted.rows,
            .aborted_n = read->aborted.n,
            .is_read_committed = true,
            .wants_keys = true, /* which limits the records and the decompressed bytes */
        });
    partition_read_close(&s->read);
    if (s->chunk != NULL) env_spawn(s->jobs->env, &s->job, ENV_JOB_READ, scan_work, on_scanned);
    return s->chunk != NULL;
}

/* ---- step 1 ---- */

static void on_read(struct partition_read *read, enum status result)
{
    struct redrive_scan *s = CONTAINER_OF(read, struct redrive_scan, read);
    if (!start_job(s, result)) end_loading_and_notify(s);
}

struct redrive_scan *redrive_scan_start(struct share_partition *sp, int64_t offset,
                                        const struct offset_set *wanted,
                                        void (*on_loaded)(void *arg), void *arg)
{
    struct redrive_scan *s = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct redrive_scan){ .end_offset = offset,
                                .is_loading = true,
                                .on_loaded = on_loaded,
                                .arg = arg,
                                .jobs = &sp->service->jobs,
                                .read = { .offset = (uint64_t)offset,
                                          .bytes_max = SCAN_BYTES,
                                          .is_read_committed = true,
                                          .cb = on_read } };
    arena_init(&s->arena, SIZE_MAX); /* it holds less than the opened batches */
    writer_init(&s->originals, NULL);
    if (wanted != NULL) offset_set_add_all(&s->wanted, wanted);
    share_jobs_begin(s->jobs);
    enum status result;
    if (partition_read_start(sp->partition, &s->read, &result) && !start_job(s, result))
        end_loading(s);
    return s;
}
