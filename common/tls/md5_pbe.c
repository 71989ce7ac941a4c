#include "common/tls/md5_pbe.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/slice.h"

enum { DES_BYTES = 8, MD5_BYTES = 16, ITERATIONS_MAX = 1000000 };

static const char JCEKS_OID[] = "1.3.6.1.4.1.42.2.19.1";

struct triple_des {
    uint8_t keys[3][DES_BYTES], iv[DES_BYTES];
};

static bool is_jceks(const X509_ALGOR *algorithm)
{
    char oid[64] = "";
    OBJ_obj2txt(oid, sizeof oid, algorithm->algorithm, 1);
    return strcmp(oid, JCEKS_OID) == 0;
}

bool md5_pbe_protects(const X509_SIG *info)
{
    const X509_ALGOR *algorithm;
    if (info == NULL) return false;
    X509_SIG_get0(info, &algorithm, NULL);
    return is_jceks(algorithm) || OBJ_obj2nid(algorithm->algorithm) == NID_pbeWithMD5AndDES_CBC;
}

/* Hashes `first` and `second`, and then each digest again, followed by `suffix`. */
static bool hash_chain(struct slice first, struct slice second, struct slice suffix,
                       long iterations, uint8_t out[MD5_BYTES])
{
    EVP_MD_CTX *md5 = EVP_MD_CTX_new();
    bool ok = md5 != NULL;
    for (long i = 0; ok && i < iterations; i++, first = slice_of(out, MD5_BYTES), second = suffix)
        ok = EVP_DigestInit_ex(md5, i == 0 ? EVP_md5() : NULL, NULL) == 1 &&
             EVP_DigestUpdate(md5, first.at, first.n) == 1 &&
             EVP_DigestUpdate(md5, second.at, second.n) == 1 &&
             EVP_DigestFinal_ex(md5, out, NULL) == 1;
    EVP_MD_CTX_free(md5);
    return ok;
}

static bool derive(const X509_ALGOR *algorithm, struct slice password, struct triple_des *out)
{
    PBEPARAM *p = ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(PBEPARAM), algorithm->parameter);
    long iterations = p != NULL && p->salt->length == DES_BYTES ? ASN1_INTEGER_get(p->iter) : 0;
    bool ok = iterations > 0 && iterations <= ITERATIONS_MAX;
    uint8_t *halves[] = { (uint8_t *)out, (uint8_t *)out + MD5_BYTES };
    if (ok && is_jceks(algorithm)) {
        for (size_t i = 0; i < 2; i++)
            ok &= hash_chain(slice_of(p->salt->data + (i * DES_BYTES / 2), DES_BYTES / 2), password,
                             password, iterations, halves[i]);
    } else if (ok) {
        /* With three equal keys, triple DES is DES. */
        ok = hash_chain(password, slice_of(p->salt->data, DES_BYTES), SLICE_NULL, iterations,
                        halves[1]);
        for (size_t i = 0; i < 2; i++) memcpy(out->keys[i], out->keys[2], DES_BYTES);
    }
    PBEPARAM_free(p);
    return ok;
}

EVP_PKEY *md5_pbe_decrypt(const X509_SIG *info, const char *password)
{
    const X509_ALGOR *algorithm;
    const ASN1_OCTET_STRING *data;
    struct triple_des des = { 0 };
    if (!md5_pbe_protects(info) || password == NULL) return NULL;
    X509_SIG_get0(info, &algorithm, &data);
    size_t room = (size_t)data->length + DES_BYTES;
    uint8_t *plain = OPENSSL_malloc(room);
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    ASSERT(plain != NULL && cipher != NULL);
    int n = 0, last = 0;
    bool ok = derive(algorithm, slice_of_text(password), &des) &&
              EVP_DecryptInit(cipher, EVP_des_ede3_cbc(), (const uint8_t *)des.keys, des.iv) == 1 &&
              EVP_DecryptUpdate(cipher, plain, &n, data->data, data->length) == 1 &&
              EVP_DecryptFinal(cipher, plain + n, &last) == 1;
    EVP_PKEY *key = ok ? d2i_AutoPrivateKey(NULL, &(const uint8_t *){ plain }, n + last) : NULL;
    EVP_CIPHER_CTX_free(cipher);
    OPENSSL_clear_free(plain, room);
    explicit_bzero(&des, sizeof des);
    return key;
}
