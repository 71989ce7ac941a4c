/* Checks JSON without building a tree. Unlike a round trip through jansson, this keeps the digits of
 * every number and needs no memory beyond the result. Pure. */
#ifndef FLOTILLA_DECODE_JSON_TEXT_H
#define FLOTILLA_DECODE_JSON_TEXT_H

#include "controller/decode/printer.h"

/* Prints `text` without the white space between its tokens, and without needless escapes. Returns
 * false if it is not exactly one JSON value (RFC 8259), or if it nests deeper than
 * DECODE_DEPTH_MAX. */
bool json_text_compact(struct slice text, struct printer *out, struct err *err);

#endif
