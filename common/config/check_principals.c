/* Rejects entries of super_users and deny_principals that would match no client. */
#include "common/config/name_mistake.h"
#include "common/config/state.h"

static enum name_mistake mistake_of(const struct config *c, const char *principal, struct err *why)
{
    const struct config_security *s = config_security(c);
    const char *name = strchr(principal, ':') + 1;
    enum name_mistake mistake = name_mistake_of_user(slice_of_text(name), why);
    if (mistake != NAME_PLAUSIBLE ||
        (strncmp(name, "CN=", 3) != 0 && strncmp(name, "O=", 2) != 0 &&
         strncmp(name, "OU=", 3) != 0) ||
        s->tls.principal == CONFIG_TLS_PRINCIPAL_DN)
        return mistake;
    err_set(why, "a certificate's user is named by the CN alone, unless tls.principal is dn");
    return NAME_DOUBTFUL;
}

static bool check_list(struct config *c, const char *key, struct err *err)
{
    struct config_slot slot = config_slot_named(c, key);
    const struct config_principals *list = slot.field;
    for (size_t i = 0; i < list->count; i++) {
        char where[CONFIG_WHERE_SIZE];
        struct err why;
        enum name_mistake mistake = mistake_of(c, list->item[i], &why);
        /* A Deny binds a subject in any spelling, and its common name. */
        bool binds = strcmp(key, "deny_principals") == 0 &&
                     strcasestr(list->item[i], "CN") != NULL && strchr(list->item[i], '=') != NULL;
        if (mistake == NAME_DOUBTFUL && !binds)
            config_warn(c, "a principal may match no client key=%s principal=\"%s\" reason=\"%s\"",
                        key, list->item[i], why.text);
        if (mistake != NAME_MISTAKEN) continue;
        err_set(err, "%s: %s: '%s' would match no client: %s",
                config_where(c, slot.origin, key, where), key, list->item[i], why.text);
        return false;
    }
    return true;
}

bool config_check_principals(struct config *c, struct err *err)
{
    return check_list(c, "super_users", err) && check_list(c, "deny_principals", err);
}
