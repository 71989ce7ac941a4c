/* Opens the active segment of a log on demand, so that a process can host more logs than it has
 * file descriptors. Finished segments need nothing here: each read job opens and closes them.
 *
 * The logs of a shard share a bounded number of slots. A slot allows two descriptors, for the log
 * file and its index.
 *
 * 1. A lane that needs the files calls rlog_files_ready. Without a slot, the log joins a queue.
 * 2. If no slot is free, the least recently used log is told to yield. It starts no new operation.
 * 3. When its lanes are idle, the yielding log syncs its index if that has unsynced records, and
 *    closes both files. The kernel reports a writeback error reliably only to a descriptor that was
 *    open at the time, so a file is never closed between a write and its sync. The log file needs
 *    no sync here, because every group commit round ends with one.
 * 4. The first log in the queue takes the slot and opens its files in a job. It starts at least one
 *    operation before it can be told to yield, so every log makes progress.
 *
 * Jobs use the files only while their lane is busy, and the event loop closes them only while both
 * lanes are idle, so no lock is needed. A log is closed before its directory is renamed or removed,
 * and only a roll or a cut changes the active segment, so the path always names the same file.
 *
 * If descriptors run out anyway, the shard uses fewer slots for a while and the log tries again. If
 * the files still cannot be opened, the log stops; its owner closes it and runs recovery.
 *
 * A cache of descriptors below env_file would need locks, would sync during an eviction, and
 * would turn a failed reopen into a fatal write error.
 *
 * There are (limit / 2 - 64) / 2 slots for a given limit on descriptors, and at least four.
 * There are fewer while connections take more than half of that limit. */
#include "common/storage/rlog_inside.h"

enum {
    SLOTS_MIN = 4,
    /* Of the descriptors for files, these are left to running jobs. */
    JOB_DESCRIPTORS = 64,
    /* Listeners, the event loop, and the descriptors that are kept for syncing directories. */
    OTHER_DESCRIPTORS = 48,
    RETRY_MS = 100,
    RETRIES_MAX = 30,
    SHORTAGE_MS = 30000,
};

/* ---- the slots of a shard ---- */

static struct file_slots *slots_of(struct rlog_shard *shard)
{
    struct file_slots *slots = &shard->file_slots;
    if (slots->waiting.next == NULL) {
        list_init(&slots->waiting);
        list_init(&slots->by_use);
    }
    return slots;
}

/* Half of the descriptors are always left to connections. If those take more, files get the rest. */
static uint64_t descriptors_for_files(struct env *env)
{
    uint64_t limit = env_descriptor_limit(env), taken = env->streams_n + OTHER_DESCRIPTORS;
    if (taken < limit / 2) return limit / 2;
    return taken < limit ? limit - taken : 0;
}

size_t rlog_open_logs_max(struct rlog_shard *shard)
{
    const struct file_slots *slots = &shard->file_slots;
    uint64_t for_files = descriptors_for_files(shard->env);
    uint64_t n = for_files > JOB_DESCRIPTORS ? (for_files - JOB_DESCRIPTORS) / 2 : 0;
    if (env_now_ms(shard->env) < slots->shortage_ends_ms && n > slots->shortage_max)
        n = slots->shortage_max;
    return n > SLOTS_MIN ? n : SLOTS_MIN;
}

static struct rlog *pop_log(struct list *list)
{
    return LIST_ENTRY(list_pop_front(list), struct rlog, slot.node);
}

void rlog_balance_files(struct rlog_shard *shard)
{
    struct file_slots *slots = slots_of(shard);
    size_t max = rlog_open_logs_max(shard);
    while (slots->waiting_n > 0 && slots->held_n < max) {
        struct rlog *l = pop_log(&slots->waiting);
        slots->waiting_n--;
        slots->held_n++;
        l->slot.state = SLOT_GRANTED;
        rlog_dirty(l);
    }
    while (slots->held_n - slots->yielding_n + slots->waiting_n > max &&
           !list_is_empty(&slots->by_use)) {
        struct rlog *l = pop_log(&slots->by_use);
        slots->yielding_n++;
        l->slot.state = SLOT_YIELDING;
        rlog_dirty(l);
    }
}

/* Closes the files and leaves the slot or the queue. */
static void release(struct rlog *l, enum slot_state next)
{
    struct file_slots *slots = slots_of(l->shard);
    enum slot_state state = l->slot.state;
    segment_files_close(&l->files);
    l->slot.state = next;
    if (state == SLOT_NONE || state == SLOT_FAILED) return;
    list_remove(&l->slot.node);
    if (state == SLOT_WAITING)
        slots->waiting_n--;
    else
        slots->held_n--;
    if (state == SLOT_YIELDING) slots->yielding_n--;
    if (slots->waiting_n > 0) rlog_balance_files(l->shard);
}

void rlog_files_begin(struct rlog *l)
{
    struct file_slots *slots = slots_of(l->shard);
    list_init(&l->slot.node);
    if (l->files.log == NULL) return;
    if (slots->waiting_n > 0 || slots->held_n >= rlog_open_logs_max(l->shard)) {
        segment_files_close(&l->files); /* Recovery has synced what it wrote. */
        return;
    }
    slots->held_n++;
    l->slot.state = SLOT_OPEN;
}

void rlog_files_close(struct rlog *l)
{
    env_timer_stop(l->env, &l->slot.retry);
    release(l, SLOT_NONE);
}

void rlog_files_fail(struct rlog *l, enum status why)
{
    release(l, SLOT_FAILED);
    l->slot.result = why;
    rlog_stop_writing(l, l->durable_index + 1, why);
}

/* ---- 1 ---- */

bool rlog_files_ready(struct rlog *l)
{
    if (l->slot.state != SLOT_NONE) return l->slot.state == SLOT_OPEN;
    struct file_slots *slots = slots_of(l->shard);
    l->slot.state = SLOT_WAITING;
    list_push_back(&slots->waiting, &l->slot.node);
    slots->waiting_n++;
    rlog_balance_files(l->shard);
    return false;
}

/* ---- 2 ---- */

void rlog_files_used(struct rlog *l)
{
    struct file_slots *slots = slots_of(l->shard);
    if (l->slot.state != SLOT_OPEN) return;
    list_remove(&l->slot.node);
    list_push_back(&slots->by_use, &l->slot.node);
    if (slots->waiting_n > 0) rlog_balance_files(l->shard);
}

/* ---- 3 ---- */

static void sync_work(struct env_job *job)
{
    struct rlog *l = CONTAINER_OF(job, struct rlog, slot.job);
    char path[STORAGE_PATH_SIZE];
    segment_path(path, l->folder, l->slot.first_index, SEGMENT_INDEX);
    durable_sync(job->env, l->files.index, path);
}

static void on_synced(struct env_job *job)
{
    struct rlog *l = CONTAINER_OF(job, struct rlog, slot.job);
    l->index = INDEX_IDLE;
    rlog_seal_synced(l);
    rlog_dirty(l);
}

static void yield(struct rlog *l)
{
    bool awaits_round = l->member.node.next != NULL && list_is_linked(&l->member.node);
    if (l->data != DATA_IDLE || l->index != INDEX_IDLE || awaits_round) return;
    if (rlog_seal_is_synced(l)) {
        release(l, SLOT_NONE);
        return;
    }
    l->index = INDEX_WRITE;
    l->slot.first_index = segment_first(l->writing);
    env_spawn(l->env, &l->slot.job, ENV_JOB_OTHER, sync_work, on_synced);
}

/* ---- 4 ---- */

static void open_work(struct env_job *job)
{
    struct rlog *l = CONTAINER_OF(job, struct rlog, slot.job);
    l->slot.result =
        segment_files_open(job->env, l->folder, l->slot.first_index, ENV_OPEN_WRITE, &l->files);
}

static void on_retry(struct env_timer *t)
{
    struct rlog *l = CONTAINER_OF(t, struct rlog, slot.retry);
    l->slot.state = SLOT_GRANTED;
    rlog_dirty(l);
}

/* Something else holds descriptors, or the whole system lacks them. Idle logs give theirs back. */
static void retry_with_fewer_slots(struct rlog *l)
{
    struct file_slots *slots = slots_of(l->shard);
    if (l->slot.retries++ == 0) {
        slots->shortage_max = slots->held_n / 2;
        slots->shortage_ends_ms = env_now_ms(l->env) + SHORTAGE_MS;
        rlog_balance_files(l->shard);
    }
    env_timer_start(l->env, &l->slot.retry, RETRY_MS, on_retry);
}

static void on_opened(struct env_job *job)
{
    struct rlog *l = CONTAINER_OF(job, struct rlog, slot.job);
    enum status result = l->slot.result;
    if (result == STATUS_DENIED && l->slot.retries < RETRIES_MAX && l->closing == NULL) {
        retry_with_fewer_slots(l);
        return;
    }
    l->slot.retries = 0;
    rlog_dirty(l);
    if (result == STATUS_OK)
        l->slot.state = SLOT_OPEN;
    else
        rlog_files_fail(l, result);
}

void rlog_files_next(struct rlog *l)
{
    if (l->slot.state == SLOT_YIELDING) yield(l);
    if (l->slot.state != SLOT_GRANTED) return;
    l->slot.state = SLOT_OPENING;
    l->slot.first_index = segment_first(l->writing);
    /* A write may be waiting for this, so it must not queue behind checkpoints and recovery. */
    env_spawn(l->env, &l->slot.job, ENV_JOB_READ, open_work, on_opened);
}
