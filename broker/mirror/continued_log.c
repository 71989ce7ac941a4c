/* Finds the last committed batch of a log that a reverse mirror continues. Equal ends do not show that
 * two logs are equal, because either may have been truncated and written again. The copier therefore
 * compares this batch with the source's before it appends anything (source_fetch.c).
 *
 * 1. Read a window of offsets that ends at the begin entry, and note its last committed batch.
 * 2. If it has none, repeat that with a window of twice the size before it.
 *
 * If a read fails, the copier backs off and repeats it. A new leader starts again.
 *
 * The source's batch must have the same offsets and CRC, unless it was trimmed or the topic is
 * compacted. The leader reports no copied offset until that has passed, so no promotion can
 * overtake the check. It needs no stored state, and so also works after the first mirror was
 * deleted. */
#include <stdlib.h>

#include "broker/mirror/mirror_impl.h"
#include "broker/partition/partition_import.h"

enum { READ_BYTES = 1 << 20, READS_MAX = 8 };

struct batch_search {
    struct mirror_service *service;
    struct copier *copier;                         /* NULL once it has given up the search */
    uint64_t from_offset, next_offset, end_offset; /* of the window */
    bool is_reading;
    struct partition_read read;
};

static bool is_aborted(const struct aborted_lookup *aborted, const struct record_batch *b)
{
    for (size_t i = 0; (b->attributes & BATCH_TRANSACTIONAL) != 0 && i < aborted->n; i++) {
        const struct aborted_txn *txn = &aborted->rows[i];
        if (txn->producer_id == b->producer_id && txn->first_offset <= (uint64_t)b->base_offset &&
            (uint64_t)b->base_offset < txn->marker_offset)
            return true;
    }
    return false;
}

static void take_entries(struct batch_search *s)
{
    const struct rlog_read *read = &s->read.entries;
    for (size_t i = 0; i < read->n && s->next_offset < s->end_offset; i++) {
        struct record_batch b;
        enum status status = record_batch_view(read->entries[i].piece.slice, &b);
        ASSERT(status == STATUS_OK); /* the log has checked it */
        s->next_offset = entry_offset_end(&read->entries[i]);
        if (b.count > 0 && (b.attributes & BATCH_CONTROL) == 0 && s->next_offset <= s->end_offset &&
            !is_aborted(&s->read.aborted, &b))
            s->copier->state.last_batch = mirror_fingerprint_of(&b);
    }
    if (read->n == 0) s->next_offset = s->end_offset;
}

static void on_read(struct partition_read *read, enum status result)
{
    struct batch_search *s = CONTAINER_OF(read, struct batch_search, read);
    struct copier *c = s->copier;
    s->is_reading = false;
    if (result == STATUS_OK && read->is_remote && read->entries.n == 0) result = STATUS_TIMED_OUT;
    if (c != NULL && result == STATUS_OK) {
        take_entries(s);
        copier_wake(c);
    } else if (c != NULL) {
        copier_fail(c, MIRROR_REASON_NONE,
                    "The copy waits, because the end of this cluster's log cannot be read: %s.",
                    status_text(result));
    }
    partition_read_close(read);
    s->service->searches_reading_n--;
    mirror_service_end_operation(s->service);
    if (c == NULL) free(s);
}

static void start_read(struct batch_search *s)
{
    enum status result;
    s->is_reading = true;
    s->service->searches_reading_n++;
    s->service->operations_n++;
    s->read = (struct partition_read){
        .offset = s->next_offset, .bytes_max = READ_BYTES, .is_read_committed = true, .cb = on_read
    };
    if (partition_read_start(s->copier->partition, &s->read, &result)) on_read(&s->read, result);
}

/* The batch that was found is not replicated, so each leader needs it until one has been copied. */
static bool needs_search(const struct copier *c)
{
    uint64_t begin = c->state.begin_offset;
    bool is_unchanged = begin > 0 && partition_import_end(c->partition) == begin;
    return mirror_state_is_unproven(&c->state) || (is_unchanged && c->state.resume_version == 0);
}

enum status continued_log_search(struct copier *c)
{
    uint64_t begin = c->state.begin_offset, start = c->log_start_offset;
    if (!needs_search(c)) return STATUS_OK;
    if (c->search == NULL) {
        c->search = malloc(sizeof *c->search);
        ASSERT(c->search != NULL);
        *c->search =
            (struct batch_search){ c->service, c, begin - 1, begin - 1, .end_offset = begin };
    }
    struct batch_search *s = c->search;
    if (s->is_reading) return STATUS_NOT_READY;
    if (s->next_offset < start) s->next_offset = start;
    if (s->next_offset >= s->end_offset) {
        if (c->state.last_batch.base_offset >= 0 || s->from_offset <= start) return STATUS_OK;
        uint64_t size = 2 * (s->end_offset - s->from_offset);
        s->end_offset = s->from_offset;
        s->next_offset = s->from_offset =
            s->end_offset - start > size ? s->end_offset - size : start;
    }
    if (c->service->searches_reading_n >= READS_MAX) return STATUS_BUSY;
    start_read(s);
    return STATUS_NOT_READY;
}

void continued_log_forget(struct copier *c)
{
    if (c->search != NULL && c->search->is_reading)
        c->search->copier = NULL;
    else
        free(c->search);
    c->search = NULL;
}
