/* The file has, for each replica, its Raft group, its id and its series (arrival_series_write).
 *
 * A replica keeps 256 samples of 16 bytes. The file is written every 30 seconds, one second
 * later for each 32 kB, and at a clean stop. A low disk skips that. */
#include "broker/partition/arrivals.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/base/hash_table.h"
#include "common/storage/durable.h"
#include "proto/wire.h"

enum {
    FILE_MAGIC = 0x464c4152, /* "FLAR" */
    FILE_FORMAT = 1,
    FILE_BYTES_MAX = 1 << 30,
    SAVE_EVERY_MS = 30000,
    SAVE_BYTES_PER_MS = 32, /* a large file is written less often */
    GAP_MS = 3 * ARRIVALS_EVERY_MS,
    UNHOSTED_MS = 3600000,
};

struct series {
    struct series_key {
        uint64_t raft_group, replica_id;
    } key;
    struct arrival_series series;
    uint64_t current_ms; /* when the replica was last seen to be up to date; 0: never */
    uint64_t hosted_ms;
    UT_hash_handle hh;
};

struct arrivals {
    struct env *env;
    const struct catalog *catalog;
    const int32_t *feature_level;
    char path[STORAGE_PATH_SIZE];
    struct series *series;
    struct env_timer timer;
    bool is_changed;
    uint64_t save_at_ms;
    struct env_job job;
    bool is_saving;
    struct buf *saved; /* by the job; may be NULL */
    void (*on_closed)(void *arg);
    void *arg;
};

static struct series *find(const struct arrivals *all, const struct partition *p,
                           struct series_key *key)
{
    struct series *s;
    *key =
        (struct series_key){ partition_spec(p)->id.raft_group, partition_spec(p)->id.replica_id };
    HASH_FIND(hh, all->series, key, sizeof *key, s);
    return s;
}

static struct series *add_series(struct arrivals *all, struct series_key key)
{
    struct series *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->key = key;
    s->hosted_ms = env_now_ms(all->env);
    HASH_ADD(hh, all->series, key, sizeof key, s);
    return s;
}

static void drop_series(struct arrivals *all, struct series *s)
{
    HASH_DEL(all->series, s);
    arrival_series_close(&s->series);
    free(s);
}

/* ---- sampling ---- */

static void sample(void *arg, struct partition *p)
{
    struct arrivals *all = arg;
    struct series_key key;
    struct partition_facts facts;
    struct series *s = find(all, p, &key);
    uint64_t now_ms = env_now_ms(all->env);
    if (s == NULL) s = add_series(all, key);
    s->hosted_ms = now_ms;
    partition_facts(p, &facts);
    struct arrival_sample new = { (int64_t)facts.high_watermark, env_wall_ms(all->env),
                                  .follows_gap =
                                      s->current_ms == 0 || now_ms - s->current_ms > GAP_MS,
                                  .is_lag_only = *all->feature_level >= FEATURE_LEVEL_8 };
    bool is_current = facts.is_serving || facts.is_following;
    if (is_current) s->current_ms = now_ms;
    /* A recovery may have cut the log, and retention its start. */
    while (is_current && arrival_series_last(&s->series).end_offset > (int64_t)facts.offset_end)
        s->series.samples.n--;
    arrival_series_forget_below(&s->series, facts.log_start_offset);
    all->is_changed |= arrival_series_add(&s->series, new);
}

const struct arrival_series *arrivals_of(const struct arrivals *all, const struct partition *p)
{
    struct series_key key;
    const struct series *s = find(all, p, &key);
    return s != NULL ? &s->series : NULL;
}

struct arrival arrivals_find(const struct arrivals *all, const struct partition *p, int64_t offset)
{
    struct series_key key;
    const struct series *s = find(all, p, &key);
    const struct arrival_sample *x =
        s != NULL ? arrival_series_find(&s->series, (uint64_t)offset) : NULL;
    if (x == NULL)
        return (struct arrival){ 0, (int64_t)partition_high_watermark(p),
                                 s == NULL || s->current_ms == 0 };
    int64_t waited_ms = env_wall_ms(all->env) - x->wall_ms;
    return (struct arrival){ waited_ms > 0 ? waited_ms : 0, x->end_offset, x->follows_gap };
}

/* ---- the file ---- */

static struct buf *encode(const struct arrivals *all)
{
    struct writer w;
    writer_init(&w, NULL);
    for (const struct series *s = all->series; s != NULL; s = s->hh.next) {
        if (s->series.samples.n == 0) continue;
        write_uint64(&w, s->key.raft_group);
        write_uint64(&w, s->key.replica_id);
        arrival_series_write(&w, &s->series);
    }
    return writer_finish_buf(&w);
}

static void decode(struct arrivals *all, struct reader r)
{
    while (reader_ok(&r) && reader_left(&r) > 0) {
        struct series_key key = { .raft_group = read_uint64(&r) };
        key.replica_id = read_uint64(&r);
        arrival_series_read(&r, &add_series(all, key)->series);
    }
}

/* On a full disk the previous file stays. */
static void save_work(struct env_job *job)
{
    struct arrivals *all = CONTAINER_OF(job, struct arrivals, job);
    if (all->saved == NULL) return;
    struct buf *file = durable_seal(FILE_MAGIC, FILE_FORMAT, buf_slice(all->saved));
    (void)durable_replace(all->env, all->path, buf_slice(file));
    buf_unref(file);
}

static void save(struct arrivals *all);

static void on_saved(struct env_job *job)
{
    struct arrivals *all = CONTAINER_OF(job, struct arrivals, job);
    bool has_written = all->saved != NULL;
    buf_unref(all->saved);
    all->saved = NULL;
    all->is_saving = false;
    if (all->on_closed != NULL && has_written && all->is_changed)
        save(all);
    else if (all->on_closed != NULL)
        all->on_closed(all->arg);
}

static void save(struct arrivals *all)
{
    /* The last free space is for Raft. */
    if (all->is_changed && !catalog_disk_is_low(all->catalog)) {
        all->saved = encode(all);
        all->is_changed = false;
    }
    all->save_at_ms = env_now_ms(all->env) + SAVE_EVERY_MS +
                      (all->saved != NULL ? all->saved->size_bytes / SAVE_BYTES_PER_MS : 0);
    all->is_saving = true;
    env_spawn(all->env, &all->job, ENV_JOB_OTHER, save_work, on_saved);
}

static void on_timer(struct env_timer *t)
{
    struct arrivals *all = CONTAINER_OF(t, struct arrivals, timer);
    uint64_t now_ms = env_now_ms(all->env);
    catalog_each(all->catalog, sample, all);
    for (struct series *s = all->series, *next; s != NULL; s = next) {
        next = s->hh.next;
        if (now_ms - s->hosted_ms > UNHOSTED_MS) drop_series(all, s);
    }
    if (all->is_changed && !all->is_saving && now_ms >= all->save_at_ms) save(all);
    env_timer_start(all->env, &all->timer, ARRIVALS_EVERY_MS, on_timer);
}

struct arrivals *arrivals_open(struct env *env, const char *directory, struct catalog *catalog,
                               const int32_t *feature_level)
{
    struct arrivals *all = calloc(1, sizeof *all);
    struct buf *file = NULL;
    struct slice body;
    ASSERT(all != NULL);
    *all = (struct arrivals){ .env = env, .catalog = catalog, .feature_level = feature_level };
    all->save_at_ms = env_now_ms(env) + SAVE_EVERY_MS;
    catalog_shard(catalog)->arrivals = all;
    path_join(all->path, directory, "arrivals");
    enum status s = durable_read(env, all->path, FILE_BYTES_MAX, &file);
    if (s == STATUS_OK) s = durable_unseal(FILE_MAGIC, FILE_FORMAT, buf_slice(file), &body);
    if (s == STATUS_OK)
        decode(all, reader_of(body));
    else if (s != STATUS_NOT_FOUND)
        TRACE_WARN(env->trace, "arrival times lost, so waits count from now file=%s reason=\"%s\"",
                   all->path, status_text(s));
    buf_unref(file);
    env_timer_start(env, &all->timer, ARRIVALS_EVERY_MS, on_timer);
    return all;
}

void arrivals_close(struct arrivals *all, void (*on_closed)(void *arg), void *arg)
{
    env_timer_stop(all->env, &all->timer);
    all->on_closed = on_closed;
    all->arg = arg;
    if (!all->is_saving) save(all);
}

void arrivals_free(struct arrivals *all)
{
    while (all != NULL && all->series != NULL) drop_series(all, all->series);
    free(all);
}
