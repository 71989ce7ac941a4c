#include "controller/console/sign_in.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/base/version.h"
#include "controller/console/console.h"
#include "controller/console/logins.h"
#include "controller/console/origin.h"
#include "controller/console/runner.h"
#include "controller/console/users.h"

enum { PATH_SIZE = CONFIG_TEXT_SIZE + 32, URL_SIZE = LIMIT_ADDRESS + 32 };

struct sign_in {
    struct controller *controller;
    struct bridge *bridge;
    bool uses_passwords;
    bool uses_tls;        /* a copy, because a reload rewrites http_tls on the event loop */
    char cookie_name[32]; /* browsers share cookies among the ports of a host */
    char url[URL_SIZE];
    char url_path[PATH_SIZE];
    pthread_mutex_t mutex; /* guards what follows */
    char token[LOGIN_SECRET_SIZE];
    struct logins logins;
};

static uint64_t now_ms(const struct sign_in *s)
{
    return env_clock_us(s->controller->env) / 1000;
}

/* ---- the one-time token ---- */

/* A reader sees the old link or the new one. It need not be durable: every start writes another. */
static enum status write_link(const struct sign_in *s)
{
    struct env *env = s->controller->env;
    struct env_file *file;
    char temporary[PATH_SIZE + 8], link[URL_SIZE + LOGIN_SECRET_SIZE + 16];
    snprintf(temporary, sizeof temporary, "%s.tmp", s->url_path);
    int n = snprintf(link, sizeof link, "%s#token=%s\n", s->url, s->token);
    enum status status = env_path_unlink(env, temporary);
    if (status == STATUS_OK)
        status = env_file_open(env, temporary, ENV_OPEN_WRITE | ENV_OPEN_CREATE | ENV_OPEN_PRIVATE,
                               &file);
    if (status != STATUS_OK) return status;
    status = env_file_write(file, link, (size_t)n, 0);
    env_file_close(file);
    return status == STATUS_OK ? env_path_rename(env, temporary, s->url_path) : status;
}

static void renew_token(struct sign_in *s)
{
    struct env *env = s->controller->env;
    login_secret_new(env, s->token);
    enum status status = write_link(s);
    if (status != STATUS_OK)
        TRACE_WARN(env->trace,
                   "cannot write the console's sign-in link; fix the cause and restart file=%s "
                   "error=\"%s\"",
                   s->url_path, env_failure_reason(env, status));
}

static bool spend_token(struct sign_in *s, const char *given)
{
    pthread_mutex_lock(&s->mutex);
    bool matches = http_secret_matches(s->token, given);
    if (matches) renew_token(s);
    pthread_mutex_unlock(&s->mutex);
    return matches;
}

struct sign_in *sign_in_new(struct controller *controller, struct bridge *bridge)
{
    const struct config_controller *config = controller->config;
    char address[LIMIT_ADDRESS];
    struct sign_in *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->controller = controller;
    s->bridge = bridge;
    s->uses_passwords = config->authentication != 0;
    s->uses_tls = config->security.http_tls.enabled;
    pthread_mutex_init(&s->mutex, NULL);
    snprintf(s->url, sizeof s->url, "%s://%s/console/",
             config->security.http_tls.enabled ? "https" : "http",
             host_port_of_slice(origin_link_host(config), config->http.port, address));
    snprintf(s->url_path, sizeof s->url_path, "%s/" CONSOLE_URL_FILE, config->data);
    snprintf(s->cookie_name, sizeof s->cookie_name, "flotilla_%d_%u", config->node_id,
             config->http.port);
    if (!s->uses_passwords) renew_token(s);
    TRACE_INFO(controller->env->trace, "serving the console url=%s%s%s", s->url,
               s->uses_passwords ? "" : " sign_in_link_file=",
               s->uses_passwords ? "" : s->url_path);
    return s;
}

void sign_in_free(struct sign_in *s)
{
    env_path_unlink(s->controller->env, s->url_path);
    pthread_mutex_destroy(&s->mutex);
    explicit_bzero(s, sizeof *s);
    free(s);
}

/* ---- sessions ---- */

/* Over plain HTTP, browsers would drop a Secure cookie; Safari does so even on loopback. */
static void set_cookie(const struct sign_in *s, const struct http_request *request,
                       const char *value, struct http_response *response)
{
    char header[192];
    bool is_https =
        s->uses_tls || origin_scheme_of(http_request_header(request, "Origin"),
                                        http_request_header(request, "Host")) == ORIGIN_HTTPS;
    snprintf(header, sizeof header, "%s=%s; Path=/console/; HttpOnly; SameSite=Strict%s%s",
             s->cookie_name, value, is_https ? "; Secure" : "",
             value[0] == '\0' ? "; Max-Age=0" : "");
    http_response_add_header(response, "Set-Cookie", header);
}

/* NULL unless single sign-on is configured and the request has the header. */
static const char *proxy_token(const struct sign_in *s, const struct http_request *request)
{
    const char *header = s->controller->config->console_token_header;
    return header[0] != '\0' ? http_request_header(request, header) : NULL;
}

/* The authenticated user, and the credential of its session. */
struct proof {
    struct principal user;
    uint32_t stamp;
    uint64_t token_expires_ms; /* as in struct login */
};

/* `proof` is NULL for a browser that is not signed in, which learns only how to sign in. */
static json_t *session_tree(const struct sign_in *s, const struct http_request *request,
                            const struct proof *proof)
{
    struct users users = { s->controller, s->bridge };
    const char *method = s->uses_passwords ? "password" : "token";
    if (proof == NULL)
        return json_pack("{s:s, s:n, s:o*}", "sign_in", method, "user", "has_proxy_token",
                         proxy_token(s, request) != NULL ? json_true() : NULL);
    const struct principal *user = &proof->user;
    return json_pack("{s:s, s:o, s:b, s:i, s:s, s:s, s:o, s:o*}", "sign_in", method, "user",
                     show_text(principal_name(user)), "is_super_user",
                     users_is_super_user(users, user), "controller", s->controller->config->node_id,
                     "version", FLOTILLA_VERSION, "commit", version_commit(), "incarnation",
                     json_sprintf("%" PRIx64, s->controller->node.identity.draw), "groups",
                     proof->token_expires_ms != 0 ? users_groups(users, user) : NULL);
}

/* With the mutex held. */
static struct login *login_of(struct sign_in *s, const struct http_request *request)
{
    return logins_find(&s->logins, http_request_cookie(request, s->cookie_name), now_ms(s));
}

static void forget_login(struct sign_in *s, const struct http_request *request)
{
    pthread_mutex_lock(&s->mutex);
    struct login *login = login_of(s, request);
    if (login != NULL) login_end(login);
    pthread_mutex_unlock(&s->mutex);
}

/* The lifetime counts from before the check, so the session cannot outlast the token. */
static enum user_verdict verify_proxy_token(struct sign_in *s, const struct http_request *request,
                                            const char *token, struct proof *proof)
{
    int64_t lifetime_ms = 0;
    uint64_t began_ms = now_ms(s);
    enum user_verdict verdict =
        users_check_token((struct users){ s->controller, s->bridge }, request, token, &proof->user,
                          &lifetime_ms, &proof->stamp);
    proof->token_expires_ms = began_ms + (uint64_t)lifetime_ms;
    return verdict;
}

static enum user_verdict verify(struct sign_in *s, const struct http_request *request,
                                const json_t *parameters, struct proof *proof)
{
    struct users users = { s->controller, s->bridge };
    if (s->uses_passwords) {
        struct slice name = show_string(json_object_get(parameters, "user"));
        struct slice password = show_string(json_object_get(parameters, "password"));
        enum user_verdict verdict =
            users_check_password(users, request, name, password, &proof->user, &proof->stamp);
        if (password.n > 0) explicit_bzero((void *)password.at, password.n);
        return verdict;
    }
    bool matches = spend_token(s, json_string_value(json_object_get(parameters, "token")));
    proof->user = (struct principal){ .kind = PRINCIPAL_ANONYMOUS };
    users_audit_token(users, &request->ip, matches);
    return matches ? USER_ACCEPTED : USER_REJECTED;
}

void sign_in_begin(struct sign_in *s, const struct http_request *request, const json_t *parameters,
                   struct http_response *response)
{
    struct proof proof = { .stamp = 0 };
    const char *token =
        json_object_get(parameters, "password") == NULL ? proxy_token(s, request) : NULL;
    switch (token != NULL ? verify_proxy_token(s, request, token, &proof)
                          : verify(s, request, parameters, &proof)) {
    case USER_ACCEPTED: break;
    case USER_REJECTED:
        /* The proxy now vouches for no user, or for another one. */
        if (token != NULL) forget_login(s, request);
        console_respond_error(
            response, HTTP_UNAUTHORIZED,
            token != NULL
                ? "the token from your sign-on was not accepted; the controller's log says why"
            : s->uses_passwords
                ? "the user name or the password is wrong"
                : "the token is wrong or was used already; the file " CONSOLE_URL_FILE
                  " has a new one");
        return;
    case USER_UNKNOWN_NOW:
        console_respond_error(response, HTTP_UNAVAILABLE,
                              token != NULL
                                  ? "this controller cannot accept tokens now; its log says why"
                                  : "this controller cannot check passwords now; try again");
        return;
    }
    json_t *tree = session_tree(s, request, &proof);
    forget_login(s, request);
    pthread_mutex_lock(&s->mutex);
    struct login *login = logins_add(&s->logins, s->controller->env, &proof.user, now_ms(s));
    login->stamp = proof.stamp;
    login->token_expires_ms = proof.token_expires_ms;
    json_object_set_new(tree, "csrf_token", json_string(login->csrf_token));
    set_cookie(s, request, login->cookie, response);
    pthread_mutex_unlock(&s->mutex);
    console_respond(response, HTTP_OK, tree);
}

/* Returns HTTP_OK and the user, or the status with which to reject the request. */
static enum http_code find_user(struct sign_in *s, const struct http_request *request,
                                struct proof *proof)
{
    enum http_code code = HTTP_UNAUTHORIZED;
    pthread_mutex_lock(&s->mutex);
    struct login *login = login_of(s, request);
    if (login != NULL)
        code = http_secret_matches(login->csrf_token, http_request_header(request, "X-CSRF-Token"))
                   ? HTTP_OK
                   : HTTP_FORBIDDEN;
    if (code == HTTP_OK) {
        *proof = (struct proof){ login->user, login->stamp, login->token_expires_ms };
        if (http_request_header(request, "X-Background") == NULL) login->active_ms = now_ms(s);
    }
    pthread_mutex_unlock(&s->mutex);
    if (code != HTTP_OK || !s->uses_passwords) return code;
    enum user_verdict verdict =
        users_admit((struct users){ s->controller, s->bridge }, &proof->user,
                    proof->token_expires_ms != 0 ? AUTH_OAUTHBEARER : AUTH_PLAIN, proof->stamp);
    pthread_mutex_lock(&s->mutex);
    login = verdict == USER_REJECTED ? login_of(s, request) : NULL;
    if (login != NULL) login->is_revoked = true;
    pthread_mutex_unlock(&s->mutex);
    if (verdict == USER_UNKNOWN_NOW) return HTTP_UNAVAILABLE;
    return verdict == USER_ACCEPTED ? HTTP_OK : HTTP_UNAUTHORIZED;
}

void sign_in_describe(struct sign_in *s, const struct http_request *request,
                      struct http_response *response)
{
    struct proof proof;
    bool is_signed_in = find_user(s, request, &proof) == HTTP_OK;
    console_respond(response, HTTP_OK, session_tree(s, request, is_signed_in ? &proof : NULL));
}

static const char *why_ended(struct sign_in *s, const struct http_request *request)
{
    pthread_mutex_lock(&s->mutex);
    const char *why =
        logins_why_ended(&s->logins, http_request_cookie(request, s->cookie_name), now_ms(s));
    pthread_mutex_unlock(&s->mutex);
    return why;
}

bool sign_in_check(struct sign_in *s, const struct http_request *request, struct principal *user,
                   struct http_response *rejection)
{
    struct proof proof = { .stamp = 0 };
    enum http_code code = find_user(s, request, &proof);
    *user = proof.user;
    if (code == HTTP_UNAUTHORIZED)
        console_respond_error(rejection, code, why_ended(s, request));
    else if (code == HTTP_FORBIDDEN)
        console_respond_error(rejection, code, "the CSRF token is wrong; reload the page");
    else if (code != HTTP_OK)
        console_respond_error(rejection, code,
                              "the controller is stopping, or lacks the latest users");
    return code == HTTP_OK;
}

void sign_in_end(struct sign_in *s, const struct http_request *request,
                 struct http_response *response)
{
    forget_login(s, request);
    set_cookie(s, request, "", response);
    console_respond(response, HTTP_OK, json_object());
}
