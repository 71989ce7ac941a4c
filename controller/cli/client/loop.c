#include "controller/cli/client/loop.h"

#include "common/base/order.h"

enum {
    FIRST_PAUSE_MS = 10,
    /* A pause that follows the one before by more than this begins another wait. */
    NEW_WAIT_MS = 5000,
};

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

/* A command thus ends at most a quarter later than what it waits for. */
void loop_pause(struct loop *l, uint64_t max_ms)
{
    uint64_t now_ms = loop_now_ms(l);
    if (l->paused_ms == 0 || now_ms - l->paused_ms > NEW_WAIT_MS) l->waiting_since_ms = now_ms;
    loop_sleep(l, min_u64(FIRST_PAUSE_MS + (now_ms - l->waiting_since_ms) / 4, max_ms));
    l->paused_ms = loop_now_ms(l);
}
