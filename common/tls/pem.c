#include "common/tls/pem.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/assert.h"
#include "common/base/time_text.h"
#include "common/base/utf8.h"
#include "common/tls/pem_text.h"

const char *pem_take_error(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason != NULL ? reason : "unknown OpenSSL error";
}

static void explain_absence(const char *path, const char *wanted, struct slice text,
                            struct err *err)
{
    struct pem_block first;
    if (pem_next_block(&(struct pem_scanner){ .text = text }, &first, NULL) == STATUS_OK)
        err_set(err, "%s contains no %s in PEM format: its first block is a %.*s", path, wanted,
                (int)utf8_shorten(first.label, 40).n, (const char *)first.label.at);
    else
        err_set(err, "%s contains no %s in PEM format: %s", path, wanted,
                text.n == 0 ? "it is empty" : "it has no -----BEGIN line");
}

static bool read_file(struct env *env, const char *path, enum small_file_kind kind,
                      struct small_file *out, struct err *err)
{
    enum status s = small_file_read(env, path, kind, out, err);
    if (s == STATUS_MALFORMED) err_wrap(err, "PEM is required, and not DER, PKCS#12 or JKS");
    return s == STATUS_OK;
}

static bool is_certificate(struct slice label)
{
    return slice_equal_text(label, "CERTIFICATE") || slice_equal_text(label, "X509 CERTIFICATE") ||
           slice_equal_text(label, "TRUSTED CERTIFICATE");
}

static X509 *decode_certificate(const struct pem_block *block)
{
    uint8_t *der = malloc(block->body.n + 1);
    ASSERT(der != NULL);
    const uint8_t *at = der;
    X509 *certificate = d2i_X509_AUX(NULL, &at, (long)pem_block_decode(block, der));
    ERR_clear_error();
    free(der);
    return certificate;
}

STACK_OF(X509) * pem_parse_certificates(struct slice text, const char *path, struct err *err)
{
    struct pem_scanner scanner = { .text = text };
    struct pem_block block;
    STACK_OF(X509) *all = sk_X509_new_null();
    enum status s;
    while ((s = pem_next_block(&scanner, &block, err)) == STATUS_OK) {
        if (!is_certificate(block.label)) continue;
        X509 *one = decode_certificate(&block);
        if (one == NULL) break;
        ASSERT(sk_X509_push(all, one) > 0);
    }
    bool ok = s == STATUS_NOT_FOUND && sk_X509_num(all) > 0;
    if (s == STATUS_OK)
        err_set(err, "%s contains a malformed certificate at line %zu", path, block.line);
    else if (s == STATUS_MALFORMED)
        err_wrap(err, "%s", path);
    else if (!ok)
        explain_absence(path, "certificate", scanner.text, err);
    if (ok) return all;
    pem_free_certificates(all);
    return NULL;
}

STACK_OF(X509) * pem_read_certificates(struct env *env, const char *path, struct err *err)
{
    struct small_file file;
    if (!read_file(env, path, SMALL_FILE_PUBLIC, &file, err)) return NULL;
    STACK_OF(X509) *all = pem_parse_certificates(slice_of(file.text, file.size_bytes), path, err);
    small_file_close(&file);
    return all;
}

void pem_free_certificates(STACK_OF(X509) * certificates)
{
    sk_X509_pop_free(certificates, X509_free);
}

static bool has_part(struct slice text, const char *part)
{
    return text.n > 0 && memmem(text.at, text.n, part, strlen(part)) != NULL;
}

static EVP_PKEY *decode_key(const struct pem_block *block, const char *path, struct err *err)
{
    uint8_t *der = malloc(block->body.n + 1);
    ASSERT(der != NULL);
    const uint8_t *at = der;
    EVP_PKEY *key = d2i_AutoPrivateKey(NULL, &at, (long)pem_block_decode(block, der));
    ERR_clear_error();
    explicit_bzero(der, block->body.n);
    free(der);
    if (key != NULL) return key;
    if (has_part(block->label, "ENCRYPTED") || has_part(block->body, "4,ENCRYPTED"))
        err_set(err, "%s is protected by a passphrase; decrypt it with openssl pkey", path);
    else if (has_part(block->label, "OPENSSH"))
        err_set(err, "%s contains an SSH key, not a key for TLS", path);
    else
        err_set(err, "%s contains a malformed private key at line %zu", path, block->line);
    return NULL;
}

static EVP_PKEY *parse_key(struct slice text, const char *path, struct err *err)
{
    struct pem_scanner scanner = { .text = text };
    struct pem_block block;
    enum status s = pem_next_block(&scanner, &block, err);
    while (s == STATUS_OK && !has_part(block.label, "PRIVATE KEY"))
        s = pem_next_block(&scanner, &block, err);
    EVP_PKEY *key = s == STATUS_OK ? decode_key(&block, path, err) : NULL;
    if (s == STATUS_MALFORMED) err_wrap(err, "%s", path);
    if (s == STATUS_NOT_FOUND) explain_absence(path, "private key", scanner.text, err);
    return key;
}

static EVP_PKEY *read_key(struct env *env, const char *path, struct err *err)
{
    struct small_file file;
    if (!read_file(env, path, SMALL_FILE_SECRET, &file, err)) return NULL;
    EVP_PKEY *key = parse_key(slice_of(file.text, file.size_bytes), path, err);
    small_file_close(&file);
    return key;
}

/* Each certificate is followed by its issuer. Those that are not part of that path stay at the end. */
static void order_chain(const X509 *leaf, STACK_OF(X509) * chain)
{
    const X509 *issued = leaf;
    for (int placed = 0, i = 0; i < sk_X509_num(chain); i++) {
        X509 *candidate = sk_X509_value(chain, i);
        if (X509_NAME_cmp(X509_get_issuer_name(issued), X509_get_subject_name(candidate)) != 0)
            continue;
        ASSERT(sk_X509_insert(chain, sk_X509_delete(chain, i), placed) > 0);
        issued = candidate;
        i = placed++;
    }
}

static bool find_leaf(struct pem_credentials *out, const char *cert_path, const char *key_path,
                      struct err *err)
{
    for (int i = 0; out->key != NULL && out->leaf == NULL && i < sk_X509_num(out->intermediates);
         i++)
        if (X509_check_private_key(sk_X509_value(out->intermediates, i), out->key) == 1)
            out->leaf = sk_X509_delete(out->intermediates, i);
    ERR_clear_error();
    if (out->leaf != NULL) {
        order_chain(out->leaf, out->intermediates);
        return true;
    }
    if (out->key != NULL)
        err_set(err, "the key in %s does not belong to the certificate in %s", key_path, cert_path);
    pem_credentials_close(out);
    return false;
}

bool pem_read_credentials(struct env *env, const char *cert_path, const char *key_path,
                          struct pem_credentials *out, struct err *err)
{
    *out = (struct pem_credentials){ .intermediates = pem_read_certificates(env, cert_path, err) };
    if (out->intermediates != NULL) out->key = read_key(env, key_path, err);
    return find_leaf(out, cert_path, key_path, err);
}

bool pem_parse_credentials(struct slice certificates, struct slice key, struct pem_credentials *out,
                           struct err *err)
{
    static const char cert_name[] = "the client certificate file",
                      key_name[] = "the client key file";
    *out = (struct pem_credentials){ .intermediates =
                                         pem_parse_certificates(certificates, cert_name, err) };
    if (out->intermediates != NULL) out->key = parse_key(key, key_name, err);
    return find_leaf(out, cert_name, key_name, err);
}

void pem_credentials_close(struct pem_credentials *c)
{
    X509_free(c->leaf);
    pem_free_certificates(c->intermediates);
    EVP_PKEY_free(c->key);
    *c = (struct pem_credentials){ 0 };
}

static struct small_file take_text(BIO *bio)
{
    char *at = NULL;
    size_t n = (size_t)BIO_get_mem_data(bio, &at);
    struct small_file file = { .text = calloc(1, n + 1), .size_bytes = n };
    ASSERT(file.text != NULL);
    if (n > 0) memcpy(file.text, at, n);
    BIO_free(bio);
    return file;
}

struct small_file pem_certificates_text(const X509 *first, const STACK_OF(X509) * others)
{
    BIO *bio = BIO_new(BIO_s_mem());
    ASSERT(bio != NULL && (first == NULL || PEM_write_bio_X509(bio, first) == 1));
    for (int i = 0; i < sk_X509_num(others); i++)
        ASSERT(PEM_write_bio_X509(bio, sk_X509_value(others, i)) == 1);
    return take_text(bio);
}

struct small_file pem_key_text(const EVP_PKEY *key)
{
    BIO *bio = BIO_new(BIO_s_secmem());
    ASSERT(bio != NULL && PEM_write_bio_PrivateKey(bio, key, NULL, NULL, 0, NULL, NULL) == 1);
    return take_text(bio);
}

/* A malformed time counts as 1970. */
static int64_t wall_ms_of(const ASN1_TIME *time)
{
    struct tm utc;
    return ASN1_TIME_to_tm(time, &utc) == 1 ? (int64_t)timegm(&utc) * 1000 : 0;
}

int64_t pem_expires_ms(const X509 *certificate)
{
    return wall_ms_of(X509_get0_notAfter(certificate));
}

int64_t pem_first_expiry_ms(const STACK_OF(X509) * certificates)
{
    int64_t first_ms = 0;
    for (int i = 0; i < sk_X509_num(certificates); i++) {
        int64_t expires_ms = pem_expires_ms(sk_X509_value(certificates, i));
        if (i == 0 || expires_ms < first_ms) first_ms = expires_ms;
    }
    return first_ms;
}

bool pem_check_validity(const X509 *certificate, const char *path, int64_t now_ms, struct err *err)
{
    int64_t from_ms = wall_ms_of(X509_get0_notBefore(certificate));
    int64_t until_ms = pem_expires_ms(certificate);
    if (now_ms >= until_ms)
        err_set(err, "the certificate in %s expired at %s", path, time_text_of(until_ms).text);
    else if (now_ms < from_ms)
        err_set(err, "the certificate in %s is not valid before %s; check this machine's clock",
                path, time_text_of(from_ms).text);
    return from_ms <= now_ms && now_ms < until_ms;
}

void pem_fingerprint(const X509 *certificate, uint8_t out[SECURE_FINGERPRINT_BYTES])
{
    if (X509_digest(certificate, EVP_sha256(), out, NULL) != 1)
        memset(out, 0, SECURE_FINGERPRINT_BYTES);
}

/* Encodes (r, -s). Returns its size, which is not positive after a failure. */
static int negate_signature(const ASN1_BIT_STRING *encoded, const EVP_PKEY *key, uint8_t **out)
{
    const uint8_t *at = ASN1_STRING_get0_data(encoded);
    ECDSA_SIG *signature = d2i_ECDSA_SIG(NULL, &at, ASN1_STRING_length(encoded));
    BIGNUM *r = signature != NULL ? BN_dup(ECDSA_SIG_get0_r(signature)) : NULL, *s = NULL;
    int size = 0;
    if (r != NULL && EVP_PKEY_get_bn_param(key, OSSL_PKEY_PARAM_EC_ORDER, &s) == 1 &&
        BN_sub(s, s, ECDSA_SIG_get0_s(signature)) == 1 && ECDSA_SIG_set0(signature, r, s) == 1) {
        size = i2d_ECDSA_SIG(signature, out);
    } else {
        BN_free(r);
        BN_free(s);
    }
    ECDSA_SIG_free(signature);
    return size;
}

/* A certificate is a SEQUENCE that ends with its signature, in a BIT STRING whose first byte counts
 * the unused bits. */
static bool fingerprint_with_signature(struct slice der, int old_size, struct slice signature,
                                       uint8_t out[SECURE_FINGERPRINT_BYTES])
{
    const uint8_t *content = der.at;
    long content_size = 0;
    int tag = 0, tag_class = 0, bits_size = (int)signature.n + 1;
    if (ASN1_get_object(&content, &content_size, &tag, &tag_class, (long)der.n) !=
        V_ASN1_CONSTRUCTED)
        return false;
    int kept_size = (int)content_size - ASN1_object_size(0, old_size + 1, V_ASN1_BIT_STRING);
    int new_size = kept_size + ASN1_object_size(0, bits_size, V_ASN1_BIT_STRING);
    if (kept_size <= 0) return false;
    uint8_t *changed = malloc((size_t)ASN1_object_size(1, new_size, V_ASN1_SEQUENCE));
    ASSERT(changed != NULL);
    uint8_t *at = changed;
    ASN1_put_object(&at, 1, new_size, V_ASN1_SEQUENCE, V_ASN1_UNIVERSAL);
    memcpy(at, content, (size_t)kept_size);
    at += kept_size;
    ASN1_put_object(&at, 0, bits_size, V_ASN1_BIT_STRING, V_ASN1_UNIVERSAL);
    *at++ = 0;
    memcpy(at, signature.at, signature.n);
    size_t n = (size_t)(at - changed) + signature.n;
    bool ok = EVP_Digest(changed, n, out, NULL, EVP_sha256(), NULL) == 1;
    free(changed);
    return ok;
}

bool pem_alternate_fingerprint(const X509 *certificate, const X509 *issuer,
                               uint8_t out[SECURE_FINGERPRINT_BYTES])
{
    const EVP_PKEY *key = X509_get0_pubkey(issuer);
    if (key == NULL || !EVP_PKEY_is_a(key, "EC")) {
        pem_fingerprint(certificate, out);
        return true;
    }
    const ASN1_BIT_STRING *signature = NULL;
    uint8_t *der = NULL, *negated = NULL;
    X509_get0_signature(&signature, NULL, certificate);
    int der_size = i2d_X509(certificate, &der);
    int negated_size = negate_signature(signature, key, &negated);
    bool ok =
        der_size > 0 && negated_size > 0 &&
        fingerprint_with_signature(slice_of(der, (size_t)der_size), ASN1_STRING_length(signature),
                                   slice_of(negated, (size_t)negated_size), out);
    OPENSSL_free(der);
    OPENSSL_free(negated);
    return ok;
}
