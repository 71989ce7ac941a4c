/* A message goes through these steps:
 *
 * 1. The first one of a login waits if its address has tried too many wrong passwords. For a user
 *    that the authenticator trusts there, that wait comes in step 4, and only after a failure.
 * 2. The mechanism judges it. PLAIN may wait for a job, and OAUTHBEARER for a signing key.
 * 3. A proved identity is checked once more against the current users and `deny_principals`.
 * 4. The owner is called back. A failure is reported only after a delay, to slow down guessing.
 *
 * An unknown user goes through the same steps as a known one, with a fake credential. */
#include "common/security/sasl_server.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/security/password_checker.h"
#include "common/security/scram_exchange.h"

enum { FAILURE_DELAY_MS = 100, KEY_POLL_MS = 50 };

struct sasl_server {
    struct authenticator *authenticator;
    struct env *env;
    enum auth_method method;
    struct env_ip ip;
    void (*on_step)(void *arg, const struct sasl_step *step);
    bool (*may_delay)(void *arg);
    void *arg;
    struct env_timer timer;
    struct slice message;
    const char *malformed; /* why the PLAIN message is unacceptable */
    bool has_begun, is_checking, allows_console_tokens;
    uint64_t postponed_penalty_ms;
    struct sasl_step step;
    struct password_check check;  /* SCRAM uses only its credential */
    struct scram_exchange *scram; /* from the first message on */
};

static void on_report(struct env_timer *t)
{
    struct sasl_server *s = CONTAINER_OF(t, struct sasl_server, timer);
    s->on_step(s->arg, &s->step);
}

static bool can_delay(const struct sasl_server *s)
{
    return s->may_delay == NULL || s->may_delay(s->arg);
}

static void count(struct sasl_server *s, bool is_success)
{
    struct slice user = principal_name(&s->step.principal);
    authenticator_count(s->authenticator, s->method, is_success);
    if (s->method == AUTH_OAUTHBEARER) return;
    if (is_success)
        authenticator_note_success(s->authenticator, &s->ip, user);
    else
        authenticator_note_failure(s->authenticator, &s->ip, user,
                                   slice_of(s->check.password, s->check.password_bytes));
}

/* The callback may free the server, so this must be its caller's last action. */
static void report(struct sasl_server *s, enum sasl_result result)
{
    s->step.result = result;
    if (result == SASL_SUCCESS || result == SASL_FAILURE) count(s, result == SASL_SUCCESS);
    if (result == SASL_FAILURE && can_delay(s))
        env_timer_start(s->env, &s->timer, FAILURE_DELAY_MS + s->postponed_penalty_ms, on_report);
    else
        s->on_step(s->arg, &s->step);
}

static void fail(struct sasl_server *s, const char *reason)
{
    s->step.reason = reason;
    s->step.reply = slice_of("", 0);
    report(s, SASL_FAILURE);
}

static void succeed_unless_denied(struct sasl_server *s)
{
    if (principal_name_is_reserved(principal_name(&s->step.principal)))
        fail(s, "the user name has a special meaning in ACLs");
    else if (authenticator_admits(s->authenticator, &s->step.principal, s->method))
        report(s, SASL_SUCCESS);
    else
        fail(s, "the principal is in deny_principals");
}

/* ---- passwords ---- */

static const struct scram_credential *current_credential(const struct sasl_server *s)
{
    return authenticator_credential(s->authenticator, principal_name(&s->step.principal),
                                    s->method);
}

static void choose_credential(struct sasl_server *s)
{
    const struct scram_credential *real = current_credential(s);
    authenticator_fake_credential(s->authenticator, principal_name(&s->step.principal), s->method,
                                  &s->check.credential);
    if (real != NULL) s->check.credential = *real;
}

/* The user may have been changed or deleted since the login began. */
static void conclude_password(struct sasl_server *s, const char *why_not)
{
    const struct scram_credential *now = current_credential(s);
    if (now == NULL)
        fail(s, "the user does not exist or has no credential for this mechanism");
    else if (why_not != NULL)
        fail(s, why_not);
    else if (!secret_equal(now->stored_key, s->check.credential.stored_key,
                           scram_key_bytes(now->mechanism)))
        fail(s, "the password was changed during the login");
    else
        succeed_unless_denied(s);
}

static void on_password_checked(struct password_check *check, bool matches)
{
    struct sasl_server *s = CONTAINER_OF(check, struct sasl_server, check);
    s->is_checking = false;
    conclude_password(s, matches ? NULL : "the password is wrong");
}

static void judge_plain(struct sasl_server *s)
{
    struct password_checker *checker = authenticator_password_checker(s->authenticator);
    if (s->malformed != NULL) {
        fail(s, s->malformed);
        return;
    }
    choose_credential(s);
    s->check.user = s->step.principal;
    s->check.cb = on_password_checked;
    if (password_checker_remembers(checker, &s->check)) {
        conclude_password(s, NULL);
        return;
    }
    s->is_checking = true;
    password_checker_start(checker, &s->check);
}

static void judge_scram_first(struct sasl_server *s)
{
    struct scram_client_first first;
    uint8_t random[SCRAM_RANDOM_BYTES];
    const char *why = scram_client_first_parse(s->message, &first);
    if (why != NULL) {
        fail(s, why);
        return;
    }
    s->step.principal = first.user;
    choose_credential(s);
    env_random(s->env, random, sizeof random);
    s->scram = malloc(sizeof *s->scram);
    ASSERT(s->scram != NULL);
    scram_server_challenge(s->scram, &first, &s->check.credential, random);
    s->step.reply = s->scram->reply;
    report(s, SASL_CONTINUE);
}

static void judge_scram_final(struct sasl_server *s)
{
    const char *why = scram_server_verify(s->scram, s->message);
    s->step.reply = s->scram->reply;
    conclude_password(s, why);
}

/* ---- tokens ---- */

static void judge(struct env_timer *t);

static void accept_token(struct sasl_server *s, const struct oauthbearer_message *message,
                         struct token_claims *claims)
{
    s->step.reason = authenticator_add_groups(s->authenticator, claims);
    buf_unref(claims->groups);
    s->step.principal = claims->principal;
    s->step.lifetime_ms = claims->lifetime_ms;
    s->step.key_stamp = claims->key_stamp;
    if (s->step.reason != NULL)
        report(s, SASL_UNAVAILABLE);
    else if (message->authorization_id.kind == PRINCIPAL_ANONYMOUS ||
             principal_equal(&message->authorization_id, &claims->principal))
        succeed_unless_denied(s);
    else
        fail(s, "the authorization id differs from the token's user");
}

/* The owner's deadline ends the wait for a key. */
static void judge_token(struct sasl_server *s)
{
    struct token_verifier *verifier = authenticator_token_verifier(s->authenticator);
    struct oauthbearer_message message;
    struct token_claims claims = { .reason = oauthbearer_message_parse(s->message, &message) };
    enum token_verdict verdict =
        claims.reason == NULL ? verifier->verify(verifier, message.token, &claims) : TOKEN_INVALID;
    if (verdict == TOKEN_VALID && claims.console_only != NULL && !s->allows_console_tokens) {
        buf_unref(claims.groups);
        claims.reason = claims.console_only;
        verdict = TOKEN_INVALID;
    }
    switch (verdict) {
    case TOKEN_VALID: accept_token(s, &message, &claims); break;
    case TOKEN_INVALID:
        s->step.principal = claims.principal; /* known if only its groups or its kind are wrong */
        fail(s, claims.reason);
        break;
    case TOKEN_KEY_PENDING: env_timer_start(s->env, &s->timer, KEY_POLL_MS, judge); break;
    }
}

/* ---- messages ---- */

static void judge(struct env_timer *t)
{
    struct sasl_server *s = CONTAINER_OF(t, struct sasl_server, timer);
    bool can_decide = s->method == AUTH_OAUTHBEARER
                          ? authenticator_token_verifier(s->authenticator) != NULL
                          : authenticator_knows_users(s->authenticator);
    if (!can_decide) {
        s->step.reason = "this process has not received the credentials from the controllers";
        report(s, SASL_UNAVAILABLE);
    } else if (s->method == AUTH_OAUTHBEARER) {
        judge_token(s);
    } else if (s->method == AUTH_PLAIN) {
        judge_plain(s);
    } else if (s->scram == NULL) {
        judge_scram_first(s);
    } else {
        judge_scram_final(s);
    }
}

static uint64_t initial_delay_ms(struct sasl_server *s)
{
    uint64_t penalty_ms = authenticator_penalty_ms(s->authenticator, &s->ip);
    if (penalty_ms == 0 || s->method == AUTH_OAUTHBEARER) return 0;
    struct scram_client_first first = { .user = s->step.principal };
    if ((s->method != AUTH_PLAIN && scram_client_first_parse(s->message, &first) != NULL) ||
        !authenticator_trusts(s->authenticator, &s->ip, principal_name(&first.user)))
        return penalty_ms;
    s->postponed_penalty_ms = penalty_ms;
    return 0;
}

/* A repeated outdated password is checked first, because it may have become valid again, but it will
 * almost surely be delayed. */
static bool expects_penalty(const struct sasl_server *s)
{
    return s->postponed_penalty_ms > 0 &&
           authenticator_repeats_failure(s->authenticator, &s->ip,
                                         principal_name(&s->step.principal),
                                         slice_of(s->check.password, s->check.password_bytes));
}

static void schedule(struct sasl_server *s)
{
    ASSERT(s->step.result == SASL_CONTINUE && !s->is_checking && !env_timer_is_running(&s->timer));
    uint64_t delay_ms = s->has_begun ? 0 : initial_delay_ms(s);
    s->has_begun = true;
    if ((delay_ms == 0 && !expects_penalty(s)) || can_delay(s)) {
        env_timer_start(s->env, &s->timer, delay_ms, judge);
        return;
    }
    s->step.result = SASL_UNAVAILABLE;
    s->step.reason = "the address has tried too many wrong passwords, and too many requests wait";
    env_timer_start(s->env, &s->timer, 0, on_report);
}

void sasl_server_limit_delays(struct sasl_server *s, bool (*may_delay)(void *arg))
{
    s->may_delay = may_delay;
}

void sasl_server_allow_console_tokens(struct sasl_server *s)
{
    s->allows_console_tokens = true;
}

static const char *copy_password(struct sasl_server *s, struct slice user, struct slice password)
{
    if (!principal_init(&s->step.principal, PRINCIPAL_USER, user))
        return "the user name is empty, too long or not printable UTF-8";
    if (password.n == 0 || password.n > sizeof s->check.password)
        return "the password is empty or too long";
    memcpy(s->check.password, password.at, password.n);
    s->check.password_bytes = password.n;
    return NULL;
}

void sasl_server_check_password(struct sasl_server *s, struct slice user, struct slice password)
{
    ASSERT(s->method == AUTH_PLAIN);
    s->malformed = copy_password(s, user, password);
    schedule(s);
}

void sasl_server_receive(struct sasl_server *s, struct slice message)
{
    s->message = message;
    if (s->method == AUTH_PLAIN) {
        struct plain_message plain;
        s->malformed = plain_message_parse(message, &plain);
        if (s->malformed == NULL) s->malformed = copy_password(s, plain.user, plain.password);
    }
    schedule(s);
}

struct sasl_server *sasl_server_new(struct authenticator *a, enum auth_method method,
                                    const struct env_ip *ip,
                                    void (*on_step)(void *arg, const struct sasl_step *step),
                                    void *arg)
{
    ASSERT((AUTH_BIT(method) & AUTH_SASL_BITS) != 0);
    struct sasl_server *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->authenticator = a;
    s->env = authenticator_env(a);
    s->method = method;
    s->ip = *ip;
    s->on_step = on_step;
    s->arg = arg;
    s->step = (struct sasl_step){ .result = SASL_CONTINUE, .reply = slice_of("", 0) };
    return s;
}

void sasl_server_free(struct sasl_server *s)
{
    if (s == NULL) return;
    env_timer_stop(s->env, &s->timer);
    if (s->is_checking)
        password_checker_cancel(authenticator_password_checker(s->authenticator), &s->check);
    if (s->scram != NULL) explicit_bzero(s->scram, sizeof *s->scram);
    free(s->scram);
    explicit_bzero(s, sizeof *s);
    free(s);
}
