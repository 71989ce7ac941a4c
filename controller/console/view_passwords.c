/* `flotilla user create` and `user password`, whose password comes from the request instead of
 * standard input. It is never an argument, so no message can quote it, and it is salted here, so it
 * is not relayed to another node. */
#include "controller/cli/commands/security/user_commands.h"
#include "controller/console/views.h"

static int with_password(struct cli *cli, const json_t *parameters,
                         int (*change)(struct cli *cli, const struct user_change *change))
{
    struct slice typed = show_string(json_object_get(parameters, "password"));
    struct user_password password = { .size_bytes = typed.n };
    const char *name = view_name(cli, parameters, "user");
    int result;
    if (name == NULL) {
        result = cli_fail(cli, CLI_USAGE, "the user must be a name");
    } else if (typed.n == 0 || typed.n > USER_PASSWORD_BYTES_MAX) {
        result = cli_fail(cli, CLI_USAGE, "the password must have 1 to %d bytes",
                          USER_PASSWORD_BYTES_MAX);
    } else {
        memcpy(password.text, typed.at, typed.n);
        result = change(cli, &(struct user_change){ .name = name, .password = &password });
    }
    explicit_bzero(&password, sizeof password);
    if (typed.n > 0) explicit_bzero((void *)typed.at, typed.n);
    return result;
}

int view_user_create(struct cli *cli, const json_t *parameters)
{
    return with_password(cli, parameters, user_create);
}

int view_user_password(struct cli *cli, const json_t *parameters)
{
    return with_password(cli, parameters, user_change_password);
}
