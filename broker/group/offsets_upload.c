/* Backs up the offsets of this broker's coordinator partitions. A group may have written the results of
 * its input to any topic, so an offset is safe to restore only when the bucket has all records that were
 * written before its commit. Every remote.upload_every:
 *
 * 1. Capture the latest offsets of each partition (offsets_capture.h).
 * 2. If any is above the safe one, start a barrier (upload_barrier.h), unless one is running.
 * 3. When the barrier is passed, the offsets that were captured before its start become the safe ones.
 * 4. Upload the latest offsets, lowered to the safe ones (backup_object.h). That does not wait for the
 *    barrier, so new groups, deletions and rewinds reach the bucket whatever holds up the records.
 *
 * A new coordinator takes the safe offsets from the bucket. Below feature level 4 the leaders cannot be
 * asked, and every offset counts as safe. */
#include <stdlib.h>

#include "broker/group/coordinator_impl.h"
#include "broker/group/offsets_bucket.h"
#include "broker/group/offsets_capture.h"
#include "broker/group/upload_barrier.h"
#include "broker/metadata/cluster_restore.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/remote/backup_keys.h"
#include "common/remote/backup_object.h"
#include "common/remote/bucket_node.h"
#include "common/remote/offsets_backup_file.h"

enum {
    TICK_MS = 1000,
    POLLS_PER_INTERVAL = 16,
    POLL_MIN_MS = 100,
    FIRST_COMMITS_EVERY_MS = 10000,
    /* The safe offsets are normally up to two intervals old. Beyond that and this, they are held back. */
    HELD_BACK_MS = 5000,
};

struct moment {
    int64_t at_ms;   /* monotonic */
    uint64_t serial; /* of the latest upload job before it */
};

struct snapshot {
    struct buf *file; /* NULL: there is none */
    struct moment moment;
};

struct shard_backup {
    struct offsets_uploader *uploader;
    struct offsets_capture *capture; /* NULL unless one runs */
    struct moment capturing;
    uint64_t round;   /* of the latest capture */
    size_t offsets_n; /* in the ledger at counted_ms */
    int64_t counted_ms;
    struct snapshot latest, awaited, safe;
    bool is_partial;  /* `latest` lacks a start offset, so it never becomes safe as a whole */
    bool is_behind;   /* `latest` has an offset above the safe one */
    bool has_changed; /* step 4 has not seen the present snapshots */
    bool has_had_groups;
    uint32_t groups_n; /* in `latest` */
    struct backup_object object;
    struct moment wanted, stored; /* of the safe offsets in the object */
};

struct offsets_uploader {
    struct coordinator *coordinator;
    const struct coordinator_opts *opts;
    struct env_timer timer;
    struct env_deferred wake;
    uint64_t round, next_round_ms;
    struct upload_barrier *barrier; /* NULL unless one runs */
    struct err delay;               /* of the barrier */
    uint64_t backup_version;
    struct backup_jobs jobs;
    uint64_t upload_serial;
};

static void on_wake(struct env_deferred *d);

static void wake(void *uploader)
{
    struct offsets_uploader *u = uploader;
    env_defer(u->opts->env, &u->wake, on_wake);
}

static int64_t now_ms(const struct offsets_uploader *u)
{
    return (int64_t)env_now_ms(u->opts->env);
}

static bool has_level_4(const struct offsets_uploader *u)
{
    return cluster_feature_level(u->opts->cluster) >= FEATURE_LEVEL_4;
}

static void snapshot_set(struct snapshot *s, struct buf *take_file, struct moment moment)
{
    buf_unref(s->file);
    *s = (struct snapshot){ take_file, moment };
}

/* NULL gives a backup without groups. */
static struct offsets_backup decoded(const struct buf *file, struct arena *arena)
{
    struct offsets_backup backup = { .groups.n = 0 };
    bool is_valid = file == NULL || offsets_backup_file_decode(buf_slice(file), arena, &backup);
    ASSERT(is_valid);
    return backup;
}

/* ---- step 4 ---- */

static bool is_valid_backup(struct slice file)
{
    struct arena arena;
    struct offsets_backup backup;
    arena_init(&arena, SIZE_MAX); /* in proportion to the file */
    bool is_valid = offsets_backup_file_decode(file, &arena, &backup);
    arena_close(&arena);
    return is_valid;
}

static void adopt_stored(struct shard_backup *b)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct offsets_backup stored = decoded(b->object.stored, &arena);
    int64_t wall_ms = env_wall_ms(b->object.env);
    if (stored.as_of_ms > 0 && stored.as_of_ms < wall_ms)
        b->stored.at_ms = now_ms(b->uploader) - (wall_ms - stored.as_of_ms);
    offsets_backup_sort(&stored);
    snapshot_set(&b->safe, offsets_backup_file_encode(&stored), b->stored);
    b->has_changed = true;
    arena_close(&arena);
}

/* The safe offsets follow a rewind, because the group then writes its results again. */
static void lower_to_safe(struct shard_backup *b)
{
    const struct offsets_uploader *u = b->uploader;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct offsets_backup backup = decoded(b->latest.file, &arena);
    const struct offsets_backup safe = decoded(b->safe.file, &arena);
    int64_t age_ms = now_ms(u) - b->safe.moment.at_ms;
    if (has_level_4(u) && age_ms > 2 * u->opts->remote->upload_every_ms + HELD_BACK_MS)
        backup.as_of_ms = safe.as_of_ms != 0 ? safe.as_of_ms : env_wall_ms(u->opts->env) - age_ms;
    b->is_behind = offsets_backup_hold_back(&backup, &safe);
    if (!b->is_behind) backup.as_of_ms = 0;
    if (backup.groups.n > 0) backup.uploaded_ends = safe.uploaded_ends;
    snapshot_set(&b->safe, offsets_backup_file_encode(&backup),
                 b->is_behind ? b->safe.moment : b->latest.moment);
    arena_close(&arena);
}

/* A coordinator without groups leaves an intact backup that it has found, so a new cluster cannot erase
 * that of a lost one. From level 4 on it writes an empty one otherwise, so that absence means loss. */
static void update_object(struct shard_backup *b)
{
    lower_to_safe(b);
    b->has_changed = false;
    b->wanted = b->safe.moment;
    if (!b->has_had_groups && b->object.stored != NULL)
        backup_object_set(&b->object, buf_ref(b->object.stored));
    else if (b->has_had_groups || has_level_4(b->uploader))
        backup_object_set(&b->object, buf_ref(b->safe.file));
}

static void on_object_changed(struct backup_object *o)
{
    wake(CONTAINER_OF(o, struct shard_backup, object)->uploader);
}

/* The wanted bytes stay until they are stored or have failed, so a slow store still makes progress. */
static void advance_upload(struct shard_backup *b)
{
    struct backup_object *o = &b->object;
    if (b->safe.file == NULL && o->is_loaded) adopt_stored(b);
    if (backup_object_is_current(o)) b->stored = b->wanted;
    bool may_update = o->wanted == NULL || backup_object_is_current(o) || o->error.text[0] != '\0';
    if (may_update && b->has_changed && b->latest.file != NULL && b->safe.file != NULL)
        update_object(b);
    if (backup_object_is_current(o)) b->stored = b->wanted;
    backup_object_step(o);
}

/* ---- steps 2 and 3 ---- */

static void make_safe(struct shard_backup *b, const struct snapshot *s)
{
    if (b->safe.file != NULL && s->moment.at_ms < b->safe.moment.at_ms) return;
    snapshot_set(&b->safe, buf_ref(s->file), s->moment);
    b->is_behind = false;
    b->has_changed = true;
}

/* With these, a restore notices that a partition's newest objects have vanished, which leaves no gap. */
static void add_uploaded_ends(struct snapshot *s, const struct upload_barrier *barrier)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    struct offsets_backup backup = decoded(s->file, &arena);
    backup.uploaded_ends = upload_barrier_ends(barrier);
    snapshot_set(s, offsets_backup_file_encode(&backup), s->moment);
    arena_close(&arena);
}

static void end_barrier_if_passed(struct offsets_uploader *u)
{
    if (u->barrier == NULL) return;
    upload_barrier_poll(u->barrier, POLL_MIN_MS + (uint64_t)u->opts->remote->upload_every_ms /
                                                      POLLS_PER_INTERVAL);
    if (!upload_barrier_is_passed(u->barrier, u->backup_version, &u->delay)) return;
    for (struct desk *d = NULL; (d = coordinator_next_desk(u->coordinator, d)) != NULL;) {
        struct shard_backup *b = d->backup;
        if (b == NULL || b->awaited.file == NULL) continue;
        add_uploaded_ends(&b->awaited, u->barrier);
        make_safe(b, &b->awaited);
        snapshot_set(&b->awaited, NULL, b->awaited.moment);
    }
    upload_barrier_free(u->barrier);
    u->barrier = NULL;
    u->delay.text[0] = '\0';
}

/* A backup that cannot be read is replaced after a barrier. */
static bool needs_barrier(const struct shard_backup *b)
{
    return !b->is_partial && (b->is_behind || (b->safe.file == NULL && b->groups_n > 0));
}

/* The partitions share one barrier, so it waits for the captures of the round. */
static void start_barrier_if_needed(struct offsets_uploader *u)
{
    bool is_needed = false;
    if (u->barrier != NULL || !has_level_4(u)) return;
    for (struct desk *d = NULL; (d = coordinator_next_desk(u->coordinator, d)) != NULL;) {
        if (d->backup->capture != NULL && !d->backup->is_partial) return;
        is_needed |= needs_barrier(d->backup);
    }
    if (!is_needed) return;
    for (struct desk *d = NULL; (d = coordinator_next_desk(u->coordinator, d)) != NULL;) {
        struct shard_backup *b = d->backup;
        if (needs_barrier(b)) snapshot_set(&b->awaited, buf_ref(b->latest.file), b->latest.moment);
    }
    u->barrier = upload_barrier_start(u->opts, wake, u);
}

/* ---- step 1 ---- */

static void on_captured(void *backup, const struct captured_offsets *result)
{
    struct shard_backup *b = backup;
    b->capture = NULL;
    snapshot_set(&b->latest, offsets_backup_file_encode(&result->backup), b->capturing);
    b->is_partial = result->is_partial;
    b->groups_n = result->backup.groups.n;
    b->has_had_groups |= b->groups_n > 0;
    b->has_changed = true;
    if (!has_level_4(b->uploader) && !b->is_partial && b->has_had_groups) make_safe(b, &b->latest);
    wake(b->uploader);
}

/* Returns whether the ledger has more groups and offsets than at the last call. */
static bool count_offsets(struct shard_backup *b, const struct ledger *ledger)
{
    size_t before_n = b->offsets_n;
    b->offsets_n = 0;
    b->counted_ms = now_ms(b->uploader);
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(ledger, g)) != NULL;)
        b->offsets_n += 1 + g->offsets_n;
    return b->offsets_n > before_n;
}

/* A first commit does not wait for the next round. Without an offset, a restored consumer would start
 * at the end by default. */
static void capture_if_due(struct offsets_uploader *u, struct desk *d)
{
    struct shard_backup *b = d->backup;
    bool must_repeat = b->is_partial && now_ms(u) - b->capturing.at_ms >= TICK_MS;
    if (b->capture != NULL) return;
    if (b->round != u->round || now_ms(u) - b->counted_ms >= FIRST_COMMITS_EVERY_MS)
        must_repeat |= count_offsets(b, d->ledger) && has_level_4(u);
    if (b->round == u->round && !must_repeat) return;
    b->capturing = (struct moment){ now_ms(u), u->upload_serial };
    b->capture = offsets_capture_start(d, on_captured, b);
    if (b->capture != NULL) b->round = u->round;
}

/* ---- all partitions ---- */

static struct shard_backup *backup_of(struct offsets_uploader *u, struct desk *d)
{
    if (d->backup != NULL) return d->backup;
    d->backup = malloc(sizeof *d->backup);
    ASSERT(d->backup != NULL);
    *d->backup = (struct shard_backup){ .uploader = u,
                                        .object = { .env = u->opts->env,
                                                    .bucket = u->opts->bucket,
                                                    .config = u->opts->remote,
                                                    .bytes_max = OFFSETS_BACKUP_BYTES_MAX,
                                                    .on_change = on_object_changed,
                                                    .is_valid = is_valid_backup },
                                        .stored.at_ms = now_ms(u) };
    backup_offsets_key(d->shard.number, d->backup->object.key);
    return d->backup;
}

void offsets_uploader_forget(struct desk *d)
{
    struct shard_backup *b = d->backup;
    if (b == NULL) return;
    if (b->capture != NULL) offsets_capture_cancel(b->capture);
    backup_object_close(&b->object);
    buf_unref(b->latest.file);
    buf_unref(b->awaited.file);
    buf_unref(b->safe.file);
    free(b);
    d->backup = NULL;
}

static void forget_all(struct offsets_uploader *u)
{
    upload_barrier_free(u->barrier);
    u->barrier = NULL;
    for (struct desk *d = NULL; (d = coordinator_next_desk(u->coordinator, d)) != NULL;)
        offsets_uploader_forget(d);
}

static bool owns_bucket(const struct offsets_uploader *u)
{
    return bucket_owner(u->opts->bucket).ownership == BUCKET_OWNER_SELF;
}

static void on_wake(struct env_deferred *deferred)
{
    struct offsets_uploader *u = CONTAINER_OF(deferred, struct offsets_uploader, wake);
    if (cluster_feature_level(u->opts->cluster) < FEATURE_LEVEL_3 ||
        cluster_restore_id(u->opts->cluster) != 0) {
        forget_all(u);
        return;
    }
    if (!owns_bucket(u)) return;
    if (env_now_ms(u->opts->env) >= u->next_round_ms) {
        u->next_round_ms = (uint64_t)(now_ms(u) + u->opts->remote->upload_every_ms);
        u->round++;
    }
    end_barrier_if_passed(u);
    for (struct desk *d = NULL; (d = coordinator_next_desk(u->coordinator, d)) != NULL;)
        advance_upload(backup_of(u, d));
    start_barrier_if_needed(u);
    for (struct desk *d = NULL; (d = coordinator_next_desk(u->coordinator, d)) != NULL;)
        capture_if_due(u, d);
}

static void on_tick(struct env_timer *t)
{
    struct offsets_uploader *u = CONTAINER_OF(t, struct offsets_uploader, timer);
    uint64_t half_ms = (uint64_t)u->opts->remote->upload_every_ms / 2;
    if (half_ms < TICK_MS)
        env_timer_start(u->opts->env, t, half_ms, on_tick);
    else
        env_timer_start_coarse(u->opts->env, t, TICK_MS, on_tick);
    wake(u);
}

struct offsets_uploader *offsets_uploader_new(struct coordinator *c)
{
    struct offsets_uploader *u = malloc(sizeof *u);
    ASSERT(u != NULL);
    *u = (struct offsets_uploader){ .coordinator = c, .opts = &c->opts };
    env_timer_start_coarse(c->opts.env, &u->timer, TICK_MS, on_tick);
    return u;
}

void offsets_uploader_free(struct offsets_uploader *u)
{
    if (u == NULL) return;
    forget_all(u);
    env_timer_stop(u->opts->env, &u->timer);
    env_defer_cancel(&u->wake);
    free(u);
}

/* ---- reports ---- */

static struct backup_progress progress_of(struct shard_backup *b, enum backup_job_kind kind,
                                          uint64_t serial)
{
    const struct offsets_uploader *u = b->uploader;
    struct backup_progress p = backup_object_report(&b->object, kind, serial);
    p.age_ms = (uint64_t)(now_ms(u) - b->stored.at_ms);
    p.groups = b->groups_n;
    p.pending |= kind == BACKUP_JOB_KIND_UPLOAD && b->stored.serial < serial;
    if (!owns_bucket(u))
        p.delay = slice_of_text(bucket_health(u->opts->bucket).message);
    else if (p.delay.n == 0 && b->is_partial)
        p.delay = slice_of_text("a partition does not report the start offset of a share group");
    else if (p.delay.n == 0 && b->is_behind)
        p.delay = slice_of_text(u->delay.text);
    return p;
}

void offsets_uploader_report(struct coordinator *c, const struct backup_job *job,
                             uint64_t backup_version, struct backup_topic *out)
{
    struct offsets_uploader *u = c->uploader;
    if (u == NULL) return;
    uint64_t serial = backup_jobs_serial(&u->jobs, job);
    if (backup_version > u->backup_version) u->backup_version = backup_version;
    if (job->kind == BACKUP_JOB_KIND_UPLOAD && serial > u->upload_serial) {
        u->upload_serial = serial;
        u->next_round_ms = 0;
    }
    for (int32_t number = 0; number < out->partition_count; number++) {
        struct desk *d = coordinator_desk_numbered(c, number);
        if (d == NULL) continue;
        const struct backup_progress p = progress_of(backup_of(u, d), job->kind, serial);
        backup_progress_add(&out->progress, &p);
        out->led_partitions.at[out->led_partitions.n++] = number;
    }
    if (job->kind == BACKUP_JOB_KIND_UPLOAD && out->progress.pending > 0 && u->barrier != NULL)
        upload_barrier_hurry(u->barrier);
    wake(u);
}
