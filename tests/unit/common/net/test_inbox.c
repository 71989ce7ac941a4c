#include "common/base/rng.h"
#include "common/net/inbox.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/net/net_fixture.h"

static void feed(struct inbox *in, const void *bytes, size_t n)
{
    const uint8_t *at = bytes;
    while (n > 0) {
        struct env_room room = inbox_room(in);
        size_t part = room.n < n ? room.n : n;
        assert_true(room.n > 0);
        memcpy(room.at, at, part);
        inbox_filled(in, part);
        at += part;
        n -= part;
    }
}

static void feed_length(struct inbox *in, int32_t length)
{
    uint32_t wire = htonl((uint32_t)length);
    feed(in, &wire, 4);
}

static void expect_frame(struct inbox *in, const void *bytes, size_t n)
{
    struct piece frame;
    assert_int_equal(inbox_take(in, &frame), INBOX_FRAME);
    assert_int_equal(frame.slice.n, n);
    assert_memory_equal(frame.slice.at, bytes, n);
    buf_unref(frame.buf);
}

TEST(a_frame_that_comes_byte_by_byte_is_whole_with_its_last_one)
{
    struct inbox in;
    struct piece frame;
    inbox_init(&in, NULL, 1, 1000);
    const uint8_t bytes[] = { 0, 0, 0, 5, 'h', 'e', 'l', 'l', 'o' };
    for (size_t i = 0; i < sizeof bytes; i++) {
        assert_int_equal(inbox_take(&in, &frame), INBOX_MORE);
        feed(&in, &bytes[i], 1);
    }
    expect_frame(&in, "hello", 5);
    assert_int_equal(inbox_take(&in, &frame), INBOX_MORE);
    inbox_close(&in);
}

/* As an I/O thread receives it, in reads of up to 50,000 bytes. */
static struct piece receive_lent(struct inbox *in, struct slice bytes)
{
    struct piece frame;
    feed_length(in, (int32_t)bytes.n);
    for (size_t at = 0; inbox_take(in, &frame) == INBOX_MORE;) {
        struct env_room room = inbox_lend_room(in);
        size_t n = bytes.n - at < 50000 ? bytes.n - at : 50000;
        if (n > room.n) n = room.n;
        memcpy(room.at, bytes.at + at, n);
        inbox_sum_lent(in, n);
        inbox_filled(in, n);
        at += n;
    }
    return frame;
}

TEST(batch_from_lent_reads_is_checked_in_every_block_without_reading_it_again)
{
    static const uint8_t value[150000];
    struct record record = { .value = slice_of(value, sizeof value) };
    struct buf *sent = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    struct record_batch view;
    struct inbox in;
    inbox_init(&in, NULL, 1, 1000000);
    in.sums_large_frames = true;
    struct piece frame = receive_lent(&in, buf_slice(sent));
    memset(frame.buf->bytes + 2000, 1, sizeof value - 4000);
    assert_int_equal(record_batch_check_received(frame, &view), BATCH_FINE);
    assert_int_equal(record_batch_check(frame.slice, &view), BATCH_BAD_CRC);
    buf_unref(frame.buf);
    for (size_t at = BATCH_HEADER_BYTES; at < sent->size_bytes; at += 333) {
        sent->bytes[at] ^= 1;
        frame = receive_lent(&in, buf_slice(sent));
        assert_int_equal(record_batch_check_received(frame, &view), BATCH_BAD_CRC);
        buf_unref(frame.buf);
        sent->bytes[at] ^= 1;
    }
    inbox_close(&in);
    buf_unref(sent);
}

TEST(lengths_outside_the_bounds_are_refused)
{
    static const int32_t bad[] = { -1, INT32_MIN, 0, 7, 1001, INT32_MAX, 0x47455420 /* GET */ };
    for (size_t i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        struct inbox in;
        struct piece frame;
        inbox_init(&in, NULL, 8, 1000);
        feed_length(&in, bad[i]);
        assert_int_equal(inbox_take(&in, &frame), INBOX_BAD);
        assert_int_equal(inbox_announced(&in), bad[i]);
        inbox_close(&in);
    }
}

TEST(an_announced_length_allocates_nothing)
{
    struct account a;
    struct inbox in;
    struct piece frame;
    account_init(&a, SIZE_MAX);
    inbox_init(&in, &a, 8, 100 << 20);
    feed_length(&in, 100 << 20);
    assert_int_equal(inbox_take(&in, &frame), INBOX_MORE);
    inbox_room(&in);
    assert_in_range(a.used_bytes, 1, 64 << 10);
    inbox_close(&in);
    assert_int_equal(a.used_bytes, 0);
}

TEST(a_buf_is_never_more_than_twice_what_has_arrived)
{
    enum { SIZE = 3 << 20 };
    struct account a;
    struct inbox in;
    static uint8_t bytes[SIZE];
    account_init(&a, SIZE_MAX);
    inbox_init(&in, &a, 8, 100 << 20);
    feed_length(&in, SIZE);
    for (size_t i = 0; i < SIZE; i++) bytes[i] = (uint8_t)(i * 31 >> 3);
    for (size_t done = 0; done < SIZE; done += 10240) {
        size_t part = SIZE - done < 10240 ? SIZE - done : 10240;
        feed(&in, bytes + done, part);
        assert_true(a.used_bytes <= 2 * (done + part) + (64 << 10));
    }
    expect_frame(&in, bytes, SIZE);
    inbox_close(&in);
    assert_int_equal(a.used_bytes, 0);
}

/* Who has sent a megabyte is believed the next one: it is read into its place, copied nowhere. */
TEST(the_second_large_frame_is_read_in_place)
{
    enum { SIZE = 1 << 20 };
    struct inbox in;
    static uint8_t bytes[SIZE];
    inbox_init(&in, NULL, 8, 100 << 20);
    feed_length(&in, SIZE);
    feed(&in, bytes, SIZE);
    expect_frame(&in, bytes, SIZE);
    feed_length(&in, SIZE);
    struct env_room first = inbox_room(&in);
    assert_true(first.n >= SIZE);
    feed(&in, bytes, SIZE);
    struct piece frame;
    assert_int_equal(inbox_take(&in, &frame), INBOX_FRAME);
    assert_ptr_equal(frame.slice.at, first.at);
    buf_unref(frame.buf);
    inbox_close(&in);
}

TEST(a_small_frame_does_not_pin_a_large_buf)
{
    struct account a;
    struct inbox in;
    struct piece frame, none;
    account_init(&a, SIZE_MAX);
    inbox_init(&in, &a, 1, 1000);
    feed_length(&in, 5);
    feed(&in, "small", 5);
    assert_int_equal(inbox_take(&in, &frame), INBOX_FRAME);
    assert_int_equal(inbox_take(&in, &none), INBOX_MORE);
    assert_int_equal(a.used_bytes, 5); /* nothing else is held while nothing waits */
    buf_unref(frame.buf);
    inbox_close(&in);
}

/* Whatever the pieces in which they come, the same frames; seeded. */
TEST(frames_of_any_size_survive_any_cutting)
{
    enum { FRAMES = 400, BYTES_MAX = 200000 };
    static uint8_t bytes[BYTES_MAX + 4];
    struct rng rng = { 20260131 };
    struct account a;
    struct inbox in;
    struct piece held[FRAMES];
    size_t sizes[FRAMES], taken = 0;
    account_init(&a, SIZE_MAX);
    inbox_init(&in, &a, 1, BYTES_MAX);
    for (size_t i = 0; i < FRAMES; i++) {
        size_t size = 1 + rng_below(&rng, rng_below(&rng, 8) == 0 ? BYTES_MAX : 300);
        uint32_t wire = htonl((uint32_t)size);
        memcpy(bytes, &wire, 4);
        memset(bytes + 4, (int)i & 0xff, size);
        sizes[i] = size;
        for (size_t at = 0; at < size + 4;) {
            size_t left = size + 4 - at;
            size_t part = 1 + rng_below(&rng, rng_below(&rng, 3) == 0 ? 9 : 70000);
            if (part > left) part = left;
            feed(&in, bytes + at, part);
            at += part;
            if (rng_below(&rng, 2) == 0)
                while (taken <= i && inbox_take(&in, &held[taken]) == INBOX_FRAME) taken++;
        }
        while (taken <= i && inbox_take(&in, &held[taken]) == INBOX_FRAME) taken++;
        assert_int_equal(taken, i + 1);
    }
    for (size_t i = 0; i < FRAMES;
         i++) { /* all held until now: nobody wrote into another's bytes */
        assert_int_equal(held[i].slice.n, sizes[i]);
        for (size_t at = 0; at < sizes[i]; at++) assert_int_equal(held[i].slice.at[at], i & 0xff);
        buf_unref(held[i].buf);
    }
    inbox_close(&in);
    assert_int_equal(a.used_bytes, 0);
}

TEST(lent_room_stays_in_place_while_frames_are_taken)
{
    struct inbox in;
    struct piece frame;
    inbox_init(&in, NULL, 1, 1000);
    feed(&in, "\0\0\0\1a", 5);
    struct env_room room = inbox_lend_room(&in);
    inbox_shrink(&in);
    expect_frame(&in, "a", 1);
    assert_int_equal(inbox_take(&in, &frame), INBOX_MORE);
    memcpy(room.at, (const uint8_t[]){ 0, 0, 0, 1, 'b' }, 5);
    inbox_filled(&in, 5);
    expect_frame(&in, "b", 1);
    inbox_lend_room(&in);
    inbox_filled(&in, 0);
    assert_null(in.buf);
}

TEST(stream_of_small_frames_is_lent_a_larger_room_unless_memory_is_short)
{
    enum { FRAME_BYTES = 10000, READ_BYTES = 64 << 10 };
    static uint8_t bytes[READ_BYTES];
    uint32_t length = htonl(FRAME_BYTES);
    for (size_t at = 0; at < READ_BYTES; at += 4 + FRAME_BYTES) memcpy(bytes + at, &length, 4);
    for (int is_short = 0; is_short <= 1; is_short++) {
        struct account a;
        struct inbox in;
        account_init(&a, is_short ? READ_BYTES : MIB(16));
        inbox_init(&in, &a, 1, FRAME_BYTES);
        feed(&in, bytes, sizeof bytes);
        for (size_t i = 0; i < READ_BYTES / (4 + FRAME_BYTES); i++)
            expect_frame(&in, bytes + 4, FRAME_BYTES);
        assert_int_equal(inbox_lend_room(&in).n > READ_BYTES, !is_short);
        inbox_close(&in);
    }
}

TEST(full_buf_of_frames_that_were_not_taken_still_gives_room)
{
    enum { FRAMES = 30000 };
    struct inbox in;
    inbox_init(&in, NULL, 1, 1000);
    for (int i = 0; i < FRAMES; i++) feed(&in, "\0\0\0\1a", 5);
    for (int i = 0; i < FRAMES; i++) expect_frame(&in, "a", 1);
    inbox_close(&in);
}
