/* A request                                              and when it fails
 * 1 link_request_start  sent when UP, else waits          BUSY, or the reason why the link is down
 * 2 on_read         cb OK                                 on_deadline: cb TIMED_OUT; if nothing was
 *                                                         heard for long, the link is cut, too
 * Whatever fails is told by on_request_failed in a turn of its own, never from inside. */
#include "common/base/assert.h"
#include "common/net/link_private.h"

/* ---- requests: the end of each ---- */

static struct link_request *request_of(struct list *node)
{
    return LIST_ENTRY(node, struct link_request, node);
}

/* Takes it out of everything; its callback is what is left. */
static void request_detach(struct link_request *r)
{
    if (list_is_linked(&r->node)) {
        list_remove(&r->node);
        r->link->request_count--;
    }
    env_timer_stop(r->link->opts.env, &r->deadline);
    message_close(&r->body);
}

static void request_call(struct link_request *r, enum status result, struct piece answer)
{
    struct link *k = r->link;
    k->callbacks_due--;
    if (k->is_closing) link_mark_dirty(k);
    r->link = NULL;
    r->cb(r, result, answer); /* last: it may free the request */
}

static void on_request_failed(struct env_deferred *d)
{
    struct link_request *r = CONTAINER_OF(d, struct link_request, failed);
    request_call(r, r->failure, (struct piece){ NULL, SLICE_NULL });
}

static void request_fail(struct link_request *r, enum status why)
{
    ASSERT(why != STATUS_OK);
    request_detach(r);
    r->failure = why;
    env_defer(r->link->opts.env, &r->failed, on_request_failed);
}

void link_fail_requests(struct list *requests, enum status why)
{
    while (!list_is_empty(requests)) request_fail(request_of(requests->next), why);
}

void link_request_cancel(struct link_request *r)
{
    if (r->link != NULL && list_is_linked(&r->node)) request_fail(r, STATUS_CANCELED);
}

/* ---- asking ---- */

int32_t link_correlation_id(struct link *k)
{
    int32_t id = k->correlation_next;
    k->correlation_next = id == INT32_MAX ? 1 : id + 1;
    k->has_wrapped = k->has_wrapped || id == INT32_MAX;
    return id;
}

static void request_send(struct link *k, struct link_request *r)
{
    if (list_is_linked(&r->node))
        list_remove(&r->node); /* of waiting */
    else
        k->request_count++;
    list_push_back(&k->pending, &r->node);
    r->sent_us = now_us(k);
    if (k->unanswered_us == 0) k->unanswered_us = now_us(k);
    framed_put(k->framed, &r->body);
    k->question_end = framed_out_bytes(k->framed);
    link_mark_dirty(k);
}

/* Not one slow request but the whole peer: nothing came from there for long, though it was asked. */
static bool is_silent(struct link *k)
{
    uint64_t since_us = k->unanswered_us > k->behind_us ? k->unanswered_us : k->behind_us;
    return k->state == LINK_UP && k->unanswered_us != 0 &&
           now_us(k) - since_us >= k->opts.silence_ms * 1000;
}

static void on_deadline(struct env_timer *t)
{
    struct link_request *r = CONTAINER_OF(t, struct link_request, deadline);
    struct link *k = r->link;
    request_fail(r, STATUS_TIMED_OUT);
    if (is_silent(k)) link_came_down(k, STATUS_TIMED_OUT);
}

static void request_init(struct link *k, struct link_request *r, int32_t correlation_id,
                         struct message *take_body,
                         void (*cb)(struct link_request *r, enum status result,
                                    struct piece answer))
{
    ASSERT(r->link == NULL); /* zeroed, or called back */
    *r = (struct link_request){ .cb = cb, .link = k, .correlation_id = correlation_id };
    r->body = *take_body;
    *take_body = (struct message){ 0 };
    list_init(&r->node);
    k->callbacks_due++;
}

/* OK, or why it cannot even wait. */
static enum status may_start(const struct link *k)
{
    if (k->is_closing) return STATUS_CANCELED;
    if (k->request_count >= k->opts.requests_max) return STATUS_BUSY;
    if (k->state == LINK_UP && framed_out_bytes(k->framed) >= k->opts.out_bytes_max)
        return STATUS_BUSY;
    if (k->state == LINK_DOWN && k->opts.mode == LINK_KEEP_UP && !k->is_dial_wanted)
        return k->last_failure == STATUS_OK ? STATUS_UNREACHABLE : k->last_failure;
    return STATUS_OK;
}

void link_request_start(struct link *k, struct link_request *r, int32_t correlation_id,
                        struct message *take_body, uint64_t timeout_ms,
                        void (*cb)(struct link_request *r, enum status result, struct piece answer))
{
    request_init(k, r, correlation_id, take_body, cb);
    enum status s = may_start(k);
    if (s != STATUS_OK) {
        request_fail(r, s);
        return;
    }
    env_timer_start(k->opts.env, &r->deadline, timeout_ms, on_deadline);
    if (k->state == LINK_UP && list_is_empty(&k->waiting)) {
        request_send(k, r);
        return;
    }
    list_push_back(&k->waiting, &r->node);
    k->request_count++;
    if (k->state == LINK_DOWN) link_dial_in_this_turn(k);
}

void link_hello_start(struct link *k, struct link_request *r, int32_t correlation_id,
                      struct message *take_body,
                      void (*cb)(struct link_request *r, enum status result, struct piece answer))
{
    ASSERT(k->state == LINK_HELLO);
    request_init(k, r, correlation_id, take_body, cb);
    request_send(k, r);
}

void link_send_waiting(struct link *k)
{
    uint64_t generation = k->generation;
    while (k->state == LINK_UP && k->generation == generation && !list_is_empty(&k->waiting))
        request_send(k, request_of(k->waiting.next));
}

/* ---- answers ---- */

/* Answers come mostly in the order in which was asked: the first pending one is the likely one. */
static struct link_request *find_pending(struct link *k, int32_t correlation_id)
{
    LIST_FOR_EACH(it, &k->pending)
    {
        if (request_of(it)->correlation_id == correlation_id) return request_of(it);
    }
    return NULL;
}

/* An answer to a request that was given up. */
static bool is_late_answer(const struct link *k, int32_t correlation_id)
{
    return correlation_id > 0 && (k->has_wrapped || correlation_id < k->correlation_next);
}

bool link_take_answer(struct link *k, struct piece frame)
{
    struct reader rd = reader_of_piece(frame);
    int32_t correlation_id = read_int32(&rd);
    struct link_request *r = find_pending(k, correlation_id);
    if (r == NULL) return is_late_answer(k, correlation_id);
    request_detach(r);
    request_call(r, STATUS_OK, frame);
    return true;
}
