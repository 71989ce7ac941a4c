/* Which differences between the nodes' files the comparison reports. */
#include <stdio.h>
#include <stdlib.h>

#include "common/config/shared_options.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#define TLS "tls: {ca: ca.pem, cert: cert.pem, key: key.pem}\n"
#define OAUTH "oauth: {jwks: 'https://idp/keys', issuer: 'https://idp', audience: 'kafka,api'}\n"
#define LISTENERS                                                                                  \
    "listeners: {k: {bind: '10.0.0.1:1', authentication: [mtls, OAUTHBEARER]},"                    \
    " c: {kind: control, bind: '127.0.0.1:2'}}\n"
#define COMMON TLS OAUTH "super_users: [User:root, User:ops]\ndeny_principals: [User:mallory]\n"

enum { EACH = 2, NODES = 2 * EACH };
/* Sets of nodes. */
enum { CONTROLLER_1 = 1, CONTROLLER_2 = 2, BROKER_1 = 4, BROKER_2 = 8 };
enum { CONTROLLERS = CONTROLLER_1 | CONTROLLER_2, BROKERS = BROKER_1 | BROKER_2 };

/* The key that differs once some nodes have the setting, or "". */
static const char *difference(unsigned changed, const char *setting)
{
    struct shared_report nodes[NODES];
    char *reports[NODES];
    for (int i = 0; i < NODES; i++) {
        bool is_broker = i >= EACH;
        struct config *c =
            loaded(is_broker ? CONFIG_BROKER : CONFIG_CONTROLLER,
                   is_broker ? COMMON LISTENERS : COMMON, NO_ENVIRONMENT,
                   (const char *[]){ (changed & 1u << i) != 0 ? setting : NULL, NULL });
        reports[i] = shared_options_report(config_security(c));
        nodes[i] = (struct shared_report){
            { i % EACH + 1, is_broker ? PROCESS_BROKER : PROCESS_CONTROLLER },
            slice_of_text(reports[i]),
        };
        config_free(c);
    }
    const char *key = shared_options_compare(nodes, NODES).key;
    for (int i = 0; i < NODES; i++) free(reports[i]);
    return key != NULL ? key : "";
}

static void assert_reported(unsigned changed, const char *setting)
{
    char key[64];
    snprintf(key, sizeof key, "%.*s", (int)strcspn(setting, "="), setting);
    assert_string_equal(difference(changed, setting), key);
}

TEST(any_one_node_that_changes_an_identity_or_a_right_is_reported)
{
    static const char *const settings[] = {
        "tls.principal=dn",
        "super_users=User:root,User:ops,User:eve",
        "deny_principals=User:mallory,User:eve",
        "oauth.issuer=https://staging",
        "oauth.audience=kafka,api,other",
        "oauth.allow_missing_audience=true",
        "oauth.principal_claim=email",
        "oauth.groups_claim=roles",
        "oauth.groups_separator=;",
    };
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        for (int node = 0; node < NODES; node++) assert_reported(1u << node, settings[i]);
        assert_reported(CONTROLLERS, settings[i]);
        assert_string_equal(difference(CONTROLLERS | BROKERS, settings[i]), "");
    }
}

TEST(only_a_controller_may_omit_items)
{
    static const char *const settings[] = { "super_users=User:root",
                                            "deny_principals=", "oauth.audience=api" };
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        assert_string_equal(difference(CONTROLLER_1, settings[i]), "");
        assert_string_equal(difference(CONTROLLERS, settings[i]), "");
        assert_reported(BROKER_1, settings[i]);
        assert_reported(BROKER_2, settings[i]);
    }
}

TEST(the_consoles_audience_is_compared_within_a_role)
{
    assert_string_equal(difference(CONTROLLERS, "oauth.console_audience=console"), "");
    assert_reported(CONTROLLER_2, "oauth.console_audience=console");
    assert_reported(BROKER_2, "oauth.console_audience=console");
}

TEST(orders_paths_and_a_controller_without_tokens_are_no_difference)
{
    assert_string_equal(difference(BROKER_2, "super_users=User:ops,User:root"), "");
    assert_string_equal(difference(BROKER_2, "oauth.audience=api, kafka"), "");
    assert_string_equal(difference(BROKER_2, "tls.cert=other.pem"), "");
    assert_string_equal(difference(BROKER_2, "audit_file=audit.log"), "");
    assert_string_equal(difference(CONTROLLER_1, "authentication=mtls"), "");
}

static const char *entrance_difference(const char *controller, const char *first,
                                       const char *second)
{
    struct shared_report nodes[] = { { { 1, PROCESS_CONTROLLER }, slice_of_text(controller) },
                                     { { 1, PROCESS_BROKER }, slice_of_text(first) },
                                     { { 2, PROCESS_BROKER }, slice_of_text(second) } };
    const char *key = shared_options_compare_entrances(nodes, 3).key;
    return key != NULL ? key : "";
}

TEST(one_broker_with_a_listener_without_logins_is_an_entrance)
{
    static const char closed[] = SHARED_OPTIONS_LOGINS "=required\n";
    assert_string_equal(entrance_difference("", closed, ""), SHARED_OPTIONS_LOGINS);
    assert_string_equal(entrance_difference("", closed, closed), "");
    assert_string_equal(entrance_difference("", closed, NULL), "");
}

static char *report_with_keys(const char *jwks)
{
    struct config_security config = { .oauth.is_offered = true };
    snprintf(config.oauth.jwks, sizeof config.oauth.jwks, "%s", jwks);
    return shared_options_report(&config);
}

TEST(a_key_set_is_reported_by_its_url_but_not_by_its_path)
{
    char *url = report_with_keys("https://idp/keys"), *path = report_with_keys("/etc/keys.json");
    assert_string_equal(url, "oauth.jwks=https://idp/keys\n");
    assert_string_equal(path, "oauth.jwks=file\n");
    free(url);
    free(path);
}

#define KEY(stamp) SHARED_OPTIONS_TOKEN_KEY "=" stamp "\n"

static const char *laxer_option(const char *original, const char *copy)
{
    char *first = shared_options_summary(slice_of_text(original)),
         *second = shared_options_summary(slice_of_text(copy));
    const char *key = shared_options_find_laxer(slice_of_text(first), slice_of_text(second));
    free(first);
    free(second);
    return key != NULL ? key : "";
}

TEST(a_copy_is_laxer_only_while_its_key_file_has_a_key_that_the_original_lacks)
{
    static const char old[] = "oauth.jwks=file\n" KEY("a1"), new[] = "oauth.jwks=file\n" KEY("b2"),
                      both[] = "oauth.jwks=file\n" KEY("a1") KEY("b2"),
                      downloaded[] = "oauth.jwks=https://idp/keys\n" KEY("c3");
    assert_string_equal(laxer_option(both, old), "");
    assert_string_equal(laxer_option(both, both), "");
    assert_string_equal(laxer_option(new, both), "oauth.jwks");
    assert_string_equal(laxer_option(new, new), "");
    assert_string_equal(laxer_option(new, downloaded), "");
    assert_string_equal(laxer_option(downloaded, new), "");
}
