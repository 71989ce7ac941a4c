/* Recycling the journal's files. A rotation begins when the current file is full or 8 s old:
 *
 * 1. The current file is retired, and frames go on in a file that is not live.
 * 2. Draining: every log writes and syncs what it has in the retired files.
 * 3. Carrying: one frame repeats the backlogs of closed logs. It is written even if it is empty, so
 *    that the anchor always names a frame and the loss of the files is noticed.
 * 4. Anchoring: the hard state records the first frame of the current file, in both of its copies.
 * 5. Trimming: the retired files are no longer live. One is cut to the length that was used and kept
 *    for the next rotation, so records that retention has deleted do not linger in it.
 *
 * After a crash before step 4 is durable, recovery reads the retired files too.
 *
 * The journal starts with the same steps, under a new salt. So does a journal that was recovered or
 * suspended, whose last frame is in doubt. Members' frames then wait until step 4 is over, because
 * recovery ignores frames of a salt that the anchor does not have.
 *
 * A journal that holds nothing and is idle or ending stops: steps 4 and 5 clear the anchor and remove
 * all files. */
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/storage/journal_inside.h"

enum {
    TICK_MS = 1000,
    /* Less than INDEX_SYNC_US, so that the syncfs of one rotation also covers the index records
     * that followed the previous one. */
    ROTATION_MS = 8000,
    IDLE_MS = 2 * ROTATION_MS,
    /* After a restart, the backlogs are carried once no log has taken its own for this long. */
    RESTART_REST_MS = 1000,
    FAILURE_REST_MS = 5000,
    /* The hard state may wait for space on a full disk. Leaving the files is always safe. */
    END_MS = 2000,
};

static bool is_over(const struct journal *j, uint64_t since_ms, uint64_t duration_ms)
{
    return env_now_ms(j->env) >= since_ms + duration_ms;
}

static void put_anchor(struct journal *j, struct hard_state_put *put,
                       void (*cb)(struct hard_state_put *put))
{
    hard_state_put(j->options.hard_state, 0, JOURNAL_SLOT, journal_anchor_value(j->anchor), put,
                   cb);
}

/* ---- every second ---- */

static void on_synced_put(struct hard_state_put *put)
{
    CONTAINER_OF(put, struct journal, synced_put)->is_synced_put_running = false;
}

/* Lets recovery tell the corruption of the last frames from a torn write. */
static void record_synced(struct journal *j)
{
    if (!j->is_accepting || j->is_synced_put_running || j->anchor.synced_sequence == j->sequence)
        return;
    j->anchor.synced_sequence = j->sequence;
    j->is_synced_put_running = true;
    put_anchor(j, &j->synced_put, on_synced_put);
}

static void on_tick(struct env_timer *t);

static void keep_ticking(struct journal *j)
{
    if (!env_timer_is_running(&j->tick)) env_timer_start_coarse(j->env, &j->tick, TICK_MS, on_tick);
}

static void on_tick(struct env_timer *t)
{
    struct journal *j = CONTAINER_OF(t, struct journal, tick);
    if (j->has_files || j->on_ended != NULL) keep_ticking(j);
    record_synced(j);
    journal_drop_erased_backlogs(j);
    journal_wake(j);
}

void journal_await_replays(struct journal *j)
{
    if (j->is_accepting || j->backlogs == NULL) return;
    j->rests_until_ms = max_u64(j->rests_until_ms, env_now_ms(j->env) + RESTART_REST_MS);
}

void journal_recycle_begin(struct journal *j)
{
    if (!j->has_files) return;
    j->current.began_ms = env_now_ms(j->env);
    journal_await_replays(j);
    keep_ticking(j);
    journal_wake(j);
}

/* ---- 5 ---- */

static void trim_spare(struct journal *j, const char *path)
{
    struct env_file *file;
    uint64_t size_bytes;
    if (env_file_open(j->env, path, ENV_OPEN_WRITE, &file) != STATUS_OK) return;
    if (env_file_size(file, &size_bytes) == STATUS_OK && size_bytes > j->spare_bytes)
        (void)env_file_truncate(file, j->spare_bytes);
    env_file_close(file);
}

/* Nothing depends on these files any more, so failures do not matter. */
static void trim_work(struct env_job *job)
{
    struct journal *j = CONTAINER_OF(job, struct journal, trim);
    char path[STORAGE_PATH_SIZE];
    for (int file = 0; file < JOURNAL_FILES; file++) {
        if (j->is_live[file]) continue;
        journal_path(path, j->folder, file);
        if (file == j->spare)
            trim_spare(j, path);
        else
            (void)env_path_unlink(j->env, path);
    }
}

static void on_trimmed(struct env_job *job)
{
    struct journal *j = CONTAINER_OF(job, struct journal, trim);
    j->has_files = j->anchor.salt != 0;
    j->phase = JOURNAL_STEADY;
    journal_wake(j);
}

/* ---- 4 ---- */

static void on_anchored(struct hard_state_put *put)
{
    struct journal *j = CONTAINER_OF(put, struct journal, anchor_put);
    if (j->has_ended) return;
    for (int file = 0; file < JOURNAL_FILES; file++) j->is_live[file] = file == j->current.number;
    if (j->is_starting) {
        j->is_starting = j->is_wanted = j->has_warned = false;
        j->is_accepting = true;
        j->last_frame_ms = env_now_ms(j->env);
    }
    j->phase = JOURNAL_TRIMMING;
    env_spawn(j->env, &j->trim, ENV_JOB_OTHER, trim_work, on_trimmed);
}

/* If the newer copy of the hard state rots, the older one must not name frames that are gone. */
static void on_first_copy(struct hard_state_put *put)
{
    struct journal *j = CONTAINER_OF(put, struct journal, anchor_put);
    if (!j->has_ended) put_anchor(j, put, on_anchored);
}

static void move_anchor(struct journal *j, struct journal_anchor to)
{
    j->anchor = to;
    j->phase = JOURNAL_ANCHORING;
    put_anchor(j, &j->anchor_put, on_first_copy);
}

void journal_on_carried(struct journal *j)
{
    ASSERT(j->phase == JOURNAL_CARRYING);
    LIST_FOR_EACH(node, &j->holders)
    {
        ASSERT(LIST_ENTRY(node, struct journal_member, holding)->retired_index == 0);
    }
    move_anchor(j, (struct journal_anchor){ .salt = j->salt,
                                            .first_sequence = j->current.first_sequence,
                                            .synced_sequence = j->sequence });
}

/* ---- 1, 2 ---- */

/* The logs flush in the order of their creation. Their inodes and small indexes then tend to be
 * neighbours on the disk, and the kernel merges those writes. */
static void flush_holders(struct journal *j)
{
    struct holder {
        uint64_t raft_group;
        struct journal_member *member;
    };
    ARRAY_OF(struct holder) holders = {};
    LIST_FOR_EACH(node, &j->holders)
    {
        struct journal_member *m = LIST_ENTRY(node, struct journal_member, holding);
        ARRAY_APPEND(&holders, (struct holder){ m->raft_group, m });
    }
    if (holders.n > 0) qsort(holders.at, holders.n, sizeof *holders.at, order_u64);
    j->retired_n = holders.n;
    for (size_t i = 0; i < holders.n; i++) {
        struct journal_member *m = holders.at[i].member;
        m->retired_index = m->last_index;
        m->flush(m, m->last_index);
    }
    ARRAY_FREE(&holders);
}

static void switch_to(struct journal *j, int file)
{
    bool keeps_spare = j->is_accepting && file != JOURNAL_NO_FILE;
    j->spare = keeps_spare ? j->current.number : JOURNAL_NO_FILE;
    j->spare_bytes = j->current.position;
    env_file_close(j->current.file);
    j->current = (struct journal_current){ .number = file,
                                           .first_sequence = j->sequence + 1,
                                           .serial = j->current.serial + 1,
                                           .began_ms = env_now_ms(j->env) };
}

/* The spare one if there is one, because its blocks are allocated. */
static int free_file(const struct journal *j)
{
    if (j->spare != JOURNAL_NO_FILE && !j->is_live[j->spare]) return j->spare;
    for (int file = 0; file < JOURNAL_FILES; file++)
        if (!j->is_live[file]) return file;
    return JOURNAL_NO_FILE;
}

static void draw_salt(struct journal *j)
{
    do env_random(j->env, &j->salt, sizeof j->salt);
    while (j->salt == 0 || j->salt == j->anchor.salt);
    j->sequence = 0;
}

static void rotate(struct journal *j)
{
    int file = free_file(j);
    if (file == JOURNAL_NO_FILE) return;
    j->quiet_rotations = j->current.frames_bytes == 0 ? j->quiet_rotations + 1 : 0;
    j->is_starting = !j->is_accepting;
    if (j->is_starting) draw_salt(j);
    switch_to(j, file);
    j->is_live[file] = !j->is_starting;
    j->has_files = true;
    j->phase = JOURNAL_DRAINING;
    flush_holders(j);
    keep_ticking(j);
}

bool journal_is_enabled(const struct journal *j)
{
    return j->options.file_bytes > 0;
}

static bool rotation_is_due(const struct journal *j)
{
    if (!journal_is_enabled(j) || j->on_ended != NULL || env_now_ms(j->env) < j->rests_until_ms)
        return false;
    bool is_old = is_over(j, j->current.began_ms, ROTATION_MS);
    if (!j->is_accepting) return j->is_wanted || (is_old && j->backlogs != NULL);
    if (j->current.frames_bytes > 0) return is_old || !journal_has_room(j);
    /* A backlog keeps an idle journal from stopping. Rotations erase everything else. */
    return is_old && j->backlogs != NULL && j->quiet_rotations < JOURNAL_FILES;
}

void journal_suspend(struct journal *j, enum status why)
{
    if (!j->has_warned)
        TRACE_WARN(j->env->trace,
                   "journal is suspended, syncing each segment instead directory=%s error=\"%s\"",
                   j->folder, env_failure_reason(j->env, why));
    j->has_warned = true;
    j->is_accepting = j->is_starting = j->is_wanted = false;
    j->rests_until_ms = env_now_ms(j->env) + FAILURE_REST_MS;
    if (j->phase == JOURNAL_DRAINING || j->phase == JOURNAL_CARRYING) j->phase = JOURNAL_STEADY;
    flush_holders(j);
}

/* ---- stopping ---- */

static bool stop_is_due(const struct journal *j)
{
    if (!j->has_files || !list_is_empty(&j->holders) || j->backlogs != NULL) return false;
    if (!j->is_accepting || j->on_ended != NULL) return true;
    return list_is_empty(&j->queued) && is_over(j, j->last_frame_ms, IDLE_MS);
}

static void stop(struct journal *j)
{
    j->is_accepting = false;
    switch_to(j, JOURNAL_NO_FILE);
    move_anchor(j, (struct journal_anchor){ .salt = 0 });
}

void journal_end(struct journal *j, void (*on_ended)(void *owner), void *owner)
{
    ASSERT(j->on_ended == NULL);
    j->on_ended = on_ended;
    j->owner = owner;
    j->ends_ms = env_now_ms(j->env) + END_MS;
    journal_drop_erased_backlogs(j);
    keep_ticking(j);
    journal_wake(j);
}

static bool may_end(const struct journal *j)
{
    if (j->on_ended == NULL || j->has_ended) return false;
    if (j->phase == JOURNAL_ANCHORING) return env_now_ms(j->env) >= j->ends_ms;
    return j->phase == JOURNAL_STEADY || j->phase == JOURNAL_DRAINING;
}

void journal_recycle_next(struct journal *j)
{
    if (j->phase == JOURNAL_STEADY && stop_is_due(j)) stop(j);
    if (j->phase == JOURNAL_STEADY && rotation_is_due(j)) {
        /* After the loss of a block, recovery takes files without an anchor for a lost journal. An
         * empty anchor must then be stored before the first file exists. */
        struct hard_state_value value;
        if (hard_state_get(j->options.hard_state, 0, JOURNAL_SLOT, &value) == STATUS_FAULTY)
            stop(j);
        else
            rotate(j);
    }
    if (j->phase == JOURNAL_DRAINING && j->retired_n == 0) {
        j->phase = JOURNAL_CARRYING;
        journal_write_backlogs(j);
    }
    if (!may_end(j)) return;
    j->has_ended = true;
    env_timer_stop(j->env, &j->tick);
    j->on_ended(j->owner);
}
