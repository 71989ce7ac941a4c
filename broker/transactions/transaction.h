/* The state machine of one transactional id, for the classic protocol and for that of KIP-890.
 *
 * The state is a struct transaction_value, which is also the record that stores it. Everything here
 * is pure: a decision says what to write and what to answer, and transaction_driver.c carries it out.
 *
 * A producer is known by its producer id and epoch. After a bump, `previous_producer_id` and
 * `previous_epoch` identify the producer that may not have heard of the bump, so that it can retry.
 * The previous epoch is forgotten when another producer takes the id or a transaction begins. */
#ifndef FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_H
#define FLOTILLA_BROKER_TRANSACTIONS_TRANSACTION_H

#include "proto/gen/transaction_value.h"
#include "proto/kafka_error.h"

/* Kafka's numbers, which are stored. */
enum transaction_state {
    TRANSACTION_EMPTY,
    TRANSACTION_ONGOING,
    TRANSACTION_PREPARE_COMMIT,
    TRANSACTION_PREPARE_ABORT,
    TRANSACTION_COMPLETE_COMMIT,
    TRANSACTION_COMPLETE_ABORT,
    TRANSACTION_STATES
};

/* What ended the last transaction. The numbers are stored. */
enum transaction_cause {
    TRANSACTION_ENDED_BY_CLIENT,
    TRANSACTION_ENDED_BY_TIMEOUT,
    TRANSACTION_ENDED_BY_INIT,
};

/* Only markers carry this epoch. A producer whose epoch reaches it gets a new producer id. */
enum { TRANSACTION_EPOCH_EXHAUSTED = INT16_MAX };

enum transaction_event_kind {
    TRANSACTION_EVENT_INIT,    /* InitProducerId */
    TRANSACTION_EVENT_ENROL,   /* add partitions, and begin a transaction if none is open */
    TRANSACTION_EVENT_VERIFY,  /* are these partitions in the open transaction? */
    TRANSACTION_EVENT_END,     /* EndTxn */
    TRANSACTION_EVENT_TIMEOUT, /* the open transaction has timed out */
    TRANSACTION_EVENT_MARKED,  /* all markers have committed */
};

struct transaction_event {
    enum transaction_event_kind kind;
    int64_t producer_id; /* INIT: -1 from a new producer */
    int16_t producer_epoch;
    int32_t timeout_ms;                    /* INIT */
    int64_t abort_start_time_ms;           /* INIT: 0, or the only transaction that it may abort */
    struct transaction_topic_array topics; /* ENROL, VERIFY: after transaction_topics_normalize */
    uint64_t metadata_version;             /* ENROL: by then, all of `topics` had been created */
    bool is_commit;                        /* END */
    bool is_kip890; /* ENROL, END: the request's version is of that protocol */
};

struct transaction_result {
    enum kafka_error error; /* a wrong epoch is always PRODUCER_FENCED */
    int64_t producer_id;    /* with the epoch: the identity to use from now on */
    int16_t producer_epoch;
    int64_t number; /* of the open or last transaction */
};

enum transaction_action {
    TRANSACTION_ANSWER,           /* the state stays as it is */
    TRANSACTION_WRITE,            /* commit `next`, then answer */
    TRANSACTION_WRITE_AND_REPEAT, /* commit `next`, then decide the event again */
    TRANSACTION_WAIT,             /* decide again when the markers have committed */
    TRANSACTION_NEED_PRODUCER_ID, /* decide again with an unused producer id */
};

struct transaction_decision {
    enum transaction_action action;
    struct transaction_result result;
    struct transaction_value next; /* points into the old value, the event and the arena */
    bool has_used_producer_id;
};

struct transaction_inputs {
    int64_t now_ms;             /* wall clock */
    int64_t unused_producer_id; /* -1: none is at hand */
    struct arena *arena;        /* without a limit */
    int64_t
        producer_id_min; /* a lower id is from an earlier release, and other clusters have it too */
};

/* `current` is NULL for an unknown transactional id. */
struct transaction_decision transaction_decide(const struct transaction_value *current,
                                               const struct transaction_event *event,
                                               const struct transaction_inputs *inputs);

/* Kafka's name, such as "PrepareCommit". */
const char *transaction_state_name(enum transaction_state state);
/* PrepareCommit or PrepareAbort. */
bool transaction_is_prepared(const struct transaction_value *v);
/* Ongoing or prepared. */
bool transaction_is_active(const struct transaction_value *v);
/* PrepareCommit or CompleteCommit. */
bool transaction_is_committed(const struct transaction_value *v);
/* Between zero and the full timeout, however the clocks of two coordinators differ. */
uint64_t transaction_time_left_ms(const struct transaction_value *v, int64_t now_ms);

#endif
