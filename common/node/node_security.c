#include "common/node/node_security.h"

#include <stdlib.h>

#include "common/base/crc32c.h"
#include "common/base/trace.h"
#include "common/config/shared_options.h"
#include "common/node/broker_lockout.h"
#include "common/oauth/oauth.h"
#include "common/rpc/gate.h"
#include "common/security/authorizer.h"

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
    const struct config_principals *denied = &n->security_config->deny_principals;
    for (size_t i = 0; i < denied->count; i++) {
        if (authorizer_locks_out(service_authorizer(n->service), denied->item[i], principal))
            return true;
    }
    return false;
}

static bool is_denied(const void *owner, const struct principal *principal)
{
    const struct node *n = owner;
    return node_security_lists_as_denied(n, principal) ||
           (n->identity.process.role == PROCESS_CONTROLLER && broker_lockout_binds(n, principal));
}

static void use_config(struct node *n, const struct config_security *config)
{
    n->security_config = config;
    free(n->identity.shared_options);
    n->identity.shared_options = shared_options_report(config);
    service_set_own_mode(n->service, (uint8_t)config->authorization);
}

static enum status open_oauth(struct node *n, const struct config_oauth *config,
                              struct token_verifier **out, struct err *err)
{
    struct oauth_opts opts = {
        .env = n->env,
        .metrics = n->metrics,
        .jwks = config->jwks,
        .jwks_ca = config->jwks_ca,
        .policy = { .issuer = config->issuer,
                    .audience = config->audience,
                    .console_audience = config->console_audience,
                    .principal_claim = config->principal_claim,
                    .allows_missing_audience = config->allow_missing_audience,
                    .groups_claim = config->groups_claim[0] != '\0' ? config->groups_claim : NULL,
                    .groups_separator = config->groups_separator },
        .data_directory = n->identity.folder,
    };
    return oauth_open(&opts, out, err);
}

enum status node_security_open(struct node *n, const struct config_security *config,
                               struct err *err)
{
    struct gate_settings settings = {
        .authenticator = { .is_denied = is_denied, .owner = n },
        .session_ms_max = config->max_reauth_ms,
    };
    struct principal self;
    enum status s = STATUS_OK;
    settings.authenticator.groups = authorizer_groups(service_authorizer(n->service));
    settings.authenticator.ignores_groups = config->oauth.groups_claim[0] == '\0';
    if (config->oauth.is_offered)
        n->identity.security.token_use = !settings.authenticator.ignores_groups
                                             ? TOKEN_USE_WITH_GROUPS
                                             : TOKEN_USE_WITHOUT_GROUPS;
    if (n->identity.security.token_use == TOKEN_USE_WITH_GROUPS)
        n->identity.security.groups_claim_crc =
            crc32c(0, config->oauth.groups_claim, strlen(config->oauth.groups_claim));
    use_config(n, config);
    for (size_t i = 0; i < config->super_users.count; i++)
        authorizer_add_super_user(service_authorizer(n->service), config->super_users.item[i]);
    principal_init_node(&self, n->identity.process);
    if (config->audit_file[0] != '\0')
        s = audit_open_file(service_audit(n->service), config->audit_file,
                            (const char *)principal_name(&self).at, err);
    if (s == STATUS_OK && config->oauth.jwks[0] != '\0')
        s = open_oauth(n, &config->oauth, &settings.authenticator.token_verifier, err);
    /* A controller replaces this by the level of its store. */
    authenticator_watch_level(gate_authenticator(service_gate(n->service)),
                              &n->identity.feature_level);
    if (s == STATUS_OK) gate_configure(service_gate(n->service), &settings);
    return s;
}

void node_security_reload(struct node *n, const struct config_security *config)
{
    use_config(n, config);
    enum authorizer_mode mode = authorizer_mode(service_authorizer(n->service));
    if (mode != (enum authorizer_mode)config->authorization)
        TRACE_WARN(
            n->env->trace,
            "the cluster's stricter mode overrides the option; an administrator can lower it "
            "with flotilla cluster config %s cluster=%s",
            MODES[config->authorization], authorizer_mode_name(mode));
    audit_reopen(service_audit(n->service));
    audit_record(service_audit(n->service),
                 &(struct audit_event){ .kind = AUDIT_RELOAD,
                                        .outcome = AUDIT_SUCCESS,
                                        .detail = MODES[config->authorization] });
    gate_reload(service_gate(n->service));
}
