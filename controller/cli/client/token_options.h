/* The command's side of logins with a token, both at its own cluster and at a mirror's source. The
 * functions return false after printing an error. */
#ifndef FLOTILLA_CLI_TOKEN_OPTIONS_H
#define FLOTILLA_CLI_TOKEN_OPTIONS_H

#include "common/cloud/token_login.h"
#include "common/config/client_properties.h"
#include "controller/cli/client/cli.h"

/* What the command line says. Each text may be NULL. */
struct token_options {
    const char *url, *scope, *ca_path;
};

/* The options override the properties file. The result borrows from both, and from the arena. */
bool token_options_read(struct cli *cli, struct slice mechanism, const struct token_options *given,
                        const struct client_token *file, struct token_settings *out);
/* Gives env->cloud the proxy and the AWS identity, if the command itself needs them for that login. */
bool token_options_prepare(struct cli *cli, struct slice mechanism);
/* Waits for the first credential, within the command's timeout. If there is none, `err` says why. */
void token_options_await(struct cli *cli, const struct token_login *login, struct err *err);

#endif
