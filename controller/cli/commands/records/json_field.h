/* Finds the values at a path in JSON text, without building a tree. Pure.
 *
 * A path is member names joined by dots, as in customer.address.city. A name may itself contain
 * dots. [N] selects one element of an array; without it, or with [] or [*], the path leads into
 * every element. A leading $ or dot is ignored. */
#ifndef FLOTILLA_CLI_JSON_FIELD_H
#define FLOTILLA_CLI_JSON_FIELD_H

#include "controller/decode/printer.h"

/* `text` is the content of a string, and otherwise the value as it is written. */
typedef bool (*json_field_test)(void *arg, struct slice text, bool is_string);

/* Whether `test` accepts a value at `path`. An array at the end of the path is offered element by
 * element, and then as a whole. `json` must be valid, and nest no deeper than DECODE_DEPTH_MAX. */
bool json_field_any(struct slice json, struct slice path, struct printer *buffer,
                    json_field_test test, void *arg);

/* The content of a valid JSON string, which includes its quotes. The result is in `string` or in
 * the buffer. */
struct slice json_field_unquote(struct slice string, struct printer *buffer);

#endif
