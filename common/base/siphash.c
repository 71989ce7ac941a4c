#include "common/base/siphash.h"

#include <endian.h>

enum { WORD_BYTES = 8 };

struct state {
    uint64_t v0, v1, v2, v3;
};

static uint64_t rotate(uint64_t x, unsigned bits)
{
    return x << bits | x >> (64 - bits);
}

static inline void mix(struct state *s, int rounds)
{
    for (int i = 0; i < rounds; i++) {
        s->v0 += s->v1;
        s->v2 += s->v3;
        s->v1 = rotate(s->v1, 13) ^ s->v0;
        s->v3 = rotate(s->v3, 16) ^ s->v2;
        s->v0 = rotate(s->v0, 32);
        s->v2 += s->v1;
        s->v0 += s->v3;
        s->v1 = rotate(s->v1, 17) ^ s->v2;
        s->v3 = rotate(s->v3, 21) ^ s->v0;
        s->v2 = rotate(s->v2, 32);
    }
}

/* Little-endian, whatever the machine. */
static uint64_t word_at(const uint8_t *at, size_t n)
{
    uint64_t word = 0;
    for (size_t i = 0; i < n; i++) word |= (uint64_t)at[i] << (8 * i);
    return word;
}

static inline void take(struct state *s, uint64_t word, int rounds)
{
    s->v3 ^= word;
    mix(s, rounds);
    s->v0 ^= word;
}

static struct state state_of(const struct siphash_secret *secret)
{
    return (struct state){ secret->k0 ^ UINT64_C(0x736f6d6570736575),
                           secret->k1 ^ UINT64_C(0x646f72616e646f6d),
                           secret->k0 ^ UINT64_C(0x6c7967656e657261),
                           secret->k1 ^ UINT64_C(0x7465646279746573) };
}

static inline void take_all(struct state *s, struct slice bytes, int rounds)
{
    size_t at = 0;
    for (; at + WORD_BYTES <= bytes.n; at += WORD_BYTES) {
        uint64_t word;
        memcpy(&word, bytes.at + at, sizeof word);
        take(s, le64toh(word), rounds);
    }
    uint64_t rest = at < bytes.n ? word_at(bytes.at + at, bytes.n - at) : 0;
    take(s, (uint64_t)(bytes.n & 0xff) << 56 | rest, rounds);
}

static inline uint64_t finish(struct state *s, int rounds)
{
    mix(s, rounds);
    return s->v0 ^ s->v1 ^ s->v2 ^ s->v3;
}

struct fingerprint siphash(const struct siphash_secret *secret, struct slice bytes)
{
    struct fingerprint out;
    struct state s = state_of(secret);
    s.v1 ^= 0xee;
    take_all(&s, bytes, 2);
    s.v2 ^= 0xee;
    out.low = finish(&s, 4);
    s.v1 ^= 0xdd;
    out.high = finish(&s, 4);
    return out;
}

uint64_t siphash13(const struct siphash_secret *secret, struct slice bytes)
{
    struct state s = state_of(secret);
    take_all(&s, bytes, 1);
    s.v2 ^= 0xff;
    return finish(&s, 3);
}
