#include "common/storage/compacted.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "proto/record_batch.h"

enum { NAME_DIGITS = 20, WRITE_BYTES = 1 << 20 };

struct compacted_facts compacted_facts_of(const struct segment *s)
{
    return (struct compacted_facts){ .first_index = segment_first(s),
                                     .generation = s->generation,
                                     .n = s->n,
                                     .base_offset = s->head.base_offset,
                                     .offset_end = s->offset_end,
                                     .size_bytes = s->size_bytes,
                                     .timestamp_max_ms = s->timestamp_max_ms };
}

int64_t compacted_read_delete_horizon(const struct segment_view *view)
{
    char path[STORAGE_PATH_SIZE];
    uint8_t bytes[INDEX_HEAD_BYTES];
    struct env_file *index;
    struct index_head head;
    size_t got = 0;
    segment_view_path(path, view, SEGMENT_INDEX);
    if (env_file_open(view->env, path, ENV_OPEN_READ, &index) != STATUS_OK) return -1;
    enum status s = env_file_read(index, bytes, sizeof bytes, 0, &got);
    env_file_close(index);
    if (s != STATUS_OK || got < sizeof bytes || index_head_decode(bytes, &head) != STATUS_OK)
        return -1;
    return head.timestamp_max_before;
}

bool compacted_same_period(const struct rlog_options *options, int64_t a_ms, int64_t b_ms)
{
    int64_t period_ms = options->compacted_period_ms;
    return period_ms == 0 || a_ms < 0 || b_ms < 0 || a_ms / period_ms == b_ms / period_ms;
}

/* ---- names ---- */

bool compacted_name_parse(const char *name, uint64_t *first_index, uint32_t *generation,
                          enum segment_part *part)
{
    char plain[64];
    size_t n = strnlen(name, sizeof plain), at = NAME_DIGITS + 1;
    if (n <= at || n == sizeof plain || name[NAME_DIGITS] != '.' || name[at] == '0') return false;
    *generation = 0;
    for (; isdigit((unsigned char)name[at]); at++) {
        uint32_t digit = (uint32_t)(name[at] - '0');
        if (*generation > (UINT32_MAX - digit) / 10) return false;
        *generation = *generation * 10 + digit;
    }
    if (*generation == 0) return false;
    memcpy(plain, name, NAME_DIGITS); /* the rest is as without a generation */
    memcpy(plain + NAME_DIGITS, name + at, n - at + 1);
    return segment_name_parse(plain, first_index, part);
}

void compacted_remove(const struct segment_view *view)
{
    char path[STORAGE_PATH_SIZE];
    ASSERT(view->generation > 0);
    for (int part = SEGMENT_LOG; part <= SEGMENT_INDEX; part++) {
        segment_view_path(path, view, (enum segment_part)part);
        (void)durable_clear(view->env, path); /* else the next start removes it */
    }
}

/* ---- writing ---- */

static enum status write_head(struct compacted_writer *w, const char *path)
{
    uint8_t bytes[INDEX_HEAD_BYTES];
    struct index_head head = w->view.head;
    head.timestamp_max_before = w->segment->delete_horizon_ms;
    index_head_encode(&head, bytes);
    return durable_write(w->view.env, w->files.index, path, bytes, sizeof bytes, 0);
}

static enum status make_files(struct compacted_writer *w)
{
    char path[STORAGE_PATH_SIZE];
    struct env *env = w->view.env;
    unsigned anew = ENV_OPEN_WRITE | ENV_OPEN_CREATE;
    segment_view_path(path, &w->view, SEGMENT_LOG);
    enum status s = env_file_open(env, path, anew, &w->files.log);
    segment_view_path(path, &w->view, SEGMENT_INDEX);
    if (s == STATUS_OK) s = env_file_open(env, path, anew, &w->files.index);
    return s == STATUS_OK ? write_head(w, path) : s;
}

enum status compacted_begin(struct compacted_writer *w, const struct segment_view *view)
{
    *w = (struct compacted_writer){ .view = *view, .segment = segment_new(&view->head) };
    w->segment->generation = view->generation;
    compacted_remove(view);
    enum status s = make_files(w);
    if (s != STATUS_OK) compacted_give_up(w);
    return s;
}

static void keep_bytes(struct compacted_writer *w, struct slice bytes)
{
    ARRAY_GROW(w->bytes, w->capacity, w->bytes_n + bytes.n);
    memcpy(w->bytes + w->bytes_n, bytes.at, bytes.n);
    w->bytes_n += bytes.n;
}

static void count(struct segment *s, const struct entry *e)
{
    ASSERT(e->offset >= s->offset_end);
    s->n++;
    s->size_bytes += e->length_bytes;
    s->offset_end = entry_offset_end(e);
    if (e->timestamp_max_ms > s->timestamp_max_ms) s->timestamp_max_ms = e->timestamp_max_ms;
}

static void note_delete_horizon(struct compacted_writer *w, const struct record_batch *batch)
{
    int64_t horizon_ms = batch->base_timestamp_ms;
    if ((batch->attributes & BATCH_DELETE_HORIZON) == 0 || horizon_ms < w->horizon_min_ms) return;
    if (horizon_ms < w->segment->delete_horizon_ms) w->segment->delete_horizon_ms = horizon_ms;
}

enum status compacted_add(struct compacted_writer *w, const struct record_batch *batch)
{
    struct segment *s = w->segment;
    struct entry e;
    if (s->size_bytes + batch->bytes.n > SEGMENT_BYTES_LIMIT) return STATUS_TOO_BIG;
    enum status result = entry_of_batch(batch, segment_end(s), &e);
    ASSERT(result == STATUS_OK);
    struct index_record record = index_record_of(&e, (uint32_t)s->size_bytes);
    record_run_add(&w->run, w->view.head.raft_group, e.index, &record);
    keep_bytes(w, batch->bytes);
    count(s, &e);
    note_delete_horizon(w, batch);
    return w->bytes_n < WRITE_BYTES ? STATUS_OK : compacted_flush(w);
}

enum status compacted_flush(struct compacted_writer *w)
{
    char path[STORAGE_PATH_SIZE];
    if (w->bytes_n == 0) return STATUS_OK;
    segment_view_path(path, &w->view, SEGMENT_LOG);
    enum status s = durable_write(w->view.env, w->files.log, path, w->bytes, w->bytes_n,
                                  w->segment->size_bytes - w->bytes_n);
    if (s != STATUS_OK) return s;
    durable_sync(w->view.env, w->files.log, path);
    w->bytes_n = 0;
    segment_view_path(path, &w->view, SEGMENT_INDEX);
    s = record_run_write(&w->run, w->view.env, w->files.index, path, w->view.head.first_index);
    record_run_close(&w->run);
    return s;
}

enum status compacted_end(struct compacted_writer *w)
{
    char path[STORAGE_PATH_SIZE];
    enum status s = compacted_flush(w);
    if (s != STATUS_OK) return s;
    segment_view_path(path, &w->view, SEGMENT_INDEX);
    if (w->segment->delete_horizon_ms != INT64_MAX) s = write_head(w, path);
    if (s != STATUS_OK) return s;
    durable_sync(w->view.env, w->files.index, path);
    segment_files_close(&w->files);
    w->segment->is_made = true;
    return STATUS_OK;
}

void compacted_writer_close(struct compacted_writer *w)
{
    segment_files_close(&w->files);
    record_run_close(&w->run);
    free(w->bytes);
    if (w->segment != NULL) segment_free(w->segment);
    *w = (struct compacted_writer){ .segment = NULL };
}

void compacted_give_up(struct compacted_writer *w)
{
    if (w->segment != NULL) compacted_remove(&w->view);
    compacted_writer_close(w);
}
