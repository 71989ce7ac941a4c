/* Finds the user of a request. A broker whose Kafka listeners authenticate no client ignores all
 * credentials. Any other accepts access keys, and a password or a token only if one of those
 * listeners does. */
#include "broker/gateway/gateway_impl.h"

#include <strings.h>

#include "common/base/java_hash.h"
#include "common/rpc/gate.h"
#include "proto/gen/access_tables.h"

enum {
    PASSWORD_METHODS = CONFIG_AUTH_PLAIN | CONFIG_AUTH_SCRAM_SHA_256 | CONFIG_AUTH_SCRAM_SHA_512,
    AUDIT_EVERY_MS = 60000,
};

static const char UNCHECKED[] = "The credentials cannot be checked now. Try again.";

static bool has_scheme(const char *authorization, const char *scheme)
{
    return strncasecmp(authorization, scheme, strlen(scheme)) == 0;
}

static bool is_offered(const char *authorization, unsigned methods)
{
    if (has_scheme(authorization, "Bearer ")) return (methods & CONFIG_AUTH_OAUTHBEARER) != 0;
    return has_scheme(authorization, "Basic ") && (methods & PASSWORD_METHODS) != 0;
}

static const char *find_header(const void *x, const char *name)
{
    return exchange_header(x, name);
}

static void parse_signature(struct exchange_state *s)
{
    const struct exchange_request *r = &s->x.request;
    const struct sigv4_received received = { .method = r->method,
                                             .target = r->target,
                                             .body = r->body,
                                             .header = find_header,
                                             .owner = &s->x };
    sigv4_claim_parse(&received, &s->claim);
}

/* The first product of User-Agent is the library. The rest can differ between its requests. */
void exchange_login_note_software(struct exchange_state *s)
{
    const char *agent = exchange_header(&s->x, "User-Agent");
    if (agent == NULL) return;
    slice_to_text(slice_of(agent, strcspn(agent, " ")), s->software, sizeof s->software);
    char *slash = strchr(s->software, '/');
    if (slash != NULL) *slash = ' ';
}

void exchange_login_prepare(struct exchange_state *s)
{
    unsigned methods = s->gateway->opts.config->http_api.authentication;
    s->authorization = exchange_header(&s->x, "Authorization");
    if (methods == 0)
        s->login_state = LOGIN_DONE;
    else if (s->authorization == NULL)
        exchange_reject(s, EXCHANGE_NO_CREDENTIALS,
                        "The request needs the credentials of a user of this cluster.");
    else if (sigv4_is_scheme_of(s->authorization))
        parse_signature(s);
    else if (!is_offered(s->authorization, methods))
        exchange_reject(s, EXCHANGE_BAD_CREDENTIALS,
                        "No listener of this broker accepts this kind of credentials.");
}

/* Every request is a login, so a line for each would crowd everything else out of the audit log. */
static void audit_success(struct exchange_state *s, const char *mechanism)
{
    struct gateway *g = s->gateway;
    const struct env_ip *ip = &s->x.request.ip;
    uint32_t hash = java_hash(principal_name(&s->principal));
    for (size_t i = 0; i < sizeof ip->bytes; i++) hash = 31 * hash + ip->bytes[i];
    struct audited_login *last = &g->audited[hash % GATEWAY_AUDITED_LOGINS];
    uint64_t now_ms = env_now_ms(g->opts.env);
    if (now_ms < last->until_ms && principal_equal(&last->principal, &s->principal) &&
        memcmp(&last->ip, ip, sizeof *ip) == 0)
        return;
    *last = (struct audited_login){ s->principal, *ip, now_ms + AUDIT_EVERY_MS };
    audit_record(service_audit(g->opts.node->service),
                 &(struct audit_event){ .kind = AUDIT_AUTHENTICATION,
                                        .outcome = AUDIT_SUCCESS,
                                        .principal = &s->principal,
                                        .ip = ip,
                                        .listener = GATEWAY_LISTENER,
                                        .mechanism = mechanism });
}

bool exchange_login_knows_address(const struct exchange_state *s)
{
    const struct gateway *g = s->gateway;
    for (const struct audited_login *l = g->audited; l < g->audited + GATEWAY_AUDITED_LOGINS; l++)
        if (l->until_ms > 0 && env_now_ms(g->opts.env) < l->until_ms + AUDIT_EVERY_MS &&
            memcmp(&l->ip, &s->x.request.ip, sizeof l->ip) == 0)
            return true;
    return false;
}

static struct authenticator *authenticator_of(const struct exchange_state *s)
{
    return gate_authenticator(service_gate(s->gateway->opts.node->service));
}

static bool is_credential_current(const struct exchange_state *s)
{
    struct slice user = principal_name(&s->principal);
    if (s->method == AUTH_PLAIN)
        return s->password_stamp == authenticator_password_stamp(authenticator_of(s), user);
    if (s->method == AUTH_OAUTHBEARER)
        return authenticator_has_signing_key(authenticator_of(s), s->login.key_stamp) &&
               (s->login.lifetime_ms == 0 || env_now_ms(s->gateway->opts.env) <
                                                 s->logged_in_ms + (uint64_t)s->login.lifetime_ms);
    const struct stored_access_key *key =
        authenticator_access_key(authenticator_of(s), slice_of_text(s->claim.key_id));
    return key != NULL && slice_equal(key->user, user);
}

bool exchange_login_review(struct exchange_state *s)
{
    static const char revoked[] = "The credentials were revoked or expired during the request.";
    if (s->method == AUTH_NONE || s->is_rejected ||
        (is_credential_current(s) && !authenticator_denies(authenticator_of(s), &s->principal)))
        return true;
    if (!authenticator_knows_users(authenticator_of(s)))
        return exchange_reject(s, EXCHANGE_UNAVAILABLE, UNCHECKED);
    audit_record(service_audit(s->gateway->opts.node->service),
                 &(struct audit_event){ .kind = AUDIT_SESSION_END,
                                        .outcome = AUDIT_DENIED,
                                        .principal = &s->principal,
                                        .ip = &s->x.request.ip,
                                        .listener = GATEWAY_LISTENER,
                                        .detail = revoked });
    return exchange_reject(s, EXCHANGE_BAD_CREDENTIALS, revoked);
}

static void on_login(struct http_login *login, enum sasl_result result)
{
    struct exchange_state *s = CONTAINER_OF(login, struct exchange_state, login);
    if (result == SASL_SUCCESS) {
        s->principal = login->principal;
        s->method = login->method;
        s->logged_in_ms = env_now_ms(login->env);
        if (s->method == AUTH_PLAIN)
            s->password_stamp =
                authenticator_password_stamp(authenticator_of(s), principal_name(&s->principal));
        audit_success(s, auth_method_name(login->method));
    } else if (result == SASL_FAILURE) {
        exchange_reject(s, EXCHANGE_BAD_CREDENTIALS, "The user name, password or token is wrong.");
    } else {
        exchange_reject(s, EXCHANGE_UNAVAILABLE, UNCHECKED);
    }
    exchange_on_login(s);
}

static bool may_delay(struct http_login *login)
{
    return exchange_may_delay(CONTAINER_OF(login, struct exchange_state, login));
}

static void check_signature(struct exchange_state *s)
{
    static const enum exchange_rejection rejections[] = {
        [KEY_LOGIN_MALFORMED] = EXCHANGE_MALFORMED_SIGNATURE,
        [KEY_LOGIN_UNKNOWN_KEY] = EXCHANGE_BAD_CREDENTIALS,
        [KEY_LOGIN_WRONG_SIGNATURE] = EXCHANGE_WRONG_SIGNATURE,
        [KEY_LOGIN_UNAVAILABLE] = EXCHANGE_UNAVAILABLE,
    };
    struct key_login login = key_login_check(s->gateway->opts.node->service,
                                             s->gateway->signing_keys, &s->claim, &s->x.request.ip);
    s->method = AUTH_ACCESS_KEY;
    if (login.result == KEY_LOGIN_SUCCESS)
        s->principal = login.principal;
    else
        exchange_reject(s, rejections[login.result], login.message);
    exchange_on_login(s);
}

void exchange_login_start(struct exchange_state *s)
{
    s->login_state = LOGIN_RUNNING;
    if (sigv4_is_scheme_of(s->authorization)) {
        check_signature(s);
        return;
    }
    s->login = (struct http_login){ .env = s->gateway->opts.env,
                                    .service = s->gateway->opts.node->service,
                                    .ip = &s->x.request.ip,
                                    .listener = GATEWAY_LISTENER,
                                    .is_success_quiet = true,
                                    .cb = on_login,
                                    .may_delay = may_delay };
    http_login_start(&s->login, s->authorization);
}
