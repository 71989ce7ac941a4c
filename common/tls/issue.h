/* Creates the CA and the certificates of a cluster, for `flotilla cert`. All keys are ECDSA P-256.
 * It only produces PEM text; the caller writes the files. */
#ifndef FLOTILLA_TLS_ISSUE_H
#define FLOTILLA_TLS_ISSUE_H

#include "common/env/small_file.h"
#include "common/net/secure.h"

struct tls_issued {
    struct small_file cert, key; /* PEM text */
    uint8_t fingerprint[SECURE_FINGERPRINT_BYTES];
    int64_t expires_ms;
};

struct tls_issue_request {
    struct secure_peer identity; /* a node, an administrator or a user */
    const char *const *hosts;    /* DNS names and IP addresses of a node */
    size_t hosts_n;
    int64_t valid_ms; /* shortened if the CA expires earlier */
};

struct tls_ca;

void tls_issue_ca(struct env *env, int64_t valid_ms, struct tls_issued *out);
/* The CA is the certificate in the bundle that the key belongs to. NULL on failure. */
struct tls_ca *tls_ca_open(struct env *env, const char *bundle_path, const char *key_path,
                           struct err *err);
void tls_ca_free(struct tls_ca *ca);
/* Whether a certificate can carry this name, for an administrator or a user. */
bool tls_issue_name_is_valid(enum secure_peer_kind kind, const char *name);
void tls_issue(const struct tls_ca *ca, const struct tls_issue_request *request,
               struct tls_issued *out);
/* Wipes the key. */
void tls_issued_close(struct tls_issued *issued);

/* Reads the identity and the fingerprint of the first certificate in a file that is not a CA. */
enum status tls_certificate_read(struct env *env, const char *path, struct secure_peer *out,
                                 struct err *err);
/* Calls back with each DNS name and IP address of that certificate. */
enum status tls_certificate_read_hosts(struct env *env, const char *path,
                                       void (*on_host)(void *arg, const char *host), void *arg,
                                       struct err *err);

#endif
