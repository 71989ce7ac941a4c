/* A record by its time, among what a reader can still see. */
#include "tests/lib/c/test.h"
#include "tests/unit/broker/partition/trio.h"

#include "broker/partition/partition_find.h"
#include "common/compress/decompress.h"

enum { LATEST = -1 };

struct finding {
    struct partition_find find;
    size_t calls;
    enum status result;
};

static int setup(void **state)
{
    *state = trio_new(1, NULL);
    trio_wait_leader(*state);
    return 0;
}

static int teardown(void **state)
{
    trio_free(*state);
    return 0;
}

/* One batch with a record at each time; its header says `largest`. */
static enum status write_at(struct trio *t, const int64_t *times, uint32_t n, int64_t largest)
{
    struct record records[8];
    struct trio_append *a = &t->append[0];
    assert_true(n <= 8);
    for (uint32_t i = 0; i < n; i++)
        records[i] = (struct record){ .timestamp_ms = times[i], .value = slice_of_text("v") };
    struct buf *b = record_batch_new(&t->node[1]->node.account, records, n, RECORD_BATCH_PLAIN);
    record_batch_stamp_max_time(b, buf_slice(b), largest);
    trio_append_piece(t, 1, a, (struct piece){ b, buf_slice(b) }, 5000);
    trio_run(t, 300);
    assert_int_equal(a->calls, 1);
    return a->result;
}

static void on_found(struct partition_find *f, enum status result)
{
    struct finding *x = CONTAINER_OF(f, struct finding, find);
    x->calls++;
    x->result = result;
}

/* Its offset; -1: none. */
static int64_t find(struct trio *t, int64_t time_ms)
{
    struct finding x = { .find = { .timestamp_ms = time_ms == LATEST ? INT64_MAX : time_ms,
                                   .cb = on_found } };
    partition_find_start(t->node[1]->partition, &x.find);
    assert_int_equal(x.calls, 0);
    trio_run(t, 300);
    assert_int_equal(x.calls, 1);
    if (x.result == STATUS_NOT_FOUND) return -1;
    assert_int_equal(x.result, STATUS_OK);
    return (int64_t)x.find.offset;
}

static void on_trimmed(struct partition_trim *op, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

TEST(the_first_record_late_enough_is_found_inside_its_batch)
{
    write_at(*state, (int64_t[]){ 10, 30, 20 }, 3, 30);
    write_at(*state, (int64_t[]){ 40, 50 }, 2, 50);
    assert_int_equal(find(*state, 0), 0);
    assert_int_equal(find(*state, 11), 1);
    assert_int_equal(find(*state, 31), 3);
    assert_int_equal(find(*state, 50), 4);
    assert_int_equal(find(*state, 51), -1);
    assert_int_equal(find(*state, LATEST), 4);
}

TEST(what_was_deleted_from_a_batch_does_not_hide_the_next_one)
{
    struct trio *t = *state;
    struct partition_trim trim = { .offset = 1, .cb = on_trimmed };
    write_at(t, (int64_t[]){ 90, 10, 20 }, 3, 90);
    write_at(t, (int64_t[]){ 10, 50 }, 2, 50);
    partition_trim_start(t->node[1]->partition, &trim);
    trio_run(t, 300);
    assert_int_equal(find(t, 15), 2);
    assert_int_equal(find(t, 50), 4);
    assert_int_equal(find(t, 60), -1);
}

TEST(a_header_that_promises_too_much_does_not_hide_the_next_batch)
{
    write_at(*state, (int64_t[]){ 10, 20 }, 2, 1000);
    write_at(*state, (int64_t[]){ 30 }, 1, 30);
    assert_int_equal(find(*state, 25), 2);
    assert_int_equal(find(*state, LATEST), 1);
}

/* Some client compressed it wrongly, or better than anybody here opens: its records are not seen, and may be
 * meant. */
TEST(a_batch_that_cannot_be_opened_is_found_as_a_whole)
{
    struct trio *t = *state;
    struct record_batch_options options = RECORD_BATCH_PLAIN;
    write_at(t, (int64_t[]){ 10, 20 }, 2, 20);
    options.attributes = DECOMPRESS_GZIP;
    struct buf *b = record_batch_around(&t->node[1]->node.account, slice_of_text("no gzip"), 3, 25,
                                        30, options);
    trio_append_piece(t, 1, &t->append[0], (struct piece){ b, buf_slice(b) }, 5000);
    trio_run(t, 300);
    assert_int_equal(t->append[0].result, STATUS_OK);
    write_at(t, (int64_t[]){ 40 }, 1, 40);
    assert_int_equal(find(t, 15), 1);
    assert_int_equal(find(t, 28), 2);
    assert_int_equal(find(t, 31), 5);
}

/* Sarama before 1.45.1 says -1. */
TEST(a_largest_time_that_is_left_out_is_put_in)
{
    struct trio *t = *state;
    struct trio_read r;
    struct record_batch b;
    t->is_client = true;
    write_at(t, (int64_t[]){ 10, 30, 20 }, 3, -1);
    assert_int_equal(find(t, 25), 1);
    assert_int_equal(trio_read(t, 1, &r, 0, 1000), STATUS_OK);
    assert_int_equal(record_batch_view(r.read.entries.entries[0].piece.slice, &b), STATUS_OK);
    assert_int_equal(b.max_timestamp_ms, 30);
    assert_true(record_batch_crc_holds(&b));
    partition_read_close(&r.read);
}

TEST(times_that_no_clock_tells_are_compared_without_overflow)
{
    ((struct trio *)*state)->is_client = true;
    assert_int_equal(write_at(*state, (int64_t[]){ INT64_MAX }, 1, INT64_MAX),
                     STATUS_BAD_TIMESTAMP);
    assert_int_equal(write_at(*state, (int64_t[]){ INT64_MIN }, 1, INT64_MAX), STATUS_OK);
    assert_int_equal(write_at(*state, (int64_t[]){ 10 }, 1, 10), STATUS_OK);
    assert_int_equal(find(*state, 5), 1);
}

/* Each holds a batch: a request may ask for thousands. */
TEST(only_some_run_at_once_and_all_come_to_their_end)
{
    enum { FINDS = 50 };
    static struct finding x[FINDS];
    struct trio *t = *state;
    size_t done = 0;
    write_at(t, (int64_t[]){ 10, 20 }, 2, 20);
    for (int i = 0; i < FINDS; i++) {
        x[i] = (struct finding){ .find = { .timestamp_ms = 15, .cb = on_found } };
        partition_find_start(t->node[1]->partition, &x[i].find);
    }
    assert_in_range(t->node[1]->shard.finds_running, 1, 10);
    trio_run(t, 1000);
    for (int i = 0; i < FINDS; i++) done += x[i].calls == 1 && x[i].find.offset == 1;
    assert_int_equal(done, FINDS);
    assert_int_equal(t->node[1]->shard.finds_running, 0);
}

TEST_FIXTURE(setup, teardown)
