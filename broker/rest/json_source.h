/* Checks JSON and finds its parts without building a tree. A record keeps its text as it was written,
 * and jansson would round its numbers and refuse some of what RFC 8259 allows. Pure. */
#ifndef FLOTILLA_BROKER_REST_JSON_SOURCE_H
#define FLOTILLA_BROKER_REST_JSON_SOURCE_H

#include "common/base/slice.h"

enum { JSON_SOURCE_DEPTH_MAX = 2048 };

/* Returns NULL if the text is one JSON value in UTF-8. Otherwise it says what is wrong at *position. */
const char *json_source_check(struct slice text, size_t *position);
/* Whether common parsers accept checked text: it has no lone surrogate, and no NUL in a name. */
bool json_source_is_portable(struct slice text);
/* Removes the white space between the tokens of checked text. `out` needs text.n bytes. */
struct slice json_source_compact(struct slice text, uint8_t *out);
/* *rest begins as the compact text of an array or object. Each call returns the next element, name or
 * value, and a null slice after the last. */
struct slice json_source_next(struct slice *rest);

#endif
