/* A connection gets its principal in these steps:
 *
 * 1. A certificate that the listener accepts establishes it at once. Without configured
 *    authentication the caller is anonymous.
 * 2. Otherwise the session is pending: its connection is restricted, and only ApiVersions, SASL and
 *    Hello get through.
 * 3. A SASL exchange (gate_sasl.c) or an accepted Hello opens the session.
 *
 * A pending session ends at its deadline. It also ends when a newcomer needs its place, if it is
 * silent or its address has the most pending sessions. An open one ends when its
 * principal is deleted or denied, when its token's signing key is withdrawn, or at its first request
 * after it expires. If its password is replaced, it ends after PASSWORD_GRACE_MS, unless it has
 * re-authenticated. The operator deploys the new one meanwhile. */
#include <stdlib.h>

#include "common/activity/refusals.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/rpc/gate_private.h"
#include "common/rpc/service.h"
#include "common/security/password_checker.h"
#include "proto/gen/api.h"

enum {
    LOGIN_DEADLINE_MS = 10000,
    PASSWORD_GRACE_MS = 55 * 60 * 1000, /* the manual promises the end within an hour */
    PENDING_MAX = 1024,                 /* per listener */
    PENDING_ACCOUNT_BYTES = 32 << 20,
    EVICTABLE_AFTER_US = 1000 * 1000,
};

static const char *const END_NAMES[SESSION_ENDS] = {
    [SESSION_END_DEADLINE] = "login_timeout",  [SESSION_END_CROWDED] = "too_many_logins",
    [SESSION_END_PROTOCOL] = "wrong_sequence", [SESSION_END_FAILED] = "login_failed",
    [SESSION_END_UNAVAILABLE] = "unavailable", [SESSION_END_EXPIRED] = "expired",
    [SESSION_END_REVOKED] = "revoked",
};

static const char ANONYMOUS_DENIED[] = "User:ANONYMOUS is in deny_principals";
static const char CA_NOT_IN_FORCE[] = "most nodes do not trust the CA of the client's certificate";
static const char NO_METADATA[] = "this broker has not received the users and ACLs in force yet";

/* ---- the state of a session ---- */

bool gate_session_is_pending(const struct gate_session *s)
{
    return list_is_linked(&s->pending_node);
}

bool gate_session_expects_token(const struct gate_session *s)
{
    return s->state == SESSION_IN_SASL && s->has_bare_tokens;
}

static void leave_pending(struct gate_session *s)
{
    if (!gate_session_is_pending(s)) return;
    list_remove(&s->pending_node);
    address_tally_remove(&s->listener->pending_addresses, &s->caller->ip);
    s->listener->pending_n--;
    s->gate->pending_n--;
}

static void on_deadline(struct env_timer *t)
{
    struct gate_session *s = CONTAINER_OF(t, struct gate_session, deadline);
    gate_session_end(s, SESSION_END_DEADLINE, "the client did not authenticate within 10 seconds");
    connection_close(s->connection);
}

/* The time for the first login includes the TLS handshake. */
static void start_deadline(struct gate_session *s)
{
    struct env *env = s->gate->env;
    uint64_t now_us = env_now_us(env);
    uint64_t begun_us = gate_session_is_pending(s) ? connection_accepted_us(s->connection) : now_us;
    uint64_t end_us = begun_us + LOGIN_DEADLINE_MS * UINT64_C(1000);
    env_timer_start_us(env, &s->deadline, end_us > now_us ? end_us - now_us : 0, on_deadline);
}

void gate_session_set_state(struct gate_session *s, enum session_state state)
{
    ASSERT(s->state != SESSION_ENDED);
    s->state = state;
    connection_expect_tokens(s->connection, gate_session_expects_token(s));
    if (state != SESSION_IN_SASL) {
        sasl_server_free(s->sasl);
        s->sasl = NULL;
    }
    if (state == SESSION_OPEN || state == SESSION_ENDED) {
        leave_pending(s);
        env_timer_stop(s->gate->env, &s->deadline);
    } else if (!env_timer_is_running(&s->deadline)) {
        start_deadline(s);
    }
    if (state == SESSION_ENDED) env_timer_stop(s->gate->env, &s->grace);
    if (state == SESSION_OPEN) connection_unrestrict(s->connection);
}

/* A name that belongs to no user may be a password in the wrong field. */
static bool may_show_user(const struct gate *g, const struct audit_event *login)
{
    enum auth_method method = auth_method_of(slice_of_text(login->mechanism));
    struct slice user = principal_name(login->principal);
    return method == AUTH_MTLS || method == AUTH_ACCESS_KEY || method == AUTH_OAUTHBEARER ||
           authenticator_credential(g->authenticator, user, AUTH_PLAIN) != NULL;
}

void gate_report_login(struct gate *g, const struct audit_event *event)
{
    audit_record(g->audit, event);
    if (event->outcome != AUDIT_FAILURE) return;
    const struct principal unknown = { 0 };
    struct authorizer_client client = { may_show_user(g, event) ? event->principal : &unknown,
                                        event->ip, .client_id = event->client_id };
    refusals_add_login(g->refusals, &client, event->mechanism, event->detail, env_now_ms(g->env));
}

void gate_trace_token_refusal(struct gate *g, const struct audit_event *login)
{
    char left_out[TRACE_LEFT_OUT_SIZE], name[TRACE_ESCAPED_SIZE], address[IP_TEXT_SIZE];
    if (trace_ration_take(&g->log, env_now_us(g->env), left_out))
        TRACE_WARN(g->env->trace, "token rejected listener=%s peer=%s principal=%s reason=\"%s\"%s",
                   login->listener, ip_text(login->ip, address),
                   trace_escape(slice_of_text(principal_text(login->principal)), name),
                   login->detail, left_out);
}

void gate_session_audit(const struct gate_session *s, struct audit_event event)
{
    event.ip = &s->caller->ip;
    event.listener = s->caller->listener;
    gate_report_login(s->gate, &event);
}

void gate_session_end(struct gate_session *s, enum session_end end, const char *reason)
{
    struct gate *g = s->gate;
    char left_out[TRACE_LEFT_OUT_SIZE], name[TRACE_ESCAPED_SIZE];
    const struct principal *principal = &s->caller->principal;
    ++*g->ended_total[end];
    if (end == SESSION_END_PROTOCOL && s->listener->kind == LISTENER_KAFKA) {
        struct authorizer_client client = { principal, &s->caller->ip,
                                            .client_id = slice_of_text(s->caller->client_id) };
        refusals_add_login(g->refusals, &client, "", reason, env_now_ms(g->env));
    }
    if (trace_ration_take(&g->log, env_now_us(g->env), left_out))
        TRACE_WARN(g->env->trace, "session closed listener=%s peer=%s principal=%s reason=\"%s\"%s",
                   s->caller->listener, s->caller->address,
                   trace_escape(slice_of_text(principal_text(principal)), name), reason, left_out);
    if (end == SESSION_END_EXPIRED || end == SESSION_END_REVOKED)
        gate_session_audit(s, (struct audit_event){ .kind = AUDIT_SESSION_END,
                                                    .outcome = AUDIT_DENIED,
                                                    .principal = principal,
                                                    .detail = reason });
    gate_session_set_state(s, SESSION_ENDED);
    connection_drain(s->connection);
}

/* ---- replaced passwords ---- */

/* 0 if the user has no credential for the method. */
static uint32_t stamp_of(const struct gate_session *s, enum auth_method method)
{
    const struct scram_credential *c =
        authenticator_credential(s->gate->authenticator, principal_name(&s->caller->principal),
                                 method);
    return c != NULL ? crc32c(0, c->stored_key, sizeof c->stored_key) | 1 : 0;
}

void gate_session_note_login(struct gate_session *s)
{
    s->password_stamp = s->method != AUTH_OAUTHBEARER ? stamp_of(s, s->method) : 0;
    s->latest_password_stamp = stamp_of(s, AUTH_PLAIN);
    env_timer_stop(s->gate->env, &s->grace);
}

/* A new password for one mechanism can disable the credential of the other. That is a replacement
 * too, unlike a deletion that brings no new password. */
static bool has_replaced_password(const struct gate_session *s)
{
    if (s->password_stamp == 0) return false;
    uint32_t own = stamp_of(s, s->method);
    if (own != 0) return own != s->password_stamp;
    uint32_t latest = stamp_of(s, AUTH_PLAIN);
    return latest != 0 && latest != s->latest_password_stamp;
}

static void on_grace_over(struct env_timer *t)
{
    struct gate_session *s = CONTAINER_OF(t, struct gate_session, grace);
    gate_session_end(s, SESSION_END_REVOKED, "the session's password has been replaced");
    connection_close(s->connection);
}

/* ---- opening ---- */

/* On a control listener, nodes are anonymous until their Hello. An anonymous caller is therefore
 * judged only once it has sent a request that a node would not send. */
static bool is_admitted(const struct gate_session *s)
{
    const struct principal *principal = &s->caller->principal;
    if (principal->kind == PRINCIPAL_NODE) return true;
    if (principal->kind == PRINCIPAL_ANONYMOUS &&
        ((s->listener->kind == LISTENER_CONTROL && !s->is_client) || gate_session_is_pending(s)))
        return true;
    if (has_replaced_password(s)) return !authenticator_denies(s->gate->authenticator, principal);
    return authenticator_admits(s->gate->authenticator, principal, s->method);
}

static void open_with_certificate(struct gate_session *s)
{
    static const char denied[] = "the principal is in deny_principals";
    const struct secure_peer *peer = &s->caller->secure;
    enum principal_kind kind = peer->kind == SECURE_PEER_ADMIN ? PRINCIPAL_ADMIN : PRINCIPAL_USER;
    const char *why = NULL;
    s->method = AUTH_MTLS;
    if (!principal_init(&s->caller->principal, kind, slice_of_text(peer->name)))
        why = "the name in the certificate is not a valid principal name";
    else if (!is_admitted(s))
        why = denied;
    authenticator_count(s->gate->authenticator, AUTH_MTLS, why == NULL);
    gate_session_audit(s,
                       (struct audit_event){ .kind = AUDIT_AUTHENTICATION,
                                             .outcome = why == NULL ? AUDIT_SUCCESS : AUDIT_FAILURE,
                                             .principal = &s->caller->principal,
                                             .mechanism = auth_method_name(AUTH_MTLS),
                                             .detail = why });
    if (why != NULL) gate_session_end(s, SESSION_END_FAILED, why);
}

/* A session whose token is being judged waits for us, so it is not silent. */
static struct gate_session *oldest_silent(struct gate_listener *l)
{
    uint64_t now_us = env_now_us(l->gate->env);
    LIST_FOR_EACH(it, &l->pending)
    {
        struct gate_session *s = LIST_ENTRY(it, struct gate_session, pending_node);
        if (s->request == NULL &&
            now_us - connection_active_us(s->connection) >= EVICTABLE_AFTER_US)
            return s;
    }
    return NULL;
}

static struct gate_session *oldest_in_excess(struct gate_listener *l, const struct env_ip *newcomer)
{
    struct env_ip ip;
    if (!address_tally_find_excess(&l->pending_addresses, newcomer, &ip)) return NULL;
    LIST_FOR_EACH(it, &l->pending)
    {
        struct gate_session *s = LIST_ENTRY(it, struct gate_session, pending_node);
        if (memcmp(&s->caller->ip, &ip, sizeof ip) == 0) return s;
    }
    UNREACHABLE();
}

static bool evict_for(struct gate_listener *l, const struct env_ip *newcomer)
{
    const char *why = "it was silent while too many logins were pending";
    struct gate_session *s = oldest_silent(l);
    if (s == NULL) {
        why = "its address had the most logins pending while too many were";
        s = oldest_in_excess(l, newcomer);
    }
    if (s == NULL) return false;
    gate_session_end(s, SESSION_END_CROWDED, why);
    connection_close(s->connection);
    return true;
}

static void open_pending(struct gate_session *s)
{
    struct gate_listener *l = s->listener;
    struct gate *g = s->gate;
    if (l->pending_n >= PENDING_MAX && !evict_for(l, &s->caller->ip)) {
        gate_session_end(s, SESSION_END_CROWDED, "too many logins are pending on this listener");
        return;
    }
    list_push_back(&l->pending, &s->pending_node);
    address_tally_add(&l->pending_addresses, &s->caller->ip);
    l->pending_n++;
    g->pending_n++;
    connection_restrict(s->connection,
                        l->kind == LISTENER_KAFKA ? &g->kafka_account : &g->control_account);
    gate_session_set_state(s, SESSION_AWAITS_HANDSHAKE);
}

static bool has_accepted_certificate(const struct gate_session *s)
{
    enum secure_peer_kind kind = s->caller->secure.kind;
    return (s->listener->methods & AUTH_BIT(AUTH_MTLS)) != 0 &&
           (kind == SECURE_PEER_USER || kind == SECURE_PEER_ADMIN);
}

static bool lacks_ca_in_force(const struct gate_session *s)
{
    const struct gate_settings *g = &s->gate->settings;
    return has_accepted_certificate(s) && g->has_ca_in_force != NULL &&
           !g->has_ca_in_force(g->authenticator.owner, &s->caller->secure, s->listener->kind);
}

/* A node's certificate opens the session, but only its Hello passes the other two checks and makes
 * it a Node principal. Any other TLS peer of a control listener is pending, also where it has no way
 * to log in. While a cluster moves to TLS, plaintext peers work as they did before. */
static bool may_stay_anonymous(const struct gate_session *s)
{
    const struct secure_peer *peer = &s->caller->secure;
    enum secure_mode mode = secure_mode_of(s->gate->env);
    if (s->listener->kind != LISTENER_CONTROL) return s->listener->methods == 0;
    if (secure_peer_is_encrypted(peer)) return secure_peer_is_node(peer);
    return s->listener->methods == 0 || mode == SECURE_ACCEPT || mode == SECURE_DIAL;
}

/* Clients give up after an authentication or authorization error, but retry after a disconnect. */
static bool lacks_metadata(const struct gate_session *s)
{
    return s->listener->kind == LISTENER_KAFKA && s->listener->methods != 0 && !s->gate->has_access;
}

void gate_session_open(struct gate_listener *l, struct connection *c, struct caller *caller)
{
    struct gate_session *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->gate = l->gate;
    s->listener = l;
    s->connection = c;
    s->caller = caller;
    s->state = SESSION_OPEN;
    list_init(&s->node);
    list_init(&s->pending_node);
    list_push_back(&l->gate->sessions, &s->node);
    caller->session = s;
    if ((l->methods & AUTH_SASL_BITS) != 0) connection_hide_input(c);
    if (lacks_metadata(s))
        gate_session_end(s, SESSION_END_UNAVAILABLE, NO_METADATA);
    else if (lacks_ca_in_force(s))
        gate_session_end(s, SESSION_END_REVOKED, CA_NOT_IN_FORCE);
    else if (has_accepted_certificate(s))
        open_with_certificate(s);
    else if (!may_stay_anonymous(s))
        open_pending(s);
    else if (!is_admitted(s))
        gate_session_end(s, SESSION_END_REVOKED, ANONYMOUS_DENIED);
}

void gate_session_note_hello(struct gate_session *s)
{
    struct caller *caller = s->caller;
    if (!caller->said_hello || caller->principal.kind == PRINCIPAL_NODE) return;
    if (s->state != SESSION_OPEN && s->state != SESSION_AWAITS_HANDSHAKE) return;
    principal_init_node(&caller->principal, caller->greeting.process);
    s->expires_us = 0;
    s->password_stamp = 0;
    gate_session_set_state(s, SESSION_OPEN);
}

void gate_session_free(struct gate_session *s)
{
    ASSERT(s->request == NULL);
    if (s->state != SESSION_ENDED) gate_session_set_state(s, SESSION_ENDED);
    list_remove(&s->node);
    free(s);
}

/* ---- requests ---- */

static bool is_sent_before_hello(int16_t api_key)
{
    return api_key == API_HELLO || api_key == API_CONTROLLER_DISCOVER;
}

static bool is_part_of_login(const struct gate_session *s, int16_t api_key)
{
    if (api_key == API_SASL_HANDSHAKE || api_key == API_SASL_AUTHENTICATE) return true;
    if (s->state == SESSION_IN_SASL) return false;
    if (api_key == API_API_VERSIONS) return true;
    if (s->state != SESSION_AWAITS_HANDSHAKE || s->listener->kind != LISTENER_CONTROL) return false;
    /* Controllers find each other before they can say Hello. With TLS their certificates let them. */
    return api_key == API_HELLO ||
           (api_key == API_CONTROLLER_DISCOVER && !secure_peer_is_encrypted(&s->caller->secure));
}

static void reject_unauthenticated(struct gate_session *s, struct request *take_r,
                                   enum session_end end, const char *why)
{
    request_audit(take_r, (struct audit_event){ .kind = AUDIT_AUTHENTICATION,
                                                .outcome = AUDIT_FAILURE,
                                                .listener = s->caller->listener,
                                                .detail = why });
    gate_session_end(s, end, why);
    if (take_r->row->refuse != NULL)
        request_refuse(take_r, STATUS_DENIED,
                       "authentication is required; pass --certs, or --user and --password-file");
    else
        request_drop(take_r);
}

bool gate_admits(struct request *r)
{
    struct gate_session *s = r->caller->session;
    ASSERT(s->state != SESSION_ENDED); /* a draining connection takes no frames */
    if (is_part_of_login(s, r->header.api_key)) return true;
    if (s->state != SESSION_OPEN) {
        reject_unauthenticated(s, r, SESSION_END_PROTOCOL,
                               "the listener requires authentication before this request");
        return false;
    }
    if (!s->is_client && s->caller->principal.kind == PRINCIPAL_ANONYMOUS &&
        !is_sent_before_hello(r->header.api_key)) {
        s->is_client = true;
        if (!is_admitted(s)) {
            reject_unauthenticated(s, r, SESSION_END_REVOKED, ANONYMOUS_DENIED);
            return false;
        }
    }
    if (s->expires_us != 0 && env_now_us(s->gate->env) >= s->expires_us) {
        gate_session_end(s, SESSION_END_EXPIRED, "the session expired without re-authentication");
        request_drop(r);
        return false;
    }
    s->has_worked = true;
    return true;
}

/* ---- the gate ---- */

/* The connection is closed at once, so that a parked Fetch returns nothing more. */
static void review_sessions(struct gate *g)
{
    LIST_FOR_EACH(it, &g->sessions)
    {
        struct gate_session *s = LIST_ENTRY(it, struct gate_session, node);
        if (s->state == SESSION_ENDED) continue;
        if (lacks_metadata(s))
            gate_session_end(s, SESSION_END_UNAVAILABLE, NO_METADATA);
        else if (lacks_ca_in_force(s))
            gate_session_end(s, SESSION_END_REVOKED, CA_NOT_IN_FORCE);
        else if (!is_admitted(s))
            gate_session_end(s, SESSION_END_REVOKED,
                             "the user was deleted or is in deny_principals");
        else if (s->method == AUTH_OAUTHBEARER &&
                 !authenticator_has_signing_key(g->authenticator, s->key_stamp))
            gate_session_end(s, SESSION_END_REVOKED, "the token's signing key was withdrawn");
        else if (!env_timer_is_running(&s->grace) && has_replaced_password(s))
            env_timer_start(g->env, &s->grace, PASSWORD_GRACE_MS, on_grace_over);
        if (s->state == SESSION_ENDED) connection_close(s->connection);
    }
    if (g->on_change != NULL) g->on_change(g->on_change_arg);
}

void gate_watch(struct gate *g, void (*on_change)(void *arg), void *arg)
{
    g->on_change = on_change;
    g->on_change_arg = arg;
}

int32_t gate_limit_wait_ms(const struct request *r, int32_t wait_ms)
{
    const struct gate_session *s = r->caller != NULL ? r->caller->session : NULL;
    if (s == NULL || s->expires_us == 0) return wait_ms;
    int64_t left_ms = ((int64_t)s->expires_us - (int64_t)env_now_us(s->gate->env)) / 1000;
    return left_ms >= wait_ms ? wait_ms : left_ms > 0 ? (int32_t)left_ms : 0;
}

void gate_set_access(struct gate *g, const struct access *access)
{
    g->has_access = access != NULL;
    authenticator_set_access(g->authenticator, access);
    review_sessions(g);
}

void gate_reload(struct gate *g)
{
    struct token_verifier *verifier = authenticator_token_verifier(g->authenticator);
    if (verifier != NULL) verifier->refresh(verifier);
    review_sessions(g);
}

static void on_keys_loaded(void *arg)
{
    review_sessions(arg);
}

void gate_configure(struct gate *g, const struct gate_settings *settings)
{
    struct token_verifier *verifier = settings->authenticator.token_verifier;
    if (verifier != NULL) {
        verifier->on_keys_loaded = on_keys_loaded;
        verifier->on_keys_loaded_arg = g;
    }
    g->settings = *settings;
    authenticator_configure(g->authenticator, &settings->authenticator);
}

struct authenticator *gate_authenticator(const struct gate *g)
{
    return g->authenticator;
}

void gate_listener_init(struct gate_listener *l, struct gate *g, enum listener_kind kind,
                        unsigned methods)
{
    *l = (struct gate_listener){ .kind = kind, .methods = methods, .gate = g };
    list_init(&l->pending);
    authenticator_offer(g->authenticator, methods);
}

static double pending_sessions(void *arg)
{
    return (double)((const struct gate *)arg)->pending_n;
}

static double pending_bytes(void *arg)
{
    const struct gate *g = arg;
    return (double)(g->kafka_account.used_bytes + g->control_account.used_bytes);
}

struct gate *gate_new(struct env *env, struct metrics *metrics, struct audit *audit,
                      struct refusals *refusals)
{
    static const char *const reason[] = { "reason" };
    struct gate *g = calloc(1, sizeof *g);
    ASSERT(g != NULL);
    g->env = env;
    g->audit = audit;
    g->refusals = refusals;
    g->authenticator = authenticator_new(env, metrics);
    account_init(&g->kafka_account, PENDING_ACCOUNT_BYTES);
    account_init(&g->control_account, PENDING_ACCOUNT_BYTES);
    list_init(&g->sessions);
    metrics_gauge(metrics, "unauthenticated_connections",
                  "Connections that have yet to authenticate.", pending_sessions, g);
    metrics_gauge(metrics, "unauthenticated_memory_bytes",
                  "Bytes of input held for connections that have yet to authenticate.",
                  pending_bytes, g);
    struct metric_family *ended =
        metrics_counters(metrics, "sessions_closed_total",
                         "Connections closed for a reason of authentication, by reason.", reason,
                         1);
    for (size_t i = 0; i < SESSION_ENDS; i++)
        g->ended_total[i] = metric_counter(ended, &END_NAMES[i]);
    return g;
}

static void close_verifier(void *arg)
{
    struct gate *g = arg;
    struct token_verifier *verifier = authenticator_token_verifier(g->authenticator);
    if (verifier != NULL)
        verifier->close(verifier, g->on_closed, g->on_closed_arg);
    else
        g->on_closed(g->on_closed_arg);
}

static void on_idle(struct env_deferred *d)
{
    close_verifier(CONTAINER_OF(d, struct gate, closed));
}

void gate_close(struct gate *g, void (*on_closed)(void *arg), void *arg)
{
    g->on_closed = on_closed;
    g->on_closed_arg = arg;
    if (!password_checker_stop(authenticator_password_checker(g->authenticator), close_verifier, g))
        env_defer(g->env, &g->closed, on_idle);
}

void gate_free(struct gate *g)
{
    struct token_verifier *verifier = authenticator_token_verifier(g->authenticator);
    ASSERT(list_is_empty(&g->sessions));
    if (verifier != NULL) verifier->free(verifier);
    env_defer_cancel(&g->closed);
    authenticator_free(g->authenticator);
    free(g);
}
