#include "controller/decode/helper_process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "controller/decode/clock.h"
#include "controller/decode/limits.h"
#include "controller/decode/scalar.h"

enum { EXIT_LOADER_FAILED = 127 };

/* ---- the process ---- */

/* The helper is installed beside the program that uses it. PATH is never searched. */
static int find_program(char path[PATH_MAX])
{
    ssize_t n = readlink("/proc/self/exe", path, PATH_MAX - sizeof HELPER_PROGRAM);
    if (n < 0) return errno;
    char *slash = memrchr(path, '/', (size_t)n);
    if (slash == NULL) return ENOENT;
    memcpy(slash + 1, HELPER_PROGRAM, sizeof HELPER_PROGRAM);
    return 0;
}

/* The helper inherits no descriptor, variable or signal handling. It has its own process group, so
 * that Ctrl-C reaches only the command. Returns an errno. */
static int spawn(char *path, int fd, pid_t *pid)
{
    char protocol[] = HELPER_PROTOCOL;
    char *arguments[] = { path, protocol, NULL }, *environment[] = { NULL };
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, fd, STDIN_FILENO);
    posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    posix_spawn_file_actions_adddup2(&files, STDOUT_FILENO, STDERR_FILENO);
    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                              POSIX_SPAWN_SETPGROUP);
    int error = posix_spawn(pid, path, &files, &attributes, arguments, environment);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    return error;
}

static bool start(struct helper_process *h, struct err *err)
{
    char path[PATH_MAX];
    int fds[2];
    int error = find_program(path);
    if (error == 0 && socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds) != 0) error = errno;
    if (error == 0) {
        error = spawn(path, fds[1], &h->pid);
        close(fds[1]);
        if (error != 0) close(fds[0]);
        h->fd = fds[0];
    }
    if (error == 0) return true;
    h->pid = 0;
    err_set(err,
            "cannot start " HELPER_PROGRAM
            " (%s); it must be installed in the same directory as %s",
            strerror(error), program_invocation_short_name);
    return false;
}

/* Returns the wait status. A process that has already ended keeps its own. */
static int stop(struct helper_process *h)
{
    int status = 0;
    kill(h->pid, SIGKILL);
    while (waitpid(h->pid, &status, 0) < 0 && errno == EINTR) continue;
    close(h->fd);
    h->pid = 0;
    return status;
}

/* Between calls, the socket becomes readable only when the helper closes it. */
void helper_process_reap(struct helper_process *h)
{
    if (h->pid != 0 && poll(&(struct pollfd){ .fd = h->fd, .events = POLLIN }, 1, 0) > 0) stop(h);
}

void helper_process_close(struct helper_process *h)
{
    if (h->pid != 0) stop(h);
    helper_batch_close(&h->batch);
}

static enum helper_result explain_end(int status, bool is_late, struct err *err)
{
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    if (code == HELPER_EXIT_USAGE || code == EXIT_LOADER_FAILED) {
        err_set(err, HELPER_PROGRAM " %s",
                code == HELPER_EXIT_USAGE ? "belongs to another version of Flotilla"
                                          : "cannot load its libraries; install libprotobuf");
        return HELPER_CALL_UNAVAILABLE;
    }
    if (is_late)
        err_set(err, HELPER_PROGRAM " did not respond within %d s", HELPER_WAIT_MS_MAX / 1000);
    else if (code == HELPER_EXIT_NO_MEMORY)
        err_set(err, HELPER_PROGRAM " reached its limit of %d MiB of memory",
                HELPER_MEMORY_BYTES_MAX >> 20);
    else if (code >= 0)
        err_set(err, HELPER_PROGRAM " failed with exit status %d", code);
    else if (WTERMSIG(status) == SIGPROF)
        err_set(err, HELPER_PROGRAM " reached its limit of %d s of CPU time",
                HELPER_CPU_MS_MAX / 1000);
    else
        err_set(err, HELPER_PROGRAM " was ended by signal %d", WTERMSIG(status));
    return HELPER_CALL_DIED;
}

/* ---- one call ---- */

/* Returns whether a transfer that returned `n` can go on, after waiting for the socket if needed. */
static bool can_go_on(int fd, ssize_t n, short event, int64_t until_ms)
{
    if (n >= 0) return n > 0;
    if (errno != EAGAIN && errno != EINTR) return false;
    int64_t left_ms = until_ms - monotonic_ms();
    return left_ms > 0 && poll(&(struct pollfd){ .fd = fd, .events = event }, 1, (int)left_ms) != 0;
}

/* Sends the parts together, so that the helper wakes only once. */
static bool send_all(int fd, struct iovec *parts, size_t parts_n, int64_t until_ms)
{
    while (parts_n > 0) {
        ssize_t n = sendmsg(fd, &(struct msghdr){ .msg_iov = parts, .msg_iovlen = parts_n },
                            MSG_DONTWAIT | MSG_NOSIGNAL);
        if (!can_go_on(fd, n, POLLOUT, until_ms)) return false;
        size_t sent = n > 0 ? (size_t)n : 0;
        for (; parts_n > 0 && sent >= parts->iov_len; parts++, parts_n--) sent -= parts->iov_len;
        if (parts_n > 0)
            *parts = (struct iovec){ (uint8_t *)parts->iov_base + sent, parts->iov_len - sent };
    }
    return true;
}

static bool receive_all(int fd, uint8_t *to, size_t size_bytes, int64_t until_ms)
{
    for (size_t done = 0; done < size_bytes;) {
        ssize_t n = recv(fd, to + done, size_bytes - done, MSG_DONTWAIT);
        if (!can_go_on(fd, n, POLLIN, until_ms)) return false;
        if (n > 0) done += (size_t)n;
    }
    return true;
}

static bool exchange(int fd, struct helper_batch *b, int64_t until_ms)
{
    uint8_t size[4];
    struct slice request = printer_text(&b->request);
    struct iovec parts[] = { { size, sizeof size }, { (void *)request.at, request.n } };
    scalar_store(request.n, size, sizeof size);
    if (!send_all(fd, parts, 2, until_ms) || !receive_all(fd, size, sizeof size, until_ms))
        return false;
    size_t response_bytes = scalar_unsigned(slice_of(size, sizeof size));
    uint8_t *response = printer_extend(&b->response, response_bytes);
    return response != NULL && receive_all(fd, response, response_bytes, until_ms);
}

enum helper_result helper_process_call(struct helper_process *h, const struct helper_call *call,
                                       const struct helper_batching *batching, struct slice *text,
                                       struct err *err)
{
    if (call->body[0].n + call->body[1].n > HELPER_REQUEST_BYTES_MAX) {
        err_set(err, "it is larger than %d MiB", HELPER_REQUEST_BYTES_MAX >> 20);
        return HELPER_CALL_REJECTED;
    }
    struct helper_batch *b = batching != NULL ? batching->batch : &h->batch;
    struct slice result = batching != NULL ? helper_batch_find(b, call) : SLICE_NULL;
    if (slice_is_null(result)) {
        if (h->pid == 0 && !start(h, err)) return HELPER_CALL_UNAVAILABLE;
        helper_batch_begin(b, call);
        if (batching != NULL && helper_batch_has_room(b)) batching->add_calls(batching->arg);
        int64_t until_ms = monotonic_ms() + HELPER_WAIT_MS_MAX;
        if (exchange(h->fd, b, until_ms)) result = helper_batch_find(b, call);
        if (slice_is_null(result)) {
            int status = stop(h);
            helper_batch_drop_results(b);
            h->was_interrupted =
                WIFSIGNALED(status) && (WTERMSIG(status) == SIGKILL || WTERMSIG(status) == SIGTERM);
            return explain_end(status, monotonic_ms() >= until_ms, err);
        }
    }
    *text = slice_after(result, 1);
    if (result.at[0] == HELPER_OK) return HELPER_CALL_OK;
    slice_to_text(*text, err->text, sizeof err->text);
    return HELPER_CALL_REJECTED;
}
