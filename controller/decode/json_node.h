/* A value in a tree of json_tree.h, and the conversions that the encoders share. Each error names
 * the value's field, as in items[2].sku. This header is compiled as both C and C++. Pure. */
#ifndef FLOTILLA_DECODE_JSON_NODE_H
#define FLOTILLA_DECODE_JSON_NODE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#include "common/base/err.h"

enum json_node_kind {
    JSON_NODE_NULL,
    JSON_NODE_BOOLEAN,
    JSON_NODE_NUMBER,
    JSON_NODE_STRING,
    JSON_NODE_ARRAY,
    JSON_NODE_OBJECT,
};

/* The texts have no terminating NUL. */
struct json_node {
    const struct json_node *parent, *first, *next;
    const char *name;   /* of an object's member, without escapes; otherwise NULL */
    const char *source; /* the value as JSON, without white space */
    const char *text;   /* the same, but a string has neither quotes nor escapes */
    uint32_t name_bytes, source_bytes, text_bytes;
    uint32_t index, children_n;
    enum json_node_kind kind;
};

/* NULL if `object` is no object, or has no such member. */
const struct json_node *json_node_member(const struct json_node *object, const char *name);

/* These three describe a mistake in `err`, and return false. */
__attribute__((format(printf, 3, 4))) bool json_node_fail(const struct json_node *node,
                                                          struct err *err, const char *format, ...);
/* `wanted` completes "expected ...". */
bool json_node_fail_expected(const struct json_node *node, const char *wanted, struct err *err);
bool json_node_fail_missing(const struct json_node *object, const char *name, struct err *err);

/* These also accept a number in a string. `width` is 4 or 8 bytes. */
bool json_node_signed(const struct json_node *node, size_t width, int64_t *out, struct err *err);
bool json_node_unsigned(const struct json_node *node, size_t width, uint64_t *out, struct err *err);
/* Rounds to the width, but never to an infinity. Accepts "NaN", "Infinity" and "-Infinity". */
bool json_node_float(const struct json_node *node, size_t width, double *out, struct err *err);

#ifdef __cplusplus
}
#endif

#endif
