/* After each backup, and then every check_every_ms:
 *
 * 1. List the copies.
 * 2. If the newest is not among them, upload it.
 * 3. Delete the expired ones.
 *
 * A failure ends the round. One of step 3 is no error, because a store may lock its objects. */
#include "controller/restore/metadata_history.h"

#include "common/remote/backup_keys.h"

enum { HOUR_MS = 3600 * 1000, DAY_MS = 24 * HOUR_MS, RETRY_MS = 5000, LISTED_MAX = 1000000 };
/* A burst of changes must not displace the backups from just before it. */
enum { PERIOD_MS = 5 * 60 * 1000, KEPT_PERIODS = 12 };

size_t metadata_history_expire(int64_t *times_ms, size_t n)
{
    size_t periods = 0, hours = 0, days = 0, first_expired = n;
    int64_t newer_ms = INT64_MAX;
    for (size_t i = n; i-- > 0;) {
        int64_t time_ms = times_ms[i];
        bool ends_period = time_ms / PERIOD_MS != newer_ms / PERIOD_MS && ++periods <= KEPT_PERIODS;
        bool ends_hour = time_ms / HOUR_MS != newer_ms / HOUR_MS && ++hours <= HISTORY_KEPT_HOURS;
        bool ends_day = time_ms / DAY_MS != newer_ms / DAY_MS && ++days <= HISTORY_KEPT_DAYS;
        if (n - i > HISTORY_KEPT_LATEST && !ends_period && !ends_hour && !ends_day)
            times_ms[--first_expired] = time_ms;
        newer_ms = time_ms;
    }
    if (first_expired < n)
        memmove(times_ms, times_ms + first_expired, (n - first_expired) * sizeof *times_ms);
    return n - first_expired;
}

static void end_round(struct metadata_history *h, uint64_t pause_ms)
{
    bucket_cancel(&h->request);
    ARRAY_FREE(&h->times);
    h->step = HISTORY_LIST;
    h->due_ms = env_now_ms(h->env) + pause_ms;
    h->after[0] = '\0';
    h->is_listed = false;
}

void metadata_history_close(struct metadata_history *h)
{
    metadata_history_add(h, NULL, 0);
}

bool metadata_history_is_busy(const struct metadata_history *h)
{
    return bucket_request_is_running(&h->request);
}

void metadata_history_add(struct metadata_history *h, struct buf *take_file, int64_t created_ms)
{
    end_round(h, 0);
    buf_unref(h->file);
    h->file = take_file;
    h->created_ms = created_ms;
    h->is_copied = false;
}

/* The newest copy stays even if the clock has gone back. */
static void begin_deleting(struct metadata_history *h)
{
    size_t expired_n = metadata_history_expire(h->times.at, h->times.n), listed_n = h->times.n;
    h->times.n = 0;
    for (size_t i = 0; i < expired_n; i++)
        if (h->times.at[i] != h->created_ms) h->times.at[h->times.n++] = h->times.at[i];
    h->kept = (uint32_t)(listed_n - h->times.n);
    h->is_copied = true;
    h->error.text[0] = '\0';
    h->step = HISTORY_DELETE;
}

static int by_time(const void *left, const void *right)
{
    const int64_t *a = left, *b = right;
    return (*a > *b) - (*a < *b);
}

static void on_copy_stored(struct metadata_history *h)
{
    ARRAY_APPEND(&h->times, h->created_ms);
    qsort(h->times.at, h->times.n, sizeof *h->times.at, by_time);
    begin_deleting(h);
}

static void take_page(struct metadata_history *h, const struct bucket_result *page)
{
    for (size_t i = 0; i < page->objects_n; i++) {
        int64_t time_ms;
        if (!backup_history_parse(page->objects[i].key, &time_ms)) continue;
        if (time_ms != h->created_ms)
            ARRAY_APPEND(&h->times, time_ms);
        else
            h->is_listed = page->objects[i].size_bytes == h->file->size_bytes;
    }
    if (page->has_more && h->times.n < LISTED_MAX)
        snprintf(h->after, sizeof h->after, "%s", page->objects[page->objects_n - 1].key);
    else if (h->is_listed)
        on_copy_stored(h);
    else
        h->step = HISTORY_PUT;
}

static void on_result(struct bucket_request *request, const struct bucket_result *result)
{
    struct metadata_history *h = CONTAINER_OF(request, struct metadata_history, request);
    if (result->outcome != BUCKET_OK && h->step == HISTORY_DELETE) {
        end_round(h, h->check_every_ms);
    } else if (result->outcome != BUCKET_OK) {
        err_set(&h->error, "cannot keep a copy as " BACKUP_HISTORY_PREFIX "*: %s", result->message);
        end_round(h, RETRY_MS);
    } else if (h->step == HISTORY_LIST) {
        take_page(h, result);
    } else if (h->step == HISTORY_PUT) {
        on_copy_stored(h);
    }
    h->on_change(h);
}

void metadata_history_step(struct metadata_history *h)
{
    char key[BUCKET_KEY_SIZE];
    if (h->file == NULL || bucket_request_is_running(&h->request) || env_now_ms(h->env) < h->due_ms)
        return;
    h->request.cb = on_result;
    if (h->step == HISTORY_LIST) {
        bucket_list(h->bucket, &h->request,
                    &(struct bucket_list){ .prefix = BACKUP_HISTORY_PREFIX,
                                           .start_after = h->after[0] != '\0' ? h->after : NULL });
    } else if (h->step == HISTORY_PUT) {
        bucket_put(h->bucket, &h->request,
                   &(struct bucket_put){ .key = backup_history_key(h->created_ms, key),
                                         .pieces = &(struct piece){ h->file, buf_slice(h->file) },
                                         .pieces_n = 1 });
    } else if (h->times.n > 0) {
        bucket_delete(h->bucket, &h->request, backup_history_key(h->times.at[--h->times.n], key));
    } else {
        end_round(h, h->check_every_ms);
    }
}
