/* Compares decimal numbers exactly, however many digits they have. Pure. */
#ifndef FLOTILLA_CLI_DECIMAL_H
#define FLOTILLA_CLI_DECIMAL_H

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

#endif
