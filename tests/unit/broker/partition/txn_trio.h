/* A trio (trio.h) whose transaction coordinator is the test: it answers verifications and writes
 * markers. Every batch has one record, so that offsets identify batches. */
#ifndef FLOTILLA_TESTS_UNIT_BROKER_PARTITION_TXN_TRIO_H
#define FLOTILLA_TESTS_UNIT_BROKER_PARTITION_TXN_TRIO_H

#include "tests/unit/broker/partition/trio.h"

#include "broker/partition/partition_impl.h"
#include "broker/partition/partition_marker.h"
#include "tests/lib/c/read_committed.h"

enum { ASKED_MAX = 8, SEEN_MAX = 2048 };

struct txn_trio {
    struct trio *t;
    int leader;
    struct txn_verifier verifier;
    struct txn_verification *asked[ASKED_MAX]; /* unanswered, oldest first */
    size_t asked_n;
    int64_t number; /* of the last transaction of txn_run */
    char seen[8 * SEEN_MAX];
};

struct txn_batch {
    int64_t producer;
    int16_t epoch;
    int32_t sequence;
    bool may_enrol, is_plain;
    const char *key; /* NULL: none */
    size_t key_n;    /* 0: its length as a text */
};

struct txn_mark {
    struct partition_marker op;
    size_t calls;
    enum status result;
};

static inline void txn_on_start(struct txn_verifier *verifier, struct txn_verification *v)
{
    struct txn_trio *x = CONTAINER_OF(verifier, struct txn_trio, verifier);
    assert_true(x->asked_n < ASKED_MAX);
    assert_true(slice_equal_text(v->transactional_id, "payments"));
    x->asked[x->asked_n++] = v;
}

static inline void txn_on_cancel(struct txn_verifier *verifier, struct txn_verification *v)
{
    struct txn_trio *x = CONTAINER_OF(verifier, struct txn_trio, verifier);
    size_t i = 0;
    while (i < x->asked_n && x->asked[i] != v) i++;
    assert_true(i < x->asked_n);
    for (x->asked_n--; i < x->asked_n; i++) x->asked[i] = x->asked[i + 1];
}

/* Also waits out a new leader's first second. */
static inline void txn_find_leader(struct txn_trio *x)
{
    trio_wait_leader(x->t);
    trio_run(x->t, 1500);
    x->leader = trio_wait_leader(x->t);
}

/* segment_bytes 0: the default. */
static inline struct txn_trio *txn_new(int nodes, int64_t segment_bytes, bool is_compacted)
{
    struct topic_config config = topic_config_default();
    if (segment_bytes != 0) config.segment_bytes = segment_bytes;
    config.is_compacted = is_compacted;
    struct txn_trio *x = calloc(1, sizeof *x);
    x->t = trio_new(nodes, &config);
    x->verifier = (struct txn_verifier){ txn_on_start, txn_on_cancel };
    txn_find_leader(x);
    return x;
}

static inline void txn_free(struct txn_trio *x)
{
    trio_free(x->t);
    assert_int_equal(x->asked_n, 0);
    free(x);
}

/* Starts a node that was stopped or killed. */
static inline void txn_start(struct txn_trio *x, int i)
{
    struct trio_node *stopped = x->t->node[i]->trio == NULL ? x->t->node[i] : NULL;
    trio_start(x->t, i);
    free(stopped);
}

static inline struct partition *txn_partition(struct txn_trio *x, int i)
{
    return x->t->node[i]->partition;
}

static inline struct partition_facts txn_facts(struct txn_trio *x)
{
    return trio_facts(x->t, x->leader);
}

static inline void txn_wait(struct txn_trio *x, const size_t *calls)
{
    for (int ms = 0; ms < 10000 && *calls == 0; ms++) trio_run(x->t, 1);
    assert_int_equal(*calls, 1);
}

static inline struct trio_append *txn_send(struct txn_trio *x, size_t slot, struct txn_batch b)
{
    struct trio_node *node = x->t->node[x->leader];
    struct record r = { .timestamp_ms = env_wall_ms(node->node.env),
                        .key = b.key_n > 0 ? slice_of(b.key, b.key_n) : slice_of_text(b.key),
                        .value = slice_of_text("value") };
    struct buf *batch = record_batch_new(&node->node.account, &r, 1,
                                         (struct record_batch_options){
                                             .producer_id = b.producer,
                                             .producer_epoch = b.epoch,
                                             .base_sequence = b.sequence,
                                             .attributes = b.is_plain ? 0 : BATCH_TRANSACTIONAL });
    struct trio_append *a = &x->t->append[slot];
    *a = (struct trio_append){ .trio = x->t };
    a->append = (struct partition_append){ .batch = { batch, buf_slice(batch) },
                                           .timeout_ms = 5000,
                                           .txn = { .verifier = &x->verifier,
                                                    .transactional_id = slice_of_text("payments"),
                                                    .may_enrol = b.may_enrol },
                                           .cb = trio_on_appended };
    partition_append_start(node->partition, &a->append);
    return a;
}

/* Answers the oldest verification. */
static inline void txn_answer(struct txn_trio *x, enum txn_verdict verdict, int64_t number)
{
    assert_true(x->asked_n > 0);
    struct txn_verification *v = x->asked[0];
    txn_on_cancel(&x->verifier, v);
    v->cb(v, verdict, number);
}

static inline enum status txn_result(struct txn_trio *x, const struct trio_append *a)
{
    txn_wait(x, &a->calls);
    return a->result;
}

/* Sends a batch, confirms the transaction with this number if the leader asks, and waits. */
static inline enum status txn_write(struct txn_trio *x, struct txn_batch b, int64_t number)
{
    struct trio_append *a = txn_send(x, TRIO_APPENDS - 1, b);
    if (x->asked_n > 0) txn_answer(x, TXN_VERIFIED, number);
    return txn_result(x, a);
}

static inline void txn_on_marked(struct partition_marker *op, enum status result)
{
    struct txn_mark *m = CONTAINER_OF(op, struct txn_mark, op);
    m->calls++;
    m->result = result;
}

static inline void txn_mark_start(struct txn_trio *x, struct txn_mark *m, struct txn_marker marker)
{
    *m = (struct txn_mark){ .op = { .marker = marker, .timeout_ms = 5000, .cb = txn_on_marked } };
    partition_marker_start(txn_partition(x, x->leader), &m->op);
    assert_int_equal(m->calls, 0);
}

static inline enum status txn_end(struct txn_trio *x, int64_t producer, int16_t epoch,
                                  enum txn_outcome outcome, int64_t number)
{
    struct txn_mark m;
    txn_mark_start(x, &m, (struct txn_marker){ producer, epoch, outcome, 3, number });
    txn_wait(x, &m.calls);
    return m.result;
}

/* A whole transaction of version 2, which takes two offsets. */
static inline void txn_run(struct txn_trio *x, int64_t producer, const char *key,
                           enum txn_outcome outcome)
{
    int16_t epoch = (int16_t)++x->number;
    struct txn_batch b = { .producer = producer, .epoch = epoch, .may_enrol = true, .key = key };
    assert_int_equal(txn_write(x, b, x->number), STATUS_OK);
    assert_int_equal(txn_end(x, producer, (int16_t)(epoch + 1), outcome, x->number), STATUS_OK);
}

static inline void txn_read_start(struct txn_trio *x, int i, struct trio_read *r, uint64_t offset,
                                  size_t bytes_max)
{
    *r = (struct trio_read){ .read = { .offset = offset,
                                       .bytes_max = bytes_max,
                                       .is_read_committed = true,
                                       .cb = trio_on_read } };
    if (partition_read_start(txn_partition(x, i), &r->read, &r->result)) r->calls = 1;
}

/* Appends the offsets that a consumer delivers to x->seen, closes the read, and returns the next
 * offset. */
static inline uint64_t txn_read_finish(struct txn_trio *x, struct trio_read *r)
{
    txn_wait(x, &r->calls);
    assert_int_equal(r->result, STATUS_OK);
    const struct aborted_lookup *found = &r->read.aborted;
    struct listed_abort *aborts = calloc(found->n + 1, sizeof *aborts);
    uint64_t offset = r->read.offset;
    for (size_t k = 0; k < found->n; k++)
        aborts[k] = (struct listed_abort){ found->rows[k].producer_id,
                                           (int64_t)found->rows[k].first_offset, false };
    for (size_t k = 0; k < r->read.entries.n; k++) {
        struct record_batch b;
        size_t used = strlen(x->seen);
        assert_int_equal(record_batch_view(r->read.entries.entries[k].piece.slice, &b), STATUS_OK);
        if (read_committed_delivers(aborts, found->n, &b) && b.count > 0)
            snprintf(x->seen + used, sizeof x->seen - used, "%lld ", (long long)b.base_offset);
        offset = (uint64_t)record_batch_offset_end(&b);
    }
    free(aborts);
    partition_read_close(&r->read);
    return offset;
}

/* The offsets that a read_committed consumer of node i gets, as in "0 2 ". */
static inline const char *txn_seen(struct txn_trio *x, int i, uint64_t offset, size_t bytes_max)
{
    x->seen[0] = '\0';
    for (uint64_t before = UINT64_MAX; offset != before;) {
        struct trio_read r;
        before = offset;
        txn_read_start(x, i, &r, offset, bytes_max);
        offset = txn_read_finish(x, &r);
    }
    assert_true(offset >= trio_facts(x->t, i).last_stable_offset);
    return x->seen;
}

/* On every living replica, one batch at a time and in large reads. */
static inline void txn_expect_seen(struct txn_trio *x, const char *expected)
{
    trio_run(x->t, 300);
    for (int i = 1; i <= x->t->n; i++) {
        if (!trio_lives(x->t, i)) continue;
        uint64_t start = trio_facts(x->t, i).log_start_offset;
        assert_string_equal(txn_seen(x, i, start, 1), expected);
        assert_string_equal(txn_seen(x, i, start, 1 << 20), expected);
    }
}

#endif
