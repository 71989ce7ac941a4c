/* Find by time: segment after segment, those skipped whose largest timestamp says that nothing is in
 * them; of a segment the part that left memory by a job, the rest in memory. How far it is stands in
 * an offset: a compaction may come meanwhile, which leaves no index as it was.
 * The largest time is sought only in segments that may have as large a one as any other claims. That claim may
 * be of records that are gone: then all are looked at. */
#include <stdlib.h>

#include "common/storage/rlog_inside.h"
#include "proto/record_batch.h"

enum { RECORDS_AT_ONCE = 1024 };

struct find_run {
    struct read_job base;
    struct rlog_find *op;
    struct rlog *log;
    uint64_t from_offset; /* all before it was looked at, or is not wanted */
    uint64_t end_offset;  /* of what the job looks at */
    int64_t claimed_ms;   /* the largest time is expected to be no less */
    /* the job's */
    struct segment_view view;
    uint64_t to_index; /* of this segment */
    bool answered;
    int64_t timestamp_ms;
    bool found;
    struct entry best;
    enum status result;
    struct err err;
    struct rlog_range looked_at; /* what was read last */
};

static void find_next(struct find_run *run);
static void find_work(struct env_job *job);
static void find_done(struct env_job *job);
static void find_answer(struct find_run *run);

static void find_run_free(struct read_job *job)
{
    free(CONTAINER_OF(job, struct find_run, base));
}

static bool wants_largest(const struct find_run *run)
{
    return run->timestamp_ms == INT64_MAX;
}

/* What keeps its place alone has the time of records that a compaction took. */
static bool has_records(const struct entry *e)
{
    return e->count > 0 && e->length_bytes > BATCH_HEADER_BYTES;
}

/* True: this is the answer, no need to look further. */
static bool consider(struct find_run *run, const struct entry *e)
{
    if (!has_records(e) || entry_offset_end(e) <= run->from_offset) return false;
    if (wants_largest(run)) {
        if (run->found && e->timestamp_max_ms <= run->best.timestamp_max_ms) return false;
    } else if (e->timestamp_max_ms < run->timestamp_ms) {
        return false;
    }
    run->found = true;
    run->best = *e;
    run->best.piece = (struct piece){ 0 };
    return !wants_largest(run);
}

static bool worth_looking(const struct find_run *run, const struct segment *s)
{
    if (s->offset_end <= run->from_offset || s->offset_end == s->head.base_offset) return false;
    if (!wants_largest(run)) return s->timestamp_max_ms >= run->timestamp_ms;
    if (s->timestamp_max_ms < run->claimed_ms) return false;
    return !run->found || s->timestamp_max_ms > run->best.timestamp_max_ms;
}

/* By segments that lie wholly in what is asked for. */
static int64_t largest_claimed(const struct rlog *l, const struct rlog_find *op)
{
    int64_t ms = INT64_MIN;
    for (size_t i = 0; i < l->compacted_n + l->segments_n; i++) {
        const struct segment *s =
            i < l->compacted_n ? l->compacted[i] : l->segments[i - l->compacted_n];
        if (s->head.base_offset >= op->from_offset && segment_end(s) - 1 <= op->to_index &&
            s->timestamp_max_ms > ms)
            ms = s->timestamp_max_ms;
    }
    return ms;
}

static bool is_claim_wrong(const struct find_run *run)
{
    return run->result == STATUS_OK && run->claimed_ms != INT64_MIN &&
           (!run->found || run->best.timestamp_max_ms < run->claimed_ms);
}

static void on_later(struct env_deferred *d)
{
    struct read_job *job = CONTAINER_OF(d, struct read_job, later);
    find_answer(CONTAINER_OF(job, struct find_run, base));
}

void rlog_find_start(struct rlog *l, struct rlog_find *op)
{
    ASSERT(l->closing == NULL);
    struct find_run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    run->op = op;
    run->log = l;
    run->from_offset = op->from_offset;
    run->timestamp_ms = op->timestamp_ms;
    run->claimed_ms = wants_largest(run) ? largest_claimed(l, op) : INT64_MIN;
    op->log = l;
    op->err.text[0] = '\0';
    rlog_read_job_begin(l, &run->base, find_run_free);
    find_next(run);
}

/* True if that was the answer. */
static bool find_in_memory(struct find_run *run, uint64_t end)
{
    const struct tail *t = &run->log->tail;
    const struct tail_slot *slot = tail_find_offset(t, run->from_offset);
    for (uint64_t index = slot != NULL ? slot->entry.index : end; index < end; index++)
        if (consider(run, &tail_at(t, index)->entry)) return true;
    return false;
}

/* From here on memory knows all entries. */
static uint64_t offset_in_memory(const struct rlog *l)
{
    const struct tail_slot *first = tail_at(&l->tail, l->tail.first_index);
    return first != NULL ? first->entry.offset : l->offset_end;
}

static void find_on_disk(struct find_run *run, struct segment *s, uint64_t end)
{
    struct rlog *l = run->log;
    bool is_all = end <= l->tail.first_index;
    run->to_index = (is_all ? end : l->tail.first_index) - 1;
    run->end_offset = is_all ? s->offset_end : offset_in_memory(l);
    run->view = rlog_view(l, s);
    rlog_read_job_pin(l, &run->base, s);
    env_spawn(l->env, &run->base.job, ENV_JOB_READ, find_work, find_done);
}

static void find_next(struct find_run *run)
{
    struct rlog *l = run->log;
    uint64_t stop = (run->op->to_index < l->last_index ? run->op->to_index : l->last_index) + 1;
    struct segment *s;
    while (run->result == STATUS_OK && !run->answered &&
           (s = rlog_segment_of_offset(l, run->from_offset)) != NULL && segment_first(s) < stop) {
        uint64_t end = segment_end(s) < stop ? segment_end(s) : stop;
        if (worth_looking(run, s)) {
            if (run->from_offset < offset_in_memory(l)) {
                find_on_disk(run, s, end);
                return;
            }
            run->answered = find_in_memory(run, end);
        }
        run->from_offset = s->offset_end;
    }
    if (!is_claim_wrong(run)) {
        env_defer(l->env, &run->base.later, on_later);
        return;
    }
    run->claimed_ms = INT64_MIN;
    run->found = false;
    run->from_offset = run->op->from_offset;
    find_next(run);
}

static enum status look_at_records(struct find_run *run, struct env_file *index)
{
    struct index_record *records = calloc(RECORDS_AT_ONCE, sizeof *records);
    ASSERT(records != NULL);
    enum status s = STATUS_OK;
    for (uint64_t next = run->view.head.first_index;
         next <= run->to_index && !run->answered && s == STATUS_OK;) {
        uint64_t left = run->to_index + 1 - next;
        size_t n = left < RECORDS_AT_ONCE ? left : RECORDS_AT_ONCE;
        run->looked_at = (struct rlog_range){ next, next + n };
        s = segment_read_records(&run->view, index, next, n, records, &run->err);
        for (size_t i = 0; i < n && s == STATUS_OK && !run->answered; i++) {
            struct entry e = index_record_entry(&records[i], next + i);
            run->answered = consider(run, &e);
        }
        next += n;
    }
    free(records);
    return s;
}

static void find_work(struct env_job *job)
{
    struct find_run *run = CONTAINER_OF(job, struct find_run, base.job);
    char path[STORAGE_PATH_SIZE];
    struct env_file *index;
    uint64_t first = run->view.head.first_index;
    run->looked_at = (struct rlog_range){ first, first + 1 };
    segment_view_path(path, &run->view, SEGMENT_INDEX);
    run->result = env_file_open(job->env, path, ENV_OPEN_READ, &index);
    if (run->result != STATUS_OK) {
        run->result = segment_unopened(&run->view, run->result, &run->err);
        return;
    }
    run->result = look_at_records(run, index);
    env_file_close(index);
}

static void find_done(struct env_job *job)
{
    struct find_run *run = CONTAINER_OF(job, struct find_run, base.job);
    rlog_read_job_unpin(run->log, &run->base);
    run->from_offset = run->end_offset;
    if (run->answered || run->result != STATUS_OK)
        find_answer(run);
    else
        find_next(run);
}

static void find_answer(struct find_run *run)
{
    struct rlog_find *op = run->op;
    enum status result = run->result;
    if (result == STATUS_OK && run->found && run->best.index >= run->base.cut_low)
        run->found = false; /* cut off meanwhile: it was not committed, nobody may know it */
    if (result == STATUS_OK && !run->found) result = STATUS_NOT_FOUND;
    if (result == STATUS_OK) op->entry = run->best;
    op->err = run->err;
    if (result == STATUS_FAULTY) rlog_tell_damage(run->log, run->looked_at);
    rlog_read_job_end(run->log, &run->base);
    free(run);
    op->cb(op, result);
}
