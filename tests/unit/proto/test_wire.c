#include <stdlib.h>

#include "common/base/limits.h"
#include "proto/wire.h"
#include "tests/lib/c/test.h"

static struct reader reader_over(const char *bytes, size_t n)
{
    return reader_of(slice_of(bytes, n));
}
#define READER(literal) reader_over(literal, sizeof(literal) - 1)

static void assert_wrote(struct writer *w, const char *bytes, size_t n)
{
    struct buf *b = writer_finish_buf(w);
    assert_non_null(b);
    assert_int_equal(b->size_bytes, n);
    assert_memory_equal(b->bytes, bytes, n);
    buf_unref(b);
}
#define ASSERT_WROTE(w, literal) assert_wrote(w, literal, sizeof(literal) - 1)

/* ---- integers -------------------------------------------------------------------------------- */

TEST(integers_are_big_endian_both_ways)
{
    struct writer w;
    writer_init(&w, NULL);
    write_int8(&w, -2);
    write_int16(&w, 0x0102);
    write_int32(&w, -2);
    write_int64(&w, 0x0102030405060708);
    write_uint16(&w, 0xfffe);
    write_float64(&w, -2.0);
    write_bool(&w, true);
    struct buf *b = writer_finish_buf(&w);
    static const char expected[] = "\xfe\x01\x02\xff\xff\xff\xfe\x01\x02\x03\x04\x05\x06\x07\x08"
                                   "\xff\xfe\xc0\x00\x00\x00\x00\x00\x00\x00\x01";
    assert_int_equal(b->size_bytes, sizeof expected - 1);
    assert_memory_equal(b->bytes, expected, b->size_bytes);
    struct reader r = reader_of(buf_slice(b));
    assert_int_equal(read_int8(&r), -2);
    assert_int_equal(read_int16(&r), 0x0102);
    assert_int_equal(read_int32(&r), -2);
    assert_true(read_int64(&r) == 0x0102030405060708);
    assert_int_equal(read_uint16(&r), 0xfffe);
    assert_true(read_float64(&r) == -2.0);
    assert_true(read_bool(&r));
    assert_int_equal(reader_done(&r), STATUS_OK);
    buf_unref(b);
}

TEST(varints_are_shortest_and_read_back)
{
    static const int64_t values[] = { 0,   -1,        1,         63,        -64,       64,
                                      300, INT32_MAX, INT32_MIN, INT64_MAX, INT64_MIN, 1 << 20 };
    static const size_t sizes[] = { 1, 1, 1, 1, 1, 2, 2, 5, 5, 10, 10, 4 };
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        struct writer w;
        writer_init(&w, NULL);
        write_varlong(&w, values[i]);
        assert_int_equal(w.size_bytes, sizes[i]);
        struct buf *b = writer_finish_buf(&w);
        struct reader r = reader_of(buf_slice(b));
        assert_true(read_varlong(&r) == values[i]);
        if (values[i] >= INT32_MIN && values[i] <= INT32_MAX) {
            r = reader_of(buf_slice(b));
            assert_int_equal(read_varint(&r), values[i]);
        }
        buf_unref(b);
    }
}

TEST(an_unsigned_varint_takes_all_32_bits)
{
    struct writer w;
    writer_init(&w, NULL);
    write_uvarint(&w, UINT32_MAX);
    ASSERT_WROTE(&w, "\xff\xff\xff\xff\x0f");
    struct reader r = READER("\xff\xff\xff\xff\x0f");
    assert_true(read_uvarint(&r) == UINT32_MAX);
}

TEST(a_varint_with_bits_beyond_its_type_is_malformed)
{
    struct reader r = READER("\xff\xff\xff\xff\x1f");
    read_uvarint(&r);
    assert_int_equal(r.status, STATUS_MALFORMED);
    r = READER("\x80\x80\x80\x80\x80\x00");
    read_uvarint(&r);
    assert_int_equal(r.status, STATUS_MALFORMED);
    r = READER("\xff\xff\xff\xff\xff\xff\xff\xff\xff\x02");
    read_varlong(&r);
    assert_int_equal(r.status, STATUS_MALFORMED);
    r = READER("\x80\x80");
    read_uvarint(&r);
    assert_int_equal(r.status, STATUS_MALFORMED);
}

/* ---- errors ---------------------------------------------------------------------------------- */

TEST(the_first_error_sticks_and_later_reads_answer_zero)
{
    struct reader r = READER("\x01\x02\x03");
    assert_int_equal(read_int32(&r), 0);
    assert_int_equal(read_int8(&r), 0);
    assert_true(slice_is_null(read_string(&r, WIRE_CLASSIC)));
    assert_int_equal(read_count(&r, WIRE_COMPACT, 1), 0);
    assert_int_equal(reader_left(&r), 3);
    reader_fail(&r, STATUS_TOO_BIG);
    assert_int_equal(reader_done(&r), STATUS_MALFORMED);
}

TEST(bytes_left_over_are_malformed)
{
    struct reader r = READER("\x01\x02");
    read_int8(&r);
    assert_int_equal(reader_done(&r), STATUS_MALFORMED);
    read_int8(&r);
    assert_int_equal(reader_done(&r), STATUS_OK);
}

TEST(a_null_slice_reads_as_nothing)
{
    struct reader r = reader_of(SLICE_NULL);
    assert_int_equal(reader_done(&r), STATUS_OK);
    assert_int_equal(read_int8(&r), 0);
    assert_int_equal(reader_done(&r), STATUS_MALFORMED);
}

/* ---- strings and bytes ----------------------------------------------------------------------- */

TEST(strings_have_both_forms_and_null)
{
    struct writer w;
    writer_init(&w, NULL);
    write_string(&w, WIRE_CLASSIC, slice_of_text("ab"));
    write_string(&w, WIRE_COMPACT, slice_of_text("ab"));
    write_nullable_string(&w, WIRE_CLASSIC, SLICE_NULL);
    write_nullable_string(&w, WIRE_COMPACT, SLICE_NULL);
    write_nullable_string(&w, WIRE_COMPACT, slice_of_text(""));
    write_string(&w, WIRE_CLASSIC, SLICE_NULL);
    write_nullable_bytes(&w, WIRE_CLASSIC, SLICE_NULL);
    write_bytes(&w, WIRE_CLASSIC, slice_of_text("x"));
    ASSERT_WROTE(&w, "\x00\x02"
                     "ab\x03"
                     "ab\xff\xff\x00\x01\x00\x00\xff\xff\xff\xff\x00\x00\x00\x01x");
    struct reader r = READER("\x00\x02"
                             "ab\x03"
                             "ab\xff\xff\x00\x01");
    assert_true(slice_equal_text(read_string(&r, WIRE_CLASSIC), "ab"));
    assert_true(slice_equal_text(read_string(&r, WIRE_COMPACT), "ab"));
    assert_true(slice_is_null(read_nullable_string(&r, WIRE_CLASSIC)));
    assert_true(slice_is_null(read_nullable_string(&r, WIRE_COMPACT)));
    struct slice empty = read_nullable_string(&r, WIRE_COMPACT);
    assert_true(!slice_is_null(empty) && empty.n == 0);
    assert_int_equal(reader_done(&r), STATUS_OK);
}

TEST(null_where_it_is_not_allowed_is_malformed)
{
    struct reader r = READER("\xff\xff");
    read_string(&r, WIRE_CLASSIC);
    assert_int_equal(r.status, STATUS_MALFORMED);
    r = READER("\x00");
    read_string(&r, WIRE_COMPACT);
    assert_int_equal(r.status, STATUS_MALFORMED);
    r = READER("\xff\xff\xff\xff");
    read_count(&r, WIRE_CLASSIC, 1);
    assert_int_equal(r.status, STATUS_MALFORMED);
    r = READER("\xff\xfe"); /* below null */
    read_nullable_string(&r, WIRE_CLASSIC);
    assert_int_equal(r.status, STATUS_MALFORMED);
}

TEST(a_length_beyond_the_bytes_is_malformed)
{
    struct reader r = READER("\x00\x03"
                             "ab");
    read_string(&r, WIRE_CLASSIC);
    assert_int_equal(r.status, STATUS_MALFORMED);
    r = READER("\x7f\xff\xff\xff");
    read_bytes(&r, WIRE_CLASSIC);
    assert_int_equal(r.status, STATUS_MALFORMED);
    r = READER("\xff\xff\xff\xff\x0f");
    read_bytes(&r, WIRE_COMPACT);
    assert_int_equal(r.status, STATUS_MALFORMED);
}

TEST(a_compact_string_is_not_longer_than_a_classic_one_could_be)
{
    size_t n = INT16_MAX + 1;
    uint8_t *bytes = calloc(1, n + 3);
    bytes[0] = 0x81, bytes[1] = 0x80, bytes[2] = 0x02; /* n + 1 */
    struct reader r = reader_of(slice_of(bytes, n + 3));
    read_string(&r, WIRE_COMPACT);
    assert_int_equal(r.status, STATUS_MALFORMED);
    struct writer w;
    writer_init(&w, NULL);
    write_string(&w, WIRE_COMPACT, slice_of(bytes, n));
    assert_null(writer_finish_buf(&w));
    assert_int_equal(w.status, STATUS_TOO_BIG);
    free(bytes);
}

/* ---- arrays ---------------------------------------------------------------------------------- */

TEST(a_count_that_the_bytes_cannot_hold_is_malformed)
{
    struct reader r = READER("\x00\x00\x00\x03\x01\x02\x03\x04\x05");
    assert_int_equal(read_count(&r, WIRE_CLASSIC, 2), 0);
    assert_int_equal(r.status, STATUS_MALFORMED);
    r = READER("\x00\x00\x00\x02\x01\x02\x03\x04\x05");
    assert_int_equal(read_count(&r, WIRE_CLASSIC, 2), 2);
}

TEST(a_count_above_the_limit_is_too_big)
{
    size_t n = LIMIT_ARRAY_ELEMENTS + 1;
    uint8_t *bytes = calloc(1, n + 4);
    bytes[1] = (uint8_t)(n >> 16), bytes[2] = (uint8_t)(n >> 8), bytes[3] = (uint8_t)n;
    struct reader r = reader_of(slice_of(bytes, n + 4));
    assert_int_equal(read_count(&r, WIRE_CLASSIC, 1), 0);
    assert_int_equal(r.status, STATUS_TOO_BIG);
    free(bytes);
}

TEST(a_long_array_grows_and_keeps_its_elements)
{
    uint32_t n = 5 * ARRAY_ROOM_FIRST + 7;
    struct int32_array in = { .at = calloc(n, sizeof *in.at), .n = n };
    for (uint32_t i = 0; i < n; i++) in.at[i] = (int32_t)(i * 2654435761u);
    struct writer w;
    writer_init(&w, NULL);
    write_int32_array(&w, WIRE_COMPACT, &in);
    struct buf *b = writer_finish_buf(&w);
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    struct reader r = reader_of(buf_slice(b));
    struct int32_array out = read_int32_array(&r, WIRE_COMPACT, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    assert_int_equal(out.n, n);
    assert_memory_equal(out.at, in.at, n * sizeof *in.at);
    arena_close(&a);
    buf_unref(b);
    free(in.at);
}

TEST(an_array_that_the_arena_cannot_hold_is_too_big)
{
    uint8_t bytes[4 + 64] = { 0, 0, 0, 32 };
    struct arena a;
    arena_init(&a, 100);
    struct reader r = reader_of(slice_of(bytes, sizeof bytes));
    struct string_array out = read_string_array(&r, WIRE_CLASSIC, &a);
    assert_int_equal(r.status, STATUS_TOO_BIG);
    assert_int_equal(out.n, 0);
    arena_close(&a);
}

TEST(a_null_array_is_not_an_empty_one)
{
    struct writer w;
    writer_init(&w, NULL);
    write_nullable_int32_array(&w, WIRE_CLASSIC, &(struct int32_array){ .is_null = true });
    write_nullable_int32_array(&w, WIRE_COMPACT, &(struct int32_array){ .is_null = true });
    write_nullable_int32_array(&w, WIRE_COMPACT, &(struct int32_array){ 0 });
    ASSERT_WROTE(&w, "\xff\xff\xff\xff\x00\x01");
    struct arena a;
    arena_init(&a, 1000);
    struct reader r = READER("\xff\xff\xff\xff\x00\x01");
    assert_true(read_nullable_int32_array(&r, WIRE_CLASSIC, &a).is_null);
    assert_true(read_nullable_int32_array(&r, WIRE_COMPACT, &a).is_null);
    assert_false(read_nullable_int32_array(&r, WIRE_COMPACT, &a).is_null);
    assert_int_equal(reader_done(&r), STATUS_OK);
    arena_close(&a);
}

/* ---- tagged fields --------------------------------------------------------------------------- */

TEST(unknown_tags_are_skipped)
{
    struct reader r = READER("\x02\x07\x03"
                             "abc\x80\x01\x00\x2a");
    read_unknown_tags(&r);
    assert_int_equal(read_int8(&r), 42);
    assert_int_equal(reader_done(&r), STATUS_OK);
}

TEST(a_known_tag_must_use_exactly_its_bytes)
{
    struct reader r = READER("\x01\x00\x04\x00\x00\x00\x01"), field;
    assert_int_equal(read_tag_count(&r), 1);
    assert_int_equal(read_tag(&r, &field), 0);
    assert_int_equal(read_int16(&field), 0);
    reader_end_tag(&r, &field);
    assert_int_equal(reader_done(&r), STATUS_MALFORMED);
}

TEST(too_many_tags_are_refused)
{
    struct reader r = READER("\x91\x4e"); /* 10,001 */
    read_unknown_tags(&r);
    assert_int_equal(r.status, STATUS_TOO_BIG);
}

/* ---- the writer's memory --------------------------------------------------------------------- */

TEST(large_records_are_spliced_by_reference)
{
    struct buf *source = buf_new(NULL, 10000);
    memset(source->bytes, 'r', source->size_bytes);
    struct piece pieces[] = { { source, slice_of(source->bytes, 4000) },
                              { source, slice_of(source->bytes + 4000, 6000) } };
    struct writer w;
    writer_init(&w, NULL);
    struct writer_mark length = writer_reserve_int32(&w);
    write_records(&w, WIRE_CLASSIC, &(struct records){ .at = pieces, .n = 2 });
    write_int8(&w, 7);
    writer_patch_size(&w, &length);
    struct message m;
    assert_int_equal(writer_finish(&w, &m), STATUS_OK);
    assert_int_equal(m.n, 4);
    assert_ptr_equal(m.at[1].slice.at, source->bytes);
    assert_ptr_equal(m.at[2].slice.at, source->bytes + 4000);
    assert_int_equal(source->refs, 3);
    assert_int_equal(m.size_bytes, 4 + 4 + 10000 + 1);
    struct buf *flat = message_flatten(&m, NULL);
    struct reader r = reader_of(buf_slice(flat));
    assert_int_equal(read_int32(&r), 10005);
    assert_int_equal(read_bytes(&r, WIRE_CLASSIC).n, 10000);
    assert_int_equal(read_int8(&r), 7);
    message_close(&m);
    assert_int_equal(source->refs, 1);
    buf_unref(flat);
    buf_unref(source);
}

TEST(decoded_records_know_their_buf)
{
    struct buf *b = buf_copy(NULL, slice_of("\x00\x00\x00\x02xy", 6));
    struct arena a;
    arena_init(&a, 1000);
    struct reader r = reader_of_piece((struct piece){ b, buf_slice(b) });
    struct records records = read_records(&r, WIRE_CLASSIC, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    struct piece piece = records_piece(&records);
    assert_ptr_equal(piece.buf, b);
    assert_ptr_equal(piece.slice.at, b->bytes + 4);
    assert_int_equal(b->refs, 1);
    arena_close(&a);
    buf_unref(b);
}

TEST(every_byte_is_accounted_for_and_given_back)
{
    struct account account;
    account_init(&account, MIB(1));
    struct writer w;
    writer_init(&w, &account);
    for (int i = 0; i < 50000; i++) write_int64(&w, i);
    assert_true(account.used_bytes >= 400000);
    struct message m;
    assert_int_equal(writer_finish(&w, &m), STATUS_OK);
    assert_int_equal(m.size_bytes, 400000);
    message_close(&m);
    assert_int_equal(account.used_bytes, 0);
    writer_init(&w, &account);
    write_int64(&w, 1);
    writer_fail(&w, STATUS_TOO_BIG);
    assert_int_equal(writer_finish(&w, &m), STATUS_TOO_BIG);
    assert_int_equal(m.n, 0);
    assert_int_equal(account.used_bytes, 0);
}

TEST(beyond_its_bound_a_writer_keeps_nothing)
{
    static const uint8_t bytes[1000];
    struct account account;
    struct writer w;
    account_init(&account, MIB(1));
    writer_init(&w, &account);
    w.bytes_max = 10000;
    struct writer_mark length = writer_reserve_int32(&w);
    for (int i = 0; i < 100000; i++) {
        write_raw(&w, slice_of(bytes, sizeof bytes));
        write_int64(&w, i);
    }
    struct writer_mark late = writer_reserve_int32(&w);
    writer_patch_size(&w, &late);
    writer_patch_size(&w, &length);
    assert_in_range(account.used_bytes, 1, 20000);
    assert_null(writer_finish_buf(&w));
    assert_int_equal(w.status, STATUS_TOO_BIG);
    assert_int_equal(account.used_bytes, 0);
}

TEST(bytes_that_cross_blocks_stay_whole)
{
    uint8_t *bytes = malloc(200000);
    for (size_t i = 0; i < 200000; i++) bytes[i] = (uint8_t)(i * 7 + i / 256);
    struct writer w;
    writer_init(&w, NULL);
    for (size_t at = 0, n = 1; at < 200000; at += n, n = n * 2 + 1)
        write_raw(&w, slice_of(bytes + at, n < 200000 - at ? n : 200000 - at));
    struct buf *b = writer_finish_buf(&w);
    assert_int_equal(b->size_bytes, 200000);
    assert_memory_equal(b->bytes, bytes, 200000);
    buf_unref(b);
    free(bytes);
}

TEST(a_counting_writer_measures_and_keeps_nothing)
{
    struct buf *source = buf_new(NULL, 5000);
    struct piece piece = { source, buf_slice(source) };
    struct records records = records_of(&piece);
    struct writer count = writer_counting();
    write_records(&count, WIRE_COMPACT, &records);
    write_uuid(&count, (struct uuid){ { 1 } });
    assert_int_equal(count.size_bytes, 2 + 5000 + 16);
    assert_int_equal(source->refs, 1);
    buf_unref(source);
}

TEST(writer_over_memory_copies_pieces_and_stops_at_the_end)
{
    uint8_t out[2005] = { 0 };
    struct buf *source = buf_new(NULL, 2000);
    memset(source->bytes, 7, source->size_bytes);
    struct writer w = writer_over(out, sizeof out - 1);
    writer_splice(&w, (struct piece){ source, buf_slice(source) });
    write_uint32(&w, 0x01020304);
    assert_int_equal(w.status, STATUS_OK);
    write_uint8(&w, 9);
    assert_int_equal(w.status, STATUS_TOO_BIG);
    assert_memory_equal(out + 1999, "\7\1\2\3\4\0", 6);
    assert_int_equal(source->refs, 1);
    buf_unref(source);
}
