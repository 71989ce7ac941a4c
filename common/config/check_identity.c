/* Checks the options of cloud identities and proxies. What depends on the platform's variables is
 * checked at start-up, by common/cloud/identity.c. No message quotes a value. */
#include <stdio.h>

#include "common/config/list.h"
#include "common/config/state.h"
#include "common/config/url.h"

/* `remote` or `mirror`. */
struct section {
    struct config *config;
    const char *name;
    struct err *err;
};

static struct config_slot slot_of(const struct section *s, const char *option)
{
    char key[CONFIG_KEY_SIZE];
    snprintf(key, sizeof key, "%s.%s", s->name, option);
    return config_slot_named(s->config, key);
}

static bool is_set(const struct section *s, const char *option)
{
    struct config_slot slot = slot_of(s, option);
    return slot.option->type == CONFIG_ENUM ? *(const int *)slot.field != 0
                                            : *(const char *)slot.field != '\0';
}

static bool refuse(const struct section *s, const char *option, const char *why)
{
    char where[CONFIG_WHERE_SIZE];
    struct config_slot slot = slot_of(s, option);
    err_set(s->err, "%s: %s: %s", config_where(s->config, slot.origin, slot.key, where), slot.key,
            why);
    return false;
}

static bool check_origin(const struct section *s, const char *option)
{
    return !is_set(s, option) || slot_of(s, option).origin->source == CONFIG_FROM_FILE ||
           refuse(s, option, "can be set only in the configuration file");
}

static bool check_section(const struct section *s, enum config_identity_source source)
{
    enum {
        WEB = 1 << CONFIG_IDENTITY_WEB_IDENTITY,
        CONTAINER = 1 << CONFIG_IDENTITY_CONTAINER,
        SERVICES = WEB | CONTAINER | 1 << CONFIG_IDENTITY_INSTANCE,
    };
    static const struct {
        const char *option;
        int sources;
        const char *otherwise;
    } rows[] = {
        { "credentials_file", 1 << CONFIG_IDENTITY_NONE,
          "cannot be combined with identity.source; name exactly one source of credentials" },
        { "identity.endpoint", SERVICES, "has no effect without identity.source" },
        { "identity.ca", SERVICES, "has no effect without identity.source" },
        { "identity.role_arn", WEB,
          "needs identity.source: web_identity; with other sources, the platform chooses the role" },
        { "identity.token_file", WEB | CONTAINER,
          "needs identity.source: web_identity or container" },
    };
    if (!check_origin(s, "identity.source") || !check_origin(s, "proxy")) return false;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        if (!check_origin(s, rows[i].option)) return false;
        if (is_set(s, rows[i].option) && (rows[i].sources & 1 << source) == 0)
            return refuse(s, rows[i].option, rows[i].otherwise);
    }
    return !is_set(s, "proxy") || config_url_is_proxy(slot_of(s, "proxy").field) ||
           refuse(s, "proxy", "must be " CONFIG_PROXY_FORM);
}

static bool are_host_patterns(const char *text)
{
    for (struct slice list = slice_of_text(text), item; config_list_next(&list, &item);) {
        const char *at = (const char *)item.at;
        size_t wildcard_n = item.n > 2 && strncmp(at, "*.", 2) == 0 ? 2 : 0;
        if (wildcard_n + strcspn(at + wildcard_n, "*:/ ") < item.n) return false;
    }
    return true;
}

static bool check_iam_hosts(const struct section *s)
{
    const char *source = is_set(s, "credentials_file") ? "credentials_file" : "identity.source";
    if (!is_set(s, "iam_hosts"))
        return !is_set(s, source) ||
               refuse(
                   s, source,
                   "needs mirror.iam_hosts, which names the brokers that may receive this node's login");
    if (!is_set(s, source))
        return refuse(s, "iam_hosts", "needs mirror.identity.source or mirror.credentials_file");
    if (!are_host_patterns(slot_of(s, "iam_hosts").field))
        return refuse(s, "iam_hosts",
                      "must be HOST or *.DOMAIN, without ports and separated by commas");
    return check_origin(s, "iam_hosts");
}

bool config_check_identities(struct config *c, struct err *err)
{
    const struct section remote = { c, "remote", err }, mirror = { c, "mirror", err };
    if (is_set(&remote, "identity.source") && !is_set(&remote, "bucket"))
        return refuse(&remote, "identity.source", "has no effect without remote.bucket");
    return check_section(&remote, config_remote(c)->identity.source) &&
           check_section(&mirror, config_mirror(c)->identity.source) && check_iam_hosts(&mirror);
}
