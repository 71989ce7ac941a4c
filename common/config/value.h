/* value -- one option's text to its typed field and back. Knows types and ranges (option.h), not
 * where the text came from. */
#ifndef FLOTILLA_CONFIG_VALUE_H
#define FLOTILLA_CONFIG_VALUE_H

#include <stdbool.h>

#include "common/base/slice.h"
#include "common/base/text.h"
#include "common/config/option.h"

/* Fills the field; for a list, adds one item. On false the field is unchanged and *why says what is
 * wrong with the text ("is out of range"). */
bool config_value_parse(const struct config_option *o, struct slice text, void *field,
                        const char **why);
/* Takes the next item from the text of a list. Returns false at the end. */
bool config_value_next_item(const struct config_option *o, struct slice *text, struct slice *item);
/* A list's end: whether it has as many items as it may have. */
bool config_value_list_is_complete(const struct config_option *o, const void *field,
                                   const char **why);
/* Makes a list empty. */
void config_value_clear(const struct config_option *o, void *field);

/* What may be written, for people: "1 to 10000". */
const char *config_value_allowed(const struct config_option *o, char *out, size_t size);
/* The value as YAML on one line; it parses to the same value. */
void config_value_print(const struct config_option *o, const void *field, struct text *out);

#endif
