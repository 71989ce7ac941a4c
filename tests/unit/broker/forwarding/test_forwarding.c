/* The pure parts of forwarding: sequence numbers at the source, batches, and the target's table. */
#include <stdlib.h>

#include "broker/forwarding/forward_part.h"
#include "common/compress/decompress.h"
#include "tests/lib/c/test.h"

#define ID (FORWARDER_ID_MIN + 5)

/* ---- the source ---- */

static struct open_intent *open_with(struct forward_state *s, const char *target,
                                     int64_t candidate_id, uint32_t term,
                                     struct forward_item_array items)
{
    struct forward_stored_intent stored = { .source = EXTENSION_STAGING,
                                            .target = slice_of_text(target),
                                            .producer_id = candidate_id,
                                            .items = items };
    assert_true(forward_intent_is_valid(&stored));
    forward_state_open(s, &stored, term);
    return forward_state_find(s, stored.target);
}

TEST(numbers_continue_across_leaders_and_restores_but_not_across_a_forced_recovery)
{
    struct forward_item at[3] = { { .offset = 9 }, { .offset = 4 }, { .offset = 6 } };
    struct forward_item_array items = { .at = at, .n = 3 };
    struct forward_state s;
    forward_state_init(&s);
    assert_null(forward_state_save(&s));
    assert_int_equal(open_with(&s, "a", ID, 2, items)->offset_min, 4);
    struct buf *saved = forward_state_save(&s);
    forward_state_close(&s);
    forward_state_init(&s);
    assert_int_equal(forward_state_load(&s, buf_slice(saved)), STATUS_OK);
    buf_unref(saved);
    const struct open_intent *o = open_with(&s, "b", ID + 1, 9, items);
    assert_true(o->producer_id == ID && o->first_sequence == 3);
    o = open_with(&s, "c", ID + 2, 9 + REFOUND_TERMS_MISSED_MAX + 1, items);
    assert_true(o->producer_id == ID + 2 && o->first_sequence == 0);
    assert_true(forward_state_find(&s, slice_of_text("a"))->producer_id == ID);
    forward_state_close(&s);
}

/* ---- batches ---- */

static bool copy_if_present(struct forward_copy *copy)
{
    if (copy->original != NULL) copy->value = copy->original->value;
    return copy->original != NULL;
}

/* Offsets 10 to 13 have the values "a" to "d". Offset 99 cannot be read. */
static enum status find_letter(struct forward_part *part, uint32_t item, struct record *out)
{
    uint64_t offset = part->open->intent.items[part->from + item].offset;
    if (offset == 99) return STATUS_FAULTY;
    if (offset < 10) return STATUS_NOT_FOUND;
    *out = (struct record){ .offset = (int64_t)offset, .value = slice_of(&"abcd"[offset - 10], 1) };
    return STATUS_OK;
}

static void expect_part(struct forward_part *part, int32_t sequence, const char *values,
                        uint32_t end)
{
    struct record_batch b;
    struct record_iterator it;
    struct decompressed plain;
    assert_int_equal(forward_part_build(part), STATUS_OK);
    assert_int_equal(record_batch_check(buf_slice(part->batch), &b), BATCH_FINE);
    assert_true(b.producer_id == ID && b.base_sequence == sequence && part->end == end);
    assert_int_equal(record_batch_codec(&b),
                     part->target_config.compression == TOPIC_COMPRESSION_LZ4 ? CODEC_LZ4
                                                                              : CODEC_NONE);
    assert_int_equal(decompress(record_batch_codec(&b), b.records, KIB(1), &plain), STATUS_OK);
    record_iterator_init(&it, &b, plain.bytes);
    for (struct record r; record_next(&it, &r); values++)
        assert_true(slice_equal(r.value, slice_of(values, 1)) && r.timestamp_ms == part->time_ms);
    assert_string_equal(values, "");
    decompressed_close(&plain);
    buf_unref(part->batch);
    part->from = end;
}

TEST(a_part_keeps_the_item_order_and_ends_at_a_missing_record_or_the_size_limit)
{
    struct forward_item at[] = { { .offset = 2 }, { .offset = 13 }, { .offset = 10 },
                                 { .offset = 3 }, { .offset = 12 }, { .offset = 11 },
                                 { .offset = 99 } };
    struct forward_state s;
    forward_state_init(&s);
    struct forward_part part = {
        .open = open_with(&s, "a", ID, 1, (struct forward_item_array){ .at = at, .n = 7 }),
        .compose = copy_if_present,
        .target_config = topic_config_default(),
        .time_ms = 777,
        .find_original = find_letter,
    };
    expect_part(&part, 1, "da", 3);
    part.target_config.max_message_bytes = 1;
    expect_part(&part, 4, "c", 5);
    part.target_config.compression = TOPIC_COMPRESSION_LZ4;
    expect_part(&part, 5, "b", 6);
    assert_int_equal(forward_part_build(&part), STATUS_FAULTY);
    forward_state_close(&s);
}

/* ---- the target ---- */

static struct producer_batch forwarded(uint64_t number, uint32_t count, uint64_t index)
{
    return (struct producer_batch){ .producer_id = ID,
                                    .epoch = (int16_t)(number >> FORWARDER_SEQUENCE_BITS),
                                    .sequence_first = (int32_t)(number & INT32_MAX),
                                    .count = count,
                                    .index = index };
}

static enum producers_verdict verdict_of(struct producers *p, uint64_t number, uint32_t count)
{
    uint64_t offset, index;
    struct producer_batch b = forwarded(number, count, 0);
    return producers_check(p, &b, &offset, &index);
}

TEST(the_target_takes_any_overlap_for_a_repeat_and_allows_gaps)
{
    const uint64_t first = INT32_MAX - 4; /* the batch crosses into the next epoch */
    struct producers *p = producers_new(PRODUCER_EXPIRATION_MS);
    struct producer_batch b = forwarded(first, 10, 1);
    assert_int_equal(verdict_of(p, first, 10), PRODUCERS_APPEND);
    producers_pend(p, &b);
    assert_int_equal(verdict_of(p, first + 9, 3), PRODUCERS_IN_FLIGHT);
    producers_commit(p, &b);
    assert_int_equal(producers_forwarded_end(p, ID), first + 10);
    assert_int_equal(verdict_of(p, 0, 1), PRODUCERS_REPEAT);
    assert_int_equal(verdict_of(p, first + 9, 3), PRODUCERS_REPEAT);
    assert_int_equal(verdict_of(p, first + 10, 3), PRODUCERS_APPEND);
    assert_int_equal(verdict_of(p, first + 500, 3), PRODUCERS_APPEND);
    producers_free(p);
}

TEST(a_forwarder_outlives_the_expiry_of_other_producers_and_a_restore)
{
    struct producers *p = producers_new(1);
    struct producer_batch b = forwarded(0, 10, 1);
    producers_commit(p, &b);
    for (int64_t id = 0; id < 2 * (int64_t)PRODUCERS_KEPT; id++)
        producers_commit(p, &(struct producer_batch){ .producer_id = id,
                                                      .count = 1,
                                                      .offset = 10 + (uint64_t)id,
                                                      .timestamp_max_ms = 1000 * id });
    producers_forget_below(p, UINT64_MAX);
    struct buf *saved = producers_save(p);
    assert_int_equal(producers_load(p, buf_slice(saved)), STATUS_OK);
    assert_int_equal(producers_count(p), 1);
    assert_int_equal(verdict_of(p, 0, 10), PRODUCERS_REPEAT);
    buf_unref(saved);
    producers_free(p);
}
