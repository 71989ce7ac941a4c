/* Index records follow the data: a record is queued when its bytes are stored, so whatever the index
 * says can be relied on.
 * 1 rlog_seal_queue   the stored end rose          -
 * 2 rlog_seal_next    4 KiB of records, a second,  a cut or a roll waits: they come first
 *                     or memory is short: write
 * 3                   8 MiB of data or 10 s: sync  a syncfs of the group commit came by since they
 *                     too                          were written: nothing to do
 * 4 seal_work                                      no room: tried again in a second, whatever waits;
 *                                                  records are a copy of what the data say
 * 5 seal_done         records may be relied on;    -
 *                     their entries may leave
 *                     memory */
#include <stdlib.h>

#include "common/storage/rlog_inside.h"

enum { PAGE_BYTES = 4096 };

struct seal_run {
    struct env_job job;
    struct rlog *log;
    struct seal_plan plan;
    uint64_t durable_bytes; /* when it began */
    enum status result;
};

static void seal_work(struct env_job *job);
static void seal_done(struct env_job *job);

void rlog_seal_close(struct rlog *l)
{
    if (l->seal == NULL) return;
    record_run_close(&l->seal->plan.run);
    free(l->seal);
    l->seal = NULL;
}

/* ---- 1 queue ---- */

void rlog_seal_queue(struct rlog *l, uint64_t bytes)
{
    uint64_t now_us = env_now_us(l->env);
    if (l->queued_since_us == 0) l->queued_since_us = now_us;
    if (l->unsealed_since_us == 0) l->unsealed_since_us = now_us;
    l->durable_bytes += bytes;
    rlog_dirty(l);
}

/* ---- plans ---- */

struct record_run rlog_seal_records(const struct rlog *l, uint64_t to)
{
    struct record_run run = { .from = l->indexed_index + 1 };
    for (uint64_t index = run.from; index <= to; index++) {
        const struct tail_slot *slot = tail_at(&l->tail, index);
        struct index_record record = index_record_of(&slot->entry, slot->position);
        record_run_add(&run, l->meta.id.raft_group, index, &record);
    }
    return run;
}

struct seal_plan rlog_seal_plan(const struct rlog *l, uint64_t to, bool sync)
{
    struct seal_plan plan = {
        .env = l->env,
        .index = l->files.index,
        .head = l->writing->head,
        .run = rlog_seal_records(l, to),
        .sync = sync,
    };
    if (sync && l->index_suspect != 0) {
        plan.suspect = l->index_suspect;
        plan.suspect_end = l->indexed_index + 1;
    }
    segment_path(plan.path, l->folder, segment_first(l->writing), SEGMENT_INDEX);
    return plan;
}

/* Reads records and writes them to the same place, so that the next sync has something to do. A page
 * that cannot be read is in no cache, either: it is damage like any other, and filled from the data (P7). */
static enum status rewrite(const struct seal_plan *plan)
{
    uint8_t bytes[PAGE_BYTES];
    size_t got;
    enum status s = STATUS_OK;
    if (env_file_read(plan->index, bytes, INDEX_HEAD_BYTES, 0, &got) == STATUS_OK) {
        index_head_encode(&plan->head, bytes);
        s = durable_write(plan->env, plan->index, plan->path, bytes, INDEX_HEAD_BYTES, 0);
    }
    uint64_t position = index_position(plan->head.first_index, plan->suspect);
    uint64_t end = index_position(plan->head.first_index, plan->suspect_end);
    while (position < end && s == STATUS_OK) {
        size_t n = PAGE_BYTES - position % PAGE_BYTES;
        if (n > end - position) n = end - position;
        if (env_file_read(plan->index, bytes, n, position, &got) == STATUS_OK && got > 0)
            s = durable_write(plan->env, plan->index, plan->path, bytes, got, position);
        position += n;
    }
    return s;
}

enum status seal_plan_work(const struct seal_plan *plan)
{
    enum status s = plan->suspect != 0 ? rewrite(plan) : STATUS_OK;
    if (s == STATUS_OK)
        s = record_run_write(&plan->run, plan->env, plan->index, plan->path,
                             plan->head.first_index);
    if (s == STATUS_OK && plan->sync) durable_sync(plan->env, plan->index, plan->path);
    return s;
}

void rlog_sealed(struct rlog *l, uint64_t target, bool synced)
{
    if (target > l->indexed_index) l->indexed_index = target;
    l->index_stamp = group_commit_stamp(l->shard->group_commit);
    l->queued_since_us = l->indexed_index < l->stored_index ? env_now_us(l->env) : 0;
    if (synced) {
        if (target > l->sealed_index) l->sealed_index = target;
        l->index_suspect = 0;
        l->unsealed_since_us = l->sealed_index < l->stored_index ? env_now_us(l->env) : 0;
    }
    rlog_tail_changed(l);
}

/* ---- 2, 3 when ---- */

static bool due(uint64_t since_us, uint64_t wait_us, uint64_t now_us)
{
    return since_us != 0 && now_us >= since_us + wait_us;
}

static bool write_is_due(const struct rlog *l, uint64_t now_us)
{
    uint64_t queued = l->stored_index - l->indexed_index;
    if (queued == 0) return false;
    return l->index_pressed || queued * INDEX_RECORD_BYTES >= INDEX_QUEUE_BYTES ||
           due(l->queued_since_us, INDEX_QUEUE_US, now_us);
}

static bool sync_is_due(const struct rlog *l, uint64_t now_us)
{
    if (l->sealed_index == l->stored_index) return false;
    return l->durable_bytes - l->sealed_bytes >= INDEX_SYNC_BYTES ||
           due(l->unsealed_since_us, INDEX_SYNC_US, now_us);
}

void rlog_seal_synced(struct rlog *l)
{
    l->sealed_index = l->indexed_index;
    l->sealed_bytes = l->durable_bytes;
    l->unsealed_since_us = l->sealed_index < l->stored_index ? env_now_us(l->env) : 0;
}

/* Records that are all written and that somebody's syncfs has made durable need no sync of ours. */
static bool rode_along(struct rlog *l)
{
    if (l->indexed_index <= l->sealed_index || l->is_elsewhere) return false;
    if (!group_commit_covers(l->shard->group_commit, l->index_stamp)) return false;
    rlog_seal_synced(l);
    return true;
}

bool rlog_seal_is_synced(struct rlog *l)
{
    return l->indexed_index == l->sealed_index || rode_along(l);
}

static void on_index_timer(struct env_timer *t)
{
    struct rlog *l = CONTAINER_OF(t, struct rlog, index_timer);
    rlog_dirty(l);
}

static void arm(struct rlog *l, uint64_t now_us)
{
    uint64_t at_us = UINT64_MAX;
    if (l->queued_since_us != 0) at_us = l->queued_since_us + INDEX_QUEUE_US;
    if (l->unsealed_since_us != 0 && l->unsealed_since_us + INDEX_SYNC_US < at_us)
        at_us = l->unsealed_since_us + INDEX_SYNC_US;
    if (at_us == UINT64_MAX)
        env_timer_stop(l->env, &l->index_timer);
    else
        env_timer_start_us(l->env, &l->index_timer, at_us > now_us ? at_us - now_us : 0,
                           on_index_timer);
}

static void seal_start(struct rlog *l, bool sync)
{
    struct seal_run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    run->log = l;
    run->plan = rlog_seal_plan(l, l->stored_index, sync);
    run->durable_bytes = l->durable_bytes;
    l->seal_target = l->stored_index;
    l->index_pressed = false;
    l->seal = run;
    l->index = INDEX_WRITE;
    env_timer_stop(l->env, &l->index_timer);
    env_spawn(l->env, &run->job, ENV_JOB_OTHER, seal_work, seal_done);
}

void rlog_seal_next(struct rlog *l)
{
    if (l->index != INDEX_IDLE) return;
    if (l->data == DATA_CUT || l->data == DATA_ROLL || l->data == DATA_CLOSE) return;
    if (l->cut_index != 0 || rlog_roll_waits(l) || l->writing == NULL) return;
    uint64_t now_us = env_now_us(l->env);
    if (now_us < l->index_rests_until_us) {
        env_timer_start_us(l->env, &l->index_timer, l->index_rests_until_us - now_us,
                           on_index_timer);
        return;
    }
    bool sync = sync_is_due(l, now_us);
    /* Also before a write, which would hide that the earlier records are synced. */
    if ((sync || write_is_due(l, now_us)) && rode_along(l)) sync = sync_is_due(l, now_us);
    if (!sync && !write_is_due(l, now_us))
        arm(l, now_us);
    else if (rlog_files_ready(l))
        seal_start(l, sync);
}

struct seal_run *rlog_seal_last(struct rlog *l)
{
    struct seal_run *run = calloc(1, sizeof *run);
    ASSERT(run != NULL);
    run->log = l;
    run->plan = rlog_seal_plan(l, l->stored_index, true);
    return run;
}

void rlog_seal_last_work(struct rlog *l)
{
    if (l->seal != NULL) l->seal->result = seal_plan_work(&l->seal->plan);
}

/* ---- 4, 5 ---- */

static void seal_work(struct env_job *job)
{
    struct seal_run *run = CONTAINER_OF(job, struct seal_run, job);
    run->result = seal_plan_work(&run->plan);
}

static void seal_done(struct env_job *job)
{
    struct seal_run *run = CONTAINER_OF(job, struct seal_run, job);
    struct rlog *l = run->log;
    l->index = INDEX_IDLE;
    l->seal = NULL;
    if (run->result == STATUS_OK) {
        if (run->plan.sync) l->sealed_bytes = run->durable_bytes;
        rlog_sealed(l, l->seal_target, run->plan.sync);
    } else {
        l->index_rests_until_us = env_now_us(l->env) + INDEX_QUEUE_US;
    }
    rlog_dirty(l);
    record_run_close(&run->plan.run);
    free(run);
}
