/* Close: nothing new is taken; what runs ends; appended entries that may be written are written; the
 * index is complete and synced; then all of it is freed. A log that is full leaves its
 * unwritten entries behind: nobody was told that they are durable. */
#include <stdlib.h>

#include "common/storage/rlog_inside.h"

static void close_work(struct env_job *job);
static void close_done(struct env_job *job);

void rlog_close_start(struct rlog *l, struct rlog_close *op, void (*cb)(struct rlog_close *op))
{
    ASSERT(l->closing == NULL);
    *op = (struct rlog_close){ .cb = cb, .log = l };
    l->closing = op; /* a compaction sees it */
    rlog_dirty(l);
}

static bool is_quiet(const struct rlog *l)
{
    if (l->data != DATA_IDLE || l->index != INDEX_IDLE || l->trim != NULL) return false;
    if (l->compaction != NULL) return false;
    enum slot_state slot = l->slot.state;
    if (slot == SLOT_WAITING || slot == SLOT_GRANTED || slot == SLOT_OPENING) return false;
    if (!list_is_empty(&l->reads) || !list_is_empty(&l->checkpoints)) return false;
    if (!rlog_journal_is_settled(l)) return false;
    if (l->is_full) return true;
    return l->cut_index == 0 && l->durable_index == l->last_index && !rlog_roll_waits(l);
}

/* Records that are merely suspect do not count: the next recovery suspects them again. */
static bool has_unsynced_records(struct rlog *l)
{
    return l->indexed_index != l->durable_index || !rlog_seal_is_synced(l);
}

/* Loop-side part of the last job; the run's memory is the log's. */
void rlog_close_next(struct rlog *l)
{
    if (l->closing == NULL || !is_quiet(l)) return;
    /* a cut that waits leaves index records of what it takes: complete them another time */
    bool seals = l->cut_index == 0 && l->slot.state != SLOT_FAILED && has_unsynced_records(l);
    if (seals && !rlog_files_ready(l)) return;
    env_timer_stop(l->env, &l->index_timer);
    group_commit_remove(&l->member);
    l->data = DATA_CLOSE;
    l->index = INDEX_CLOSE;
    if (seals) l->seal = rlog_seal_last(l);
    env_spawn(l->env, &l->closing->job, ENV_JOB_OTHER, close_work, close_done);
}

static void close_work(struct env_job *job)
{
    struct rlog_close *op = CONTAINER_OF(job, struct rlog_close, job);
    struct rlog *l = op->log;
    rlog_seal_last_work(l); /* no room: recovery reads the data instead */
    segment_files_close(&l->files);
}

static void close_done(struct env_job *job)
{
    struct rlog_close *op = CONTAINER_OF(job, struct rlog_close, job);
    rlog_free(op->log);
    op->log = NULL;
    op->cb(op);
}
