/* Tells printable UTF-8 from everything else, for names that reach logs and JSON, and folds its case. */
#ifndef FLOTILLA_SECURITY_UTF8_H
#define FLOTILLA_SECURITY_UTF8_H

#include "common/base/slice.h"

/* The length of the first character of `text`, which must not be empty. Returns 0 for a control
 * character and for anything that is not well-formed UTF-8. */
size_t utf8_printable_bytes(struct slice text);
/* Takes the first character off `text`, which must not be empty, and returns a number that is the same for
 * both cases of a Latin, Greek, Cyrillic or Armenian letter. It also takes the combining marks that compose
 * with such a letter, with kana or with Hangul. A malformed byte is returned as it is. */
uint32_t utf8_take_folded(struct slice *text);

#endif
