/* Passing the fence                                   and when it fails
 * 1 fence_check        not older than the newest seen  FENCED, CONFLICT
 * 2 fence_pass_start   its place is seen from now on;  -
 *                      what is durable already passes
 *                      at the end of the turn
 * 3 write_work (job)   everything seen, in one file    no room: a deletion takes that of the reserve;
 *                                                      else those that waited for it hear
 *                                                      DISK_FULL and are not obeyed; a failed sync
 *                                                      ends the process
 * 4 on_written         calls back; writes again if     -
 *                      more was seen meanwhile */
#include "broker/agent/fence.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/identity/reserve.h"
#include "common/storage/durable.h"

enum { FENCE_MAGIC = 0x464c4643 /* "FLFC" */, FENCE_FORMAT = 1 };
enum { BYTES_PER_REST_MS = 2048, REST_MAX_MS = 250 };
#define FENCE_FILE_BYTES MIB(64)

struct tombstone_key {
    uint64_t raft_group, replica_id;
};

struct tombstone {
    struct tombstone_key key;
    struct fence_tombstone facts;
    UT_hash_handle hh; /* oldest first */
};

struct fence_post {
    struct env *env;
    char path[STORAGE_PATH_SIZE], twin[STORAGE_PATH_SIZE];
    uint32_t term;
    uint64_t applied_index;
    struct tombstone *tombstones;
    size_t erased_n;
    uint64_t writes;      /* begun */
    uint64_t writes_done; /* the newest that went well */
    bool is_dirty, is_writing;
    bool has_erased;    /* which is written though nobody waits for it: it is not said again */
    struct list passes; /* waiting, oldest first */
    struct env_job job;
    struct buf *bytes;
    bool frees_room; /* what waits for this write */
    enum status result;
    struct env_deferred turn;
    struct env_timer rest; /* runs for a while after a large write */
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

static void on_turn(struct env_deferred *d);
static void write_work(struct env_job *job);
static void on_written(struct env_job *job);

/* ---- tombstones ---- */

static struct tombstone *tombstone_find(const struct fence_post *f, uint64_t raft_group,
                                        uint64_t replica_id)
{
    struct tombstone_key key = { raft_group, replica_id };
    struct tombstone *t;
    HASH_FIND(hh, f->tombstones, &key, sizeof key, t);
    return t;
}

static void tombstone_add(struct fence_post *f, const struct fence_tombstone *facts)
{
    struct tombstone *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->key = (struct tombstone_key){ facts->raft_group, facts->replica_id };
    t->facts = *facts;
    HASH_ADD(hh, f->tombstones, key, sizeof t->key, t);
    f->erased_n += facts->is_erased;
}

static void tombstones_trim(struct fence_post *f)
{
    struct tombstone *t, *next;
    HASH_ITER(hh, f->tombstones, t, next)
    {
        if (f->erased_n <= FENCE_ERASED_KEPT) return;
        if (!t->facts.is_erased) continue;
        HASH_DEL(f->tombstones, t);
        f->erased_n--;
        free(t);
    }
}

bool fence_is_tombstoned(const struct fence_post *f, uint64_t raft_group, uint64_t replica_id)
{
    return tombstone_find(f, raft_group, replica_id) != NULL;
}

void fence_erased(struct fence_post *f, uint64_t raft_group, uint64_t replica_id)
{
    struct tombstone *t = tombstone_find(f, raft_group, replica_id);
    if (t == NULL || t->facts.is_erased) return;
    t->facts.is_erased = true;
    f->erased_n++;
    tombstones_trim(f);
    f->is_dirty = f->has_erased = true;
    env_defer(f->env, &f->turn, on_turn);
}

/* ---- the file ---- */

static struct buf *post_encode(const struct fence_post *f)
{
    struct writer w;
    writer_init(&w, NULL);
    write_uint32(&w, f->term);
    write_uint64(&w, f->applied_index);
    write_uint32(&w, HASH_COUNT(f->tombstones));
    for (const struct tombstone *t = f->tombstones; t != NULL; t = t->hh.next) {
        write_uint64(&w, t->facts.raft_group);
        write_uint64(&w, t->facts.replica_id);
        write_uuid(&w, t->facts.topic_id);
        write_int32(&w, t->facts.partition);
        write_bool(&w, t->facts.is_erased);
    }
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    struct buf *file = durable_seal(FENCE_MAGIC, FENCE_FORMAT, buf_slice(body));
    buf_unref(body);
    return file;
}

static enum status post_decode(struct fence_post *f, struct slice file)
{
    struct slice body;
    enum status s = durable_unseal(FENCE_MAGIC, FENCE_FORMAT, file, &body);
    if (s != STATUS_OK) return s;
    struct reader r = reader_of(body);
    f->term = read_uint32(&r);
    f->applied_index = read_uint64(&r);
    uint32_t n = read_uint32(&r);
    for (uint32_t i = 0; i < n && reader_ok(&r); i++) {
        struct fence_tombstone t = { .raft_group = read_uint64(&r) };
        t.replica_id = read_uint64(&r);
        t.topic_id = read_uuid(&r);
        t.partition = read_int32(&r);
        t.is_erased = read_bool(&r);
        if (reader_ok(&r)) tombstone_add(f, &t);
    }
    return reader_done(&r) == STATUS_OK ? STATUS_OK : STATUS_CORRUPT;
}

static enum status post_read(struct fence_post *f, const char *path, struct buf **file)
{
    enum status s = durable_read(f->env, path, FENCE_FILE_BYTES, file);
    if (s != STATUS_OK) return s;
    s = post_decode(f, buf_slice(*file));
    if (s == STATUS_OK) return s;
    buf_unref(*file);
    *file = NULL;
    return s;
}

static enum status post_write(struct fence_post *f, struct slice file)
{
    enum status s = durable_replace(f->env, f->path, file);
    return s == STATUS_OK ? durable_replace(f->env, f->twin, file) : s;
}

static bool twin_is(const struct fence_post *f, struct slice file)
{
    struct buf *twin;
    if (durable_read(f->env, f->twin, FENCE_FILE_BYTES, &twin) != STATUS_OK) return false;
    bool is_same = slice_equal(buf_slice(twin), file);
    buf_unref(twin);
    return is_same;
}

static enum status fence_load(struct fence_post *f)
{
    struct buf *file = NULL;
    enum status s = post_read(f, f->path, &file);
    bool is_whole = s == STATUS_OK;
    /* the twin has everything that was obeyed, too: nobody is before both are written */
    if (durable_may_take_twin(s) && post_read(f, f->twin, &file) == STATUS_OK) s = STATUS_OK;
    if (s == STATUS_NOT_FOUND) return STATUS_OK;
    if (s != STATUS_OK) return s;
    if (!is_whole)
        TRACE_WARN(f->env->trace,
                   "fence file is corrupt or missing, using its redundant copy file=%s", f->path);
    if (!is_whole || !twin_is(f, buf_slice(file)))
        (void)post_write(f, buf_slice(file)); /* no room: with the next pass */
    buf_unref(file);
    return s;
}

enum status fence_open(struct env *env, const char *data_folder, struct fence_post **out,
                       struct err *err)
{
    struct fence_post *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    f->env = env;
    list_init(&f->passes);
    path_join(f->path, data_folder, "fence");
    path_append(f->twin, f->path, ".twin");
    enum status s = fence_load(f);
    if (s != STATUS_OK) {
        err_set(
            err,
            "cannot read %s or its redundant copy: %s. Without it, the broker could run outdated controller commands. Restore the file, or start with an empty data directory and run `flotilla broker replace`.",
            f->path, env_failure_reason(env, s));
        fence_free(f);
        return s;
    }
    *out = f;
    return STATUS_OK;
}

/* ---- passing ---- */

enum status fence_check(const struct fence_post *f, struct uuid cluster_id,
                        const struct fence *place, struct err *err)
{
    if (uuid_is_zero(cluster_id) || !uuid_equal(cluster_id, place->cluster_id)) {
        char ours[UUID_TEXT_SIZE], theirs[UUID_TEXT_SIZE];
        uuid_to_text(cluster_id, ours);
        uuid_to_text(place->cluster_id, theirs);
        err_set(err, "the command is from cluster %s, but this broker belongs to %s", theirs,
                uuid_is_zero(cluster_id) ? "no cluster yet" : ours);
        return STATUS_CONFLICT;
    }
    bool is_older =
        place->term != f->term ? place->term < f->term : place->applied_index < f->applied_index;
    if (is_older && f->applied_index == 0) {
        err_set(err, "stale command of term %u: another controller leads in term %u", place->term,
                f->term);
        return STATUS_FENCED;
    }
    if (is_older) {
        err_set(err, "stale command of term %u, index %llu: one of term %u, index %llu was obeyed",
                place->term, (unsigned long long)place->applied_index, f->term,
                (unsigned long long)f->applied_index);
        return STATUS_FENCED;
    }
    return STATUS_OK;
}

void fence_heard(struct fence_post *f, uint32_t term)
{
    if (term <= f->term) return;
    f->term = term;
    f->applied_index = 0;
}

struct fence fence_newest(const struct fence_post *f)
{
    return (struct fence){ .term = f->term, .applied_index = f->applied_index };
}

static bool is_newer(const struct fence_post *f, const struct fence_pass *p)
{
    return p->term != f->term ? p->term > f->term : p->applied_index > f->applied_index;
}

void fence_pass_start(struct fence_post *f, struct fence_pass *p)
{
    ASSERT(f->on_closed == NULL);
    const struct fence_tombstone *t = &p->tombstone;
    bool is_new_tombstone =
        p->is_tombstone && !fence_is_tombstoned(f, t->raft_group, t->replica_id);
    if (is_new_tombstone) tombstone_add(f, t);
    if (is_newer(f, p)) {
        f->term = p->term;
        f->applied_index = p->applied_index;
        f->is_dirty = true;
    }
    f->is_dirty |= is_new_tombstone;
    /* whatever was seen is in the next write, if not in one that is done */
    p->write = f->writes + f->is_dirty;
    list_init(&p->node);
    list_push_back(&f->passes, &p->node);
    env_defer(f->env, &f->turn, on_turn);
}

static void answer(struct fence_post *f, uint64_t up_to_write, enum status result)
{
    struct list ready;
    list_init(&ready);
    LIST_FOR_EACH_SAFE(node, &f->passes)
    {
        struct fence_pass *p = LIST_ENTRY(node, struct fence_pass, node);
        if (p->write > up_to_write) continue;
        list_remove(node);
        list_push_back(&ready, node);
    }
    for (struct list *node; (node = list_pop_front(&ready)) != NULL;) {
        struct fence_pass *p = LIST_ENTRY(node, struct fence_pass, node);
        p->cb(p, result);
    }
}

/* An erased mark does not wait: if a crash lost it, its tombstone would be kept for ever. */
static bool is_resting(const struct fence_post *f)
{
    if (f->has_erased || !env_timer_is_running(&f->rest)) return false;
    LIST_FOR_EACH(it, &f->passes)
    {
        const struct fence_pass *p = LIST_ENTRY(it, struct fence_pass, node);
        if (!p->can_wait && !p->frees_room) return false;
    }
    return true;
}

static void on_rested(struct env_timer *t)
{
    struct fence_post *f = CONTAINER_OF(t, struct fence_post, rest);
    env_defer(f->env, &f->turn, on_turn);
}

static void rest_after_write(struct fence_post *f, size_t written_bytes)
{
    uint64_t rest_ms = written_bytes / BYTES_PER_REST_MS;
    if (rest_ms > 0 && f->on_closed == NULL)
        env_timer_start(f->env, &f->rest, rest_ms < REST_MAX_MS ? rest_ms : REST_MAX_MS, on_rested);
}

static void on_turn(struct env_deferred *d)
{
    struct fence_post *f = CONTAINER_OF(d, struct fence_post, turn);
    if (!f->is_writing && f->is_dirty && (f->has_erased || !list_is_empty(&f->passes)) &&
        !is_resting(f)) {
        f->is_writing = true;
        f->is_dirty = f->has_erased = false;
        f->writes++;
        f->bytes = post_encode(f);
        f->frees_room = false;
        LIST_FOR_EACH(it, &f->passes)
        f->frees_room |= LIST_ENTRY(it, struct fence_pass, node)->frees_room;
        env_spawn(f->env, &f->job, ENV_JOB_OTHER, write_work, on_written);
    }
    answer(f, f->writes_done, STATUS_OK);
    if (f->on_closed != NULL && !f->is_writing && list_is_empty(&f->passes))
        f->on_closed(f->on_closed_arg);
}

static void write_work(struct env_job *job)
{
    struct fence_post *f = CONTAINER_OF(job, struct fence_post, job);
    char folder[STORAGE_PATH_SIZE];
    f->result = post_write(f, buf_slice(f->bytes));
    if (f->result != STATUS_DISK_FULL || !f->frees_room) return;
    path_parent(folder, f->path);
    if (reserve_give_up(f->env, folder)) f->result = post_write(f, buf_slice(f->bytes)); /* P9 */
}

static void on_written(struct env_job *job)
{
    struct fence_post *f = CONTAINER_OF(job, struct fence_post, job);
    f->is_writing = false;
    rest_after_write(f, f->bytes->size_bytes);
    buf_unref(f->bytes);
    f->bytes = NULL;
    if (f->result == STATUS_OK) {
        f->writes_done = f->writes;
    } else {
        f->is_dirty = true; /* the next pass tries again */
        TRACE_WARN(
            f->env->trace,
            "cannot write the fence file, rejecting controller commands file=%s error=\"%s\"",
            f->path, env_failure_reason(f->env, f->result));
        answer(f, f->writes, f->result);
    }
    env_defer(f->env, &f->turn, on_turn);
}

/* ---- the end ---- */

void fence_close(struct fence_post *f, void (*on_closed)(void *arg), void *arg)
{
    f->on_closed = on_closed;
    f->on_closed_arg = arg;
    env_timer_stop(f->env, &f->rest);
    env_defer(f->env, &f->turn, on_turn);
}

void fence_free(struct fence_post *f)
{
    if (f == NULL) return;
    env_defer_cancel(&f->turn);
    env_timer_stop(f->env, &f->rest);
    struct tombstone *t, *next;
    HASH_ITER(hh, f->tombstones, t, next)
    {
        HASH_DEL(f->tombstones, t);
        free(t);
    }
    buf_unref(f->bytes);
    free(f);
}
