#include "common/raft/peers.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/raft/host_private.h"
#include "common/raft/lanes.h"
#include "common/raft/peer_codec.h"

/* How long a full link rests before it is looked at again: a tenth of a heartbeat. */
enum { ROOM_MS = 10 };

struct peer *peers_get(struct host *h, int32_t node_id)
{
    struct peer *p;
    HASH_FIND(hh, h->peers, &node_id, sizeof node_id, p);
    if (p != NULL) return p;
    p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->id = (struct process_id){ .node_id = node_id, .role = h->options.self.role };
    p->is_up = node_id == h->options.self.node_id;
    p->pulse.sent_sequence = h->first_pulse;
    list_init(&p->ready);
    list_init(&p->starved);
    HASH_ADD(hh, h->peers, id.node_id, sizeof p->id.node_id, p);
    return p;
}

void peers_free(struct host *h)
{
    struct peer *p, *next;
    HASH_ITER(hh, h->peers, p, next)
    {
        ASSERT(list_is_empty(&p->ready));
        ASSERT(list_is_empty(&p->starved));
        pulse_discard(&p->pulse);
        HASH_DEL(h->peers, p);
        free(p);
    }
}

bool peer_hears(struct peer *p, uint64_t boot, uint32_t generation)
{
    if (boot < p->heard_boot || (boot == p->heard_boot && generation < p->heard_generation))
        return false;
    p->heard_boot = boot;
    p->heard_generation = generation;
    return true;
}

void peer_forget(struct peer *p)
{
    p->heard_boot = 0;
    p->heard_generation = 0;
    p->lag.reported_ms = 0;
    p->health = (struct peer_health){ 0 };
}

static void drop_all(struct peer *p)
{
    pulse_discard(&p->pulse);
    while (!list_is_empty(&p->starved))
        lane_drop_all(LIST_ENTRY(p->starved.next, struct lane, starved));
    while (!list_is_empty(&p->ready)) lane_drop_all(LIST_ENTRY(p->ready.next, struct lane, ready));
}

void peer_up(struct host *h, struct peer *p)
{
    drop_all(p);
    p->is_up = true;
    p->is_blocked = false;
    p->generation++;
    p->clock.due_ms = 0;
    sleep_end_with(h, p);
}

void peer_down(struct host *h, struct peer *p)
{
    p->is_up = false;
    drop_all(p);
    sleep_end_with(h, p);
}

/* Lanes take turns: one that has more goes behind the others. */
static void fill(struct peer *p, struct frame *f)
{
    pulse_fill(&p->pulse, f);
    while (!list_is_empty(&p->ready) && !frame_is_full(f)) {
        struct lane *l = LIST_ENTRY(list_pop_front(&p->ready), struct lane, ready);
        if (lane_take(l, f)) lane_join_ready(l);
    }
}

static bool has_something(const struct peer *p)
{
    return !list_is_empty(&p->ready) || p->pulse.is_due || p->lag.report_is_due ||
           p->health.needs_frame;
}

static bool has_room(struct host *h, struct peer *p)
{
    if (h->options.peer_queued_bytes(h->options.owner, p->id) < LIMIT_PEER_OUT_BYTES / 2)
        return true;
    if (!env_timer_is_running(&h->room_timer))
        env_timer_start(h->env, &h->room_timer, ROOM_MS, host_on_room);
    return false;
}

/* Two replicas of one raft group may live here, when one replaces the other. */
static void flush_to_self(struct host *h, struct peer *p, struct frame *f)
{
    struct message m;
    fill(p, f);
    if (!list_is_empty(&p->ready)) host_turn_wanted(h);
    if (frame_is_empty(f)) return;
    frame_finish(f, h->options.boot, p->generation, h->options.account, &m);
    struct buf *whole = message_flatten(&m, h->options.account);
    message_close(&m);
    enum status s = host_receive(h, p->id, (struct piece){ whole, buf_slice(whole) });
    ASSERT(s == STATUS_OK);
    buf_unref(whole);
}

static void flush(struct host *h, struct peer *p, struct frame *f)
{
    if (p->id.node_id == h->options.self.node_id) {
        flush_to_self(h, p, f);
        return;
    }
    while (p->is_up && !p->is_blocked && has_something(p) && has_room(h, p)) {
        fill(p, f);
        peer_clock_fill(h, p, f);
        health_fill(h, p, f);
        lag_report(h, p, f);
        if (frame_is_empty(f)) return; /* all of it was outdated, or waits for the disk */
        struct message m;
        h->messages_sent += frame_messages(f);
        frame_finish(f, h->options.boot, p->generation, h->options.account, &m);
        h->health.frame_bytes += m.size_bytes;
        p->health.traffic += m.size_bytes;
        enum status s = h->options.send_frame(h->options.owner, p->id, m.at, m.n);
        free(m.at); /* the pieces' references are gone with the call */
        p->is_blocked = s != STATUS_OK;
    }
}

void peers_flush(struct host *h)
{
    struct peer *p, *next;
    HASH_ITER(hh, h->peers, p, next)
    flush(h, p, &h->frame);
}
