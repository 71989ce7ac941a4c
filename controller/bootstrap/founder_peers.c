/* Asks the other configured controllers, with ControllerDiscover, how far their bootstrap is. One that
 * invites this controller is also asked for the cluster's feature level, with ApiVersions. */
#include <stdio.h>
#include <strings.h>

#include "controller/bootstrap/founder_private.h"
#include "proto/gen/api.h"
#include "proto/kafka_features.h"

enum { ASK_MS = 2000 };

static void on_described(struct call *c, enum status result, struct reader *body);

static const struct link_events no_events = { 0 };

void founder_open_link(struct founder_peer *p)
{
    struct founder *f = p->founder;
    p->link = link_new(&(struct link_opts){ .env = f->opts.env,
                                            .account = &f->opts.node->account,
                                            .name = p->configured,
                                            .to = p->at,
                                            .events = &no_events,
                                            .mode = LINK_ON_DEMAND,
                                            .frames = LINK_ANSWERS,
                                            .peer = LINK_TO_PROCESS,
                                            .process = { p->node_id, PROCESS_CONTROLLER },
                                            .dial_ms = ASK_MS,
                                            .backoff_min_ms = 50,
                                            .backoff_max_ms = FOUNDER_ROUND_MS });
}

void founder_ask(struct founder_peer *p)
{
    struct controller_discover_request q;
    struct writer w;
    controller_discover_request_init(&q);
    q.node_id = p->founder->opts.config->node_id;
    call_begin(&p->ask, p->link, API_CONTROLLER_DISCOVER, 0, &w);
    controller_discover_request_encode(&w, 0, &q);
    p->is_asking = true;
    call_send(&p->ask, &w, ASK_MS, on_described);
}

/* Both are written by node id, and configurations compare names without case. */
static bool is_same_list(const struct founder *f, const struct string_array *theirs)
{
    const struct config_controllers *ours = &f->opts.config->controllers;
    if (theirs->n != ours->count) return false;
    for (uint32_t i = 0; i < theirs->n; i++) {
        char text[LIMIT_ADDRESS];
        bool is_found = false;
        for (size_t j = 0; j < ours->count && !is_found; j++) {
            config_controller_address_text(&ours->item[j], text);
            is_found = strlen(text) == theirs->at[i].n &&
                       strncasecmp(text, (const char *)theirs->at[i].at, theirs->at[i].n) == 0;
        }
        if (!is_found) return false;
    }
    return true;
}

static void note_list(struct founder_peer *p, const struct string_array *list)
{
    size_t n = 0;
    p->other_list[0] = '\0';
    for (uint32_t i = 0; i < list->n && n + 1 < sizeof p->other_list; i++) {
        char escaped[TRACE_ESCAPED_SIZE];
        n += (size_t)snprintf(p->other_list + n, sizeof p->other_list - n, "%s%s",
                              i == 0 ? "" : ", ", trace_escape(list->at[i], escaped));
    }
}

bool founder_take_member(const struct controller_member *from, struct founding_member *to)
{
    to->node_id = from->node_id;
    to->replica_id = from->replica_id;
    to->at.port = from->port;
    to->folder_id = from->folder_id;
    return slice_to_text(from->host, to->at.host, sizeof to->at.host);
}

/* Does it name this very folder as a member? An older one of ours, under the same node id, has
 * another folder: what it promised is lost, so it never votes again. */
static bool look_for_invitation(struct founder *f, const struct controller_discover_response *a)
{
    const struct identity *self = &f->opts.node->identity;
    struct invitation found = { .cluster = a->cluster_id };
    for (uint32_t i = 0; i < a->controllers.n && i < FOUNDING_MEMBERS_MAX; i++) {
        const struct controller_member *m = &a->controllers.at[i];
        if (!founder_take_member(m, &found.members[found.members_n++])) return false;
        if (m->node_id != self->process.node_id || !uuid_equal(m->folder_id, self->folder_id))
            continue;
        found.is_there = true;
        found.replica_id = m->replica_id;
    }
    if (found.is_there) f->invitation = found;
    return found.is_there;
}

static void on_level(struct call *c, enum status result, struct reader *body)
{
    struct founder_peer *p = CONTAINER_OF(c, struct founder_peer, ask);
    struct invitation *in = &p->founder->invitation;
    struct api_versions_response a;
    struct arena arena;
    p->is_asking = false;
    if (result != STATUS_OK || p->founder->is_closing) return;
    arena_init(&arena, KIB(64));
    api_versions_response_decode(body, KAFKA_FEATURES_API_VERSION, &arena, &a);
    in->has_level = reader_done(body) == STATUS_OK;
    in->feature_level = in->has_level ? kafka_features_level(&a) : FEATURE_LEVEL_UNKNOWN;
    arena_close(&arena);
    founder_decide_soon(p->founder);
}

static void ask_level(struct founder_peer *p)
{
    const struct api_versions_request q = kafka_features_request();
    struct writer w;
    call_begin(&p->ask, p->link, API_API_VERSIONS, KAFKA_FEATURES_API_VERSION, &w);
    api_versions_request_encode(&w, KAFKA_FEATURES_API_VERSION, &q);
    p->is_asking = true;
    call_send(&p->ask, &w, ASK_MS, on_level);
}

/* Whoever is to be a member has said hello: its folder is named in the genesis. */
static bool is_acquainted(const struct founder_peer *p)
{
    struct process_id process = { p->node_id, PROCESS_CONTROLLER };
    return acquaintances_find(p->founder->opts.node->known, process) != NULL;
}

static void take_description(struct founder_peer *p, const struct controller_discover_response *a)
{
    struct founder *f = p->founder;
    struct founding_peer *x = &p->facts;
    if (a->node_id != p->node_id) { /* somebody else listens there */
        x->has_answered = false;
        return;
    }
    bool has_cluster = a->is_founded || !uuid_is_zero(a->cluster_id);
    x->has_same_list = is_same_list(f, &a->configured);
    x->has_answered = has_cluster || !x->has_same_list || is_acquainted(p);
    x->is_founded = a->is_founded;
    x->cluster = a->is_founded ? a->genesis_id : a->cluster_id;
    if (uuid_is_zero(x->cluster)) x->cluster = a->cluster_id;
    x->genesis = a->genesis_id;
    if (!uuid_equal(a->genesis_id, f->state.cluster)) x->has_acknowledged = false;
    note_list(p, &a->configured);
    if (a->is_founded && look_for_invitation(f, a) && !f->is_closing && p->link != NULL)
        ask_level(p);
    if (!has_cluster && x->has_same_list)
        mesh_want(f->opts.node->mesh, (struct process_id){ p->node_id, PROCESS_CONTROLLER },
                  &p->at);
}

static void on_described(struct call *c, enum status result, struct reader *body)
{
    struct founder_peer *p = CONTAINER_OF(c, struct founder_peer, ask);
    struct controller_discover_response a;
    struct arena arena;
    p->is_asking = false;
    arena_init(&arena, KIB(64));
    if (result == STATUS_OK) {
        controller_discover_response_decode(body, 0, &arena, &a);
        result = reader_done(body);
    }
    if (result == STATUS_OK && a.error_code == 0)
        take_description(p, &a);
    else
        p->facts.has_answered = false;
    arena_close(&arena);
    if (!p->founder->is_closing) founder_decide_soon(p->founder);
}
