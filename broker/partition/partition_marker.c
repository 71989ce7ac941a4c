#include "broker/partition/partition_marker.h"

#include "broker/partition/partition_impl.h"
#include "common/base/assert.h"

static void on_appended(struct partition_append *a, enum status result)
{
    struct partition_marker *m = CONTAINER_OF(a, struct partition_marker, append);
    m->cb(m, result);
}

void partition_marker_start(struct partition *p, struct partition_marker *m)
{
    struct buf *batch = txn_marker_batch(p->shard->account, &m->marker, env_wall_ms(p->shard->env));
    m->append = (struct partition_append){ .batch = { batch, buf_slice(batch) },
                                           .timeout_ms = m->timeout_ms,
                                           .cb = on_appended };
    partition_append_start(p, &m->append);
}

/* A coordinator begins a transaction only after all markers of the previous one have committed. A
 * later transaction therefore proves a duplicate even if the producer was evicted in between. */
static bool is_duplicate(const struct txn_marker *marker, const struct producer_txn *txn)
{
    if (marker->txn_number <= txn->ended_number) return true;
    return marker->txn_number < txn->verified_number ||
           (txn->is_open && marker->producer_epoch < txn->epoch);
}

enum status marker_append(struct partition *p, struct partition_append *a)
{
    const struct txn_marker *marker = &CONTAINER_OF(a, struct partition_marker, append)->marker;
    struct producer_txn txn = producers_txn(p->producers, marker->producer_id);
    if (marker->txn_number == TXN_NUMBER_NONE) {
        if (!txn.is_open) return STATUS_CONFLICT;
        if (marker->producer_epoch != txn.epoch) return STATUS_PRODUCER_FENCED;
    } else if (!txn.is_open && partition_check_writable(p) != STATUS_OK) {
        /* The partition was enrolled, but refused the records. A marker would take an offset. */
        append_answer_later(a, STATUS_OK);
        return STATUS_OK;
    } else if (is_duplicate(marker, &txn)) {
        if (txn.marker_index != 0)
            append_join_inflight(a, txn.marker_index);
        else
            append_answer_later(a, STATUS_OK);
        return STATUS_OK;
    }
    enum status s = internal_require_level_2(p);
    if (s == STATUS_OK) s = gap_open(p);
    if (s == STATUS_OK) s = append_propose(p, a);
    if (s == STATUS_OK) verification_note_marker(p, marker);
    /* Raft refuses as soon as the closing entry is in the log, but that entry may still be lost. */
    return s == STATUS_DELETED ? STATUS_NOT_LEADER : s;
}
