/* The planner's working copy of the cluster, in which it tries moves. Brokers and partitions are
 * named by their index in struct balance. Private to balance*.c. */
#ifndef FLOTILLA_CONTROLLER_PLAN_BALANCE_MODEL_H
#define FLOTILLA_CONTROLLER_PLAN_BALANCE_MODEL_H

#include "controller/plan/balance.h"

enum {
    MODEL_NONE = -1,
    /* Candidates that are compared for one move. More would rarely find a better one. */
    MODEL_SAMPLE = 64,
};

struct model_broker {
    int rack;
    struct balance_load load;
    uint64_t room_bytes;
    /* The partitions that it has or once had. Searches resume at the cursor. */
    uint32_t *partitions;
    size_t partitions_n, partitions_capacity, cursor;
};

struct model_topic_load {
    int32_t replicas, leaders;
};

struct model {
    struct balance *plan;
    struct model_broker *brokers;
    struct placement *placements; /* of broker indexes */
    int *open;                    /* the open brokers */
    size_t open_n;
    /* By topic and broker. In a very large cluster pairs share a slot, which only blurs a preference. */
    struct model_topic_load *topic_loads;
    size_t topic_loads_n;
    bool knows_capacities;                   /* of all open brokers */
    uint64_t open_traffic[BALANCE_MEASURES]; /* the sum over the open brokers */
    uint64_t steps;
};

void model_init(struct model *m, struct balance *plan);
/* Writes the results into the plan, except is_partial, and frees the rest. */
void model_finish(struct model *m);

/* The planner runs on the event loop, so its searches are bounded. */
bool model_has_budget(const struct model *m);
/* The next partition in the broker's list, which wraps around; MODEL_NONE if it has left since. */
int model_next_partition(struct model *m, int broker);
struct model_topic_load *model_topic_load(const struct model *m, int partition, int broker);
uint64_t model_size(const struct model *m, int partition);
/* What the partition's replica on `broker` adds to that broker's traffic. */
uint64_t model_traffic(const struct model *m, int partition, int broker,
                       enum balance_measure measure);
/* The crowd (crowd.h) between `broker` and the partition's replicas, not counting one
 * on `except`. */
int model_crowd(const struct model *m, int partition, int broker, int except);
/* The broker is open, has room and has no replica of the partition. */
bool model_can_add(const struct model *m, int partition, int broker);
/* The same for `to`, and the move does not make the spread over machines and racks worse. */
bool model_can_move(const struct model *m, int partition, int from, int to);

/* Replaces the replica on `from` with one on `to`. Either may be MODEL_NONE. */
void model_move(struct model *m, int partition, int from, int to, enum balance_reason reason);
/* Makes one of the partition's replicas its preferred leader. */
void model_prefer(struct model *m, int partition, int broker, enum balance_reason reason);
/* Sorts `open` into ascending order. */
void model_sort_open(struct model *m, double (*key)(const struct model *m, int broker));

/* Steps 4 to 7 of balance.h. */
void balance_counts(struct model *m);
void balance_disks(struct model *m);
void balance_leaders(struct model *m);
void balance_traffic(struct model *m);
/* Whether step 7 might undo this move. */
bool balance_traffic_objects(const struct model *m, int partition, int from, int to);

#endif
