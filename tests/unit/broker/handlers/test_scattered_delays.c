/* What a broker reads to deliver messages whose order of delivery is not their order in the log. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/forwarding/batch_map.h"
#include "proto/gen/api.h"
#include "proto/gen/produce.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/env_counts.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/staging_client.h"
#include "tests/unit/broker/handlers/question.h"

enum {
    SETTLE_MS = 20000,
    MESSAGES = 8000,
    VALUE_BYTES = 600,
    FIRST_DUE_MS = 15000,
    SPREAD_MS = 2000,
};

struct scene {
    struct flotilla *f;
    struct kafka *k;
    int64_t first_due_ms;
};

static int64_t wall_ms(const struct scene *s)
{
    return env_wall_ms(flotilla_broker(s->f, 1)->env);
}

static int setup(void **state)
{
    /* With more segments than one job keeps open. */
    static const char *const settings[] = { STAGING_DELIVER_TO, "t", "segment.bytes", "1048576",
                                            NULL };
    struct scene *s = *state = calloc(1, sizeof *s);
    s->f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 1, .brokers = 1 });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 0 });
    create(s->k, "t", 1, 1);
    assert_int_equal(kafka_create_configured(s->k, "later", -1, settings, SETTLE_MS, NULL), 0);
    flotilla_run(s->f, 500);
    s->first_due_ms = wall_ms(s) + FIRST_DUE_MS;
    return 0;
}

static int teardown(void **state)
{
    struct scene *s = *state;
    end(s->f, s->k);
    free(s);
    return 0;
}

static int64_t due_ms(const struct scene *s, uint32_t number)
{
    return s->first_due_ms + (int64_t)(number * UINT64_C(2654435761) % SPREAD_MS);
}

/* A message's value begins with its number. */
static struct buf *batch_from(const struct scene *s, uint32_t first, uint32_t n)
{
    struct texts {
        char value[VALUE_BYTES + 1], due[24];
    } *texts = calloc(n, sizeof *texts);
    struct staged_record *records = calloc(n, sizeof *records);
    for (uint32_t i = 0; i < n; i++) {
        snprintf(texts[i].value, sizeof texts[i].value, "%-*u", VALUE_BYTES, first + i);
        snprintf(texts[i].due, sizeof texts[i].due, "%lld", (long long)due_ms(s, first + i));
        records[i] = (struct staged_record){ .value = texts[i].value,
                                             .headers = { { HEADER_DELIVER_AT, texts[i].due } } };
    }
    struct buf *batch = staged_batch_new(records, n, RECORD_BATCH_PLAIN);
    free(records);
    free(texts);
    return batch;
}

static void stage_all(const struct scene *s, uint32_t per_batch)
{
    for (uint32_t first = 0; first < MESSAGES; first += per_batch) {
        struct question x;
        struct buf *batch = batch_from(s, first, per_batch);
        struct piece piece = { batch, buf_slice(batch) };
        struct produce_partition place = { .records = records_of(&piece) };
        struct produce_topic t = { .name = slice_of_text("later"),
                                   .partitions = { .at = &place, .n = 1 } };
        struct produce_response a;
        question_begin(&x, s->k, 0, API_PRODUCE, 9);
        produce_request_encode(&x.w, 9,
                               &(struct produce_request){ SLICE_NULL, -1, 10000,
                                                          .topics = { .at = &t, .n = 1 } });
        buf_unref(batch);
        question_ask(&x);
        produce_response_decode(&x.body, 9, &x.arena, &a);
        assert_int_equal(a.topics.at[0].partitions.at[0].error_code, 0);
        question_end(&x);
    }
}

static void run_until(const struct scene *s, int64_t time_ms)
{
    assert_true(wall_ms(s) < time_ms);
    flotilla_run(s->f, (uint64_t)(time_ms - wall_ms(s)));
}

/* The broker then has none of the messages in memory. */
static void restart(const struct scene *s)
{
    flotilla_stop(s->f, BROKER(1));
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    run_until(s, s->first_due_ms - 100);
}

/* Returns how many were more than 20 ms late. */
static size_t expect_each_once_in_order(const struct scene *s)
{
    size_t n, late = 0;
    struct staged_copy *copies = staged_copies_read(s->k, "t", 0, &n);
    assert_int_equal(n, MESSAGES);
    int64_t previous = 0;
    for (size_t i = 0; i < n; i++) {
        uint32_t number = (uint32_t)strtoul(copies[i].value, NULL, 10);
        char id[STAGED_ID_SIZE];
        assert_string_equal(copies[i].id, staged_id_text(0, number, id));
        assert_true(copies[i].timestamp_ms >= due_ms(s, number));
        late += copies[i].timestamp_ms > due_ms(s, number) + 20;
        int64_t rank = due_ms(s, number) * MESSAGES + number;
        assert_true(rank > previous);
        previous = rank;
    }
    free(copies);
    return late;
}

static struct env_counts count_delivery(const struct scene *s)
{
    const struct env_counts *counts = env_counts_start(flotilla_broker(s->f, 1)->env);
    run_until(s, s->first_due_ms + SPREAD_MS + 3000);
    return *counts;
}

TEST(a_message_in_a_large_batch_costs_one_block)
{
    struct scene *s = *state;
    stage_all(s, 1000);
    restart(s);
    struct env_counts counts = count_delivery(s);
    assert_in_range(counts.read_bytes / MESSAGES, VALUE_BYTES, 2 * BATCH_BLOCK_BYTES);
    assert_in_range(counts.jobs, 1, MESSAGES / 4);
    expect_each_once_in_order(s);
}

TEST(messages_in_small_batches_share_their_jobs)
{
    struct scene *s = *state;
    stage_all(s, 10);
    restart(s);
    assert_in_range(count_delivery(s).jobs, 1, MESSAGES / 4);
    expect_each_once_in_order(s);
}

TEST(messages_in_memory_are_punctual_and_share_their_intents)
{
    struct scene *s = *state;
    struct sim_disk_opts *disk = sim_disk_options(flotilla_disk(s->f, BROKER(1)));
    disk->sync_us = disk->syncfs_us = (struct sim_range){ 200, 400 };
    stage_all(s, 1000);
    assert_in_range(count_delivery(s).jobs, 1, MESSAGES / 4);
    assert_in_range(expect_each_once_in_order(s), 0, MESSAGES / 100);
}

TEST(a_block_that_is_read_wrongly_is_not_delivered)
{
    struct scene *s = *state;
    struct sim_disk *disk = flotilla_disk(s->f, BROKER(1));
    stage_all(s, 1000);
    restart(s);
    for (int64_t i = 1; i <= 10; i++) {
        run_until(s, s->first_due_ms + 100 * i);
        sim_disk_fail_next(disk, SIM_OP_READ, "*.log", 1, SIM_FAULT_FLIP, 0);
    }
    count_delivery(s);
    assert_int_equal(sim_disk_faults_met(disk), 10);
    expect_each_once_in_order(s);
}

static struct batch_map *map_at(uint64_t offset)
{
    struct scene s = { .first_due_ms = 1 };
    struct record_batch b;
    struct buf *batch = batch_from(&s, 0, 100);
    record_batch_stamp(batch, buf_slice(batch), (int64_t)offset, 1);
    assert_int_equal(record_batch_view(buf_slice(batch), &b), STATUS_OK);
    struct batch_map *map = batch_map_new(&b, 0);
    buf_unref(batch);
    return map;
}

TEST_WITH(partitions_share_a_budget_and_lose_the_map_that_was_used_longest_ago, NULL, NULL)
{
    struct batch_map_budget budget;
    struct batch_maps a = { .budget = &budget }, b = { .budget = &budget };
    batch_map_budget_init(&budget, SIZE_MAX);
    batch_maps_add(&a, map_at(200));
    batch_maps_add(&a, map_at(0));
    budget.limit_bytes = budget.used_bytes;
    batch_maps_add(&a, map_at(0));
    assert_null(batch_maps_find(&a, 100));
    assert_non_null(batch_maps_find(&a, 299));
    batch_maps_add(&b, map_at(0));
    assert_null(batch_maps_find(&a, 0));
    batch_maps_forget_below(&a, 299);
    assert_non_null(batch_maps_find(&a, 200));
    batch_maps_forget_below(&a, 300);
    batch_maps_forget_below(&b, UINT64_MAX);
    assert_int_equal(budget.used_bytes, 0);
}

TEST_FIXTURE(setup, teardown)
