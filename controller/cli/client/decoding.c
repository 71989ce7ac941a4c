#include "controller/cli/client/decoding.h"

#include "controller/cli/client/relay.h"
#include "controller/decode/registry.h"

struct decoder *cli_decoder(struct cli *cli)
{
    if (cli->opts->relay != NULL) return decoder_new(cli->opts->relay->registry);
    struct registry_opts opts = {
        .url = args_text(cli->args, "registry", cli_variable(cli, "FLOTILLA_REGISTRY")),
        .credentials_file = args_text(cli->args, "registry-credentials", NULL),
        .ca_file = args_text(cli->args, "registry-ca", NULL),
    };
    if (opts.url == NULL || opts.url[0] == '\0') {
        if (opts.credentials_file == NULL && opts.ca_file == NULL) return decoder_new(NULL);
        cli_fail(cli, CLI_USAGE, "--registry-credentials and --registry-ca need --registry URL");
        return NULL;
    }
    struct registry *registry = registry_new(&opts);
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
