/* Verification: a transaction opens in a partition only if its coordinator will send the marker.
 *
 * 1. A transactional batch whose producer has no open transaction in that epoch, applied or in
 *    flight, leaves the partition's line for a queue of its producer. Later batches of that
 *    producer wait behind it, and other producers proceed.
 * 2. The leader asks the coordinator, which responds with the number of the ongoing transaction.
 * 3. The queue returns to the front of the line, and its first batch carries the number.
 * 4. That batch is appended only if its number is above that of every marker of the producer. The
 *    batches behind it then find the transaction open.
 *
 * The verdict applies only to the batch that asked. A batch that arrived later may belong to the
 * next transaction, so it asks again. If the coordinator is unavailable or a batch times out, the
 * whole queue fails with a retriable error, so that no batch overtakes another. Any change of
 * leadership fails all queues.
 *
 * Produce gets these errors for a transactional producer:
 *
 * - INVALID_TXN_STATE if the partition is not in an ongoing transaction, or
 *   TRANSACTION_ABORTABLE from version 11 on.
 * - INVALID_TXN_STATE for a plain batch inside its producer's open transaction.
 * - INVALID_PRODUCER_EPOCH if the epoch is old.
 * - INVALID_PRODUCER_ID_MAPPING if the producer id does not belong to the transactional id.
 * - TRANSACTIONAL_ID_AUTHORIZATION_FAILED if the request has no transactional id.
 * - OUT_OF_ORDER_SEQUENCE_NUMBER if a new epoch does not start at sequence 0.
 * - NOT_ENOUGH_REPLICAS, which clients retry, if the coordinator is unavailable, or the
 *   partition has 50,000 open transactions. */
#include <stdlib.h>
#include <string.h>

#include "broker/partition/partition_impl.h"
#include "common/base/assert.h"
#include "common/base/hash_table.h"

/* It exists only while an append waits in it, so the requests in flight bound the number of queues. */
struct verification_queue {
    struct partition *partition;
    struct txn_verifier *verifier;
    struct txn_verification verification;
    struct partition_append *asker; /* NULL: its client has gone */
    struct list appends;
    int64_t ended_number; /* of markers since the start; the producer table may evict them */
    UT_hash_handle hh;    /* partition.verifications, by producer id */
    uint8_t transactional_id[];
};

static struct verification_queue *queue_find(const struct partition *p, int64_t producer_id)
{
    struct verification_queue *q;
    HASH_FIND(hh, p->verifications, &producer_id, sizeof producer_id, q);
    return q;
}

static void queue_add(struct verification_queue *q, struct partition_append *a)
{
    list_remove(&a->node);
    list_push_back(&q->appends, &a->node);
    a->queue = q;
}

/* Frees the queue, and moves its appends to `out`, an empty list. */
static void queue_dissolve(struct verification_queue *take_q, struct list *out)
{
    LIST_FOR_EACH(node, &take_q->appends)
    LIST_ENTRY(node, struct partition_append, node)->queue = NULL;
    list_init(out);
    list_splice_back(out, &take_q->appends);
    HASH_DEL(take_q->partition->verifications, take_q);
    free(take_q);
}

static enum status refuse(struct partition_append *a, enum txn_verdict verdict)
{
    a->txn.verdict = verdict;
    /* The producer's next batches must not be taken for a gap in its sequence. */
    if (verdict == TXN_UNAVAILABLE) partition_found(a->partition);
    return STATUS_REFUSED;
}

static void fail_each(struct list *appends, enum status why)
{
    while (!list_is_empty(appends)) {
        struct partition_append *a = LIST_ENTRY(appends->next, struct partition_append, node);
        append_answer_later(a, why == STATUS_REFUSED ? refuse(a, TXN_UNAVAILABLE) : why);
    }
}

void verification_fail(struct verification_queue *take_q, enum status why)
{
    struct list appends;
    take_q->verifier->cancel(take_q->verifier, &take_q->verification);
    queue_dissolve(take_q, &appends);
    fail_each(&appends, why);
}

void verification_fail_all(struct partition *p, enum status why)
{
    struct verification_queue *q, *next;
    HASH_ITER(hh, p->verifications, q, next)
    verification_fail(q, why);
}

static void on_verdict(struct txn_verification *v, enum txn_verdict verdict, int64_t txn_number)
{
    struct verification_queue *q = CONTAINER_OF(v, struct verification_queue, verification);
    struct partition *p = q->partition;
    struct partition_append *asker = q->asker;
    struct list appends;
    if (verdict == TXN_VERIFIED && txn_number <= q->ended_number) verdict = TXN_NOT_ENROLLED;
    queue_dissolve(q, &appends);
    if (verdict == TXN_UNAVAILABLE) {
        fail_each(&appends, STATUS_REFUSED);
        return;
    }
    if (asker != NULL && verdict == TXN_VERIFIED)
        asker->txn.number = txn_number;
    else if (asker != NULL)
        append_answer_later(asker, refuse(asker, verdict));
    list_splice_back(&appends, &p->waiting);
    list_splice_back(&p->waiting, &appends);
    appends_drain(p);
}

static void verification_start(struct partition *p, struct partition_append *a)
{
    struct slice id = a->txn.transactional_id;
    struct verification_queue *q = calloc(1, sizeof *q + id.n);
    ASSERT(q != NULL && id.n > 0);
    memcpy(q->transactional_id, id.at, id.n);
    q->partition = p;
    q->verifier = a->txn.verifier;
    q->asker = a;
    q->verification = (struct txn_verification){
        .transactional_id = slice_of(q->transactional_id, id.n),
        .producer_id = a->view.producer_id,
        .producer_epoch = a->view.producer_epoch,
        .topic = slice_of_text(p->spec.topic),
        .topic_id = p->spec.id.topic_id,
        .partition = p->spec.id.partition,
        .may_enrol = a->txn.may_enrol,
        .cb = on_verdict,
    };
    list_init(&q->appends);
    HASH_ADD(hh, p->verifications, verification.producer_id, sizeof(int64_t), q);
    queue_add(q, a);
    q->verifier->start(q->verifier, &q->verification);
}

bool verification_join(struct partition *p, struct partition_append *a)
{
    struct verification_queue *q = queue_find(p, a->view.producer_id);
    if (q != NULL) queue_add(q, a);
    return q != NULL;
}

enum status verification_admit(struct partition *p, struct partition_append *a)
{
    struct producer_txn txn = producers_txn(p->producers, a->view.producer_id);
    if (!record_batch_is_transactional(&a->view)) return txn.is_open ? STATUS_CONFLICT : STATUS_OK;
    enum status s = internal_require_level_2(p);
    if (s != STATUS_OK) return s;
    if (!txn.is_open && producers_open_count(p->producers) >= OPEN_TRANSACTIONS_MAX)
        return refuse(a, TXN_UNAVAILABLE);
    if (a->txn.number != TXN_NUMBER_NONE)
        return a->txn.number > txn.ended_number ? STATUS_OK : refuse(a, TXN_NOT_ENROLLED);
    if (txn.is_open && txn.epoch == a->view.producer_epoch) return STATUS_OK;
    if (a->txn.verifier == NULL) return refuse(a, TXN_UNAVAILABLE);
    verification_start(p, a);
    return STATUS_OK;
}

void verification_leave(struct partition_append *a)
{
    struct verification_queue *q = a->queue;
    if (q == NULL) return;
    list_remove(&a->node);
    a->queue = NULL;
    if (q->asker == a) q->asker = NULL;
    if (list_is_empty(&q->appends)) verification_fail(q, STATUS_CANCELED);
}

void verification_note_marker(struct partition *p, const struct txn_marker *marker)
{
    struct verification_queue *q = queue_find(p, marker->producer_id);
    if (q != NULL && marker->txn_number > q->ended_number) q->ended_number = marker->txn_number;
}
