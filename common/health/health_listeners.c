/* The faults of listeners that their registered addresses prove. The CLI finds the others by
 * connecting (controller/cli/client/listener_probe.h). */
#include <strings.h>

#include "common/base/host_port.h"
#include "common/base/limits.h"
#include "common/health/health.h"

bool health_listener_is_for_clients(const struct listener_address *l)
{
    return !slice_equal_text(l->name, "control");
}

bool health_broker_has_listener(const struct cluster_status_broker *b, struct slice name)
{
    for (uint32_t i = 0; i < b->listeners.n; i++)
        if (slice_equal(b->listeners.at[i].name, name)) return true;
    return false;
}

static bool advertises(const struct cluster_status_broker *b,
                       const struct listener_address *address)
{
    for (uint32_t i = 0; i < b->listeners.n; i++) {
        const struct listener_address *l = &b->listeners.at[i];
        if (l->port == address->port && l->host.n == address->host.n && l->host.n > 0 &&
            strncasecmp((const char *)l->host.at, (const char *)address->host.at, l->host.n) == 0)
            return true;
    }
    return false;
}

static void add_missing(struct problems *ps, int32_t broker, int32_t other,
                        const struct listener_address *l)
{
    const char *name = problems_copy(ps, l->name);
    if (problems_add(ps, PROBLEM_LISTENER_MISSING, problems_text(ps, "%d", broker),
                     "broker %d lacks the listener %s that broker %d has, so clients of that "
                     "listener cannot reach what it leads",
                     broker, name, other))
        remedy_act(ps, REMEDY_RECONFIGURE, REMEDY_BROKER(broker),
                   "add listeners.%s to broker %d, or remove it from all brokers", name, broker);
}

static void add_shared(struct problems *ps, int32_t broker, int32_t other,
                       const struct listener_address *l)
{
    char address[LIMIT_ADDRESS];
    if (problems_add(ps, PROBLEM_LISTENER_ADDRESS_SHARED, problems_text(ps, "%d", broker),
                     "broker %d advertises %s like broker %d, so clients reach only one of them",
                     broker, host_port_of_slice(l->host, l->port, address), other))
        remedy_act(ps, REMEDY_RECONFIGURE, REMEDY_BROKER(broker),
                   "give each broker its own listeners.%s.advertised", problems_copy(ps, l->name));
}

/* Adds at most one problem of each code. */
static void compare_with_others(struct problems *ps, const struct cluster_status_response *s,
                                const struct cluster_status_broker *b)
{
    bool is_missing = false, is_shared = false;
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *other = &s->brokers.at[i];
        if (other == b || !health_broker_serves(other)) continue;
        for (uint32_t j = 0; j < other->listeners.n; j++) {
            const struct listener_address *l = &other->listeners.at[j];
            if (!health_listener_is_for_clients(l)) continue;
            if (!is_missing && !health_broker_has_listener(b, l->name)) {
                is_missing = true;
                add_missing(ps, b->node_id, other->node_id, l);
            }
            if (!is_shared && advertises(b, l)) {
                is_shared = true;
                add_shared(ps, b->node_id, other->node_id, l);
            }
        }
    }
}

static void add_full(struct problems *ps, const struct cluster_status_full_listener *l)
{
    struct remedy_node node =
        l->role == NODE_ROLE_BROKER ? REMEDY_BROKER(l->node_id) : REMEDY_CONTROLLER(l->node_id);
    const char *name = problems_copy(ps, l->name);
    if (problems_add(ps, PROBLEM_LISTENER_FULL,
                     problems_text(ps, "%s-%d/%s", node.role, node.id, name),
                     "listener %s of %s %d was at a limit of its connections in the last minute",
                     name, node.role, node.id))
        remedy_act(ps, REMEDY_RECONFIGURE, node,
                   "raise the limit that its log names, or spread the clients over more nodes");
}

void health_of_listeners(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->full_listeners.n; i++) add_full(ps, &s->full_listeners.at[i]);
    for (uint32_t i = 0; i < s->brokers.n; i++)
        if (health_broker_serves(&s->brokers.at[i])) compare_with_others(ps, s, &s->brokers.at[i]);
}
