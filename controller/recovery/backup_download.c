#include "controller/recovery/backup_download.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/err.h"
#include "common/base/limits.h"
#include "common/remote/backup_keys.h"
#include "common/remote/bucket_node.h"

enum { RETRY_MS = 10000 };

struct backup_download {
    struct uuid no_cluster;
    struct metrics *metrics;
    struct bucket *bucket;
    struct bucket_request get;
    struct buf *object;
    struct err why;
    void (*cb)(void *owner, struct buf *object, const char *why);
    void *owner;
};

static void on_closed(void *arg)
{
    struct backup_download *d = arg;
    d->cb(d->owner, d->object, d->why.text);
}

static void on_downloaded(struct bucket_request *request, const struct bucket_result *result)
{
    struct backup_download *d = CONTAINER_OF(request, struct backup_download, get);
    if (result->outcome == BUCKET_OK) d->object = buf_ref(result->body);
    err_set(&d->why, "%s",
            result->outcome == BUCKET_NOT_FOUND ? BACKUP_IS_MISSING : result->message);
    bucket_close(d->bucket, on_closed, d);
}

struct backup_download *
backup_download_start(struct env *env, const struct config_remote *config,
                      void (*cb)(void *owner, struct buf *object, const char *why), void *owner)
{
    struct backup_download *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    *d = (struct backup_download){ .metrics = metrics_new(),
                                   .get = { .cb = on_downloaded, .retry_ms = RETRY_MS },
                                   .cb = cb,
                                   .owner = owner };
    d->bucket = bucket_new(&(struct bucket_opts){
        .env = env, .config = config, .metrics = d->metrics, .cluster_id = &d->no_cluster });
    bucket_get(d->bucket, &d->get,
               &(struct bucket_get){ .key = BACKUP_METADATA_KEY,
                                     .size_bytes = LIMIT_BACKUP_BYTES + KIB(1),
                                     .is_whole = true });
    return d;
}

void backup_download_free(struct backup_download *d)
{
    if (d == NULL) return;
    bucket_free(d->bucket);
    metrics_free(d->metrics);
    buf_unref(d->object);
    free(d);
}
