/* The user name that `tls.principal: dn` gives to the subject of a certificate. Any thread.
 *
 * It is the result of Java's X500Principal.getName(), so that rules can be copied from Kafka. Version
 * 0.2.0 used OpenSSL's spelling, which differs for some subjects:
 *
 *   Java      1.2.840.113549.1.9.1=#1603614062,STREET=Main St,CN=a\=b
 *   OpenSSL   emailAddress=a@b,street=Main St,CN=a=b
 *
 * ACLs, quotas, `super_users` and `deny_principals` that have the former spelling still apply. It is
 * derived from Java's, so a forwarded request needs to carry only one name. */
#ifndef FLOTILLA_SECURITY_DISTINGUISHED_NAME_H
#define FLOTILLA_SECURITY_DISTINGUISHED_NAME_H

#include <openssl/types.h>

#include "common/security/principal.h"

/* Both return a slice of `out`, which may contain any byte. */

/* A null slice if the subject is not valid text, or its name is longer than PRINCIPAL_NAME_MAX. Java
 * writes many attributes in hexadecimal, so the former spelling is returned if only that one fits. */
struct slice distinguished_name_of(const X509_NAME *subject, char out[PRINCIPAL_TEXT_SIZE]);
/* `name` may begin with "User:", which is kept. A null slice unless it is in Java's spelling and the
 * former one differs. */
struct slice distinguished_name_former(struct slice name, char out[PRINCIPAL_TEXT_SIZE]);

/* Reads the attributes of a name as any program prints it: "CN=a\,b,O=c", "o = c; cn = \"a,b\"" or
 * "/O=c/CN=a,b", with keywords or OIDs, and with hexadecimal values or escapes. */
struct distinguished_name_reader {
    struct slice type; /* the same for every spelling, except in case */
    struct slice value;
    bool is_common_name;
    /* private */
    struct slice rest;
    const char *separators;
    uint8_t bytes[2 * PRINCIPAL_TEXT_SIZE];
};
/* Returns false if the name has no attribute. */
bool distinguished_name_open(struct distinguished_name_reader *r, struct slice name);
/* Returns false at the end. The attribute is valid until the next call. */
bool distinguished_name_next(struct distinguished_name_reader *r);

#endif
