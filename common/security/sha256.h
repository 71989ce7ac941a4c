/* SHA-256, for libraries that do not call OpenSSL themselves. Any thread may call it. */
#ifndef FLOTILLA_SECURITY_SHA256_H
#define FLOTILLA_SECURITY_SHA256_H

#include "common/base/slice.h"

enum { SHA256_BYTES = 32 };

void sha256_of(struct slice bytes, uint8_t out[SHA256_BYTES]);

#endif
