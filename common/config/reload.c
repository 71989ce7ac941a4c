/* The options that can change while a process runs. */
#include <stdio.h>
#include <string.h>

#include "common/config/state.h"

static bool authenticates(const struct config *c)
{
    if (c->program == CONFIG_CONTROLLER) return c->values.controller.authentication != 0;
    for (size_t i = 0; i < c->values.broker.listeners.count; i++)
        if (c->values.broker.listeners.item[i].authentication != 0) return true;
    return false;
}

/* The default follows the listeners that run, which change only at a restart. */
static enum config_authorization authorization_of(const struct config *running,
                                                  const struct config *fresh)
{
    const struct config_option *o = config_option_find(fresh->program, "authorization");
    if (fresh->origin[o - config_options].source != CONFIG_FROM_DEFAULT)
        return config_security(fresh)->authorization;
    return authenticates(running) ? CONFIG_AUTHORIZATION_ENFORCE : CONFIG_AUTHORIZATION_OFF;
}

static void reload_shared(struct config_security *running, const struct config_security *fresh)
{
    running->deny_principals = fresh->deny_principals;
    running->super_users = fresh->super_users;
    if (running->http_tls.enabled && fresh->http_tls.enabled) running->http_tls = fresh->http_tls;
}

static void reload_listener(struct config_listener *running, const struct config_listeners *fresh)
{
    for (size_t i = 0; i < fresh->count; i++) {
        const struct config_listener *l = &fresh->item[i];
        if (strcmp(l->name, running->name) == 0 && l->tls.enabled == running->tls.enabled &&
            l->authentication == running->authentication) {
            running->tls = l->tls;
            memcpy(running->client_ca, l->client_ca, sizeof l->client_ca);
        }
    }
}

/* TLS comes and goes with the port's authentication, which changes only at a restart. */
static void reload_controller(struct config_controller *running,
                              const struct config_controller *fresh)
{
    if (((running->authentication ^ fresh->authentication) & CONFIG_AUTH_MTLS) == 0)
        running->security.tls = fresh->security.tls;
    reload_shared(&running->security, &fresh->security);
    running->allow = fresh->allow;
    running->log_level = fresh->log_level;
}

static void reload_broker_options(struct config_broker *running, const struct config_broker *fresh)
{
    running->security.tls = fresh->security.tls;
    reload_shared(&running->security, &fresh->security);
    running->allow = fresh->allow;
    running->log_level = fresh->log_level;
    for (size_t i = 0; i < running->listeners.count; i++)
        reload_listener(&running->listeners.item[i], &fresh->listeners);
}

static bool option_differs(const struct config_option *o, const struct config *a,
                           const struct config *b)
{
    bool is_listener = config_option_is_of_listener(o);
    size_t at = is_listener ? offsetof(struct config_broker, listeners) : (size_t)o->at[a->program];
    size_t size_bytes = is_listener ? sizeof(struct config_listeners) : o->size_bytes;
    return memcmp((const char *)&a->values + at, (const char *)&b->values + at, size_bytes) != 0;
}

/* Any difference between listeners is named "listeners". A list that does not fit ends in "...". */
static void list_differences(const struct config *a, const struct config *b, char *out, size_t size)
{
    static const char more[] = ",...";
    bool has_listeners = false;
    size_t n = 0;
    out[0] = '\0';
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        bool is_listener = config_option_is_of_listener(o);
        if (!config_option_is_of(o, a->program) || (is_listener && has_listeners) ||
            !option_differs(o, a, b))
            continue;
        has_listeners |= is_listener;
        const char *key = is_listener ? "listeners" : o->key, *separator = n > 0 ? "," : "";
        if (n + strlen(separator) + strlen(key) + sizeof more > size) {
            memcpy(out + n, more, sizeof more);
            return;
        }
        n += (size_t)snprintf(out + n, size - n, "%s%s", separator, key);
    }
}

void config_reload(struct config *running, const struct config *fresh)
{
    bool is_broker = running->program == CONFIG_BROKER;
    struct config_security *security =
        is_broker ? &running->values.broker.security : &running->values.controller.security;
    security->is_reload_invalid = fresh == NULL;
    if (fresh == NULL) return;
    security->authorization = authorization_of(running, fresh);
    if (is_broker)
        reload_broker_options(&running->values.broker, &fresh->values.broker);
    else
        reload_controller(&running->values.controller, &fresh->values.controller);
    list_differences(running, fresh, security->restart_options, sizeof security->restart_options);
}
