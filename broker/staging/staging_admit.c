#include "broker/staging/staging_admit.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/txn_marker.h"

static const char *check_message(const struct admission *a, const struct record_batch *b,
                                 const struct record *r, uint32_t record_bytes)
{
    if (record_bytes > FORWARD_RECORD_BYTES_MAX) return "A staged record is larger than 16 MiB.";
    if (a->target == NULL || producer_id_is_forwarder(b->producer_id)) return NULL;
    if ((int64_t)record_bytes + BATCH_HEADER_BYTES > a->target->max_message_bytes)
        return "A record is larger than the max.message.bytes of the topic that it is delivered to.";
    if (a->target->is_compacted && slice_is_null(r->key))
        return "A record must have a key, because it is delivered to a compacted topic.";
    return NULL;
}

static const char *check_directive(const struct admission *a, const struct directive *d)
{
    if (d->due_ms > a->now_ms + a->config->delay_max_ms)
        return "A record's delay is longer than the topic's " STAGING_DELAY_MAX_MS ".";
    if (d->kind == DIRECTIVE_HALF && a->config->check_topic[0] == '\0')
        return "A half message needs a topic for check requests. Set " STAGING_CHECK_TOPIC ".";
    if (directive_is_command(d->kind) && d->partition != a->partition)
        return "A command names a message of another partition. Send it to the partition in the id.";
    return NULL;
}

static void reject(struct admission_verdict *v, enum status result, const char *reason)
{
    if (v->result != STATUS_OK) return;
    v->result = result;
    v->reason = reason;
}

static void reject_record(struct admission_verdict *v, int32_t index, const char *reason)
{
    reject(v, STATUS_INVALID, reason);
    if (v->faults == NULL) v->faults = calloc(RECORD_FAULTS_MAX, sizeof *v->faults);
    ASSERT(v->faults != NULL);
    if (v->faults_n < RECORD_FAULTS_MAX)
        v->faults[v->faults_n++] = (struct record_fault){ .index = index, .reason = reason };
}

/* A refusal fails every record of the batch, and the transaction if there is one. It is therefore only
 * for a plain batch of late commits. Any other late commit gets a notice (staging_state.h). */
static void check_late_commits(const struct admission *a, const struct record_batch *b,
                               int32_t late_n, int32_t endangered_n, struct admission_verdict *v)
{
    if (v->result != STATUS_OK || a->reports_each_command || record_batch_is_transactional(b) ||
        late_n + endangered_n < b->count)
        return;
    if (endangered_n > 0) reject(v, STATUS_BUSY, NULL);
    for (int32_t index = 0; endangered_n == 0 && index < late_n; index++)
        reject_record(
            v, index,
            "A commit names a half message that was canceled or has expired, so it is never delivered.");
}

/* Returns whether any record is a message. */
static bool check_records(const struct admission *a, const struct record_batch *b,
                          struct admission_verdict *v)
{
    /* The producer's base offset is replaced when the batch is appended. */
    struct record_batch at_zero = *b;
    at_zero.base_offset = 0;
    struct record_iterator it;
    struct record r;
    bool has_message = false;
    int32_t late_n = 0, endangered_n = 0;
    record_iterator_init(&it, &at_zero, b->records);
    for (int32_t index = 0; record_next(&it, &r); index++) {
        struct directive d;
        const char *fault = directive_parse(&r, a->now_ms, &d);
        /* The publisher of a forwarded record can no longer correct it. */
        if (fault == NULL && !producer_id_is_forwarder(b->producer_id))
            fault = directive_find_mistake(&r);
        if (fault == NULL) fault = check_directive(a, &d);
        if (fault == NULL && !directive_is_command(d.kind))
            fault = check_message(a, b, &r, it.record_bytes);
        if (r.offset != index) fault = "The records of the batch do not have consecutive offsets.";
        if (fault != NULL) reject_record(v, index, fault);
        has_message |= !directive_is_command(d.kind);
        v->has_half |= d.kind == DIRECTIVE_HALF;
        uint64_t bit = UINT64_C(1) << d.offset % STAGING_MESSAGE_BITS;
        if (d.kind == DIRECTIVE_CANCEL) v->canceled_bits |= bit;
        if (d.kind != DIRECTIVE_COMMIT) continue;
        if (staging_state_has_dropped(a->state, d.offset))
            late_n++;
        else if ((a->endangered_bits & bit) != 0)
            endangered_n++;
    }
    if (it.status != STATUS_OK)
        reject(v, STATUS_INVALID,
               "The records of the batch are malformed, or their number differs from its header.");
    check_late_commits(a, b, late_n, endangered_n, v);
    return has_message;
}

static bool has_backlog(const struct staging_state *s, uint64_t uncommitted_records)
{
    return s->queues[QUEUE_DELIVERY].buffer_n + s->queues[QUEUE_CHECK].buffer_n +
               uncommitted_records >
           STAGING_BACKLOG_MAX;
}

struct admission_verdict staging_admit(const struct admission *a, const struct record_batch *b)
{
    struct admission_verdict v = { .result = STATUS_OK };
    if (has_backlog(a->state, a->uncommitted_records)) reject(&v, STATUS_BUSY, NULL);
    if (record_batch_codec(b) != CODEC_NONE) /* it was validated under other settings */
        reject(&v, STATUS_NOT_LEADER, NULL);
    if (b->count > STAGING_BATCH_RECORDS_MAX)
        reject(&v, STATUS_INVALID, "A batch for a staging topic has at most 65,536 records.");
    if (v.result != STATUS_OK) return v;
    v.has_message = check_records(a, b, &v);
    /* The commands of a transaction are kept in memory until it ends. */
    bool needs_memory = v.has_message || record_batch_is_transactional(b);
    uint64_t more_bytes = (a->uncommitted_records + (uint64_t)b->count) * STAGING_RECORD_BYTES;
    if (needs_memory && staging_state_bytes(a->state) + more_bytes > STAGING_STATE_BYTES_MAX)
        reject(
            &v, STATUS_QUEUE_FULL,
            "The partition's index of pending messages has reached its limit of 32 MiB. Wait for "
            "deliveries, end open transactions, or add partitions.");
    return v;
}

static bool can_apply_records(const struct record_batch *b)
{
    struct record_iterator it;
    int64_t next_offset = b->base_offset;
    if (record_batch_codec(b) != CODEC_NONE || b->count > STAGING_BATCH_RECORDS_MAX) return false;
    record_iterator_init(&it, b, b->records);
    for (struct record r; record_next(&it, &r); next_offset = r.offset + 1) {
        struct directive d;
        if (r.offset < next_offset || directive_parse(&r, b->max_timestamp_ms, &d) != NULL)
            return false;
    }
    return it.status == STATUS_OK && next_offset <= record_batch_offset_end(b);
}

enum import_verdict staging_admit_import(const struct staging_state *state,
                                         uint64_t uncommitted_records, const struct record_batch *b)
{
    struct txn_marker marker;
    if (has_backlog(state, uncommitted_records)) return IMPORT_BUSY;
    if (record_batch_is_marker(b))
        return txn_marker_parse(b, &marker) == STATUS_OK ? IMPORT_APPEND : IMPORT_INVALID;
    /* A copy holds the timers of finished messages somewhat longer than its source did. */
    bool fits = staging_state_bytes(state) <= 4 * STAGING_STATE_BYTES_MAX;
    return fits && can_apply_records(b) ? IMPORT_APPEND : IMPORT_INVALID;
}
