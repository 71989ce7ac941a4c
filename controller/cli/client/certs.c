#include "controller/cli/client/certs.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/tls/tls.h"
#include "controller/cli/client/command_config.h"
#include "controller/cli/client/revocations.h"

enum { PATH_BYTES_MAX = TLS_PATH_SIZE - sizeof "/cert.pem" };

/* NULL if it is not given or empty, so that --certs '' overrides the variable. */
static const char *path_option(const struct cli *cli, const char *option, const char *variable)
{
    const char *inherited = cli->command_config == NULL ? cli_variable(cli, variable) : NULL;
    const char *path = args_text(cli->args, option, inherited);
    return path != NULL && path[0] != '\0' ? path : NULL;
}

static void fill_settings(struct tls_settings *settings, const char *directory, const char *ca)
{
    struct tls_files *files = &settings->cluster;
    settings->mode = SECURE_REQUIRE;
    if (directory == NULL) {
        snprintf(files->ca, sizeof files->ca, "%s", ca != NULL ? ca : "");
        return;
    }
    snprintf(files->ca, sizeof files->ca, "%s/ca.pem", directory);
    snprintf(files->cert, sizeof files->cert, "%s/cert.pem", directory);
    snprintf(files->key, sizeof files->key, "%s/key.pem", directory);
    if (ca != NULL) snprintf(settings->listeners_ca, sizeof settings->listeners_ca, "%s", ca);
}

bool certs_open(struct cli *cli)
{
    const struct client_properties *file;
    if (!command_config_get(cli, &file)) return false;
    bool has_stores = file != NULL && file->uses_tls;
    const char *directory = path_option(cli, "certs", "FLOTILLA_CERTS");
    const char *ca = path_option(cli, "ca", "FLOTILLA_CA");
    struct err err;
    if (cli->opts->relay != NULL) return true; /* a relayed command opens no connection or file */
    if (cli->tls != NULL || (directory == NULL && ca == NULL && !has_stores)) return true;
    if ((directory != NULL && strlen(directory) > PATH_BYTES_MAX) ||
        (ca != NULL && strlen(ca) > PATH_BYTES_MAX)) {
        cli_fail(cli, CLI_USAGE, "the path of --certs or --ca is longer than %d bytes",
                 PATH_BYTES_MAX);
        return false;
    }
    struct tls_settings *settings = calloc(1, sizeof *settings);
    ASSERT(settings != NULL);
    fill_settings(settings, directory, ca);
    settings->skips_host_check = has_stores && file->skips_host_check;
    if (has_stores && !command_config_fill_tls(cli, &settings->cluster)) {
        free(settings);
        return false;
    }
    enum status s = tls_open(&(struct tls_opts){ .env = cli->opts->env, .settings = settings },
                             &cli->tls, &err);
    free(settings);
    if (s == STATUS_OK) {
        revocations_open(cli);
        return true;
    }
    command_config_name_stores(cli, &err);
    cli_fail(cli, CLI_USAGE, "cannot set up TLS: %s", err.text);
    return false;
}

bool certs_open_for_source(struct cli *cli)
{
    static const struct tls_settings plaintext = { .mode = SECURE_OFF };
    struct err err;
    if (!certs_open(cli)) return false;
    if (cli->opts->env->secure != NULL ||
        tls_open(&(struct tls_opts){ .env = cli->opts->env, .settings = &plaintext }, &cli->tls,
                 &err) == STATUS_OK)
        return true;
    cli_fail(cli, CLI_USAGE, "cannot set up TLS: %s", err.text);
    return false;
}

void certs_close(struct cli *cli)
{
    if (cli->tls == NULL) return;
    revocations_close(cli->opts->env);
    loop_turn(&cli->loop);
    tls_close(cli->tls, loop_over, &cli->loop);
    loop_wait(&cli->loop);
}
