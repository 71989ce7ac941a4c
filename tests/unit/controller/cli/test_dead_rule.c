#include "common/security/dead_rule.h"
#include "controller/cli/arguments/quota_value.h"
#include "tests/lib/c/test.h"

/* `advice` is a part of the explanation, or NULL if the rule is fine. */
struct example {
    const char *text, *advice;
};

#define EACH(example_, table)                                                                      \
    for (const struct example *example_ = (table); (example_)->text != NULL; (example_)++)

static void assert_verdict(const struct example *e, bool is_dead, const struct err *why)
{
    if (is_dead != (e->advice != NULL) || (is_dead && strstr(why->text, e->advice) == NULL))
        fail_msg("'%s': %s", e->text, is_dead ? why->text : "accepted");
}

static struct acl_binding deny(enum acl_resource_type type)
{
    return (struct acl_binding){ type,
                                 slice_of_text("orders"),
                                 ACL_PATTERN_LITERAL,
                                 slice_of_text("User:ana"),
                                 slice_of_text("*"),
                                 ACL_OP_ALL,
                                 ACL_PERMISSION_DENY };
}

static void assert_acls(struct acl_binding *acl, struct slice *field, const struct example *table)
{
    struct err why;
    EACH(e, table)
    {
        *field = slice_of_text(e->text);
        assert_verdict(e, dead_rule_acl(acl, &why), &why);
    }
}

TEST(a_mistyped_principal_gets_the_right_spelling)
{
    struct acl_binding acl = deny(ACL_RESOURCE_TOPIC);
    acl.permission = ACL_PERMISSION_ALLOW;
    assert_acls(&acl, &acl.principal,
                (const struct example[]){
                    { "User:*", NULL },
                    { "User:ANONYMOUS", NULL },
                    { "User:system:serviceaccount:shop:api", NULL },
                    { "User:CN=Jane Doe,O=Shop\\, Inc.,1.2.840.113549.1.9.1=#1603614062", NULL },
                    { "User:CN=ana,emailAddress=ana@example.com", NULL },
                    { "User:CN=*.example.com", NULL },
                    { "User:Zoë", NULL },
                    { "system:serviceaccount:shop:api",
                      "write User:system:serviceaccount:shop:api" },
                    { "user:ana", "write User:ana" },
                    { "User:User:ana", "write ana" },
                    { "User: ana", "write ana" },
                    { "User:\"ana\"\u00a0", "write ana" },
                    { "User:team-*", "no wildcard" },
                    { "User:ana,bob", "not a list" },
                    { "User:ana;User:bob", "second principal" },
                    { "User:anonymous", "ANONYMOUS" },
                    { "User:cn = ana, OU=Shop", "write CN=ana,OU=Shop" },
                    { "User:/CN=ana/O=Shop", "RFC2253" },
                    { "User:a\tb", "control characters" },
                    { "Group:/eng/data platform, west", NULL },
                    { "Group:*", "no wildcard" },
                    { "group:staff", "write Group:staff" },
                    { "Role:staff", "no roles" },
                    { "Admin:root", "deny_principals" },
                    { 0 },
                });
}

TEST(a_deny_that_looks_mistyped_is_doubted_but_dead_only_if_no_name_can_match)
{
    static const struct {
        struct example doubt;
        bool is_dead;
    } rows[] = {
        { { "User:*", NULL }, false },
        { { "User:cn = ana, OU=Shop", NULL }, false },
        { { "User:CN=*.example.com", NULL }, false },
        { { "Group:*Contractors", NULL }, false },
        { { "Group:Temps (*)", NULL }, false },
        { { "Group:CN=temps,DC=corp", NULL }, false },
        { { "User:\"ana\" ", "write ana" }, false },
        { { "User:ana,bob", "not a list" }, false },
        { { "User:ana*", "no wildcard" }, false },
        { { "User:Group:/temps", "omit User:" }, false },
        { { "Group:temps, guests", "not a list" }, false },
        { { "Group: temps", "write temps" }, false },
        { { "Group:/temps/*", "no wildcard" }, false },
        { { "Group:/temps/", "ends with a name" }, false },
        { { "Group:*-temps", "no wildcard" }, false },
        { { "Group:/*/interns", "no wildcard" }, false },
        { { "user:ana", "write User:ana" }, true },
        { { "group:/temps", "write Group:/temps" }, true },
        { { "Group:*", "no wildcard" }, true },
        { { "Role:staff", "no roles" }, true },
        { { "Admin:root", "deny_principals" }, true },
    };
    struct acl_binding acl = deny(ACL_RESOURCE_GROUP);
    struct err why;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        acl.principal = slice_of_text(rows[i].doubt.text);
        assert_verdict(&rows[i].doubt, dead_rule_doubts_deny(&acl, &why), &why);
        assert_int_equal(dead_rule_deny(&acl, &why), rows[i].is_dead);
    }
    acl = deny(ACL_RESOURCE_GROUP);
    acl.resource_name = slice_of_text("team*");
    assert_true(dead_rule_doubts_deny(&acl, &why));
    assert_false(dead_rule_deny(&acl, &why));
    acl.resource_type = ACL_RESOURCE_TOPIC;
    assert_true(dead_rule_deny(&acl, &why));
}

TEST(a_pattern_or_list_as_a_name_gets_the_right_options)
{
    struct acl_binding acl = deny(ACL_RESOURCE_TOPIC);
    assert_acls(&acl, &acl.resource_name,
                (const struct example[]){
                    { "*", NULL },
                    { "Payroll_2.eu-west", NULL },
                    { "payroll.*", "--topic payroll. --prefixed" },
                    { "^payroll-.*$", "--topic payroll- --prefixed" },
                    { ".*", "--topic '*'" },
                    { "*.eu", "start of the names" },
                    { "a,b", "repeat --topic" },
                    { "payroll ", "write payroll" },
                    { "payroll/#", "letters, digits" },
                    { "..", "letters, digits" },
                    { 0 },
                });
    acl = deny(ACL_RESOURCE_GROUP);
    acl.pattern_type = ACL_PATTERN_PREFIXED;
    assert_acls(&acl, &acl.resource_name,
                (const struct example[]){
                    { "team a/", NULL },
                    { "*", "--group '*' without --prefixed" },
                    { "team*", "--group team --prefixed" },
                    { 0 },
                });
}

TEST(an_address_or_operation_that_no_request_has_is_dead)
{
    struct acl_binding acl = deny(ACL_RESOURCE_GROUP);
    struct err why;
    acl.operation = ACL_OP_WRITE;
    assert_true(dead_rule_acl(&acl, &why));
    assert_string_equal(why.text, "no request needs Write on a Group");
    assert_false(dead_rule_deny(&acl, &why));
    acl = deny(ACL_RESOURCE_CLUSTER);
    acl.operation = ACL_OP_DELETE;
    assert_acls(&acl, &acl.host,
                (const struct example[]){
                    { "10.0.0.0", NULL },
                    { "::1", NULL },
                    { "0.0.0.0", "omit --host" },
                    { "::", "omit --host" },
                    { "224.0.0.1", "omit --host" },
                    { 0 },
                });
}

TEST(a_quota_for_a_mistyped_client_is_dead)
{
    static const struct {
        const char *type;
        struct example name;
    } cases[] = {
        { "user", { "loader", NULL } },
        { "user", { "Admin:root", NULL } },
        { "user", { "User:loader", "write loader" } },
        { "user", { "Group:staff", "to a group" } },
        { "user", { "*", "--default-user" } },
        { "user", { "Node:broker/1", "exempt" } },
        { "client-id", { "<default>", "--default-client-id" } },
        { "client-id", { "etl-*", "no wildcard" } },
        { "ip", { "0.0.0.0", "--default-ip" } },
    };
    struct err why;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct example *e = &cases[i].name;
        assert_verdict(e,
                       dead_rule_quota(slice_of_text(cases[i].type), slice_of_text(e->text), &why),
                       &why);
    }
    assert_false(dead_rule_quota(slice_of_text("user"), SLICE_NULL, &why));
}

TEST(a_byte_rate_may_be_a_java_double_but_nothing_ambiguous)
{
    static const struct example values[] = {
        { "10485760", NULL },        { "10485760.0", NULL },
        { "1.048576E7", NULL },      { " 10 MiB/s", NULL },
        { "1.000", "whole number" }, { "1,000", "separator" },
        { "10M", "ambiguous" },      { "0.0", "greater than 0" },
        { "1E30", "too large" },     { 0 },
    };
    EACH(e, values)
    {
        struct err why;
        double value = 0;
        bool is_valid =
            quota_value_parse(QUOTA_PRODUCER_BYTE_RATE, slice_of_text(e->text), &value, &why);
        assert_verdict(e, !is_valid, &why);
        assert_true(!is_valid || value == 10485760);
    }
}
