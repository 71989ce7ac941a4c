/* Wakes the HTTP clients that wait for a queue's records, oldest first.
 *
 * 1. A woken client comes back with a receive. Until then its records count as promised, and wake
 *    no other client.
 * 2. The client may have died, or found work in another partition, so promises lapse.
 * 3. Each lapse without any receive doubles the number of clients that a record wakes. That passes
 *    quickly over the polls of a broker that has died.
 *
 * A poll costs nothing while no record is available. */
#include "broker/share/share_impl.h"
#include "broker/share/share_queue.h"

enum { PROMISE_MS = 50, LAPSES_MAX = 10 };

static struct share_poll *take_oldest(struct share_polls *polls)
{
    struct list *node = list_pop_front(&polls->waiting);
    return node != NULL ? LIST_ENTRY(node, struct share_poll, watch.node) : NULL;
}

static void on_lapse(struct env_timer *t)
{
    struct share_delivery *d = CONTAINER_OF(t, struct share_delivery, polls.timer);
    if (d->polls.promised > 0 && d->polls.lapses < LAPSES_MAX) d->polls.lapses++;
    d->polls.promised = 0;
    share_polls_offer(d);
}

/* Wakes the clients for one portion of the work, and returns its size. */
static int64_t promise(struct share_polls *polls, int64_t records)
{
    struct share_poll *poll;
    for (uint32_t n = 1U << polls->lapses; n > 0 && (poll = take_oldest(polls)) != NULL; n--) {
        if (poll->max_records < records) records = poll->max_records;
        poll->has_work = true;
        poll->watch.cb(&poll->watch);
    }
    return records;
}

void share_polls_offer(struct share_delivery *d)
{
    struct share_polls *polls = &d->polls;
    if (list_is_empty(&polls->waiting)) return;
    int64_t work = share_delivery_work(d);
    if (work == 0) polls->lapses = 0;
    if (polls->promised > work) polls->promised = work;
    bool had_promises = polls->promised > 0;
    while (polls->promised < work && !list_is_empty(&polls->waiting))
        polls->promised += promise(polls, work - polls->promised);
    if (polls->promised > 0 && !had_promises)
        env_timer_start(share_env(d), &polls->timer, PROMISE_MS, on_lapse);
}

void share_polls_note_receive(struct share_delivery *d, int64_t records)
{
    d->polls.promised -= records < d->polls.promised ? records : d->polls.promised;
    d->polls.lapses = 0;
}

void share_poll_start(struct share_delivery *d, struct share_poll *poll)
{
    ASSERT(poll->max_records > 0);
    list_init(&poll->watch.node);
    list_push_back(&d->polls.waiting, &poll->watch.node);
    share_polls_offer(d);
}

void share_polls_close(struct share_delivery *d)
{
    env_timer_stop(share_env(d), &d->polls.timer);
    for (struct share_poll *poll; (poll = take_oldest(&d->polls)) != NULL;)
        poll->watch.cb(&poll->watch);
}
