/* Checks the invariants of tiered storage that no client can see, in every broker and in the bucket:
 *
 * TS1. Every retained record is in the replicas' logs or in an object of the manifest.
 * TS3. Replicas at one index have the same manifest and local start offset.
 * TS5. After the faults end, no orphan stays, except those that a forced recovery left. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_TIERING_INSPECTOR_H
#define FLOTILLA_TESTS_SIM_CLUSTER_TIERING_INSPECTOR_H

#include "common/remote/remote_key.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/sim_bucket.h"

struct tiering_inspector;

/* Checks TS1 and TS3 every few milliseconds from now on. */
struct tiering_inspector *tiering_inspector_new(struct kafka *k, struct sim_bucket *bucket);
/* Call it before kafka_free. */
void tiering_inspector_free(struct tiering_inspector *in);
/* For tests that remove objects themselves. */
void tiering_inspector_allow_missing_objects(struct tiering_inspector *in);
/* TS5. Runs the world until the keys that are orphans now have gone, and fails after max_ms. Returns
 * their number. */
size_t tiering_inspector_await_cleanup(struct tiering_inspector *in, uint64_t max_ms);

#endif
