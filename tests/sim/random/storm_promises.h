/* storm_promises -- what holds at every moment, whatever the weather. Every few milliseconds all replicas
 * are looked at, and disks are asked what a power loss would leave: so a promise is seen to be broken when
 * it is, and not only when the one crash comes that makes it matter.
 *
 * Each promise is one function, named for what it says: in storm_promises.c, in storm_durable.c if it is about
 * one replica's disk, in storm_healed.c if about the time after the storm.
 * What can be judged only in the end stands in storm.c, what clients see in flotilla_reader.c,
 * flotilla_crew.c and storm_ends.c, what brokers are told and answer in storm_commands.c, what the
 * controllers want in storm_wanted.c, votes as they leave in storm_votes.c.
 * Comments there say which it is: P1, P2 ... are those of ARCHITECTURE.md, and
 *
 *   I1 one leader a term                         I10 a producer's record stands in the log once
 *   I2 equal index and term: equal logs          I11 votes and terms are on disk before they are told
 *   I3 leaders have all that was committed       I12 one change of members at a time
 *   I4 what is committed never changes           I13 a consumer group's positions never go back
 *   I5 acknowledged: on a majority's disks       I14 controllers at one index have one state
 *   I6 high watermarks never fall                I15 no folder goes without a tombstone
 *   I7 an offset is one record; none is missing  I16 memory and descriptors have a bound
 *   I8 what was read is in the final log         I17 healed, all goes on in ten election timeouts
 *   I9 leaders count only what is durable        I18 what is wanted comes about
 *
 * owner   struct storm */
#ifndef FLOTILLA_TESTS_SIM_RANDOM_STORM_PROMISES_H
#define FLOTILLA_TESTS_SIM_RANDOM_STORM_PROMISES_H

#include "tests/sim/random/storm.h"

struct promises *promises_new(struct storm *s);
void promises_free(struct promises *p);
/* A broker loses what it has at this moment: none of that is missed there. */
void promises_excuse(struct promises *p);
/* Nothing is broken from now on: within ten election timeouts new records are acknowledged, whoever has a
 * majority has a leader, and voters have caught up. Runs the world. */
void promises_healed(struct promises *p);

#endif
