/* topic_pattern -- topics by regular expression (KIP-848): the whole name must match. Perl's syntax, by
 * PCRE2; a match has a bound on its steps, so that no pattern holds up the loop. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_TOPIC_PATTERN_H
#define FLOTILLA_BROKER_GROUP_CORE_TOPIC_PATTERN_H

#include <stdbool.h>

#include "common/base/err.h"
#include "common/base/slice.h"

struct topic_pattern;

/* NULL: it is none; err says why and where. */
struct topic_pattern *topic_pattern_new(struct slice text, struct err *err);
void topic_pattern_free(struct topic_pattern *p);
/* False, too, if that cannot be found out in reasonable time; and once it could not be for a hundred. */
bool topic_pattern_matches(struct topic_pattern *p, struct slice topic);

#endif
