/* Backs up the offsets of this broker's coordinator partitions, and tells the tiered partitions that it
 * leads when their log start offsets are safe. Every remote.upload_every:
 *
 * 1. Capture the latest offsets of each partition (offsets_capture.h).
 * 2. If an offset or a log start waits, ask when the bucket has all present records (upload_barrier.h).
 * 3. When it does, open the barriers up to the time of that question.
 * 4. Upload the safe offsets (backup_object.h). That does not wait for step 3, so new groups and rewinds
 *    reach the bucket whatever holds up the records.
 *
 * A client's trim does not wait for the next round: steps 2 and 3 follow at once, and hurry all uploads.
 *
 * A second barrier, which leaves the compacted topics out, tells those how far they may upload.
 *
 * A new coordinator takes the safe offsets from the bucket.
 *
 * A first commit does not wait for the next round, because a coordinator checks every ten
 * seconds whether its number of groups and offsets has grown. */
#include <stdlib.h>

#include "broker/group/coordinator_impl.h"
#include "broker/metadata/cluster_restore.h"
#include "broker/recovery_point/backup_table.h"
#include "broker/recovery_point/offsets_bucket.h"
#include "broker/recovery_point/offsets_capture.h"
#include "broker/recovery_point/upload_barrier.h"
#include "broker/tiering/tiering_backup.h"
#include "common/base/assert.h"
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
    UNREADABLE_MS = 30000, /* replacing a backup loses its deleted offsets */
    TRIMS_BURST = 10,      /* so many are hurried, and then one in every interval */
};

struct shard_backup {
    int32_t number;
    struct offsets_uploader *uploader;
    int64_t since_ms; /* the offsets that the bucket had are assumed to be of this time */
    struct offsets_capture *capture; /* NULL unless one runs */
    int64_t capture_ms;              /* when the latest one began */
    size_t offsets_n;                /* in the ledger at counted_ms */
    int64_t counted_ms;
    struct backup_table table;
    bool has_changed; /* step 4 has not seen the present table */
    bool has_had_groups;
    struct backup_object object;
    int64_t wanted_ms, stored_ms; /* the object's offsets are complete up to then */
    UT_hash_handle hh;
};

struct offsets_uploader {
    struct coordinator *coordinator;
    struct tiering_service *tiering;
    const struct coordinator_opts *opts;
    struct shard_backup *shards;
    struct env_timer timer, wake;
    int64_t round_ms;                         /* when the present round began */
    struct upload_barrier *barrier;           /* NULL unless one runs */
    int64_t barrier_ms;                       /* when the latest one began */
    struct err delay;                         /* of the barrier */
    int64_t passed_ms;                        /* when the latest one that is passed began */
    int64_t trim_ms;                          /* of the latest trim that is hurried */
    int64_t next_trim_ms;                     /* when another may be */
    struct upload_barrier *compacted_barrier; /* NULL unless one runs */
    int64_t compacted_barrier_ms;
    uint64_t backup_version;
    struct backup_jobs jobs;
    int64_t jobs_ms[BACKUP_JOBS_MAX]; /* when each was first seen, by serial number */
};

static void on_wake(struct env_timer *t);

/* A timer, so that what follows an event also has a later time. */
static void wake(void *uploader)
{
    struct offsets_uploader *u = uploader;
    if (!env_timer_is_running(&u->wake)) env_timer_start(u->opts->env, &u->wake, 1, on_wake);
}

static int64_t now_ms(const struct offsets_uploader *u)
{
    return (int64_t)env_now_ms(u->opts->env);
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

static void on_object_changed(struct backup_object *o)
{
    struct shard_backup *b = CONTAINER_OF(o, struct shard_backup, object);
    wake(b->uploader);
    if (!o->is_loaded || b->wanted_ms != BARRIER_NEVER) return;
    int64_t boot_wall_ms = env_wall_ms(o->env) - now_ms(b->uploader);
    b->wanted_ms = b->stored_ms =
        backup_table_load(&b->table, o->stored, b->since_ms, boot_wall_ms);
    b->has_changed = false;
    if (b->capture != NULL) offsets_capture_cancel(b->capture);
    b->capture = NULL;
    b->capture_ms = BARRIER_NEVER;
}

/* Otherwise an unknown group in the backup is from after a snapshot, and its offsets must not return. */
static bool may_follow_lost_cluster(const struct offsets_uploader *u)
{
    return cluster_restore_plan(u->opts->cluster)->was_restored;
}

/* A coordinator without groups leaves an intact backup that may be that of a lost cluster.
 * Otherwise it writes an empty one, so that absence means loss.
 * A backup that cannot be read is replaced after a barrier. */
static void update_object(struct shard_backup *b)
{
    const struct offsets_uploader *u = b->uploader;
    int64_t safe_ms = b->table.safe_ms;
    bool is_unreadable = b->object.error.text[0] != '\0' && now_ms(u) - b->since_ms > UNREADABLE_MS;
    if (safe_ms == BARRIER_NEVER ||
        (b->wanted_ms == BARRIER_NEVER && !(is_unreadable && b->has_had_groups)))
        return;
    int64_t age_ms = now_ms(u) - safe_ms, wall_ms = env_wall_ms(u->opts->env);
    if ((!b->table.is_waiting && !b->table.is_partial) ||
        age_ms <= 2 * u->opts->remote->upload_every_ms + HELD_BACK_MS)
        b->table.as_of_wall_ms = 0;
    else if (b->table.as_of_wall_ms == 0 || safe_ms != b->wanted_ms)
        b->table.as_of_wall_ms = wall_ms - age_ms;
    b->has_changed = false;
    b->wanted_ms = safe_ms;
    if (!b->has_had_groups && b->object.stored != NULL && may_follow_lost_cluster(u))
        backup_object_set(&b->object, buf_ref(b->object.stored));
    else
        backup_object_set(&b->object, backup_table_encode(&b->table, wall_ms));
}

/* The wanted bytes stay until they are stored or have failed, so a slow store still makes progress. */
static void advance_upload(struct shard_backup *b)
{
    struct backup_object *o = &b->object;
    if (backup_object_is_current(o) && b->wanted_ms != BARRIER_NEVER) b->stored_ms = b->wanted_ms;
    bool may_update = o->wanted == NULL || backup_object_is_current(o) || o->error.text[0] != '\0';
    if (may_update && b->has_changed) update_object(b);
    if (backup_object_is_current(o) && b->wanted_ms != BARRIER_NEVER) b->stored_ms = b->wanted_ms;
    backup_object_step(o);
}

/* ---- steps 2 and 3 ---- */

/* Each hurry costs a small object for every partition with new records, and some applications trim every
 * few seconds. */
static void admit_trim(struct offsets_uploader *u)
{
    int64_t every_ms = u->opts->remote->upload_every_ms;
    int64_t earliest_ms = now_ms(u) - ((TRIMS_BURST - 1) * every_ms);
    if (tiering_trimmed_ms(u->tiering) == u->trim_ms || now_ms(u) < u->next_trim_ms) return;
    u->trim_ms = tiering_trimmed_ms(u->tiering);
    u->next_trim_ms = (u->next_trim_ms > earliest_ms ? u->next_trim_ms : earliest_ms) + every_ms;
}

static bool holds_trim(const struct offsets_uploader *u)
{
    return u->trim_ms != 0 && u->passed_ms <= u->trim_ms && tiering_holds_log_starts(u->tiering);
}

static void end_barrier_if_passed(struct offsets_uploader *u)
{
    if (u->barrier == NULL) return;
    if (holds_trim(u)) upload_barrier_hurry(u->barrier, POLL_MIN_MS);
    upload_barrier_poll(u->barrier, POLL_MIN_MS + (uint64_t)u->opts->remote->upload_every_ms /
                                                      POLLS_PER_INTERVAL);
    if (!upload_barrier_is_passed(u->barrier, u->backup_version, &u->delay)) return;
    for (struct shard_backup *b = u->shards; b != NULL; b = b->hh.next) {
        b->has_changed |=
            backup_table_open(&b->table, u->barrier_ms, upload_barrier_ends(u->barrier));
        /* The next barrier begins at once, and would otherwise cover only a capture that is up to an
         * interval old. */
        if (b->table.is_waiting) u->round_ms = now_ms(u);
    }
    tiering_open_log_starts(u->tiering, u->barrier_ms);
    u->passed_ms = u->barrier_ms;
    upload_barrier_free(u->barrier);
    u->barrier = NULL;
    u->delay.text[0] = '\0';
}

/* The partitions share one barrier, so it waits a moment for the captures of the round. */
static void start_barrier_if_needed(struct offsets_uploader *u)
{
    bool is_needed =
        holds_trim(u) || (u->barrier_ms < u->round_ms && tiering_holds_log_starts(u->tiering));
    if (u->barrier != NULL) return;
    for (const struct shard_backup *b = u->shards; b != NULL; b = b->hh.next) {
        if (b->capture != NULL && now_ms(u) - b->capture_ms < POLL_MIN_MS) return;
        is_needed |= b->table.is_waiting;
    }
    if (!is_needed) return;
    for (struct shard_backup *b = u->shards; b != NULL; b = b->hh.next)
        backup_table_await_latest(&b->table);
    u->barrier_ms = now_ms(u);
    u->barrier = upload_barrier_start(u->opts, AWAIT_ALL_TOPICS, wake, u);
}

/* It does not wait for the backup of the metadata, because uploads do not depend on the controllers. */
static void advance_compacted_barrier(struct offsets_uploader *u)
{
    enum compacted_wait wait = tiering_compacted_wait(u->tiering);
    int64_t age_ms = now_ms(u) - u->compacted_barrier_ms;
    struct err ignored;
    if (u->compacted_barrier == NULL) {
        if (wait == COMPACTED_NOT_WAITING || age_ms < POLL_MIN_MS) return;
        tiering_note_compacted_ends(u->tiering);
        u->compacted_barrier_ms = now_ms(u);
        u->compacted_barrier = upload_barrier_start(u->opts, AWAIT_UNCOMPACTED_TOPICS, wake, u);
    } else {
        uint64_t pause_ms = (uint64_t)u->opts->remote->upload_every_ms / POLLS_PER_INTERVAL;
        if (wait == COMPACTED_OVERDUE)
            upload_barrier_hurry(u->compacted_barrier, POLL_MIN_MS);
        else
            upload_barrier_poll(u->compacted_barrier, POLL_MIN_MS + pause_ms);
    }
    if (!upload_barrier_is_passed(u->compacted_barrier, UINT64_MAX, &ignored)) return;
    tiering_open_compacted_ends(u->tiering);
    upload_barrier_free(u->compacted_barrier);
    u->compacted_barrier = NULL;
}

/* ---- step 1 ---- */

static void on_captured(void *backup)
{
    struct shard_backup *b = backup;
    b->capture = NULL;
    b->has_had_groups |= b->table.groups_n > 0;
    b->has_changed = true;
    env_timer_stop(b->object.env, &b->uploader->wake);
    wake(b->uploader);
}

/* Returns whether the ledger has more groups and offsets than at the last call. */
static bool count_offsets(struct shard_backup *b, const struct ledger *ledger)
{
    size_t before_n = b->offsets_n;
    b->offsets_n = ledger_groups(ledger) + ledger_offsets(ledger);
    b->counted_ms = now_ms(b->uploader);
    return b->offsets_n > before_n;
}

/* A first commit does not wait for the next round. Without an offset, a restored consumer would start
 * at the end by default. */
static void capture_if_due(struct offsets_uploader *u, struct shard_backup *b, struct desk *d)
{
    bool is_due = b->capture_ms < u->round_ms ||
                  (b->table.is_partial && now_ms(u) - b->capture_ms >= TICK_MS);
    if (b->capture != NULL) return;
    if (is_due || now_ms(u) - b->counted_ms >= FIRST_COMMITS_EVERY_MS)
        is_due |= count_offsets(b, d->ledger);
    if (is_due) b->capture = offsets_capture_start(d, &b->table, on_captured, b);
    if (b->capture != NULL) b->capture_ms = now_ms(u);
}

/* ---- all partitions ---- */

static struct shard_backup *backup_of(struct offsets_uploader *u, const struct desk *d)
{
    struct shard_backup *b;
    HASH_FIND(hh, u->shards, &d->shard.number, sizeof b->number, b);
    if (b != NULL) return b;
    b = malloc(sizeof *b);
    ASSERT(b != NULL);
    *b = (struct shard_backup){ .number = d->shard.number,
                                .uploader = u,
                                .capture_ms = BARRIER_NEVER,
                                .table.captured_ms = BARRIER_NEVER,
                                .object = { .env = u->opts->env,
                                            .bucket = u->opts->bucket,
                                            .config = u->opts->remote,
                                            .bytes_max = OFFSETS_BACKUP_BYTES_MAX,
                                            .on_change = on_object_changed,
                                            .is_valid = is_valid_backup },
                                .wanted_ms = BARRIER_NEVER,
                                .since_ms = now_ms(u) - 1,
                                .stored_ms = now_ms(u) - 1 };
    backup_offsets_key(b->number, b->object.key);
    HASH_ADD(hh, u->shards, number, sizeof b->number, b);
    return b;
}

void offsets_uploader_forget(struct offsets_uploader *u, int32_t number)
{
    struct shard_backup *b = NULL;
    if (u != NULL) HASH_FIND(hh, u->shards, &number, sizeof number, b);
    if (b == NULL) return;
    if (b->capture != NULL) offsets_capture_cancel(b->capture);
    backup_object_close(&b->object);
    backup_table_close(&b->table);
    HASH_DEL(u->shards, b);
    free(b);
}

static void forget_all(struct offsets_uploader *u)
{
    upload_barrier_free(u->barrier);
    upload_barrier_free(u->compacted_barrier);
    u->barrier = u->compacted_barrier = NULL;
    while (u->shards != NULL) offsets_uploader_forget(u, u->shards->number);
}

static bool owns_bucket(const struct offsets_uploader *u)
{
    return bucket_owner(u->opts->bucket).ownership == BUCKET_OWNER_SELF;
}

static void advance(struct offsets_uploader *u)
{
    if (cluster_version(u->opts->cluster) == 0 || cluster_restore_id(u->opts->cluster) != 0) {
        forget_all(u);
        return;
    }
    if (!owns_bucket(u) || now_ms(u) < u->round_ms) return;
    if (u->round_ms <= now_ms(u) - u->opts->remote->upload_every_ms) u->round_ms = now_ms(u);
    admit_trim(u);
    advance_compacted_barrier(u);
    end_barrier_if_passed(u);
    for (struct desk *d = NULL; (d = coordinator_next_desk(u->coordinator, d)) != NULL;) {
        advance_upload(backup_of(u, d));
        capture_if_due(u, backup_of(u, d), d);
    }
    start_barrier_if_needed(u);
}

static void on_wake(struct env_timer *t)
{
    advance(CONTAINER_OF(t, struct offsets_uploader, wake));
}

static void on_tick(struct env_timer *t)
{
    struct offsets_uploader *u = CONTAINER_OF(t, struct offsets_uploader, timer);
    uint64_t half_ms = (uint64_t)u->opts->remote->upload_every_ms / 2;
    if (half_ms < TICK_MS)
        env_timer_start(u->opts->env, t, half_ms, on_tick);
    else
        env_timer_start_coarse(u->opts->env, t, TICK_MS, on_tick);
    advance(u);
}

struct offsets_uploader *offsets_uploader_new(struct coordinator *c,
                                              struct tiering_service *tiering)
{
    struct offsets_uploader *u = malloc(sizeof *u);
    ASSERT(u != NULL);
    *u = (struct offsets_uploader){ c, tiering, &c->opts, .round_ms = BARRIER_NEVER,
                                    .next_trim_ms = INT64_MIN };
    env_timer_start_coarse(c->opts.env, &u->timer, TICK_MS, on_tick);
    return u;
}

void offsets_uploader_free(struct offsets_uploader *u)
{
    if (u == NULL) return;
    forget_all(u);
    env_timer_stop(u->opts->env, &u->timer);
    env_timer_stop(u->opts->env, &u->wake);
    free(u);
}

/* ---- reports ---- */

static struct backup_progress progress_of(struct shard_backup *b, enum backup_job_kind kind,
                                          uint64_t serial)
{
    const struct offsets_uploader *u = b->uploader;
    struct backup_progress p = backup_object_report(&b->object, kind, serial);
    p.age_ms = (uint64_t)(now_ms(u) - b->stored_ms);
    p.groups = b->table.groups_n;
    p.pending |=
        kind == BACKUP_JOB_KIND_UPLOAD &&
        (b->stored_ms <= u->jobs_ms[serial % BACKUP_JOBS_MAX] || b->stored_ms <= b->since_ms);
    if (!owns_bucket(u))
        p.delay = slice_of_text(bucket_health(u->opts->bucket).message);
    else if (p.delay.n == 0 && b->table.is_partial)
        p.delay = slice_of_text("a partition does not report the start offset of a share group");
    else if (p.delay.n == 0 && b->table.is_waiting)
        p.delay = slice_of_text(u->delay.text);
    return p;
}

void offsets_uploader_note_job(struct offsets_uploader *u, const struct backup_job *job,
                               uint64_t backup_version)
{
    if (u == NULL) return;
    uint64_t known_serial = u->jobs.last_serial, serial = backup_jobs_serial(&u->jobs, job);
    if (backup_version > u->backup_version) u->backup_version = backup_version;
    wake(u);
    if (job->kind != BACKUP_JOB_KIND_UPLOAD) return;
    if (serial > known_serial) {
        u->jobs_ms[serial % BACKUP_JOBS_MAX] = now_ms(u);
        u->round_ms = now_ms(u) + 1;
    }
    if (u->barrier != NULL)
        upload_barrier_hurry(u->barrier, 0);
    else
        u->barrier_ms = BARRIER_NEVER; /* log starts need not wait for the next round */
}

void offsets_uploader_report(struct offsets_uploader *u, const struct backup_job *job,
                             struct backup_topic *out)
{
    for (int32_t number = 0; u != NULL && number < out->partition_count; number++) {
        struct desk *d = coordinator_desk_numbered(u->coordinator, number);
        if (d == NULL) continue;
        const struct backup_progress p =
            progress_of(backup_of(u, d), job->kind, backup_jobs_serial(&u->jobs, job));
        backup_progress_add(&out->progress, &p);
        out->led_partitions.at[out->led_partitions.n++] = number;
    }
}
