#include "common/config/shared_options.h"

#include "common/base/crc32c.h"
#include "common/config/list.h"
#include "common/config/value.h"

enum sharing {
    SHARED_BY_ALL,
    SHARED_BY_ROLE,    /* brokers agree with brokers, and controllers with controllers */
    SHARED_BY_BROKERS, /* a controller may omit items, but adds none */
    NOT_SHARED,
};

static const struct {
    const char *key;
    enum sharing sharing;
} exceptions[] = {
    /* A controller takes these from the brokers, or is stricter without them. */
    { "super_users", SHARED_BY_BROKERS },
    { "deny_principals", SHARED_BY_BROKERS },
    { "oauth.audience", SHARED_BY_BROKERS },
    { "oauth.allow_missing_audience", SHARED_BY_BROKERS },
    /* Only the console needs the audience and the key of its sign-on proxy. */
    { "oauth.console_audience", SHARED_BY_ROLE },
    { "oauth.jwks", SHARED_BY_ROLE },
    /* controller/reconcile/mode_agreement.h judges these by their strictness. */
    { "authorization", NOT_SHARED },
    { "tls.cluster", NOT_SHARED },
    /* Paths on the node's own disk. A report has the fingerprints of the CAs instead. */
    { "tls.ca", NOT_SHARED },
    { "tls.cert", NOT_SHARED },
    { "tls.key", NOT_SHARED },
    { "oauth.jwks_ca", NOT_SHARED },
    { "audit_file", NOT_SHARED },
    { "http_cert", NOT_SHARED },
    { "http_key", NOT_SHARED },
    { "http_token_file", NOT_SHARED },
    /* These give no caller a name or a right. */
    { "tls.groups", NOT_SHARED },
    { "http_tls", NOT_SHARED },
    { "http_insecure", NOT_SHARED },
    { "connections.max.reauth.ms", NOT_SHARED },
    { "max.connections.per.ip", NOT_SHARED },
};

/* The option's offset in struct config_security, if it lies there. */
static size_t offset_of(const struct config_option *o)
{
    enum config_program program =
        config_option_is_of(o, CONFIG_BROKER) ? CONFIG_BROKER : CONFIG_CONTROLLER;
    return (size_t)o->at[program] - (program == CONFIG_BROKER
                                         ? offsetof(struct config_broker, security)
                                         : offsetof(struct config_controller, security));
}

static enum sharing sharing_of(const struct config_option *o)
{
    if (config_option_is_of_listener(o) || offset_of(o) >= sizeof(struct config_security))
        return NOT_SHARED;
    for (size_t i = 0; i < sizeof exceptions / sizeof *exceptions; i++)
        if (strcmp(exceptions[i].key, o->key) == 0) return exceptions[i].sharing;
    return SHARED_BY_ALL;
}

static bool is_about_tokens(const char *key)
{
    return strncmp(key, "oauth.", strlen("oauth.")) == 0;
}

/* ---- reports ---- */

static void report_text(struct text *out, const char *key, const char *text)
{
    struct slice list = slice_of_text(text), item;
    if (strcmp(key, "oauth.audience") == 0 || strcmp(key, "oauth.console_audience") == 0) {
        while (config_list_next(&list, &item))
            text_add(out, "%s=%.*s\n", key, (int)item.n, (const char *)item.at);
    } else if (text[0] != '\0') {
        bool is_path = strcmp(key, "oauth.jwks") == 0 && strstr(text, "://") == NULL;
        text_add(out, "%s=%s\n", key, is_path ? "file" : text);
    }
}

static void report_option(struct text *out, const struct config_option *o, const void *field)
{
    static const int64_t zero;
    if (o->type == CONFIG_PRINCIPALS) {
        const struct config_principals *list = field;
        for (size_t i = 0; i < list->count; i++) report_text(out, o->key, list->item[i]);
    } else if (o->type == CONFIG_TEXT) {
        report_text(out, o->key, field);
    } else if (o->size_bytes > sizeof zero || memcmp(field, &zero, o->size_bytes) != 0) {
        text_add(out, "%s=", o->key);
        config_value_print(o, field, out);
        text_add(out, "\n");
    }
}

char *shared_options_report(const struct config_security *config)
{
    struct text out = { 0 };
    for (const struct config_option *o = config_options; o < config_options + config_options_count;
         o++)
        if (sharing_of(o) != NOT_SHARED && (config->oauth.is_offered || !is_about_tokens(o->key)))
            report_option(&out, o, (const char *)config + offset_of(o));
    if (config->requires_logins) text_add(&out, SHARED_OPTIONS_LOGINS "=required\n");
    return text_take(&out);
}

bool shared_options_next_line(struct slice *report, struct slice *line)
{
    const uint8_t *end = report->n > 0 ? memchr(report->at, '\n', report->n) : NULL;
    if (end == NULL) return false;
    *line = slice_of(report->at, (size_t)(end - report->at));
    *report = slice_of(end + 1, report->n - line->n - 1);
    return true;
}

bool shared_options_next(struct slice *report, const char *key, struct slice *value)
{
    size_t key_n = strlen(key);
    for (struct slice line; shared_options_next_line(report, &line);) {
        if (line.n > key_n && line.at[key_n] == '=' && memcmp(line.at, key, key_n) == 0) {
            *value = slice_of(line.at + key_n + 1, line.n - key_n - 1);
            return true;
        }
    }
    return false;
}

char *shared_options_summary(struct slice report)
{
    struct text out = { 0 };
    for (const struct config_option *o = config_options; o < config_options + config_options_count;
         o++)
        for (struct slice rest = report, value; shared_options_next(&rest, o->key, &value);)
            if (o->type == CONFIG_PRINCIPALS)
                text_add(&out, "%s=%.*s\n", o->key, (int)value.n, (const char *)value.at);
            else
                text_add(&out, "%s=%08x\n", o->key, crc32c(0, value.at, value.n));
    if (shared_options_apply(SHARED_OPTIONS_TOKEN_KEY, report))
        for (struct slice rest = report, key;
             shared_options_next(&rest, SHARED_OPTIONS_TOKEN_KEY, &key);)
            text_add(&out, SHARED_OPTIONS_TOKEN_KEY "=%.*s\n", (int)key.n, (const char *)key.at);
    if (shared_options_next(&report, SHARED_OPTIONS_LOGINS, &(struct slice){ 0 }))
        text_add(&out, SHARED_OPTIONS_LOGINS "=required\n");
    return text_take(&out);
}

/* ---- the comparison ---- */

bool shared_options_have(struct slice report, const char *key, struct slice wanted)
{
    struct slice value;
    while (shared_options_next(&report, key, &value))
        if (slice_equal(value, wanted)) return true;
    return false;
}

static bool includes(struct slice whole, struct slice part, const char *key)
{
    struct slice value;
    if (slice_equal(whole, part)) return true;
    while (shared_options_next(&part, key, &value))
        if (!shared_options_have(whole, key, value)) return false;
    return true;
}

/* Nodes that download their keys do so at different times, so only files are compared. */
bool shared_options_apply(const char *key, struct slice report)
{
    struct slice value;
    if (strcmp(key, SHARED_OPTIONS_TOKEN_KEY) == 0)
        return shared_options_have(report, "oauth.jwks", slice_of_text("file"));
    if (strcmp(key, SHARED_OPTIONS_CA) == 0 || strcmp(key, SHARED_OPTIONS_CLIENT_CA) == 0)
        return shared_options_next(&report, key, &value);
    return !is_about_tokens(key) || shared_options_next(&report, "oauth.issuer", &value);
}

static bool applies(const char *key, const struct shared_report *node)
{
    return !slice_is_null(node->text) && shared_options_apply(key, node->text);
}

static const struct shared_report *first_of(enum process_role role, const char *key,
                                            const struct shared_report *nodes, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (nodes[i].process.role == role && applies(key, &nodes[i])) return &nodes[i];
    return NULL;
}

static struct shared_difference compare_key(const char *key, enum sharing sharing,
                                            const struct shared_report *nodes, size_t n)
{
    const struct shared_report *broker = first_of(PROCESS_BROKER, key, nodes, n);
    const struct shared_report *controller = first_of(PROCESS_CONTROLLER, key, nodes, n);
    struct shared_difference d = { .key = NULL };
    size_t agreeing = 0, differing = 0;
    for (const struct shared_report *node = nodes; node < nodes + n; node++) {
        if (!applies(key, node)) continue;
        bool stands_apart = node->process.role == PROCESS_CONTROLLER &&
                            (broker == NULL || sharing == SHARED_BY_ROLE);
        const struct shared_report *model = stands_apart ? controller : broker;
        if (model == NULL) continue;
        bool may_omit = sharing == SHARED_BY_BROKERS && node->process.role != model->process.role;
        if (includes(model->text, node->text, key) &&
            (may_omit || includes(node->text, model->text, key)))
            agreeing++;
        else if (differing++ == 0)
            d = (struct shared_difference){ key, model->process, node->process };
    }
    return differing > agreeing ? (struct shared_difference){ d.key, d.second, d.first } : d;
}

struct shared_difference shared_options_compare(const struct shared_report *nodes, size_t n)
{
    struct shared_difference d = { .key = NULL };
    for (size_t i = 0; i < config_options_count && d.key == NULL; i++) {
        enum sharing sharing = sharing_of(&config_options[i]);
        if (sharing != NOT_SHARED) d = compare_key(config_options[i].key, sharing, nodes, n);
    }
    if (d.key == NULL) d = compare_key(SHARED_OPTIONS_CLIENT_CA, SHARED_BY_ROLE, nodes, n);
    return d.key != NULL ? d : compare_key(SHARED_OPTIONS_TOKEN_KEY, SHARED_BY_BROKERS, nodes, n);
}

struct shared_difference shared_options_compare_entrances(const struct shared_report *nodes,
                                                          size_t n)
{
    struct shared_difference d = compare_key(SHARED_OPTIONS_CA, SHARED_BY_ALL, nodes, n);
    return d.key != NULL ? d : compare_key(SHARED_OPTIONS_LOGINS, SHARED_BY_ROLE, nodes, n);
}

/* The keys of a token's issuer and the console's proxy may have another address at each site. */
const char *shared_options_find_laxer(struct slice original, struct slice copy)
{
    for (const struct config_option *o = config_options; o < config_options + config_options_count;
         o++) {
        enum sharing sharing = sharing_of(o);
        if (sharing == NOT_SHARED || sharing == SHARED_BY_ROLE ||
            strcmp(o->key, "super_users") == 0 || !shared_options_apply(o->key, copy))
            continue;
        bool adds = !includes(original, copy, o->key), omits = !includes(copy, original, o->key);
        if (strcmp(o->key, "deny_principals") == 0 ? omits
                                                   : adds || (omits && sharing == SHARED_BY_ALL))
            return o->key;
    }
    /* A copy that still lacks a new key is only stricter. */
    struct slice rest = original;
    bool has_key_file = shared_options_next(&rest, SHARED_OPTIONS_TOKEN_KEY, &(struct slice){ 0 });
    return has_key_file && !includes(original, copy, SHARED_OPTIONS_TOKEN_KEY) ? "oauth.jwks"
                                                                               : NULL;
}
