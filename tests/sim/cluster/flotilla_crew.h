/* flotilla_crew -- the members of one consumer group inside the simulated world: clients that find their
 * coordinator, join, share the partitions of a topic, move on in them and commit how far they are; and the
 * judge of what they are told.
 *
 * What they read is their own invention: a position is a number that grows. So nothing but the
 * coordinator is asked, and everything it says can be checked, some of it by a look at its desk:
 *   in one generation, and at one time, a partition is one member's
 *   a committed position never goes back, also for who was not there when it was committed
 *   positions are told only when a majority has been asked
 *   who was succeeded commits nothing more: an older generation, a static member that was replaced
 *   a static member is fenced by another one of its name, not by nobody
 *   who was left behind in an old epoch, or does not let go in time, does not go on
 * and, unless the crew is mixed:
 *   what a member hears is committed: its partitions, its epoch, the new id of a static one
 *   who is heard in time stays, who is silent is out, who was replaced is fenced
 *   a generation is of those who came to it, and takes no commit before it is assigned
 *
 * life    crew_new -> crew_start, crew_crash, ... -> crew_free */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_CREW_H
#define FLOTILLA_TESTS_SIM_CLUSTER_FLOTILLA_CREW_H

#include "tests/sim/cluster/flotilla.h"

/* The last two are one static member, by its name, unless the crew is mixed: of classic ones who starts later
 * fences the other; a modern one gets the name when the other has left. */
enum { CREW = 4, CREW_PARTITIONS = 3 };
/* Its flotilla is to have offsets.topic.num.partitions=2 and group.consumer.session.timeout.ms=4s. */
enum { CREW_OFFSETS_PARTITIONS = 2 };

struct crew;

enum crew_protocol { CREW_CLASSIC, CREW_MODERN /* KIP-848 */, CREW_MIXED /* half of them each */ };
struct crew *crew_new(struct flotilla *f, const char *topic, enum crew_protocol protocol);
void crew_free(struct crew *c);

/* Now and then a member does what some client out there does: it is slow to come again, to assign or to let
 * go, and sends heartbeats meanwhile; it wants something else all of a sudden; as a leader it leaves somebody
 * out, or commits before it assigns; it says an epoch of long ago; it looks up positions for no reason. */
void crew_allow_whims(struct crew *c, bool are_allowed);

/* False: it runs already, or does not. */
bool crew_start(struct crew *c, int member);
bool crew_crash(struct crew *c, int member); /* without a word */
bool crew_leave(struct crew *c, int member);
bool crew_is_leaving(const struct crew *c, int member);   /* it waits for the answer */
bool crew_stall(struct crew *c, int member, uint64_t ms); /* it hangs, its connections stay */

/* n of the broker that coordinates the consumer group; 0: none. */
int crew_coordinator(const struct crew *c);
/* In the last generation each partition is somebody's who runs, and he commits. */
bool crew_is_at_work(struct crew *c);
/* For people: what each of them does. */
void crew_print(const struct crew *c);
uint64_t crew_commits(const struct crew *c);
uint64_t crew_generations(const struct crew *c); /* that somebody was assigned in */

#endif
