/* What the other parts of a randomized run need to know about its bucket. */
#ifndef FLOTILLA_TESTS_SIM_RANDOM_STORM_TIERING_H
#define FLOTILLA_TESTS_SIM_RANDOM_STORM_TIERING_H

#include "tests/sim/random/storm.h"

/* False in a run without tiered storage. */
bool storm_bucket_has_value(const struct storm *s, const char *value);

#endif
