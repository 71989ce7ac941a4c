/* The options that can change while a process runs. */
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

void config_reload(struct config *running, const struct config *fresh)
{
    if (running->program == CONFIG_CONTROLLER) {
        running->values.controller.security.authorization = authorization_of(running, fresh);
        reload_controller(&running->values.controller, &fresh->values.controller);
        return;
    }
    struct config_broker *b = &running->values.broker;
    b->security.authorization = authorization_of(running, fresh);
    b->security.tls = config_security(fresh)->tls;
    reload_shared(&b->security, config_security(fresh));
    b->allow = fresh->values.broker.allow;
    b->log_level = fresh->values.broker.log_level;
    for (size_t i = 0; i < b->listeners.count; i++)
        reload_listener(&b->listeners.item[i], &fresh->values.broker.listeners);
}

const char *config_first_difference(const struct config *a, const struct config *b)
{
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        if (!config_option_is_of(o, a->program)) continue;
        bool is_listener = config_option_is_of_listener(o);
        size_t at =
            is_listener ? offsetof(struct config_broker, listeners) : (size_t)o->at[a->program];
        size_t size_bytes = is_listener ? sizeof(struct config_listeners) : o->size_bytes;
        if (memcmp((const char *)&a->values + at, (const char *)&b->values + at, size_bytes) != 0)
            return is_listener ? "listeners" : o->key;
    }
    return NULL;
}
