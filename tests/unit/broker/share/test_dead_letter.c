#include <stdio.h>

#include "broker/share/dead_letter.h"
#include "broker/share/share_limits.h"
#include "tests/lib/c/test.h"

#define PATH "__dlq.errors.path"

/* The path of the dead letter that a record with this path gets; NULL if it gets none. */
static const char *path_in_queue(const char *queue_group, const char *topic, const char *path,
                                 const char *target)
{
    static char text[1024];
    struct writer w;
    writer_init(&w, NULL);
    record_header_encode(&w, slice_of_text(PATH), slice_of_text(path));
    struct buf *headers = writer_finish_buf(&w);
    struct record original = { .headers_n = 1, .headers = buf_slice(headers) };
    struct forward_copy copy = { .topic = topic,
                                 .queue_group = slice_of_text(queue_group),
                                 .target = slice_of_text(target),
                                 .original = &original };
    writer_init(&copy.headers, NULL);
    bool has_copy =
        dead_letter_compose(&copy, &(struct share_dead_letters){ .group_id = slice_of_text("g"),
                                                                 .is_copied = true });
    struct buf *composed = writer_finish_buf(&copy.headers);
    struct reader r = reader_of(buf_slice(composed));
    text[0] = '\0';
    for (struct record_header h; record_header_next(&r, &h);)
        if (slice_equal_text(h.key, PATH)) slice_to_text(h.value, text, sizeof text);
    buf_unref(composed);
    buf_unref(headers);
    return has_copy ? text : NULL;
}

static const char *next_path(const char *topic, const char *path, const char *target)
{
    return path_in_queue("", topic, path, target);
}

TEST(path_ends_before_a_topic_that_it_contains)
{
    assert_null(next_path("c", "a,b,c", "a"));
    assert_null(next_path("c", "a,b,c", "b"));
    assert_null(next_path("c", "a,b,c", "c"));
    assert_string_equal(next_path("c", "ab,c", "a"), "ab,c,a");
}

/* An application has written it to "t" with its old headers, directly or through a staging topic. */
TEST(resubmitted_record_gets_a_dead_letter_again)
{
    assert_string_equal(next_path("t", "a,b", "a"), "t,a");
    assert_string_equal(next_path("t", "a,at", "a"), "t,a");
    assert_string_equal(next_path("t", NULL, "a"), "t,a");
}

/* The topic that a job names as its origin after it has failed in queue b `failures` times in a row, and
 * has been redriven as often. At first it is a dead letter of queue a. */
static bool remembers_first_origin(int failures, bool is_forwarded)
{
    static const char *const first[][2] = { { "__dlq.errors.topic", "a" },
                                            { "__dlq.errors.partition", "0" },
                                            { "__dlq.errors.group", "a.sqs" } };
    struct writer w;
    writer_init(&w, NULL);
    for (size_t i = 0; i < 3; i++)
        record_header_encode(&w, slice_of_text(first[i][0]), slice_of_text(first[i][1]));
    struct buf *headers = writer_finish_buf(&w);
    struct record r = { .headers = buf_slice(headers) };
    struct slice group = slice_of_text("b.sqs");
    for (int step = 0; step < 2 * failures; step++) {
        struct forward_copy copy = { .topic = "b",
                                     .queue_group = group,
                                     .target = slice_of_text("z"),
                                     .is_move = true,
                                     .original = &r,
                                     .is_original_forwarded = is_forwarded || step > 0 };
        writer_init(&copy.headers, NULL);
        assert_true(
            step < failures
                ? dead_letter_compose(&copy, &(struct share_dead_letters){ .group_id = group })
                : dead_letter_compose_return(&copy, group));
        buf_unref(headers);
        headers = writer_finish_buf(&copy.headers);
        r.headers = buf_slice(headers);
    }
    struct dead_letter_origin origin = dead_letter_origin_of(&r);
    bool remembers = origin.is_genuine && slice_equal_text(origin.topic, "a");
    buf_unref(headers);
    return remembers;
}

TEST(a_job_remembers_four_earlier_queues_but_none_that_a_client_has_named)
{
    assert_true(remembers_first_origin(1, true));
    assert_true(remembers_first_origin(4, true));
    assert_false(remembers_first_origin(5, true));
    assert_false(remembers_first_origin(1, false));
}

TEST(only_an_intent_of_feature_level_6_marks_the_dead_letter_of_a_queue)
{
    for (uint8_t version = 0; version <= 1; version++) {
        struct share_dead_letters context = { .version = version, .group_id = slice_of_text("g") };
        struct record r = { .headers = slice_of_text("") };
        struct forward_copy copy = { .topic = "t",
                                     .queue_group = context.group_id,
                                     .original = &r };
        writer_init(&copy.headers, NULL);
        assert_true(dead_letter_compose(&copy, &context));
        struct buf *headers = writer_finish_buf(&copy.headers);
        r.headers = buf_slice(headers);
        assert_int_equal(dead_letter_origin_of(&r).is_of_queue, version);
        buf_unref(headers);
    }
}

TEST(path_has_a_limited_length)
{
    char path[1024] = "0,1", topic[16] = "1", target[16];
    for (int topics = 2; topics < SHARE_DEAD_LETTER_PATH_MAX; topics++) {
        snprintf(target, sizeof target, "%d", topics);
        const char *longer = next_path(topic, path, target);
        assert_non_null(longer);
        memcpy(path, longer, sizeof path);
        memcpy(topic, target, sizeof topic);
    }
    assert_null(next_path(topic, path, "another"));
}

TEST(only_the_group_of_a_queue_follows_a_cycle_and_its_path_stays_bounded)
{
    const char *queues[] = { "a", "b" };
    char path[1024] = "b,a";
    for (int i = 0; i < 3 * SHARE_DEAD_LETTER_PATH_MAX; i++) {
        const char *topic = queues[i % 2], *target = queues[1 - i % 2];
        assert_null(path_in_queue("another", topic, path, target));
        const char *next = path_in_queue("g", topic, path, target);
        assert_non_null(next);
        memcpy(path, next, sizeof path);
    }
    assert_int_equal(strlen(path), 2 * SHARE_DEAD_LETTER_PATH_MAX - 1);
}
