#include "common/tls/identity.h"

#include <ctype.h>
#include <openssl/x509v3.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/security/distinguished_name.h"
#include "common/tls/pem.h"

enum { ADMIN_NAME_BYTES_MAX = 64 };

static bool parse_node_id(struct slice text, int32_t *out)
{
    int64_t id = 0;
    if (text.n == 0 || text.n > 10 || (text.at[0] == '0' && text.n > 1)) return false;
    for (size_t i = 0; i < text.n; i++) {
        if (!isdigit(text.at[i])) return false;
        id = id * 10 + (text.at[i] - '0');
    }
    if (id > INT32_MAX) return false;
    *out = (int32_t)id;
    return true;
}

/* The characters that SPIFFE allows in a path segment. */
static bool parse_admin_name(struct slice text, char out[SECURE_NAME_SIZE])
{
    if (text.n == 0 || text.n > ADMIN_NAME_BYTES_MAX || !isalnum(text.at[0])) return false;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.at[i];
        if (!isalnum(c) && c != '.' && c != '-' && c != '_') return false;
    }
    return slice_to_text(text, out, SECURE_NAME_SIZE);
}

bool tls_uri_parse(struct slice uri, struct secure_peer *out)
{
    if (slice_take_prefix(&uri, TLS_URI_PREFIX "admin/")) {
        out->kind = SECURE_PEER_ADMIN;
        return parse_admin_name(uri, out->name);
    }
    if (slice_take_prefix(&uri, TLS_URI_PREFIX "broker/"))
        out->kind = SECURE_PEER_BROKER;
    else if (slice_take_prefix(&uri, TLS_URI_PREFIX "controller/"))
        out->kind = SECURE_PEER_CONTROLLER;
    else
        return false;
    return parse_node_id(uri, &out->node_id);
}

const char *tls_uri_text(const struct secure_peer *peer, char out[TLS_URI_SIZE])
{
    ASSERT(peer->kind == SECURE_PEER_ADMIN || secure_peer_is_node(peer));
    if (peer->kind == SECURE_PEER_ADMIN)
        snprintf(out, TLS_URI_SIZE, TLS_URI_PREFIX "admin/%s", peer->name);
    else
        snprintf(out, TLS_URI_SIZE, TLS_URI_PREFIX "%s/%d",
                 peer->kind == SECURE_PEER_BROKER ? "broker" : "controller", (int)peer->node_id);
    return out;
}

const char *tls_host_in_certificate(const char *host, char out[TLS_HOST_SIZE])
{
    size_t n = strlen(host);
    snprintf(out, TLS_HOST_SIZE, "%.*s", (int)(n > 1 && host[n - 1] == '.' ? n - 1 : n), host);
    return out;
}

/* Leaves out->kind unchanged if the certificate has no URI of ours. */
static const char *read_uri(const X509 *certificate, struct secure_peer *out)
{
    enum { ABSENT = -1 };
    int found = 0, uris = 0;
    bool has_ours = false, is_valid = true;
    GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, &found, NULL);
    if (names == NULL)
        return found == ABSENT ? NULL : "its subject alternative names are malformed or repeated";
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type != GEN_URI) continue;
        const ASN1_IA5STRING *text = name->d.uniformResourceIdentifier;
        struct slice uri = slice_of(ASN1_STRING_get0_data(text), (size_t)ASN1_STRING_length(text));
        struct slice rest = uri;
        uris++;
        if (!slice_take_prefix(&rest, TLS_URI_PREFIX)) continue;
        has_ours = true;
        is_valid = tls_uri_parse(uri, out);
    }
    GENERAL_NAMES_free(names);
    if (has_ours && uris > 1) return "it has more than one URI";
    return is_valid ? NULL : "its " TLS_URI_PREFIX " URI names no broker, controller or admin";
}

static const char *set_user(struct slice name, struct secure_peer *out)
{
    if (name.n == 0 || name.n >= SECURE_NAME_SIZE) return "its name must have 1 to 255 bytes";
    for (size_t i = 0; i < name.n; i++)
        if (name.at[i] < ' ' || name.at[i] == 0x7f) return "its name has control characters";
    if (principal_name_is_reserved(name)) return "its name has a special meaning in ACLs";
    out->kind = SECURE_PEER_USER;
    slice_to_text(name, out->name, sizeof out->name);
    return NULL;
}

/* Programs disagree about the order of the values, so such a subject has no single name. */
static bool has_multi_valued_rdn(const X509_NAME *subject)
{
    for (int i = 1; i < X509_NAME_entry_count(subject); i++)
        if (X509_NAME_ENTRY_set(X509_NAME_get_entry(subject, i)) ==
            X509_NAME_ENTRY_set(X509_NAME_get_entry(subject, i - 1)))
            return true;
    return false;
}

static const char *read_common_name(const X509_NAME *subject, struct secure_peer *out)
{
    unsigned char *utf8 = NULL;
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at < 0 || X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0)
        return "its subject must have exactly one common name (CN)";
    int n = ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    const char *why =
        n < 0 ? "its common name is not valid text" : set_user(slice_of(utf8, (size_t)n), out);
    OPENSSL_free(utf8);
    return why;
}

static const char *read_distinguished_name(const X509_NAME *subject, struct secure_peer *out)
{
    char storage[PRINCIPAL_TEXT_SIZE];
    return set_user(distinguished_name_of(subject, storage), out);
}

const char *tls_identity_of(const X509 *certificate, enum tls_user_name user_name,
                            struct secure_peer *out)
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    *out = (struct secure_peer){ .kind = SECURE_PEER_ANONYMOUS };
    const char *why = read_uri(certificate, out);
    if (why == NULL && out->kind == SECURE_PEER_ANONYMOUS) {
        if (user_name == TLS_USER_NAME_DN)
            why = read_distinguished_name(subject, out);
        else if (has_multi_valued_rdn(subject))
            why = "its subject has a multi-valued RDN";
        else
            why = read_common_name(subject, out);
    }
    if (why != NULL) *out = (struct secure_peer){ .kind = SECURE_PEER_ANONYMOUS };
    pem_fingerprint(certificate, out->fingerprint);
    return why;
}
