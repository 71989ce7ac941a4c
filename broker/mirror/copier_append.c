/* Turns what the source returned into entries of the local log.
 *
 * 1. Take the next batch (source_batches.h). If it begins below the log end, a job trims it.
 * 2. Append an epoch entry if the source's epoch has changed, then fillers, then the batch.
 * 3. After the last batch, fill the hole that skipped batches have left.
 * 4. Move the log start to the source's, once the other partitions have what the source had by then.
 * 5. Pass on when the appended records arrived at the source. Only a Flotilla tells that.
 *
 * When Raft has too many uncommitted entries, the rest waits for the next commit, and the partition
 * is not fetched meanwhile. Any step may be the last before a change of leader. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/mirror/mirror_impl.h"
#include "broker/partition/partition_extension.h"
#include "broker/partition/partition_import.h"
#include "broker/partition/partition_queue.h"
#include "common/config/staging_topic.h"

enum {
    /* Enough for one partition to fetch while its last two responses commit. */
    UNCOMMITTED_BYTES_MAX = 12 << 20,
    SYNC_INTERVAL_MIN_MS = 1000,
    /* A shorter delete.retention.ms would let every change of leader block the partition. */
    TOMBSTONE_LAG_MIN_MS = 5000,
    /* Batches that wait for another partition hold memory which that partition may need. */
    TARGET_WAIT_MAX_MS = 5000,
    /* After a change of leader, the last records may count as having arrived this much later. */
    ARRIVALS_SLACK_MS = 60000,
};

/* ---- memory ---- */

static void hold_fetched(struct copier *c, size_t bytes)
{
    c->service->held_bytes = c->service->held_bytes - c->fetched.held_bytes + bytes;
    c->fetched.held_bytes = bytes;
}

static void hold_uncommitted(struct copier *c, size_t bytes)
{
    if (bytes == 0) return;
    ARRAY_APPEND(&c->uncommitted,
                 (struct uncommitted){ partition_import_end(c->partition), bytes });
    c->uncommitted_bytes += bytes;
    c->service->held_bytes += bytes;
}

void copier_release_below(struct copier *c, uint64_t committed_offset)
{
    size_t n = 0;
    for (; n < c->uncommitted.n && c->uncommitted.at[n].end_offset <= committed_offset; n++) {
        c->uncommitted_bytes -= c->uncommitted.at[n].bytes;
        c->service->held_bytes -= c->uncommitted.at[n].bytes;
    }
    if (n == 0) return;
    c->uncommitted.n -= n;
    memmove(c->uncommitted.at, c->uncommitted.at + n, c->uncommitted.n * sizeof *c->uncommitted.at);
}

bool copier_can_fetch(const struct copier *c)
{
    return c->fetched.buf == NULL && c->uncommitted_bytes < UNCOMMITTED_BYTES_MAX &&
           c->jump_offset <= (int64_t)partition_import_end(c->partition);
}

/* ---- step 1 ---- */

struct trim_job {
    struct env_job job;
    struct mirror_service *service;
    struct copier *copier; /* NULL once it has dropped the batch */
    struct buf *buf;
    struct source_batch batch;
    struct buf *trimmed;
    enum status result;
};

void copier_drop_fetched(struct copier *c)
{
    struct fetched *f = &c->fetched;
    hold_fetched(c, 0);
    if (f->trim != NULL) f->trim->copier = NULL;
    buf_unref(f->buf);
    buf_unref(f->trimmed);
    free(f->aborted);
    *f = (struct fetched){ .buf = NULL };
}

static void trim_work(struct env_job *job)
{
    struct trim_job *t = CONTAINER_OF(job, struct trim_job, job);
    t->result = source_batch_trim(&t->batch.view, t->batch.from_offset, &t->trimmed);
}

static void take_trimmed(struct copier *c, const struct trim_job *t)
{
    struct fetched *f = &c->fetched;
    f->trim = NULL;
    if (t->result != STATUS_OK) {
        f->current.action = SOURCE_BATCH_UNREADABLE;
        f->current.fault = "it begins below the log end, and its records cannot be separated";
    } else if (t->trimmed == NULL) {
        f->current.action = SOURCE_BATCH_SKIP;
    } else {
        f->trimmed = buf_copy(c->service->opts.account, buf_slice(t->trimmed));
        f->current.action = SOURCE_BATCH_COPY;
        enum status s = record_batch_view(buf_slice(f->trimmed), &f->current.view);
        ASSERT(s == STATUS_OK);
    }
    copier_wake(c);
}

static void on_trimmed(struct env_job *job)
{
    struct trim_job *t = CONTAINER_OF(job, struct trim_job, job);
    if (t->copier != NULL) take_trimmed(t->copier, t);
    buf_unref(t->trimmed);
    buf_unref(t->buf);
    mirror_service_end_operation(t->service);
    free(t);
}

static void trim_start(struct copier *c)
{
    struct trim_job *t = malloc(sizeof *t);
    ASSERT(t != NULL);
    *t = (struct trim_job){ .service = c->service,
                            .copier = c,
                            .buf = buf_ref(c->fetched.buf),
                            .batch = c->fetched.current };
    c->fetched.trim = t;
    c->service->operations_n++;
    env_spawn(copier_env(c), &t->job, ENV_JOB_READ, trim_work, on_trimmed);
}

static void fail_unreadable(struct copier *c, struct source_batch b)
{
    char next[32] = "OFFSET";
    if (b.end_offset > b.from_offset && b.end_offset <= c->lag.source.end_offset)
        snprintf(next, sizeof next, "%" PRId64, b.end_offset);
    copier_fail(c, MIRROR_REASON_UNREADABLE,
                "The source's batch at offset %" PRId64
                " cannot be copied: %s. `flotilla mirror resume --from %s` skips it.",
                b.from_offset, b.fault, next);
}

/* ---- tombstones ---- */

/* A continued log left its source's at a switch, and the source may have removed tombstones since. The
 * time of the switch is not stored, so that of the last batch before it stands in. */
static int64_t first_synced_ms(const struct copier *c, int64_t wall_ms)
{
    const struct mirror_fingerprint *last = &c->state.last_batch;
    if (last->base_offset < 0 || last->max_timestamp_ms > wall_ms) return wall_ms;
    return last->max_timestamp_ms > 0 ? last->max_timestamp_ms : 1; /* 0 would mean "never" */
}

/* The latest wall time at which the copy had every record of the source, or no record at all. */
static int64_t synced_ms(const struct copier *c)
{
    int64_t wall_ms = env_wall_ms(copier_env(c));
    if (partition_import_end(c->partition) == c->log_start_offset) return wall_ms;
    int64_t known_ms = c->state.synced_ms != 0 ? c->state.synced_ms : first_synced_ms(c, wall_ms);
    if (c->lag.caught_up_ms < 0) return known_ms;
    int64_t observed_ms = wall_ms - (mirror_now_ms(c->service) - c->lag.caught_up_ms);
    return observed_ms > known_ms ? observed_ms : known_ms;
}

enum status copier_record_sync(struct copier *c, int64_t interval_min_ms)
{
    const struct topic_config *config = &partition_spec(c->partition)->config;
    int64_t wall_ms = synced_ms(c), age_ms = wall_ms - c->state.synced_ms;
    bool is_old = config->is_compacted && age_ms > interval_min_ms &&
                  age_ms > config->delete_retention_ms / 4;
    if (c->state.synced_ms != 0 && !is_old) return STATUS_OK;
    return copier_propose(c, (struct mirror_entry){ .kind = MIRROR_ENTRY_SYNCED,
                                                    .synced = { wall_ms } });
}

/* The source may have written and removed a tombstone for a key that the copy still has.
 *
 * That is reported only if the fetched batches show compaction at the source. */
static bool may_have_missed_tombstones(const struct copier *c)
{
    const struct topic_config *config = &partition_spec(c->partition)->config;
    int64_t lag_ms = env_wall_ms(copier_env(c)) - synced_ms(c);
    return config->is_compacted && lag_ms > config->delete_retention_ms &&
           lag_ms > TOMBSTONE_LAG_MIN_MS;
}

/* ---- steps 2 and 3 ---- */

/* A hole belongs to the epoch that follows it, because the one before may end where the hole begins. */
static enum status enter_epoch(struct copier *c, int32_t epoch)
{
    if (epoch < 0) epoch = -1;
    if (epoch == c->state.source_epoch && !c->state.may_be_ahead) return STATUS_OK;
    return copier_propose(c,
                          (struct mirror_entry){ .kind = MIRROR_ENTRY_EPOCH, .epoch = { epoch } });
}

static enum status fill_in_epoch(struct copier *c, int32_t epoch, uint64_t offset)
{
    if (offset <= partition_import_end(c->partition)) return STATUS_OK;
    enum status s = enter_epoch(c, epoch);
    return s != STATUS_OK ? s : partition_import_fill(c->partition, offset);
}

enum status copier_skip_to(struct copier *c, uint64_t offset)
{
    uint64_t limit = partition_import_end(c->partition) + MIRROR_HOLE_OFFSETS_MAX;
    if (offset <= limit && offset <= MIRROR_OFFSET_MAX) return fill_in_epoch(c, -1, offset);
    copier_fail(c, MIRROR_REASON_UNREADABLE,
                "The copy cannot continue at offset %" PRIu64
                ", because a hole may span at most 2^44 offsets.",
                offset);
    return STATUS_OUT_OF_RANGE;
}

enum status copier_record_loss(struct copier *c, uint64_t to_offset)
{
    if (to_offset <= c->state.lost_to_offset ||
        to_offset - partition_import_end(c->partition) > MIRROR_HOLE_OFFSETS_MAX)
        return STATUS_OK;
    enum status s = copier_propose(c, (struct mirror_entry){ .kind = MIRROR_ENTRY_LOST,
                                                             .lost = { to_offset } });
    if (s != STATUS_OK) return s;
    const struct partition_spec *spec = partition_spec(c->partition);
    TRACE_WARN(copier_env(c)->trace,
               "records were not mirrored partition=%s-%d from_offset=%" PRIu64
               " to_offset=%" PRIu64,
               spec->topic, spec->id.partition, partition_import_end(c->partition), to_offset);
    return STATUS_OK;
}

static enum status append_current(struct copier *c)
{
    struct fetched *f = &c->fetched;
    struct piece batch = { f->trimmed != NULL ? f->trimmed : f->buf, f->current.view.bytes };
    enum status s = enter_epoch(c, f->current.view.leader_epoch);
    if (s == STATUS_OK) s = partition_import_batch(c->partition, batch);
    if (s != STATUS_OK) return s;
    mirror_state_apply_batch(&c->state, &f->current.view);
    buf_unref(f->trimmed);
    f->trimmed = NULL;
    return STATUS_OK;
}

/* Returns false if the current batch must wait. Otherwise its action may have changed. */
static bool check_current(struct copier *c)
{
    struct fetched *f = &c->fetched;
    switch (partition_import_check(c->partition, &f->current.view, f->received_ms)) {
    case IMPORT_APPEND: return true;
    case IMPORT_OMIT: f->current.action = SOURCE_BATCH_SKIP; return true;
    case IMPORT_INVALID:
        f->current.action = SOURCE_BATCH_UNREADABLE;
        f->current.fault = "a staging topic cannot apply it";
        return true;
    case IMPORT_BUSY: return false;
    case IMPORT_AWAITS_TARGET:
        if (env_now_ms(copier_env(c)) - f->received_ms > TARGET_WAIT_MAX_MS)
            copier_fail(
                c, MIRROR_REASON_NONE,
                "The copy waits for that of the topic which this staging topic delivers to.");
        return false;
    }
    UNREACHABLE();
}

/* Returns OK when the batches are used up, also by a failure, or when a job is running. */
static enum status append_batches(struct copier *c, size_t *appended_bytes)
{
    struct fetched *f = &c->fetched;
    struct source_batch *b = &f->current;
    enum status s = copier_record_sync(c, SYNC_INTERVAL_MIN_MS);
    while (s == STATUS_OK && f->trim == NULL) {
        if (b->action == SOURCE_BATCH_NONE) *b = source_batches_next(&f->batches);
        if (b->shows_compaction && may_have_missed_tombstones(c))
            return copier_block(c, MIRROR_REASON_TOMBSTONES_MISSED, b->from_offset);
        /* As with a higher log start, only their results can stand in for the jobs of a hole. */
        if (b->shows_compaction && partition_spec(c->partition)->config.has_queue_retention)
            c->gap_ms = mirror_now_ms(c->service);
        if (b->action == SOURCE_BATCH_COPY && !check_current(c)) return STATUS_BUSY;
        switch (b->action) {
        case SOURCE_BATCH_NONE:
            s = fill_in_epoch(c, f->last_epoch, (uint64_t)f->batches.next_offset);
            if (s == STATUS_OK) copier_drop_fetched(c);
            return s;
        case SOURCE_BATCH_UNREADABLE: fail_unreadable(c, *b); return STATUS_OK;
        case SOURCE_BATCH_TRIM: trim_start(c); return STATUS_OK;
        case SOURCE_BATCH_SKIP: break;
        case SOURCE_BATCH_COPY:
            s = append_current(c);
            if (s != STATUS_OK) return s;
            *appended_bytes += b->view.bytes.n;
            break;
        }
        f->last_epoch = b->view.leader_epoch;
        *b = (struct source_batch){ .action = SOURCE_BATCH_NONE };
    }
    return s;
}

/* ---- step 4 ---- */

static enum status jump_to_source_start(struct copier *c)
{
    uint64_t to = (uint64_t)c->jump_offset;
    if (to <= partition_import_end(c->partition)) return STATUS_OK;
    /* What the source had removed before the mirror began is not lost. */
    bool is_loss = c->state.synced_ms != 0;
    c->gap_ms = mirror_now_ms(c->service);
    c->gap_end_offset = c->jump_offset;
    /* A continued log keeps its own records until the other partitions have caught up. */
    if (!is_loss && c->state.begin_offset == 0) barrier_open(&c->source_start, INT64_MAX);
    /* Nor is anything that a staging topic or a queue has removed: those messages have finished. */
    const struct partition_spec *spec = partition_spec(c->partition);
    if (is_staging_topic(spec->id.topic_id) || spec->config.has_queue_retention) is_loss = false;
    enum status s = is_loss ? copier_record_loss(c, to) : STATUS_OK;
    return s != STATUS_OK ? s : copier_skip_to(c, to);
}

enum status copier_follow_log_start(struct copier *c)
{
    int64_t start =
        c->lag.source.start_offset > c->jump_offset ? c->lag.source.start_offset : c->jump_offset;
    int64_t end = (int64_t)partition_import_end(c->partition), now_ms = mirror_now_ms(c->service);
    if (start >= 0)
        barrier_observe(&c->source_start,
                        (struct barrier_observation){ start, SLICE_NULL, now_ms, now_ms });
    /* A copy that a low disk has stopped keeps its input too, because it lacks the results. */
    start = c->source_start.safe.offset;
    if (start > end || start <= (int64_t)c->log_start_offset) return STATUS_OK;
    enum status s = partition_import_log_start(c->partition, (uint64_t)start);
    if (s == STATUS_OK) c->log_start_offset = (uint64_t)start;
    return s;
}

/* ---- step 5 ---- */

/* If a source tells nothing, its records age by their timestamps. Bytes that do not decode date no
 * record, which keeps them longer. */
static void keep_arrivals(struct copier *c, struct slice encoded)
{
    arrival_series_close(&c->arrivals);
    if (encoded.n > 0)
        (void)arrival_series_decode(encoded, &c->arrivals);
    else
        (void)arrival_series_add(&c->arrivals, (struct arrival_sample){ .end_offset = INT64_MAX });
}

static void import_arrivals(struct copier *c)
{
    for (size_t i = 0; i < c->arrivals.samples.n; i++)
        partition_import_arrival(c->partition, c->arrivals.samples.at[i]);
    (void)partition_propose_arrivals(c->partition,
                                     ARRIVALS_SLACK_MS); /* or a retention check will */
}

/* Consumers still hold lost offsets of an idle partition when the applications return. */
static enum status copy_planned_gap(struct copier *c)
{
    int64_t end = (int64_t)partition_import_end(c->partition), to = c->planned_gap_end_offset;
    if (end != c->lag.source.end_offset || to <= end || to > MIRROR_OFFSET_MAX ||
        to - end > (int64_t)MIRROR_HOLE_OFFSETS_MAX)
        return STATUS_OK;
    enum status s = partition_copy_gap(c->partition, to);
    if (s == STATUS_OK) c->planned_gap_end_offset = 0;
    return s;
}

enum status copier_append(struct copier *c)
{
    if (c->step != COPIER_FETCHING) return STATUS_OK;
    uint64_t *copied_bytes = c->link->copied_bytes;
    size_t appended_bytes = 0;
    enum status s = copier_follow_log_start(c); /* first, because it makes room on a low disk */
    if (s == STATUS_OK) s = jump_to_source_start(c);
    if (s == STATUS_OK && c->fetched.buf != NULL) s = append_batches(c, &appended_bytes);
    hold_uncommitted(c, appended_bytes);
    import_arrivals(c);
    *copied_bytes += appended_bytes;
    if (s == STATUS_OK && c->step == COPIER_FETCHING) s = copier_follow_log_start(c);
    if (s == STATUS_OK && c->step == COPIER_FETCHING) s = copy_planned_gap(c);
    if (s == STATUS_OK && c->step == COPIER_FETCHING && c->has_response && c->state.synced_ms == 0)
        s = copier_record_sync(c, SYNC_INTERVAL_MIN_MS);
    return s;
}

/* ---- a response ---- */

static void keep_batches(struct copier *c, const struct fetch_partition_result *result)
{
    struct fetch_aborted_transaction_array aborted = { .n = result->aborted_transactions.n };
    aborted.at = calloc(aborted.n + 1, sizeof *aborted.at);
    ASSERT(aborted.at != NULL);
    for (uint32_t i = 0; i < aborted.n; i++) aborted.at[i] = result->aborted_transactions.at[i];
    struct piece records = records_piece(&result->records);
    c->fetched = (struct fetched){
        .buf = buf_ref(records.buf),
        .aborted = aborted.at,
        .received_ms = env_now_ms(copier_env(c)),
        .batches = { .rest = records.slice,
                     .next_offset = (int64_t)c->fetch_offset,
                     .stable_offset = result->last_stable_offset,
                     .aborted = transaction_filter_of(aborted) },
    };
}

/* Batches that wait must not keep the whole response in memory. */
static void detach_from_response(struct copier *c, struct slice records)
{
    struct fetched *f = &c->fetched;
    struct piece kept = piece_keep(c->service->opts.account, (struct piece){ f->buf, records });
    f->batches.rest.at = kept.slice.at + (f->batches.rest.at - records.at);
    if (f->current.action != SOURCE_BATCH_NONE) {
        struct record_batch *view = &f->current.view;
        view->bytes.at = kept.slice.at + (view->bytes.at - records.at);
        view->records.at = view->bytes.at + BATCH_HEADER_BYTES;
    }
    buf_unref(f->buf);
    f->buf = kept.buf;
    hold_fetched(c, kept.buf->size_bytes);
}

bool copier_take(struct copier *c, const struct fetch_partition_result *result)
{
    ASSERT(c->fetched.buf == NULL && c->fetch_offset == partition_import_end(c->partition));
    copier_clear_failures(c);
    copier_update_lag(c);
    mirror_lag_observe(&c->lag,
                       (struct source_ends){ .start_offset = result->log_start_offset,
                                             .stable_offset = result->last_stable_offset,
                                             .end_offset = result->high_watermark },
                       mirror_now_ms(c->service));
    mirror_lag_observe(&c->age, c->lag.source, c->session->sent_ms);
    c->has_response = true;
    struct slice records = records_piece(&result->records).slice;
    if (records.n > 0) {
        c->hole_end_offset = 0;
        c->has_withheld_records = false;
    }
    copier_update_lag(c);
    if (records.n > 0) keep_batches(c, result);
    keep_arrivals(c, result->arrivals);
    c->planned_gap_end_offset = result->gap_end_offset;
    copier_advance(c);
    if (c->fetched.buf != NULL) detach_from_response(c, records);
    return c->fetched.buf != NULL || partition_import_end(c->partition) > c->fetch_offset;
}
