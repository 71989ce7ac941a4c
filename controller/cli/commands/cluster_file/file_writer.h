/* Writes a tree as a cluster file, so that every name and value reads back as the same text. Pure. */
#ifndef FLOTILLA_CLI_FILE_WRITER_H
#define FLOTILLA_CLI_FILE_WRITER_H

#include <jansson.h>

#include "common/base/text.h"

/* Adds one top-level key. `value` is an object or an array of strings, booleans, objects and
 * arrays. Each of its entries begins a line, and takes only that line if it is short. */
void file_writer_add(struct text *out, const char *key, json_t *value);

#endif
