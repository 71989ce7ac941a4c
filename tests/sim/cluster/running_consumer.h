/* The only member of a consumer group (KIP-848), which reads partition 0 of a topic in the background and
 * commits after each Fetch. Like a real consumer, it keeps its position until it is fenced, then resumes
 * at the committed offset, and goes to the end if that is absent or out of range. Only its very first
 * start is at offset 0. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_RUNNING_CONSUMER_H
#define FLOTILLA_TESTS_SIM_CLUSTER_RUNNING_CONSUMER_H

#include "tests/sim/cluster/consumed_log.h"

struct running_consumer;

/* The names must outlive it. */
struct running_consumer *running_consumer_new(struct flotilla *f, const char *group,
                                              const char *topic);
/* Runs the world for a moment. */
void running_consumer_free(struct running_consumer *c);
/* A paused consumer sends nothing, and keeps its position. */
void running_consumer_set_paused(struct running_consumer *c, bool is_paused);
/* Everything that it has processed, with repetitions. */
const struct consumed_log *running_consumer_log(const struct running_consumer *c);

#endif
