/* Reads and compares decimal numbers exactly, however many digits they have. Pure. */
#ifndef FLOTILLA_DECODE_DECIMAL_H
#define FLOTILLA_DECODE_DECIMAL_H

#include "common/base/slice.h"

/* The number is sign * 0.DIGITS * 10^exponent. */
struct decimal {
    int sign;            /* -1, 0 or 1 */
    struct slice digits; /* borrowed; they begin with 1 to 9, and may include the point */
    int64_t exponent;
    bool is_plain; /* written without an exponent or padding, unlike 1e5 and 007 */
};

/* Accepts JSON's numbers, and also 007, +1 and .5. */
bool decimal_parse(struct slice text, struct decimal *out);
/* Returns -1, 0 or 1. */
int decimal_compare(const struct decimal *a, const struct decimal *b);

/* The place of the last digit that is not zero: 2 for 1.250, -3 for 7000, and 0 for 0. */
int64_t decimal_places(const struct decimal *d);
/* Returns the digits one by one, and zeros after them. *position starts at 0. */
unsigned decimal_next_digit(const struct decimal *d, size_t *position);
/* The absolute value. Returns false unless that is a whole number below 2^64. */
bool decimal_magnitude(const struct decimal *d, uint64_t *out);
/* Returns false also if the divisor is 0, or has more significant digits than 64 bits hold. */
bool decimal_is_multiple(const struct decimal *d, const struct decimal *divisor);

#endif
