/* Verifies for a partition leader that its partition is in a producer's open transaction:
 *
 * 1. The leader's side calls the leader of the id's partition of __transaction_state.
 * 2. The coordinator's side turns the call into a request, which enrols the partition if it may.
 * 3. The reply carries the transaction's number, or the reason why there is none.
 *
 * A coordinator that is busy or has moved asks for a retry. If none succeeds in time, the verdict is
 * TXN_UNAVAILABLE, which clients retry. */
#include <stdlib.h>

#include "broker/transactions/transaction_coordinator_impl.h"
#include "common/base/assert.h"
#include "proto/gen/transaction_calls.h"

enum { VERIFY_TIMEOUT_MS = 3000 };

/* ---- the partition leader's side ---- */

struct verify_call {
    struct txn_verification *verification;
    struct leader_call call;
    bool is_called; /* otherwise `answer` will deliver `verdict` */
    enum txn_verdict verdict;
    struct env_deferred answer;
};

static void finish(struct verify_call *c, enum txn_verdict verdict, int64_t number)
{
    struct txn_verification *v = c->verification;
    free(c);
    v->cb(v, verdict, number);
}

static void on_answer(struct env_deferred *d)
{
    struct verify_call *c = CONTAINER_OF(d, struct verify_call, answer);
    finish(c, c->verdict, 0);
}

static enum txn_verdict verdict_of(enum kafka_error error)
{
    switch (error) {
    case KAFKA_NONE: return TXN_VERIFIED;
    case KAFKA_INVALID_TXN_STATE: return TXN_NOT_ENROLLED;
    case KAFKA_PRODUCER_FENCED: return TXN_FENCED;
    case KAFKA_INVALID_PRODUCER_ID_MAPPING: return TXN_UNKNOWN_PRODUCER;
    default: return TXN_UNAVAILABLE;
    }
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct transaction_verify_reply reply = { 0 };
    enum txn_verdict verdict = verdict_of(error);
    if (verdict == TXN_VERIFIED) {
        struct reader r = reader_of(body);
        transaction_verify_reply_decode(&r, 0, NULL, &reply);
        if (!reader_ok(&r)) verdict = TXN_UNAVAILABLE;
    }
    finish(CONTAINER_OF(call, struct verify_call, call), verdict, reply.number);
}

static struct buf *encode_call(const struct txn_verification *v, uint64_t metadata_version)
{
    struct transaction_verify_call call = { .transactional_id = v->transactional_id,
                                            .producer_id = v->producer_id,
                                            .producer_epoch = v->producer_epoch,
                                            .may_enrol = v->may_enrol,
                                            .topic = v->topic,
                                            .topic_id = v->topic_id,
                                            .partition = v->partition,
                                            .metadata_version = metadata_version };
    struct writer w;
    writer_init(&w, NULL);
    transaction_verify_call_encode(&w, 0, &call);
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    return body;
}

static void verifier_start(struct txn_verifier *verifier, struct txn_verification *v)
{
    struct transaction_coordinator *coordinator =
        CONTAINER_OF(verifier, struct transaction_coordinator, verifier);
    const struct cluster_topic *topic = coordinator_topic_metadata(&coordinator->topic);
    struct verify_call *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->verification = v;
    v->verifier_state = c;
    if (v->transactional_id.n == 0 || topic == NULL) {
        c->verdict = v->transactional_id.n == 0 ? TXN_UNKNOWN_PRODUCER : TXN_UNAVAILABLE;
        env_defer(coordinator->opts.env, &c->answer, on_answer);
        return;
    }
    c->is_called = true;
    c->call = (struct leader_call){
        .kind = LEADER_CALL_TRANSACTION_VERIFY,
        .topic_id = topic->topic_id,
        .partition = coordinator_partition(v->transactional_id, (int32_t)topic->partitions_n),
        .timeout_ms = VERIFY_TIMEOUT_MS,
        .cb = on_reply,
    };
    leader_call_start(coordinator->opts.channel, &c->call,
                      encode_call(v, cluster_version(coordinator->opts.cluster)));
}

static void verifier_cancel(struct txn_verifier *verifier, struct txn_verification *v)
{
    struct verify_call *c = v->verifier_state;
    if (c->is_called) leader_call_cancel(&c->call);
    env_defer_cancel(&c->answer);
    free(c);
}

/* ---- the coordinator's side ---- */

struct verify_request {
    struct transaction_request request;
    struct leader_caller caller;
    struct buf *body; /* that `call` points into */
    struct transaction_verify_call call;
    struct transaction_topic topic;
};

static void reply_and_free(struct verify_request *v, const struct transaction_result *result)
{
    struct writer w;
    writer_init(&w, NULL);
    transaction_verify_reply_encode(&w, 0, &(struct transaction_verify_reply){ result->number });
    bool is_final = verdict_of(result->error) != TXN_UNAVAILABLE;
    leader_reply(v->caller, is_final ? result->error : LEADER_REPLY_RETRY, writer_finish_buf(&w));
    buf_unref(v->body);
    free(v);
}

static void on_decided(struct transaction_request *r)
{
    reply_and_free(CONTAINER_OF(r, struct verify_request, request), &r->result);
}

static void serve_verify(void *owner, struct partition *p, struct slice body,
                         struct leader_caller caller)
{
    struct transaction_coordinator *coordinator = owner;
    struct verify_request *v = calloc(1, sizeof *v);
    ASSERT(v != NULL);
    v->caller = caller;
    v->body = buf_copy(coordinator->opts.account, body);
    struct reader r = reader_of(buf_slice(v->body));
    transaction_verify_call_decode(&r, 0, NULL, &v->call);
    if (!reader_ok(&r)) {
        reply_and_free(v, &(struct transaction_result){ .error = KAFKA_INVALID_REQUEST });
        return;
    }
    v->topic = (struct transaction_topic){ .name = v->call.topic,
                                           .topic_id = v->call.topic_id,
                                           .partitions = { .at = &v->call.partition, .n = 1 } };
    v->request.transactional_id = v->call.transactional_id;
    v->request.event = (struct transaction_event){
        .kind = v->call.may_enrol ? TRANSACTION_EVENT_ENROL : TRANSACTION_EVENT_VERIFY,
        .producer_id = v->call.producer_id,
        .producer_epoch = v->call.producer_epoch,
        .topics = { .at = &v->topic, .n = 1 },
        .metadata_version = v->call.metadata_version,
        .is_kip890 = v->call.may_enrol,
    };
    v->request.cb = on_decided;
    transaction_request_start(coordinator, &v->request);
}

void transaction_verifier_open(struct transaction_coordinator *c)
{
    c->verifier = (struct txn_verifier){ .start = verifier_start, .cancel = verifier_cancel };
    leader_channel_serve(c->opts.channel, LEADER_CALL_TRANSACTION_VERIFY, serve_verify, c);
}
