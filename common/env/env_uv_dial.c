/* Dialing                                             and when it fails
 * 1 dial_start     a literal is its own address       -
 * 2 on_looked_up   the name's addresses, in order     no such name: NOT_FOUND
 * 3 try_next       connect to the next one, with its  none left: REFUSED if any refused, else what
 *                  share of the time that is left     the last one said
 * 4 on_connected   the stream                         refused, unreachable: 3
 * 5 on_finished    the caller is called back, at the end of the turn
 * Any time: on_late gives the next address its turn, or ends with TIMED_OUT; dial_cancel ends with
 * CANCELED. */
#include <errno.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

struct dial {
    struct env_uv *u;
    struct env_dial *asked;
    struct env_uv_lookup *lookup;
    struct env_ip ips[LOOKUP_IPS_MAX];
    size_t ip_count, ip_next;
    uint64_t end_us;
    struct env_timer late;
    struct env_uv_stream *stream; /* connecting or connected; NULL = none */
    bool is_finished, was_refused;
    enum status result;
    struct env_deferred finished;
};

static void try_next(struct dial *op);

static void close_stream(struct dial *op)
{
    if (op->stream != NULL) env_stream_close(&op->stream->stream);
    op->stream = NULL;
}

static void on_finished(struct env_deferred *d)
{
    struct dial *op = CONTAINER_OF(d, struct dial, finished);
    struct env_dial *asked = op->asked;
    enum status result = op->result;
    struct env_stream *stream = result == STATUS_OK ? &op->stream->stream : NULL;
    asked->backend = NULL;
    free(op);
    asked->cb(asked, result, stream);
}

static void dial_finish(struct dial *op, enum status result)
{
    ASSERT(!op->is_finished);
    op->is_finished = true;
    op->result = result;
    env_timer_stop(&op->u->env, &op->late);
    if (op->lookup != NULL) env_uv_lookup_cancel(op->lookup);
    op->lookup = NULL;
    if (result != STATUS_OK) close_stream(op);
    env_defer(&op->u->env, &op->finished, on_finished);
}

static void note_failure(struct dial *op, enum status result)
{
    op->result = result;
    op->was_refused = op->was_refused || result == STATUS_REFUSED;
    close_stream(op);
}

static void on_late(struct env_timer *t)
{
    struct dial *op = CONTAINER_OF(t, struct dial, late);
    bool is_last = op->ip_next >= op->ip_count || env_now_us(&op->u->env) >= op->end_us;
    if (op->stream == NULL || is_last) {
        dial_finish(op, STATUS_TIMED_OUT);
        return;
    }
    note_failure(op, STATUS_TIMED_OUT);
    try_next(op);
}

static void on_connected(uv_poll_t *poll, int poll_error, int events)
{
    struct dial *op = poll->data;
    int error = 0;
    socklen_t size = sizeof error;
    uv_poll_stop(poll);
    if (getsockopt(op->stream->socket.fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
    if (error == 0) {
        env_uv_stream_connected(op->stream);
        dial_finish(op, STATUS_OK);
        return;
    }
    note_failure(op, env_uv_status_of_dial(-error));
    try_next(op);
}

/* Starts connecting; false if the kernel says no at once (no route, no such family). */
static bool connect_to(struct dial *op, const struct env_ip *ip)
{
    struct sockaddr_storage to;
    socklen_t size = env_uv_sockaddr_of(ip, op->asked->to.port, &to);
    int fd = socket(to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    op->stream = fd >= 0 ? env_uv_stream_new(op->u, fd) : NULL;
    if (op->stream == NULL) {
        note_failure(op, STATUS_UNREACHABLE);
        return false;
    }
    if (connect(fd, (struct sockaddr *)&to, size) != 0 && errno != EINPROGRESS) {
        note_failure(op, env_uv_status_of_dial(-errno));
        return false;
    }
    op->stream->poll.data = op;
    ASSERT(uv_poll_start(&op->stream->poll, UV_WRITABLE, on_connected) == 0);
    return true;
}

static void try_next(struct dial *op)
{
    while (op->ip_next < op->ip_count) {
        uint64_t now_us = env_now_us(&op->u->env);
        uint64_t left_us = op->end_us > now_us ? op->end_us - now_us : 0;
        size_t ips_left = op->ip_count - op->ip_next;
        if (!connect_to(op, &op->ips[op->ip_next++])) continue;
        env_timer_start_us(&op->u->env, &op->late, left_us / ips_left, on_late);
        return;
    }
    dial_finish(op, op->was_refused ? STATUS_REFUSED : op->result);
}

static void on_looked_up(void *arg, enum status result, const struct env_ip *ips, size_t n)
{
    struct dial *op = arg;
    op->lookup = NULL;
    if (result != STATUS_OK) {
        dial_finish(op, result);
        return;
    }
    memcpy(op->ips, ips, n * sizeof *ips);
    op->ip_count = n;
    try_next(op);
}

void env_uv_dial_start(struct env *env, struct env_dial *d)
{
    struct dial *op = calloc(1, sizeof *op);
    ASSERT(op != NULL);
    op->u = env_uv_of(env);
    op->asked = d;
    op->result = STATUS_UNREACHABLE;
    op->end_us = env_now_us(env) + d->timeout_ms * 1000;
    d->backend = op;
    if (env_uv_ip_of_text(d->to.host, &op->ips[0])) {
        op->ip_count = 1;
        try_next(op);
        return;
    }
    env_timer_start(env, &op->late, d->timeout_ms, on_late);
    op->lookup = env_uv_lookup_start(op->u, d->to.host, on_looked_up, op);
}

void env_uv_dial_cancel(struct env *env, struct env_dial *d)
{
    struct dial *op = d->backend;
    if (op != NULL && !op->is_finished) dial_finish(op, STATUS_CANCELED);
}
