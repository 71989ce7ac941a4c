/* Matches the regular expressions of JSON Schema, and keeps those that it has compiled. They follow
 * ECMAScript, whose lookaround and back references RE2 lacks, so this uses PCRE2. */
#ifndef FLOTILLA_DECODE_HELPER_JSON_PATTERN_H
#define FLOTILLA_DECODE_HELPER_JSON_PATTERN_H

#include "common/base/err.h"
#include "common/base/slice.h"

/* All zeros is empty. It borrows the text of each pattern. */
struct json_patterns {
    struct json_pattern *by_text;
};

/* Whether the pattern matches anywhere in the text. `problem` is set only if the pattern is invalid,
 * or takes too many steps. */
bool json_patterns_match(struct json_patterns *p, struct slice pattern, struct slice text,
                         struct err *problem);
void json_patterns_close(struct json_patterns *p);

#endif
