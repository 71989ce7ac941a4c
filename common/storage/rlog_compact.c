/* A compaction run                              and when it fails, or a crash comes
 * 1 rlog_compact_start  which segments: all that  -
 *                     were compacted before, and
 *                     full ones below an index
 * 2 learn_work        where each key stands last,  the map is full: what comes behind is the next
 *                     from the clean offset on     run's
 * 3 sift_work         some neighbours, not more    not enough room: given up, its file goes; crash:
 *                     than a segment's bytes, go   the file is named by no meta, and goes at the next
 *                     through the sieve into one   start
 *                     file, synced bit by bit; one
 *                     that loses nothing stays
 * 4 replace           the file takes the place of  crash before meta is durable: the old ones; after:
 *                     what it was made of, by a    the new one, and recovery removes the old
 *                     checkpoint that leaves X     retention took some of them: given up
 * 5                   3 with the next ones         -
 * The oldest are first: when a tombstone goes, what it deleted went before. The clean offset moves with
 * the last file only. Between two steps, which take some milliseconds, it rests as long as the step
 * took, and its jobs come behind all others at the disk.
 *
 * A purge skips step 2, takes only the segments that hold offsets below the purge offset, and leaves
 * the clean offset unchanged. A run that erases discarded offsets does the same with all its segments,
 * and does not read those that lose every record.
 *
 * Before a step of 2 or 3 reads a segment that was never compacted, the run asks its owner for the
 * aborted transactions there, one window of offsets at a time. Purges drop aborted batches too,
 * because nothing remembers them once their marker is behind the base. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/storage/compacted.h"
#include "common/storage/rlog_inside.h"
#include "common/storage/sieve.h"

enum { RECORDS_AT_ONCE = 512, STEP_BYTES = 1 << 20 };

enum compaction_stage { LEARN, SIFT, REPLACE, END };

struct compaction_run {
    struct rlog_compaction *op;
    struct rlog *log;
    struct env_timer next;
    enum compaction_stage stage;
    bool is_stopped;
    struct segment **inputs; /* each with a pin; NULL once it was replaced */
    size_t inputs_n;
    size_t group, group_end; /* these become one file */
    /* That is one file already, and nothing of it has gone so far: nothing is written. With the first
     * batch that changes it begins anew, and takes what stands before that one as it is. */
    bool stays;
    bool begins_anew;
    bool spares_last_record; /* the group ends with a record that may go once another follows */
    bool holds_tombstones;   /* the group keeps some that have expired */
    uint64_t whole_to;       /* offset */
    uint64_t clean_offset;   /* at the start */
    struct rlog_checkpoint_op checkpoint;
    struct aborted_set aborted; /* complete for the offsets [aborted_from, aborted_end) */
    uint64_t aborted_from, aborted_end;
    void (*work)(struct env_job *job); /* of the step that waits for them */

    /* the job's */
    struct env_job job;
    size_t at; /* the input that is read */
    struct segment_view view;
    uint64_t next_index, end_index;
    uint64_t next_offset, end_offset;
    struct key_map *keys;
    uint64_t keys_end;
    bool keys_are_full;
    struct sieve sieve;
    uint64_t place_end;         /* the batch that ends there stays, if need be empty */
    int64_t group_timestamp_ms; /* the largest of its inputs */
    struct compacted_writer writer;
    uint64_t records_before, records_after, closed_batches; /* of the group */
    struct rlog_range looked_at;
    uint64_t worked_us;
    enum status result;
};

static void on_next(struct env_timer *t);
static void learn_work(struct env_job *job);
static void sift_work(struct env_job *job);
static void on_worked(struct env_job *job);
static void replace(struct compaction_run *run);
static void on_replaced(struct rlog_checkpoint_op *op, enum status result);
static void finish(struct compaction_run *run, enum status result);
static void give_up_work(struct env_job *job);
static void on_given_up(struct env_job *job);

/* ---- 1 what ---- */

static void take_input(struct compaction_run *run, struct segment *s)
{
    s->pins++;
    run->inputs[run->inputs_n++] = s;
}

static void leave_input(struct compaction_run *run, size_t i)
{
    if (run->inputs[i] == NULL) return;
    run->inputs[i]->pins--;
    run->inputs[i] = NULL;
    rlog_dirty(run->log); /* its files may wait for that */
}

/* Full and sealed, all of it below the index. */
static bool may_take(const struct rlog *l, const struct segment *s, uint64_t below_index)
{
    return l->writing != NULL && segment_end(s) <= segment_first(l->writing) &&
           segment_end(s) <= below_index;
}

void rlog_compact_start(struct rlog *l, struct rlog_compaction *c)
{
    ASSERT(l->closing == NULL);
    ASSERT(l->compaction == NULL);
    struct siphash_secret secret;
    struct compaction_run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    env_random(l->env, &secret, sizeof secret);
    run->op = c;
    run->log = l;
    run->keys = key_map_new(secret, c->keys_max);
    run->clean_offset = run->keys_end = l->clean_offset;
    run->inputs = calloc(l->compacted_n + l->segments_n, sizeof *run->inputs);
    ASSERT(run->inputs != NULL);
    for (size_t i = 0; i < l->compacted_n; i++) take_input(run, l->compacted[i]);
    for (size_t i = 0; i < l->segments_n && may_take(l, l->segments[i], c->below_index); i++)
        take_input(run, l->segments[i]);
    c->log = l;
    c->err.text[0] = '\0';
    memset(&c->tally, 0, sizeof c->tally);
    l->compaction = run;
    env_timer_start_us(l->env, &run->next, 0, on_next);
}

void rlog_compact_stop(struct rlog_compaction *c)
{
    struct compaction_run *run = c->log->compaction;
    if (run == NULL || run->op != c) return;
    run->is_stopped = true;
    /* The pause is as long as the last job took, which can be a whole disk outage. */
    if (env_timer_is_running(&run->next)) env_timer_start_us(run->log->env, &run->next, 0, on_next);
}

static void run_free(struct compaction_run *run)
{
    env_timer_stop(run->log->env, &run->next);
    compacted_writer_close(&run->writer);
    key_map_free(run->keys);
    free(run->aborted.rows);
    free(run->inputs);
    free(run);
}

void rlog_compact_close(struct rlog *l)
{
    if (l->compaction != NULL) run_free(l->compaction);
    l->compaction = NULL;
}

/* ---- steps ---- */

/* Learning a large log takes longer than retention waits, and nothing is written yet. */
static void leave_dropped(struct compaction_run *run)
{
    while (run->group < run->inputs_n && run->inputs[run->group]->is_dropped)
        leave_input(run, run->group++);
}

/* Somebody ends it, or retention took what it was to write anew. */
static bool must_end(const struct compaction_run *run)
{
    if (run->is_stopped || run->log->closing != NULL) return true;
    for (size_t i = run->group; i < run->inputs_n; i++)
        if (run->inputs[i]->is_dropped) return true;
    return false;
}

static void read_input(struct compaction_run *run, size_t i)
{
    run->at = i;
    run->view = rlog_view(run->log, run->inputs[i]);
    run->next_index = segment_first(run->inputs[i]);
    run->end_index = segment_end(run->inputs[i]);
    run->next_offset = run->view.head.base_offset;
    run->end_offset = run->inputs[i]->offset_end;
}

/* Whether the run can tell if the input's batch at this offset is aborted. */
static bool knows_aborted(const struct compaction_run *run, uint64_t offset)
{
    if (run->op->find_aborted == NULL || run->view.generation > 0) return true;
    return run->aborted_from <= offset && offset < run->aborted_end;
}

static void step(struct compaction_run *run, void (*work)(struct env_job *job))
{
    run->work = work;
    if (knows_aborted(run, run->next_offset))
        env_spawn(run->log->env, &run->job, ENV_JOB_IDLE, work, on_worked);
    else
        run->op->find_aborted(run->op, run->next_offset);
}

void rlog_compact_take_aborted(struct rlog_compaction *c, enum status result,
                               struct aborted_txn *take_rows, size_t n, uint64_t end_offset)
{
    struct compaction_run *run = c->log->compaction;
    free(run->aborted.rows);
    run->aborted = (struct aborted_set){ .rows = take_rows, .n = n };
    if (run->is_stopped || run->log->closing != NULL) result = STATUS_CANCELED;
    if (result != STATUS_OK) {
        err_set(&c->err, "%s: cannot read the aborted-transaction index: %s", run->view.folder,
                status_text(result));
        finish(run, result);
        return;
    }
    ASSERT(end_offset > run->next_offset);
    aborted_set_sort(&run->aborted);
    run->aborted_from = run->next_offset;
    run->aborted_end = end_offset;
    step(run, run->work);
}

static bool is_purge(const struct compaction_run *run)
{
    return run->op->purge_offset != 0;
}

static bool ignores_keys(const struct compaction_run *run)
{
    return is_purge(run) || run->op->discarded != NULL;
}

/* Whether the run erases every record in [from, end). */
static bool erases_all(const struct compaction_run *run, uint64_t from, uint64_t end)
{
    return run->op->discarded != NULL &&
           offset_set_count(run->op->discarded, from, end) == end - from;
}

/* At most so many of its bytes reach the new file. */
static uint64_t surviving_bytes(const struct compaction_run *run, const struct segment *s)
{
    return erases_all(run, s->head.base_offset, s->offset_end) ? 0 : s->size_bytes;
}

/* Where no record survives, no record's age is blurred. */
static bool joins_group(const struct compaction_run *run, uint64_t bytes, const struct segment *s)
{
    if (erases_all(run, run->inputs[run->group]->head.base_offset, s->offset_end)) return true;
    return bytes + surviving_bytes(run, s) <= rlog_segment_bytes(run->log) &&
           compacted_same_period(&run->log->options, run->group_timestamp_ms, s->timestamp_max_ms);
}

/* A segment whose delete horizon has passed is rewritten even if it loses nothing: its header must
 * name the next horizon, or it would be due for ever. */
static bool may_stay(const struct compaction_run *run, const struct segment *s)
{
    if (!ignores_keys(run) && s->delete_horizon_ms == DELETE_HORIZON_AT_NEXT_RECORD)
        return s->offset_end >= run->op->last_stable_offset;
    return s->generation > 0 && (ignores_keys(run) || s->delete_horizon_ms >= run->op->now_ms);
}

/* The next ones that fit into one file. */
static void begin_group(struct compaction_run *run)
{
    uint64_t bytes = 0;
    size_t i = run->group;
    run->group_timestamp_ms = -1;
    for (; i < run->inputs_n && (i == run->group || joins_group(run, bytes, run->inputs[i])); i++) {
        bytes += surviving_bytes(run, run->inputs[i]);
        if (run->inputs[i]->timestamp_max_ms > run->group_timestamp_ms)
            run->group_timestamp_ms = run->inputs[i]->timestamp_max_ms;
    }
    run->group_end = i;
    run->place_end = run->inputs[i - 1]->offset_end;
    run->stays = i == run->group + 1 && may_stay(run, run->inputs[run->group]);
    run->begins_anew = false;
    run->sieve.log_end_offset = run->place_end == run->op->last_stable_offset ? run->place_end : 0;
    run->spares_last_record = run->holds_tombstones = false;
    run->whole_to = 0;
    run->records_before = run->records_after = run->closed_batches = 0;
    read_input(run, run->group);
}

/* All keys are known that this run will know: what stands behind them stays as it is. */
static void begin_to_sift(struct compaction_run *run)
{
    uint64_t end = is_purge(run) ? run->op->purge_offset : run->keys_end;
    if (run->op->discarded != NULL && !is_purge(run)) end = UINT64_MAX;
    while (run->inputs_n > run->group && run->inputs[run->inputs_n - 1]->head.base_offset >= end)
        leave_input(run, --run->inputs_n);
    run->sieve = (struct sieve){ .aborted = &run->aborted,
                                 .keys = run->keys,
                                 .keys_end = ignores_keys(run) ? 0 : run->keys_end,
                                 .purge_offset = run->op->purge_offset,
                                 .discarded = run->op->discarded,
                                 .now_ms = run->op->now_ms,
                                 .delete_retention_ms = run->op->delete_retention_ms,
                                 .hold_offset = run->op->hold.offset,
                                 .hold_ms = run->op->hold.max_ms };
    run->stage = SIFT;
    if (run->inputs_n > run->group) begin_group(run);
}

static void learn_next(struct compaction_run *run)
{
    size_t i = run->view.env == NULL ? 0 : run->at;
    if (run->view.env != NULL && run->next_index == run->end_index) i++;
    if (i < run->group) i = run->group;
    while (i < run->inputs_n && run->inputs[i]->offset_end <= run->clean_offset) i++;
    if (i == run->inputs_n || run->keys_are_full || ignores_keys(run)) {
        begin_to_sift(run);
        env_timer_start_us(run->log->env, &run->next, 0, on_next);
        return;
    }
    if (run->view.env == NULL || i != run->at) read_input(run, i);
    step(run, learn_work);
}

static void sift_next(struct compaction_run *run)
{
    if (run->group == run->inputs_n) {
        finish(run, STATUS_OK);
        return;
    }
    if (run->begins_anew)
        read_input(run, run->group);
    else if (run->next_index == run->end_index)
        read_input(run, run->at + 1);
    run->begins_anew = false;
    step(run, sift_work);
}

static void on_next(struct env_timer *t)
{
    struct compaction_run *run = CONTAINER_OF(t, struct compaction_run, next);
    if (run->stage == LEARN) leave_dropped(run);
    if (must_end(run)) {
        finish(run, STATUS_CANCELED);
        return;
    }
    switch (run->stage) {
    case LEARN: learn_next(run); return;
    case SIFT: sift_next(run); return;
    case REPLACE: replace(run); return;
    case END: break;
    }
    UNREACHABLE();
}

static void on_worked(struct env_job *job)
{
    struct compaction_run *run = CONTAINER_OF(job, struct compaction_run, job);
    if (run->result == STATUS_FAULTY) rlog_tell_damage(run->log, run->looked_at);
    if (run->result != STATUS_OK && run->op->err.text[0] == '\0')
        env_failure_explain(job->env, run->result, run->log->folder, &run->op->err);
    if (run->result != STATUS_OK)
        finish(run, run->result);
    else
        env_timer_start_us(run->log->env, &run->next, must_end(run) ? 0 : run->worked_us, on_next);
}

/* ---- 2, 3 the jobs: an input's batches, some at a time ---- */

typedef enum status (*take_batch)(struct compaction_run *run, const struct record_batch *batch);

/* Of old segments a start has seen the ends at most: offsets must rise from the one to the other. */
static enum status check_offset(struct compaction_run *run, uint64_t index,
                                const struct index_record *record)
{
    bool rises = record->offset >= run->next_offset, is_last = index + 1 == run->end_index;
    if (record->type == ENTRY_BATCH) run->next_offset = record->offset + record->count;
    if (rises &&
        (is_last ? run->next_offset == run->end_offset : run->next_offset <= run->end_offset))
        return STATUS_OK;
    char path[STORAGE_PATH_SIZE];
    segment_view_path(path, &run->view, SEGMENT_LOG);
    err_set(&run->op->err, "%s at %" PRIu32 ": the batch's offsets are out of order", path,
            record->position);
    return STATUS_FAULTY;
}

static enum status take_batches(struct compaction_run *run, const struct index_record *records,
                                size_t n, struct slice bytes, take_batch take)
{
    enum status s = STATUS_OK;
    for (size_t i = 0; i < n && s == STATUS_OK; i++) {
        struct record_batch b;
        size_t at = records[i].position - records[0].position;
        s = record_batch_view(slice_of(bytes.at + at, bytes.n - at), &b);
        ASSERT(s == STATUS_OK); /* it was checked against its record */
        s = check_offset(run, run->next_index + i, &records[i]);
        if (s == STATUS_OK && records[i].type == ENTRY_BATCH) s = take(run, &b);
    }
    return s;
}

static enum status read_some(struct compaction_run *run, struct segment_files *files, size_t *bytes,
                             take_batch take)
{
    struct index_record records[RECORDS_AT_ONCE];
    struct buf *batches;
    uint64_t from = run->next_index, left = run->end_index - from;
    size_t n = left < RECORDS_AT_ONCE ? left : RECORDS_AT_ONCE, wanted = 0;
    run->looked_at = (struct rlog_range){ from, from + n };
    enum status s = segment_read_records(&run->view, files->index, from, n, records, &run->op->err);
    if (s != STATUS_OK) return s;
    while (wanted < n &&
           (wanted == 0 || (*bytes < STEP_BYTES && knows_aborted(run, records[wanted].offset))))
        *bytes += records[wanted++].length_bytes;
    run->looked_at.end = from + wanted;
    s = segment_read_batches(&run->view, files->log, from, records, wanted, &batches,
                             &run->op->err);
    if (s != STATUS_OK) return s;
    s = take_batches(run, records, wanted, buf_slice(batches), take);
    buf_unref(batches);
    run->next_index += wanted;
    return s;
}

static enum status read_step(struct compaction_run *run, take_batch take)
{
    struct segment_files files;
    size_t bytes = 0;
    if (run->end_offset < run->place_end && erases_all(run, run->next_offset, run->end_offset)) {
        run->next_index = run->end_index;
        return STATUS_OK;
    }
    enum status s = segment_view_open(&run->view, ENV_OPEN_READ, &files);
    run->looked_at = (struct rlog_range){ run->next_index, run->next_index + 1 };
    if (s != STATUS_OK) return segment_unopened(&run->view, s, &run->op->err);
    while (s == STATUS_OK && run->next_index < run->end_index && bytes < STEP_BYTES &&
           !run->keys_are_full && knows_aborted(run, run->next_offset))
        s = read_some(run, &files, &bytes, take);
    segment_files_close(&files);
    return s;
}

static enum status learn_one(struct compaction_run *run, const struct record_batch *batch)
{
    uint64_t end = (uint64_t)record_batch_offset_end(batch);
    if (end <= run->clean_offset || run->keys_are_full) return STATUS_OK;
    if (aborted_set_has(&run->aborted, batch)) {
        run->keys_end = end;
        return STATUS_OK;
    }
    enum status s = sieve_learn(run->keys, batch, run->clean_offset, &run->keys_end);
    run->keys_are_full = run->keys_end < end;
    return s;
}

static void learn_work(struct env_job *job)
{
    struct compaction_run *run = CONTAINER_OF(job, struct compaction_run, job);
    uint64_t begun_us = env_clock_us(job->env);
    run->result = read_step(run, learn_one);
    run->worked_us = env_clock_us(job->env) - begun_us;
}

static enum status sift_one(struct compaction_run *run, const struct record_batch *batch)
{
    struct sieved out;
    struct record_batch less = *batch;
    if (run->begins_anew) return STATUS_OK; /* the rest of this step */
    if ((uint64_t)batch->base_offset < run->whole_to) return compacted_add(&run->writer, batch);
    bool keep_place = (uint64_t)record_batch_offset_end(batch) == run->place_end;
    enum status s = sieve_batch(&run->sieve, batch, keep_place, &out);
    if (s != STATUS_OK) {
        err_set(&run->op->err, "%s: cannot compact the batch at offset %lld: %s", run->view.folder,
                (long long)batch->base_offset, status_text(s));
        return s;
    }
    if (run->stays && out.kind != SIEVED_WHOLE) {
        run->stays = false;
        run->begins_anew = true;
        run->whole_to = (uint64_t)batch->base_offset;
        buf_unref(out.batch);
        return STATUS_OK;
    }
    run->spares_last_record |= sieve_spares_last_record(&run->sieve, batch);
    run->holds_tombstones |= out.kept_n > 0 && sieve_holds(&run->sieve, batch);
    run->records_before += out.records_n;
    run->records_after += out.kept_n;
    run->closed_batches += out.is_closed_to_us;
    if (out.kind == SIEVED_GONE || run->stays) return STATUS_OK;
    if (out.kind == SIEVED_LESS) s = record_batch_view(buf_slice(out.batch), &less);
    ASSERT(s == STATUS_OK);
    s = compacted_add(&run->writer, &less);
    buf_unref(out.batch);
    return s;
}

static enum status begin_file(struct compaction_run *run)
{
    struct segment_view v = run->view; /* of the group's first */
    v.generation++;
    v.head.term_before = 0;
    v.head.timestamp_max_before = -1;
    enum status s = compacted_begin(&run->writer, &v);
    run->writer.horizon_min_ms = ignores_keys(run) ? 0 : run->op->now_ms;
    return s;
}

/* Raft's own entries may have been all there was. */
static enum status end_file(struct compaction_run *run)
{
    if (run->stays) return STATUS_OK;
    if (run->writer.segment->n == 0) {
        compacted_give_up(&run->writer);
        return STATUS_OK;
    }
    ASSERT(run->writer.segment->offset_end == run->place_end);
    int64_t recheck_at_ms = run->op->now_ms + run->op->hold.recheck_ms;
    if (run->holds_tombstones && recheck_at_ms < run->writer.segment->delete_horizon_ms)
        run->writer.segment->delete_horizon_ms = recheck_at_ms;
    if (run->spares_last_record && run->writer.segment->delete_horizon_ms == INT64_MAX)
        run->writer.segment->delete_horizon_ms = DELETE_HORIZON_AT_NEXT_RECORD;
    segment_ensure_timestamp(run->writer.segment, run->group_timestamp_ms);
    return compacted_end(&run->writer); /* its name becomes durable with partition.meta's */
}

/* Others wait for the last bytes of the disk, and this has time. */
static enum status leave_room(struct compaction_run *run)
{
    struct env_disk disk;
    const struct segment_view *v = &run->view;
    if (run->stays || env_path_disk(v->env, v->folder, &disk) != STATUS_OK ||
        disk.free_bytes >= run->op->leaves_bytes)
        return STATUS_OK;
    err_set(&run->op->err,
            "%s: compaction would leave fewer than %" PRIu64 " bytes free on the disk", v->folder,
            run->op->leaves_bytes);
    return STATUS_DISK_FULL;
}

static bool group_is_done(const struct compaction_run *run)
{
    if (run->begins_anew) return false;
    if (run->stays && is_purge(run) && run->next_offset >= run->op->purge_offset) return true;
    return run->at + 1 == run->group_end && run->next_index == run->end_index;
}

static void sift_work(struct env_job *job)
{
    struct compaction_run *run = CONTAINER_OF(job, struct compaction_run, job);
    uint64_t begun_us = env_clock_us(job->env);
    bool is_first = run->at == run->group && run->next_index == run->view.head.first_index;
    run->keys_are_full = false;
    run->result = leave_room(run);
    if (run->result == STATUS_OK && is_first && !run->stays) run->result = begin_file(run);
    if (run->result == STATUS_OK) run->result = read_step(run, sift_one);
    if (run->result == STATUS_OK) run->result = compacted_flush(&run->writer);
    if (run->result == STATUS_OK && group_is_done(run)) {
        run->result = end_file(run);
        run->stage = REPLACE;
    }
    run->worked_us = env_clock_us(job->env) - begun_us;
}

/* ---- 4 replace ---- */

bool compaction_list(const struct rlog *l, const struct compaction_run *run, struct segment **out,
                     size_t *n)
{
    const struct segment *first = run->inputs[run->group];
    struct segment *made = run->writer.segment;
    uint64_t begin = segment_first(first), end = segment_end(run->inputs[run->group_end - 1]);
    *n = 0;
    for (size_t i = run->group; i < run->group_end; i++)
        if (run->inputs[i]->is_dropped) return false;
    for (size_t i = 0; i < l->compacted_n && segment_first(l->compacted[i]) < begin; i++)
        out[(*n)++] = l->compacted[i];
    if (run->stays) out[(*n)++] = run->inputs[run->group];
    if (made != NULL) out[(*n)++] = made;
    for (size_t i = 0; i < l->compacted_n; i++)
        if (segment_first(l->compacted[i]) >= end) out[(*n)++] = l->compacted[i];
    return true;
}

size_t compaction_takes(const struct compaction_run *run)
{
    size_t n = 0;
    for (size_t i = run->group; i < run->group_end; i++) n += run->inputs[i]->generation == 0;
    return n;
}

uint64_t compaction_clean_offset(const struct compaction_run *run)
{
    bool is_last = run->group_end == run->inputs_n;
    return is_last ? run->keys_end : run->log->clean_offset;
}

static void next_group(struct compaction_run *run)
{
    run->group = run->group_end;
    run->stage = SIFT;
    if (run->group < run->inputs_n) begin_group(run);
    env_timer_start_us(run->log->env, &run->next, 0, on_next);
}

/* Where the last one stays it is the clean offset alone that moves. */
static void replace(struct compaction_run *run)
{
    if (run->stays && compaction_clean_offset(run) == run->log->clean_offset) {
        leave_input(run, run->group);
        next_group(run);
        return;
    }
    if (!run->op->may_replace(run->op)) {
        finish(run, STATUS_CANCELED);
        return;
    }
    run->checkpoint = (struct rlog_checkpoint_op){ .cb = on_replaced, .compaction = run };
    rlog_checkpoint_start(run->log, &run->checkpoint);
}

static void count_group(struct compaction_run *run)
{
    struct rlog_compaction *op = run->op;
    for (size_t i = run->group; i < run->group_end; i++) {
        op->tally.segments++;
        op->tally.bytes_before += run->inputs[i]->size_bytes;
        leave_input(run, i);
    }
    if (run->writer.segment != NULL) op->tally.bytes_after += run->writer.segment->size_bytes;
    op->tally.records_before += run->records_before;
    op->tally.records_after += run->records_after;
    op->tally.closed_batches += run->closed_batches;
}

static void on_replaced(struct rlog_checkpoint_op *op, enum status result)
{
    struct compaction_run *run = CONTAINER_OF(op, struct compaction_run, checkpoint);
    if (result != STATUS_OK) {
        finish(run, result);
        return;
    }
    if (run->stays)
        leave_input(run, run->group);
    else
        count_group(run);
    run->writer.segment = NULL; /* the log's */
    compacted_writer_close(&run->writer);
    run->op->on_replaced(run->op);
    next_group(run);
}

/* ---- the end ---- */

static void end(struct compaction_run *run)
{
    struct rlog_compaction *op = run->op;
    struct rlog *l = run->log;
    enum status result = run->result;
    for (size_t i = 0; i < run->inputs_n; i++) leave_input(run, i);
    l->compaction = NULL;
    run_free(run);
    rlog_dirty(l);
    op->cb(op, result);
}

static void finish(struct compaction_run *run, enum status result)
{
    run->stage = END;
    run->result = result;
    if (run->writer.segment == NULL)
        end(run);
    else
        env_spawn(run->log->env, &run->job, ENV_JOB_OTHER, give_up_work, on_given_up);
}

static void give_up_work(struct env_job *job)
{
    struct compaction_run *run = CONTAINER_OF(job, struct compaction_run, job);
    compacted_give_up(&run->writer);
}

static void on_given_up(struct env_job *job)
{
    end(CONTAINER_OF(job, struct compaction_run, job));
}
