/* uuid -- 16 bytes; topics, clusters and folders are named by them. Zero means "none".
 * Text form: 22 characters of URL-safe base64 without padding, as Kafka prints its ids. */
#ifndef FLOTILLA_BASE_UUID_H
#define FLOTILLA_BASE_UUID_H

#include "common/base/slice.h"

struct uuid {
    uint8_t bytes[16];
};

#define UUID_TEXT_SIZE 23 /* with the NUL */
#define UUID_HEX_SIZE 37

static inline bool uuid_equal(struct uuid a, struct uuid b)
{
    return memcmp(a.bytes, b.bytes, sizeof a.bytes) == 0;
}

static inline bool uuid_is_zero(struct uuid a)
{
    return uuid_equal(a, (struct uuid){ { 0 } });
}

/* Makes random bytes a version 4 UUID. */
static inline struct uuid uuid_from_random(const uint8_t random[16])
{
    struct uuid u;
    memcpy(u.bytes, random, sizeof u.bytes);
    u.bytes[6] = (uint8_t)((u.bytes[6] & 0x0f) | 0x40);
    u.bytes[8] = (uint8_t)((u.bytes[8] & 0x3f) | 0x80);
    return u;
}

void uuid_to_text(struct uuid u, char out[UUID_TEXT_SIZE]);
/* False unless `text` is exactly 22 characters of the alphabet. */
bool uuid_from_text(const char *text, struct uuid *out);

/* The form of RFC 9562, as in 123e4567-e89b-12d3-a456-426614174000. Returns `out`. */
char *uuid_to_hex(const uint8_t bytes[16], char out[UUID_HEX_SIZE]);
/* Accepts either case, with all four hyphens or none. */
bool uuid_from_hex(struct slice text, uint8_t out[16]);

#endif
