/* 1. On the event loop, note for each place the batch that memory has, or else pin its segment.
 * 2. In the job, open segments and search their indexes as the caller asks for places.
 * 3. On the event loop, report any corruption, release the pins and call back. */
#include "common/storage/rlog_scatter.h"

#include "common/base/array.h"
#include "common/base/crc32c.h"
#include "common/storage/rlog_inside.h"

enum {
    OPEN_SEGMENTS_MAX = 4,
    /* Index records that are read at once, and kept for the places that follow. */
    WINDOW_RECORDS = 64,
    /* One read also takes the batches of the next places, while they follow this closely. */
    GAP_BYTES_MAX = 4 << 10,
    READ_AHEAD_BYTES = 256 << 10,
};

struct pinned_segment {
    struct read_job pin;
    struct segment_view view;
    uint64_t end_index; /* memory has the entries from here on */
    struct segment_files files;
};

/* Bytes of a segment that were checked against its index. */
struct checked_bytes {
    struct piece piece;
    uint32_t position;
};

/* It has neither a batch nor a segment if the log does not hold the offset. */
struct place {
    uint64_t offset;
    struct checked_bytes in_memory;
    struct pinned_segment *segment;
};

struct index_window {
    const struct pinned_segment *segment;
    uint64_t first_index;
    size_t n;
    struct index_record records[WINDOW_RECORDS];
};

struct scatter_run {
    struct read_job base;
    struct rlog_scatter *op;
    struct rlog *log;
    struct place *places;
    size_t places_n;
    ARRAY_OF(struct pinned_segment *) segments;
    /* The rest belongs to the job. */
    struct pinned_segment *open[OPEN_SEGMENTS_MAX];
    size_t opens_n;
    struct index_window window;
    struct checked_bytes last_read;
    const struct pinned_segment *last_read_segment;
    ARRAY_OF(uint8_t) extent;
    struct rlog_range damage;
    struct err err;
};

/* ---- step 2: files and the index ---- */

static enum status open_files(struct scatter_run *run, struct pinned_segment *s)
{
    if (s->files.log != NULL) return STATUS_OK;
    struct pinned_segment **slot = &run->open[run->opens_n++ % OPEN_SEGMENTS_MAX];
    if (*slot != NULL) segment_files_close(&(*slot)->files);
    *slot = s;
    enum status result = segment_view_open(&s->view, ENV_OPEN_READ, &s->files);
    return result == STATUS_OK ? result : segment_unopened(&s->view, result, &run->err);
}

static enum status note_damage(struct scatter_run *run, enum status result, uint64_t from, size_t n)
{
    if (result == STATUS_FAULTY) run->damage = (struct rlog_range){ from, from + n };
    return result;
}

static enum status read_scattered(struct scatter_run *run, const struct pinned_segment *s,
                                  uint64_t from, size_t n, struct index_record *out)
{
    return note_damage(run, segment_read_records(&s->view, s->files.index, from, n, out, &run->err),
                       from, n);
}

/* The position of the place's batch in the window; w->n if it is not there. */
static size_t window_find(const struct index_window *w, const struct place *p)
{
    if (w->segment != p->segment) return w->n;
    size_t at = 0;
    while (at < w->n && w->records[at].offset + w->records[at].count <= p->offset) at++;
    return at < w->n && w->records[at].offset <= p->offset ? at : w->n;
}

/* Fills the window so that it has the first entry that ends above the offset, if there is one. */
static enum status window_seek(struct scatter_run *run, const struct place *p)
{
    const struct pinned_segment *s = p->segment;
    struct index_window *w = &run->window;
    uint64_t low = s->view.head.first_index, high = s->end_index;
    w->n = 0;
    while (high - low > WINDOW_RECORDS / 4) {
        uint64_t middle = low + (high - low) / 2;
        enum status result = read_scattered(run, s, middle, 1, w->records);
        if (result != STATUS_OK) return result;
        if (w->records->offset + w->records->count > p->offset)
            high = middle;
        else
            low = middle + 1;
    }
    size_t n = s->end_index - low < WINDOW_RECORDS ? s->end_index - low : WINDOW_RECORDS;
    enum status result = read_scattered(run, s, low, n, w->records);
    if (result != STATUS_OK) return result;
    w->segment = s;
    w->first_index = low;
    w->n = n;
    return STATUS_OK;
}

/* ---- step 2: batches ---- */

static bool cut_out(const struct checked_bytes *from, uint32_t position, uint32_t length_bytes,
                    struct slice *out)
{
    if (from->piece.buf == NULL || position < from->position ||
        (uint64_t)position + length_bytes > from->position + from->piece.slice.n)
        return false;
    *out = slice_of(from->piece.slice.at + (position - from->position), length_bytes);
    return true;
}

static bool was_read_last(const struct scatter_run *run, const struct place *p, uint32_t position,
                          uint32_t length_bytes, struct slice *out)
{
    return run->last_read_segment == p->segment &&
           cut_out(&run->last_read, position, length_bytes, out);
}

/* How many entries to read from the window's position `at`, which holds the place. */
static size_t entries_to_read(const struct scatter_run *run, size_t place, size_t at)
{
    const struct index_window *w = &run->window;
    size_t last = at;
    while (++place < run->places_n) {
        size_t next = window_find(w, &run->places[place]);
        if (next == w->n || next < last) break;
        const struct index_record *a = &w->records[last], *b = &w->records[next];
        if (b->position > (uint64_t)a->position + a->length_bytes + GAP_BYTES_MAX ||
            b->position + b->length_bytes - w->records[at].position > READ_AHEAD_BYTES)
            break;
        last = next;
    }
    return last + 1 - at;
}

static enum status read_entries(struct scatter_run *run, size_t at, size_t n)
{
    const struct index_window *w = &run->window;
    struct buf *bytes;
    enum status result =
        segment_read_batches(&w->segment->view, w->segment->files.log, w->first_index + at,
                             &w->records[at], n, &bytes, &run->err);
    if (result != STATUS_OK) return note_damage(run, result, w->first_index + at, n);
    buf_unref(run->last_read.piece.buf);
    run->last_read = (struct checked_bytes){ { bytes, buf_slice(bytes) }, w->records[at].position };
    run->last_read_segment = w->segment;
    return STATUS_OK;
}

enum status rlog_scatter_read_batch(struct rlog_scatter *op, size_t place, struct slice *out,
                                    uint32_t *position)
{
    struct scatter_run *run = op->run;
    const struct place *p = &run->places[place];
    const struct index_window *w = &run->window;
    *out = p->in_memory.piece.slice;
    *position = p->in_memory.position;
    if (p->segment == NULL) return p->in_memory.piece.buf != NULL ? STATUS_OK : STATUS_OUT_OF_RANGE;
    enum status result =
        note_damage(run, open_files(run, p->segment), p->segment->view.head.first_index, 1);
    if (result == STATUS_OK && window_find(w, p) == w->n) result = window_seek(run, p);
    if (result != STATUS_OK) return result;
    size_t at = window_find(w, p);
    if (at == w->n) return STATUS_NOT_FOUND;
    const struct index_record *record = &w->records[at];
    *position = record->position;
    if (was_read_last(run, p, record->position, record->length_bytes, out)) return STATUS_OK;
    size_t n = entries_to_read(run, place, at);
    result = read_entries(run, at, n);
    if (result == STATUS_FAULTY && n > 1) result = read_entries(run, at, 1);
    if (result == STATUS_OK) *out = slice_of(run->last_read.piece.slice.at, record->length_bytes);
    return result;
}

/* ---- step 2: extents ---- */

static bool read_from_file(struct scatter_run *run, struct pinned_segment *s,
                           struct rlog_extent extent, struct slice *out)
{
    size_t got;
    ARRAY_RESERVE(&run->extent, extent.length_bytes);
    *out = slice_of(run->extent.at, extent.length_bytes);
    return open_files(run, s) == STATUS_OK &&
           env_file_read(s->files.log, run->extent.at, out->n, extent.position, &got) ==
               STATUS_OK &&
           got == out->n;
}

bool rlog_scatter_read_extent(struct rlog_scatter *op, size_t place, struct rlog_extent extent,
                              struct slice *out)
{
    struct scatter_run *run = op->run;
    const struct place *p = &run->places[place];
    bool is_read = p->segment == NULL
                       ? cut_out(&p->in_memory, extent.position, extent.length_bytes, out)
                       : was_read_last(run, p, extent.position, extent.length_bytes, out) ||
                             read_from_file(run, p->segment, extent, out);
    return is_read && crc32c(0, out->at, out->n) == extent.crc;
}

static void scatter_work(struct env_job *job)
{
    struct scatter_run *run = CONTAINER_OF(job, struct scatter_run, base.job);
    run->op->work(run->op);
    for (size_t i = 0; i < run->segments.n; i++) segment_files_close(&run->segments.at[i]->files);
}

/* ---- step 3 ---- */

static void pinned_segment_free(struct read_job *pin)
{
    free(CONTAINER_OF(pin, struct pinned_segment, pin));
}

static void scatter_run_free(struct read_job *job)
{
    struct scatter_run *run = CONTAINER_OF(job, struct scatter_run, base);
    for (size_t i = 0; i < run->places_n; i++) buf_unref(run->places[i].in_memory.piece.buf);
    buf_unref(run->last_read.piece.buf);
    ARRAY_FREE(&run->extent);
    ARRAY_FREE(&run->segments);
    free(run->places);
    free(run);
}

static void scatter_done(struct env_job *job)
{
    struct scatter_run *run = CONTAINER_OF(job, struct scatter_run, base.job);
    struct rlog_scatter *op = run->op;
    for (size_t i = 0; i < run->segments.n; i++) {
        struct read_job *pin = &run->segments.at[i]->pin;
        rlog_read_job_unpin(run->log, pin);
        rlog_read_job_end(run->log, pin);
        pinned_segment_free(pin);
    }
    rlog_tell_damage(run->log, run->damage);
    rlog_read_job_end(run->log, &run->base);
    scatter_run_free(&run->base);
    op->run = NULL;
    op->cb(op);
}

/* ---- step 1 ---- */

static struct pinned_segment *pin_segment(struct scatter_run *run, struct segment *segment)
{
    struct rlog *l = run->log;
    for (size_t i = run->segments.n; i > 0; i--)
        if (run->segments.at[i - 1]->pin.segment == segment) return run->segments.at[i - 1];
    struct pinned_segment *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->view = rlog_view(l, segment);
    s->end_index = segment_end(segment);
    if (s->end_index > l->tail.piece_first) s->end_index = l->tail.piece_first;
    ASSERT(s->end_index > segment_first(segment));
    rlog_read_job_begin(l, &s->pin, pinned_segment_free);
    rlog_read_job_pin(l, &s->pin, segment);
    s->pin.awaited_ms = env_now_ms(l->env);
    ARRAY_APPEND(&run->segments, s);
    return s;
}

static struct place locate(struct scatter_run *run, uint64_t offset)
{
    const struct rlog *l = run->log;
    const struct segment *oldest = l->compacted_n > 0 ? l->compacted[0] : l->segments[0];
    const struct tail_slot *first_held = tail_at(&l->tail, l->tail.piece_first);
    struct place p = { .offset = offset };
    if (offset < oldest->head.base_offset || offset >= l->offset_end) return p;
    if (first_held != NULL && offset >= first_held->entry.offset) {
        const struct tail_slot *slot = tail_find_offset(&l->tail, offset);
        p.in_memory = (struct checked_bytes){ slot->entry.piece, slot->position };
        buf_ref(p.in_memory.piece.buf);
    } else {
        p.segment = pin_segment(run, rlog_segment_of_offset(l, offset));
    }
    return p;
}

void rlog_scatter_start(struct rlog *l, struct rlog_scatter *op, const uint64_t *offsets, size_t n)
{
    ASSERT(l->closing == NULL && n > 0);
    struct scatter_run *run = op->run = calloc(1, sizeof *run);
    struct place *places = calloc(n, sizeof *places);
    ASSERT(run != NULL && places != NULL);
    run->op = op;
    run->log = l;
    run->places = places;
    run->places_n = n;
    rlog_read_job_begin(l, &run->base, scatter_run_free);
    for (size_t i = 0; i < n; i++) places[i] = locate(run, offsets[i]);
    env_spawn(l->env, &run->base.job, ENV_JOB_READ, scatter_work, scatter_done);
}
