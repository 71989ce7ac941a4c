/* The small nouns of base that need no file of their own: arena, uuid, crc32c, trace, err, status. */
#include <string.h>

#include "common/base/arena.h"
#include "common/base/crc32c.h"
#include "common/base/err.h"
#include "common/base/host_port.h"
#include "common/base/status.h"
#include "common/base/trace.h"
#include "common/base/uuid.h"
#include "tests/lib/c/test.h"

TEST(an_arena_refuses_beyond_its_limit_and_overflowing_products)
{
    struct arena a;
    arena_init(&a, 10000);
    assert_non_null(arena_alloc(&a, 6000));
    assert_null(arena_alloc(&a, 6000));
    assert_null(arena_array(&a, SIZE_MAX / 2, 3));
    assert_non_null(arena_alloc(&a, 100));
    arena_close(&a);
}

TEST(arena_memory_is_zero_and_aligned)
{
    struct arena a;
    arena_init(&a, 1 << 20);
    for (size_t n = 1; n < 3000; n += 37) {
        uint8_t *at = arena_alloc(&a, n);
        assert_int_equal((uintptr_t)at % 16, 0);
        for (size_t i = 0; i < n; i++) assert_int_equal(at[i], 0);
        memset(at, 0xee, n);
    }
    arena_close(&a);
}

TEST(arena_texts_are_copies_and_null_stays_null)
{
    struct arena a;
    arena_init(&a, 1000);
    assert_string_equal(arena_text(&a, slice_of_text("topic")), "topic");
    assert_null(arena_text(&a, SLICE_NULL));
    assert_string_equal(arena_printf(&a, "%s-%d", "t", 7), "t-7");
    arena_close(&a);
}

TEST(crc32c_has_the_value_of_rfc_3720)
{
    assert_int_equal(crc32c(0, "123456789", 9), 0xe3069283);
    assert_int_equal(crc32c(crc32c(0, "1234", 4), "56789", 5), 0xe3069283);
    assert_int_equal(crc32c(0, "", 0), 0);
}

TEST(a_uuid_survives_its_text_form_and_bad_texts_are_refused)
{
    struct uuid u, back;
    for (size_t i = 0; i < 16; i++) u.bytes[i] = (uint8_t)(i * 17);
    char text[UUID_TEXT_SIZE];
    uuid_to_text(u, text);
    assert_string_equal(text, "ABEiM0RVZneImaq7zN3u_w"); /* as java.util.Base64 url form */
    assert_true(uuid_from_text(text, &back));
    assert_true(uuid_equal(u, back));
    assert_false(uuid_from_text("ABEiM0RVZneImaq7zN3u/w", &back));
    assert_false(uuid_from_text("ABEiM0RVZneImaq7zN3u_", &back));
    assert_false(uuid_from_text("ABEiM0RVZneImaq7zN3u_x", &back)); /* bits beyond the 128th */
}

TEST(an_address_is_said_as_it_may_be_typed)
{
    char text[LIMIT_ADDRESS];
    assert_string_equal(host_port_text("broker1", 9092, text), "broker1:9092");
    assert_string_equal(host_port_text("10.0.0.1", 1, text), "10.0.0.1:1");
    assert_string_equal(host_port_text("fd00::1", 9092, text), "[fd00::1]:9092");
    assert_string_equal(host_port_of_slice(SLICE_NULL, 0, text), ":0");
}

TEST(text_of_clients_is_escaped_and_cut)
{
    char out[TRACE_ESCAPED_SIZE];
    assert_string_equal(trace_escape(slice_of_text("a\nb\\\x1b[31m"), out),
                        "a\\x0ab\\x5c\\x1b[31m");
    char longer[100];
    memset(longer, '\xff', sizeof longer);
    trace_escape(slice_of(longer, sizeof longer), out);
    assert_int_equal(strlen(out), 64 * 4 + 3);
    assert_string_equal(out + 64 * 4, "...");
}

TEST(lines_that_strangers_cause_are_rationed_and_the_rest_is_counted)
{
    struct trace_ration r = { 0 };
    char left_out[TRACE_LEFT_OUT_SIZE];
    int written = 0;
    for (int i = 0; i < 100; i++) written += trace_ration_take(&r, 5000000, left_out);
    assert_int_equal(written, 20);
    assert_string_equal(left_out, "");
    assert_false(trace_ration_take(&r, 5999999, left_out));
    assert_true(trace_ration_take(&r, 6000000, left_out));
    assert_string_equal(left_out, " suppressed_lines=81");
    assert_false(trace_ration_take(&r, 6000000, left_out));
    assert_true(trace_ration_take(&r, 3600000000, left_out));
    assert_true(trace_ration_take(&r, 3600000000, left_out));
    assert_string_equal(left_out, "");
}

TEST(errors_are_wrapped_on_the_way_up_and_never_overflow)
{
    struct err err = { { 0 } };
    err_set(&err, "'%s' is not host:port", "b:x");
    err_wrap(&err, "peers");
    err_wrap(&err, "%s:%d", "broker.yaml", 14);
    assert_string_equal(err.text, "broker.yaml:14: peers: 'b:x' is not host:port");
    for (int i = 0; i < 200; i++) err_wrap(&err, "level %d", i);
    assert_true(strlen(err.text) < sizeof err.text);
    err_set(NULL, "nobody reads");
}

TEST(each_status_has_a_name_and_a_text)
{
    for (enum status s = STATUS_OK; s < STATUS_COUNT; s++) {
        assert_true(strlen(status_name(s)) > 1);
        assert_true(strlen(status_text(s)) > 1);
    }
    assert_string_equal(status_name(STATUS_NOT_LEADER), "NOT_LEADER");
}
