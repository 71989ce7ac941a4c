#include "broker/handlers/catch_up.h"

#include "broker/context/context.h"
#include "broker/metadata/cluster_announcements.h"

enum { WAIT_MS = 2000, POLL_MS = 10 };

struct delayed_request {
    struct request *request;
    void (*handle)(struct request *take_r);
    struct env_timer poll;
};

static bool must_wait(const struct broker *b)
{
    return cluster_awaits_catch_up(b->cluster, env_now_ms(b->env), WAIT_MS);
}

static void on_poll(struct env_timer *t)
{
    struct delayed_request *d = CONTAINER_OF(t, struct delayed_request, poll);
    const struct broker *b = broker_of(d->request);
    if (must_wait(b)) {
        env_timer_start(b->env, t, POLL_MS, on_poll);
        return;
    }
    d->request->on_gone = NULL;
    d->handle(d->request);
}

static void on_gone(struct request *r)
{
    struct delayed_request *d = r->user;
    env_timer_stop(broker_of(r)->env, &d->poll);
    request_drop(r);
}

bool catch_up_delays(struct request *r, void (*handle)(struct request *take_r))
{
    const struct broker *b = broker_of(r);
    if (r->caller == NULL || !must_wait(b)) return false;
    struct delayed_request *d = arena_alloc(&r->arena, sizeof *d);
    if (d == NULL) return false;
    *d = (struct delayed_request){ .request = r, .handle = handle };
    r->user = d;
    r->on_gone = on_gone;
    env_timer_start(b->env, &d->poll, POLL_MS, on_poll);
    return true;
}
