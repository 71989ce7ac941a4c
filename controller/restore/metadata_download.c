#include "controller/restore/metadata_download.h"

#include "common/base/limits.h"
#include "common/remote/backup_keys.h"
#include "common/security/backup_cipher.h"

static bool can_open(struct bucket_request *request, struct buf *object)
{
    struct metadata_download *d = CONTAINER_OF(request, struct metadata_download, request);
    if (backup_decrypt_object(d->env, d->key_file, object, &d->file, &d->why) != STATUS_OK)
        return false;
    if (backup_file_decode(buf_slice(d->file), &d->body, &d->why) == STATUS_OK) return true;
    buf_unref(d->file);
    return false;
}

static void on_read(struct bucket_request *request, const struct bucket_result *r)
{
    struct metadata_download *d = CONTAINER_OF(request, struct metadata_download, request);
    struct buf *file = r->outcome == BUCKET_OK ? d->file : NULL;
    if (r->outcome != BUCKET_CORRUPT)
        err_set(&d->why, "%s", r->outcome == BUCKET_NOT_FOUND ? BACKUP_IS_MISSING : r->message);
    d->cb(d, r);
    buf_unref(file);
}

void metadata_download_start(struct metadata_download *d, int64_t created_ms)
{
    snprintf(d->key, sizeof d->key, BACKUP_METADATA_KEY);
    if (created_ms != 0) backup_history_key(created_ms, d->key);
    d->request.cb = on_read;
    bucket_get(d->bucket, &d->request,
               &(struct bucket_get){ d->key, .size_bytes = LIMIT_BACKUP_BYTES + KIB(1),
                                     .is_whole = true, .is_intact = can_open });
}
