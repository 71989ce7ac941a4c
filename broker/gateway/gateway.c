#include "broker/gateway/gateway_impl.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/rpc/gate.h"

static void end_revoked_waits(struct env_deferred *d)
{
    struct gateway *g = CONTAINER_OF(d, struct gateway, review);
    LIST_FOR_EACH_SAFE(it, &g->running)
    {
        struct exchange_state *s = LIST_ENTRY(it, struct exchange_state, node);
        if (s->is_waiting && !exchange_login_review(s)) exchange_interrupt(s);
    }
}

static void on_users_changed(void *arg)
{
    struct gateway *g = arg;
    if (g->waiting_n > 0) env_defer(g->opts.env, &g->review, end_revoked_waits);
}

struct gateway *gateway_new(const struct gateway_opts *opts)
{
    struct gateway *g = calloc(1, sizeof *g);
    ASSERT(g != NULL);
    g->opts = *opts;
    list_init(&g->running);
    list_init(&g->take_backs);
    g->connections_max = (unsigned)opts->config->http_api.max_connections;
    g->leader = gateway_leader_new(g);
    g->signing_keys = sigv4_keys_new();
    g->metrics = gateway_metrics_new(g);
    gate_watch(service_gate(opts->node->service), on_users_changed, g);
    return g;
}

void gateway_limit_connections(struct gateway *g, unsigned connections_max)
{
    g->connections_max = connections_max;
}

bool gateway_is_taking_back(const struct gateway *g)
{
    return g->take_backs_n > 0;
}

struct relayed gateway_relayed(const struct gateway *g)
{
    const struct config_listener *listener = g->opts.config->listeners.item;
    while (listener->kind != CONFIG_LISTENER_KAFKA) listener++;
    return (struct relayed){ .env = g->opts.env,
                             .service = g->opts.node->service,
                             .kind = LISTENER_KAFKA,
                             .listener = listener->name,
                             .client_id = GATEWAY_CLIENT_ID,
                             .is_from_gateway = true };
}

struct peer_count {
    const struct mesh *mesh;
    size_t up_n, silent_n;
};

static void count_peer(void *arg, const struct cluster_broker *b)
{
    struct peer_count *count = arg;
    struct process_id peer = { b->node_id, PROCESS_BROKER };
    if (!b->is_active || b->is_silent || b->is_stopping) return;
    count->up_n += mesh_is_up(count->mesh, peer);
    count->silent_n += mesh_is_silent(count->mesh, peer);
}

bool gateway_is_cut_off(const struct gateway *g)
{
    struct peer_count count = { .mesh = g->opts.node->mesh };
    cluster_each_broker(g->opts.cluster, count_peer, &count);
    return count.up_n == 0 && count.silent_n > 0;
}

static void interrupt_all(struct gateway *g)
{
    LIST_FOR_EACH_SAFE(it, &g->running)
    {
        exchange_interrupt(LIST_ENTRY(it, struct exchange_state, node));
    }
}

void gateway_drain(struct gateway *g)
{
    if (g->state != GATEWAY_OPEN) return;
    g->state = GATEWAY_DRAINING;
    interrupt_all(g);
}

static void report_closed(struct env_deferred *d)
{
    struct gateway *g = CONTAINER_OF(d, struct gateway, closed);
    void (*on_closed)(void *arg) = g->on_closed;
    g->on_closed = NULL;
    on_closed(g->on_closed_arg);
}

void gateway_check_closed(struct gateway *g)
{
    if (g->on_closed != NULL && list_is_empty(&g->running) && g->served_n == 0)
        env_defer(g->opts.env, &g->closed, report_closed);
}

void gateway_close(struct gateway *g, void (*on_closed)(void *arg), void *arg)
{
    g->state = GATEWAY_CLOSED;
    g->on_closed = on_closed;
    g->on_closed_arg = arg;
    interrupt_all(g);
    gate_watch(service_gate(g->opts.node->service), NULL, NULL);
    env_defer_cancel(&g->review);
    take_back_cancel_all(g);
    gateway_leader_abandon_all(g->leader);
    gateway_check_closed(g);
}

void gateway_free(struct gateway *g)
{
    if (g == NULL) return;
    ASSERT(list_is_empty(&g->running) && g->delayed_n == 0 && g->served_n == 0);
    gateway_leader_free(g->leader);
    gateway_producers_close(&g->producers);
    sigv4_keys_free(g->signing_keys);
    gateway_metrics_free(g->metrics);
    free(g);
}
