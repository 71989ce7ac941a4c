/* Finds the system's bundle of CA certificates. The tarball carries Debian's OpenSSL and libcurl, which
 * look only where Debian keeps it. Blocking; for code that loads certificates outside struct env. */
#ifndef FLOTILLA_BASE_SYSTEM_CA_H
#define FLOTILLA_BASE_SYSTEM_CA_H

#include <stddef.h>
#include <unistd.h>

/* Returns `preferred` if that file exists, or another path, or NULL. */
static inline const char *system_ca_bundle(const char *preferred)
{
    const char *const paths[] = {
        preferred,
        "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch */
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Red Hat, Fedora, Amazon */
        "/etc/pki/tls/certs/ca-bundle.crt",                  /* their older name */
        "/etc/ssl/ca-bundle.pem",                            /* SUSE */
        "/etc/ssl/cert.pem",                                 /* Alpine */
    };
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++)
        if (paths[i] != NULL && access(paths[i], F_OK) == 0) return paths[i];
    return NULL;
}

#endif
