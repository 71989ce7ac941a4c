#include "broker/partition/dedup_scan.h"

#include <stdlib.h>

#include "broker/partition/dedup_headers.h"
#include "broker/partition/key_hash.h"
#include "broker/partition/partition_impl.h"
#include "common/base/assert.h"
#include "proto/gateway_producer_id.h"

#define READ_BYTES MIB(1)

bool dedup_batch_may_count(const struct record_batch *b)
{
    return (b->producer_id < 0 || producer_id_is_gateway(b->producer_id)) &&
           record_batch_codec(b) == CODEC_NONE && (b->attributes & BATCH_CONTROL) == 0;
}

static void finish(struct dedup_scan *s, enum status result)
{
    struct partition *p = s->partition;
    struct dedup_rows rows = s->rows; /* the callback may start the next step */
    s->cb(s, result);
    ARRAY_FREE(&rows.list);
    partition_release(p);
}

void dedup_rows_append(struct dedup_rows *rows, const struct record_batch *b, uint64_t from_offset)
{
    struct record_iterator it;
    struct record r;
    if (!dedup_batch_may_count(b)) return;
    record_iterator_init(&it, b, b->records);
    while (record_next(&it, &r)) {
        struct dedup_headers h = dedup_headers_of(&r);
        /* A mirror copies whatever its source has, so the offsets need not ascend. */
        if (slice_is_null(h.id) || r.offset < (int64_t)from_offset ||
            r.offset >= record_batch_offset_end(b))
            continue;
        from_offset = (uint64_t)r.offset + 1;
        ARRAY_APPEND(&rows->list,
                     (struct dedup_row){ dedup_digest_of(h.id), h.message_id, (uint64_t)r.offset,
                                         b->max_timestamp_ms, key_hash_of(r.key) });
    }
}

static void hash_work(struct env_job *job)
{
    struct dedup_scan *s = CONTAINER_OF(job, struct dedup_scan, job);
    for (size_t i = 0; s->result == STATUS_OK && i < s->read.entries.n; i++) {
        const struct entry *e = &s->read.entries.entries[i];
        struct record_batch b;
        s->result = record_batch_view(e->piece.slice, &b);
        s->end_offset = entry_offset_end(e);
        if (s->result == STATUS_OK)
            dedup_rows_append(&s->rows, &b,
                              e->offset > s->read.offset ? e->offset : s->read.offset);
    }
}

static void on_hashed(struct env_job *job)
{
    struct dedup_scan *s = CONTAINER_OF(job, struct dedup_scan, job);
    partition_read_close(&s->read);
    finish(s, s->result);
}

/* A failure takes the way of the job too, which keeps the callback out of dedup_scan_start. */
static void on_read(struct partition_read *read, enum status result)
{
    struct dedup_scan *s = CONTAINER_OF(read, struct dedup_scan, read);
    s->result = result == STATUS_OK && read->entries.n == 0 ? STATUS_NOT_FOUND : result;
    env_spawn(s->partition->shard->env, &s->job, ENV_JOB_READ, hash_work, on_hashed);
}

static void read_from(struct dedup_scan *s, uint64_t offset)
{
    enum status result;
    s->read = (struct partition_read){ .offset = offset, .bytes_max = READ_BYTES, .cb = on_read };
    if (partition_read_start(s->partition, &s->read, &result)) on_read(&s->read, result);
}

static void on_found(struct partition_find *find, enum status result)
{
    struct dedup_scan *s = CONTAINER_OF(find, struct dedup_scan, find);
    if (result == STATUS_OK)
        read_from(s, find->offset > s->from_offset ? find->offset : s->from_offset);
    else
        finish(s, result == STATUS_NOT_FOUND ? STATUS_OK : result);
}

void dedup_scan_start(struct partition *p, struct dedup_scan *s)
{
    ASSERT(s->from_offset < p->high_watermark);
    partition_hold(p);
    s->partition = p;
    s->rows = (struct dedup_rows){ 0 };
    s->end_offset = p->high_watermark; /* if the search finds nothing */
    if (!s->searches) {
        read_from(s, s->from_offset);
        return;
    }
    int64_t oldest_ms = env_wall_ms(p->shard->env) - DEDUP_WINDOW_MS;
    s->find = (struct partition_find){ .timestamp_ms = oldest_ms, .cb = on_found };
    partition_find_start(p, &s->find);
}
