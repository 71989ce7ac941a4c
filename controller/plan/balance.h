/* Plans where replicas should move. Pure: the same input gives the same plan.
 *
 * The planner pursues its goals in this order:
 *
 * 1. Give each partition the requested number of replicas.
 * 2. Move all replicas off the brokers that are drained.
 * 3. With evens_out: spread each partition over as many machines and racks as possible,
 * 4. bring the open brokers' replica counts within one of each other,
 * 5. exchange large replicas for small ones until disk use differs by at most a tenth,
 * 6. bring their counts of preferred leaders within one, which copies nothing,
 * 7. and exchange busy partitions for quiet ones until the traffic is even: leaderships first, and
 *    replicas only for lasting traffic. That keeps both counts.
 *
 * Steps 3 to 7 never make a partition's spread over machines and racks worse, so machines or racks of
 * unequal size can keep the counts apart. Step 4 always moves from the fullest broker to the
 * emptiest, which takes the fewest moves unless racks or free space forbid that pair. */
#ifndef FLOTILLA_CONTROLLER_PLAN_BALANCE_H
#define FLOTILLA_CONTROLLER_PLAN_BALANCE_H

#include "controller/plan/placement.h"

enum balance_role {
    BALANCE_OPEN,    /* gives and receives replicas */
    BALANCE_FROZEN,  /* keeps what it has and receives nothing */
    BALANCE_DRAINED, /* gives all of its replicas away */
};

/* Measures of traffic, in bytes per second. "Recently" is the last minute, and "lastingly" the lowest
 * of the last five minutes. */
enum balance_measure {
    BALANCE_SERVED_RECENTLY, /* written and read by clients; it weighs on the preferred leader */
    BALANCE_SERVED_LASTINGLY,
    BALANCE_WRITTEN_LASTINGLY, /* it weighs on every replica */
    BALANCE_MEASURES,
};

struct balance_load {
    uint32_t replicas, leaders;
    uint64_t bytes;
    uint64_t traffic[BALANCE_MEASURES];
};

struct balance_broker {
    int32_t node_id;
    const char *rack; /* "": a rack of its own */
    int32_t machine;  /* as in struct placement_broker */
    enum balance_role role;
    bool is_offline;
    uint64_t capacity_bytes; /* of its disk; 0: unknown */
    uint64_t room_bytes;     /* that the plan may add to it; 0: it receives nothing */
    /* results */
    struct balance_load before, after;
};

enum balance_reason {
    BALANCE_UNCHANGED,
    BALANCE_REPLICATION,
    BALANCE_DRAIN,
    BALANCE_EVENNESS,
    BALANCE_TRAFFIC,
};

struct balance_partition {
    uint32_t topic; /* topics are numbered from 0 */
    uint64_t size_bytes;
    uint64_t traffic[BALANCE_MEASURES];
    uint8_t replication; /* requested; 0: as it is */
    struct placement from;
    /* results */
    struct placement to;
    enum balance_reason reason; /* the first goal that changed it */
    int32_t drained_broker;     /* with BALANCE_DRAIN */
    /* A frozen broker that steps 1 and 2 wait for, to keep the quorum spread; or NULL. */
    const struct balance_broker *awaited;
};

struct balance {
    struct balance_broker *brokers; /* by node id; every broker that a partition names */
    size_t brokers_n;
    struct balance_partition *partitions;
    size_t partitions_n;
    bool evens_out;
    /* Smaller differences in disk use are left alone. 0 skips step 5. */
    uint64_t disk_tolerance_bytes;
    /* A broker may exceed the mean traffic by this many bytes per second. 0 skips step 7. */
    uint64_t traffic_tolerance;
    /* result: the planner ran out of its work budget. Planning again later continues. */
    bool is_partial;
};

void balance_plan(struct balance *b);

/* How many replicas the partition's move creates. */
size_t balance_copies(const struct balance_partition *p);

#endif
