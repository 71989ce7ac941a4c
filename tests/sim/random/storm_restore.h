/* Invariant TS4 of tiered storage in a randomized run. It copies the bucket at one of the run's writes,
 * chosen at random, and after the run restores a new cluster from that copy. Then:
 *
 * - each partition is a prefix of what was acknowledged, and reaches as far as its leader had uploaded;
 * - the compacted topic has the last value of each key as of its restored end;
 * - the preview has counted exactly the offsets that came back.
 *
 * Some runs only rehearse, which must write nothing. Others then delete the topic and restore it. */
#ifndef FLOTILLA_TESTS_SIM_RANDOM_STORM_RESTORE_H
#define FLOTILLA_TESTS_SIM_RANDOM_STORM_RESTORE_H

#include "tests/sim/cluster/sim_bucket.h"
#include "tests/sim/random/storm.h"

struct restore_checker;

/* Takes the bucket's on_write. Call it once the topics are tiered. */
struct restore_checker *restore_checker_new(struct storm *s, struct sim_bucket *bucket);
/* The writers have stopped. Notes what they were told, and takes no further copy. */
void restore_checker_note_writers(struct restore_checker *c);
/* The run's world has been freed. Restores in a new one, checks, and frees the checker. */
void restore_checker_finish(struct restore_checker *take_c);

#endif
