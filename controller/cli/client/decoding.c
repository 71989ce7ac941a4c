#include "controller/cli/client/decoding.h"

#include "controller/cli/client/builtin_registry.h"
#include "controller/cli/client/command_config.h"
#include "controller/cli/client/profiles.h"
#include "controller/cli/client/relay.h"
#include "controller/decode/registry.h"
#include "controller/decode/schema_file.h"

/* ---- local files ---- */

const char *cli_part_option(struct cli *cli, enum record_part part, const char *name)
{
    return args_text(cli->args, arena_printf(&cli->arena, "%s-%s", record_part_name(part), name),
                     NULL);
}

static void list_values(const struct args *args, const char *name,
                        const char *out[ARGS_OPTIONS_MAX + 1])
{
    for (size_t i = 0; (out[i] = args_repeated(args, name, i)) != NULL; i++) continue;
}

static int use_file(struct cli *cli, struct decoder *d, enum record_part part)
{
    const char *paths[ARGS_OPTIONS_MAX + 1], *directories[ARGS_OPTIONS_MAX + 1];
    struct schema_file_opts opts = { .env = cli->opts->env,
                                     .paths = paths,
                                     .directories = directories,
                                     .type = cli_part_option(cli, part, "type") };
    struct schema_file *file = arena_alloc(&cli->arena, sizeof *file);
    struct err err;
    list_values(cli->args, part == RECORD_KEY ? "key-schema-file" : "value-schema-file", paths);
    list_values(cli->args, "schema-path", directories);
    if (paths[0] == NULL) return CLI_DONE;
    if (schema_file_read(&opts, &cli->arena, file, &err) && decoder_use_file(d, part, file, &err))
        return CLI_DONE;
    if (file->missing_import != NULL)
        cli_warn(cli, "the import %s was not found; give its directory with --schema-path",
                 file->missing_import);
    return cli_fail(cli, CLI_USAGE, "%s", err.text);
}

int cli_decoder_use_files(struct cli *cli, struct decoder *d)
{
    int failed = use_file(cli, d, RECORD_KEY);
    return failed != CLI_DONE ? failed : use_file(cli, d, RECORD_VALUE);
}

/* ---- the registry ---- */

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

/* The console's outside registry, or NULL. */
static struct registry *shared_registry(const struct cli *cli)
{
    return cli->opts->relay != NULL ? cli->opts->relay->registry : NULL;
}

static struct decoder *new_decoder(struct cli *cli)
{
    if (shared_registry(cli) != NULL) return decoder_new(shared_registry(cli));
    if (cli->opts->relay != NULL) return decoder_new(builtin_registry_client(cli));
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
        if (opts.credentials_file == NULL && opts.ca_file == NULL)
            return decoder_new(builtin_registry_client(cli));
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

struct decoder *cli_decoder(struct cli *cli)
{
    struct decoder *d = new_decoder(cli);
    if (d != NULL) decoder_look_ahead(d, upcoming_records_offer, &cli->upcoming);
    return d;
}

void cli_decoder_free(struct cli *cli, struct decoder *d)
{
    struct registry *own = d != NULL && shared_registry(cli) == NULL ? decoder_registry(d) : NULL;
    decoder_free(d);
    registry_free(own);
}
