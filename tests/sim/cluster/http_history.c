/* Checks H1 to H5, H8 and H9 against what the clients have seen. A request takes effect somewhere between its
 * start and its response, so each check uses the end of that interval that favors the product.
 *
 * H1  An acknowledged send is eventually deleted or dead-lettered.
 * H2  No record is delivered during its lease, to an HTTP client or a share consumer. The
 *     clocks' differences shorten a lease.
 * H3  No record is delivered after an acknowledged deletion, or before its delay ends.
 * H4  A receipt handle affects only its own record.
 * H5  HTTP permits nothing that the user's ACLs deny.
 * H8  One send is stored at most once, whatever its response was.
 * H9  A send is not stored if its client had gone before a broker read it.
 *
 * No fault may turn a valid request into a client error. */
#include "tests/sim/cluster/http_workload_private.h"
#include "tests/sim/env/env_sim_private.h"

enum { ROUNDING_MS = 5 };

void http_history_note_clocks(struct http_workload *w)
{
    for (int n = 1; n <= flotilla_brokers(w->f); n++) {
        int64_t offset_ms =
            flotilla_sim(w->f)->wall_offset_ms + flotilla_process(w->f, BROKER(n))->wall_offset_ms;
        if (offset_ms < w->clock_min_ms) w->clock_min_ms = offset_ms;
        if (offset_ms > w->clock_max_ms) w->clock_max_ms = offset_ms;
    }
}

/* A deadline may pass early by the difference of two brokers' clocks. */
static bool is_before(struct http_workload *w, int64_t deadline_ms)
{
    http_history_note_clocks(w);
    return http_now_ms(w) + w->clock_max_ms - w->clock_min_ms + ROUNDING_MS < deadline_ms;
}

static void check_stored_once(struct http_workload *w, int64_t message, int64_t offset)
{
    struct http_message *m = &w->messages.at[message];
    if (m->offset >= 0 && m->offset != offset)
        HTTP_FAIL(w,
                  "H8: message %" PRId64 " is stored at offsets %" PRId64 " and %" PRId64 " of %s",
                  message, m->offset, offset, http_queue_name(m->queue));
    m->offset = offset;
}

struct http_record *http_history_stored(struct http_workload *w, enum http_queue queue,
                                        int64_t offset, int64_t message)
{
    const char *name = http_queue_name(queue);
    if (message < 0 || message >= (int64_t)w->messages.n ||
        w->messages.at[message].queue != (queue == HTTP_DEAD ? HTTP_JOBS : queue))
        HTTP_FAIL(w, "%s has message %" PRId64 ", which was not sent to it", name, message);
    if (w->messages.at[message].is_forbidden)
        HTTP_FAIL(w, "H5: a user without Write has written to %s", name);
    if (is_before(w, w->messages.at[message].due_ms))
        HTTP_FAIL(w, "H3: message %" PRId64 " is delivered before its delay ends", message);
    if (w->messages.at[message].is_abandoned)
        HTTP_FAIL(w, "H9: %s has message %" PRId64 ", whose sender had gone", name, message);
    if (queue != HTTP_DEAD) check_stored_once(w, message, offset);
    while ((int64_t)w->records[queue].n <= offset)
        ARRAY_APPEND(&w->records[queue], (struct http_record){ .message = -1 });
    struct http_record *r = &w->records[queue].at[offset];
    if (r->message >= 0 && r->message != message)
        HTTP_FAIL(w, "H4: offset %" PRId64 " of %s names two messages", offset, name);
    r->message = message;
    return r;
}

static struct http_record *record_of(struct http_workload *w, const struct http_delivery *d)
{
    return http_history_stored(w, d->queue, d->offset, d->message);
}

void http_history_delivered(struct http_workload *w, const struct http_delivery *d)
{
    const struct http_record *r = record_of(w, d);
    if (r->deleted_ms != 0 && d->requested_ms > r->deleted_ms)
        HTTP_FAIL(w, "H3: offset %" PRId64 " of %s is delivered after its deletion", d->offset,
                  http_queue_name(d->queue));
    bool follows_lease = d->count > r->lease_count || d->requested_ms > r->leased_ms;
    if (follows_lease && is_before(w, r->hidden_until_ms))
        HTTP_FAIL(w, "H2: offset %" PRId64 " of %s is delivered during its lease", d->offset,
                  http_queue_name(d->queue));
    w->tally.redelivered += d->count > 1;
    w->tally.dead_letters += d->queue == HTTP_DEAD && d->count == 1;
}

void http_history_leased(struct http_workload *w, const struct http_delivery *d, int visibility_s)
{
    http_history_delivered(w, d);
    struct http_record *r = record_of(w, d);
    if (d->count == r->lease_count)
        HTTP_FAIL(w, "H2: two workers have the same lease on offset %" PRId64 " of %s", d->offset,
                  http_queue_name(d->queue));
    if (d->count < r->lease_count) return;
    r->lease_count = d->count;
    r->leased_ms = http_now_ms(w);
    r->hidden_until_ms = d->requested_ms + INT64_C(1000) * visibility_s;
}

void http_history_changing(struct http_workload *w, const struct http_delivery *d, int64_t until_ms)
{
    if (until_ms < record_of(w, d)->hidden_until_ms) http_history_changed(w, d, until_ms);
}

/* An older handle changes nothing, so a later lease keeps its protection. Once a lease has ended, a
 * later one may exist whose response is still on its way, so a late extension promises nothing. */
void http_history_changed(struct http_workload *w, const struct http_delivery *d, int64_t until_ms)
{
    struct http_record *r = record_of(w, d);
    if (r->lease_count != d->count) return;
    if (until_ms < r->hidden_until_ms || is_before(w, r->hidden_until_ms))
        r->hidden_until_ms = until_ms;
}

void http_history_deleting(struct http_workload *w, const struct http_delivery *d)
{
    w->messages.at[d->message].may_be_finished = true;
}

void http_history_deleted(struct http_workload *w, const struct http_delivery *d)
{
    struct http_record *r = record_of(w, d);
    if (r->deleted_ms != 0) return;
    r->deleted_ms = http_now_ms(w);
    w->tally.deleted++;
}

int64_t http_history_unfinished(const struct http_workload *w)
{
    for (size_t i = 0; i < w->messages.n; i++)
        if (w->messages.at[i].is_acknowledged && !w->messages.at[i].may_be_finished)
            return (int64_t)i;
    return -1;
}
