/* The size limit of a queue, and what the partition's retention needs to know about its groups.
 *
 * The limit counts the backlog, and for a staging topic the pending messages. Every replica
 * measures the batches that it applies, so a change of leader does not change the result. The
 * leader counts the unfinished records only while the whole range exceeds the limit, and then
 * trusts a count below the limit for a second.
 *
 * The error of a full queue is retriable. After a final error, the later batches of an
 * idempotent producer would have a sequence gap, which is fatal in librdkafka before 2.3. For
 * the same reason, a full queue rejects a batch before the partition looks for such a gap. */
#include "broker/partition/partition_queue.h"

#include <stdlib.h>

#include "broker/partition/backlog_meter.h"
#include "broker/partition/forwarded_batch.h"
#include "broker/partition/partition_impl.h"

/* Forwarded records and open transactions may fill this multiple of the limit. Otherwise producers
 * could starve the former, and read_committed workers would wait for a transaction that waits for them. */
enum { BEGUN_WORK_LIMITS = 2 };
/* A reset or a replay enlarges the backlog without an append, so a count is not trusted for longer. */
enum { RECOUNT_MS = 1000 };

static bool has_log(const struct partition *p)
{
    return p->replica != NULL && !p->is_ended && replica_log(p->replica) != NULL;
}

/* ---- the share groups ---- */

static const struct queue_readers *readers_of(struct partition *p, void **state)
{
    *state = partition_extension_attach(p, EXTENSION_SHARE);
    return extension_type_of(p, EXTENSION_SHARE)->queue_readers;
}

uint64_t queue_first_unfinished_offset(struct partition *p)
{
    void *state;
    const struct queue_readers *readers = readers_of(p, &state);
    uint64_t offset = readers->first_unfinished_offset(state);
    ASSERT(offset >= p->log_start_offset);
    return offset;
}

void queue_on_retention_check(struct partition *p, uint64_t deletable_offset)
{
    void *state;
    const struct queue_readers *readers = readers_of(p, &state);
    readers->on_retention_check(state, deletable_offset);
}

void queue_on_enabled(struct partition *p)
{
    if (!p->is_serving || !has_log(p) || partition_is_restoring(p)) return;
    void *state;
    const struct queue_readers *readers = readers_of(p, &state);
    readers->on_enabled(state);
}

bool queue_has_missed_setting(const struct partition *p)
{
    const void *state = partition_extension(p, EXTENSION_SHARE);
    return state != NULL &&
           extension_type_of(p, EXTENSION_SHARE)->queue_readers->has_missed_setting(state);
}

uint64_t partition_first_spared_offset(const struct partition *p)
{
    const void *state = partition_extension(p, EXTENSION_SHARE);
    if (state == NULL || p->spec.config.has_queue_retention) return UINT64_MAX;
    return extension_type_of(p, EXTENSION_SHARE)->queue_readers->first_spared_offset(state);
}

bool partition_may_be_queue(const struct partition *p)
{
    return p->spec.config.has_queue_retention || queue_has_missed_setting(p);
}

bool partition_may_keep_unfinished(const struct partition *p)
{
    const struct topic_config *c = &p->spec.config;
    return (c->has_queue_retention && topic_config_expiry_ms(c) < 0) || queue_has_missed_setting(p);
}

int64_t partition_queue_first_age_ms(const struct partition *p)
{
    if (!has_log(p)) return -1;
    size_t n, i = 0;
    int64_t timestamp_ms = -1, now_ms = env_wall_ms(p->shard->env);
    struct rlog_segment_facts *segments = rlog_all_segments(replica_log(p->replica), &n);
    while (i < n && segments[i].offset_end <= p->log_start_offset) i++;
    if (i < n && segments[i].offset_base >= p->log_start_offset)
        timestamp_ms = segments[i].timestamp_first_ms;
    if (i < n && timestamp_ms < 0) timestamp_ms = segments[i].timestamp_max_ms;
    free(segments);
    if (timestamp_ms < 0) return -1;
    return now_ms > timestamp_ms ? now_ms - timestamp_ms : 0;
}

uint64_t partition_queue_expired_offset(const struct partition *p)
{
    struct topic_config limits = topic_config_default();
    limits.retention_ms = p->spec.config.retention_ms;
    limits.retention_bytes = p->spec.config.retention_bytes;
    return p->log_start_offset +
           partition_offsets_beyond_retention(p, &limits, env_wall_ms(p->shard->env));
}

/* ---- discarding ---- */

bool partition_queue_has_low_disk(const struct partition *p)
{
    return append_check_place(p) == STATUS_DISK_FULL;
}

uint64_t partition_queue_uploaded_offset(const struct partition *p)
{
    void *state;
    const struct remote_log *remote = remote_log_of(p, &state);
    bool waits = remote != NULL && p->spec.config.is_tiered && !p->spec.config.is_upload_disabled &&
                 !partition_queue_has_low_disk(p);
    return waits ? remote->uploaded_end_offset(state) : UINT64_MAX;
}

/* An estimate of the disk space that the records at these offsets take. */
static uint64_t bytes_of(const struct partition *p, const struct offset_set *offsets)
{
    if (offsets->n == 0 || !has_log(p)) return 0;
    size_t n;
    uint64_t bytes = 0;
    struct rlog_segment_facts *segments = rlog_all_segments(replica_log(p->replica), &n);
    for (size_t i = 0; i < n; i++)
        bytes += cleaning_bytes_of(&segments[i], &p->cleaning.erased, offsets);
    free(segments);
    return bytes;
}

bool partition_queue_is_worth_discarding(const struct partition *p,
                                         const struct offset_set *offsets)
{
    uint64_t bytes = bytes_of(p, offsets);
    return bytes > 0 &&
           bytes >= cleaning_queue_gain_min_bytes(&p->spec.config, partition_queue_has_low_disk(p));
}

void partition_queue_follow_source(struct partition *p, struct slice safe, struct slice latest)
{
    void *state;
    const struct queue_readers *readers = readers_of(p, &state);
    readers->follow_source(state, safe, latest);
}

const struct offset_set *partition_discarded(const struct partition *p)
{
    static const struct offset_set none;
    const void *state = partition_extension(p, EXTENSION_SHARE);
    const struct queue_readers *readers =
        state != NULL ? extension_type_of(p, EXTENSION_SHARE)->queue_readers : NULL;
    return readers != NULL ? readers->discarded(state) : &none;
}

void partition_note_erased(struct partition *p, struct offset_set *take_offsets)
{
    offset_set_add_all(&p->cleaning.erased, take_offsets);
    offset_set_close(take_offsets);
}

uint64_t partition_erased_from(const struct partition *p, uint64_t offset)
{
    return offset_set_count(&p->cleaning.erased, offset, UINT64_MAX);
}

/* ---- the size limit ---- */

void partition_limit_staged(struct partition *p, int64_t limit_bytes)
{
    p->staged_limit_bytes = limit_bytes < 0 ? 0 : (uint64_t)(limit_bytes > 0 ? limit_bytes : 1);
}

static bool is_limited(const struct partition *p)
{
    return p->staged_limit_bytes > 0 ||
           (p->spec.config.has_queue_retention && p->spec.config.retention_bytes >= 0);
}

static uint64_t limit_bytes_of(const struct partition *p)
{
    return p->staged_limit_bytes > 0 ? p->staged_limit_bytes
                                     : (uint64_t)p->spec.config.retention_bytes;
}

/* Records that this process has not measured get an equal share of their segment or object. */
static void measure_segments(const struct partition *p, struct backlog_meter *m)
{
    size_t n;
    struct rlog_segment_facts *segments = partition_retained_segments(p, &n);
    backlog_meter_init(m, limit_bytes_of(p), p->log_start_offset);
    for (size_t i = 0; i < n; i++) {
        const struct rlog_segment_facts *s = &segments[i];
        uint64_t base = i > 0 ? segments[i - 1].offset_end : s->offset_base;
        uint64_t from = backlog_meter_end_offset(m);
        uint64_t end = s->offset_end < p->high_watermark ? s->offset_end : p->high_watermark;
        if (end <= from) continue;
        if (base > from) base = from;
        double share = (double)(end - from) / (double)(s->offset_end - base);
        backlog_meter_add(m, end, (uint64_t)(share * (double)retention_segment_bytes(s)));
    }
    free(segments);
    if (backlog_meter_end_offset(m) < p->high_watermark) backlog_meter_add(m, p->high_watermark, 0);
}

/* The meter ends at the high watermark. A snapshot or a new limit makes it start again. */
static struct backlog_meter *meter_of(struct partition *p)
{
    if (p->backlog == NULL) {
        p->backlog = malloc(sizeof *p->backlog);
        ASSERT(p->backlog != NULL);
    } else if (backlog_meter_end_offset(p->backlog) == p->high_watermark &&
               p->backlog->limit_bytes == limit_bytes_of(p)) {
        return p->backlog;
    }
    measure_segments(p, p->backlog);
    return p->backlog;
}

void queue_count_batch(struct partition *p, const struct entry *e)
{
    if (is_limited(p) && has_log(p))
        backlog_meter_add(meter_of(p), entry_offset_end(e), e->piece.slice.n);
}

struct needed_records {
    const struct partition *partition;
    struct offset_set offsets;
};

static uint64_t count_needed(const void *arg, uint64_t from, uint64_t end)
{
    const struct needed_records *needed = arg;
    return offset_set_count(&needed->offsets, from, end) +
           extensions_count_needed_offsets(needed->partition, from, end);
}

/* A compacted segment has hardly any finished records, so its size is more accurate than the meter. */
static uint64_t count_unfinished_bytes(struct partition *p, uint64_t from)
{
    struct needed_records needed = { .partition = p };
    partition_queue_add_pinned(p, &needed.offsets);
    if (p->staged_limit_bytes == 0) {
        void *state;
        const struct queue_readers *readers = readers_of(p, &state);
        readers->add_unfinished(state, &needed.offsets);
    }
    size_t n;
    uint64_t bytes = 0;
    const struct backlog_meter *m = meter_of(p);
    struct rlog_segment_facts *segments = rlog_all_segments(replica_log(p->replica), &n);
    for (const struct rlog_segment_facts *s = segments; s < segments + n && s->is_compacted; s++) {
        if (s->offset_end <= from ||
            offset_set_count(&p->cleaning.erased, s->offset_base, s->offset_end) == 0)
            continue;
        bytes += backlog_meter_bytes_of(m, from, s->offset_base, count_needed, &needed) +
                 cleaning_bytes_of(s, &p->cleaning.erased, &needed.offsets);
        from = s->offset_end;
    }
    bytes += backlog_meter_bytes_of(m, from, UINT64_MAX, count_needed, &needed);
    free(segments);
    offset_set_close(&needed.offsets);
    return bytes;
}

/* Returns an upper bound as long as that is below `enough_bytes`. */
static uint64_t unfinished_bytes(struct partition *p, uint64_t from, uint64_t enough_bytes)
{
    struct backlog_meter *m = meter_of(p);
    uint64_t bytes = backlog_meter_bytes_from(m, from), now_ms = env_now_ms(p->shard->env);
    if (bytes < enough_bytes) return bytes;
    if (m->counted_ms == 0 || now_ms - m->counted_ms >= RECOUNT_MS ||
        m->counted_bytes >= enough_bytes) {
        m->counted_bytes = count_unfinished_bytes(p, from);
        m->counted_ms = now_ms;
    }
    return m->counted_bytes;
}

static uint64_t backlog_bytes(struct partition *p)
{
    uint64_t offset =
        p->staged_limit_bytes > 0 ? p->high_watermark : queue_first_unfinished_offset(p);
    uint64_t needed = extensions_first_needed_offset(p);
    if (needed < offset) offset = needed > p->log_start_offset ? needed : p->log_start_offset;
    uint64_t bytes = 0, limit_bytes = limit_bytes_of(p);
    LIST_FOR_EACH(node, &p->inflight)
    {
        bytes += LIST_ENTRY(node, struct inflight, node)->proposal.piece.slice.n;
    }
    return bytes + unfinished_bytes(p, offset, bytes < limit_bytes ? limit_bytes - bytes : 0);
}

/* An empty queue takes one batch of any size. */
static bool has_reached(struct partition *p, uint64_t limits)
{
    if (!is_limited(p) || !has_log(p)) return false;
    uint64_t bytes = backlog_bytes(p);
    return bytes > 0 && bytes / limits >= limit_bytes_of(p);
}

bool partition_queue_is_full(struct partition *p)
{
    return has_reached(p, 1);
}

static bool is_repeat(const struct partition *p, const struct record_batch *b)
{
    if (b->producer_id < 0) return false;
    uint64_t offset, index;
    struct producer_batch pb = producer_batch_of(b);
    enum producers_verdict verdict = producers_check(p->producers, &pb, &offset, &index);
    return verdict == PRODUCERS_REPEAT || verdict == PRODUCERS_IN_FLIGHT;
}

static bool is_begun_work(const struct partition *p, const struct record_batch *b)
{
    struct producer_state state;
    return producer_id_is_forwarder(b->producer_id) ||
           (record_batch_is_transactional(b) &&
            producers_state(p->producers, b->producer_id, &state) && state.txn_first_offset >= 0);
}

bool partition_queue_takes_new_work(struct partition *p)
{
    bool has_disk = p->spec.config.has_queue_retention || !partition_queue_has_low_disk(p);
    return !partition_queue_is_full(p) && has_disk && !insync_is_too_small(p);
}

static enum status admit(struct partition *p, struct partition_append *a)
{
    if (!partition_queue_is_full(p) || is_repeat(p, &a->view)) return STATUS_OK;
    if (forwarded_batch_is_redriven(&a->view)) return STATUS_OK;
    if (is_begun_work(p, &a->view) && !has_reached(p, BEGUN_WORK_LIMITS)) return STATUS_OK;
    a->reason =
        p->staged_limit_bytes > 0
            ? "The queue is full: its delayed messages have reached its retention.bytes. Wait for their delivery, or raise that limit."
            : "The queue is full: its backlog has reached retention.bytes. Wait for the workers, or raise that limit.";
    return STATUS_QUEUE_FULL;
}

enum status queue_admit(struct partition *p, struct partition_append *a)
{
    return p->staged_limit_bytes > 0 ? STATUS_OK : admit(p, a);
}

enum status partition_admit_staged(struct partition *p, struct partition_append *a)
{
    return p->staged_limit_bytes > 0 ? admit(p, a) : STATUS_OK;
}
