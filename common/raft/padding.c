/* Padding moves old entries out of the Raft log when no client writes.
 *
 * The newest REPLICA_OVERLAP_ENTRIES entries below a checkpoint always stay in the Raft log, so a
 * quiet partition could never delete or compact its newest records. Instead of weakening that rule,
 * the leader appends barriers, which are empty entries that every version replicates and ignores.
 *
 * 1. The owner of any replica calls replica_release_below for segments that it wants to remove.
 * 2. If the log is too short for that, a follower reports the number of missing entries in each
 *    AppendEntries result. Segments end at different indexes on different replicas, so the leader
 *    cannot compute this number.
 * 3. The leader appends barriers up to the highest index that it or a follower needs.
 * 4. Each replica starts a checkpoint when it has applied enough entries.
 *
 * Requests are not durable. The owner repeats them for as long as the segments exist. */
#include "common/raft/replica_private.h"
#include "proto/internal_batch.h"

enum {
    PADDING_ENTRIES_MAX = REPLICA_OVERLAP_ENTRIES + 1,
    /* Bounds the cost for a partition, and lets the requests of all replicas share one round. */
    PADDING_INTERVAL_MS = 1000,
    /* The request travels in the high bits of `features`, which libraft and older brokers ignore. */
    FEATURES_SHIFT = 7,
    FEATURES_OF_LIBRAFT = (1 << FEATURES_SHIFT) - 1,
};

static_assert(PADDING_ENTRIES_MAX << FEATURES_SHIFT <= UINT16_MAX, "the request fits its field");

void replica_release_below(struct replica *r, uint64_t index)
{
    if (index > r->padding.release_index) r->padding.release_index = index;
    replica_wake(r);
}

/* The checkpoint index that the release needs, or 0. libraft accepts one snapshot per index, so the
 * checkpoint must also lie beyond its current snapshot. */
static uint64_t checkpoint_needed(const struct replica *r)
{
    if (r->padding.release_index == 0 || r->closing_index != 0) return 0;
    uint64_t index = r->padding.release_index + REPLICA_OVERLAP_ENTRIES;
    return index > r->raft.trail.snapshot.index ? index : r->raft.trail.snapshot.index + 1;
}

void padding_request(const struct replica *r, struct raft_append_entries_result *result)
{
    uint64_t needed = checkpoint_needed(r);
    if (result->rejected != 0 || needed <= result->last_log_index) return;
    uint64_t missing = needed - result->last_log_index;
    if (missing > PADDING_ENTRIES_MAX) return; /* The follower is still writing what it has. */
    result->features = (unsigned short)(result->features | missing << FEATURES_SHIFT);
}

void padding_take_request(struct replica *r, struct raft_append_entries_result *result)
{
    uint64_t missing = result->features >> FEATURES_SHIFT;
    result->features &= FEATURES_OF_LIBRAFT;
    if (missing == 0 || missing > PADDING_ENTRIES_MAX || !replica_is_leader(r)) return;
    if (result->term != r->term || result->last_log_index > rlog_last_index(r->log)) return;
    uint64_t needed = result->last_log_index + missing;
    if (needed > r->padding.requested_index) r->padding.requested_index = needed;
}

static bool append_barrier(struct replica *r)
{
    struct buf *batch = internal_batch_new(r->host->options.account, INTERNAL_BARRIER,
                                           slice_of("", 0), env_wall_ms(r->host->env));
    struct proposal barrier = { .type = ENTRY_BARRIER, .piece = { batch, buf_slice(batch) } };
    enum status s = replica_propose(r, &barrier);
    proposal_forget(&barrier);
    buf_unref(batch);
    return s == STATUS_OK;
}

static void pad_to(struct replica *r, uint64_t index)
{
    uint64_t now_ms = env_now_ms(r->host->env);
    if (rlog_last_index(r->log) >= index || now_ms < r->padding.next_round_ms) return;
    r->padding.next_round_ms = now_ms + PADDING_INTERVAL_MS;
    for (int i = 0; i < PADDING_ENTRIES_MAX && rlog_last_index(r->log) < index; i++)
        if (!append_barrier(r)) return; /* A later heartbeat tries again. */
}

void padding_poll(struct replica *r)
{
    struct padding *p = &r->padding;
    uint64_t needed = checkpoint_needed(r);
    if (!r->serving)
        p->requested_index = 0;
    else if (r->closing_index == 0)
        pad_to(r, needed > p->requested_index ? needed : p->requested_index);
    if (needed == 0 || r->applied_index < needed) return;
    struct rlog_facts log;
    rlog_facts(r->log, &log);
    p->release_index = 0;
    if (log.checkpoint.index < needed) r->checkpoint.is_wanted = true;
}
