#include "broker/handlers/advertised.h"

#include <string.h>

#include "broker/context/context.h"
#include "common/config/advertised_for.h"

static const char *advertised_for_of(const struct config_broker *config, const char *name)
{
    for (size_t i = 0; i < config->listeners.count; i++)
        if (strcmp(config->listeners.item[i].name, name) == 0)
            return config->listeners.item[i].advertised_for;
    return "";
}

bool advertised_depends_on_client(const struct request *r)
{
    const struct config_listeners *all = &broker_of(r)->config->listeners;
    for (size_t i = 0; i < all->count; i++)
        if (all->item[i].advertised_for[0] != '\0') return true;
    return false;
}

const struct cluster_listener *advertised_listener(struct request *r, int32_t node_id,
                                                   const struct cluster_listener *listener)
{
    const struct config_broker *config = broker_of(r)->config;
    struct config_address address;
    if (listener == NULL || node_id != config->node_id ||
        !advertised_for_find(advertised_for_of(config, listener->name), r->ip.bytes, &address))
        return listener;
    struct cluster_listener *copy = arena_alloc(&r->arena, sizeof *copy);
    char *host = arena_text(&r->arena, slice_of_text(address.host));
    if (copy == NULL || host == NULL) return listener;
    *copy = (struct cluster_listener){ .name = listener->name, .host = host, .port = address.port };
    return copy;
}
