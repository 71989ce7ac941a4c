/* Cut at entry t                                and what a crash there leaves
 * 1 rlog_cut         memory: as if t had never  the old log
 *                    been; nothing if t is not
 *                    on disk
 * 2 rlog_cut_next    running writes of log and  the old log
 *                    index, reads begun before
 *                    the cut: waited for
 * 3 cut_start        the hard state's durable   the old log: longer than what was promised, fine.
 *                    end is below t, durably    Without this step a healthy replica that was cut
 *                                               would look as if it had lost data
 * 4 cut_work         later segments, newest     a log without index: must fit (recovery rebuilds it),
 *                    first, index before log,   or a shorter log of whole segments
 *                    folder synced after each
 * 5                  index of t's segment to t, entries >= t unsealed: recovery reads them as a tail,
 *                    synced                     and raft cuts them again
 * 6                  log to t, synced           -
 * 7 cut_done         new entries may be written -
 * Without the order of 5, 6, 7 a crash can leave the header of a new entry on the body of an old one,
 * under a checksum that holds. On a full copy-on-write file system 5 and 6 can fail, and a file may not
 * open. The log then stops writing, and its owner opens it again as after a crash at that step. */
#include <stdlib.h>

#include "common/storage/rlog_inside.h"

struct cut_run {
    struct rlog *log;
    struct hard_state_put put;
    struct env_job job;
    uint64_t index; /* t */
    uint64_t position;
    uint64_t segment_first;
    struct segment **doomed; /* oldest cut first; in each cut newest first */
    size_t doomed_n;
    struct segment_files files; /* of t's segment, open when it is done */
    enum status result;
};

static void cut_start(struct rlog *l);
static void cut_on_promised(struct hard_state_put *put);
static void cut_work(struct env_job *job);
static void cut_done(struct env_job *job);

void rlog_cut_close(struct rlog *l)
{
    struct cut_run *run = l->cut;
    if (run == NULL) return;
    for (size_t i = 0; i < run->doomed_n; i++) free(run->doomed[i]);
    free(run->doomed);
    free(run);
    l->cut = NULL;
}

/* ---- 1 memory ---- */

/* The first entry that goes: its place is the log's new end. In memory, but for a cut deeper than
 * anything raft should ask for. */
static struct index_record record_at(const struct rlog *l, uint64_t index)
{
    const struct tail_slot *slot = tail_at(&l->tail, index);
    if (slot != NULL) return index_record_of(&slot->entry, slot->position);

    char path[STORAGE_PATH_SIZE];
    struct env_file *file;
    struct err err = { "" };
    struct index_record record;
    struct segment_view v = rlog_view(l, rlog_segment_at(l, index));
    segment_path(path, v.folder, v.head.first_index, SEGMENT_INDEX);
    enum status s = env_file_open(l->env, path, ENV_OPEN_READ, &file);
    if (s != STATUS_OK)
        env_fatal(l->env, "%s: cannot be read (%s)", path, env_failure_reason(l->env, s));
    s = segment_read_records(&v, file, index, 1, &record, &err);
    env_file_close(file);
    if (s != STATUS_OK) env_fatal(l->env, "cannot truncate the log: %s", err.text);
    return record;
}

static bool being_made(const struct rlog *l, const struct segment *s)
{
    return l->data == DATA_ROLL && !s->is_made && rlog_roll_makes(l, segment_first(s));
}

/* Segments that begin behind t leave the log. Their files, if there are any, go with the cut of the
 * disk. */
static void doom_segments(struct rlog *l, uint64_t index)
{
    while (l->segments_n > 1 && segment_first(rlog_segment_last(l)) > index) {
        struct segment *s = l->segments[--l->segments_n];
        if (s->is_made || being_made(l, s))
            segments_push(&l->doomed, &l->doomed_n, &l->doomed_capacity, s);
        else
            segment_free(s);
    }
}

static void shorten(uint64_t *index, uint64_t last)
{
    if (*index > last) *index = last;
}

/* What stands on disk at t or behind it has to go. */
static void mark_for_disk(struct rlog *l, uint64_t index, uint32_t position)
{
    if (index > l->handed_index) return;
    if (l->cut_index != 0 && l->cut_index <= index) return;
    l->cut_index = index;
    l->cut_position = position;
    l->cut_segment_first = segment_first(rlog_segment_last(l));
    l->cut_generation++;
    rlog_read_note_cut(l, index);
}

void rlog_cut(struct rlog *l, uint64_t index)
{
    ASSERT(l->closing == NULL);
    ASSERT(index > l->meta.base_index && index <= l->last_index);
    ASSERT(index > l->meta.checkpoint.index);
    ASSERT(index > l->released_index);
    struct index_record first = record_at(l, index);
    if (index <= l->durable_index) rlog_journal_before_cut(l);
    doom_segments(l, index);
    struct segment *s = rlog_segment_last(l);
    s->n = index - segment_first(s);
    s->size_bytes = first.position;
    if (s->barrier_bytes > s->size_bytes) s->barrier_bytes = s->size_bytes;
    if (s->state_bytes > s->size_bytes) s->state_bytes = s->size_bytes;
    s->offset_end = first.offset;
    rlog_count_size(l);

    annals_cut(&l->meta.annals, index);
    tail_cut(&l->tail, index);
    l->last_index = index - 1;
    l->last_term = rlog_term(l, l->last_index);
    l->offset_end = first.offset;
    shorten(&l->durable_index, l->last_index);
    shorten(&l->stored_index, l->last_index);
    shorten(&l->journal.frame_last, l->last_index);
    shorten(&l->indexed_index, l->last_index);
    shorten(&l->sealed_index, l->last_index);
    shorten(&l->round_last, l->last_index);
    shorten(&l->seal_target, l->last_index);
    /* no record is waited for any more: else its timer would ring in every turn */
    if (l->indexed_index == l->stored_index) l->queued_since_us = 0;
    if (l->sealed_index == l->stored_index) l->unsealed_since_us = 0;
    mark_for_disk(l, index, first.position);
    rlog_tail_changed(l);
    rlog_dirty(l);
}

/* ---- 2 nothing else runs ---- */

void rlog_cut_next(struct rlog *l)
{
    if (l->cut_index == 0 || l->data != DATA_IDLE || l->index != INDEX_IDLE) return;
    if (l->journal.member.is_in_frame) return;
    if (rlog_reads_older_than_cut(l) || !rlog_files_ready(l)) return;
    cut_start(l);
}

/* ---- 3 the promise ---- */

static void cut_start(struct rlog *l)
{
    struct cut_run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    *run = (struct cut_run){
        .log = l,
        .index = l->cut_index,
        .position = l->cut_position,
        .segment_first = l->cut_segment_first,
        .doomed = l->doomed,
        .doomed_n = l->doomed_n,
        .files = l->files,
    };
    if (l->writing == NULL || segment_first(l->writing) != run->segment_first)
        segment_files_close(&run->files);
    l->files = (struct segment_files){ 0 };
    l->writing = NULL;
    l->doomed = NULL;
    l->doomed_n = l->doomed_capacity = 0;
    l->handed_index = run->index - 1;
    l->cut_index = 0;
    l->cut = run;
    l->data = DATA_CUT;

    const struct rlog_id *id = &l->meta.id;
    struct hard_state_value value;
    enum status s = hard_state_get(l->shard->hard_state, id->raft_group, id->replica_id, &value);
    if (s != STATUS_OK) {
        env_spawn(l->env, &run->job, ENV_JOB_OTHER, cut_work, cut_done);
        return;
    }
    /* also if it is below t already: a vote may have lowered it, and still be on its way to the disk */
    if (value.durable_end >= run->index) value.durable_end = run->index - 1;
    hard_state_put(l->shard->hard_state, id->raft_group, id->replica_id, value, &run->put,
                   cut_on_promised);
}

static void cut_on_promised(struct hard_state_put *put)
{
    struct cut_run *run = CONTAINER_OF(put, struct cut_run, put);
    env_spawn(run->log->env, &run->job, ENV_JOB_OTHER, cut_work, cut_done);
}

/* ---- 4 to 6 the disk ---- */

/* Never longer: what stands before the cut may have found no room, and an index is believed as far as it goes. */
static enum status cut_file(struct env *env, struct env_file *file, const char *path,
                            uint64_t size_bytes)
{
    uint64_t now_bytes;
    bool is_short = env_file_size(file, &now_bytes) == STATUS_OK && now_bytes <= size_bytes;
    enum status s = is_short ? STATUS_OK : durable_truncate(env, file, path, size_bytes);
    if (s == STATUS_OK) durable_sync(env, file, path);
    return s;
}

static void cut_work(struct env_job *job)
{
    struct cut_run *run = CONTAINER_OF(job, struct cut_run, job);
    const char *folder = run->log->folder;
    char path[STORAGE_PATH_SIZE];
    for (size_t i = 0; i < run->doomed_n; i++)
        segment_remove(job->env, folder, segment_first(run->doomed[i]));

    if (run->files.log == NULL)
        run->result =
            segment_files_open(job->env, folder, run->segment_first, ENV_OPEN_WRITE, &run->files);
    segment_path(path, folder, run->segment_first, SEGMENT_INDEX);
    if (run->result == STATUS_OK)
        run->result = cut_file(job->env, run->files.index, path,
                               index_position(run->segment_first, run->index));
    segment_path(path, folder, run->segment_first, SEGMENT_LOG);
    if (run->result == STATUS_OK)
        run->result = cut_file(job->env, run->files.log, path, run->position);
}

/* ---- 7 the log goes on ---- */

static void cut_done(struct env_job *job)
{
    struct cut_run *run = CONTAINER_OF(job, struct cut_run, job);
    struct rlog *l = run->log;
    struct segment *s = rlog_segment_at(l, run->segment_first);
    for (size_t i = 0; i < l->doomed_n && (s == NULL || segment_first(s) != run->segment_first);
         i++)
        s = l->doomed[i]; /* a deeper cut came meanwhile and takes it too */
    ASSERT(s != NULL && segment_first(s) == run->segment_first);
    l->writing = s;
    l->files = run->files;
    l->data = DATA_IDLE;
    l->index_suspect = l->index_suspect >= run->index ? 0 : l->index_suspect;
    l->cut = NULL;
    rlog_journal_after_cut(l);
    if (run->result != STATUS_OK) rlog_files_fail(l, run->result);
    for (size_t i = 0; i < run->doomed_n; i++) segment_free(run->doomed[i]);
    free(run->doomed);
    free(run);
    rlog_dirty(l);
}
