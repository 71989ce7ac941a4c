#include "controller/recovery/backup_download.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/err.h"
#include "common/base/limits.h"
#include "common/remote/backup_keys.h"
#include "common/remote/bucket_node.h"
#include "controller/restore/history_listing.h"

enum { RETRY_MS = 10000 };

struct backup_download {
    struct uuid no_cluster;
    struct metrics *metrics;
    struct bucket *bucket;
    int64_t backup_ms;
    struct history_listing history;
    char key[BUCKET_KEY_SIZE];
    struct bucket_request request;
    struct buf *object;
    struct err why;
    backup_download_cb cb;
    void *owner;
};

static void on_closed(void *arg)
{
    struct backup_download *d = arg;
    d->cb(d->owner, d->key, d->object, d->why.text);
}

static void on_downloaded(struct bucket_request *request, const struct bucket_result *result)
{
    struct backup_download *d = CONTAINER_OF(request, struct backup_download, request);
    if (result->outcome == BUCKET_OK) d->object = buf_ref(result->body);
    err_set(&d->why, "%s",
            result->outcome == BUCKET_NOT_FOUND ? BACKUP_IS_MISSING : result->message);
    bucket_close(d->bucket, on_closed, d);
}

static void download(struct backup_download *d)
{
    d->request.cb = on_downloaded;
    bucket_get(d->bucket, &d->request,
               &(struct bucket_get){
                   .key = d->key, .size_bytes = LIMIT_BACKUP_BYTES + KIB(1), .is_whole = true });
}

static void on_history_listed(struct history_listing *history)
{
    struct backup_download *d = CONTAINER_OF(history, struct backup_download, history);
    int64_t created_ms = history_listing_choose(history, d->backup_ms, &d->why);
    if (created_ms == 0) {
        snprintf(d->key, sizeof d->key, BACKUP_HISTORY_PREFIX "*");
        bucket_close(d->bucket, on_closed, d);
        return;
    }
    backup_history_key(created_ms, d->key);
    download(d);
}

struct backup_download *backup_download_start(struct env *env, const struct config_remote *config,
                                              int64_t backup_ms, backup_download_cb cb, void *owner)
{
    struct backup_download *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    *d = (struct backup_download){ .metrics = metrics_new(),
                                   .backup_ms = backup_ms,
                                   .key = BACKUP_METADATA_KEY,
                                   .request.retry_ms = RETRY_MS,
                                   .cb = cb,
                                   .owner = owner };
    d->bucket = bucket_new(&(struct bucket_opts){
        .env = env, .config = config, .metrics = d->metrics, .cluster_id = &d->no_cluster });
    if (backup_ms == 0)
        download(d);
    else
        history_listing_start(&d->history, d->bucket, on_history_listed);
    return d;
}

void backup_download_free(struct backup_download *d)
{
    if (d == NULL) return;
    history_listing_close(&d->history);
    bucket_free(d->bucket);
    metrics_free(d->metrics);
    buf_unref(d->object);
    free(d);
}
