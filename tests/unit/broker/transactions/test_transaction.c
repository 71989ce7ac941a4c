#include <stdlib.h>

#include "broker/transactions/transaction.h"
#include "broker/transactions/transaction_topics.h"
#include "tests/lib/c/test.h"

enum { TIMEOUT_MS = 1000, LAST_EPOCH = TRANSACTION_EPOCH_EXHAUSTED - 1, FIRST_ID = 100 };
enum end_flags { ABORT = 0, COMMIT = 1, KIP890 = 2 };

struct identity {
    int64_t id;
    int16_t epoch;
};
static const struct identity nobody = { -1, -1 };

/* One transactional id whose writes commit at once. */
struct machine {
    struct transaction_value value;
    bool exists;
    int64_t next_id; /* -1: none is at hand */
    int64_t id_min;
    struct arena arena;
    struct transaction_decision last;
};

static int setup(void **state)
{
    struct machine *m = *state = calloc(1, sizeof *m);
    m->next_id = FIRST_ID;
    arena_init(&m->arena, SIZE_MAX);
    return 0;
}

static int teardown(void **state)
{
    struct machine *m = *state;
    arena_close(&m->arena);
    free(m);
    return 0;
}

static enum transaction_action step(struct machine *m, struct transaction_event event)
{
    struct transaction_inputs inputs = { 5000, m->next_id, &m->arena, m->id_min };
    m->last = transaction_decide(m->exists ? &m->value : NULL, &event, &inputs);
    m->next_id += m->last.has_used_producer_id;
    if (m->last.action == TRANSACTION_WRITE || m->last.action == TRANSACTION_WRITE_AND_REPEAT) {
        m->value = m->last.next;
        m->exists = true;
    }
    return m->last.action;
}

static void mark(struct machine *m)
{
    step(m, (struct transaction_event){ .kind = TRANSACTION_EVENT_MARKED });
}

static void time_out(struct machine *m)
{
    assert_int_equal(step(m, (struct transaction_event){ .kind = TRANSACTION_EVENT_TIMEOUT }),
                     TRANSACTION_WRITE);
}

/* Writes markers whenever the event has to wait for them. */
static enum kafka_error run(struct machine *m, struct identity who, struct transaction_event event)
{
    event.producer_id = who.id;
    event.producer_epoch = who.epoch;
    while (step(m, event) != TRANSACTION_ANSWER && m->last.action != TRANSACTION_WRITE) {
        assert_int_not_equal(m->last.action, TRANSACTION_NEED_PRODUCER_ID);
        mark(m);
    }
    return m->last.result.error;
}

static struct identity answered(const struct machine *m)
{
    assert_int_equal(m->last.result.error, KAFKA_NONE);
    return (struct identity){ m->last.result.producer_id, m->last.result.producer_epoch };
}

static void assert_answered(const struct machine *m, int64_t id, int epoch)
{
    assert_int_equal(answered(m).id, id);
    assert_int_equal(answered(m).epoch, epoch);
}

static enum kafka_error init(struct machine *m, struct identity who)
{
    return run(m, who,
               (struct transaction_event){ .kind = TRANSACTION_EVENT_INIT,
                                           .timeout_ms = TIMEOUT_MS });
}

static struct transaction_topic_array one_partition(struct machine *m, int32_t partition)
{
    struct transaction_topic *t = arena_alloc(&m->arena, sizeof *t);
    t->partitions = (struct int32_array){ .at = arena_alloc(&m->arena, sizeof partition), .n = 1 };
    t->partitions.at[0] = partition;
    return (struct transaction_topic_array){ .at = t, .n = 1 };
}

static enum kafka_error enrol(struct machine *m, struct identity who, int32_t partition)
{
    return run(m, who,
               (struct transaction_event){ .kind = TRANSACTION_EVENT_ENROL,
                                           .topics = one_partition(m, partition) });
}

static enum kafka_error verify(struct machine *m, struct identity who, int32_t partition)
{
    return run(m, who,
               (struct transaction_event){ .kind = TRANSACTION_EVENT_VERIFY,
                                           .topics = one_partition(m, partition) });
}

static enum kafka_error end(struct machine *m, struct identity who, unsigned flags)
{
    return run(m, who,
               (struct transaction_event){ .kind = TRANSACTION_EVENT_END,
                                           .is_commit = (flags & COMMIT) != 0,
                                           .is_kip890 = (flags & KIP890) != 0 });
}

/* A producer with an open transaction in partition 0. */
static struct identity begin_at_epoch(struct machine *m, int16_t epoch)
{
    init(m, nobody);
    m->value.producer_epoch = epoch;
    struct identity p = { m->value.producer_id, epoch };
    assert_int_equal(enrol(m, p, 0), KAFKA_NONE);
    return p;
}

TEST(init_gives_epoch_0_to_a_new_id_and_the_next_epoch_afterwards)
{
    struct machine *m = *state;
    init(m, nobody);
    assert_answered(m, FIRST_ID, 0);
    init(m, nobody);
    assert_answered(m, FIRST_ID, 1);
    assert_int_equal(init(m, (struct identity){ FIRST_ID, 0 }), KAFKA_PRODUCER_FENCED);
}

TEST(a_repeated_bump_gets_the_same_epoch)
{
    struct machine *m = *state;
    struct identity p = begin_at_epoch(m, 4);
    for (int i = 0; i < 2; i++) {
        init(m, p);
        assert_answered(m, FIRST_ID, 5);
        assert_int_equal(m->value.state, TRANSACTION_EMPTY);
    }
    init(m, nobody);
    assert_int_equal(init(m, p), KAFKA_PRODUCER_FENCED);
}

TEST(a_repeated_init_after_expiry_gets_the_same_identity)
{
    struct machine *m = *state;
    for (int i = 0; i < 2; i++) {
        init(m, (struct identity){ 7, 3 });
        assert_answered(m, FIRST_ID, 0);
    }
}

TEST(two_producers_that_both_name_identity_0_do_not_share_an_epoch)
{
    assert_int_equal(init(*state, (struct identity){ 0, 0 }), KAFKA_NONE);
    assert_int_equal(init(*state, (struct identity){ 0, 0 }), KAFKA_PRODUCER_FENCED);
}

TEST(the_number_rises_with_each_transaction_and_not_with_each_partition)
{
    struct machine *m = *state;
    struct identity p = begin_at_epoch(m, 0);
    enrol(m, p, 1);
    assert_int_equal(m->last.result.number, 1);
    enrol(m, p, 1);
    assert_int_equal(m->last.action, TRANSACTION_ANSWER);
    end(m, p, COMMIT);
    enrol(m, p, 2);
    assert_int_equal(m->last.result.number, 2);
    assert_int_equal(transaction_topics_partitions(&m->value.topics), 1);
    init(m, nobody);
    enrol(m, answered(m), 0);
    assert_int_equal(m->last.result.number, 3);
}

TEST(only_a_partition_of_an_ongoing_transaction_is_verified)
{
    struct machine *m = *state;
    struct identity p = begin_at_epoch(m, 3);
    assert_int_equal(verify(m, p, 0), KAFKA_NONE);
    assert_int_equal(verify(m, p, 1), KAFKA_INVALID_TXN_STATE);
    assert_int_equal(verify(m, (struct identity){ p.id, 2 }, 0), KAFKA_PRODUCER_FENCED);
    assert_int_equal(verify(m, (struct identity){ 1, 3 }, 0), KAFKA_INVALID_PRODUCER_ID_MAPPING);
    end(m, p, ABORT);
    assert_int_equal(verify(m, p, 0), KAFKA_INVALID_TXN_STATE);
}

TEST(a_repeated_end_succeeds_only_with_the_same_outcome)
{
    struct machine *m = *state;
    for (unsigned flags = 0; flags <= (COMMIT | KIP890); flags++) {
        struct identity p = begin_at_epoch(m, 0);
        assert_int_equal(end(m, p, flags), KAFKA_NONE);
        for (int is_marked = 0; is_marked < 2; is_marked++) {
            assert_int_equal(end(m, p, flags), KAFKA_NONE);
            assert_answered(m, FIRST_ID, (flags & KIP890) != 0);
            assert_int_equal(end(m, p, flags ^ COMMIT), KAFKA_INVALID_TXN_STATE);
            if (!is_marked) mark(m);
        }
    }
}

TEST(without_a_transaction_only_a_kip890_abort_succeeds)
{
    struct machine *m = *state;
    init(m, nobody);
    struct identity p = answered(m);
    assert_int_equal(end(m, p, COMMIT), KAFKA_INVALID_TXN_STATE);
    assert_int_equal(end(m, p, ABORT), KAFKA_INVALID_TXN_STATE);
    assert_int_equal(end(m, p, COMMIT | KIP890), KAFKA_INVALID_TXN_STATE);
    end(m, p, ABORT | KIP890);
    assert_answered(m, FIRST_ID, 1);
    assert_int_equal(m->value.state, TRANSACTION_COMPLETE_ABORT);

    p = answered(m);
    enrol(m, p, 0);
    end(m, p, COMMIT | KIP890);
    assert_int_equal(end(m, answered(m), COMMIT | KIP890), KAFKA_INVALID_TXN_STATE);
}

TEST(after_a_timeout_the_producer_can_abort_and_bump_but_not_commit)
{
    struct machine *m = *state;
    struct identity p = begin_at_epoch(m, 0);
    time_out(m);
    assert_int_equal(end(m, p, COMMIT), KAFKA_PRODUCER_FENCED);
    assert_int_equal(end(m, p, COMMIT | KIP890), KAFKA_INVALID_TXN_STATE);
    assert_int_equal(enrol(m, p, 0), KAFKA_PRODUCER_FENCED);
    assert_int_equal(end(m, p, ABORT), KAFKA_NONE);
    init(m, p);
    assert_answered(m, FIRST_ID, 1);
}

TEST(a_commit_at_the_last_epoch_keeps_the_old_id_for_its_markers)
{
    struct machine *m = *state;
    struct identity p = begin_at_epoch(m, LAST_EPOCH);
    end(m, p, COMMIT | KIP890);
    assert_answered(m, FIRST_ID + 1, 0);
    assert_int_equal(m->value.producer_id, FIRST_ID);
    assert_int_equal(m->value.producer_epoch, TRANSACTION_EPOCH_EXHAUSTED);
    end(m, p, COMMIT | KIP890);
    assert_answered(m, FIRST_ID + 1, 0);
    mark(m);
    end(m, p, COMMIT | KIP890);
    assert_answered(m, FIRST_ID + 1, 0);
    assert_int_equal(enrol(m, answered(m), 0), KAFKA_NONE);
    assert_int_equal(enrol(m, p, 0), KAFKA_PRODUCER_FENCED);
}

TEST(fencing_at_the_last_epoch_gives_a_new_id)
{
    struct machine *m = *state;
    struct identity zombie = begin_at_epoch(m, LAST_EPOCH);
    init(m, nobody);
    assert_answered(m, FIRST_ID + 1, 0);
    assert_int_equal(end(m, zombie, ABORT | KIP890), KAFKA_PRODUCER_FENCED);
    assert_int_equal(init(m, zombie), KAFKA_PRODUCER_FENCED);
}

TEST(a_timeout_at_the_last_epoch_needs_no_new_id_until_the_producer_returns)
{
    struct machine *m = *state;
    for (int by_init = 0; by_init < 2; by_init++) {
        struct identity p = begin_at_epoch(m, LAST_EPOCH);
        int64_t next_id = m->next_id;
        m->next_id = -1;
        time_out(m);
        mark(m);
        assert_int_equal(enrol(m, (struct identity){ p.id, TRANSACTION_EPOCH_EXHAUSTED }, 0),
                         KAFKA_PRODUCER_FENCED);
        m->next_id = next_id;
        for (int i = 0; i < 2; i++) {
            assert_int_equal(by_init ? init(m, p) : end(m, p, ABORT | KIP890), KAFKA_NONE);
            assert_answered(m, next_id, 0);
        }
    }
}

TEST(the_time_left_is_between_zero_and_the_timeout_for_any_clock)
{
    struct transaction_value v = { .start_time_ms = 5000, .timeout_ms = TIMEOUT_MS };
    assert_int_equal(transaction_time_left_ms(&v, 0), TIMEOUT_MS);
    assert_int_equal(transaction_time_left_ms(&v, 5400), TIMEOUT_MS - 400);
    assert_int_equal(transaction_time_left_ms(&v, INT64_MAX), 0);
}

TEST(topics_are_sorted_and_merged_without_repeats)
{
    struct machine *m = *state;
    struct transaction_topic given[] = {
        { .topic_id = { { 2 } }, .partitions = { .at = (int32_t[]){ 5, 1, 5 }, .n = 3 } },
        { .topic_id = { { 3 } } },
        { .topic_id = { { 1 } }, .partitions = { .at = (int32_t[]){ 0 }, .n = 1 } },
        { .topic_id = { { 2 } }, .partitions = { .at = (int32_t[]){ 3, 1 }, .n = 2 } },
    };
    struct transaction_topic more[] = {
        { .topic_id = { { 2 } }, .partitions = { .at = (int32_t[]){ 3, 4 }, .n = 2 } },
        { .topic_id = { { 4 } }, .partitions = { .at = (int32_t[]){ 0 }, .n = 1 } },
    };
    struct transaction_topic_array a = { .at = given, .n = 4 }, b = { .at = more, .n = 2 };
    assert_true(transaction_topics_normalize(&a, &m->arena));
    assert_false(transaction_topics_include(&a, &b));
    struct transaction_topic_array both = transaction_topics_union(&a, &b, &m->arena);
    assert_int_equal(both.n, 3);
    assert_int_equal(both.at[1].partitions.n, 4);
    assert_memory_equal(both.at[1].partitions.at, ((int32_t[]){ 1, 3, 4, 5 }), 4 * sizeof(int32_t));
    assert_true(transaction_topics_include(&both, &a) && transaction_topics_include(&both, &b));
}

TEST(new_producer_does_not_get_the_id_of_an_earlier_release)
{
    struct machine *m = *state;
    init(m, nobody);
    struct identity earlier = answered(m);
    m->id_min = m->next_id;
    assert_int_equal(enrol(m, earlier, 0), KAFKA_NONE);
    init(m, nobody);
    assert_answered(m, FIRST_ID + 1, 2);
    assert_int_equal(enrol(m, earlier, 0), KAFKA_PRODUCER_FENCED);
    init(m, nobody);
    assert_answered(m, FIRST_ID + 1, 3);
}

TEST_FIXTURE(setup, teardown)

static enum kafka_error abort_begun_at(struct machine *m, int64_t start_time_ms)
{
    return run(m, nobody,
               (struct transaction_event){ .kind = TRANSACTION_EVENT_INIT,
                                           .timeout_ms = TIMEOUT_MS,
                                           .abort_start_time_ms = start_time_ms });
}

TEST(an_operators_abort_fences_only_the_transaction_that_it_names)
{
    struct machine *m = *state;
    struct identity p = begin_at_epoch(m, 3);
    int64_t first_ms = m->value.start_time_ms;
    assert_int_equal(end(m, p, COMMIT), KAFKA_NONE);
    assert_int_equal(abort_begun_at(m, first_ms), KAFKA_INVALID_TXN_STATE);
    assert_int_equal(enrol(m, p, 0), KAFKA_NONE);
    m->value.start_time_ms = first_ms + 1;
    assert_int_equal(abort_begun_at(m, first_ms), KAFKA_INVALID_TXN_STATE);
    assert_int_equal(verify(m, p, 0), KAFKA_NONE);
    assert_int_equal(abort_begun_at(m, first_ms + 1), KAFKA_NONE);
    assert_int_equal(verify(m, p, 0), KAFKA_PRODUCER_FENCED);
}
