#include "common/rpc/http_login.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/base64.h"
#include "common/rpc/gate.h"
#include "common/security/access_key.h"
#include "common/security/sasl_message.h"

enum { TIMEOUT_MS = 10000, BASIC_BYTES_MAX = PRINCIPAL_NAME_MAX + 1 + SASL_PASSWORD_BYTES_MAX };

static void release(struct http_login *login)
{
    sasl_server_free(login->server);
    if (login->token_message != NULL)
        explicit_bzero(login->token_message, strlen(login->token_message));
    free(login->token_message);
    login->server = NULL;
    login->token_message = NULL;
}

static void finish(struct http_login *login, enum sasl_result result)
{
    release(login);
    env_timer_stop(login->env, &login->deadline);
    login->cb(login, result);
}

static void on_deadline(struct env_timer *t)
{
    finish(CONTAINER_OF(t, struct http_login, deadline), SASL_UNAVAILABLE);
}

static void on_step(void *arg, const struct sasl_step *step)
{
    struct http_login *login = arg;
    login->principal = step->principal;
    login->lifetime_ms = step->lifetime_ms;
    login->key_stamp = step->key_stamp;
    struct audit_event event = {
        .kind = AUDIT_AUTHENTICATION,
        .outcome = step->result == SASL_SUCCESS ? AUDIT_SUCCESS : AUDIT_FAILURE,
        .principal = &login->principal,
        .ip = login->ip,
        .listener = login->listener,
        .mechanism = auth_method_name(login->method),
        .detail = step->reason,
    };
    if (step->result != SASL_SUCCESS || !login->is_success_quiet)
        gate_report_login(service_gate(login->service), &event);
    if (step->result != SASL_SUCCESS && login->method == AUTH_OAUTHBEARER)
        gate_trace_token_refusal(service_gate(login->service), &event);
    finish(login, step->result);
}

static bool may_delay(void *arg)
{
    struct http_login *login = arg;
    return login->may_delay(login);
}

/* NULL if the header has another scheme. */
static const char *credentials_of(const char *authorization, const char *scheme)
{
    size_t n = strlen(scheme);
    if (strncasecmp(authorization, scheme, n) != 0 || authorization[n] != ' ') return NULL;
    return authorization + n + strspn(authorization + n, " ");
}

/* Malformed credentials become an empty user, which fails like any other wrong login. */
static void check_password(struct sasl_server *server, const char *base64)
{
    char text[BASE64_SIZE(BASIC_BYTES_MAX)] = "";
    if (base64 == NULL || strlen(base64) >= sizeof text ||
        slice_is_null(base64_decode(slice_trim(slice_of_text(base64)), (uint8_t *)text)))
        text[0] = '\0';
    const char *colon = strchr(text, ':');
    struct slice user = slice_of(text, colon != NULL ? (size_t)(colon - text) : 0);
    struct slice password = slice_of_text(colon != NULL ? colon + 1 : "");
    /* The audit log names the user, which a swapped access key has made its secret. */
    if (access_key_is_valid(password, user)) user.n = 0;
    sasl_server_check_password(server, user, password);
    explicit_bzero(text, sizeof text);
}

void http_login_start(struct http_login *login, const char *authorization)
{
    struct authenticator *authenticator = gate_authenticator(service_gate(login->service));
    const char *token = credentials_of(authorization, "Bearer");
    bool is_token = token != NULL && authenticator_token_verifier(authenticator) != NULL;
    login->method = is_token ? AUTH_OAUTHBEARER : AUTH_PLAIN;
    login->server = sasl_server_new(authenticator, login->method, login->ip, on_step, login);
    sasl_server_limit_delays(login->server, may_delay);
    if (login->allows_console_tokens) sasl_server_allow_console_tokens(login->server);
    env_timer_start(login->env, &login->deadline, TIMEOUT_MS, on_deadline);
    if (is_token) {
        int n = asprintf(&login->token_message, "n,,\001auth=Bearer %s\001\001", token);
        ASSERT(n > 0);
        sasl_server_receive(login->server, slice_of_text(login->token_message));
    } else {
        check_password(login->server, credentials_of(authorization, "Basic"));
    }
}

void http_login_abandon(struct http_login *login)
{
    release(login);
    env_timer_start(login->env, &login->deadline, 0, on_deadline);
}
