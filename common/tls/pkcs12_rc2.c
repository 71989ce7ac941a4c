#define OPENSSL_SUPPRESS_DEPRECATED /* libcrypto has RC2 only under its older names */
#include "common/tls/pkcs12_rc2.h"

#include <openssl/rc2.h>
#include <stdlib.h>

#include "common/base/assert.h"

enum { KEY_BYTES_MAX = 16 };

static bool derive_key(const X509_ALGOR *algorithm, const char *password, RC2_KEY *key,
                       uint8_t iv[RC2_BLOCK])
{
    int nid = OBJ_obj2nid(algorithm->algorithm);
    if (nid != NID_pbe_WithSHA1And40BitRC2_CBC && nid != NID_pbe_WithSHA1And128BitRC2_CBC)
        return false;
    PBEPARAM *p = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBEPARAM), algorithm->parameter);
    if (p == NULL) return false;
    uint8_t bytes[KEY_BYTES_MAX];
    int n = nid == NID_pbe_WithSHA1And40BitRC2_CBC ? 5 : KEY_BYTES_MAX;
    int iterations = (int)ASN1_INTEGER_get(p->iter);
    bool ok = iterations > 0 &&
              PKCS12_key_gen_utf8(password, -1, p->salt->data, p->salt->length, PKCS12_KEY_ID,
                                  iterations, n, bytes, EVP_sha1()) == 1 &&
              PKCS12_key_gen_utf8(password, -1, p->salt->data, p->salt->length, PKCS12_IV_ID,
                                  iterations, RC2_BLOCK, iv, EVP_sha1()) == 1;
    if (ok) RC2_set_key(key, n, bytes, n * 8);
    PBEPARAM_free(p);
    return ok;
}

/* NULL unless the part is encrypted with RC2. */
static PKCS7 *decrypted(const PKCS7 *part, const char *password)
{
    RC2_KEY key;
    uint8_t iv[RC2_BLOCK];
    if (!PKCS7_type_is_encrypted(part) || part->d.encrypted == NULL) return NULL;
    const PKCS7_ENC_CONTENT *content = part->d.encrypted->enc_data;
    int n = content->enc_data != NULL ? content->enc_data->length : 0;
    if (n <= 0 || n % RC2_BLOCK != 0 || !derive_key(content->algorithm, password, &key, iv))
        return NULL;
    PKCS7 *plain = PKCS7_new();
    uint8_t *bytes = OPENSSL_malloc((size_t)n);
    ASSERT(plain != NULL && bytes != NULL && PKCS7_set_type(plain, NID_pkcs7_data) == 1);
    RC2_cbc_encrypt(content->enc_data->data, bytes, n, &key, iv, RC2_DECRYPT);
    int padding = bytes[n - 1];
    ASN1_STRING_set0(plain->d.data, bytes, padding <= RC2_BLOCK ? n - padding : 0);
    return plain;
}

bool pkcs12_remove_rc2(PKCS12 *store, const char *password)
{
    if (password == NULL) password = "";
    if (PKCS12_verify_mac(store, password, -1) != 1) return false;
    STACK_OF(PKCS7) *parts = PKCS12_unpack_authsafes(store);
    bool has_changed = false;
    for (int i = 0; i < sk_PKCS7_num(parts); i++) {
        PKCS7 *plain = decrypted(sk_PKCS7_value(parts, i), password);
        if (plain == NULL) continue;
        PKCS7_free(sk_PKCS7_value(parts, i));
        (void)sk_PKCS7_set(parts, i, plain);
        has_changed = true;
    }
    bool ok = has_changed && PKCS12_pack_authsafes(store, parts) == 1 &&
              PKCS12_set_mac(store, password, -1, NULL, 0, 1, NULL) == 1;
    sk_PKCS7_pop_free(parts, PKCS7_free);
    return ok;
}
