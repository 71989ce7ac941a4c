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

#endif
