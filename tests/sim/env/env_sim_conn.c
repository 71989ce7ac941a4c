/* Connections: what the two kernels and the network between them do. A connection has two ends.
 *
 * Sending                                          and when it fails
 * 1 sim_end_send   a segment leaves                -
 * 2 arrival_run    it arrives, in order            path cut: it stalls until the heal
 *                                                  hole, host gone: it is lost, the sender gives up
 * 3 sim_end_take   the process reads it            it does not read: the sender's window fills
 * 4 ack_run        the sender's window opens       way back cut: after the heal
 *
 * An end      UNBORN (its first segment is under way) -> OPEN -> CLOSED (by its process, a reset, or
 * given up: whatever arrives is answered with a reset), or GONE (its host lost power: no answer
 * until the host is back, a reset then). A stream stays attached to a CLOSED end until its owner
 * closes it, so that it hears the end of it. */
#include <stdlib.h>
#include <string.h>

#include "tests/sim/env/env_sim_conn.h"

static void arrival_run(struct sim *sim, struct sim_event *ev);
static void ack_run(struct sim *sim, struct sim_event *ev);
static void give_up_run(struct sim *sim, struct sim_event *ev);

/* ---- segments ---- */

static struct end *other_end(struct end *end)
{
    return end == &end->conn->ends[0] ? &end->conn->ends[1] : &end->conn->ends[0];
}

static void received_forget(struct end *end)
{
    for (struct list *it; (it = list_pop_front(&end->received)) != NULL;)
        free(LIST_ENTRY(it, struct segment, node));
    end->unread = 0;
}

static void segments_forget(struct end *end)
{
    for (struct list *it; (it = list_pop_front(&end->segments)) != NULL;)
        free(LIST_ENTRY(it, struct segment, node));
    sim_event_disarm(end->conn->sim, &end->arrival);
}

/* The head's arrival decides; a stalled way waits for the heal. */
static void arrival_arm(struct end *end)
{
    if (list_is_empty(&end->segments) || end->is_stalled || sim_event_is_armed(&end->arrival))
        return;
    const struct segment *head = LIST_ENTRY(end->segments.next, struct segment, node);
    sim_event_arm(end->conn->sim, &end->arrival, head->arrive_us);
}

static struct segment *segment_send(struct end *end, enum segment_kind kind, size_t n,
                                    uint64_t extra_us)
{
    struct sim *sim = end->conn->sim;
    struct segment *g = sim_alloc(sizeof *g + n);
    g->kind = kind;
    g->n = n;
    g->arrive_us =
        sim->now_us + extra_us + sim_path_draw_us(sim, end->at.host, other_end(end)->at.host);
    if (g->arrive_us < end->last_arrive_us) g->arrive_us = end->last_arrive_us;
    end->last_arrive_us = g->arrive_us;
    list_init(&g->node);
    list_push_back(&end->segments, &g->node);
    arrival_arm(end);
    return g;
}

/* The last that is sent from here; only a reset may still follow an end. A reset may overtake and destroy what is under way. */
static void send_last(struct end *end, enum segment_kind kind, uint64_t extra_us)
{
    if (end->keepalive_is_due && kind == SEGMENT_RESET) { /* asked before it: answered at once */
        end->keepalive_is_due = end->sent_reset = false;
        segments_forget(end);
        end->last_arrive_us = 0;
    }
    if (end->sent_reset || (end->sent_end && kind == SEGMENT_END)) return;
    end->sent_end = true;
    end->sent_reset = kind == SEGMENT_RESET;
    bool first_is_under_way = other_end(end)->state == END_UNBORN;
    if (kind == SEGMENT_RESET && !first_is_under_way &&
        rng_below(&end->conn->sim->dice_net, 2) == 0) {
        segments_forget(end);
        end->last_arrive_us = 0;
    }
    segment_send(end, kind, 0, extra_us);
}

static void ack_later(struct end *end, size_t n)
{
    struct sim *sim = end->conn->sim;
    end->read_since_ack += n;
    if (!sim_event_is_armed(&end->ack) && !end->ack_is_stalled)
        sim_event_arm(sim, &end->ack,
                      sim->now_us + sim_path_draw_us(sim, end->at.host, other_end(end)->at.host));
}

size_t sim_end_take(struct end *end, struct env_room room)
{
    size_t n = 0;
    while (n < room.n && !list_is_empty(&end->received)) {
        struct segment *g = LIST_ENTRY(end->received.next, struct segment, node);
        size_t left = g->n - g->taken;
        size_t part = left < room.n - n ? left : room.n - n;
        memcpy(room.at + n, g->bytes + g->taken, part);
        g->taken += part;
        n += part;
        if (g->taken == g->n) {
            list_remove(&g->node);
            free(g);
        }
    }
    end->unread -= n;
    ack_later(end, n);
    return n;
}

void sim_limit_uplink(struct sim_process *p, uint64_t bytes_per_s)
{
    p->sim->uplinks[p->host].bytes_per_s = bytes_per_s;
}

/* Returns how long it takes until these bytes have left the host. */
static uint64_t uplink_enqueue(const struct end *end, size_t n)
{
    struct sim *sim = end->conn->sim;
    struct sim_uplink *u = &sim->uplinks[end->at.host];
    if (u->bytes_per_s == 0) return 0;
    if (u->free_us < sim->now_us) u->free_us = sim->now_us;
    u->free_us += n * 1000000 / u->bytes_per_s;
    return u->free_us - sim->now_us;
}

uint8_t *sim_end_send(struct end *end, size_t n)
{
    end->unacknowledged += n;
    return segment_send(end, SEGMENT_DATA, n, uplink_enqueue(end, n))->bytes;
}

/* ---- arriving ---- */

/* The kernel's side of it is over: by reset, or given up. */
static void end_fail(struct end *end, enum status why)
{
    if (end->state != END_OPEN) return;
    end->state = END_CLOSED;
    segments_forget(end);
    sim_event_disarm(end->conn->sim, &end->give_up);
    if (rng_below(&end->conn->sim->dice_net, 2) == 0)
        received_forget(end); /* unread bytes may be lost with it */
    if (!end->has_ended) end->why = why;
    end->has_ended = true;
    sim_stream_failed(end->stream, why);
}

static void first_arrives(struct end *end)
{
    struct sim *sim = end->conn->sim;
    struct sim_listener *l = sim_listener_at(sim, end->at, end->port);
    if (l == NULL) {
        end->state = END_CLOSED;
        send_last(end, SEGMENT_RESET, 0);
        return;
    }
    end->state = END_OPEN;
    struct end *dialer = other_end(end);
    end->stream = sim_stream_accepted(l, end, dialer->at, dialer->port);
}

static void data_arrives(struct end *end, struct segment *take_segment)
{
    list_push_back(&end->received, &take_segment->node);
    end->unread += take_segment->n;
    sim_stream_wants_attention(end->stream);
}

/* Nobody is there. A host that is up says so, one without power does not. */
static bool is_answered_by_reset(struct end *to, enum segment_kind kind)
{
    if (to->state == END_OPEN || (to->state == END_UNBORN && kind == SEGMENT_FIRST &&
                                  sim_host_is_up(to->conn->sim, to->at.host)))
        return false;
    bool asks = kind == SEGMENT_DATA || kind == SEGMENT_FIRST;
    bool is_up = to->state == END_CLOSED || sim_host_is_up(to->conn->sim, to->at.host);
    if (asks && is_up) send_last(to, SEGMENT_RESET, 0);
    to->was_knocked = to->was_knocked || asks;
    if (to->state == END_UNBORN) to->state = END_GONE;
    return true;
}

static void segment_arrives(struct end *to, struct segment *take_segment)
{
    struct segment *g = take_segment;
    enum segment_kind kind = g->kind;
    if (is_answered_by_reset(to, kind)) {
        free(g);
        return;
    }
    if (kind == SEGMENT_DATA && !to->has_ended) {
        data_arrives(to, g);
        return;
    }
    free(g);
    switch (kind) {
    case SEGMENT_FIRST: first_arrives(to); break;
    case SEGMENT_DATA: break;
    case SEGMENT_END:
        to->has_ended = true;
        to->why = STATUS_CLOSED;
        sim_stream_wants_attention(to->stream);
        break;
    case SEGMENT_RESET: end_fail(to, STATUS_CLOSED); break;
    }
}

static void conn_free_if_over(struct conn *c)
{
    for (int k = 0; k < 2; k++) {
        const struct end *end = &c->ends[k];
        if (end->stream != NULL || end->state == END_UNBORN || end->state == END_OPEN) return;
    }
    for (int k = 0; k < 2; k++) {
        struct end *end = &c->ends[k];
        segments_forget(end);
        received_forget(end);
        sim_event_disarm(c->sim, &end->ack);
        sim_event_disarm(c->sim, &end->give_up);
    }
    list_remove(&c->node);
    free(c);
}

static void conn_reset(struct conn *c)
{
    for (int k = 0; k < 2; k++) {
        if (c->ends[k].state == END_UNBORN) c->ends[k].state = END_CLOSED;
        end_fail(&c->ends[k], STATUS_CLOSED);
    }
    conn_free_if_over(c);
}

static void arrival_run(struct sim *sim, struct sim_event *ev)
{
    struct end *from = CONTAINER_OF(ev, struct end, arrival);
    struct conn *c = from->conn;
    struct end *to = other_end(from);
    if (c->is_hole) {
        segments_forget(from);
        if (to->state == END_UNBORN) to->state = END_GONE;
        conn_free_if_over(c);
        return;
    }
    from->is_stalled = sim_path_is_cut(sim, from->at.host, to->at.host);
    if (from->is_stalled) return;
    if (sim_path_resets(sim, from->at.host, to->at.host)) {
        conn_reset(c);
        return;
    }
    struct list *head = list_pop_front(&from->segments);
    arrival_arm(from);
    segment_arrives(to, LIST_ENTRY(head, struct segment, node));
    conn_free_if_over(c);
}

static void ack_run(struct sim *sim, struct sim_event *ev)
{
    struct end *end = CONTAINER_OF(ev, struct end, ack);
    struct end *to = other_end(end);
    if (end->conn->is_hole) return;
    end->ack_is_stalled = sim_path_is_cut(sim, end->at.host, to->at.host);
    if (end->ack_is_stalled) return;
    ASSERT(to->unacknowledged >= end->read_since_ack);
    to->unacknowledged -= end->read_since_ack;
    end->read_since_ack = 0;
    sim_stream_has_room(to->stream);
}

static void give_up_run(struct sim *sim, struct sim_event *ev)
{
    (void)sim;
    struct end *end = CONTAINER_OF(ev, struct end, give_up);
    end_fail(end, STATUS_UNREACHABLE);
    conn_free_if_over(end->conn);
}

/* ---- birth and end ---- */

static void end_init(struct end *end, struct conn *c, struct sim_target at, uint16_t port)
{
    end->conn = c;
    end->at = at;
    end->port = port;
    end->why = STATUS_CLOSED;
    list_init(&end->segments);
    list_init(&end->received);
    end->arrival.run = arrival_run;
    end->arrival.who = 8;
    end->ack.run = ack_run;
    end->ack.who = 9;
    end->give_up.run = give_up_run;
    end->give_up.who = 10;
    end->give_up.is_quiet = true;
}

struct env_stream *sim_conn_new(struct sim_env *dialer, struct sim_target to, uint16_t port)
{
    struct conn *c = sim_alloc(sizeof *c);
    c->sim = dialer->sim;
    struct sim_target from = to;
    from.host = dialer->process->host;
    uint16_t from_port = (uint16_t)(32768 + c->sim->ports_taken++ % 28000);
    end_init(&c->ends[0], c, from, from_port);
    end_init(&c->ends[1], c, to, port);
    c->number = ++c->sim->conns_made;
    list_init(&c->node);
    list_push_back(&c->sim->conns, &c->node);
    c->ends[0].state = END_OPEN;
    c->ends[0].stream = sim_stream_new(dialer, &c->ends[0], to, port);
    segment_send(&c->ends[0], SEGMENT_FIRST, 0, 0);
    sim_conns_changed(c->sim);
    return sim_stream_base(c->ends[0].stream);
}

/* The process lets go of its end; `kind` is what the other side gets to hear. */
void sim_end_close(struct end *end, enum segment_kind kind)
{
    if (end->unread > 0) ack_later(end, end->unread);
    received_forget(end);
    if (end->state == END_OPEN) send_last(end, kind, 0);
    end->state = END_CLOSED;
    end->stream = NULL;
    sim_event_disarm(end->conn->sim, &end->give_up);
    conn_free_if_over(end->conn);
}

void sim_end_shutdown(struct end *end)
{
    if (end->state == END_OPEN) send_last(end, SEGMENT_END, 0);
}

void sim_end_vanish(struct end *end)
{
    received_forget(end);
    end->state = END_GONE;
    end->stream = NULL;
    sim_event_disarm(end->conn->sim, &end->give_up);
    conn_free_if_over(end->conn);
}

/* ---- what happens to many at once ---- */

static bool is_between(const struct conn *c, uint32_t a, uint32_t b)
{
    uint32_t x = c->ends[0].at.host, y = c->ends[1].at.host;
    return (x == a && y == b) || (x == b && y == a);
}

/* An end that nothing passes from or to (acknowledgements come the other way) gives up in time. */
static void watch(struct end *end)
{
    struct sim *sim = end->conn->sim;
    struct end *other = other_end(end);
    bool is_broken = end->conn->is_hole || other->state == END_GONE ||
                     sim_path_is_cut(sim, end->at.host, other->at.host) ||
                     sim_path_is_cut(sim, other->at.host, end->at.host);
    if (!is_broken || end->state != END_OPEN)
        sim_event_disarm(sim, &end->give_up);
    else if (!sim_event_is_armed(&end->give_up))
        sim_event_arm(sim, &end->give_up,
                      sim->now_us + 1000 * sim_draw(&sim->dice_net, sim->opts.unacknowledged_ms));
}

void sim_conns_changed(struct sim *sim)
{
    LIST_FOR_EACH(it, &sim->conns)
    {
        struct conn *c = LIST_ENTRY(it, struct conn, node);
        watch(&c->ends[0]);
        watch(&c->ends[1]);
    }
}

static void end_heal(struct end *end)
{
    struct sim *sim = end->conn->sim;
    uint64_t at_us = sim->now_us + sim_draw(&sim->dice_net, sim->opts.heal_us);
    if (end->is_stalled && !list_is_empty(&end->segments)) {
        sim_event_arm(sim, &end->arrival, at_us);
        if (end->last_arrive_us < at_us) end->last_arrive_us = at_us;
    }
    end->is_stalled = false;
    if (end->ack_is_stalled) sim_event_arm(sim, &end->ack, at_us);
    end->ack_is_stalled = false;
}

void sim_conns_healed(struct sim *sim, uint32_t from, uint32_t to)
{
    LIST_FOR_EACH(it, &sim->conns)
    {
        struct conn *c = LIST_ENTRY(it, struct conn, node);
        for (int k = 0; k < 2; k++)
            if (c->ends[k].at.host == from && c->ends[1 - k].at.host == to) end_heal(&c->ends[k]);
    }
}

/* The host has power again and knows nothing of these: what is sent to it, be it a keepalive, is
 * answered with a reset. */
void sim_conns_host_is_back(struct sim *sim, uint32_t host)
{
    LIST_FOR_EACH(it, &sim->conns)
    {
        struct conn *c = LIST_ENTRY(it, struct conn, node);
        for (int k = 0; k < 2; k++) {
            struct end *end = &c->ends[k];
            if (end->state != END_GONE || end->at.host != host || !sim_host_is_up(sim, host))
                continue;
            uint64_t us = end->was_knocked
                              ? sim_draw(&sim->dice_net, sim->opts.heal_us)
                              : 1000 * rng_below(&sim->dice_net, sim->opts.unacknowledged_ms.min);
            send_last(end, SEGMENT_RESET, us);
            end->keepalive_is_due = !end->was_knocked;
        }
    }
}

void sim_conns_reset(struct sim *sim, uint32_t a, uint32_t b)
{
    LIST_FOR_EACH_SAFE(it, &sim->conns)
    {
        struct conn *c = LIST_ENTRY(it, struct conn, node);
        if (is_between(c, a, b)) conn_reset(c);
    }
}

void sim_conns_lose(struct sim *sim, uint32_t a, uint32_t b)
{
    LIST_FOR_EACH(it, &sim->conns)
    {
        struct conn *c = LIST_ENTRY(it, struct conn, node);
        c->is_hole = c->is_hole || is_between(c, a, b);
    }
    sim_conns_changed(sim);
}

void sim_conns_free_all(struct sim *sim)
{
    LIST_FOR_EACH_SAFE(it, &sim->conns)
    {
        struct conn *c = LIST_ENTRY(it, struct conn, node);
        for (int k = 0; k < 2; k++) {
            c->ends[k].state = END_CLOSED;
            c->ends[k].stream = NULL;
        }
        conn_free_if_over(c);
    }
}
