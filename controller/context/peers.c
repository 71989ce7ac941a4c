#include "controller/context/peers.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/net/allow.h"

enum { PEERS_MAX = LIMIT_BROKERS + 32 };

struct wanted_peers {
    struct controller *controller;
    struct process_id at[PEERS_MAX];
    size_t n;
    struct process_id stale[PEERS_MAX];
    size_t stale_n;
};

static bool is_wanted(const struct wanted_peers *w, struct process_id p)
{
    for (size_t i = 0; i < w->n; i++)
        if (w->at[i].node_id == p.node_id && w->at[i].role == p.role) return true;
    return false;
}

/* Where it was named first. */
static void want(struct wanted_peers *w, struct process_id p, const char *host, uint16_t port)
{
    struct env_address at = { .port = port };
    if (w->n == PEERS_MAX || is_wanted(w, p)) return;
    snprintf(at.host, sizeof at.host, "%s", host);
    mesh_want(w->controller->node.mesh, p, &at);
    w->at[w->n++] = p;
}

static void want_configured(struct wanted_peers *w)
{
    const struct config_controllers *list = &w->controller->config->controllers;
    for (size_t i = 0; i < list->count; i++)
        want(w, (struct process_id){ list->item[i].node_id, PROCESS_CONTROLLER },
             list->item[i].address.host, list->item[i].address.port);
}

/* Who was moved, and nobody could say so since, is where the file says. */
static void want_also_as_configured(struct wanted_peers *w)
{
    const struct config_controllers *list = &w->controller->config->controllers;
    for (size_t i = 0; i < list->count; i++) {
        struct env_address at = { .port = list->item[i].address.port };
        snprintf(at.host, sizeof at.host, "%s", list->item[i].address.host);
        mesh_want_also(w->controller->node.mesh,
                       (struct process_id){ list->item[i].node_id, PROCESS_CONTROLLER }, &at);
    }
}

/* Members say where they are; their addresses are those of controllers from now on. */
static void want_members(struct wanted_peers *w, const struct controller_rows *rows)
{
    struct member known[MEMBERS_MAX];
    struct controller *c = w->controller;
    size_t n = 0;
    for (size_t i = rows->n; i-- > 0;) /* the latest of a node first: it takes the others' place */
        want(w, (struct process_id){ rows->at[i].node_id, PROCESS_CONTROLLER }, rows->at[i].host,
             rows->at[i].port);
    for (size_t i = 0; i < rows->n && n < MEMBERS_MAX; i++) {
        const struct controller_row *row = &rows->at[i];
        struct err err;
        allow_add(c->controllers, row->host, &err);
        known[n++] = (struct member){ .node_id = row->node_id,
                                      .replica_id = row->replica_id,
                                      .role = row->voter ? MEMBER_VOTER : MEMBER_STANDBY };
    }
    replica_set_known(metadata_group_replica(c->metadata), known, n);
}

static void want_brokers(struct wanted_peers *w, const struct broker_rows *rows)
{
    for (size_t i = 0; i < rows->n; i++) {
        const struct broker_row *row = &rows->at[i];
        if (row->state == BROKER_REMOVED) continue;
        for (size_t j = 0; j < row->listeners_n; j++)
            if (strcmp(row->listeners[j].name, "control") == 0)
                want(w, (struct process_id){ row->node_id, PROCESS_BROKER }, row->listeners[j].host,
                     row->listeners[j].port);
    }
}

static void note_stale(void *arg, struct process_id p, struct link *k)
{
    struct wanted_peers *w = arg;
    if (!is_wanted(w, p) && w->stale_n < PEERS_MAX) w->stale[w->stale_n++] = p;
}

static void want_peers(struct wanted_peers *w, struct arena *arena)
{
    struct controller *c = w->controller;
    struct store *store = metadata_group_store(c->metadata);
    struct controller_rows controllers = { 0 };
    struct broker_rows brokers = { 0 };
    if (query_controllers(store, arena, &controllers) != STATUS_OK) return;
    /* A follower calls the brokers too, because it admits only the runs that have responded. */
    if (query_brokers(store, arena, &brokers) != STATUS_OK) return;
    LIST_FOR_EACH(it, &c->candidates)
    {
        const struct candidate *x = LIST_ENTRY(it, struct candidate, node);
        want(w, x->process, x->at.host, x->at.port); /* before the one whose place it takes */
    }
    outsiders_note_members(&c->outsiders, &c->config->controllers, &controllers);
    if (controllers.n > 0) want_members(w, &controllers);
    /* Who was away does not know who has joined meanwhile, and may have nobody else to hear it from. */
    if (!controller_table_is_current(c, &controllers)) want_configured(w);
    want_brokers(w, &brokers);
    want_also_as_configured(w);
    mesh_each(c->node.mesh, note_stale, w);
    for (size_t i = 0; i < w->stale_n; i++) mesh_unwant(c->node.mesh, w->stale[i]);
}

static void on_peers(struct env_deferred *d)
{
    struct controller *c = CONTAINER_OF(d, struct controller, peers);
    struct arena arena;
    if (c->is_stopping || !founder_is_started(c->founder)) return; /* till then the founder says */
    struct wanted_peers *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->controller = c;
    arena_init(&arena, MIB(16));
    want_peers(w, &arena);
    arena_close(&arena);
    free(w);
}

void controller_update_peers(struct controller *c)
{
    env_defer(c->env, &c->peers, on_peers);
}

void controller_meet(struct controller *c, struct candidate *x)
{
    list_init(&x->node);
    list_push_back(&c->candidates, &x->node);
    controller_update_peers(c);
}

void controller_end_candidates(struct controller *c)
{
    while (!list_is_empty(&c->candidates)) {
        struct candidate *x = LIST_ENTRY(c->candidates.next, struct candidate, node);
        controller_part(c, x);
        x->on_end(x);
    }
}

void controller_part(struct controller *c, struct candidate *x)
{
    list_remove(&x->node);
    controller_update_peers(c);
}
