/* What one value alone cannot tell. First the values that are made from others, then the rules;
 * each rule says where the value stands that breaks it. */
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/config/advertised_for.h"
#include "common/config/state.h"

static struct slice address_slice(const struct config_address *a, char text[LIMIT_ADDRESS])
{
    return slice_of_text(config_address_text(a, text));
}

/* ---- what is bound -------------------------------------------------------------------------- */

struct bound {
    struct config_slot slot;
    const struct config_address *address;
    const char *remedy; /* what it lacks for an address beyond loopback; NULL if nothing */
};

enum { BOUND_MAX = CONFIG_LISTENERS_MAX + 2 };

static const char *cluster_remedy(const struct config_security *s)
{
    return s->tls.cluster == CONFIG_CLUSTER_TLS_REQUIRE ? NULL : "set tls.cluster: require";
}

static const char *listener_remedy(const struct config_security *s, const struct config_listener *l)
{
    if (l->insecure) return NULL;
    if (l->kind == CONFIG_LISTENER_CONTROL) return cluster_remedy(s);
    return l->tls.enabled && l->authentication != 0 ? NULL
                                                    : "give the listener tls and authentication";
}

static const char *http_remedy(const struct config_security *s)
{
    bool is_secured = s->http_tls.enabled && s->http_token_file[0] != '\0';
    return is_secured || s->http_insecure ? NULL
                                          : "set http_tls and http_token_file (or http_insecure)";
}

static size_t collect_bound(struct config *c, struct bound out[BOUND_MAX])
{
    const struct config_security *s = config_security(c);
    size_t n = 0;
    if (c->program == CONFIG_BROKER) {
        const struct config_option *bind = config_option_find(c->program, "listeners.x.bind");
        struct config_listeners *all = &c->values.broker.listeners;
        for (size_t i = 0; i < all->count; i++)
            out[n++] = (struct bound){ config_slot_of(c, bind, (int)i), &all->item[i].bind,
                                       listener_remedy(s, &all->item[i]) };
        out[n++] =
            (struct bound){ config_slot_named(c, "http"), &c->values.broker.http, http_remedy(s) };
        const struct config_http_api *api = &c->values.broker.http_api;
        bool is_secure = s->http_tls.enabled && api->authentication != 0;
        if (config_address_is_set(&api->listen))
            out[n++] =
                (struct bound){ config_slot_named(c, "http_api.listen"), &api->listen,
                                is_secure ? NULL : "set http_tls and a listener's authentication" };
    } else {
        out[n++] = (struct bound){ config_slot_named(c, "listen"), &c->values.controller.listen,
                                   cluster_remedy(s) };
        out[n++] = (struct bound){ config_slot_named(c, "http"), &c->values.controller.http,
                                   http_remedy(s) };
        const struct config_address *registry = &c->values.controller.schema_registry.listen;
        bool is_secure = s->http_tls.enabled && c->values.controller.authentication != 0;
        if (config_address_is_set(registry))
            out[n++] = (struct bound){ config_slot_named(c, "schema_registry.listen"), registry,
                                       is_secure ? NULL : "set http_tls and authentication" };
    }
    return n;
}

/* The one of two that somebody wrote last is the one to complain about. */
static bool check_pair(struct config *c, const struct bound *a, const struct bound *b,
                       struct err *err)
{
    bool a_is_newer = a->slot.origin->source > b->slot.origin->source;
    const struct bound *wrong = a_is_newer ? a : b, *other = a_is_newer ? b : a;
    char text[LIMIT_ADDRESS];
    if (!config_address_collides(a->address, b->address)) return true;
    return config_refuse(c, &wrong->slot, address_slice(wrong->address, text), err,
                         "is already used by %s; choose another port", other->slot.key);
}

static bool check_ports(struct config *c, const struct bound *bound, size_t n, struct err *err)
{
    for (size_t i = 0; i < n; i++)
        for (size_t j = i + 1; j < n; j++)
            if (!check_pair(c, &bound[i], &bound[j], err)) return false;
    return true;
}

static bool check_loopback(struct config *c, const struct bound *bound, size_t n, bool insecure,
                           struct err *err)
{
    char text[LIMIT_ADDRESS];
    for (size_t i = 0; i < n && !insecure; i++)
        if (bound[i].remedy != NULL && !config_address_is_loopback(bound[i].address))
            return config_refuse(c, &bound[i].slot, address_slice(bound[i].address, text), err,
                                 "is not a loopback address, and connections are not both "
                                 "encrypted and authenticated. Use a loopback address, %s, or "
                                 "accept the risk with insecure: true",
                                 bound[i].remedy);
    return true;
}

static bool check_bound(struct config *c, bool insecure, struct err *err)
{
    struct bound bound[BOUND_MAX];
    if (!config_complete_security(c, err) || !config_check_principals(c, err)) return false;
    if (!config_check_schema_registry(c, err)) return false;
    size_t n = collect_bound(c, bound);
    return check_loopback(c, bound, n, insecure, err) && check_ports(c, bound, n, err);
}

/* ---- broker --------------------------------------------------------------------------------- */

/* About the listeners as a whole: the place of the last word on what they are. */
static bool refuse_listeners(struct config *c, const char *what, struct err *err)
{
    const struct config_option *kind = config_option_find(c->program, "listeners.x.kind");
    struct config_origin origin = c->listeners_origin;
    char where[CONFIG_WHERE_SIZE], key[CONFIG_KEY_SIZE] = "listeners";
    for (size_t i = 0; i < c->values.broker.listeners.count; i++) {
        struct config_slot slot = config_slot_of(c, kind, (int)i);
        if (slot.origin->source <= origin.source) continue;
        origin = *slot.origin;
        memcpy(key, slot.key, sizeof key);
    }
    err_set(err, "%s: listeners: %s", config_where(c, &origin, key, where), what);
    return false;
}

static bool refuse_listener(struct config *c, int i, const char *what, struct err *err)
{
    struct config_slot bind =
        config_slot_of(c, config_option_find(c->program, "listeners.x.bind"), i);
    char where[CONFIG_WHERE_SIZE];
    err_set(err, "%s: listeners.%s: %s", config_where(c, &c->listener_origin[i], bind.key, where),
            c->values.broker.listeners.item[i].name, what);
    return false;
}

static bool complete_listener(struct config *c, int i, struct err *err)
{
    struct config_listener *l = &c->values.broker.listeners.item[i];
    const struct config_option *o = config_option_find(c->program, "listeners.x.advertised");
    struct config_slot bind =
        config_slot_of(c, config_option_find(c->program, "listeners.x.bind"), i);
    struct config_slot advertised = config_slot_of(c, o, i);
    char text[LIMIT_ADDRESS];
    if (!config_address_is_set(&l->bind))
        return refuse_listener(c, i, "has no bind address; add bind: HOST:PORT", err);
    if (config_address_is_set(&l->advertised) && config_address_is_wildcard(&l->advertised))
        return config_refuse(c, &advertised, address_slice(&l->advertised, text), err,
                             "is a wildcard address, to which others cannot connect; allowed: a "
                             "name or an address of this machine");
    if (config_address_is_set(&l->advertised)) return true;
    if (config_address_is_wildcard(&l->bind))
        return config_refuse(c, &bind, address_slice(&l->bind, text), err,
                             "is a wildcard address; set %s to the address that others should "
                             "connect to",
                             advertised.key);
    l->advertised = l->bind;
    return true;
}

static bool check_advertised_for(struct config *c, int i, struct err *err)
{
    struct config_slot slot =
        config_slot_of(c, config_option_find(c->program, "listeners.x.advertised_for"), i);
    struct slice entry;
    const char *why = NULL;
    return advertised_for_check(c->values.broker.listeners.item[i].advertised_for, &entry, &why) ||
           config_refuse(c, &slot, entry, err, "%s; expected NETWORK=HOST:PORT", why);
}

static bool complete_listeners(struct config *c, struct err *err)
{
    struct config_listeners *all = &c->values.broker.listeners;
    size_t of_kind[2] = { 0 };
    for (size_t i = 0; i < all->count; i++) {
        if (!complete_listener(c, (int)i, err) || !check_advertised_for(c, (int)i, err))
            return false;
        of_kind[all->item[i].kind]++;
    }
    if (of_kind[CONFIG_LISTENER_KAFKA] == 0)
        return refuse_listeners(c,
                                "no listener has kind kafka, so clients could not connect; "
                                "add one",
                                err);
    if (of_kind[CONFIG_LISTENER_CONTROL] != 1)
        return refuse_listeners(c,
                                "exactly one listener must have kind control, for controllers "
                                "and other brokers",
                                err);
    for (size_t i = 0; i < all->count; i++)
        if (all->item[i].kind == CONFIG_LISTENER_KAFKA && strcmp(all->item[i].name, "control") == 0)
            return refuse_listener(c, (int)i,
                                   "has kind kafka, but this name is reserved for kind control; "
                                   "rename it or set kind: control",
                                   err);
    return true;
}

/* Nobody could ask for a session that both allow. */
static bool check_sessions(struct config *c, struct err *err)
{
    const struct config_broker *b = &c->values.broker;
    struct config_slot min = config_slot_named(c, "group.min.session.timeout.ms");
    struct config_slot max = config_slot_named(c, "group.max.session.timeout.ms");
    bool is_max_newer = max.origin->source > min.origin->source;
    char text[32];
    if (b->group_session_min_ms <= b->group_session_max_ms) return true;
    snprintf(text, sizeof text, "%lldms",
             (long long)(is_max_newer ? b->group_session_max_ms : b->group_session_min_ms));
    return config_refuse(c, is_max_newer ? &max : &min, slice_of_text(text), err, "is %s %s",
                         is_max_newer ? "below" : "above", is_max_newer ? min.key : max.key);
}

static bool complete_broker(struct config *c, struct err *err)
{
    struct config_broker *b = &c->values.broker;
    if (b->data[0] == '\0')
        snprintf(b->data, sizeof b->data, "./flotilla-data/broker-%d", (int)b->node_id);
    return complete_listeners(c, err) && check_bound(c, b->insecure, err) && check_sessions(c, err);
}

/* ---- controller ----------------------------------------------------------------------------- */

static const struct config_address *own_entry(const struct config_controller *k)
{
    for (size_t i = 0; i < k->controllers.count; i++)
        if (k->controllers.item[i].node_id == k->node_id) return &k->controllers.item[i].address;
    return NULL;
}

/* An ignored FLOTILLA_CONTROLLERS that lists several controllers may have been meant for this one.
 * Each of them would then bootstrap a cluster of its own. */
static bool may_be_in_ignored_list(const struct config *c)
{
    const struct config_controller *k = &c->values.controller;
    const struct config_controllers *list = &c->ignored_controllers;
    if (list->count < 2) return false;
    for (size_t i = 0; i < list->count; i++)
        if (config_address_collides(&list->item[i].address, &k->listen)) return true;
    return !config_address_is_loopback(&k->listen);
}

/* Without a list this controller is all of them. */
static bool complete_alone(struct config *c, struct err *err)
{
    struct config_controller *k = &c->values.controller;
    struct config_slot listen = config_slot_named(c, "listen");
    char text[LIMIT_ADDRESS];
    if (may_be_in_ignored_list(c)) {
        err_set(err, "environment FLOTILLA_CONTROLLERS: a controller needs 1, 3 or 5 different "
                     "entries, each ID@HOST:PORT. Without a valid list it would start a cluster "
                     "of its own. Correct or unset the variable, or use --set controllers=...");
        return false;
    }
    if (!config_address_is_set(&k->advertised)) {
        if (config_address_is_wildcard(&k->listen))
            return config_refuse(c, &listen, address_slice(&k->listen, text), err,
                                 "is a wildcard address; set controllers or advertised to the "
                                 "address that others should connect to");
        k->advertised = k->listen;
    }
    k->controllers.count = 1;
    k->controllers.item[0] = (struct config_controller_address){ k->node_id, k->advertised };
    return true;
}

static bool refuse_stranger(struct config *c, struct err *err)
{
    struct config_slot node_id = config_slot_named(c, "node_id");
    struct config_slot controllers = config_slot_named(c, "controllers");
    bool blame_list = node_id.origin->source < controllers.origin->source;
    char where[CONFIG_WHERE_SIZE];
    config_where(c, blame_list ? controllers.origin : node_id.origin,
                 blame_list ? controllers.key : node_id.key, where);
    err_set(err,
            "%s: node_id: '%d' is not in controllers. Use one of the ids in that list or, to "
            "join as a new controller, set advertised",
            where, (int)c->values.controller.node_id);
    return false;
}

/* The list is what others dial, so this node's entry in it and `advertised` are one thing. */
static bool complete_in_list(struct config *c, struct err *err)
{
    struct config_controller *k = &c->values.controller;
    const struct config_address *own = own_entry(k);
    struct config_slot advertised = config_slot_named(c, "advertised");
    char text[LIMIT_ADDRESS];
    if (own == NULL && !config_address_is_set(&k->advertised)) return refuse_stranger(c, err);
    if (own == NULL) return true;
    if (config_address_is_set(&k->advertised) && !config_address_equal(own, &k->advertised))
        return config_refuse(c, &advertised, address_slice(&k->advertised, text), err,
                             "differs from this node's address in controllers; remove "
                             "advertised or correct the list");
    k->advertised = *own;
    return true;
}

static bool complete_controller(struct config *c, struct err *err)
{
    struct config_controller *k = &c->values.controller;
    struct config_slot advertised = config_slot_named(c, "advertised");
    char text[LIMIT_ADDRESS];
    if (k->data[0] == '\0')
        snprintf(k->data, sizeof k->data, "./flotilla-data/controller-%d", (int)k->node_id);
    if (config_address_is_set(&k->advertised) && config_address_is_wildcard(&k->advertised))
        return config_refuse(c, &advertised, address_slice(&k->advertised, text), err,
                             "is a wildcard address, to which others cannot connect; allowed: a "
                             "name or an address of this machine");
    bool ok = k->controllers.count == 0 ? complete_alone(c, err) : complete_in_list(c, err);
    return ok && check_bound(c, k->insecure, err);
}

bool config_complete(struct config *c, struct err *err)
{
    if (!config_complete_remote(c, err) || !config_check_identities(c, err)) return false;
    return c->program == CONFIG_BROKER ? complete_broker(c, err) : complete_controller(c, err);
}
