/* Bytes as hexadecimal digits. The functions are pure, write small letters, and read either case. */
#ifndef FLOTILLA_BASE_HEX_H
#define FLOTILLA_BASE_HEX_H

#include "common/base/slice.h"

/* `out` has room for two digits per byte and a NUL. Returns `out`. */
char *hex_encode(struct slice bytes, char *out);
/* False unless the text is pairs of digits. `out` has room for a byte per pair. */
bool hex_decode(struct slice text, uint8_t *out);

/* These return -1 for anything else. hex_byte reads the second digit only if there is a first, so
 * it never reads past a NUL. */
int hex_digit(uint8_t c);
int hex_byte(const void *two_digits);

#endif
