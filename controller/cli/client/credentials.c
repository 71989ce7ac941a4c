#include "controller/cli/client/credentials.h"

#include <sys/stat.h>

#include "common/base/assert.h"
#include "common/env/small_file.h"
#include "common/security/sasl_message.h"
#include "controller/cli/client/command_config.h"

struct stored_credentials {
    struct credentials credentials;
    char password[SASL_PASSWORD_BYTES_MAX];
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
                 path, SASL_PASSWORD_BYTES_MAX);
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
    if (!principal_name_is_valid(user) || password.n == 0 || password.n > SASL_PASSWORD_BYTES_MAX) {
        cli_fail(cli, CLI_USAGE,
                 "--command-config: the user must be printable UTF-8 of 1 to %d bytes, and the "
                 "password must have 1 to %d bytes",
                 PRINCIPAL_NAME_MAX, SASL_PASSWORD_BYTES_MAX);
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

bool credentials_open(struct cli *cli)
{
    const struct client_properties *file;
    if (cli->credentials != NULL) return true;
    if (!command_config_get(cli, &file)) return false;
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
              "SCRAM-SHA-256 or SCRAM-SHA-512";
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
    static const char *const options[] = { "password-file", "command-config", "ca" };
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
    explicit_bzero(stored->password, sizeof stored->password);
}
