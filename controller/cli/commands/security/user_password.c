#include "controller/cli/commands/security/user_password.h"

#include <errno.h>
#include <termios.h>
#include <unistd.h>

#include "common/base/text_encoding.h"
#include "common/env/small_file.h"

static const char too_long[] = "the password is longer than 1024 bytes";

static const char not_text[] =
    "the password contains a NUL byte, or is UTF-16 without a byte order mark, or invalid UTF-16; save it as UTF-8";

/* Reads byte by byte, so that the next line is left for the next command. */
static const char *read_utf8_line(int in, uint8_t *raw, uint8_t *line, size_t room, size_t *n)
{
    struct text_decoder decoder = { 0 };
    struct slice undecoded = slice_of(raw, 0);
    for (size_t raw_n = 0; *n == 0 || line[*n - 1] != '\n';) {
        if (raw_n == room || *n + 4 > room) return too_long;
        ssize_t got = read(in, raw + raw_n, 1);
        if (got < 0 && errno != EINTR) return "cannot read the password from standard input";
        raw_n += got > 0;
        undecoded.n += got > 0;
        if (!text_decode(&decoder, &undecoded, got == 0, line, n)) return not_text;
        if (got == 0) break;
    }
    return NULL;
}

static const char *take_password(const struct small_file *line, struct user_password *out)
{
    size_t n = strcspn(line->text, "\n");
    if (n == 0) return "the password is empty; type it, or pipe it to standard input";
    if (n > USER_PASSWORD_BYTES_MAX) return too_long;
    memcpy(out->text, line->text, n);
    out->size_bytes = n;
    return NULL;
}

/* Returns NULL, or what is wrong. */
static const char *read_line(int in, struct user_password *out)
{
    uint8_t raw[4 * USER_PASSWORD_BYTES_MAX + 16], utf8[sizeof raw];
    size_t n = 0;
    struct small_file line = { 0 };
    const char *why = read_utf8_line(in, raw, utf8, sizeof raw, &n);
    if (why == NULL)
        why = small_file_decode(slice_of(utf8, n), "the password", &line, NULL) == STATUS_OK
                  ? take_password(&line, out)
                  : not_text;
    explicit_bzero(raw, sizeof raw);
    explicit_bzero(utf8, sizeof utf8);
    small_file_close(&line);
    return why;
}

static const char *prompt(struct cli *cli, const char *text, struct user_password *out)
{
    (void)fputs(text, cli->opts->err);
    (void)fflush(cli->opts->err);
    return read_line(cli->opts->in, out);
}

static const char *prompt_twice(struct cli *cli, struct user_password *out)
{
    struct user_password again;
    const char *why = prompt(cli, "New password: ", out);
    if (why == NULL) why = prompt(cli, "Repeat the password: ", &again);
    if (why == NULL &&
        !slice_equal(slice_of(out->text, out->size_bytes), slice_of(again.text, again.size_bytes)))
        why = "the two passwords differ";
    explicit_bzero(&again, sizeof again);
    return why;
}

static const char *prompt_for_secret(struct cli *cli, struct user_password *out)
{
    return prompt(cli, "Secret access key: ", out);
}

typedef const char *dialog_fn(struct cli *cli, struct user_password *out);

static const char *read_without_echo(struct cli *cli, dialog_fn *dialog, struct user_password *out)
{
    struct termios saved;
    if (tcgetattr(cli->opts->in, &saved) != 0) return read_line(cli->opts->in, out);
    struct termios silent = saved;
    silent.c_lflag = (silent.c_lflag & ~(tcflag_t)ECHO) | ECHONL;
    if (tcsetattr(cli->opts->in, TCSAFLUSH, &silent) != 0)
        return "cannot turn off the terminal's echo";
    const char *why = dialog(cli, out);
    (void)tcsetattr(cli->opts->in, TCSAFLUSH, &saved);
    return why;
}

int user_password_read(struct cli *cli, struct user_password *out)
{
    const char *why = read_without_echo(cli, prompt_twice, out);
    return why == NULL ? CLI_DONE : cli_fail(cli, CLI_USAGE, "%s", why);
}

int user_password_read_secret(struct cli *cli, struct user_password *out)
{
    if (read_without_echo(cli, prompt_for_secret, out) == NULL) return CLI_DONE;
    return cli_fail(cli, CLI_USAGE,
                    "cannot read the key's secret; type it, or pipe it to standard input");
}
