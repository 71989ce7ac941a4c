#include "common/cloud/identity_exchange.h"

#include "common/base/base64.h"
#include "common/cloud/identity_response.h"
#include "common/cloud/redact.h"
#include "common/cloud/sigv4.h"
#include "common/config/url.h"

enum {
    HTTP_OK = 200,
    HTTP_BAD_REQUEST = 400,
    HTTP_UNAUTHORIZED = 401,
    HTTP_FORBIDDEN = 403,
    HTTP_NOT_FOUND = 404,
    HTTP_REQUEST_TIMEOUT = 408,
    HTTP_TOO_MANY_REQUESTS = 429,
    KEYS_LIFETIME_MS = 60000, /* so that a changed file takes effect */
    EXTENDED_LIFETIME_MS = 600000,
};

static const char FORM[] = "Content-Type: application/x-www-form-urlencoded";
static const char ACCEPT_JSON[] = "Accept: application/json";

/* The path of ECS's endpoint ends with an id that is enough to get the task's credentials. */
static const char *secret_of_url(const struct cloud_identity *id)
{
    struct config_url url;
    if (id->kind != CLOUD_CONTAINER || !config_url_parse(slice_of_text(id->url), &url) ||
        url.path.n == 0)
        return "";
    const char *last = strrchr(id->url, '/') + 1;
    return strlen(last) > strlen("credentials") ? last : "";
}

static enum identity_result fail(struct identity_exchange *x, enum identity_result result,
                                 const char *why)
{
    const char *secrets[] = { x->secret, sigv4_encode(&x->arena, x->secret, SIGV4_QUERY_VALUE),
                              secret_of_url(x->identity), x->basic_login, NULL };
    redact_line(secrets, why, x->failure.text, sizeof x->failure.text);
    return result;
}

/* "&name=value", or nothing for an empty value. */
static const char *field(struct identity_exchange *x, const char *name, const char *value)
{
    if (value[0] == '\0') return "";
    return arena_printf(&x->arena, "&%s=%s", name,
                        sigv4_encode(&x->arena, value, SIGV4_QUERY_VALUE));
}

/* ---- AWS ---- */

static enum identity_result on_aws_credentials(struct identity_exchange *x, struct slice body,
                                               int64_t wall_ms)
{
    enum cloud_identity_kind kind = x->identity->kind;
    struct err err;
    bool ok = kind == CLOUD_WEB_IDENTITY ? identity_parse_sts(body, wall_ms, &x->credential, &err)
                                         : identity_parse_role(body, wall_ms, &x->credential, &err);
    if (!ok) return fail(x, IDENTITY_REJECTED, err.text);
    if (x->credential.lifetime_ms > 0) return IDENTITY_OBTAINED;
    if (kind != CLOUD_INSTANCE)
        return fail(x, IDENTITY_REJECTED,
                    "the credentials have already expired; check this machine's clock");
    /* While EC2 cannot renew credentials, AWS keeps accepting the last ones ("static stability"). */
    x->credential.lifetime_ms = EXTENDED_LIFETIME_MS;
    return IDENTITY_OBTAINED;
}

static enum identity_result begin_web_identity(struct identity_exchange *x)
{
    if (!identity_is_token(slice_of_text(x->secret)))
        return fail(x, IDENTITY_REJECTED, "the token file must hold one token and nothing else");
    x->request.method = "POST";
    x->request.headers[0] = FORM;
    x->request.body =
        arena_printf(&x->arena, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15%s%s%s",
                     field(x, "RoleArn", x->identity->role_arn),
                     field(x, "RoleSessionName", x->identity->session_name),
                     field(x, "WebIdentityToken", x->secret));
    x->on_body = on_aws_credentials;
    return IDENTITY_SEND;
}

static enum identity_result begin_container(struct identity_exchange *x)
{
    if (x->secret[0] == '\0' && x->identity->secret_file[0] != '\0')
        return fail(x, IDENTITY_REJECTED, "the token file is empty");
    if (strpbrk(x->secret, "\r\n") != NULL)
        return fail(x, IDENTITY_REJECTED, "the authorization token must be a single line");
    x->request.method = "GET";
    x->request.headers[0] = ACCEPT_JSON;
    if (x->secret[0] != '\0')
        x->request.headers[1] = arena_printf(&x->arena, "Authorization: %s", x->secret);
    x->on_body = on_aws_credentials;
    return IDENTITY_SEND;
}

static enum identity_result on_instance_role(struct identity_exchange *x, struct slice body,
                                             int64_t wall_ms)
{
    struct slice name = slice_trim(body);
    const char *role = identity_is_token(name) ? arena_text(&x->arena, name) : NULL;
    if (role == NULL || strpbrk(role, "/?#%\\<") != NULL)
        return fail(x, IDENTITY_REJECTED, "the response does not name exactly one role");
    x->request.url = arena_printf(&x->arena, "%s%s", x->request.url, role);
    x->on_body = on_aws_credentials;
    return IDENTITY_SEND;
}

static enum identity_result on_instance_token(struct identity_exchange *x, struct slice body,
                                              int64_t wall_ms)
{
    if (!identity_is_token(slice_trim(body)))
        return fail(x, IDENTITY_REJECTED, "the response is not an IMDSv2 token");
    x->secret = arena_text(&x->arena, slice_trim(body));
    x->request.method = "GET";
    x->request.url =
        arena_printf(&x->arena, "%s/latest/meta-data/iam/security-credentials/", x->identity->url);
    x->request.headers[0] = arena_printf(&x->arena, "X-aws-ec2-metadata-token: %s", x->secret);
    x->request.body = NULL;
    x->on_body = on_instance_role;
    return IDENTITY_SEND;
}

static enum identity_result begin_instance(struct identity_exchange *x)
{
    x->request.method = "PUT";
    x->request.url = arena_printf(&x->arena, "%s/latest/api/token", x->identity->url);
    x->request.headers[0] = "X-aws-ec2-metadata-token-ttl-seconds: 21600";
    x->request.body = "";
    x->on_body = on_instance_token;
    return IDENTITY_SEND;
}

static enum identity_result begin_keys(struct identity_exchange *x)
{
    x->credential.lifetime_ms = KEYS_LIFETIME_MS;
    return aws_credentials_parse_profile(slice_of_text(x->secret), x->identity->profile,
                                         &x->credential.aws, &x->failure)
               ? IDENTITY_OBTAINED
               : IDENTITY_REJECTED;
}

/* ---- OAuth ---- */

static enum identity_result on_access_token(struct identity_exchange *x, struct slice body,
                                            int64_t wall_ms)
{
    struct err err;
    return identity_parse_oauth(body, wall_ms, &x->credential, &err)
               ? IDENTITY_OBTAINED
               : fail(x, IDENTITY_REJECTED, err.text);
}

/* Like Kafka's clients, it does not percent-encode the login, although RFC 6749 asks for that. */
static enum identity_result begin_oauth(struct identity_exchange *x)
{
    const struct cloud_identity *id = x->identity;
    x->basic_login =
        base64_encode_in(&x->arena,
                         slice_of_text(arena_printf(&x->arena, "%s:%s", id->client_id, x->secret)));
    x->request.method = "POST";
    x->request.headers[0] = FORM;
    x->request.headers[1] = ACCEPT_JSON;
    x->request.headers[2] = arena_printf(&x->arena, "Authorization: Basic %s", x->basic_login);
    x->request.body =
        arena_printf(&x->arena, "grant_type=client_credentials%s%s", field(x, "scope", id->scope),
                     field(x, "audience", id->audience));
    x->on_body = on_access_token;
    x->may_retry_with_form = true;
    return IDENTITY_SEND;
}

/* RFC 6749 asks for 401 and invalid_client, but providers differ. */
static bool may_refuse_basic_login(long status, const char *code)
{
    if (strcmp(code, "invalid_scope") == 0) return false;
    return status == HTTP_BAD_REQUEST || status == HTTP_UNAUTHORIZED || status == HTTP_FORBIDDEN;
}

/* For a provider that takes only client_secret_post, or that decodes the header's login. */
static enum identity_result retry_with_form(struct identity_exchange *x, const char *why)
{
    x->basic_failure = why;
    x->may_retry_with_form = false;
    x->request.headers[2] = NULL;
    x->request.body = arena_printf(&x->arena, "%s%s%s", x->request.body,
                                   field(x, "client_id", x->identity->client_id),
                                   field(x, "client_secret", x->secret));
    return IDENTITY_SEND;
}

/* ---- all kinds ---- */

enum identity_result identity_exchange_begin(struct identity_exchange *x,
                                             const struct cloud_identity *identity,
                                             const char *secret)
{
    static enum identity_result (*const begin[])(struct identity_exchange *) = {
        [CLOUD_WEB_IDENTITY] = begin_web_identity,
        [CLOUD_CONTAINER] = begin_container,
        [CLOUD_INSTANCE] = begin_instance,
        [CLOUD_KEYS] = begin_keys,
        [CLOUD_OAUTH] = begin_oauth,
    };
    memset(x, 0, sizeof *x);
    arena_init(&x->arena, SIZE_MAX);
    x->identity = identity;
    x->secret = arena_text(&x->arena, slice_trim(slice_of_text(secret)));
    x->request =
        (struct http_call_request){ .url = identity->url,
                                    .proxy = config_url_proxy_for(identity->url, identity->proxy),
                                    .cas = identity->cas };
    return begin[identity->kind](x);
}

static const char *hint_for(const struct identity_exchange *x, long status)
{
    if (status / 100 == 3) return " (redirects are not followed)";
    if (x->on_body == on_instance_token && status == 0)
        return " (in a container, the instance's metadata hop limit must be at least 2)";
    if (x->on_body == on_instance_token && status / 100 == 4) return " (only IMDSv2 is supported)";
    return x->on_body == on_instance_role && status == HTTP_NOT_FOUND
               ? " (the instance has no role)"
               : "";
}

static enum identity_result on_error(struct identity_exchange *x, const struct http_call_result *r)
{
    struct identity_error e;
    identity_parse_error(r->body, &e);
    const char *why =
        arena_printf(&x->arena, "HTTP %ld%s%s%s%s%s", r->status, e.code[0] != '\0' ? " " : "",
                     e.code, e.message[0] != '\0' ? ": " : "", e.message, hint_for(x, r->status));
    if (x->may_retry_with_form && may_refuse_basic_login(r->status, e.code))
        return retry_with_form(x, why);
    if (x->basic_failure != NULL && strcmp(x->basic_failure, why) != 0)
        why = arena_printf(&x->arena, "%s; with the secret in the form: %s", x->basic_failure, why);
    bool may_pass = r->status / 100 == 5 || r->status == HTTP_REQUEST_TIMEOUT ||
                    r->status == HTTP_TOO_MANY_REQUESTS || strcmp(e.code, "Throttling") == 0 ||
                    strcmp(e.code, "IDPCommunicationError") == 0;
    return fail(x, may_pass ? IDENTITY_UNAVAILABLE : IDENTITY_REJECTED, why);
}

enum identity_result identity_exchange_receive(struct identity_exchange *x,
                                               const struct http_call_result *result,
                                               int64_t wall_ms)
{
    if (result->status == 0)
        return fail(x, result->is_permanent ? IDENTITY_REJECTED : IDENTITY_UNAVAILABLE,
                    arena_printf(&x->arena, "%s%s", result->failure, hint_for(x, 0)));
    return result->status == HTTP_OK ? x->on_body(x, result->body, wall_ms) : on_error(x, result);
}

void identity_exchange_close(struct identity_exchange *x)
{
    arena_close(&x->arena);
    explicit_bzero(x, sizeof *x);
}
