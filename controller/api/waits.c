#include "controller/api/waits.h"

#include "common/base/assert.h"
#include "controller/api/handlers.h"

static void finish(struct wait *w, enum status result)
{
    env_timer_stop(w->controller->env, &w->deadline);
    list_remove(&w->node);
    w->cb(w, result);
}

static void on_deadline(struct env_timer *t)
{
    struct wait *w = CONTAINER_OF(t, struct wait, deadline);
    finish(w, controller_leads(w->controller) ? STATUS_TIMED_OUT : STATUS_NOT_LEADER);
}

void wait_start(struct controller *c, struct wait *w, uint64_t timeout_ms)
{
    w->controller = c;
    w->deadline = (struct env_timer){ 0 };
    list_init(&w->node);
    list_push_back(&c->waits, &w->node);
    /* The leadership may have been lost in the very turn in which the command was committed. */
    env_timer_start(c->env, &w->deadline, controller_leads(c) ? timeout_ms : 0, on_deadline);
    reconciler_poke(c->reconciler); /* it may be true already */
}

/* Which are over is decided first: a callback may begin another wait. */
void waits_look(struct controller *c)
{
    struct list over;
    list_init(&over);
    LIST_FOR_EACH_SAFE(it, &c->waits)
    {
        struct wait *w = LIST_ENTRY(it, struct wait, node);
        if (!w->is_over(w)) continue;
        list_remove(it);
        list_push_back(&over, it);
    }
    while (!list_is_empty(&over)) finish(LIST_ENTRY(over.next, struct wait, node), STATUS_OK);
}

void waits_end(struct controller *c)
{
    struct list over;
    list_init(&over);
    list_splice_back(&over, &c->waits);
    while (!list_is_empty(&over))
        finish(LIST_ENTRY(over.next, struct wait, node), STATUS_NOT_LEADER);
}
