/* call -- one request of ours on a link, from encoding to the answer's body.
 *
 *     struct writer w;
 *     call_begin(&c, link, API_HELLO, 0, &w);
 *     hello_request_encode(&w, 0, &hello);
 *     call_send(&c, &w, 2000, on_answer);
 *
 * owner  whoever embeds it; it stays where it is until the callback, which comes exactly once */
#ifndef FLOTILLA_RPC_CALL_H
#define FLOTILLA_RPC_CALL_H

#include "common/net/link.h"
#include "proto/header.h"
#include "proto/wire.h"

struct call {
    /* OK: body is behind the answer's header, borrowed for the call. Otherwise NULL, and the status
     * is the link's; MALFORMED: an answer without a header. */
    void (*cb)(struct call *c, enum status result, struct reader *body);
    /* private */
    struct link *link;
    struct link_request request;
    struct request_header header;
};

void call_begin(struct call *c, struct link *k, int16_t api_key, int16_t version, struct writer *w);
void call_send(struct call *c, struct writer *take_w, uint64_t timeout_ms,
               void (*cb)(struct call *c, enum status result, struct reader *body));
/* In a link's HELLO state. */
void call_send_hello(struct call *c, struct writer *take_w,
                     void (*cb)(struct call *c, enum status result, struct reader *body));
/* cb comes with CANCELED unless another result is on its way already. */
void call_cancel(struct call *c);
/* A request of an API that is never answered: begun, encoded, sent. CLOSED unless up, BUSY when the
 * link is full: nothing was sent. */
void call_one_way_begin(struct link *k, int16_t api_key, int16_t version, struct writer *w);
enum status call_one_way_send(struct link *k, struct writer *take_w);

#endif
