#include "controller/console/users.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/net/http_connections.h"
#include "common/rpc/gate.h"
#include "common/rpc/http_login.h"
#include "common/security/authorizer.h"
#include "common/security/group_list.h"
#include "common/security/sasl_server.h"
#include "controller/cli/format/show.h"

struct question {
    struct bridge_call call;
    struct controller *controller;
    const struct http_request *request;
    const struct env_ip *ip;
    struct slice name, password;
    struct principal user;
    enum auth_method method;
    uint32_t stamp;
    char *authorization;
    struct http_login login;
    json_t *groups;
    const struct authorizer_client *client;
    const struct authorizer_action *action;
    enum user_verdict verdict;
    struct sasl_server *server;
    struct env_timer delay;
};

static struct question *question_of(struct bridge_call *call)
{
    return CONTAINER_OF(call, struct question, call);
}

static struct authenticator *authenticator_of(const struct question *q)
{
    return gate_authenticator(service_gate(q->controller->node.service));
}

static enum user_verdict ask(struct users users, struct question *q)
{
    q->controller = users.controller;
    return bridge_run(users.bridge, &q->call) ? q->verdict : USER_UNKNOWN_NOW;
}

static void audit(const struct question *q, const char *mechanism, const char *detail)
{
    audit_record(service_audit(q->controller->node.service),
                 &(struct audit_event){
                     .kind = AUDIT_CONSOLE_LOGIN,
                     .outcome = q->verdict == USER_ACCEPTED ? AUDIT_SUCCESS : AUDIT_FAILURE,
                     .principal = &q->user,
                     .ip = q->ip,
                     .mechanism = mechanism,
                     .detail = detail,
                 });
}

/* ---- a password ---- */

static void on_delay_over(struct env_timer *t)
{
    bridge_finish(&CONTAINER_OF(t, struct question, delay)->call);
}

static void end_check(struct question *q)
{
    sasl_server_free(q->server);
    q->server = NULL;
    env_timer_start(q->controller->env, &q->delay, 0, on_delay_over);
}

static void on_step(void *arg, const struct sasl_step *step)
{
    struct question *q = arg;
    q->user = step->principal;
    if (step->result == SASL_SUCCESS) q->verdict = USER_ACCEPTED;
    if (step->result == SASL_FAILURE) q->verdict = USER_REJECTED;
    audit(q, "password", step->reason);
    end_check(q);
}

static bool may_delay(void *arg)
{
    return http_request_may_wait(((struct question *)arg)->request);
}

static void start_check(struct bridge_call *call)
{
    struct question *q = question_of(call);
    q->stamp = authenticator_password_stamp(authenticator_of(q), q->name);
    q->server = sasl_server_new(authenticator_of(q), AUTH_PLAIN, q->ip, on_step, q);
    sasl_server_limit_delays(q->server, may_delay);
    sasl_server_check_password(q->server, q->name, q->password);
}

static void abandon_check(struct bridge_call *call)
{
    end_check(question_of(call));
}

enum user_verdict users_check_password(struct users users, const struct http_request *request,
                                       struct slice name, struct slice password,
                                       struct principal *user, uint32_t *stamp)
{
    struct question q = { .call = { .start = start_check, .abandon = abandon_check },
                          .request = request,
                          .ip = &request->ip,
                          .name = name,
                          .password = password,
                          .verdict = USER_UNKNOWN_NOW };
    enum user_verdict verdict = ask(users, &q);
    *user = q.user;
    *stamp = q.stamp;
    return verdict;
}

/* ---- a proxy's token ---- */

static void on_token_judged(struct http_login *login, enum sasl_result result)
{
    struct question *q = CONTAINER_OF(login, struct question, login);
    q->user = login->principal;
    if (result == SASL_SUCCESS) q->verdict = USER_ACCEPTED;
    if (result == SASL_FAILURE) q->verdict = USER_REJECTED;
    audit(q, auth_method_name(AUTH_OAUTHBEARER), NULL);
    bridge_finish(&q->call);
}

static bool may_delay_token(struct http_login *login)
{
    return may_delay(CONTAINER_OF(login, struct question, login));
}

static void start_token(struct bridge_call *call)
{
    struct question *q = question_of(call);
    q->login = (struct http_login){ .env = q->controller->env,
                                    .service = q->controller->node.service,
                                    .ip = q->ip,
                                    .listener = "console",
                                    .is_success_quiet = true,
                                    .allows_console_tokens = true,
                                    .cb = on_token_judged,
                                    .may_delay = may_delay_token };
    http_login_start(&q->login, q->authorization);
}

static void abandon_token(struct bridge_call *call)
{
    http_login_abandon(&question_of(call)->login);
}

enum user_verdict users_check_token(struct users users, const struct http_request *request,
                                    const char *token, struct principal *user, int64_t *lifetime_ms,
                                    uint32_t *stamp)
{
    static const char scheme[] = "Bearer ";
    struct question q = { .call = { .start = start_token, .abandon = abandon_token },
                          .request = request,
                          .ip = &request->ip,
                          .verdict = USER_UNKNOWN_NOW };
    bool has_scheme = strncasecmp(token, scheme, strlen(scheme)) == 0;
    int n = asprintf(&q.authorization, "%s%s", has_scheme ? "" : scheme, token);
    ASSERT(n > 0);
    enum user_verdict verdict = ask(users, &q);
    explicit_bzero(q.authorization, (size_t)n);
    free(q.authorization);
    ASSERT(verdict != USER_ACCEPTED ||
           (q.login.method == AUTH_OAUTHBEARER && q.login.lifetime_ms > 0));
    *user = q.user;
    *lifetime_ms = q.login.lifetime_ms;
    *stamp = q.login.key_stamp;
    return verdict;
}

static void start_groups(struct bridge_call *call)
{
    struct question *q = question_of(call);
    const struct authorizer *authorizer = service_authorizer(q->controller->node.service);
    struct slice rest = group_table_export(authorizer_groups(authorizer), &q->user).list;
    size_t n = strlen(GROUP_PREFIX);
    for (struct slice group; (group = group_list_next(&rest)).n > 0;)
        if (group_is_membership(group))
            json_array_append_new(q->groups, show_text(slice_of(group.at + n, group.n - n)));
    bridge_finish(call);
}

json_t *users_groups(struct users users, const struct principal *user)
{
    struct question q = { .call = { .start = start_groups },
                          .user = *user,
                          .groups = json_array() };
    ask(users, &q);
    return q.groups;
}

/* ---- the others ---- */

static void start_admit(struct bridge_call *call)
{
    struct question *q = question_of(call);
    const struct authenticator *a = authenticator_of(q);
    bool is_current = q->method == AUTH_PLAIN
                          ? authenticator_password_stamp(a, principal_name(&q->user)) == q->stamp
                          : authenticator_has_signing_key(a, q->stamp);
    if (is_current && authenticator_admits(a, &q->user, q->method))
        q->verdict = USER_ACCEPTED;
    else
        q->verdict = authenticator_knows_users(a) ? USER_REJECTED : USER_UNKNOWN_NOW;
    bridge_finish(call);
}

enum user_verdict users_admit(struct users users, const struct principal *user,
                              enum auth_method method, uint32_t stamp)
{
    return ask(users, &(struct question){ .call = { .start = start_admit },
                                          .user = *user,
                                          .method = method,
                                          .stamp = stamp });
}

static void start_super_user(struct bridge_call *call)
{
    struct question *q = question_of(call);
    const struct authorizer *authorizer = service_authorizer(q->controller->node.service);
    q->verdict = authorizer_is_super_user(authorizer, &q->user) ? USER_ACCEPTED : USER_REJECTED;
    bridge_finish(call);
}

bool users_is_super_user(struct users users, const struct principal *user)
{
    struct question q = { .call = { .start = start_super_user }, .user = *user };
    return ask(users, &q) == USER_ACCEPTED;
}

static void start_deciding(struct bridge_call *call)
{
    struct question *q = question_of(call);
    const struct authorizer *authorizer = service_authorizer(q->controller->node.service);
    bool is_denied =
        authorizer_decide(authorizer, q->client, q->action).verdict == AUTHORIZER_DENIED;
    q->verdict = is_denied ? USER_REJECTED : USER_ACCEPTED;
    bridge_finish(call);
}

bool users_may(struct users users, const struct authorizer_client *client,
               const struct authorizer_action *action)
{
    struct question q = { .call = { .start = start_deciding }, .client = client, .action = action };
    return ask(users, &q) != USER_REJECTED;
}

static void start_audit(struct bridge_call *call)
{
    audit(question_of(call), "token", NULL);
    bridge_finish(call);
}

void users_audit_token(struct users users, const struct env_ip *ip, bool is_success)
{
    ask(users, &(struct question){ .call = { .start = start_audit },
                                   .ip = ip,
                                   .verdict = is_success ? USER_ACCEPTED : USER_REJECTED });
}
