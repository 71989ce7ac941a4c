/* The user names of `tls.principal: dn`, and rules that have the spelling of version 0.2.0. */
#include <stdio.h>

#include <openssl/x509.h>

#include "common/security/acl.h"
#include "common/security/distinguished_name.h"
#include "common/security/quota.h"
#include "common/tls/identity.h"
#include "tests/lib/c/test.h"

#define JAVA "1.2.840.113549.1.9.1=#1603614062,CN=alice"
#define FORMER "emailAddress=a@b,CN=alice"

static struct secure_peer identity_of(const X509_NAME *subject)
{
    struct secure_peer peer;
    X509 *certificate = X509_new();
    assert_true(X509_set_subject_name(certificate, subject));
    assert_null(tls_identity_of(certificate, TLS_USER_NAME_DN, &peer));
    X509_free(certificate);
    return peer;
}

static void for_each_answer_of_java(void (*check)(const X509_NAME *subject, const char *name))
{
    FILE *file = fopen("tests/golden/java/distinguished_names.txt", "r");
    char line[1024];
    int count = 0;
    assert_non_null(file);
    for (; fgets(line, sizeof line, file) != NULL; count++) {
        char *name = line;
        long n = 0;
        line[strcspn(line, "\n")] = '\0';
        uint8_t *der = OPENSSL_hexstr2buf(strsep(&name, " "), &n);
        const uint8_t *at = der;
        X509_NAME *subject = d2i_X509_NAME(NULL, &at, n);
        assert_non_null(subject);
        check(subject, name);
        X509_NAME_free(subject);
        OPENSSL_free(der);
    }
    fclose(file);
    assert_true(count > 50);
}

static void check_name(const X509_NAME *subject, const char *name)
{
    struct secure_peer peer = identity_of(subject);
    assert_string_equal(peer.name, name);
}

TEST(user_name_is_that_of_java)
{
    for_each_answer_of_java(check_name);
}

/* Version 0.2.0 named a user by this call, and rejected subjects with a multi-valued RDN. */
static void check_former_name(const X509_NAME *subject, const char *name)
{
    char former[512] = "User:";
    struct principal user;
    int entries = X509_NAME_entry_count(subject);
    if (X509_NAME_ENTRY_set(X509_NAME_get_entry(subject, entries - 1)) != entries - 1) return;
    BIO *bio = BIO_new(BIO_s_mem());
    X509_NAME_print_ex(bio, subject, 0,
                       XN_FLAG_RFC2253 &
                           ~(unsigned long)(ASN1_STRFLGS_ESC_MSB | ASN1_STRFLGS_ESC_CTRL));
    assert_true(BIO_read(bio, former + strlen(former), PRINCIPAL_NAME_MAX) > 0);
    BIO_free(bio);
    assert_true(principal_init(&user, PRINCIPAL_USER, slice_of_text(name)));
    if (!principal_matches(&user, former)) fail_msg("%s does not match %s", former, name);
    assert_false(principal_matches(&user, "User:CN=alice"));
}

TEST(former_spelling_of_every_subject_matches_its_user)
{
    for_each_answer_of_java(check_former_name);
}

TEST(subject_that_is_too_long_in_hexadecimal_keeps_its_former_name)
{
    uint8_t address[121] = { 0 };
    memset(address, 'a', sizeof address - 1);
    X509_NAME *subject = X509_NAME_new();
    assert_true(X509_NAME_add_entry_by_NID(subject, NID_pkcs9_emailAddress, V_ASN1_IA5STRING,
                                           address, -1, -1, 0));
    struct secure_peer peer = identity_of(subject);
    assert_memory_equal(peer.name, "emailAddress=aaa", 16);
    X509_NAME_free(subject);
}

TEST(name_that_java_does_not_write_has_no_former_spelling)
{
    static const char *const names[] = { "1.2.3=#",    "1.2.3=#0c0",      "1.2.3=#0c05aa",
                                         "1.2.3=#zz",  "CN=a\\",          "=#",
                                         "1..=#0c00",  "cn=a\\=b",        "CN=a\\=b,,O",
                                         "CN=\\=+O=b", "2.5.4.3=#0c0161", "CN=\\a" };
    char storage[PRINCIPAL_TEXT_SIZE];
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        assert_true(slice_is_null(distinguished_name_former(slice_of_text(names[i]), storage)));
}

static bool may_read(const char *allowed, const char *denied)
{
    struct acl_binding rules[2];
    struct acl_set *set;
    for (size_t i = 0; i < 2; i++)
        rules[i] = (struct acl_binding){
            .resource_type = ACL_RESOURCE_TOPIC,
            .resource_name = slice_of_text("payroll"),
            .pattern_type = ACL_PATTERN_LITERAL,
            .principal = slice_of_text(i == 0 ? allowed : denied),
            .host = slice_of_text("*"),
            .operation = ACL_OP_READ,
            .permission = i == 0 ? ACL_PERMISSION_ALLOW : ACL_PERMISSION_DENY,
        };
    assert_int_equal(acl_set_new(rules, 2, &set, NULL), STATUS_OK);
    bool is_allowed =
        acl_set_decide(set, &(struct acl_query){ .principal = slice_of_text("User:" JAVA),
                                                 .operation = ACL_OP_READ,
                                                 .resource_type = ACL_RESOURCE_TOPIC,
                                                 .resource_name = slice_of_text("payroll") })
            .is_allowed;
    acl_set_free(set);
    return is_allowed;
}

TEST(acls_apply_in_both_spellings_and_a_deny_in_either_wins)
{
    assert_true(may_read("User:" JAVA, "User:bob"));
    assert_true(may_read("User:" FORMER, "User:bob"));
    assert_false(may_read("User:" JAVA, "User:" FORMER));
    assert_false(may_read("User:" FORMER, "User:" JAVA));
}

TEST(quota_in_the_former_spelling_precedes_the_default)
{
    struct quota_table *table = quota_table_new();
    struct quota quota;
    quota_table_set(table, &(struct quota_entity){ .user = { .match = QUOTA_DEFAULT } },
                    QUOTA_REQUEST_PERCENTAGE, 10);
    quota_table_set(table, &(struct quota_entity){ .user = { QUOTA_NAMED, slice_of_text(FORMER) } },
                    QUOTA_REQUEST_PERCENTAGE, 20);
    assert_true(quota_table_find(table, QUOTA_REQUEST_PERCENTAGE, slice_of_text(JAVA),
                                 slice_of_text("client"), &quota));
    assert_int_equal((int)quota.value, 20);
    quota_table_free(table);
}
