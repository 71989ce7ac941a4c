/* record_view -- one record as a person or a program reads it. Pure. */
#ifndef FLOTILLA_CLI_RECORD_VIEW_H
#define FLOTILLA_CLI_RECORD_VIEW_H

#include <jansson.h>

#include "common/base/arena.h"
#include "common/base/text.h"
#include "proto/record.h"

/* Key, value and header values are strings where they are UTF-8 and null where they are null; other
 * bytes stand under "key_base64" and "value_base64". */
json_t *record_tree(const char *topic, int32_t partition, const struct record *record);
/* Adds that object as jansson would print it, without its closing brace, in a fraction of the time. */
void record_json_open(struct text *t, const char *topic, int32_t partition,
                      const struct record *record);
/* Adds a JSON string as jansson would, or null if the text is not UTF-8. */
void record_json_string(struct text *t, struct slice text);

#endif
