/* Java before 8u301 and OpenSSL before 3.0 encrypt the certificates of a PKCS#12 store with RC2. OpenSSL's
 * reader needs its legacy provider for that, a module that the tarball cannot find on other systems. */
#ifndef FLOTILLA_TLS_PKCS12_RC2_H
#define FLOTILLA_TLS_PKCS12_RC2_H

#include <openssl/pkcs12.h>
#include <stdbool.h>

/* Decrypts those parts in place, so that PKCS12_parse can read the store. Returns false if there is
 * none, or if the password does not match the store's MAC. */
bool pkcs12_remove_rc2(PKCS12 *store, const char *password);

#endif
