#include "controller/cli/client/credentials.h"

#include <sys/stat.h>

#include "common/base/assert.h"
#include "common/env/small_file.h"
#include "common/security/sasl_message.h"
#include "controller/cli/client/command_config.h"
#include "controller/cli/client/token_options.h"
#include "controller/cli/client/user_token.h"

struct stored_credentials {
    struct credentials credentials;
    char password[SASL_CLIENT_PASSWORD_BYTES_MAX];
};

/* NULL if it is not given or empty, so that --user '' overrides the variable. */
static const char *text_option(const struct cli *cli, const char *option, const char *variable)
{
    bool is_inherited = cli->command_config == NULL || strcmp(option, "password-file") == 0;
    const char *text =
        args_text(cli->args, option, is_inherited ? cli_variable(cli, variable) : NULL);
    return text != NULL && text[0] != '\0' ? text : NULL;
}

/* The password is the first line of the file, as for flotilla user create. */
static bool read_password(struct cli *cli, const char *path, struct stored_credentials *out)
{
    struct small_file file;
    struct err err;
    if (small_file_read(cli->opts->env, path, SMALL_FILE_SECRET, &file, &err) != STATUS_OK) {
        cli_fail(cli, CLI_USAGE, "--password-file: %s", err.text);
        return false;
    }
    size_t n = strcspn(file.text, "\n");
    bool fits = n > 0 && n <= sizeof out->password;
    if (fits)
        out->credentials.password = slice_of(memcpy(out->password, file.text, n), n);
    else
        cli_fail(cli, CLI_USAGE, "--password-file: the first line of %s must have 1 to %d bytes",
                 path, SASL_CLIENT_PASSWORD_BYTES_MAX);
    small_file_close(&file);
    return fits;
}

static const char *check_options(const struct cli *cli, const char *user, const char *path)
{
    if (user == NULL)
        return args_has(cli->args, "password-file") || args_has(cli->args, "sasl-mechanism")
                   ? "--password-file and --sasl-mechanism need --user"
                   : NULL;
    if (path == NULL) return "--user needs --password-file FILE, or $FLOTILLA_PASSWORD_FILE";
    return principal_name_is_valid(slice_of_text(user))
               ? NULL
               : "--user must be printable UTF-8 of at most 255 bytes";
}

static bool take_from_file(struct cli *cli, const struct client_properties *file)
{
    struct slice user = slice_of_text(file->user), password = slice_of_text(file->password);
    if (!principal_name_is_valid(user) || password.n == 0 ||
        password.n > SASL_CLIENT_PASSWORD_BYTES_MAX) {
        cli_fail(cli, CLI_USAGE,
                 "--command-config: the user must be printable UTF-8 of 1 to %d bytes, and the "
                 "password must have 1 to %d bytes",
                 PRINCIPAL_NAME_MAX, SASL_CLIENT_PASSWORD_BYTES_MAX);
        return false;
    }
    struct stored_credentials *stored = arena_alloc(&cli->arena, sizeof *stored);
    ASSERT(stored != NULL);
    enum auth_method method =
        auth_method_of(slice_of_text(args_text(cli->args, "sasl-mechanism", file->mechanism)));
    stored->credentials = (struct credentials){
        .user = user,
        .password = password,
        .mechanism = method == AUTH_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512,
        .uses_plain = method == AUTH_PLAIN,
    };
    cli->credentials = &stored->credentials;
    return true;
}

/* The client id and secret. The environment's password file belongs to no client of a properties file. */
static bool read_client(struct cli *cli, const struct client_token *file,
                        struct stored_credentials *out)
{
    const char *user = text_option(cli, "user", "FLOTILLA_USER");
    const char *path = user != NULL ? text_option(cli, "password-file", "FLOTILLA_PASSWORD_FILE")
                                    : args_text(cli->args, "password-file", NULL);
    out->credentials.user = slice_of_text(user != NULL ? user : file->client_id);
    out->credentials.password = slice_of_text(file->client_secret);
    return path == NULL || read_password(cli, path, out);
}

static bool open_token_login(struct cli *cli, struct slice mechanism,
                             const struct client_token *file)
{
    const struct token_options given = {
        .url = text_option(cli, "oauth-url", "FLOTILLA_OAUTH_URL"),
        .scope = text_option(cli, "oauth-scope", "FLOTILLA_OAUTH_SCOPE"),
        .ca_path = text_option(cli, "oauth-ca", "FLOTILLA_OAUTH_CA")
    };
    /* As with PLAIN, a properties file is taken at its word, after a warning. */
    struct token_login_opts opts = { .mechanism = mechanism,
                                     .allows_cleartext = given.url == NULL };
    struct stored_credentials *stored = arena_alloc(&cli->arena, sizeof *stored);
    struct err err;
    ASSERT(stored != NULL);
    if (!read_client(cli, file, stored) ||
        !token_options_read(cli, mechanism, &given, file, &opts.settings) ||
        !token_options_prepare(cli, mechanism))
        return false;
    opts.client_id = stored->credentials.user;
    opts.client_secret = stored->credentials.password;
    if (cli->tls == NULL &&
        (file->mechanism == NULL || slice_equal_text(mechanism, MECHANISM_MSK_IAM)))
        err_set(&err, "a login with a token needs TLS; pass --ca FILE");
    else
        stored->credentials.token = token_login_new(cli->opts->env, &opts, &err);
    if (stored->credentials.token == NULL) {
        cli_fail(cli, CLI_USAGE, "%s", err.text);
        return false;
    }
    cli->credentials = &stored->credentials;
    token_options_await(cli, cli->credentials->token, &cli->credentials->rejection);
    return true;
}

static struct slice wanted_mechanism(const struct cli *cli, const struct client_token *file)
{
    const char *named = text_option(cli, "sasl-mechanism", "FLOTILLA_SASL_MECHANISM");
    bool has_url = text_option(cli, "oauth-url", "FLOTILLA_OAUTH_URL") != NULL;
    return slice_of_text(named != NULL ? named : has_url ? MECHANISM_OAUTH : file->mechanism);
}

/* Each of these options selects a login. One on the command line replaces those of the profile and of
 * the environment. */
static const char *login_option(const struct cli *cli, const char *option, const char *variable)
{
    static const char *const logins[] = { "token-file", "token-command", "user", "oauth-url" };
    for (size_t i = 0; i < sizeof logins / sizeof *logins; i++)
        if (args_text(cli->args, logins[i], "")[0] != '\0' && !args_has(cli->args, option))
            return NULL;
    return text_option(cli, option, variable);
}

static bool open_user_token(struct cli *cli, const char *path, const char *command)
{
    if ((path != NULL && command != NULL) || login_option(cli, "user", "FLOTILLA_USER") != NULL ||
        login_option(cli, "oauth-url", "FLOTILLA_OAUTH_URL") != NULL ||
        args_has(cli->args, "password-file") ||
        strcmp(args_text(cli->args, "sasl-mechanism", MECHANISM_OAUTH), MECHANISM_OAUTH) != 0) {
        cli_fail(cli, CLI_USAGE,
                 "the options or variables name several logins; use only --token-file, only "
                 "--token-command, or --user with its options");
        return false;
    }
    struct token_source *source = user_token_open(cli, path, command);
    if (source == NULL) return false;
    struct stored_credentials *stored = arena_alloc(&cli->arena, sizeof *stored);
    ASSERT(stored != NULL);
    stored->credentials =
        (struct credentials){ .token = token_login_of_source(cli->opts->env, source) };
    cli->credentials = &stored->credentials;
    return true;
}

bool credentials_open(struct cli *cli)
{
    const struct client_properties *file;
    if (cli->credentials != NULL) return true;
    if (!command_config_get(cli, &file)) return false;
    const char *token_path = login_option(cli, "token-file", "FLOTILLA_TOKEN_FILE");
    const char *command = login_option(cli, "token-command", "FLOTILLA_TOKEN_COMMAND");
    if (token_path != NULL || command != NULL) return open_user_token(cli, token_path, command);
    const struct client_token none = { 0 }, *token = file != NULL ? &file->token : &none;
    struct slice wanted = wanted_mechanism(cli, token);
    if (mechanism_uses_token(wanted)) return open_token_login(cli, wanted, token);
    if (args_has(cli->args, "oauth-scope") || args_has(cli->args, "oauth-ca") ||
        args_text(cli->args, "oauth-url", "")[0] != '\0') {
        cli_fail(cli, CLI_USAGE,
                 "the --oauth options need --oauth-url and the mechanism OAUTHBEARER");
        return false;
    }
    if (file != NULL && file->user != NULL && !args_has(cli->args, "user") &&
        !args_has(cli->args, "password-file"))
        return take_from_file(cli, file);
    const char *user = text_option(cli, "user", "FLOTILLA_USER");
    const char *path = text_option(cli, "password-file", "FLOTILLA_PASSWORD_FILE");
    const char *mechanism = text_option(cli, "sasl-mechanism", "FLOTILLA_SASL_MECHANISM");
    const char *why = check_options(cli, user, path);
    enum auth_method method = auth_method_of(slice_of_text(mechanism));
    if (mechanism != NULL && method != AUTH_SCRAM_SHA_256 && method != AUTH_SCRAM_SHA_512)
        why = "the SASL mechanism of the profile or of $FLOTILLA_SASL_MECHANISM must be "
              "SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM";
    if (why != NULL) {
        cli_fail(cli, CLI_USAGE, "%s", why);
        return false;
    }
    if (user == NULL) return true;
    struct stored_credentials *stored = arena_alloc(&cli->arena, sizeof *stored);
    ASSERT(stored != NULL);
    bool wants_256 = method == AUTH_SCRAM_SHA_256;
    stored->credentials =
        (struct credentials){ .user = slice_of_text(user),
                              .mechanism = wants_256 ? SCRAM_SHA_256 : SCRAM_SHA_512,
                              .may_switch_mechanism = mechanism == NULL };
    if (!read_password(cli, path, stored)) return false;
    cli->credentials = &stored->credentials;
    return true;
}

static bool is_input(const struct cli *cli, const char *path)
{
    struct stat file, input;
    return path != NULL && stat(path, &file) == 0 && fstat(cli->opts->in, &input) == 0 &&
           file.st_dev == input.st_dev && file.st_ino == input.st_ino && !S_ISCHR(file.st_mode);
}

int credentials_leave_input(struct cli *cli)
{
    static const char *const options[] = { "password-file", "command-config", "ca", "oauth-ca",
                                           "token-file" };
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        const char *inherited = i == 0 ? cli_variable(cli, "FLOTILLA_PASSWORD_FILE") : NULL;
        if (is_input(cli, args_text(cli->args, options[i], inherited)))
            return cli_fail(cli, CLI_USAGE,
                            "standard input cannot hold both the records and --%s; use --%s "
                            "<(COMMAND)",
                            options[i], options[i]);
    }
    return CLI_DONE;
}

void credentials_close(struct cli *cli)
{
    if (cli->credentials == NULL) return;
    struct stored_credentials *stored =
        CONTAINER_OF(cli->credentials, struct stored_credentials, credentials);
    token_login_free(stored->credentials.token);
    explicit_bzero(stored->password, sizeof stored->password);
}
