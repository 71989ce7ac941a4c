#include "common/base/crc32c.h"
#include "common/base/limits.h"
#include "proto/bytes.h"
#include "proto/peer_frame.h"
#include "tests/lib/c/test.h"

enum { HEADER_BYTES = 32, CRC_AT = 4, VERSION_AT = 8, FLAGS_AT = 10, COUNT_AT = 24 };

/* A heartbeat, and an append of two entries of 1,500 and 3 bytes, as one frame in one buf. */
static struct buf *frame_new(void)
{
    struct peer_rpc_entry entries[2] = {
        { .term = 4, .type = 1, .length_bytes = 1500 },
        { .term = 5, .type = 3, .length_bytes = 3 },
    };
    struct peer_message messages[2];
    peer_message_init(&messages[0]);
    messages[0] = (struct peer_message){ .raft_group = 1001,
                                         .from_replica_id = 11,
                                         .to_replica_id = 12,
                                         .rpc.kind = PEER_RPC_APPEND_ENTRIES,
                                         .rpc.append_entries = { .term = 5, .leader_commit = 70 } };
    messages[1] = messages[0];
    messages[1].raft_group = 1002;
    messages[1].rpc.append_entries.prev_log_index = 80;
    messages[1].rpc.append_entries.prev_log_term = 4;
    messages[1].rpc.append_entries.entries = (struct peer_rpc_entry_array){ entries, 2, false };
    struct peer_frame frame = { .boot = 3, .generation = 9, .messages = { messages, 2, false } };
    struct buf *payload = buf_new(NULL, 1503);
    memset(payload->bytes, 'p', payload->size_bytes);
    struct writer w;
    writer_init(&w, NULL);
    peer_frame_encode(&w, &frame);
    writer_splice(&w, (struct piece){ payload, slice_of(payload->bytes, 1500) });
    writer_splice(&w, (struct piece){ payload, slice_of(payload->bytes + 1500, 3) });
    struct buf *b = writer_finish_buf(&w);
    assert_int_equal(payload->refs, 1);
    buf_unref(payload);
    return b;
}

static enum status decode(struct buf *b, struct peer_frame *out, struct arena *a, struct reader *r)
{
    arena_init(a, LIMIT_REQUEST_ARENA_BYTES);
    *r = reader_of_piece((struct piece){ b, buf_slice(b) });
    return peer_frame_decode(r, a, out);
}

static enum status decode_only(struct buf *b)
{
    struct arena a;
    struct peer_frame frame;
    struct reader r;
    enum status status = decode(b, &frame, &a, &r);
    arena_close(&a);
    return status;
}

static void reseal(struct buf *b)
{
    uint32_t descriptors = bytes_get_u32(b->bytes + 28);
    bytes_put_u32(b->bytes + CRC_AT, crc32c(0, b->bytes + 8, HEADER_BYTES - 8 + descriptors));
}

TEST(a_frame_comes_back_with_its_payload_by_reference)
{
    struct buf *b = frame_new();
    struct arena a;
    struct peer_frame frame;
    struct reader r;
    assert_int_equal(decode(b, &frame, &a, &r), STATUS_OK);
    assert_int_equal(frame.boot, 3);
    assert_int_equal(frame.generation, 9);
    assert_int_equal(frame.messages.n, 2);
    assert_int_equal(frame.messages.at[0].raft_group, 1001);
    assert_int_equal(frame.messages.at[0].rpc.append_entries.entries.n, 0);
    const struct peer_rpc_append_entries *append = &frame.messages.at[1].rpc.append_entries;
    assert_int_equal(append->prev_log_index, 80);
    assert_int_equal(append->entries.at[1].term, 5);
    struct piece first = read_piece(&r, append->entries.at[0].length_bytes);
    assert_ptr_equal(first.buf, b);
    assert_int_equal(first.slice.n, 1500);
    read_piece(&r, append->entries.at[1].length_bytes);
    assert_int_equal(reader_done(&r), STATUS_OK);
    arena_close(&a);
    buf_unref(b);
}

TEST(every_flipped_bit_of_header_and_descriptors_is_seen)
{
    struct buf *b = frame_new();
    for (size_t bit = 0; bit < (b->size_bytes - 1503) * 8; bit++) {
        b->bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_int_not_equal(decode_only(b), STATUS_OK);
        b->bytes[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    assert_int_equal(decode_only(b), STATUS_OK);
    buf_unref(b);
}

TEST(a_frame_cut_anywhere_is_refused)
{
    struct buf *b = frame_new();
    for (size_t n = 0; n < b->size_bytes; n++) {
        struct buf *cut = buf_copy(NULL, slice_of(b->bytes, n));
        assert_int_not_equal(decode_only(cut), STATUS_OK);
        buf_unref(cut);
    }
    buf_unref(b);
}

TEST(payload_that_no_entry_announced_is_refused)
{
    struct buf *b = frame_new(), *longer = buf_new(NULL, b->size_bytes + 1);
    memcpy(longer->bytes, b->bytes, b->size_bytes);
    longer->bytes[b->size_bytes] = 0;
    assert_int_equal(decode_only(longer), STATUS_MALFORMED);
    buf_unref(longer);
    buf_unref(b);
}

TEST(a_count_of_messages_beyond_the_bytes_is_refused)
{
    struct buf *b = frame_new();
    bytes_put_u32(b->bytes + COUNT_AT, 0x7fffffff);
    reseal(b);
    assert_int_equal(decode_only(b), STATUS_MALFORMED);
    buf_unref(b);
}

TEST(versions_flags_and_messages_from_the_future_are_named_as_such)
{
    struct buf *b = frame_new();
    b->bytes[VERSION_AT + 1] = 2;
    reseal(b);
    assert_int_equal(decode_only(b), STATUS_UNSUPPORTED_VERSION);
    b->bytes[VERSION_AT + 1] = 1;
    b->bytes[FLAGS_AT + 1] = 1;
    reseal(b);
    assert_int_equal(decode_only(b), STATUS_UNSUPPORTED_VERSION);
    b->bytes[FLAGS_AT + 1] = 0;
    b->bytes[HEADER_BYTES + 24] = 99; /* the first message's kind */
    reseal(b);
    assert_int_equal(decode_only(b), STATUS_UNSUPPORTED_VERSION);
    buf_unref(b);
}

TEST(something_else_on_the_port_is_refused)
{
    static const char http[] = "GET / HTTP/1.1\r\nHost: flotilla.example\r\nAccept: */*\r\n\r\n";
    struct buf *b = buf_copy(NULL, slice_of(http, sizeof http - 1));
    assert_int_equal(decode_only(b), STATUS_UNSUPPORTED_VERSION);
    buf_unref(b);
}
