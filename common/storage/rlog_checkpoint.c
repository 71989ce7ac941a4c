/* X moves                                      and when it fails, or a crash comes
 * 1 rlog_checkpoint_start  waits its turn      -
 * 2 checkpoint_work   the index up to X is     no room: DISK_FULL, nothing has changed
 *                     complete and synced
 * 3                   the state file is read   missing: our own bug or rot; INVALID, nothing changed;
 *                     for its checksum         the same with more terms than meta can name
 * 4                   meta, durable            crash before: the old X; after: the new one, and
 *                                              recovery drops what is below its base
 * 5 checkpoint_done   facts; owner hears, and  -
 *                     steps RAFT_SNAPSHOT
 * 6 trim_work         dropped segments are     crash: recovery goes on
 *                     unlinked, oldest first,
 *                     when no reader is left;
 *                     the older state file too
 * What a compaction made takes its place in the same way: X stays, and meta names other segments. */
#include <stdio.h>
#include <stdlib.h>

#include "common/storage/compacted.h"
#include "common/storage/rlog_inside.h"

/* Segments that one job unlinks. Each takes two syncs of the folder and the time to free a gigabyte, and who
 * waits behind it may be a log that is written to and needs its next file. */
enum { TRIM_SEGMENTS = 4 };

struct checkpoint_run {
    struct rlog_checkpoint_op *op;
    struct list node;
    struct rlog *log;
    uint64_t drop_below_offset; /* what drop_below_index meant when it was said */
    struct env_job job;
    struct seal_plan seal;
    bool seals;
    struct replica_meta meta;   /* what it becomes; a copy */
    struct segment **compacted; /* likewise */
    size_t compacted_n;
    size_t dropped_n; /* of the raft log's segments, from the oldest */
    enum status result;
};

struct trim_run {
    struct env_job job;
    struct rlog *log;
    size_t n; /* of log->dropped */
    struct {
        uint64_t first_index;
        uint32_t generation;
    } *names;
    char state[64];
};

static void checkpoint_work(struct env_job *job);
static void checkpoint_done(struct env_job *job);
static void trim_work(struct env_job *job);
static void trim_done(struct env_job *job);

static void run_free(struct checkpoint_run *run)
{
    if (run == NULL) return;
    record_run_close(&run->seal.run);
    replica_meta_close(&run->meta);
    free(run->compacted);
    free(run);
}

static void trim_free(struct trim_run *trim)
{
    if (trim == NULL) return;
    free(trim->names);
    free(trim);
}

void rlog_checkpoint_close(struct rlog *l)
{
    LIST_FOR_EACH_SAFE(node, &l->checkpoints)
    {
        list_remove(node);
        run_free(LIST_ENTRY(node, struct checkpoint_run, node));
    }
    run_free(l->checkpoint);
    l->checkpoint = NULL;
    trim_free(l->trim);
    l->trim = NULL;
}

/* ---- 1 its turn ---- */

/* Segments whose every entry lies below `index`; the last one stays whatever it holds. */
static size_t droppable(const struct rlog *l, uint64_t index)
{
    size_t n = 0;
    while (n + 1 < l->segments_n && segment_end(l->segments[n]) <= index) n++;
    return n;
}

/* P1: a compaction may come first, and give the numbers of what is dropped to batches of the files behind it. */
static uint64_t offset_below(const struct rlog *l, uint64_t index)
{
    size_t n = droppable(l, index);
    if (n > 0) return l->segments[n - 1]->offset_end;
    while (n < l->compacted_n && segment_end(l->compacted[n]) <= index) n++;
    return n > 0 ? l->compacted[n - 1]->offset_end : 0;
}

void rlog_checkpoint_start(struct rlog *l, struct rlog_checkpoint_op *op)
{
    ASSERT(l->closing == NULL);
    struct checkpoint_run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    run->op = op;
    run->log = l;
    run->drop_below_offset = offset_below(l, op->drop_below_index);
    op->log = l;
    list_init(&run->node);
    list_push_back(&l->checkpoints, &run->node);
    rlog_dirty(l);
}

/* The compacted part as it will be. */
static void prepare_compacted(struct checkpoint_run *run)
{
    struct rlog *l = run->log;
    const struct rlog_checkpoint_op *op = run->op;
    run->compacted = calloc(l->compacted_n + 1, sizeof(struct segment *));
    ASSERT(run->compacted != NULL);
    if (op->compaction != NULL) {
        if (!compaction_list(l, op->compaction, run->compacted, &run->compacted_n))
            run->result = STATUS_CANCELED;
        return;
    }
    for (size_t i = 0; i < l->compacted_n; i++)
        if (segment_end(l->compacted[i]) > op->drop_below_index ||
            l->compacted[i]->offset_end > run->drop_below_offset)
            run->compacted[run->compacted_n++] = l->compacted[i];
}

static void name_compacted(struct checkpoint_run *run)
{
    struct replica_meta *m = &run->meta;
    m->compacted = calloc(run->compacted_n + 1, sizeof *m->compacted);
    ASSERT(m->compacted != NULL);
    m->compacted_n = run->compacted_n;
    for (size_t i = 0; i < run->compacted_n; i++)
        m->compacted[i] = compacted_facts_of(run->compacted[i]);
}

static void check_move(const struct rlog *l, const struct rlog_checkpoint_op *op)
{
    ASSERT(op->to.index >= l->meta.checkpoint.index);
    ASSERT(op->to.index <= l->durable_index);
    ASSERT(op->to.term == rlog_term(l, op->to.index));
    ASSERT(op->drop_below_index <= op->to.index);
    ASSERT(op->state_name[0] == '\0' || state_name_is_fine(op->state_name));
}

static void forget_below(struct annals *h, uint64_t base_index)
{
    annals_drop_configurations(h, base_index);
    annals_drop_runs(h, base_index + 1);
}

static void prepare(struct checkpoint_run *run)
{
    struct rlog *l = run->log;
    const struct rlog_checkpoint_op *op = run->op;
    struct replica_meta *m = &run->meta;
    prepare_compacted(run);
    *m = l->meta;
    m->clean_offset = l->clean_offset;
    name_compacted(run);
    if (op->compaction == NULL) {
        check_move(l, op);
        m->checkpoint = op->to;
        snprintf(m->state.name, sizeof m->state.name, "%s", op->state_name);
        run->dropped_n = droppable(l, op->drop_below_index);
    } else if (run->result == STATUS_OK) {
        m->clean_offset = compaction_clean_offset(op->compaction);
        run->dropped_n = compaction_takes(op->compaction);
    }
    annals_copy(&m->annals, &l->meta.annals, m->checkpoint.index);
    if (run->dropped_n > 0) {
        const struct index_head *first = &l->segments[run->dropped_n]->head;
        m->base_index = first->first_index - 1;
        m->base_term = first->term_before;
    }
    forget_below(&m->annals, m->base_index);
    /* segments before the one that is written are sealed since their roll */
    run->seals = run->result == STATUS_OK && op->compaction == NULL &&
                 op->to.index >= segment_first(l->writing) &&
                 (l->sealed_index < op->to.index || l->index_suspect != 0);
    if (run->seals) run->seal = rlog_seal_plan(l, l->stored_index, true);
    l->seal_target = l->stored_index;
}

void rlog_checkpoint_next(struct rlog *l)
{
    if (l->index != INDEX_IDLE || list_is_empty(&l->checkpoints)) return;
    if (l->stale_state[0] != '\0') return; /* the one before is still to be removed */
    if (l->data == DATA_CUT || l->data == DATA_ROLL || l->data == DATA_CLOSE) return;
    bool has_failed = l->slot.state == SLOT_FAILED; /* its callback must come all the same */
    if (!has_failed && (l->cut_index != 0 || rlog_roll_waits(l) || !rlog_files_ready(l))) return;
    struct checkpoint_run *run = LIST_ENTRY(l->checkpoints.next, struct checkpoint_run, node);
    enum status stored = has_failed ? l->slot.result : rlog_journal_flush_to(l, run->op->to.index);
    if (stored == STATUS_BUSY) return;
    list_remove(&run->node);
    l->checkpoint = run;
    run->result = stored;
    prepare(l->checkpoint);
    l->index = INDEX_CHECKPOINT;
    env_spawn(l->env, &l->checkpoint->job, ENV_JOB_OTHER, checkpoint_work, checkpoint_done);
}

/* ---- 2 to 4 ---- */

static void checkpoint_work(struct env_job *job)
{
    struct checkpoint_run *run = CONTAINER_OF(job, struct checkpoint_run, job);
    const char *folder = run->log->folder;
    if (run->result == STATUS_OK && run->seals) run->result = seal_plan_work(&run->seal);
    if (run->result == STATUS_OK && run->meta.state.name[0] != '\0' &&
        run->op->compaction == NULL) {
        run->result = state_file_measure(job->env, folder, &run->meta.state);
        if (run->result != STATUS_OK && run->result != STATUS_DENIED) run->result = STATUS_INVALID;
    }
    if (run->result == STATUS_OK && !replica_meta_is_sane(&run->meta)) {
        TRACE_WARN(
            job->env->trace,
            "checkpoint skipped: partition.meta would be invalid directory=%s terms=%zu terms_max=%d",
            folder, run->meta.annals.runs_n, LIMIT_ARRAY_ELEMENTS);
        run->result = STATUS_INVALID;
    }
    if (run->result != STATUS_OK) return;
    struct buf *encoded = replica_meta_encode(&run->meta);
    run->result = replica_meta_write(job->env, folder, encoded);
    buf_unref(encoded);
}

/* ---- 5 ---- */

static void drop(struct rlog *l, struct segment *s)
{
    s->is_dropped = true;
    segments_push(&l->dropped, &l->dropped_n, &l->dropped_capacity, s);
}

static void drop_segments(struct rlog *l, struct checkpoint_run *run)
{
    size_t n = run->dropped_n;
    for (size_t i = 0; i < l->compacted_n; i++) l->compacted[i]->is_dropped = true;
    for (size_t i = 0; i < run->compacted_n; i++) run->compacted[i]->is_dropped = false;
    for (size_t i = 0; i < l->compacted_n; i++)
        if (l->compacted[i]->is_dropped) drop(l, l->compacted[i]);
    free(l->compacted);
    l->compacted = run->compacted;
    l->compacted_n = run->compacted_n;
    run->compacted = NULL;
    for (size_t i = 0; i < n; i++) drop(l, l->segments[i]);
    l->segments_n -= n;
    for (size_t i = 0; i < l->segments_n; i++) l->segments[i] = l->segments[i + n];
    rlog_count_size(l);
}

static void take_over(struct rlog *l, struct checkpoint_run *run)
{
    const struct replica_meta *m = &run->meta;
    if (strcmp(l->meta.state.name, m->state.name) != 0 && l->meta.state.name[0] != '\0')
        snprintf(l->stale_state, sizeof l->stale_state, "%s", l->meta.state.name);
    l->meta.base_index = m->base_index;
    l->meta.base_term = m->base_term;
    l->meta.checkpoint = m->checkpoint;
    l->meta.state = m->state;
    l->clean_offset = m->clean_offset;
    forget_below(&l->meta.annals, m->base_index);
    drop_segments(l, run);
    while (l->tail.n > 0 && l->tail.first_index <= m->base_index) tail_drop_first(&l->tail);
    rlog_tail_changed(l);
}

static void checkpoint_done(struct env_job *job)
{
    struct checkpoint_run *run = CONTAINER_OF(job, struct checkpoint_run, job);
    struct rlog *l = run->log;
    l->index = INDEX_IDLE;
    l->checkpoint = NULL;
    if (run->result == STATUS_OK) {
        if (run->seals) rlog_sealed(l, l->seal_target, true);
        take_over(l, run);
    }
    rlog_dirty(l);
    struct rlog_checkpoint_op *op = run->op;
    enum status result = run->result;
    run_free(run);
    op->cb(op, result);
}

/* ---- 6 ---- */

void rlog_trim_next(struct rlog *l)
{
    if (l->trim != NULL) return;
    size_t n = 0;
    while (n < l->dropped_n && n < TRIM_SEGMENTS && l->dropped[n]->pins == 0) n++;
    if (n == 0 && l->stale_state[0] == '\0') return;
    struct trim_run *trim = calloc(1, sizeof *trim);
    ASSERT(trim != NULL);
    trim->log = l;
    trim->n = n;
    trim->names = calloc(n + 1, sizeof *trim->names);
    ASSERT(trim->names != NULL);
    for (size_t i = 0; i < n; i++) {
        trim->names[i].first_index = segment_first(l->dropped[i]);
        trim->names[i].generation = l->dropped[i]->generation;
    }
    snprintf(trim->state, sizeof trim->state, "%s", l->stale_state);
    l->stale_state[0] = '\0';
    l->trim = trim;
    env_spawn(l->env, &trim->job, ENV_JOB_OTHER, trim_work, trim_done);
}

static void remove_one(struct trim_run *trim, size_t i)
{
    struct env *env = trim->job.env;
    const char *folder = trim->log->folder;
    if (trim->names[i].generation == 0) {
        segment_remove(env, folder, trim->names[i].first_index);
        return;
    }
    struct segment_view v = { .env = env,
                              .head = { .first_index = trim->names[i].first_index },
                              .generation = trim->names[i].generation };
    path_copy(v.folder, folder);
    compacted_remove(&v);
}

static void trim_work(struct env_job *job)
{
    struct trim_run *trim = CONTAINER_OF(job, struct trim_run, job);
    const char *folder = trim->log->folder;
    char path[STORAGE_PATH_SIZE];
    for (size_t i = 0; i < trim->n; i++) remove_one(trim, i);
    if (trim->state[0] == '\0') return;
    path_join(path, folder, trim->state);
    durable_unlink(job->env, path);
    durable_sync_folder(job->env, folder);
}

static void trim_done(struct env_job *job)
{
    struct trim_run *trim = CONTAINER_OF(job, struct trim_run, job);
    struct rlog *l = trim->log;
    for (size_t i = 0; i < trim->n; i++) segment_free(l->dropped[i]);
    l->dropped_n -= trim->n;
    for (size_t i = 0; i < l->dropped_n; i++) l->dropped[i] = l->dropped[i + trim->n];
    l->trim = NULL;
    trim_free(trim);
    rlog_dirty(l);
}
