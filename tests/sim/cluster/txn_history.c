/* What the clients have learned about each transaction. Every observation is evidence of an outcome,
 * and all evidence must agree. */
#include <inttypes.h>

#include "common/base/assert.h"
#include "tests/sim/cluster/txn_workload_private.h"

static struct txn_attempt *attempt_of(struct txn_workload *w, uint32_t serial)
{
    if (serial == TXN_NONE || serial >= w->history.attempts_end)
        TXN_FAIL(w, "T2: no worker began transaction %" PRIu32, serial);
    return &w->history.attempts[serial];
}

uint32_t txn_history_key(struct txn_record_id id)
{
    return (id.serial * 7 + id.number) % TXN_KEYS;
}

uint32_t txn_history_begin(struct txn_workload *w, int worker, int16_t epoch, uint32_t predecessor)
{
    struct txn_history *h = &w->history;
    ASSERT(h->attempts_end < TXNS_MAX);
    struct txn_attempt *a = &h->attempts[h->attempts_end];
    int64_t inputs_from = h->attempts[predecessor].inputs_end;
    *a = (struct txn_attempt){ .worker = worker,
                               .epoch = epoch,
                               .inputs_end = inputs_from + 1 + (int64_t)sim_random(w->sim, 3),
                               .predecessor = predecessor };
    for (size_t i = 0; i < TXN_RECORDS_MAX; i++) a->offsets[i] = -1;
    return h->attempts_end++;
}

/* T8 */
static void claim_inputs(struct txn_workload *w, uint32_t serial)
{
    struct txn_history *h = &w->history;
    const struct txn_attempt *a = &h->attempts[serial];
    uint32_t *claim =
        a->predecessor == TXN_NONE ? &h->first[a->worker] : &h->attempts[a->predecessor].successor;
    if (*claim != TXN_NONE)
        TXN_FAIL(w, "T8: transactions %" PRIu32 " and %" PRIu32 " both committed input %" PRId64,
                 *claim, serial, h->attempts[a->predecessor].inputs_end);
    *claim = serial;
}

/* T1 */
void txn_history_decide(struct txn_workload *w, uint32_t serial, enum txn_fate fate,
                        const char *evidence)
{
    struct txn_attempt *a = attempt_of(w, serial);
    if (a->fate == fate) return;
    if (a->fate != FATE_UNKNOWN)
        TXN_FAIL(w, "T1: transaction %" PRIu32 " of %s has two outcomes: %s, but %s", serial,
                 txn_worker_id(a->worker), a->evidence, evidence);
    if (fate == FATE_COMMITTED && !a->is_commit_sent)
        TXN_FAIL(w, "T2: the commit of transaction %" PRIu32 " was never requested, but %s", serial,
                 evidence);
    a->fate = fate;
    a->evidence = evidence;
    if (fate == FATE_COMMITTED) claim_inputs(w, serial);
    ++*(fate == FATE_COMMITTED ? &w->tally.commits : &w->tally.aborts);
}

void txn_history_acknowledged(struct txn_workload *w, struct txn_record_id id, int output,
                              int64_t offset)
{
    struct txn_history *h = &w->history;
    ASSERT(offset >= 0 && offset < TXN_OFFSETS_MAX);
    if (h->acknowledged[output][offset].serial != TXN_NONE)
        TXN_FAIL(w, "T2: offset %" PRId64 " of output %d is acknowledged twice", offset, output);
    h->acknowledged[output][offset] = id;
    h->attempts[id.serial].offsets[id.number] = offset;
    if (offset >= h->acknowledged_end[output]) h->acknowledged_end[output] = offset + 1;
}

/* T6 */
void txn_history_initialized(struct txn_workload *w, int worker, int16_t epoch)
{
    for (uint32_t serial = 1; serial < w->history.attempts_end; serial++) {
        const struct txn_attempt *a = &w->history.attempts[serial];
        if (a->worker == worker && a->epoch < epoch && !a->is_commit_sent)
            txn_history_decide(w, serial, FATE_ABORTED, "InitProducerId fenced its epoch (T6)");
    }
}

/* T2 */
void txn_history_delivered(struct txn_workload *w, struct txn_record_id id, int output,
                           int64_t offset)
{
    txn_history_decide(w, id.serial, FATE_COMMITTED, "a reader got its record");
    if (id.number >= TXN_RECORDS_MAX || w->history.attempts[id.serial].offsets[id.number] != offset)
        TXN_FAIL(w,
                 "T2: a record of transaction %" PRIu32 " is also at offset %" PRId64
                 " of output %d",
                 id.serial, offset, output);
}

static bool may_be_replaced(const struct txn_history *h, int64_t offset, int64_t end)
{
    const struct txn_record_id *ids = h->acknowledged[TXN_OUTPUT_COMPACTED];
    for (int64_t later = offset + 1; later < end; later++) {
        const struct txn_attempt *a = &h->attempts[ids[later].serial];
        if (a->is_commit_sent && a->fate != FATE_ABORTED &&
            txn_history_key(ids[later]) == txn_history_key(ids[offset]))
            return true;
    }
    return false;
}

void txn_history_skipped(struct txn_workload *w, int output, int64_t from, int64_t end)
{
    struct txn_history *h = &w->history;
    for (int64_t offset = from; offset < end && offset < h->acknowledged_end[output]; offset++) {
        uint32_t serial = h->acknowledged[output][offset].serial;
        if (serial == TXN_NONE || h->attempts[serial].fate == FATE_ABORTED) continue;
        if (output == TXN_OUTPUT_COMPACTED &&
            may_be_replaced(h, offset, h->acknowledged_end[output])) {
            w->tally.compacted_records++;
            if (h->replaced_below[offset] == 0)
                h->replaced_below[offset] = h->acknowledged_end[output];
        } else {
            txn_history_decide(w, serial, FATE_ABORTED, "a reader did not get its record (T2)");
        }
    }
}

void txn_history_check_compaction(struct txn_workload *w)
{
    const struct txn_history *h = &w->history;
    for (int64_t offset = 0; offset < h->acknowledged_end[TXN_OUTPUT_COMPACTED]; offset++) {
        if (h->replaced_below[offset] > 0 && !may_be_replaced(h, offset, h->replaced_below[offset]))
            txn_history_decide(w, h->acknowledged[TXN_OUTPUT_COMPACTED][offset].serial,
                               FATE_ABORTED,
                               "its record is gone, and no committed one replaced it (T2)");
    }
}

/* T5 */
void txn_history_marker(struct txn_workload *w, int output, const struct txn_marker *marker,
                        int64_t offset)
{
    int worker = 0;
    while (worker < TXN_WORKERS && w->producer_ids[worker] != marker->producer_id) worker++;
    ASSERT(worker < TXN_WORKERS && marker->txn_number < TXNS_MAX);
    uint32_t *end = &w->history.marker_ends[output][worker][marker->txn_number];
    if (*end != 0 && *end != offset + 1)
        TXN_FAIL(w, "T5: one transaction has markers at %" PRIu32 " and %" PRId64 " of output %d",
                 *end - 1, offset, output);
    *end = (uint32_t)offset + 1;
}

void txn_history_close(struct txn_workload *w, int worker, uint32_t last)
{
    struct txn_history *h = &w->history;
    uint32_t next = last;
    for (uint32_t serial = h->attempts_end - 1; serial != TXN_NONE; serial--) {
        if (h->attempts[serial].worker != worker) continue;
        if (serial != next) {
            txn_history_decide(w, serial, FATE_ABORTED, "the final offset omits its inputs (T8)");
            continue;
        }
        txn_history_decide(w, serial, FATE_COMMITTED, "the final offset includes its inputs (T8)");
        next = h->attempts[serial].predecessor;
    }
}
