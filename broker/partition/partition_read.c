/* Reads a partition's committed batches for a consumer.
 *
 * 1. Read batches from the offset on, from memory or from disk.
 * 2. For read_committed, stop at the last stable offset.
 * 3. If a batch is transactional, look up the aborted transactions among them.
 *
 * Compaction and retention remove aborted batches together with their index rows. If either moved
 * while step 1 or 3 waited for the disk, batches and rows may disagree, so the read starts again.
 *
 * A read below the local start offset goes to the bucket instead (partition_remote.h). A local read
 * that this offset overtakes also starts again. */
#include <stdlib.h>

#include "broker/partition/partition_impl.h"
#include "common/base/assert.h"

struct waiting_read {
    struct remote_wait wait;
    struct partition_read *read;
};

static void on_entries_read(struct rlog_read *op, enum status result);
static void on_aborted_found(struct aborted_lookup *lookup, enum status result);

static struct rlog *log_of(const struct partition *p)
{
    return p->replica != NULL ? replica_log(p->replica) : NULL;
}

static uint64_t offset_at_base(const struct rlog *log)
{
    struct rlog_facts facts;
    rlog_facts(log, &facts);
    return facts.offset_at_base;
}

static bool is_isolated(const struct partition_read *rd)
{
    return rd->is_read_committed && rd->partition->level >= FEATURE_LEVEL_2;
}

static bool has_transactional_batch(const struct rlog_read *read)
{
    for (size_t i = 0; i < read->n; i++) {
        struct record_batch b;
        enum status s = record_batch_view(read->entries[i].piece.slice, &b);
        ASSERT(s == STATUS_OK); /* the log has checked it */
        if (record_batch_is_transactional(&b)) return true;
    }
    return false;
}

/* Step 3. Returns false if the lookup is running. */
static bool isolate(struct partition_read *rd, enum status *result)
{
    const struct rlog_read *read = &rd->entries;
    if (!is_isolated(rd) || rd->sizes_only || !has_transactional_batch(read)) return true;
    rd->aborted = (struct aborted_lookup){
        .from_offset = rd->offset,
        .end_offset = entry_offset_end(&read->entries[read->n - 1]),
        .cb = on_aborted_found,
    };
    return partition_find_aborted(rd->partition, &rd->aborted, result);
}

static bool is_outdated(const struct partition_read *rd)
{
    const struct partition *p = rd->partition;
    const struct rlog *log = log_of(p);
    if (rd->offset >= p->log_start_offset && rd->offset < partition_local_start_offset(p))
        return true;
    if (rd->aborted.cb == NULL) return false; /* no lookup was needed */
    return log == NULL || offset_at_base(log) != rd->offset_at_base ||
           p->log_start_offset > rd->offset;
}

static void finish(struct partition_read *rd, enum status result)
{
    if (is_outdated(rd)) {
        partition_read_close(rd);
        if (!partition_read_start(rd->partition, rd, &result)) return;
    } else if (result == STATUS_OUT_OF_RANGE && rd->partition->role != REPLICA_LEADER &&
               rd->offset >= rd->partition->log_start_offset) {
        /* After a restart, a follower may lack segments before it has applied the entry that let
         * them go. The records may well be in the bucket. */
        result = STATUS_NOT_LEADER;
    }
    rd->cb(rd, result);
}

static void on_aborted_found(struct aborted_lookup *lookup, enum status result)
{
    finish(CONTAINER_OF(lookup, struct partition_read, aborted), result);
}

static void on_entries_read(struct rlog_read *op, enum status result)
{
    struct partition_read *rd = CONTAINER_OF(op, struct partition_read, entries);
    if (result != STATUS_OK || isolate(rd, &result)) finish(rd, result);
}

static void on_download_ended(struct remote_wait *wait)
{
    struct waiting_read *w = CONTAINER_OF(wait, struct waiting_read, wait);
    struct partition_read *rd = w->read;
    enum status result;
    free(w);
    if (partition_read_start(rd->partition, rd, &result)) rd->cb(rd, result);
}

static bool read_remote(struct partition_read *rd, enum status *result)
{
    void *state;
    const struct remote_log *remote = remote_log_of(rd->partition, &state);
    rd->entries.is_on_disk = rd->memory_only;
    if (rd->memory_only) return true;
    *result = remote->read(state, rd);
    if (*result != STATUS_NOT_READY) return true;
    *result = STATUS_OK;
    if (rd->skips_download) return true;
    struct waiting_read *w = malloc(sizeof *w);
    ASSERT(w != NULL);
    w->read = rd;
    remote_wait_start(rd->partition, &w->wait, on_download_ended);
    return false;
}

bool partition_read_start(struct partition *p, struct partition_read *rd, enum status *result)
{
    struct partition_facts f;
    partition_facts(p, &f);
    rd->partition = p;
    rd->high_watermark = f.high_watermark;
    rd->last_stable_offset = f.last_stable_offset;
    rd->log_start_offset = f.log_start_offset;
    rd->entries = (struct rlog_read){ .cb = on_entries_read };
    rd->aborted = (struct aborted_lookup){ .cb = NULL };
    rd->is_remote = false;
    *result = STATUS_OK;
    struct rlog *log = log_of(p);
    if ((!f.is_serving && !f.is_following) || log == NULL)
        *result = STATUS_NOT_LEADER;
    else if (rd->offset < f.log_start_offset || rd->offset > f.offset_end)
        *result = STATUS_OUT_OF_RANGE;
    uint64_t end_offset = rd->is_read_committed ? f.last_stable_offset : f.high_watermark;
    if (*result != STATUS_OK || rd->offset >= end_offset) return true;
    rd->is_remote = rd->offset < partition_local_start_offset(p);
    if (rd->is_remote) return read_remote(rd, result);
    struct replica_facts rf;
    replica_facts(p->replica, &rf);
    if (rd->offset >= rf.offset_end)
        return true; /* a full disk cost the end of the log, and it has not come again yet */
    rd->offset_at_base = offset_at_base(log);
    rd->entries.from_offset = rd->offset;
    /* P2: nothing above the high watermark */
    rd->entries.to_index = rf.applied_index;
    if (rd->is_read_committed) rd->entries.end_offset = end_offset;
    rd->entries.sizes_only = rd->sizes_only;
    rd->entries.bytes_max = rd->bytes_max;
    rd->entries.skip_internal = true;
    rd->entries.memory_only = rd->memory_only;
    return rlog_read_start(log, &rd->entries) && isolate(rd, result);
}

void partition_read_close(struct partition_read *rd)
{
    rlog_read_close(&rd->entries);
    free(rd->aborted.rows);
    rd->aborted.rows = NULL;
    rd->aborted.n = 0;
}

bool partition_read_reaches(const struct partition *p, uint64_t offset, uint64_t end_offset)
{
    const struct rlog *log = log_of(p);
    return log != NULL && offset >= partition_local_start_offset(p) &&
           rlog_read_end_offset(log, offset) >= end_offset;
}
