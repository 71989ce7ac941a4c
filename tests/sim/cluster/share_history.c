/* Checks what the workers of the share workload are told against the invariants Q1 to Q6 and Q12. */
#include <inttypes.h>
#include <stdlib.h>

#include "tests/sim/cluster/share_workload_private.h"

#define BROKEN(q, offset, text)                                                                    \
    SHARE_FAIL((q)->workload, text " group=%s topic=%s offset=%" PRId64, (q)->group, (q)->topic,   \
               (offset))

struct share_fate *share_fate_of(struct share_queue *q, int64_t offset)
{
    if ((size_t)offset >= q->fates_n) {
        size_t n = 2 * (size_t)offset + 64;
        struct share_fate *fates = realloc(q->fates, n * sizeof *fates);
        ASSERT(fates != NULL);
        memset(&fates[q->fates_n], 0, (n - q->fates_n) * sizeof *fates);
        q->fates = fates;
        q->fates_n = n;
    }
    return &q->fates[offset];
}

static bool is_same_process(const struct share_exchange *x)
{
    return x->before.term != 0 && x->before.incarnation == x->after.incarnation;
}

/* 0 if the term changed while the request was under way. */
static uint32_t exact_term(const struct share_exchange *x)
{
    return is_same_process(x) && x->before.term == x->after.term ? x->after.term : 0;
}

/* Whether the broker that served the request shows the record as unfinished. */
static const struct share_range *committed_range(const struct share_exchange *x, int64_t offset)
{
    static const struct share_range untouched = { .outcome = SHARE_OUTCOME_AVAILABLE };
    if (exact_term(x) == 0 || x->after.state == NULL) return NULL;
    if (offset >= x->after.state->frontier) return &untouched;
    return share_group_range_at(x->after.state, offset);
}

/* Q4. Between two leaders, the back-off is only as exact as their clocks. */
static void check_backoff(struct share_queue *q, int64_t offset, int16_t failed_count)
{
    const struct share_fate *fate = share_fate_of(q, offset);
    if (failed_count < 1 || failed_count >= SHARE_DELIVERY_LIMIT) return;
    uint64_t released_ms = fate->deliveries[failed_count].released_ms;
    uint64_t retried_ms = fate->deliveries[failed_count + 1].first_received_ms;
    if (released_ms == 0 || retried_ms == 0 || q->workload->clocks_differ) return;
    if (retried_ms < released_ms + ((uint64_t)SHARE_BACKOFF_MS << (failed_count - 1)))
        BROKEN(q, offset, "Q4: a retry precedes its back-off");
}

/* Q5 */
static void check_key_order(struct share_queue *q, const struct share_exchange *x, int64_t offset)
{
    for (int64_t earlier = offset - SHARE_KEYS; earlier >= q->log_start_offset;
         earlier -= SHARE_KEYS) {
        if (committed_range(x, earlier) != NULL && !share_fate_of(q, earlier)->may_be_replayed)
            BROKEN(q, offset, "Q5: a record is delivered before its predecessor has finished");
    }
}

/* Q12. Responses can overtake each other, so the two locks must overlap in either order. */
static void check_durable_lock(struct share_queue *q, const struct share_exchange *x,
                               int64_t offset)
{
    struct share_fate *fate = share_fate_of(q, offset);
    uint64_t now_ms = sim_now_ms(q->workload->sim), until_ms = x->sent_ms + SHARE_LOCK_MS;
    if (now_ms < fate->locked_until_ms && fate->locked_ms < until_ms && !q->workload->clocks_differ)
        BROKEN(q, offset, "Q12: a record is delivered during its durable lock");
    fate->locked_ms = now_ms;
    fate->locked_until_ms = until_ms;
}

void share_history_delivered(struct share_queue *q, const struct share_exchange *x,
                             const struct share_held *record)
{
    int64_t offset = record->offset;
    if (record->count < 1 || record->count > SHARE_DELIVERY_LIMIT)
        BROKEN(q, offset, "Q4: a delivery count exceeds the limit");
    q->workload->tally.retried += record->count > 1;
    share_fate_of(q, offset)->awaits_redelivery = false;
    if (share_fate_of(q, offset)->may_be_replayed) return;
    if (q->has_durable_locks) check_durable_lock(q, x, offset);
    if (q->is_ordered) check_key_order(q, x, offset);
    struct share_fate *fate = share_fate_of(q, offset);
    if (fate->finished_term != 0 && x->sent_ms > fate->finished_ms)
        BROKEN(q, offset, "Q2: a record is delivered after it was accepted or rejected");
    if (x->before.term > fate->delivered_term) fate->delivered_term = x->before.term;
    if (fate->finished_term != 0 && fate->delivered_term > fate->finished_term)
        BROKEN(q, offset, "Q2: a later leader delivers a finished record");
    uint32_t term = exact_term(x);
    if (term != 0 && fate->deliveries[record->count].term == term &&
        !fate->deliveries[record->count].was_returned)
        BROKEN(q, offset, "Q1: two members get the same delivery of a record");
    if (term != fate->deliveries[record->count].term)
        fate->deliveries[record->count].was_returned = false;
    fate->deliveries[record->count].term = term;
    if (fate->deliveries[record->count].first_received_ms == 0)
        fate->deliveries[record->count].first_received_ms = sim_now_ms(q->workload->sim);
    check_backoff(q, offset, (int16_t)(record->count - 1));
}

void share_history_closing(struct share_queue *q, const struct share_held *record)
{
    share_fate_of(q, record->offset)->locked_until_ms = 0;
    if (!q->exempts_closing) return; /* Q1 then demands a higher count of the next delivery */
    share_fate_of(q, record->offset)->deliveries[record->count].was_returned = true;
}

void share_history_sending(struct share_queue *q, const struct share_view *view,
                           struct share_held *record)
{
    struct share_fate *fate = share_fate_of(q, record->offset);
    fate->locked_until_ms = 0;
    fate->may_be_accepted |= record->decision == SHARE_ACK_ACCEPT;
    for (int count = record->count + 1; count <= SHARE_DELIVERY_LIMIT; count++)
        record->was_superseded |= view->term != 0 && fate->deliveries[count].term == view->term;
}

static void note_finished(struct share_queue *q, const struct share_exchange *x,
                          const struct share_held *record)
{
    struct share_fate *fate = share_fate_of(q, record->offset);
    const struct share_range *committed = committed_range(x, record->offset);
    if (committed != NULL && !share_outcome_is_archiving(committed->outcome))
        BROKEN(q, record->offset, "Q2: an acknowledgement is answered before it has committed");
    if (fate->is_accepted || fate->is_rejected)
        BROKEN(q, record->offset, "Q2: a record is finished twice");
    fate->is_accepted = record->decision == SHARE_ACK_ACCEPT;
    fate->is_rejected = record->decision == SHARE_ACK_REJECT;
    fate->finished_term = exact_term(x);
    fate->finished_ms = sim_now_ms(q->workload->sim);
    q->workload->tally.accepted += fate->is_accepted;
    if (fate->finished_term != 0 && fate->delivered_term > fate->finished_term)
        BROKEN(q, record->offset, "Q2: a later leader delivers a finished record");
}

void share_history_acknowledged(struct share_queue *q, const struct share_exchange *x,
                                const struct share_held *record)
{
    struct share_fate *fate = share_fate_of(q, record->offset);
    if (fate->may_be_replayed) return;
    if (record->was_superseded)
        BROKEN(q, record->offset, "Q1: a member acknowledges a record that another has acquired");
    if (record->decision == SHARE_ACK_RELEASE) {
        fate->deliveries[record->count].released_ms = x->sent_ms;
        check_backoff(q, record->offset, record->count);
    } else if (record->decision != SHARE_ACK_RENEW) {
        note_finished(q, x, record);
    }
}

/* Q3 and Q6 */
void share_history_judge(struct share_queue *q, int64_t end_offset)
{
    for (int64_t offset = 0; offset < end_offset; offset++) {
        const struct share_fate *fate = share_fate_of(q, offset);
        bool is_expired = offset < q->log_start_offset && !fate->was_finished_in_log;
        bool is_replaced = q->is_compacted && offset + SHARE_KEYS < end_offset;
        if (fate->awaits_redelivery && q->reset.is_acknowledged && fate->dead_letters == 0 &&
            offset >= q->log_start_offset && !is_replaced && !fate->was_discarded)
            BROKEN(q, offset, "Q3: a record is not delivered again after a reset");
        bool is_skipped = fate->may_be_reset && offset < q->reset.offset;
        if (!fate->may_be_accepted && fate->dead_letters == 0 && !is_skipped) {
            if (fate->is_rejected && !fate->may_be_reset)
                BROKEN(q, offset, "Q6: a rejected record has no dead letter");
            if (q->keeps_jobs)
                BROKEN(q, offset, "Q11: a job is gone without an acceptance or a dead letter");
            if (!is_expired && !is_replaced)
                BROKEN(q, offset, "Q3: a record is finished without a reason");
            q->workload->tally.expired += is_expired;
            q->workload->tally.compacted += !is_expired;
        }
        if (fate->may_be_replayed) continue;
        if (fate->dead_letters > 1 || (fate->is_accepted && fate->dead_letters > 0))
            BROKEN(q, offset, "Q6: a record has a dead letter too many");
        if (fate->is_rejected && fate->dead_letters == 0)
            BROKEN(q, offset, "Q6: a rejected record has no dead letter");
    }
}
