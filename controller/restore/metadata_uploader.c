#include "controller/restore/metadata_uploader.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/remote/backup_keys.h"
#include "common/security/backup_cipher.h"
#include "controller/state/backup.h"
#include "controller/state/query.h"
#include "controller/state/restore_state.h"

enum {
    RETRY_MS = 30000,
    /* After a restore, a former owner that still runs can overwrite the backup for so long. */
    FORMER_OWNER_MS = 3 * 60 * 1000,
};

struct metadata_uploader {
    struct env *env;
    struct bucket *bucket;
    struct metadata_group *metadata;
    const struct config_controller *config;
    struct bucket_request put;
    uint64_t uploaded_version, uploading_version; /* of the metadata; 0: none by this leader */
    uint64_t due_ms;
    bool is_contested;   /* the last upload began within FORMER_OWNER_MS of a restore */
    uint64_t changed_ms; /* when a change that is not uploaded was first seen; 0: there is none */
    struct err err;
};

static double lag_seconds(void *arg)
{
    const struct metadata_uploader *u = arg;
    return u->changed_ms != 0 ? (double)(env_now_ms(u->env) - u->changed_ms) / 1000 : 0;
}

struct metadata_uploader *metadata_uploader_new(struct env *env, struct node *node,
                                                struct metadata_group *metadata,
                                                const struct config_controller *config)
{
    struct metadata_uploader *u = calloc(1, sizeof *u);
    ASSERT(u != NULL);
    *u = (struct metadata_uploader){
        .env = env, .bucket = node->bucket, .metadata = metadata, .config = config
    };
    metrics_gauge(node->metrics, "remote_backup_lag_seconds",
                  "Age of the oldest change of the metadata that the bucket's backup lacks. Always "
                  "0 on a follower.",
                  lag_seconds, u);
    return u;
}

void metadata_uploader_stop(struct metadata_uploader *u)
{
    bucket_cancel(&u->put);
    u->uploaded_version = u->due_ms = u->changed_ms = 0;
    u->err.text[0] = '\0';
}

void metadata_uploader_free(struct metadata_uploader *u)
{
    ASSERT(!bucket_request_is_running(&u->put));
    free(u);
}

const char *metadata_uploader_error(const struct metadata_uploader *u)
{
    return u->err.text;
}

static void fail(struct metadata_uploader *u, const char *why)
{
    uint64_t retry_at_ms = env_now_ms(u->env) + RETRY_MS;
    if (strcmp(u->err.text, why) != 0)
        TRACE_WARN(u->env->trace, "metadata not backed up to the bucket error=\"%s\"", why);
    err_set(&u->err, "%s", why);
    if (retry_at_ms < u->due_ms) u->due_ms = retry_at_ms;
}

static void on_put(struct bucket_request *request, const struct bucket_result *result)
{
    struct metadata_uploader *u = CONTAINER_OF(request, struct metadata_uploader, put);
    if (result->outcome != BUCKET_OK) {
        u->is_contested = true; /* so that a repetition is not forgotten */
        fail(u, result->message);
        return;
    }
    u->uploaded_version = u->uploading_version;
    u->changed_ms = 0;
    u->err.text[0] = '\0';
}

/* NULL after a failure. A key file that cannot be used never leads to a plaintext backup. */
static struct buf *make_file(struct metadata_uploader *u, struct err *err)
{
    const char *key_file = u->config->remote.backup_key_file;
    struct buf *file = NULL, *encrypted = NULL;
    enum status s =
        backup_make(metadata_group_store(u->metadata), u->config->data,
                    key_file[0] != '\0' ? SNAPSHOT_WITH_SECRETS : SNAPSHOT_WITHOUT_SECRETS, &file);
    if (s != STATUS_OK) err_set(err, "the database cannot be copied: %s", status_text(s));
    if (s != STATUS_OK || key_file[0] == '\0') return file;
    (void)backup_encrypt(u->env, key_file, buf_slice(file), &encrypted, err);
    buf_unref(file);
    return encrypted;
}

void metadata_uploader_step(struct metadata_uploader *u)
{
    struct store *store = metadata_group_store(u->metadata);
    uint64_t version = store_facts(store)->version, now_ms = env_now_ms(u->env);
    struct err err;
    const struct restore_state restore = restore_state_of(store);
    bool is_contested = env_wall_ms(u->env) < restore.ended_ms + FORMER_OWNER_MS;
    if ((version == u->uploaded_version && is_contested == u->is_contested) ||
        store_feature_level(store) < FEATURE_LEVEL_3 ||
        (u->uploaded_version == 0 && query_topic_count(store) == 0))
        return;
    if (u->changed_ms == 0) u->changed_ms = now_ms;
    if (now_ms < u->due_ms || bucket_request_is_running(&u->put)) return;
    u->due_ms = now_ms + (uint64_t)u->config->remote.upload_every_ms;
    struct buf *file = make_file(u, &err);
    if (file == NULL) {
        fail(u, err.text);
        return;
    }
    const struct piece piece = { .buf = file, .slice = buf_slice(file) };
    u->uploading_version = version;
    u->is_contested = is_contested;
    u->put = (struct bucket_request){ .cb = on_put, .retry_ms = RETRY_MS };
    bucket_put(u->bucket, &u->put,
               &(struct bucket_put){ .key = BACKUP_METADATA_KEY, .pieces = &piece, .pieces_n = 1 });
    buf_unref(file);
}
