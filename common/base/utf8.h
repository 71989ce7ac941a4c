/* UTF-8, through libunistring. The functions are pure, and depend on no locale. */
#ifndef FLOTILLA_BASE_UTF8_H
#define FLOTILLA_BASE_UTF8_H

#include "common/base/slice.h"

enum { UTF8_REPLACEMENT = 0xfffd, UTF8_BYTES_MAX = 4 };

/* Reads the first character of `text`, which must not be empty, and returns its size. If it is
 * malformed, the size is 0 and the code point is UTF8_REPLACEMENT. */
size_t utf8_decode(struct slice text, uint32_t *code_point);
/* Returns the size, or 0 for a surrogate and for a number beyond Unicode. */
size_t utf8_encode(uint32_t code_point, uint8_t out[UTF8_BYTES_MAX]);

/* The size of the first character of `text`, which must not be empty, or 0 if it is malformed. */
size_t utf8_char_bytes(struct slice text);
/* The same, but also 0 for a control character. */
size_t utf8_printable_bytes(struct slice text);
/* The size of the longest prefix that is well-formed. */
size_t utf8_valid_bytes(struct slice text);
bool utf8_is_printable(struct slice text);
/* Whether the first character, which must exist, is a letter or a digit of any script. */
bool utf8_begins_with_alphanumeric(struct slice text);
/* The number of characters of a well-formed text. */
size_t utf8_length(struct slice text);
/* At most `bytes_max` bytes from the start, without splitting a character. */
struct slice utf8_shorten(struct slice text, size_t bytes_max);

/* Takes the first character off `text`, which must not be empty, together with the combining marks
 * that compose with it. Returns a number that is the same for both of its cases. A malformed byte is
 * returned as it is. */
uint32_t utf8_take_folded(struct slice *text);

#endif
