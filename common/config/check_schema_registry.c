/* Checks the options of the schema registry. The messages never quote a value, because a
 * URL may hold a password. */
#include <string.h>

#include "common/config/state.h"

static bool refuse(struct config *c, const char *key, const char *why, struct err *err)
{
    char where[CONFIG_WHERE_SIZE];
    struct config_slot slot = config_slot_named(c, key);
    err_set(err, "%s: %s: %s", config_where(c, slot.origin, key, where), key, why);
    return false;
}

static bool check_listen(struct config *c, struct err *err)
{
    static const char key[] = "schema_registry.listen";
    const struct config_controller *o = &c->values.controller;
    if (!config_address_is_set(&o->schema_registry.listen)) return true;
    if (o->schema_registry.url[0] != '\0')
        return refuse(
            c, key,
            "cannot be combined with schema_registry.url, because an id would have two meanings; remove one of them",
            err);
    if (o->authentication != 0 && !o->security.http_tls.enabled &&
        !config_address_is_loopback(&o->schema_registry.listen))
        return refuse(
            c, key,
            "its clients send passwords or tokens, so it needs http_tls or a loopback address",
            err);
    return true;
}

bool config_check_schema_registry(struct config *c, struct err *err)
{
    static const char *const keys[] = { "schema_registry.url", "schema_registry.credentials_file",
                                        "schema_registry.ca" };
    if (c->program != CONFIG_CONTROLLER) return true;
    if (!check_listen(c, err)) return false;
    const char *url = c->values.controller.schema_registry.url;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        struct config_slot slot = config_slot_named(c, keys[i]);
        if (*(const char *)slot.field == '\0') continue;
        if (slot.origin->source != CONFIG_FROM_FILE)
            return refuse(c, keys[i], "can be set only in the configuration file", err);
        if (url[0] == '\0') return refuse(c, keys[i], "needs schema_registry.url", err);
    }
    if (url[0] == '\0') return true;
    if ((strncmp(url, "http://", 7) != 0 && strncmp(url, "https://", 8) != 0) ||
        strpbrk(url, "?#, ") != NULL)
        return refuse(c, keys[0], "must be one URL, as in https://registry.example.com:8081", err);
    if (strchr(url, '@') != NULL)
        return refuse(c, keys[0],
                      "must not contain credentials; use schema_registry.credentials_file", err);
    return true;
}
