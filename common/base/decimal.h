/* Reads a decimal number from bytes that have no terminator, such as a record header's value. */
#ifndef FLOTILLA_BASE_DECIMAL_H
#define FLOTILLA_BASE_DECIMAL_H

#include "common/base/slice.h"

/* -1 unless the text is a decimal number of at most `max`. */
static inline int64_t slice_decimal(struct slice text, int64_t max)
{
    int64_t n = 0;
    for (size_t i = 0; i < text.n; i++) {
        int digit = text.at[i] - '0';
        if (digit < 0 || digit > 9 || n > (max - digit) / 10) return -1;
        n = 10 * n + digit;
    }
    return text.n > 0 ? n : -1;
}

#endif
