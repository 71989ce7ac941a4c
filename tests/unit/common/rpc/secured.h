/* A service in the simulator whose listeners authenticate, with a client that speaks SASL. */
#ifndef FLOTILLA_TESTS_UNIT_COMMON_RPC_SECURED_H
#define FLOTILLA_TESTS_UNIT_COMMON_RPC_SECURED_H

#include "common/rpc/gate.h"
#include "common/rpc/service.h"
#include "common/rpc/throttle.h"
#include "common/security/access.h"
#include "common/security/scram_exchange.h"
#include "proto/gen/access_tables.h"
#include "proto/gen/api.h"
#include "proto/gen/sasl_authenticate.h"
#include "proto/gen/sasl_handshake.h"
#include "proto/kafka_error.h"
#include "tests/unit/common/rpc/raw.h"

enum { SASL_PORT = 9092, OPEN_PORT = 9093, CONTROL_PORT = 9094, DISCONNECTED = -1 };

#define PASSWORD "planted-password"

struct world {
    struct sim *sim;
    struct sim_process *server, *local, *remote;
    struct env *env;
    struct account account;
    struct metrics *metrics;
    struct service *service;
    struct access *access;
    struct token_verifier verifier;
    struct env_deferred verifier_closed;
    void (*on_verifier_closed)(void *arg);
    void *on_verifier_closed_arg;
    uint32_t withdrawn_key;
    bool is_key_pending, is_closed;
    const char *denied;
    char principal[PRINCIPAL_TEXT_SIZE]; /* of the latest request that reached a handler */
    size_t handled, handled_bytes;
    void (*on_handled)(struct world *w, const struct request *r); /* may be NULL */
    struct raw raw;
    struct arena arena;
};

/* The response is a throttle time, followed by the records of a Fetch. */
static inline void handle(struct request *take_r)
{
    static const uint8_t records[4000];
    struct world *w = service_owner(take_r->service);
    struct writer out;
    snprintf(w->principal, sizeof w->principal, "%s", principal_text(&take_r->principal));
    if (w->on_handled != NULL) w->on_handled(w, take_r);
    w->handled++;
    w->handled_bytes += take_r->frame.slice.n;
    if (take_r->header.api_key == API_HELLO) take_r->caller->said_hello = true;
    request_begin_answer(take_r, &out);
    write_throttle_time(&out, 0);
    if (take_r->header.api_key == API_FETCH && request_fetch_bytes_max(take_r) > 0)
        write_raw(&out, slice_of(records, sizeof records));
    if (take_r->header.api_key == API_CREATE_TOPICS)
        write_bool(&out,
                   request_admit_mutations(take_r, API_CREATE_TOPICS, request_version(take_r), 15));
    request_answer(take_r, &out);
}

static inline enum status allow_all(void *owner, const struct request *r, struct err *err)
{
    return STATUS_OK;
}

static inline bool is_denied(const void *owner, const struct principal *principal)
{
    const struct world *w = owner;
    return w->denied != NULL && strcmp(w->denied, principal_text(principal)) == 0;
}

/* The token "good-NAME" is valid for a minute. The first letter of the name stands for its key. */
static inline enum token_verdict verify_token(struct token_verifier *v, struct slice token,
                                              struct token_claims *out)
{
    *out = (struct token_claims){ .lifetime_ms = 60000, .reason = "the token is bad" };
    if (CONTAINER_OF(v, struct world, verifier)->is_key_pending) return TOKEN_KEY_PENDING;
    if (token.n <= 5 || memcmp(token.at, "good-", 5) != 0) return TOKEN_INVALID;
    principal_init(&out->principal, PRINCIPAL_USER, slice_of(token.at + 5, token.n - 5));
    out->key_stamp = token.at[5];
    return TOKEN_VALID;
}

static inline bool has_key(const struct token_verifier *v, uint32_t key_stamp)
{
    return key_stamp != CONTAINER_OF(v, struct world, verifier)->withdrawn_key;
}

static inline void ignore_verifier(struct token_verifier *v)
{
}

static inline void on_verifier_closed(struct env_deferred *d)
{
    struct world *w = CONTAINER_OF(d, struct world, verifier_closed);
    w->on_verifier_closed(w->on_verifier_closed_arg);
}

static inline void close_verifier(struct token_verifier *v, void (*on_closed)(void *), void *arg)
{
    struct world *w = CONTAINER_OF(v, struct world, verifier);
    w->on_verifier_closed = on_closed;
    w->on_verifier_closed_arg = arg;
    env_defer(w->env, &w->verifier_closed, on_verifier_closed);
}

static inline void set_tables(struct world *w, const struct access_tables *tables)
{
    struct access *old = w->access;
    struct err err = { { 0 } };
    if (access_new(tables, &w->access, &err) != STATUS_OK) fail_msg("%s", err.text);
    service_set_access(w->service, w->access);
    access_unref(old);
}

/* PBKDF2 is slow under the sanitizers, so the last result is kept. `password` is a literal. */
static inline const struct scram_credential *credential_of(enum scram_mechanism m,
                                                           const char *password)
{
    static const uint8_t salt[SCRAM_SALT_BYTES_DEFAULT] = { 2 };
    static struct scram_credential kept[SCRAM_SHA_512 + 1];
    static const char *passwords[SCRAM_SHA_512 + 1];
    uint8_t salted[SCRAM_KEY_BYTES_MAX];
    if (passwords[m] != NULL && strcmp(passwords[m], password) == 0) return &kept[m];
    passwords[m] = password;
    scram_salt_password(m, slice_of_text(password), slice_of(salt, sizeof salt), 4096, salted);
    assert_null(scram_credential_init(&kept[m], m, slice_of(salt, sizeof salt), 4096,
                                      slice_of(salted, scram_key_bytes(m))));
    return &kept[m];
}

/* The names are in order. Each user has both mechanisms. */
static inline void set_users(struct world *w, const char *const *names, uint32_t n,
                             const char *password)
{
    static const uint8_t secret[ACCESS_SECRET_BYTES] = { 1 };
    struct stored_credential rows[8];
    for (uint32_t i = 0; i < 2 * n; i++) {
        enum scram_mechanism m = i % 2 == 0 ? SCRAM_SHA_256 : SCRAM_SHA_512;
        const struct scram_credential *c = credential_of(m, password);
        rows[i] =
            (struct stored_credential){ .user = slice_of_text(names[i / 2]),
                                        .mechanism = (int8_t)m,
                                        .iterations = (int32_t)c->iterations,
                                        .salt = slice_of(c->salt, c->salt_bytes),
                                        .stored_key = slice_of(c->stored_key, scram_key_bytes(m)),
                                        .server_key = slice_of(c->server_key, scram_key_bytes(m)) };
    }
    set_tables(w, &(struct access_tables){ .secret = slice_of(secret, sizeof secret),
                                           .credentials = { .at = rows, .n = 2 * n } });
}

static inline void listen_on(struct world *w, enum listener_kind kind, uint16_t port,
                             unsigned authentication)
{
    struct service_listener_opts opts = {
        .name = "test", .kind = kind, .at = { "0.0.0.0", port }, .authentication = authentication
    };
    struct err err;
    assert_int_equal(service_listen(w->service, &opts, NULL, &err), STATUS_OK);
}

static inline struct world *world_new(uint64_t seed, int64_t session_ms_max)
{
    enum { BOTH = LISTENER_KAFKA | LISTENER_CONTROL };
    static const struct api_row rows[] = {
        { API_PRODUCE, API_DATA, BOTH, NULL, handle, NULL, "", .is_raw = true },
        { API_FETCH, API_DATA, BOTH, NULL, handle, NULL, "", .is_raw = true },
        { API_METADATA, API_METADATA_READ, BOTH, NULL, handle, NULL, "", .is_raw = true },
        { API_SASL_HANDSHAKE, API_METADATA_READ, BOTH, NULL, gate_handle_sasl_handshake, NULL, "",
          .is_raw = false },
        { API_API_VERSIONS, API_METADATA_READ, BOTH, NULL, handle, NULL, "", .is_raw = true },
        { API_CREATE_TOPICS, API_METADATA_WRITE, BOTH, NULL, handle, NULL, "", .is_raw = true },
        { API_SASL_AUTHENTICATE, API_METADATA_READ, BOTH, NULL, gate_handle_sasl_authenticate, NULL,
          "", .is_raw = false },
        { API_HELLO, API_INTER_BROKER, LISTENER_CONTROL, NULL, handle, NULL, "", .is_raw = true },
    };
    struct world *w = calloc(1, sizeof *w);
    w->sim = sim_new(seed, NULL);
    w->server = sim_process_new(w->sim, "server", sim_disk_new(w->sim, NULL));
    w->local = sim_process_new_beside(w->server, "local", sim_disk_new(w->sim, NULL));
    w->remote = sim_process_new(w->sim, "remote", sim_disk_new(w->sim, NULL));
    w->env = sim_process_env(w->server);
    account_init(&w->account, MIB(4));
    arena_init(&w->arena, MIB(1));
    w->metrics = metrics_new();
    w->service = service_new(&(struct service_opts){ .env = w->env,
                                                     .account = &w->account,
                                                     .metrics = w->metrics,
                                                     .rows = rows,
                                                     .rows_n = sizeof rows / sizeof *rows,
                                                     .owner = w,
                                                     .authorize = allow_all });
    w->verifier = (struct token_verifier){ verify_token, ignore_verifier, close_verifier,
                                           ignore_verifier, .has_key = has_key };
    gate_configure(service_gate(w->service),
                   &(struct gate_settings){
                       .authenticator = { is_denied, w, .token_verifier = &w->verifier },
                       .session_ms_max = session_ms_max });
    listen_on(w, LISTENER_KAFKA, SASL_PORT, AUTH_SASL_BITS);
    listen_on(w, LISTENER_KAFKA, OPEN_PORT, 0);
    listen_on(w, LISTENER_CONTROL, CONTROL_PORT, AUTH_BIT(AUTH_SCRAM_SHA_256));
    return w;
}

static inline void on_service_closed(void *arg)
{
    ((struct world *)arg)->is_closed = true;
}

static inline int teardown(void **state)
{
    struct world *w = *state;
    raw_close(&w->raw);
    service_close(w->service, on_service_closed, w);
    sim_run_for(w->sim, 1000);
    assert_true(w->is_closed);
    assert_int_equal(sim_process_trace_count(w->server, PASSWORD), 0);
    service_free(w->service);
    access_unref(w->access);
    metrics_free(w->metrics);
    arena_close(&w->arena);
    assert_int_equal(w->account.used_bytes, 0);
    assert_int_equal(sim_process_exit(w->server), 0);
    sim_free(w->sim);
    free(w);
    return 0;
}

static inline double metric(struct world *w, const char *series)
{
    struct text text = { 0 };
    char needle[256];
    snprintf(needle, sizeof needle, "\n%s ", series);
    metrics_render(w->metrics, &text);
    const char *found = strstr(text.at, needle);
    double value = found != NULL ? strtod(found + strlen(needle), NULL) : 0;
    text_close(&text);
    return value;
}

/* ---- the client ---- */

static inline void connect_to(struct world *w, uint16_t port)
{
    raw_close(&w->raw);
    sim_run_for(w->sim, 5);
    raw_open(&w->raw, w->local, "127.0.0.1", port);
}

/* Null if the server closes the connection instead. */
static inline struct slice await_frame(struct world *w)
{
    for (int ms = 0; ms < 600000; ms++) {
        struct slice frame = raw_frame(&w->raw);
        if (!slice_is_null(frame) || w->raw.has_ended) return frame;
        sim_run_for(w->sim, 1);
    }
    fail_msg("neither a response nor a disconnect");
    return SLICE_NULL;
}

static inline bool is_disconnected(struct world *w)
{
    sim_run_for(w->sim, 20);
    return w->raw.has_ended;
}

static inline void send_frame(struct world *w, struct slice prefix, struct slice bytes)
{
    struct writer out;
    writer_init(&out, NULL);
    write_int32(&out, (int32_t)(prefix.n + bytes.n));
    write_raw(&out, prefix);
    write_raw(&out, bytes);
    struct buf *frame = writer_finish_buf(&out);
    raw_send_bytes(&w->raw, frame->bytes, frame->size_bytes);
    buf_unref(frame);
}

/* The body of the response to a request that is not flexible; failed after a disconnect. */
static inline struct reader ask(struct world *w, int16_t key, int16_t version, struct writer *body)
{
    const uint8_t header[] = { 0, (uint8_t)key, 0, (uint8_t)version, 0, 0, 0, 1, 0, 1, 'c' };
    struct buf *bytes = writer_finish_buf(body);
    send_frame(w, slice_of(header, sizeof header), buf_slice(bytes));
    buf_unref(bytes);
    struct slice frame = await_frame(w);
    struct reader r = reader_of(slice_is_null(frame) ? slice_of("", 0) : frame);
    (void)read_int32(&r);
    return r;
}

static inline int handshake(struct world *w, const char *mechanism, int16_t version)
{
    struct writer body;
    writer_init(&body, NULL);
    write_string(&body, WIRE_CLASSIC, slice_of_text(mechanism));
    struct reader r = ask(w, API_SASL_HANDSHAKE, version, &body);
    return reader_ok(&r) ? read_int16(&r) : DISCONNECTED;
}

static inline struct sasl_authenticate_response authenticate(struct world *w, struct slice token)
{
    struct sasl_authenticate_response response = { .error_code = DISCONNECTED };
    struct writer body;
    writer_init(&body, NULL);
    write_bytes(&body, WIRE_CLASSIC, token);
    struct reader r = ask(w, API_SASL_AUTHENTICATE, 1, &body);
    if (reader_ok(&r)) sasl_authenticate_response_decode(&r, 1, &w->arena, &response);
    return response;
}

static inline struct slice plain_token(struct world *w, const char *user, const char *password)
{
    char *token = arena_alloc(&w->arena, 256);
    return slice_of(token, (size_t)snprintf(token, 256, "%c%s%c%s", 0, user, 0, password));
}

static inline struct sasl_authenticate_response log_in(struct world *w, const char *user,
                                                       const char *password)
{
    assert_int_equal(handshake(w, "PLAIN", 1), KAFKA_NONE);
    return authenticate(w, plain_token(w, user, password));
}

/* The principal that a handler sees, or "disconnected". */
static inline const char *who_am_i(struct world *w)
{
    raw_send(&w->raw, API_METADATA, 1, "");
    return slice_is_null(await_frame(w)) ? "disconnected" : w->principal;
}

#endif
