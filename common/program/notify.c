#include "common/program/notify.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/assert.h"

/* A starting server is usually ready within milliseconds, and its parent is waiting for that. */
enum { STARTING_CHECK_MS = 5, STARTING_CHECKS = 400, CHECK_MS = 1000 };

struct notifier {
    struct notifier_opts opts;
    int fd;
    struct sockaddr_un address;
    socklen_t address_bytes;
    struct env_timer timer;
    unsigned starting_checks_left;
    char last_sent[300];
};

static bool send_message(struct notifier *n, const char *message)
{
    return sendto(n->fd, message, strlen(message), MSG_NOSIGNAL, (struct sockaddr *)&n->address,
                  n->address_bytes) >= 0;
}

/* Every message repeats READY=1, so that one lost to a full socket is repaired by the next check. */
static void on_check(struct env_timer *t)
{
    struct notifier *n = CONTAINER_OF(t, struct notifier, timer);
    char reason[256] = "";
    char message[sizeof n->last_sent];
    bool is_ready = n->opts.is_ready(n->opts.owner, reason);
    reason[strcspn(reason, "\n")] = '\0';
    snprintf(message, sizeof message, "READY=1\nSTATUS=%s", is_ready ? "ready" : reason);
    if (strcmp(message, n->last_sent) != 0 && send_message(n, message))
        memcpy(n->last_sent, message, sizeof message);
    if (is_ready) n->starting_checks_left = 0;
    if (n->starting_checks_left > 0) n->starting_checks_left--;
    env_timer_start(n->opts.env, t, n->starting_checks_left > 0 ? STARTING_CHECK_MS : CHECK_MS,
                    on_check);
}

struct notifier *notifier_new(const struct notifier_opts *opts)
{
    const char *name = opts->socket_name;
    struct sockaddr_un address = { .sun_family = AF_UNIX };
    if (name == NULL || name[0] == '\0') return NULL;
    size_t name_bytes = strlen(name);
    bool is_valid = (name[0] == '/' || name[0] == '@') && name_bytes < sizeof address.sun_path;
    int fd = is_valid ? socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0) : -1;
    if (fd < 0) {
        TRACE_WARN(opts->env->trace, "cannot notify the service manager error=\"%s\"",
                   is_valid ? strerror(errno) : "NOTIFY_SOCKET is not a Unix socket address");
        return NULL;
    }
    memcpy(address.sun_path, name, name_bytes + 1);
    if (name[0] == '@') address.sun_path[0] = '\0'; /* the abstract namespace */

    struct notifier *n = malloc(sizeof *n);
    ASSERT(n != NULL);
    *n = (struct notifier){
        .opts = *opts,
        .fd = fd,
        .address = address,
        .address_bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + name_bytes),
        .starting_checks_left = STARTING_CHECKS,
    };
    env_timer_start(opts->env, &n->timer, 0, on_check);
    return n;
}

void notifier_stopping(struct notifier *n)
{
    if (n == NULL) return;
    env_timer_stop(n->opts.env, &n->timer);
    send_message(n, "STOPPING=1\nSTATUS=stopping");
}

void notifier_free(struct notifier *n)
{
    if (n == NULL) return;
    env_timer_stop(n->opts.env, &n->timer);
    close(n->fd);
    free(n);
}
