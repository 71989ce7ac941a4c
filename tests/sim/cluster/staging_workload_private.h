/* What the producers (staging_workload.c) share with the checks (staging_judge.c). */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_STAGING_WORKLOAD_PRIVATE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_STAGING_WORKLOAD_PRIVATE_H

#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/sim/cluster/staging_workload.h"

enum {
    STAGING_PARTITIONS = 2,
    STAGING_CHECKS_MAX = 3,
    STAGING_MESSAGES_MAX = 8192, /* of one partition */
    STAGING_BATCH_MAX = 8,
    STAGING_FAR_MS = 1800000, /* longer than any run, with its clock jumps */
};

/* What a producer knows of the first decision about a message. */
enum staged_fate {
    FATE_UNDECIDED,
    FATE_COMMITTED,
    FATE_CANCELED,
    FATE_TOO_LATE, /* a cancellation was reported as unchanged */
    FATE_UNKNOWN,  /* the response to a cancellation was lost */
};

/* Its value is its number in the producer's array. */
struct staged_message {
    bool is_half;
    int64_t offset;
    int64_t due_ms; /* 0 if the producer was not told the append time */
    enum staged_fate fate;
};

/* One record of the batch in flight. */
struct staged_step {
    uint32_t message;
    enum staged_fate decides; /* UNDECIDED: the record is the message itself */
    int64_t delay_ms, at_ms;  /* -1: no such header */
};

struct staging_producer {
    struct staging_workload *w;
    struct kafka_finder at;
    struct kafka_request request;
    struct env_timer timer;
    int64_t producer_id;
    int32_t sequence;
    struct staged_message messages[STAGING_MESSAGES_MAX];
    uint32_t messages_n; /* acknowledged */
    struct staged_step steps[STAGING_BATCH_MAX];
    uint32_t steps_n;
    uint32_t canceling; /* the message of the StagedMessages request in flight */
};

struct state_memo;

struct staging_workload {
    struct flotilla *f;
    struct kafka *k;
    const int *ignored_node;
    struct staging_producer producers[STAGING_PARTITIONS];
    bool is_stopped;
    struct env_timer clock_timer, inspection_timer;
    struct state_memo *memos;
    struct staging_tally tally;
};

/* Q9, from now on. */
void staging_inspection_start(struct staging_workload *w);
void staging_inspection_stop(struct staging_workload *w);

#endif
