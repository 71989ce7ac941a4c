#include "common/config/client_token.h"

#include <stdio.h>

/* The length of the prefix, or 0 if the option's name does not begin with it. */
static size_t prefix_length(const struct jaas_option *o, const char *prefix)
{
    size_t n = strlen(prefix);
    return o->name.n >= n && memcmp(o->name.at, prefix, n) == 0 ? n : 0;
}

static bool selects_other_grant(const struct jaas_option *o)
{
    static const char *const names[] = {
        "oauth.access.token",           "oauth.access.token.location",
        "oauth.refresh.token",          "oauth.refresh.token.location",
        "oauth.client.assertion",       "oauth.client.assertion.location",
        "oauth.password.grant.username"
    };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (slice_equal_text(o->name, names[i])) return true;
    return slice_equal_text(o->name, "oauth.client.credentials.grant.type") &&
           strcmp(o->value, "client_credentials") != 0;
}

static const char *add_extension(struct client_token *t, const struct jaas_option *o)
{
    size_t prefix_n = prefix_length(o, "extension_") + prefix_length(o, "oauth.sasl.extension.");
    size_t used = strlen(t->extensions), room = sizeof t->extensions - used;
    if (prefix_n == 0) return NULL;
    if (strchr(o->value, ',') != NULL) return "the value of an extension must not contain a comma";
    int n = snprintf(t->extensions + used, room, "%s%.*s=%s", used > 0 ? "," : "",
                     (int)(o->name.n - prefix_n), (const char *)o->name.at + prefix_n, o->value);
    return (size_t)n < room ? NULL : "the extensions are longer than 1023 bytes";
}

static const char *add_option(struct client_token *t, const struct jaas_option *o)
{
    const struct {
        const char *kafka_name, *strimzi_name;
        const char **field;
    } rows[] = {
        { "clientId", "oauth.client.id", &t->client_id },
        { "clientSecret", "oauth.client.secret", &t->client_secret },
        { "scope", "oauth.scope", &t->scope },
        { "", "oauth.audience", &t->audience },
        { "", "oauth.token.endpoint.uri", &t->url },
        { "ssl.truststore.location", "oauth.ssl.truststore.location", &t->trust.path },
        { "ssl.truststore.certificates", "oauth.ssl.truststore.certificates", &t->trust.pem },
        { "ssl.truststore.password", "oauth.ssl.truststore.password", &t->trust.password },
    };
    /* Ignoring these would log in with another identity than the file's. */
    if (slice_equal_text(o->name, "awsRoleArn") || slice_equal_text(o->name, "awsProfileName"))
        return "awsRoleArn and awsProfileName are not supported; remove them, and name a source of "
               "that role's credentials with --aws-credentials";
    if (selects_other_grant(o)) return CLIENT_TOKEN_OTHER_GRANT;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (*rows[i].field == NULL && (slice_equal_text(o->name, rows[i].kafka_name) ||
                                       slice_equal_text(o->name, rows[i].strimzi_name)))
            *rows[i].field = o->value;
    return add_extension(t, o);
}

/* The last of several options with one name counts. */
static bool is_replaced(const struct jaas_options *options, size_t i)
{
    for (size_t later = i + 1; later < options->n; later++)
        if (slice_equal(options->at[later].name, options->at[i].name)) return true;
    return false;
}

const char *client_token_add_options(struct client_token *t, const struct jaas_options *options)
{
    for (size_t i = 0; i < options->n; i++) {
        if (is_replaced(options, i)) continue;
        const char *why = add_option(t, &options->at[i]);
        if (why != NULL) return why;
    }
    if (t->trust.pem != NULL) t->trust.path = NULL;
    if (t->trust.setting == NULL && (t->trust.pem != NULL || t->trust.path != NULL))
        t->trust.setting = "the truststore of the JAAS entry";
    return NULL;
}
