/* Damage in sealed bytes, undone in place.
 *   batch bad, record whole   the record is an address: another replica has the same batch, and it
 *                             takes its old place. A crash on the way leaves damaged what was damaged.
 *   blocks that cannot be     are written whole, for of a part the kernel would read the rest first:
 *   read, records whole       then the disk gives them another place. All entries that lie in them are
 *                             gathered in memory before; nothing is written over that is not at hand,
 *                             for a disk that is silent for a moment may still have it. The end of an
 *                             open log is not touched: it is closed for that.
 *   record bad, batch whole   a full segment's records are written anew, all of them; in the last one,
 *                             which grows meanwhile, or without a header, this one and the bad ones before it
 *   anything else             (both bad, bytes that are missing, records that contradict each other)
 *                             nothing is touched
 * Of what a compaction left a batch is addressed by its offset, for its number is this log's own. Another
 * replica has the same batch if it took the same records away, or none.
 * Blocks in place, and not the segment anew: a sector costs a block and not a gigabyte, on a full disk
 * too, and nothing moves under readers, retention or a compaction. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/storage/compacted.h"
#include "common/storage/segment_recover.h"
#include "proto/record_batch.h"

/* The segment that holds an index, found by the names in the folder; or a number below the raft log, which
 * is that of an entry in a compacted segment (view.generation is not 0), named by partition.meta. */
struct place {
    struct segment_view view;
    struct segment_files files;
    uint64_t index;
    uint64_t end; /* where the next segment begins; 0: it is the last */
};

/* Waits for its neighbours. */
struct mending_held {
    uint64_t index;
    uint64_t position;
    struct buf *batch;
};

/* Bytes of a log file from the first to the last block that cannot be read. */
struct region {
    uint64_t from, end;
    uint64_t file_bytes;
};

/* True: the raft log begins behind the index. */
static bool find_compacted(struct place *p)
{
    struct replica_meta meta;
    if (replica_meta_read(p->view.env, p->view.folder, &meta, NULL) != STATUS_OK) return false;
    bool is_below = p->index <= meta.base_index;
    for (size_t i = 0; i < meta.compacted_n && is_below; i++) {
        const struct compacted_facts *c = &meta.compacted[i];
        if (p->index < c->first_index || p->index >= c->first_index + c->n) continue;
        p->view.head.first_index = c->first_index;
        p->view.generation = c->generation;
        p->end = c->first_index + c->n;
    }
    replica_meta_close(&meta);
    return is_below;
}

static void each_name(void *arg, const char *name, bool is_folder)
{
    struct place *p = arg;
    uint64_t first_index, *found = &p->view.head.first_index;
    enum segment_part part;
    if (is_folder || !segment_name_parse(name, &first_index, &part) || part != SEGMENT_LOG) return;
    if (first_index <= p->index) {
        if (first_index > *found) *found = first_index;
    } else if (p->end == 0 || first_index < p->end) {
        p->end = first_index;
    }
}

static enum status place_open(struct place *p, struct env *env, const char *folder,
                              uint64_t raft_group, uint64_t index, unsigned flags, struct err *err)
{
    *p = (struct place){ .view = { .env = env, .head = { .raft_group = raft_group } },
                         .index = index };
    path_copy(p->view.folder, folder);
    enum status s = find_compacted(p) ? STATUS_OK : env_path_list(env, folder, each_name, p);
    if (s == STATUS_OK && p->view.head.first_index == 0) s = STATUS_NOT_FOUND;
    if (s == STATUS_OK) s = segment_view_open(&p->view, flags, &p->files);
    if (s != STATUS_OK)
        err_set(err, "%s: the segment of entry %" PRIu64 " cannot be opened (%s)", folder, index,
                env_failure_reason(env, s));
    return s;
}

static enum status record_at(const struct place *p, uint64_t index, struct index_record *out,
                             struct err *err)
{
    return segment_read_records(&p->view, p->files.index, index, 1, out, err);
}

static uint64_t end_of(const struct index_record *record)
{
    return (uint64_t)record->position + record->length_bytes;
}

/* Here a failed write or sync is no end of the process: nobody relies on these bytes yet. */
static enum status write_in_place(struct env_file *file, struct slice bytes, uint64_t position,
                                  struct err *err)
{
    enum status s = env_file_write(file, bytes.at, bytes.n, position);
    if (s == STATUS_OK) s = env_file_datasync(file);
    if (s != STATUS_OK) err_wrap(err, "writing the repaired data failed (%s)", status_text(s));
    return s;
}

/* ---- records ---- */

static enum status write_run(const struct place *p, const struct record_run *run, struct err *err)
{
    return write_in_place(p->files.index, slice_of(run->bytes, run->n * INDEX_RECORD_BYTES),
                          index_position(p->view.head.first_index, run->from), err);
}

static enum status nothing_more(struct segment_recovery *sr, uint64_t index,
                                const struct index_record *record, struct err *err)
{
    return STATUS_OK;
}

/* As a start would, that looks at every record: holes are filled from batches that fit exactly.
 * NOT_FOUND: the header is bad, too; the next start writes that. */
static enum status write_records_anew(const struct place *p, uint64_t *records_n, struct err *err)
{
    uint8_t head[INDEX_HEAD_BYTES];
    size_t got = 0;
    struct segment_recovery sr = { .view = p->view,
                                   .base_offset_is_known = true,
                                   .end = p->end,
                                   .term_max = INT32_MAX,
                                   .scan = true,
                                   .on_entry = nothing_more };
    if (env_file_read(p->files.index, head, sizeof head, 0, &got) != STATUS_OK ||
        got < sizeof head || index_head_decode(head, &sr.view.head) != STATUS_OK)
        return STATUS_NOT_FOUND;
    enum status s = segment_look(&sr, err);
    for (size_t i = 0; i < sr.runs_n && s == STATUS_OK; i++) {
        *records_n += sr.runs[i].n;
        if (!sr.index_is_broken) s = write_run(p, &sr.runs[i], err);
    }
    if (s == STATUS_OK && sr.index_is_broken) s = segment_mend(&sr, err);
    segment_recovery_close(&sr);
    return s;
}

/* Between batches that compaction left there may be holes. */
static bool goes_on(const struct place *p, uint64_t offset, uint64_t next_offset)
{
    return p->view.generation != 0 ? next_offset >= offset : next_offset == offset;
}

/* A record of the past that a disk brought back is whole, too, but does not join its neighbours. */
static bool joins_neighbours(const struct place *p, uint64_t index,
                             const struct index_record *record)
{
    struct index_record near;
    struct err nobody;
    if (index == p->view.head.first_index) {
        if (record->position != 0) return false;
    } else if (record_at(p, index - 1, &near, &nobody) == STATUS_OK &&
               end_of(&near) != record->position) {
        return false;
    }
    return record_at(p, index + 1, &near, &nobody) != STATUS_OK ||
           (end_of(record) == near.position &&
            goes_on(p, record->offset + record->count, near.offset));
}

/* The batch at this position, if it is one; out of a buffer that the caller frees. */
static enum status batch_at(const struct place *p, uint64_t position, uint8_t **bytes,
                            struct record_batch *out)
{
    uint8_t head[BATCH_HEADER_BYTES];
    uint64_t end;
    uint32_t size;
    size_t got = 0;
    *bytes = NULL;
    if (env_file_read(p->files.log, head, sizeof head, position, &got) != STATUS_OK ||
        record_batch_size(slice_of(head, got), &size) != STATUS_OK ||
        env_file_size(p->files.log, &end) != STATUS_OK || position + size > end)
        return STATUS_FAULTY;
    *bytes = malloc(size);
    ASSERT(*bytes != NULL);
    if (env_file_read(p->files.log, *bytes, size, position, &got) != STATUS_OK || got < size ||
        record_batch_view(slice_of(*bytes, size), out) != STATUS_OK || !record_batch_crc_holds(out))
        return STATUS_FAULTY;
    return STATUS_OK;
}

static enum status write_record(const struct place *p, uint64_t index,
                                const struct index_record *record, struct err *err)
{
    struct record_run run = { .from = index };
    record_run_add(&run, p->view.head.raft_group, index, record);
    enum status s = write_run(p, &run, err);
    record_run_close(&run);
    return s;
}

/* From the batch that begins where the entry before it ends, if it fits between its neighbours. */
static enum status write_record_anew(const struct place *p, uint64_t index,
                                     struct index_record *out, struct err *err)
{
    struct index_record before = { 0 };
    struct record_batch b;
    struct entry e;
    uint8_t *bytes;
    if (index > p->view.head.first_index && record_at(p, index - 1, &before, err) != STATUS_OK)
        return STATUS_FAULTY;
    uint32_t position = before.position + before.length_bytes;
    enum status s = batch_at(p, position, &bytes, &b);
    if (s == STATUS_OK) s = entry_of_batch(&b, index, &e);
    free(bytes);
    if (s != STATUS_OK || e.term < before.term ||
        (index > p->view.head.first_index && !goes_on(p, before.offset + before.count, e.offset)))
        return STATUS_FAULTY;
    *out = index_record_of(&e, position);
    return joins_neighbours(p, index, out) ? write_record(p, index, out, err) : STATUS_FAULTY;
}

enum record_state { RECORD_NOT_YET, RECORD_DAMAGED, RECORD_UNREADABLE };

/* The last entries of a log that is open have none yet. One in a block that cannot be read could not be
 * written either: a start writes the block. */
static enum record_state record_state(const struct place *p, uint64_t index)
{
    uint8_t bytes[INDEX_RECORD_BYTES];
    size_t got;
    uint64_t at = index_position(p->view.head.first_index, index);
    if (env_file_read(p->files.index, bytes, sizeof bytes, at, &got) != STATUS_OK)
        return RECORD_UNREADABLE;
    return got < sizeof bytes ? RECORD_NOT_YET : RECORD_DAMAGED;
}

/* The one before it is whole. NOT_FOUND: it has none yet. */
static enum status mend_record(struct rlog_mending *m, const struct place *p, uint64_t index,
                               struct index_record *out)
{
    enum record_state state = record_state(p, index);
    if (p->view.generation != 0 && state != RECORD_DAMAGED) return STATUS_FAULTY;
    switch (state) {
    case RECORD_NOT_YET: return p->end == 0 ? STATUS_NOT_FOUND : STATUS_FAULTY;
    case RECORD_UNREADABLE: return m->open_end == UINT64_MAX ? STATUS_NOT_FOUND : STATUS_BUSY;
    case RECORD_DAMAGED: break;
    }
    enum status s = write_record_anew(p, index, out, &m->err);
    m->records_n += s == STATUS_OK;
    return s;
}

/* Each batch is found from the record before it: so from the first one of the bad run on. */
static enum status mend_records_to(struct rlog_mending *m, const struct place *p, uint64_t index,
                                   struct index_record *out)
{
    struct err nobody;
    uint64_t from = index;
    bool is_damaged = record_state(p, index) == RECORD_DAMAGED;
    while (is_damaged && from > p->view.head.first_index &&
           record_at(p, from - 1, out, &nobody) != STATUS_OK)
        from--;
    enum status s = STATUS_OK;
    for (; from <= index && s == STATUS_OK; from++) s = mend_record(m, p, from, out);
    return s;
}

/* ---- one batch ---- */

enum finding { WHOLE, DAMAGED, UNREADABLE, BEYOND_HELP };

/* A whole batch of a later term stands there: it is the record that is old. */
static bool is_newer(struct slice bytes, const struct index_record *record)
{
    struct record_batch b;
    return record_batch_view(bytes, &b) == STATUS_OK && record_batch_crc_holds(&b) &&
           b.crc != record->batch_crc && b.leader_epoch > (int32_t)record->term;
}

static enum finding judge(const struct place *p, uint64_t index, const struct index_record *record,
                          struct err *err)
{
    size_t n = record->length_bytes, got = 0;
    uint64_t size;
    if (env_file_size(p->files.log, &size) != STATUS_OK || end_of(record) > size)
        return BEYOND_HELP; /* before memory is taken by a record's word; err says which file it is */
    uint8_t *bytes = malloc(n);
    ASSERT(bytes != NULL);
    enum finding found = UNREADABLE;
    bool contradicts = !joins_neighbours(p, index, record);
    if (env_file_read(p->files.log, bytes, n, record->position, &got) == STATUS_OK && got == n) {
        found = DAMAGED;
        contradicts |= is_newer(slice_of(bytes, n), record);
    }
    free(bytes);
    if (!contradicts) return found;
    err_wrap(err, "entry %" PRIu64 " conflicts with its index record", index);
    return BEYOND_HELP;
}

static enum finding look_at(const struct place *p, uint64_t index,
                            const struct index_record *record, struct err *err)
{
    struct buf *bytes;
    if (segment_read_batches(&p->view, p->files.log, index, record, 1, &bytes, err) != STATUS_OK)
        return judge(p, index, record, err);
    buf_unref(bytes);
    return WHOLE;
}

/* ---- blocks that cannot be read ---- */

static bool is_readable(const struct place *p, uint8_t *block, uint64_t at, size_t n)
{
    size_t got;
    return env_file_read(p->files.log, block, n, at, &got) == STATUS_OK;
}

/* Those of one batch, and what lies between them. False: all of them can be read by now. */
static bool find_region(const struct place *p, const struct index_record *record,
                        struct region *out)
{
    struct env_disk disk;
    *out = (struct region){ 0 };
    if (env_path_disk(p->view.env, p->view.folder, &disk) != STATUS_OK) return false;
    if (env_file_size(p->files.log, &out->file_bytes) != STATUS_OK) return false;
    uint8_t *block = malloc(disk.block_bytes);
    ASSERT(block != NULL);
    uint64_t at = record->position / disk.block_bytes * disk.block_bytes;
    for (; at < end_of(record); at += disk.block_bytes) {
        if (is_readable(p, block, at, disk.block_bytes)) continue;
        if (out->end == 0) out->from = at;
        out->end = at + disk.block_bytes;
    }
    free(block);
    return out->end > 0;
}

static const struct mending_held *held(const struct rlog_mending *m, uint64_t index)
{
    for (size_t i = 0; i < m->held_n; i++)
        if (m->held[i].index == index) return &m->held[i];
    return NULL;
}

static void held_forget(struct rlog_mending *m)
{
    for (size_t i = 0; i < m->held_n; i++) buf_unref(m->held[i].batch);
    free(m->held);
    m->held = NULL;
    m->held_n = 0;
}

static void want(struct rlog_mending *m, const struct place *p, uint64_t index,
                 const struct index_record *record, bool is_held)
{
    m->wanted = (struct rlog_address){ .index = index,
                                       .term = record->term,
                                       .length_bytes = record->length_bytes,
                                       .batch_crc = record->batch_crc,
                                       .offset = record->offset,
                                       .offset_end = record->offset + record->count,
                                       .is_compacted = p->view.generation != 0 };
    m->wanted_is_held = is_held;
}

/* The first entry that lies in the region; its neighbours' records are read until then. */
static enum status first_in(struct rlog_mending *m, const struct place *p, const struct region *g,
                            uint64_t *index, struct index_record *record)
{
    enum status s = STATUS_OK;
    while (s == STATUS_OK && record->position > g->from && *index > p->view.head.first_index)
        s = record_at(p, --*index, record, &m->err);
    return s;
}

/* OK: some entry of the region is wanted. NOT_FOUND: all are at hand. BUSY: what lies there may still
 * change. FAULTY: it has no records. */
static enum status gather(struct rlog_mending *m, const struct place *p, const struct region *g,
                          uint64_t index, struct index_record record)
{
    bool is_open = m->open_end != UINT64_MAX && p->end == 0;
    enum status s = first_in(m, p, g, &index, &record);
    while (s == STATUS_OK) {
        uint64_t end = end_of(&record);
        if (held(m, index) == NULL) {
            want(m, p, index, &record, true);
            return STATUS_OK;
        }
        if (end >= g->end || index + 1 == p->end) return STATUS_NOT_FOUND;
        if (is_open && (end == g->file_bytes || index + 1 >= m->open_end)) return STATUS_BUSY;
        if (end == g->file_bytes) return STATUS_NOT_FOUND;
        s = record_at(p, ++index, &record, &m->err);
        if (s == STATUS_OK && record.position != end) s = STATUS_FAULTY;
    }
    return is_open ? STATUS_BUSY : STATUS_FAULTY;
}

/* What the last block has behind the end of the file becomes zeros: a start cuts them off the last segment,
 * and nobody looks there in a full one. */
static enum status write_region(struct rlog_mending *m, const struct place *p,
                                const struct region *g)
{
    size_t n = g->end - g->from;
    uint8_t *bytes = calloc(1, n);
    ASSERT(bytes != NULL);
    for (size_t i = 0; i < m->held_n; i++) {
        const struct mending_held *h = &m->held[i];
        uint64_t end = h->position + h->batch->size_bytes;
        uint64_t from = h->position > g->from ? h->position : g->from;
        if (end > g->end) end = g->end;
        if (from < end)
            memcpy(bytes + (from - g->from), h->batch->bytes + (from - h->position), end - from);
    }
    enum status s = write_in_place(p->files.log, slice_of(bytes, n), g->from, &m->err);
    free(bytes);
    return s;
}

/* OK: an entry is wanted. NOT_FOUND: what could not be read is written anew. */
static enum status mend_unreadable(struct rlog_mending *m, const struct place *p, uint64_t index,
                                   const struct index_record *record)
{
    struct region g;
    enum status s = STATUS_OK;
    if (find_region(p, record, &g)) {
        s = gather(m, p, &g, index, *record);
        if (s != STATUS_NOT_FOUND) return s;
        s = write_region(m, p, &g);
        if (s == STATUS_OK) m->entries_n += m->held_n;
    }
    held_forget(m);
    return s == STATUS_OK ? STATUS_NOT_FOUND : s;
}

/* ---- look, take ---- */

/* OK: an entry is wanted. NOT_FOUND: this one is whole. */
static enum status look_at_entry(struct rlog_mending *m, const struct place *p, uint64_t index)
{
    struct index_record record;
    enum status s = record_at(p, index, &record, &m->err);
    if (s != STATUS_OK && (p->end == 0 || p->view.generation != 0)) {
        s = mend_records_to(m, p, index, &record);
    } else if (s != STATUS_OK) {
        s = write_records_anew(p, &m->records_n, &m->err);
        if (s == STATUS_OK) s = record_at(p, index, &record, &m->err);
        if (s == STATUS_NOT_FOUND) s = mend_records_to(m, p, index, &record);
    }
    if (s != STATUS_OK) return s;
    for (bool is_second = false;; is_second = true) {
        switch (look_at(p, index, &record, &m->err)) {
        case WHOLE: return STATUS_NOT_FOUND;
        case DAMAGED: want(m, p, index, &record, false); return STATUS_OK;
        case BEYOND_HELP: return STATUS_FAULTY;
        case UNREADABLE: break;
        }
        if (is_second) return STATUS_FAULTY; /* it took all of it, and does not give it back */
        s = mend_unreadable(m, p, index, &record);
        if (s != STATUS_NOT_FOUND) return s;
    }
}

enum status rlog_mend_look(struct rlog_mending *m)
{
    struct place p;
    m->err.text[0] = '\0';
    enum status s =
        place_open(&p, m->env, m->folder, m->raft_group, m->where.from, ENV_OPEN_WRITE, &m->err);
    if (s != STATUS_OK) return s == STATUS_NOT_FOUND ? STATUS_OUT_OF_RANGE : s;
    s = STATUS_NOT_FOUND;
    if (p.end != 0 && m->where.end > p.end) m->where.end = p.end; /* cut since it was met */
    while (m->where.from < m->where.end &&
           (s = look_at_entry(m, &p, m->where.from)) == STATUS_NOT_FOUND)
        m->where.from++;
    segment_files_close(&p.files);
    return s;
}

static void hold(struct rlog_mending *m, const struct index_record *record, struct slice batch)
{
    ARRAY_RESIZE(m->held, m->held_n + 1);
    m->held[m->held_n++] =
        (struct mending_held){ m->wanted.index, record->position, buf_copy(NULL, batch) };
}

enum status rlog_mend_take(struct rlog_mending *m, struct slice batch)
{
    struct place p;
    struct index_record record;
    struct record_batch b;
    uint64_t index = m->wanted.index;
    m->err.text[0] = '\0';
    enum status s =
        place_open(&p, m->env, m->folder, m->raft_group, index, ENV_OPEN_WRITE, &m->err);
    if (s != STATUS_OK) return s;
    s = record_at(&p, index, &record, &m->err);
    if (s == STATUS_OK && (record_batch_view(batch, &b) != STATUS_OK || b.bytes.n != batch.n ||
                           !segment_batch_is(&b, index, &record)))
        s = STATUS_CORRUPT;
    if (s == STATUS_OK && m->wanted_is_held) {
        hold(m, &record, batch);
    } else if (s == STATUS_OK) {
        err_set(&m->err, "%s: entry %" PRIu64, m->folder, index);
        s = write_in_place(p.files.log, batch, record.position, &m->err);
        m->entries_n += s == STATUS_OK;
    }
    segment_files_close(&p.files);
    return s;
}

void rlog_mend_close(struct rlog_mending *m)
{
    held_forget(m);
}

/* ---- for others ---- */

/* The first index, or number, of the segment that has the offset; 0: none is known. */
struct search {
    struct env *env;
    const char *folder;
    uint64_t offset;
    uint64_t found;
};

static void each_begin(void *arg, const char *name, bool is_folder)
{
    struct search *s = arg;
    uint64_t first_index;
    enum segment_part part;
    char path[STORAGE_PATH_SIZE];
    uint8_t bytes[INDEX_HEAD_BYTES];
    struct index_head head;
    struct env_file *file;
    size_t got = 0;
    if (is_folder || !segment_name_parse(name, &first_index, &part) || part != SEGMENT_INDEX)
        return;
    path_join(path, s->folder, name);
    if (env_file_open(s->env, path, ENV_OPEN_READ, &file) != STATUS_OK) return;
    if (env_file_read(file, bytes, sizeof bytes, 0, &got) == STATUS_OK && got == sizeof bytes &&
        index_head_decode(bytes, &head) == STATUS_OK && head.base_offset <= s->offset)
        s->found = first_index; /* names come sorted: the last one that begins there or before */
    env_file_close(file);
}

static uint64_t segment_of_offset(struct env *env, const char *folder, uint64_t offset)
{
    struct search s = { .env = env, .folder = folder, .offset = offset };
    struct replica_meta meta;
    if (replica_meta_read(env, folder, &meta, NULL) != STATUS_OK) return 0;
    for (size_t i = 0; i < meta.compacted_n; i++)
        if (offset >= meta.compacted[i].base_offset && offset < meta.compacted[i].offset_end)
            s.found = meta.compacted[i].first_index;
    replica_meta_close(&meta);
    if (s.found == 0) (void)env_path_list(env, folder, each_begin, &s);
    return s.found;
}

/* The entry that begins at the offset, among those of an open place; 0: there is none. */
static uint64_t entry_at_offset(const struct place *p, uint64_t offset)
{
    struct index_record record;
    struct err nobody;
    uint64_t size, low = p->view.head.first_index, high;
    if (env_file_size(p->files.index, &size) != STATUS_OK || size < INDEX_HEAD_BYTES) return 0;
    high = low + (size - INDEX_HEAD_BYTES) / INDEX_RECORD_BYTES;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        if (record_at(p, middle, &record, &nobody) != STATUS_OK) return 0;
        if (record.offset == offset && record.count > 0) return middle;
        if (record.offset + record.count > offset)
            high = middle;
        else
            low = middle + 1;
    }
    return 0;
}

enum status rlog_lend(struct env *env, const char *folder, uint64_t raft_group,
                      const struct rlog_address *entry, struct buf **out)
{
    struct place p;
    struct index_record record;
    struct err nobody;
    uint64_t index =
        entry->is_compacted ? segment_of_offset(env, folder, entry->offset) : entry->index;
    enum status s = place_open(&p, env, folder, raft_group, index, ENV_OPEN_READ, &nobody);
    if (s != STATUS_OK) return STATUS_NOT_FOUND;
    if (entry->is_compacted) index = entry_at_offset(&p, entry->offset);
    s = index != 0 ? record_at(&p, index, &record, &nobody) : STATUS_NOT_FOUND;
    if (s == STATUS_OK &&
        (record.term != entry->term || record.length_bytes != entry->length_bytes ||
         record.batch_crc != entry->batch_crc))
        s = STATUS_NOT_FOUND;
    if (s == STATUS_OK)
        s = segment_read_batches(&p.view, p.files.log, index, &record, 1, out, &nobody);
    segment_files_close(&p.files);
    return s == STATUS_OK ? STATUS_OK : STATUS_NOT_FOUND;
}

enum status rlog_last_configuration(struct env *env, const char *folder, struct buf **out)
{
    struct replica_meta meta;
    enum status s = replica_meta_read(env, folder, &meta, NULL);
    if (s != STATUS_OK) return s;
    size_t n = meta.annals.configurations_n;
    if (n > 0) *out = buf_ref(meta.annals.configurations[n - 1].bytes);
    replica_meta_close(&meta);
    return n > 0 ? STATUS_OK : STATUS_NOT_FOUND;
}
