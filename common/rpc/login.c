#include "common/rpc/login.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/security/principal.h"
#include "common/security/sasl_message.h"
#include "common/security/scram_exchange.h"
#include "proto/gen/api.h"
#include "proto/gen/sasl_authenticate.h"
#include "proto/gen/sasl_handshake.h"
#include "proto/kafka_error.h"

enum { HANDSHAKE_VERSION = 1, AUTHENTICATE_VERSION = 1, RESPONSE_ARENA_BYTES = 64 << 10 };

struct login {
    struct env *env;
    struct credentials *credentials;
    struct link *link;
    struct call call;
    enum scram_mechanism mechanism;
    bool has_proved;
    struct scram_exchange exchange;
    uint64_t session_ms;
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
    if (l != NULL) explicit_bzero(l, sizeof *l);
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

uint64_t login_session_ms(const struct login *l)
{
    return l->session_ms;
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

static void succeed(struct login *l)
{
    if (l->on_logged_in != NULL)
        l->on_logged_in(l->arg);
    else
        link_accept(l->link);
}

static const char *mechanism_name(const struct login *l)
{
    return l->credentials->uses_plain ? auth_method_name(AUTH_PLAIN)
                                      : scram_mechanism_name(l->mechanism);
}

static void give_up(struct login *l, const char *why)
{
    const struct credentials *c = l->credentials;
    err_set(&l->credentials->rejection, "cannot log in to %s as %.*s with %s: %s",
            link_name(l->link), (int)c->user.n, (const char *)c->user.at, mechanism_name(l), why);
    link_reject(l->link, STATUS_DENIED);
}

/* Whether there is a response to look at. If the link has failed, it has dealt with that itself. */
static bool has_response(struct login *l, enum status result)
{
    if (link_state(l->link) != LINK_HELLO) return false;
    if (result != STATUS_OK) link_reject(l->link, result);
    return result == STATUS_OK;
}

static void on_token(struct call *call, enum status result, struct reader *body);

static void send_token(struct login *l, struct slice token)
{
    struct writer w;
    call_begin(&l->call, l->link, API_SASL_AUTHENTICATE, AUTHENTICATE_VERSION, &w);
    sasl_authenticate_request_encode(&w, AUTHENTICATE_VERSION,
                                     &(struct sasl_authenticate_request){ .auth_bytes = token });
    call_send_hello(&l->call, &w, on_token);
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
    if (link_state(l->link) != LINK_HELLO || link_generation(l->link) != l->generation) return;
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
    if (response->session_lifetime_ms > 0) l->session_ms = (uint64_t)response->session_lifetime_ms;
    if (why != NULL)
        give_up(l, why);
    else
        succeed(l);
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
        link_reject(l->link, STATUS_MALFORMED);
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
        link_reject(l->link, STATUS_BUSY);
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
    uint8_t token[PRINCIPAL_NAME_MAX + SASL_PASSWORD_BYTES_MAX + 2] = { 0 };
    size_t n = c->user.n + c->password.n + 2;
    ASSERT(n <= sizeof token);
    memcpy(token + 1, c->user.at, c->user.n);
    memcpy(token + c->user.n + 2, c->password.at, c->password.n);
    send_token(l, slice_of(token, n));
    explicit_bzero(token, sizeof token);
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
        link_reject(l->link, STATUS_MALFORMED);
    else if (response.error_code == KAFKA_NONE && l->credentials->uses_plain)
        send_password(l);
    else if (response.error_code == KAFKA_NONE)
        begin_exchange(l);
    else if (response.error_code == KAFKA_ILLEGAL_SASL_STATE)
        succeed(l);
    else
        on_mechanism_unsupported(l, &response.mechanisms);
    arena_close(&arena);
}

void login_start(struct login *l, struct link *k)
{
    struct writer w;
    if (l->credentials->rejection.text[0] != '\0') {
        link_reject(k, STATUS_DENIED);
        return;
    }
    if (l->is_working) { /* for an earlier connection */
        link_reject(k, STATUS_BUSY);
        return;
    }
    l->link = k;
    l->generation = link_generation(k);
    l->session_ms = l->message_bytes = 0;
    l->mechanism = l->credentials->mechanism;
    l->has_proved = false;
    call_begin(&l->call, k, API_SASL_HANDSHAKE, HANDSHAKE_VERSION, &w);
    sasl_handshake_request_encode(&w, HANDSHAKE_VERSION,
                                  &(struct sasl_handshake_request){
                                      slice_of_text(mechanism_name(l)) });
    call_send_hello(&l->call, &w, on_handshake);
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
