#include <stdio.h>
#include <string.h>

#include "common/remote/object_format.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"

/* The fuzz target reads the same object. It must stay readable, because buckets outlive releases. */
#define STORED_OBJECT "tests/fuzz/corpus/remote_object/two-blocks"

static const struct remote_partition partition = { .topic_id = { { 7 } }, .partition = 3 };
static struct remote_object object;
static struct buf *bytes;
static struct arena arena;

static void add_block(struct object_writer *w, int64_t offset, int64_t timestamp_ms)
{
    struct buf *batches[2];
    struct slice slices[2];
    for (int i = 0; i < 2; i++) {
        struct record r = { .timestamp_ms = timestamp_ms + i, .value = slice_of_text("value") };
        batches[i] = record_batch_new(NULL, &r, 1, RECORD_BATCH_PLAIN);
        slices[i] = buf_slice(batches[i]);
        record_batch_stamp(batches[i], slices[i], offset + i, 2);
    }
    object_writer_add_block(w, slices, 2);
    for (int i = 0; i < 2; i++) buf_unref(batches[i]);
}

/* The offsets 10 and 11, a hole, and the offsets 20 and 21. */
static int set_up(void **state)
{
    struct object_writer w;
    object_writer_init(&w, 10);
    add_block(&w, 10, 900);
    object_writer_add_aborted(&w, (struct remote_aborted){ 8, 11, 40 });
    add_block(&w, 20, 500);
    object_writer_add_aborted(&w, (struct remote_aborted){ 9, 22, 30 });
    object_writer_add_aborted(&w, (struct remote_aborted){ 8, 11, 40 });
    object_writer_add_aborted(&w, (struct remote_aborted){ 7, 5, 21 });
    object_writer_finish(&w, partition, 77);
    object = (struct remote_object){ .generation = 1,
                                     .first_offset = 10,
                                     .end_offset = w.end_offset,
                                     .max_timestamp_ms = w.max_timestamp_ms,
                                     .nonce = 77,
                                     .size_bytes = (uint32_t)w.size_bytes };
    bytes = buf_new(NULL, w.size_bytes);
    for (size_t i = 0, position = 0; i < w.pieces.n; position += w.pieces.at[i++].slice.n)
        memcpy(bytes->bytes + position, w.pieces.at[i].slice.at, w.pieces.at[i].slice.n);
    object_writer_close(&w);
    arena_init(&arena, MIB(64));
    return 0;
}

static int tear_down(void **state)
{
    buf_unref(bytes);
    arena_close(&arena);
    return 0;
}

static enum status read_all(struct slice all, struct remote_footer *footer)
{
    size_t tail_bytes;
    enum status s = object_footer_parse(all, partition, &object, &arena, footer);
    if (s == STATUS_OK) s = object_tail_bytes(all, &tail_bytes);
    if (s != STATUS_OK) return s;
    return object_blocks_verify(footer, 0, footer->blocks.n, slice_of(all.at, all.n - tail_bytes));
}

TEST(the_footer_locates_offsets_and_lists_each_overlapping_abort_once)
{
    struct remote_footer f;
    assert_int_equal(read_all(buf_slice(bytes), &f), STATUS_OK);
    assert_int_equal(object.end_offset, 22);
    assert_int_equal(object.max_timestamp_ms, 901);
    assert_int_equal(object_block_of(&f, 11), 0);
    assert_int_equal(object_block_of(&f, 12), 1);
    assert_int_equal(f.blocks.at[1].max_timestamp_ms, 501);
    assert_int_equal(f.aborted.n, 2);
    assert_int_equal(f.aborted.at[0].producer_id, 7);
    assert_int_equal(f.aborted.at[1].producer_id, 8);
}

TEST(the_format_equals_that_of_a_stored_object)
{
    uint8_t stored[1024];
    FILE *file = fopen(STORED_OBJECT, "rb");
    assert_non_null(file);
    size_t n = fread(stored, 1, sizeof stored, file);
    fclose(file);
    assert_true(slice_equal(slice_of(stored, n), buf_slice(bytes)));
}

TEST(every_flipped_bit_and_every_truncation_is_detected)
{
    struct remote_footer f;
    for (size_t bit = 0; bit < 8 * bytes->size_bytes; bit++) {
        bytes->bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_not_equal(read_all(buf_slice(bytes), &f), STATUS_OK);
        bytes->bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    for (size_t n = 0; n < bytes->size_bytes; n++)
        assert_int_equal(read_all(slice_of(bytes->bytes, n), &f), STATUS_CORRUPT);
}

TEST(the_bytes_of_another_object_or_block_are_rejected)
{
    struct remote_footer f;
    struct remote_object others[4] = { object, object, object, object };
    others[0].nonce++;
    others[1].first_offset++;
    others[2].end_offset++;
    others[3].size_bytes++;
    for (size_t i = 0; i < 4; i++)
        assert_int_equal(object_footer_parse(buf_slice(bytes), partition, &others[i], &arena, &f),
                         STATUS_CORRUPT);
    struct remote_partition neighbour = { partition.topic_id, 4 };
    assert_int_equal(object_footer_parse(buf_slice(bytes), neighbour, &object, &arena, &f),
                     STATUS_CORRUPT);
    assert_int_equal(read_all(buf_slice(bytes), &f), STATUS_OK);
    struct slice first = slice_of(bytes->bytes, f.blocks.at[0].size_bytes);
    assert_int_equal(object_blocks_verify(&f, 0, 1, first), STATUS_OK);
    assert_int_equal(object_blocks_verify(&f, 1, 2, first), STATUS_CORRUPT);
}

TEST(keys_compare_as_equal_only_if_their_texts_are_equal)
{
    const struct remote_key keys[] = {
        { .kind = REMOTE_KEY_OBJECT },
        { .kind = REMOTE_KEY_OBJECT, .object.size_bytes = 1 },
        { .kind = REMOTE_KEY_OBJECT, .object.generation = 1 },
        { .kind = REMOTE_KEY_OBJECT, .object.first_offset = 1 },
        { .kind = REMOTE_KEY_OBJECT, .object.end_offset = 1 },
        { .kind = REMOTE_KEY_OBJECT, .object.term = 1 },
        { .kind = REMOTE_KEY_OBJECT, .object.max_timestamp_ms = 1 },
        { .kind = REMOTE_KEY_OBJECT, .object.nonce = 1 },
        { .kind = REMOTE_KEY_MARKER },
        { .kind = REMOTE_KEY_MARKER, .marker.generation = 1 },
        { .kind = REMOTE_KEY_MARKER, .marker.log_start_offset = 1 },
        { .kind = REMOTE_KEY_MARKER, .marker.first_offset = 1 },
        { .kind = REMOTE_KEY_PROBE },
        { .kind = REMOTE_KEY_GAP },
        { .kind = REMOTE_KEY_GAP, .gap_end_offset = 1 },
    };
    const struct remote_key *end = keys + sizeof keys / sizeof *keys;
    for (const struct remote_key *a = keys; a < end; a++) {
        for (const struct remote_key *b = keys; b < end; b++) {
            struct remote_key_text left = remote_key_text(partition, a);
            struct remote_key_text right = remote_key_text(partition, b);
            assert_int_equal(remote_key_compare(a, b) == 0, strcmp(left.text, right.text) == 0);
        }
    }
}

TEST(a_key_carries_the_arrival_only_if_that_is_known)
{
    struct remote_key key;
    struct remote_object dated = object;
    dated.arrived_ms = 5000;
    const struct remote_key_text old = remote_object_key(partition, &object);
    const struct remote_key_text text = remote_object_key(partition, &dated);
    assert_string_equal(text.text, arena_printf(&arena, "%s-5000", old.text));
    assert_true(remote_key_parse(partition, text.text, &key));
    assert_int_equal(remote_object_newest_ms(&key.object), 5000);
    assert_true(remote_key_parse(partition, old.text, &key));
    assert_int_equal(remote_object_newest_ms(&key.object), object.max_timestamp_ms);
    assert_false(remote_key_parse(partition, arena_printf(&arena, "%s-0", old.text), &key));
}

TEST(only_the_exact_text_of_a_key_is_parsed)
{
    static const char *const foreign[] = {
        "",
        "notes.txt",
        "probe2",
        "1/10-22-0-901-4d",
        "0000000000000001/start-1-0",
        "0000000000000001/00000000000000000010-00000000000000000010-0-901-000000000000004d",
        "0000000000000001/00000000000000000010-00000000000000000022-0-901-000000000000004d.bak",
    };
    struct remote_key key;
    assert_true(remote_key_parse(partition, remote_object_key(partition, &object).text, &key));
    assert_int_equal(key.object.end_offset, 22);
    assert_int_equal(key.object.nonce, 77);
    struct remote_partition longer = { partition.topic_id, 30 };
    assert_false(remote_key_parse(partition, remote_object_key(longer, &object).text, &key));
    for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++) {
        char *text = arena_printf(&arena, "%s%s", remote_key_prefix(partition).text, foreign[i]);
        assert_false(remote_key_parse(partition, text, &key));
    }
}

TEST_FIXTURE(set_up, tear_down)
