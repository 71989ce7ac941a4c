/* Every replica adds the ids of the batches that it applies to its table, and from feature level 8 on
 * saves the table in its state file. A follower never reads the log for its table. It omits the ids that
 * it lacks, and the table is complete again once those have left the window.
 *
 * One budget counts the ids of all replicas on a broker, so a change of role needs no memory. It limits
 * only new ids: a leader always has room for those that the log already has.
 *
 * An append to a topic that deduplicates:
 *
 * 1. Hash the ids of the batch. A batch without ids skips steps 2 and 3.
 * 2. Wait until the table covers the whole log. A new leader whose table is incomplete reads the last
 *    five minutes for that.
 * 3. Look up each id, and wait for any original that has not committed. If there are duplicates,
 *    name them and append nothing.
 * 4. Propose the batch, and add its ids to the table.
 *
 * If step 2 cannot read the log, the waiting appends with ids fail retriably, and the next one resumes
 * the scan. Step 4 fails retriably if the budget has no room. */
#include "broker/partition/partition_dedup.h"

#include <stdlib.h>

#include "broker/partition/dedup_headers.h"
#include "broker/partition/dedup_scan.h"
#include "broker/partition/key_hash.h"
#include "broker/partition/partition_impl.h"
#include "common/base/assert.h"
#include "common/base/order.h"

enum { PERIOD_MS = 15000, PERIODS = DEDUP_RETAINED_MS / PERIOD_MS + 2 };
/* A table that will be complete this soon is awaited instead of read again. That is the usual case for a
 * queue at its limit of ids whose old leader's clock was a little ahead. */
enum { AWAITED_MS = 1000 };
/* The budget, in eighths of `memory`. Any leader admits ids while its broker holds less than COMMON.
 * Beyond that, each can add its equal share of RESERVED. Followers keep all ids up to FOLLOWED, which
 * only a broker that holds more ids or has less memory than their leaders can reach. */
enum { COMMON_EIGHTHS = 5, RESERVED_EIGHTHS = 1, FOLLOWED_EIGHTHS = 7 };
enum { SWEEP_INTERVAL_MS = 1000 };

/* This replica had applied all records below end_offset at last_ms, by its monotonic clock. */
struct period {
    uint64_t first_ms, last_ms, end_offset;
};

struct partition_dedup {
    struct period periods[PERIODS]; /* a ring; an unused one has end_offset 0 */
    size_t newest_period;
    struct partition *partition;
    struct dedup_table table;
    bool is_counted; /* it is among the shard's dedup_replicas */
    struct list node;
    size_t counted_n; /* its part of the shard's dedup_ids_n */

    /* The rest is the leader's. */
    bool is_verified;      /* the table lacks no id below its end_offset that counts */
    uint64_t share_offset; /* the ids from here on use its share of the reserve */
    struct dedup_scan scan;
    bool is_scanning;
    bool is_scan_outdated;    /* the role has changed or the table was dropped since it began */
    enum status scan_failure; /* only while the waiting appends learn of it */
};

static struct partition_dedup *state_of(struct partition *p)
{
    if (p->dedup == NULL) {
        p->dedup = calloc(1, sizeof *p->dedup);
        ASSERT(p->dedup != NULL);
        p->dedup->partition = p;
    }
    return p->dedup;
}

/* ---- what retention keeps ---- */

static void note_progress(struct partition *p)
{
    struct partition_dedup *d = state_of(p);
    struct period *period = &d->periods[d->newest_period];
    uint64_t now_ms = env_now_ms(p->shard->env);
    if (period->end_offset == p->high_watermark) return;
    if (now_ms - period->first_ms >= PERIOD_MS) {
        d->newest_period = (d->newest_period + 1) % PERIODS;
        period = &d->periods[d->newest_period];
        period->first_ms = now_ms;
    }
    period->last_ms = now_ms;
    period->end_offset = p->high_watermark;
}

/* The periods are precise, and append times from a wrong clock cannot make them keep a record for
 * ever. The segments' times help a replica that has just started. */
uint64_t partition_dedup_kept_offset(const struct partition *p)
{
    if (!p->spec.config.role.deduplicates) return UINT64_MAX;
    uint64_t offset = p->log_start_offset, now_ms = env_now_ms(p->shard->env);
    if (p->replica == NULL || p->is_ended || replica_log(p->replica) == NULL) return offset;
    size_t n;
    int64_t old_ms = env_wall_ms(p->shard->env) - DEDUP_RETAINED_MS;
    struct rlog_segment_facts *segments = partition_retained_segments(p, &n);
    for (size_t i = 0; i < n && segments[i].timestamp_max_ms < old_ms; i++)
        offset = max_u64(offset, segments[i].offset_end);
    free(segments);
    for (size_t i = 0; p->dedup != NULL && i < PERIODS; i++)
        if (now_ms - p->dedup->periods[i].last_ms >= DEDUP_RETAINED_MS)
            offset = max_u64(offset, p->dedup->periods[i].end_offset);
    return offset;
}

/* ---- the budget ---- */

static size_t budget_ids(const struct partition_shard *shard, size_t eighths)
{
    return shard->account->limit_bytes / 8 * eighths / DEDUP_ROW_BYTES;
}

static size_t share_ids(const struct partition_shard *shard)
{
    ASSERT(shard->dedup_replicas_n > 0);
    return budget_ids(shard, RESERVED_EIGHTHS) / shard->dedup_replicas_n;
}

static void recount(struct partition_dedup *d)
{
    struct partition_shard *shard = d->partition->shard;
    if (!d->is_counted) {
        if (shard->dedup_replicas_n++ == 0) list_init(&shard->dedup_replicas);
        list_init(&d->node);
        list_push_back(&shard->dedup_replicas, &d->node);
        d->is_counted = true;
    }
    shard->dedup_ids_n -= d->counted_n;
    d->counted_n = dedup_table_count(&d->table);
    shard->dedup_ids_n += d->counted_n;
}

static void uncount(struct partition_dedup *d)
{
    if (!d->is_counted) return;
    list_remove(&d->node);
    d->partition->shard->dedup_replicas_n--;
    d->partition->shard->dedup_ids_n -= d->counted_n;
    d->is_counted = false;
    d->counted_n = 0;
}

/* The ids from before the shortage, or from an earlier leader, do not use the share. Otherwise other
 * queues could stop a busy one until most of its ids had expired. */
static enum status reserve(struct partition_dedup *d, struct partition_append *a, size_t n)
{
    const struct partition_shard *shard = d->partition->shard;
    if (dedup_table_count(&d->table) + n > LIMIT_DEDUP_IDS) {
        a->reason =
            "The queue is full: the partition has stored 1,048,576 deduplication ids within "
            "five minutes. Send more slowly.";
        return STATUS_QUEUE_FULL;
    }
    if (shard->dedup_ids_n + n <= budget_ids(shard, COMMON_EIGHTHS)) {
        d->share_offset = d->table.end_offset + (uint64_t)a->view.count;
    } else if (dedup_table_count_from(&d->table, d->share_offset) + n > share_ids(shard)) {
        a->reason = "The queue is full: its deduplication ids of the last five minutes fill their "
                    "share of the broker's `memory`. Send more slowly, or raise `memory`.";
        return STATUS_QUEUE_FULL;
    }
    return STATUS_OK;
}

static bool follower_lacks_memory(const struct partition_dedup *d)
{
    const struct partition_shard *shard = d->partition->shard;
    return d->partition->role != REPLICA_LEADER &&
           shard->dedup_ids_n >= budget_ids(shard, FOLLOWED_EIGHTHS) &&
           dedup_table_count(&d->table) > share_ids(shard);
}

/* ---- the table, on every replica ---- */

static int64_t wall_ms_of(const struct partition_dedup *d)
{
    return env_wall_ms(d->partition->shard->env);
}

static void expire_table(struct partition_dedup *d)
{
    dedup_table_expire(&d->table, d->partition->log_start_offset, wall_ms_of(d));
    recount(d);
}

/* The expired ids of idle partitions would otherwise take room until their next retention check. */
static void expire(struct partition_dedup *d)
{
    struct partition_shard *shard = d->partition->shard;
    uint64_t now_ms = env_now_ms(shard->env);
    expire_table(d);
    if (now_ms < shard->dedup_sweep_due_ms) return;
    shard->dedup_sweep_due_ms = now_ms + SWEEP_INTERVAL_MS;
    LIST_FOR_EACH(node, &shard->dedup_replicas)
    {
        expire_table(LIST_ENTRY(node, struct partition_dedup, node));
    }
}

/* Without memory, the oldest ids give way, because they are the first to expire. */
static void take_rows(struct partition_dedup *d, const struct dedup_rows *rows)
{
    int64_t now_ms = wall_ms_of(d);
    for (size_t i = 0; i < rows->list.n; i++) {
        const struct dedup_row *row = &rows->list.at[i];
        if (!dedup_is_in_window(row->append_ms, now_ms)) {
            dedup_table_omit(&d->table, row->append_ms, now_ms);
            continue;
        }
        if (follower_lacks_memory(d)) dedup_table_omit_oldest(&d->table, now_ms);
        dedup_table_add(&d->table, row);
        recount(d);
    }
}

void dedup_apply(struct partition *p, const struct record_batch *b)
{
    struct partition_dedup *d = state_of(p);
    struct dedup_table *table = &d->table;
    note_progress(p);
    if (table->end_offset >= p->high_watermark) return; /* step 4 has added its ids */
    bool has_gap = max_u64(table->end_offset, p->log_start_offset) < (uint64_t)b->base_offset;
    if (d->is_verified && (has_gap || d->is_scanning)) return; /* step 2 will read it */
    int64_t now_ms = wall_ms_of(d);
    /* A gap means that the state file had no table. A batch without records may stand for those that a
     * restore has left in the bucket. Either clock may be behind. */
    if (has_gap || b->count == 0) {
        d->is_verified = false;
        dedup_table_omit(table, now_ms, now_ms);
        dedup_table_omit(table, b->max_timestamp_ms, now_ms);
    }
    ASSERT(table->end_offset <= (uint64_t)b->base_offset);
    expire(d);
    struct dedup_rows rows = { 0 };
    dedup_rows_append(&rows, b, (uint64_t)b->base_offset);
    take_rows(d, &rows);
    ARRAY_FREE(&rows.list);
    table->end_offset = p->high_watermark;
}

void dedup_check(struct partition *p)
{
    note_progress(p);
    expire(state_of(p));
}

static void distrust(struct partition_dedup *d)
{
    d->is_verified = false;
    d->is_scan_outdated = true;
}

void dedup_resign(struct partition *p)
{
    if (p->dedup == NULL || p->is_freed) return;
    distrust(p->dedup);
    dedup_table_truncate(&p->dedup->table, p->high_watermark);
    expire(p->dedup);
}

void dedup_forget(struct partition *p)
{
    if (p->dedup == NULL) return;
    distrust(p->dedup);
    dedup_table_close(&p->dedup->table);
    uncount(p->dedup);
}

const struct dedup_table *partition_dedup_table(const struct partition *p)
{
    return p->dedup != NULL ? &p->dedup->table : NULL;
}

struct buf *dedup_save(const struct partition *p)
{
    if (p->dedup == NULL || shard_feature_level(p->shard) < FEATURE_LEVEL_8) return NULL;
    return dedup_table_save(&p->dedup->table, p->high_watermark);
}

enum status dedup_load(struct partition *p, struct slice section, uint64_t high_watermark)
{
    dedup_forget(p);
    if (section.n == 0) return STATUS_OK;
    struct partition_dedup *d = state_of(p);
    enum status s = dedup_table_load(&d->table, section, high_watermark);
    dedup_table_expire(&d->table, 0, wall_ms_of(d));
    recount(d);
    return s;
}

/* ---- step 2 ---- */

static void on_scanned(struct dedup_scan *scan, enum status result);

static void scan_next(struct partition_dedup *d, bool is_first)
{
    struct partition *p = d->partition;
    struct dedup_table *table = &d->table;
    table->end_offset = max_u64(table->end_offset, p->log_start_offset);
    if (table->end_offset >= p->high_watermark) return;
    /* The search passes over older ids. */
    if (is_first) dedup_table_omit(table, wall_ms_of(d) - DEDUP_WINDOW_MS - 1, wall_ms_of(d));
    d->is_scanning = true;
    d->is_scan_outdated = false;
    d->scan = (struct dedup_scan){ .from_offset = table->end_offset,
                                   .searches = is_first,
                                   .cb = on_scanned };
    dedup_scan_start(p, &d->scan);
}

static void on_scanned(struct dedup_scan *scan, enum status result)
{
    struct partition_dedup *d = CONTAINER_OF(scan, struct partition_dedup, scan);
    struct partition *p = d->partition;
    d->is_scanning = false;
    if (p->is_freed) return;
    /* After a trim, the next append searches again. */
    if (!d->is_scan_outdated && result != STATUS_OUT_OF_RANGE) {
        d->scan_failure = result;
        if (result == STATUS_OK) {
            take_rows(d, &scan->rows);
            d->table.end_offset = scan->end_offset;
            scan_next(d, false);
        }
    }
    appends_drain(p);
    d->scan_failure = STATUS_OK;
}

static enum status await_table(struct partition_dedup *d, struct partition_append *a)
{
    if (d->scan_failure == STATUS_NOT_LEADER) return STATUS_NOT_LEADER;
    if (d->scan_failure != STATUS_OK) {
        a->reason = "The leader cannot read the deduplication ids of the last five minutes.";
        return STATUS_UNAVAILABLE;
    }
    if (!d->is_verified) {
        int64_t incomplete_ms = dedup_table_incomplete_ms(&d->table, wall_ms_of(d));
        if (incomplete_ms > 0 && incomplete_ms <= AWAITED_MS) return STATUS_BUSY;
        if (incomplete_ms > 0) dedup_forget(d->partition);
        d->is_verified = true;
        d->share_offset = replica_offset_end(d->partition->replica);
    }
    expire(d);
    if (!d->is_scanning) scan_next(d, true);
    bool is_complete = d->table.end_offset == replica_offset_end(d->partition->replica);
    return is_complete && !d->is_scanning ? STATUS_OK : STATUS_BUSY;
}

/* ---- steps 1, 3 and 4 ---- */

/* Until step 4, a row's offset is the index of its record. */
struct batch_ids {
    struct dedup_row *rows;
    size_t n;
};

static int compare_digests(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct dedup_digest));
}

static bool has_repeats(const struct batch_ids *ids)
{
    if (ids->n < 2) return false;
    struct dedup_digest *digests = malloc(ids->n * sizeof *digests);
    ASSERT(digests != NULL);
    for (size_t i = 0; i < ids->n; i++) digests[i] = ids->rows[i].digest;
    qsort(digests, ids->n, sizeof *digests, compare_digests);
    size_t i = 1;
    while (i < ids->n && compare_digests(&digests[i - 1], &digests[i]) != 0) i++;
    free(digests);
    return i < ids->n;
}

/* Returns NULL, or why the batch is invalid. */
static const char *read_ids(const struct record_batch *b, struct batch_ids *ids)
{
    struct record_iterator it;
    struct record r;
    if (!dedup_batch_may_count(b) || b->count > LIMIT_HTTP_API_RECORDS)
        return "Only the batches of the HTTP API can be deduplicated.";
    ids->rows = malloc((size_t)b->count * sizeof *ids->rows);
    ASSERT(ids->rows != NULL);
    record_iterator_init(&it, b, b->records);
    for (int64_t index = 0; record_next(&it, &r); index++) {
        struct dedup_headers h = dedup_headers_of(&r);
        if (r.offset - b->base_offset != index)
            return "The records of the batch do not have consecutive offsets.";
        if (h.fault != NULL) return h.fault;
        if (slice_is_null(h.id)) continue;
        ids->rows[ids->n++] =
            (struct dedup_row){ dedup_digest_of(h.id), h.message_id, .offset = (uint64_t)index,
                                .key_hash = key_hash_of(r.key) };
    }
    if (it.status != STATUS_OK) return "The records of the batch are malformed.";
    return has_repeats(ids) ? "Two records of the batch have the same " HEADER_DEDUP_ID "." : NULL;
}

static enum status find_duplicates(const struct partition_dedup *d, struct partition_append *a,
                                   const struct batch_ids *ids)
{
    const struct partition *p = d->partition;
    int64_t now_ms = env_wall_ms(p->shard->env);
    struct append_duplicate *found = NULL;
    uint32_t n = 0;
    for (const struct dedup_row *id = ids->rows; id < ids->rows + ids->n; id++) {
        const struct dedup_row *original = dedup_table_find(&d->table, id->digest, now_ms);
        if (original == NULL) continue;
        if (original->offset >= p->high_watermark) { /* an election may still lose it */
            free(found);
            return STATUS_BUSY;
        }
        ASSERT(original->offset >= p->log_start_offset);
        if (found == NULL) found = malloc(ids->n * sizeof *found);
        ASSERT(found != NULL);
        found[n++] = (struct append_duplicate){ (int32_t)id->offset, original->offset,
                                                original->message_id };
    }
    a->duplicates = found;
    a->duplicates_n = n;
    return n > 0 ? STATUS_EXISTS : STATUS_OK;
}

static enum status admit(struct partition_dedup *d, struct partition_append *a,
                         struct batch_ids *ids)
{
    a->reason = read_ids(&a->view, ids);
    if (a->reason != NULL) return STATUS_INVALID;
    if (ids->n == 0) return STATUS_OK;
    enum status s = await_table(d, a);
    if (s == STATUS_OK) s = find_duplicates(d, a, ids);
    return s == STATUS_OK ? reserve(d, a, ids->n) : s;
}

static void remember(struct partition_dedup *d, const struct batch_ids *ids)
{
    const struct inflight *f = LIST_ENTRY(d->partition->inflight.prev, struct inflight, node);
    bool follows_table = !d->is_scanning && f->proposal.offset == d->table.end_offset;
    ASSERT(follows_table || ids->n == 0);
    if (follows_table) d->table.end_offset += f->proposal.count;
    for (struct dedup_row *row = ids->rows; row < ids->rows + ids->n; row++) {
        row->offset += f->proposal.offset;
        row->append_ms = f->log_append_time_ms;
        dedup_table_add(&d->table, row);
    }
    recount(d);
}

enum status dedup_append(struct partition *p, struct partition_append *a)
{
    if (!p->spec.config.role.deduplicates) {
        a->reason = "The leader does not know that the topic deduplicates. Try again.";
        return STATUS_UNAVAILABLE;
    }
    struct partition_dedup *d = state_of(p);
    struct batch_ids ids = { 0 };
    /* The validator has rejected the ids of other senders. */
    enum status s = a->deduplicates ? admit(d, a, &ids) : STATUS_OK;
    /* The state file has sections only after such an entry. */
    if (s == STATUS_OK && shard_feature_level(p->shard) >= FEATURE_LEVEL_8)
        s = internal_require_level_2(p);
    if (s == STATUS_OK) s = append_propose(p, a);
    if (s == STATUS_OK) remember(d, &ids);
    free(ids.rows);
    return s;
}
