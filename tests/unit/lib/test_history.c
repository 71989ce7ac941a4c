/* The text of histories: what is understood, what is refused and where. */
#include <string.h>

#include "tests/lib/c/history.h"
#include "tests/lib/c/test.h"

static bool add(struct history *h, const char *text, char *why, size_t size)
{
    FILE *file = fmemopen((char *)text, strlen(text), "r");
    assert_non_null(file);
    bool is_fine = history_add(h, file, why, size);
    fclose(file);
    return is_fine;
}

static void expect_refused(const char *text, const char *why)
{
    struct history h;
    char said[200] = "";
    history_init(&h);
    assert_false(add(&h, text, said, sizeof said));
    assert_string_equal(said, why);
    history_close(&h);
}

TEST(every_event_is_understood)
{
    struct history h;
    char why[200];
    history_init(&h);
    assert_true(add(&h,
                    "# a comment\n"
                    "\n"
                    "topic 0 orders\n"
                    "producer 4 idempotent\n"
                    "producer 5 plain\n"
                    "acked 0 3 4 17 9f3c000000000001 120\n"
                    "acked 0 3 4 18 2 -1\n"
                    "unknown 0 2 5 19 3\n"
                    "refused 0 2 5 20 4\n"
                    "reader 7 0 3 100\n"
                    "read 7 100 9f3c000000000001\n"
                    "end 7 121\n",
                    why, sizeof why));
    assert_int_equal(h.sent_n, 4);
    assert_true(h.sent[0].hash == UINT64_C(0x9f3c000000000001));
    assert_int_equal(h.sent[0].n, 17);
    assert_int_equal(h.sent[0].offset, 120);
    assert_int_equal(h.sent[1].offset, -1);
    assert_int_equal(h.sent[1].outcome, HISTORY_ACKED);
    assert_int_equal(h.sent[2].outcome, HISTORY_UNKNOWN);
    assert_int_equal(h.sent[3].outcome, HISTORY_REFUSED);
    assert_int_equal(h.sent[0].place, h.runs[0].place);
    assert_int_not_equal(h.sent[0].place, h.sent[2].place);
    assert_true(h.producers[h.sent[0].producer]);
    assert_false(h.producers[h.sent[2].producer]);
    assert_int_equal(h.runs[0].from, 100);
    assert_int_equal(h.runs[0].end, 121);
    assert_int_equal(h.reads[0].offset, 100);
    history_close(&h);
}

TEST(numbers_belong_to_their_file_and_topics_to_all)
{
    struct history h;
    char why[200];
    history_init(&h);
    assert_true(add(&h, "topic 0 a\nproducer 0 plain\nacked 0 0 0 1 1 0\n", why, sizeof why));
    assert_true(
        add(&h, "topic 0 b\ntopic 1 a\nproducer 0 plain\nacked 1 0 0 1 2 1\n", why, sizeof why));
    assert_int_equal(h.sent[0].place, h.sent[1].place);
    assert_int_not_equal(h.sent[0].producer, h.sent[1].producer);
    history_close(&h);
}

TEST(a_reader_that_is_named_again_begins_a_new_run)
{
    struct history h;
    char why[200];
    history_init(&h);
    assert_true(add(&h,
                    "topic 0 a\nreader 0 0 0 0\nread 0 0 1\nreader 0 0 0 0\nread 0 0 1\nend 0 1\n",
                    why, sizeof why));
    assert_int_equal(h.runs_n, 2);
    assert_int_equal(h.runs[0].end, -1);
    assert_int_equal(h.runs[1].end, 1);
    assert_int_equal(h.reads[1].run, 1);
    history_close(&h);
}

TEST(what_is_not_a_history_is_refused_with_its_line)
{
    expect_refused("topic 0 a\nhello\n", "line 2: no event is called so");
    expect_refused("acked 0 0 0 1 1 0\n", "line 1: no producer has this number");
    expect_refused("topic 0 a\nacked 0 0 3 1 1 0\n", "line 2: no producer has this number");
    expect_refused("producer 0 plain\nunknown 0 0 0 1 1\n", "line 2: no topic has this number");
    expect_refused("topic 0 a\nproducer 0 quick\n", "line 2: a producer is idempotent or plain");
    expect_refused("topic 0 a\nproducer 0 plain\nacked 0 0 0 1 1 -2\n",
                   "line 3: a number is out of range");
    expect_refused("topic 0 a\nproducer 0 plain\nacked 0 0 0 1 xyz 2\n",
                   "line 3: a number is out of range");
    expect_refused("topic 0 a\nproducer 0 plain\nacked 0 0 0 1 1\n",
                   "line 3: too few or too many fields");
    expect_refused("read 0 1 1\n", "line 1: no reader has this number");
    expect_refused("end 0 1\n", "line 1: no reader has this number");
}

TEST(a_hash_tells_key_and_value_apart)
{
    assert_true(history_hash("ab", 2, "c", 1) != history_hash("a", 1, "bc", 2));
    assert_true(history_hash("", 0, "a", 1) != history_hash("a", 1, "", 0));
    assert_true(history_hash("k", 1, "v", 1) == history_hash("k", 1, "v", 1));
}
