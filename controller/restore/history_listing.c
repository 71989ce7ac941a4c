#include "controller/restore/history_listing.h"

#include "common/remote/backup_keys.h"

enum { RETRY_MS = 10000, LISTED_MAX = 1000000 };

static void on_page(struct bucket_request *request, const struct bucket_result *page)
{
    struct history_listing *l = CONTAINER_OF(request, struct history_listing, request);
    for (size_t i = 0; i < page->objects_n; i++) {
        int64_t created_ms;
        if (backup_history_parse(page->objects[i].key, &created_ms))
            ARRAY_APPEND(&l->times_ms, created_ms);
    }
    if (page->has_more && l->times_ms.n < LISTED_MAX) return;
    bucket_cancel(request);
    if (page->has_more || page->outcome != BUCKET_OK)
        err_set(&l->error, "the older backups cannot be listed: %s",
                page->has_more ? "there are more than 1,000,000" : page->message);
    l->cb(l);
}

void history_listing_start(struct history_listing *l, struct bucket *bucket,
                           void (*cb)(struct history_listing *l))
{
    *l = (struct history_listing){ .request = { .cb = on_page, .retry_ms = RETRY_MS }, .cb = cb };
    bucket_list(bucket, &l->request,
                &(struct bucket_list){ BACKUP_HISTORY_PREFIX, .wants_all_pages = true });
}

void history_listing_close(struct history_listing *l)
{
    bucket_cancel(&l->request);
    ARRAY_FREE(&l->times_ms);
}

int64_t history_listing_choose(const struct history_listing *l, int64_t until_ms, struct err *err)
{
    if (l->error.text[0] != '\0') {
        *err = l->error;
        return 0;
    }
    for (size_t i = l->times_ms.n; i-- > 0;)
        if (l->times_ms.at[i] > 0 && l->times_ms.at[i] <= until_ms) return l->times_ms.at[i];
    err_set(err, "no backup of the metadata was found at or before that time");
    return 0;
}
