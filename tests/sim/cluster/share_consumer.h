/* A member of a share group that reads partition 0 of one topic, and the group's operator. Each function
 * runs the world, tries the brokers in turn, and fails the test if none has succeeded after a minute.
 * The cluster must have __consumer_offsets. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SHARE_CONSUMER_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SHARE_CONSUMER_H

#include "tests/sim/cluster/two_clusters.h"

struct share_consumer {
    struct served_cluster *at;
    const char *group, *topic, *member;
    void (*process)(void *arg, const char *value); /* may be NULL */
    void *arg;
    bool rejects;      /* the records, where it would accept them */
    bool leaves_first; /* the first record that it gets stays unfinished */
};

/* Returns when the partition is assigned. The member sends no further heartbeats. */
void share_consumer_join(const struct share_consumer *c);
/* Processes and accepts the records that are available, in one session. Returns their number. */
uint32_t share_consumer_accept(const struct share_consumer *c, int32_t records_max);
void share_consumer_leave(const struct share_consumer *c);

/* -1 if there is none. */
int64_t share_consumer_start_offset(const struct share_consumer *c);
void share_consumer_reset(const struct share_consumer *c, int64_t start_offset);
void share_consumer_delete_offsets(const struct share_consumer *c);

#endif
