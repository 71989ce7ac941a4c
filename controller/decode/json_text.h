/* The decoders' forms of the functions of common/base/json_scan.h. Pure. */
#ifndef FLOTILLA_DECODE_JSON_TEXT_H
#define FLOTILLA_DECODE_JSON_TEXT_H

#include "controller/decode/printer.h"

/* Prints `text` without the white space between its tokens, and without needless escapes. Returns
 * false if it is not exactly one JSON value (RFC 8259), or if it nests deeper than
 * DECODE_DEPTH_MAX. */
bool json_text_compact(struct slice text, struct printer *out, struct err *err);
/* Replaces each valid escape in any text. The result is `text` itself if that has no backslash, and
 * is in `scratch` otherwise. */
struct slice json_unescape(struct slice text, struct printer *scratch);

#endif
