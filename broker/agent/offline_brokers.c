#include "broker/agent/offline_brokers.h"

#include "broker/agent/agent_impl.h"
#include "common/base/assert.h"
#include "proto/gen/broker_heartbeat.h"

enum { SILENT_AFTER_MS = 9000 }; /* the default of broker.session.timeout.ms */

struct census {
    const struct agent *agent;
    size_t reached_n;     /* other brokers with a connection */
    size_t unexplained_n; /* without one, and not known to be down */
    size_t reached_silent_n;
    int32_t *reached_silent; /* NULL: they are only counted */
};

static void count(void *arg, const struct cluster_broker *cb)
{
    struct census *c = arg;
    const struct mesh *mesh = c->agent->opts.node->mesh;
    struct process_id p = { cb->node_id, PROCESS_BROKER };
    if (!cb->is_active || cb->node_id == c->agent->opts.config->node_id) return;
    if (!mesh_is_up(mesh, p)) {
        c->unexplained_n += !cb->is_silent && !cb->is_stopping && !mesh_is_missed(mesh, p);
        return;
    }
    c->reached_n++;
    if (!cb->is_silent || mesh_is_silent(mesh, p)) return;
    if (c->reached_silent != NULL) c->reached_silent[c->reached_silent_n] = cb->node_id;
    c->reached_silent_n++;
}

static struct census take_census(const struct agent *a, int32_t *reached_silent)
{
    struct census c = { .agent = a, .reached_silent = reached_silent };
    cluster_each_broker(a->opts.cluster, count, &c);
    return c;
}

/* Without controllers, a broker that reaches no other may itself be cut off, and several unreachable
 * brokers may be a quorum on the other side of a network partition. Clients must still find those.
 *
 * The broker therefore omits only a peer that has closed its connection and refuses a new one,
 * or that is the only unreachable one. */
bool offline_brokers_include(const struct agent *a, const struct cluster_broker *cb)
{
    const struct mesh *mesh = a->opts.node->mesh;
    struct process_id p = { cb->node_id, PROCESS_BROKER };
    if (cb->is_silent) return true;
    if (session_unanswered_ms(a->session) < SILENT_AFTER_MS || mesh_is_up(mesh, p) ||
        cb->node_id == a->opts.config->node_id)
        return false;
    struct census c = take_census(a, NULL);
    return c.reached_n > 0 && (c.unexplained_n <= 1 || mesh_is_missed(mesh, p));
}

void offline_brokers_report(const struct agent *a, struct arena *arena,
                            struct broker_heartbeat_request *q)
{
    size_t n = take_census(a, NULL).reached_silent_n;
    if (n == 0) return;
    q->reached_silent.at = arena_array(arena, n, sizeof *q->reached_silent.at);
    ASSERT(q->reached_silent.at != NULL);
    q->reached_silent.n = (uint32_t)take_census(a, q->reached_silent.at).reached_silent_n;
    ASSERT(q->reached_silent.n == n);
}
