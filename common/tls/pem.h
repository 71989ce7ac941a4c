/* Reads certificates and private keys from PEM files. Errors name the file and the cause.
 * Blocking; any thread. */
#ifndef FLOTILLA_TLS_PEM_H
#define FLOTILLA_TLS_PEM_H

#include <openssl/x509.h>

#include "common/env/small_file.h"
#include "common/net/secure.h"

/* Returns all certificates of the file, at least one, or NULL. */
STACK_OF(X509) * pem_read_certificates(struct env *env, const char *path, struct err *err);
/* The same for text that is in memory. `path` names it in errors. */
STACK_OF(X509) * pem_parse_certificates(struct slice text, const char *path, struct err *err);
void pem_free_certificates(STACK_OF(X509) * certificates);

struct pem_credentials {
    EVP_PKEY *key;
    X509 *leaf; /* the certificate of that key, wherever it stands in its file */
    STACK_OF(X509) * intermediates; /* the file's other certificates, from the leaf's issuer up */
};

/* On failure, *out is zeroed. */
bool pem_read_credentials(struct env *env, const char *cert_path, const char *key_path,
                          struct pem_credentials *out, struct err *err);
bool pem_parse_credentials(struct slice certificates, struct slice key, struct pem_credentials *out,
                           struct err *err);
void pem_credentials_close(struct pem_credentials *c);
/* Strict PEM, which other TLS libraries can read too. `first` or `others` may be NULL. */
struct small_file pem_certificates_text(const X509 *first, const STACK_OF(X509) * others);
struct small_file pem_key_text(const EVP_PKEY *key);

bool pem_check_validity(const X509 *certificate, const char *path, int64_t now_ms, struct err *err);

void pem_fingerprint(const X509 *certificate, uint8_t out[SECURE_FINGERPRINT_BYTES]);
/* An ECDSA signature (r, s) is as valid as (r, -s), so the holder of a certificate can give it a
 * second fingerprint without the CA's key. Computes that one; with other algorithms, the only one. */
bool pem_alternate_fingerprint(const X509 *certificate, const X509 *issuer,
                               uint8_t out[SECURE_FINGERPRINT_BYTES]);
int64_t pem_expires_ms(const X509 *certificate);
/* 0 if there is none. */
int64_t pem_first_expiry_ms(const STACK_OF(X509) * certificates);
/* Describes the oldest error in this thread's OpenSSL queue, and clears the queue. */
const char *pem_take_error(void);

#endif
