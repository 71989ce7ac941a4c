/* Checks JSON text (RFC 8259) and finds its parts without building a tree. jansson would round numbers,
 * refuse some valid strings, and take many times the time and memory. The functions are pure. */
#ifndef FLOTILLA_BASE_JSON_SCAN_H
#define FLOTILLA_BASE_JSON_SCAN_H

#include "common/base/slice.h"

enum json_verdict { JSON_VALID, JSON_TRUNCATED, JSON_UNEXPECTED_CHARACTER, JSON_TOO_DEEP };

struct json_scan {
    int depth_max;
    uint8_t *out;   /* NULL, or text.n bytes for the text without white space between its tokens */
    bool unescapes; /* `out` also loses the escapes that are not needed to show a string safely */
    /* results */
    struct slice compact; /* in `out` */
    size_t position;      /* of the mistake */
    bool is_unportable;   /* common parsers refuse it: a lone surrogate, or a NUL in a name */
};

/* Checks that the text is exactly one value in UTF-8. */
enum json_verdict json_scan(struct slice text, struct json_scan *scan);

/* The other functions accept any text, but their results have a meaning only for valid JSON. */

/* *rest begins as an array or an object. Each call returns the next element, name or value, and
 * leaves *rest at the separator or bracket behind it. A null slice follows the last. */
struct slice json_scan_next(struct slice *rest);
/* The size of the string that begins the text, with its quotes. */
size_t json_scan_string_bytes(struct slice text);

struct json_extent {
    size_t values; /* an upper bound */
    ptrdiff_t depth;
};
/* Tells cheaply how large a tree would be. */
struct json_extent json_scan_extent(struct slice text);

/* Reads the escape or the surrogate pair that begins the text. Returns its size, or 0 if there is
 * no valid one. */
size_t json_scan_escape(struct slice text, uint32_t *code_point);
/* Replaces each valid escape. `out` needs text.n bytes. A lone surrogate is written like a character,
 * which makes the result invalid UTF-8. */
struct slice json_scan_unescape(struct slice text, uint8_t *out);

#endif
