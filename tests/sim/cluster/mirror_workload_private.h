/* What mirror_workload.c shares with its clients in mirror_clients.c. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_MIRROR_WORKLOAD_PRIVATE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_MIRROR_WORKLOAD_PRIVATE_H

#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/mirror_workload.h"

enum { DURABLE_PARTITIONS = 2 };

/* The first letter of a value says which kind of producer wrote it. */
enum { VALUE_PLAIN = 'p', VALUE_TRANSACTIONAL = 't', VALUE_LOCAL = 'l' };

/* The metadata of a committed offset says where it was committed. */
#define COMMITTED_AT_SOURCE "source"
#define COMMITTED_AT_SOURCE_LATE "late" /* after the takeover */
#define COMMITTED_AT_TARGET "target"

struct client_step;

/* It sends one request at a time, and repeats a failed one at the next broker. */
struct mirror_client {
    struct mirror_workload *w;
    struct kafka *k; /* of the cluster that it uses now */
    const struct client_step *step;
    struct kafka_request request;
    size_t broker;
    bool is_stopped, has_failed;
    const char *topic, *id; /* the id of its group or transactions */
    int32_t partition;
    /* Of a producer. */
    struct record_batch_options producer;
    uint32_t sent_n;
    int64_t batch_time_ms;
    int64_t first_acked_offset; /* -1: none */
    /* Of a reader or a group. */
    struct consumed_log logs[DURABLE_PARTITIONS];
    bool wants_to_move, has_moved;
};

struct mirror_workload {
    struct served_cluster *source, *target;
    struct kafka *source_client, *target_client;
    struct mirror_client writers[DURABLE_PARTITIONS + 2]; /* at the source */
    struct mirror_client local_writers[DURABLE_PARTITIONS], readers[DURABLE_PARTITIONS];
    struct mirror_client groups[MIRROR_GROUPS];
    uint32_t decided_n; /* transactions whose EndTxn has been sent */
    bool are_writers_stopping, may_have_failed_over, may_diverge;
    struct env_timer inspection;
    int64_t highest_ends[DURABLE_PARTITIONS]; /* of any replica at the target */
    int64_t fragile_copied_end;               /* the highest high watermark at the target */
    int64_t fragile_intact_end; /* with may_diverge: no recovery has lost a record below it */
    bool may_have_recopied;
    struct mirror_tally tally;
};

void mirror_clients_start(struct mirror_workload *w);
/* Runs the world. */
void mirror_clients_stop(struct mirror_workload *w);
/* Checks M2 and M3 for a durable partition of the target, from that record on. */
void mirror_check_served(const struct mirror_workload *w, const struct consumed_log *log,
                         size_t first);
/* Checks M3 for a write that the target has just acknowledged. */
void mirror_check_accepted(const struct mirror_client *c, int64_t offset);

static inline bool is_committed_transaction(uint32_t number)
{
    return number % 3 != 1;
}

#endif
