/* InitProducerId for idempotent producers: the next id of this broker's block. Needs no controller
 * while the block lasts. Whoever had an id gets a new one, as in Kafka. A transactional id is refused:
 * transactions are not served. */
#include <stdio.h>

#include "broker/context/context.h"
#include "broker/handlers/handlers.h"
#include "proto/gen/init_producer_id.h"
#include "proto/kafka_error_map.h"

enum { WAIT_MS = 10000 };

struct init_producer_id {
    struct request *request;
    struct producer_id_wait wait;
};

static void on_id(struct producer_id_wait *w, enum status result, int64_t producer_id);
static void on_gone(struct request *r);

static void answer(struct request *take_r, enum kafka_error error, int64_t producer_id)
{
    struct init_producer_id_response a;
    init_producer_id_response_init(&a);
    a.error_code = (int16_t)error;
    a.producer_id = error == KAFKA_NONE ? producer_id : -1;
    a.producer_epoch = error == KAFKA_NONE ? 0 : -1;
    struct writer w;
    request_count_error(take_r, a.error_code);
    request_begin_answer(take_r, &w);
    init_producer_id_response_encode(&w, request_version(take_r), &a);
    request_answer(take_r, &w);
}

void handle_init_producer_id(struct request *take_r)
{
    struct init_producer_id_request q;
    struct broker *b = broker_of(take_r);
    init_producer_id_request_decode(&take_r->body, request_version(take_r), &take_r->arena, &q);
    if (!reader_ok(&take_r->body)) {
        request_hang_up(take_r, "malformed InitProducerId request");
        return;
    }
    if (!slice_is_null(q.transactional_id)) {
        char escaped[TRACE_ESCAPED_SIZE], why[TRACE_ESCAPED_SIZE + 64];
        snprintf(why, sizeof why, "transactions are not supported (transactional id '%s')",
                 trace_escape(q.transactional_id, escaped));
        request_trace_refused(take_r, why);
        answer(take_r, KAFKA_INVALID_REQUEST, -1);
        return;
    }
    if ((q.producer_id < 0) != (q.producer_epoch < 0)) { /* half of who it was before */
        answer(take_r, KAFKA_INVALID_REQUEST, -1);
        return;
    }
    int64_t producer_id;
    if (producer_ids_next(agent_producer_ids(b->agent), &producer_id) == STATUS_OK) {
        answer(take_r, KAFKA_NONE, producer_id);
        return;
    }
    struct init_producer_id *i = arena_alloc(&take_r->arena, sizeof *i);
    i->request = take_r;
    i->wait = (struct producer_id_wait){ .cb = on_id, .timeout_ms = WAIT_MS };
    take_r->user = i;
    take_r->on_gone = on_gone;
    producer_ids_wait(agent_producer_ids(b->agent), &i->wait);
}

/* None within the time, or this broker ends: as in Kafka the client is told to ask again in the one way that
 * Java's understands before 3.4. Any other error ends its idempotent producer for good (KAFKA-14417). */
static void on_id(struct producer_id_wait *w, enum status result, int64_t producer_id)
{
    struct init_producer_id *i = CONTAINER_OF(w, struct init_producer_id, wait);
    answer(i->request, result == STATUS_OK ? KAFKA_NONE : KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
           producer_id);
}

static void on_gone(struct request *r)
{
    producer_ids_forget(&((struct init_producer_id *)r->user)->wait);
    request_drop(r);
}
