/* The comparison of a partition's records for flotilla mirror verify, against scripted logs. */
#include <stdio.h>

#include "common/base/array.h"
#include "common/base/rng.h"
#include "controller/cli/commands/mirror/comparison.h"
#include "proto/record.h"
#include "proto/txn_marker.h"
#include "tests/lib/c/test.h"

enum { BATCHES_MAX = 64, PRODUCER = 7, KEYS = 100 };

struct log {
    struct buf *batches[BATCHES_MAX];
    size_t n;
    int64_t end, aborted_offset;
};

/* Each word is a batch: "5:a=1,b=,c" starts at offset 5 and has the record a=1, a tombstone for b, and
 * a record without a key. "5!a=1" is aborted, and "5/" is its marker. */
static struct buf *batch_of(char *word, struct log *log)
{
    struct record records[16];
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    char *rest;
    uint32_t n = 0;
    int64_t offset = strtoll(word, &rest, 10);
    char kind = *rest++;
    for (char *item; (item = strsep(&rest, ",")) != NULL; n++) {
        char *value = strchr(item, '=');
        records[n] = (struct record){ .timestamp_ms = 1000, .value = slice_of_text(item) };
        if (value == NULL) continue;
        records[n].key = slice_of(item, (size_t)(value - item));
        records[n].value = value[1] != '\0' ? slice_of_text(value + 1) : SLICE_NULL;
    }
    if (kind == '!') {
        options = (struct record_batch_options){ PRODUCER, 0, 0, BATCH_TRANSACTIONAL };
        log->aborted_offset = offset;
    }
    struct txn_marker marker = { .producer_id = PRODUCER, .outcome = TXN_ABORT };
    struct buf *batch = kind == '/' ? txn_marker_batch(NULL, &marker, 1000)
                                    : record_batch_new(NULL, records, n, options);
    record_batch_stamp(batch, buf_slice(batch), offset, (uint32_t)log->n);
    log->end = offset + n;
    return batch;
}

static struct log log_of(const char *script)
{
    struct log log = { .aborted_offset = -1 };
    char *text = strdup(script), *rest = text;
    for (char *word; (word = strsep(&rest, " ")) != NULL && *word != '\0'; log.n++)
        log.batches[log.n] = batch_of(word, &log);
    free(text);
    return log;
}

static void log_close(struct log *log)
{
    for (size_t i = 0; i < log->n; i++) buf_unref(log->batches[i]);
}

/* Responds with up to `limit` batches, and half of the next one, as Kafka may. */
static void respond(struct comparison *c, enum side side, const struct log *log, int64_t offset,
                    size_t limit)
{
    ARRAY_OF(uint8_t) bytes = { 0 };
    struct fetch_aborted_transaction aborted = { PRODUCER, log->aborted_offset };
    for (size_t i = 0, sent = 0; i < log->n && sent <= limit; i++) {
        struct record_batch batch;
        assert_int_equal(record_batch_view(buf_slice(log->batches[i]), &batch), STATUS_OK);
        if (record_batch_offset_end(&batch) <= offset) continue;
        size_t n = sent++ < limit ? batch.bytes.n : batch.bytes.n / 2;
        for (size_t j = 0; j < n; j++) ARRAY_APPEND(&bytes, batch.bytes.at[j]);
    }
    struct piece piece = { .slice = slice_of(bytes.at, bytes.n) };
    struct fetch_partition_result p = {
        .last_stable_offset = log->end,
        .aborted_transactions = { .at = &aborted, .n = log->aborted_offset >= 0 },
        .records = records_of(&piece),
    };
    if (!comparison_feed(c, side, &p)) comparison_feed_end(c, side);
    ARRAY_FREE(&bytes);
}

static struct offset_set discarded_here;

static struct comparison_result run(struct comparison *c, const struct log logs[SIDES],
                                    size_t limit)
{
    for (int rounds = 0; !comparison_is_done(c); rounds++) {
        assert_true(rounds < 1000);
        for (enum side side = 0; side < SIDES; side++) {
            int64_t offset;
            if (comparison_wants(c, side, &offset)) respond(c, side, &logs[side], offset, limit);
        }
    }
    comparison_excuse(c, 0, &discarded_here);
    struct comparison_result result = *comparison_result(c);
    comparison_free(c);
    return result;
}

static void describe(const struct comparison_result *r, char out[600])
{
    const struct {
        const char *name;
        struct offset_tally tally;
    } rows[] = { { "missing", r->missing },
                 { "extra", r->extra },
                 { "changed", r->changed },
                 { "stale", r->stale },
                 { "uncopied", { r->uncopied_offset >= 0, r->uncopied_offset } } };
    int n = snprintf(out, 600, "equal %d%s", (int)r->records,
                     r->failure.text[0] != '\0' ? " failed" : "");
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (rows[i].tally.count > 0)
            n += snprintf(out + n, 60, " %s %d@%d", rows[i].name, (int)rows[i].tally.count,
                          (int)rows[i].tally.first_offset);
}

/* The result must not depend on how the responses are cut. An end of 0 is that of the source's log. */
static void expect(struct comparison_opts opts, const char *source, const char *local,
                   const char *expected)
{
    struct log logs[SIDES] = { log_of(source), log_of(local) };
    size_t keys_left = KEYS;
    if (opts.keys_left == NULL) opts.keys_left = &keys_left;
    if (opts.end[SIDE_SOURCE] == 0) opts.end[SIDE_SOURCE] = logs[SIDE_SOURCE].end;
    if (opts.end[SIDE_LOCAL] == 0) opts.end[SIDE_LOCAL] = opts.end[SIDE_SOURCE];
    for (size_t limit = 1; limit < BATCHES_MAX; limit *= 3) {
        char text[600];
        struct comparison_result result = run(comparison_new(&opts), logs, limit);
        describe(&result, text);
        assert_string_equal(text, expected);
        assert_int_equal(keys_left, KEYS);
    }
    log_close(&logs[SIDE_SOURCE]);
    log_close(&logs[SIDE_LOCAL]);
}

static const struct comparison_opts plain = { 0 }, compacted = { .is_compacted = true };

TEST(equal_records_agree_however_they_are_batched)
{
    expect(plain, "0:a=1,b=2 2:c=3 9:x", "0:a=1,b=2 2:c=3 9:x", "equal 4");
    expect(plain, "0:a=1,b=2 2:c=3 3:d=4", "0:a=1 1:b=2,c=3 3:d=4", "equal 4");
    expect(plain, "", "", "equal 0");
}

TEST(each_kind_of_difference_is_counted_with_its_first_offset)
{
    expect(plain, "0:a=1 1:b=2,c=3 3:d=4", "0:a=1 3:d=4", "equal 2 missing 2@1");
    expect(plain, "0:a=1 3:d=4", "0:a=1 2:c=3 3:d=4", "equal 2 extra 1@2");
    expect(plain, "0:a=1,b=2,c=3", "0:a=1,b=9,x=3", "equal 1 changed 2@1");
    expect(plain, "0:a=1 1:b=2", "0:a=1", "equal 1 missing 1@1");
    expect(plain, "0:a=1 2:a=1", "1:a=1 2:a=1", "equal 1 missing 1@0 extra 1@1");
    expect(compacted, "0:a=1 1:a=2", "0:a=7 1:a=2", "equal 1 changed 1@0");
}

TEST(aborted_records_and_markers_are_not_compared)
{
    expect(plain, "0:a=1 1!b=2,c=3 3/ 4:d=4", "0:a=1 3/ 4:d=4", "equal 2");
    expect(plain, "0:a=1 1!b=2 2/ 3:d=4", "0:a=1 1:b=2 3:d=4", "equal 2 extra 1@1");
}

TEST(only_the_range_is_compared_even_inside_a_batch)
{
    expect((struct comparison_opts){ .start = { 1, 0 }, .end = { 3, 3 } }, "0:x=1,b=2,c=3,y=4",
           "0:a=1,b=2,c=3,d=4", "equal 2");
    expect((struct comparison_opts){ .start = { 0, 1 } }, "0:a=1,b=2", "0:a=1,b=2",
           "equal 1 missing 1@0");
}

TEST(a_shorter_copy_differs_only_if_records_lie_beyond_it)
{
    struct comparison_opts shorter = { .end[SIDE_LOCAL] = 1 };
    expect(shorter, "0:a=1 1!b=2 2/", "0:a=1", "equal 1");
    expect(shorter, "0:a=1 1!b=2 2/ 3:c=3 4:d=4", "0:a=1", "equal 1 uncopied 1@3");
}

TEST(sides_that_were_compacted_at_different_times_agree)
{
    expect(compacted, "0:a=1,b=1 2:a=2 3:b=2", "2:a=2 3:b=2", "equal 2");
    expect(compacted, "1:b=1 2:a=2 3:b=2", "0:a=1 2:a=2 3:b=2", "equal 2");
    expect(compacted, "0:a=1 1:a= 2:b=1", "2:b=1", "equal 1");
    expect(compacted, "2:b=1", "0:a=1 1:a= 2:b=1", "equal 1");
    expect(compacted, "0:keyless 1:b=1", "1:b=1", "equal 1");
}

TEST(a_record_written_after_the_range_explains_a_removal)
{
    struct comparison_opts live = { .is_compacted = true, .end = { 2, 2 } };
    expect(live, "1:b=1 2:c=1 3:a=2", "0:a=1 1:b=1", "equal 1");
    expect(live, "0:a=1 1:b=1", "1:b=1 2:a=2", "equal 1");
    expect(live, "1:b=1 2:c=1", "0:a=1 1:b=1", "equal 1 stale 1@0");
}

TEST(a_lost_value_or_tombstone_of_a_compacted_topic_differs)
{
    expect(compacted, "0:a=1 1:a=2 2:b=1", "0:a=1 2:b=1", "equal 2 stale 1@1");
    expect(compacted, "0:a=1 1:a= 2:b=1", "0:a=1 2:b=1", "equal 2 stale 1@0");
    expect(compacted, "1:a= 2:b=1", "0:a=1 2:b=1", "equal 1 stale 1@0");
    expect(compacted, "2:b=1", "0:a=1 2:b=1", "equal 1 stale 1@0");
}

TEST(suspect_keys_that_do_not_fit_are_compared_in_several_passes)
{
    for (size_t keys_max = 1; keys_max < 6; keys_max++) {
        size_t keys_left = keys_max;
        struct comparison_opts few = { .is_compacted = true, .keys_left = &keys_left };
        expect(few, "0:a=1,b=1 2:a=2,b=2", "2:a=2,b=2", "equal 2");
        expect(few, "0:a=1,b=1,c=1,d=1,e=1,f=1 6:a=2,c=2,x=1", "6:a=2,c=2,x=2",
               "equal 2 changed 1@8 stale 4@1");
        assert_int_equal(keys_left, keys_max);
    }
}

TEST(a_comparison_waits_for_reserved_keys_and_has_no_resume_point_behind_a_suspect)
{
    struct log logs[SIDES] = { log_of("0:x=1 1:a=1 2:y=1 3:b=1,c=1 5:a=2,b=2,c=2"),
                               log_of("0:x=1 2:y=1 5:a=2,b=2,c=2") };
    size_t keys_left = KEYS;
    struct comparison *c = comparison_new(&(struct comparison_opts){ .end = { 8, 8 },
                                                                     .is_compacted = true,
                                                                     .keys_left = &keys_left,
                                                                     .keys_reserved = KEYS - 2 });
    for (enum side side = 0; side < SIDES; side++) respond(c, side, &logs[side], 0, BATCHES_MAX);
    assert_int_equal(keys_left, KEYS - 2);
    assert_int_equal(comparison_result(c)->resume.offset, 0);
    comparison_continue(c, 0);
    struct comparison_result result = run(c, logs, 1);
    assert_int_equal(result.resume.offset, 7);
    assert_int_equal(result.resume.records, 4);
    log_close(&logs[SIDE_SOURCE]);
    log_close(&logs[SIDE_LOCAL]);
}

TEST(a_resumed_comparison_finds_the_older_value_of_a_lost_tombstone)
{
    struct comparison_opts resumed = { .is_compacted = true, .resume_offset = 1 };
    expect(resumed, "0:a=1 1:b=1 2:c=1", "0:a=1 1:b=1 2:c=1", "equal 2");
    expect(resumed, "1:b=1 2:a= 3:c=1", "0:a=1 1:b=1 3:c=1", "equal 2 stale 1@0");
}

TEST(a_start_that_moves_meanwhile_is_no_difference)
{
    struct log logs[SIDES] = { log_of("0:a=1 1:b=2 2:c=3"), log_of("2:c=3") };
    size_t keys_left = KEYS;
    char text[600];
    struct comparison *c =
        comparison_new(&(struct comparison_opts){ .end = { 3, 3 }, .keys_left = &keys_left });
    respond(c, SIDE_SOURCE, &logs[SIDE_SOURCE], 0, 1);
    comparison_set_starts(c, (int64_t[SIDES]){ 2, 2 });
    struct comparison_result result = run(c, logs, 1);
    describe(&result, text);
    assert_string_equal(text, "equal 1");
    log_close(&logs[SIDE_SOURCE]);
    log_close(&logs[SIDE_LOCAL]);
}

TEST(a_corrupt_batch_fails_even_if_both_sides_have_it)
{
    struct log log = log_of("0:a=1");
    struct slice bytes = buf_slice(log.batches[0]);
    size_t keys_left = KEYS;
    ((uint8_t *)bytes.at)[bytes.n - 2] ^= 1;
    struct comparison_result result =
        run(comparison_new(&(struct comparison_opts){ .end = { 1, 1 }, .keys_left = &keys_left }),
            (struct log[SIDES]){ log, log }, 1);
    assert_string_equal(result.failure.text,
                        "cannot read offset 0 at the source: the batch's checksum is wrong");
    log_close(&log);
}

enum { HISTORY = 40, HISTORY_KEYS = 12 };

struct history {
    int keys[HISTORY];
    bool is_tombstone[HISTORY];
};

/* The history without one offset, cleaned below a random one. `values` gets the offset of each key's
 * latest value, or -1. */
static struct log cleaned_log(const struct history *h, int lost, struct rng *dice,
                              int values[HISTORY_KEYS])
{
    char script[HISTORY * 8 + 1] = "";
    int cleaned = (int)rng_below(dice, HISTORY);
    for (int key = 0; key < HISTORY_KEYS; key++) values[key] = -1;
    for (int offset = 0, n = 0; offset < HISTORY; offset++) {
        bool is_removed = offset == lost;
        for (int later = offset + 1; later < cleaned; later++)
            is_removed |= later != lost && h->keys[later] == h->keys[offset];
        if (is_removed) continue;
        values[h->keys[offset]] = h->is_tombstone[offset] ? -1 : offset;
        n += snprintf(script + n, 9, "%d:%c=%s ", offset, 'a' + h->keys[offset],
                      h->is_tombstone[offset] ? "" : "v");
    }
    return log_of(script);
}

TEST(a_random_copy_passes_exactly_if_a_failover_would_restore_every_key)
{
    for (uint64_t seed = 1; seed <= 2000; seed++) {
        struct rng dice = { seed };
        struct history h;
        int values[SIDES][HISTORY_KEYS], lost = (int)rng_below(&dice, HISTORY);
        for (int i = 0; i < HISTORY; i++) {
            h.keys[i] = (int)rng_below(&dice, HISTORY_KEYS);
            h.is_tombstone[i] = rng_below(&dice, 3) == 0;
        }
        struct log logs[SIDES];
        for (enum side side = 0; side < SIDES; side++)
            logs[side] = cleaned_log(&h, side == SIDE_LOCAL ? lost : -1, &dice, values[side]);
        size_t keys_left = 1 + seed % HISTORY_KEYS;
        struct comparison_opts opts = { .end = { HISTORY, HISTORY },
                                        .resume_offset =
                                            (int64_t)rng_below(&dice, (uint64_t)lost + 1),
                                        .is_compacted = true,
                                        .keys_left = &keys_left,
                                        .secret.k0 = seed };
        bool passes = run(comparison_new(&opts), logs, BATCHES_MAX).stale.count == 0;
        if (passes != (memcmp(values[SIDE_SOURCE], values[SIDE_LOCAL], sizeof values[0]) == 0))
            fail_msg("seed %d: passes=%d", (int)seed, passes);
        log_close(&logs[SIDE_SOURCE]);
        log_close(&logs[SIDE_LOCAL]);
    }
}

TEST(only_the_side_that_has_worked_a_queue_may_lack_its_finished_jobs)
{
    struct comparison_opts queue = { .may_discard = { [SIDE_SOURCE] = true } };
    expect(queue, "0:a 3:d", "0:a,b,c 3:d", "equal 2");
    expect(queue, "0:a,b,c 3:d", "0:a 3:d", "equal 2 missing 2@1");
    queue.may_discard[SIDE_LOCAL] = true;
    expect(queue, "0:a,b,c 3:d", "0:a 3:x", "equal 1 changed 1@3");
}

TEST(a_standby_may_lack_only_the_jobs_that_it_has_discarded)
{
    const struct comparison_opts standby = { .may_discard = { true, true }, .lists_absent = true };
    expect(standby, "0:a,b,c,d 4:e", "0:a 4:e", "equal 2 missing 3@1");
    offset_set_append(&discarded_here, 1, 3);
    expect(standby, "0:a,b,c,d 4:e", "0:a 4:e", "equal 2 missing 1@3");
    expect(standby, "0:a,b,c 4:e", "0:a 3:d,e", "equal 2");
    offset_set_close(&discarded_here);
}
