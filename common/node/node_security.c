#include "common/node/node_security.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/base/text.h"
#include "common/base/trace.h"
#include "common/config/list.h"
#include "common/config/options_in_force.h"
#include "common/oauth/oauth.h"
#include "common/rpc/gate.h"
#include "common/security/access.h"

struct node_security {
    const struct config_security *file;
    struct config_security applied;
    char *in_force;          /* for this node's role; NULL while the file decides */
    ARRAY_OF(char *) denied; /* in force, but not in the file */
    struct gate_settings gate;
};

static const char *const MODES[] = {
    [CONFIG_AUTHORIZATION_OFF] = "authorization=off",
    [CONFIG_AUTHORIZATION_AUDIT] = "authorization=audit",
    [CONFIG_AUTHORIZATION_ENFORCE] = "authorization=enforce",
};

unsigned node_auth_methods(unsigned authentication)
{
    static const unsigned config_bits[AUTH_METHODS] = {
        [AUTH_MTLS] = CONFIG_AUTH_MTLS,
        [AUTH_PLAIN] = CONFIG_AUTH_PLAIN,
        [AUTH_SCRAM_SHA_256] = CONFIG_AUTH_SCRAM_SHA_256,
        [AUTH_SCRAM_SHA_512] = CONFIG_AUTH_SCRAM_SHA_512,
        [AUTH_OAUTHBEARER] = CONFIG_AUTH_OAUTHBEARER,
    };
    unsigned methods = 0;
    for (enum auth_method method = AUTH_NONE; method < AUTH_METHODS; method++) {
        if ((authentication & config_bits[method]) != 0) methods |= AUTH_BIT(method);
    }
    return methods;
}

bool node_security_lists_as_denied(const struct node *n, const struct principal *principal)
{
    const struct config_principals *denied = &n->security->file->deny_principals;
    for (size_t i = 0; i < denied->count; i++) {
        if (authorizer_locks_out(service_authorizer(n->service), denied->item[i], principal))
            return true;
    }
    return false;
}

static bool is_denied(const void *owner, const struct principal *principal)
{
    const struct node *n = owner;
    for (size_t i = 0; i < n->security->denied.n; i++)
        if (authorizer_locks_out(service_authorizer(n->service), n->security->denied.at[i],
                                 principal))
            return true;
    return node_security_lists_as_denied(n, principal);
}

/* ---- CAs and keys ---- */

static bool is_in_force(const struct node_security *s, const char *key, struct slice value)
{
    return s->in_force == NULL || shared_options_have(slice_of_text(s->in_force), key, value);
}

static bool has_fingerprint(const struct node_security *s, const char *key, uint64_t fingerprint)
{
    char text[2 * sizeof fingerprint + 1];
    snprintf(text, sizeof text, "%" PRIx64, fingerprint);
    return is_in_force(s, key, slice_of_text(text));
}

static bool has_ca_in_force(const void *owner, const struct secure_peer *peer,
                            enum listener_kind kind)
{
    const struct node_security *s = ((const struct node *)owner)->security;
    const char *key = kind == LISTENER_KAFKA && peer->kind == SECURE_PEER_USER
                          ? SHARED_OPTIONS_CLIENT_CA
                          : SHARED_OPTIONS_CA;
    return peer->ca == 0 || has_fingerprint(s, key, peer->ca) ||
           has_fingerprint(s, key, peer->root_ca);
}

static bool is_key_in_force(const void *owner, uint32_t key_stamp)
{
    const struct node_security *s = ((const struct node *)owner)->security;
    const char *jwks = s->file->oauth.jwks;
    return (strstr(jwks, "://") != NULL && is_in_force(s, "oauth.jwks", slice_of_text(jwks))) ||
           has_fingerprint(s, SHARED_OPTIONS_TOKEN_KEY, key_stamp);
}

static void report_cas(struct text *out, const char *key, struct secure_cas cas)
{
    for (size_t i = 0; i < cas.n; i++) text_add(out, "%s=%" PRIx64 "\n", key, cas.at[i]);
}

static void update_report(void *owner)
{
    struct node *n = owner;
    const struct node_security *s = n->security;
    const struct token_verifier *verifier = s->gate.authenticator.token_verifier;
    struct text out = { 0 };
    char *options = shared_options_report(s->file);
    text_add(&out, "%s", options);
    free(options);
    if (n->env->secure != NULL) {
        report_cas(&out, SHARED_OPTIONS_CA, n->env->secure->cas);
        report_cas(&out, SHARED_OPTIONS_CLIENT_CA, n->env->secure->client_cas);
    }
    const struct jwks *keys = s->file->oauth.is_offered ? oauth_keys(verifier) : NULL;
    for (size_t i = 0; i < jwks_count(keys); i++)
        text_add(&out, SHARED_OPTIONS_TOKEN_KEY "=%" PRIx32 "\n", jwks_stamp(keys, i));
    free(n->identity.shared_options);
    n->identity.shared_options = text_take(&out);
}

/* ---- the options in force ---- */

/* Leaves `value` as it is if none is in force. */
static bool take_value(const struct node_security *s, const char *key, char value[CONFIG_TEXT_SIZE])
{
    struct slice rest = slice_of_text(s->in_force), stored;
    return shared_options_next(&rest, key, &stored) &&
           slice_to_text(stored, value, CONFIG_TEXT_SIZE);
}

static void add_audience(char list[CONFIG_TEXT_SIZE], struct slice item)
{
    size_t n = strlen(list);
    if (n + item.n + 1 < CONFIG_TEXT_SIZE)
        snprintf(list + n, CONFIG_TEXT_SIZE - n, "%s%.*s", n > 0 ? "," : "", (int)item.n,
                 (const char *)item.at);
}

/* A node whose audiences have all been replaced keeps those in force, so that a rolling change refuses
 * no token. An unchanged list keeps its spelling, because one audience may contain a comma. */
static void narrow_audiences(const struct node_security *s, const char *key,
                             char list[CONFIG_TEXT_SIZE])
{
    char kept[CONFIG_TEXT_SIZE] = "";
    bool is_unchanged = true;
    for (struct slice rest = slice_of_text(list), item; config_list_next(&rest, &item);) {
        if (is_in_force(s, key, item))
            add_audience(kept, item);
        else
            is_unchanged = false;
    }
    if (is_unchanged) return;
    bool is_replaced = kept[0] == '\0';
    for (struct slice rest = slice_of_text(s->in_force), item;
         is_replaced && shared_options_next(&rest, key, &item);)
        add_audience(kept, item);
    memcpy(list, kept, sizeof kept);
}

static void apply_to_tokens(struct node *n)
{
    struct node_security *s = n->security;
    struct config_oauth *oauth = &s->applied.oauth;
    take_value(s, "oauth.issuer", oauth->issuer);
    take_value(s, "oauth.principal_claim", oauth->principal_claim);
    take_value(s, "oauth.groups_claim", oauth->groups_claim);
    take_value(s, "oauth.groups_separator", oauth->groups_separator);
    narrow_audiences(s, "oauth.audience", oauth->audience);
    narrow_audiences(s, "oauth.console_audience", oauth->console_audience);
    oauth->allow_missing_audience &=
        is_in_force(s, "oauth.allow_missing_audience", slice_of_text("true"));
    if (s->gate.authenticator.token_verifier != NULL)
        oauth_set_policy(s->gate.authenticator.token_verifier,
                         &(struct jwt_policy){ .issuer = oauth->issuer,
                                               .audience = oauth->audience,
                                               .console_audience = oauth->console_audience,
                                               .principal_claim = oauth->principal_claim,
                                               .allows_missing_audience =
                                                   oauth->allow_missing_audience,
                                               .groups_claim = oauth->groups_claim,
                                               .groups_separator = oauth->groups_separator });
    s->gate.authenticator.ignores_groups = oauth->groups_claim[0] == '\0';
    if (!oauth->is_offered) return;
    n->identity.security.token_use =
        s->gate.authenticator.ignores_groups ? TOKEN_USE_WITHOUT_GROUPS : TOKEN_USE_WITH_GROUPS;
    n->identity.security.groups_claim_crc =
        crc32c(0, oauth->groups_claim, strlen(oauth->groups_claim));
}

static void apply_super_users(struct node *n)
{
    struct node_security *s = n->security;
    const struct config_principals *stated = &s->file->super_users;
    struct config_principals *applied = &s->applied.super_users;
    authorizer_clear_super_users(service_authorizer(n->service));
    applied->count = 0;
    for (size_t i = 0; i < stated->count; i++) {
        if (!is_in_force(s, "super_users", slice_of_text(stated->item[i]))) continue;
        memcpy(applied->item[applied->count++], stated->item[i], sizeof stated->item[i]);
        authorizer_add_super_user(service_authorizer(n->service), stated->item[i]);
    }
}

static void forget_lockouts(struct node_security *s)
{
    while (s->denied.n > 0) free(s->denied.at[--s->denied.n]);
}

/* A controller ignores User:ANONYMOUS, because the operator of controllers without logins has that name. */
static void apply_lockouts(struct node *n)
{
    struct node_security *s = n->security;
    forget_lockouts(s);
    for (struct slice rest = slice_of_text(s->in_force), entry;
         shared_options_next(&rest, "deny_principals", &entry);) {
        if (shared_options_have(slice_of_text(n->identity.shared_options), "deny_principals",
                                entry) ||
            (n->identity.process.role == PROCESS_CONTROLLER &&
             slice_equal_text(entry, "User:ANONYMOUS")))
            continue;
        char *text = strndup((const char *)entry.at, entry.n);
        ASSERT(text != NULL);
        ARRAY_APPEND(&s->denied, text);
    }
}

/* The caller reviews the sessions afterwards. */
static void apply(struct node *n)
{
    struct node_security *s = n->security;
    char naming[CONFIG_TEXT_SIZE];
    s->applied = *s->file;
    apply_to_tokens(n);
    apply_super_users(n);
    apply_lockouts(n);
    if (take_value(s, "tls.principal", naming)) {
        bool is_dn = strcmp(naming, "dn") == 0;
        s->applied.tls.principal = is_dn ? CONFIG_TLS_PRINCIPAL_DN : CONFIG_TLS_PRINCIPAL_CN;
        if (n->env->secure != NULL)
            n->env->secure->naming = is_dn ? SECURE_NAMING_DN : SECURE_NAMING_CN;
    }
    gate_configure(service_gate(n->service), &s->gate);
}

void node_security_use_access(struct node *n, const struct access *access)
{
    struct node_security *s = n->security;
    struct slice stored = access_options_in_force(access);
    if (stored.n == 0) return;
    char *former = s->in_force;
    s->in_force = options_in_force_for(stored, n->identity.process.role);
    if (former == NULL || strcmp(former, s->in_force) != 0) apply(n);
    free(former);
}

const struct config_security *node_security_applied(const struct node *n)
{
    return &n->security->applied;
}

/* ---- lifetime ---- */

static void use_config(struct node *n, const struct config_security *config)
{
    n->security->file = config;
    update_report(n);
    apply(n);
    service_set_own_mode(n->service, (uint8_t)config->authorization);
}

static enum status open_oauth(struct node *n, struct err *err)
{
    struct oauth_opts opts = {
        .env = n->env,
        .metrics = n->metrics,
        .jwks = n->security->file->oauth.jwks,
        .jwks_ca = n->security->file->oauth.jwks_ca,
        .data_directory = n->identity.folder,
        .is_key_in_force = is_key_in_force,
        .on_loaded = update_report,
        .owner = n,
    };
    return oauth_open(&opts, &n->security->gate.authenticator.token_verifier, err);
}

enum status node_security_open(struct node *n, const struct config_security *config,
                               struct err *err)
{
    struct principal self;
    enum status s = STATUS_OK;
    n->security = calloc(1, sizeof *n->security);
    ASSERT(n->security != NULL);
    n->security->file = config;
    n->security->gate = (struct gate_settings){
        .authenticator = { .is_denied = is_denied,
                           .owner = n,
                           .groups = authorizer_groups(service_authorizer(n->service)) },
        .session_ms_max = config->max_reauth_ms,
        .has_ca_in_force = has_ca_in_force,
    };
    principal_init_node(&self, n->identity.process);
    if (config->audit_file[0] != '\0')
        s = audit_open_file(service_audit(n->service), config->audit_file,
                            (const char *)principal_name(&self).at, err);
    if (s == STATUS_OK && config->oauth.jwks[0] != '\0') s = open_oauth(n, err);
    if (s == STATUS_OK) use_config(n, config);
    return s;
}

void node_security_free(struct node *n)
{
    free(n->identity.shared_options);
    if (n->security == NULL) return;
    forget_lockouts(n->security);
    ARRAY_FREE(&n->security->denied);
    free(n->security->in_force);
    free(n->security);
}

/* False, with the reason, if the node's files are not wholly in effect. */
static bool is_reload_complete(const struct node *n, struct err *why)
{
    const struct config_security *file = n->security->file;
    if (file->is_reload_invalid)
        err_set(why, "its configuration is invalid, so the previous options stay in use");
    else if (n->env->secure != NULL && n->env->secure->has_reload_failed)
        err_set(why, "its certificate files are unusable, so the previous ones stay in use");
    else if (file->restart_options[0] != '\0')
        err_set(why, "changes of %s take effect only after a restart", file->restart_options);
    else
        return true;
    return false;
}

void node_security_reload(struct node *n, const struct config_security *config)
{
    struct security_status *status = &n->identity.security;
    struct err why;
    static_assert(sizeof status->restart_options == sizeof config->restart_options);
    status->is_config_invalid = config->is_reload_invalid;
    memcpy(status->restart_options, config->restart_options, sizeof status->restart_options);
    use_config(n, config);
    enum authorizer_mode mode = authorizer_mode(service_authorizer(n->service));
    if (mode != (enum authorizer_mode)config->authorization)
        TRACE_WARN(
            n->env->trace,
            "the cluster's stricter mode overrides the option; an administrator can lower it "
            "with flotilla cluster config %s cluster=%s",
            MODES[config->authorization], authorizer_mode_name(mode));
    audit_reopen(service_audit(n->service));
    bool is_complete = is_reload_complete(n, &why);
    audit_record(service_audit(n->service),
                 &(struct audit_event){ .kind = AUDIT_RELOAD,
                                        .outcome = is_complete ? AUDIT_SUCCESS : AUDIT_FAILURE,
                                        .detail = is_complete ? MODES[config->authorization]
                                                              : why.text });
    gate_reload(service_gate(n->service));
}
