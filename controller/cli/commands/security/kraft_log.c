#include "controller/cli/commands/security/kraft_log.h"

#include "common/base/limits.h"
#include "proto/record.h"

enum {
    FRAME_VERSION = 1,
    /* The types of metadata records (KIP-631, KIP-554, KIP-868). */
    RECORD_CREDENTIAL = 11,
    RECORD_REMOVE_CREDENTIAL = 22,
    RECORD_BEGIN_TRANSACTION = 23,
    RECORD_END_TRANSACTION = 24,
    RECORD_ABORT_TRANSACTION = 25,
    CONTROL_SNAPSHOT_FOOTER = 4,
    CHANGES_MAX = 1000000,
};

void kraft_log_init(struct kraft_log *log)
{
    *log = (struct kraft_log){ 0 };
    arena_init(&log->arena, MIB(512));
}

void kraft_log_close(struct kraft_log *log)
{
    ARRAY_FREE(&log->changes);
    arena_close(&log->arena);
}

static struct slice keep(struct kraft_log *log, struct reader *r, struct slice bytes)
{
    struct slice copy = arena_slice(&log->arena, bytes);
    if (slice_is_null(copy)) reader_fail(r, STATUS_TOO_BIG);
    return copy;
}

static void read_change(struct kraft_log *log, struct reader *r, uint32_t type)
{
    struct kraft_change change = { .is_removal = type == RECORD_REMOVE_CREDENTIAL,
                                   .sequence = log->changes.n };
    struct stored_credential *c = &change.credential;
    if (read_uvarint(r) != 0) reader_fail(r, STATUS_UNSUPPORTED_VERSION);
    c->user = keep(log, r, read_string(r, WIRE_COMPACT));
    c->mechanism = read_int8(r);
    if (!change.is_removal) {
        c->salt = keep(log, r, read_bytes(r, WIRE_COMPACT));
        c->stored_key = keep(log, r, read_bytes(r, WIRE_COMPACT));
        c->server_key = keep(log, r, read_bytes(r, WIRE_COMPACT));
        c->iterations = read_int32(r);
    }
    read_unknown_tags(r);
    if (log->changes.n == CHANGES_MAX) reader_fail(r, STATUS_TOO_BIG);
    if (reader_ok(r)) ARRAY_APPEND(&log->changes, change);
}

static void abort_transaction(struct kraft_log *log)
{
    if (log->is_in_transaction) log->changes.n = log->transaction_start;
    log->is_in_transaction = false;
}

static enum status apply_record(struct kraft_log *log, struct slice value)
{
    struct reader r = reader_of(slice_is_null(value) ? slice_of("", 0) : value);
    if (read_uvarint(&r) != FRAME_VERSION) reader_fail(&r, STATUS_UNSUPPORTED_VERSION);
    uint32_t type = read_uvarint(&r);
    switch (type) {
    case RECORD_CREDENTIAL:
    case RECORD_REMOVE_CREDENTIAL: read_change(log, &r, type); break;
    case RECORD_BEGIN_TRANSACTION:
        abort_transaction(log);
        log->is_in_transaction = true;
        log->transaction_start = log->changes.n;
        break;
    case RECORD_END_TRANSACTION: log->is_in_transaction = false; break;
    case RECORD_ABORT_TRANSACTION: abort_transaction(log); break;
    default: break;
    }
    return r.status;
}

static bool is_snapshot_footer(const struct record *control)
{
    static const uint8_t key[] = { 0, 0, 0, CONTROL_SNAPSHOT_FOOTER };
    return slice_equal(control->key, slice_of(key, sizeof key));
}

bool kraft_log_apply(struct kraft_log *log, enum kraft_file file, const struct record_batch *batch,
                     struct err *err)
{
    struct record_iterator it;
    struct record record;
    enum status s = STATUS_OK;
    if (batch->magic != BATCH_MAGIC_KAFKA || record_batch_codec(batch) != CODEC_NONE ||
        batch->base_offset < 0 || batch->base_offset > INT64_MAX / 2) {
        err_set(err, "the batch is not one of a metadata log");
        return false;
    }
    if (file == KRAFT_SEGMENT && batch->base_offset > log->next_offset) {
        err_set(err, "offsets %lld to %lld are missing; copy all .checkpoint and .log files",
                (long long)log->next_offset, (long long)batch->base_offset - 1);
        return false;
    }
    record_iterator_init(&it, batch, batch->records);
    while (s == STATUS_OK && record_next(&it, &record)) {
        if (file == KRAFT_SEGMENT && record.offset < log->next_offset) continue;
        if ((batch->attributes & BATCH_CONTROL) == 0)
            s = apply_record(log, record.value);
        else if (file == KRAFT_SNAPSHOT && is_snapshot_footer(&record))
            log->has_snapshot_footer = true;
    }
    if (s == STATUS_OK) s = it.status;
    if (s != STATUS_OK) err_set(err, "cannot read a metadata record: %s", status_text(s));
    if (file == KRAFT_SEGMENT && record_batch_offset_end(batch) > log->next_offset)
        log->next_offset = record_batch_offset_end(batch);
    return s == STATUS_OK;
}

static int compare_by_age(const void *left, const void *right)
{
    const struct kraft_change *a = left, *b = right;
    int order = slice_compare(a->credential.user, b->credential.user);
    return order != 0 ? order : (a->sequence > b->sequence) - (a->sequence < b->sequence);
}

static int compare_credentials(const struct kraft_change *a, const struct kraft_change *b)
{
    int order = slice_compare(a->credential.user, b->credential.user);
    return order != 0 ? order : a->credential.mechanism - b->credential.mechanism;
}

static int compare_by_mechanism(const void *a, const void *b)
{
    int order = compare_credentials(a, b);
    return order != 0 ? order : compare_by_age(a, b);
}

void kraft_log_finish(struct kraft_log *log)
{
    abort_transaction(log);
    struct kraft_change *all = log->changes.at;
    size_t n = log->changes.n;
    if (n == 0) return;
    qsort(all, n, sizeof *all, compare_by_mechanism);
    log->changes.n = 0;
    for (size_t i = 0; i < n; i++) {
        bool is_latest = i + 1 == n || compare_credentials(&all[i], &all[i + 1]) != 0;
        if (is_latest && !all[i].is_removal) all[log->changes.n++] = all[i];
    }
    qsort(all, log->changes.n, sizeof *all, compare_by_age);
}
