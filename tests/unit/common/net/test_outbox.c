#include "common/base/rng.h"
#include "common/net/outbox.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/net/net_fixture.h"

enum { BIG = 3 * OUTBOX_WRITE_BYTES + 17 };

/* Writes one portion into `out`; returns its bytes. */
static size_t write_portion(struct outbox *o, uint8_t *out, size_t *pieces_out)
{
    struct slice pieces[OUTBOX_WRITE_PIECES];
    size_t bytes, at = 0, n = outbox_portion(o, pieces, &bytes);
    for (size_t i = 0; i < n; i++) {
        memcpy(out + at, pieces[i].at, pieces[i].n);
        at += pieces[i].n;
    }
    assert_int_equal(at, bytes);
    assert_true(bytes <= OUTBOX_WRITE_BYTES);
    *pieces_out = n;
    return bytes;
}

TEST(frames_leave_in_order_each_with_its_length)
{
    struct outbox o;
    uint8_t out[64];
    size_t n;
    struct message a = message_of_text("abc"), b = message_of_text("defgh");
    outbox_init(&o);
    outbox_put(&o, &a);
    outbox_put(&o, &b);
    assert_int_equal(a.n, 0); /* taken */
    assert_int_equal(o.queued_bytes, 16);
    assert_int_equal(write_portion(&o, out, &n), 16);
    assert_memory_equal(out, "\0\0\0\3abc\0\0\0\5defgh", 16);
    assert_int_equal(o.queued_bytes, 16); /* until it is written */
    outbox_written(&o, 16);
    assert_int_equal(o.queued_bytes, 0);
    assert_int_equal(write_portion(&o, out, &n), 0);
    outbox_close(&o);
}

TEST(a_large_frame_leaves_in_portions)
{
    static uint8_t bytes[BIG], out[BIG + 4 + 5];
    struct outbox o;
    size_t at = 0, n, pieces, portions = 0;
    for (size_t i = 0; i < BIG; i++) bytes[i] = (uint8_t)(i >> 5 ^ i);
    struct message big = message_of(bytes, BIG), small = message_of_text("x");
    outbox_init(&o);
    outbox_put(&o, &big);
    outbox_put(&o, &small);
    while ((n = write_portion(&o, out + at, &pieces)) > 0) {
        outbox_written(&o, n);
        at += n;
        portions++;
    }
    assert_int_equal(at, BIG + 9);
    assert_int_equal(portions, 4);
    assert_memory_equal(out + 4, bytes, BIG);
    assert_memory_equal(out + 4 + BIG, "\0\0\0\1x", 5);
    outbox_close(&o);
}

TEST(more_pieces_than_one_write_takes_leave_in_several)
{
    enum { FRAMES = 300 };
    static uint8_t out[FRAMES * 6];
    struct outbox o;
    size_t at = 0, n, pieces;
    outbox_init(&o);
    for (int i = 0; i < FRAMES; i++) {
        char text[3] = { (char)('a' + i % 26), (char)('a' + i / 26), 0 };
        struct message m = message_of_text(text);
        outbox_put(&o, &m);
    }
    while ((n = write_portion(&o, out + at, &pieces)) > 0) {
        assert_true(pieces <= OUTBOX_WRITE_PIECES);
        outbox_written(&o, n);
        at += n;
    }
    assert_int_equal(at, FRAMES * 6);
    for (int i = 0; i < FRAMES; i++) {
        assert_memory_equal(out + 6 * i, "\0\0\0\2", 4);
        assert_int_equal(out[6 * i + 4], 'a' + i % 26);
        assert_int_equal(out[6 * i + 5], 'a' + i / 26);
    }
    outbox_close(&o);
}

TEST(what_never_left_gives_its_bytes_back)
{
    struct account account;
    struct outbox o;
    struct writer w;
    struct message m;
    account_init(&account, 1 << 20);
    writer_init(&w, &account);
    write_raw(&w, slice_of_text("never"));
    assert_int_equal(writer_finish(&w, &m), STATUS_OK);
    outbox_init(&o);
    outbox_put(&o, &m);
    assert_true(account.used_bytes > 0);
    outbox_close(&o);
    assert_int_equal(account.used_bytes, 0);
}
