#include <stdio.h>
#include <string.h>

#include "common/base/metrics.h"
#include "tests/lib/c/test.h"

static int setup(void **state)
{
    *state = metrics_new();
    return 0;
}

static int teardown(void **state)
{
    metrics_free(*state);
    return 0;
}

static void expect_text(struct metrics *m, const char *want)
{
    struct text text = { 0 };
    metrics_render(m, &text);
    assert_string_equal(text.at == NULL ? "" : text.at, want);
    assert_int_equal(text.n, strlen(want));
    text_close(&text);
}

static double read_gauge(void *arg)
{
    return *(double *)arg;
}

TEST(counters_and_gauges_are_rendered_with_help_and_type)
{
    struct metrics *m = *state;
    double value = 0.25;
    static const char *const names[] = { "type", "status" };
    static const char *const ok[] = { "start_raft_group", "ok" }, *const bad[] = { "stop",
                                                                                   "failed" };
    struct metric_family *f =
        metrics_counters(m, "inter_broker_requests_total", "Requests.", names, 2);
    ++*metric_counter(f, ok);
    ++*metric_counter(f, ok);
    *metric_counter(f, bad) += UINT64_C(12345678901234567);
    metrics_gauge(m, "load", "Share.", read_gauge, &value);
    expect_text(m,
                "# HELP inter_broker_requests_total Requests.\n"
                "# TYPE inter_broker_requests_total counter\n"
                "inter_broker_requests_total{type=\"start_raft_group\",status=\"ok\"} 2\n"
                "inter_broker_requests_total{type=\"stop\",status=\"failed\"} 12345678901234567\n"
                "# HELP load Share.\n"
                "# TYPE load gauge\n"
                "load 0.25\n");
}

TEST(a_histogram_is_cumulative_and_shown_in_its_unit)
{
    struct metrics *m = *state;
    static const uint64_t upper[] = { 1000, 500000, 2000000 };
    static const struct histogram_bounds bounds = { upper, 3, 1e-6 };
    static const char *const names[] = { "type" }, *const values[] = { "x" };
    struct histogram *h = metric_histogram(metrics_histograms(m, "request_duration_seconds",
                                                              "How long.", names, 1, &bounds),
                                           values);
    histogram_add(h, 1000);
    histogram_add(h, 1001);
    histogram_add(h, 3000000);
    expect_text(m, "# HELP request_duration_seconds How long.\n"
                   "# TYPE request_duration_seconds histogram\n"
                   "request_duration_seconds_bucket{type=\"x\",le=\"0.001\"} 1\n"
                   "request_duration_seconds_bucket{type=\"x\",le=\"0.5\"} 2\n"
                   "request_duration_seconds_bucket{type=\"x\",le=\"2\"} 2\n"
                   "request_duration_seconds_bucket{type=\"x\",le=\"+Inf\"} 3\n"
                   "request_duration_seconds_sum{type=\"x\"} 3.002001\n"
                   "request_duration_seconds_count{type=\"x\"} 3\n");
}

TEST(label_values_are_escaped)
{
    struct metrics *m = *state;
    static const char *const names[] = { "topic" }, *const values[] = { "a\"b\\c\nd" };
    *metric_counter(metrics_counters(m, "n_total", "With\nnewline.", names, 1), values) = 1;
    expect_text(m, "# HELP n_total With\\nnewline.\n"
                   "# TYPE n_total counter\n"
                   "n_total{topic=\"a\\\"b\\\\c\\nd\"} 1\n");
}

TEST(the_same_name_is_the_same_family_and_series)
{
    struct metrics *m = *state;
    struct metric_family *f = metrics_counters(m, "n_total", "N.", NULL, 0);
    assert_ptr_equal(metrics_counters(m, "n_total", "N.", NULL, 0), f);
    assert_ptr_equal(metric_counter(f, NULL), metric_counter(f, NULL));
}

TEST(too_many_label_sets_are_counted_as_other)
{
    struct metrics *m = *state;
    static const char *const names[] = { "topic" };
    struct metric_family *f = metrics_counters(m, "n_total", "N.", names, 1);
    for (int i = 0; i < METRICS_SERIES_MAX + 50; i++) {
        char name[16];
        snprintf(name, sizeof name, "t%d", i);
        const char *values[] = { name };
        ++*metric_counter(f, values);
    }
    const char *other[] = { "other" };
    assert_int_equal(*metric_counter(f, other), 50);
}

static void read_topics(void *arg, struct metrics_reading *into)
{
    const char *a[] = { "a" }, *b[] = { "b" };
    metrics_emit(into, a, 7);
    metrics_emit(into, b, 1e18);
}

static void read_too_many(void *arg, struct metrics_reading *into)
{
    for (int i = 0; i < 2 * METRICS_EMITTED_MAX; i++) {
        const char *same[] = { "x" };
        metrics_emit(into, same, i);
    }
}

TEST(what_is_kept_elsewhere_is_asked_for_when_somebody_looks)
{
    struct metrics *m = *state;
    static const char *const names[] = { "topic" };
    metrics_read(m, METRIC_COUNTER, "bytes_total", "B.", names, 1, read_topics, NULL);
    expect_text(m, "# HELP bytes_total B.\n# TYPE bytes_total counter\n"
                   "bytes_total{topic=\"a\"} 7\nbytes_total{topic=\"b\"} 1e+18\n");
}

TEST(a_reading_has_an_end_too)
{
    struct metrics *m = *state;
    static const char *const names[] = { "topic" };
    struct text text = { 0 };
    metrics_read(m, METRIC_GAUGE, "g", "G.", names, 1, read_too_many, NULL);
    metrics_render(m, &text);
    size_t lines = 0;
    for (const char *at = text.at; (at = strchr(at, '\n')) != NULL; at++) lines++;
    assert_int_equal(lines, METRICS_EMITTED_MAX + 2);
    text_close(&text);
}

TEST(one_family_can_be_read_alone)
{
    struct metrics *m = *state;
    struct text text = { 0 };
    ++*metric_counter(metrics_counters(m, "n_total", "N.", NULL, 0), NULL);
    ++*metric_counter(metrics_counters(m, "other_total", "O.", NULL, 0), NULL);
    metrics_render_family(m, "nobody_total", &text);
    assert_int_equal(text.n, 0);
    metrics_render_family(m, "n_total", &text);
    assert_string_equal(text.at, "# HELP n_total N.\n# TYPE n_total counter\nn_total 1\n");
    text_close(&text);
}

TEST_FIXTURE(setup, teardown)
