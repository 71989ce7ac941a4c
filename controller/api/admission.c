#include "controller/api/admission.h"

#include "common/net/allow.h"
#include "common/node/directory_check.h"
#include "common/node/heartbeat_writer.h"
#include "common/node/node_checks.h"
#include "common/rpc/hello_race.h"
#include "common/security/access.h"
#include "controller/api/authority.h"
#include "controller/api/status_outdated.h"
#include "controller/context/context.h"
#include "proto/gen/hello.h"

static struct authority_caller caller_of(struct controller *c, const struct caller *from)
{
    return (struct authority_caller){
        .is_loopback = env_ip_is_loopback(&from->ip),
        .is_allowed = allow_has(c->allow, &from->ip),
        .is_controller_address = allow_has(c->controllers, &from->ip),
        .said_hello = from->said_hello,
        .role = from->greeting.process.role,
    };
}

enum status admission_authorize(void *owner, const struct request *r, struct err *err)
{
    struct controller *c = owner;
    if (r->row->handle == node_handle_hello) return STATUS_OK; /* may_greet says */
    struct authority_caller caller = caller_of(c, r->caller);
    if (authority_may(r->row->api_class, &caller)) return STATUS_OK;
    const char *why = authority_may_greet(PROCESS_BROKER, false, &caller); /* if it is from afar */
    err_set(err, "unauthorized inter-broker request from %s%s%s", r->caller->address,
            why != NULL ? ": " : "", why != NULL ? why : "");
    return STATUS_DENIED;
}

const char *admission_check_address(void *owner, struct process_id process, const struct env_ip *ip)
{
    struct authority_caller from = caller_of(owner, &(struct caller){ .ip = *ip });
    bool is_known_controller = true; /* admission_may_greet checks that */
    return authority_may_greet(process.role, is_known_controller, &from);
}

static bool is_node_address(void *owner, const struct env_ip *ip)
{
    return admission_check_address(owner, (struct process_id){ .role = PROCESS_BROKER }, ip) ==
           NULL;
}

static bool is_revoked(void *owner, const uint8_t fingerprint[SECURE_FINGERPRINT_BYTES])
{
    return access_is_revoked(((struct controller *)owner)->access, fingerprint);
}

void admission_configure(struct controller *c)
{
    const struct config_controller *o = c->config;
    char text[CONFIG_NETWORK_TEXT_SIZE];
    allow_clear_networks(c->allow);
    for (size_t i = 0; i < o->allow.count; i++)
        (void)allow_add(c->allow, config_network_text(&o->allow.item[i], text), NULL);
    node_checks_configure(&c->node, &(struct node_checks_opts){
                                        .authorization = (uint8_t)o->security.authorization,
                                        .is_revoked = is_revoked,
                                        .is_node_address = is_node_address });
}

struct membership_facts {
    bool has_node, has_folder, is_current;
};

static struct membership_facts look_up(struct controller *c, const struct greeting *g)
{
    struct arena arena;
    struct controller_rows rows = { .n = 0 };
    struct membership_facts f = { .has_node = false };
    arena_init(&arena, KIB(256));
    (void)query_controllers(metadata_group_store(c->metadata), &arena, &rows);
    for (size_t i = 0; i < rows.n; i++) {
        f.has_node |= rows.at[i].node_id == g->process.node_id;
        f.has_folder |= uuid_equal(rows.at[i].folder_id, g->folder_id) ||
                        uuid_is_zero(rows.at[i].folder_id); /* nobody has said yet whose it is */
    }
    f.is_current = controller_table_is_current(c, &rows);
    arena_close(&arena);
    return f;
}

/* One that was removed, or that a recovery left behind, would take the place of whoever has its node id
 * now. Who does not hear the leader may not know of a newcomer yet. */
static const char *judge_controller(const struct greeting *g, const struct membership_facts *f)
{
    if (f->has_folder || !f->is_current || uuid_is_zero(g->cluster_id)) return NULL;
    return "its data directory no longer belongs to a member of the controller quorum. Restart it with an empty one, then run `flotilla controller add`";
}

/* What every controller remembers of brokers: an old copy of a folder, a second process on a copy,
 * a broker that was removed. NULL = nothing against it. */
static const char *judge_broker(struct controller *c, const struct greeting *g)
{
    struct arena arena;
    struct broker_row row;
    const char *why = NULL;
    arena_init(&arena, MIB(1));
    enum status s =
        query_broker(metadata_group_store(c->metadata), &arena, g->process.node_id, &row);
    bool is_offered =
        s == STATUS_OK && row.state == BROKER_HELD && uuid_equal(row.folder_offered, g->folder_id);
    bool is_same = is_offered || (s == STATUS_OK && uuid_equal(row.folder_id, g->folder_id));
    uint64_t boot = is_offered ? row.boot : row.folder_boot;
    uint64_t draw = is_offered ? row.draw : row.folder_draw;
    if (is_same && g->boot < boot)
        why = HELLO_LATER_START;
    else if (is_same && g->boot == boot && g->draw != draw)
        why = HELLO_OTHER_COPY;
    else if (is_same && row.state == BROKER_REMOVED)
        why = "the broker was removed; to add it again, start it with an empty data directory";
    if (why == NULL && is_same && !is_offered)
        acquaintances_make_way(c->node.known, g); /* a namesake may have come first */
    arena_close(&arena);
    return why;
}

/* The handshake makes the last two checks itself, and gives the broker the details. */
static const char *admit_broker(struct controller *c, const struct greeting *g,
                                const struct caller *caller)
{
    const struct identity *self = &c->node.identity;
    const char *why = judge_broker(c, g), *shown = why;
    if (why == NULL &&
        g->feature_level_max < store_feature_level(metadata_group_store(c->metadata)))
        shown = "its program is too old for this cluster; upgrade it";
    if (!uuid_is_zero(self->cluster_id) && !uuid_is_zero(g->cluster_id) &&
        !uuid_equal(self->cluster_id, g->cluster_id))
        shown = REJECTED_AS_FOREIGN;
    outsiders_note_broker(&c->outsiders, g, caller->address, shown, env_now_ms(c->env));
    return why;
}

const char *admission_may_greet(void *owner, const struct greeting *theirs,
                                const struct caller *caller)
{
    struct controller *c = owner;
    struct authority_caller from = caller_of(c, caller);
    int32_t node_id = theirs->process.node_id;
    bool is_controller = theirs->process.role == PROCESS_CONTROLLER;
    struct membership_facts facts = { .has_node = false };
    if (is_controller) facts = look_up(c, theirs);
    bool is_known = is_controller && (founder_is_configured(c->founder, node_id) || facts.has_node);
    const char *why = authority_may_greet(theirs->process.role, is_known, &from);
    if (why == NULL && is_controller) why = judge_controller(theirs, &facts);
    if (why == NULL && theirs->process.role == PROCESS_BROKER)
        why = admit_broker(c, theirs, caller);
    return why;
}

/* Whether the caller advertises another address than the one at which this controller calls it. */
static bool has_moved(struct controller *c, const struct hello_request *q)
{
    const struct link *k = mesh_link(c->node.mesh, greeting_of(&q->me).process);
    const struct env_address *at = k != NULL ? link_address(k) : NULL;
    return at != NULL && (q->port != at->port || !slice_equal_text(q->host, at->host));
}

static bool is_registered(struct controller *c, int32_t node_id)
{
    struct arena arena;
    struct broker_row row;
    arena_init(&arena, MIB(1));
    enum status s = query_broker(metadata_group_store(c->metadata), &arena, node_id, &row);
    arena_close(&arena);
    return s == STATUS_OK && row.state != BROKER_REMOVED;
}

/* A refused connection is part of every restart, and is what a stopped original causes. */
static bool is_out_of_reach(const struct link *k)
{
    enum status s = k != NULL ? link_last_failure(k) : STATUS_OK;
    return s == STATUS_TIMED_OUT || s == STATUS_UNREACHABLE || s == STATUS_DENIED;
}

/* The controllers of a copy have restarted, so their incarnation ids are unknown here. */
static bool is_seed_a_member(struct controller *c, const struct hello_request *q)
{
    struct controller_rows rows = { .n = 0 };
    struct arena arena;
    bool is_member = q->seed_draw == c->node.identity.draw;
    arena_init(&arena, MIB(1));
    (void)query_controllers(metadata_group_store(c->metadata), &arena, &rows);
    for (size_t i = 0; i < rows.n; i++) {
        const struct greeting *run =
            acquaintances_find(c->node.known,
                               (struct process_id){ rows.at[i].node_id, PROCESS_CONTROLLER });
        is_member |= run != NULL && run->draw == q->seed_draw;
    }
    arena_close(&arena);
    return is_member && q->seed_draw != 0;
}

/* Only the configurations tell a broker that has moved from one of a copy of this cluster. */
const char *admission_check_new_broker_run(void *owner, const struct request *hello)
{
    static const char is_foreign[] =
        "it has a new address, and its `controllers` lists no running controller of this cluster. Add this one, unless that node belongs to a copy of this cluster";
    struct controller *c = owner;
    const struct hello_request *q = REQUEST_DECODED(hello, hello);
    struct greeting theirs = greeting_of(&q->me);
    struct session_facts session;
    bool is_elsewhere = has_moved(c, q);
    if (!is_registered(c, q->me.node_id)) return NULL;
    if (is_elsewhere && (!q->is_learned || is_seed_a_member(c, q))) return NULL;
    const char *why = is_elsewhere ? is_foreign : HELLO_UNCONFIRMED;
    /* While the broker of that id runs, the caller is a copy, which is no problem of this cluster. */
    if ((is_elsewhere || is_out_of_reach(mesh_link(c->node.mesh, theirs.process))) &&
        metadata_group_leads(c->metadata) &&
        !(sessions_find(c->sessions, q->me.node_id, &session) && session.is_alive))
        outsiders_note_broker(&c->outsiders, &theirs, hello->caller->address, why,
                              env_now_ms(c->env));
    return why;
}

/* ---- checks of data directories ---- */

void admission_list_witnesses(void *owner)
{
    struct controller *c = owner;
    struct controller_rows controllers = { 0 };
    struct broker_rows brokers = { 0 };
    struct arena arena;
    arena_init(&arena, MIB(16));
    (void)query_controllers(metadata_group_store(c->metadata), &arena, &controllers);
    (void)query_brokers(metadata_group_store(c->metadata), &arena, &brokers);
    directory_check_add_controllers(c->node.check, &c->config->controllers);
    for (size_t i = 0; i < controllers.n; i++) {
        const struct controller_row *row = &controllers.at[i];
        if (row->node_id == c->config->node_id)
            heartbeat_note_address(&c->node, row->host, row->port);
        directory_check_add_witness(c->node.check,
                                    (struct process_id){ row->node_id, PROCESS_CONTROLLER },
                                    row->host, row->port);
    }
    for (size_t i = 0; i < brokers.n; i++) {
        const struct broker_row *row = &brokers.at[i];
        for (size_t j = 0; j < row->listeners_n; j++)
            if (strcmp(row->listeners[j].name, "control") == 0)
                directory_check_add_witness(c->node.check,
                                            (struct process_id){ row->node_id, PROCESS_BROKER },
                                            row->listeners[j].host, row->listeners[j].port);
    }
    arena_close(&arena);
}

/* Only the leader's table is current, and only a registration since the last recovery is certain.
 * A directory without a cluster id has never been the broker's, and may be registering right now. */
static bool is_replaced(struct controller *c, const struct greeting *broker,
                        const struct broker_row *row)
{
    return metadata_group_may_answer(c->metadata) && row->state == BROKER_ACTIVE &&
           row->registered_ms != 0 && !uuid_is_zero(broker->cluster_id) &&
           !uuid_equal(row->folder_id, broker->folder_id);
}

/* A registration is committed, so it is evidence on a controller that has never met that run. */
static void show_registration(struct controller *c, const struct greeting *broker,
                              struct hello_testimony *out)
{
    struct arena arena;
    struct broker_row row;
    arena_init(&arena, MIB(1));
    if (query_broker(metadata_group_store(c->metadata), &arena, broker->process.node_id, &row) ==
        STATUS_OK) {
        struct greeting registered = { .process = broker->process,
                                       .folder_id = row.folder_id,
                                       .boot = row.folder_boot,
                                       .draw = row.folder_draw };
        out->is_replaced = is_replaced(c, broker, &row);
        if (greeting_is_outdated(broker, &registered)) {
            registered.age = out->seen.age;
            out->seen = hello_run_of(&registered);
        }
    }
    arena_close(&arena);
}

static void note_dispute(struct controller *c, const struct request *hello,
                         const struct greeting *member)
{
    const struct hello_request *q = REQUEST_DECODED(hello, hello);
    struct outdated_node *node =
        outdated_nodes_note(&c->disputed, member, hello->caller, env_now_ms(c->env));
    if (node != NULL) slice_to_text(q->disputed_by, node->disputed_by, sizeof node->disputed_by);
}

void admission_on_check(void *owner, struct request *hello, struct hello_testimony *out)
{
    struct controller *c = owner;
    const struct hello_request *q = REQUEST_DECODED(hello, hello);
    struct greeting theirs = greeting_of(&q->me);
    out->access_version = access_version(c->access);
    if (theirs.process.role == PROCESS_BROKER) show_registration(c, &theirs, out);
    if (q->disputed_by.n > 0 && !has_moved(c, q)) note_dispute(c, hello, &theirs);
    if (q->standing != STANDING_OUTDATED) return;
    if (theirs.process.role == PROCESS_BROKER) /* it is listed once, as outdated */
        outsiders_note_broker(&c->outsiders, &theirs, hello->caller->address, NULL, 0);
    struct outdated_node *node =
        outdated_nodes_note(&c->outdated, &theirs, hello->caller, env_now_ms(c->env));
    if (node == NULL) return;
    node->is_clone |= node->heard_ms - node->first_heard_ms >= OUTDATED_NODE_CLONE_MS &&
                      outdated_has_original(c, theirs.process);
    node->port = q->port;
    node->ran_until_ms = q->ran_until_ms;
    if (node->decision == HELLO_DECISION_ACCEPT &&
        !outdated_list_assigned(c, theirs.process.node_id, &hello->arena, &out->assigned))
        return;
    out->decision = (enum hello_decision)node->decision;
}
