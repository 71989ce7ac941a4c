/* An ordinary run is one call across the bridge. A thread cannot watch its socket from there, so a
 * run that starts a wait goes on differently:
 *
 * 1. The loop creates an eventfd, and finishes the bridge's call early.
 * 2. The thread polls the eventfd and the socket.
 * 3. If the client closes the socket, the thread has the loop abandon the exchange.
 * 4. The loop signals the eventfd when the run ends. */
#include "broker/http/thread_transport.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/assert.h"

static struct thread_transport *owner_of(struct exchange_transport *transport)
{
    return CONTAINER_OF(transport, struct thread_transport, transport);
}

/* ---- on the event loop ---- */

static void begin_run(struct bridge_call *call)
{
    exchange_begin_run(CONTAINER_OF(call, struct thread_transport, call)->exchange);
}

static void abandon(struct bridge_call *call)
{
    exchange_abandon(CONTAINER_OF(call, struct thread_transport, call)->exchange);
    bridge_finish(call);
}

static bool on_wait(struct exchange_transport *transport)
{
    struct thread_transport *t = owner_of(transport);
    t->run_end = eventfd(0, EFD_CLOEXEC);
    if (t->run_end < 0) return false;
    bridge_finish(&t->call);
    return true;
}

static void on_run_end(struct exchange_transport *transport)
{
    struct thread_transport *t = owner_of(transport);
    const uint64_t one = 1;
    if (t->run_end < 0) {
        bridge_finish(&t->call);
        return;
    }
    ssize_t written = write(t->run_end, &one, sizeof one);
    ASSERT(written == sizeof one);
}

/* ---- on the connection's thread ---- */

static void watch_client(struct thread_transport *t)
{
    if (!http_request_await(t->request, t->run_end)) {
        t->call = (struct bridge_call){ .start = abandon };
        (void)bridge_run(t->bridge, &t->call); /* a stopped bridge means that all waits end */
    }
    uint64_t count;
    while (read(t->run_end, &count, sizeof count) < 0) ASSERT(errno == EINTR);
    close(t->run_end);
}

static bool run(struct exchange_transport *transport, struct exchange *x)
{
    struct thread_transport *t = owner_of(transport);
    t->exchange = x;
    t->run_end = -1;
    t->call = (struct bridge_call){ .start = begin_run };
    if (!bridge_run(t->bridge, &t->call)) return false;
    if (t->run_end >= 0) watch_client(t);
    return true;
}

static const char *header(struct exchange_transport *transport, const char *name)
{
    return http_request_header(owner_of(transport)->request, name);
}

static bool has_client(struct exchange_transport *transport)
{
    return http_request_has_client(owner_of(transport)->request);
}

static bool is_wanted(struct exchange_transport *transport)
{
    return !http_request_is_given_up(owner_of(transport)->request);
}

static bool reserve_response(struct exchange_transport *transport, size_t size_bytes)
{
    return http_request_reserve(owner_of(transport)->request, size_bytes);
}

struct thread_transport thread_transport_of(struct bridge *bridge,
                                            const struct http_request *request)
{
    return (struct thread_transport){
        .transport = { .header = header,
                       .run = run,
                       .on_wait = on_wait,
                       .on_run_end = on_run_end,
                       .has_client = has_client,
                       .is_wanted = is_wanted,
                       .reserve_response = reserve_response },
        .bridge = bridge,
        .request = request,
    };
}
