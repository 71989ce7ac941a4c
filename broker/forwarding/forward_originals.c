/* Reads the original records of an intent.
 *
 * Delivery order is not log order, so neighbouring items of an intent usually lie in different
 * batches. The leader therefore keeps a map of each uncompressed batch of 8 KiB or more that it
 * has read, with which it reads and checks one record without its batch (batch_map.h). Caching
 * the records instead would need as much memory as the backlog.
 *
 * After a checksum mismatch it reads the whole batch again, which either finds the corruption or
 * shows that compaction has moved the batch. */
#include "broker/forwarding/forward_originals.h"

#include "broker/partition/partition_remote.h"
#include "common/base/assert.h"

/* A job opens no further whole batch after so many bytes, so that its first records need not wait. */
#define BATCH_BYTES_ENOUGH MIB(16)

/* ---- walking records ---- */

static void walk_rewind(struct record_walk *w)
{
    record_iterator_init(&w->iterator, &w->header, w->records.bytes);
    w->has_record = record_next(&w->iterator, &w->record);
}

static void walk_close(struct record_walk *w)
{
    decompressed_close(&w->records);
    *w = (struct record_walk){ .has_record = false };
}

/* Produce does not read most batches, so one may be malformed. Its records then count as missing. */
static enum status walk_find(struct record_walk *w, uint64_t offset, struct record *out)
{
    if (offset < w->wanted_offset) walk_rewind(w);
    w->wanted_offset = offset;
    while (w->has_record && (uint64_t)w->record.offset < offset)
        w->has_record = record_next(&w->iterator, &w->record);
    if (!w->has_record || (uint64_t)w->record.offset != offset ||
        w->iterator.record_bytes > FORWARD_RECORD_BYTES_MAX)
        return STATUS_NOT_FOUND;
    *out = w->record;
    return STATUS_OK;
}

/* ---- reading ---- */

static bool open_block(struct forward_originals *o, uint32_t item)
{
    if (o->map_of[item] == NULL) return false;
    struct batch_block block = batch_map_block(o->map_of[item], o->offsets[item]);
    struct slice bytes;
    if (!rlog_scatter_read_extent(&o->scatter, item, block.extent, &bytes)) return false;
    o->walk = (struct record_walk){ .header = block.header,
                                    .records.bytes = bytes,
                                    .first_offset = block.first_offset,
                                    .end_offset = block.end_offset };
    return true;
}

static void use_map(struct forward_originals *o, uint32_t from_item, struct batch_map *take_map)
{
    ARRAY_APPEND(&o->built, take_map);
    for (uint32_t i = from_item; i < o->n; i++)
        if (batch_map_covers(take_map, o->offsets[i])) o->map_of[i] = take_map;
}

static enum status find_downloaded(const struct partition_read *read, uint64_t offset,
                                   struct slice *out)
{
    for (size_t i = 0; offset >= read->offset && i < read->entries.n; i++) {
        const struct entry *e = &read->entries.entries[i];
        if (offset >= entry_offset_end(e)) continue;
        *out = e->piece.slice;
        return STATUS_OK;
    }
    return STATUS_NOT_READY;
}

static enum status open_batch(struct forward_originals *o, uint32_t item)
{
    struct record_walk *w = &o->walk;
    struct slice bytes;
    uint32_t position = 0;
    bool is_remote = o->offsets[item] < o->local_start_offset;
    if (o->batch_bytes >= BATCH_BYTES_ENOUGH) return STATUS_BUSY;
    enum status s = is_remote ? find_downloaded(o->downloaded, o->offsets[item], &bytes)
                              : rlog_scatter_read_batch(&o->scatter, item, &bytes, &position);
    if (s != STATUS_OK) return s;
    s = record_batch_view(bytes, &w->header);
    ASSERT(s == STATUS_OK); /* the log has checked it */
    s = decompress(record_batch_codec(&w->header), w->header.records, DECOMPRESS_BYTES_MAX,
                   &w->records);
    if (s == STATUS_NO_MEMORY) return s;
    o->batch_bytes += s == STATUS_OK ? w->records.bytes.n : bytes.n;
    w->first_offset = (uint64_t)w->header.base_offset;
    w->end_offset = w->first_offset + (uint64_t)w->header.last_offset_delta + 1;
    struct batch_map *map = is_remote ? NULL : batch_map_new(&w->header, position);
    if (map == NULL) return STATUS_OK;
    use_map(o, item, map);
    return open_block(o, item) ? STATUS_OK : STATUS_IO;
}

enum status forward_originals_find(struct forward_originals *o, uint32_t item, struct record *out)
{
    uint64_t offset = o->offsets[item];
    if (offset < o->log_start_offset) return STATUS_NOT_FOUND;
    if (offset < o->walk.first_offset || offset >= o->walk.end_offset) {
        walk_close(&o->walk);
        enum status s = open_block(o, item) ? STATUS_OK : open_batch(o, item);
        if (s != STATUS_OK) return s;
        walk_rewind(&o->walk);
    }
    return walk_find(&o->walk, offset, out);
}

/* ---- on the event loop ---- */

static const struct batch_map *borrow_map(struct forward_originals *o, struct batch_maps *maps,
                                          uint64_t offset)
{
    struct batch_map *map = o->borrowed.n > 0 ? o->borrowed.at[o->borrowed.n - 1] : NULL;
    if (map != NULL && batch_map_covers(map, offset)) return map;
    map = batch_maps_find(maps, offset);
    if (map != NULL) ARRAY_APPEND(&o->borrowed, batch_map_ref(map));
    return map;
}

bool forward_originals_start(struct forward_originals *o, struct partition *p,
                             struct batch_maps *maps, const struct forward_item *items, uint32_t n)
{
    struct replica *replica = partition_replica(p);
    struct rlog *log = replica != NULL ? replica_log(replica) : NULL;
    if (log == NULL) return false;
    struct partition_facts facts;
    partition_facts(p, &facts);
    *o = (struct forward_originals){
        .scatter = o->scatter,
        .downloaded = o->downloaded,
        .offsets = calloc(n, sizeof *o->offsets),
        .log_start_offset = facts.log_start_offset,
        .local_start_offset = partition_local_start_offset(p),
        .n = n,
        .map_of = (const struct batch_map **)calloc(n, sizeof(void *)),
    };
    ASSERT(o->offsets != NULL && o->map_of != NULL);
    for (uint32_t i = 0; i < n; i++) {
        o->offsets[i] = items[i].offset;
        if (items[i].offset >= o->local_start_offset)
            o->map_of[i] = borrow_map(o, maps, items[i].offset);
    }
    rlog_scatter_start(log, &o->scatter, o->offsets, n);
    return true;
}

void forward_originals_close(struct forward_originals *o, struct batch_maps *maps)
{
    for (size_t i = 0; i < o->borrowed.n; i++) batch_map_unref(o->borrowed.at[i]);
    for (size_t i = 0; i < o->built.n; i++) {
        if (maps != NULL)
            batch_maps_add(maps, o->built.at[i]);
        else
            batch_map_unref(o->built.at[i]);
    }
    ARRAY_FREE(&o->borrowed);
    ARRAY_FREE(&o->built);
    walk_close(&o->walk);
    free((void *)o->map_of);
    free(o->offsets);
}
