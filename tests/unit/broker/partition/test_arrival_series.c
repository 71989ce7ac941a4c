#include "broker/partition/arrival_series.h"
#include "tests/lib/c/test.h"

static void add(struct arrival_series *s, int64_t end_offset, int64_t wall_ms)
{
    (void)arrival_series_add(s, (struct arrival_sample){ end_offset, .wall_ms = wall_ms });
}

static int64_t arrived_ms(const struct arrival_series *s, uint64_t offset)
{
    const struct arrival_sample *sample = arrival_series_find(s, offset);
    return sample != NULL ? sample->wall_ms : -1;
}

TEST(a_record_is_dated_by_the_first_sample_above_it)
{
    struct arrival_series s = { 0 };
    add(&s, 10, 1000);
    add(&s, 20, 2000);
    assert_int_equal(arrived_ms(&s, 9), 1000);
    assert_int_equal(arrived_ms(&s, 10), 2000);
    assert_int_equal(arrived_ms(&s, 20), -1);
    assert_int_equal(arrival_series_end_before(&s, 1000), 0);
    assert_int_equal(arrival_series_end_before(&s, 1001), 10);
    arrival_series_forget_below(&s, 20);
    assert_int_equal(s.samples.n, 1);
    assert_int_equal(arrival_series_end_before(&s, 2001), 20);
    arrival_series_close(&s);
}

TEST(an_earlier_time_corrects_the_samples_of_a_clock_that_was_ahead)
{
    struct arrival_series s = { 0 };
    add(&s, 10, 1000);
    add(&s, 20, 900000);
    add(&s, 20, 3000);
    assert_int_equal(arrived_ms(&s, 0), 1000);
    assert_int_equal(arrived_ms(&s, 10), 3000);
    arrival_series_close(&s);
}

/* Segments end after a quarter of the retention, so this error never postpones a deadline. */
TEST(a_year_of_samples_dates_no_record_early_or_a_fifth_of_its_age_late)
{
    enum { STEP_MS = 300000, SAMPLES = 365 * 288 };
    struct arrival_series s = { 0 };
    for (int64_t i = 1; i <= SAMPLES; i++) add(&s, i, i * STEP_MS);
    assert_int_equal(s.samples.n, ARRIVALS_SAMPLES_MAX);
    for (int64_t i = 1; i <= SAMPLES; i++)
        assert_in_range(arrived_ms(&s, (uint64_t)i - 1) - (i * STEP_MS), 0,
                        (SAMPLES - i) * STEP_MS / 5);
    arrival_series_close(&s);
}

TEST(a_series_is_decoded_as_it_was_encoded)
{
    struct arrival_series s = { 0 }, again = { 0 };
    add(&s, 10, 0);
    (void)arrival_series_add(&s, (struct arrival_sample){ INT64_MAX, 5, .is_lag_only = true });
    struct buf *bytes = arrival_series_encode(&s);
    assert_int_equal(arrival_series_decode(buf_slice(bytes), &again), STATUS_OK);
    assert_int_equal(again.samples.n, 2);
    assert_memory_equal(again.samples.at, s.samples.at, 2 * sizeof *s.samples.at);
    buf_unref(bytes);
    arrival_series_close(&s);
    arrival_series_close(&again);
}

TEST(bytes_that_are_no_series_are_rejected)
{
    static const struct {
        const char *at;
        size_t n;
    } cases[] = {
        { "\x01\x02\x02", 3 },                 /* cut short */
        { "\x01\x02\x02\x00\x00", 5 },         /* a byte too many */
        { "\x02\x02\x02\x00\x00\x02\x00", 7 }, /* an offset twice */
        { "\x02\x02\x04\x00\x02\x01\x00", 7 }, /* a time that descends */
        { "\x81\x02", 2 },                     /* 257 samples */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct arrival_series s = { 0 };
        assert_int_equal(arrival_series_decode(slice_of(cases[i].at, cases[i].n), &s),
                         STATUS_MALFORMED);
        assert_int_equal(s.samples.n, 0);
    }
}
