#include "controller/plan/planning.h"
#include "controller/plan/seen.h"

static void look_at_places(struct planning *g)
{
    if (g->places_n > 0) return;
    size_t n = g->w->brokers_n < LIMIT_BROKERS ? g->w->brokers_n : LIMIT_BROKERS;
    for (size_t i = 0; i < n; i++) {
        const struct wanted_broker *w = &g->w->brokers[i];
        const struct seen_broker *b = seen_broker_find(g->s, w->place.node_id);
        g->places[i] = w->place;
        g->places[i].usable = w->place.usable && !w->held && b != NULL && b->connected;
        g->places[i].is_disk_low = b != NULL && b->is_disk_low;
    }
    g->places_n = n;
}

void plan_raise(struct planning *g, const struct wanted_partition *p)
{
    if (p->replication_wish != REPLICATION_WISH) return;
    struct action x = planning_action(p, ACTION_RAISE);
    for (size_t i = 0; i < p->n; i++) {
        if (p->replicas[i].fate != FATE_STAYS) return; /* one thing after the other */
        x.placement.brokers[x.placement.n++] = p->replicas[i].broker;
    }
    if (x.placement.n >= REPLICATION_WISH_FULL) return;
    look_at_places(g);
    int replication =
        placement_replication(REPLICATION_WISH, placement_usable(g->places, g->places_n));
    if (replication <= (int)x.placement.n) return;
    placement_extend(g->places, g->places_n, replication, &x.placement);
    if (x.placement.n < (size_t)replication) return; /* some of its own brokers are away */
    for (size_t i = p->n; i < x.placement.n; i++)    /* P9: it might take no writes then */
        if (seen_broker_find(g->s, x.placement.brokers[i])->is_disk_low) return;
    x.broker = x.placement.brokers[0];
    planning_take(g, &x);
}
