#include <stdio.h>
#include <stdlib.h>

#include "broker/staging/receipts.h"
#include "broker/staging/staging_admit.h"
#include "common/base/rng.h"
#include "proto/txn_marker.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/staging_client.h"

enum { NOW_MS = 1000000, PRODUCER = 7, RUNS_MAX = 64 };

/* A state, and as much of its log as a leader reads back. */
struct replica_model {
    struct staging_state s;
    uint64_t next_offset;
    struct staging_timer_array runs[RUNS_MAX]; /* by Raft index, from 1 */
    uint64_t runs_n;
};

static int setup(void **state)
{
    struct replica_model *m = calloc(1, sizeof *m);
    staging_state_init(&m->s);
    *state = m;
    return 0;
}

static int teardown(void **state)
{
    struct replica_model *m = *state;
    for (uint64_t i = 1; i <= m->runs_n; i++) free(m->runs[i].at);
    staging_state_close(&m->s);
    free(m);
    return 0;
}

static void apply(struct replica_model *m, struct buf *take_batch)
{
    struct record_batch b;
    record_batch_stamp_append_time(take_batch, buf_slice(take_batch), NOW_MS);
    record_batch_stamp(take_batch, buf_slice(take_batch), (int64_t)m->next_offset, 1);
    assert_int_equal(record_batch_view(buf_slice(take_batch), &b), STATUS_OK);
    assert_int_equal(staging_state_apply_batch(&m->s, &b), STATUS_OK);
    m->next_offset += (uint64_t)b.count;
    buf_unref(take_batch);
}

static struct buf *batch_of(const char *header, const char *value, uint16_t attributes)
{
    struct staged_record r = { .value = "v", .headers = { { header, value } } };
    return staged_batch_new(&r, 1, (struct record_batch_options){ PRODUCER, 0, 0, attributes });
}

static void put(struct replica_model *m, const char *header, const char *value)
{
    apply(m, batch_of(header, value, 0));
}

static void put_in_transaction(struct replica_model *m, const char *header, const char *value)
{
    apply(m, batch_of(header, value, BATCH_TRANSACTIONAL));
}

static void end_transaction(struct replica_model *m, enum txn_outcome outcome)
{
    apply(m, txn_marker_batch(NULL, &(struct txn_marker){ PRODUCER, 0, outcome, 0, 1 }, NOW_MS));
}

static enum message_state state_at(const struct replica_model *m, uint64_t offset)
{
    return message_states_get(&m->s.messages, offset);
}

static void spill(struct replica_model *m, size_t run_timers)
{
    struct timer_queue *q = &m->s.queues[QUEUE_DELIVERY];
    assert_true(++m->runs_n < RUNS_MAX);
    m->runs[m->runs_n] = timer_queue_plan_spill(q, run_timers);
    assert_true(timer_queue_spill(q, m->runs_n, &m->runs[m->runs_n]));
}

/* Picks like a leader, and loads the windows that it needs. */
static void pick(struct replica_model *m, enum queue_kind queue, int64_t now_ms,
                 struct timer_pick *out)
{
    struct timer_queue *q = &m->s.queues[queue];
    for (;;) {
        timer_queue_pick(q, now_ms, FORWARD_ITEMS_MAX, out);
        uint64_t index = out->unloaded_index;
        if (out->n > 0 || out->progress.cursors.n > 0 || out->progress.buffered.n > 0 || index == 0)
            return;
        timer_pick_close(out);
        assert_true(timer_queue_load_window(q, timer_queue_run_from(q, index), &m->runs[index]));
    }
}

/* Applies an intent for the pick, and returns how many of its items remain. */
static uint32_t take(struct replica_model *m, enum queue_kind queue, const struct timer_pick *p,
                     int64_t now_ms)
{
    struct forward_item items[FORWARD_ITEMS_MAX];
    struct writer w;
    for (uint32_t i = 0; i < p->n; i++)
        items[i] = (struct forward_item){ p->timers[i].offset, p->timers[i].checks + 1u,
                                          queue == QUEUE_CHECK ? COPY_CHECK : COPY_DELIVERY };
    writer_init(&w, NULL);
    staging_intent_encode(&w, 0, &(struct staging_intent){ (int8_t)queue, 30000, p->progress });
    struct buf *context = writer_finish_buf(&w);
    struct forward_intent intent = { .context = buf_slice(context), .items = items, .n = p->n };
    assert_int_equal(staging_state_apply_intent(&m->s, &intent, now_ms), STATUS_OK);
    buf_unref(context);
    return intent.n;
}

static uint32_t forward_due(struct replica_model *m, enum queue_kind queue, int64_t now_ms)
{
    struct timer_pick p;
    pick(m, queue, now_ms, &p);
    uint32_t n = take(m, queue, &p, now_ms);
    timer_pick_close(&p);
    return n;
}

static void restore(struct replica_model *m)
{
    struct buf *saved = staging_state_save(&m->s);
    staging_state_close(&m->s);
    staging_state_init(&m->s);
    assert_int_equal(staging_state_load(&m->s, buf_slice(saved)), STATUS_OK);
    struct buf *again = staging_state_save(&m->s);
    assert_true(slice_equal(buf_slice(saved), buf_slice(again)));
    buf_unref(saved);
    buf_unref(again);
}

/* ---- the state ---- */

TEST(a_message_is_due_at_its_delay_and_not_a_millisecond_earlier)
{
    struct replica_model *m = *state;
    put(m, HEADER_DELAY_MS, "500");
    put(m, HEADER_DELIVER_AT, "1000900");
    put(m, HEADER_DELIVER_AT, "5");
    put(m, "Flotilla-Delay-Ms", "500"); /* Produce refuses the last two, but old logs have them */
    assert_int_equal(forward_due(m, QUEUE_DELIVERY, NOW_MS - 1), 0);
    assert_int_equal(forward_due(m, QUEUE_DELIVERY, NOW_MS + 499), 2);
    assert_int_equal(message_states_first_pending(&m->s.messages), 0);
    assert_int_equal(forward_due(m, QUEUE_DELIVERY, NOW_MS + 899), 1);
    assert_int_equal(message_states_first_pending(&m->s.messages), 1);
    assert_int_equal(forward_due(m, QUEUE_DELIVERY, NOW_MS + 900), 1);
    assert_int_equal(staging_state_bytes(&m->s), 0);
}

TEST(a_cancellation_that_precedes_the_intent_in_the_log_wins)
{
    struct replica_model *m = *state;
    struct timer_pick p;
    put(m, NULL, NULL);
    put(m, NULL, NULL);
    pick(m, QUEUE_DELIVERY, NOW_MS, &p);
    put(m, HEADER_CANCEL, "0-0");
    assert_int_equal(take(m, QUEUE_DELIVERY, &p, NOW_MS), 1);
    timer_pick_close(&p);
    put(m, HEADER_CANCEL, "0-1");
    assert_int_equal(m->s.finished[OUTCOME_CANCELED], 1);
    assert_int_equal(m->s.finished[OUTCOME_DELIVERED], 1);
}

TEST(the_first_decision_about_a_half_message_is_final)
{
    struct replica_model *m = *state;
    put(m, HEADER_HALF, "shop");
    put(m, HEADER_HALF, "shop");
    assert_int_equal(forward_due(m, QUEUE_DELIVERY, INT64_MAX), 0);
    put(m, HEADER_COMMIT, "0-0");
    put(m, HEADER_CANCEL, "0-0");
    put(m, HEADER_COMMIT, "0-0");
    put(m, HEADER_CANCEL, "0-1");
    put(m, HEADER_COMMIT, "0-1");
    put(m, HEADER_COMMIT, "0-99");
    assert_int_equal(state_at(m, 0), MESSAGE_COMMITTED);
    assert_int_equal(forward_due(m, QUEUE_CHECK, INT64_MAX), 0);
    assert_int_equal(forward_due(m, QUEUE_DELIVERY, NOW_MS), 1);
    assert_int_equal(staging_state_bytes(&m->s), 0);
}

TEST(check_intervals_double_from_five_seconds_up_to_the_maximum)
{
    static const int64_t intervals_ms[] = { 700, 5000, 10000, 20000, 30000, 30000 };
    struct replica_model *m = *state;
    int64_t at_ms = NOW_MS;
    m->s.check_after_ms = 700;
    put(m, HEADER_HALF, "shop");
    for (size_t i = 0; i < sizeof intervals_ms / sizeof *intervals_ms; i++) {
        restore(m);
        at_ms += intervals_ms[i];
        assert_int_equal(forward_due(m, QUEUE_CHECK, at_ms - 1), 0);
        assert_int_equal(forward_due(m, QUEUE_CHECK, at_ms), 1);
    }
}

TEST(transactional_records_take_effect_only_at_a_commit_marker)
{
    struct replica_model *m = *state;
    put(m, HEADER_HALF, "shop");
    for (enum txn_outcome outcome = TXN_ABORT; outcome <= TXN_COMMIT; outcome++) {
        uint64_t first = m->next_offset;
        put_in_transaction(m, NULL, NULL);
        put_in_transaction(m, HEADER_HALF, "shop");
        put_in_transaction(m, HEADER_COMMIT, "0-0");
        restore(m);
        assert_int_equal(forward_due(m, QUEUE_DELIVERY, INT64_MAX), 0);
        end_transaction(m, outcome);
        assert_int_equal(state_at(m, first + 1),
                         outcome == TXN_COMMIT ? MESSAGE_HALF : MESSAGE_FINISHED);
        assert_int_equal(forward_due(m, QUEUE_DELIVERY, NOW_MS), outcome == TXN_COMMIT ? 2 : 0);
    }
    assert_int_equal(m->s.transactions_bytes, 0);
}

static void keep_early_commits(struct replica_model *m)
{
    struct staging_entry entry = { .kind = STAGING_ENTRY_RULES };
    struct writer w;
    entry.rules.in_force.keeps_early_commits = true;
    writer_init(&w, NULL);
    staging_entry_encode(&w, 0, &entry);
    struct buf *payload = writer_finish_buf(&w);
    assert_int_equal(staging_state_apply_entry(&m->s, 1, buf_slice(payload)), STATUS_OK);
    buf_unref(payload);
}

TEST(a_commit_that_overtakes_the_marker_is_final_and_waits_for_it)
{
    struct replica_model *m = *state;
    keep_early_commits(m);
    for (enum txn_outcome outcome = TXN_ABORT; outcome <= TXN_COMMIT; outcome++) {
        char id[STAGED_ID_SIZE];
        staged_id_text(0, m->next_offset, id);
        put_in_transaction(m, HEADER_HALF, "shop");
        restore(m);
        struct staged_record commit = { .headers = { { HEADER_COMMIT, id },
                                                     { HEADER_DELAY_MS, "500" } } };
        apply(m, staged_batch_new(&commit, 1, RECORD_BATCH_PLAIN));
        put(m, HEADER_CANCEL, id);
        put(m, HEADER_COMMIT, id);
        restore(m);
        assert_int_equal(forward_due(m, QUEUE_DELIVERY, INT64_MAX), 0);
        end_transaction(m, outcome);
        assert_int_equal(forward_due(m, QUEUE_CHECK, INT64_MAX), 0);
        assert_int_equal(forward_due(m, QUEUE_DELIVERY, NOW_MS + 499), 0);
        assert_int_equal(forward_due(m, QUEUE_DELIVERY, NOW_MS + 500), outcome == TXN_COMMIT);
        assert_int_equal(staging_state_bytes(&m->s), 0);
    }
}

TEST(the_marker_of_a_commit_may_overtake_that_of_its_half_message)
{
    struct replica_model *m = *state;
    struct staged_record half = { .headers = { { HEADER_HALF, "shop" } } };
    keep_early_commits(m);
    apply(m, staged_batch_new(&half, 1,
                              (struct record_batch_options){ PRODUCER + 1, 0, 0,
                                                             BATCH_TRANSACTIONAL }));
    put_in_transaction(m, HEADER_COMMIT, "0-0");
    end_transaction(m, TXN_COMMIT);
    apply(m, txn_marker_batch(NULL, &(struct txn_marker){ PRODUCER + 1, 0, TXN_COMMIT, 0, 1 },
                              NOW_MS));
    assert_int_equal(forward_due(m, QUEUE_DELIVERY, NOW_MS), 1);
}

TEST(an_early_commit_changes_neither_a_delayed_nor_a_canceled_message)
{
    struct replica_model *m = *state;
    keep_early_commits(m);
    put_in_transaction(m, HEADER_DELAY_MS, "500");
    put_in_transaction(m, HEADER_HALF, "shop");
    put(m, HEADER_COMMIT, "0-0");
    put(m, HEADER_CANCEL, "0-1");
    put(m, HEADER_COMMIT, "0-1");
    end_transaction(m, TXN_COMMIT);
    assert_int_equal(state_at(m, 0), MESSAGE_DELAYED);
    assert_int_equal(state_at(m, 1), MESSAGE_FINISHED);
}

/* Replicas of 0.2.0 apply the same log. */
TEST(before_the_rules_entry_an_early_commit_is_ignored)
{
    struct replica_model *m = *state;
    put_in_transaction(m, NULL, NULL);
    put_in_transaction(m, HEADER_HALF, "shop");
    put(m, HEADER_CANCEL, "0-0");
    put(m, HEADER_COMMIT, "0-1");
    end_transaction(m, TXN_COMMIT);
    assert_int_equal(forward_due(m, QUEUE_DELIVERY, INT64_MAX), 0);
    assert_int_equal(state_at(m, 1), MESSAGE_HALF);
}

TEST(aborted_and_canceled_half_messages_are_remembered_for_the_newest_pages)
{
    struct replica_model *m = *state;
    m->s.ending_pages_max = 1;
    put_in_transaction(m, HEADER_HALF, "shop");
    put_in_transaction(m, HEADER_HALF, "shop");
    put_in_transaction(m, NULL, NULL);
    put(m, HEADER_CANCEL, "0-0");
    assert_true(staging_state_has_dropped(&m->s, 0) && !staging_state_has_dropped(&m->s, 1));
    end_transaction(m, TXN_ABORT);
    assert_true(staging_state_has_dropped(&m->s, 1) && !staging_state_has_dropped(&m->s, 2));
    m->next_offset = 100000;
    put(m, HEADER_HALF, "shop");
    put(m, HEADER_CANCEL, "0-100000");
    assert_true(staging_state_has_dropped(&m->s, 100000) && !staging_state_has_dropped(&m->s, 1));
}

TEST(a_commit_whose_transaction_ends_after_a_cancellation_gets_one_notice_also_after_a_restore)
{
    struct replica_model *m = *state;
    m->s.ending_pages_max = 1;
    put(m, HEADER_HALF, "shop");
    put_in_transaction(m, HEADER_COMMIT, "0-0");
    put(m, HEADER_CANCEL, "0-0");
    restore(m);
    end_transaction(m, TXN_COMMIT);
    put(m, HEADER_COMMIT, "0-0");
    struct timer_pick p;
    pick(m, QUEUE_CHECK, NOW_MS, &p);
    assert_true(p.n == 1 && p.timers[0].offset == 1 && p.timers[0].checks == NOTICE_CHECKS);
    assert_true(staging_state_has_dropped(&m->s, 0));
    timer_pick_close(&p);
}

static void put_random_delays(struct replica_model *m, struct rng *dice, uint32_t n,
                              uint64_t below_ms)
{
    struct staged_record *records = calloc(n, sizeof *records);
    char(*delays)[24] = calloc(n, sizeof *delays);
    for (uint32_t i = 0; i < n; i++) {
        snprintf(delays[i], sizeof delays[i], "%llu",
                 (unsigned long long)rng_below(dice, below_ms));
        records[i] = (struct staged_record){ .headers = { { HEADER_DELAY_MS, delays[i] } } };
    }
    apply(m, staged_batch_new(records, n, RECORD_BATCH_PLAIN));
    free(records);
    free(delays);
}

TEST(runs_and_the_buffer_merge_by_due_time_then_offset_across_restores)
{
    enum { RUN = 3000, RUNS = 6, MESSAGES = RUNS * RUN + 500 };
    struct replica_model *m = *state;
    struct rng dice = { 1 };
    for (int i = 0; i < RUNS; i++) {
        put_random_delays(m, &dice, RUN, i < 2 ? 1 : 5000);
        spill(m, RUN);
    }
    put_random_delays(m, &dice, 500, 5000);
    uint64_t seen = 0, canceled = 0;
    for (uint64_t offset = 0; offset < MESSAGES; offset += 7, canceled++)
        message_states_set(&m->s.messages, offset, MESSAGE_FINISHED);
    struct staging_timer last = { 0 };
    for (int round = 0; timer_queue_next_due_ms(&m->s.queues[QUEUE_DELIVERY]) != INT64_MAX;
         round++) {
        struct timer_pick p;
        int64_t now_ms = NOW_MS + 150 * round;
        if (round % 5 == 4) restore(m);
        pick(m, QUEUE_DELIVERY, now_ms, &p);
        for (uint32_t i = 0; i < p.n; last = p.timers[i++])
            assert_true(timer_compare(&last, &p.timers[i]) < 0 && p.timers[i].due_ms <= now_ms);
        seen += take(m, QUEUE_DELIVERY, &p, now_ms);
        timer_pick_close(&p);
    }
    assert_int_equal(seen, MESSAGES - canceled);
    assert_int_equal(staging_state_bytes(&m->s), 0);
}

TEST(spilled_messages_take_less_than_a_byte_each)
{
    enum { RUNS = 8 };
    struct replica_model *m = *state;
    struct rng dice = { 2 };
    for (int i = 0; i < RUNS; i++) {
        put_random_delays(m, &dice, RUN_TIMERS_MAX, 86400000);
        spill(m, RUN_TIMERS_MAX);
    }
    assert_int_equal(m->s.messages.counts[MESSAGE_DELAYED], RUNS * RUN_TIMERS_MAX);
    assert_in_range(staging_state_bytes(&m->s), 1, RUNS * RUN_TIMERS_MAX * 2 / 3);
}

TEST(a_new_log_start_purges_the_messages_and_runs_below_it)
{
    struct replica_model *m = *state;
    struct rng dice = { 3 };
    for (int i = 0; i < 2; i++) {
        put_random_delays(m, &dice, 10, 1000);
        spill(m, 10);
    }
    staging_state_apply_log_start(&m->s, 15);
    assert_int_equal(m->s.finished[OUTCOME_PURGED], 15);
    assert_int_equal(m->s.queues[QUEUE_DELIVERY].runs_n, 1);
    assert_int_equal(forward_due(m, QUEUE_DELIVERY, INT64_MAX), 5);
}

/* ---- admission ---- */

struct door {
    struct staging_config config;
    struct topic_config target;
    struct admission admission;
};

static void door_init(struct door *d, const struct replica_model *m)
{
    d->config = staging_config_default();
    d->target = topic_config_default();
    d->admission = (struct admission){ &m->s, &d->config, &d->target, 3, NOW_MS, 0, false, 0 };
}

/* The record follows a good one. `words` is part of the reason, if the record is at fault. */
static enum status admit(const struct door *d, struct staged_record r, const char *words)
{
    struct record_batch b;
    struct staged_record records[] = { { .headers = { { HEADER_CANCEL, "3-0" } } }, r };
    struct buf *batch = staged_batch_new(records, 2, RECORD_BATCH_PLAIN);
    assert_int_equal(record_batch_view(buf_slice(batch), &b), STATUS_OK);
    struct admission_verdict v = staging_admit(&d->admission, &b);
    assert_int_equal(v.faults_n, words != NULL);
    if (words != NULL && (v.faults[0].index != 1 || strstr(v.faults[0].reason, words) == NULL))
        fail_msg("record %d: '%s' lacks '%s'", v.faults[0].index, v.faults[0].reason, words);
    free(v.faults);
    buf_unref(batch);
    return v.result;
}

TEST(a_bad_record_is_refused_with_its_index_and_the_cause)
{
    static const struct {
        struct staged_record record;
        const char *words;
    } cases[] = {
        { { .headers = { { HEADER_DELAY_MS, "5s" } } }, "decimal digits" },
        { { .headers = { { HEADER_DELAY_MS, "-1" } } }, "decimal digits" },
        { { .headers = { { HEADER_DELAY_MS, NULL } } }, "decimal digits" },
        { { .headers = { { HEADER_DELAY_MS, "9223372036854775807" } } }, "decimal digits" },
        { { .headers = { { HEADER_DELAY_MS, "3456000001" } } }, STAGING_DELAY_MAX_MS },
        { { .headers = { { HEADER_DELIVER_AT, "1767225600000" } } }, STAGING_DELAY_MAX_MS },
        { { .headers = { { HEADER_DELIVER_AT, "3600000" } } }, "put a duration" },
        { { .headers = { { HEADER_DELIVER_AT, "1767225600" } } }, "like seconds" },
        { { .headers = { { HEADER_DELIVER_AT, "1767225600000000" } } }, "like microseconds" },
        { { .headers = { { HEADER_DELIVER_AT, "1767225600000000000" } } }, "nanoseconds" },
        { { .headers = { { HEADER_DELAY_MS, "1767225600000" } } }, "put a Unix time" },
        { { .headers = { { "Flotilla-Delay-Ms", "1" } } }, "lower case" },
        { { .headers = { { "Flotilla-Delay", "1" } } }, "lower case" },
        { { .headers = { { "FLOTILLA_HALF", "shop" } } }, "lower case" },
        { { .headers = { { "flotillaDeliverAt", "1" } } }, "lower case" },
        { { .headers = { { "X-Flotilla-Cancel", "3-1" } } }, "lower case" },
        { { .headers = { { " flotilla-commit", "3-1" } } }, "lower case" },
        { { .headers = { { HEADER_DELIVER_AT, "tomorrow" } } }, "Unix time" },
        { { .headers = { { HEADER_DELAY_MS, "1" }, { HEADER_DELIVER_AT, "1" } } }, "both" },
        { { .headers = { { HEADER_DELAY_MS, "1" }, { HEADER_DELAY_MS, "1" } } }, "twice" },
        { { .headers = { { "flotilla-delay", "1" } } }, "none of" },
        { { .headers = { { HEADER_HALF, "shop" } } }, STAGING_CHECK_TOPIC },
        { { .headers = { { HEADER_HALF, "" } } }, "producer group" },
        { { .headers = { { HEADER_HALF, "shop" }, { HEADER_DELAY_MS, "1" } } }, "on the commit" },
        { { .headers = { { HEADER_COMMIT, "3-1" }, { HEADER_CANCEL, "3-1" } } }, "only one" },
        { { .headers = { { HEADER_CANCEL, "3-1" }, { HEADER_DELAY_MS, "1" } } },
          "cannot have a delay" },
        { { .headers = { { HEADER_COMMIT, "17" } } }, "PARTITION-OFFSET" },
        { { .headers = { { HEADER_COMMIT, "2-17" } } }, "another partition" },
    };
    struct door d;
    door_init(&d, *state);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        assert_int_equal(admit(&d, cases[i].record, cases[i].words), STATUS_INVALID);
    struct staged_record longest = { .headers = { { HEADER_DELAY_MS, "3456000000" },
                                                  { HEADER_ID, "0-0" } } };
    assert_int_equal(admit(&d, longest, NULL), STATUS_OK);
    static const struct staged_record harmless[] = {
        { .headers = { { HEADER_DELIVER_AT, "0" }, { "Flotilla-Id", "0-0" } } },
        { .headers = { { "flotilla_half_day", "1" }, { "flotilla", "1" } } },
        { .headers = { { "x", "1" }, { "", "1" } } },
    };
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++)
        assert_int_equal(admit(&d, harmless[i], NULL), STATUS_OK);
}

TEST(a_record_that_the_target_would_refuse_is_refused)
{
    struct door d;
    door_init(&d, *state);
    d.target.is_compacted = true;
    d.target.max_message_bytes = BATCH_HEADER_BYTES + 16;
    assert_int_equal(admit(&d, (struct staged_record){ .value = "v" }, "compacted"),
                     STATUS_INVALID);
    assert_int_equal(admit(&d, (struct staged_record){ .key = "k", .value = "a longer value" },
                           "max.message.bytes"),
                     STATUS_INVALID);
    assert_int_equal(admit(&d, (struct staged_record){ .key = "k", .value = "v" }, NULL),
                     STATUS_OK);
}

TEST(a_full_partition_refuses_messages_but_takes_commands)
{
    struct replica_model *m = *state;
    struct door d;
    door_init(&d, m);
    for (uint64_t page = 0; page < STAGING_STATE_BYTES_MAX / STATE_PAGE_BYTES; page++)
        message_states_set(&m->s.messages, page * STATE_PAGE_OFFSETS, MESSAGE_DELAYED);
    assert_int_equal(admit(&d, (struct staged_record){ .value = "v" }, NULL), STATUS_QUEUE_FULL);
    assert_int_equal(admit(&d, (struct staged_record){ .headers = { { HEADER_COMMIT, "3-0" } } },
                           NULL),
                     STATUS_OK);
    put(m, HEADER_CANCEL, "0-0");
    assert_int_equal(admit(&d, (struct staged_record){ .value = "v" }, NULL), STATUS_OK);
    d.admission.uncommitted_records = STAGING_BACKLOG_MAX + 1;
    assert_int_equal(admit(&d, (struct staged_record){ .value = "v" }, NULL), STATUS_BUSY);
}

TEST(end_of_an_import_commits_transactions_without_a_marker_and_survives_a_restart)
{
    struct replica_model *m = *state;
    put_in_transaction(m, HEADER_DELAY_MS, "5");
    staging_state_apply_import_end(&m->s, m->next_offset, NOW_MS);
    struct buf *saved = staging_state_save(&m->s);
    staging_state_close(&m->s);
    staging_state_init(&m->s);
    assert_int_equal(staging_state_load(&m->s, buf_slice(saved)), STATUS_OK);
    buf_unref(saved);
    assert_int_equal(timer_queue_next_due_ms(&m->s.queues[QUEUE_DELIVERY]), NOW_MS + 5);
    uint64_t unused_offset = m->s.copying.unused_offset;
    assert_true(unused_offset > STAGING_LOST_OFFSETS_MAX);
    staging_state_apply_import_end(&m->s, m->next_offset, NOW_MS + 1);
    assert_true(llabs((long long)(m->s.copying.unused_offset - unused_offset)) >
                STAGING_LOST_OFFSETS_MAX);
}

TEST(baseline_of_several_receipts_finishes_the_same_messages_in_a_copy)
{
    enum { END = 3 * STATE_PAGE_OFFSETS };
    struct replica_model *m = *state;
    struct message_states original = { 0 };
    for (uint64_t i = 0; i < END; i++) {
        message_states_set(&m->s.messages, i, MESSAGE_DELAYED);
        if (i % 7 < 2 && i / STATE_PAGE_OFFSETS != 1)
            message_states_set(&original, i, MESSAGE_DELAYED);
    }
    m->next_offset = END;
    for (uint64_t offset = 0; offset < END;) {
        struct buf *payload = receipt_of_baseline(&original, &offset, END);
        apply(m, txn_marker_receipt_batch(NULL, buf_slice(payload), NOW_MS));
        buf_unref(payload);
    }
    assert_true(m->next_offset > END + 1);
    for (uint64_t i = 0; i < END; i++)
        assert_int_equal(state_at(m, i), message_states_get(&original, i));
    message_states_close(&original);
}

TEST(import_refuses_a_batch_that_replicas_could_not_apply)
{
    struct replica_model *m = *state;
    struct buf *batches[] = { batch_of(HEADER_DELAY_MS, "soon", 0),
                              batch_of(HEADER_DELAY_MS, "5", CODEC_GZIP),
                              batch_of(HEADER_DELAY_MS, "5", BATCH_CONTROL) };
    for (size_t i = 0; i < sizeof batches / sizeof(struct buf *); i++) {
        struct record_batch b;
        assert_int_equal(record_batch_view(buf_slice(batches[i]), &b), STATUS_OK);
        assert_int_equal(staging_admit_import(&m->s, 0, &b), IMPORT_INVALID);
        buf_unref(batches[i]);
    }
}

TEST_FIXTURE(setup, teardown)
