/* A loop that stands still, in a disk that hangs: the controllers' database is written on it. No timer fires
 * then, so a thread of its own looks whether turns go on. It counts its own looks, not time: who was paused,
 * or slept with its machine, did not stand still. */
#include "common/base/assert.h"
#include "common/env/env_uv_loop.h"

enum { LOOKS_MAX = 30, LOOKS_SAID = 5 };

static uint64_t look_ms(const struct env_uv *u)
{
    return u->stands_still_ms_max / LOOKS_MAX;
}

static void on_pulse(uv_timer_t *pulse)
{
}

static void look(struct env_uv *u, unsigned looks)
{
    unsigned long long ms = looks * look_ms(u);
    if (looks == LOOKS_SAID)
        TRACE_WARN(&u->trace, "event loop is stalled; check for a hung disk stalled_ms=%llu", ms);
    if (looks == LOOKS_MAX)
        env_fatal(&u->env, "event loop is stalled; check for a hung disk stalled_ms=%llu", ms);
}

static void watch(void *arg)
{
    struct env_uv *u = arg;
    uint64_t seen = u->turns;
    unsigned looks = 0;
    uv_mutex_lock(&u->watch_mutex);
    while (!u->watch_ends) {
        if (uv_cond_timedwait(&u->watch_news, &u->watch_mutex, look_ms(u) * 1000000) == 0) continue;
        looks = u->turns == seen ? looks + 1 : 0;
        seen = u->turns;
        look(u, looks);
    }
    uv_mutex_unlock(&u->watch_mutex);
}

void env_uv_watch_begin(struct env_uv *u)
{
    if (u->stands_still_ms_max == 0) return;
    uv_timer_start(&u->pulse, on_pulse, look_ms(u), look_ms(u));
    u->watch_ends = false;
    ASSERT(uv_mutex_init(&u->watch_mutex) == 0);
    ASSERT(uv_cond_init(&u->watch_news) == 0);
    ASSERT(uv_thread_create(&u->watcher, watch, u) == 0);
}

void env_uv_watch_end(struct env_uv *u)
{
    if (u->stands_still_ms_max == 0) return;
    uv_timer_stop(&u->pulse);
    uv_mutex_lock(&u->watch_mutex);
    u->watch_ends = true;
    uv_cond_signal(&u->watch_news);
    uv_mutex_unlock(&u->watch_mutex);
    uv_thread_join(&u->watcher);
    uv_cond_destroy(&u->watch_news);
    uv_mutex_destroy(&u->watch_mutex);
}
