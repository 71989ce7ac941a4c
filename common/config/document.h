/* document -- a YAML text walked once, with the place of everything.
 * What is understood: nested mappings of scalars and of lists of scalars. Dots in a key and nesting
 * are the same (a.b: 1 is a: {b: 1}), so one key has one path. What YAML has beyond that (anchors,
 * aliases, tags, several documents, keys that are no text) is refused by name: nobody should have
 * to know it to read a configuration.
 * bound   no recursion; the reader decides which sections exist, so depth is theirs to bound */
#ifndef FLOTILLA_CONFIG_DOCUMENT_H
#define FLOTILLA_CONFIG_DOCUMENT_H

#include <stdbool.h>

#include "common/base/err.h"
#include "common/base/slice.h"

struct config_mark {
    int line, column; /* from 1 */
};

enum config_shape {
    CONFIG_SHAPE_REFUSED,
    CONFIG_SHAPE_SECTION,
    CONFIG_SHAPE_VALUE,
    CONFIG_SHAPE_LIST
};

struct config_scalar {
    struct slice text;
    bool quoted;
    struct config_mark mark;
};

#define CONFIG_NO_SINGLE_VALUE "expected a single value; an IPv6 address needs quotes"

/* Answers of false (or REFUSED) end the walk; the reader has filled its err. */
struct config_reader {
    /* A key, each once: what has to follow. */
    enum config_shape (*on_key)(struct config_reader *r, const char *path, struct config_mark mark);
    /* The value of the last key of shape VALUE, or an item of the last of shape LIST. A list that
     * is written as one scalar arrives as one item. */
    bool (*on_scalar)(struct config_reader *r, const struct config_scalar *s);
    bool (*on_list_end)(struct config_reader *r);
    /* What the walk itself has to refuse. key: "" outside of any. */
    void (*on_fault)(struct config_reader *r, const char *path, struct config_mark mark,
                     const char *what);
};

bool config_document_walk(struct slice text, struct config_reader *reader);

#endif
