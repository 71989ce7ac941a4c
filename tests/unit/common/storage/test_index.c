/* The bytes of an index. */
#include "common/storage/index.h"
#include "tests/lib/c/test.h"

static const struct index_head head = { .raft_group = 1001,
                                        .replica_id = 7,
                                        .first_index = 3,
                                        .base_offset = 0x0102030405060708,
                                        .term_before = 9,
                                        .timestamp_max_before = -1 };
static const struct index_record record = { .position = 0xfffffff0,
                                            .length_bytes = 61,
                                            .offset = 0x1122334455667788,
                                            .type = ENTRY_CLOSING,
                                            .count = INDEX_COUNT_MAX,
                                            .term = 0x7fffffff,
                                            .timestamp_max_ms = -5,
                                            .batch_crc = 0xdeadbeef };

static bool same(const struct index_record *a, const struct index_record *b)
{
    return a->position == b->position && a->length_bytes == b->length_bytes &&
           a->offset == b->offset && a->type == b->type && a->count == b->count &&
           a->term == b->term && a->timestamp_max_ms == b->timestamp_max_ms &&
           a->batch_crc == b->batch_crc;
}

/* On disk for ever: these bytes were written by the first version. */
TEST(a_record_is_forty_bytes_as_they_always_were)
{
    static const uint8_t golden[INDEX_RECORD_BYTES - 4] = {
        0xff, 0xff, 0xff, 0xf0, 0,    0,    0,    61,   0x11, 0x22, 0x33, 0x44,
        0x55, 0x66, 0x77, 0x88, 0x6f, 0xff, 0xff, 0xff, 0x7f, 0xff, 0xff, 0xff,
        0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xfb, 0xde, 0xad, 0xbe, 0xef
    };
    uint8_t bytes[INDEX_RECORD_BYTES];
    struct index_record back;
    index_record_encode(1001, 42, &record, bytes);
    assert_memory_equal(bytes, golden, sizeof golden);
    assert_true(index_record_decode(1001, 42, bytes, &back));
    assert_true(same(&back, &record));
}

TEST(a_record_belongs_to_one_entry_of_one_raft_group)
{
    uint8_t bytes[INDEX_RECORD_BYTES], zeros[INDEX_RECORD_BYTES] = { 0 };
    struct index_record back;
    index_record_encode(1001, 42, &record, bytes);
    assert_false(index_record_decode(1001, 43, bytes, &back));
    assert_false(index_record_decode(1002, 42, bytes, &back));
    assert_false(index_record_decode(1001, 42, zeros, &back));
}

TEST(no_flipped_bit_of_a_record_or_header_goes_unseen)
{
    uint8_t bytes[INDEX_HEAD_BYTES];
    struct index_record back;
    struct index_head head_back;
    index_record_encode(1001, 42, &record, bytes);
    for (size_t bit = 0; bit < INDEX_RECORD_BYTES * 8; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_false(index_record_decode(1001, 42, bytes, &back));
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    index_head_encode(&head, bytes);
    for (size_t bit = 0; bit < INDEX_HEAD_BYTES * 8; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(index_head_decode(bytes, &head_back), STATUS_CORRUPT);
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    assert_int_equal(index_head_decode(bytes, &head_back), STATUS_OK);
    assert_int_equal(head_back.raft_group, head.raft_group);
    assert_int_equal(head_back.replica_id, head.replica_id);
    assert_int_equal(head_back.first_index, head.first_index);
    assert_int_equal(head_back.base_offset, head.base_offset);
    assert_int_equal(head_back.term_before, head.term_before);
    assert_int_equal(head_back.timestamp_max_before, head.timestamp_max_before);
}

TEST(an_entrys_place_follows_from_arithmetic)
{
    assert_int_equal(index_position(3, 3), 64);
    assert_int_equal(index_position(3, 13), 64 + 400);
    struct entry e = index_record_entry(&record, 42);
    struct index_record back = index_record_of(&e, record.position);
    assert_int_equal(e.index, 42);
    assert_null(e.piece.buf);
    assert_true(same(&back, &record));
}
