#include "controller/cli/client/user_token.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/cloud/identity_response.h"
#include "common/config/address.h"
#include "common/env/small_file.h"
#include "controller/cli/client/command_config.h"

enum { POLL_MS = 10, OPAQUE_LIFETIME_MS = 120000 };

struct user_token {
    struct token_source source;
    struct cli *cli;
    const char *path, *command;
    bool has_tls;
    /* By the wall clock, which also counts the time that a laptop sleeps. */
    int64_t reload_ms, expiry_ms;
    char token[LIMIT_IDENTITY_TOKEN_BYTES + 1];
};

/* ---- text ---- */

static struct slice without_word(struct slice text, const char *word)
{
    size_t n = strlen(word);
    if (text.n >= n && strncasecmp((const char *)text.at, word, n) == 0)
        text = slice_after(text, n);
    return slice_trim(text);
}

const char *user_token_parse(struct slice text, struct arena *arena, const char **why)
{
    json_t *json = json_loadb((const char *)text.at, text.n, JSON_DECODE_ANY, NULL);
    const json_t *member = json_is_string(json) ? json : json_object_get(json, "access_token");
    if (member == NULL) member = json_object_get(json, "accessToken"); /* Azure's CLI */
    if (json != NULL) text = show_string(member);
    text = without_word(without_word(slice_trim(text), "Authorization:"), "Bearer ");
    *why = NULL;
    if (json != NULL && !json_is_string(member))
        *why = "is JSON without an access_token, so the sign-in has probably failed";
    else if (text.n == 0)
        *why = "is empty";
    else if (text.n > LIMIT_IDENTITY_TOKEN_BYTES)
        *why = "is longer than a token's limit of 32 KiB";
    else if (!identity_is_token(text))
        *why = "has several lines or words, or is not ASCII; it must be only the token";
    const char *token = *why == NULL ? arena_text(arena, text) : NULL;
    json_decref(json);
    return token;
}

/* ---- loading ---- */

static bool await_exit(const struct cli *cli, pid_t pid, int output, struct err *err)
{
    struct env *env = cli->opts->env;
    uint64_t until_us = env_clock_us(env) + cli->timeout_ms * 1000;
    int status = 0;
    while (waitpid(pid, &status, WNOHANG) == 0) {
        bool is_late = env_clock_us(env) > until_us;
        if (is_late || lseek(output, 0, SEEK_CUR) > SMALL_FILE_BYTES_MAX) {
            kill(getpgid(pid) == pid ? -pid : pid, SIGKILL);
            waitpid(pid, NULL, 0);
            err_set(err, "the command %s",
                    is_late ? "did not finish within --timeout" : "prints more than 1 MiB");
            return false;
        }
        poll(NULL, 0, POLL_MS);
    }
    if (WIFSIGNALED(status)) err_set(err, "the command got the signal %d", WTERMSIG(status));
    if (WIFEXITED(status)) err_set(err, "the command exited with status %d", WEXITSTATUS(status));
    return status == 0;
}

static bool has_terminal(void)
{
    int terminal = open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (terminal >= 0) close(terminal);
    return terminal >= 0;
}

/* The command keeps standard error and the terminal, to prompt the user. Standard input may hold
 * records. Its output is not a pipe, which a browser that it starts would keep open. Without a
 * terminal it gets a process group of its own, so that a timeout also ends its children. */
static enum status run_command(const struct user_token *t, struct small_file *out, struct err *err)
{
    char *const argv[] = { (char[]){ "sh" }, (char[]){ "-c" }, (char *)t->command, NULL };
    char path[32];
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    pid_t pid = 0;
    int output = memfd_create("token", MFD_CLOEXEC), error = output < 0 ? errno : 0;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    posix_spawn_file_actions_adddup2(&files, fileno(t->cli->opts->err), STDERR_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawnattr_init(&attributes);
    if (!has_terminal()) posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
    if (error == 0) error = posix_spawn(&pid, "/bin/sh", &files, &attributes, argv, environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    if (error != 0) err_set(err, "cannot run the command: %s", strerror(error));
    snprintf(path, sizeof path, "/proc/self/fd/%d", output);
    enum status s = error == 0 && await_exit(t->cli, pid, output, err)
                        ? small_file_read(t->cli->opts->env, path, SMALL_FILE_PUBLIC, out, err)
                        : STATUS_INVALID;
    if (output >= 0) close(output);
    return s;
}

/* A failure leaves the previous token in place. */
static bool load(struct user_token *t, struct err *err)
{
    struct env *env = t->cli->opts->env;
    struct small_file file = { 0 };
    struct arena arena;
    const char *token = NULL, *why = NULL;
    arena_init(&arena, SIZE_MAX);
    if ((t->path != NULL ? small_file_read(env, t->path, SMALL_FILE_PUBLIC, &file, err)
                         : run_command(t, &file, err)) == STATUS_OK)
        token = user_token_parse(slice_of(file.text, file.size_bytes), &arena, &why);
    if (why != NULL) err_set(err, "%s %s", t->path != NULL ? t->path : "the output", why);
    int64_t now_ms = env_wall_ms(env);
    if (token != NULL) {
        double expiry_s = identity_token_expiry_s(token);
        t->expiry_ms = expiry_s > 0 && expiry_s < UINT32_MAX ? (int64_t)(expiry_s * 1000)
                                                             : now_ms + OPAQUE_LIFETIME_MS;
        snprintf(t->token, sizeof t->token, "%s", token);
    } else {
        err_wrap(err, t->path != NULL ? "--token-file" : "--token-command");
    }
    t->reload_ms = now_ms + (t->expiry_ms - now_ms) / 2;
    small_file_close(&file);
    arena_close(&arena);
    return token != NULL;
}

static const char *get(struct token_source *source, const char *host, struct err *err)
{
    struct user_token *t = CONTAINER_OF(source, struct user_token, source);
    struct config_address server = { 0 };
    int64_t now_ms = env_wall_ms(t->cli->opts->env);
    snprintf(server.host, sizeof server.host, "%s", host);
    if (!t->has_tls && !config_address_is_loopback(&server)) {
        err_set(err, "a token needs TLS beyond loopback; pass --ca FILE");
        return NULL;
    }
    /* The provider may be down for a moment, or the file may be half written. */
    return now_ms < t->reload_ms || load(t, err) || now_ms < t->expiry_ms ? t->token : NULL;
}

struct token_source *user_token_open(struct cli *cli, const char *path, const char *command)
{
    struct user_token *t = arena_alloc(&cli->arena, sizeof *t);
    struct err err;
    ASSERT(t != NULL && (path == NULL) != (command == NULL));
    ASSERT(cli->opts->relay == NULL); /* the console must never run a command or read a file */
    *t = (struct user_token){
        .source.get = get, .cli = cli, .path = path, .command = command, .has_tls = cli->tls != NULL
    };
    if (path != NULL) command_config_warn_if_exposed(cli, path);
    if (load(t, &err)) return &t->source;
    cli_fail(cli, CLI_USAGE, "%s", err.text);
    return NULL;
}
