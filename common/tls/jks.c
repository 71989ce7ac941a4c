/* A store is a magic number, a version, a counted list of entries, and a SHA-1 digest of the password and
 * all of that. An entry has a tag, an alias and a time, followed by a trusted certificate, or by a
 * protected private key and its chain. Numbers are big-endian, and passwords are hashed as UTF-16. */
#include "common/tls/jks.h"

#include <openssl/err.h>
#include <openssl/pkcs12.h>
#include <openssl/sha.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/tls/md5_pbe.h"
#include "common/tls/pem.h"
#include "proto/wire.h"

enum { TAG_PRIVATE_KEY = 1, TAG_TRUSTED_CERTIFICATE = 2, DIGEST_BYTES = SHA_DIGEST_LENGTH };

static const char KEY_PROTECTOR_OID[] = "1.3.6.1.4.1.42.2.17.1.1";

struct entries {
    struct reader reader;
    uint32_t version;
    STACK_OF(X509) * certificates; /* those of the wanted part */
    struct slice protected_key;
};

bool jks_is_store(struct slice content)
{
    return content.n >= 4 && (memcmp(content.at, "\xfe\xed\xfe\xed", 4) == 0 ||
                              memcmp(content.at, "\xce\xce\xce\xce", 4) == 0);
}

/* `out` may overlap the data. */
static void digest(const char *password, const char *constant, struct slice data,
                   uint8_t out[DIGEST_BYTES])
{
    int n = 0; /* includes a NUL of two bytes; stays 0 for a password that UTF-16 cannot hold */
    uint8_t *utf16 = OPENSSL_utf82uni(password, -1, NULL, &n);
    EVP_MD_CTX *sha = EVP_MD_CTX_new();
    ASSERT(sha != NULL && EVP_DigestInit(sha, EVP_sha1()) == 1);
    EVP_DigestUpdate(sha, utf16, n > 0 ? (size_t)n - 2 : 0);
    EVP_DigestUpdate(sha, constant, strlen(constant));
    EVP_DigestUpdate(sha, data.at, data.n);
    EVP_DigestFinal(sha, out, NULL);
    EVP_MD_CTX_free(sha);
    OPENSSL_clear_free(utf16, (size_t)n);
}

static bool has_digest(const char *password, const char *constant, struct slice data,
                       const uint8_t expected[DIGEST_BYTES])
{
    uint8_t found[DIGEST_BYTES];
    digest(password, constant, data, found);
    return CRYPTO_memcmp(found, expected, DIGEST_BYTES) == 0;
}

/* ---- entries ---- */

static void read_certificate(struct entries *e, bool is_wanted)
{
    struct reader *r = &e->reader;
    if (e->version == 2) read_raw(r, read_uint16(r)); /* its type, X.509 */
    struct slice der = read_raw(r, read_uint32(r));
    if (!is_wanted || !reader_ok(r)) return;
    X509 *certificate = d2i_X509(NULL, &der.at, (long)der.n);
    if (certificate == NULL)
        reader_fail(r, STATUS_MALFORMED);
    else
        ASSERT(sk_X509_push(e->certificates, certificate) > 0);
}

/* Java trusts the first certificate of a key's chain, but not the CAs behind it. */
static void read_entry(struct entries *e, enum keystore_part part)
{
    struct reader *r = &e->reader;
    uint32_t tag = read_uint32(r);
    read_raw(r, read_uint16(r)); /* the alias */
    read_int64(r);               /* the time */
    if (tag == TAG_TRUSTED_CERTIFICATE) {
        read_certificate(e, part == KEYSTORE_TRUSTED);
        return;
    }
    if (tag != TAG_PRIVATE_KEY) reader_fail(r, STATUS_MALFORMED);
    bool is_first_key = slice_is_null(e->protected_key);
    struct slice key = read_raw(r, read_uint32(r));
    if (is_first_key) e->protected_key = key;
    for (uint32_t i = 0, n = read_uint32(r); i < n && reader_ok(r); i++)
        read_certificate(e, part == KEYSTORE_TRUSTED ? i == 0 : is_first_key);
}

static bool refuse_form(const struct keystore *store, const char *why, struct err *err)
{
    err_set(
        err,
        "the Java keystore %s %s; try `keytool -importkeystore -srckeystore %s -destkeystore store.p12 -deststoretype PKCS12`, and name store.p12 instead",
        store->name, why, store->name);
    return false;
}

static bool read_entries(const struct keystore *store, enum keystore_part part, struct entries *e,
                         struct err *err)
{
    struct reader *r = &e->reader;
    read_uint32(r); /* the magic number */
    e->version = read_uint32(r);
    for (uint32_t n = read_uint32(r); n > 0 && reader_ok(r); n--) read_entry(e, part);
    struct slice stored = read_raw(r, DIGEST_BYTES);
    if (!reader_ok(r) || (e->version != 1 && e->version != 2))
        return refuse_form(store,
                           "is corrupt, or has entries other than private keys and certificates",
                           err);
    struct slice covered = slice_of(store->content.at, (size_t)(stored.at - store->content.at));
    if (store->password == NULL ||
        has_digest(store->password, "Mighty Aphrodite", covered, stored.at))
        return true;
    err_set(err, "the password of %s is wrong, or the file is corrupt", store->name);
    return false;
}

/* ---- the key ---- */

/* The bytes are a salt, the PKCS#8 key XORed with a chain of digests that starts at the salt, and a
 * digest of the key. */
static EVP_PKEY *unprotect(struct slice bytes, const char *password)
{
    uint8_t block[DIGEST_BYTES];
    size_t n = bytes.n - 2 * sizeof block;
    uint8_t *plain = malloc(n);
    ASSERT(plain != NULL);
    memcpy(block, bytes.at, sizeof block);
    for (size_t i = 0; i < n; i++) {
        if (i % sizeof block == 0) digest(password, "", slice_of(block, sizeof block), block);
        plain[i] = bytes.at[sizeof block + i] ^ block[i % sizeof block];
    }
    const uint8_t *at = plain;
    EVP_PKEY *key = has_digest(password, "", slice_of(plain, n), bytes.at + sizeof block + n)
                        ? d2i_AutoPrivateKey(NULL, &at, (long)n)
                        : NULL;
    explicit_bzero(plain, n);
    explicit_bzero(block, sizeof block);
    free(plain);
    return key;
}

/* Empty unless the key is protected in the way of JKS. */
static struct slice protected_bytes(const X509_SIG *info)
{
    const X509_ALGOR *algorithm;
    const ASN1_OCTET_STRING *data;
    char oid[64] = "";
    X509_SIG_get0(info, &algorithm, &data);
    OBJ_obj2txt(oid, sizeof oid, algorithm->algorithm, 1);
    if (strcmp(oid, KEY_PROTECTOR_OID) != 0 || ASN1_STRING_length(data) <= 2 * DIGEST_BYTES)
        return SLICE_NULL;
    return slice_of(ASN1_STRING_get0_data(data), (size_t)ASN1_STRING_length(data));
}

static bool convert_key(const struct keystore *store, struct slice der, struct small_file *out,
                        struct err *err)
{
    const char *password = store->key_password != NULL ? store->key_password : store->password;
    X509_SIG *info = d2i_X509_SIG(NULL, &der.at, (long)der.n);
    struct slice bytes = info != NULL ? protected_bytes(info) : SLICE_NULL;
    EVP_PKEY *key = bytes.n > 0 && password != NULL ? unprotect(bytes, password)
                                                    : md5_pbe_decrypt(info, password);
    bool is_supported = bytes.n > 0 || md5_pbe_protects(info);
    X509_SIG_free(info);
    if (!is_supported)
        return refuse_form(store, "protects its key in a way that is not supported", err);
    if (key == NULL) {
        err_set(err,
                "the password of the private key in %s is missing or wrong; see ssl.key.password",
                store->name);
        return false;
    }
    *out = pem_key_text(key);
    EVP_PKEY_free(key);
    return true;
}

bool jks_to_pem(const struct keystore *store, enum keystore_part part, struct small_file *out,
                struct err *err)
{
    struct entries e = { reader_of(store->content), .certificates = sk_X509_new_null() };
    bool ok = read_entries(store, part, &e, err);
    if (ok && sk_X509_num(e.certificates) <= 0) {
        err_set(err, "%s holds no %s", store->name,
                part == KEYSTORE_TRUSTED ? "certificate" : "private key");
        ok = false;
    }
    if (ok && part == KEYSTORE_KEY)
        ok = convert_key(store, e.protected_key, out, err);
    else if (ok)
        *out = pem_certificates_text(NULL, e.certificates);
    pem_free_certificates(e.certificates);
    ERR_clear_error();
    return ok;
}
