/* Converts text to UTF-8 from the encoding that its byte order mark declares. Windows PowerShell, for
 * one, writes UTF-16 for every redirection. The functions are pure. */
#ifndef FLOTILLA_BASE_TEXT_ENCODING_H
#define FLOTILLA_BASE_TEXT_ENCODING_H

#include "common/base/slice.h"

/* Zero it for each text. */
struct text_decoder {
    size_t unit_bytes; /* 0 until it is known; 1 if the text has no mark of UTF-16 or UTF-32 */
    bool is_big_endian;
};

/* Takes the complete characters off *in, and appends them, with the mark, at out + *out_bytes. That
 * needs room for 3 bytes per 2 of the input. Text without a mark is copied unchecked. Returns false
 * if the text is not in the declared encoding. */
bool text_decode(struct text_decoder *d, struct slice *in, bool is_last, uint8_t *out,
                 size_t *out_bytes);

/* Whether the first bytes alternate with NULs, as in UTF-16 without a mark. This is for errors, where
 * binary input is allowed too. */
bool text_lacks_utf16_mark(struct slice head);

#endif
