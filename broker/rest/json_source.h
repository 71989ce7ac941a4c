/* Finds the source text of the values in JSON that jansson has accepted. A record must keep its
 * numbers as they were written, and jansson would round them to doubles. Pure. */
#ifndef FLOTILLA_BROKER_REST_JSON_SOURCE_H
#define FLOTILLA_BROKER_REST_JSON_SOURCE_H

#include <jansson.h>

#include "common/base/slice.h"

/* A value, whose objects have no repeated names, and its text without white space. */
struct json_source {
    json_t *value; /* NULL: absent */
    struct slice text;
};

/* Removes the white space between tokens. `out` needs text.n bytes. */
struct slice json_source_compact(struct slice text, uint8_t *out);
/* *rest begins as the text of an array or object. Each call returns the next element, name or value. */
struct slice json_source_next(struct slice *rest);
struct json_source json_source_member(struct json_source object, const char *name);

#endif
