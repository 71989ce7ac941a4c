/* Reads and writes the small values that several formats share. Pure. */
#ifndef FLOTILLA_DECODE_SCALAR_H
#define FLOTILLA_DECODE_SCALAR_H

#include "common/base/slice.h"

enum { SCALAR_TEXT_SIZE = 40 };

/* Big-endian integers of up to 8 bytes. */
uint64_t scalar_unsigned(struct slice bytes);
int64_t scalar_signed(struct slice bytes);
void scalar_store(uint64_t value, uint8_t *out, size_t width);

/* The IEEE 754 number of `width` 4 or 8 with these bits. */
double scalar_float(uint64_t bits, size_t width);
/* Digits that read back as the same number of that width, or NaN, Infinity or -Infinity. */
void scalar_float_text(double value, size_t width, char out[SCALAR_TEXT_SIZE]);

/* A point in time as 2026-01-31T12:00:00.250, without a zone. `fraction` has `digits` digits.
 * Returns false unless the year is between 1 and 9999. */
bool scalar_time_text(int64_t seconds, uint32_t fraction, int digits, char out[SCALAR_TEXT_SIZE]);

#endif
