#include <stdio.h>
#include <stdlib.h>

#include "common/security/audit.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

struct world {
    struct sim_single s;
    struct metrics *metrics;
    struct audit *audit;
    char *text;
    bool is_closed;
};

static int setup(void **state)
{
    struct world *w = *state = calloc(1, sizeof *w);
    struct err err;
    w->s = sim_single_new(1, NULL, NULL);
    w->metrics = metrics_new();
    w->audit = audit_new(w->s.env, w->metrics);
    assert_int_equal(env_path_make_folder(w->s.env, "logs"), STATUS_OK);
    assert_int_equal(audit_open_file(w->audit, "logs/audit", "broker/1", &err), STATUS_OK);
    return 0;
}

static void on_closed(void *arg)
{
    ((struct world *)arg)->is_closed = true;
}

static void close_log(struct world *w)
{
    if (!w->is_closed) audit_close(w->audit, on_closed, w);
    sim_run_for(w->s.sim, 500);
    assert_true(w->is_closed);
}

static int teardown(void **state)
{
    struct world *w = *state;
    close_log(w);
    audit_free(w->audit);
    metrics_free(w->metrics);
    sim_single_free(&w->s);
    free(w->text);
    free(w);
    return 0;
}

static const char *contents(struct world *w, const char *path)
{
    struct env_file *file;
    uint64_t size_bytes;
    size_t got;
    sim_run_for(w->s.sim, 5000);
    assert_int_equal(env_file_open(w->s.env, path, ENV_OPEN_READ, &file), STATUS_OK);
    assert_int_equal(env_file_size(file, &size_bytes), STATUS_OK);
    free(w->text);
    w->text = calloc(1, size_bytes + 1);
    assert_int_equal(env_file_read(file, w->text, size_bytes, 0, &got), STATUS_OK);
    env_file_close(file);
    return w->text;
}

static size_t lines(struct world *w, const char *path)
{
    size_t n = 0;
    for (const char *at = contents(w, path); *at != '\0'; at++) n += *at == '\n';
    return n;
}

static void record(struct world *w, enum audit_kind kind, const char *resource)
{
    audit_record(w->audit, &(struct audit_event){ .kind = kind,
                                                  .outcome = AUDIT_DENIED,
                                                  .resource = slice_of_text(resource) });
}

TEST(client_text_cannot_break_out_of_its_json_string)
{
    struct world *w = *state;
    record(w, AUDIT_AUTHORIZATION, "a\"}\n\\\xff\xc3\xa9");
    assert_non_null(
        strstr(contents(w, "logs/audit"),
               "Z\",\"node\":\"broker/1\",\"event\":\"authorization\",\"outcome\":"
               "\"denied\",\"resource\":\"a\\\"}\\u000a\\\\\\u00ff\xc3\xa9\",\"count\":1}\n"));
}

TEST(repeats_become_one_line_a_minute_but_changes_do_not)
{
    struct world *w = *state;
    for (int i = 0; i < 100; i++) record(w, AUDIT_AUTHORIZATION, "t");
    assert_int_equal(lines(w, "logs/audit"), 1);
    sim_run_for(w->s.sim, 60000);
    assert_int_equal(lines(w, "logs/audit"), 2);
    assert_non_null(strstr(w->text, "\"count\":99}"));
    for (int i = 0; i < 3; i++) record(w, AUDIT_CHANGE, "t");
    assert_int_equal(lines(w, "logs/audit"), 5);
}

TEST(closing_writes_the_pending_repeats)
{
    struct world *w = *state;
    for (int i = 0; i < 3; i++) record(w, AUDIT_AUTHORIZATION, "t");
    close_log(w);
    assert_non_null(strstr(contents(w, "logs/audit"), "\"count\":2}"));
}

TEST(reopening_follows_a_rotation)
{
    struct world *w = *state;
    record(w, AUDIT_CHANGE, "before");
    assert_int_equal(lines(w, "logs/audit"), 1);
    assert_int_equal(env_path_rename(w->s.env, "logs/audit", "logs/audit.1"), STATUS_OK);
    audit_reopen(w->audit);
    record(w, AUDIT_CHANGE, "after");
    assert_int_equal(lines(w, "logs/audit.1"), 1);
    assert_int_equal(lines(w, "logs/audit"), 1);
}

TEST(overflow_drops_events_and_states_the_gap)
{
    enum { EVENTS = 3000 };
    struct world *w = *state;
    char escaped_sixfold[600] = "", gap[64];
    memset(escaped_sixfold, 1, sizeof escaped_sixfold - 1);
    for (int i = 0; i < EVENTS; i++) record(w, AUDIT_CHANGE, escaped_sixfold);
    size_t written = lines(w, "logs/audit") - 1;
    assert_in_range(written, 2000, EVENTS - 1);
    snprintf(gap, sizeof gap, "\"event\":\"gap\",\"count\":%zu}\n", EVENTS - written);
    assert_non_null(strstr(w->text, gap));
    assert_int_equal(sim_process_trace_count(w->s.process, "the audit log has a gap"), 1);
}

TEST(unwritable_file_is_reported_once_and_the_log_resumes)
{
    struct world *w = *state;
    assert_int_equal(env_path_rename(w->s.env, "logs", "moved"), STATUS_OK);
    audit_reopen(w->audit);
    record(w, AUDIT_CHANGE, "lost");
    sim_run_for(w->s.sim, 5000);
    assert_int_equal(sim_process_trace_count(w->s.process, "cannot write the audit log"), 1);
    assert_int_equal(env_path_make_folder(w->s.env, "logs"), STATUS_OK);
    assert_non_null(strstr(contents(w, "logs/audit"), "\"event\":\"gap\",\"count\":1}"));
}

TEST_FIXTURE(setup, teardown)
