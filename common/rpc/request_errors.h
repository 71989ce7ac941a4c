/* Records the errors of a response for its client, where the response leaves the service. A relayed
 * request is left out, because the HTTP API records its own responses, and the console is no
 * application. A rejection is a finding after seconds, and any other error after minutes, unless
 * healthy clients repeat it. Used only on the event loop. */
#ifndef FLOTILLA_RPC_REQUEST_ERRORS_H
#define FLOTILLA_RPC_REQUEST_ERRORS_H

#include "common/rpc/request_activity.h"
#include "proto/response.h"

/* The errors of one response. It lives on the stack while they are visited. */
struct request_errors {
    struct request *request;
    struct env *env;
    /* private */
    unsigned ordinary_n, rejections_n;
};

void request_errors_add(struct request_errors *errors, const struct response_error *e);
/* The end of the connection takes the place of a response. */
void request_errors_add_hang_up(const struct request *r, const char *why, uint64_t now_ms);
/* The same for a request that was too large to be read. */
void request_errors_add_oversized(struct service *s, const struct caller *caller, uint64_t now_ms);
/* The same for a connection that ended before its first request. */
void request_errors_add_handshake(struct service *s, const struct env_ip *ip, const char *listener,
                                  const char *reason, uint64_t now_ms);
/* For the HTTP API and the registry. `software` may be empty. */
void request_errors_add_http(struct service *s, const struct authorizer_client *who,
                             const char *software, const struct client_error *e, uint64_t now_ms);

#endif
