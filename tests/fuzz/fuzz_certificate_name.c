/* links: tls */
/* Fuzzes the reading of names from certificates.
 *
 * The first byte selects the form of the rest: 'u' for a URI, 's' for a subject in DER form, and
 * anything else for a subjectAltName extension in DER form. An accepted URI must be the only spelling
 * of its identity, and an accepted name must be printable text that fits. */
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "common/base/assert.h"
#include "common/security/distinguished_name.h"
#include "common/tls/identity.h"

static void check_uri(struct slice uri)
{
    struct secure_peer peer = { 0 };
    char again[TLS_URI_SIZE];
    if (tls_uri_parse(uri, &peer)) ASSERT(slice_equal_text(uri, tls_uri_text(&peer, again)));
}

static void set_subject(X509 *certificate, struct slice der)
{
    X509_NAME *subject = d2i_X509_NAME(NULL, &der.at, (long)der.n);
    if (subject != NULL) X509_set_subject_name(certificate, subject);
    X509_NAME_free(subject);
}

static void set_alternative_names(X509 *certificate, struct slice der)
{
    ASN1_OCTET_STRING *value = ASN1_OCTET_STRING_new();
    ASSERT(ASN1_OCTET_STRING_set(value, der.at, (int)der.n) == 1);
    X509_EXTENSION *extension = X509_EXTENSION_create_by_NID(NULL, NID_subject_alt_name, 0, value);
    ASSERT(X509_add_ext(certificate, extension, -1) == 1);
    X509_EXTENSION_free(extension);
    ASN1_OCTET_STRING_free(value);
}

static void check_identity(const X509 *certificate, enum tls_user_name form, bool has_subject)
{
    struct secure_peer peer;
    if (tls_identity_of(certificate, form, &peer) != NULL) {
        ASSERT(peer.kind == SECURE_PEER_ANONYMOUS);
        return;
    }
    ASSERT((peer.kind == SECURE_PEER_USER) == has_subject);
    ASSERT(secure_peer_is_node(&peer) ? peer.node_id >= 0 : peer.name[0] != '\0');
    for (const char *c = peer.name; *c != '\0'; c++) ASSERT((unsigned char)*c >= ' ');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) return 0;
    struct slice rest = slice_of(data + 1, size - 1);
    char former[PRINCIPAL_TEXT_SIZE];
    ASSERT(distinguished_name_former(rest, former).n < sizeof former);
    struct distinguished_name_reader reader;
    if (distinguished_name_open(&reader, rest))
        while (distinguished_name_next(&reader)) ASSERT(reader.value.n <= sizeof reader.bytes);
    if (data[0] == 'u') {
        check_uri(rest);
        return 0;
    }
    X509 *certificate = X509_new();
    if (data[0] == 's')
        set_subject(certificate, rest);
    else
        set_alternative_names(certificate, rest);
    check_identity(certificate, TLS_USER_NAME_CN, data[0] == 's');
    check_identity(certificate, TLS_USER_NAME_DN, data[0] == 's');
    X509_free(certificate);
    ERR_clear_error();
    return 0;
}
