/* Names, links, listeners, look-ups and dials.
 *
 * Dialing                                        and when it fails
 * 1 sim_dial_start   look the name up            no such name: NOT_FOUND
 * 2 step_looked_up   the first packet leaves     -
 * 3 step_arrived     somebody listens?           cut, host gone: sent again, 1 s, 2 s, 4 s later
 * 4 step_answered    the answer comes back       nobody listens: REFUSED; cut: 3 again
 * 5 dial_deliver     the stream, in a turn       timeout at any time: TIMED_OUT
 */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/env/env_sim.h"
#include "tests/sim/env/env_sim_private.h"

/* ---- hosts and links ---- */

bool sim_host_is_up(const struct sim *sim, uint32_t host)
{
    LIST_FOR_EACH(it, &sim->processes)
    {
        const struct sim_process *p = LIST_ENTRY(it, struct sim_process, node);
        if (p->host == host && p->silent) return false;
    }
    return true;
}

bool sim_path_is_cut(const struct sim *sim, uint32_t from, uint32_t to)
{
    return sim->links[from][to].cut;
}

uint64_t sim_path_draw_us(struct sim *sim, uint32_t from, uint32_t to)
{
    const struct sim_link *l = &sim->links[from][to];
    if (from == to) return sim_draw(&sim->dice_net, sim->opts.loopback_us);
    return sim_draw(&sim->dice_net, l->has_us ? l->us : sim->opts.link_us);
}

bool sim_path_resets(struct sim *sim, uint32_t from, uint32_t to)
{
    const struct sim_link *l = &sim->links[from][to];
    if (l->rejects) return true;
    return sim_chance(&sim->dice_net, l->has_resets ? l->reset_ppm : sim->opts.link_reset_ppm,
                      1000000);
}

bool sim_is_cut(const struct sim_process *from, const struct sim_process *to)
{
    return sim_path_is_cut(from->sim, from->host, to->host);
}

static void link_cut(struct sim *sim, uint32_t from, uint32_t to)
{
    ASSERT(from != to);
    sim->links[from][to].cut = true;
    sim_mix(sim, from, to);
    sim_conns_changed(sim);
}

static void link_heal(struct sim *sim, uint32_t from, uint32_t to)
{
    sim->links[from][to].rejects = false;
    if (!sim->links[from][to].cut) return;
    sim->links[from][to].cut = false;
    sim_mix(sim, to, from);
    sim_conns_healed(sim, from, to);
    sim_conns_changed(sim);
}

void sim_cut(struct sim_process *from, struct sim_process *to, enum sim_ways ways)
{
    link_cut(from->sim, from->host, to->host);
    if (ways == SIM_BOTH_WAYS) link_cut(from->sim, to->host, from->host);
}

void sim_reject(struct sim_process *a, struct sim_process *b)
{
    ASSERT(a->host != b->host);
    a->sim->links[a->host][b->host].rejects = a->sim->links[b->host][a->host].rejects = true;
    sim_mix(a->sim, a->host, b->host);
}

void sim_heal(struct sim_process *from, struct sim_process *to, enum sim_ways ways)
{
    link_heal(from->sim, from->host, to->host);
    if (ways == SIM_BOTH_WAYS) link_heal(from->sim, to->host, from->host);
}

void sim_heal_all(struct sim *sim)
{
    for (uint32_t from = 1; from <= sim->hosts; from++)
        for (uint32_t to = 1; to <= sim->hosts; to++) link_heal(sim, from, to);
}

void sim_link_delay(struct sim_process *from, struct sim_process *to, enum sim_ways ways,
                    struct sim_range us)
{
    struct sim_link *there = &from->sim->links[from->host][to->host];
    there->us = us;
    there->has_us = true;
    if (ways == SIM_BOTH_WAYS) sim_link_delay(to, from, SIM_ONE_WAY, us);
}

void sim_link_resets(struct sim_process *from, struct sim_process *to, enum sim_ways ways,
                     uint32_t ppm)
{
    struct sim_link *there = &from->sim->links[from->host][to->host];
    there->reset_ppm = ppm;
    there->has_resets = true;
    if (ways == SIM_BOTH_WAYS) sim_link_resets(to, from, SIM_ONE_WAY, ppm);
}

void sim_reset_streams(struct sim_process *a, struct sim_process *b)
{
    sim_conns_reset(a->sim, a->host, b->host);
}

void sim_lose_streams(struct sim_process *a, struct sim_process *b)
{
    sim_conns_lose(a->sim, a->host, b->host);
}

void sim_net_host_is_back(struct sim *sim, uint32_t host)
{
    sim_conns_host_is_back(sim, host);
    sim_conns_changed(sim);
}

/* ---- names ---- */

void sim_name_set(struct sim *sim, const char *name, struct sim_process *host)
{
    struct sim_name *n = NULL;
    LIST_FOR_EACH(it, &sim->names)
    if (strcmp(LIST_ENTRY(it, struct sim_name, node)->text, name) == 0)
        n = LIST_ENTRY(it, struct sim_name, node);
    if (n == NULL) {
        n = sim_alloc(sizeof *n);
        ASSERT(strlen(name) < sizeof n->text);
        strcpy(n->text, name);
        list_init(&n->node);
        list_push_back(&sim->names, &n->node);
    }
    n->host = host != NULL ? host->host : 0;
}

/* What sim_name_set said comes before the processes' own names. 0: there is no such name. */
static uint32_t host_of_name(const struct sim *sim, const char *name)
{
    LIST_FOR_EACH(it, &sim->names)
    if (strcmp(LIST_ENTRY(it, struct sim_name, node)->text, name) == 0)
        return LIST_ENTRY(it, struct sim_name, node)->host;
    LIST_FOR_EACH(it, &sim->processes)
    if (strcmp(LIST_ENTRY(it, struct sim_process, node)->name, name) == 0)
        return LIST_ENTRY(it, struct sim_process, node)->host;
    return 0;
}

static bool is_loopback(const char *host)
{
    return strcmp(host, "localhost") == 0 || strncmp(host, "127.", 4) == 0 ||
           strcmp(host, "::1") == 0;
}

static bool is_literal(const char *host)
{
    struct in6_addr ip;
    return inet_pton(AF_INET, host, &ip) == 1 || inet_pton(AF_INET6, host, &ip) == 1;
}

/* A literal of a host that does not exist leads to host 0: nobody answers. False: no such name. */
static bool target_of(const struct sim_env *e, const char *host, struct sim_target *out)
{
    *out = (struct sim_target){ .ipv6 = strchr(host, ':') != NULL };
    if (is_loopback(host)) {
        out->host = e->process->host;
        out->loopback = true;
        return true;
    }
    unsigned n;
    if (is_literal(host)) {
        if (sscanf(host, "10.0.0.%u", &n) == 1 && n <= e->sim->hosts) out->host = n;
        return true;
    }
    out->host = host_of_name(e->sim, host);
    return out->host != 0;
}

struct env_ip sim_ip_of(struct sim_target at)
{
    struct env_ip ip = { { 0 } };
    if (at.loopback && at.ipv6) {
        ip.bytes[15] = 1;
        return ip;
    }
    ip.bytes[10] = ip.bytes[11] = 0xff;
    ip.bytes[12] = at.loopback ? 127 : 10;
    ip.bytes[15] = at.loopback ? 1 : (uint8_t)at.host;
    return ip;
}

/* ---- listeners ---- */

struct sim_listener *sim_listener_at(struct sim *sim, struct sim_target at, uint16_t port)
{
    LIST_FOR_EACH(it, &sim->listeners)
    {
        struct sim_listener *l = LIST_ENTRY(it, struct sim_listener, node);
        if (l->env->process->host == at.host && l->port == port &&
            (l->is_any || l->loopback_only == at.loopback))
            return l;
    }
    return NULL;
}

static uint16_t listener_port(const struct env_listener *base)
{
    return ((const struct sim_listener *)base)->port;
}

static void listener_close(struct env_listener *base)
{
    struct sim_listener *l = (struct sim_listener *)base;
    sim_on_loop(l->env);
    sim_streams_forget_listener(l->env, l);
    list_remove(&l->node);
    list_remove(&l->in_env);
    free(l);
}

static const struct env_listener_ops listener_ops = {
    .port = listener_port,
    .close = listener_close,
};

static bool port_is_taken(const struct sim_listener *wanted)
{
    LIST_FOR_EACH(it, &wanted->env->sim->listeners)
    {
        const struct sim_listener *l = LIST_ENTRY(it, struct sim_listener, node);
        if (l->env->process->host == wanted->env->process->host && l->port == wanted->port &&
            (l->is_any || wanted->is_any || l->loopback_only == wanted->loopback_only))
            return true;
    }
    return false;
}

static void take_free_port(struct sim_listener *l)
{
    do l->port = (uint16_t)(32768 + l->env->sim->ports_taken++ % 28000);
    while (port_is_taken(l));
}

static bool place_of(struct sim_listener *l, const char *host)
{
    struct sim_target at;
    l->is_any = host[0] == '\0' || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
    if (l->is_any) return true;
    if (!target_of(l->env, host, &at) || at.host != l->env->process->host) return false;
    l->loopback_only = at.loopback;
    return true;
}

enum status sim_listen(struct env *env, const struct env_address *at, struct env_listen_op op,
                       struct env_listener **out)
{
    struct sim_env *e = sim_env_of(env);
    struct sim_listener l = { .base.ops = &listener_ops, .env = e, .op = op, .port = at->port };
    sim_on_loop(e);
    *out = NULL;
    if (e->life != SIM_ALIVE) return STATUS_IO;
    if (!place_of(&l, at->host)) return STATUS_INVALID;
    if (l.port == 0)
        take_free_port(&l);
    else if (port_is_taken(&l))
        return STATUS_EXISTS;
    struct sim_listener *made = sim_alloc(sizeof *made);
    *made = l;
    list_init(&made->node);
    list_init(&made->in_env);
    list_push_back(&e->sim->listeners, &made->node);
    list_push_back(&e->listeners, &made->in_env);
    *out = &made->base;
    return STATUS_OK;
}

/* ---- look-ups ---- */

struct sim_resolve {
    struct sim_event event;
    struct sim_delivery delivery;
    struct list node; /* env->resolves */
    struct sim_env *env;
    struct env_resolve *asked;
    enum status result;
    struct env_ip ip;
    bool is_finished;
};

static void resolve_deliver(struct sim_delivery *d)
{
    struct sim_resolve *op = CONTAINER_OF(d, struct sim_resolve, delivery);
    struct env_resolve *asked = op->asked;
    enum status result = op->result;
    struct env_ip ip = op->ip;
    list_remove(&op->node);
    free(op);
    asked->backend = NULL;
    asked->cb(asked, result, result == STATUS_OK ? &ip : NULL, result == STATUS_OK);
}

static void resolve_finish(struct sim_resolve *op, enum status result)
{
    op->is_finished = true;
    op->result = result;
    sim_event_disarm(op->env->sim, &op->event);
    sim_deliver(op->env, &op->delivery);
}

static void resolve_run(struct sim *sim, struct sim_event *ev)
{
    (void)sim;
    struct sim_resolve *op = CONTAINER_OF(ev, struct sim_resolve, event);
    struct sim_target at;
    bool found = target_of(op->env, op->asked->host, &at);
    if (found) op->ip = sim_ip_of(at);
    resolve_finish(op, found ? STATUS_OK : STATUS_NOT_FOUND);
}

void sim_resolve_start(struct env *env, struct env_resolve *r)
{
    struct sim_env *e = sim_env_of(env);
    sim_on_loop(e);
    r->backend = NULL;
    if (e->life != SIM_ALIVE) return;
    struct sim_resolve *op = r->backend = sim_alloc(sizeof *op);
    op->event.run = resolve_run;
    op->event.who = 4 + 16 * e->process->number;
    op->delivery.deliver = resolve_deliver;
    op->delivery.who = 4;
    op->env = e;
    op->asked = r;
    list_init(&op->delivery.node);
    list_init(&op->node);
    list_push_back(&e->resolves, &op->node);
    sim_event_arm(e->sim, &op->event,
                  e->sim->now_us + sim_draw(&e->sim->dice_net, e->sim->opts.resolve_us));
}

void sim_resolve_cancel(struct env *env, struct env_resolve *r)
{
    const struct sim_env *e = sim_env_of(env);
    sim_on_loop(e);
    if (e->life != SIM_ALIVE || r->backend == NULL) return;
    struct sim_resolve *op = r->backend;
    if (!op->is_finished) resolve_finish(op, STATUS_CANCELED);
}

/* ---- dials ---- */

struct sim_dial {
    struct sim_event step, late;
    struct sim_delivery delivery;
    struct list node; /* env->dials */
    struct sim_env *env;
    struct env_dial *asked;
    struct sim_target to;
    uint64_t resend_us;
    bool is_finished, is_refused;
    enum status result;
    struct env_stream *stream;
};

static void step_arrived(struct sim *sim, struct sim_event *ev);
static void step_answered(struct sim *sim, struct sim_event *ev);

static void dial_deliver(struct sim_delivery *d)
{
    struct sim_dial *op = CONTAINER_OF(d, struct sim_dial, delivery);
    struct env_dial *asked = op->asked;
    enum status result = op->result;
    struct env_stream *stream = op->stream;
    list_remove(&op->node);
    free(op);
    asked->backend = NULL;
    asked->cb(asked, result, stream);
}

static void dial_finish(struct sim_dial *op, enum status result)
{
    ASSERT(!op->is_finished);
    op->is_finished = true;
    op->result = result;
    sim_event_disarm(op->env->sim, &op->step);
    sim_event_disarm(op->env->sim, &op->late);
    sim_deliver(op->env, &op->delivery);
}

static void dial_late(struct sim *sim, struct sim_event *ev)
{
    (void)sim;
    dial_finish(CONTAINER_OF(ev, struct sim_dial, late), STATUS_TIMED_OUT);
}

static void step_after(struct sim_dial *op, void (*run)(struct sim *sim, struct sim_event *ev),
                       uint64_t us)
{
    op->step.run = run;
    sim_event_arm(op->env->sim, &op->step, op->env->sim->now_us + us);
}

static void send_first_packet(struct sim_dial *op, uint64_t wait_us)
{
    uint32_t from = op->env->process->host;
    step_after(op, step_arrived, wait_us + sim_path_draw_us(op->env->sim, from, op->to.host));
}

static void send_again(struct sim_dial *op)
{
    op->resend_us = op->resend_us == 0 ? 1000000 : 2 * op->resend_us;
    send_first_packet(op, op->resend_us);
}

static void step_looked_up(struct sim *sim, struct sim_event *ev)
{
    (void)sim;
    struct sim_dial *op = CONTAINER_OF(ev, struct sim_dial, step);
    if (target_of(op->env, op->asked->to.host, &op->to))
        send_first_packet(op, 0);
    else
        dial_finish(op, STATUS_NOT_FOUND);
}

static void step_arrived(struct sim *sim, struct sim_event *ev)
{
    struct sim_dial *op = CONTAINER_OF(ev, struct sim_dial, step);
    uint32_t from = op->env->process->host;
    if (op->to.host == 0 || sim_path_is_cut(sim, from, op->to.host) ||
        !sim_host_is_up(sim, op->to.host)) {
        send_again(op);
        return;
    }
    op->is_refused = sim->links[from][op->to.host].rejects ||
                     sim_listener_at(sim, op->to, op->asked->to.port) == NULL;
    step_after(op, step_answered, sim_path_draw_us(sim, op->to.host, from));
}

static void step_answered(struct sim *sim, struct sim_event *ev)
{
    struct sim_dial *op = CONTAINER_OF(ev, struct sim_dial, step);
    if (sim_path_is_cut(sim, op->to.host, op->env->process->host)) {
        send_again(op);
        return;
    }
    if (!op->is_refused) op->stream = sim_conn_new(op->env, op->to, op->asked->to.port);
    dial_finish(op, op->is_refused ? STATUS_REFUSED : STATUS_OK);
}

void sim_dial_start(struct env *env, struct env_dial *d)
{
    struct sim_env *e = sim_env_of(env);
    sim_on_loop(e);
    d->backend = NULL;
    if (e->life != SIM_ALIVE) return;
    struct sim_dial *op = d->backend = sim_alloc(sizeof *op);
    op->step.who = 5 + 16 * e->process->number;
    op->late.who = 6 + 16 * e->process->number;
    op->late.run = dial_late;
    op->delivery.deliver = dial_deliver;
    op->delivery.who = 5;
    op->env = e;
    op->asked = d;
    list_init(&op->delivery.node);
    list_init(&op->node);
    list_push_back(&e->dials, &op->node);
    sim_event_arm(e->sim, &op->late, e->sim->now_us + d->timeout_ms * 1000);
    bool asks_nobody = is_literal(d->to.host) || is_loopback(d->to.host);
    step_after(op, step_looked_up,
               asks_nobody ? 0 : sim_draw(&e->sim->dice_net, e->sim->opts.resolve_us));
}

void sim_dial_cancel(struct env *env, struct env_dial *d)
{
    const struct sim_env *e = sim_env_of(env);
    sim_on_loop(e);
    if (e->life != SIM_ALIVE || d->backend == NULL) return;
    struct sim_dial *op = d->backend;
    if (!op->is_finished) dial_finish(op, STATUS_CANCELED);
}

/* ---- the end of a process, of the world ---- */

static void dials_forget(struct sim_env *e)
{
    for (struct list *it; (it = list_pop_front(&e->dials)) != NULL;) {
        struct sim_dial *op = LIST_ENTRY(it, struct sim_dial, node);
        sim_event_disarm(e->sim, &op->step);
        sim_event_disarm(e->sim, &op->late);
        list_remove(&op->delivery.node);
        sim_bury(op->asked);
        free(op);
    }
    for (struct list *it; (it = list_pop_front(&e->resolves)) != NULL;) {
        struct sim_resolve *op = LIST_ENTRY(it, struct sim_resolve, node);
        sim_event_disarm(e->sim, &op->event);
        list_remove(&op->delivery.node);
        sim_bury(op->asked);
        free(op);
    }
}

void sim_net_end(struct sim_env *e, bool silent)
{
    dials_forget(e);
    LIST_FOR_EACH(it, &e->listeners)
    list_remove(&LIST_ENTRY(it, struct sim_listener, in_env)->node);
    sim_streams_end(e, silent);
    sim_conns_changed(e->sim);
}

void sim_net_free(struct sim_env *e)
{
    LIST_FOR_EACH_SAFE(it, &e->listeners)
    listener_close(&LIST_ENTRY(it, struct sim_listener, in_env)->base);
    sim_streams_free(e);
}

void sim_net_free_all(struct sim *sim)
{
    sim_conns_free_all(sim);
    for (struct list *it; (it = list_pop_front(&sim->names)) != NULL;)
        free(LIST_ENTRY(it, struct sim_name, node));
}
