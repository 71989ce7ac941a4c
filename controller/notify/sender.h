/* One request to a receiver or to the heartbeat. Its owner learns only the HTTP status or the kind
 * of failure, because a URL or a response may contain a secret. Used only on the event loop. */
#ifndef FLOTILLA_NOTIFY_SENDER_H
#define FLOTILLA_NOTIFY_SENDER_H

#include "common/cloud/http_client.h"
#include "controller/notify/formats.h"

struct sender {
    /* Runs once unless the request is canceled, and never from inside sender_start. */
    void (*cb)(struct sender *s);
    /* Of the last request. */
    bool is_delivered, is_rate_limited;
    char outcome[96];
    /* private */
    struct http_call call;
};

/* Without a message, it sends a GET. It keeps neither `r` nor `m`. */
void sender_start(struct sender *s, struct env *env, const struct receiver *r,
                  const struct notify_message *m);
bool sender_is_running(const struct sender *s);
/* Does nothing unless it is running. The sender may then be freed at once. */
void sender_cancel(struct sender *s, struct env *env);

#endif
