#include "controller/recovery/backup_download.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/remote/backup_keys.h"
#include "common/remote/bucket_node.h"
#include "controller/restore/history_listing.h"
#include "controller/restore/metadata_download.h"

enum { RETRY_MS = 10000 };

struct backup_download {
    struct uuid no_cluster;
    struct metrics *metrics;
    struct bucket *bucket;
    int64_t backup_ms;
    struct history_listing history;
    struct metadata_download download;
    struct buf *object;
    bool is_missing;
    backup_download_cb cb;
    void *owner;
};

static void on_closed(void *arg)
{
    struct backup_download *d = arg;
    d->cb(d->owner, d->download.key, d->object, d->download.why.text);
}

static void on_downloaded(struct metadata_download *download, const struct bucket_result *result)
{
    struct backup_download *d = CONTAINER_OF(download, struct backup_download, download);
    if (result->outcome == BUCKET_OK) d->object = buf_ref(result->body);
    d->is_missing = result->outcome == BUCKET_NOT_FOUND;
    bucket_close(d->bucket, on_closed, d);
}

static void on_history_listed(struct history_listing *history)
{
    struct backup_download *d = CONTAINER_OF(history, struct backup_download, history);
    int64_t created_ms = history_listing_choose(history, d->backup_ms, &d->download.why);
    if (created_ms == 0)
        bucket_close(d->bucket, on_closed, d);
    else
        metadata_download_start(&d->download, created_ms);
}

struct backup_download *backup_download_start(struct env *env, const struct config_remote *config,
                                              int64_t backup_ms, backup_download_cb cb, void *owner)
{
    struct backup_download *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    *d = (struct backup_download){
        .metrics = metrics_new(), .backup_ms = backup_ms, .cb = cb, .owner = owner
    };
    d->bucket = bucket_new(&(struct bucket_opts){
        .env = env, .config = config, .metrics = d->metrics, .cluster_id = &d->no_cluster });
    d->download = (struct metadata_download){ env,
                                              d->bucket,
                                              config->backup_key_file,
                                              on_downloaded,
                                              .request.retry_ms = RETRY_MS,
                                              .key = BACKUP_HISTORY_PREFIX "*" };
    if (backup_ms == 0)
        metadata_download_start(&d->download, 0);
    else
        history_listing_start(&d->history, d->bucket, on_history_listed);
    return d;
}

bool backup_download_is_missing(const struct backup_download *d)
{
    return d->is_missing;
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
