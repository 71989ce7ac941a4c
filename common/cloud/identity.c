#include "common/cloud/identity.h"

#include <ctype.h>
#include <stdlib.h>

#include "common/config/remote.h"
#include "common/config/url.h"

#define ECS_AGENT_HOST "169.254.170.2"

struct cloud_identity *cloud_identity_new(enum cloud_identity_kind kind)
{
    struct cloud_identity *id = calloc(1, sizeof *id);
    ASSERT(id != NULL);
    id->kind = kind;
    id->url = id->cas = id->proxy = id->secret = id->secret_file = id->profile = "";
    id->role_arn = id->session_name = id->client_id = id->scope = id->audience = "";
    arena_init(&id->arena, SIZE_MAX);
    return id;
}

void cloud_identity_free(struct cloud_identity *identity)
{
    if (identity == NULL) return;
    arena_close(&identity->arena);
    free(identity);
}

const char *cloud_identity_keep(struct cloud_identity *identity, struct slice text)
{
    return text.n > 0 ? arena_text(&identity->arena, text) : "";
}

const char *cloud_identity_kind_name(enum cloud_identity_kind kind)
{
    static const char *const names[] = {
        [CLOUD_WEB_IDENTITY] = "web_identity",
        [CLOUD_CONTAINER] = "container",
        [CLOUD_INSTANCE] = "instance",
        [CLOUD_KEYS] = "static",
        [CLOUD_OAUTH] = "OAuth",
    };
    return names[kind];
}

bool aws_region_is_valid(struct slice region)
{
    for (size_t i = 0; i < region.n; i++)
        if (!isalnum(region.at[i]) && region.at[i] != '-') return false;
    return region.n > 0 && region.n <= CONFIG_REMOTE_NAME_MAX;
}

bool aws_host_is_amazons(const char *host)
{
    const char *domain = strstr(host, ".amazonaws.");
    return domain != NULL &&
           (strcmp(domain, ".amazonaws.com") == 0 || strcmp(domain, ".amazonaws.com.cn") == 0);
}

/* ---- from options and the platform's variables ---- */

struct resolver {
    struct cloud_identity *id;
    const struct aws_identity_opts *opts;
    struct err *err;
};

/* The configured text, or else the variable's, or else an empty one. */
static const char *setting(const struct resolver *r, const char *configured, const char *variable)
{
    struct slice text = slice_of_text(configured);
    size_t n = strlen(variable);
    for (char *const *v = r->opts->environment; text.n == 0 && v != NULL && *v != NULL; v++)
        if (strncmp(*v, variable, n) == 0 && (*v)[n] == '=') text = slice_of_text(*v + n + 1);
    return cloud_identity_keep(r->id, text);
}

static bool lacks(const struct resolver *r, const char *option, const char *variable)
{
    const char *source = cloud_identity_kind_name(r->id->kind);
    if (r->opts->section == NULL)
        err_set(r->err, "%s needs $%s", source, variable);
    else
        err_set(r->err, "%s needs %s.%s or $%s", source, r->opts->section, option, variable);
    return false;
}

static bool resolve_web_identity(const struct resolver *r)
{
    struct cloud_identity *id = r->id;
    const struct aws_identity_opts *o = r->opts;
    const char *region = setting(r, setting(r, o->region, "AWS_REGION"), "AWS_DEFAULT_REGION");
    id->proxy = cloud_identity_keep(id, slice_of_text(o->proxy));
    id->secret_file = setting(r, o->config->token_file, "AWS_WEB_IDENTITY_TOKEN_FILE");
    id->role_arn = setting(r, o->config->role_arn, "AWS_ROLE_ARN");
    id->url = setting(r, o->config->endpoint, "AWS_ENDPOINT_URL_STS");
    /* The name is part of the principal, which must not change when a client re-authenticates. */
    id->session_name = setting(r, NULL, "AWS_ROLE_SESSION_NAME");
    if (id->session_name[0] == '\0') id->session_name = "flotilla";
    if (id->secret_file[0] == '\0') return lacks(r, "token_file", "AWS_WEB_IDENTITY_TOKEN_FILE");
    if (id->role_arn[0] == '\0' && !o->is_outside_amazon)
        return lacks(r, "role_arn", "AWS_ROLE_ARN");
    if (id->url[0] != '\0') return true;
    if (o->is_outside_amazon) return lacks(r, "endpoint", "AWS_ENDPOINT_URL_STS");
    if (!aws_region_is_valid(slice_of_text(region))) return lacks(r, "endpoint", "AWS_REGION");
    id->url = arena_printf(&id->arena, "https://sts.%s.amazonaws.com%s", region,
                           strncmp(region, "cn-", 3) == 0 ? ".cn" : "");
    return true;
}

static bool resolve_container(const struct resolver *r)
{
    struct cloud_identity *id = r->id;
    const struct config_identity *config = r->opts->config;
    const char *path = setting(r, NULL, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
    id->secret_file = setting(r, config->token_file, "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
    id->secret = setting(r, NULL, "AWS_CONTAINER_AUTHORIZATION_TOKEN");
    id->url = config->endpoint[0] == '\0' && path[0] == '/'
                  ? arena_printf(&id->arena, "http://" ECS_AGENT_HOST "%s", path)
                  : setting(r, config->endpoint, "AWS_CONTAINER_CREDENTIALS_FULL_URI");
    return id->url[0] != '\0' || lacks(r, "endpoint", "AWS_CONTAINER_CREDENTIALS_FULL_URI");
}

static bool resolve_instance(const struct resolver *r)
{
    struct slice url =
        slice_of_text(setting(r, r->opts->config->endpoint, "AWS_EC2_METADATA_SERVICE_ENDPOINT"));
    if (url.n > 1 && url.at[url.n - 1] == '/') url.n--;
    r->id->url = url.n > 0 ? cloud_identity_keep(r->id, url) : "http://169.254.169.254";
    return true;
}

/* The platform answers these addresses on the machine itself, and offers no TLS. */
static bool is_local_agent(const char *host)
{
    static const char *const hosts[] = { ECS_AGENT_HOST, "169.254.170.23", "fd00:ec2::23",
                                         "169.254.169.254", "fd00:ec2::254" };
    for (size_t i = 0; i < sizeof hosts / sizeof *hosts; i++)
        if (strcmp(host, hosts[i]) == 0) return true;
    return false;
}

static bool check_url(const struct resolver *r)
{
    struct config_url url;
    if (!config_url_parse(slice_of_text(r->id->url), &url))
        err_set(r->err,
                "the endpoint must be https://HOST[:PORT][/PATH], without a user or a password");
    else if (!config_url_is_confidential(&url) && !is_local_agent(url.address.host) &&
             !r->opts->allows_cleartext)
        err_set(r->err, "the endpoint %s would send credentials unencrypted; use https://",
                url.address.host);
    else
        return true;
    return false;
}

struct cloud_identity *aws_identity_new(const struct aws_identity_opts *opts, struct err *err)
{
    static const struct {
        enum cloud_identity_kind kind;
        bool (*resolve)(const struct resolver *r);
    } sources[] = {
        [CONFIG_IDENTITY_WEB_IDENTITY] = { CLOUD_WEB_IDENTITY, resolve_web_identity },
        [CONFIG_IDENTITY_CONTAINER] = { CLOUD_CONTAINER, resolve_container },
        [CONFIG_IDENTITY_INSTANCE] = { CLOUD_INSTANCE, resolve_instance },
    };
    enum config_identity_source source = opts->config->source;
    ASSERT(source != CONFIG_IDENTITY_NONE);
    const struct resolver r = { cloud_identity_new(sources[source].kind), opts, err };
    if (sources[source].resolve(&r) && check_url(&r)) return r.id;
    if (opts->section != NULL) err_wrap(err, "%s", opts->section);
    cloud_identity_free(r.id);
    return NULL;
}

struct cloud_identity *aws_identity_of_file(const char *path)
{
    struct cloud_identity *id = cloud_identity_new(CLOUD_KEYS);
    id->secret_file = cloud_identity_keep(id, slice_of_text(path));
    return id;
}
