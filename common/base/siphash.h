/* siphash -- a short fingerprint of bytes that nobody can make collide who does not know the secret:
 * SipHash-2-4 with 128 bits of output (Aumasson, Bernstein, 2012). */
#ifndef FLOTILLA_BASE_SIPHASH_H
#define FLOTILLA_BASE_SIPHASH_H

#include "common/base/slice.h"

struct siphash_secret {
    uint64_t k0, k1;
};
struct fingerprint {
    uint64_t low, high;
};

struct fingerprint siphash(const struct siphash_secret *secret, struct slice bytes);
/* SipHash-1-3 with 64 bits of output: faster, and strong enough where the result stays private, as
 * in a hash table. */
uint64_t siphash13(const struct siphash_secret *secret, struct slice bytes);

#endif
