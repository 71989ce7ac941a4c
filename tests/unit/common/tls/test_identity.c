#include <openssl/x509v3.h>

#include "common/tls/identity.h"
#include "tests/lib/c/test.h"

#define TEXT(literal) slice_of(literal, sizeof(literal) - 1)

enum rdn { NEW_RDN = 0, SAME_RDN = -1 };

static void add_field(X509 *certificate, int nid, struct slice value, enum rdn rdn)
{
    assert_true(X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), nid,
                                           V_ASN1_UTF8STRING, value.at, (int)value.n, -1, rdn));
}

static X509 *with_common_name(struct slice name)
{
    X509 *certificate = X509_new();
    add_field(certificate, NID_commonName, name, NEW_RDN);
    return certificate;
}

/* Adds one extension with these URIs. */
static X509 *with_uris(X509 *certificate, const struct slice *uris, size_t n)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    for (size_t i = 0; i < n; i++) {
        GENERAL_NAME *name = GENERAL_NAME_new();
        ASN1_IA5STRING *text = ASN1_IA5STRING_new();
        ASN1_STRING_set(text, uris[i].at, (int)uris[i].n);
        GENERAL_NAME_set0_value(name, GEN_URI, text);
        sk_GENERAL_NAME_push(names, name);
    }
    assert_true(X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, X509V3_ADD_APPEND));
    GENERAL_NAMES_free(names);
    return certificate;
}

static X509 *with_uri(struct slice uri)
{
    return with_uris(with_common_name(TEXT("alice")), &uri, 1);
}

static void assert_names(X509 *take_certificate, enum tls_user_name form, const char *expected)
{
    struct secure_peer peer;
    char text[SECURE_PEER_TEXT_SIZE];
    assert_null(tls_identity_of(take_certificate, form, &peer));
    assert_string_equal(secure_peer_text(&peer, text), expected);
    X509_free(take_certificate);
}

static void assert_rejected(X509 *take_certificate, enum tls_user_name form, const char *reason)
{
    struct secure_peer peer;
    const char *why = tls_identity_of(take_certificate, form, &peer);
    assert_non_null(why);
    assert_non_null(strstr(why, reason));
    assert_int_equal(peer.kind, SECURE_PEER_ANONYMOUS);
    X509_free(take_certificate);
}

TEST(uri_names_a_node_or_an_administrator_instead_of_the_common_name)
{
    assert_names(with_uri(TEXT("spiffe://flotilla/broker/0")), TLS_USER_NAME_CN, "broker 0");
    assert_names(with_uri(TEXT("spiffe://flotilla/controller/2147483647")), TLS_USER_NAME_DN,
                 "controller 2147483647");
    assert_names(with_uri(TEXT("spiffe://flotilla/admin/ops.1")), TLS_USER_NAME_CN, "Admin:ops.1");
}

TEST(foreign_uri_or_imitating_common_name_yields_a_plain_user)
{
    assert_names(with_uri(TEXT("spiffe://flotilla.example/admin/x")), TLS_USER_NAME_CN,
                 "User:alice");
    assert_names(with_common_name(TEXT("Admin:root")), TLS_USER_NAME_CN, "User:Admin:root");
    assert_names(with_common_name(TEXT("spiffe://flotilla/broker/1")), TLS_USER_NAME_CN,
                 "User:spiffe://flotilla/broker/1");
}

TEST(malformed_uri_is_rejected)
{
    static const char *const rests[] = { "",
                                         "broker/",
                                         "broker/01",
                                         "broker/-1",
                                         "broker/+1",
                                         "broker/1/",
                                         "broker/1 ",
                                         "broker/2147483648",
                                         "broker/99999999999999999999",
                                         "Broker/1",
                                         "admin/",
                                         "admin/..",
                                         "admin/a/b",
                                         "admin/a%00",
                                         "user/alice" };
    for (size_t i = 0; i < sizeof rests / sizeof *rests; i++) {
        char uri[96];
        snprintf(uri, sizeof uri, TLS_URI_PREFIX "%s", rests[i]);
        assert_rejected(with_uri(slice_of_text(uri)), TLS_USER_NAME_CN, "URI names no");
    }
    assert_rejected(with_uri(TEXT("spiffe://flotilla/broker/1\0.example")), TLS_USER_NAME_CN,
                    "URI names no");
}

TEST(second_uri_or_second_extension_is_rejected)
{
    struct slice uris[] = { TEXT("https://example.com"), TEXT("spiffe://flotilla/broker/1") };
    assert_rejected(with_uris(X509_new(), uris, 2), TLS_USER_NAME_CN, "more than one URI");
    assert_rejected(with_uris(with_uri(uris[0]), uris + 1, 1), TLS_USER_NAME_CN, "repeated");
}

TEST(missing_or_repeated_common_name_is_rejected)
{
    X509 *twice = with_common_name(TEXT("alice"));
    add_field(twice, NID_commonName, TEXT("root"), NEW_RDN);
    assert_rejected(twice, TLS_USER_NAME_CN, "exactly one");
    assert_rejected(X509_new(), TLS_USER_NAME_CN, "exactly one");
    assert_rejected(X509_new(), TLS_USER_NAME_DN, "1 to 255 bytes");
}

TEST(control_characters_and_an_ambiguous_common_name_are_rejected)
{
    X509 *multi = with_common_name(TEXT("alice"));
    add_field(multi, NID_organizationName, TEXT("acme"), SAME_RDN);
    assert_rejected(multi, TLS_USER_NAME_CN, "multi-valued");
    for (enum tls_user_name form = TLS_USER_NAME_CN; form <= TLS_USER_NAME_DN; form++) {
        assert_rejected(with_common_name(TEXT("root\0.evil")), form, "control characters");
        assert_rejected(with_common_name(TEXT("a\nb")), form, "control characters");
    }
}

TEST(names_with_a_meaning_in_acls_are_rejected)
{
    assert_rejected(with_common_name(TEXT("*")), TLS_USER_NAME_CN, "special meaning");
    assert_rejected(with_common_name(TEXT("ANONYMOUS")), TLS_USER_NAME_CN, "special meaning");
}

TEST(distinguished_name_has_the_rfc_2253_form)
{
    X509 *certificate = X509_new();
    add_field(certificate, NID_organizationName, TEXT("Acme, Inc"), NEW_RDN);
    add_field(certificate, NID_commonName, TEXT("J\xc3\xbcrgen"), NEW_RDN);
    assert_names(certificate, TLS_USER_NAME_DN, "User:CN=J\xc3\xbcrgen,O=Acme\\, Inc");
}
