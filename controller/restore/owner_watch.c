/* A restore watches the owner's heartbeat for two intervals, and so compares no clocks. A
 * stopping broker writes no heartbeat. A store can apply a stopped cluster's last heartbeats
 * some seconds late, so a change in the first five seconds of the watch only restarts the wait. */
#include "controller/restore/owner_watch.h"

enum {
    READ_EVERY_MS = 500,
    RETRY_MS = 10000,
    SLACK_MS = 3000, /* for a slow write, or an election among the owner's controllers */
    /* A store can apply a stopped owner's last writes seconds late. A change this early in a watch
     * therefore only restarts the wait for silence; a running owner writes again. */
    LATE_WRITE_MS = 5000,
};

static void read_heartbeat(struct owner_watch *w);

static void on_timer(struct env_timer *t)
{
    read_heartbeat(CONTAINER_OF(t, struct owner_watch, timer));
}

static void compare(struct owner_watch *w, const struct owner_heartbeat *beat)
{
    uint64_t silence_ms = 2 * (uint64_t)beat->interval_ms + SLACK_MS;
    if (beat->nonce != w->seen.nonce || w->seen.owner_number == 0) {
        w->seen = *beat;
        w->seen_ms = env_now_ms(w->env);
        if (w->has_read && w->asked_ms >= w->started_ms + LATE_WRITE_MS) w->state = OWNER_ALIVE;
    } else if (w->asked_ms >= w->seen_ms + silence_ms) {
        w->state = OWNER_SILENT;
    }
    w->has_read = true;
    err_set(&w->detail, "checking that the bucket's owner has stopped, for up to %u s",
            (unsigned)(silence_ms / 1000));
    if (w->state == OWNER_WATCHING) env_timer_start(w->env, &w->timer, READ_EVERY_MS, on_timer);
}

static void on_read(struct bucket_request *request, const struct bucket_result *result)
{
    struct owner_watch *w = CONTAINER_OF(request, struct owner_watch, request);
    struct owner_heartbeat beat;
    if (result->outcome == BUCKET_OK && owner_heartbeat_parse(result->body, &beat)) {
        compare(w, &beat);
    } else {
        w->state = result->outcome == BUCKET_NOT_FOUND ? OWNER_WITHOUT_HEARTBEAT : OWNER_UNREADABLE;
        err_set(&w->detail, "%s", result->message);
    }
}

static void read_heartbeat(struct owner_watch *w)
{
    w->asked_ms = env_now_ms(w->env);
    w->request = (struct bucket_request){ .cb = on_read, .retry_ms = RETRY_MS };
    owner_heartbeat_get(w->bucket, &w->request);
}

void owner_watch_start(struct owner_watch *w)
{
    owner_watch_stop(w);
    w->state = OWNER_WATCHING;
    w->has_read = false;
    w->started_ms = env_now_ms(w->env);
    err_set(&w->detail, "reading the heartbeat of the bucket's owner");
    read_heartbeat(w);
}

void owner_watch_stop(struct owner_watch *w)
{
    bucket_cancel(&w->request);
    env_timer_stop(w->env, &w->timer);
    w->state = OWNER_UNWATCHED;
}
