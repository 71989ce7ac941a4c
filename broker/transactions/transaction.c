#include "broker/transactions/transaction.h"

#include "broker/transactions/transaction_topics.h"
#include "common/base/assert.h"

enum { CLIENT_VERSION_KIP890 = 2 };

/* A decision in the making. `next` begins as a copy of the current value. */
struct step {
    const struct transaction_event *event;
    const struct transaction_inputs *inputs;
    struct transaction_value *next;
    struct transaction_decision decision;
};

const char *transaction_state_name(enum transaction_state state)
{
    static const char *const names[TRANSACTION_STATES] = {
        "Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort",
    };
    ASSERT(state < TRANSACTION_STATES);
    return names[state];
}

bool transaction_is_prepared(const struct transaction_value *v)
{
    return v->state == TRANSACTION_PREPARE_COMMIT || v->state == TRANSACTION_PREPARE_ABORT;
}

bool transaction_is_active(const struct transaction_value *v)
{
    return v->state == TRANSACTION_ONGOING || transaction_is_prepared(v);
}

bool transaction_is_committed(const struct transaction_value *v)
{
    return v->state == TRANSACTION_PREPARE_COMMIT || v->state == TRANSACTION_COMPLETE_COMMIT;
}

uint64_t transaction_time_left_ms(const struct transaction_value *v, int64_t now_ms)
{
    int64_t age_ms = now_ms > v->start_time_ms ? now_ms - v->start_time_ms : 0;
    return age_ms < v->timeout_ms ? (uint64_t)(v->timeout_ms - age_ms) : 0;
}

/* ---- identities ---- */

static bool is_exhausted(const struct transaction_value *v)
{
    return v->producer_epoch == TRANSACTION_EPOCH_EXHAUSTED && v->next_producer_id < 0;
}

/* The identity that the producer uses. Markers may still need the one that it replaces. */
static struct transaction_result identity_of(const struct transaction_value *v)
{
    bool is_replaced = v->next_producer_id >= 0;
    return (struct transaction_result){
        .producer_id = is_replaced ? v->next_producer_id : v->producer_id,
        .producer_epoch = (int16_t)(is_replaced ? v->next_producer_epoch : v->producer_epoch),
        .number = v->number,
    };
}

static bool is_from_current(const struct step *s)
{
    struct transaction_result current = identity_of(s->next);
    return !is_exhausted(s->next) && s->event->producer_id == current.producer_id &&
           s->event->producer_epoch == current.producer_epoch;
}

static bool is_from_previous(const struct step *s)
{
    return s->next->previous_epoch >= 0 && s->event->producer_id == s->next->previous_producer_id &&
           s->event->producer_epoch == s->next->previous_epoch;
}

static void bump_epoch(struct transaction_value *v)
{
    if (v->producer_epoch == TRANSACTION_EPOCH_EXHAUSTED) return;
    v->previous_producer_id = v->producer_id;
    v->previous_epoch = v->producer_epoch++;
}

static void adopt_next_producer_id(struct transaction_value *v)
{
    if (v->next_producer_id < 0) return;
    v->producer_id = v->next_producer_id;
    v->producer_epoch = v->next_producer_epoch;
    v->next_producer_id = -1;
    v->next_producer_epoch = -1;
}

/* ---- results ---- */

static enum transaction_action reject(struct step *s, enum kafka_error error)
{
    s->decision.result.error = error;
    return TRANSACTION_ANSWER;
}

static enum transaction_action reject_identity(struct step *s)
{
    int64_t id = s->event->producer_id;
    bool is_known = id >= 0 && (id == s->next->producer_id || id == s->next->next_producer_id ||
                                id == s->next->previous_producer_id);
    return reject(s, is_known ? KAFKA_PRODUCER_FENCED : KAFKA_INVALID_PRODUCER_ID_MAPPING);
}

/* Writes `next` for a request that tells the producer its identity, which must then be usable. */
static enum transaction_action write_with_identity(struct step *s)
{
    if (!is_exhausted(s->next)) return TRANSACTION_WRITE;
    if (s->inputs->unused_producer_id < 0) return TRANSACTION_NEED_PRODUCER_ID;
    s->decision.has_used_producer_id = true;
    s->next->next_producer_id = s->inputs->unused_producer_id;
    s->next->next_producer_epoch = 0;
    if (!transaction_is_prepared(s->next)) adopt_next_producer_id(s->next);
    return TRANSACTION_WRITE;
}

/* ---- events ---- */

/* The bump fences the producer. It needs no new producer id, so an abort never waits for one. */
static void abort_and_fence(struct transaction_value *v, enum transaction_cause cause)
{
    v->state = TRANSACTION_PREPARE_ABORT;
    v->ended_by = (int8_t)cause;
    bump_epoch(v);
}

static enum transaction_action decide_first_init(struct step *s)
{
    if (s->inputs->unused_producer_id < 0) return TRANSACTION_NEED_PRODUCER_ID;
    s->decision.has_used_producer_id = true;
    s->next->producer_id = s->inputs->unused_producer_id;
    s->next->timeout_ms = s->event->timeout_ms;
    s->next->start_time_ms = -1;
    /* A producer whose id has expired names its old identity, and does so again in a retry. Every
     * new producer of @platformatic/kafka names 0 and 0, and two of them must not share an epoch. */
    if (s->event->producer_id == 0 && s->event->producer_epoch == 0) return TRANSACTION_WRITE;
    s->next->previous_producer_id = s->event->producer_id;
    s->next->previous_epoch = s->event->producer_epoch;
    return TRANSACTION_WRITE;
}

/* An operator's abort is decided again after its own write, and must then find what it aborted. */
static bool misses_its_transaction(const struct step *s)
{
    const struct transaction_value *v = s->next;
    if (s->event->abort_start_time_ms == 0) return false;
    return v->start_time_ms != s->event->abort_start_time_ms ||
           (v->state != TRANSACTION_ONGOING && v->ended_by != TRANSACTION_ENDED_BY_INIT);
}

static enum transaction_action decide_init(struct step *s)
{
    struct transaction_value *v = s->next;
    bool is_new_producer = s->event->producer_id < 0, is_retry = is_from_previous(s);
    if (!is_new_producer && !is_retry && !is_from_current(s))
        return reject(s, KAFKA_PRODUCER_FENCED);
    if (misses_its_transaction(s)) return reject(s, KAFKA_INVALID_TXN_STATE);
    if (transaction_is_prepared(v)) return TRANSACTION_WAIT;
    bool is_ongoing = v->state == TRANSACTION_ONGOING;
    if (is_ongoing)
        abort_and_fence(v, TRANSACTION_ENDED_BY_INIT);
    else if (!is_retry)
        bump_epoch(v);
    if (is_new_producer) v->previous_epoch = -1;
    if (is_ongoing) return TRANSACTION_WRITE_AND_REPEAT;
    v->state = TRANSACTION_EMPTY;
    v->timeout_ms = s->event->timeout_ms;
    v->start_time_ms = -1;
    if (!is_new_producer || is_exhausted(v) || v->producer_id >= s->inputs->producer_id_min)
        return write_with_identity(s);
    if (s->inputs->unused_producer_id < 0) return TRANSACTION_NEED_PRODUCER_ID;
    /* The epoch goes on, because Flink takes epoch 0 for a transactional id that was never used. */
    s->decision.has_used_producer_id = true;
    v->producer_id = s->inputs->unused_producer_id;
    return TRANSACTION_WRITE;
}

static bool has_event_topics(const struct step *s)
{
    return s->next->state == TRANSACTION_ONGOING &&
           transaction_topics_include(&s->next->topics, &s->event->topics);
}

static enum transaction_action decide_enrol(struct step *s)
{
    struct transaction_value *v = s->next;
    if (!is_from_current(s)) return reject_identity(s);
    if (transaction_is_prepared(v)) return TRANSACTION_WAIT;
    if (has_event_topics(s)) return TRANSACTION_ANSWER;
    if (v->state != TRANSACTION_ONGOING) {
        v->state = TRANSACTION_ONGOING;
        v->number++;
        v->start_time_ms = s->inputs->now_ms;
        v->previous_epoch = -1;
        v->client_version = s->event->is_kip890 ? CLIENT_VERSION_KIP890 : 0;
    }
    v->topics = transaction_topics_union(&v->topics, &s->event->topics, s->inputs->arena);
    if (v->metadata_version < s->event->metadata_version)
        v->metadata_version = s->event->metadata_version;
    return TRANSACTION_WRITE;
}

static enum transaction_action decide_verify(struct step *s)
{
    if (!is_from_current(s)) return reject_identity(s);
    return has_event_topics(s) ? TRANSACTION_ANSWER : reject(s, KAFKA_INVALID_TXN_STATE);
}

static bool has_event_outcome(const struct step *s)
{
    return s->next->state != TRANSACTION_EMPTY &&
           transaction_is_committed(s->next) == s->event->is_commit;
}

/* The transaction has ended with a bump that the producer has not heard of. */
static enum transaction_action decide_end_from_previous(struct step *s)
{
    const struct transaction_value *v = s->next;
    if (v->state == TRANSACTION_EMPTY) return reject(s, KAFKA_PRODUCER_FENCED);
    if (!has_event_outcome(s)) {
        bool is_fenced = v->ended_by != TRANSACTION_ENDED_BY_CLIENT && !s->event->is_kip890;
        return reject(s, is_fenced ? KAFKA_PRODUCER_FENCED : KAFKA_INVALID_TXN_STATE);
    }
    if (!s->event->is_kip890 || !is_exhausted(v)) return TRANSACTION_ANSWER;
    return transaction_is_prepared(v) ? TRANSACTION_WAIT : write_with_identity(s);
}

/* No transaction is open in the producer's epoch. */
static enum transaction_action decide_end_of_nothing(struct step *s)
{
    struct transaction_value *v = s->next;
    if (!s->event->is_kip890)
        return has_event_outcome(s) ? TRANSACTION_ANSWER : reject(s, KAFKA_INVALID_TXN_STATE);
    /* KIP-890 lets a producer abort without knowing whether a partition was enrolled. A commit can
     * only be the retry of one that used the classic protocol, which left the epoch alone. */
    if (s->event->is_commit && (!has_event_outcome(s) || v->previous_epoch >= 0))
        return reject(s, KAFKA_INVALID_TXN_STATE);
    if (transaction_is_prepared(v)) return TRANSACTION_WAIT;
    v->state = s->event->is_commit ? TRANSACTION_COMPLETE_COMMIT : TRANSACTION_COMPLETE_ABORT;
    v->ended_by = TRANSACTION_ENDED_BY_CLIENT;
    bump_epoch(v);
    return write_with_identity(s);
}

static enum transaction_action decide_end(struct step *s)
{
    struct transaction_value *v = s->next;
    if (is_from_previous(s)) return decide_end_from_previous(s);
    if (!is_from_current(s)) return reject_identity(s);
    if (v->state != TRANSACTION_ONGOING) return decide_end_of_nothing(s);
    v->state = s->event->is_commit ? TRANSACTION_PREPARE_COMMIT : TRANSACTION_PREPARE_ABORT;
    v->ended_by = TRANSACTION_ENDED_BY_CLIENT;
    v->client_version = s->event->is_kip890 ? CLIENT_VERSION_KIP890 : 0;
    if (s->event->is_kip890) bump_epoch(v);
    return write_with_identity(s);
}

static enum transaction_action decide_timeout(struct step *s)
{
    if (s->next->state != TRANSACTION_ONGOING) return TRANSACTION_ANSWER;
    abort_and_fence(s->next, TRANSACTION_ENDED_BY_TIMEOUT);
    return TRANSACTION_WRITE;
}

static enum transaction_action decide_marked(struct step *s)
{
    struct transaction_value *v = s->next;
    ASSERT(transaction_is_prepared(v));
    v->state =
        transaction_is_committed(v) ? TRANSACTION_COMPLETE_COMMIT : TRANSACTION_COMPLETE_ABORT;
    v->topics = (struct transaction_topic_array){ 0 };
    adopt_next_producer_id(v);
    return TRANSACTION_WRITE;
}

static enum transaction_action decide_known(struct step *s)
{
    switch (s->event->kind) {
    case TRANSACTION_EVENT_INIT: return decide_init(s);
    case TRANSACTION_EVENT_ENROL: return decide_enrol(s);
    case TRANSACTION_EVENT_VERIFY: return decide_verify(s);
    case TRANSACTION_EVENT_END: return decide_end(s);
    case TRANSACTION_EVENT_TIMEOUT: return decide_timeout(s);
    case TRANSACTION_EVENT_MARKED: return decide_marked(s);
    }
    UNREACHABLE();
}

struct transaction_decision transaction_decide(const struct transaction_value *current,
                                               const struct transaction_event *event,
                                               const struct transaction_inputs *inputs)
{
    struct step s = { .event = event, .inputs = inputs };
    struct transaction_decision *d = &s.decision;
    s.next = &d->next;
    if (current != NULL) {
        d->next = *current;
        d->action = decide_known(&s);
    } else {
        transaction_value_init(&d->next);
        d->action = event->kind == TRANSACTION_EVENT_INIT
                        ? decide_first_init(&s)
                        : reject(&s, KAFKA_INVALID_PRODUCER_ID_MAPPING);
    }
    d->next.update_time_ms = inputs->now_ms;
    if (d->result.error == KAFKA_NONE) d->result = identity_of(&d->next);
    return *d;
}
