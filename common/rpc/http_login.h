/* Authenticates one HTTP request by its Authorization header: Basic for a SCRAM user's password, or
 * Bearer for an OAuth token. It uses the SASL mechanisms PLAIN and OAUTHBEARER, and so shares their
 * cache of checked passwords, their delays after failures and `deny_principals`.
 *
 * Used only on the event loop. The struct stays in place until the callback. */
#ifndef FLOTILLA_RPC_HTTP_LOGIN_H
#define FLOTILLA_RPC_HTTP_LOGIN_H

#include "common/rpc/service.h"
#include "common/security/sasl_server.h"

struct http_login {
    struct env *env;
    struct service *service;
    const struct env_ip *ip;
    const char *listener;  /* for the audit log */
    bool is_success_quiet; /* the caller audits successful logins itself */
    bool allows_console_tokens;
    /* Runs exactly once, never from inside a function of this file, and never with SASL_CONTINUE. */
    void (*cb)(struct http_login *login, enum sasl_result result);
    bool (*may_delay)(struct http_login *login); /* see sasl_server_limit_delays */
    struct principal principal;                  /* with SASL_SUCCESS */
    int64_t lifetime_ms;                         /* of a token; 0 = unlimited */
    uint32_t key_stamp;                          /* of a token's signing key */
    enum auth_method method;
    /* private */
    struct sasl_server *server;
    char *token_message;
    struct env_timer deadline;
};

void http_login_start(struct http_login *login, const char *authorization);
/* Makes the callback come as soon as possible. */
void http_login_abandon(struct http_login *login);

#endif
