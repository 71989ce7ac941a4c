/* Base64 of RFC 4648, through OpenSSL. The functions are pure. */
#ifndef FLOTILLA_BASE_BASE64_H
#define FLOTILLA_BASE_BASE64_H

#include "common/base/arena.h"

/* The size of the text for that many bytes, with its NUL. */
#define BASE64_SIZE(bytes) (((bytes) + 2) / 3 * 4 + 1)

/* Writes padded text. `out` has room for BASE64_SIZE(bytes.n). Returns `out`. */
char *base64_encode(struct slice bytes, char *out);
/* The padding is optional, and anything outside the alphabet is an error, including white space.
 * `out` has room for 3 bytes per 4 characters. Returns the bytes in `out`, or a null slice. */
struct slice base64_decode(struct slice text, uint8_t *out);

/* The same in an arena. They also return null if it is full. */
char *base64_encode_in(struct arena *a, struct slice bytes);
struct slice base64_decode_in(struct arena *a, struct slice text);

/* Converts a text in place between the standard alphabet and the one for URLs, in either direction. */
void base64_swap_alphabet(char *text);

#endif
