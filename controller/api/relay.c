#include "controller/api/relay.h"

#include "common/base/feature_level.h"
#include "common/node/node_security.h"
#include "common/rpc/service.h"
#include "controller/api/handlers.h"
#include "controller/reconcile/broker_rules.h"
#include "controller/state/query.h"
#include "proto/gen/api.h"
#include "proto/status_code.h"

enum {
    TIMEOUT_MS_MAX = 120000,
    NEW_LEADER_GRACE_MS = 3000, /* for the brokers to find a new leader and report their rules */
    LINK_WAIT_MS = 2000,        /* twice the longest pause between two dials of the mesh */
    LINK_POLL_MS = 10,
};

static const char *role_text(struct process_id p)
{
    return p.role == PROCESS_BROKER ? "broker" : "controller";
}

static void on_failed(struct env_deferred *d)
{
    struct relay_route *route = CONTAINER_OF(d, struct relay_route, failed);
    route->cb(route, route->failure, (struct piece){ 0 }, route->err.text);
}

/* route->err says why. */
static void fail(struct controller *c, struct relay_route *route, enum status why)
{
    route->state = RELAY_ROUTE_FAILED;
    route->failure = why;
    env_defer(c->env, &route->failed, on_failed);
}

static void lock_out(struct controller *c, struct relay_route *route, const struct relay_request *q,
                     struct process_id by)
{
    relayed_audit_lockout(c->node.service, q);
    err_set(&route->err, "the user is in the deny_principals of %s %d", role_text(by), by.node_id);
    fail(c, route, STATUS_DENIED);
}

/* ---- on this controller ---- */

static void on_served(struct relayed *local, enum status result, struct piece body,
                      const char *text)
{
    struct relay_route *route = CONTAINER_OF(local, struct relay_route, local);
    route->cb(route, result, body, text);
}

static bool has_silent_broker(struct controller *c)
{
    struct arena arena;
    struct broker_rows brokers;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    bool awaits = query_brokers(metadata_group_store(c->metadata), &arena, &brokers) != STATUS_OK;
    for (size_t i = 0; !awaits && i < brokers.n; i++)
        awaits = brokers.at[i].state == BROKER_ACTIVE &&
                 !sessions_is_alive(c->sessions, brokers.at[i].node_id);
    arena_close(&arena);
    return awaits;
}

static bool awaits_brokers(struct controller *c)
{
    return env_now_ms(c->env) - c->leading_since_ms < NEW_LEADER_GRACE_MS && has_silent_broker(c);
}

/* The brokers' rules are not stored, so they are unknown while no broker has reported. A user who
 * signed in is then held to the ACLs. The one-time link still works, because only an operator of
 * this controller has it, and an unsecured cluster needs its console most during an outage. */
static bool must_assume_enforce(struct controller *c, const struct broker_verdict *brokers,
                                struct slice principal)
{
    struct principal user;
    bool is_anonymous = principal_parse(&user, principal) && user.kind == PRINCIPAL_ANONYMOUS;
    return !brokers->is_known && !is_anonymous && has_silent_broker(c);
}

/* The user gets no more than it would get by sending the request through any of the brokers. */
static void serve_here(struct controller *c, struct relay_route *route,
                       const struct relay_request *given)
{
    if (awaits_brokers(c)) {
        err_set(&route->err, "the new controller leader has not heard from all brokers yet");
        fail(c, route, STATUS_UNREACHABLE);
        return;
    }
    struct broker_verdict brokers =
        broker_rules_strictest(c->broker_rules, c->sessions, service_authorizer(c->node.service),
                               given->principal);
    if (brokers.denied_by >= 0) {
        lock_out(c, route, given, (struct process_id){ brokers.denied_by, PROCESS_BROKER });
        return;
    }
    if (must_assume_enforce(c, &brokers, given->principal))
        brokers.origin.mode = AUTHORIZER_ENFORCE;
    struct relay_request q = *given;
    if (brokers.origin.mode > q.authorization_mode)
        q.authorization_mode = (uint8_t)brokers.origin.mode;
    q.is_super_user |= brokers.origin.is_super_user;
    route->state = RELAY_ROUTE_LOCAL;
    route->local = (struct relayed){ .env = c->env,
                                     .service = c->node.service,
                                     .kind = LISTENER_CONTROL,
                                     .listener = "console",
                                     .cb = on_served };
    relayed_start(&route->local, &q);
}

/* ---- on another node ---- */

static void on_response(struct call *call, enum status result, struct reader *body)
{
    struct relay_route *route = CONTAINER_OF(call, struct relay_route, remote);
    struct relay_response a;
    struct arena arena;
    arena_init(&arena, KIB(64));
    if (result == STATUS_OK) {
        relay_response_decode(body, 0, &arena, &a);
        result = reader_done(body);
    }
    if (result != STATUS_OK) {
        err_set(&route->err, "no response from %s %d: %s", role_text(route->peer),
                route->peer.node_id, status_text(result));
        route->cb(route, result == STATUS_TIMED_OUT ? result : STATUS_CLOSED, (struct piece){ 0 },
                  route->err.text);
    } else if (a.error_code != 0) {
        slice_to_text(a.error_message, route->err.text, sizeof route->err.text);
        route->cb(route, status_of_code(a.error_code), (struct piece){ 0 }, route->err.text);
    } else {
        route->cb(route, STATUS_OK, records_piece(&a.body), NULL);
    }
    arena_close(&arena);
}

static int32_t timeout_ms_of(const struct relay_request *q)
{
    return q->timeout_ms > 0 && q->timeout_ms < TIMEOUT_MS_MAX ? q->timeout_ms : TIMEOUT_MS_MAX;
}

static void send_to(struct controller *c, struct relay_route *route, struct process_id peer,
                    const struct relay_request *q)
{
    struct writer w;
    if (peer.node_id < 0 || !mesh_is_up(c->node.mesh, peer)) {
        if (peer.node_id >= 0)
            err_set(&route->err, "%s %d is not connected", role_text(peer), peer.node_id);
        else if (peer.role == PROCESS_BROKER)
            err_set(&route->err, "no broker is connected");
        else
            err_set(&route->err, "no controller is leader");
        fail(c, route, STATUS_UNREACHABLE);
        return;
    }
    route->state = RELAY_ROUTE_REMOTE;
    route->peer = peer;
    call_begin(&route->remote, mesh_link(c->node.mesh, peer), API_RELAY, 0, &w);
    relay_request_encode(&w, 0, q);
    call_send(&route->remote, &w, (uint64_t)timeout_ms_of(q), on_response);
}

/* ---- on a broker ---- */

/* The brokers that a request may go to. */
struct broker_choice {
    struct controller *controller;
    const struct relay_request *request;
    int32_t connected[LIMIT_BROKERS];
    size_t connected_n;
    bool expects_link; /* to a broker that has registered, and that this controller is dialing */
};

static void note_broker(void *arg, struct process_id p, struct link *k)
{
    struct broker_choice *choice = arg;
    struct controller *c = choice->controller;
    const struct relay_request *q = choice->request;
    struct session_facts session;
    if (p.role != PROCESS_BROKER) return;
    if (q->target == RELAY_TARGET_BROKER && p.node_id != q->broker_id) return;
    if (link_is_up(k) && choice->connected_n < LIMIT_BROKERS)
        choice->connected[choice->connected_n++] = p.node_id;
    else if (sessions_find(c->sessions, p.node_id, &session) && !mesh_is_silent(c->node.mesh, p))
        choice->expects_link |= session.is_alive || session.is_expected;
}

/* Returns false, and leaves the route as it is, if the request may wait and a link is expected. */
static bool try_broker(struct controller *c, struct relay_route *route,
                       const struct relay_request *q, bool may_wait)
{
    struct broker_choice choice = { .controller = c, .request = q };
    int32_t broker = q->target == RELAY_TARGET_BROKER ? q->broker_id : -1;
    mesh_each(c->node.mesh, note_broker, &choice);
    if (may_wait && choice.connected_n == 0 && (choice.expects_link || awaits_brokers(c)))
        return false;
    if (choice.connected_n > 0 && broker < 0) {
        uint32_t random; /* so that a retry avoids a broker that cannot serve */
        env_random(c->env, &random, sizeof random);
        broker = choice.connected[random % choice.connected_n];
    }
    send_to(c, route, (struct process_id){ broker, PROCESS_BROKER }, q);
    return true;
}

static void on_link_poll(struct env_timer *t)
{
    struct relay_route *route = CONTAINER_OF(t, struct relay_route, wait.poll);
    struct controller *c = route->wait.controller;
    struct reader reader = reader_of(buf_slice(route->wait.request));
    struct relay_request q;
    struct arena arena;
    ASSERT(route->state == RELAY_ROUTE_WAITING);
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    relay_request_decode(&reader, 0, &arena, &q);
    int32_t waited_ms = (int32_t)(env_now_ms(c->env) - route->wait.since_ms);
    q.timeout_ms = timeout_ms_of(&q) > waited_ms ? timeout_ms_of(&q) - waited_ms : 1;
    bool may_wait = waited_ms < LINK_WAIT_MS && q.timeout_ms > LINK_POLL_MS && !c->is_stopping;
    if (reader_done(&reader) != STATUS_OK) {
        err_set(&route->err, "the request is invalid: %s", status_text(reader_done(&reader)));
        fail(c, route, STATUS_INVALID);
    } else if (!try_broker(c, route, &q, may_wait)) {
        env_timer_start(c->env, t, LINK_POLL_MS, on_link_poll);
    }
    if (route->state != RELAY_ROUTE_WAITING) buf_unref(route->wait.request);
    arena_close(&arena);
}

static void send_to_broker(struct controller *c, struct relay_route *route,
                           const struct relay_request *q)
{
    struct writer w;
    if (try_broker(c, route, q, true)) return;
    writer_init(&w, &c->node.account);
    relay_request_encode(&w, 0, q);
    struct buf *copy = writer_finish_buf(&w);
    if (copy == NULL) {
        writer_close(&w);
        try_broker(c, route, q, false);
        return;
    }
    route->state = RELAY_ROUTE_WAITING;
    route->wait =
        (struct relay_wait){ .controller = c, .request = copy, .since_ms = env_now_ms(c->env) };
    env_timer_start(c->env, &route->wait.poll, LINK_POLL_MS, on_link_poll);
}

static void abandon_wait(struct relay_route *route)
{
    struct controller *c = route->wait.controller;
    env_timer_stop(c->env, &route->wait.poll);
    buf_unref(route->wait.request);
    err_set(&route->err, "the request was abandoned before a broker was connected");
    fail(c, route, STATUS_UNREACHABLE);
}

/* ---- routing ---- */

/* So that a laxer configuration of the node that serves the request does not lift the user's ACLs. */
static struct relay_request with_our_rules(struct controller *c, const struct relay_request *q)
{
    const struct authorizer *authorizer = service_authorizer(c->node.service);
    struct relay_request stricter = *q;
    struct principal user;
    if (authorizer_mode(authorizer) > q->authorization_mode)
        stricter.authorization_mode = (uint8_t)authorizer_mode(authorizer);
    if (principal_parse(&user, q->principal) && authorizer_is_super_user(authorizer, &user))
        stricter.is_super_user = true;
    return stricter;
}

static bool is_denied_here(struct controller *c, const struct relay_request *q)
{
    struct principal user;
    return principal_parse(&user, q->principal) && node_security_lists_as_denied(&c->node, &user);
}

void relay_route_start(struct controller *c, struct relay_route *route,
                       const struct relay_request *given)
{
    const struct relay_request stricter = with_our_rules(c, given), *q = &stricter;
    int32_t level = store_feature_level(metadata_group_store(c->metadata));
    if (c->is_stopping || level < FEATURE_LEVEL_PREVIOUS) {
        err_set(&route->err, "controller %d %s", c->config->node_id,
                c->is_stopping ? "is stopping" : "has no metadata yet");
        fail(c, route, STATUS_UNREACHABLE);
    } else if (is_denied_here(c, q)) {
        lock_out(c, route, q, (struct process_id){ c->config->node_id, PROCESS_CONTROLLER });
    } else if (!controller_leads(c)) {
        send_to(c, route, (struct process_id){ controller_leader(c), PROCESS_CONTROLLER }, q);
    } else if (q->target == RELAY_TARGET_CONTROLLER_LEADER) {
        serve_here(c, route, q);
    } else {
        send_to_broker(c, route, q);
    }
}

void relay_route_abandon(struct relay_route *route)
{
    switch (route->state) {
    case RELAY_ROUTE_FAILED: break;
    case RELAY_ROUTE_WAITING: abandon_wait(route); break;
    case RELAY_ROUTE_LOCAL: relayed_abandon(&route->local); break;
    case RELAY_ROUTE_REMOTE: call_cancel(&route->remote); break;
    }
}

/* ---- from another controller ---- */

struct incoming {
    struct relay_route route;
    struct request *request;
};

static void on_routed(struct relay_route *route, enum status result, struct piece body,
                      const char *text)
{
    relayed_respond(CONTAINER_OF(route, struct incoming, route)->request, result, body, text);
}

static void on_gone(struct request *r)
{
    relay_route_abandon(&((struct incoming *)r->user)->route);
}

void serve_relay(struct request *take_r)
{
    struct controller *c = controller_of(take_r);
    const struct relay_request *q = REQUEST_DECODED(take_r, relay);
    struct incoming *incoming = arena_alloc(&take_r->arena, sizeof *incoming);
    request_let_pass(take_r);
    if (incoming == NULL) {
        request_hang_up(take_r, "Relay exceeds the memory limit of one request");
        return;
    }
    if (!controller_leads(c)) {
        refuse_relay(take_r, STATUS_UNREACHABLE, "the controller leader has changed");
        return;
    }
    incoming->request = take_r;
    incoming->route.cb = on_routed;
    take_r->user = incoming;
    take_r->on_gone = on_gone;
    relay_route_start(c, &incoming->route, q);
}
