/* Encrypts the backup that goes to the bucket, with AES-256-GCM.
 *
 * The result is the four bytes "FLB1", a random nonce of 12 bytes, the ciphertext, and a tag of 16 bytes
 * that also covers the first four. The key is the HMAC-SHA-256 of a fixed label under the text of
 * remote.backup_key_file, without the white space around it. Blocking; any thread. */
#ifndef FLOTILLA_COMMON_SECURITY_BACKUP_CIPHER_H
#define FLOTILLA_COMMON_SECURITY_BACKUP_CIPHER_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/env/env.h"

enum { BACKUP_KEY_TEXT_MIN = 32, BACKUP_CIPHER_OVERHEAD_BYTES = 32 };

/* These read the key file each time. On failure, `err` has the cause and what to do. */
enum status backup_key_check(struct env *env, const char *key_file, struct err *err);
/* Tells keys apart without revealing them. It is "" if `key_file` is empty, and after a failure. */
enum { BACKUP_KEY_ID_SIZE = 17 };
enum status backup_key_id(struct env *env, const char *key_file, char out[BACKUP_KEY_ID_SIZE],
                          struct err *err);
enum status backup_encrypt(struct env *env, const char *key_file, struct slice plaintext,
                           struct buf **out, struct err *err);
/* A file that is not encrypted is returned as it is. `key_file` may be empty. CORRUPT: the key is
 * wrong or the file is corrupt. */
enum status backup_decrypt(struct env *env, const char *key_file, struct buf *file,
                           struct buf **out, struct err *err);
/* The same for the bucket's object, but with a key it must be encrypted. Otherwise anyone who can write
 * to the bucket could add users and ACLs. */
enum status backup_decrypt_object(struct env *env, const char *key_file, struct buf *object,
                                  struct buf **out, struct err *err);

#endif
