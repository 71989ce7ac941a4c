/* The set of history entries, and the points that its samples give. */
#include "common/history/history_traffic.h"
#include "tests/lib/c/test.h"

static struct history_set *set;
static struct arena arena;

static int set_up(void **state)
{
    set = history_set_new();
    arena_init(&arena, SIZE_MAX);
    return 0;
}

static int tear_down(void **state)
{
    history_set_free(set);
    arena_close(&arena);
    return 0;
}

TEST_FIXTURE(set_up, tear_down)

static void add_event(enum history_class entry_class, int64_t time_ms)
{
    struct history_event event = { .kind = slice_of_text("change"),
                                   .message = slice_of_text(arena_printf(&arena, "%99d", 1)) };
    history_set_add(set, &(struct history_entry){ time_ms, 0, entry_class, .event = &event });
}

static void count_entry(void *n, const struct history_entry *entry)
{
    ++*(size_t *)n;
}

static size_t count(const struct history_set *of, enum history_class entry_class)
{
    size_t n = 0;
    history_set_each(of, entry_class, 0, count_entry, &n);
    return n;
}

TEST(pages_that_arrive_twice_give_an_equal_set)
{
    struct history_set *copy = history_set_new();
    for (int i = 0; i < 100; i++) add_event(HISTORY_CLASS_CHANGE, i * 37 % 100);
    for (uint64_t cursor = 0; cursor < history_set_end(set);) {
        struct buf *page = history_set_frames(set, &cursor, 1000);
        assert_in_range(page->size_bytes, 1, 1200);
        for (int i = 0; i < 2; i++)
            assert_int_equal(history_set_add_frames(copy, buf_slice(page)), 0);
        buf_unref(page);
    }
    assert_int_equal(count(copy, HISTORY_CLASS_CHANGE), 100);
    history_set_free(copy);
}

TEST(any_corrupt_byte_costs_one_entry_and_a_torn_end_only_the_rest)
{
    for (int i = 0; i < 3; i++) add_event(HISTORY_CLASS_CHANGE, i);
    struct buf *frames = history_set_frames(set, &(uint64_t){ 0 }, SIZE_MAX);
    size_t frame_bytes = frames->size_bytes / 3;
    for (size_t i = 0; i < frames->size_bytes; i++) {
        struct history_set *copy = history_set_new();
        history_set_add_frames(copy, slice_of(frames->bytes, i));
        assert_int_equal(count(copy, HISTORY_CLASS_CHANGE), i / frame_bytes);
        frames->bytes[i] ^= 0x81;
        assert_int_equal(history_set_add_frames(copy, buf_slice(frames)), frame_bytes);
        assert_int_equal(count(copy, HISTORY_CLASS_CHANGE), 2);
        frames->bytes[i] ^= 0x81;
        history_set_free(copy);
    }
    buf_unref(frames);
}

static void add_delivery(const char *message, int64_t time_ms)
{
    struct history_event event = { .kind = slice_of_text("alert"),
                                   .message = slice_of_text(message) };
    history_set_add(set,
                    &(struct history_entry){ time_ms, 0, HISTORY_CLASS_SETTING, .event = &event });
}

static void count_first_delivery(void *n, const struct history_entry *entry)
{
    *(size_t *)n += slice_equal_text(entry->event->message, "topic_silent sent to chat");
}

TEST(the_latest_delivery_survives_floods_of_settings_and_of_other_deliveries)
{
    size_t kept = 0;
    add_delivery("topic_silent sent to chat", 1);
    for (int i = 2; i < 16000; i++) {
        add_event(HISTORY_CLASS_SETTING, i);
        add_delivery("group_blocked_by_transaction sent to a receiver with a long name", i);
    }
    history_set_each(set, HISTORY_CLASS_SETTING, 0, count_first_delivery, &kept);
    assert_int_equal(kept, 1);
    assert_in_range(history_set_bytes(set), 2 * HISTORY_EVENT_BYTES_MAX - 400,
                    2 * HISTORY_EVENT_BYTES_MAX);
}

TEST(a_flood_of_changes_is_bounded_and_admitted_and_spares_other_classes)
{
    add_event(HISTORY_CLASS_HEALTH, 1);
    assert_int_equal(history_set_dropped_before_ms(set), 0);
    for (int i = 0; i < 10000; i++) add_event(HISTORY_CLASS_CHANGE, i);
    assert_in_range(history_set_bytes(set), 1, HISTORY_EVENT_BYTES_MAX + 200);
    assert_int_equal(history_set_dropped_before_ms(set), 10000 - count(set, HISTORY_CLASS_CHANGE));
    assert_int_equal(count(set, HISTORY_CLASS_HEALTH), 1);
}

TEST(entries_expire_after_a_day)
{
    for (int i = 0; i < 10; i++) add_event(HISTORY_CLASS_SETTING, i);
    history_set_expire(set, HISTORY_KEPT_MS + 7);
    assert_int_equal(count(set, HISTORY_CLASS_SETTING), 3);
}

/* Topic "a" has 3 + 4 bytes, and "b" has 5. */
static void add_sample(int64_t number, uint32_t topics_max)
{
    struct history_topic topics[] = { { slice_of_text("a"), { .produced_bytes = 3 } },
                                      { slice_of_text("b"), { .produced_bytes = 5 } },
                                      { slice_of_text("a"), { .produced_bytes = 4 } } };
    struct history_sample sample = { HISTORY_SAMPLE_MS, .topics = { .at = topics, .n = 3 } };
    history_traffic_rank(&sample, topics_max);
    history_set_add(set, &(struct history_entry){ number * HISTORY_SAMPLE_MS, .sample = &sample });
}

static bool may_describe(const void *arg, struct slice topic, struct slice group)
{
    return true;
}

static struct describe_history_point_array points_of(const char *topic)
{
    struct describe_history_point_array points;
    struct describe_history_request q = { 0, INT64_MAX, slice_of_text(topic), -1,
                                          .step_ms = HISTORY_KEPT_MS };
    assert_true(history_traffic_points(set, &q, (struct history_viewer){ may_describe, NULL },
                                       &arena, &points));
    return points;
}

TEST(a_merged_point_averages_the_rates_of_a_queue)
{
    struct history_group g = { slice_of_text("g"), .topic = slice_of_text("t") };
    struct history_sample sample = { HISTORY_SAMPLE_MS, .groups = { .at = &g, .n = 1 } };
    for (int64_t i = 1; i <= 4; i++) {
        g.backlog.sent_per_second = i == 1 ? 8 : 0;
        g.backlog.finished_per_second = i == 2 ? 4 : 0;
        history_set_add(set, &(struct history_entry){ i * HISTORY_SAMPLE_MS, .sample = &sample });
    }
    struct describe_history_point_array points;
    struct describe_history_request q = { 0, INT64_MAX, .group = g.id, .step_ms = HISTORY_KEPT_MS };
    assert_true(history_traffic_points(set, &q, (struct history_viewer){ may_describe, NULL },
                                       &arena, &points));
    assert_int_equal(points.n, 1);
    assert_in_range((int)(100 * points.at[0].backlog.sent_per_second), 199, 200);
    assert_in_range((int)(100 * points.at[0].backlog.finished_per_second), 99, 100);
}

TEST(a_dormant_group_does_not_displace_a_live_one)
{
    struct history_group groups[] = { { slice_of_text("old"), .backlog.lag = 9,
                                        .is_dormant = true },
                                      { .id = slice_of_text("live") } };
    struct history_sample sample = { .groups = { .at = groups, .n = 2 } };
    history_traffic_rank(&sample, 1);
    assert_true(slice_equal_text(groups[0].id, "live"));
}

TEST(only_the_latest_checkpoint_of_a_partition_is_kept_in_any_order)
{
    static const int64_t times_ms[] = { 1, 2, 5, 6, 3, 4 };
    for (int i = 0; i < 6; i++)
        history_set_add(set, &(struct history_entry){ times_ms[i],
                                                      .entry_class = HISTORY_CLASS_CHECKPOINT,
                                                      .coordinator_partition = i % 2 });
    assert_int_equal(count(set, HISTORY_CLASS_CHECKPOINT), 2);
    assert_int_equal(history_set_checkpoint(set, 0).time_ms, 5);
    assert_int_equal(history_set_checkpoint(set, 1).time_ms, 6);
}

TEST(a_topic_beyond_the_limit_has_a_gap_and_an_idle_one_has_zeros)
{
    for (int i = 1; i <= 5; i++) add_sample(i, i == 3 ? 1 : 2);
    assert_int_equal(points_of("a").n, 1);
    assert_int_equal(points_of("a").at[0].traffic.produced_bytes, 35);
    assert_int_equal(points_of("b").n, 2);
    assert_true(points_of("b").at[1].follows_gap);
    assert_int_equal(points_of("idle").at[0].duration_ms, 2 * HISTORY_SAMPLE_MS);
    assert_int_equal(points_of("idle").at[0].traffic.produced_bytes, 0);
}
