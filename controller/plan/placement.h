/* placement -- on which brokers a partition's replicas go: online brokers first, then different machines, then different racks,
 * then room, then the fewest replicas of the same topic, then the fewest in all. The first one is the preferred leader; leaders are
 * spread in the same way, so that a new or emptied broker does not take a whole topic's traffic.
 * Pure: values in, values out; ties go to the lower node id, so the same input gives the same
 * placement everywhere. */
#ifndef FLOTILLA_CONTROLLER_PLAN_PLACEMENT_H
#define FLOTILLA_CONTROLLER_PLAN_PLACEMENT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/limits.h"

/* Replication "as many as make sense": the largest odd number up to min(3, brokers), raised as
 * brokers join. */
#define REPLICATION_WISH (-1)
/* What the wish is raised to when there are brokers enough. */
#define REPLICATION_WISH_FULL 3

struct placement_broker {
    int32_t node_id;
    const char *rack;  /* "" = it said none: then each such broker counts as a rack of its own */
    int32_t machine;   /* equal for the brokers of one machine, which are in one rack; 0: its own */
    bool usable;       /* may be given new replicas */
    uint32_t replicas; /* that it hosts or will; counted on by every placement */
    uint32_t leaders;  /* partitions that prefer it; likewise */
    bool is_disk_low;
    uint32_t topic_replicas, topic_leaders; /* the same two counts, of the topic being placed */
    bool is_closed;  /* it is being decommissioned, and therefore not usable */
    bool is_held;    /* it awaits replacement */
    bool is_offline; /* it gets a replica only if the other usable brokers are too few */
};

struct placement {
    int32_t brokers[LIMIT_REPLICATION]; /* [0] = preferred leader */
    size_t n;
};

bool placement_has(const struct placement *p, int32_t node_id);

/* How much two replicas on different brokers are in each other's way. One shared machine outweighs
 * any number of shared racks. */
enum { PLACEMENT_CROWD_RACK = 1, PLACEMENT_CROWD_MACHINE = 2 * LIMIT_REPLICATION };

/* Kafka's error codes; *why has the text when it is not PLACEMENT_OK. */
enum placement_error {
    PLACEMENT_OK = 0,
    PLACEMENT_INVALID_PARTITIONS = 37,
    PLACEMENT_INVALID_REPLICATION = 38,
    PLACEMENT_INVALID_ASSIGNMENT = 39,
};

/* How many replicas `wish` (-1, 1..5) means with this many brokers: 0 only if -1 and no broker. */
int placement_replication(int wish, size_t brokers_usable);
size_t placement_usable(const struct placement_broker *brokers, size_t n);
/* Can a topic be created so? */
enum placement_error placement_check(int partitions, int wish, size_t brokers_usable,
                                     struct err *why);
/* Whether enough usable brokers are online for a majority of a new partition's replicas. */
bool placement_has_majority(const struct placement_broker *brokers, size_t n, int wish,
                            struct err *why);
/* An assignment made by a person: known brokers, no duplicates, 1..5. */
enum placement_error placement_check_assignment(const int32_t *assigned, size_t assigned_n,
                                                const struct placement_broker *brokers, size_t n,
                                                struct err *why);

/* The following calls of placement_choose are for another topic. */
void placement_begin_topic(struct placement_broker *brokers, size_t n);
/* Counts a partition that the topic already has. */
void placement_count_in_topic(struct placement_broker *brokers, size_t n,
                              const struct placement *p);
/* One new partition with `replication` replicas; there are usable brokers enough (placement_check).
 * Counts on in `brokers`. */
void placement_choose(struct placement_broker *brokers, size_t n, int replication,
                      struct placement *out);
/* More replicas for a partition that stands on `out` already: its first ones and their order stay.
 * Stops short when brokers run out. */
void placement_extend(struct placement_broker *brokers, size_t n, int replication,
                      struct placement *out);

#endif
