#include "common/rpc/call.h"

#include "common/base/assert.h"

static void on_answer(struct link_request *request, enum status result, struct piece answer);

void call_begin(struct call *c, struct link *k, int16_t api_key, int16_t version, struct writer *w)
{
    c->link = k;
    c->header = (struct request_header){
        .api_key = api_key,
        .api_version = version,
        .correlation_id = link_correlation_id(k),
        .client_id = slice_of_text("flotilla"),
    };
    writer_init(w, NULL);
    request_header_encode(w, &c->header);
}

/* Our own request must encode. */
static struct message finish(struct writer *take_w)
{
    struct message m;
    enum status s = writer_finish(take_w, &m);
    ASSERT(s == STATUS_OK);
    return m;
}

void call_send(struct call *c, struct writer *take_w, uint64_t timeout_ms,
               void (*cb)(struct call *c, enum status result, struct reader *body))
{
    struct message m = finish(take_w);
    c->cb = cb;
    c->request = (struct link_request){ 0 };
    link_request_start(c->link, &c->request, c->header.correlation_id, &m, timeout_ms, on_answer);
}

void call_send_hello(struct call *c, struct writer *take_w,
                     void (*cb)(struct call *c, enum status result, struct reader *body))
{
    struct message m = finish(take_w);
    c->cb = cb;
    c->request = (struct link_request){ 0 };
    link_hello_start(c->link, &c->request, c->header.correlation_id, &m, on_answer);
}

static void on_answer(struct link_request *request, enum status result, struct piece answer)
{
    struct call *c = CONTAINER_OF(request, struct call, request);
    if (result != STATUS_OK) {
        c->cb(c, result, NULL);
        return;
    }
    struct reader body = reader_of_piece(answer);
    response_header_decode(&body, c->header.api_key, c->header.api_version);
    if (reader_ok(&body))
        c->cb(c, STATUS_OK, &body);
    else
        c->cb(c, STATUS_MALFORMED, NULL);
}

void call_cancel(struct call *c)
{
    link_request_cancel(&c->request);
}

void call_one_way_begin(struct link *k, int16_t api_key, int16_t version, struct writer *w)
{
    struct request_header header = { .api_key = api_key,
                                     .api_version = version,
                                     .correlation_id = link_correlation_id(k),
                                     .client_id = SLICE_NULL };
    writer_init(w, NULL);
    request_header_encode(w, &header);
}

enum status call_one_way_send(struct link *k, struct writer *take_w)
{
    struct message m = finish(take_w);
    return link_send(k, &m);
}
