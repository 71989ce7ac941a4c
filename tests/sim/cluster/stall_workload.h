/* Producers with librdkafka's defaults, which have no producer id, write while one broker at a time
 * stalls for a few seconds or hands its partitions over. The invariants:
 *
 * ST1  No record is doubled: a log has exactly as many records as the brokers have acknowledged. The
 *      producers repeat every other request, so any further record would be stored twice.
 * ST2  Writing goes on afterwards.
 *
 * A crash excuses a doubled record, so no other fault may happen meanwhile. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_STALL_WORKLOAD_H
#define FLOTILLA_TESTS_SIM_CLUSTER_STALL_WORKLOAD_H

#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

#define STALL_TOPIC "stalled"

/* What happens to the leader of the first partition. */
enum stall_kind {
    STALL_PROCESS,   /* its event loop is blocked */
    STALL_NETWORK,   /* all its packets are delayed */
    STALL_RESPONSES, /* it reaches the other brokers, but does not hear them */
    STALL_DISK,      /* its syncs hang, often for so long that it hands over */
    STALL_RESTART,   /* it stops cleanly, and starts again */
    STALL_RESPONSES_AND_RESTART,
    STALL_MOVE, /* the partition gets another leader, and other replicas if there are spare brokers */
    STALL_FOLLOWERS, /* the event loops of all other brokers are blocked */
    STALL_KINDS
};

struct stall_workload;

/* Creates STALL_TOPIC, and begins to write. All three functions run the world. */
struct stall_workload *stall_workload_new(struct kafka *k, struct sysadmin *admin,
                                          int16_t replication);
/* Returns when the cluster has recovered. */
void stall_workload_stall(struct stall_workload *w, enum stall_kind kind);
/* Aborts if an invariant is broken. The topic stays. */
void stall_workload_end(struct stall_workload *take_w);

#endif
