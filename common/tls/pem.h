/* Reads certificates and private keys from PEM files. Errors name the file and the cause.
 * Blocking; any thread. */
#ifndef FLOTILLA_TLS_PEM_H
#define FLOTILLA_TLS_PEM_H

#include <openssl/x509.h>

#include "common/net/secure.h"

/* Returns all certificates of the file, at least one, or NULL. */
STACK_OF(X509) * pem_read_certificates(struct env *env, const char *path, struct err *err);
void pem_free_certificates(STACK_OF(X509) * certificates);
/* Returns the key if it belongs to `certificate`, which was read from `certificate_path`. */
EVP_PKEY *pem_read_key(struct env *env, const char *path, const X509 *certificate,
                       const char *certificate_path, struct err *err);
bool pem_check_validity(const X509 *certificate, const char *path, int64_t now_ms, struct err *err);

void pem_fingerprint(const X509 *certificate, uint8_t out[SECURE_FINGERPRINT_BYTES]);
/* An ECDSA signature (r, s) is as valid as (r, -s), so the holder of a certificate can give it a
 * second fingerprint without the CA's key. Computes that one; with other algorithms, the only one. */
bool pem_alternate_fingerprint(const X509 *certificate, const X509 *issuer,
                               uint8_t out[SECURE_FINGERPRINT_BYTES]);
int64_t pem_expires_ms(const X509 *certificate);
/* "2026-01-31T12:00:00Z". Returns `out`. */
enum { PEM_TIME_SIZE = 32 };
const char *pem_time_text(int64_t wall_ms, char out[PEM_TIME_SIZE]);
/* Describes the oldest error in this thread's OpenSSL queue, and clears the queue. */
const char *pem_take_error(void);

#endif
