/* The judge, before it judges a cluster: each kind of wrong history is seen, and named as what it is;
 * right ones pass, odd as they may look. */
#include <string.h>

#include "tests/lib/c/history_check.h"
#include "tests/lib/c/test.h"

/* Partition 0 of topic a; producer 0 is idempotent, producer 1 is not. */
#define GIVEN "topic 0 a\nproducer 0 idempotent\nproducer 1 plain\n"
/* Three records, acknowledged one after the other. */
#define THREE GIVEN "acked 0 0 0 1 a1 0\nacked 0 0 0 2 a2 1\nacked 0 0 0 3 a3 2\n"
/* A reader of partition 0, from the beginning. */
#define READER "reader 0 0 0 0\n"

static void ignore(void *arg, enum history_fault kind, const char *text)
{
    char *last = arg;
    assert_true(kind < HISTORY_FAULT_KINDS);
    assert_true(strlen(text) < 512);
    strcpy(last, text);
}

static struct history_verdict judged(const char *text, char said[512])
{
    struct history h;
    struct history_verdict verdict;
    char why[200] = "";
    history_init(&h);
    FILE *file = fmemopen((char *)text, strlen(text), "r");
    assert_non_null(file);
    if (!history_add(&h, file, why, sizeof why)) fail_msg("%s", why);
    fclose(file);
    bool is_right = history_check(&h, &verdict, ignore, said);
    size_t faults = 0;
    for (size_t i = 0; i < HISTORY_FAULT_KINDS; i++) faults += verdict.counts[i];
    assert_true(is_right == (faults == 0));
    history_close(&h);
    return verdict;
}

static void expect_right(const char *text)
{
    char said[512] = "";
    judged(text, said);
    assert_string_equal(said, "");
}

/* `n` of this kind, and nothing else. */
static void expect_only(enum history_fault kind, size_t n, const char *text)
{
    char said[512] = "";
    struct history_verdict verdict = judged(text, said);
    for (size_t i = 0; i < HISTORY_FAULT_KINDS; i++) {
        size_t expected = i == kind ? n : 0;
        if (verdict.counts[i] != expected)
            fail_msg("%zu %s instead of %zu (%s)", verdict.counts[i],
                     history_fault_word((enum history_fault)i), expected, said);
    }
    assert_true(said[0] != '\0');
}

/* `n` of this kind, whatever else follows from it. */
static void expect_also(enum history_fault kind, size_t n, const char *text)
{
    char said[512] = "";
    assert_int_equal(judged(text, said).counts[kind], n);
}

TEST(what_was_acknowledged_and_is_read_is_right)
{
    expect_right(THREE READER "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nend 0 3\n");
    expect_right(GIVEN READER "end 0 0\n");
    expect_right("");
}

TEST(an_unknown_outcome_may_be_there_or_not)
{
    expect_right(THREE "unknown 0 0 0 4 a4\n" READER
                       "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nread 0 3 a4\nend 0 4\n");
    expect_right(THREE "unknown 0 0 0 4 a4\n" READER
                       "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nend 0 3\n");
}

TEST(a_refused_record_that_is_not_there_is_right)
{
    expect_right(THREE "refused 0 0 0 4 a4\n" READER
                       "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nend 0 3\n");
}

TEST(a_reader_may_begin_in_the_middle_and_again)
{
    expect_right(THREE "reader 0 0 0 1\nread 0 1 a2\n"
                       "reader 0 0 0 0\nread 0 0 a1\nread 0 1 a2\nread 0 2 a3\nend 0 3\n");
}

TEST(what_lies_before_the_start_of_the_log_is_not_lost)
{
    expect_right(THREE "reader 0 0 0 2\nread 0 2 a3\nend 0 3\n");
}

TEST(a_plain_producer_may_repeat_itself_and_overtake_itself)
{
    expect_right(GIVEN "acked 0 0 1 1 b1 1\nacked 0 0 1 2 b2 0\n" READER
                       "read 0 0 b2\nread 0 1 b1\nread 0 2 b2\nend 0 3\n");
}

TEST(order_is_demanded_within_a_producer_and_a_partition_only)
{
    expect_right("topic 0 a\nproducer 0 idempotent\nproducer 1 idempotent\n"
                 "acked 0 0 0 5 a5 0\nacked 0 1 0 4 a4 0\nacked 0 0 1 1 b1 1\nacked 0 0 0 6 a6 2\n"
                 "reader 0 0 0 0\nread 0 0 a5\nread 0 1 b1\nread 0 2 a6\nend 0 3\n"
                 "reader 1 0 1 0\nread 1 0 a4\nend 1 1\n");
}

TEST(an_acknowledgement_without_an_offset_is_content_with_any_place)
{
    expect_right(GIVEN "acked 0 0 0 1 a1 -1\n" READER "read 0 0 a1\nend 0 1\n");
}

TEST(a_record_that_readers_are_led_past_is_lost)
{
    expect_also(HISTORY_LOST, 1, THREE READER "read 0 0 a1\nread 0 2 a3\nend 0 3\n");
    expect_also(HISTORY_SKIPPED, 1, THREE READER "read 0 0 a1\nread 0 2 a3\nend 0 3\n");
}

TEST(a_record_beyond_the_end_of_the_log_is_lost)
{
    expect_only(HISTORY_LOST, 2, THREE READER "read 0 0 a1\nend 0 1\n");
    expect_only(HISTORY_LOST, 3, THREE READER "end 0 0\n");
}

TEST(a_record_that_only_an_early_reader_saw_is_lost_all_the_same)
{
    const char *text = THREE READER "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\n"
                                    "reader 1 0 0 0\nread 1 0 a1\nread 1 1 a2\nend 1 2\n";
    expect_also(HISTORY_LOST, 1, text);
    expect_also(HISTORY_VANISHED, 1, text);
}

TEST(without_an_end_a_record_below_the_highest_one_read_is_lost)
{
    expect_also(HISTORY_LOST, 1,
                GIVEN "acked 0 0 0 1 a1 0\nacked 0 0 0 2 a2 1\nunknown 0 0 0 3 a3\n" READER
                      "read 0 0 a1\nread 0 2 a3\n");
}

TEST(a_record_without_an_offset_that_is_nowhere_is_lost)
{
    expect_only(HISTORY_LOST, 1,
                GIVEN "acked 0 0 0 1 a1 -1\nacked 0 0 0 2 a2 0\n" READER "read 0 0 a2\nend 0 1\n");
}

TEST(another_value_at_an_acknowledged_offset_is_a_change)
{
    expect_only(HISTORY_CHANGED, 1,
                THREE "unknown 0 0 0 4 a4\n" READER
                      "read 0 0 a1\nread 0 1 a2\nread 0 2 a4\nend 0 3\n");
}

TEST(two_readers_with_two_values_are_a_fork)
{
    expect_only(HISTORY_FORKED, 1,
                THREE "unknown 0 0 0 4 a4\n" READER
                      "read 0 0 a1\nread 0 1 a2\nread 0 2 a4\nreader 0 0 0 0\n"
                      "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nend 0 3\n");
}

TEST(two_acknowledgements_of_one_offset_are_a_fork)
{
    expect_only(HISTORY_FORKED, 1,
                THREE "acked 0 0 1 1 b1 2\n" READER
                      "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nend 0 3\n");
}

TEST(a_record_that_stands_twice_is_doubled)
{
    expect_only(HISTORY_DOUBLED, 1,
                THREE READER "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nread 0 3 a3\nend 0 4\n");
    /* three times is still one record */
    expect_only(HISTORY_DOUBLED, 1,
                THREE READER
                "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nread 0 3 a3\nread 0 4 a3\nend 0 5\n");
    /* later, behind others: a repeat is no new order */
    expect_only(HISTORY_DOUBLED, 2,
                THREE READER "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nread 0 3 a1\nread 0 4 a2\n"
                             "end 0 5\n");
}

TEST(records_in_another_order_than_sent_are_reordered)
{
    expect_only(HISTORY_REORDERED, 1,
                GIVEN "acked 0 0 0 1 a1 1\nacked 0 0 0 2 a2 0\n" READER
                      "read 0 0 a2\nread 0 1 a1\nend 0 2\n");
}

TEST(a_value_that_nobody_sent_is_a_phantom)
{
    expect_only(HISTORY_PHANTOM, 1,
                THREE READER "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nread 0 3 ff\nend 0 4\n");
}

TEST(a_value_from_another_partition_is_a_phantom)
{
    expect_only(HISTORY_PHANTOM, 1,
                THREE "unknown 0 1 0 4 a4\n" READER
                      "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nread 0 3 a4\nend 0 4\n");
}

TEST(a_refused_record_that_is_read_has_risen)
{
    expect_only(HISTORY_RISEN, 1,
                THREE "refused 0 0 0 4 a4\n" READER
                      "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nread 0 3 a4\nend 0 4\n");
}

TEST(what_was_read_and_is_cut_off_has_vanished)
{
    expect_only(HISTORY_VANISHED, 1,
                THREE "unknown 0 0 0 4 a4\n" READER
                      "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nread 0 3 a4\n"
                      "reader 1 0 0 0\nread 1 0 a1\nread 1 1 a2\nread 1 2 a3\nend 1 3\n");
}

TEST(a_hole_is_a_skip)
{
    expect_only(HISTORY_SKIPPED, 1,
                GIVEN "acked 0 0 0 1 a1 0\nacked 0 0 0 2 a2 2\n" READER
                      "read 0 0 a1\nread 0 2 a2\nend 0 3\n");
    /* at the beginning, and at the end */
    expect_only(HISTORY_SKIPPED, 1, GIVEN "acked 0 0 0 2 a2 1\n" READER "read 0 1 a2\nend 0 2\n");
    expect_only(HISTORY_SKIPPED, 1, GIVEN "acked 0 0 0 1 a1 0\n" READER "read 0 0 a1\nend 0 2\n");
}

TEST(an_offset_that_comes_again_is_a_step_back)
{
    expect_only(HISTORY_BACKWARD, 1,
                THREE READER "read 0 0 a1\nread 0 1 a2\nread 0 1 a2\nread 0 2 a3\nend 0 3\n");
}

TEST(a_hash_that_was_sent_twice_cannot_be_judged)
{
    expect_also(HISTORY_TWICE_SENT, 1,
                THREE "unknown 0 0 0 4 a3\n" READER
                      "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nend 0 3\n");
}

TEST(an_acknowledgement_that_nobody_looked_for_is_unjudged)
{
    expect_only(HISTORY_UNJUDGED, 3, THREE);
    expect_only(HISTORY_UNJUDGED, 1, THREE READER "read 0 0 a1\nread 0 1 a2\n");
    expect_only(HISTORY_UNJUDGED, 1,
                THREE "acked 0 1 0 4 a4 -1\n" READER
                      "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nend 0 3\n");
}

TEST(all_is_counted_and_the_first_few_are_said)
{
    char said[512] = "";
    struct history_verdict verdict =
        judged(THREE "unknown 0 0 0 4 a4\nrefused 0 0 0 5 a5\n" READER
                     "read 0 0 a1\nread 0 1 a2\nread 0 2 a3\nend 0 3\n",
               said);
    assert_int_equal(verdict.acked, 3);
    assert_int_equal(verdict.unknown, 1);
    assert_int_equal(verdict.refused, 1);
    assert_int_equal(verdict.read, 3);

    judged(THREE READER "read 0 0 a1\nread 0 1 a2\nend 0 2\n", said);
    assert_string_equal(said, "a-0 at 2: acknowledged, and the log ends at 2");
}
