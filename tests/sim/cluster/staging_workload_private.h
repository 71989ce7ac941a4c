/* What the files of the staging workload have in common. */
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
    FATE_ABORTED,  /* with its transaction */
    FATE_TOO_LATE, /* a cancellation was reported as unchanged */
    FATE_UNKNOWN,  /* the response to a cancellation was lost, or it raced with a commit */
};

/* Its value is its number in the producer's array. */
struct staged_message {
    bool is_half;
    int64_t offset;
    int64_t due_ms; /* 0 if the producer was not told the append time */
    enum staged_fate fate;
    uint64_t decided_below; /* a half message's decision is in effect at this offset; 0: unknown */
    bool has_outlived_decision; /* a replica beyond that offset still had it pending */
    bool has_refused_commit;
    bool has_acknowledged_commit; /* outside a transaction, or in one that has committed */
    bool has_lone_commit;         /* such a commit was the only record of a plain batch */
};

/* One record of the batch in flight. */
struct staged_step {
    uint32_t message;
    enum staged_fate decides; /* UNDECIDED: the record is the message itself */
    int64_t delay_ms, at_ms;  /* -1: no such header */
};

/* The phases of a transactional batch, in order. */
enum staged_phase {
    PHASE_FIND_COORDINATOR, /* only creates the coordinator's topic */
    PHASE_INIT,
    PHASE_PRODUCE,
    PHASE_END,
    PHASE_AWAIT_MARKER, /* InitProducerId succeeds only when the marker is in the log */
};

struct staged_transaction {
    bool is_active; /* the batch in flight belongs to it */
    bool is_commit;
    enum staged_phase phase;
    char id[24];
    int64_t producer_id;
    int16_t epoch;
    size_t coordinator; /* the broker to try next */
};

struct staging_producer {
    struct staging_workload *w;
    struct kafka_finder at;
    struct kafka_request request, rival_request;
    struct env_timer timer;
    int64_t producer_id;
    int32_t sequence;
    struct staged_message messages[STAGING_MESSAGES_MAX];
    uint32_t messages_n; /* acknowledged */
    struct staged_step steps[STAGING_BATCH_MAX];
    uint32_t steps_n;
    /* A plain batch that decides about one of those steps while their transaction is open. */
    struct staged_step early_steps[2];
    uint32_t early_steps_n;
    int64_t base_offset, append_time_ms; /* of those steps, once Produce has succeeded */
    struct staged_transaction transaction;
    uint64_t remembered_offset; /* the endings of half messages are kept from here on; 0: unknown */
    uint32_t canceling;         /* the message of the StagedMessages request in flight */
};

struct state_memo;

struct staging_workload {
    struct flotilla *f;
    struct kafka *k;
    struct staging_producer producers[STAGING_PARTITIONS];
    bool is_stopped;
    struct env_timer clock_timer, inspection_timer;
    struct state_memo *memos;
    struct staging_tally tally;
};

/* The request to the transaction coordinator for the present phase, which is not PHASE_PRODUCE. */
void staged_transaction_begin_request(const struct staged_transaction *t, struct kafka *k,
                                      struct kafka_request *r, struct writer *w);
/* Moves to the next phase, or returns false if the request has to be repeated. */
bool staged_transaction_take_response(struct staged_transaction *t, struct kafka_request *r,
                                      enum status result, struct reader *body);

/* Q9, from now on. */
void staging_inspection_start(struct staging_workload *w);
void staging_inspection_stop(struct staging_workload *w);

#endif
