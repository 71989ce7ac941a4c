/* Checks the options of the console's schema registry. The messages never quote a value, because a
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

bool config_check_schema_registry(struct config *c, struct err *err)
{
    static const char *const keys[] = { "schema_registry.url", "schema_registry.credentials_file",
                                        "schema_registry.ca" };
    if (c->program != CONFIG_CONTROLLER) return true;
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
