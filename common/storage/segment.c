#include "common/storage/segment.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "proto/internal_batch.h"
#include "proto/record_batch.h"

enum { NAME_DIGITS = 20 };

static const char *const suffixes[] = { [SEGMENT_LOG] = ".log", [SEGMENT_INDEX] = ".index" };

/* ---- in memory ---- */

struct segment *segment_new(const struct index_head *head)
{
    struct segment *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->head = *head;
    s->offset_end = head->base_offset;
    s->timestamp_max_ms = s->timestamp_first_ms = -1;
    s->delete_horizon_ms = INT64_MAX;
    return s;
}

void segment_ensure_timestamp(struct segment *s, int64_t now_ms)
{
    if (s->timestamp_max_ms >= 0 || s->offset_end == s->head.base_offset) return;
    s->timestamp_max_ms = s->untimed_append_ms > 0 ? s->untimed_append_ms : now_ms;
}

void segment_free(struct segment *s)
{
    ASSERT(s->pins == 0);
    free(s);
}

void segment_add(struct segment *s, const struct entry *e)
{
    ASSERT(e->index == segment_end(s));
    ASSERT(e->offset == s->offset_end);
    ASSERT(s->size_bytes + e->length_bytes <= SEGMENT_BYTES_LIMIT);
    s->n++;
    s->size_bytes += e->length_bytes;
    if (e->type == ENTRY_BARRIER) s->barrier_bytes += e->length_bytes;
    if (e->count == 0 && e->type != ENTRY_BARRIER) s->state_bytes += e->length_bytes;
    s->offset_end = entry_offset_end(e);
    if (e->count > 0 && s->timestamp_first_ms < 0) s->timestamp_first_ms = e->timestamp_max_ms;
    if (e->count > 0 && e->timestamp_max_ms > s->timestamp_max_ms)
        s->timestamp_max_ms = e->timestamp_max_ms;
}

/* ---- names ---- */

void segment_path(char out[STORAGE_PATH_SIZE], const char *folder, uint64_t first_index,
                  enum segment_part part)
{
    int n = snprintf(out, STORAGE_PATH_SIZE, "%s/%0*" PRIu64 "%s", folder, NAME_DIGITS, first_index,
                     suffixes[part]);
    ASSERT(n > 0 && n < STORAGE_PATH_SIZE);
}

void segment_view_path(char out[STORAGE_PATH_SIZE], const struct segment_view *v,
                       enum segment_part part)
{
    if (v->generation == 0) {
        segment_path(out, v->folder, v->head.first_index, part);
        return;
    }
    int n = snprintf(out, STORAGE_PATH_SIZE, "%s/%0*" PRIu64 ".%" PRIu32 "%s", v->folder,
                     NAME_DIGITS, v->head.first_index, v->generation, suffixes[part]);
    ASSERT(n > 0 && n < STORAGE_PATH_SIZE);
}

bool segment_name_parse(const char *name, uint64_t *first_index, enum segment_part *part)
{
    uint64_t value = 0;
    size_t i = 0;
    for (; i < NAME_DIGITS; i++) {
        if (!isdigit((unsigned char)name[i])) return false;
        uint64_t digit = (uint64_t)(name[i] - '0');
        if (value > (UINT64_MAX - digit) / 10) return false;
        value = value * 10 + digit;
    }
    *first_index = value;
    for (int p = SEGMENT_LOG; p <= SEGMENT_INDEX; p++) {
        *part = (enum segment_part)p;
        if (strcmp(name + i, suffixes[p]) == 0) return true;
    }
    return false;
}

/* ---- making and removing ---- */

static enum status make_files(struct env *env, const char *log, const char *index,
                              const struct index_head *head, struct segment_files *out)
{
    uint8_t bytes[INDEX_HEAD_BYTES];
    index_head_encode(head, bytes);
    enum status s = env_file_open(env, log, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &out->log);
    if (s == STATUS_OK)
        s = env_file_open(env, index, ENV_OPEN_WRITE | ENV_OPEN_CREATE, &out->index);
    if (s == STATUS_OK) s = durable_write(env, out->index, index, bytes, sizeof bytes, 0);
    return s;
}

enum status segment_make(struct env *env, const char *folder, const struct index_head *head,
                         struct segment_files *out)
{
    char log[STORAGE_PATH_SIZE], index[STORAGE_PATH_SIZE];
    segment_path(log, folder, head->first_index, SEGMENT_LOG);
    segment_path(index, folder, head->first_index, SEGMENT_INDEX);
    *out = (struct segment_files){ 0 };
    enum status s = durable_clear(env, index);
    if (s == STATUS_OK) s = durable_clear(env, log);
    if (s != STATUS_OK) return s;
    s = make_files(env, log, index, head, out);
    if (s != STATUS_OK) {
        segment_files_close(out);
        /* Recovery removes an empty last segment if this fails. */
        if (durable_clear(env, index) == STATUS_OK) (void)durable_clear(env, log);
        return s;
    }
    /* the log is empty: all there is of it is its entry in the folder */
    durable_sync(env, out->index, index);
    durable_sync_folder(env, folder);
    return STATUS_OK;
}

enum status segment_view_open(const struct segment_view *v, unsigned flags,
                              struct segment_files *out)
{
    char path[STORAGE_PATH_SIZE];
    *out = (struct segment_files){ 0 };
    segment_view_path(path, v, SEGMENT_LOG);
    enum status s = env_file_open(v->env, path, flags, &out->log);
    segment_view_path(path, v, SEGMENT_INDEX);
    if (s == STATUS_OK) s = env_file_open(v->env, path, flags, &out->index);
    if (s != STATUS_OK) segment_files_close(out);
    return s;
}

enum status segment_unopened(const struct segment_view *v, enum status why, struct err *err)
{
    char path[STORAGE_PATH_SIZE];
    segment_view_path(path, v, SEGMENT_LOG);
    env_failure_explain(v->env, why, path, err);
    return why == STATUS_DENIED ? STATUS_IO : STATUS_FAULTY;
}

enum status segment_files_open(struct env *env, const char *folder, uint64_t first_index,
                               unsigned flags, struct segment_files *out)
{
    struct segment_view v = { .env = env, .head = { .first_index = first_index } };
    path_copy(v.folder, folder);
    return segment_view_open(&v, flags, out);
}

void segment_files_close(struct segment_files *files)
{
    env_file_close(files->log);
    env_file_close(files->index);
    *files = (struct segment_files){ 0 };
}

void segment_remove(struct env *env, const char *folder, uint64_t first_index)
{
    char path[STORAGE_PATH_SIZE];
    segment_path(path, folder, first_index, SEGMENT_INDEX);
    durable_unlink(env, path);
    durable_sync_folder(env, folder);
    segment_path(path, folder, first_index, SEGMENT_LOG);
    durable_unlink(env, path);
    durable_sync_folder(env, folder);
}

/* ---- runs of records ---- */

void record_run_add(struct record_run *run, uint64_t raft_group, uint64_t index,
                    const struct index_record *record)
{
    if (run->n == 0) run->from = index;
    ASSERT(index == run->from + run->n);
    enum { FIRST_N = 16 }; /* From there on, the room doubles at each power of two. */
    if (run->n % FIRST_N == 0 && (run->n & (run->n - 1)) == 0)
        ARRAY_RESIZE(run->bytes, (run->n == 0 ? FIRST_N : 2 * run->n) * INDEX_RECORD_BYTES);
    index_record_encode(raft_group, index, record, run->bytes + run->n++ * INDEX_RECORD_BYTES);
}

enum status record_run_write(const struct record_run *run, struct env *env, struct env_file *index,
                             const char *path, uint64_t first_index)
{
    if (run->n == 0) return STATUS_OK;
    return durable_write(env, index, path, run->bytes, run->n * INDEX_RECORD_BYTES,
                         index_position(first_index, run->from));
}

void record_run_close(struct record_run *run)
{
    free(run->bytes);
    *run = (struct record_run){ 0 };
}

/* ---- reading ---- */

/* FAULTY, with the file's name and the place. */
static enum status fault(const struct segment_view *v, enum segment_part part, uint64_t position,
                         const char *what, struct err *err)
{
    char path[STORAGE_PATH_SIZE];
    segment_view_path(path, v, part);
    err_set(err, "%s at %" PRIu64 ": %s", path, position, what);
    return STATUS_FAULTY;
}

static enum status read_fault(const struct segment_view *v, enum segment_part part,
                              uint64_t position, enum status why, struct err *err)
{
    char what[128];
    snprintf(what, sizeof what, "cannot be read (%s)", env_failure_reason(v->env, why));
    return fault(v, part, position, what, err);
}

static enum status read_exactly(const struct segment_view *v, struct env_file *file,
                                enum segment_part part, void *at, size_t n, uint64_t position,
                                struct err *err)
{
    size_t got;
    enum status s = env_file_read(file, at, n, position, &got);
    if (s != STATUS_OK) return read_fault(v, part, position, s, err);
    if (got < n) return fault(v, part, position + got, "the file is truncated", err);
    return STATUS_OK;
}

enum status segment_read_records(const struct segment_view *v, struct env_file *index,
                                 uint64_t from, size_t n, struct index_record *out, struct err *err)
{
    uint64_t position = index_position(v->head.first_index, from);
    uint8_t *bytes = malloc(n * INDEX_RECORD_BYTES + 1);
    ASSERT(bytes != NULL);
    enum status s =
        read_exactly(v, index, SEGMENT_INDEX, bytes, n * INDEX_RECORD_BYTES, position, err);
    for (size_t i = 0; i < n && s == STATUS_OK; i++) {
        if (!index_record_decode(v->head.raft_group, from + i, bytes + i * INDEX_RECORD_BYTES,
                                 &out[i]))
            s = fault(v, SEGMENT_INDEX, position + i * INDEX_RECORD_BYTES,
                      "checksum mismatch in the index record", err);
    }
    free(bytes);
    return s;
}

bool segment_batch_is(const struct record_batch *b, uint64_t index,
                      const struct index_record *record)
{
    struct entry e;
    if (b->bytes.n != record->length_bytes) return false;
    if (entry_of_batch(b, index, &e) != STATUS_OK) return false;
    return e.offset == record->offset && e.type == record->type && e.count == record->count &&
           e.term == record->term && e.timestamp_max_ms == record->timestamp_max_ms &&
           e.batch_crc == record->batch_crc && record_batch_crc_holds(b);
}

/* Records may say anything: before memory is taken by their word the file must have those bytes. */
static enum status check_places(const struct segment_view *v, struct env_file *log, uint64_t from,
                                const struct index_record *records, size_t n, struct err *err)
{
    uint64_t end = records[0].position, size;
    for (size_t i = 0; i < n; i++) {
        if (records[i].position != end || records[i].length_bytes == 0)
            return fault(v, SEGMENT_INDEX, index_position(v->head.first_index, from + i),
                         "the index record does not follow the previous one", err);
        end += records[i].length_bytes;
    }
    enum status s = env_file_size(log, &size);
    if (s != STATUS_OK) return read_fault(v, SEGMENT_LOG, records[0].position, s, err);
    return end <= size ? STATUS_OK : fault(v, SEGMENT_LOG, size, "the file is truncated", err);
}

enum status segment_read_batches(const struct segment_view *v, struct env_file *log, uint64_t from,
                                 const struct index_record *records, size_t n, struct buf **out,
                                 struct err *err)
{
    enum status s = check_places(v, log, from, records, n, err);
    if (s != STATUS_OK) return s;
    uint64_t begin = records[0].position;
    uint64_t end = (uint64_t)records[n - 1].position + records[n - 1].length_bytes;
    struct buf *bytes = buf_new(NULL, end - begin);
    s = read_exactly(v, log, SEGMENT_LOG, bytes->bytes, end - begin, begin, err);
    uint64_t at = 0;
    for (size_t i = 0; i < n && s == STATUS_OK; i++) {
        struct record_batch b;
        if (record_batch_view(slice_of(bytes->bytes + at, end - begin - at), &b) != STATUS_OK ||
            !segment_batch_is(&b, from + i, &records[i]))
            s = fault(v, SEGMENT_LOG, begin + at, "the batch does not match its index record", err);
        at += records[i].length_bytes;
    }
    if (s != STATUS_OK) {
        buf_unref(bytes);
        return s;
    }
    *out = bytes;
    return STATUS_OK;
}

/* ---- batches as entries ---- */

static_assert((int)ENTRY_CONFIGURATION == (int)INTERNAL_CONFIGURATION, "one numbering on disk");
static_assert((int)ENTRY_ABORTED == (int)INTERNAL_ABORTED, "one numbering on disk");

enum status entry_of_batch(const struct record_batch *b, uint64_t index, struct entry *out)
{
    bool internal = record_batch_is_internal(b);
    if (!internal && b->magic != BATCH_MAGIC_KAFKA) return STATUS_MALFORMED;
    if (b->base_offset < 0 || b->leader_epoch <= 0) return STATUS_MALFORMED;
    if (internal ? b->last_offset_delta != -1
                 : b->last_offset_delta < 0 || (uint32_t)b->last_offset_delta >= INDEX_COUNT_MAX)
        return STATUS_MALFORMED;
    if (internal && !internal_type_is_known(b->attributes)) return STATUS_UNSUPPORTED_VERSION;
    *out = (struct entry){
        .index = index,
        .term = (uint32_t)b->leader_epoch,
        .type = internal ? (enum entry_type)b->attributes : ENTRY_BATCH,
        .offset = (uint64_t)b->base_offset,
        .count = (uint32_t)(b->last_offset_delta + 1),
        .length_bytes = (uint32_t)b->bytes.n,
        .timestamp_max_ms = b->max_timestamp_ms,
        .batch_crc = b->crc,
    };
    return STATUS_OK;
}
