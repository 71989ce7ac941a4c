/* The leader finds the first delayed record in these steps:
 *
 * 1. Search the log for the first record that was appended within the delay.
 * 2. Offer the records before it to the waiting clients.
 * 3. Wait until that record is due. If there is none, wait for the next append.
 *
 * A failed search is repeated. A change of the delay discards all that is known. */
#include "broker/share/share_delay.h"

#include <stdlib.h>

#include "broker/partition/partition_find.h"
#include "broker/share/share_impl.h"

/* Changed settings send no signal, so the leader looks again while records are delayed. */
enum { RECHECK_MS = 500 };
/* In a steady stream of sends, another record is due at every moment. */
enum { SEARCH_PAUSE_MS = 50 };

struct share_delay {
    struct share_delivery *delivery; /* NULL once it is closed during a search */
    struct share_jobs *jobs;
    int64_t delay_ms;
    int64_t due_offset; /* every record below it is due */
    /* The high watermark at an earlier time. It ends the wait for an append time that lies in the
     * future, because the clock of an earlier leader was ahead. */
    int64_t seen_offset;
    uint64_t seen_ms;
    uint64_t next_search_ms;
    bool is_searching;
    int64_t searched_end_offset;
    struct partition_find find;
    struct env_timer timer;
};

static int64_t end_offset_of(const struct share_delivery *d)
{
    return (int64_t)partition_high_watermark(d->owner->partition);
}

static void advance(struct share_delay *x, int64_t offset)
{
    if (x->due_offset < offset) x->due_offset = offset;
}

static void on_timer(struct env_timer *t)
{
    share_delivery_settle(CONTAINER_OF(t, struct share_delay, timer)->delivery);
}

static void on_found(struct partition_find *find, enum status result)
{
    struct share_delay *x = CONTAINER_OF(find, struct share_delay, find);
    share_jobs_end(x->jobs);
    x->is_searching = false;
    if (x->delivery == NULL) {
        free(x);
        return;
    }
    struct env *env = share_env(x->delivery);
    int64_t pause_ms = result == STATUS_NOT_FOUND ? SEARCH_PAUSE_MS : RECHECK_MS;
    if (result == STATUS_NOT_FOUND) advance(x, x->searched_end_offset);
    if (result == STATUS_OK) {
        advance(x, (int64_t)find->offset);
        int64_t age_ms = env_wall_ms(env) - find->found_ms;
        pause_ms = x->delay_ms - (age_ms > 0 ? age_ms : 0);
    }
    x->next_search_ms =
        env_now_ms(env) + (uint64_t)(pause_ms > SEARCH_PAUSE_MS ? pause_ms : SEARCH_PAUSE_MS);
    share_delivery_settle(x->delivery);
}

static void search(struct share_delay *x)
{
    struct share_delivery *d = x->delivery;
    int64_t first_delayed_ms = env_wall_ms(share_env(d)) - x->delay_ms;
    x->is_searching = true;
    x->searched_end_offset = end_offset_of(d);
    x->find = (struct partition_find){ .timestamp_ms = first_delayed_ms > 0 ? first_delayed_ms : 0,
                                       .cb = on_found };
    share_jobs_begin(x->jobs);
    partition_find_start(d->owner->partition, &x->find);
}

static void open_delay(struct share_delivery *d, int64_t delay_ms)
{
    d->delay = malloc(sizeof *d->delay);
    ASSERT(d->delay != NULL);
    *d->delay = (struct share_delay){ .delivery = d,
                                      .jobs = &d->owner->service->jobs,
                                      .delay_ms = delay_ms,
                                      .seen_offset = end_offset_of(d),
                                      .seen_ms = env_now_ms(share_env(d)) };
}

void share_delay_update(struct share_delivery *d)
{
    int64_t delay_ms =
        share_is_fifo(d) ? partition_spec(d->owner->partition)->config.sqs_delay_ms : 0;
    if (delay_ms != share_delay_ms(d)) {
        share_delay_close(d);
        if (delay_ms > 0) open_delay(d, delay_ms);
    }
    struct share_delay *x = d->delay;
    if (x == NULL) return;
    uint64_t now_ms = env_now_ms(share_env(d));
    if (now_ms > x->seen_ms + (uint64_t)delay_ms) {
        advance(x, x->seen_offset);
        x->seen_offset = end_offset_of(d);
        x->seen_ms = now_ms;
    }
    if (x->is_searching || x->due_offset >= end_offset_of(d)) return;
    if (now_ms >= x->next_search_ms) {
        search(x);
        return;
    }
    uint64_t wait_ms = x->next_search_ms - now_ms;
    env_timer_start(share_env(d), &x->timer, wait_ms < RECHECK_MS ? wait_ms : RECHECK_MS, on_timer);
}

void share_delay_close(struct share_delivery *d)
{
    if (d->delay == NULL) return;
    env_timer_stop(share_env(d), &d->delay->timer);
    d->delay->delivery = NULL;
    if (!d->delay->is_searching) free(d->delay);
    d->delay = NULL;
}

int64_t share_delay_ms(const struct share_delivery *d)
{
    return d->delay != NULL ? d->delay->delay_ms : 0;
}

int64_t share_delay_offset(const struct share_delivery *d)
{
    return d->delay != NULL ? d->delay->due_offset : INT64_MAX;
}

bool share_delay_is_searching(const struct share_delivery *d)
{
    return d->delay != NULL && d->delay->is_searching;
}
