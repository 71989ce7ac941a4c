#include "controller/cli/client/credentials.h"

#include <sys/stat.h>

#include "common/base/assert.h"
#include "common/env/small_file.h"
#include "common/security/sasl_message.h"

struct stored_credentials {
    struct credentials credentials;
    char password[SASL_PASSWORD_BYTES_MAX];
};

/* NULL if it is not given or empty, so that --user '' overrides the variable. */
static const char *text_option(const struct cli *cli, const char *option, const char *variable)
{
    const char *text = args_text(cli->args, option, cli_variable(cli, variable));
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

bool credentials_open(struct cli *cli)
{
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
    if (user == NULL || cli->credentials != NULL) return true;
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

int credentials_leave_input(struct cli *cli)
{
    const char *path = text_option(cli, "password-file", "FLOTILLA_PASSWORD_FILE");
    struct stat file, input;
    if (path == NULL || stat(path, &file) != 0 || fstat(cli->opts->in, &input) != 0 ||
        file.st_dev != input.st_dev || file.st_ino != input.st_ino || S_ISCHR(file.st_mode))
        return CLI_DONE;
    return cli_fail(cli, CLI_USAGE,
                    "standard input cannot hold both the password and the records; use "
                    "--password-file <(COMMAND)");
}

void credentials_close(struct cli *cli)
{
    if (cli->credentials == NULL) return;
    struct stored_credentials *stored =
        CONTAINER_OF(cli->credentials, struct stored_credentials, credentials);
    explicit_bzero(stored->password, sizeof stored->password);
}
