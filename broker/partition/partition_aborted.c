/* Moves the aborted-transaction index (aborted.h) into the partition's log, and reads it back.
 *
 * 1. When enough rows are in memory, the leader proposes the oldest as an ENTRY_ABORTED.
 * 2. Every replica applies that entry, and keeps only a summary of it.
 * 3. A lookup reads the entries that it needs one at a time, through a cache that all partitions
 *    share, and then adds the rows in memory. Its position is a marker offset, so it misses nothing
 *    if step 2 runs meanwhile.
 *
 * An entry follows all markers that it describes. Retention and compaction therefore remove it only
 * after the batches that it is needed for. A failed proposal is repeated after the next commit.
 *
 * A compaction run reads the index WINDOW_PARTS entries at a time, so its memory does not depend
 * on the number of aborts. */
#include <stdlib.h>

#include "broker/partition/partition_impl.h"
#include "common/base/assert.h"

enum {
    PART_ROWS_MAX = 4096, /* 96 KiB */
    PART_ROWS_MIN = 8,
    SEGMENT_BYTES_PER_ROW = 1024, /* keeps an entry small beside the topic's segments */
    WINDOW_PARTS = 16,
};

struct aborted_search {
    struct partition *partition;
    struct aborted_lookup *lookup;
    struct aborted_range range; /* what is left */
    struct aborted_rows rows;
    struct aborted_part part; /* that is being read */
    struct rlog_read read;
};

/* ---- writing ---- */

static size_t rows_per_part(const struct partition *p)
{
    int64_t n = p->spec.config.segment_bytes / SEGMENT_BYTES_PER_ROW;
    if (n < PART_ROWS_MIN) return PART_ROWS_MIN;
    return n > PART_ROWS_MAX ? PART_ROWS_MAX : (size_t)n;
}

void aborted_propose_if_due(struct partition *p)
{
    size_t n = rows_per_part(p);
    if (!p->is_serving || p->aborted_part.is_running || aborted_index_recent_count(p->aborted) < n)
        return;
    struct buf *payload = aborted_index_encode_part(p->aborted, n);
    struct buf *batch = internal_batch_new(p->shard->account, INTERNAL_ABORTED, buf_slice(payload),
                                           env_wall_ms(p->shard->env));
    buf_unref(payload);
    (void)internal_propose(p, &p->aborted_part, ENTRY_ABORTED, batch);
}

/* ---- the cache ---- */

static const struct cached_entry *cache_find(const struct partition *p, uint64_t index)
{
    for (size_t i = 0; i < CACHED_ENTRIES_MAX; i++) {
        const struct cached_entry *c = &p->shard->aborted_cache[i];
        if (c->partition == p && c->index == index) return c;
    }
    return NULL;
}

static void cache_put(const struct partition *p, const struct entry *e)
{
    struct partition_shard *shard = p->shard;
    if (cache_find(p, e->index) != NULL) return;
    struct cached_entry *c = &shard->aborted_cache[shard->aborted_cache_next];
    shard->aborted_cache_next = (shard->aborted_cache_next + 1) % CACHED_ENTRIES_MAX;
    buf_unref(c->batch.buf);
    *c = (struct cached_entry){ .partition = p,
                                .index = e->index,
                                .batch = piece_keep(shard->account, e->piece) };
}

void aborted_cache_forget(const struct partition *p)
{
    for (size_t i = 0; i < CACHED_ENTRIES_MAX; i++) {
        struct cached_entry *c = &p->shard->aborted_cache[i];
        if (c->partition != p) continue;
        buf_unref(c->batch.buf);
        *c = (struct cached_entry){ .partition = NULL };
    }
}

/* ---- lookups ---- */

static void on_part_read(struct rlog_read *read, enum status result);

static enum status search_take_part(struct aborted_search *s, struct slice batch)
{
    struct record_batch b;
    if (record_batch_view(batch, &b) != STATUS_OK ||
        aborted_part_select(b.records, s->range, &s->rows) != STATUS_OK)
        return STATUS_FAULTY;
    s->range.from_offset = s->part.last_marker_offset + 1;
    return STATUS_OK;
}

/* A full disk can cost a replica entries that it has applied, until its leader sends them again. */
static enum status search_take_read(struct aborted_search *s)
{
    const struct entry *e = s->read.entries;
    enum status result = STATUS_NOT_LEADER;
    if (s->read.n == 1 && e->index == s->part.index && e->type == ENTRY_ABORTED) {
        cache_put(s->partition, e);
        result = search_take_part(s, e->piece.slice);
    }
    rlog_read_close(&s->read);
    return result;
}

/* Returns false if a read is running. */
static bool search_continue(struct aborted_search *s, enum status *result)
{
    struct partition *p = s->partition;
    for (*result = STATUS_OK; *result == STATUS_OK;) {
        struct rlog *log = p->replica != NULL ? replica_log(p->replica) : NULL;
        if (log == NULL) {
            *result = STATUS_NOT_LEADER;
            break;
        }
        struct rlog_facts facts;
        rlog_facts(log, &facts);
        /* Without its marker, a row would make clients skip the producer's later transactions. */
        if (s->range.from_offset < facts.offset_at_base)
            s->range.from_offset = facts.offset_at_base;
        const struct aborted_part *part = aborted_index_find_part(p->aborted, s->range);
        if (part == NULL) {
            aborted_index_select_recent(p->aborted, s->range, &s->rows);
            break;
        }
        s->part = *part;
        const struct cached_entry *cached = cache_find(p, part->index);
        if (cached != NULL) {
            *result = search_take_part(s, cached->batch.slice);
            continue;
        }
        s->read = (struct rlog_read){ .from_index = part->index,
                                      .to_index = part->index,
                                      .cb = on_part_read };
        if (!rlog_read_start(log, &s->read)) return false;
        *result = search_take_read(s);
    }
    return true;
}

static void search_end(struct aborted_search *take_s, enum status result)
{
    if (result == STATUS_OK) {
        take_s->lookup->rows = take_s->rows.at;
        take_s->lookup->n = take_s->rows.n;
    } else {
        free(take_s->rows.at);
    }
    free(take_s);
}

static void on_part_read(struct rlog_read *read, enum status result)
{
    struct aborted_search *s = CONTAINER_OF(read, struct aborted_search, read);
    struct aborted_lookup *lookup = s->lookup;
    if (result == STATUS_OK || result == STATUS_OUT_OF_RANGE) result = search_take_read(s);
    if (result == STATUS_OK && !search_continue(s, &result)) return;
    search_end(s, result);
    lookup->cb(lookup, result);
}

bool partition_find_aborted(struct partition *p, struct aborted_lookup *lookup, enum status *result)
{
    struct aborted_search *s = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct aborted_search){ .partition = p,
                                  .lookup = lookup,
                                  .range = { lookup->from_offset, lookup->end_offset } };
    lookup->rows = NULL;
    lookup->n = 0;
    if (!search_continue(s, result)) return false;
    search_end(s, *result);
    return true;
}

uint64_t partition_aborted_window_end(const struct partition *p, uint64_t from_offset)
{
    return aborted_index_end_of_parts(p->aborted, from_offset, WINDOW_PARTS);
}
