/* Recognizes and converts the encodings in which editors and shells save text. Windows PowerShell,
 * for one, writes UTF-16 for every redirection. The functions are pure. */
#ifndef FLOTILLA_BASE_TEXT_ENCODING_H
#define FLOTILLA_BASE_TEXT_ENCODING_H

#include "common/base/slice.h"

enum text_encoding {
    TEXT_UTF8, /* or anything else that is not recognized */
    TEXT_UTF16LE,
    TEXT_UTF16BE,
    TEXT_UTF32, /* recognized only to name it in errors */
};

/* The encoding that the byte order mark at the start of `head` declares. */
enum text_encoding text_encoding_declared(struct slice head);
/* The same, but also recognizes UTF-16 without a mark if it begins with two ASCII characters. */
enum text_encoding text_encoding_guessed(struct slice head);

/* Converts the complete characters of *in and advances *in past them. `out` needs room for 3 bytes
 * per 2 of the input. Returns false at an unpaired surrogate. */
bool text_utf16_to_utf8(enum text_encoding from, struct slice *in, uint8_t *out, size_t *out_bytes);

#endif
