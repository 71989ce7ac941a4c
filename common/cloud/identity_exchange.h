/* The requests that obtain one credential, and what their responses mean. It has no effects: the caller
 * sends `request` for as long as the result is IDENTITY_SEND. */
#ifndef FLOTILLA_CLOUD_IDENTITY_EXCHANGE_H
#define FLOTILLA_CLOUD_IDENTITY_EXCHANGE_H

#include "common/cloud/http_client.h"
#include "common/cloud/identity.h"

enum identity_result {
    IDENTITY_SEND,
    IDENTITY_OBTAINED,
    IDENTITY_UNAVAILABLE, /* may pass by itself */
    IDENTITY_REJECTED,    /* probably needs the operator */
};

struct identity_exchange {
    struct http_call_request request;
    struct cloud_credential credential;
    struct err failure; /* one line without secrets */
    /* private */
    const struct cloud_identity *identity;
    struct arena arena;
    const char *secret, *basic_login;
    enum identity_result (*on_body)(struct identity_exchange *x, struct slice body,
                                    int64_t wall_ms);
    bool may_retry_with_form;
    const char *basic_failure; /* why the secret is now in the form; NULL before that */
};

/* `secret` is the identity's, or the content of its file. Close the exchange whatever the result. */
enum identity_result identity_exchange_begin(struct identity_exchange *x,
                                             const struct cloud_identity *identity,
                                             const char *secret);
enum identity_result identity_exchange_receive(struct identity_exchange *x,
                                               const struct http_call_result *result,
                                               int64_t wall_ms);
/* Accepts a zeroed struct, and leaves one. */
void identity_exchange_close(struct identity_exchange *x);

#endif
