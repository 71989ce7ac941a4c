#include "common/security/backup_cipher.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/hex.h"
#include "common/env/small_file.h"

#define MAGIC "FLB1"
#define KEY_LABEL "flotilla backup key"
#define ID_LABEL "flotilla backup key id"
#define WHITE_SPACE " \t\r\n"

enum { MAGIC_BYTES = 4, NONCE_BYTES = 12, TAG_BYTES = 16, KEY_BYTES = 32 };
enum { HEAD_BYTES = MAGIC_BYTES + NONCE_BYTES };
static_assert(HEAD_BYTES + TAG_BYTES == BACKUP_CIPHER_OVERHEAD_BYTES, "the header says so");

enum direction { DECRYPT, ENCRYPT }; /* as EVP_CipherInit_ex numbers them */

static bool is_encrypted(struct slice file)
{
    return file.n >= MAGIC_BYTES && memcmp(file.at, MAGIC, MAGIC_BYTES) == 0;
}

static enum status read_key(struct env *env, const char *path, uint8_t key[KEY_BYTES],
                            struct err *err)
{
    struct small_file file;
    enum status s = small_file_read_any(env, path, SMALL_FILE_SECRET, &file, err);
    if (s != STATUS_OK) return s;
    size_t start = strspn(file.text, WHITE_SPACE), end = file.size_bytes;
    while (end > start && memchr(WHITE_SPACE, file.text[end - 1], sizeof WHITE_SPACE - 1) != NULL)
        end--;
    if (end - start < BACKUP_KEY_TEXT_MIN) {
        err_set(err, "%s has fewer than %d characters; make a key with `openssl rand -hex 32`",
                path, BACKUP_KEY_TEXT_MIN);
        s = STATUS_INVALID;
    } else {
        const void *done = HMAC(EVP_sha256(), file.text + start, (int)(end - start),
                                (const uint8_t *)KEY_LABEL, sizeof KEY_LABEL - 1, key, NULL);
        ASSERT(done != NULL);
    }
    small_file_close(&file);
    return s;
}

enum status backup_key_check(struct env *env, const char *key_file, struct err *err)
{
    uint8_t key[KEY_BYTES];
    enum status s = read_key(env, key_file, key, err);
    OPENSSL_cleanse(key, sizeof key);
    if (s != STATUS_OK) err_wrap(err, "remote.backup_key_file");
    return s;
}

enum status backup_key_id(struct env *env, const char *key_file, char out[BACKUP_KEY_ID_SIZE],
                          struct err *err)
{
    uint8_t key[KEY_BYTES], digest[EVP_MAX_MD_SIZE];
    out[0] = '\0';
    if (key_file[0] == '\0') return STATUS_OK;
    enum status s = read_key(env, key_file, key, err);
    if (s != STATUS_OK) return s;
    const void *done = HMAC(EVP_sha256(), key, KEY_BYTES, (const uint8_t *)ID_LABEL,
                            sizeof ID_LABEL - 1, digest, NULL);
    ASSERT(done != NULL);
    OPENSSL_cleanse(key, sizeof key);
    hex_encode(slice_of(digest, BACKUP_KEY_ID_SIZE / 2), out);
    return STATUS_OK;
}

/* Wipes the key. `tag` is written when encrypting. Returns false if it does not match. */
static bool run_cipher(enum direction direction, uint8_t key[KEY_BYTES], const uint8_t *head,
                       struct slice in, uint8_t *out, uint8_t tag[TAG_BYTES])
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    int n = 0;
    bool has_run = context != NULL &&
                   EVP_CipherInit_ex(context, EVP_aes_256_gcm(), NULL, key, head + MAGIC_BYTES,
                                     (int)direction) == 1 &&
                   EVP_CipherUpdate(context, NULL, &n, head, MAGIC_BYTES) == 1 &&
                   EVP_CipherUpdate(context, out, &n, in.at, (int)in.n) == 1 &&
                   (direction == ENCRYPT ||
                    EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1);
    ASSERT(has_run);
    bool is_valid = EVP_CipherFinal_ex(context, out + n, &n) == 1 &&
                    (direction == DECRYPT ||
                     EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(context);
    OPENSSL_cleanse(key, KEY_BYTES);
    return is_valid;
}

enum status backup_encrypt(struct env *env, const char *key_file, struct slice plaintext,
                           struct buf **out, struct err *err)
{
    uint8_t key[KEY_BYTES];
    enum status s = read_key(env, key_file, key, err);
    if (s != STATUS_OK) return s;
    *out = buf_new(NULL, plaintext.n + BACKUP_CIPHER_OVERHEAD_BYTES);
    ASSERT(*out != NULL);
    uint8_t *head = (*out)->bytes, *ciphertext = head + HEAD_BYTES;
    memcpy(head, MAGIC, sizeof MAGIC - 1);
    env_random(env, head + MAGIC_BYTES, NONCE_BYTES);
    bool is_done = run_cipher(ENCRYPT, key, head, plaintext, ciphertext, ciphertext + plaintext.n);
    ASSERT(is_done);
    return STATUS_OK;
}

enum status backup_decrypt(struct env *env, const char *key_file, struct buf *file,
                           struct buf **out, struct err *err)
{
    const struct slice all = buf_slice(file);
    uint8_t key[KEY_BYTES], tag[TAG_BYTES];
    *out = NULL;
    if (!is_encrypted(all)) {
        *out = buf_ref(file);
        return STATUS_OK;
    }
    if (key_file[0] == '\0') {
        err_set(err,
                "the backup is encrypted; set remote.backup_key_file to the lost cluster's key");
        return STATUS_DENIED;
    }
    if (all.n <= BACKUP_CIPHER_OVERHEAD_BYTES) {
        err_set(err, "the encrypted backup is truncated");
        return STATUS_CORRUPT;
    }
    enum status s = read_key(env, key_file, key, err);
    if (s != STATUS_OK) return s;
    struct buf *plaintext = buf_new(NULL, all.n - BACKUP_CIPHER_OVERHEAD_BYTES);
    ASSERT(plaintext != NULL);
    memcpy(tag, all.at + all.n - TAG_BYTES, TAG_BYTES);
    if (!run_cipher(DECRYPT, key, all.at, slice_of(all.at + HEAD_BYTES, plaintext->size_bytes),
                    plaintext->bytes, tag)) {
        buf_unref(plaintext);
        err_set(err, "the backup was encrypted with another key than %s, or is corrupt", key_file);
        return STATUS_CORRUPT;
    }
    *out = plaintext;
    return STATUS_OK;
}

enum status backup_decrypt_object(struct env *env, const char *key_file, struct buf *object,
                                  struct buf **out, struct err *err)
{
    if (key_file[0] == '\0' || is_encrypted(buf_slice(object)))
        return backup_decrypt(env, key_file, object, out, err);
    *out = NULL;
    err_set(
        err,
        "it is not encrypted, although remote.backup_key_file is set. If the lost cluster had no key, remove that option until the restore has ended");
    return STATUS_CORRUPT;
}
