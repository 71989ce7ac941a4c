/* Open                                         and when it fails
 * 1 rlog_open_start   the hard state is looked  -
 *                     up
 * 2 adopt_work        a copied log is switched  FAULTY, DISK_FULL
 *                     in, if `adopt` is there
 * 3 lower_end         its end may lie below     -
 *                     what the old log had
 *                     durable: say so first
 * 4 recover_work      `adopt` is forgotten; the FAULTY, NOT_FOUND, DISK_FULL: the folder is as it was
 *                     log is looked at, mended
 * 5 on_opened         the owner's from here
 *
 * A log that has just been created (rlog_open.birth) goes from 1 to 5. */
#include <stdlib.h>

#include "common/storage/rlog_create.h"
#include "common/storage/rlog_inside.h"

struct open_run {
    struct rlog_open *op;
    struct rlog_id id;
    struct recovery recovery;
    uint64_t adopted_index;
    struct hard_state_put put;
    struct env_deferred created;
};

static void adopt_work(struct env_job *job);
static void adopt_done(struct env_job *job);
static void on_lowered(struct hard_state_put *put);
static void recover_work(struct env_job *job);
static void on_opened(struct env_job *job);

static void on_created(struct env_deferred *d)
{
    struct rlog_open *op = CONTAINER_OF(d, struct open_run, created)->op;
    rlog_init_created(op->log, op->birth);
    op->result = STATUS_OK;
    on_opened(&op->job);
}

void rlog_open_start(struct rlog_open *op)
{
    struct open_run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    run->op = op;
    op->err.text[0] = '\0';
    op->log = rlog_new(op);
    op->run = run;
    run->recovery = (struct recovery){ .log = op->log,
                                       .err = &op->err,
                                       .is_folder_synced = op->is_folder_synced };
    if (op->birth != NULL)
        env_defer(op->shard->env, &run->created, on_created);
    else
        env_spawn(op->shard->env, &op->job, ENV_JOB_OTHER, adopt_work, adopt_done);
}

void rlog_open_dispose(struct rlog_open *op)
{
    if (op->run == NULL) return;
    env_defer_cancel(&((struct open_run *)op->run)->created);
    rlog_free(op->log);
    free(op->run);
    op->log = NULL;
    op->run = NULL;
}

static void adopt_work(struct env_job *job)
{
    struct rlog_open *op = CONTAINER_OF(job, struct rlog_open, job);
    struct open_run *run = op->run;
    op->result = rlog_adopt_finish(job->env, op->log->folder, &run->adopted_index, &op->err);
    /* without a meta that can be read step 4 says why; one that could not be opened just now must not look
     * like one whose vote is lost */
    if (op->result == STATUS_OK &&
        rlog_identify(job->env, op->log->folder, &run->id) == STATUS_DENIED)
        op->result = STATUS_DENIED;
}

static void adopt_done(struct env_job *job)
{
    struct rlog_open *op = CONTAINER_OF(job, struct rlog_open, job);
    struct open_run *run = op->run;
    if (op->result != STATUS_OK) {
        on_opened(job);
        return;
    }
    struct hard_state *hs = op->shard->hard_state;
    struct recovery *r = &run->recovery;
    rlog_journal_recall(op->log, &run->id);
    r->accepts_lost_journal = op->accepts_lost_journal;
    if (run->adopted_index != 0)
        TRACE_INFO(op->shard->env->trace, "snapshot installed directory=%s checkpoint=%llu",
                   op->folder, (unsigned long long)run->adopted_index);
    r->hard_state_status =
        hard_state_get(hs, run->id.raft_group, run->id.replica_id, &r->hard_state);
    if (r->hard_state_status == STATUS_OK && run->adopted_index != 0 &&
        r->hard_state.durable_end > run->adopted_index) {
        r->hard_state.durable_end = run->adopted_index;
        hard_state_put(hs, run->id.raft_group, run->id.replica_id, r->hard_state, &run->put,
                       on_lowered);
        return;
    }
    env_spawn(op->shard->env, &op->job, ENV_JOB_OTHER, recover_work, on_opened);
}

static void on_lowered(struct hard_state_put *put)
{
    struct open_run *run = CONTAINER_OF(put, struct open_run, put);
    env_spawn(run->op->shard->env, &run->op->job, ENV_JOB_OTHER, recover_work, on_opened);
}

static void recover_work(struct env_job *job)
{
    struct rlog_open *op = CONTAINER_OF(job, struct rlog_open, job);
    struct open_run *run = op->run;
    rlog_adopt_forget(job->env, op->log->folder);
    op->result = rlog_recover(&run->recovery);
}

static void count_finds(const struct rlog_open *op)
{
    struct open_run *run = op->run;
    bool *found = run->recovery.found, any = false;
    found[LOG_FOUND_COPY_ADOPTED] = run->adopted_index != 0;
    found[LOG_FOUND_DAMAGE] =
        op->result == STATUS_FAULTY && !found[LOG_FOUND_LOST_END] && !found[LOG_FOUND_LOST_VOTE];
    for (int i = 0; i < LOG_FINDS_N; i++) any |= found[i];
    found[LOG_FOUND_WHOLE] = op->result == STATUS_OK && !any;
    for (int i = 0; i < LOG_FINDS_N; i++) op->shard->finds[i] += found[i];
}

static void on_opened(struct env_job *job)
{
    struct rlog_open *op = CONTAINER_OF(job, struct rlog_open, job);
    struct rlog *l = op->log;
    op->fault = ((struct open_run *)op->run)->recovery.fault;
    op->damage = ((struct open_run *)op->run)->recovery.damage;
    op->marked_index = ((struct open_run *)op->run)->recovery.marked_index;
    count_finds(op);
    if (op->result == STATUS_DENIED)
        env_failure_explain(job->env, op->result, op->folder, &op->err);
    free(op->run);
    op->run = NULL;
    op->log = NULL;
    if (op->result == STATUS_OK)
        rlog_begin(l);
    else
        rlog_free(l);
    if (op->result == STATUS_FAULTY)
        TRACE_ERROR(op->shard->env->trace, "log recovery failed, replica is faulty error=\"%s\"",
                    op->err.text);
    op->cb(op, op->result, op->result == STATUS_OK ? l : NULL);
}
