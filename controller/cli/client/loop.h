/* loop -- straight code over an event loop: a tool does one thing after the other, so it starts
 * something, waits for its callback, and goes on.
 *
 *     loop_turn(loop);                      time moves on to now
 *     ask_start(client, &ask);              its callback calls loop_over(loop)
 *     loop_wait(loop);                      returns after that
 *
 * owner   the program. Never used from inside a callback, except loop_over. */
#ifndef FLOTILLA_CLI_LOOP_H
#define FLOTILLA_CLI_LOOP_H

#include <stdbool.h>
#include <stdint.h>

#include "common/env/env.h"

struct loop {
    struct env *env;
    /* Run until stop is called; stop may come first. main hands over env_uv's. */
    void (*run)(void *arg);
    void (*stop)(void *arg);
    void *arg;
    /* private */
    bool is_over;
    uint64_t waiting_since_ms, paused_ms; /* the first and the latest loop_pause of a wait */
    struct env_timer timer;
    struct env_deferred turn;
};

/* One empty turn. env_now_us stands still between turns, and between two waits a person may have
 * thought for an hour: whatever starts a timer starts it behind this. */
void loop_turn(struct loop *l);
void loop_wait(struct loop *l);
void loop_over(void *loop); /* also a callback */
void loop_sleep(struct loop *l, uint64_t delay_ms);
/* Sleeps between two polls or attempts: briefly at first, and up to `max_ms` as the wait goes on. */
void loop_pause(struct loop *l, uint64_t max_ms);
/* Monotonic, read afresh. */
static inline uint64_t loop_now_ms(struct loop *l)
{
    return env_clock_us(l->env) / 1000;
}

#endif
