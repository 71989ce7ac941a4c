/* YAML documents as trees that know the file and line of every value, and that can be laid over each
 * other. Scalars stay text. Aliases and merge keys (<<) are expanded into copies; tags are refused.
 *
 * A forest owns the nodes of several documents, and its limits count them all together. Time and
 * memory are linear in the expanded size. Pure. */
#ifndef FLOTILLA_CONFIG_TREE_H
#define FLOTILLA_CONFIG_TREE_H

#include "common/base/arena.h"
#include "common/base/array.h"
#include "common/base/err.h"

enum {
    CONFIG_TREE_BYTES_MAX = 64 << 20, /* of all keys and texts, with those that aliases repeat */
    CONFIG_TREE_NODES_MAX = 2000000,
    CONFIG_TREE_DEPTH_MAX = 16,
    CONFIG_TREE_TEXT_BYTES_MAX = 32767, /* the longest string of the Kafka protocol */
};

enum config_node_kind {
    CONFIG_NODE_EMPTY,   /* nothing follows the key */
    CONFIG_NODE_NULL,    /* null or ~ */
    CONFIG_NODE_REMOVED, /* a null that has replaced an earlier value */
    CONFIG_NODE_TEXT,
    CONFIG_NODE_LIST,
    CONFIG_NODE_MAPPING,
};

struct config_node {
    enum config_node_kind kind;
    unsigned line; /* of the key, if there is one */
    const char *file;
    const char *key;                  /* NULL outside a mapping */
    const char *text;                 /* NULL unless it is CONFIG_NODE_TEXT */
    struct config_node *first, *next; /* its children, and its next sibling, in the file's order */
    size_t children_n;
    /* private */
    struct config_node *last;
    struct config_name *index; /* only large mappings have one */
};

struct config_forest {
    struct arena arena;
    /* private */
    size_t nodes_n, text_bytes;
    ARRAY_OF(struct config_node *) indexed;
};

void config_forest_init(struct config_forest *f);
void config_forest_close(struct config_forest *f);

/* `text` is UTF-8 with at most one document, and `file` outlives the forest. If it returns NULL,
 * `err` begins with "FILE:LINE: ". */
struct config_node *config_tree_parse(struct config_forest *f, const char *file, struct slice text,
                                      struct err *err);

/* NULL if the mapping has no such key. */
struct config_node *config_node_find(const struct config_node *mapping, const char *key);
/* Moves a node to the end of a list. Its `next` changes. */
void config_node_append(struct config_node *list, struct config_node *take_item);
/* Moves a node into a mapping, over the value that has its key. Two mappings are merged key by key,
 * an empty value leaves a mapping or list as it is, and anything else replaces the earlier value.
 * The node's `next` changes. */
void config_node_overlay(struct config_forest *f, struct config_node *mapping,
                         struct config_node *take_entry);

#endif
