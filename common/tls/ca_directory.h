/* Reads a directory of CA certificates, as librdkafka's ssl.ca.location may name. Blocking. */
#ifndef FLOTILLA_TLS_CA_DIRECTORY_H
#define FLOTILLA_TLS_CA_DIRECTORY_H

#include "common/env/small_file.h"

/* Like OpenSSL, it trusts the files with the names that `openssl rehash` gives. If there are none, it
 * trusts those that end with .pem or .crt. Files without certificates are skipped. */
bool ca_directory_read(struct env *env, const char *path, struct small_file *pem, struct err *err);

#endif
