/* Keeps one long value, such as a queue's tags, from widening every line of a table. */
#ifndef FLOTILLA_CLI_WRAP_H
#define FLOTILLA_CLI_WRAP_H

#include <jansson.h>

/* Returns the rows for show_table. A long string under `key` continues in rows whose other cells are
 * empty. It breaks after a comma if it can. */
json_t *wrap_rows(json_t *take_rows, const char *key);

#endif
