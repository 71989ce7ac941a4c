#include "common/rpc/login.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/cloud/token_login.h"
#include "common/security/principal.h"
#include "common/security/sasl_message.h"
#include "common/security/scram_exchange.h"
#include "proto/gen/api.h"
#include "proto/gen/sasl_authenticate.h"
#include "proto/gen/sasl_handshake.h"
#include "proto/kafka_error.h"

enum { HANDSHAKE_VERSION = 1, AUTHENTICATE_VERSION = 1, RESPONSE_ARENA_BYTES = 64 << 10 };
enum { SESSION_USED_PERCENT = 75, RENEWAL_TIMEOUT_MS = 10000 };

struct login {
    struct env *env;
    struct credentials *credentials;
    struct link *link;
    struct call call;
    enum scram_mechanism mechanism;
    bool has_proved;
    struct scram_exchange exchange;
    uint64_t due_ms;               /* when the session is about to expire; 0 = never */
    void (*on_renewed)(void *arg); /* NULL unless it is re-authenticating */
    struct credential_waiter waiter;
    struct token_message bearer;
    struct arena bearer_arena;
    struct err delay; /* the latest retriable failure since the latest success; may be empty */
    /* The server's challenge, or its error message. One more byte lets a parser see an overlong one. */
    uint8_t received[SCRAM_MESSAGE_BYTES_MAX + 1];
    size_t challenge_bytes, message_bytes;
    void (*on_logged_in)(void *arg); /* NULL in the CLI */
    void *arg;
    struct env_job job; /* owns `exchange` and `received` while it runs */
    bool is_working;
    uint64_t generation; /* of the link when the login started */
    const char *problem; /* the job's result */
    void (*on_closed)(void *arg);
};

struct login *login_new(struct env *env, struct credentials *credentials)
{
    if (credentials == NULL) return NULL;
    struct login *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->env = env;
    l->credentials = credentials;
    return l;
}

void login_free(struct login *l)
{
    if (l == NULL) return;
    credential_waiter_cancel(&l->waiter);
    arena_close(&l->bearer_arena);
    explicit_bzero(l, sizeof *l);
    free(l);
}

void login_close(struct login *l, void (*on_closed)(void *arg), void *arg)
{
    if (l != NULL && l->is_working) {
        l->on_closed = on_closed;
        l->arg = arg;
        return;
    }
    login_free(l);
    on_closed(arg);
}

bool login_is_due(const struct login *l)
{
    return l != NULL && l->due_ms != 0 && env_now_ms(l->env) >= l->due_ms;
}

const char *login_delay_reason(const struct login *l, enum status failure)
{
    if (l == NULL || (failure != STATUS_NOT_READY && failure != STATUS_TIMED_OUT)) return NULL;
    if (l->delay.text[0] != '\0') return l->delay.text;
    return credential_waiter_is_waiting(&l->waiter) ? "the identity service has not responded"
                                                    : NULL;
}

struct slice login_server_message(const struct login *l)
{
    return slice_of(l->received, l->message_bytes);
}

static size_t keep(struct login *l, struct slice bytes)
{
    size_t n = bytes.n < sizeof l->received ? bytes.n : sizeof l->received;
    if (n > 0) memcpy(l->received, bytes.at, n);
    return n;
}

/* False if the connection on which the login began is gone. */
static bool is_connected(const struct login *l)
{
    return link_state(l->link) == (l->on_renewed != NULL ? LINK_UP : LINK_HELLO) &&
           link_generation(l->link) == l->generation;
}

static void abandon(struct login *l, enum status why)
{
    if (l->on_renewed != NULL)
        link_cut(l->link);
    else
        link_reject(l->link, why);
}

static void send_request(struct login *l, struct writer *take_w,
                         void (*cb)(struct call *call, enum status result, struct reader *body))
{
    if (l->on_renewed != NULL)
        call_send(&l->call, take_w, RENEWAL_TIMEOUT_MS, cb);
    else
        call_send_hello(&l->call, take_w, cb);
}

static void succeed(struct login *l, int64_t session_ms)
{
    void (*on_renewed)(void *arg) = l->on_renewed;
    bool expires = session_ms > 0 && session_ms <= UINT32_MAX;
    l->due_ms =
        expires ? env_now_ms(l->env) + (uint64_t)session_ms * SESSION_USED_PERCENT / 100 : 0;
    l->on_renewed = NULL;
    if (on_renewed != NULL)
        on_renewed(l->arg);
    else if (l->on_logged_in != NULL)
        l->on_logged_in(l->arg);
    else
        link_accept(l->link);
}

static const char *mechanism_name(const struct login *l)
{
    if (l->credentials->token != NULL) return MECHANISM_OAUTH;
    return l->credentials->uses_plain ? auth_method_name(AUTH_PLAIN)
                                      : scram_mechanism_name(l->mechanism);
}

static void give_up(struct login *l, const char *why)
{
    const struct credentials *c = l->credentials;
    struct err *rejection = l->on_renewed == NULL ? &l->credentials->rejection : NULL;
    if (c->token != NULL)
        err_set(rejection, "cannot log in to %s with %s: %s", link_name(l->link),
                token_login_mechanism(c->token), why);
    else
        err_set(rejection, "cannot log in to %s as %.*s with %s: %s", link_name(l->link),
                (int)c->user.n, (const char *)c->user.at, mechanism_name(l), why);
    abandon(l, STATUS_DENIED);
}

/* A rejection is final, which an outage of the identity service or a revoked token must not be. */
static void fail_bearer(struct login *l, const struct err *why, bool is_retriable)
{
    if (!is_retriable) {
        give_up(l, why->text);
        return;
    }
    l->delay = *why;
    abandon(l, STATUS_NOT_READY);
}

/* Whether there is a response to look at. If the link has failed, it has dealt with that itself. */
static bool has_response(struct login *l, enum status result)
{
    if (!is_connected(l)) return false;
    if (result != STATUS_OK) abandon(l, result);
    return result == STATUS_OK;
}

static void on_token(struct call *call, enum status result, struct reader *body);

static void send_token(struct login *l, struct slice token)
{
    struct writer w;
    call_begin(&l->call, l->link, API_SASL_AUTHENTICATE, AUTHENTICATE_VERSION, &w);
    sasl_authenticate_request_encode(&w, AUTHENTICATE_VERSION,
                                     &(struct sasl_authenticate_request){ .auth_bytes = token });
    send_request(l, &w, on_token);
}

static void prove(struct env_job *job)
{
    struct login *l = CONTAINER_OF(job, struct login, job);
    l->problem = scram_client_prove(&l->exchange, l->mechanism, l->credentials->password,
                                    slice_of(l->received, l->challenge_bytes));
}

static void on_proved(struct env_job *job)
{
    struct login *l = CONTAINER_OF(job, struct login, job);
    l->is_working = false;
    l->has_proved = true;
    if (l->on_closed != NULL) {
        login_close(l, l->on_closed, l->arg);
        return;
    }
    if (!is_connected(l)) return;
    if (l->problem != NULL)
        give_up(l, l->problem);
    else
        send_token(l, l->exchange.reply);
}

static void on_challenge(struct login *l, struct slice token)
{
    l->challenge_bytes = keep(l, token);
    l->is_working = true;
    if (l->on_logged_in != NULL) {
        env_spawn(l->env, &l->job, ENV_JOB_CRYPTO, prove, on_proved);
    } else {
        prove(&l->job);
        on_proved(&l->job);
    }
}

static void on_accepted_token(struct login *l, const struct sasl_authenticate_response *response)
{
    bool uses_scram = !l->credentials->uses_plain;
    if (uses_scram && !l->has_proved) {
        on_challenge(l, response->auth_bytes);
        return;
    }
    const char *why = uses_scram ? scram_client_verify(&l->exchange, response->auth_bytes) : NULL;
    if (why != NULL)
        give_up(l, why);
    else
        succeed(l, response->session_lifetime_ms);
}

/* RFC 7628 reports an invalid token as a challenge, without an error code. */
static void on_bearer_response(struct login *l, const struct sasl_authenticate_response *r)
{
    struct err why;
    if (r->error_code == KAFKA_NONE && r->auth_bytes.n == 0) {
        l->delay.text[0] = '\0';
        token_login_note_success(l->credentials->token);
        succeed(l, r->session_lifetime_ms);
        return;
    }
    bool is_retriable =
        token_login_note_refusal(l->credentials->token, l->bearer,
                                 r->error_code != KAFKA_NONE ? r->error_message : r->auth_bytes,
                                 &why);
    err_wrap(&why, "the server refuses the token");
    fail_bearer(l, &why, is_retriable);
}

static void on_token(struct call *call, enum status result, struct reader *body)
{
    struct login *l = CONTAINER_OF(call, struct login, call);
    struct sasl_authenticate_response response;
    struct arena arena;
    if (!has_response(l, result)) return;
    arena_init(&arena, RESPONSE_ARENA_BYTES);
    sasl_authenticate_response_decode(body, AUTHENTICATE_VERSION, &arena, &response);
    if (!reader_ok(body)) {
        abandon(l, STATUS_MALFORMED);
    } else if (l->credentials->token != NULL) {
        on_bearer_response(l, &response);
    } else if (response.error_code != KAFKA_NONE) {
        l->message_bytes = keep(l, response.error_message);
        give_up(l, "the user or the password is wrong, or the user is denied");
    } else {
        on_accepted_token(l, &response);
    }
    arena_close(&arena);
}

/* The server closes the connection after this error, so the switch takes effect on the next one. */
static void on_mechanism_unsupported(struct login *l, const struct string_array *offered)
{
    enum scram_mechanism other = l->mechanism == SCRAM_SHA_256 ? SCRAM_SHA_512 : SCRAM_SHA_256;
    for (uint32_t i = 0; i < offered->n && l->credentials->may_switch_mechanism; i++) {
        if (!slice_equal_text(offered->at[i], scram_mechanism_name(other))) continue;
        l->credentials->mechanism = other;
        abandon(l, STATUS_BUSY);
        return;
    }
    give_up(l, "the listener does not offer that mechanism");
}

static void begin_exchange(struct login *l)
{
    uint8_t random[SCRAM_RANDOM_BYTES];
    env_random(l->env, random, sizeof random);
    scram_client_begin(&l->exchange, l->credentials->user, random);
    send_token(l, l->exchange.reply);
}

/* RFC 4616: an empty authorization id, the user and the password, separated by NUL bytes. */
static void send_password(struct login *l)
{
    const struct credentials *c = l->credentials;
    uint8_t token[PRINCIPAL_NAME_MAX + SASL_CLIENT_PASSWORD_BYTES_MAX + 2] = { 0 };
    size_t n = c->user.n + c->password.n + 2;
    ASSERT(n <= sizeof token);
    memcpy(token + 1, c->user.at, c->user.n);
    memcpy(token + c->user.n + 2, c->password.at, c->password.n);
    send_token(l, slice_of(token, n));
    explicit_bzero(token, sizeof token);
}

static void send_bearer(struct credential_waiter *w)
{
    struct login *l = CONTAINER_OF(w, struct login, waiter);
    struct err err;
    if (!is_connected(l)) return;
    arena_close(&l->bearer_arena);
    arena_init(&l->bearer_arena, SIZE_MAX);
    l->bearer = token_login_message(l->credentials->token, link_address(l->link)->host,
                                    &l->bearer_arena, &err);
    if (l->bearer.text != NULL)
        send_token(l, slice_of_text(l->bearer.text));
    else
        fail_bearer(l, &err, l->bearer.is_retriable);
}

static void await_bearer(struct login *l)
{
    l->waiter.cb = send_bearer;
    token_login_wait(l->credentials->token, &l->waiter);
}

static void on_handshake(struct call *call, enum status result, struct reader *body)
{
    struct login *l = CONTAINER_OF(call, struct login, call);
    struct sasl_handshake_response response;
    struct arena arena;
    if (!has_response(l, result)) return;
    arena_init(&arena, RESPONSE_ARENA_BYTES);
    sasl_handshake_response_decode(body, HANDSHAKE_VERSION, &arena, &response);
    if (!reader_ok(body))
        abandon(l, STATUS_MALFORMED);
    else if (response.error_code == KAFKA_NONE && l->credentials->token != NULL)
        await_bearer(l);
    else if (response.error_code == KAFKA_NONE && l->credentials->uses_plain)
        send_password(l);
    else if (response.error_code == KAFKA_NONE)
        begin_exchange(l);
    else if (response.error_code == KAFKA_ILLEGAL_SASL_STATE && l->on_renewed == NULL)
        succeed(l, 0);
    else
        on_mechanism_unsupported(l, &response.mechanisms);
    arena_close(&arena);
}

static void send_handshake(struct login *l)
{
    struct writer w;
    credential_waiter_cancel(&l->waiter);
    l->generation = link_generation(l->link);
    l->message_bytes = 0;
    l->mechanism = l->credentials->mechanism;
    l->has_proved = false;
    call_begin(&l->call, l->link, API_SASL_HANDSHAKE, HANDSHAKE_VERSION, &w);
    sasl_handshake_request_encode(&w, HANDSHAKE_VERSION,
                                  &(struct sasl_handshake_request){
                                      slice_of_text(mechanism_name(l)) });
    send_request(l, &w, on_handshake);
}

void login_start(struct login *l, struct link *k)
{
    if (l->credentials->rejection.text[0] != '\0') {
        link_reject(k, STATUS_DENIED);
        return;
    }
    if (l->is_working) { /* for an earlier connection */
        link_reject(k, STATUS_BUSY);
        return;
    }
    l->link = k;
    l->on_renewed = NULL;
    l->due_ms = 0;
    send_handshake(l);
}

void login_renew(struct login *l, void (*on_renewed)(void *arg), void *arg)
{
    if (l->on_renewed != NULL) return;
    ASSERT(link_is_up(l->link) && !l->is_working);
    l->on_renewed = on_renewed;
    l->arg = arg;
    send_handshake(l);
}

void login_start_then(struct login *l, struct link *k, void (*on_logged_in)(void *arg), void *arg)
{
    l->on_logged_in = on_logged_in;
    l->arg = arg;
    login_start(l, k);
}

static void on_connected(void *owner, struct link *k)
{
    login_start(owner, k);
}

const struct link_events login_link_events = { .on_connected = on_connected };
