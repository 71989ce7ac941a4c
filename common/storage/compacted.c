#include "common/storage/compacted.h"

#include <ctype.h>
#include <stdlib.h>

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
        durable_unlink(view->env, path);
    }
}

/* ---- writing ---- */

static enum status make_files(struct compacted_writer *w)
{
    char path[STORAGE_PATH_SIZE];
    uint8_t head[INDEX_HEAD_BYTES];
    struct env *env = w->view.env;
    unsigned anew = ENV_OPEN_WRITE | ENV_OPEN_CREATE;
    segment_view_path(path, &w->view, SEGMENT_LOG);
    enum status s = env_file_open(env, path, anew, &w->files.log);
    segment_view_path(path, &w->view, SEGMENT_INDEX);
    if (s == STATUS_OK) s = env_file_open(env, path, anew, &w->files.index);
    index_head_encode(&w->view.head, head);
    if (s == STATUS_OK) s = durable_write(env, w->files.index, path, head, sizeof head, 0);
    return s;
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
    if (w->bytes_n + bytes.n > w->capacity) {
        w->capacity = 2 * (w->bytes_n + bytes.n);
        w->bytes = realloc(w->bytes, w->capacity);
        ASSERT(w->bytes != NULL);
    }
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
