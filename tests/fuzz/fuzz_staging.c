/* links: broker_staging */
/* The decoders of staging and forwarding, against one state. A batch that the leader admits must be
 * applicable, and a state must come back from the state file unchanged.
 *
 * The input is a series of steps: a kind u8, a length u16 (big-endian), and that many bytes. */
#include <stdlib.h>

#include "broker/forwarding/forward_state.h"
#include "broker/staging/staging_admit.h"
#include "common/base/assert.h"
#include "proto/txn_marker.h"

enum step {
    RECORDS,
    MARKER,
    ENTRY,
    INTENT,
    LOG_START,
    STATE_FILE,
    FORWARD_STATE_FILE,
    RECEIPT,
    IMPORT_END,
    STEPS
};
enum { NOW_MS = 1000000, PRODUCER = 1 };

struct partition_model {
    struct staging_state state;
    uint64_t offset, index;
};

static void apply(struct partition_model *m, struct buf *batch)
{
    struct record_batch b;
    record_batch_stamp_append_time(batch, buf_slice(batch), NOW_MS);
    record_batch_stamp(batch, buf_slice(batch), (int64_t)m->offset, 1);
    ASSERT(record_batch_view(buf_slice(batch), &b) == STATUS_OK);
    ASSERT(staging_state_apply_batch(&m->state, &b) == STATUS_OK);
    m->offset += (uint64_t)b.count;
}

static void compose_all(const struct record_batch *b)
{
    struct record_iterator it;
    record_iterator_init(&it, b, b->records);
    for (struct record r; record_next(&it, &r);) {
        struct forward_copy copy = { .item.kind = (uint8_t)(r.offset % 4), .original = &r };
        struct directive d;
        ASSERT(directive_parse(&r, NOW_MS, &d) == NULL);
        writer_init(&copy.headers, NULL);
        bool has_copy = d.kind != DIRECTIVE_COMMIT || copy.item.kind == COPY_NOTICE;
        ASSERT(staging_compose(&copy) == has_copy);
        writer_close(&copy.headers);
    }
}

/* The first byte has the number of records, and its top bit makes the batch transactional. */
static void produce(struct partition_model *m, struct reader *r)
{
    uint8_t first = read_uint8(r);
    struct record_batch_options options = { PRODUCER, 0, 0,
                                            first & 0x80 ? BATCH_TRANSACTIONAL : 0 };
    struct buf *batch = record_batch_around(NULL, read_rest(r), first % 8 + 1u, 0, 0, options);
    struct staging_config config = staging_config_default();
    struct admission admission = { .state = &m->state, .config = &config, .now_ms = NOW_MS };
    struct record_batch b;
    staging_config_apply(&config, STAGING_CHECK_TOPIC, "checks");
    ASSERT(record_batch_view(buf_slice(batch), &b) == STATUS_OK);
    struct admission_verdict v = staging_admit(&admission, &b);
    free(v.faults);
    if (v.result == STATUS_OK) {
        compose_all(&b);
        apply(m, batch);
    }
    buf_unref(batch);
}

static void end_transaction(struct partition_model *m, enum txn_outcome outcome)
{
    struct buf *batch =
        txn_marker_batch(NULL, &(struct txn_marker){ PRODUCER, 0, outcome, 0, 1 }, NOW_MS);
    apply(m, batch);
    buf_unref(batch);
}

static enum status take_intent(struct partition_model *m, struct slice context)
{
    struct forward_item items[] = { { 0, 1, COPY_DELIVERY },
                                    { 1, 1, COPY_CHECK },
                                    { 2, 1, COPY_EXPIRY } };
    struct forward_intent intent = { .context = context, .items = items, .n = 3 };
    return staging_state_apply_intent(&m->state, &intent, NOW_MS);
}

static enum status apply_receipt(struct partition_model *m, struct slice payload)
{
    struct record_batch b;
    struct buf *batch = txn_marker_receipt_batch(NULL, payload, NOW_MS);
    record_batch_stamp(batch, buf_slice(batch), (int64_t)m->offset++, 1);
    ASSERT(record_batch_view(buf_slice(batch), &b) == STATUS_OK);
    enum status s = staging_state_apply_batch(&m->state, &b);
    buf_unref(batch);
    return s;
}

static void load_forward_state(struct slice bytes)
{
    struct forward_state s;
    forward_state_init(&s);
    if (forward_state_load(&s, bytes) == STATUS_OK) buf_unref(forward_state_save(&s));
    forward_state_close(&s);
}

/* A broker would end at a result other than OK. */
static enum status run_step(struct partition_model *m, enum step step, struct slice bytes)
{
    struct reader r = reader_of(bytes);
    switch (step) {
    case RECORDS: produce(m, &r); break;
    case MARKER: end_transaction(m, bytes.n > 0 ? TXN_COMMIT : TXN_ABORT); break;
    case ENTRY: return staging_state_apply_entry(&m->state, ++m->index, bytes);
    case INTENT: return take_intent(m, bytes);
    case LOG_START: staging_state_apply_log_start(&m->state, read_uint8(&r)); break;
    case STATE_FILE:
        staging_state_close(&m->state);
        staging_state_init(&m->state);
        return staging_state_load(&m->state, bytes);
    case FORWARD_STATE_FILE: load_forward_state(bytes); break;
    case RECEIPT: return apply_receipt(m, bytes);
    case IMPORT_END: staging_state_apply_import_end(&m->state, (uint64_t)m->offset, NOW_MS); break;
    case STEPS: break;
    }
    return STATUS_OK;
}

static void pick_and_save(const struct staging_state *s)
{
    for (size_t queue = 0; queue < QUEUE_KINDS; queue++) {
        struct timer_pick pick;
        timer_queue_pick(&s->queues[queue], NOW_MS, FORWARD_ITEMS_MAX, &pick);
        timer_pick_close(&pick);
    }
    struct staging_state copy;
    struct buf *saved = staging_state_save(s);
    staging_state_init(&copy);
    /* Forged entries can start one timer twice, which no state file may contain. */
    if (staging_state_load(&copy, buf_slice(saved)) == STATUS_OK) {
        struct buf *again = staging_state_save(&copy);
        ASSERT(slice_equal(buf_slice(saved), buf_slice(again)));
        buf_unref(again);
    }
    staging_state_close(&copy);
    buf_unref(saved);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct partition_model m = { .offset = 0 };
    struct reader r = reader_of(slice_of(data, size));
    enum status result = STATUS_OK;
    staging_state_init(&m.state);
    while (result == STATUS_OK && reader_left(&r) > 0) {
        uint8_t byte = read_uint8(&r);
        enum step step =
            (enum step)(byte < STEPS ? byte : byte % RECEIPT); /* as the corpus expects */
        struct slice bytes = read_raw(&r, read_uint16(&r));
        result = reader_ok(&r) ? run_step(&m, step, bytes) : r.status;
    }
    if (result == STATUS_OK) pick_and_save(&m.state);
    staging_state_close(&m.state);
    return 0;
}
