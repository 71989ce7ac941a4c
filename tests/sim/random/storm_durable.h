/* storm_durable -- what one replica says of its disk, against what a power loss would leave there (storm_disks.h),
 * and against what it had in its earlier lives. Most mistakes in the order of syncs do harm only with a crash in one
 * moment of thousands; here they show without it.
 *
 * owner   struct promises */
#ifndef FLOTILLA_TESTS_SIM_RANDOM_STORM_DURABLE_H
#define FLOTILLA_TESTS_SIM_RANDOM_STORM_DURABLE_H

#include "common/raft/replica.h"
#include "tests/sim/random/storm.h"

struct durable *durable_new(struct storm *s);
void durable_free(struct durable *d);
/* Whenever its process has run. It has a log. */
void durable_judge(struct durable *d, int node, struct replica *r,
                   const struct replica_facts *facts);
/* Of all living processes, now and then. */
void durable_judge_votes(struct durable *d);

#endif
