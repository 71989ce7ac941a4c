/* The options that can change while a process runs. */
#include <string.h>

#include "common/config/state.h"

static void reload_shared(struct config_security *running, const struct config_security *fresh)
{
    running->tls = fresh->tls;
    running->authorization = fresh->authorization;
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

void config_reload(struct config *running, const struct config *fresh)
{
    if (running->program == CONFIG_CONTROLLER) {
        reload_shared(&running->values.controller.security, config_security(fresh));
        running->values.controller.allow = fresh->values.controller.allow;
        running->values.controller.log_level = fresh->values.controller.log_level;
        return;
    }
    struct config_broker *b = &running->values.broker;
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
