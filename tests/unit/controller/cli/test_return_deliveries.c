/* Which records of a tail a return keeps out of the file to replay. */
#include "common/config/staging_topic.h"
#include "controller/cli/commands/mirror/return_impl.h"
#include "tests/lib/c/test.h"

static bool is_repeated(const char *first_header)
{
    const char *const texts[] = { first_header, "", HEADER_ID, "0-5" };
    uint8_t headers[64];
    size_t n = 0;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct slice text = slice_of_text(texts[i]);
        headers[n++] = (uint8_t)(2 * text.n); /* a zigzag varint */
        memcpy(headers + n, text.at, text.n);
        n += text.n;
    }
    int64_t copied_end = 10;
    return return_is_repeated(&(struct int64_array){ .at = &copied_end, .n = 1 },
                              &(struct record){ .headers = slice_of(headers, n), .headers_n = 2 });
}

TEST(a_delayed_message_that_the_standby_had_is_replayed_only_after_a_redrive)
{
    assert_true(is_repeated("colour"));
    assert_false(is_repeated("__dlq.errors.redriven"));
}
