/* A log's use of the journal:
 *
 * 1. While the entries that wait are few, they go into the journal's next frame. They are durable
 *    when that is synced, and stay in the tail, where readers find them.
 * 2. A flush is an ordinary round of the group commit, which writes everything that the segment
 *    lacks. It runs beside later frames. A large append writes all that too, so it leaves no hole.
 * 3. After each round the log tells the journal what it may forget.
 *
 * A flush is due when the journal recycles a file, and before a checkpoint, a roll or a close. If it
 * finds the disk full while no other entry waits, the log goes on and tries again. A log that closes
 * without a flush leaves its entries to the journal as a backlog, and its next recovery appends them.
 *
 * Nothing is journaled during a cut, so a journaled entry never competes with an older one in the
 * segment.
 *
 * An append goes straight to its segment in these cases:
 *
 * - More than 128 KiB of the log's entries are waiting, because bulk data is written only once.
 *   With a journal_size below 1 MiB, an append is large above an eighth of that size, but never
 *   up to 8 KiB.
 * - More than 8 KiB are waiting, and the disk is short of bandwidth (journal_policy.c).
 * - It is the first entry of a segment, so that replay always extends a segment that exists.
 * - The journal is starting, is full, or would leave less than 32 MiB free on the disk. If many logs
 *   have filled it, an append first waits for room (journal_write.c).
 * - journal_size is 0, or the process is a controller.
 *
 * A log also flushes after 1 MiB, and when memory is short. */
#include "common/storage/journal_format.h"
#include "common/storage/rlog_inside.h"
#include "proto/record_batch.h"

enum {
    /* Keeps a single flush from occupying the disk for long. */
    FLUSH_BYTES = 1 << 20,
    FLUSH_RETRY_MS = 1000,
};

static struct rlog *log_of(struct journal_member *m)
{
    return CONTAINER_OF(m, struct rlog, journal.member);
}

static void encode_entries(const struct rlog *l, uint64_t first, uint64_t last, struct writer *w)
{
    for (uint64_t index = first; index <= last; index++) {
        struct piece batch = tail_at(&l->tail, index)->entry.piece;
        journal_record_encode(w, &(struct journal_record){ .raft_group = l->meta.id.raft_group,
                                                           .replica_id = l->meta.id.replica_id,
                                                           .index = index,
                                                           .term_before = rlog_term(l, index - 1),
                                                           .batch = batch.slice,
                                                           .batch_buf = batch.buf });
    }
}

/* ---- 1 ---- */

static bool is_short_of_memory(const struct rlog *l)
{
    const struct tail_budget *budget = l->shard->tail;
    return budget != NULL && tail_budget_is_exceeded(budget);
}

/* Recovery removes an empty last segment, so the first entry of a segment is never journaled. Replay
 * then extends the very segment that the entries were meant for. */
static bool may_journal(const struct rlog *l)
{
    if (l->is_full || l->closing != NULL || l->cut_index != 0) return false;
    if (l->data != DATA_IDLE && l->data != DATA_COMMIT) return false;
    if (l->writing != rlog_segment_last(l) || l->stored_index < segment_first(l->writing))
        return false;
    return rlog_unwritten_bytes(l) <= journal_append_bytes_max(l->shard->journal) &&
           !is_short_of_memory(l) && journal_is_ready(l->shard->journal);
}

bool rlog_journal_next(struct rlog *l)
{
    if (l->durable_index == l->last_index || l->journal.member.is_in_frame) return true;
    if (l->shard->journal == NULL || !may_journal(l)) return false;
    journal_add(l->shard->journal, &l->journal.member);
    return true;
}

static uint64_t take(struct journal_member *m, struct writer *records)
{
    struct rlog *l = log_of(m);
    if (l->durable_index == l->last_index || !may_journal(l)) {
        rlog_dirty(l);
        return 0;
    }
    encode_entries(l, l->durable_index + 1, l->last_index, records);
    l->journal.frame_last = l->handed_index = l->last_index;
    return l->last_index;
}

static void done(struct journal_member *m, enum status result)
{
    struct rlog *l = log_of(m);
    rlog_dirty(l);
    if (result == STATUS_OK && !l->is_full) rlog_made_durable(l, l->journal.frame_last);
}

/* ---- 2 ---- */

static void flush(struct journal_member *m, uint64_t index)
{
    struct rlog *l = log_of(m);
    if (index > l->journal.flush_index) l->journal.flush_index = index;
    rlog_dirty(l);
}

enum status rlog_journal_flush_to(struct rlog *l, uint64_t index)
{
    if (l->stored_index >= index) return STATUS_OK;
    if (l->is_full || env_timer_is_running(&l->journal.retry)) return STATUS_DISK_FULL;
    if (index > l->journal.flush_index) flush(&l->journal.member, index);
    return STATUS_BUSY;
}

bool rlog_journal_flush_is_due(const struct rlog *l)
{
    if (l->stored_index == l->durable_index) return false;
    if (l->closing != NULL) return true;
    if (env_timer_is_running(&l->journal.retry)) return false;
    if (l->stored_index < l->journal.flush_index || l->writing != rlog_segment_last(l)) return true;
    uint64_t stored_bytes = tail_at(&l->tail, l->stored_index + 1)->position;
    return l->index_pressed || l->writing->size_bytes - stored_bytes >= FLUSH_BYTES;
}

static void on_retry(struct env_timer *t)
{
    rlog_dirty(CONTAINER_OF(t, struct rlog, journal.retry));
}

bool rlog_journal_postpone_flush(struct rlog *l)
{
    if (l->stored_index == l->durable_index || l->closing != NULL) return false;
    if (l->durable_index < l->last_index && !l->journal.member.is_in_frame && !may_journal(l))
        return false;
    env_timer_start(l->env, &l->journal.retry, FLUSH_RETRY_MS, on_retry);
    return true;
}

/* ---- 3 ---- */

void rlog_journal_stored(struct rlog *l)
{
    if (l->shard->journal != NULL)
        journal_release(l->shard->journal, &l->journal.member, l->stored_index, UINT64_MAX);
}

/* ---- how long appends wait ---- */

void rlog_journal_time_append(struct rlog *l)
{
    if (l->journal.timed_index != 0) return;
    l->journal.timed_index = l->last_index;
    l->journal.timed_since_us = env_now_us(l->env);
}

void rlog_journal_time_durable(struct rlog *l, uint64_t index, uint64_t bytes)
{
    uint64_t wait_us = 0;
    if (l->journal.timed_index != 0 && l->journal.timed_index <= index) {
        wait_us = env_now_us(l->env) - l->journal.timed_since_us;
        l->journal.timed_index = 0;
    }
    if (l->shard->journal != NULL)
        journal_count_append(l->shard->journal, &l->journal.member, bytes, wait_us);
}

/* ---- cuts ---- */

static struct buf *encode_backlog(const struct rlog *l)
{
    struct writer w;
    if (l->stored_index == l->durable_index) return NULL;
    writer_init(&w, NULL);
    encode_entries(l, l->stored_index + 1, l->durable_index, &w);
    return writer_finish_buf(&w);
}

/* Until the cut has lowered the hard state's durable end, a log that closes must come back with the
 * old entries. Otherwise it would seem to have lost them. */
void rlog_journal_before_cut(struct rlog *l)
{
    if (l->journal.backlog == NULL) l->journal.backlog = encode_backlog(l);
    l->journal.timed_index = 0;
}

void rlog_journal_after_cut(struct rlog *l)
{
    if (l->shard->journal == NULL || l->cut_index != 0) return;
    buf_unref(l->journal.backlog);
    l->journal.backlog = NULL;
    if (l->journal.flush_index > l->handed_index) l->journal.flush_index = l->handed_index;
    journal_release(l->shard->journal, &l->journal.member, l->stored_index, l->handed_index);
}

/* ---- opening and closing ---- */

void rlog_journal_recall(struct rlog *l, const struct rlog_id *id)
{
    struct journal *j = l->shard->journal;
    struct buf *backlog = j != NULL ? journal_backlog(j, id->raft_group, id->replica_id) : NULL;
    l->journal.recalled_replica_id = id->replica_id;
    l->journal.backlog = backlog != NULL ? buf_ref(backlog) : NULL;
}

struct buf *rlog_journal_replay(const struct rlog *l, uint64_t last_index, uint32_t last_term)
{
    struct journal_record record;
    struct record_batch batch;
    struct writer w;
    struct reader r = reader_of(buf_slice(l->journal.backlog));
    writer_init(&w, NULL);
    while (journal_record_next(&r, &record)) {
        if (record.index <= last_index) continue;
        if (record.index != last_index + 1 || record.term_before != last_term) break;
        if (record_batch_view(record.batch, &batch) != STATUS_OK) break;
        write_raw(&w, record.batch);
        last_index++;
        last_term = (uint32_t)batch.leader_epoch;
    }
    return writer_finish_buf(&w);
}

void rlog_journal_begin(struct rlog *l)
{
    struct journal *j = l->shard->journal;
    const struct rlog_id *id = &l->meta.id;
    l->journal.member = (struct journal_member){
        .take = take, .done = done, .flush = flush, .raft_group = id->raft_group
    };
    buf_unref(l->journal.backlog);
    l->journal.backlog = NULL;
    if (j != NULL) journal_drop_backlog(j, id->raft_group, id->replica_id);
}

bool rlog_journal_is_settled(const struct rlog *l)
{
    return !l->journal.member.is_in_frame && (l->is_full || l->stored_index == l->durable_index);
}

void rlog_journal_close(struct rlog *l)
{
    struct buf *backlog = l->journal.backlog;
    bool has_begun = l->journal.member.take != NULL;
    env_timer_stop(l->env, &l->journal.retry);
    if (has_begun && l->shard->journal != NULL)
        journal_leave(l->shard->journal, &l->journal.member,
                      backlog != NULL ? backlog : encode_backlog(l));
    else
        buf_unref(backlog);
}

uint64_t rlog_sync_age_us(const struct rlog_shard *shard)
{
    uint64_t round_us = group_commit_age_us(shard->group_commit);
    uint64_t frame_us = shard->journal != NULL ? journal_stats(shard->journal).frame_age_us : 0;
    return round_us > frame_us ? round_us : frame_us;
}
