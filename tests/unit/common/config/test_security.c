/* The defaults, checks and reloading of the security options. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#define NODE_TLS "tls: {ca: ca.pem, cert: cert.pem, key: key.pem}\n"
#define KAFKA(options)                                                                             \
    "listeners: {k: {bind: '10.0.0.1:1', " options "}, c: {kind: control, bind: '127.0.0.1:2'}}\n"

static struct config *broker(const char *text)
{
    return loaded(CONFIG_BROKER, text, NO_ENVIRONMENT, NO_SETS);
}

static void assert_error_has(enum config_program program, const char *text, const char *const *sets,
                             const char *expected)
{
    struct config *c;
    struct err err;
    assert_int_equal(load(program, text, NO_ENVIRONMENT, sets, &c, &err), STATUS_INVALID);
    if (strstr(err.text, expected) == NULL) fail_msg("'%s' is not in: %s", expected, err.text);
}

TEST(node_certificate_and_authentication_imply_tls_and_enforcement)
{
    struct config *c = broker(NODE_TLS KAFKA("authentication: [mtls, scram-sha-512]"));
    const struct config_listener *l = &config_broker(c)->listeners.item[0];
    assert_int_equal(config_security(c)->tls.cluster, CONFIG_CLUSTER_TLS_REQUIRE);
    assert_int_equal(config_security(c)->authorization, CONFIG_AUTHORIZATION_ENFORCE);
    assert_int_equal(l->authentication, CONFIG_AUTH_MTLS | CONFIG_AUTH_SCRAM_SHA_512);
    assert_true(l->tls.enabled);
    assert_string_equal(l->tls.key, "key.pem");
    assert_string_equal(l->client_ca, "ca.pem");
    assert_null(config_warning(c, 0));
    config_free(c);

    c = loaded(CONFIG_CONTROLLER, NODE_TLS "listen: 10.0.0.1:1\n", NO_ENVIRONMENT, NO_SETS);
    assert_true(config_controller(c)->authentication & CONFIG_AUTH_MTLS);
    assert_int_equal(config_security(c)->authorization, CONFIG_AUTHORIZATION_ENFORCE);
    config_free(c);
}

TEST(node_certificate_leaves_a_listener_without_authentication_plaintext)
{
    struct config *c = broker(NODE_TLS KAFKA("insecure: true"));
    assert_false(config_broker(c)->listeners.item[0].tls.enabled);
    config_free(c);
}

TEST(plain_without_tls_is_accepted_by_choice_with_a_warning)
{
    struct config *c =
        broker(KAFKA("insecure: true, authentication: PLAIN, insecure_cleartext_passwords: true"));
    assert_non_null(strstr(config_warning(c, 0), "passwords cross the network unencrypted"));
    config_free(c);
}

TEST(exposed_or_incomplete_settings_are_rejected)
{
    static const char *const rows[][2] = {
        { NODE_TLS KAFKA("tls.enabled: true"), "give the listener tls and authentication" },
        { KAFKA("authentication: SCRAM-SHA-256"), "give the listener tls and authentication" },
        { KAFKA("insecure: true") "http: 10.0.0.1:3", "http: '10.0.0.1:3' is not a loopback" },
        { NODE_TLS "http: 10.0.0.1:3\nhttp_tls: true", "set http_tls and http_token_file" },
        { NODE_TLS
          "tls.cluster: dial\nlisteners: {k: {bind: '127.0.0.1:1'}, c: {kind: control, bind: '10.0.0.1:2'}}",
          "set tls.cluster: require" },
        { KAFKA("insecure: true, authentication: PLAIN"), "insecure_cleartext_passwords: true" },
        { KAFKA("authentication: [PLAIN, OAUTHBEARER], insecure_cleartext_passwords: true"),
          "need TLS or a loopback address" },
        { NODE_TLS KAFKA("authentication: PLAIN, insecure_cleartext_passwords: true"),
          "with tls.enabled: false" },
        { KAFKA("authentication: mtls"), "mtls needs TLS" },
        { KAFKA("authentication: mtls, tls: {cert: a, key: b}"),
          "mtls needs the listener's tls.client_ca" },
        { KAFKA("tls.enabled: true"), "needs a certificate and a key" },
        { KAFKA("tls.cert: a"), "must be set together" },
        { KAFKA("tls: {enabled: false, cert: a, key: b}"),
          "is false, but the listener has TLS files" },
        { NODE_TLS KAFKA("authentication: PLAIN, tls.client_ca: a"),
          "unless authentication includes mtls" },
        { KAFKA("authentication: GSSAPI"), "a list of mtls, SCRAM-SHA-256" },
        { NODE_TLS KAFKA("authentication: OAUTHBEARER") "oauth: {jwks: a, issuer: b}",
          "oauth.audience" },
        { NODE_TLS KAFKA(
              "authentication: OAUTHBEARER") "oauth: {jwks: 'http://a', issuer: b, audience: c}",
          "https://" },
        { "listeners: {k: {bind: '127.0.0.1:1'}, c: {kind: control, bind: '127.0.0.1:2', authentication: PLAIN}}",
          "applies only to kafka listeners" },
        { "tls.cert: a",
          "c.yaml:1:11: tls.cert: tls.ca, tls.cert and tls.key must be set together" },
        { "tls.cluster: accept", "needs tls.ca, tls.cert and tls.key" },
        { "super_users: [alice]", "'alice' is not a principal" },
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_error_has(CONFIG_BROKER, rows[i][0], NO_SETS, rows[i][1]);
    assert_error_has(CONFIG_BROKER,
                     NODE_TLS KAFKA(
                         "authentication: OAUTHBEARER") "oauth: {issuer: b, audience: c}",
                     (const char *[]){ "oauth.jwks=a", NULL }, "only in the configuration file");
    assert_error_has(CONFIG_CONTROLLER, NODE_TLS "authentication: PLAIN", NO_SETS,
                     "must include mtls");
}

TEST(principal_lists_keep_the_commas_of_distinguished_names)
{
    struct config *c =
        loaded(CONFIG_BROKER, "super_users: ['User:CN=a,O=b', Admin:c]", NO_ENVIRONMENT,
               (const char *[]){ "deny_principals=User:CN=d,O=e, User:f;Admin:g", NULL });
    const struct config_security *s = config_security(c);
    assert_int_equal(s->super_users.count, 2);
    assert_string_equal(s->super_users.item[0], "User:CN=a,O=b");
    assert_int_equal(s->deny_principals.count, 3);
    assert_string_equal(s->deny_principals.item[0], "User:CN=d,O=e");
    assert_string_equal(s->deny_principals.item[1], "User:f");
    config_free(c);
}

TEST(printed_security_options_load_as_the_same_values)
{
    struct config *c = broker(NODE_TLS KAFKA(
        "authentication: [PLAIN, mtls]") "super_users: ['User:CN=a,O=\"b\"', 'User:it''s']\nmax.connections.per.ip: 5\nmax.connections: 50");
    char *text = config_print(c);
    struct config *again = broker(text);
    config_reload(again, c);
    assert_string_equal(config_security(again)->restart_options, "");
    assert_string_equal(config_security(c)->super_users.item[0], "User:CN=a,O=\"b\"");
    free(text);
    config_free(c);
    config_free(again);
}

TEST(reload_changes_only_what_can_change_and_names_the_rest)
{
    struct config *running = broker(NODE_TLS KAFKA("authentication: mtls"));
    struct config *fresh = broker(NODE_TLS KAFKA(
        "authentication: mtls, tls: {cert: a, key: b}") "tls.cluster: dial\nauthorization: audit\nallow: 10.0.0.0/8\ndeny_principals: User:x\nsuper_users: User:y");
    struct config *plaintext = broker(NODE_TLS KAFKA("insecure: true") "rack: b");
    config_reload(running, fresh);
    assert_string_equal(config_security(running)->restart_options, "");
    assert_string_equal(config_security(running)->super_users.item[0], "User:y");
    config_reload(running, NULL);
    assert_true(config_security(running)->is_reload_invalid);
    config_reload(running, plaintext);
    assert_false(config_security(running)->is_reload_invalid);
    assert_string_equal(config_security(running)->restart_options, "rack,listeners,authorization");
    assert_int_equal(config_security(running)->authorization, CONFIG_AUTHORIZATION_ENFORCE);
    assert_true(config_broker(running)->listeners.item[0].tls.enabled);
    config_free(running);
    config_free(fresh);
    config_free(plaintext);
}

TEST(first_certificate_of_a_controller_takes_effect_only_after_a_restart)
{
    struct config *running = loaded(CONFIG_CONTROLLER, "node_id: 1\n", NO_ENVIRONMENT, NO_SETS);
    struct config *fresh = loaded(CONFIG_CONTROLLER, NODE_TLS, NO_ENVIRONMENT, NO_SETS);
    config_reload(running, fresh);
    assert_int_equal(config_security(running)->tls.cluster, CONFIG_CLUSTER_TLS_OFF);
    assert_int_equal(config_security(running)->authorization, CONFIG_AUTHORIZATION_OFF);
    assert_non_null(strstr(config_security(running)->restart_options, "tls.cert"));
    config_free(running);
    config_free(fresh);
}

TEST(controller_with_oauth_accepts_tokens_unless_its_mechanisms_are_stated)
{
    static const struct {
        const char *text;
        bool accepts;
    } cases[] = {
        { NODE_TLS "oauth: {jwks: a, issuer: b, audience: c}\n", true },
        { NODE_TLS "oauth: {jwks: a, issuer: b, audience: c}\nauthentication: [mtls]\n", false },
        { NODE_TLS "oauth: {jwks: a}\n", false },
        { NODE_TLS, false },
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct config *c = loaded(CONFIG_CONTROLLER, cases[i].text, NO_ENVIRONMENT, NO_SETS);
        assert_int_equal((config_controller(c)->authentication & CONFIG_AUTH_OAUTHBEARER) != 0,
                         cases[i].accepts);
        assert_int_equal(config_security(c)->oauth.is_offered, cases[i].accepts);
        config_free(c);
    }
    assert_error_has(CONFIG_CONTROLLER, "oauth: {jwks: a}\nschema_registry.listen: 127.0.0.1:1\n",
                     NO_SETS, "oauth.issuer");
}
