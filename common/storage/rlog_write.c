/* Append and roll                             and when it fails
 * 1 rlog_append       in memory                -
 * 2 rlog_write_next   into the group commit,   held, cut pending: later
 *                     at the end of the turn,
 *                     unless the journal takes
 *                     it (rlog_journal.c)
 * 3 take              what stands behind the   cut meanwhile: less, or nothing
 *                     stored end, of one
 *                     segment only
 * 4 done              durable; index records   no room: the log is full, its owner closes it. What a
 *                     queued; owner hears      cut took away meanwhile is not told
 * 5 roll_start        the segment is full and  -
 *                     durable
 * 6 roll_work         index complete, synced;  no room: full
 *                     the next segment made
 * 7 roll_done         the next gets its first  cut meanwhile: its files are removed by the cut
 *                     byte
 * The order of 6 is why a torn tail can only be in the last segment. */
#include <stdlib.h>

#include "common/base/array.h"
#include "common/storage/rlog_inside.h"

struct roll_run {
    struct env_job job;
    struct rlog *log;
    struct seal_plan seal; /* of the full segment */
    uint64_t seal_target;
    struct segment_files full; /* closed by the job */
    struct index_head next;
    struct segment_files files;
    enum status result;
};

static size_t take(struct commit_member *m, struct env_file **file, uint64_t *position,
                   const struct slice **pieces);
static void done(struct commit_member *m, enum status result);
static void roll_work(struct env_job *job);
static void roll_done(struct env_job *job);

void rlog_write_init(struct rlog *l)
{
    l->stored_index = l->durable_index;
    l->member =
        (struct commit_member){ .take = take, .done = done, .is_elsewhere = l->is_elsewhere };
}

static void round_release(struct rlog *l)
{
    for (size_t i = 0; i < l->pieces_n; i++) buf_unref(l->piece_bufs[i]);
    l->pieces_n = 0;
}

void rlog_write_close(struct rlog *l)
{
    group_commit_remove(&l->member);
    round_release(l);
    free(l->pieces);
    free(l->piece_bufs);
    if (l->roll == NULL) return;
    segment_files_close(&l->roll->full);
    segment_files_close(&l->roll->files);
    record_run_close(&l->roll->seal.run);
    free(l->roll);
}

void rlog_set_cold(struct rlog *l, bool is_cold)
{
    l->member.is_cold = is_cold;
}

/* ---- full segments, in memory ---- */

uint64_t rlog_segment_bytes(const struct rlog *l)
{
    uint64_t bytes = l->options.segment_bytes;
    if (bytes == 0) bytes = l->shard->segment_bytes;
    return bytes == 0 || bytes > SEGMENT_BYTES_MAX ? SEGMENT_BYTES_MAX : bytes;
}

static void segment_next(struct rlog *l)
{
    struct segment *last = rlog_segment_last(l);
    segment_ensure_timestamp(last, env_wall_ms(l->env));
    struct index_head next = {
        .raft_group = l->meta.id.raft_group,
        .replica_id = l->meta.id.replica_id,
        .first_index = segment_end(last),
        .base_offset = last->offset_end,
        .term_before = l->last_term,
        .timestamp_max_before = last->timestamp_max_ms,
    };
    rlog_segment_push(l, segment_new(&next));
}

void rlog_roll_if_full(struct rlog *l, uint32_t length_bytes)
{
    const struct segment *last = rlog_segment_last(l);
    bool is_full = last->size_bytes >= rlog_segment_bytes(l) ||
                   last->size_bytes + length_bytes > SEGMENT_BYTES_LIMIT;
    if (last->n > 0 && is_full) segment_next(l);
}

void rlog_roll(struct rlog *l)
{
    if (rlog_segment_last(l)->n == 0) return;
    segment_next(l);
    rlog_dirty(l);
}

/* ---- 2 what the data lane does next ---- */

/* The segment that is written has its last byte, and all of it is stored. */
bool rlog_roll_waits(const struct rlog *l)
{
    return !l->is_full && l->writing != NULL && l->writing != rlog_segment_last(l) &&
           l->stored_index + 1 >= segment_end(l->writing);
}

static bool can_write(const struct rlog *l)
{
    return l->data == DATA_IDLE && !l->is_full && l->cut_index == 0 && l->writing != NULL &&
           l->stored_index + 1 < segment_end(l->writing);
}

static void roll_start(struct rlog *l);

void rlog_write_next(struct rlog *l)
{
    bool is_journaled = rlog_journal_next(l);
    if (l->data != DATA_IDLE || l->is_full || l->cut_index != 0) return;
    if (rlog_roll_waits(l)) {
        if (l->index == INDEX_IDLE && rlog_files_ready(l)) roll_start(l);
        return;
    }
    if (!can_write(l) || (is_journaled && !rlog_journal_flush_is_due(l))) return;
    if (!rlog_files_ready(l)) return;
    uint64_t bytes = is_journaled ? 0 : rlog_unwritten_bytes(l);
    const struct journal *j = l->shard->journal;
    l->member.medium_bytes = j != NULL && bytes > journal_append_bytes_max(j) ? bytes : 0;
    l->member.is_flush = is_journaled;
    if (bytes > journal_large_bytes(j))
        group_commit_add_large(l->shard->group_commit, &l->member);
    else
        group_commit_add(l->shard->group_commit, &l->member);
}

/* ---- 3 a round begins ---- */

static void pieces_room(struct rlog *l, size_t n)
{
    if (n <= l->pieces_capacity) return;
    l->pieces_capacity = 2 * n;
    ARRAY_RESIZE(l->pieces, l->pieces_capacity);
    ARRAY_RESIZE(l->piece_bufs, l->pieces_capacity);
}

static size_t take(struct commit_member *m, struct env_file **file, uint64_t *position,
                   const struct slice **pieces)
{
    struct rlog *l = CONTAINER_OF(m, struct rlog, member);
    if (!can_write(l)) {
        rlog_dirty(l); /* A log that yields its files waits for this round, and gets no done(). */
        return 0;
    }
    uint64_t first = l->stored_index + 1, end = segment_end(l->writing);
    pieces_room(l, end - first);
    for (uint64_t index = first; index < end; index++) {
        const struct tail_slot *slot = tail_at(&l->tail, index);
        l->pieces[l->pieces_n] = slot->entry.piece.slice;
        l->piece_bufs[l->pieces_n++] = buf_ref(slot->entry.piece.buf);
    }
    l->data = DATA_COMMIT;
    l->round_last = end - 1;
    l->handed_index = end - 1;
    *file = l->files.log;
    *position = tail_at(&l->tail, first)->position;
    *pieces = l->pieces;
    return l->pieces_n;
}

/* ---- 4 it is over ---- */

void rlog_made_durable(struct rlog *l, uint64_t index)
{
    if (index <= l->durable_index) return;
    uint64_t bytes = 0;
    for (uint64_t i = l->durable_index + 1; i <= index; i++)
        bytes += tail_at(&l->tail, i)->entry.length_bytes;
    rlog_journal_time_durable(l, index, bytes);
    l->shard->durable_bytes += bytes;
    l->shard->durable_entries += index - l->durable_index;
    l->durable_index = index;
    rlog_tail_changed(l);
    if (l->closing == NULL) l->events->on_durable(l->owner, index);
}

static void done(struct commit_member *m, enum status result)
{
    struct rlog *l = CONTAINER_OF(m, struct rlog, member);
    ASSERT(l->data == DATA_COMMIT);
    l->data = DATA_IDLE;
    round_release(l);
    rlog_dirty(l);
    if (result == STATUS_DISK_FULL) {
        if (!rlog_journal_postpone_flush(l)) rlog_stop_writing(l, l->durable_index + 1, result);
        return;
    }
    ASSERT(result == STATUS_OK);
    if (l->round_last <= l->stored_index) return; /* all of it was cut off meanwhile */
    uint64_t bytes = 0;
    for (uint64_t index = l->stored_index + 1; index <= l->round_last; index++)
        bytes += tail_at(&l->tail, index)->entry.length_bytes;
    l->stored_index = l->round_last;
    rlog_seal_queue(l, bytes);
    rlog_journal_stored(l);
    rlog_made_durable(l, l->stored_index);
}

/* ---- 5 roll ---- */

static void roll_start(struct rlog *l)
{
    struct roll_run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    ASSERT(segment_end(l->writing) == l->stored_index + 1);
    const struct segment *next = rlog_segment_at(l, l->stored_index + 1);
    ASSERT(!next->is_made);
    run->log = l;
    run->seal_target = l->stored_index;
    run->seal = rlog_seal_plan(l, l->stored_index, true);
    run->full = l->files;
    run->next = next->head;
    l->files = (struct segment_files){ 0 };
    l->roll = run;
    l->data = DATA_ROLL;
    env_spawn(l->env, &run->job, ENV_JOB_OTHER, roll_work, roll_done);
}

static void roll_work(struct env_job *job)
{
    struct roll_run *run = CONTAINER_OF(job, struct roll_run, job);
    run->result = seal_plan_work(&run->seal);
    if (run->result != STATUS_OK) return;
    run->result = segment_make(job->env, run->log->folder, &run->next, &run->files);
    if (run->result == STATUS_OK) segment_files_close(&run->full);
}

bool rlog_roll_makes(const struct rlog *l, uint64_t first_index)
{
    return l->roll != NULL && l->roll->next.first_index == first_index;
}

/* The segment that was made is in the log, or among the doomed if a cut came meanwhile. */
static struct segment *made_segment(struct rlog *l, uint64_t first_index)
{
    for (size_t i = 0; i < l->doomed_n; i++) {
        if (segment_first(l->doomed[i]) == first_index && !l->doomed[i]->is_made)
            return l->doomed[i];
    }
    struct segment *s = rlog_segment_at(l, first_index);
    ASSERT(segment_first(s) == first_index);
    return s;
}

static void roll_done(struct env_job *job)
{
    struct roll_run *run = CONTAINER_OF(job, struct roll_run, job);
    struct rlog *l = run->log;
    l->roll = NULL;
    l->data = DATA_IDLE;
    record_run_close(&run->seal.run);
    if (run->result == STATUS_OK) {
        struct segment *made = made_segment(l, run->next.first_index);
        made->is_made = true;
        l->files = run->files;
        l->writing = made;
        uint64_t target = run->seal_target < l->stored_index ? run->seal_target : l->stored_index;
        rlog_sealed(l, target, true);
    } else {
        l->files = run->full;
    }
    rlog_dirty(l);
    if (run->result != STATUS_OK) rlog_stop_writing(l, run->next.first_index, run->result);
    free(run);
}
