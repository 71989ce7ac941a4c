/* Reads a new password without exposing it in the command line or on the screen. */
#ifndef FLOTILLA_CLI_USER_PASSWORD_H
#define FLOTILLA_CLI_USER_PASSWORD_H

#include "controller/cli/client/cli.h"

enum { USER_PASSWORD_BYTES_MAX = 1024 };

struct user_password {
    size_t size_bytes;
    char text[USER_PASSWORD_BYTES_MAX + 1]; /* one more, for the '\r' of a line end */
};

/* Prompts twice on a terminal; otherwise takes the first line of standard input. Returns an enum
 * cli_exit, and has printed the reason unless that is CLI_DONE. The caller wipes *out. */
int user_password_read(struct cli *cli, struct user_password *out);
/* The same for the secret of an access key, with one prompt. */
int user_password_read_secret(struct cli *cli, struct user_password *out);

#endif
