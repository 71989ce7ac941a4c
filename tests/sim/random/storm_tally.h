/* storm_tally -- what came of one storm, in numbers: what went wrong, how much was written, and which
 * corners of the product it reached. With SIM_TELL in the environment it ends as one line of JSON on
 * stdout, for tests/sim/run.
 *
 * Corners are counted by the product itself, as for any operator: its metrics are read before each end
 * of a process. One that met a disk error takes its last numbers along.
 * owner   struct storm */
#ifndef FLOTILLA_TESTS_SIM_RANDOM_STORM_TALLY_H
#define FLOTILLA_TESTS_SIM_RANDOM_STORM_TALLY_H

#include "tests/sim/random/storm.h"

struct tally *tally_new(struct storm *s);
void tally_free(struct tally *t);
/* Something came of a line with this verb. */
void tally_deed(struct tally *t, const struct verb *verb);
/* A trap that such a deed had set ("weather crash") was met n times. */
void tally_trap(struct tally *t, const char *deed, uint64_t n);
/* Something that a storm can see came about so often. */
void tally_corner(struct tally *t, const char *name, uint64_t n);
void tally_tell(struct tally *t);

#endif
