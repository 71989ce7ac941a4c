/* The small pure parts of the flotilla command: where consume begins, keys, lines, records as JSON,
 * words for failures. */
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/base/limits.h"
#include "controller/cli/arguments/start_at.h"
#include "controller/cli/files/lines.h"
#include "controller/cli/format/failure.h"
#include "controller/cli/records/partitioner.h"
#include "controller/cli/records/record_view.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"
#include "tests/lib/c/test.h"

/* ---- start_at ---- */

static int64_t begins_at(const char *text, int64_t first, int64_t end, int64_t at_time)
{
    struct start_at s;
    assert_true(start_at_parse(text, 0, &s, NULL));
    return start_at_offset(&s, first, end, at_time);
}

TEST(consume_begins_where_it_is_told)
{
    assert_int_equal(begins_at("beginning", 10, 100, 0), 10);
    assert_int_equal(begins_at("end", 10, 100, 0), 100);
    assert_int_equal(begins_at("42", 10, 100, 0), 42);
    assert_int_equal(begins_at("-5", 10, 100, 0), 95);
    assert_int_equal(begins_at("-90", 10, 100, 0), 10);
    assert_int_equal(begins_at("-91", 10, 100, 0), 10);
    assert_int_equal(begins_at("@1767225600000", 10, 100, 77), 77);
    assert_int_equal(begins_at("0", 10, 100, 0), 0); /* outside: the caller says so */
}

TEST(consume_refuses_other_places)
{
    static const char *const wrong[] = { "",    "start", "-",   "@",  "1x",
                                         "--5", "-x",    "@-1", "+1", "99999999999999999999" };
    struct start_at s;
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_false(start_at_parse(wrong[i], 0, &s, NULL));
}

TEST(times_are_read_as_milliseconds_since_1970)
{
    const int64_t new_year_ms = 1767225600000;
    static const struct {
        const char *text;
        int64_t after_new_year_ms;
    } rows[] = {
        { "2026-01-01", 0 },
        { "@2026-01-01T00:01Z", 60000 },
        { "2026-01-01 00:00:01.25 UTC", 1250 },
        { "2026-01-01T01:00:00+01:00", 0 },
        { "2025-12-31T22:30:00.000999-0130", 0 },
        { "-1h", -3600000 },
        { "-1d12h", -129600000 },
        { "-36500d", -1767225600000 },
    };
    static const char *const wrong[] = { "2026-02-30",        "2026-00-01",
                                         "01/02/2026",        "2026-01-01T24:00",
                                         "2026-01-01T",       "2026-01-01T00:00 CET",
                                         "@1767225600",       "1h",
                                         "@1767225600000000", "@1767225600000000000" };
    struct start_at s;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_true(start_at_parse(rows[i].text, new_year_ms, &s, NULL));
        assert_int_equal(s.kind, START_AT_TIME);
        assert_int_equal(s.number, new_year_ms + rows[i].after_new_year_ms);
        assert_int_equal(s.warning != NULL, i == 0); /* it has no time zone */
    }
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_false(start_at_parse(wrong[i], new_year_ms, &s, NULL));
}

/* ---- keys ---- */

TEST(a_separator_takes_escapes_and_keeps_other_backslashes)
{
    static const char expected[] = "\t\0\x1f\\t\\|\\x1\\";
    uint8_t out[32];
    assert_int_equal(separator_unescape("\\t\\0\\x1F\\\\t\\|\\x1\\", out), sizeof expected - 1);
    assert_memory_equal(out, expected, sizeof expected - 1);
}

/* Values of Kafka's own tests (org.apache.kafka.common.utils.UtilsTest). */
TEST(keys_are_hashed_as_kafkas_producers_do)
{
    static const struct {
        const char *key;
        int32_t hash;
    } rows[] = {
        { "21", -973932308 },
        { "foobar", -790332482 },
        { "a-little-bit-long-string", -985981536 },
        { "a-little-bit-longer-string", -1486304829 },
        { "lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8", -58897971 },
        { "abc", 479470107 },
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_int_equal((int32_t)murmur2(slice_of_text(rows[i].key)), rows[i].hash);
    assert_int_equal(partition_of_key(slice_of_text("21"), 7), (-973932308 & INT32_MAX) % 7);
}

TEST(a_line_is_split_at_its_first_separator)
{
    struct slice key, value;
    line_split(slice_of_text("k::v::w"), slice_of_text("::"), &key, &value);
    assert_true(slice_equal_text(key, "k"));
    assert_true(slice_equal_text(value, "v::w"));
    line_split(slice_of_text(":v"), slice_of_text(":"), &key, &value);
    assert_true(!slice_is_null(key) && key.n == 0);
    assert_true(slice_equal_text(value, "v"));
    line_split(slice_of_text("no separator"), slice_of_text(":"), &key, &value);
    assert_true(slice_is_null(key));
    assert_true(slice_equal_text(value, "no separator"));
    line_split(slice_of_text("a:b"), SLICE_NULL, &key, &value);
    assert_true(slice_is_null(key));
    assert_true(slice_equal_text(value, "a:b"));
}

/* ---- lines ---- */

struct lines_test {
    int ends[2];
    struct lines lines;
};

static void lines_test_open(struct lines_test *t)
{
    assert_int_equal(pipe(t->ends), 0);
    lines_init(&t->lines, t->ends[0]);
}

static void lines_test_close(struct lines_test *t)
{
    lines_close(&t->lines);
    close(t->ends[0]);
    if (t->ends[1] >= 0) close(t->ends[1]);
}

static void put(struct lines_test *t, const char *text)
{
    assert_int_equal(write(t->ends[1], text, strlen(text)), strlen(text));
}

TEST(lines_are_handed_out_as_they_come)
{
    struct lines_test t;
    struct slice line;
    lines_test_open(&t);
    put(&t, "one\ntwo\nthr");
    assert_int_equal(lines_fill(&t.lines), STATUS_OK);
    assert_true(lines_next(&t.lines, &line) && slice_equal_text(line, "one"));
    assert_true(lines_next(&t.lines, &line) && slice_equal_text(line, "two"));
    assert_false(lines_next(&t.lines, &line));
    put(&t, "ee\n\n");
    assert_int_equal(lines_fill(&t.lines), STATUS_OK);
    assert_true(lines_next(&t.lines, &line) && slice_equal_text(line, "three"));
    assert_true(lines_next(&t.lines, &line) && line.n == 0);
    assert_false(lines_next(&t.lines, &line));
    put(&t, "last");
    close(t.ends[1]);
    t.ends[1] = -1;
    assert_int_equal(lines_fill(&t.lines), STATUS_OK);
    assert_true(lines_next(&t.lines, &line) && slice_equal_text(line, "last"));
    assert_false(lines_next(&t.lines, &line));
    assert_int_equal(lines_fill(&t.lines), STATUS_NOT_FOUND);
    lines_test_close(&t);
}

TEST(unprocessed_lines_keep_the_pipe_from_being_empty_but_leave_its_room_to_the_writer)
{
    struct lines_test t;
    struct slice line;
    lines_test_open(&t);
    lines_leave_in_pipe(&t.lines);
    for (int i = 0; i < 2; i++) {
        int unread_bytes = 0;
        put(&t, "one\n");
        assert_int_equal(lines_fill(&t.lines), STATUS_OK);
        assert_true(lines_next(&t.lines, &line) && slice_equal_text(line, "one"));
        assert_false(lines_next(&t.lines, &line));
        assert_int_equal(ioctl(t.ends[0], FIONREAD, &unread_bytes), 0);
        assert_int_equal(unread_bytes, 1);
    }
    lines_test_close(&t);
}

TEST(a_line_may_be_long_but_not_endless)
{
    char path[] = "/tmp/flotilla-lines-XXXXXX";
    int fd = mkstemp(path);
    struct lines lines;
    struct slice line;
    assert_true(fd >= 0);
    unlink(path);
    char *long_line = malloc(LIMIT_BATCH_BYTES + MIB(1));
    memset(long_line, 'x', LIMIT_BATCH_BYTES + MIB(1));
    long_line[MIB(2)] = '\n';
    assert_int_equal(write(fd, long_line, LIMIT_BATCH_BYTES + MIB(1)), LIMIT_BATCH_BYTES + MIB(1));
    lseek(fd, 0, SEEK_SET);
    lines_init(&lines, fd);
    assert_int_equal(lines_fill(&lines), STATUS_OK);
    assert_true(lines_next(&lines, &line));
    assert_int_equal(line.n, MIB(2));
    lseek(fd, 0, SEEK_SET);
    long_line[MIB(2)] = 'x';
    assert_int_equal(pwrite(fd, long_line, MIB(3), 0), MIB(3));
    lines_close(&lines);
    lines_init(&lines, fd);
    assert_int_equal(lines_fill(&lines), STATUS_TOO_BIG);
    lines_close(&lines);
    free(long_line);
    close(fd);
}

/* ---- records as JSON ---- */

TEST(a_record_keeps_every_byte_in_json)
{
    /* one header: key "h", value null */
    static const uint8_t headers[] = { 2, 'h', 1 };
    struct record r = { .offset = 7,
                        .timestamp_ms = 1700000000000,
                        .key = SLICE_NULL,
                        .value = slice_of("\xff\x00", 2),
                        .headers_n = 1,
                        .headers = slice_of(headers, sizeof headers) };
    json_t *tree = record_tree("t", 3, &r);
    char *text = json_dumps(tree, JSON_COMPACT);
    assert_string_equal(text, "{\"topic\":\"t\",\"partition\":3,\"offset\":7,"
                              "\"timestamp_ms\":1700000000000,\"key\":null,"
                              "\"value_base64\":\"/wA=\","
                              "\"headers\":[{\"key\":\"h\",\"value\":null}]}");
    free(text);
    json_decref(tree);
}

/* ---- failures ---- */

TEST(failures_have_words_and_an_exit_status)
{
    assert_int_equal(failure_of_kafka(KAFKA_UNKNOWN_TOPIC_OR_PARTITION).exit, CLI_NOT_FOUND);
    assert_int_equal(failure_of_kafka(KAFKA_TOPIC_ALREADY_EXISTS).exit, CLI_EXISTS);
    assert_int_equal(failure_of_kafka(KAFKA_REQUEST_TIMED_OUT).exit, CLI_TIMED_OUT);
    assert_int_equal(failure_of_kafka(KAFKA_INVALID_CONFIG).exit, CLI_FAILED);
    assert_int_equal(failure_of_kafka(9999).exit, CLI_FAILED);
    for (int s = 1; s < STATUS_COUNT; s++) {
        assert_int_not_equal(failure_of_status((enum status)s).exit, CLI_DONE);
        assert_int_not_equal(failure_of_status((enum status)s).exit, CLI_USAGE);
    }
    assert_int_equal(failure_of_code(status_code(STATUS_NOT_FOUND)).exit, CLI_NOT_FOUND);
    assert_int_equal(failure_of_code(12345).exit, CLI_FAILED);
}

TEST(what_passes_is_tried_again_and_what_does_not_is_not)
{
    assert_true(failure_is_passing(KAFKA_NOT_LEADER_OR_FOLLOWER));
    assert_true(failure_is_passing(KAFKA_NOT_ENOUGH_REPLICAS_AFTER_APPEND));
    assert_false(failure_is_passing(KAFKA_MESSAGE_TOO_LARGE));
    assert_false(failure_is_passing(KAFKA_OUT_OF_ORDER_SEQUENCE));
    assert_false(failure_is_passing(9999));
}
