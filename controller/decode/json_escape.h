/* Reads the escapes of JSON strings. Libraries differ in what they escape, so text must be compared
 * and shown without them. Pure. */
#ifndef FLOTILLA_DECODE_JSON_ESCAPE_H
#define FLOTILLA_DECODE_JSON_ESCAPE_H

#include "controller/decode/printer.h"

/* Reads the escape or the surrogate pair at the start of `text`. Returns its size in bytes, or 0 if
 * there is no valid one. */
size_t json_escape_read(struct slice text, uint32_t *code_point);

/* Whether a character is better shown as an escape: it is a control character or a lone surrogate,
 * ends a line, or changes the direction of the text. The console's json.js has the same rule. */
bool json_escape_is_kept(uint32_t code_point);

void json_escape_print_utf8(uint32_t code_point, struct printer *out);

/* Replaces each valid escape in any text. The result is `text` itself if that has no backslash, and
 * is in `scratch` otherwise. */
struct slice json_unescape(struct slice text, struct printer *scratch);

#endif
