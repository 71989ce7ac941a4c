/* Which topics and groups a mirror selects. The controllers, the brokers and the command line all
 * decide with these pure functions.
 *
 * A pattern is a name, or a prefix followed by `*`. */
#ifndef FLOTILLA_PROTO_MIRROR_SELECTION_H
#define FLOTILLA_PROTO_MIRROR_SELECTION_H

#include "common/base/err.h"
#include "proto/gen/mirror_tables.h"

enum { MIRROR_PATTERNS_MAX = 1000, MIRROR_PATTERN_BYTES_MAX = 255 };

/* OK, or INVALID with the cause. */
enum status mirror_selection_check(const struct mirror_selection *s, struct err *err);
enum status mirror_patterns_check(const struct string_array *patterns, struct err *err);

bool mirror_pattern_matches(struct slice pattern, struct slice name);
/* False for an empty list. */
bool mirror_patterns_match(const struct string_array *patterns, struct slice name);

/* Whether the source's brokers keep the topic for themselves. `is_internal` is from Metadata. */
bool mirror_topic_is_internal(struct slice name, bool is_internal);
/* Whether the topic belongs to the source's provider or operator, and the selection does not name it.
 * Canaries and metrics are written for as long as the source runs, and mean nothing here. */
bool mirror_leaves_provider_topic(const struct mirror_selection *s, struct slice name);
/* Internal topics are skipped even if they are selected. */
bool mirror_selects_topic(const struct mirror_selection *s, struct slice name);
/* Whether the operator has left the topic out on purpose, and not only by omission. */
bool mirror_excludes_topic(const struct mirror_selection *s, struct slice name);
bool mirror_selects_group(const struct mirror_selection *s, struct slice group_id);
/* Whether some name that begins with `prefix` could be selected. `includes` is `&s->topics` or
 * `&s->groups`. */
bool mirror_selects_prefix(const struct mirror_selection *s, const struct string_array *includes,
                           struct slice prefix);

/* Whether copying stops until an operator acts. The other reasons are retried. */
bool mirror_reason_blocks(enum mirror_reason reason);

#endif
