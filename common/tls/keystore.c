#include "common/tls/keystore.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/tls/jks.h"
#include "common/tls/md5_pbe.h"
#include "common/tls/pem.h"
#include "common/tls/pem_text.h"
#include "common/tls/pkcs12_rc2.h"

static bool refuse_password(const struct keystore *store, struct err *err)
{
    ERR_clear_error();
    err_set(err, store->password != NULL ? "the password of %s is wrong" : "%s needs a password",
            store->name);
    return false;
}

/* Returns the part with its keys decrypted, or NULL if the password opens none. */
static PKCS7 *with_plain_keys(PKCS7 *part, const char *password)
{
    STACK_OF(PKCS12_SAFEBAG) *bags =
        PKCS7_type_is_data(part) && part->d.data != NULL ? PKCS12_unpack_p7data(part) : NULL;
    bool has_changed = false;
    for (int i = 0; i < sk_PKCS12_SAFEBAG_num(bags); i++) {
        PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(bags, i);
        if (PKCS12_SAFEBAG_get_nid(bag) != NID_pkcs8ShroudedKeyBag) continue;
        PKCS8_PRIV_KEY_INFO *key = PKCS12_decrypt_skey(bag, password, -1);
        if (key == NULL) continue;
        ASSERT(sk_PKCS12_SAFEBAG_set(bags, i, PKCS12_SAFEBAG_create0_p8inf(key)) != NULL);
        PKCS12_SAFEBAG_free(bag);
        has_changed = true;
    }
    PKCS7 *plain = has_changed ? PKCS12_pack_p7data(bags) : NULL;
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
    return plain;
}

/* In Java a key may have its own password, but PKCS12_parse takes only one. */
static void unlock_keys(const struct keystore *store, PKCS12 *p12)
{
    if (PKCS12_verify_mac(p12, store->password, -1) != 1) return;
    STACK_OF(PKCS7) *parts = PKCS12_unpack_authsafes(p12);
    for (int i = 0; i < sk_PKCS7_num(parts); i++) {
        PKCS7 *plain = with_plain_keys(sk_PKCS7_value(parts, i), store->key_password);
        if (plain == NULL) continue;
        PKCS7_free(sk_PKCS7_value(parts, i));
        (void)sk_PKCS7_set(parts, i, plain);
    }
    if (parts != NULL && PKCS12_pack_authsafes(p12, parts) == 1)
        (void)PKCS12_set_mac(p12, store->password, -1, NULL, 0, 1, NULL);
    sk_PKCS7_pop_free(parts, PKCS7_free);
}

static bool convert_pkcs12(const struct keystore *store, PKCS12 *p12, enum keystore_part part,
                           struct small_file *out, struct err *err)
{
    EVP_PKEY *key = NULL;
    X509 *leaf = NULL;
    STACK_OF(X509) *others = NULL;
    /* Java does not require a MAC, and its own cacerts has none. */
    if (PKCS12_mac_present(p12) == 0)
        (void)PKCS12_set_mac(p12, store->password, -1, NULL, 0, 1, NULL);
    (void)pkcs12_remove_rc2(p12, store->password);
    if (store->key_password != NULL) unlock_keys(store, p12);
    ERR_clear_error();
    if (PKCS12_parse(p12, store->password, &key, &leaf, &others) != 1) {
        if (ERR_GET_REASON(ERR_peek_last_error()) == PKCS12_R_MAC_VERIFY_FAILURE)
            return refuse_password(store, err);
        err_set(err,
                "cannot decrypt %s (%s); convert it with `openssl pkcs12 "
                "-legacy -in %s -noenc -out store.pem`",
                store->name, pem_take_error(), store->name);
        return false;
    }
    bool has_part = part == KEYSTORE_KEY ? key != NULL : leaf != NULL || sk_X509_num(others) > 0;
    if (has_part)
        *out = part == KEYSTORE_KEY ? pem_key_text(key) : pem_certificates_text(leaf, others);
    else
        err_set(err, "%s holds no %s", store->name,
                part == KEYSTORE_KEY ? "private key" : "certificate");
    EVP_PKEY_free(key);
    X509_free(leaf);
    pem_free_certificates(others);
    return has_part;
}

static int give_password(char *out, int size, int is_writing, void *store)
{
    const char *password = ((const struct keystore *)store)->password;
    if (password == NULL || !slice_to_text(slice_of_text(password), out, (size_t)size)) return -1;
    return (int)strlen(password);
}

static bool find_encrypted_key(struct slice text, struct pem_block *out)
{
    static const char old_header[] = "4,ENCRYPTED";
    struct pem_scanner scanner = { .text = text };
    while (pem_next_block(&scanner, out, NULL) == STATUS_OK)
        if (slice_equal_text(out->label, "ENCRYPTED PRIVATE KEY") ||
            memmem(out->body.at, out->body.n, old_header, strlen(old_header)) != NULL)
            return true;
    return false;
}

/* PKCS#8 may stand on one line, which OpenSSL's reader cannot take. The older form has headers. */
static bool decrypt_key(struct keystore store, const struct pem_block *block,
                        struct small_file *out, struct err *err)
{
    uint8_t *der = malloc(block->body.n + 1);
    ASSERT(der != NULL);
    size_t der_bytes = pem_block_decode(block, der);
    BIO *bio = der_bytes > 0 ? BIO_new_mem_buf(der, (int)der_bytes)
                             : BIO_new_mem_buf(store.content.at, (int)store.content.n);
    ASSERT(bio != NULL);
    EVP_PKEY *key = der_bytes > 0 ? d2i_PKCS8PrivateKey_bio(bio, NULL, give_password, &store)
                                  : PEM_read_bio_PrivateKey(bio, NULL, give_password, &store);
    X509_SIG *info = d2i_X509_SIG(NULL, &(const uint8_t *){ der }, (long)der_bytes);
    if (key == NULL) key = md5_pbe_decrypt(info, store.password);
    X509_SIG_free(info);
    ERR_clear_error();
    BIO_free(bio);
    free(der);
    if (key == NULL) return refuse_password(&store, err);
    *out = pem_key_text(key);
    EVP_PKEY_free(key);
    return true;
}

bool keystore_to_pem(const struct keystore *store, enum keystore_part part, struct small_file *out,
                     struct err *err)
{
    const uint8_t *at = store->content.at;
    struct pem_block block;
    *out = (struct small_file){ 0 };
    if (jks_is_store(store->content)) return jks_to_pem(store, part, out, err);
    PKCS12 *p12 = d2i_PKCS12(NULL, &at, (long)store->content.n);
    ERR_clear_error();
    if (p12 != NULL) {
        bool ok = convert_pkcs12(store, p12, part, out, err);
        PKCS12_free(p12);
        return ok;
    }
    if (part == KEYSTORE_KEY && find_encrypted_key(store->content, &block))
        return decrypt_key(*store, &block, out, err);
    return small_file_decode(store->content, store->name, out, err) == STATUS_OK;
}
