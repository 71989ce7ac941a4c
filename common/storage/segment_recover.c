#include "common/storage/segment_recover.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "proto/record_batch.h"

enum { RECORDS_AT_ONCE = 512, READ_AHEAD_BYTES = 256 * 1024, REWRITE_BYTES = 256 * 1024 };
enum { PAGE_BYTES = 4096, BLOCK_BYTES_MAX = 1 << 20 };

/* Bytes of the log file, read forward. */
struct window {
    uint8_t *bytes;
    size_t capacity;
    uint64_t position;
    size_t n;
    bool is_broken; /* what was asked for last cannot be read */
};

/* Where the look is: what the next entry must be. */
struct cursor {
    uint64_t index, position, offset;
    uint32_t term;
};

/* ---- words for damage ---- */

static enum status fault(const struct segment_recovery *sr, enum segment_part part,
                         uint64_t position, const char *what, struct err *err)
{
    char path[STORAGE_PATH_SIZE];
    segment_path(path, sr->view.folder, sr->view.head.first_index, part);
    err_set(err, "%s at %" PRIu64 ": %s", path, position, what);
    return STATUS_FAULTY;
}

/* The same after an operation that failed with STATUS_IO, with the system's error. */
static enum status io_fault(const struct segment_recovery *sr, enum segment_part part,
                            uint64_t position, const char *what, struct err *err)
{
    char text[160];
    snprintf(text, sizeof text, "%s (%s)", what, env_failure_reason(sr->view.env, STATUS_IO));
    return fault(sr, part, position, text, err);
}

static enum status index_fault(const struct segment_recovery *sr, uint64_t index, const char *what,
                               struct err *err)
{
    return fault(sr, SEGMENT_INDEX, index_position(sr->view.head.first_index, index), what, err);
}

/* ---- reading where a disk may refuse ---- */

/* Pages of a file that cannot be read are zeros here. False: there were some. */
static bool read_pages(struct env_file *file, uint8_t *bytes, size_t n, uint64_t position,
                       size_t *got)
{
    if (env_file_read(file, bytes, n, position, got) == STATUS_OK) return true;
    for (*got = 0; *got < n;) {
        size_t page = PAGE_BYTES - (position + *got) % PAGE_BYTES, here;
        if (page > n - *got) page = n - *got;
        if (env_file_read(file, bytes + *got, page, position + *got, &here) != STATUS_OK) {
            memset(bytes + *got, 0, page);
            here = page;
        }
        *got += here;
        if (here < page) break;
    }
    return false;
}

/* ---- opening ---- */

static enum status open_one(const struct segment_recovery *sr, enum segment_part part,
                            struct env_file **file, uint64_t *size, struct err *err)
{
    char path[STORAGE_PATH_SIZE];
    segment_path(path, sr->view.folder, sr->view.head.first_index, part);
    enum status s = env_file_open(sr->view.env, path, ENV_OPEN_WRITE, file);
    if (s == STATUS_NOT_FOUND || s == STATUS_DENIED) return s;
    if (s == STATUS_OK) s = env_file_size(*file, size);
    return s == STATUS_OK ? s : io_fault(sr, part, 0, "cannot be opened", err);
}

static enum status read_head(struct segment_recovery *sr, struct err *err)
{
    uint8_t bytes[INDEX_HEAD_BYTES];
    size_t got = 0;
    struct index_head found, *must = &sr->view.head;
    if (sr->files.index != NULL && !read_pages(sr->files.index, bytes, sizeof bytes, 0, &got))
        sr->index_is_broken = sr->head_is_broken = true;
    enum status s = got == sizeof bytes ? index_head_decode(bytes, &found) : STATUS_CORRUPT;
    if (s == STATUS_UNSUPPORTED_VERSION)
        return fault(sr, SEGMENT_INDEX, 0,
                     "unsupported format; run the newer version that wrote this file", err);
    sr->head_is_bad = s != STATUS_OK;
    if (sr->head_is_bad) return STATUS_OK;
    if (!sr->base_offset_is_known) must->base_offset = found.base_offset;
    sr->base_offset_is_known = true;
    must->timestamp_max_before = found.timestamp_max_before;
    sr->head_timestamp_is_known = true;
    if (found.raft_group != must->raft_group || found.replica_id != must->replica_id ||
        found.first_index != must->first_index)
        return fault(sr, SEGMENT_INDEX, 0, "the index header belongs to another segment", err);
    if (found.base_offset != must->base_offset || found.term_before != must->term_before)
        return fault(sr, SEGMENT_INDEX, 0, "the segment does not follow the previous segment", err);
    return STATUS_OK;
}

/* ---- records as the index has them ---- */

static uint64_t records_room(const struct segment_recovery *sr)
{
    uint64_t n = sr->index_bytes < INDEX_HEAD_BYTES
                     ? 0
                     : (sr->index_bytes - INDEX_HEAD_BYTES) / INDEX_RECORD_BYTES;
    uint64_t first = sr->view.head.first_index;
    return sr->end != 0 && n > sr->end - first ? sr->end - first : n;
}

/* Records [from, from + n) as bytes. */
static enum status read_file(struct segment_recovery *sr, uint64_t from, size_t n, uint8_t *bytes,
                             struct err *err)
{
    size_t got;
    uint64_t position = index_position(sr->view.head.first_index, from);
    if (!read_pages(sr->files.index, bytes, n * INDEX_RECORD_BYTES, position, &got))
        sr->index_is_broken = true;
    if (got < n * INDEX_RECORD_BYTES)
        return fault(sr, SEGMENT_INDEX, position, "cannot be read", err);
    return STATUS_OK;
}

/* Entries up to and with the highest valid record. */
static enum status find_seal(struct segment_recovery *sr, struct err *err)
{
    uint8_t bytes[RECORDS_AT_ONCE * INDEX_RECORD_BYTES];
    uint64_t first = sr->view.head.first_index;
    struct index_record record;
    sr->seal_n = 0;
    for (uint64_t end = records_room(sr); end > 0;) {
        size_t n = end < RECORDS_AT_ONCE ? end : RECORDS_AT_ONCE;
        enum status s = read_file(sr, first + end - n, n, bytes, err);
        if (s != STATUS_OK) return s;
        for (size_t i = n; i > 0; i--) {
            if (index_record_decode(sr->view.head.raft_group, first + end - n + i - 1,
                                    bytes + (i - 1) * INDEX_RECORD_BYTES, &record)) {
                sr->seal_n = end - n + i;
                return STATUS_OK;
            }
        }
        end -= n;
    }
    return STATUS_OK;
}

/* ---- batches as the log file has them ---- */

/* At least n bytes from position on, if the file has them; fewer at its end. */
static struct slice window_at(const struct segment_recovery *sr, struct window *w,
                              uint64_t position, size_t n)
{
    if (position >= w->position && position + n <= w->position + w->n)
        return slice_of(w->bytes + (position - w->position), w->n - (position - w->position));
    size_t wanted = n < READ_AHEAD_BYTES ? READ_AHEAD_BYTES : n;
    if (wanted > w->capacity) {
        free(w->bytes);
        w->bytes = malloc(wanted);
        ASSERT(w->bytes != NULL);
        w->capacity = wanted;
    }
    w->position = position;
    enum status s = env_file_read(sr->files.log, w->bytes, wanted, position, &w->n);
    if (s != STATUS_OK) s = env_file_read(sr->files.log, w->bytes, n, position, &w->n);
    w->is_broken = s != STATUS_OK;
    if (w->is_broken) w->n = 0;
    return slice_of(w->bytes, w->n);
}

/* The batch that begins at the cursor, if it is whole and fits. MALFORMED: it is not or does not.
 * UNSUPPORTED_VERSION: it is whole, and of a type that is not known here. */
static enum status batch_at(const struct segment_recovery *sr, struct window *w,
                            const struct cursor *c, struct index_record *out)
{
    uint32_t size;
    struct record_batch b;
    struct entry e;
    struct slice bytes = window_at(sr, w, c->position, BATCH_HEADER_BYTES);
    if (record_batch_size(bytes, &size) != STATUS_OK) return STATUS_MALFORMED;
    if (c->position + size > sr->log_bytes) return STATUS_MALFORMED;
    bytes = window_at(sr, w, c->position, size);
    if (record_batch_view(bytes, &b) != STATUS_OK) return STATUS_MALFORMED;
    if (!record_batch_crc_holds(&b)) return STATUS_MALFORMED;
    enum status s = entry_of_batch(&b, c->index, &e);
    if (s != STATUS_OK) return s;
    if (e.offset != c->offset || e.term < c->term || e.term > sr->term_max) return STATUS_MALFORMED;
    *out = index_record_of(&e, (uint32_t)c->position);
    return STATUS_OK;
}

/* ---- the look ---- */

static bool record_fits(const struct segment_recovery *sr, const struct cursor *c,
                        const struct index_record *record)
{
    return record->position == c->position && record->offset == c->offset &&
           record->term >= c->term && record->term <= sr->term_max &&
           record->length_bytes >= BATCH_HEADER_BYTES &&
           c->position + record->length_bytes <= sr->log_bytes;
}

static void run_add(struct segment_recovery *sr, uint64_t index, const struct index_record *record)
{
    struct record_run *last = sr->runs_n > 0 ? &sr->runs[sr->runs_n - 1] : NULL;
    if (last == NULL || last->from + last->n != index) {
        ARRAY_RESIZE(sr->runs, sr->runs_n + 1);
        last = &sr->runs[sr->runs_n++];
        *last = (struct record_run){ 0 };
    }
    record_run_add(last, sr->view.head.raft_group, index, record);
}

static enum status accept(struct segment_recovery *sr, struct cursor *c,
                          const struct index_record *record, struct err *err)
{
    if (record->count > 0 && sr->timestamp_first_ms < 0)
        sr->timestamp_first_ms = record->timestamp_max_ms;
    if (record->count > 0 && record->timestamp_max_ms > sr->timestamp_max_ms)
        sr->timestamp_max_ms = record->timestamp_max_ms;
    if (record->type == ENTRY_BARRIER) sr->barrier_bytes += record->length_bytes;
    if (record->count == 0 && record->type != ENTRY_BARRIER)
        sr->state_bytes += record->length_bytes;
    enum status s = sr->on_entry(sr, c->index, record, err);
    c->index++;
    c->position += record->length_bytes;
    c->offset = record->offset + record->count;
    c->term = record->term;
    return s;
}

/* A record that the index does not have: its batch must be there and fit. */
static enum status fill_hole(struct segment_recovery *sr, struct window *w, struct cursor *c,
                             struct err *err)
{
    struct index_record record;
    if (batch_at(sr, w, c, &record) != STATUS_OK)
        return fault(sr, SEGMENT_LOG, c->position,
                     "both the index record and the batch of a durable entry are corrupt", err);
    run_add(sr, c->index, &record);
    return accept(sr, c, &record, err);
}

static enum status look_sealed(struct segment_recovery *sr, struct window *w, struct cursor *c,
                               uint64_t end, struct err *err)
{
    uint8_t bytes[RECORDS_AT_ONCE * INDEX_RECORD_BYTES];
    uint64_t room_end = sr->view.head.first_index + records_room(sr);
    enum status s = STATUS_OK;
    while (c->index < end && s == STATUS_OK) {
        uint64_t from = c->index;
        size_t n = from >= room_end ? 0 : room_end - from;
        if (n > RECORDS_AT_ONCE) n = RECORDS_AT_ONCE;
        if (n > 0) s = read_file(sr, from, n, bytes, err);
        if (n == 0 && s == STATUS_OK) s = fill_hole(sr, w, c, err);
        for (size_t i = 0; i < n && c->index < end && s == STATUS_OK; i++) {
            struct index_record record;
            if (!index_record_decode(sr->view.head.raft_group, c->index,
                                     bytes + i * INDEX_RECORD_BYTES, &record))
                s = fill_hole(sr, w, c, err);
            else if (!record_fits(sr, c, &record))
                s = index_fault(
                    sr, c->index,
                    "the index record is inconsistent with the previous record or the log file",
                    err);
            else
                s = accept(sr, c, &record, err);
        }
    }
    return s;
}

/* Behind the seal: the first misfit is the end. */
static enum status look_tail(struct segment_recovery *sr, struct window *w, struct cursor *c,
                             struct err *err)
{
    struct index_record record;
    enum status s = STATUS_OK;
    while (s == STATUS_OK) {
        enum status found = batch_at(sr, w, c, &record);
        if (found == STATUS_UNSUPPORTED_VERSION)
            return fault(sr, SEGMENT_LOG, c->position,
                         "unsupported entry type; run the newer version that wrote this file", err);
        if (w->is_broken) return io_fault(sr, SEGMENT_LOG, c->position, "cannot be read", err);
        if (found != STATUS_OK) break;
        run_add(sr, c->index, &record);
        s = accept(sr, c, &record, err);
    }
    if (s == STATUS_OK && sr->head_is_bad && c->position < sr->log_bytes)
        return fault(sr, SEGMENT_LOG, c->position,
                     "the index is missing or corrupt, and this batch is corrupt", err);
    return s;
}

/* A full segment's last block may have been written whole (rlog_mend.c): what is behind the entries
 * there means nothing. */
static bool log_ends_at(const struct segment_recovery *sr, uint64_t position)
{
    if (sr->log_bytes <= position) return sr->log_bytes == position;
    return sr->log_bytes % PAGE_BYTES == 0 && sr->log_bytes - position < BLOCK_BYTES_MAX;
}

/* The next entry goes into the page where this one ends: a write there that had to read first, and could
 * not, would end the process. */
static enum status look_at_last_page(struct segment_recovery *sr, struct err *err)
{
    uint8_t page[PAGE_BYTES];
    size_t got;
    uint64_t from = sr->size_bytes / PAGE_BYTES * PAGE_BYTES;
    if (from == sr->size_bytes ||
        env_file_read(sr->files.log, page, sr->size_bytes - from, from, &got) == STATUS_OK)
        return STATUS_OK;
    sr->damaged_index = sr->view.head.first_index + sr->n - 1;
    return io_fault(sr, SEGMENT_LOG, from, "cannot be read", err);
}

static void end_at(struct segment_recovery *sr, const struct cursor *c)
{
    sr->n = c->index - sr->view.head.first_index;
    sr->size_bytes = c->position;
    sr->offset_end = c->offset;
    sr->term_last = c->term;
}

static enum status look_whole(struct segment_recovery *sr, struct window *w, struct err *err)
{
    enum status s = find_seal(sr, err);
    if (s != STATUS_OK) return s;
    const struct index_head *head = &sr->view.head;
    struct cursor c = { head->first_index, 0, head->base_offset, head->term_before };
    /* A record was written for durable bytes only. So what the index has room for must be there, also
     * where its records are damaged. */
    uint64_t sealed_end = sr->end != 0 ? sr->end : head->first_index + records_room(sr);
    sr->timestamp_max_ms = sr->timestamp_first_ms = -1;
    sr->barrier_bytes = sr->state_bytes = 0;
    s = look_sealed(sr, w, &c, sealed_end, err);
    sr->sealed_n = c.index - head->first_index;
    sr->sealed_bytes = c.position;
    if (s == STATUS_OK && sr->end == 0) s = look_tail(sr, w, &c, err);
    if (s == STATUS_OK && sr->end != 0 && !log_ends_at(sr, c.position))
        return fault(sr, SEGMENT_LOG, c.position, "unexpected bytes after the last entry", err);
    end_at(sr, &c);
    return s == STATUS_OK && sr->end == 0 ? look_at_last_page(sr, err) : s;
}

/* A segment that the checkpoint covers: if its ends are sound its middle is checked when it is read. */
static bool look_at_ends(struct segment_recovery *sr)
{
    struct err nobody;
    struct index_record last;
    if (sr->head_is_bad || records_room(sr) != sr->end - sr->view.head.first_index) return false;
    if (segment_read_records(&sr->view, sr->files.index, sr->end - 1, 1, &last, &nobody) !=
        STATUS_OK)
        return false;
    uint64_t size = (uint64_t)last.position + last.length_bytes;
    if (!log_ends_at(sr, size)) return false;
    if (last.term > sr->term_max || last.offset < sr->view.head.base_offset) return false;
    sr->n = sr->sealed_n = sr->end - sr->view.head.first_index;
    sr->size_bytes = sr->sealed_bytes = size;
    sr->offset_end = last.offset + last.count;
    uint64_t offsets = sr->offset_end - sr->view.head.base_offset;
    sr->barrier_bytes = sr->n > offsets ? (sr->n - offsets) * BATCH_HEADER_BYTES : 0;
    sr->state_bytes = sr->barrier_bytes;
    sr->term_last = last.term;
    sr->timestamp_max_ms = sr->timestamp_first_ms = -1; /* the next header knows the largest */
    return true;
}

/* Without its header a first segment's base offset is that of its first batch. */
static enum status guess_base_offset(struct segment_recovery *sr, struct window *w, struct err *err)
{
    struct record_batch b;
    struct slice bytes = window_at(sr, w, 0, BATCH_HEADER_BYTES);
    uint32_t size;
    if (record_batch_size(bytes, &size) != STATUS_OK ||
        record_batch_view(window_at(sr, w, 0, size), &b) != STATUS_OK || b.base_offset < 0)
        return fault(sr, SEGMENT_INDEX, 0,
                     "the index header and the first batch are both missing or corrupt", err);
    sr->view.head.base_offset = (uint64_t)b.base_offset;
    sr->base_offset_is_known = true;
    return STATUS_OK;
}

enum status segment_look(struct segment_recovery *sr, struct err *err)
{
    enum status s = open_one(sr, SEGMENT_INDEX, &sr->files.index, &sr->index_bytes, err);
    if (s != STATUS_OK && s != STATUS_NOT_FOUND) return s;
    s = open_one(sr, SEGMENT_LOG, &sr->files.log, &sr->log_bytes, err);
    if (s == STATUS_NOT_FOUND) return fault(sr, SEGMENT_LOG, 0, "the file is missing", err);
    if (s != STATUS_OK) return s;
    if (sr->log_bytes > SEGMENT_BYTES_LIMIT)
        return fault(sr, SEGMENT_LOG, SEGMENT_BYTES_LIMIT,
                     "the file exceeds the maximum segment size", err);
    struct window w = { 0 };
    s = read_head(sr, err);
    if (s == STATUS_OK && !sr->base_offset_is_known) s = guess_base_offset(sr, &w, err);
    if (s == STATUS_OK && (sr->scan || sr->end == 0 || !look_at_ends(sr)))
        s = look_whole(sr, &w, err);
    free(w.bytes);
    return s;
}

enum status segment_is_empty(struct env *env, const char *folder, const struct index_head *head,
                             bool *out)
{
    struct err nobody;
    struct segment_recovery sr = { .view = { .env = env, .head = *head } };
    path_copy(sr.view.folder, folder);
    enum status s = open_one(&sr, SEGMENT_LOG, &sr.files.log, &sr.log_bytes, &nobody);
    if (s == STATUS_OK || s == STATUS_NOT_FOUND)
        s = open_one(&sr, SEGMENT_INDEX, &sr.files.index, &sr.index_bytes, &nobody);
    if (s == STATUS_OK) s = find_seal(&sr, &nobody);
    segment_recovery_close(&sr);
    *out = sr.log_bytes == 0 && sr.seal_n == 0;
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

/* ---- mending ---- */

bool segment_has_torn_tail(const struct segment_recovery *sr)
{
    return sr->end == 0 && sr->size_bytes < sr->log_bytes;
}

bool segment_needs_mending(const struct segment_recovery *sr)
{
    return sr->runs_n > 0 || sr->head_is_bad || segment_has_torn_tail(sr);
}

/* Reads the tail and writes it to the same place, so that the sync has something to do. */
static enum status rewrite_tail(struct segment_recovery *sr)
{
    uint8_t *bytes = malloc(REWRITE_BYTES);
    ASSERT(bytes != NULL);
    enum status s = STATUS_OK;
    for (uint64_t at = sr->sealed_bytes; at < sr->size_bytes && s == STATUS_OK;) {
        size_t n = sr->size_bytes - at < REWRITE_BYTES ? sr->size_bytes - at : REWRITE_BYTES, got;
        s = env_file_read(sr->files.log, bytes, n, at, &got);
        if (s == STATUS_OK && got < n) s = STATUS_IO;
        if (s == STATUS_OK) s = env_file_write(sr->files.log, bytes, n, at);
        at += n;
    }
    free(bytes);
    return s;
}

static enum status mend_log(struct segment_recovery *sr)
{
    enum status s = STATUS_OK;
    if (!segment_has_torn_tail(sr) && sr->sealed_bytes == sr->size_bytes) return STATUS_OK;
    if (segment_has_torn_tail(sr)) s = env_file_truncate(sr->files.log, sr->size_bytes);
    if (s == STATUS_OK) s = rewrite_tail(sr);
    return s == STATUS_OK ? env_file_datasync(sr->files.log) : s;
}

static enum status write_head(struct segment_recovery *sr, struct env_file *index)
{
    uint8_t bytes[INDEX_HEAD_BYTES];
    index_head_encode(&sr->view.head, bytes);
    return env_file_write(index, bytes, sizeof bytes, 0);
}

/* The first block of an index that cannot be read: with zeros for its header, which comes last. */
static enum status write_first_run(const struct segment_recovery *sr, struct env_file *index)
{
    const struct record_run *run = &sr->runs[0];
    size_t n = INDEX_HEAD_BYTES + run->n * INDEX_RECORD_BYTES;
    uint8_t *bytes = calloc(1, n);
    ASSERT(bytes != NULL);
    memcpy(bytes + INDEX_HEAD_BYTES, run->bytes, run->n * INDEX_RECORD_BYTES);
    enum status s = env_file_write(index, bytes, n, 0);
    free(bytes);
    return s;
}

static enum status write_runs(struct segment_recovery *sr, struct env_file *index)
{
    enum status s = STATUS_OK;
    uint64_t first = sr->view.head.first_index;
    if (sr->head_is_broken && sr->runs_n > 0 && sr->runs[0].from == first)
        s = write_first_run(sr, index);
    for (size_t i = 0; i < sr->runs_n && s == STATUS_OK; i++)
        s = env_file_write(index, sr->runs[i].bytes, sr->runs[i].n * INDEX_RECORD_BYTES,
                           index_position(first, sr->runs[i].from));
    return s;
}

/* No index at all: a new one, under its name only when it is complete. */
static enum status make_index(struct segment_recovery *sr, const char *path)
{
    struct env *env = sr->view.env;
    char temporary[STORAGE_PATH_SIZE];
    path_append(temporary, path, ".tmp");
    struct env_file *index;
    enum status s = env_path_unlink(env, temporary);
    if (s == STATUS_OK) s = env_file_open(env, temporary, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &index);
    if (s != STATUS_OK) return s;
    s = write_head(sr, index);
    if (s == STATUS_OK) s = write_runs(sr, index);
    if (s == STATUS_OK) s = env_file_datasync(index);
    if (s == STATUS_OK) s = env_path_rename(env, temporary, path);
    if (s != STATUS_OK) {
        env_file_close(index);
        (void)env_path_unlink(env, temporary);
        return s;
    }
    sr->files.index = index;
    return env_path_sync_folder(env, sr->view.folder);
}

/* Where the index is cut before records are written: behind the seal; if some of it cannot be read, so
 * that no block is cut or written in part that has to be read first: all records in a block that cannot
 * be read are holes, and stand in one run. */
static uint64_t index_keeps(const struct segment_recovery *sr)
{
    uint64_t first = sr->view.head.first_index;
    if (!sr->index_is_broken) return index_position(first, first + sr->sealed_n);
    return sr->head_is_broken && sr->seal_n == 0 ? 0 : index_position(first, first + sr->seal_n);
}

static enum status mend_index(struct segment_recovery *sr)
{
    char path[STORAGE_PATH_SIZE];
    segment_path(path, sr->view.folder, sr->view.head.first_index, SEGMENT_INDEX);
    if (sr->files.index == NULL) return make_index(sr, path);
    uint64_t keeps = index_keeps(sr);
    bool too_long = (sr->end == 0 || sr->index_is_broken) && sr->index_bytes > keeps;
    enum status s = too_long ? env_file_truncate(sr->files.index, keeps) : STATUS_OK;
    if (s == STATUS_OK) s = write_runs(sr, sr->files.index);
    if (s == STATUS_OK && (too_long || sr->runs_n > 0)) s = env_file_datasync(sr->files.index);
    if (s != STATUS_OK || !sr->head_is_bad) return s;
    /* the header last: until it is whole, what does not fit is damage and no torn tail */
    s = write_head(sr, sr->files.index);
    return s == STATUS_OK ? env_file_datasync(sr->files.index) : s;
}

/* P8: nobody relies yet on what is written here. A process that ended for it would end at each start. */
static enum status written(const struct segment_recovery *sr, enum segment_part part, enum status s,
                           struct err *err)
{
    if (s == STATUS_OK || s == STATUS_DISK_FULL || s == STATUS_DENIED) return s;
    io_fault(sr, part, 0, "cannot be written", err);
    return STATUS_IO;
}

/* The truncation is synced first, so that no crash puts a new header on an old body. */
static enum status write_after_tail(struct segment_recovery *sr, struct slice batches)
{
    enum status s = STATUS_OK;
    if (segment_has_torn_tail(sr)) {
        s = env_file_truncate(sr->files.log, sr->size_bytes);
        if (s == STATUS_OK) s = env_file_datasync(sr->files.log);
    }
    return s == STATUS_OK ? env_file_write(sr->files.log, batches.at, batches.n, sr->size_bytes)
                          : s;
}

enum status segment_extend_tail(struct segment_recovery *sr, struct slice batches, struct err *err)
{
    ASSERT(sr->end == 0);
    if (batches.n == 0) return STATUS_OK;
    enum status s = written(sr, SEGMENT_LOG, write_after_tail(sr, batches), err);
    if (s != STATUS_OK) return s;
    sr->log_bytes = sr->size_bytes + batches.n;
    struct window w = { 0 };
    struct cursor c = { sr->view.head.first_index + sr->n, sr->size_bytes, sr->offset_end,
                        sr->term_last };
    s = look_tail(sr, &w, &c, err);
    free(w.bytes);
    end_at(sr, &c);
    return s;
}

enum status segment_mend(struct segment_recovery *sr, struct err *err)
{
    if (sr->end != 0 && !segment_needs_mending(sr)) return STATUS_OK;
    enum status s = written(sr, SEGMENT_LOG, mend_log(sr), err);
    return s == STATUS_OK ? written(sr, SEGMENT_INDEX, mend_index(sr), err) : s;
}

void segment_recovery_close(struct segment_recovery *sr)
{
    segment_files_close(&sr->files);
    for (size_t i = 0; i < sr->runs_n; i++) record_run_close(&sr->runs[i]);
    free(sr->runs);
    sr->runs = NULL;
    sr->runs_n = 0;
}
