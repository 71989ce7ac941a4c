#include "common/config/client_properties.h"

#include <stdlib.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/config/client_token.h"
#include "common/config/java_properties.h"
#include "common/config/url.h"

enum setting {
    BOOTSTRAP,
    PROTOCOL,
    MECHANISM,
    JAAS,
    JAAS_PATH,
    USER,
    PASSWORD,
    TRUST_PATH,
    TRUST_PEM,
    TRUST_PASSWORD,
    KEYSTORE_PATH,
    KEYSTORE_PASSWORD,
    CERTIFICATE_PATH,
    CERTIFICATE_PEM,
    KEY_PATH,
    KEY_PEM,
    KEY_PASSWORD,
    HOST_CHECK,
    CERTIFICATE_CHECK,
    PROVIDERS,
    TOKEN_URL,
    CLIENT_ID,
    CLIENT_SECRET,
    SCOPE,
    EXTENSIONS,
    TOKEN_TRUST_PATH,
    TOKEN_TRUST_PEM,
    LOGIN_HANDLER,
    GRANT_TYPE,
    OTHER_GRANT,
    /* The settings from here on do not concern the connection to the brokers. */
    REGISTRY_URLS,
    REGISTRY_LOGIN_SOURCE,
    REGISTRY_USER_INFO,
    REGISTRY_TOKEN,
    REGISTRY_TRUST_PATH,
    REGISTRY_TRUST_PEM,
    REGISTRY_TRUST_PASSWORD,
    SETTINGS
};

enum dialect { BOTH, JAVA, LIBRDKAFKA, DIALECTS };

/* The types of stores are not listed, because their content shows them. */
static const struct key {
    const char *name;
    enum setting setting;
    enum dialect dialect;
} keys[] = {
    { "bootstrap.servers", BOOTSTRAP, BOTH },
    { "metadata.broker.list", BOOTSTRAP, LIBRDKAFKA },
    { "security.protocol", PROTOCOL, BOTH },
    { "sasl.mechanism", MECHANISM, BOTH },
    { "sasl.mechanisms", MECHANISM, LIBRDKAFKA },
    { "sasl.jaas.config", JAAS, JAVA },
    { "java.security.auth.login.config", JAAS_PATH, JAVA },
    { "sasl.username", USER, LIBRDKAFKA },
    { "sasl.password", PASSWORD, LIBRDKAFKA },
    { "ssl.truststore.location", TRUST_PATH, JAVA },
    { "ssl.ca.location", TRUST_PATH, LIBRDKAFKA },
    { "ssl.truststore.certificates", TRUST_PEM, JAVA },
    { "ssl.ca.pem", TRUST_PEM, LIBRDKAFKA },
    { "ssl.truststore.password", TRUST_PASSWORD, JAVA },
    { "ssl.keystore.location", KEYSTORE_PATH, BOTH },
    { "ssl.keystore.password", KEYSTORE_PASSWORD, BOTH },
    { "ssl.certificate.location", CERTIFICATE_PATH, LIBRDKAFKA },
    { "ssl.keystore.certificate.chain", CERTIFICATE_PEM, JAVA },
    { "ssl.certificate.pem", CERTIFICATE_PEM, LIBRDKAFKA },
    { "ssl.key.location", KEY_PATH, LIBRDKAFKA },
    { "ssl.keystore.key", KEY_PEM, JAVA },
    { "ssl.key.pem", KEY_PEM, LIBRDKAFKA },
    { "ssl.key.password", KEY_PASSWORD, BOTH },
    { "ssl.endpoint.identification.algorithm", HOST_CHECK, BOTH },
    { "enable.ssl.certificate.verification", CERTIFICATE_CHECK, LIBRDKAFKA },
    { "config.providers", PROVIDERS, JAVA },
    { "sasl.oauthbearer.token.endpoint.url", TOKEN_URL, BOTH },
    { "sasl.oauthbearer.client.id", CLIENT_ID, LIBRDKAFKA },
    { "sasl.oauthbearer.client.credentials.client.id", CLIENT_ID, BOTH },
    { "sasl.oauthbearer.client.secret", CLIENT_SECRET, LIBRDKAFKA },
    { "sasl.oauthbearer.client.credentials.client.secret", CLIENT_SECRET, BOTH },
    { "sasl.oauthbearer.scope", SCOPE, BOTH },
    { "sasl.oauthbearer.extensions", EXTENSIONS, LIBRDKAFKA },
    { "https.ca.location", TOKEN_TRUST_PATH, LIBRDKAFKA },
    { "https.ca.pem", TOKEN_TRUST_PEM, LIBRDKAFKA },
    { "sasl.login.callback.handler.class", LOGIN_HANDLER, JAVA },
    { "sasl.oauthbearer.grant.type", GRANT_TYPE, LIBRDKAFKA },
    { "sasl.oauthbearer.assertion.file", OTHER_GRANT, BOTH },
    { "sasl.oauthbearer.assertion.private.key.file", OTHER_GRANT, BOTH },
    { "schema.registry.url", REGISTRY_URLS, BOTH },
    { "basic.auth.credentials.source", REGISTRY_LOGIN_SOURCE, BOTH },
    { "schema.registry.basic.auth.credentials.source", REGISTRY_LOGIN_SOURCE, BOTH },
    { "basic.auth.user.info", REGISTRY_USER_INFO, BOTH },
    { "schema.registry.basic.auth.user.info", REGISTRY_USER_INFO, BOTH },
    { "bearer.auth.token", REGISTRY_TOKEN, BOTH },
    { "schema.registry.bearer.auth.token", REGISTRY_TOKEN, BOTH },
    { "schema.registry.ssl.truststore.location", REGISTRY_TRUST_PATH, BOTH },
    { "schema.registry.ssl.ca.location", REGISTRY_TRUST_PATH, BOTH },
    { "schema.registry.ssl.truststore.certificates", REGISTRY_TRUST_PEM, BOTH },
    { "schema.registry.ssl.truststore.password", REGISTRY_TRUST_PASSWORD, BOTH },
};

/* The last value that the file gives each setting. */
struct values {
    struct value {
        const char *key; /* NULL if it is not given */
        char *text;      /* NULL if it is not given or empty */
    } of[SETTINGS];
};

static bool refuse(struct err *err, const char *key, const char *why)
{
    err_set(err, "%s: %s", key, why);
    return false;
}

/* ---- reading ---- */

static const struct key *key_named(struct slice name)
{
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
        if (slice_equal_text(name, keys[i].name)) return &keys[i];
    return NULL;
}

/* The dialects differ in whether a backslash escapes, so the keys must show it before any value is read. */
static enum dialect dialect_of(struct slice text, char *scratch)
{
    bool has[DIALECTS] = { false };
    for (struct slice name; java_properties_take_key(&text, &name);) {
        const struct key *key = key_named(name);
        if (key != NULL) has[key->dialect] = true;
        (void)java_properties_take_value(&text, JAVA_PROPERTIES_LITERAL, scratch);
    }
    return has[LIBRDKAFKA] && !has[JAVA] ? LIBRDKAFKA : JAVA;
}

static bool read_values(struct slice text, char *to, struct values *out, struct err *err)
{
    enum dialect of_file = dialect_of(text, to);
    bool has_any = false;
    for (struct slice name; java_properties_take_key(&text, &name);) {
        const struct key *key = key_named(name);
        enum dialect dialect = key != NULL && key->dialect != BOTH ? key->dialect : of_file;
        const char *why = java_properties_take_value(&text,
                                                     dialect == JAVA ? JAVA_PROPERTIES_ESCAPED
                                                                     : JAVA_PROPERTIES_LITERAL,
                                                     to);
        if (key == NULL) continue;
        if (why != NULL) return refuse(err, key->name, why);
        out->of[key->setting] = (struct value){ key->name, to[0] != '\0' ? to : NULL };
        to += strlen(to) + 1;
        has_any = true;
    }
    if (!has_any) err_set(err, "it has no setting such as bootstrap.servers or security.protocol");
    return has_any;
}

static bool check_placeholders(const struct values *v, struct err *err)
{
    for (const struct value *value = v->of; value < v->of + REGISTRY_URLS; value++)
        if (v->of[PROVIDERS].text != NULL && value->text != NULL &&
            strstr(value->text, "${") != NULL)
            return refuse(err, value->key,
                          "config providers are not supported; replace ${...} with the value");
    return true;
}

/* ---- interpreting ---- */

static bool is(const struct value *value, const char *word)
{
    return value->text != NULL && strcasecmp(value->text, word) == 0;
}

static bool take_login(const struct values *v, struct client_properties *p, struct err *err)
{
    static const char *const mechanisms[] = { "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512" };
    struct jaas_entry entry = { .user = v->of[USER].text, .password = v->of[PASSWORD].text };
    for (size_t i = 0; i < sizeof mechanisms / sizeof *mechanisms; i++)
        if (is(&v->of[MECHANISM], mechanisms[i])) p->mechanism = mechanisms[i];
    if (p->mechanism == NULL)
        return refuse(err, "sasl.mechanism",
                      "must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM; "
                      "the default, GSSAPI, is not supported here");
    const char *why = v->of[JAAS].text != NULL ? jaas_entry_parse(v->of[JAAS].text, &entry) : NULL;
    if (why != NULL) return refuse(err, v->of[JAAS].key, why);
    if (entry.uses_delegation_token)
        return refuse(err, v->of[JAAS].key, "delegation tokens are not supported");
    if (entry.user == NULL && entry.password == NULL) {
        p->mechanism_without_login = p->mechanism;
        p->mechanism = NULL;
        p->jaas_path = v->of[JAAS_PATH].text;
        return true;
    }
    if (entry.user == NULL || entry.password == NULL)
        return refuse(err, v->of[PROTOCOL].key,
                      "SASL needs sasl.jaas.config, or sasl.username and sasl.password");
    p->user = entry.user;
    p->password = entry.password;
    return true;
}

/* The first of the two that is given. */
static struct client_store store_of(const struct value *pem, const struct value *path,
                                    const char *password)
{
    if (pem->text != NULL)
        return (struct client_store){ .setting = pem->key, .pem = pem->text, .password = password };
    if (path->text == NULL) return (struct client_store){ 0 };
    return (struct client_store){ .setting = path->key, .path = path->text, .password = password };
}

/* Each of these would otherwise log in with another identity or scope than the file's. */
static bool check_token_login(const struct value *of, struct err *err)
{
    if (of[GRANT_TYPE].text != NULL && !is(&of[GRANT_TYPE], "client_credentials"))
        return refuse(err, of[GRANT_TYPE].key, CLIENT_TOKEN_OTHER_GRANT);
    if (of[OTHER_GRANT].text != NULL)
        return refuse(err, of[OTHER_GRANT].key, CLIENT_TOKEN_OTHER_GRANT);
    return true;
}

/* librdkafka reads no JAAS file, so one in $KAFKA_OPTS belongs to another client. */
static bool is_librdkafka_login(const struct value *of)
{
    return of[CLIENT_ID].text != NULL &&
           strcmp(of[CLIENT_ID].key, "sasl.oauthbearer.client.id") == 0;
}

static bool take_token_login(const struct value *of, struct client_properties *p, struct err *err)
{
    const char *handler = of[LOGIN_HANDLER].text;
    bool is_iam = is(&of[MECHANISM], "AWS_MSK_IAM") ||
                  (handler != NULL && strstr(handler, ".msk.auth.iam.") != NULL);
    struct client_token *t = &p->token;
    struct jaas_options options = { .n = 0 };
    if (!check_token_login(of, err)) return false;
    *t = (struct client_token){ .mechanism = is_iam ? "AWS_MSK_IAM" : "OAUTHBEARER",
                                .url = of[TOKEN_URL].text,
                                .client_id = of[CLIENT_ID].text,
                                .client_secret = of[CLIENT_SECRET].text,
                                .scope = of[SCOPE].text };
    if (!is(&of[TOKEN_TRUST_PATH], "probe"))
        t->trust = store_of(&of[TOKEN_TRUST_PEM], &of[TOKEN_TRUST_PATH], NULL);
    if (of[EXTENSIONS].text != NULL &&
        !slice_to_text(slice_of_text(of[EXTENSIONS].text), t->extensions, sizeof t->extensions))
        return refuse(err, of[EXTENSIONS].key, "is longer than 1023 bytes");
    if (of[JAAS].text != NULL) {
        struct jaas_entry entry = { .options = &options };
        const char *why = jaas_entry_parse(of[JAAS].text, &entry);
        /* All options are optional, so only the semicolon shows that no line was cut off. */
        if (why == NULL && !entry.has_semicolon)
            why =
                "must end with a semicolon; to continue it on another line, make a backslash the line's last character";
        if (why == NULL) why = client_token_add_options(t, &options);
        if (why != NULL) return refuse(err, of[JAAS].key, why);
    } else if (!is_librdkafka_login(of)) {
        p->is_jaas_file_optional = is_iam || t->client_id != NULL;
        if (!p->is_jaas_file_optional) p->mechanism_without_login = t->mechanism;
        p->jaas_path = of[JAAS_PATH].text;
    }
    return true;
}

static bool has_cleartext_token_url(const struct client_properties *p)
{
    struct config_url url;
    return config_url_parse(slice_of_text(p->token.url), &url) && !config_url_is_confidential(&url);
}

static struct client_registry registry_of(const struct value *of)
{
    return (struct client_registry){
        .urls = of[REGISTRY_URLS].text,
        .user_info = of[REGISTRY_USER_INFO].text,
        .token = of[REGISTRY_TOKEN].text,
        .inherits_login = is(&of[REGISTRY_LOGIN_SOURCE], "SASL_INHERIT"),
        .trust = store_of(&of[REGISTRY_TRUST_PEM], &of[REGISTRY_TRUST_PATH],
                          of[REGISTRY_TRUST_PASSWORD].text),
    };
}

static bool take_stores(const struct values *v, struct client_properties *p, struct err *err)
{
    const struct value *of = v->of, *keystore = &of[KEYSTORE_PATH];
    /* A PEM keystore has only the password of its key. */
    const char *password = keystore->text != NULL && of[KEYSTORE_PASSWORD].text != NULL
                               ? of[KEYSTORE_PASSWORD].text
                               : of[KEY_PASSWORD].text;
    p->trust = store_of(&of[TRUST_PEM], &of[TRUST_PATH], of[TRUST_PASSWORD].text);
    if (is(&of[TRUST_PATH], "probe") && p->trust.path != NULL)
        p->trust = (struct client_store){ 0 };
    p->certificate = store_of(&of[CERTIFICATE_PEM],
                              keystore->text != NULL ? keystore : &of[CERTIFICATE_PATH], password);
    p->key = store_of(&of[KEY_PEM], keystore->text != NULL ? keystore : &of[KEY_PATH], password);
    p->certificate.key_password = p->key.key_password = of[KEY_PASSWORD].text;
    p->skips_host_check =
        of[HOST_CHECK].key != NULL && (of[HOST_CHECK].text == NULL || is(&of[HOST_CHECK], "none"));
    if (p->certificate.setting != NULL && p->key.setting == NULL)
        return refuse(err, p->certificate.setting, "its private key is not set");
    if (p->key.setting != NULL && p->certificate.setting == NULL)
        return refuse(err, p->key.setting, "its certificate is not set");
    return true;
}

static const char *warning_of(const struct values *v, const struct client_properties *p)
{
    const struct value *of = v->of;
    bool has_unknown_check =
        of[HOST_CHECK].key != NULL && !p->skips_host_check && !is(&of[HOST_CHECK], "https");
    if (p->user == NULL && p->token.mechanism == NULL &&
        (of[CLIENT_ID].text != NULL || of[JAAS].text != NULL || of[USER].text != NULL))
        return "its login is not used, because security.protocol is not SASL_SSL or SASL_PLAINTEXT";
    if (!p->uses_tls && (of[TRUST_PATH].text != NULL || of[TRUST_PEM].text != NULL))
        return "TLS is not used, because security.protocol is not SSL or SASL_SSL";
    if (p->uses_tls && (has_unknown_check || is(&of[CERTIFICATE_CHECK], "false")))
        return "it turns off a check of the brokers' certificates, but they are verified anyway";
    if (has_cleartext_token_url(p))
        return "its token endpoint is http://, so the client secret is not encrypted";
    if (p->skips_host_check)
        return "it turns off the check of host names, so any certificate from a trusted CA can pose as a broker";
    return NULL;
}

static bool interpret(const struct values *v, struct client_properties *p, struct err *err)
{
    const struct value *protocol = &v->of[PROTOCOL];
    bool uses_sasl = is(protocol, "SASL_SSL") || is(protocol, "SASL_PLAINTEXT");
    p->bootstrap = v->of[BOOTSTRAP].text;
    p->uses_tls = is(protocol, "SASL_SSL") || is(protocol, "SSL");
    if (protocol->text != NULL && !uses_sasl && !p->uses_tls && !is(protocol, "PLAINTEXT"))
        return refuse(err, protocol->key, "must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    bool uses_token = is(&v->of[MECHANISM], "OAUTHBEARER") || is(&v->of[MECHANISM], "AWS_MSK_IAM");
    if (uses_sasl && !(uses_token ? take_token_login(v->of, p, err) : take_login(v, p, err)))
        return false;
    if (p->uses_tls && !take_stores(v, p, err)) return false;
    p->has_secret = p->password != NULL || p->key.pem != NULL || p->key.password != NULL;
    p->has_secret |= p->token.client_secret != NULL;
    p->registry = registry_of(v->of);
    p->has_secret |= p->registry.user_info != NULL || p->registry.token != NULL;
    p->warning = warning_of(v, p);
    return true;
}

enum status client_properties_parse(struct slice text, struct client_properties *out,
                                    struct err *err)
{
    struct values values = { 0 };
    *out = (struct client_properties){ 0 };
    if (text.n > 0 && memchr(text.at, '\0', text.n) != NULL) {
        err_set(err, "it is not a text file");
        return STATUS_INVALID;
    }
    /* Latin-1 doubles a value, and the bytes of its key leave room for its NUL. */
    out->texts_bytes = 2 * text.n + 1;
    out->texts = malloc(out->texts_bytes);
    ASSERT(out->texts != NULL);
    if (read_values(text, out->texts, &values, err) && check_placeholders(&values, err) &&
        interpret(&values, out, err))
        return STATUS_OK;
    client_properties_close(out);
    return STATUS_INVALID;
}

enum status client_properties_add_jaas(struct client_properties *p, struct slice text,
                                       struct err *err)
{
    struct jaas_options options = { .n = 0 };
    struct jaas_entry entry = { .options = p->token.mechanism != NULL ? &options : NULL };
    ASSERT((p->mechanism_without_login != NULL || p->is_jaas_file_optional) &&
           p->jaas_text == NULL);
    p->jaas_bytes = text.n + 1;
    p->jaas_text = malloc(p->jaas_bytes);
    ASSERT(p->jaas_text != NULL);
    slice_to_text(text, p->jaas_text, p->jaas_bytes);
    const char *why = jaas_file_parse(p->jaas_text, &entry);
    if (why == NULL) why = client_token_add_options(&p->token, &options);
    if (why == NULL && entry.uses_delegation_token) why = "delegation tokens are not supported";
    if (why != NULL) {
        err_set(err, "%s", why);
        return STATUS_INVALID;
    }
    if (p->token.mechanism != NULL) return STATUS_OK;
    p->mechanism = p->mechanism_without_login;
    p->user = entry.user;
    p->password = entry.password;
    return STATUS_OK;
}

void client_properties_close(struct client_properties *p)
{
    if (p->texts != NULL) explicit_bzero(p->texts, p->texts_bytes);
    free(p->texts);
    if (p->jaas_text != NULL) explicit_bzero(p->jaas_text, p->jaas_bytes);
    free(p->jaas_text);
    *p = (struct client_properties){ 0 };
}
