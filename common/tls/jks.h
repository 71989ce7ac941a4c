/* Reads Java's own keystore format, JKS, and its variant JCEKS. The functions do no
 * I/O, and treat the content as untrusted. */
#ifndef FLOTILLA_TLS_JKS_H
#define FLOTILLA_TLS_JKS_H

#include "common/tls/keystore.h"

bool jks_is_store(struct slice content);
/* As in Java, the store's integrity is checked only if it is given a password. Of several private
 * keys, the first is used. */
bool jks_to_pem(const struct keystore *store, enum keystore_part part, struct small_file *out,
                struct err *err);

#endif
