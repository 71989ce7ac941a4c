/* `flotilla user create` and `user password` for a caller that has no command line. Both return an
 * enum cli_exit, and print what the commands print. */
#ifndef FLOTILLA_CLI_USER_COMMANDS_H
#define FLOTILLA_CLI_USER_COMMANDS_H

#include "controller/cli/client/confirm.h"
#include "controller/cli/commands/security/user_password.h"

struct user_change {
    const char *name;
    const struct user_password *password; /* NULL: it is read from standard input */
    uint32_t iterations;                  /* 0: the default */
    bool keeps_existing;                  /* user_create succeeds if the user exists */
};

struct user_change user_change_of_arguments(const struct args *args);
int user_create(struct cli *cli, const struct user_change *change);
int user_change_password(struct cli *cli, const struct user_change *change);

extern const struct pin_kind user_pin_kind;

#endif
