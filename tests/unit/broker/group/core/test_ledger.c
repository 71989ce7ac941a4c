#include <stdio.h>

#include "broker/group/core/ledger.h"
#include "broker/group/erasure.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/group/core/records.h"

static int setup(void **state)
{
    *state = ledger_new();
    return 0;
}

static int teardown(void **state)
{
    ledger_free(*state);
    return 0;
}

static enum status apply(struct ledger *l, const struct stored *s, uint32_t n)
{
    struct record_batch b;
    struct buf *bytes = batch_of(NULL, s, n);
    assert_int_equal(record_batch_view(buf_slice(bytes), &b), STATUS_OK);
    enum status result = ledger_apply(l, &b);
    buf_unref(bytes);
    return result;
}

static void commit(struct ledger *l, const char *group, const char *topic, int32_t partition,
                   int64_t offset)
{
    struct offset_commit_value v = { .offset = offset,
                                     .leader_epoch = 7,
                                     .metadata = slice_of_text(topic),
                                     .commit_timestamp_ms = 1000 + offset,
                                     .expire_timestamp_ms = -1,
                                     .topic_id = { { 9 } } };
    struct stored s = { key_of_offset(group, topic, partition), &v };
    assert_int_equal(apply(l, &s, 1), STATUS_OK);
}

static void forget(struct ledger *l, struct coordinator_key key)
{
    assert_int_equal(apply(l, &(struct stored){ key, NULL }, 1), STATUS_OK);
}

static int64_t committed(const struct ledger *l, const char *group, const char *topic,
                         int32_t partition)
{
    const struct ledger_offset *o =
        ledger_offset(ledger_group(l, slice_of_text(group)), slice_of_text(topic), partition);
    return o != NULL ? o->offset : -1;
}

TEST(the_last_commit_of_a_partition_counts)
{
    struct ledger *l = *state;
    assert_int_equal(committed(l, "g", "t", 0), -1);
    commit(l, "g", "t", 1, 10);
    commit(l, "g", "t", 0, 5);
    commit(l, "g", "t", 1, 12);
    commit(l, "h", "t", 1, 99);
    commit(l, "g", "u", 1, 3);
    assert_int_equal(committed(l, "g", "t", 0), 5);
    assert_int_equal(committed(l, "g", "t", 1), 12);
    assert_int_equal(committed(l, "g", "t", 2), -1);
    assert_int_equal(committed(l, "h", "t", 1), 99);
    assert_int_equal(committed(l, "g", "u", 1), 3);
    assert_int_equal(ledger_offsets(l), 4);
    assert_int_equal(ledger_groups(l), 2);
    const struct ledger_offset *o =
        ledger_offset(ledger_group(l, slice_of_text("g")), slice_of_text("t"), 1);
    assert_int_equal(o->leader_epoch, 7);
    assert_int_equal(o->commit_ms, 1012);
    assert_int_equal(o->expire_ms, -1);
    assert_int_equal(o->topic_id.bytes[0], 9);
    assert_true(slice_equal_text(o->metadata, "t"));
}

TEST(what_nothing_is_left_of_is_forgotten)
{
    struct ledger *l = *state;
    commit(l, "g", "t", 0, 1);
    commit(l, "g", "t", 3, 2);
    commit(l, "g", "u", 0, 3);
    forget(l, key_of_offset("g", "t", 3));
    forget(l, key_of_offset("g", "t", 4)); /* never was */
    forget(l, key_of_offset("nobody", "t", 4));
    assert_int_equal(committed(l, "g", "t", 0), 1);
    assert_int_equal(committed(l, "g", "t", 3), -1);
    assert_int_equal(ledger_topics(ledger_group(l, slice_of_text("g"))), 2);
    forget(l, key_of_offset("g", "t", 0));
    assert_int_equal(ledger_topics(ledger_group(l, slice_of_text("g"))), 1);
    forget(l, key_of_offset("g", "u", 0));
    assert_null(ledger_group(l, slice_of_text("g")));
    assert_int_equal(ledger_offsets(l), 0);
    assert_int_equal(ledger_bytes(l), 0);
}

/* The others need not move up: of 50,000 that took 3 s, on every replica at once. */
TEST(what_is_erased_whole_goes_from_the_end)
{
    enum { PARTITIONS = 5 };
    struct ledger *l = *state;
    struct coordinator_key keys[PARTITIONS];
    for (int32_t i = 0; i < PARTITIONS; i++) commit(l, "g", "t", i, 7);
    const struct ledger_group *g = ledger_group(l, slice_of_text("g"));
    assert_int_equal(ledger_keys(g), PARTITIONS);
    ledger_keys_fill(g, keys);
    for (int32_t i = 0; i < PARTITIONS; i++)
        assert_int_equal(keys[i].offset_commit.partition, PARTITIONS - 1 - i);
}

static void put_group(struct ledger *l, const char *group, int32_t generation)
{
    struct group_metadata_value v = { .protocol_type = slice_of_text("consumer"),
                                      .generation = generation };
    struct stored s = { key_of_group(group), &v };
    assert_int_equal(apply(l, &s, 1), STATUS_OK);
}

static int32_t generation_of(const struct ledger *l, const char *group)
{
    struct coordinator_key key = key_of_group(group);
    struct slice value = ledger_value(ledger_group(l, slice_of_text(group)), &key);
    if (slice_is_null(value)) return -1;
    struct group_metadata_value v;
    struct reader r = reader_of(value);
    int16_t version = read_int16(&r);
    assert_int_equal(version, 3); /* as Kafka 4.4 writes it */
    group_metadata_value_decode(&r, version, NULL, &v);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return v.generation;
}

TEST(other_records_are_kept_as_they_stand_in_the_log)
{
    struct ledger *l = *state;
    put_group(l, "g", 1);
    put_group(l, "g", 2);
    commit(l, "g", "t", 0, 1);
    assert_int_equal(generation_of(l, "g"), 2);
    assert_int_equal(generation_of(l, "h"), -1);
    forget(l, key_of_group("g"));
    assert_int_equal(generation_of(l, "g"), -1);
    assert_int_equal(committed(l, "g", "t", 0), 1);
    assert_null(ledger_next_record(ledger_group(l, slice_of_text("g")), NULL));
}

TEST(a_saved_ledger_is_the_same_when_it_is_loaded)
{
    struct ledger *l = *state;
    char group[16];
    for (int i = 0; i < 50; i++) {
        snprintf(group, sizeof group, "g%d", i % 7);
        commit(l, group, i % 3 == 0 ? "t" : "u", i, 100 + i);
        put_group(l, group, i);
    }
    struct buf *bytes = bytes_of_ledger(l);
    struct ledger *copy = ledger_content.create(NULL, NULL);
    assert_int_equal(ledger_content.load(copy, buf_slice(bytes)), STATUS_OK);
    struct buf *again = bytes_of_ledger(copy);
    assert_true(slice_equal(buf_slice(bytes), buf_slice(again)));
    assert_int_equal(ledger_offsets(copy), 50);
    assert_int_equal(committed(copy, "g3", "t", 24), 124);
    assert_int_equal(generation_of(copy, "g0"), 49);
    assert_int_equal(ledger_bytes(copy), ledger_bytes(l));
    /* What a checkpoint may take is bounded by this number: it is never less than the truth. */
    assert_true(bytes->size_bytes <= ledger_bytes(l));
    for (size_t n = 1; n < bytes->size_bytes; n += 7) {
        struct ledger *part = ledger_content.create(NULL, NULL);
        enum status s = ledger_content.load(part, slice_of(bytes->bytes, n));
        assert_true(s == STATUS_OK || s == STATUS_MALFORMED);
        ledger_content.destroy(part);
    }
    ledger_content.destroy(copy);
    buf_unref(again);
    buf_unref(bytes);
}

/* A job saves it, and that takes a while. */
TEST(a_ledger_is_saved_as_it_was_when_it_was_frozen)
{
    struct ledger *l = *state;
    struct group_metadata_value value = { .protocol_type = slice_of_text("consumer") };
    struct stored record = { key_of_group("g"), &value };
    commit(l, "g", "t", 0, 5);
    commit(l, "h", "t", 1, 6);
    assert_int_equal(apply(l, &record, 1), STATUS_OK);
    struct buf *before = bytes_of_ledger(l);
    void *frozen = ledger_content.freeze(l);
    commit(l, "g", "t", 0, 7);
    commit(l, "g", "t", 1, 8);
    forget(l, key_of_offset("h", "t", 1));
    forget(l, key_of_group("g"));
    struct buf *saved = ledger_content.save_frozen(frozen);
    assert_true(slice_equal(buf_slice(saved), buf_slice(before)));
    buf_unref(saved);
    buf_unref(before);
}

TEST(an_offset_that_a_client_gave_a_date_keeps_it)
{
    struct ledger *l = *state;
    struct offset_commit_value v = { .offset = 5,
                                     .commit_timestamp_ms = 10,
                                     .expire_timestamp_ms = 20 };
    struct stored s = { key_of_offset("g", "t", 0), &v };
    assert_int_equal(apply(l, &s, 1), STATUS_OK);
    const struct ledger_offset *o =
        ledger_offset(ledger_group(l, slice_of_text("g")), slice_of_text("t"), 0);
    assert_int_equal(o->expire_ms, 20);
    assert_int_equal(o->leader_epoch, -1);
}

TEST(a_record_of_the_future_is_refused)
{
    struct ledger *l = *state;
    static const uint8_t unknown_key[] = { 0, 77, 0, 0 }, offset_of_version_9[] = { 0, 9, 0 };
    struct coordinator_key key = key_of_offset("g", "t", 0);
    struct buf *known = bytes_of_key(&key);
    struct record records[] = {
        { .key = slice_of(unknown_key, sizeof unknown_key), .value = slice_of("x", 1) },
        { .key = buf_slice(known),
          .value = slice_of(offset_of_version_9, sizeof offset_of_version_9) },
    };
    for (int i = 0; i < 2; i++) {
        struct record_batch b;
        struct buf *bytes = record_batch_new(NULL, &records[i], 1, RECORD_BATCH_PLAIN);
        assert_int_equal(record_batch_view(buf_slice(bytes), &b), STATUS_OK);
        assert_int_equal(ledger_apply(l, &b), STATUS_UNSUPPORTED_VERSION);
        buf_unref(bytes);
    }
    buf_unref(known);
}

TEST_FIXTURE(setup, teardown)
