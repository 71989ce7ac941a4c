#include "controller/cli/client/decoding.h"

#include "controller/cli/client/command_config.h"
#include "controller/cli/client/profiles.h"
#include "controller/cli/client/relay.h"
#include "controller/decode/registry.h"

/* Saved credentials go only to the registry with which they were saved. */
static bool may_inherit(const struct registry_opts *opts, const char *url)
{
    return url != NULL && (opts->url == NULL || strcmp(opts->url, url) == 0);
}

static void inherit_from_profile(struct cli *cli, struct registry_opts *opts)
{
    const char *url = profiles_selected_setting(cli, "registry");
    if (!may_inherit(opts, url)) return;
    opts->url = url;
    if (opts->credentials_file == NULL)
        opts->credentials_file = profiles_selected_setting(cli, "registry-credentials");
    if (opts->ca_file == NULL) opts->ca_file = profiles_selected_setting(cli, "registry-ca");
}

static const char *credentials_of(struct arena *a, const struct client_properties *file)
{
    if (file->registry.inherits_login && file->user != NULL)
        return arena_printf(a, "%s:%s", file->user, file->password);
    if (file->registry.token != NULL) return arena_printf(a, "Bearer %s", file->registry.token);
    return file->registry.user_info;
}

/* The file was written for another program, so a registry that is of no use here is only a warning. */
static void inherit_from_properties(struct cli *cli, struct registry_opts *opts)
{
    const struct client_properties *file;
    if (!command_config_get(cli, &file) || file == NULL || file->registry.urls == NULL) return;
    const struct client_registry *r = &file->registry;
    const char *url = arena_text(&cli->arena, slice_of(r->urls, strcspn(r->urls, ", ")));
    if (!may_inherit(opts, url)) return;
    struct small_file cas = { 0 };
    struct err err;
    const char *problem = registry_url_problem(url);
    if (problem == NULL && r->trust.setting != NULL && opts->ca_file == NULL &&
        !command_config_read_store(cli, &r->trust, KEYSTORE_CERTIFICATES, &cas, &err))
        problem = err.text;
    if (problem != NULL) {
        cli_warn(cli, "--command-config: schema.registry.url is not used: %s", problem);
    } else {
        opts->url = url;
        opts->credentials = credentials_of(&cli->arena, file);
        if (cas.text != NULL) opts->cas = arena_text(&cli->arena, slice_of_text(cas.text));
    }
    small_file_close(&cas);
}

struct decoder *cli_decoder(struct cli *cli)
{
    if (cli->opts->relay != NULL) return decoder_new(cli->opts->relay->registry);
    struct registry_opts opts = {
        .env = cli->opts->env,
        .url = args_text(cli->args, "registry", NULL),
        .credentials_file = args_text(cli->args, "registry-credentials", NULL),
        .ca_file = args_text(cli->args, "registry-ca", NULL),
    };
    inherit_from_profile(cli, &opts);
    inherit_from_properties(cli, &opts);
    if (opts.url == NULL) opts.url = cli_variable(cli, "FLOTILLA_REGISTRY");
    if (opts.url == NULL || opts.url[0] == '\0') {
        if (opts.credentials_file == NULL && opts.ca_file == NULL) return decoder_new(NULL);
        cli_fail(cli, CLI_USAGE, "--registry-credentials and --registry-ca need --registry URL");
        return NULL;
    }
    struct registry *registry = registry_new(&opts);
    if (registry_warning(registry) != NULL) cli_warn(cli, "%s", registry_warning(registry));
    if (registry_problem(registry) == NULL) return decoder_new(registry);
    cli_fail(cli, CLI_USAGE, "%s", registry_problem(registry));
    registry_free(registry);
    return NULL;
}

void cli_decoder_free(struct cli *cli, struct decoder *d)
{
    struct registry *own = d != NULL && cli->opts->relay == NULL ? decoder_registry(d) : NULL;
    decoder_free(d);
    registry_free(own);
}
