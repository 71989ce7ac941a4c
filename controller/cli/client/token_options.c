#include "controller/cli/client/token_options.h"

#include "common/cloud/cloud.h"
#include "common/config/url.h"
#include "controller/cli/client/command_config.h"

enum { POLL_MS = 10 };

static const char *variable_or(const struct cli *cli, const char *name, const char *otherwise)
{
    const char *text = cli_variable(cli, name);
    return text != NULL && text[0] != '\0' ? text : otherwise;
}

static bool read_cas(struct cli *cli, const struct client_store *store, struct slice *out)
{
    struct small_file pem = { 0 };
    struct err err;
    if (store->setting == NULL) return true;
    if (!command_config_read_store(cli, store, KEYSTORE_TRUSTED, &pem, &err)) {
        cli_fail(cli, CLI_USAGE, "%s: %s", store->setting, err.text);
        return false;
    }
    *out = arena_slice(&cli->arena, slice_of(pem.text, pem.size_bytes));
    small_file_close(&pem);
    return true;
}

bool token_options_read(struct cli *cli, struct slice mechanism, const struct token_options *given,
                        const struct client_token *file, struct token_settings *out)
{
    static const struct client_token unused;
    const struct client_store named = { .setting = "the token endpoint's CAs",
                                        .path = given->ca_path };
    if (!slice_equal_text(mechanism, MECHANISM_OAUTH)) file = &unused;
    *out = (struct token_settings){
        .url = slice_of_text(given->url != NULL ? given->url : file->url),
        .scope = slice_of_text(given->scope != NULL ? given->scope : file->scope),
        .audience = slice_of_text(file->audience),
        .extensions = slice_of_text(file->extensions),
    };
    if (slice_equal_text(mechanism, MECHANISM_MSK_IAM))
        out->region =
            slice_of_text(variable_or(cli, "AWS_REGION", cli_variable(cli, "AWS_DEFAULT_REGION")));
    return read_cas(cli, given->ca_path != NULL ? &named : &file->trust, &out->ca);
}

static struct cloud_identity *identity_of_variables(struct cli *cli, struct err *err)
{
    const char *key_id = variable_or(cli, "AWS_ACCESS_KEY_ID", NULL);
    const char *secret = variable_or(cli, "AWS_SECRET_ACCESS_KEY", NULL);
    if (key_id == NULL || secret == NULL) {
        err_set(err, "environment needs $AWS_ACCESS_KEY_ID and $AWS_SECRET_ACCESS_KEY");
        return NULL;
    }
    struct cloud_identity *id = cloud_identity_new(CLOUD_KEYS);
    id->secret =
        arena_printf(&id->arena,
                     "aws_access_key_id=%s\naws_secret_access_key=%s\naws_session_token=%s", key_id,
                     secret, variable_or(cli, "AWS_SESSION_TOKEN", ""));
    return id;
}

/* A user who has selected a profile must not act as [default], which may have more rights. */
static struct cloud_identity *identity_of_file(const struct cli *cli, const char *path)
{
    struct cloud_identity *id = aws_identity_of_file(path);
    const char *profile = variable_or(cli, "AWS_PROFILE", cli_variable(cli, "AWS_DEFAULT_PROFILE"));
    id->profile = cloud_identity_keep(id, slice_of_text(profile));
    return id;
}

static bool read_ca_bundle(struct cli *cli, struct cloud_identity *id)
{
    const struct client_store bundle = { .setting = "$AWS_CA_BUNDLE",
                                         .path = variable_or(cli, "AWS_CA_BUNDLE", NULL) };
    struct slice cas = SLICE_NULL;
    if (id->kind != CLOUD_KEYS && bundle.path != NULL && !read_cas(cli, &bundle, &cas))
        return false;
    id->cas = cloud_identity_keep(id, cas);
    return true;
}

static struct cloud_identity *identity_named(struct cli *cli, const char *name, struct err *err)
{
    struct env *env = cli->opts->env;
    struct config_identity config = { .source = CONFIG_IDENTITY_NONE };
    if (name[0] == '/') return identity_of_file(cli, name);
    if (strcmp(name, "environment") == 0) return identity_of_variables(cli, err);
    if (strcmp(name, "web_identity") == 0) config.source = CONFIG_IDENTITY_WEB_IDENTITY;
    if (strcmp(name, "container") == 0) config.source = CONFIG_IDENTITY_CONTAINER;
    if (strcmp(name, "instance") == 0) config.source = CONFIG_IDENTITY_INSTANCE;
    if (config.source == CONFIG_IDENTITY_NONE) {
        err_set(err,
                "name this command's source of credentials for AWS_MSK_IAM: web_identity, "
                "container, instance, environment, or the absolute path of a credentials file");
        return NULL;
    }
    const struct aws_identity_opts opts = { .config = &config,
                                            .environment = cli->opts->environment,
                                            .proxy = env->cloud->proxy };
    return aws_identity_new(&opts, err);
}

bool token_options_prepare(struct cli *cli, struct slice mechanism)
{
    struct cloud *cloud = cli->opts->env->cloud;
    struct err err;
    if (cloud == NULL || !mechanism_uses_token(mechanism)) return true;
    cloud->proxy = variable_or(cli, "FLOTILLA_TOKEN_PROXY", NULL);
    if (cloud->proxy != NULL && !config_url_is_proxy(cloud->proxy)) {
        cli_fail(cli, CLI_USAGE, "$FLOTILLA_TOKEN_PROXY must be " CONFIG_PROXY_FORM);
        return false;
    }
    if (cloud->msk != NULL || !slice_equal_text(mechanism, MECHANISM_MSK_IAM)) return true;
    const char *name =
        args_text(cli->args, "aws-credentials", variable_or(cli, "FLOTILLA_AWS_CREDENTIALS", ""));
    struct cloud_identity *identity = identity_named(cli, name, &err);
    if (identity == NULL) cli_fail(cli, CLI_USAGE, "--aws-credentials: %s", err.text);
    if (identity == NULL || !read_ca_bundle(cli, identity)) {
        cloud_identity_free(identity);
        return false;
    }
    cloud->msk = credential_cache_new(&cloud->http, identity);
    return true;
}

void token_options_await(struct cli *cli, const struct token_login *login, struct err *err)
{
    struct credential_cache *cache = token_login_cache(login);
    uint64_t until_ms = loop_now_ms(&cli->loop) + cli->timeout_ms;
    loop_turn(&cli->loop);
    credential_cache_renew(cache);
    for (; credential_cache_get(cache) == NULL; loop_pause(&cli->loop, POLL_MS)) {
        const struct credential_failure *failure = credential_cache_failure(cache);
        if ((failure == NULL || !failure->is_rejected) && loop_now_ms(&cli->loop) < until_ms)
            continue;
        err_set(err, "%s",
                failure != NULL ? failure->err.text
                                : "the identity service did not respond within --timeout");
        return;
    }
}
