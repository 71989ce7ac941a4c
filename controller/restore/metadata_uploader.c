/* Uploads the backups of the metadata to the bucket.
 *
 * Every change that is not routine starts a backup within about a second. Such backups are one second
 * apart for each megabyte of the database, and after a burst of 60 also ten seconds apart. */
#include "controller/restore/metadata_uploader.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/remote/backup_keys.h"
#include "common/remote/backup_object.h"
#include "common/remote/bucket_node.h"
#include "common/security/backup_cipher.h"
#include "controller/restore/history_check.h"
#include "controller/restore/metadata_history.h"
#include "controller/state/backup_task.h"
#include "controller/state/query.h"
#include "controller/state/restore_state.h"
#include "controller/state/schemas.h"

enum {
    RETRY_MS = 30000,
    /* Backups that cannot wait are spaced so that they upload at most about 1 MB/s. */
    URGENT_BACKUP_BYTES_PER_MS = 1000,
    /* Stores charge for each request. */
    URGENT_BACKUP_EVERY_MS = 10 * 1000,
    URGENT_BACKUP_BURST_MS = 60 * URGENT_BACKUP_EVERY_MS,
    /* After a restore, a former owner that still runs can overwrite the backup for so long. */
    FORMER_OWNER_MS = 3 * 60 * 1000,
};

struct backup_facts {
    uint64_t version; /* of the metadata; 0: there is no backup by this leader */
    int64_t created_ms;
    char key_id[BACKUP_KEY_ID_SIZE];
};

struct metadata_uploader {
    struct env *env;
    struct bucket *bucket;
    struct metadata_group *metadata;
    const struct config_controller *config;
    /* The rest is of one term. */
    struct backup_object object;
    struct metadata_history history;
    struct history_check history_check;
    uint64_t checking_serial,
        checked_serial;         /* of the jobs for which that was started, and has ended */
    struct err history_warning; /* of the last check that has ended */
    struct backup_facts made, stored;
    bool is_sending; /* `made` has not been stored yet */
    bool needs_copy; /* `stored` has not been given to the history yet */
    bool has_new_key;
    bool is_contested; /* a restore has ended within FORMER_OWNER_MS */
    uint64_t due_ms, made_ms;
    uint64_t begun_version; /* of the metadata when the last backup was begun */
    uint64_t paid_until_ms; /* each urgent backup adds URGENT_BACKUP_EVERY_MS */
    uint64_t changed_ms; /* when a change that is not uploaded was first seen; 0: there is none */
    struct backup_jobs jobs;
    uint64_t job_serial, job_version; /* of the newest job */
    struct err make_error, error;
};

static struct store *store_of(const struct metadata_uploader *u)
{
    return metadata_group_store(u->metadata);
}

static uint64_t lag_ms(const struct metadata_uploader *u)
{
    return u->changed_ms != 0 ? env_now_ms(u->env) - u->changed_ms : 0;
}

static double lag_seconds(void *uploader)
{
    return (double)lag_ms(uploader) / 1000;
}

/* ---- uploading ---- */

/* NULL after a failure. A key file that cannot be used never leads to a plaintext backup. */
static struct buf *encrypt_file(struct metadata_uploader *u, struct buf *file,
                                struct backup_facts *facts, struct err *err)
{
    const char *key_file = u->config->remote.backup_key_file;
    struct buf *encrypted = NULL;
    struct backup_body body;
    if (backup_key_id(u->env, key_file, facts->key_id, err) != STATUS_OK) return NULL;
    enum status s = backup_file_decode(buf_slice(file), &body, err);
    ASSERT(s == STATUS_OK);
    facts->version = body.version;
    facts->created_ms = body.created_ms;
    if (key_file[0] == '\0') return buf_ref(file);
    (void)backup_encrypt(u->env, key_file, buf_slice(file), &encrypted, err);
    return encrypted;
}

static void send_backup(void *arg, enum status result, struct buf *plain)
{
    struct metadata_uploader *u = arg;
    uint64_t pause_ms = (uint64_t)u->config->remote.upload_every_ms;
    struct backup_facts facts;
    struct buf *file = NULL;
    if (result == STATUS_OK)
        file = encrypt_file(u, plain, &facts, &u->make_error);
    else
        err_set(&u->make_error, "the database cannot be copied: %s", status_text(result));
    u->due_ms = env_now_ms(u->env) + (file == NULL && pause_ms > RETRY_MS ? RETRY_MS : pause_ms);
    if (file == NULL) return;
    u->make_error.text[0] = '\0';
    u->made = facts;
    u->made_ms = env_now_ms(u->env);
    u->is_sending = true;
    u->has_new_key = false;
    backup_object_set(&u->object, file);
}

static void make_backup(struct metadata_uploader *u)
{
    bool has_key = u->config->remote.backup_key_file[0] != '\0';
    enum snapshot_secrets secrets = has_key ? SNAPSHOT_WITH_SECRETS : SNAPSHOT_WITHOUT_SECRETS;
    struct store *store = store_of(u);
    struct buf *file = NULL;
    if (backup_task_is_running(store, BACKUP_FOR_BUCKET)) return;
    uint64_t now_ms = env_now_ms(u->env);
    if (u->paid_until_ms < now_ms) u->paid_until_ms = now_ms;
    if (now_ms < u->due_ms) u->paid_until_ms += URGENT_BACKUP_EVERY_MS;
    u->begun_version = store_facts(store)->version;
    if (backup_size_bytes(store) > BACKUP_INLINE_BYTES_MAX) {
        backup_task_make(store, BACKUP_FOR_BUCKET, u->config->data, secrets, send_backup, u);
        return;
    }
    enum status result = backup_make(store, u->config->data, secrets, &file);
    send_backup(u, result, file);
    buf_unref(file);
}

static void note_stored(struct metadata_uploader *u)
{
    u->is_sending = false;
    u->stored = u->made;
    u->changed_ms = u->made_ms;
    u->needs_copy = true;
}

static bool owns_bucket(const struct metadata_uploader *u)
{
    return bucket_owner(u->bucket).ownership == BUCKET_OWNER_SELF;
}

static void note_error(struct metadata_uploader *u)
{
    const char *why = owns_bucket(u) ? u->make_error.text : bucket_health(u->bucket).message;
    if (why[0] == '\0' && !backup_object_is_current(&u->object)) why = u->object.error.text;
    if (why[0] == '\0' && !u->history.is_copied) why = u->history.error.text;
    if (why[0] != '\0' && strcmp(u->error.text, why) != 0)
        TRACE_WARN(u->env->trace, "metadata not backed up to the bucket error=\"%s\"", why);
    err_set(&u->error, "%s", why);
}

static bool is_needed(const struct metadata_uploader *u)
{
    return u->made.version != 0 || query_topic_count(store_of(u)) > 0 ||
           schemas_state(store_of(u)).versions > 0;
}

/* An outdated backup would lack a schema, revive a credential, or delete records by an old retention. */
static bool has_urgent_change(const struct metadata_uploader *u)
{
    struct store *store = store_of(u);
    uint64_t now_ms = env_now_ms(u->env);
    return backup_task_urgent_version(store) > u->begun_version &&
           now_ms + URGENT_BACKUP_BURST_MS > u->paid_until_ms &&
           now_ms >= u->made_ms + (backup_size_bytes(store) / URGENT_BACKUP_BYTES_PER_MS);
}

/* A backup is not replaced on its way to the bucket, or a slow store would never finish one. */
static bool is_backup_due(const struct metadata_uploader *u)
{
    return (store_facts(store_of(u))->version != u->made.version || u->has_new_key) &&
           (env_now_ms(u->env) >= u->due_ms || has_urgent_change(u)) &&
           (!u->is_sending || u->object.error.text[0] != '\0');
}

static void keep_history(struct metadata_uploader *u)
{
    metadata_history_step(&u->history);
    if (!u->needs_copy || u->is_sending || metadata_history_is_busy(&u->history)) return;
    u->needs_copy = false;
    metadata_history_add(&u->history, buf_ref(u->object.wanted), u->stored.created_ms);
    metadata_history_step(&u->history);
}

void metadata_uploader_step(struct metadata_uploader *u)
{
    if (!is_needed(u)) return;
    int64_t restored_ms = restore_state_of(store_of(u)).ended_ms;
    bool is_contested = env_wall_ms(u->env) < restored_ms + FORMER_OWNER_MS;
    if (u->is_contested && !is_contested) backup_object_check_soon(&u->object);
    u->is_contested = is_contested;
    if (u->is_sending && backup_object_is_current(&u->object)) note_stored(u);
    if (store_facts(store_of(u))->version == metadata_uploader_version(u))
        u->changed_ms = 0;
    else if (u->changed_ms == 0)
        u->changed_ms = env_now_ms(u->env);
    if (owns_bucket(u)) {
        keep_history(u);
        if (is_backup_due(u)) make_backup(u);
        backup_object_step(&u->object);
    }
    note_error(u);
}

/* ---- lifetime ---- */

static void step_unless_restoring(struct metadata_uploader *u)
{
    if (restore_state_of(store_of(u)).restore_id == 0) metadata_uploader_step(u);
}

static void on_object_changed(struct backup_object *o)
{
    step_unless_restoring(CONTAINER_OF(o, struct metadata_uploader, object));
}

static void on_history_changed(struct metadata_history *h)
{
    step_unless_restoring(CONTAINER_OF(h, struct metadata_uploader, history));
}

static struct metadata_uploader initial_state(struct env *env, struct bucket *bucket,
                                              struct metadata_group *metadata,
                                              const struct config_controller *config)
{
    return (struct metadata_uploader){
        .env = env,
        .bucket = bucket,
        .metadata = metadata,
        .config = config,
        .object = { .env = env,
                    .bucket = bucket,
                    .config = &config->remote,
                    .key = BACKUP_METADATA_KEY,
                    .bytes_max = LIMIT_BACKUP_BYTES + KIB(1),
                    .on_change = on_object_changed },
        .history = { .env = env,
                     .bucket = bucket,
                     .check_every_ms = backup_check_every_ms(&config->remote),
                     .on_change = on_history_changed },
    };
}

struct metadata_uploader *metadata_uploader_new(struct env *env, struct node *node,
                                                struct metadata_group *metadata,
                                                const struct config_controller *config)
{
    struct metadata_uploader *u = malloc(sizeof *u);
    ASSERT(u != NULL);
    *u = initial_state(env, node->bucket, metadata, config);
    metrics_gauge(node->metrics, "remote_backup_lag_seconds",
                  "Age of the oldest change of the metadata that the bucket's backup lacks. Always "
                  "0 on a follower.",
                  lag_seconds, u);
    return u;
}

void metadata_uploader_stop(struct metadata_uploader *u)
{
    backup_tasks_abandon(store_of(u), u);
    backup_object_close(&u->object);
    metadata_history_close(&u->history);
    history_check_close(&u->history_check);
    *u = initial_state(u->env, u->bucket, u->metadata, u->config);
}

void metadata_uploader_free(struct metadata_uploader *u)
{
    ASSERT(u->object.wanted == NULL);
    free(u);
}

/* ---- reports ---- */

const char *metadata_uploader_error(const struct metadata_uploader *u)
{
    return u->error.text;
}

uint64_t metadata_uploader_version(const struct metadata_uploader *u)
{
    return u->is_sending || backup_object_is_current(&u->object) ? u->stored.version : 0;
}

uint64_t metadata_uploader_note_job(struct metadata_uploader *u, const struct backup_job *job)
{
    uint64_t serial = backup_jobs_serial(&u->jobs, job);
    char key_id[BACKUP_KEY_ID_SIZE];
    struct err ignored;
    if (backup_key_id(u->env, u->config->remote.backup_key_file, key_id, &ignored) == STATUS_OK)
        u->has_new_key = strcmp(key_id, u->made.key_id) != 0;
    if (serial > u->job_serial) {
        u->job_serial = serial;
        u->job_version = store_facts(store_of(u))->version;
        u->due_ms = 0;
    }
    return u->job_version;
}

/* A newer job waits for the running check, or overlapping jobs would never end. */
static void report_history_check(struct metadata_uploader *u, uint64_t serial,
                                 struct backup_health *out)
{
    if (!u->history_check.is_running) {
        u->checked_serial = u->checking_serial;
        u->history_warning = u->history_check.warning;
    }
    if (serial <= u->checked_serial) {
        out->history_warning = slice_of_text(u->history_warning.text);
        return;
    }
    out->metadata.pending = 1;
    if (u->history_check.is_running) return;
    u->checking_serial = serial;
    history_check_start(&u->history_check, u->env, u->bucket, u->config->remote.backup_key_file);
}

void metadata_uploader_report(struct metadata_uploader *u, const struct backup_job *job,
                              uint64_t needed_version, struct backup_health *out)
{
    uint64_t serial = backup_jobs_serial(&u->jobs, job);
    out->metadata = backup_progress_none();
    out->key_id = out->history_warning = slice_of_text("");
    if (!is_needed(u)) return;
    if (needed_version < u->job_version) needed_version = u->job_version;
    if (serial != 0 && u->made.version < needed_version && u->make_error.text[0] == '\0')
        u->due_ms = 0;
    out->metadata = backup_object_report(&u->object, job->kind, serial);
    metadata_uploader_step(u);
    bool has_key = !u->has_new_key && strcmp(u->stored.key_id, u->made.key_id) == 0;
    bool is_stored =
        u->stored.version >= needed_version && has_key && !u->needs_copy && u->history.is_copied;
    bool has_failed = out->metadata.faults > 0 && job->kind >= BACKUP_JOB_KIND_CHECK;
    out->metadata.pending |= serial != 0 && !is_stored && !has_failed;
    out->metadata.age_ms = lag_ms(u);
    if (u->error.text[0] != '\0') out->metadata.delay = slice_of_text(u->error.text);
    out->key_id = slice_of_text(u->stored.key_id);
    out->metadata_backups = u->history.kept;
    if (job->kind == BACKUP_JOB_KIND_READ) report_history_check(u, serial, out);
}
