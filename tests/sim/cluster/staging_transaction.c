/* The requests of a staging producer to its transaction coordinator, in the protocol of KIP-890. The
 * transactions never time out, and no other producer has their id, so the producer is never fenced. */
#include "proto/gen/api.h"
#include "proto/gen/end_txn.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/init_producer_id.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/staging_workload_private.h"

enum { FIND_VERSION = 3, VERSION = 5, KEY_TYPE_TRANSACTION = 1, TIMEOUT_MS = 900000 };

void staged_transaction_begin_request(const struct staged_transaction *t, struct kafka *k,
                                      struct kafka_request *r, struct writer *w)
{
    struct slice id = slice_of_text(t->id);
    if (t->phase == PHASE_FIND_COORDINATOR) {
        struct find_coordinator_request q = { .key = id, .key_type = KEY_TYPE_TRANSACTION };
        kafka_begin_as(k, r, t->coordinator, API_FIND_COORDINATOR, FIND_VERSION, w);
        find_coordinator_request_encode(w, FIND_VERSION, &q);
    } else if (t->phase == PHASE_END) {
        struct end_txn_request q = { .transactional_id = id,
                                     .producer_id = t->producer_id,
                                     .producer_epoch = t->epoch,
                                     .committed = t->is_commit };
        kafka_begin_as(k, r, t->coordinator, API_END_TXN, VERSION, w);
        end_txn_request_encode(w, VERSION, &q);
    } else {
        /* It names its epoch, so that a delayed duplicate cannot fence a later one. */
        struct init_producer_id_request q = { .transactional_id = id,
                                              .transaction_timeout_ms = TIMEOUT_MS,
                                              .producer_id = t->producer_id,
                                              .producer_epoch = t->epoch };
        kafka_begin_as(k, r, t->coordinator, API_INIT_PRODUCER_ID, VERSION, w);
        init_producer_id_request_encode(w, VERSION, &q);
    }
}

static int16_t decode(struct staged_transaction *t, struct reader *body, struct arena *arena)
{
    if (t->phase == PHASE_FIND_COORDINATOR) {
        struct find_coordinator_response a;
        find_coordinator_response_decode(body, FIND_VERSION, arena, &a);
        return a.error_code;
    }
    if (t->phase == PHASE_END) {
        struct end_txn_response a;
        end_txn_response_decode(body, VERSION, arena, &a);
        if (a.error_code == KAFKA_NONE) t->epoch = a.producer_epoch;
        return a.error_code;
    }
    struct init_producer_id_response a;
    init_producer_id_response_decode(body, VERSION, arena, &a);
    if (a.error_code != KAFKA_NONE) return a.error_code;
    t->producer_id = a.producer_id;
    t->epoch = a.producer_epoch;
    return KAFKA_NONE;
}

bool staged_transaction_take_response(struct staged_transaction *t, struct kafka_request *r,
                                      enum status result, struct reader *body)
{
    int16_t error = KAFKA_REQUEST_TIMED_OUT;
    struct arena arena;
    arena_init(&arena, KIB(64));
    if (result == STATUS_OK) error = decode(t, body, &arena);
    arena_close(&arena);
    if (error == KAFKA_NONE) {
        t->is_active = t->phase != PHASE_AWAIT_MARKER;
        t->phase = t->is_active ? t->phase + 1 : PHASE_PRODUCE;
        return true;
    }
    if (!kafka_may_repeat_at_coordinator(error))
        kafka_fail(r->kafka, "transaction %s gets error %d in phase %d", t->id, error,
                   (int)t->phase);
    if (error != KAFKA_CONCURRENT_TRANSACTIONS)
        t->coordinator = (t->coordinator + 1) % r->kafka->brokers_n;
    return false;
}
