#include "controller/cli/client/loop.h"

void loop_over(void *loop)
{
    struct loop *l = loop;
    l->is_over = true;
    l->stop(l->arg);
}

void loop_wait(struct loop *l)
{
    while (!l->is_over) l->run(l->arg);
    l->is_over = false;
}

static void on_turn(struct env_deferred *d)
{
    loop_over(CONTAINER_OF(d, struct loop, turn));
}

void loop_turn(struct loop *l)
{
    env_defer(l->env, &l->turn, on_turn);
    loop_wait(l);
}

static void on_timer(struct env_timer *t)
{
    loop_over(CONTAINER_OF(t, struct loop, timer));
}

void loop_sleep(struct loop *l, uint64_t delay_ms)
{
    loop_turn(l);
    env_timer_start(l->env, &l->timer, delay_ms, on_timer);
    loop_wait(l);
}
