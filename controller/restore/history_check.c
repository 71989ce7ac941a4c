#include "controller/restore/history_check.h"

enum { RETRY_MS = 10000 };

static int64_t current_ms(const struct history_check *c)
{
    return c->listing.times_ms.at[c->listing.times_ms.n - 1];
}

static void read_next(struct history_check *c)
{
    c->is_running = c->listing.times_ms.n > 0 && c->intact_n + c->unusable_n < HISTORY_CHECKED_MAX;
    if (c->is_running)
        metadata_download_start(&c->download, current_ms(c));
    else if (c->unusable_n > 0)
        err_wrap(&c->warning, "%u of the older backups cannot be used", c->unusable_n);
}

/* A backup that is not found has expired since the listing. */
static void on_read(struct metadata_download *d, const struct bucket_result *result)
{
    struct history_check *c = CONTAINER_OF(d, struct history_check, download);
    if (result->outcome == BUCKET_OK) {
        c->intact_ms[c->intact_n++] = current_ms(c);
    } else if (result->outcome != BUCKET_NOT_FOUND && c->unusable_n++ == 0) {
        err_set(&c->warning, "%s: %s", d->key, d->why.text);
        d->request.retry_ms = 0; /* the waits for many archived objects would add up */
    }
    c->listing.times_ms.n--;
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
                                 .download = { env, bucket, key_file, on_read,
                                               .request.retry_ms = RETRY_MS } };
    history_listing_start(&c->listing, bucket, on_listed);
}

void history_check_close(struct history_check *c)
{
    bucket_cancel(&c->download.request);
    history_listing_close(&c->listing);
    c->is_running = false;
}
