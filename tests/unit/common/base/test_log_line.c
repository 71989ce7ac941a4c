#include <stdlib.h>
#include <string.h>

#include "common/base/diagnostics.h"
#include "common/base/log_history.h"
#include "common/base/log_line.h"
#include "tests/lib/c/test.h"

static void assert_formats(struct log_line line, enum trace_format format, const char *expected)
{
    char out[LOG_LINE_SIZE + 1];
    out[log_line_format(&line, format, out)] = '\0';
    assert_string_equal(out, expected);
}

TEST(text_line_with_a_line_feed_stays_one_line)
{
    assert_formats((struct log_line){ 1500, TRACE_WARN, "a\nb", 2 }, TRACE_FORMAT_TEXT,
                   "1970-01-01T00:00:01.500Z [WARN] a b dropped_lines=2\n");
}

TEST(json_line_escapes_its_text_and_keeps_the_first_field_of_a_name)
{
    assert_formats((struct log_line){ 0, TRACE_INFO, "\xff\xc3\xa9\n a=\"x y\" a=2 b=\\", 0 },
                   TRACE_FORMAT_JSON,
                   "{\"time\":\"1970-01-01T00:00:00.000Z\",\"level\":\"info\",\"message\":"
                   "\"\\ufffd\xc3\xa9\\u000a a=\\\"x y\\\" a=2 b=\\\\\","
                   "\"fields\":{\"a\":\"x y\",\"b\":\"\\\\\"}}\n");
}

TEST(json_line_of_the_longest_escaped_text_fits)
{
    char text[2 * TRACE_LINE_SIZE] = "k=", out[LOG_LINE_SIZE];
    memset(text + 2, 1, sizeof text - 3);
    size_t n = log_line_format(&(struct log_line){ 0, TRACE_ERROR, text, UINT64_MAX },
                               TRACE_FORMAT_JSON, out);
    assert_memory_equal(out + n - 2, "}\n", 2);
}

TEST(full_history_keeps_whole_recent_lines)
{
    struct log_history h = { 0 };
    for (size_t i = 0; i < LOG_HISTORY_BYTES / 3; i++)
        log_history_add(&h, slice_of_text("old 1\n"));
    log_history_add(&h, slice_of_text("new\n"));
    char *text = log_history_text(&h);
    assert_in_range(strlen(text), LOG_HISTORY_BYTES - 6, LOG_HISTORY_BYTES);
    assert_memory_equal(text, "old 1\n", 6);
    assert_string_equal(text + strlen(text) - 4, "new\n");
    free(text);
    log_history_close(&h);
}

TEST(redaction_removes_the_user_and_query_of_every_url)
{
    char text[] = "a=\"https://u:p/w@h/k?t=s\" b=http://h:1/x c=http://h?mail=s@s\nhttp://u:s?s@h";
    diagnostics_redact(text);
    assert_string_equal(text, "a=\"https://h/k\" b=http://h:1/x c=http://\nhttp://");
}
