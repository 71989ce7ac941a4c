#include "controller/api/registry_route.h"

#include <stdlib.h>

#include "common/base/client_ids.h"
#include "common/security/access.h"
#include "controller/state/mirrored_registry.h"
#include "controller/state/schemas.h"
#include "proto/gen/api.h"
#include "proto/gen/schema_registry.h"

enum {
    READ_TIMEOUT_MS = 3000,
    CHANGE_TIMEOUT_MS = REST_TIMEOUT_MS + 1000,
    RETRY_FOR_MS = 5000,
    RETRY_PAUSE_MS = 200,
    RULES_LIFETIME_MS = 10000,
    USERS_MAX = 256,
};

/* How the leader has treated a user. Only it knows the brokers' `authorization` and `deny_principals`. */
struct user_rules {
    struct principal principal;
    bool is_known, is_locked_out;
    enum authorizer_mode mode;
    uint64_t expires_ms; /* from then on, a lookup asks the leader again */
};

struct registry_router {
    struct controller *controller;
    struct list routes;
    bool is_stopped;
    uint64_t revision; /* the highest in the leader's responses */
    bool has_enforced; /* in its latest response, to any user */
    struct user_rules users[USERS_MAX];
};

static void ask_leader(struct registry_route *route);

static void respond(struct registry_route *route, const struct rest_response *response)
{
    list_remove(&route->node);
    route->cb(route, response);
}

static struct env *env_of(const struct registry_route *route)
{
    return route->router->controller->env;
}

static void on_paused(struct env_timer *t)
{
    ask_leader(CONTAINER_OF(t, struct registry_route, pause));
}

/* A new user replaces the one that has been absent longest. */
static struct user_rules *rules_of(const struct registry_route *route)
{
    struct user_rules *users = route->router->users, *oldest = users;
    for (struct user_rules *u = users; u < users + USERS_MAX; u++) {
        if (principal_equal(&u->principal, &route->principal)) return u;
        if (u->expires_ms < oldest->expires_ms) oldest = u;
    }
    *oldest = (struct user_rules){ .principal = route->principal };
    return oldest;
}

/* Tries again for a while if the status is 503. */
static void conclude(struct registry_route *route, const struct rest_response *response)
{
    if (response->status != 503 || route->router->is_stopped ||
        env_now_ms(env_of(route)) >= route->retry_until_ms)
        respond(route, response);
    else if (route->has_asked_leader)
        env_timer_start(env_of(route), &route->pause, RETRY_PAUSE_MS, on_paused);
    else
        ask_leader(route);
}

static void on_local_response(struct rest_op *op, const struct rest_response *response)
{
    static const char undecided[] =
        "{\"error_code\":50004,\"message\":\"No ACL allows the request, and no controller leader "
        "has said whether ACLs are enforced. Try again.\"}";
    struct registry_route *route = CONTAINER_OF(op, struct registry_route, local);
    if (response->status == 403 && !rules_of(route)->is_known)
        conclude(route, &(struct rest_response){ .status = 503, .body = slice_of_text(undecided) });
    else
        conclude(route, response);
}

static enum authorizer_mode assumed_mode(const struct registry_router *router)
{
    const struct access *access = router->controller->access;
    bool has_acls = access != NULL && access_rows(access)->acls.n > 0;
    return has_acls || router->has_enforced ? AUTHORIZER_ENFORCE : AUTHORIZER_OFF;
}

static void ask_locally(struct registry_route *route)
{
    const struct user_rules *rules = rules_of(route);
    route->local.request = route->request;
    route->local.client.principal = &route->principal;
    route->local.client.ip = &route->ip;
    route->local.client.client_id = slice_of_text(GATEWAY_CLIENT_ID);
    route->local.client.origin.mode = rules->is_known ? rules->mode : assumed_mode(route->router);
    route->local.client.is_locked_out = rules->is_locked_out;
    route->local.client.api = api_find(API_SCHEMA_REGISTRY)->name;
    route->local.authority = REST_AS_REPLICA;
    route->local.cb = on_local_response;
    rest_op_start(route->router->controller->registry, &route->local);
}

static void pass_on(struct registry_route *route, const struct schema_registry_response *a)
{
    static const char not_copied[] =
        "{\"error_code\":50003,\"message\":\"A mirror copies this registry, and has not brought a "
        "schema with that id yet. Try again.\"}";
    struct registry_router *router = route->router;
    if (a->revision > router->revision) router->revision = a->revision;
    /* Records arrive before their schemas do, and a deserializer takes 404 as final. */
    if (a->http_status == 404 && route->expects_copy)
        conclude(route,
                 &(struct rest_response){ .status = 503, .body = slice_of_text(not_copied) });
    else
        respond(route, &(struct rest_response){ a->http_status, a->body, a->is_plain_text });
}

/* A failure also extends the old rules, so that not every lookup waits for a silent leader. */
static void note_rules(const struct registry_route *route, enum status result, uint8_t mode)
{
    struct user_rules *rules = rules_of(route);
    rules->expires_ms = env_now_ms(env_of(route)) + RULES_LIFETIME_MS;
    if (result != STATUS_OK && result != STATUS_DENIED) return;
    rules->is_known = true;
    rules->is_locked_out = result == STATUS_DENIED;
    rules->mode = mode < AUTHORIZER_ENFORCE ? mode : AUTHORIZER_ENFORCE;
    route->router->has_enforced = rules->mode == AUTHORIZER_ENFORCE || rules->is_locked_out;
}

static void fall_back(struct registry_route *route, enum status why)
{
    /* A repeated deletion would fail, or delete a second "latest" version. */
    bool may_have_deleted =
        why != STATUS_UNREACHABLE && slice_equal_text(route->request.method, "DELETE");
    if (may_have_deleted) route->retry_until_ms = 0;
    ask_locally(route);
}

static void on_relayed(struct relay_route *relay, enum status result, struct piece body,
                       const char *text)
{
    static const char locked_out[] =
        "{\"error_code\":40301,\"message\":\"The user is in the deny_principals of a node.\"}";
    struct registry_route *route = CONTAINER_OF(relay, struct registry_route, relay);
    struct schema_registry_response a = { 0 };
    struct arena arena;
    route->is_relaying = false;
    arena_init(&arena, LIMIT_REQUEST_ARENA_SHORT_BYTES);
    if (result == STATUS_OK) {
        struct reader r = reader_of(body.slice);
        schema_registry_response_decode(&r, 0, &arena, &a);
        result = a.http_status == 0 ? STATUS_UNREACHABLE : reader_done(&r);
    }
    note_rules(route, result, a.authorization_mode);
    if (result == STATUS_OK)
        pass_on(route, &a);
    else if (result == STATUS_DENIED)
        respond(route, &(struct rest_response){ .status = 403, .body = slice_of_text(locked_out) });
    else
        fall_back(route, result);
    arena_close(&arena);
}

static void ask_leader(struct registry_route *route)
{
    struct controller *c = route->router->controller;
    const struct rest_request *request = &route->request;
    struct writer w;
    writer_init(&w, &c->node.account);
    schema_registry_request_encode(&w, 0,
                                   &(struct schema_registry_request){ .method = request->method,
                                                                      .target = request->target,
                                                                      .body = request->body });
    struct buf *bytes = writer_finish_buf(&w);
    route->has_asked_leader = true;
    route->expects_copy = mirrored_registry_expects(metadata_group_store(c->metadata),
                                                    rest_id_of(request), rest_guid_of(request));
    if (bytes == NULL) {
        writer_close(&w);
        ask_locally(route);
        return;
    }
    struct piece body = { bytes, buf_slice(bytes) };
    struct relay_request q = {
        .client_address = slice_of_text(route->address),
        .client_ip = slice_of(route->ip.bytes, sizeof route->ip.bytes),
        .target = RELAY_TARGET_CONTROLLER_LEADER,
        .timeout_ms = rest_kind_of(request) == REST_CHANGE ? CHANGE_TIMEOUT_MS : READ_TIMEOUT_MS,
        .api_key = API_SCHEMA_REGISTRY,
        .body = records_of(&body),
        .is_from_registry = true,
    };
    relayed_set_user(&q, c->node.service, &route->principal);
    route->is_relaying = true;
    route->relay = (struct relay_route){ .cb = on_relayed };
    relay_route_start(c, &route->relay, &q);
    buf_unref(bytes);
}

/* The copy must include the changes that this controller has acknowledged. */
static bool prefers_own_copy(const struct registry_route *route)
{
    const struct registry_router *router = route->router;
    struct store *store = metadata_group_store(router->controller->metadata);
    if (store_feature_level(store) < FEATURE_LEVEL_PREVIOUS)
        return true; /* it has no metadata yet */
    return rest_kind_of(&route->request) == REST_IMMUTABLE &&
           env_now_ms(env_of(route)) < rules_of(route)->expires_ms &&
           schemas_state(store).revision >= router->revision;
}

void registry_route_start(struct registry_router *router, struct registry_route *route)
{
    ASSERT(!router->is_stopped);
    route->router = router;
    list_init(&route->node);
    list_push_back(&router->routes, &route->node);
    route->retry_until_ms = env_now_ms(env_of(route)) + RETRY_FOR_MS;
    if (prefers_own_copy(route))
        ask_locally(route);
    else
        ask_leader(route);
}

static void abandon(struct registry_route *route)
{
    if (route->is_relaying) {
        relay_route_abandon(&route->relay);
    } else if (env_timer_is_running(&route->pause)) {
        env_timer_stop(env_of(route), &route->pause);
        ask_locally(route);
    }
}

struct registry_router *registry_router_new(struct controller *controller)
{
    struct registry_router *router = calloc(1, sizeof *router);
    ASSERT(router != NULL);
    router->controller = controller;
    list_init(&router->routes);
    return router;
}

void registry_router_stop(struct registry_router *router)
{
    router->is_stopped = true;
    LIST_FOR_EACH_SAFE(it, &router->routes) abandon(LIST_ENTRY(it, struct registry_route, node));
}

void registry_router_free(struct registry_router *router)
{
    ASSERT(list_is_empty(&router->routes));
    free(router);
}
