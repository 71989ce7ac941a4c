/* Recognizes search text that was copied from the console, which shows JSON indented and binary data
 * as hex. Pure.
 *
 * Both functions return the content in the arena, or a null slice for any other text. */
#ifndef FLOTILLA_CLI_COPIED_TEXT_H
#define FLOTILLA_CLI_COPIED_TEXT_H

#include "common/base/arena.h"

/* A piece of JSON such as "state": "paid", without the white space between its tokens. */
struct slice copied_text_as_json(struct slice text, struct arena *a);
/* The bytes of 0xff00, of ff 00, or of at least eight hex digits. */
struct slice copied_text_as_bytes(struct slice text, struct arena *a);

/* Whether the text may be a piece of JSON without strings, such as [1,2,null]. */
bool copied_text_is_json_list(struct slice text);

#endif
