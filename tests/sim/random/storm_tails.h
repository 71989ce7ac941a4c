/* What the invariant checkers need to know about lost tails (storm_tails.c). */
#ifndef FLOTILLA_TESTS_SIM_RANDOM_STORM_TAILS_H
#define FLOTILLA_TESTS_SIM_RANDOM_STORM_TAILS_H

#include "common/storage/rlog.h"
#include "tests/sim/random/storm.h"

extern const struct storm_part tails_part;

/* The last index that the replica had when its log was last rolled back; 0 if it never was. */
uint64_t storm_lost_tail_end(const struct storm *s, const struct rlog_id *id);

#endif
