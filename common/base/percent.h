/* The percent coding of URLs (RFC 3986) and forms. The functions are pure. */
#ifndef FLOTILLA_BASE_PERCENT_H
#define FLOTILLA_BASE_PERCENT_H

#include "common/base/slice.h"

/* The largest size of the text for that many bytes, with its NUL. */
#define PERCENT_SIZE(bytes) (3 * (bytes) + 1)

enum percent_part {
    PERCENT_SEGMENT, /* of a path */
    PERCENT_PATH,    /* Slashes are not escaped. */
    PERCENT_FORM,    /* A plus sign is read as a space. */
};

/* Escapes all but the unreserved characters. Returns the position of the NUL in `out`. */
char *percent_encode(struct slice bytes, enum percent_part part, char *out);
/* A percent sign without two digits stays as it is. `out` has room for the text and a NUL, and may
 * be the text itself. Returns the bytes in `out`. */
struct slice percent_decode(struct slice text, enum percent_part part, char *out);
/* Whether every percent sign has its two digits. */
bool percent_is_valid(struct slice text);

#endif
