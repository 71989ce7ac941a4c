/* Short-lived topics, each with a group of the same name that has an offset and a setting. Both are
 * created, deleted and created again. This module checks invariant S4 (docs/development/simulation.md).
 *
 * All zeros has none. Every function but the last two runs the world. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SCRATCH_TOPICS_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SCRATCH_TOPICS_H

#include "tests/sim/cluster/two_clusters.h"

enum { SCRATCH_TOPICS = 3 };

struct scratch_topics {
    struct scratch_topic {
        char name[24];
        int64_t filled_ms; /* 0: it is deleted, or may be lost */
    } at[SCRATCH_TOPICS];
    uint32_t changes;
};

/* Deletes one topic, and usually its group. Usually it then creates both again. */
void scratch_topics_change(struct scratch_topics *s, struct served_cluster *c);
/* Those that were filled before `until_ms` must look the same to the clients of both clusters. */
void scratch_topics_compare(const struct scratch_topics *s, struct served_cluster *source,
                            struct served_cluster *copy, int64_t until_ms);
/* The operator has excluded it, so its name is not used again. False if it is no scratch topic. */
bool scratch_topics_give_up(struct scratch_topics *s, struct slice name);
/* After a failover. */
void scratch_topics_forget(struct scratch_topics *s);

#endif
