/* 1. A changed mark is written at once, or PAUSE_MS after the previous write. From then on it is in
 *    every copy of the files, and in a snapshot of the frozen file system.
 * 2. A sync follows within SYNC_MS, for snapshots of the block device.
 *
 * On a full disk, the marks wait for the next change. Until the file is open, they stay in memory.
 *
 * A mark names the last committed entry other than a barrier. One marked entry that the leader
 * contradicts keeps the whole log. The mark also names the process that led its term, so the
 * replica stops if older snapshots lead that term again. */
#include "common/raft/commit_marks.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/raft/replica_private.h"
#include "common/storage/durable.h"
#include "proto/gen/commit_slot.h"

enum { MAGIC = 0x464c434d /* "FLCM" */, FORMAT = 1, SLOT_BYTES = 64, FILE_BYTES_MAX = 64 << 20 };
enum { PAUSE_MS = 100, SYNC_MS = 1000, REUSE_PROBES = 4 };

struct mark_slot {
    struct replica_key key;
    struct commit_mark mark;
    size_t number;
    bool is_changed;
    UT_hash_handle hh;
};

struct commit_marks {
    struct host *host;
    uint64_t incarnation;
    char path[STORAGE_PATH_SIZE];
    struct env_file *file; /* NULL until commit_marks_persist has succeeded */
    bool was_read, has_warned;
    struct mark_slot *by_key;
    ARRAY_OF(struct mark_slot *) slots, changed; /* a slot that was corrupt is NULL */
    size_t next_probe;
    uint64_t sync_at_ms; /* 0: all writes are synced */
    struct env_timer pause;
    void (*on_ended)(struct host *h);
    bool is_writing;
    /* The job owns these while it runs. */
    struct env_job job;
    ARRAY_OF(uint8_t) image;
    size_t from, to; /* the bytes of the image that the file lacks */
    bool syncs;
};

/* ---- slots ---- */

static struct mark_slot *find(const struct commit_marks *m, struct replica_key key)
{
    struct mark_slot *s;
    HASH_FIND(hh, m->by_key, &key, sizeof key, s);
    return s;
}

static struct mark_slot *occupy(struct commit_marks *m, size_t number, struct replica_key key)
{
    struct mark_slot *s = m->slots.at[number];
    if (s != NULL)
        HASH_DEL(m->by_key, s);
    else
        s = m->slots.at[number] = malloc(sizeof *s);
    ASSERT(s != NULL);
    *s = (struct mark_slot){ .key = key, .number = number };
    HASH_ADD(hh, m->by_key, key, sizeof key, s);
    return s;
}

static bool is_erased(struct host *h, struct replica_key key)
{
    struct hard_state_value v;
    return host_find(h, key.raft_group, key.replica_id) == NULL &&
           hard_state_get(h->shard.hard_state, key.raft_group, key.replica_id, &v) != STATUS_OK;
}

static struct mark_slot *slot_of(struct commit_marks *m, struct replica_key key)
{
    struct mark_slot *s = find(m, key);
    if (s != NULL) return s;
    for (size_t i = 0; i < REUSE_PROBES && i < m->slots.n; i++) {
        m->next_probe = (m->next_probe + 1) % m->slots.n;
        s = m->slots.at[m->next_probe];
        if (s == NULL || (!s->is_changed && is_erased(m->host, s->key)))
            return occupy(m, m->next_probe, key);
    }
    ARRAY_APPEND(&m->slots, NULL);
    return occupy(m, m->slots.n - 1, key);
}

static void load_slot(struct commit_marks *m, struct slice bytes)
{
    struct slice body;
    struct commit_slot x;
    ARRAY_APPEND(&m->slots, NULL);
    for (size_t i = 0; i < bytes.n; i++) ARRAY_APPEND(&m->image, bytes.at[i]);
    if (durable_unseal(MAGIC, FORMAT, bytes, &body) != STATUS_OK) return;
    struct reader r = reader_of(body);
    commit_slot_decode(&r, 0, NULL, &x);
    struct replica_key key = { .raft_group = x.raft_group, .replica_id = x.replica_id };
    if (reader_done(&r) == STATUS_OK && find(m, key) == NULL && !is_erased(m->host, key))
        occupy(m, m->slots.n - 1, key)->mark =
            (struct commit_mark){ x.index, x.offset_end, x.leader_incarnation, x.term };
}

static void store_slot(struct commit_marks *m, struct mark_slot *s)
{
    size_t from = s->number * SLOT_BYTES, to = from + SLOT_BYTES;
    struct writer w;
    writer_init(&w, NULL);
    commit_slot_encode(&w, 0,
                       &(struct commit_slot){ .raft_group = s->key.raft_group,
                                              .replica_id = s->key.replica_id,
                                              .index = s->mark.index,
                                              .offset_end = s->mark.offset_end,
                                              .leader_incarnation = s->mark.leader_incarnation,
                                              .term = s->mark.term });
    struct buf *body = writer_finish_buf(&w), *slot = durable_seal(MAGIC, FORMAT, buf_slice(body));
    ASSERT(slot->size_bytes == SLOT_BYTES);
    while (m->image.n < to) ARRAY_APPEND(&m->image, 0);
    memcpy(m->image.at + from, slot->bytes, SLOT_BYTES);
    buf_unref(body);
    buf_unref(slot);
    if (m->to == 0 || from < m->from) m->from = from;
    if (to > m->to) m->to = to;
    s->is_changed = false;
}

/* ---- writing ---- */

static void write_next(struct env_timer *t);

static void write_file(struct env_job *job)
{
    struct commit_marks *m = CONTAINER_OF(job, struct commit_marks, job);
    struct env *env = m->host->env;
    if (m->to > 0 && durable_write(env, m->file, m->path, m->image.at + m->from, m->to - m->from,
                                   m->from) != STATUS_OK)
        return;
    m->to = 0;
    if (m->syncs) durable_sync(env, m->file, m->path);
}

static void on_written(struct env_job *job)
{
    struct commit_marks *m = CONTAINER_OF(job, struct commit_marks, job);
    m->is_writing = false;
    env_timer_start_coarse(m->host->env, &m->pause, m->on_ended != NULL ? 0 : PAUSE_MS, write_next);
}

static void write_next(struct env_timer *t)
{
    struct commit_marks *m = CONTAINER_OF(t, struct commit_marks, pause);
    struct env *env = m->host->env;
    if (m->changed.n > 0 && m->sync_at_ms == 0) m->sync_at_ms = env_now_ms(env) + SYNC_MS;
    m->syncs = m->sync_at_ms != 0 && (m->on_ended != NULL || env_now_ms(env) >= m->sync_at_ms);
    m->is_writing = m->syncs || m->changed.n > 0;
    if (m->syncs) m->sync_at_ms = 0;
    while (m->changed.n > 0) store_slot(m, m->changed.at[--m->changed.n]);
    if (m->is_writing)
        env_spawn(env, &m->job, ENV_JOB_OTHER, write_file, on_written);
    else if (m->sync_at_ms != 0)
        env_timer_start_coarse(env, t, PAUSE_MS, write_next);
    else if (m->on_ended != NULL)
        m->on_ended(m->host);
}

static void write_soon(struct commit_marks *m, struct mark_slot *s)
{
    if (s->is_changed || m->file == NULL) return;
    s->is_changed = true;
    ARRAY_APPEND(&m->changed, s);
    if (!m->is_writing && !env_timer_is_running(&m->pause))
        env_timer_start(m->host->env, &m->pause, 0, write_next);
}

/* Older snapshots commit a barrier as soon as they meet, and the newest one may overwrite that. */
void commit_marks_note(struct replica *r, const struct entry *committed)
{
    struct commit_marks *m = r->host->commit_marks;
    if (m == NULL || committed->type == ENTRY_BARRIER) return;
    if (r->mark_slot == NULL) r->mark_slot = slot_of(m, r->key);
    struct mark_slot *s = r->mark_slot;
    if (committed->index <= s->mark.index) return;
    uint64_t leader = 0;
    if (committed->term == r->heard_leader.term) leader = r->heard_leader.incarnation;
    if (committed->term == r->term && r->role == REPLICA_LEADER) leader = m->incarnation;
    s->mark = (struct commit_mark){ committed->index, entry_offset_end(committed), leader,
                                    committed->term };
    write_soon(m, s);
}

void commit_marks_note_length(struct replica *r)
{
    struct commit_marks *m = r->host->commit_marks;
    if (m != NULL && r->log != NULL) slot_of(m, r->key)->mark.offset_end = rlog_offset_end(r->log);
}

struct commit_mark commit_marks_get(const struct replica *r)
{
    const struct commit_marks *m = r->host->commit_marks;
    const struct mark_slot *s = m != NULL ? find(m, r->key) : NULL;
    return s != NULL ? s->mark : (struct commit_mark){ 0 };
}

/* ---- lifetime ---- */

void commit_marks_open(struct host *h, uint64_t incarnation)
{
    struct commit_marks *m = h->commit_marks = calloc(1, sizeof *m);
    struct buf *file = NULL;
    ASSERT(m != NULL);
    m->host = h;
    m->incarnation = incarnation;
    path_join(m->path, h->options.data_folder, "commits");
    enum status s = durable_read(h->env, m->path, FILE_BYTES_MAX, &file);
    for (size_t at = 0; s == STATUS_OK && at + SLOT_BYTES <= file->size_bytes; at += SLOT_BYTES)
        load_slot(m, slice_of(file->bytes + at, SLOT_BYTES));
    m->was_read = s == STATUS_OK;
    if (m->was_read) buf_unref(file);
}

void commit_marks_persist(struct host *h, int32_t feature_level)
{
    struct commit_marks *m = h->commit_marks;
    if (m == NULL || m->file != NULL || m->on_ended != NULL ||
        feature_level < FEATURE_LEVEL_PREVIOUS)
        return;
    enum status s =
        m->was_read ? STATUS_OK : durable_replace_in_place(h->env, m->path, slice_of("", 0));
    if (s == STATUS_OK) s = env_file_open(h->env, m->path, ENV_OPEN_WRITE, &m->file);
    if (s == STATUS_OK) {
        for (struct replica *r = h->replicas; r != NULL; r = r->hh.next)
            if (r->mark_slot != NULL) write_soon(m, r->mark_slot);
    } else if (!m->has_warned) {
        m->has_warned = true;
        TRACE_WARN(h->env->trace, "commit indexes cannot be stored yet file=%s error=\"%s\"",
                   m->path, env_failure_reason(h->env, s));
    }
}

void commit_marks_end(struct host *h, void (*on_ended)(struct host *h))
{
    struct commit_marks *m = h->commit_marks;
    if (m == NULL) {
        on_ended(h);
        return;
    }
    m->on_ended = on_ended;
    env_timer_stop(h->env, &m->pause);
    if (!m->is_writing) write_next(&m->pause);
}

void commit_marks_free(struct host *h)
{
    struct commit_marks *m = h->commit_marks;
    if (m == NULL) return;
    HASH_CLEAR(hh, m->by_key);
    for (size_t i = 0; i < m->slots.n; i++) free(m->slots.at[i]);
    ARRAY_FREE(&m->slots);
    ARRAY_FREE(&m->changed);
    ARRAY_FREE(&m->image);
    env_file_close(m->file);
    free(m);
    h->commit_marks = NULL;
}
