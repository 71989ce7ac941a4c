#include "proto/gen/api.h"
#include "proto/gen/hello.h"
#include "proto/header.h"
#include "proto/status_code.h"
#include "tests/lib/c/test.h"

#define HEADER(literal) reader_of(slice_of(literal, sizeof(literal) - 1))

TEST(an_unknown_key_is_named_with_its_correlation_id)
{
    struct reader r = HEADER("\x7f\x00\x00\x01\x00\x00\x00\x2a\xff\xff");
    struct request_header h;
    assert_int_equal(request_header_decode(&r, &h), STATUS_UNSUPPORTED_VERSION);
    assert_int_equal(h.api_key, 0x7f00);
    assert_int_equal(h.api_version, 1);
    assert_int_equal(h.correlation_id, 42);
}

TEST(a_version_that_is_advertised_but_not_served_is_refused)
{
    struct reader r = HEADER("\x00\x00\x00\x02\x00\x00\x00\x2a\xff\xff");
    struct request_header h;
    assert_int_equal(request_header_decode(&r, &h), STATUS_UNSUPPORTED_VERSION);
    const struct api *produce = api_find(API_PRODUCE);
    assert_int_equal(produce->advertised_min, 0);
    assert_int_equal(produce->version_min, 3);
    assert_int_equal(produce->version_max, 13);
}

TEST(api_versions_from_the_future_is_read_so_that_it_can_be_answered)
{
    struct reader r = HEADER("\x00\x12\x00\x63\x00\x00\x00\x07\x00\x01x\x00rest");
    struct request_header h;
    assert_int_equal(request_header_decode(&r, &h), STATUS_UNSUPPORTED_VERSION);
    assert_int_equal(h.correlation_id, 7);
    assert_true(slice_equal_text(h.client_id, "x"));
    assert_true(slice_equal_text(read_rest(&r), "rest"));
}

TEST(negative_versions_are_refused)
{
    struct reader r = HEADER("\x00\x12\xff\xff\x00\x00\x00\x07\xff\xff");
    struct request_header h;
    assert_int_equal(request_header_decode(&r, &h), STATUS_UNSUPPORTED_VERSION);
}

TEST(a_short_header_is_malformed)
{
    static const uint8_t whole[] = { 0, 3, 0, 12, 0, 0, 0, 1, 0, 1, 'c', 1, 5, 2, 'a', 'b' };
    struct request_header h;
    for (size_t n = 0; n < sizeof whole; n++) {
        struct buf *cut = buf_copy(NULL, slice_of(whole, n));
        struct reader r = reader_of(buf_slice(cut));
        assert_int_equal(request_header_decode(&r, &h), STATUS_MALFORMED);
        buf_unref(cut);
    }
    struct reader r = reader_of(slice_of(whole, sizeof whole));
    assert_int_equal(request_header_decode(&r, &h), STATUS_OK);
    assert_int_equal(reader_left(&r), 0);
}

TEST(a_frame_of_ours_is_length_header_body)
{
    struct hello_request hello;
    hello_request_init(&hello);
    hello.me.node_id = 3;
    struct writer w;
    writer_init(&w, NULL);
    struct request_header header = { .api_key = API_HELLO, .correlation_id = 9 };
    struct writer_mark mark = request_begin(&w, &header);
    hello_request_encode(&w, 0, &hello);
    frame_end(&w, &mark);
    struct buf *b = writer_finish_buf(&w);
    assert_int_equal(frame_length(b->bytes), b->size_bytes - FRAME_LENGTH_BYTES);

    struct reader r = reader_of(slice_of(b->bytes + 4, b->size_bytes - 4));
    struct request_header back;
    assert_int_equal(request_header_decode(&r, &back), STATUS_OK);
    assert_int_equal(back.api_key, API_HELLO);
    assert_int_equal(back.correlation_id, 9);
    struct arena a;
    arena_init(&a, 10000);
    struct hello_request decoded;
    hello_request_decode(&r, 0, &a, &decoded);
    assert_int_equal(reader_done(&r), STATUS_OK);
    assert_int_equal(decoded.me.node_id, 3);
    arena_close(&a);
    buf_unref(b);
}

TEST(the_table_of_apis_is_sorted_and_found)
{
    for (size_t i = 0; i < API_COUNT; i++) {
        assert_true(i == 0 || api_table[i - 1].key < api_table[i].key);
        assert_ptr_equal(api_find(api_table[i].key), &api_table[i]);
        assert_true(api_table[i].advertised_min <= api_table[i].version_min);
    }
    assert_null(api_find(-1));
    assert_null(api_find(999));
    assert_null(api_find(INT16_MAX));
}

TEST(every_status_has_a_number_of_its_own)
{
    assert_int_equal(status_code(STATUS_OK), 0);
    for (int s = 0; s < STATUS_COUNT; s++)
        assert_int_equal(status_of_code(status_code((enum status)s)), s);
    assert_int_equal(status_of_code(12345), STATUS_UNSUPPORTED_VERSION);
    assert_int_equal(status_of_code(-1), STATUS_UNSUPPORTED_VERSION);
}
