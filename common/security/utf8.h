/* Tells printable UTF-8 from everything else, for names that reach logs and JSON. */
#ifndef FLOTILLA_SECURITY_UTF8_H
#define FLOTILLA_SECURITY_UTF8_H

#include "common/base/slice.h"

/* The length of the first character of `text`, which must not be empty. Returns 0 for a control
 * character and for anything that is not well-formed UTF-8. */
size_t utf8_printable_bytes(struct slice text);

#endif
