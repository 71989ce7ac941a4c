#include "controller/api/status_lapses.h"

#include <stdio.h>

#include "common/base/array.h"
#include "common/history/history.h"

enum {
    CRASHES_MIN = 4,
    CRASH_WINDOW_MS = 60 * 60000,
    CRASH_SPAN_MS_MIN = 5 * 60000, /* a burst that ends sooner needs no operator */
    CRASH_LISTED_MS = 20 * 60000,
};

struct crash {
    struct slice node; /* "broker 2"; valid until the history changes */
    int64_t time_ms;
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
    if (slice_equal_text(entry->event->kind, "crash") && entry->time_ms <= x->status->wall_ms)
        ARRAY_APPEND(&x->crashes, (struct crash){ entry->event->object, entry->time_ms });
}

static void add_crashes(struct search *x, enum node_role role, int32_t node_id)
{
    struct cluster_status_crashing_node node = { .role = role, .node_id = node_id };
    int64_t first_ms = 0, last_ms = 0;
    char name[32];
    snprintf(name, sizeof name, "%s %d", node_role_text(role), node_id);
    for (size_t i = 0; i < x->crashes.n; i++) {
        if (!slice_equal_text(x->crashes.at[i].node, name)) continue;
        last_ms = x->crashes.at[i].time_ms;
        if (node.crashes++ == 0) first_ms = last_ms;
    }
    if (node.crashes >= CRASHES_MIN && last_ms - first_ms >= CRASH_SPAN_MS_MIN &&
        x->status->wall_ms - last_ms < CRASH_LISTED_MS)
        x->status->crashing_nodes.at[x->status->crashing_nodes.n++] = node;
}

static bool add_node(struct search *x, enum node_role role, int32_t node_id, bool is_connected)
{
    struct cluster_status_lapsed_certificate_array *lapsed = &x->status->lapsed_certificates;
    const struct greeting *g =
        acquaintances_find(x->controller->node.known,
                           (struct process_id){ node_id, (enum process_role)role });
    int64_t expires_ms = g != NULL ? g->security.certificate_expires_ms : 0;
    add_crashes(x, role, node_id);
    if (is_connected || expires_ms == 0 || expires_ms > x->status->wall_ms) return true;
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
    ARRAY_FREE(&x.crashes);
    return fits;
}
