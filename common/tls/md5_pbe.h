/* Decrypts private keys in the two MD5-based schemes that Java reads and OpenSSL's default provider does
 * not: that of JCEKS stores, and PKCS#5's with DES, which OpenSSL wrote by default before 1.1. */
#ifndef FLOTILLA_TLS_MD5_PBE_H
#define FLOTILLA_TLS_MD5_PBE_H

#include <openssl/x509.h>
#include <stdbool.h>

/* Both accept NULL for their arguments. */
bool md5_pbe_protects(const X509_SIG *info);
/* NULL for another scheme, a wrong password or a corrupt key. */
EVP_PKEY *md5_pbe_decrypt(const X509_SIG *info, const char *password);

#endif
