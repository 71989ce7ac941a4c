/* Downloads footers and ranges of blocks, and keeps them in the broker's cache:
 *
 * 1. Wait in one queue for a request slot and for room in the cache. A prefetch never waits, and is
 *    dropped if the cache is busy.
 * 2. Send a ranged GET. A footer's size is not known in advance, so a long one takes a second GET.
 *    A small object comes whole with its footer.
 * 3. Verify the bytes in a job.
 * 4. Wake the partition's readers.
 *
 * A missing object or a bad checksum is reported as damage. A failure is
 * cached for a moment, so that all readers see it.
 *
 * A download that no reader has finished is safe from eviction for a while. Otherwise more readers
 * than the cache has room for could evict each other's data before any of it is used. */
#include "broker/tiering/tiering_impl.h"

enum {
    RUNNING_MAX = 8,
    WAITING_MAX = 4096, /* readers beyond that ask again later */
    RANGE_BLOCKS = 4,
    TAIL_GUESS_BYTES = 16 << 10,
    CHARGE_MIN_BYTES = 64 << 10, /* bounds the number of entries */
    RETRY_MS = 2000,
    PROTECTED_MS = 2000,
    FAILURE_KEPT_MS = 1000,
    IDLE_MS = 30000,
    /* A Fetch that has local records does not wait for its download, and the consumer's next one
     * may take max.poll.interval.ms. */
    UNREAD_IDLE_MS = 600000,
    SWEEP_MS = 1000,
    SWEEP_WHILE_WAITING_MS = 50,
};

enum download_state {
    DOWNLOAD_WAITING,
    DOWNLOAD_FETCHING,
    DOWNLOAD_READY,
    DOWNLOAD_FAILED,
};

struct shared_footer {
    size_t refs;
    struct arena arena;
    struct remote_footer footer;
};

struct download {
    struct tiering_service *service;
    struct tiered_partition *tp; /* NULL: it has gone while the job was running */
    struct list in_partition;
    struct list in_service; /* the queue while it waits, and then the cache */
    enum download_state state;
    struct remote_partition id;
    struct remote_object object;
    bool is_for_footer, is_prefetch, is_spent;
    struct shared_footer *footer;  /* NULL until a download for a footer is ready */
    size_t first_block, end_block; /* that `bytes` begins with */
    uint64_t position;
    size_t size_bytes, charge_bytes;
    struct buf *bytes;
    uint64_t ended_ms, used_ms;
    struct bucket_request request;
    struct shared_footer *job_footer; /* the event loop reads `footer` while the job runs */
};

static void start_waiting(struct tiering_service *s);
static void fetch(struct download *d);

static uint64_t now_ms(const struct tiering_service *s)
{
    return env_now_ms(s->opts.env);
}

/* ---- the cache ---- */

static void footer_unref(struct shared_footer *f)
{
    if (f == NULL || --f->refs > 0) return;
    arena_close(&f->arena);
    free(f);
}

static bool is_running(const struct download *d)
{
    return d->state == DOWNLOAD_FETCHING;
}

static void download_free(struct download *d)
{
    struct tiering_service *s = d->service;
    if (d->state == DOWNLOAD_WAITING)
        s->downloads_waiting_n--;
    else
        s->cache_bytes -= d->charge_bytes;
    s->downloads_running -= is_running(d);
    bucket_cancel(&d->request);
    list_remove(&d->in_partition);
    list_remove(&d->in_service);
    footer_unref(d->footer);
    buf_unref(d->bytes);
    free(d);
    tiering_service_end_operation(s);
}

static bool is_evictable(const struct download *d)
{
    return d->state == DOWNLOAD_READY &&
           (d->is_spent || now_ms(d->service) >= d->ended_ms + PROTECTED_MS);
}

static bool is_expired(const struct download *d)
{
    uint64_t now = now_ms(d->service);
    if (d->state == DOWNLOAD_FAILED) return now >= d->ended_ms + FAILURE_KEPT_MS;
    bool is_unread = d->state == DOWNLOAD_READY && !d->is_spent;
    return !is_running(d) && now >= d->used_ms + (is_unread ? UNREAD_IDLE_MS : IDLE_MS);
}

static bool make_room(struct tiering_service *s, size_t bytes)
{
    LIST_FOR_EACH_SAFE(node, &s->cache)
    {
        struct download *d = LIST_ENTRY(node, struct download, in_service);
        if (s->cache_bytes + bytes <= s->cache_bytes_max) break;
        if (is_evictable(d)) download_free(d);
    }
    return s->cache_bytes == 0 || s->cache_bytes + bytes <= s->cache_bytes_max;
}

/* Whether readers compete for the cache. They then take one block at a time. */
static bool is_crowded(const struct tiering_service *s)
{
    size_t bytes = 0;
    if (s->downloads_waiting_n > 0 || s->downloads_running == RUNNING_MAX) return true;
    LIST_FOR_EACH(node, &s->cache)
    {
        const struct download *d = LIST_ENTRY(node, struct download, in_service);
        if (!is_evictable(d)) bytes += d->charge_bytes;
    }
    return bytes > s->cache_bytes_max / 2;
}

static void free_expired(struct list *downloads)
{
    LIST_FOR_EACH_SAFE(node, downloads)
    {
        struct download *d = LIST_ENTRY(node, struct download, in_service);
        if (is_expired(d)) download_free(d);
    }
}

static void on_cache_timer(struct env_timer *t)
{
    struct tiering_service *s = CONTAINER_OF(t, struct tiering_service, cache_timer);
    free_expired(&s->cache);
    free_expired(&s->downloads_waiting);
    start_waiting(s);
    if (!list_is_empty(&s->cache))
        env_timer_start(s->opts.env, t,
                        s->downloads_waiting_n > 0 ? SWEEP_WHILE_WAITING_MS : SWEEP_MS,
                        on_cache_timer);
}

static void touch(struct download *d)
{
    d->used_ms = now_ms(d->service);
    if (d->state != DOWNLOAD_READY) return;
    list_remove(&d->in_service);
    list_push_back(&d->service->cache, &d->in_service);
}

void download_mark_spent(struct download *d)
{
    struct list *cache = &d->service->cache;
    d->is_spent = true;
    list_remove(&d->in_service);
    list_insert_between(&d->in_service, cache, cache->next);
    start_waiting(d->service);
}

void downloads_forget(struct tiered_partition *tp)
{
    for (struct list *node; (node = list_pop_front(&tp->downloads)) != NULL;) {
        struct download *d = LIST_ENTRY(node, struct download, in_partition);
        d->tp = NULL;
        if (bucket_try_cancel(&d->request)) download_free(d);
    }
}

/* ---- step 4 ---- */

static void end(struct download *d, enum download_state state)
{
    struct tiering_service *s = d->service;
    struct partition *p = d->tp->partition;
    s->downloads_running--;
    d->state = state;
    d->ended_ms = d->used_ms = now_ms(s);
    start_waiting(s);
    partition_wake(p);
}

static void fail(struct download *d, const char *message)
{
    read_error_note(d->tp, message);
    d->service->cache_bytes -= d->charge_bytes;
    d->charge_bytes = 0;
    end(d, DOWNLOAD_FAILED);
}

static void report_damage(struct download *d, enum bucket_outcome outcome)
{
    struct damaged_object damage = { d->object, .is_missing = outcome == BUCKET_NOT_FOUND };
    struct err text;
    damage.offset = d->is_for_footer ? d->object.first_offset
                                     : d->footer->footer.blocks.at[d->first_block].first_offset;
    /* Objects seldom vanish alone, and the others may still have a copy on the disks. */
    if (damage_note(d->tp, damage) && damage.is_missing && d->tp->janitor != NULL)
        janitor_list_soon(d->tp->janitor);
    damage_describe(d->tp, &damage, &text);
    fail(d, text.text);
}

static bool covers(const struct download *d, uint64_t offset)
{
    return d->first_block < d->end_block &&
           offset >= d->footer->footer.blocks.at[d->first_block].first_offset &&
           offset < object_block_end(&d->footer->footer, d->end_block - 1);
}

static void note_success(struct download *d)
{
    struct tiered_partition *tp = d->tp;
    const struct damaged_object *damage = damage_find(tp, d->object.nonce);
    if (damage != NULL && (damage->is_missing || covers(d, damage->offset)))
        damage_clear(tp, d->object.nonce);
    free(tp->read_error);
    tp->read_error = NULL;
}

/* ---- step 3 ---- */

static bool is_intact(struct bucket_request *request, struct buf *body)
{
    struct download *d = CONTAINER_OF(request, struct download, request);
    if (!d->is_for_footer)
        return object_blocks_verify(&d->footer->footer, d->first_block, d->end_block,
                                    buf_slice(body)) == STATUS_OK;
    if (object_tail_needed(buf_slice(body), &d->object) > 0) return true;
    struct shared_footer *f = calloc(1, sizeof *f);
    ASSERT(f != NULL);
    f->refs = 1;
    arena_init(&f->arena, 4 * REMOTE_FOOTER_BYTES_MAX);
    if (object_tail_verify(buf_slice(body), d->id, &d->object, &f->arena, &f->footer))
        d->job_footer = f;
    else
        footer_unref(f);
    return d->job_footer != NULL;
}

static void keep(struct download *d, struct buf *body)
{
    if (!d->is_for_footer || d->position == 0) d->bytes = buf_ref(body);
    if (d->is_for_footer) {
        d->end_block = d->bytes != NULL ? d->footer->footer.blocks.n : 0;
        d->charge_bytes += d->footer->arena.used_bytes;
        d->service->cache_bytes += d->footer->arena.used_bytes;
    }
    note_success(d);
    end(d, DOWNLOAD_READY);
}

/* ---- step 2 ---- */

static void on_fetched(struct bucket_request *request, const struct bucket_result *result)
{
    struct download *d = CONTAINER_OF(request, struct download, request);
    if (d->is_for_footer) d->footer = d->job_footer;
    if (d->tp == NULL) {
        download_free(d);
    } else if (bucket_is_damage(result->outcome)) {
        report_damage(d, result->outcome);
    } else if (result->outcome != BUCKET_OK) {
        struct err text;
        const struct remote_key_text key = remote_object_key(d->id, &d->object);
        err_set(&text, "%.300s (object %s)", result->message, key.text);
        d->tp->is_read_rejected = result->outcome == BUCKET_REJECTED;
        fail(d, text.text);
    } else if (d->footer == NULL) {
        d->size_bytes = object_tail_needed(buf_slice(result->body), &d->object);
        d->position = d->object.size_bytes - d->size_bytes;
        fetch(d);
    } else {
        keep(d, result->body);
    }
}

static void fetch(struct download *d)
{
    struct remote_key_text key = remote_object_key(d->id, &d->object);
    d->state = DOWNLOAD_FETCHING;
    d->request = (struct bucket_request){ .cb = on_fetched, .retry_ms = RETRY_MS };
    bucket_get(d->service->opts.bucket, &d->request,
               &(struct bucket_get){ key.text, d->position, d->size_bytes, .is_intact = is_intact,
                                     .verifies_in_job = true });
}

/* ---- step 1 ---- */

static void start_waiting(struct tiering_service *s)
{
    while (s->downloads_waiting_n > 0 && s->downloads_running < RUNNING_MAX) {
        struct download *d = LIST_ENTRY(s->downloads_waiting.next, struct download, in_service);
        if (!make_room(s, d->charge_bytes)) return;
        list_remove(&d->in_service);
        list_push_back(&s->cache, &d->in_service);
        s->downloads_waiting_n--;
        s->downloads_running++;
        s->cache_bytes += d->charge_bytes;
        fetch(d);
    }
}

static enum status enqueue(struct tiered_partition *tp, struct download wanted)
{
    struct tiering_service *s = tp->service;
    if (s->opts.bucket == NULL) {
        read_error_note(tp, "this broker has no remote.bucket");
        return STATUS_IO;
    }
    if (s->downloads_waiting_n == WAITING_MAX) return STATUS_NOT_READY;
    struct download *d = malloc(sizeof *d);
    ASSERT(d != NULL);
    *d = wanted;
    size_t least = CHARGE_MIN_BYTES < s->block_bytes ? CHARGE_MIN_BYTES : s->block_bytes;
    d->service = s;
    d->tp = tp;
    d->id = tiered_id(tp);
    d->charge_bytes = d->size_bytes > least ? d->size_bytes : least;
    d->used_ms = now_ms(s);
    if (d->footer != NULL) d->footer->refs++;
    list_init(&d->in_partition);
    list_init(&d->in_service);
    list_push_back(&tp->downloads, &d->in_partition);
    list_push_back(&s->downloads_waiting, &d->in_service);
    s->downloads_waiting_n++;
    s->operations_n++;
    start_waiting(s);
    if (!env_timer_is_running(&s->cache_timer))
        env_timer_start(s->opts.env, &s->cache_timer, SWEEP_WHILE_WAITING_MS, on_cache_timer);
    return STATUS_NOT_READY;
}

static struct download plan_footer(const struct tiering_service *s, const struct remote_object *o)
{
    size_t guess = TAIL_GUESS_BYTES < s->block_bytes ? TAIL_GUESS_BYTES : s->block_bytes;
    size_t size_bytes = o->size_bytes <= s->block_bytes ? o->size_bytes : guess;
    return (struct download){ .object = *o,
                              .is_for_footer = true,
                              .position = o->size_bytes - size_bytes,
                              .size_bytes = size_bytes };
}

static struct download plan_range(const struct remote_object *o, struct shared_footer *f,
                                  uint64_t offset, size_t bytes_max)
{
    const struct remote_block *blocks = f->footer.blocks.at;
    size_t first = object_block_of(&f->footer, offset);
    struct download d = { .object = *o,
                          .footer = f,
                          .first_block = first,
                          .end_block = first + 1,
                          .position = blocks[first].position,
                          .size_bytes = blocks[first].size_bytes };
    while (d.end_block < f->footer.blocks.n &&
           d.size_bytes + blocks[d.end_block].size_bytes <= bytes_max)
        d.size_bytes += blocks[d.end_block++].size_bytes;
    return d;
}

/* ---- lookups ---- */

static enum status status_of(struct download *d)
{
    touch(d);
    if (d->state == DOWNLOAD_READY) return STATUS_OK;
    return d->state == DOWNLOAD_FAILED ? STATUS_IO : STATUS_NOT_READY;
}

struct lookup {
    struct download *range;  /* that has the offset, or will have it */
    struct download *footer; /* that has the object's footer, or will have it */
};

static struct lookup look_up(const struct tiered_partition *tp, const struct remote_object *o,
                             uint64_t offset)
{
    struct lookup found = { NULL, NULL };
    LIST_FOR_EACH(node, &tp->downloads)
    {
        struct download *d = LIST_ENTRY(node, struct download, in_partition);
        if (d->object.nonce != o->nonce || d->object.first_offset != o->first_offset) continue;
        if (found.footer == NULL || found.footer->footer == NULL) found.footer = d;
        if (covers(d, offset) && (found.range == NULL || d->state == DOWNLOAD_READY))
            found.range = d;
    }
    return found;
}

enum status download_footer(struct tiered_partition *tp, const struct remote_object *o,
                            const struct remote_footer **out)
{
    struct download *d = look_up(tp, o, o->first_offset).footer;
    if (d == NULL) return enqueue(tp, plan_footer(tp->service, o));
    enum status s = status_of(d);
    if (d->footer == NULL) return s;
    *out = &d->footer->footer;
    return STATUS_OK;
}

static struct downloaded_range range_from(struct download *d, uint64_t offset)
{
    const struct remote_footer *f = &d->footer->footer;
    const struct remote_block *first = &f->blocks.at[object_block_of(f, offset)];
    const struct remote_block *last = &f->blocks.at[d->end_block - 1];
    struct downloaded_range range = { .footer = f,
                                      .end_offset = object_block_end(f, d->end_block - 1),
                                      .was_prefetched = d->is_prefetch,
                                      .download = d };
    if (d->state == DOWNLOAD_READY)
        range.batches = slice_of(d->bytes->bytes + (first->position - d->position),
                                 last->position + last->size_bytes - first->position);
    return range;
}

enum status download_range(struct tiered_partition *tp, const struct remote_object *o,
                           uint64_t offset, enum download_need need, struct downloaded_range *out)
{
    struct tiering_service *s = tp->service;
    struct lookup found = look_up(tp, o, offset);
    *out = (struct downloaded_range){ .end_offset = 0 };
    if (found.range != NULL) {
        *out = range_from(found.range, offset);
        return status_of(found.range);
    }
    if (found.footer != NULL && found.footer->footer == NULL) return status_of(found.footer);
    bool is_busy = is_crowded(s);
    if (is_busy && need == DOWNLOAD_PREFETCH) return STATUS_NOT_READY;
    struct download wanted = plan_footer(s, o);
    if (found.footer != NULL) {
        wanted = plan_range(o, found.footer->footer, offset,
                            (is_busy ? 1 : RANGE_BLOCKS) * s->block_bytes);
        found.footer->is_spent |= found.footer->end_block == 0;
    }
    wanted.is_prefetch = need == DOWNLOAD_PREFETCH;
    return enqueue(tp, wanted);
}
