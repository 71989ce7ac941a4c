#include "controller/cli/commands/security/user_password.h"

#include <errno.h>
#include <termios.h>
#include <unistd.h>

/* Returns NULL, or what is wrong. */
static const char *read_line(int in, struct user_password *out)
{
    static const char too_long[] = "the password is longer than 1024 bytes";
    out->size_bytes = 0;
    for (;;) {
        char byte;
        ssize_t got = read(in, &byte, 1);
        if (got < 0 && errno == EINTR) continue;
        if (got < 0) return "cannot read the password from standard input";
        if (got == 0 || byte == '\n') break;
        if (byte == '\0') return "the password contains a NUL byte, which SASL cannot carry";
        if (out->size_bytes == sizeof out->text) return too_long;
        out->text[out->size_bytes++] = byte;
    }
    if (out->size_bytes > 0 && out->text[out->size_bytes - 1] == '\r') out->size_bytes--;
    if (out->size_bytes == 0) return "the password is empty; type it, or pipe it to standard input";
    return out->size_bytes > USER_PASSWORD_BYTES_MAX ? too_long : NULL;
}

static const char *prompt(struct cli *cli, const char *text, struct user_password *out)
{
    (void)fputs(text, cli->opts->err);
    (void)fflush(cli->opts->err);
    return read_line(cli->opts->in, out);
}

static const char *prompt_twice(struct cli *cli, const struct termios *saved,
                                struct user_password *out)
{
    struct termios silent = *saved;
    silent.c_lflag = (silent.c_lflag & ~(tcflag_t)ECHO) | ECHONL;
    if (tcsetattr(cli->opts->in, TCSAFLUSH, &silent) != 0)
        return "cannot turn off the terminal's echo";
    struct user_password again;
    const char *why = prompt(cli, "New password: ", out);
    if (why == NULL) why = prompt(cli, "Repeat the password: ", &again);
    if (why == NULL &&
        !slice_equal(slice_of(out->text, out->size_bytes), slice_of(again.text, again.size_bytes)))
        why = "the two passwords differ";
    explicit_bzero(&again, sizeof again);
    (void)tcsetattr(cli->opts->in, TCSAFLUSH, saved);
    return why;
}

int user_password_read(struct cli *cli, struct user_password *out)
{
    struct termios saved;
    bool is_terminal = tcgetattr(cli->opts->in, &saved) == 0;
    const char *why = is_terminal ? prompt_twice(cli, &saved, out) : read_line(cli->opts->in, out);
    return why == NULL ? CLI_DONE : cli_fail(cli, CLI_USAGE, "%s", why);
}
