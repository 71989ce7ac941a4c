#include "controller/api/status_lapses.h"

#include <stdio.h>

#include "common/base/array.h"
#include "common/history/history.h"
#include "controller/api/history_collector.h"

enum {
    CRASHES_MIN = 4,
    RESTARTS_MIN = 10, /* clean ones included, as by a failing liveness probe */
    CRASH_WINDOW_MS = 60 * 60000,
    CRASH_SPAN_MS_MIN = 5 * 60000, /* a burst that ends sooner needs no operator */
    CRASH_LISTED_MS = 20 * 60000,
};

struct crash {
    struct slice node; /* "broker 2"; valid until the history changes */
    int64_t time_ms;
    bool is_clean;
};

struct search {
    struct controller *controller;
    struct arena *arena;
    struct cluster_status_response *status;
    ARRAY_OF(struct crash) crashes; /* oldest first */
};

static void collect_crash(void *arg, const struct history_entry *entry)
{
    struct search *x = arg;
    bool is_clean = slice_equal_text(entry->event->kind, "stop");
    if ((is_clean || slice_equal_text(entry->event->kind, "crash")) &&
        entry->time_ms <= x->status->wall_ms)
        ARRAY_APPEND(&x->crashes, (struct crash){ entry->event->object, entry->time_ms, is_clean });
}

static bool add_loop(struct search *x, enum node_role role, int32_t node_id, int32_t count_min)
{
    struct cluster_status_crashing_node node = { .role = role, .node_id = node_id };
    int64_t first_ms = 0, last_ms = 0;
    char name[32];
    snprintf(name, sizeof name, "%s %d", node_role_text(role), node_id);
    for (size_t i = 0; i < x->crashes.n; i++) {
        if (!slice_equal_text(x->crashes.at[i].node, name) ||
            (x->crashes.at[i].is_clean && count_min < RESTARTS_MIN))
            continue;
        last_ms = x->crashes.at[i].time_ms;
        if (node.crashes++ == 0) first_ms = last_ms;
    }
    if (node.crashes < count_min || last_ms - first_ms < CRASH_SPAN_MS_MIN ||
        x->status->wall_ms - last_ms >= CRASH_LISTED_MS)
        return false;
    x->status->crashing_nodes.at[x->status->crashing_nodes.n++] = node;
    return true;
}

/* Only the leader that heard a broker's last heartbeat knows how it stopped. Its successors take its
 * verdict from the history. Without one, the first stop of a maintenance counts as clean. */
static void recall_clean_stop(const struct search *x, struct cluster_status_broker *b)
{
    const struct history_collector *h = x->controller->history_collector;
    char id[16];
    snprintf(id, sizeof id, "%d", b->node_id);
    if (b->is_connected || b->heard_ms_ago >= 0 ||
        history_collector_has_open(h, PROBLEM_BROKER_OFFLINE, id))
        return;
    for (uint32_t i = 0; i < x->status->operations.n; i++) {
        const struct cluster_status_operation *o = &x->status->operations.at[i];
        if (o->kind == OPERATION_KIND_MAINTENANCE && o->broker_id == b->node_id &&
            o->state != CLUSTER_STATUS_OPERATION_STATE_DONE &&
            o->state != CLUSTER_STATUS_OPERATION_STATE_CANCELLED)
            b->is_shutting_down = b->registered_ms <= o->started_ms ||
                                  history_collector_has_open(h, PROBLEM_BROKER_IN_MAINTENANCE, id);
    }
}

static bool add_node(struct search *x, enum node_role role, int32_t node_id, bool is_connected)
{
    struct cluster_status_lapsed_certificate_array *lapsed = &x->status->lapsed_certificates;
    const struct greeting *g =
        acquaintances_find(x->controller->node.known,
                           (struct process_id){ node_id, (enum process_role)role });
    int64_t expires_ms = g != NULL ? g->security.certificate_expires_ms : 0;
    char name[32];
    snprintf(name, sizeof name, "%s-%d", node_role_text(role), node_id);
    if (!add_loop(x, role, node_id, CRASHES_MIN)) add_loop(x, role, node_id, RESTARTS_MIN);
    if (is_connected || expires_ms > x->status->wall_ms) return true;
    if (expires_ms == 0) {
        if (history_collector_has_open(x->controller->history_collector,
                                       PROBLEM_CERTIFICATE_EXPIRED, name))
            lapsed->at[lapsed->n++] = (struct cluster_status_lapsed_certificate){
                .role = role, .node_id = node_id, .file = slice_of_text("")
            };
        return true;
    }
    struct slice file = arena_slice(x->arena, slice_of_text(g->security.certificate_file));
    lapsed->at[lapsed->n++] = (struct cluster_status_lapsed_certificate){
        .role = role, .node_id = node_id, .expired_ms = expires_ms, .file = file
    };
    return !slice_is_null(file);
}

bool status_add_lapses(struct controller *c, struct arena *arena, struct cluster_status_response *s)
{
    struct search x = { .controller = c, .arena = arena, .status = s };
    uint32_t nodes = s->controllers.n + s->brokers.n;
    bool fits = cluster_status_crashing_node_array_init(&s->crashing_nodes, arena, nodes) &&
                cluster_status_lapsed_certificate_array_init(&s->lapsed_certificates, arena, nodes);
    s->crashing_nodes.n = s->lapsed_certificates.n = 0;
    history_set_each(history_entries(c->history), HISTORY_CLASS_HEALTH,
                     s->wall_ms - CRASH_WINDOW_MS, collect_crash, &x);
    for (uint32_t i = 0; fits && i < s->controllers.n; i++)
        fits = add_node(&x, NODE_ROLE_CONTROLLER, s->controllers.at[i].node_id,
                        s->controllers.at[i].is_connected);
    for (uint32_t i = 0; fits && i < s->brokers.n; i++)
        if (!slice_equal_text(s->brokers.at[i].state, "removed"))
            fits = add_node(&x, NODE_ROLE_BROKER, s->brokers.at[i].node_id,
                            s->brokers.at[i].is_connected);
    for (uint32_t i = 0; i < s->brokers.n; i++) recall_clean_stop(&x, &s->brokers.at[i]);
    ARRAY_FREE(&x.crashes);
    return fits;
}
