#include "controller/cli/dev/server.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/slice.h"

enum { EXIT_CANNOT_RUN = 127, NOTIFY_VARIABLE_SIZE = 128 };

void server_init(struct server *s, const char *program)
{
    *s = (struct server){ .program = program, .notify_fd = -1 };
}

void server_close(struct server *s)
{
    ASSERT(s->pid == 0);
    for (size_t i = 0; i < s->settings_n; i++) free(s->settings[i]);
    if (s->notify_fd >= 0) close(s->notify_fd);
}

void server_set(struct server *s, const char *format, ...)
{
    char *setting = NULL;
    va_list list;
    va_start(list, format);
    int length = vasprintf(&setting, format, list);
    va_end(list);
    ASSERT(length >= 0 && s->settings_n < SERVER_SETTINGS_MAX);
    size_t key_bytes = strcspn(setting, "=") + 1;
    size_t i = 0;
    while (i < s->settings_n && strncmp(s->settings[i], setting, key_bytes) != 0) i++;
    if (i == s->settings_n) s->settings_n++;
    free(s->settings[i]);
    s->settings[i] = setting;
}

static bool find_own_directory(const char *program, char directory[PATH_MAX], struct err *err)
{
    memset(directory, 0, PATH_MAX);
    ssize_t length = readlink("/proc/self/exe", directory, PATH_MAX - 1);
    char *slash = length > 0 ? strrchr(directory, '/') : NULL;
    if (slash == NULL) {
        err_set(err, "cannot find %s, because /proc is not mounted", program);
        return false;
    }
    *slash = '\0';
    return true;
}

static bool find_program(const char *program, char path[PATH_MAX], struct err *err)
{
    char directory[PATH_MAX];
    if (!find_own_directory(program, directory, err)) return false;
    if (snprintf(path, PATH_MAX, "%s/%s", directory, program) < PATH_MAX && access(path, X_OK) == 0)
        return true;
    err_set(err, "cannot run %s: %s; install it in the same directory as flotilla", path,
            strerror(errno));
    return false;
}

/* Binding without a name makes the kernel choose one in the abstract namespace. */
static bool open_notify_socket(struct server *s, char variable[NOTIFY_VARIABLE_SIZE],
                               struct err *err)
{
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    socklen_t address_bytes = sizeof address;
    s->notify_fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (s->notify_fd < 0 ||
        bind(s->notify_fd, (struct sockaddr *)&address, sizeof address.sun_family) != 0 ||
        getsockname(s->notify_fd, (struct sockaddr *)&address, &address_bytes) != 0) {
        err_set(err, "cannot create a socket for the status of %s: %s", s->program,
                strerror(errno));
        return false;
    }
    snprintf(variable, NOTIFY_VARIABLE_SIZE, "NOTIFY_SOCKET=@%s", address.sun_path + 1);
    return true;
}

/* The environment without the variables that have one of these prefixes, and with those of `added`. */
static char **child_environment(char *const *environment, const char *const *prefixes,
                                char *const *added, size_t added_n)
{
    size_t n = 0;
    while (environment[n] != NULL) n++;
    char **out = (char **)calloc(n + added_n + 1, sizeof *out);
    ASSERT(out != NULL);
    memcpy((void *)out, (const void *)added, added_n * sizeof *out);
    for (size_t i = 0, kept = added_n; i < n; i++) {
        const char *const *prefix = prefixes;
        while (*prefix != NULL && !slice_has_prefix(slice_of_text(environment[i]), *prefix))
            prefix++;
        if (*prefix == NULL) out[kept++] = environment[i];
    }
    return out;
}

_Noreturn static void run_child(pid_t parent, char *const *argv, char *const *environment)
{
    sigset_t none;
    sigemptyset(&none);
    sigprocmask(SIG_SETMASK, &none, NULL);
    setsid();
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() == parent) execve(argv[0], argv, environment);
    _exit(EXIT_CANNOT_RUN);
}

static bool spawn(struct server *s, char *const *argv, char **take_environment, struct err *err)
{
    pid_t parent = getpid();
    pid_t pid = fork();
    if (pid == 0) run_child(parent, argv, take_environment);
    if (pid < 0) err_set(err, "cannot start %s: %s", s->program, strerror(errno));
    if (pid > 0) s->pid = pid;
    free((void *)take_environment);
    return pid > 0;
}

bool server_start(struct server *s, char *const *environment, struct err *err)
{
    static const char *const dropped[] = { "FLOTILLA_", "KAFKA_", "NOTIFY_SOCKET=", NULL };
    char path[PATH_MAX];
    char notify_variable[NOTIFY_VARIABLE_SIZE];
    char set_flag[] = "--set";
    char config_flag[] = "--config";
    char *argv[(2 * SERVER_SETTINGS_MAX) + 4] = { path };
    if (!find_program(s->program, path, err) || !open_notify_socket(s, notify_variable, err))
        return false;
    for (size_t i = 0; i < s->settings_n; i++) {
        argv[(2 * i) + 1] = set_flag;
        argv[(2 * i) + 2] = s->settings[i];
    }
    if (s->config_file != NULL) {
        argv[(2 * s->settings_n) + 1] = config_flag;
        argv[(2 * s->settings_n) + 2] = (char *)s->config_file;
    }
    char *added[] = { notify_variable };
    return spawn(s, argv, child_environment(environment, dropped, added, 1), err);
}

bool server_start_shell(struct server *s, const char *command, char *const *environment,
                        struct err *err)
{
    static const char *const dropped[] = { "FLOTILLA_",
                                           "AWS_ENDPOINT_URL_SQS=", "NOTIFY_SOCKET=", NULL };
    char shell[] = "/bin/sh";
    char flag[] = "-c";
    /* Standard output is reserved for the addresses, which a test may parse. */
    char prelude[] = "PATH=$0:$PATH exec /bin/sh -ec \"$1\" --init </dev/null >&2";
    char directory[PATH_MAX];
    char *argv[] = { shell, flag, prelude, directory, (char *)command, NULL };
    return find_own_directory("flotilla", directory, err) &&
           spawn(s, argv, child_environment(environment, dropped, s->settings, s->settings_n), err);
}

void server_signal(const struct server *s, int signal_number)
{
    /* The process group does not exist until the child has called setsid. */
    if (s->pid != 0 && kill(-s->pid, signal_number) != 0) kill(s->pid, signal_number);
}

void server_read_status(struct server *s)
{
    static const char key[] = "STATUS=";
    char message[512];
    ssize_t length = 0;
    while (s->notify_fd >= 0 && (length = recv(s->notify_fd, message, sizeof message - 1, 0)) > 0) {
        message[length] = '\0';
        const char *status = strstr(message, key);
        if (status != NULL) snprintf(s->status, sizeof s->status, "%s", status + strlen(key));
    }
}

bool server_is_ready(const struct server *s)
{
    return s->pid != 0 && strcmp(s->status, "ready") == 0;
}

void server_reap(struct server *s)
{
    if (s->pid != 0 && waitpid(s->pid, &s->wait_status, WNOHANG) == s->pid) s->pid = 0;
}
