#include "common/cloud/token_login.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/base64.h"
#include "common/cloud/cloud.h"
#include "common/cloud/identity_exchange.h"
#include "common/cloud/identity_response.h"
#include "common/cloud/redact.h"
#include "common/cloud/sigv4.h"
#include "common/config/list.h"
#include "common/config/remote.h"
#include "common/config/url.h"

#define SEPARATOR "\x01"

struct token_login {
    struct env *env;
    /* At most one of these is set. MSK has neither, and uses the process's identity. */
    struct credential_cache *oauth;
    struct token_source *source;
    uint64_t refused_generation; /* the first since the latest successful login; or 0 */
    char region[CONFIG_REMOTE_NAME_MAX + 1];
    char extensions[LIMIT_TOKEN_SETTING_BYTES + 1];
};

/* ---- settings ---- */

static bool is_setting(struct slice text)
{
    for (size_t i = 0; i < text.n; i++)
        if (iscntrl(text.at[i])) return false;
    return text.n <= LIMIT_TOKEN_SETTING_BYTES;
}

static bool are_extensions(struct slice list)
{
    for (struct slice item; list.n > 0 && config_list_next(&list, &item);) {
        size_t n = 0;
        while (n < item.n && isalpha(item.at[n])) n++;
        if (n == 0 || n + 1 >= item.n || item.at[n] != '=' ||
            slice_equal_text(slice_of(item.at, n), "auth"))
            return false;
    }
    return true;
}

static const char *oauth_problem(const struct token_login_opts *o)
{
    const struct token_settings *s = &o->settings;
    const struct slice texts[] = { o->client_id, o->client_secret, s->url,
                                   s->scope,     s->audience,      s->extensions };
    struct config_url url;
    if (s->url.n == 0 || o->client_id.n == 0 || o->client_secret.n == 0)
        return "OAUTHBEARER needs the URL of a token endpoint, a client id and a client secret";
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (!is_setting(texts[i]))
            return "each OAuth setting must have at most 2048 bytes, and no control character";
    if (s->ca.n > LIMIT_TOKEN_CA_BYTES) return "the token endpoint's CAs are larger than 256 KiB";
    if (!config_url_parse(s->url, &url))
        return "the token endpoint must be https://HOST[:PORT]/PATH, without a user or a password";
    if (!config_url_is_confidential(&url) && !o->allows_cleartext)
        return "an http:// token endpoint would receive the client secret unencrypted; use https://";
    if (!are_extensions(s->extensions))
        return "a SASL extension must be NAME=VALUE, with a name of letters other than 'auth'";
    return NULL;
}

const char *token_login_problem(const struct token_login_opts *opts)
{
    const struct token_settings *s = &opts->settings;
    if (s->region.n > 0 && !aws_region_is_valid(s->region))
        return "the AWS region must be a name such as eu-west-1";
    if (slice_equal_text(opts->mechanism, MECHANISM_OAUTH)) return oauth_problem(opts);
    if (s->url.n + s->scope.n + s->audience.n + s->ca.n + s->extensions.n > 0)
        return "the OAuth settings need a token endpoint and the mechanism OAUTHBEARER";
    if (!slice_equal_text(opts->mechanism, MECHANISM_MSK_IAM))
        return s->region.n > 0 ? "an AWS region needs the mechanism AWS_MSK_IAM" : NULL;
    return opts->client_id.n + opts->client_secret.n > 0 ? "AWS_MSK_IAM takes no user or password"
                                                         : NULL;
}

/* ---- lifetime ---- */

static struct credential_cache *oauth_cache_new(struct cloud *cloud,
                                                const struct token_login_opts *o)
{
    struct cloud_identity *id = cloud_identity_new(CLOUD_OAUTH);
    id->url = cloud_identity_keep(id, o->settings.url);
    id->cas = cloud_identity_keep(id, o->settings.ca);
    id->proxy = cloud_identity_keep(id, slice_of_text(cloud->proxy));
    id->client_id = cloud_identity_keep(id, o->client_id);
    id->secret = cloud_identity_keep(id, o->client_secret);
    id->scope = cloud_identity_keep(id, o->settings.scope);
    id->audience = cloud_identity_keep(id, o->settings.audience);
    return credential_cache_new(&cloud->http, id);
}

struct token_login *token_login_new(struct env *env, const struct token_login_opts *opts,
                                    struct err *err)
{
    ASSERT(mechanism_uses_token(opts->mechanism));
    bool is_oauth = slice_equal_text(opts->mechanism, MECHANISM_OAUTH);
    const char *problem = env->cloud != NULL
                              ? token_login_problem(opts)
                              : "a login with a token is not available in this process";
    if (problem == NULL && !is_oauth && env->cloud->msk == NULL)
        problem = "AWS_MSK_IAM needs mirror.identity.source or mirror.credentials_file in the "
                  "configuration of every broker and controller";
    if (problem != NULL) {
        err_set(err, "%s", problem);
        return NULL;
    }
    struct token_login *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->env = env;
    if (is_oauth) t->oauth = oauth_cache_new(env->cloud, opts);
    slice_to_text(opts->settings.region, t->region, sizeof t->region);
    slice_to_text(opts->settings.extensions, t->extensions, sizeof t->extensions);
    return t;
}

struct token_login *token_login_of_source(struct env *env, struct token_source *source)
{
    struct token_login *t = malloc(sizeof *t);
    ASSERT(t != NULL);
    *t = (struct token_login){ .env = env, .source = source };
    return t;
}

static bool is_msk(const struct token_login *t)
{
    return t->oauth == NULL && t->source == NULL;
}

void token_login_free(struct token_login *t)
{
    if (t != NULL) credential_cache_free(t->oauth);
    free(t);
}

struct credential_cache *token_login_cache(const struct token_login *t)
{
    return is_msk(t) ? t->env->cloud->msk : t->oauth;
}

const char *token_login_mechanism(const struct token_login *t)
{
    return is_msk(t) ? MECHANISM_MSK_IAM : MECHANISM_OAUTH;
}

/* ---- MSK ---- */

static bool is_among(const char *host, const char *patterns)
{
    size_t host_n = strlen(host);
    for (struct slice list = slice_of_text(patterns), item; config_list_next(&list, &item);) {
        bool is_domain = item.n > 0 && item.at[0] == '*';
        size_t n = item.n - is_domain;
        if ((is_domain ? host_n > n : host_n == n) &&
            strncasecmp(host + host_n - n, (const char *)item.at + is_domain, n) == 0)
            return true;
    }
    return false;
}

/* As in b-1.name.id.c2.kafka.eu-west-1.amazonaws.com. Returns a null slice for other names. */
static struct slice region_of_host(const char *host)
{
    if (!aws_host_is_amazons(host)) return SLICE_NULL;
    const char *end = strstr(host, ".amazonaws."), *dot = memrchr(host, '.', (size_t)(end - host));
    struct slice label = dot != NULL ? slice_of(dot + 1, (size_t)(end - dot - 1)) : SLICE_NULL;
    return aws_region_is_valid(label) && isdigit(label.at[label.n - 1]) ? label : SLICE_NULL;
}

/* The token is not bound to a broker, so its receiver could use it at any cluster of the region. */
static const char *msk_token(const struct token_login *t, const struct aws_credentials *credentials,
                             const char *host, struct arena *arena, struct err *err)
{
    const char *allowed = t->env->cloud->msk_hosts;
    const char *region = arena_text(arena, region_of_host(host));
    if (allowed != NULL && !is_among(host, allowed)) {
        err_set(err, "this node's mirror.iam_hosts does not include %s", host);
        return NULL;
    }
    if (region == NULL) region = t->region;
    if (region[0] == '\0') {
        err_set(err, "the host name shows no region; set $AWS_REGION for the flotilla command");
        return NULL;
    }
    char *token =
        base64_encode_in(arena, slice_of_text(sigv4_presign_msk(arena, credentials, region,
                                                                env_wall_ms(t->env))));
    token[strcspn(token, "=")] = '\0';
    base64_swap_alphabet(token);
    return token;
}

/* ---- messages ---- */

void token_login_wait(struct token_login *t, struct credential_waiter *w)
{
    if (t->source != NULL)
        w->cb(w);
    else if (t->refused_generation != 0)
        credential_cache_wait_renewed(token_login_cache(t), w);
    else
        credential_cache_wait(token_login_cache(t), w);
}

static struct token_message cached_token(const struct token_login *t, const char *host,
                                         struct arena *arena, struct err *err)
{
    const struct cloud_credential *credential = credential_cache_get(token_login_cache(t));
    struct token_message m = { 0 };
    if (credential == NULL) {
        const struct credential_failure *failure = credential_cache_failure(token_login_cache(t));
        *err = failure->err;
        m.is_retriable = !failure->is_rejected;
        return m;
    }
    m.generation = credential->generation;
    m.token = t->oauth != NULL ? arena_text(arena, slice_of_text(credential->access_token))
                               : msk_token(t, &credential->aws, host, arena, err);
    return m;
}

struct token_message token_login_message(const struct token_login *t, const char *host,
                                         struct arena *arena, struct err *err)
{
    struct token_message m = { 0 };
    if (t->source != NULL)
        m.token = arena_text(arena, slice_of_text(t->source->get(t->source, host, err)));
    else
        m = cached_token(t, host, arena, err);
    if (m.token == NULL) return m;
    const char *extensions = "";
    for (struct slice list = slice_of_text(t->extensions), item;
         list.n > 0 && config_list_next(&list, &item);)
        extensions =
            arena_printf(arena, "%s%.*s" SEPARATOR, extensions, (int)item.n, (const char *)item.at);
    m.text = arena_printf(arena, "n,," SEPARATOR "auth=Bearer %s" SEPARATOR "%s" SEPARATOR, m.token,
                          extensions);
    return m;
}

/* A server gives no reason, so this adds what the user can see in the token. */
static void explain_refusal(const struct token_login *t, const char *token, struct err *out)
{
    struct err said = *out;
    double expiry_s = identity_token_expiry_s(token);
    double late_s = (double)env_wall_ms(t->env) / 1000 - expiry_s;
    if (expiry_s == 0)
        err_set(out, "it is not a JSON Web Token with an expiry time, or is incomplete");
    else if (late_s > 0)
        err_set(out, "it expired %.0f s ago; get a new one", late_s);
    else
        err_set(
            out,
            "%s; it must be an access token for this cluster, and not an ID token. The server's log has the reason",
            said.text);
}

bool token_login_note_refusal(struct token_login *t, struct token_message sent, struct slice said,
                              struct err *out)
{
    const struct cloud_credential *credential =
        is_msk(t) ? credential_cache_get(token_login_cache(t)) : NULL;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    const char *session = credential != NULL ? credential->aws.session_token : "";
    const char *secrets[] = { sent.token, session, sigv4_encode(&arena, session, SIGV4_QUERY_VALUE),
                              NULL };
    redact_line(secrets, said.n > 0 ? arena_text(&arena, said) : "it gives no reason", out->text,
                sizeof out->text);
    arena_close(&arena);
    if (t->source != NULL) {
        explain_refusal(t, sent.token, out);
        return false;
    }
    /* MSK reports its limit on the rate of connections as a failed login. */
    if (is_msk(t) && strstr(out->text, "Too many connects") != NULL) return true;
    if (t->refused_generation == 0) t->refused_generation = sent.generation;
    bool is_replaced = credential_cache_note_refusal(token_login_cache(t), sent.generation);
    /* If the replacement is refused too, the cause is not the credential's age. */
    return is_replaced && sent.generation <= t->refused_generation;
}

void token_login_note_success(struct token_login *t)
{
    t->refused_generation = 0;
}
