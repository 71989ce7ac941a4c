/* Turns the stores that Kafka's clients use, JKS, PKCS#12 and PEM with an encrypted key, into the plain
 * PEM that the rest of this library reads. The functions do no I/O; any thread. */
#ifndef FLOTILLA_TLS_KEYSTORE_H
#define FLOTILLA_TLS_KEYSTORE_H

#include "common/env/small_file.h"

struct keystore {
    struct slice content;
    const char *name;         /* for errors */
    const char *password;     /* may be NULL */
    const char *key_password; /* of the key in a JKS store; NULL if it is the same */
};

enum keystore_part { KEYSTORE_TRUSTED, KEYSTORE_CERTIFICATES /* of the key */, KEYSTORE_KEY };

/* Content that needs no conversion is copied as it is, so the reader of PEM reports its faults. */
bool keystore_to_pem(const struct keystore *store, enum keystore_part part, struct small_file *out,
                     struct err *err);

#endif
