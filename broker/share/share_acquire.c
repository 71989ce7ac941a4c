/* Chooses the records that a member of a share group gets. Each step looks at one offset: the lowest
 * record that is ready for another delivery, or else the end of the window. The step archives the
 * offset, adds it to the window behind its key, or locks it.
 *
 * While both retries and first deliveries wait, each kind gets half of the deliveries. Retries that
 * fail slowly also get only a part of the time: see retries_resume_ms.
 *
 * Under ordering by key, the keys of the window are first linked again. A record is read for its
 * key only if share_keys.h does not have that.
 *
 * A FIFO queue is ordered by key, and its leases take several records of one key: see lease_groups.
 *
 * An excess of one kind carries over, so requests for one record alternate between retries and
 * first deliveries. In the batch-optimized mode, a response exceeds MaxRecords to end at a
 * batch, but it never exceeds the lock limit. A response has whole batches. If the member has
 * acquired less than half of one, a job encodes those records alone and uncompressed, unless the
 * result would be larger. */
#include <stdlib.h>

#include "broker/share/share_impl.h"
#include "proto/record_batch.h"

/* One call reads at most so many chunks, so that a long run of aborted or blocked records does not
 * hold up the event loop. */
enum { CHUNKS_PER_CALL_MAX = 16 };
/* How far a lease in a FIFO queue looks for further records of its first new group. */
enum { LOOKAHEAD_RECORDS = 100 };

struct acquisition {
    struct share_delivery *delivery;
    struct share_window *window;
    const struct group_config *config;
    const struct share_hold *hold;
    struct share_budget *budget;
    struct share_acquired *out;
    int64_t log_start_offset, readable_end_offset, delayed_offset;
    bool is_fifo, is_ordered;
    size_t room;                        /* for more unfinished records */
    int64_t retries, last_retry_offset; /* of those that it has delivered */
    const struct share_chunk *chunk;
    size_t chunks_read;
    enum status status; /* why the last chunk could not be read */
};

void share_acquired_close(struct share_acquired *a)
{
    for (size_t i = 0; i < a->batches_n; i++) buf_unref(a->batches[i].buf);
    free(a->batches);
    free(a->ranges);
    *a = (struct share_acquired){ 0 };
}

int64_t share_acquired_records(const struct share_acquired *a)
{
    int64_t records = 0;
    for (size_t i = 0; i < a->ranges_n; i++)
        records += a->ranges[i].last_offset - a->ranges[i].first_offset + 1;
    return records;
}

static int64_t readable_end_offset(const struct partition_facts *facts,
                                   const struct group_config *config)
{
    return (int64_t)(config->is_read_committed ? facts->last_stable_offset : facts->high_watermark);
}

static bool has_free_lock(const struct share_window *w, const struct group_config *config)
{
    return (int64_t)w->counts[SHARE_ACQUIRED] < config->max_record_locks;
}

static bool is_lease(const struct acquisition *a)
{
    return a->hold->kind == SHARE_HOLD_LEASE;
}

static bool leases_groups(const struct acquisition *a)
{
    return a->is_fifo && is_lease(a);
}

int64_t share_delivery_work(const struct share_delivery *d)
{
    struct partition_facts facts;
    partition_facts(d->owner->partition, &facts);
    const struct share_window *w = &d->window;
    int64_t end_offset = readable_end_offset(&facts, share_config(d));
    int64_t delayed_offset = share_delay_offset(d), ready = (int64_t)share_window_ready(w);
    /* After the delay was raised, the window can hold delayed records. */
    if (delayed_offset < w->end_offset && !share_window_has_fresh_below(w, delayed_offset))
        ready -= (int64_t)share_window_fresh(w);
    int64_t unreached = (end_offset < delayed_offset ? end_offset : delayed_offset) - w->end_offset;
    int64_t room = (int64_t)share_delivery_room(d);
    if (unreached < 0) unreached = 0;
    return ready + (unreached < room ? unreached : room);
}

int64_t share_delivery_locks(const struct share_delivery *d)
{
    return (int64_t)d->window.counts[SHARE_ACQUIRED];
}

bool share_delivery_has_work(const struct share_delivery *d)
{
    return has_free_lock(&d->window, share_config(d)) && share_delivery_work(d) > 0;
}

/* ---- reading ---- */

/* Makes a->chunk hold the offset. */
static bool read_at(struct acquisition *a, int64_t offset, bool wants_keys)
{
    const struct share_chunk *c = a->chunk;
    if (c != NULL && offset >= c->first_offset && offset < c->end_offset &&
        (c->has_keys || !wants_keys))
        return true;
    struct share_read read = { .offset = offset,
                               .is_read_committed = a->config->is_read_committed,
                               .wants_keys = wants_keys,
                               .may_read_disk = a->budget->may_read_disk,
                               .may_download = a->budget->may_download };
    a->status = a->chunks_read++ < CHUNKS_PER_CALL_MAX
                    ? share_reader_get(&a->delivery->reader, read, &a->chunk)
                    : STATUS_BUSY;
    return a->status == STATUS_OK;
}

/* NULL if the offset has no record to deliver. */
static const struct share_span *span_at(const struct acquisition *a, int64_t offset)
{
    const struct share_span *span = share_chunk_span_from(a->chunk, offset);
    return span != NULL && span->first_offset <= offset ? span : NULL;
}

static void link_key(struct acquisition *a, struct share_record *r, uint64_t key_hash)
{
    share_window_link_key(a->window, r, key_hash);
    share_keys_note_linked(a->delivery->owner);
}

/* A record that has left the log has no key any more, and blocks no other. */
static bool link_keys(struct acquisition *a)
{
    for (struct share_record *r;
         (r = share_window_from(a->window, a->window->keyed_offset)) != NULL;) {
        uint64_t key_hash = SHARE_NO_KEY;
        if (r->offset >= a->log_start_offset &&
            !share_keys_find(a->delivery, r->offset, &key_hash)) {
            if (r->offset >= a->readable_end_offset || !read_at(a, r->offset, true)) return false;
            const struct share_span *span = span_at(a, r->offset);
            if (span != NULL) key_hash = share_chunk_key_hash(a->chunk, span, r->offset);
        }
        link_key(a, r, key_hash);
    }
    return true;
}

/* ---- filling the response ---- */

static bool is_last_batch(const struct share_acquired *out, struct piece batch)
{
    /* Two chunks can hold copies of one batch, so the base offsets are compared. */
    return out->batches_n > 0 &&
           memcmp(out->batches[out->batches_n - 1].slice.at, batch.slice.at, sizeof(int64_t)) == 0;
}

static bool budget_admits(const struct acquisition *a, struct piece batch)
{
    const struct share_budget *budget = a->budget;
    if (is_last_batch(a->out, batch)) return budget->records > -budget->excess_records;
    return budget->records > 0 && (!budget->has_records || (int64_t)batch.slice.n <= budget->bytes);
}

static void add_batch(struct acquisition *a, struct piece batch)
{
    struct share_acquired *out = a->out;
    out->batches =
        share_array_fit(out->batches, &out->batches_capacity, out->batches_n + 1, sizeof batch);
    out->batches[out->batches_n++] = batch;
    buf_ref(batch.buf);
    a->budget->bytes -= (int64_t)batch.slice.n;
}

static void add_offset(struct share_acquired *out, int64_t offset, int16_t delivery_count)
{
    struct share_fetch_acquired *last = out->ranges_n > 0 ? &out->ranges[out->ranges_n - 1] : NULL;
    ASSERT(last == NULL || last->last_offset < offset);
    if (last != NULL && last->last_offset + 1 == offset && last->delivery_count == delivery_count) {
        last->last_offset = offset;
        return;
    }
    out->ranges =
        share_array_fit(out->ranges, &out->ranges_capacity, out->ranges_n + 1, sizeof *out->ranges);
    out->ranges[out->ranges_n++] = (struct share_fetch_acquired){
        .first_offset = offset, .last_offset = offset, .delivery_count = delivery_count
    };
}

/* Whether every earlier unfinished record of its key is in the response. */
static bool is_in_order(const struct acquisition *a, const struct share_record *r)
{
    for (size_t i = a->out->ranges_n; i > 0 && share_record_is_blocked(r); i--)
        if (a->out->ranges[i - 1].first_offset <= r->previous_offset)
            return a->out->ranges[i - 1].last_offset >= r->previous_offset;
    return !share_record_is_blocked(r);
}

static bool is_delayed(const struct acquisition *a, const struct share_record *r)
{
    return r->failed_deliveries == 0 && r->offset >= a->delayed_offset;
}

static void deliver(struct acquisition *a, struct share_record *r, struct piece batch)
{
    ASSERT(!a->is_fifo || (r->offset < a->window->keyed_offset && is_in_order(a, r)));
    if (!is_last_batch(a->out, batch)) add_batch(a, batch);
    /* A lease is counted at once, so that it can expire without a write. */
    int16_t count = share_record_next_count(r);
    if (r->phase == SHARE_LEASED) count = r->failed_deliveries;
    if (is_lease(a)) r->failed_deliveries = count;
    add_offset(a->out, r->offset, count);
    a->delivery->delivered_ms = env_now_ms(share_env(a->delivery));
    r->delivered_ms = (uint32_t)a->delivery->delivered_ms;
    a->budget->records--;
    a->budget->has_records = true;
    a->out->is_written |= share_hold_grant(a->delivery, r, a->hold);
}

/* ---- steps: each returns whether another may follow ---- */

/* If such a record crashes its consumer once more, no other record fails with it. */
static bool goes_alone(const struct acquisition *a, const struct share_record *r)
{
    int16_t attempt = share_record_next_count(r);
    bool is_last = attempt > 1 && attempt == share_delivery_limit(a->delivery, a->config);
    bool may_crash = attempt + r->closes >= SHARE_FIRST_ATTEMPT_ALONE && !r->was_released;
    return !is_lease(a) && (is_last || may_crash);
}

static bool step_retry(struct acquisition *a, struct share_record *r)
{
    int64_t limit = share_delivery_limit(a->delivery, a->config);
    if (r->failed_deliveries >= limit) { /* its last lease has expired, or the limit was lowered */
        share_delivery_archive(a->delivery, r, SHARE_OUTCOME_EXHAUSTED, r->failed_deliveries);
        return true;
    }
    if (is_delayed(a, r)) return false;
    if (r->offset >= a->readable_end_offset || !read_at(a, r->offset, false)) return false;
    const struct share_span *span = span_at(a, r->offset);
    if (span == NULL) {
        share_delivery_finish(a->delivery, r);
        return true;
    }
    bool is_alone = goes_alone(a, r);
    struct piece batch = a->chunk->batches[span->batch];
    if (!budget_admits(a, batch) || (is_alone && a->budget->has_records)) return false;
    if (r->failed_deliveries > 0) {
        a->retries++;
        a->last_retry_offset = r->offset;
    }
    deliver(a, r, batch);
    if (is_alone) a->budget->records = 0;
    a->budget->is_closed = is_alone;
    return !is_alone;
}

/* Adds a record to the window without reading it. A later step delivers it, unless it is blocked. */
static bool step_known_key(struct acquisition *a, int64_t offset)
{
    uint64_t key_hash;
    if (!a->is_ordered || !share_keys_find(a->delivery, offset, &key_hash)) return false;
    link_key(a, share_window_append(a->window, offset), key_hash);
    a->room--;
    return true;
}

static bool step_new(struct acquisition *a)
{
    int64_t offset = a->window->end_offset;
    if (offset >= a->readable_end_offset || offset >= a->delayed_offset || a->room == 0)
        return false;
    if (step_known_key(a, offset)) return true;
    if (!read_at(a, offset, a->is_ordered)) return false;
    const struct share_span *span = share_chunk_span_from(a->chunk, offset);
    if (span == NULL || span->first_offset > offset) {
        share_delivery_skip_to(a->delivery,
                               span != NULL ? span->first_offset : a->chunk->end_offset);
        return true;
    }
    struct piece batch = a->chunk->batches[span->batch];
    if (!budget_admits(a, batch)) return false;
    struct share_record *r = share_window_append(a->window, offset);
    a->room--;
    if (a->is_ordered) link_key(a, r, share_chunk_key_hash(a->chunk, span, offset));
    if (!share_record_is_blocked(r) && !leases_groups(a)) deliver(a, r, batch);
    return true;
}

/* Returns whether the holder has detached records. The response then has no others. */
static bool deliver_detached(struct acquisition *a)
{
    int64_t offset = a->log_start_offset;
    for (struct share_record *r;
         (r = share_hold_next_detached(a->delivery, a->hold, offset)) != NULL &&
         r->offset < a->readable_end_offset;) {
        if (!read_at(a, r->offset, false)) return true;
        offset = r->offset + 1;
        const struct share_span *span = span_at(a, r->offset);
        if (span == NULL || (a->is_fifo && !is_in_order(a, r))) continue;
        if (!budget_admits(a, a->chunk->batches[span->batch])) return true;
        deliver(a, r, a->chunk->batches[span->batch]);
        a->out->is_repeated = true;
    }
    return a->out->ranges_n > 0;
}

/* Delivers in the order of offsets, with at most retries_max retries, and none below retry_offset. */
static void deliver_from(struct acquisition *a, int64_t retry_offset, int64_t retries_max)
{
    struct share_window *w = a->window;
    bool continues = true;
    while (continues && (is_lease(a) || has_free_lock(w, a->config))) {
        if (share_window_ready(w) == 0) {
            continues = step_new(a);
            continue;
        }
        struct share_record *r = share_window_first_fresh(w);
        struct share_record *retry =
            a->retries < retries_max ? share_window_retry_from(w, retry_offset) : NULL;
        retry_offset = retry != NULL ? retry->offset : w->end_offset;
        if (retry != NULL && (r == NULL || retry->offset < r->offset)) r = retry;
        continues = r != NULL ? step_retry(a, r) : step_new(a);
    }
}

/* An upper bound of the first deliveries that are possible now. */
static int64_t fresh_work(const struct acquisition *a)
{
    int64_t unreached = a->readable_end_offset - a->window->end_offset;
    if (unreached > (int64_t)a->room) unreached = (int64_t)a->room;
    return (int64_t)share_window_fresh(a->window) + (unreached > 0 ? unreached : 0);
}

/* Half of the request, and what first deliveries cannot fill. */
static int64_t retry_quota(const struct acquisition *a, int64_t fresh)
{
    int64_t wanted = a->budget->records, excess = a->delivery->retry_excess;
    int64_t locks = a->config->max_record_locks - (int64_t)a->window->counts[SHARE_ACQUIRED];
    if (fresh == 0) return INT64_MAX;
    if (excess > 1 && !is_lease(a)) return 0; /* a retry that goes alone takes the whole request */
    if (!is_lease(a) && locks < wanted) wanted = locks;
    int64_t half = excess > 1 ? 0 : (wanted + 1 - excess) / 2;
    int64_t quota = wanted - fresh > half ? wanted - fresh : half;
    const struct share_delivery *d = a->delivery;
    if (is_lease(a) || d->retries_max == 0) return quota;
    if (env_now_ms(share_env(d)) < d->retries_resume_ms) return 0;
    return quota < d->retries_max ? quota : d->retries_max;
}

/* Retries that can fail without end take turns, so that the first few do not keep the others waiting. */
static void deliver_fairly(struct acquisition *a)
{
    struct share_delivery *d = a->delivery;
    const struct share_record *next = share_window_retry_from(a->window, d->next_retry_offset);
    if (next == NULL || next->offset >= d->retry_round_end) {
        d->next_retry_offset = 0;
        d->retry_round_end = a->window->end_offset;
    }
    int64_t fresh = fresh_work(a), wanted = a->budget->records;
    deliver_from(a, d->next_retry_offset, retry_quota(a, fresh));
    /* What looked like new records was markers, or is blocked by its key. */
    if (a->out->ranges_n == 0 && a->status == STATUS_OK) {
        fresh = 0;
        deliver_from(a, d->next_retry_offset, INT64_MAX);
        if (a->out->ranges_n == 0 && a->status == STATUS_OK) deliver_from(a, 0, INT64_MAX);
    }
    int64_t delivered = share_acquired_records(a->out);
    d->retry_excess += a->retries - (delivered - a->retries);
    bool is_unreadable =
        a->status != STATUS_OK && a->status != STATUS_NOT_READY && a->status != STATUS_BUSY;
    if (d->retry_excess < 0 || fresh == 0 || is_unreadable) d->retry_excess = 0;
    if (wanted > 0 && d->retry_excess > wanted) d->retry_excess = wanted;
    if (a->retries == 0) return;
    bool takes_turns = is_lease(a) || share_delivery_limit(d, a->config) == INT64_MAX;
    d->next_retry_offset = takes_turns && share_delivery_work(d) > 0 ? a->last_retry_offset + 1 : 0;
}

/* ---- the leases of a FIFO queue ---- */

/* The records of one response, in the order in which they were chosen. */
struct picks {
    struct pick {
        int64_t offset;
        struct piece batch; /* with a reference, because its chunk may leave the cache */
    } *at;
    size_t n;
    int64_t size_bytes;
};

static bool has_picked(const struct picks *p, const struct share_record *r)
{
    for (size_t i = 0; i < p->n; i++)
        if (p->at[i].offset == r->offset) return true;
    return false;
}

static bool add_pick(struct acquisition *a, struct picks *p, int64_t offset, struct piece batch)
{
    int64_t size_bytes = (int64_t)batch.slice.n;
    for (size_t i = 0; i < p->n && size_bytes > 0; i++)
        if (memcmp(p->at[i].batch.slice.at, batch.slice.at, sizeof(int64_t)) == 0) size_bytes = 0;
    if (p->n > 0 && size_bytes > 0 && p->size_bytes + size_bytes > a->budget->bytes) return false;
    p->size_bytes += size_bytes;
    p->at[p->n++] = (struct pick){ offset, batch };
    buf_ref(batch.buf);
    return (int64_t)p->n < a->budget->records;
}

/* Picks the head of a group and its available successors. Returns whether another group may follow. */
static bool pick_group(struct acquisition *a, struct picks *p, struct share_record *r)
{
    int64_t limit = share_delivery_limit(a->delivery, a->config);
    /* Records that have failed together become dead letters together. */
    bool is_exhausted = r->failed_deliveries >= limit;
    for (; r != NULL && r->phase == SHARE_AVAILABLE && !is_delayed(a, r) &&
           is_exhausted == (r->failed_deliveries >= limit);
         r = share_window_find(a->window, r->next_offset)) {
        if (is_exhausted) {
            share_delivery_archive(a->delivery, r, SHARE_OUTCOME_EXHAUSTED, r->failed_deliveries);
            continue;
        }
        if (!read_at(a, r->offset, false)) return false;
        const struct share_span *span = span_at(a, r->offset);
        if (span == NULL) {
            share_delivery_finish(a->delivery, r);
            return true;
        }
        if (!add_pick(a, p, r->offset, a->chunk->batches[span->batch])) return false;
    }
    return true;
}

/* The retried groups take turns, as in deliver_fairly. NULL once the turn is back in this response. */
static struct share_record *next_retried_head(struct acquisition *a, const struct picks *p)
{
    struct share_delivery *d = a->delivery;
    struct share_record *r = share_window_retry_from(a->window, d->next_retry_offset);
    if (r == NULL || r->offset >= d->retry_round_end) {
        d->next_retry_offset = 0;
        d->retry_round_end = a->window->end_offset;
        r = share_window_retry_from(a->window, 0);
    }
    return r != NULL && !has_picked(p, r) ? r : NULL;
}

/* New and retried groups alternate. A turn passes only with a pick, so a receive that has waited for a
 * read returns to the same group. */
static void pick_groups(struct acquisition *a, struct picks *p)
{
    struct share_delivery *d = a->delivery;
    struct share_record *fresh = share_window_first_fresh(a->window);
    for (bool continues = true; continues;) {
        struct share_record *retry = next_retried_head(a, p);
        if (fresh != NULL && is_delayed(a, fresh)) fresh = NULL;
        struct share_record *head =
            fresh == NULL || (retry != NULL && d->is_retry_turn) ? retry : fresh;
        if (head == NULL) return;
        size_t picked_n = p->n;
        continues = pick_group(a, p, head);
        if (p->n > picked_n) d->is_retry_turn = head == fresh && retry != NULL;
        if (p->n > picked_n && head == retry) d->next_retry_offset = head->offset + 1;
        if (continues && head == fresh) fresh = share_window_fresh_after(a->window, fresh);
    }
}

/* Returns whether the receive should wait for a read, which may fill its response. Every read moves the
 * end of the window, so a steady stream of sends cannot make it wait without end. */
static bool look_ahead(struct acquisition *a)
{
    struct share_window *w = a->window;
    const struct share_record *fresh;
    do {
        fresh = share_window_first_fresh(w);
        if (fresh != NULL && w->end_offset > fresh->offset + LOOKAHEAD_RECORDS) return false;
    } while (step_new(a));
    const struct share_record *first = share_window_first_ready(w);
    return a->status == STATUS_NOT_READY && !share_delivery_is_downloading(a->delivery) &&
           (first == NULL || w->end_offset <= first->offset + LOOKAHEAD_RECORDS) &&
           (int64_t)share_window_ready(w) < a->budget->records;
}

static int by_offset(const void *left, const void *right)
{
    const struct pick *a = left, *b = right;
    return (a->offset > b->offset) - (a->offset < b->offset);
}

/* A record may be leased if every earlier unfinished record of its key is in the same response:
 *
 * 1. Link the records behind the first new group into the window.
 * 2. Pick as many records of one group as there are, and then turn to the next group.
 * 3. Lease the picks in the order of their offsets. */
static void lease_groups(struct acquisition *a)
{
    if (a->budget->records <= 0 || look_ahead(a)) return;
    enum status look_status = a->status;
    a->status = STATUS_OK;
    a->chunk = NULL;
    a->chunks_read = 0;
    struct picks p = { .at = malloc((size_t)a->budget->records * sizeof *p.at) };
    ASSERT(p.at != NULL);
    pick_groups(a, &p);
    if (a->status == STATUS_OK) a->status = look_status;
    qsort(p.at, p.n, sizeof *p.at, by_offset);
    for (size_t i = 0; i < p.n; i++) {
        deliver(a, share_window_find(a->window, p.at[i].offset), p.at[i].batch);
        buf_unref(p.at[i].batch.buf);
    }
    free(p.at);
}

enum status share_acquire_with(struct share_delivery *d, const struct share_hold *hold,
                               struct share_budget *budget, struct share_acquired *out)
{
    if (share_awaits_progress(d->owner->service, d->owner->partition)) return STATUS_BUSY;
    share_delivery_expire(d);
    share_delay_update(d);
    struct partition_facts facts;
    partition_facts(d->owner->partition, &facts);
    const struct group_config *config = share_config(d);
    struct acquisition a = {
        .delivery = d,
        .window = &d->window,
        .config = config,
        .hold = hold,
        .budget = budget,
        .out = out,
        .log_start_offset = (int64_t)facts.log_start_offset,
        .readable_end_offset = readable_end_offset(&facts, config),
        .delayed_offset = share_delay_offset(d),
        .is_fifo = share_is_fifo(d),
        .room = share_delivery_room(d),
    };
    a.is_ordered = a.is_fifo || config->is_ordered_by_key;
    if (a.is_fifo && !link_keys(&a)) return a.status;
    if (deliver_detached(&a)) return a.status;
    if (!a.is_ordered) share_window_forget_keys(a.window);
    if (a.is_ordered && !link_keys(&a)) return a.status;
    if (leases_groups(&a)) {
        lease_groups(&a);
        if (a.status == STATUS_OK && share_delay_is_searching(d)) return STATUS_BUSY;
    } else if (share_window_ready(a.window) > share_window_fresh(a.window)) {
        deliver_fairly(&a);
    } else {
        deliver_from(&a, 0, 0);
        if (out->ranges_n > 0) d->retry_excess = 0;
    }
    return a.status;
}

enum share_trust share_delivery_trust(struct share_delivery *d, const struct share_session *session)
{
    return share_suspicion_ask(&session->suspicion, session->holder_id, &d->reliable,
                               env_now_ms(share_env(d)));
}

enum status share_acquire(struct share_delivery *d, uint64_t holder_id, struct share_budget *budget,
                          struct share_acquired *out)
{
    if (share_handover_is_running(d->owner)) return STATUS_OK;
    struct share_hold lock = share_lock_now(d, holder_id);
    return share_acquire_with(d, &lock, budget, out);
}

static bool has_foreign_batch(const struct share_chunk *c)
{
    for (size_t i = 0; c->is_foreign != NULL && i < c->batches_n; i++)
        if (c->is_foreign[i]) return true;
    return false;
}

void share_delivery_skip_markers(struct share_delivery *d)
{
    struct partition_facts facts;
    partition_facts(d->owner->partition, &facts);
    struct acquisition a = { .delivery = d,
                             .config = share_config(d),
                             .budget = &(struct share_budget){ .may_read_disk = true } };
    int64_t offset = d->window.end_offset, end_offset = readable_end_offset(&facts, a.config);
    while (offset < end_offset && offset >= d->seen_record_end && read_at(&a, offset, false)) {
        const struct share_span *span = share_chunk_span_from(a.chunk, offset);
        /* An idle group may be about to replace the one that these records were redriven to. */
        if (has_foreign_batch(a.chunk))
            d->seen_record_end = offset + 1;
        else if (span == NULL)
            offset = a.chunk->end_offset;
        else if (span->first_offset > offset)
            offset = span->first_offset;
        else
            d->seen_record_end = offset + 1;
    }
    if (offset > d->window.end_offset) share_delivery_skip_to(d, offset);
    d->is_seeking_record = a.status == STATUS_NOT_READY;
    /* One retention check can reach thousands of idle groups. */
    if (a.chunk != NULL && list_is_empty(&d->load_watches)) share_reader_drop_chunks(&d->reader);
}
