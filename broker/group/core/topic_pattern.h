/* A subscription pattern (KIP-848): a regular expression in RE2's syntax, as in Kafka, that must
 * match the whole topic name. Matching takes time linear in the name and always gives an answer. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_TOPIC_PATTERN_H
#define FLOTILLA_BROKER_GROUP_CORE_TOPIC_PATTERN_H

#include <stdbool.h>

#include "common/base/err.h"
#include "common/base/slice.h"

struct topic_pattern;

/* NULL if the pattern is invalid or too large. `err` then says why, and is safe to log. */
struct topic_pattern *topic_pattern_new(struct slice text, struct err *err);
void topic_pattern_free(struct topic_pattern *p);
bool topic_pattern_matches(const struct topic_pattern *p, struct slice topic);
/* An upper bound on the steps that matching takes for each byte of a name. */
size_t topic_pattern_steps_per_byte(const struct topic_pattern *p);

#endif
