/* Parses JSON into a tree for the encoders. Unlike jansson's, the tree keeps the digits of every
 * number, and each value knows its place, so that an error can name the field. Pure. */
#ifndef FLOTILLA_DECODE_JSON_TREE_H
#define FLOTILLA_DECODE_JSON_TREE_H

#include "common/base/arena.h"
#include "controller/decode/json_node.h"

/* The tree lives in the arena, and does not borrow `text`. Returns NULL if `err` says that the text
 * is not JSON, or that the arena is full. */
const struct json_node *json_tree_parse(struct slice text, struct arena *a, struct err *err);
/* Rejects what the grammar allows but readers disagree on: a name that occurs twice in an object,
 * and half of a surrogate pair. */
bool json_tree_check(const struct json_node *node, struct err *err);

/* As json_node_member. */
const struct json_node *json_tree_member(const struct json_node *object, struct slice name);
/* Orders values. The order of members and the spelling of numbers make no difference. */
int json_tree_compare(const struct json_node *a, const struct json_node *b);
/* A member whose name, or an element whose value, has occurred before. NULL if there is none. */
const struct json_node *json_tree_find_repeated(const struct json_node *parent);

static inline struct slice json_tree_name(const struct json_node *node)
{
    return slice_of(node->name, node->name_bytes);
}

static inline struct slice json_tree_source(const struct json_node *node)
{
    return slice_of(node->source, node->source_bytes);
}

static inline struct slice json_tree_text(const struct json_node *node)
{
    return slice_of(node->text, node->text_bytes);
}

/* A null slice unless `node`, which may be NULL, is a string. */
static inline struct slice json_tree_string(const struct json_node *node)
{
    return node != NULL && node->kind == JSON_NODE_STRING ? json_tree_text(node) : SLICE_NULL;
}

#endif
