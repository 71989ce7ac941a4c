/* A round of the group commit:
 *
 * 1. Members gather while the previous round runs. Medium appends gather a little longer.
 * 2. Each member hands over its bytes. One that has none any more is left out. So are the flushes
 *    that would make the round last much over 0.1 s, because the journal's frames queue behind it.
 * 3. One job writes them in order, and syncs them if one call can do that.
 * 4. Otherwise up to 16 jobs sync the files. For appends, the first job has waited until the data of
 *    all files is on the disk, so one transaction of the file system commits all their sizes.
 * 5. Each member gets its result, in the order of step 1.
 *
 * A large append takes steps 2, 3 and 5 alone, in one of eight jobs that run beside the rounds. The
 * disk then has several requests to work on, and a small write does not wait for bulk data. It is
 * synced with fdatasync, so it covers no stamp. The jobs take the waiting appends in waves, and an
 * append's age counts from the start of its wave. A slow disk thus shows as it does in a round,
 * even if each single job is short.
 *
 * A write that finds the disk full fails only its member. After a failed syncfs, fdatasync tells
 * whether one of the round's files was hit. Any other failure stops the process.
 *
 * That is because after a failed sync the kernel may call pages clean that never reached the
 * disk, and the next sync says OK (Rebello et al., "Can Applications Recover from fsync Failures?",
 * ATC 2020). What was not synced is read back, rewritten and synced by the next start.
 *
 * One call for all is syncfs. It also waits for data that is not ours, so a round far beyond its
 * usual time turns it off for a minute. It writes every dirty index and inode in place as well. That
 * suits a flush of the journal, but rounds of medium appends follow each other too quickly for it. */
#include "common/storage/group_commit.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/storage/direct_append.h"
#include "common/storage/durable.h"

enum {
    SYNC_JOBS = 16,
    LARGE_APPENDS = 8,
    BUFFERS_IDLE_MS = 1000,
    FULL_APPEND_BYTES =
        72 << 10, /* Java's default producer has five batches of 16 KiB in flight. */
    LINGER_US_MAX = 50000,
    USUAL_CLASSES = 16, /* usual times are kept by the power of two of a round's members */
    SLOW_FACTOR = 4,
    SLOW_US_MIN = 50000, /* below this nothing is slow, whatever is usual */
    SLOW_DISK_BYTES_PER_US = 20,
    SLOW_REST_US = 60 * 1000 * 1000,
    ALWAYS_SYNCFS_FILES = 128, /* syncing so many one by one is slower than a slow syncfs */
    FLUSH_ROUND_US = 100 * 1000,
    ROUND_FLUSHES_MIN = 32,
    /* If each sync is slow whatever it writes, many rounds would never finish the flushes. */
    DEFERRAL_US_MAX = 8 * 1000 * 1000,
};

struct sync_job {
    struct env_job job;
    struct group_commit *gc;
    size_t first; /* syncs the files at first, first + jobs, first + 2 jobs ... */
    size_t step;
};

struct large_append {
    struct env_job job;
    struct group_commit *gc;
    struct commit_member *member; /* NULL: this slot is free */
    uint64_t began_us;            /* of its wave */
    struct direct_buffer direct;
};

struct group_commit {
    struct env *env;
    enum sync_mode mode;
    struct env_file *anchor; /* open since before the first write, for syncfs; NULL = never used */
    uint64_t disk_id;        /* that the anchor lies on */
    struct list gathering;
    struct env_deferred start;
    struct env_timer linger;
    uint64_t linger_until_us; /* 0: the next round has not begun to wait */
    size_t flushes_max;       /* of a round */
    size_t deferred_n;        /* flushes that the latest round has left out */
    uint64_t deferring_since_us;

    /* the round */
    bool runs;
    bool by_syncfs; /* may: more than one file turned out to be written */
    bool syncfs_failed;
    bool all_synced; /* by round_work itself */
    struct commit_member **members;
    size_t n, capacity;
    size_t medium_n, flushes_n;
    bool is_pipelined; /* a medium append had several entries */
    uint64_t began_us;
    uint64_t syncs;
    struct env_job job;
    struct sync_job jobs[SYNC_JOBS];
    size_t jobs_running;
    struct direct_buffer direct;

    struct list large_queue; /* members that wait for the next wave */
    struct list wave;        /* members that wait for a free slot of `large` */
    uint64_t wave_began_us;
    struct env_deferred large_start;
    struct large_append large[LARGE_APPENDS];
    struct env_timer buffers_idle;

    /* stamps are numbers of rounds */
    uint64_t rounds_started;
    uint64_t syncfs_ok_round, syncfs_failed_round; /* the last of each; 0 = none */

    uint64_t usual_us[USUAL_CLASSES];
    uint64_t file_mode_until_us;
    struct group_commit_stats stats;
};

static void round_start(struct env_deferred *d);
static void round_work(struct env_job *job);
static void round_on_written(struct env_job *job);
static void sync_work(struct env_job *job);
static void sync_done(struct env_job *job);
static void round_done(struct group_commit *gc);

/* ---- life ---- */

static enum status anchor_open(struct group_commit *gc, const char *folder)
{
    struct env_disk disk;
    enum status s = env_path_disk(gc->env, folder, &disk);
    if (s != STATUS_OK) return s;
    if (!disk.syncfs_reports_errors) {
        if (gc->mode == SYNC_FILESYSTEM)
            TRACE_WARN(
                gc->env->trace,
                "sync=filesystem is unsafe on this file system or kernel, syncing each file instead directory=%s reason=syncfs_may_hide_errors",
                folder);
        return STATUS_OK;
    }
    char path[512];
    gc->disk_id = disk.id;
    snprintf(path, sizeof path, "%s/syncfs.anchor", folder);
    return env_file_open(gc->env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &gc->anchor);
}

enum status group_commit_new(struct env *env, const char *folder, enum sync_mode mode,
                             struct group_commit **out)
{
    struct group_commit *gc = calloc(1, sizeof *gc);
    ASSERT(gc != NULL);
    gc->env = env;
    gc->mode = mode;
    gc->flushes_max = ALWAYS_SYNCFS_FILES;
    list_init(&gc->gathering);
    list_init(&gc->large_queue);
    list_init(&gc->wave);
    enum status s = mode == SYNC_FILE ? STATUS_OK : anchor_open(gc, folder);
    if (s != STATUS_OK) {
        free(gc);
        return s;
    }
    *out = gc;
    return STATUS_OK;
}

void group_commit_free(struct group_commit *gc)
{
    if (gc == NULL) return;
    env_defer_cancel(&gc->start);
    env_defer_cancel(&gc->large_start);
    env_timer_stop(gc->env, &gc->buffers_idle);
    env_timer_stop(gc->env, &gc->linger);
    env_file_close(gc->anchor);
    for (size_t i = 0; i < LARGE_APPENDS; i++) direct_buffer_close(&gc->large[i].direct);
    direct_buffer_close(&gc->direct);
    free(gc->members);
    free(gc);
}

bool group_commit_reaches(const struct group_commit *gc, uint64_t disk_id)
{
    return gc->anchor != NULL && gc->disk_id == disk_id;
}

/* ---- 1 gather ---- */

void group_commit_add(struct group_commit *gc, struct commit_member *m)
{
    if (m->node.next == NULL) list_init(&m->node);
    if (!gc->runs) env_defer(gc->env, &gc->start, round_start);
    if (list_is_linked(&m->node)) return;
    m->is_large = false;
    list_push_back(&gc->gathering, &m->node);
}

void group_commit_remove(struct commit_member *m)
{
    if (m->node.next != NULL) list_remove(&m->node);
}

static void on_lingered(struct env_timer *t)
{
    struct group_commit *gc = CONTAINER_OF(t, struct group_commit, linger);
    env_defer(gc->env, &gc->start, round_start);
}

/* Whether only medium appends wait, and their producers have yet to refill their windows. A lone
 * request has no others to wait for. gc->n is still that of the previous round. */
static bool expects_more(const struct group_commit *gc)
{
    if (!gc->is_pipelined) return false;
    uint64_t bytes = 0;
    size_t n = 0;
    LIST_FOR_EACH(node, &gc->gathering)
    {
        const struct commit_member *m = LIST_ENTRY(node, struct commit_member, node);
        if (m->medium_bytes == 0) return false;
        bytes += m->medium_bytes;
        n++;
    }
    return n > 0 && bytes < FULL_APPEND_BYTES * (n > gc->n ? n : gc->n);
}

/* Each file of a round costs the disk about 12 KiB besides its entries: its last block again, and
 * the file system's metadata. The round therefore waits for more, for half of its usual time.
 *
 * It waits at most 50 ms, until its files have 72 KiB each on average, so that Java's five
 * requests in flight share one sync. With Java's defaults, a round then writes 77 KB of payload
 * to each file. */
static bool round_lingers(struct group_commit *gc)
{
    uint64_t now_us = env_now_us(gc->env), half_us = gc->stats.duration_usual_us / 2;
    if (!expects_more(gc)) return false;
    if (gc->linger_until_us == 0)
        gc->linger_until_us = now_us + (half_us < LINGER_US_MAX ? half_us : LINGER_US_MAX);
    if (now_us >= gc->linger_until_us) return false;
    env_timer_start_us(gc->env, &gc->linger, gc->linger_until_us - now_us, on_lingered);
    return true;
}

/* ---- 2 the round begins ---- */

/* Returns false if the member has nothing to write. */
static bool member_take(struct commit_member *m)
{
    m->count = m->take(m, &m->file, &m->position, &m->pieces);
    m->result = STATUS_OK;
    m->was_cold = m->is_cold;
    return m->count > 0;
}

static void round_join(struct group_commit *gc, struct commit_member *m)
{
    if (!member_take(m)) return;
    ARRAY_GROW(gc->members, gc->capacity, gc->n + 1);
    gc->members[gc->n++] = m;
    gc->medium_n += m->medium_bytes > 0;
    gc->flushes_n += m->is_flush;
    gc->is_pipelined |= m->medium_bytes > 0 && m->count > 1;
}

/* The flushes that are left out keep their order, and stay ahead of later ones. */
static void round_join_all(struct group_commit *gc)
{
    uint64_t now_us = env_now_us(gc->env);
    struct list members;
    list_init(&members);
    list_splice_back(&members, &gc->gathering);
    if (gc->deferred_n == 0) gc->deferring_since_us = now_us;
    bool may_defer = now_us < gc->deferring_since_us + DEFERRAL_US_MAX;
    gc->n = gc->medium_n = gc->flushes_n = gc->deferred_n = 0;
    for (struct list *node; (node = list_pop_front(&members)) != NULL;) {
        struct commit_member *m = LIST_ENTRY(node, struct commit_member, node);
        if (may_defer && m->is_flush && gc->flushes_n >= gc->flushes_max) {
            list_push_back(&gc->gathering, node);
            gc->deferred_n++;
        } else {
            round_join(gc, m);
        }
    }
    ASSERT(gc->n > 0 || gc->deferred_n == 0); /* The end of this round starts the next. */
}

static bool is_medium_round(const struct group_commit *gc)
{
    return gc->medium_n > gc->n / 2;
}

/* Rounds of medium appends use syncfs only if the option `sync` is `filesystem`. */
static bool may_syncfs(const struct group_commit *gc)
{
    if (gc->anchor == NULL || gc->n < 2) return false;
    if (gc->mode == SYNC_FILESYSTEM) return true;
    if (is_medium_round(gc)) return false;
    return gc->n + gc->deferred_n >= ALWAYS_SYNCFS_FILES ||
           env_now_us(gc->env) >= gc->file_mode_until_us;
}

static void round_start(struct env_deferred *d)
{
    struct group_commit *gc = CONTAINER_OF(d, struct group_commit, start);
    if (gc->runs || list_is_empty(&gc->gathering) || round_lingers(gc)) return;
    env_timer_stop(gc->env, &gc->linger);
    gc->linger_until_us = 0;
    gc->is_pipelined = false;
    round_join_all(gc);
    if (gc->n == 0) return;

    gc->runs = true;
    gc->rounds_started++;
    gc->by_syncfs = may_syncfs(gc);
    gc->syncfs_failed = gc->all_synced = false;
    gc->syncs = 0;
    gc->began_us = env_clock_us(gc->env);
    env_spawn(gc->env, &gc->job, ENV_JOB_SYNC, round_work, round_on_written);
}

/* ---- 3 write; sync if it is one call ---- */

static _Noreturn void member_fatal(struct group_commit *gc, enum status why, const char *operation)
{
    struct env_failure failure = env_last_failure(gc->env, why);
    durable_fatal(gc->env, why, operation, failure.path[0] != '\0' ? failure.path : "log segment");
}

static void member_write(struct group_commit *gc, struct commit_member *m,
                         struct direct_buffer *direct)
{
    m->result = m->was_cold ? direct_append(direct, m->file, m->pieces, m->count, m->position)
                            : env_file_writev(m->file, m->pieces, m->count, m->position);
    if (m->result != STATUS_OK && m->result != STATUS_DISK_FULL)
        member_fatal(gc, m->result, "write");
}

static void member_sync(struct group_commit *gc, struct commit_member *m)
{
    if (m->result != STATUS_OK) return;
    enum status s = env_file_datasync(m->file);
    if (s != STATUS_OK) member_fatal(gc, s, "fdatasync");
}

static void round_syncfs(struct group_commit *gc)
{
    gc->syncs = 1;
    gc->syncfs_failed = env_file_syncfs(gc->anchor) != STATUS_OK;
    for (size_t i = 0; i < gc->n; i++) {
        if (!gc->syncfs_failed && !gc->members[i]->is_elsewhere) continue;
        member_sync(gc, gc->members[i]);
        gc->syncs++;
    }
}

static void round_writeback(struct group_commit *gc, enum env_writeback step)
{
    for (size_t i = 0; i < gc->n; i++) {
        if (gc->members[i]->result != STATUS_OK) continue;
        enum status s = env_file_writeback(gc->members[i]->file, step);
        if (s != STATUS_OK) member_fatal(gc, s, "sync_file_range");
    }
}

static void round_work(struct env_job *job)
{
    struct group_commit *gc = CONTAINER_OF(job, struct group_commit, job);
    size_t written = 0;
    for (size_t i = 0; i < gc->n; i++) {
        member_write(gc, gc->members[i], &gc->direct);
        written += gc->members[i]->result == STATUS_OK;
    }
    gc->all_synced = written < 2 || gc->by_syncfs;
    if (!gc->all_synced) {
        /* A flush is in no hurry, and all its data at once would hold up the journal's frames. */
        if (gc->flushes_n > gc->n / 2) return;
        round_writeback(gc, ENV_WRITEBACK_START);
        round_writeback(gc, ENV_WRITEBACK_WAIT);
        return;
    }
    if (written >= 2) {
        round_syncfs(gc);
        return;
    }
    gc->by_syncfs = false;
    gc->syncs = written;
    for (size_t i = 0; i < gc->n; i++) member_sync(gc, gc->members[i]);
}

/* ---- 4 else several jobs sync ---- */

static void round_on_written(struct env_job *job)
{
    struct group_commit *gc = CONTAINER_OF(job, struct group_commit, job);
    if (gc->all_synced) {
        round_done(gc);
        return;
    }
    gc->syncs = gc->n;
    gc->jobs_running = gc->n < SYNC_JOBS ? gc->n : SYNC_JOBS;
    for (size_t i = 0, step = gc->jobs_running; i < step; i++) {
        gc->jobs[i] = (struct sync_job){ .gc = gc, .first = i, .step = step };
        env_spawn(gc->env, &gc->jobs[i].job, ENV_JOB_SYNC, sync_work, sync_done);
    }
}

static void sync_work(struct env_job *job)
{
    struct sync_job *sync = CONTAINER_OF(job, struct sync_job, job);
    for (size_t i = sync->first; i < sync->gc->n; i += sync->step)
        member_sync(sync->gc, sync->gc->members[i]);
}

static void sync_done(struct env_job *job)
{
    struct sync_job *sync = CONTAINER_OF(job, struct sync_job, job);
    if (--sync->gc->jobs_running == 0) round_done(sync->gc);
}

/* ---- 5 everybody hears ---- */

static uint64_t *usual_of(struct group_commit *gc)
{
    size_t class = 0;
    for (size_t n = gc->n; n > 1 && class + 1 < USUAL_CLASSES; n >>= 1) class ++;
    return &gc->usual_us[class];
}

/* How long a slow disk takes for the round's own bytes. A flush of the journal has as many members
 * as other rounds but many times their bytes, so its duration is no sign of foreign data. */
static uint64_t round_transfer_us(const struct group_commit *gc)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < gc->n; i++)
        for (size_t k = 0; k < gc->members[i]->count; k++) bytes += gc->members[i]->pieces[k].n;
    return bytes / SLOW_DISK_BYTES_PER_US;
}

/* Decides whether the next rounds go by syncfs, and learns what is usual. */
static void round_judge(struct group_commit *gc, uint64_t took_us)
{
    uint64_t before_us = gc->stats.duration_usual_us;
    gc->stats.duration_last_us = took_us;
    gc->stats.duration_usual_us = before_us == 0 ? took_us : (before_us * 7 + took_us) / 8;
    if (gc->flushes_n >= ROUND_FLUSHES_MIN)
        gc->flushes_max = max_u64(gc->n * FLUSH_ROUND_US / (took_us + 1), ROUND_FLUSHES_MIN);
    if (!gc->by_syncfs) return;
    if (gc->syncfs_failed)
        gc->syncfs_failed_round = gc->rounds_started;
    else
        gc->syncfs_ok_round = gc->rounds_started;

    uint64_t *usual_us = usual_of(gc);
    uint64_t slow_us = *usual_us * SLOW_FACTOR;
    if (slow_us < SLOW_US_MIN) slow_us = SLOW_US_MIN;
    if (*usual_us > 0 && took_us > slow_us + round_transfer_us(gc) && gc->mode != SYNC_FILESYSTEM) {
        gc->file_mode_until_us = env_now_us(gc->env) + SLOW_REST_US;
        TRACE_INFO(
            gc->env->trace,
            "syncfs was slow, syncing each file for a minute reason=slow_syncfs took_us=%llu usual_us=%llu files=%zu",
            (unsigned long long)took_us, (unsigned long long)*usual_us, gc->n);
    }
    uint64_t learnt_us = took_us < slow_us || *usual_us == 0 ? took_us : slow_us;
    *usual_us = *usual_us == 0 ? learnt_us : (*usual_us * 7 + learnt_us) / 8;
    if (*usual_us == 0) *usual_us = 1;
}

static void round_count(struct group_commit *gc)
{
    gc->stats.rounds++;
    gc->stats.syncs += gc->syncs;
    gc->stats.members += gc->n;
    gc->stats.last_us = gc->began_us;
}

static void round_done(struct group_commit *gc)
{
    round_judge(gc, env_clock_us(gc->env) - gc->began_us);
    round_count(gc);
    gc->runs = false;
    /* a member may add itself again, which starts nothing before the end of this turn */
    for (size_t i = 0; i < gc->n; i++) gc->members[i]->done(gc->members[i], gc->members[i]->result);
    if (!list_is_empty(&gc->gathering)) env_defer(gc->env, &gc->start, round_start);
}

/* ---- large appends ---- */

static void large_start(struct env_deferred *d);

static bool has_waiting_large(const struct group_commit *gc)
{
    return !list_is_empty(&gc->wave) || !list_is_empty(&gc->large_queue);
}

static void large_work(struct env_job *job)
{
    struct large_append *append = CONTAINER_OF(job, struct large_append, job);
    member_write(append->gc, append->member, &append->direct);
    member_sync(append->gc, append->member);
}

/* The slots keep their buffers while the load lasts, because a new one costs page faults. */
static void free_idle_buffers(struct env_timer *t)
{
    struct group_commit *gc = CONTAINER_OF(t, struct group_commit, buffers_idle);
    for (size_t i = 0; i < LARGE_APPENDS; i++)
        if (gc->large[i].member == NULL) direct_buffer_close(&gc->large[i].direct);
}

/* The statistics count it as a round of one member. */
static void large_done(struct env_job *job)
{
    struct large_append *append = CONTAINER_OF(job, struct large_append, job);
    struct group_commit *gc = append->gc;
    struct commit_member *m = append->member;
    append->member = NULL;
    if (append->direct.bytes != NULL)
        env_timer_start(gc->env, &gc->buffers_idle, BUFFERS_IDLE_MS, free_idle_buffers);
    gc->stats.rounds++;
    gc->stats.members++;
    gc->stats.syncs += m->result == STATUS_OK;
    gc->stats.last_us = append->began_us;
    gc->stats.duration_last_us = env_clock_us(gc->env) - append->began_us;
    if (has_waiting_large(gc)) env_defer(gc->env, &gc->large_start, large_start);
    m->done(m, m->result);
}

static struct commit_member *large_take_next(struct group_commit *gc)
{
    while (has_waiting_large(gc)) {
        if (list_is_empty(&gc->wave)) {
            list_splice_back(&gc->wave, &gc->large_queue);
            gc->wave_began_us = env_clock_us(gc->env);
        }
        struct commit_member *m = LIST_ENTRY(list_pop_front(&gc->wave), struct commit_member, node);
        if (member_take(m)) return m;
    }
    return NULL;
}

static void large_start(struct env_deferred *d)
{
    struct group_commit *gc = CONTAINER_OF(d, struct group_commit, large_start);
    for (struct large_append *append = gc->large; append < gc->large + LARGE_APPENDS; append++) {
        if (append->member != NULL) continue;
        append->member = large_take_next(gc);
        if (append->member == NULL) return;
        append->gc = gc;
        append->began_us = gc->wave_began_us;
        env_spawn(gc->env, &append->job, ENV_JOB_SYNC, large_work, large_done);
    }
}

void group_commit_add_large(struct group_commit *gc, struct commit_member *m)
{
    for (size_t i = 0; i < LARGE_APPENDS; i++) ASSERT(gc->large[i].member != m);
    if (m->node.next == NULL) list_init(&m->node);
    if (list_is_linked(&m->node) && m->is_large) return;
    list_remove(&m->node);
    m->is_large = true;
    list_push_back(&gc->large_queue, &m->node);
    env_defer(gc->env, &gc->large_start, large_start);
}

/* ---- facts ---- */

void group_commit_stats(const struct group_commit *gc, struct group_commit_stats *out)
{
    *out = gc->stats;
    bool is_chosen = !is_medium_round(gc) && env_now_us(gc->env) >= gc->file_mode_until_us;
    out->using_syncfs = gc->anchor != NULL && (gc->mode == SYNC_FILESYSTEM || is_chosen);
}

uint64_t group_commit_age_us(const struct group_commit *gc)
{
    uint64_t oldest_us = gc->runs ? gc->began_us : UINT64_MAX;
    for (size_t i = 0; i < LARGE_APPENDS; i++) {
        const struct large_append *append = &gc->large[i];
        if (append->member != NULL && append->began_us < oldest_us) oldest_us = append->began_us;
    }
    return oldest_us == UINT64_MAX ? 0 : env_clock_us(gc->env) - oldest_us;
}

uint64_t group_commit_stamp(const struct group_commit *gc)
{
    return gc->rounds_started;
}

bool group_commit_covers(const struct group_commit *gc, uint64_t stamp)
{
    if (gc->syncfs_failed_round > stamp) return false;
    return gc->syncfs_ok_round > stamp;
}
