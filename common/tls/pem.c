#include "common/tls/pem.h"

#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/assert.h"
#include "common/env/small_file.h"

const char *pem_take_error(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    ERR_clear_error();
    return reason != NULL ? reason : "unknown OpenSSL error";
}

static BIO *open_text(const struct small_file *file)
{
    BIO *bio = BIO_new_mem_buf(file->text, (int)file->size_bytes);
    ASSERT(bio != NULL);
    ERR_clear_error();
    return bio;
}

/* Without a callback, OpenSSL would prompt on the terminal. */
static int refuse_passphrase(char *out, int size, int is_writing, void *was_asked)
{
    *(bool *)was_asked = true;
    return -1;
}

STACK_OF(X509) * pem_read_certificates(struct env *env, const char *path, struct err *err)
{
    struct small_file file;
    bool is_encrypted = false;
    if (small_file_read(env, path, SMALL_FILE_PUBLIC, &file, err) != STATUS_OK) return NULL;
    BIO *bio = open_text(&file);
    STACK_OF(X509) *all = sk_X509_new_null();
    for (X509 *one; (one = PEM_read_bio_X509(bio, NULL, refuse_passphrase, &is_encrypted)) != NULL;)
        ASSERT(sk_X509_push(all, one) > 0);
    bool is_at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
    const char *reason = pem_take_error();
    BIO_free(bio);
    small_file_close(&file);
    if (is_at_end && sk_X509_num(all) > 0) return all;
    if (is_at_end)
        err_set(err, "%s contains no certificate in PEM format", path);
    else
        err_set(err, "%s contains a malformed certificate: %s", path, reason);
    pem_free_certificates(all);
    return NULL;
}

void pem_free_certificates(STACK_OF(X509) * certificates)
{
    sk_X509_pop_free(certificates, X509_free);
}

EVP_PKEY *pem_read_key(struct env *env, const char *path, const X509 *certificate,
                       const char *certificate_path, struct err *err)
{
    struct small_file file;
    bool is_encrypted = false;
    if (small_file_read(env, path, SMALL_FILE_SECRET, &file, err) != STATUS_OK) return NULL;
    BIO *bio = open_text(&file);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(bio, NULL, refuse_passphrase, &is_encrypted);
    bool matches = key != NULL && X509_check_private_key(certificate, key) == 1;
    ERR_clear_error();
    BIO_free(bio);
    small_file_close(&file);
    if (matches) return key;
    if (key != NULL)
        err_set(err, "the key in %s does not belong to the certificate in %s", path,
                certificate_path);
    else if (is_encrypted)
        err_set(err, "%s is protected by a passphrase; decrypt it with openssl pkey", path);
    else
        err_set(err, "%s contains no private key in PEM format", path);
    EVP_PKEY_free(key);
    return NULL;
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

const char *pem_time_text(int64_t wall_ms, char out[PEM_TIME_SIZE])
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm utc;
    if (gmtime_r(&seconds, &utc) == NULL ||
        strftime(out, PEM_TIME_SIZE, "%Y-%m-%dT%H:%M:%SZ", &utc) == 0)
        out[0] = '\0';
    return out;
}

bool pem_check_validity(const X509 *certificate, const char *path, int64_t now_ms, struct err *err)
{
    char when[PEM_TIME_SIZE];
    int64_t from_ms = wall_ms_of(X509_get0_notBefore(certificate));
    int64_t until_ms = pem_expires_ms(certificate);
    if (now_ms >= until_ms)
        err_set(err, "the certificate in %s expired at %s", path, pem_time_text(until_ms, when));
    else if (now_ms < from_ms)
        err_set(err, "the certificate in %s is not valid before %s; check this machine's clock",
                path, pem_time_text(from_ms, when));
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
