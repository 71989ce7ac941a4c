#include "common/tls/issue.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/security/principal.h"
#include "common/tls/identity.h"
#include "common/tls/pem.h"

enum {
    BACKDATE_SECONDS = 3600, /* for machines whose clocks are behind */
    COMMON_NAME_BYTES_MAX = 64,
};

struct tls_ca {
    struct env *env;
    X509 *certificate;
    EVP_PKEY *key;
};

/* The input has been validated, so OpenSSL can fail only for lack of memory or of ECDSA. */
static void must(bool ok)
{
    ASSERT(ok);
}

static X509 *certificate_new(struct env *env, const char *common_name, EVP_PKEY *key,
                             int64_t expires_ms)
{
    uint8_t serial[16];
    X509 *certificate = X509_new();
    env_random(env, serial, sizeof serial);
    BIGNUM *number = BN_bin2bn(serial, sizeof serial, NULL);
    must(certificate != NULL && key != NULL && number != NULL);
    must(X509_set_version(certificate, X509_VERSION_3) == 1);
    must(BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate)) != NULL);
    BN_free(number);
    time_t from = (time_t)(env_wall_ms(env) / 1000 - BACKDATE_SECONDS);
    must(ASN1_TIME_set(X509_getm_notBefore(certificate), from) != NULL);
    must(ASN1_TIME_set(X509_getm_notAfter(certificate), (time_t)(expires_ms / 1000)) != NULL);
    must(X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName,
                                    MBSTRING_UTF8, (const unsigned char *)common_name, -1, -1,
                                    0) == 1);
    must(X509_set_pubkey(certificate, key) == 1);
    return certificate;
}

static void add_extension(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX ctx;
    X509V3_set_ctx(&ctx, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &ctx, nid, value);
    must(extension != NULL && X509_add_ext(certificate, extension, -1) == 1);
    X509_EXTENSION_free(extension);
}

static void add_name(GENERAL_NAMES *names, int type, const char *text)
{
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, type, text, 0);
    must(name != NULL && sk_GENERAL_NAME_push(names, name) > 0);
}

static void add_names(X509 *certificate, const struct tls_issue_request *request)
{
    char uri[TLS_URI_SIZE];
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    add_name(names, GEN_URI, tls_uri_text(&request->identity, uri));
    for (size_t i = 0; i < request->hosts_n; i++) {
        char host[TLS_HOST_SIZE];
        ASN1_OCTET_STRING *address =
            a2i_IPADDRESS(tls_host_in_certificate(request->hosts[i], host));
        add_name(names, address != NULL ? GEN_IPADD : GEN_DNS, host);
        ASN1_OCTET_STRING_free(address);
    }
    must(X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, X509V3_ADD_DEFAULT) == 1);
    GENERAL_NAMES_free(names);
}

static void sign(X509 *take_certificate, EVP_PKEY *take_key, const struct tls_ca *ca,
                 struct tls_issued *out)
{
    must(X509_set_issuer_name(take_certificate, X509_get_subject_name(ca->certificate)) == 1);
    must(X509_sign(take_certificate, ca->key, EVP_sha256()) > 0);
    *out = (struct tls_issued){ .cert = pem_certificates_text(take_certificate, NULL),
                                .key = pem_key_text(take_key),
                                .expires_ms = pem_expires_ms(take_certificate) };
    pem_fingerprint(take_certificate, out->fingerprint);
    X509_free(take_certificate);
    EVP_PKEY_free(take_key);
}

void tls_issue_ca(struct env *env, int64_t valid_ms, struct tls_issued *out)
{
    char name[COMMON_NAME_BYTES_MAX];
    uint32_t suffix; /* tells the CAs of a bundle apart */
    env_random(env, &suffix, sizeof suffix);
    snprintf(name, sizeof name, "Flotilla CA %08x", (unsigned)suffix);
    struct tls_ca self = { .key = EVP_EC_gen("P-256") };
    self.certificate = certificate_new(env, name, self.key, env_wall_ms(env) + valid_ms);
    add_extension(self.certificate, self.certificate, NID_basic_constraints,
                  "critical,CA:TRUE,pathlen:0");
    add_extension(self.certificate, self.certificate, NID_key_usage,
                  "critical,keyCertSign,cRLSign");
    add_extension(self.certificate, self.certificate, NID_subject_key_identifier, "hash");
    sign(self.certificate, self.key, &self, out);
}

struct tls_ca *tls_ca_open(struct env *env, const char *bundle_path, const char *key_path,
                           struct err *err)
{
    struct pem_credentials own;
    if (!pem_read_credentials(env, bundle_path, key_path, &own, err)) return NULL;
    struct tls_ca *ca = calloc(1, sizeof *ca);
    must(ca != NULL);
    *ca = (struct tls_ca){ .env = env, .certificate = own.leaf, .key = own.key };
    pem_free_certificates(own.intermediates);
    bool ok = pem_check_validity(ca->certificate, bundle_path, env_wall_ms(env), err);
    if (ok && (X509_check_ca(ca->certificate) == 0 ||
               !(EVP_PKEY_is_a(ca->key, "EC") || EVP_PKEY_is_a(ca->key, "RSA")))) {
        err_set(err, "%s is not a CA with an ECDSA or RSA key", bundle_path);
        ok = false;
    }
    if (ok) return ca;
    tls_ca_free(ca);
    return NULL;
}

void tls_ca_free(struct tls_ca *ca)
{
    if (ca == NULL) return;
    X509_free(ca->certificate);
    EVP_PKEY_free(ca->key);
    free(ca);
}

bool tls_issue_name_is_valid(enum secure_peer_kind kind, const char *name)
{
    const char *punctuation = kind == SECURE_PEER_USER ? "._-@" : "._-";
    size_t n = strlen(name);
    for (size_t i = 0; i < n; i++)
        if (!isalnum((unsigned char)name[i]) && (i == 0 || strchr(punctuation, name[i]) == NULL))
            return false;
    return n > 0 && n <= COMMON_NAME_BYTES_MAX && !principal_name_is_reserved(slice_of_text(name));
}

void tls_issue(const struct tls_ca *ca, const struct tls_issue_request *request,
               struct tls_issued *out)
{
    const struct secure_peer *identity = &request->identity;
    bool is_node = secure_peer_is_node(identity);
    char node_name[SECURE_PEER_TEXT_SIZE];
    ASSERT(is_node || tls_issue_name_is_valid(identity->kind, identity->name));
    int64_t expires_ms = env_wall_ms(ca->env) + request->valid_ms;
    if (expires_ms > pem_expires_ms(ca->certificate)) expires_ms = pem_expires_ms(ca->certificate);
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *certificate =
        certificate_new(ca->env, is_node ? secure_peer_text(identity, node_name) : identity->name,
                        key, expires_ms);
    add_extension(certificate, ca->certificate, NID_basic_constraints, "critical,CA:FALSE");
    add_extension(certificate, ca->certificate, NID_key_usage, "critical,digitalSignature");
    add_extension(certificate, ca->certificate, NID_ext_key_usage,
                  is_node ? "serverAuth,clientAuth" : "clientAuth");
    add_extension(certificate, ca->certificate, NID_subject_key_identifier, "hash");
    add_extension(certificate, ca->certificate, NID_authority_key_identifier, "keyid,issuer");
    if (identity->kind != SECURE_PEER_USER) add_names(certificate, request);
    sign(certificate, key, ca, out);
}

void tls_issued_close(struct tls_issued *issued)
{
    small_file_close(&issued->cert);
    small_file_close(&issued->key);
}

/* The first certificate that is not a CA, or NULL. The caller frees it. */
static X509 *read_leaf(struct env *env, const char *path, struct err *err)
{
    STACK_OF(X509) *all = pem_read_certificates(env, path, err);
    X509 *leaf = NULL;
    for (int i = 0; leaf == NULL && i < sk_X509_num(all); i++)
        if (X509_check_ca(sk_X509_value(all, i)) != 1) leaf = sk_X509_delete(all, i);
    if (all != NULL && leaf == NULL)
        err_set(err, "%s holds a CA certificate, not that of a node or a user", path);
    pem_free_certificates(all);
    ERR_clear_error();
    return leaf;
}

enum status tls_certificate_read(struct env *env, const char *path, struct secure_peer *out,
                                 struct err *err)
{
    X509 *leaf = read_leaf(env, path, err);
    if (leaf == NULL) return STATUS_INVALID;
    (void)tls_identity_of(leaf, TLS_USER_NAME_CN, out);
    X509_free(leaf);
    ERR_clear_error();
    return STATUS_OK;
}

static bool host_text(const GENERAL_NAME *name, char out[TLS_HOST_SIZE])
{
    if (name->type != GEN_DNS && name->type != GEN_IPADD) return false;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, NULL);
    struct slice bytes = slice_of(ASN1_STRING_get0_data(value), (size_t)ASN1_STRING_length(value));
    if (name->type == GEN_DNS) return slice_to_text(bytes, out, TLS_HOST_SIZE);
    return (bytes.n == sizeof(struct in_addr) || bytes.n == sizeof(struct in6_addr)) &&
           inet_ntop(bytes.n == sizeof(struct in_addr) ? AF_INET : AF_INET6, bytes.at, out,
                     TLS_HOST_SIZE) != NULL;
}

enum status tls_certificate_read_hosts(struct env *env, const char *path,
                                       void (*on_host)(void *arg, const char *host), void *arg,
                                       struct err *err)
{
    X509 *leaf = read_leaf(env, path, err);
    if (leaf == NULL) return STATUS_INVALID;
    GENERAL_NAMES *names = X509_get_ext_d2i(leaf, NID_subject_alt_name, NULL, NULL);
    char host[TLS_HOST_SIZE];
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        if (host_text(sk_GENERAL_NAME_value(names, i), host)) on_host(arg, host);
    GENERAL_NAMES_free(names);
    X509_free(leaf);
    return STATUS_OK;
}
