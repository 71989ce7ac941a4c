#include "controller/restore/history_check.h"

#include "common/base/limits.h"
#include "common/remote/backup_keys.h"
#include "common/security/backup_cipher.h"
#include "common/storage/backup_file.h"

enum { RETRY_MS = 10000, READS_MAX = 3 /* a store can return a wrong result once */ };

static int64_t current_ms(const struct history_check *c)
{
    return c->listing.times_ms.at[c->listing.times_ms.n - 1];
}

static void read_next(struct history_check *c)
{
    char key[BUCKET_KEY_SIZE];
    c->is_running = c->listing.times_ms.n > 0 && c->intact_n + c->unusable_n < HISTORY_CHECKED_MAX;
    if (c->is_running)
        bucket_get(c->bucket, &c->request,
                   &(struct bucket_get){ .key = backup_history_key(current_ms(c), key),
                                         .size_bytes = LIMIT_BACKUP_BYTES + KIB(1),
                                         .is_whole = true });
    else if (c->unusable_n > 0)
        err_wrap(&c->warning, "%u of the older backups cannot be used", c->unusable_n);
}

static bool can_open(const struct history_check *c, struct buf *object, struct err *why)
{
    struct buf *file = NULL;
    struct backup_body body;
    enum status s = backup_decrypt_object(c->env, c->key_file, object, &file, why);
    if (s == STATUS_OK) s = backup_file_decode(buf_slice(file), &body, why);
    buf_unref(file);
    return s == STATUS_OK;
}

/* A backup that is not found has expired since the listing. */
static void on_read(struct bucket_request *request, const struct bucket_result *result)
{
    struct history_check *c = CONTAINER_OF(request, struct history_check, request);
    char key[BUCKET_KEY_SIZE];
    struct err why;
    err_set(&why, "%s", result->message);
    if (result->outcome == BUCKET_OK && can_open(c, result->body, &why)) {
        c->intact_ms[c->intact_n++] = current_ms(c);
    } else if (result->outcome <= BUCKET_NOT_FOUND && ++c->reads < READS_MAX) {
        read_next(c);
        return;
    } else if (result->outcome != BUCKET_NOT_FOUND && c->unusable_n++ == 0) {
        err_set(&c->warning, "%s: %s", backup_history_key(current_ms(c), key), why.text);
        c->request.retry_ms = 0; /* the waits for many archived objects would add up */
    }
    c->listing.times_ms.n--;
    c->reads = 0;
    read_next(c);
}

static void on_listed(struct history_listing *listing)
{
    struct history_check *c = CONTAINER_OF(listing, struct history_check, listing);
    c->warning = listing->error;
    read_next(c);
}

void history_check_start(struct history_check *c, struct env *env, struct bucket *bucket,
                         const char *key_file)
{
    history_check_close(c);
    *c = (struct history_check){ .is_running = true,
                                 .env = env,
                                 .bucket = bucket,
                                 .key_file = key_file,
                                 .request = { .cb = on_read, .retry_ms = RETRY_MS } };
    history_listing_start(&c->listing, bucket, on_listed);
}

void history_check_close(struct history_check *c)
{
    bucket_cancel(&c->request);
    history_listing_close(&c->listing);
    c->is_running = false;
}
