/* reassignment -- other brokers for a partition's replicas, whoever asks for it: the `flotilla` command
 * (admin_partition) or Kafka's tools (alter_partition_reassignments). */
#ifndef FLOTILLA_CONTROLLER_API_REASSIGNMENT_H
#define FLOTILLA_CONTROLLER_API_REASSIGNMENT_H

#include "controller/context/context.h"
#include "controller/plan/placement.h"
#include "controller/state/query.h"

/* All brokers there are, as query_placement has them: once for all partitions, as it counts what each has. */
struct reassignment_brokers {
    struct placement_broker *at;
    size_t n;
};

/* Fills the command. `brokers` in order of preference; borrowed until the command is started. */
enum placement_error reassignment_command(const struct reassignment_brokers *known,
                                          const struct topic_row *topic, int32_t partition,
                                          const struct int32_array *brokers,
                                          struct metadata_command *out, struct err *why);

/* How far a partition's replicas are from where they should be. A replica that is made anew on its own
 * broker is no reassignment. */
struct reassignment {
    int32_t adding[PLAN_REPLICAS_MAX];
    size_t adding_n;
    int32_t removing[PLAN_REPLICAS_MAX];
    size_t removing_n;
    int32_t before[PLAN_REPLICAS_MAX]; /* who votes: at first, where they were */
    size_t before_n;
};
/* False: none is under way. */
bool reassignment_find(const struct wanted_partition *p, struct reassignment *out);

#endif
