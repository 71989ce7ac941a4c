/* Read                                          and when it fails
 * 1 rlog_read_start   from memory, if the       below base or beyond the end: OUT_OF_RANGE
 *                     first entry is there
 * 2 read_next         else one segment, pinned  -
 * 3 read_work         records by arithmetic, or damage: FAULTY with file and position, nothing
 *                     an offset by binary       is served
 *                     search; the batches,
 *                     each checked
 * 4 read_done         what a cut took away      nothing that this reader can use so far: 2 again,
 *                     meanwhile is left out     with the next segment or with memory
 * A short answer is fine: the reader asks again from where it ended.
 *
 * While at least 250 kB/s of appends of up to 128 KiB wait for more than 40 ms, consumers and
 * uploads take turns, with one request of 64 KiB at a time and no readahead. Reads from the page
 * cache, followers' reads, and reads that have queued for 4 s need no turn, but still need one
 * of the eight threads that read. */
#include <stdlib.h>

#include "common/base/array.h"
#include "common/storage/rlog_inside.h"
#include "proto/record_batch.h"

enum { RECORDS_AT_ONCE = 512, CHUNK_BYTES = 4 << 20 };
/* A reader that fills a buffer of this size is behind, and will continue where it stopped. */
enum { PREFETCH_BYTES_MIN = 128 << 10 };
/* A read that has queued for this long no longer yields to appends, so that it is not starved. */
enum { YIELD_US_MAX = 4 * 1000 * 1000 };

struct read_run {
    struct read_job base;
    struct rlog_read *op;
    struct rlog *log;
    /* the job's: a copy of what it needs, and its answer */
    struct segment_view view;
    uint64_t from_index; /* 0: look for from_offset */
    uint64_t from_offset;
    uint64_t to_index; /* of this segment */
    size_t bytes_max;
    uint64_t end_offset;
    bool skip_internal, uncaches, sizes_only;
    uint64_t yields_until_us; /* of env_clock_us; 0 = it does not yield */
    bool is_at_end_offset;
    struct entry *entries;
    size_t n, capacity;
    size_t bytes;
    bool has_use;          /* there is more than places that compaction kept */
    size_t expected_bytes; /* counted while the job runs: readers who come meanwhile see them */
    enum status result;
    struct err err;
    struct rlog_range looked_at; /* what was read last */
};

static void read_next(struct read_run *run);
static void read_work(struct env_job *job);
static void read_done(struct env_job *job);
static void read_answer(struct read_run *run);

/* ---- jobs that read, of all kinds ---- */

void rlog_read_job_begin(struct rlog *l, struct read_job *job, void (*free)(struct read_job *job))
{
    job->free = free;
    job->awaited_ms = 0;
    job->cut_low = UINT64_MAX;
    job->cut_generation = l->cut_generation;
    list_init(&job->node);
    list_push_back(&l->reads, &job->node);
    l->shard->reads_n++;
}

void rlog_read_job_pin(struct rlog *l, struct read_job *job, struct segment *s)
{
    job->segment = s;
    job->cut_generation = l->cut_generation;
    s->pins++;
}

void rlog_read_job_unpin(struct rlog *l, struct read_job *job)
{
    ASSERT(job->segment->pins > 0);
    job->segment->pins--;
    job->segment = NULL;
    job->awaited_ms = 0;
    rlog_dirty(l); /* a cut or an unlink may have waited for it */
}

void rlog_read_job_end(struct rlog *l, struct read_job *job)
{
    list_remove(&job->node);
    l->shard->reads_n--;
    rlog_dirty(l);
}

void rlog_reads_close(struct rlog *l)
{
    for (struct list *node; (node = list_pop_front(&l->reads)) != NULL;) {
        struct read_job *job = LIST_ENTRY(node, struct read_job, node);
        l->shard->reads_n--;
        env_defer_cancel(&job->later);
        job->free(job);
    }
}

void rlog_read_note_cut(struct rlog *l, uint64_t index)
{
    LIST_FOR_EACH(node, &l->reads)
    {
        struct read_job *job = LIST_ENTRY(node, struct read_job, node);
        if (index < job->cut_low) job->cut_low = index;
    }
}

bool rlog_reads_older_than_cut(const struct rlog *l)
{
    LIST_FOR_EACH(node, &l->reads)
    {
        const struct read_job *job = LIST_ENTRY(node, struct read_job, node);
        if (job->segment != NULL && job->cut_generation < l->cut_generation) return true;
    }
    return false;
}

uint64_t rlog_read_age_ms(const struct rlog *l)
{
    uint64_t now_ms = env_now_ms(l->env), oldest_ms = now_ms;
    LIST_FOR_EACH(node, &l->reads)
    {
        const struct read_job *job = LIST_ENTRY(node, struct read_job, node);
        if (job->awaited_ms != 0 && job->awaited_ms < oldest_ms) oldest_ms = job->awaited_ms;
    }
    return now_ms - oldest_ms;
}

void rlog_tell_damage(struct rlog *l, struct rlog_range where)
{
    if (where.end != 0 && l->events->on_damage != NULL) l->events->on_damage(l->owner, where);
}

static struct segment *first_above(struct segment **segments, size_t n, uint64_t offset)
{
    size_t low = 0, high = n; /* segments below low end at or below offset */
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (segments[middle]->offset_end <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low == n ? NULL : segments[low];
}

struct segment *rlog_segment_of_offset(const struct rlog *l, uint64_t offset)
{
    struct segment *s = first_above(l->compacted, l->compacted_n, offset);
    return s != NULL ? s : first_above(l->segments, l->segments_n, offset);
}

struct segment *rlog_segment_from(const struct rlog *l, uint64_t index)
{
    for (size_t i = 0; i < l->compacted_n; i++)
        if (segment_end(l->compacted[i]) > index) return l->compacted[i];
    uint64_t first = segment_first(l->segments[0]);
    return rlog_segment_at(l, index > first ? index : first);
}

/* ---- answers ---- */

static void run_entries_close(struct read_run *run)
{
    for (size_t i = 0; i < run->n; i++) buf_unref(run->entries[i].piece.buf);
    free(run->entries);
    run->entries = NULL;
    run->n = run->capacity = 0;
}

static void expect_bytes(struct read_run *run, size_t bytes)
{
    struct account *account = run->log->shard->account;
    if (account == NULL || bytes == run->expected_bytes) return;
    account_add(account, bytes);
    account_subtract(account, run->expected_bytes);
    run->expected_bytes = bytes;
}

static void read_run_free(struct read_job *job)
{
    struct read_run *run = CONTAINER_OF(job, struct read_run, base);
    expect_bytes(run, 0);
    run_entries_close(run);
    free(run);
}

/* Some clients of Kafka end when all that they are answered is a batch without records. */
static bool is_of_use(const struct read_run *run, uint32_t length_bytes)
{
    return !run->skip_internal || length_bytes > BATCH_HEADER_BYTES;
}

/* Takes over one reference to the piece's buf. */
static void add_entry(struct read_run *run, const struct entry *take_e)
{
    ARRAY_GROW(run->entries, run->capacity, run->n + 1);
    run->entries[run->n++] = *take_e;
    run->bytes += take_e->length_bytes;
    run->has_use |= is_of_use(run, take_e->length_bytes);
}

/* Whether one more entry still belongs into the answer. */
static bool fits(const struct read_run *run, uint32_t length_bytes)
{
    return !run->has_use || run->bytes + length_bytes <= run->bytes_max;
}

void rlog_read_close(struct rlog_read *op)
{
    for (size_t i = 0; i < op->n; i++) buf_unref(op->entries[i].piece.buf);
    free(op->entries);
    op->entries = NULL;
    op->n = 0;
}

/* ---- 1 from memory ---- */

static void read_memory(struct read_run *run, uint64_t from)
{
    const struct tail *t = &run->log->tail;
    uint64_t end =
        run->op->to_index < run->log->last_index ? run->op->to_index : run->log->last_index;
    for (uint64_t index = from; index <= end; index++) {
        struct entry e = tail_at(t, index)->entry;
        if (run->skip_internal && e.type != ENTRY_BATCH) continue;
        if (e.offset >= run->end_offset || !fits(run, e.length_bytes)) return;
        buf_ref(e.piece.buf);
        add_entry(run, &e);
    }
}

static enum status check_range(const struct rlog *l, const struct rlog_read *op)
{
    const struct segment *oldest = l->compacted_n > 0 ? l->compacted[0] : l->segments[0];
    uint64_t first = segment_first(op->from_disk ? oldest : l->segments[0]);
    bool is_held =
        op->from_index != 0
            ? op->from_index >= first && op->from_index <= l->last_index + 1
            : op->from_offset >= oldest->head.base_offset && op->from_offset <= l->offset_end;
    return is_held ? STATUS_OK : STATUS_OUT_OF_RANGE;
}

/* Index of the first entry wanted, as far as memory knows it; 0 = only the disk knows. */
static uint64_t locate(const struct rlog *l, uint64_t from_index, uint64_t from_offset)
{
    if (from_index != 0) return from_index;
    if (from_offset >= l->offset_end) return l->last_index + 1;
    const struct tail_slot *first = tail_at(&l->tail, l->tail.first_index);
    if (first == NULL || from_offset < first->entry.offset) return 0;
    return tail_find_offset(&l->tail, from_offset)->entry.index;
}

uint64_t rlog_read_end_offset(const struct rlog *l, uint64_t offset)
{
    const struct tail_slot *first = tail_at(&l->tail, l->tail.piece_first);
    uint64_t memory_offset = first != NULL ? first->entry.offset : l->offset_end;
    if (offset >= memory_offset) return l->offset_end;
    const struct segment *s = rlog_segment_of_offset(l, offset);
    return s != NULL && s->offset_end < memory_offset ? s->offset_end : l->offset_end;
}

static bool in_memory(const struct read_run *run, uint64_t index)
{
    bool has_piece = index >= run->log->tail.piece_first && !run->op->from_disk;
    return has_piece || index > run->op->to_index;
}

/* What a job read belongs to nobody's account yet: jobs may not touch one. */
static void count_bytes(struct read_run *run)
{
    struct account *account = run->log->shard->account;
    for (size_t i = 0; i < run->n && account != NULL; i++) {
        struct buf *b = run->entries[i].piece.buf;
        if (b == NULL || b->account != NULL) continue;
        b->account = account;
        account_add(account, b->size_bytes);
    }
}

static void hand_over(struct read_run *run)
{
    struct rlog_read *op = run->op;
    count_bytes(run);
    expect_bytes(run, 0);
    op->entries = run->entries;
    op->n = run->n;
    op->err = run->err;
    run->entries = NULL;
    run->n = 0;
}

/* Between two compacted segments may be numbers that nothing has. */
static void skip_gap(const struct rlog *l, struct rlog_read *op)
{
    uint64_t first = segment_first(rlog_segment_from(l, op->from_index));
    if (op->from_index >= first) return;
    op->to_index += first - op->from_index;
    op->from_index = first;
}

bool rlog_read_start(struct rlog *l, struct rlog_read *op)
{
    ASSERT(l->closing == NULL);
    struct read_run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    if (op->from_disk) skip_gap(l, op);
    run->op = op;
    run->log = l;
    run->from_index = op->from_index;
    run->from_offset = op->from_offset;
    run->bytes_max = op->bytes_max;
    run->skip_internal = op->skip_internal;
    run->uncaches = op->uncaches;
    run->sizes_only = op->sizes_only;
    run->end_offset = op->end_offset != 0 ? op->end_offset : UINT64_MAX;
    op->log = l;
    op->entries = NULL;
    op->n = 0;
    op->err.text[0] = '\0';
    rlog_read_job_begin(l, &run->base, read_run_free);
    if (op->from_disk && op->to_index > l->indexed_index) op->to_index = l->indexed_index;

    run->result = check_range(l, op);
    uint64_t from = run->result == STATUS_OK ? locate(l, op->from_index, op->from_offset) : 0;
    if (from != 0 && in_memory(run, from)) {
        read_memory(run, from);
        hand_over(run);
        rlog_read_job_end(l, &run->base);
        free(run);
        return true;
    }
    if (op->memory_only && run->result == STATUS_OK) {
        op->is_on_disk = true;
        rlog_read_job_end(l, &run->base);
        free(run);
        return true;
    }
    read_next(run);
    return false;
}

/* ---- 2 one segment ---- */

static void on_later(struct env_deferred *d)
{
    struct read_job *job = CONTAINER_OF(d, struct read_job, later);
    read_answer(CONTAINER_OF(job, struct read_run, base));
}

static void answer_later(struct read_run *run, enum status result)
{
    run->result = result;
    env_defer(run->log->env, &run->base.later, on_later);
}

static void read_next(struct read_run *run)
{
    struct rlog *l = run->log;
    if (run->result != STATUS_OK) {
        answer_later(run, run->result);
        return;
    }
    uint64_t from = locate(l, run->from_index, run->from_offset);
    if (from != 0 && in_memory(run, from)) {
        read_memory(run, from);
        answer_later(run, STATUS_OK);
        return;
    }
    struct segment *s =
        from != 0 ? rlog_segment_from(l, from) : rlog_segment_of_offset(l, run->from_offset);
    if (from != 0 && from < segment_first(s)) { /* it has left the log since the read began */
        answer_later(run, STATUS_OUT_OF_RANGE);
        return;
    }
    uint64_t end = segment_end(s);
    if (end > l->tail.piece_first && !run->op->from_disk) end = l->tail.piece_first;
    if (end > run->op->to_index + 1) end = run->op->to_index + 1;
    run->from_index = from;
    run->to_index = end - 1;
    run->view = rlog_view(l, s);
    expect_bytes(run, run->bytes_max < s->size_bytes ? run->bytes_max : (size_t)s->size_bytes);
    rlog_read_job_pin(l, &run->base, s);
    if (!run->op->from_disk) run->base.awaited_ms = env_now_ms(l->env);
    /* A producer with little in flight loses its rate if its appends queue behind a consumer's reads.
     * Large appends fill the disk's queue themselves, and a follower's reads restore redundancy. */
    bool yields = run->skip_internal && journal_has_slow_appends(l->shard->journal);
    run->yields_until_us = yields ? env_clock_us(l->env) + YIELD_US_MAX : 0;
    env_spawn(l->env, &run->base.job, run->op->from_disk ? ENV_JOB_IDLE : ENV_JOB_READ, read_work,
              read_done);
}

/* ---- 3 records, then batches ---- */

/* The first entry of [first, to] that ends above the offset; to + 1 if none does. */
static enum status find_offset(struct read_run *run, struct env_file *index, uint64_t *out)
{
    uint64_t low = run->view.head.first_index, high = run->to_index + 1;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        struct index_record record;
        run->looked_at = (struct rlog_range){ middle, middle + 1 };
        enum status s = segment_read_records(&run->view, index, middle, 1, &record, &run->err);
        if (s != STATUS_OK) return s;
        if (record.offset + record.count > run->from_offset)
            high = middle;
        else
            low = middle + 1;
    }
    *out = low;
    return STATUS_OK;
}

static bool is_wanted(const struct read_run *run, const struct index_record *record)
{
    return !run->skip_internal || record->type == ENTRY_BATCH;
}

/* How many of the records are looked at in this go; the wanted ones are [*begin, *end), not more bytes
 * than one buf should pin. *full: no more fits into the answer. */
static size_t choose(const struct read_run *run, const struct index_record *records, size_t n,
                     size_t *begin, size_t *end, bool *full)
{
    size_t bytes = 0, i = 0;
    bool has_use = run->has_use;
    *begin = *end = 0;
    *full = false;
    for (; i < n; i++) {
        if (!is_wanted(run, &records[i])) continue;
        *full = has_use && run->bytes + bytes + records[i].length_bytes > run->bytes_max;
        if (*full || (bytes > 0 && bytes + records[i].length_bytes > CHUNK_BYTES)) break;
        bytes += records[i].length_bytes;
        has_use |= is_of_use(run, records[i].length_bytes);
        if (*end == 0) *begin = i;
        *end = i + 1;
    }
    return i;
}

static void add_batches(struct read_run *run, uint64_t from, const struct index_record *records,
                        size_t n, struct buf *take_bytes)
{
    for (size_t i = 0; i < n; i++) {
        if (!is_wanted(run, &records[i])) continue;
        struct entry e = index_record_entry(&records[i], from + i);
        e.piece.buf = buf_ref(take_bytes);
        e.piece.slice = slice_of(take_bytes->bytes + (records[i].position - records[0].position),
                                 records[i].length_bytes);
        add_entry(run, &e);
    }
    buf_unref(take_bytes);
}

/* Some of them are damaged: what stands before those is sound. */
static enum status read_one_by_one(struct read_run *run, struct segment_files *files, uint64_t from,
                                   const struct index_record *records, size_t n)
{
    enum status s = STATUS_OK;
    for (size_t i = 0; i < n && s == STATUS_OK; i++) {
        struct buf *bytes;
        run->looked_at = (struct rlog_range){ from + i, from + n };
        s = segment_read_batches(&run->view, files->log, from + i, &records[i], 1, &bytes,
                                 &run->err);
        if (s == STATUS_OK) add_batches(run, from + i, &records[i], 1, bytes);
    }
    return s;
}

static enum status read_batches(struct read_run *run, struct segment_files *files, uint64_t from,
                                const struct index_record *records, size_t n)
{
    struct buf *bytes;
    run->looked_at = (struct rlog_range){ from, from + n };
    enum status s =
        segment_read_batches(&run->view, files->log, from, records, n, &bytes, &run->err);
    if (s == STATUS_OK) add_batches(run, from, records, n, bytes);
    return s == STATUS_FAULTY ? read_one_by_one(run, files, from, records, n) : s;
}

static void add_sizes(struct read_run *run, uint64_t from, const struct index_record *records,
                      size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct entry e = index_record_entry(&records[i], from + i);
        if (is_wanted(run, &records[i])) add_entry(run, &e);
    }
}

/* Each job opens the file again, so the kernel cannot tell that the reads are sequential. The disk
 * would otherwise be idle while the response is sent. */
static void prefetch(const struct read_run *run, struct env_file *log, uint64_t position)
{
    if (run->bytes < PREFETCH_BYTES_MIN || run->base.job.job_class == ENV_JOB_IDLE) return;
    env_file_prefetch(log, position, run->bytes);
}

static enum status read_entries(struct read_run *run, struct segment_files *files, uint64_t from)
{
    struct index_record records[RECORDS_AT_ONCE];
    for (bool full = false; from <= run->to_index && !full && !run->is_at_end_offset;) {
        uint64_t left = run->to_index + 1 - from;
        size_t n = left < RECORDS_AT_ONCE ? left : RECORDS_AT_ONCE, begin, end;
        run->looked_at = (struct rlog_range){ from, from + n };
        enum status s = segment_read_records(&run->view, files->index, from, n, records, &run->err);
        if (s != STATUS_OK) return s;
        size_t below_n = n;
        while (below_n > 0 && records[below_n - 1].offset >= run->end_offset) below_n--;
        size_t looked_at = choose(run, records, below_n, &begin, &end, &full);
        run->is_at_end_offset = below_n < n && looked_at == below_n;
        if (run->sizes_only)
            add_sizes(run, from + begin, records + begin, end - begin);
        else if (end > begin)
            s = read_batches(run, files, from + begin, records + begin, end - begin);
        if (s != STATUS_OK) return s;
        if (full && !run->sizes_only) prefetch(run, files->log, records[looked_at].position);
        from += looked_at;
    }
    return STATUS_OK;
}

static void read_work(struct env_job *job)
{
    struct read_run *run = CONTAINER_OF(job, struct read_run, base.job);
    struct segment_files files;
    uint64_t from = run->from_index, first = run->view.head.first_index;
    run->looked_at = (struct rlog_range){ first, first + 1 };
    unsigned yielding = env_clock_us(job->env) < run->yields_until_us ? ENV_OPEN_YIELDING : 0;
    run->result = segment_view_open(&run->view, ENV_OPEN_READ | yielding, &files);
    if (run->result != STATUS_OK) {
        run->result = segment_unopened(&run->view, run->result, &run->err);
        return;
    }
    if (run->uncaches && from == first) {
        env_file_uncache(files.index);
        env_file_uncache(files.log);
    }
    if (from == 0) run->result = find_offset(run, files.index, &from);
    if (run->result == STATUS_OK) run->result = read_entries(run, &files, from);
    segment_files_close(&files);
}

/* ---- 4 ---- */

static void leave_out_cut(struct read_run *run)
{
    while (run->n > 0 && run->entries[run->n - 1].index >= run->base.cut_low) {
        run->n--;
        run->bytes -= run->entries[run->n].length_bytes;
        buf_unref(run->entries[run->n].piece.buf);
    }
}

/* Busy logs evict the entries of a quiet one at once, so even a consumer that is up to date finds
 * only its newest batches in memory. */
static void continue_in_memory(struct read_run *run)
{
    const struct tail *t = &run->log->tail;
    const struct tail_slot *first = tail_at(t, t->piece_first);
    if (run->skip_internal && run->result == STATUS_OK && run->n > 0 && first != NULL &&
        first->entry.offset == entry_offset_end(&run->entries[run->n - 1]))
        read_memory(run, t->piece_first);
}

static void read_done(struct env_job *job)
{
    struct read_run *run = CONTAINER_OF(job, struct read_run, base.job);
    struct rlog *l = run->log;
    rlog_read_job_unpin(l, &run->base);
    leave_out_cut(run);
    bool more = run->result == STATUS_OK && !run->has_use && !run->is_at_end_offset &&
                run->to_index < run->op->to_index && run->to_index < l->last_index &&
                run->base.cut_low > run->to_index;
    if (!more) {
        continue_in_memory(run);
        read_answer(run);
        return;
    }
    /* Compaction leaves gaps in the indexes, so the read continues by offset if that has advanced.
     * Otherwise it would repeat a segment whose index file contradicts its end offset. */
    uint64_t offset = run->n > 0 ? entry_offset_end(&run->entries[run->n - 1]) : 0;
    bool has_advanced = offset > run->from_offset;
    run->from_index = has_advanced ? 0 : run->to_index + 1;
    if (has_advanced) run->from_offset = offset;
    read_next(run);
}

static void read_answer(struct read_run *run)
{
    struct rlog_read *op = run->op;
    enum status result = run->result;
    if (result == STATUS_FAULTY) rlog_tell_damage(run->log, run->looked_at);
    if (result == STATUS_FAULTY && run->n > 0 && run->has_use && !op->from_disk)
        result = STATUS_OK; /* the next read begins at the damage */
    if (result != STATUS_OK) run_entries_close(run);
    hand_over(run);
    rlog_read_job_end(run->log, &run->base);
    free(run);
    op->cb(op, result);
}
