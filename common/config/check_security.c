/* Fills in the security options whose defaults depend on others, and rejects combinations that
 * cannot work or that would expose a port by accident. */
#include <stdio.h>
#include <string.h>

#include "common/config/state.h"

static struct config_security *security_of(struct config *c)
{
    return c->program == CONFIG_BROKER ? &c->values.broker.security
                                       : &c->values.controller.security;
}

const struct config_security *config_security(const struct config *c)
{
    return c->program == CONFIG_BROKER ? &c->values.broker.security
                                       : &c->values.controller.security;
}

static bool is_given(struct config_slot slot)
{
    return slot.origin->source != CONFIG_FROM_DEFAULT;
}

static bool is_set(const char *text)
{
    return text[0] != '\0';
}

static bool refuse(struct config *c, struct config_slot slot, const char *why, struct err *err)
{
    char where[CONFIG_WHERE_SIZE];
    err_set(err, "%s: %s: %s", config_where(c, slot.origin, slot.key, where), slot.key, why);
    return false;
}

static struct config_slot listener_slot(struct config *c, int listener, const char *field)
{
    char key[CONFIG_KEY_SIZE];
    snprintf(key, sizeof key, "listeners.x.%s", field);
    return config_slot_of(c, config_option_find(CONFIG_BROKER, key), listener);
}

static bool complete_node_tls(struct config *c, struct err *err)
{
    struct config_node_tls *tls = &security_of(c)->tls;
    struct config_slot cluster = config_slot_named(c, "tls.cluster");
    int files = is_set(tls->ca) + is_set(tls->cert) + is_set(tls->key);
    const char *given = is_set(tls->ca) ? "tls.ca" : is_set(tls->cert) ? "tls.cert" : "tls.key";
    if (files != 0 && files != 3)
        return refuse(c, config_slot_named(c, given),
                      "tls.ca, tls.cert and tls.key must be set together", err);
    if (files == 0 && tls->cluster != CONFIG_CLUSTER_TLS_OFF)
        return refuse(c, cluster,
                      "needs tls.ca, tls.cert and tls.key; `flotilla cert init` creates them", err);
    if (files == 3 && !is_given(cluster)) tls->cluster = CONFIG_CLUSTER_TLS_REQUIRE;
    if (files == 3 && tls->cluster == CONFIG_CLUSTER_TLS_OFF)
        config_warn(c, "a node certificate is configured, but links between nodes do not use it "
                       "tls.cluster=off");
    return true;
}

/* `blamed` is the option that turned TLS on. */
static bool complete_server_tls(struct config *c, struct config_server_tls *tls,
                                struct config_slot blamed, struct err *err)
{
    const struct config_node_tls *node = &security_of(c)->tls;
    if (!tls->enabled) return true;
    if (is_set(tls->cert) != is_set(tls->key))
        return refuse(c, blamed, "the certificate and its key must be set together", err);
    if (is_set(tls->cert)) return true;
    if (!is_set(node->cert))
        return refuse(c, blamed, "needs a certificate and a key, its own or tls.cert and tls.key",
                      err);
    memcpy(tls->cert, node->cert, sizeof tls->cert);
    memcpy(tls->key, node->key, sizeof tls->key);
    return true;
}

static bool is_complete(const struct config_oauth *oauth)
{
    return is_set(oauth->jwks) && is_set(oauth->issuer) &&
           (is_set(oauth->audience) || oauth->allow_missing_audience);
}

static bool check_oauth(struct config *c, struct config_slot authentication, struct err *err)
{
    const struct config_oauth *oauth = &security_of(c)->oauth;
    struct config_slot jwks = config_slot_named(c, "oauth.jwks");
    if (!is_complete(oauth))
        return refuse(c, authentication,
                      "OAUTHBEARER needs oauth.jwks, oauth.issuer and oauth.audience; for tokens "
                      "without an audience, set oauth.allow_missing_audience",
                      err);
    if (jwks.origin->source != CONFIG_FROM_FILE)
        return refuse(c, jwks, "can be set only in the configuration file", err);
    if (strstr(oauth->jwks, "://") != NULL && strncmp(oauth->jwks, "https://", 8) != 0)
        return refuse(c, jwks, "must be the path of a file or an https:// URL", err);
    return true;
}

/* `listener` is NULL for the controllers' port. */
static bool check_authentication(struct config *c, struct config_slot slot, bool has_tls,
                                 const struct config_address *bind,
                                 const struct config_listener *listener, struct err *err)
{
    unsigned methods = *(const unsigned *)slot.field;
    unsigned exposed = has_tls || config_address_is_loopback(bind) ? 0 : methods;
    if ((methods & CONFIG_AUTH_MTLS) && !has_tls) return refuse(c, slot, "mtls needs TLS", err);
    if ((exposed & CONFIG_AUTH_OAUTHBEARER) || ((exposed & CONFIG_AUTH_PLAIN) && listener == NULL))
        return refuse(c, slot,
                      "PLAIN and OAUTHBEARER send the secret itself, so they need TLS or a "
                      "loopback address",
                      err);
    if ((exposed & CONFIG_AUTH_PLAIN) && !listener->insecure_cleartext_passwords)
        return refuse(c, slot,
                      "PLAIN sends the password itself, so it needs TLS or a loopback address; to "
                      "serve SASL_PLAINTEXT clients at that risk, set the listener's "
                      "insecure_cleartext_passwords: true",
                      err);
    return !(methods & CONFIG_AUTH_OAUTHBEARER) || check_oauth(c, slot, err);
}

static bool check_cleartext_passwords(struct config *c, int i, struct err *err)
{
    const struct config_listener *l = &c->values.broker.listeners.item[i];
    if (!l->insecure_cleartext_passwords) return true;
    if (l->tls.enabled || !(l->authentication & CONFIG_AUTH_PLAIN))
        return refuse(c, listener_slot(c, i, "insecure_cleartext_passwords"),
                      "applies only to a listener with PLAIN in its authentication and with "
                      "tls.enabled: false",
                      err);
    config_warn(c, "passwords cross the network unencrypted listener=%s", l->name);
    return true;
}

/* The option that asks for TLS on a listener: tls.enabled or, if that is absent, one that implies it. */
static struct config_slot tls_reason(struct config *c, int i)
{
    static const char *const fields[] = { "tls.enabled", "tls.cert", "tls.key", "tls.client_ca" };
    for (size_t f = 0; f < sizeof fields / sizeof *fields; f++)
        if (is_given(listener_slot(c, i, fields[f]))) return listener_slot(c, i, fields[f]);
    return listener_slot(c, i, "authentication");
}

static bool complete_listener(struct config *c, int i, struct err *err)
{
    struct config_listener *l = &c->values.broker.listeners.item[i];
    const struct config_node_tls *node = &security_of(c)->tls;
    struct config_slot authentication = listener_slot(c, i, "authentication");
    bool has_files = is_set(l->tls.cert) || is_set(l->tls.key) || is_set(l->client_ca);
    if (!is_given(listener_slot(c, i, "tls.enabled")))
        l->tls.enabled = has_files || (l->authentication != 0 && is_set(node->cert));
    if (l->kind == CONFIG_LISTENER_CONTROL && (l->tls.enabled || has_files || l->authentication))
        return refuse(c, tls_reason(c, i),
                      "applies only to kafka listeners; tls.cluster secures the control listener",
                      err);
    if (has_files && !l->tls.enabled)
        return refuse(c, tls_reason(c, i), "is false, but the listener has TLS files", err);
    if (!complete_server_tls(c, &l->tls, tls_reason(c, i), err) ||
        !check_authentication(c, authentication, l->tls.enabled, &l->bind, l, err) ||
        !check_cleartext_passwords(c, i, err))
        return false;
    if (!(l->authentication & CONFIG_AUTH_MTLS))
        return !is_set(l->client_ca) ||
               refuse(c, listener_slot(c, i, "tls.client_ca"),
                      "has no effect unless authentication includes mtls", err);
    if (!is_set(l->client_ca)) memcpy(l->client_ca, node->ca, sizeof node->ca);
    return is_set(l->client_ca) ||
           refuse(c, authentication, "mtls needs the listener's tls.client_ca, or tls.ca", err);
}

/* The HTTP API has no setting of its own for this, so it cannot be a way around a login. */
static bool complete_http_api(struct config *c, struct err *err)
{
    struct config_broker *b = &c->values.broker;
    for (size_t i = 0; i < b->listeners.count; i++)
        b->http_api.authentication |= b->listeners.item[i].authentication;
    if (!config_address_is_set(&b->http_api.listen) || b->http_api.authentication == 0 ||
        b->security.http_tls.enabled || config_address_is_loopback(&b->http_api.listen))
        return true;
    return refuse(c, config_slot_named(c, "http_api.listen"),
                  "its clients send credentials, so it needs http_tls or a loopback address", err);
}

static bool complete_listeners(struct config *c, bool *authenticates, struct err *err)
{
    const struct config_listeners *all = &c->values.broker.listeners;
    bool is_open = false;
    for (size_t i = 0; i < all->count; i++) {
        if (!complete_listener(c, (int)i, err)) return false;
        *authenticates |= all->item[i].authentication != 0;
        is_open |= all->item[i].kind == CONFIG_LISTENER_KAFKA && all->item[i].authentication == 0;
    }
    security_of(c)->requires_logins = *authenticates && !is_open;
    if (!complete_http_api(c, err)) return false;
    security_of(c)->oauth.is_offered =
        c->values.broker.http_api.authentication & CONFIG_AUTH_OAUTHBEARER;
    return true;
}

static bool check_token_header(struct config *c, struct err *err)
{
    static const char allowed[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    const char *header = c->values.controller.console_token_header;
    struct config_slot slot = config_slot_named(c, "console_token_header");
    if (!is_set(header)) return true;
    if (header[strspn(header, allowed)] != '\0')
        return refuse(c, slot, "must be the name of an HTTP header, such as Authorization", err);
    if (c->values.controller.authentication == 0)
        return refuse(c, slot, "needs a controller with authentication", err);
    return check_oauth(c, slot, err);
}

static bool complete_controller_port(struct config *c, bool *authenticates, struct err *err)
{
    struct config_controller *k = &c->values.controller;
    struct config_slot slot = config_slot_named(c, "authentication");
    bool has_tls = k->security.tls.cluster != CONFIG_CLUSTER_TLS_OFF;
    if (has_tls && !is_given(slot))
        k->authentication = CONFIG_AUTH_MTLS | CONFIG_AUTH_SCRAM_SHA_256 |
                            CONFIG_AUTH_SCRAM_SHA_512 | CONFIG_AUTH_PLAIN |
                            (is_complete(&k->security.oauth) ? CONFIG_AUTH_OAUTHBEARER : 0);
    *authenticates = k->authentication != 0;
    if (has_tls && !(k->authentication & CONFIG_AUTH_MTLS))
        return refuse(c, slot, "must include mtls unless tls.cluster is off", err);
    k->security.oauth.is_offered =
        is_set(k->security.oauth.jwks) &&
        ((k->authentication & CONFIG_AUTH_OAUTHBEARER) || is_set(k->console_token_header) ||
         config_address_is_set(&k->schema_registry.listen));
    return check_authentication(c, slot, has_tls, &k->listen, NULL, err) &&
           check_token_header(c, err) &&
           (!k->security.oauth.is_offered ||
            check_oauth(c, config_slot_named(c, "oauth.jwks"), err));
}

bool config_complete_security(struct config *c, struct err *err)
{
    struct config_security *s = security_of(c);
    bool authenticates = false;
    if (!complete_node_tls(c, err) ||
        !complete_server_tls(c, &s->http_tls, config_slot_named(c, "http_tls"), err))
        return false;
    if (!s->http_tls.enabled && is_set(s->http_tls.cert))
        return refuse(c, config_slot_named(c, "http_cert"), "needs http_tls: true", err);
    if (!(c->program == CONFIG_BROKER ? complete_listeners(c, &authenticates, err)
                                      : complete_controller_port(c, &authenticates, err)))
        return false;
    if (authenticates && !is_given(config_slot_named(c, "authorization")))
        s->authorization = CONFIG_AUTHORIZATION_ENFORCE;
    if (authenticates && s->authorization == CONFIG_AUTHORIZATION_OFF)
        config_warn(c, "clients are authenticated, but ACLs are not checked authorization=off");
    return true;
}
