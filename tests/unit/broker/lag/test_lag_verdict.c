/* Feeds lag_verdict with one observation every ten seconds, of a member that owns two partitions. */
#include <stdlib.h>

#include "broker/lag/lag_verdict.h"
#include "tests/lib/c/test.h"

enum { STEP_S = 10, HOUR_MS = 3600000, NOTHING = 0 };
#define ONLY(finding) (1u << (finding))

struct scene {
    struct lag_group g;
    struct lag_topic t;
    struct lag_partition p[2];
    struct lag_log log[2];
    struct lag_member member;
    struct rebalance_causes causes;
    struct lag_reading note; /* what the leader knows of the client */
    int64_t markers;         /* at the end of partition 0 */
    int64_t record_age_ms;
    bool is_stopped, is_awaited, is_fetching;
};

static int setup(void **state)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    lag_reading_init(&s->note);
    s->g.now_ms = HOUR_MS;
    s->record_age_ms = 5000;
    s->member.poll_timeout_ms = 300000;
    for (int i = 0; i < 2; i++) s->log[i].producer_id = s->log[i].capacity_records = -1;
    return 0;
}

static int teardown(void **state)
{
    free(*state);
    return 0;
}

static void reply_as_leader(const struct scene *s, struct lag_partition *p)
{
    struct lag_reader reader = lag_verdict_reader(p);
    int64_t offset = reader.offset >= 0 ? reader.offset : s->note.first_offset;
    p->reading = s->note;
    if (offset < 0 || (!reader.wants_record && offset >= p->log->start_offset)) return;
    if (offset < p->log->start_offset) offset = p->log->start_offset;
    p->reading.has_record = offset < p->log->stable_offset - s->markers;
    p->reading.next_offset = p->reading.has_record ? offset : p->log->stable_offset;
    if (p->reading.has_record) p->reading.timestamp_ms = s->g.wall_ms - s->record_age_ms;
}

/* Returns the findings as a set. */
static unsigned observe(struct scene *s)
{
    int64_t now_ms = s->g.now_ms + STEP_S * 1000;
    unsigned found = 0;
    s->member.is_busy = s->member.fetches_on = false;
    s->note.fetches += s->is_fetching;
    if (s->is_fetching) s->note.fetch_offset = s->log[0].end_offset;
    s->t = (struct lag_topic){
        .retention_ms = HOUR_MS, .partitions = s->p, .partitions_n = 2, .history = s->t.history
    };
    s->g = (struct lag_group){ .now_ms = now_ms,
                               .wall_ms = now_ms,
                               .awaited = s->is_awaited ? &s->member : NULL,
                               .wait_id = s->g.wait_id,
                               .causes = &s->causes,
                               .runs = s->g.runs,
                               .topics = &s->t,
                               .topics_n = 1,
                               .history = s->g.history };
    for (int i = 0; i < 2; i++) {
        if (s->log[i].producer_id < 0) s->log[i].stable_offset = s->log[i].end_offset;
        s->p[i] = (struct lag_partition){ .committed_offset = s->p[i].committed_offset,
                                          .owner = s->is_stopped ? NULL : &s->member,
                                          .log = &s->log[i],
                                          .history = s->p[i].history };
        reply_as_leader(s, &s->p[i]);
    }
    lag_verdict(&s->g);
    for (int f = 0; f < LAG_FINDINGS; f++) found |= s->g.has[f] ? ONLY(f) : 0;
    return found;
}

/* Partition 0 is written and read at these rates. Returns every finding of that time. */
static unsigned run(struct scene *s, int seconds, int64_t written, int64_t read)
{
    unsigned found = 0;
    for (int i = 0; i < seconds; i += STEP_S) {
        s->log[0].end_offset += written * STEP_S;
        s->p[0].committed_offset += read * STEP_S;
        found |= observe(s);
    }
    return found;
}

TEST(the_wait_begins_with_the_first_record_and_ends_with_a_commit)
{
    struct scene *s = *state;
    assert_int_equal(run(s, 3000, 0, 0), NOTHING);
    s->log[0].end_offset = 1;
    assert_int_equal(run(s, 90, 0, 0), NOTHING);
    assert_int_equal(observe(s), ONLY(LAG_STUCK));
    assert_int_equal(s->g.summary.age_ms, 95000);
    s->p[0].committed_offset = 1;
    assert_int_equal(observe(s), NOTHING);
}

TEST(a_member_that_began_at_the_start_is_stuck_without_a_commit)
{
    struct scene *s = *state;
    s->p[0].committed_offset = s->p[1].committed_offset = -1;
    s->log[0].end_offset = 5000;
    s->note.first_offset = 0;
    assert_int_equal(run(s, 100, 0, 0), ONLY(LAG_STUCK));
    assert_int_equal(s->g.summary.records, 5000);
}

TEST(a_successor_that_begins_at_the_end_inherits_no_finding)
{
    struct scene *s = *state;
    s->p[0].committed_offset = -1;
    s->log[0].end_offset = 5000;
    s->note.first_offset = 0;
    assert_int_equal(run(s, 100, 0, 0), ONLY(LAG_STUCK));
    s->note.first_offset = 5000;
    s->note.began_at_end = true;
    assert_int_equal(observe(s), ONLY(LAG_STUCK)); /* the same member has only asked for the end */
    s->p[0].history.has_new_owner = true;
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
}

TEST(catching_up_in_another_partition_ends_no_finding)
{
    struct scene *s = *state;
    s->log[1].end_offset = 1;
    assert_int_equal(run(s, 100, 0, 0), ONLY(LAG_STUCK));
    s->log[0].end_offset = 5000;
    for (int i = 0; i < 10; i++) assert_int_equal(run(s, STEP_S, 0, 1), ONLY(LAG_STUCK));
}

TEST(a_member_whose_start_is_unknown_is_undecided_until_it_proves_to_read)
{
    struct scene *s = *state;
    s->p[0].committed_offset = -1;
    s->log[0].end_offset = 5000;
    assert_int_equal(run(s, 600, 0, 0), ONLY(LAG_UNDECIDED));
    assert_int_equal(s->g.summary.age_ms, -1);
    s->is_fetching = true;
    run(s, 330, 0, 0);
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
}

TEST(a_listener_that_never_commits_has_no_trend_and_no_age)
{
    struct scene *s = *state;
    s->p[0].committed_offset = s->p[1].committed_offset = -1;
    s->note.first_offset = 0;
    s->note.began_at_end = true;
    assert_int_equal(run(s, 300, 10, 0), NOTHING);
    assert_int_equal(s->g.summary.trend, LAG_TREND_UNKNOWN);
    assert_int_equal(s->g.summary.age_ms, -1);
    assert_int_equal(s->g.summary.loses_records_in_ms, -1);
}

TEST(trailing_markers_are_neither_waited_for_nor_missed)
{
    struct scene *s = *state;
    s->log[0].end_offset = s->markers = 3;
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
    assert_int_equal(s->g.summary.age_ms, 0);
    s->log[0].start_offset = 3;
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
}

TEST(a_partition_is_not_stuck_while_its_owner_works_through_another_backlog)
{
    struct scene *s = *state;
    s->log[0].end_offset = s->log[1].end_offset = 600;
    assert_int_equal(run(s, 600, 0, 1), NOTHING);
    assert_int_equal(run(s, 110, 1, 1), ONLY(LAG_STUCK));
    assert_ptr_equal(lag_topic_worst(&s->t, LAG_STUCK), &s->p[1]);
}

TEST(a_consumer_that_commits_every_four_minutes_is_stuck_only_when_it_stops)
{
    struct scene *s = *state;
    s->is_fetching = true;
    for (int i = 0; i < 10; i++) {
        assert_int_equal(run(s, 240, 10, 0), i == 0 ? ONLY(LAG_UNDECIDED) : NOTHING);
        s->p[0].committed_offset = s->log[0].end_offset;
        s->member.has_committed = true;
    }
    assert_int_equal(run(s, 500, 10, 0), ONLY(LAG_STUCK));
}

TEST(fetches_that_rewind_or_that_may_be_of_another_client_prove_nothing)
{
    struct scene *s = *state;
    s->p[0].committed_offset = s->p[1].committed_offset = -1;
    s->note.first_offset = 0;
    s->is_fetching = s->note.is_shared = true;
    run(s, 600, 10, 0);
    assert_int_equal(observe(s), ONLY(LAG_UNDECIDED));
    s->note.is_shared = false;
    assert_int_equal(observe(s), NOTHING);
    for (s->note.rewinds = 1; s->note.rewinds < 7; s->note.rewinds++) run(s, 10, 10, 0);
    assert_int_equal(observe(s), ONLY(LAG_STUCK));
}

TEST(a_stuck_member_that_leaves_stays_listed_for_an_hour)
{
    struct scene *s = *state;
    run(s, 300, 1, 0);
    s->is_stopped = true;
    run(s, 3590, 0, 0);
    assert_int_equal(observe(s), ONLY(LAG_STUCK));
    assert_false(observe(s) & ONLY(LAG_STUCK));
}

TEST(a_member_that_leaves_early_is_stuck_only_if_it_stays_connected)
{
    struct scene *s = *state;
    s->member.poll_timeout_ms = 60000;
    run(s, 50, 1, 0);
    s->is_stopped = true;
    assert_int_equal(run(s, 60, 1, 0), NOTHING);
    s->note.is_connected = true;
    assert_int_equal(observe(s), ONLY(LAG_STUCK));
}

TEST(a_reader_without_commits_on_an_idle_topic_is_never_stuck)
{
    struct scene *s = *state;
    s->p[0].committed_offset = s->p[1].committed_offset = -1;
    s->log[0].end_offset = 5;
    s->note.first_offset = 0;
    s->is_fetching = true;
    assert_int_equal(run(s, 350, 0, 0), ONLY(LAG_UNDECIDED));
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
}

TEST(a_slow_group_falls_behind_and_gets_both_forecasts)
{
    struct scene *s = *state;
    assert_int_equal(run(s, 50, 100, 50), NOTHING);
    assert_int_equal(run(s, 50, 100, 50), ONLY(LAG_FALLING_BEHIND));
    assert_int_equal(s->g.summary.loses_records_in_ms, 2 * (HOUR_MS - 5000));
    s->log[0].capacity_records = 6500;
    run(s, 10, 100, 50);
    assert_int_equal(s->g.summary.loses_records_in_ms, 20000);
    run(s, 90, 100, 125);
    assert_int_equal(run(s, 10, 100, 125), NOTHING);
    assert_int_equal(s->g.summary.catches_up_in_ms, 120000);
    assert_int_equal(s->g.summary.loses_records_in_ms, -1);
}

TEST(a_stuck_partition_expires_however_fast_the_others_are_read)
{
    struct scene *s = *state;
    s->log[1].end_offset = 1;
    assert_int_equal(run(s, 120, 100, 100), ONLY(LAG_STUCK));
    assert_int_equal(s->g.summary.loses_records_in_ms, HOUR_MS - s->g.summary.age_ms);
}

TEST(a_job_without_commits_repeats_only_if_it_restarts_faster_than_cron)
{
    struct scene *s = *state;
    s->p[0].committed_offset = s->p[1].committed_offset = -1;
    for (int i = 1; i <= 14; i++) {
        s->g.runs++;
        s->causes.repeats++;
        assert_int_equal(run(s, i <= 10 ? 60 : 20, 0, 0),
                         i == 14 ? ONLY(LAG_REBALANCE_REPEATING) : NOTHING);
    }
}

TEST(a_steady_backlog_and_a_burst_are_harmless)
{
    struct scene *s = *state;
    s->log[0].end_offset = 1000000;
    assert_int_equal(run(s, 600, 10, 10), NOTHING);
    assert_int_equal(s->g.summary.trend, LAG_TREND_STEADY);
    assert_int_equal(run(s, 20, 5000, 20), NOTHING);
    assert_int_equal(run(s, 600, 10, 20), NOTHING);
}

TEST(a_stopped_group_is_listed_only_near_the_end_of_retention)
{
    struct scene *s = *state;
    s->is_stopped = true;
    assert_int_equal(run(s, 2800, 10, 0), NOTHING);
    assert_int_equal(run(s, 200, 10, 0), ONLY(LAG_FALLING_BEHIND));
    s->is_stopped = false;
    assert_int_equal(run(s, 200, 10, 100), NOTHING);
}

TEST(missed_records_stay_listed_for_an_hour_after_the_group_moves_on)
{
    struct scene *s = *state;
    s->is_stopped = true;
    s->p[0].committed_offset = 10;
    s->log[0].start_offset = s->log[0].end_offset = 1000;
    assert_int_equal(observe(s), ONLY(LAG_OVERTAKEN));
    assert_int_equal(s->g.summary.records, 0);
    s->p[0].committed_offset = 1000;
    run(s, 3600, 0, 0);
    assert_int_equal(s->g.summary.missed_records, 990);
    assert_int_equal(observe(s), NOTHING);
}

TEST(a_running_member_has_missed_only_what_it_failed_to_fetch)
{
    struct scene *s = *state;
    s->log[0].start_offset = s->log[0].end_offset = 100;
    assert_int_equal(run(s, 20, 0, 0), NOTHING);
    s->p[0].committed_offset = 100;
    assert_int_equal(observe(s), NOTHING);
    s->note.skipped_from = 150;
    s->note.skipped_to = s->p[0].committed_offset = 400;
    s->log[0].start_offset = s->log[0].end_offset = 400;
    assert_int_equal(run(s, 60, 1, 1), ONLY(LAG_OVERTAKEN));
    assert_int_equal(s->g.summary.missed_records, 250);
}

TEST(an_old_transaction_blocks_only_a_group_that_stands_at_it)
{
    struct scene *s = *state;
    s->log[0].end_offset = s->log[0].producer_id = 7;
    assert_int_equal(run(s, 50, 0, 0), NOTHING);
    s->log[0].transaction_age_ms = 60000;
    assert_int_equal(run(s, 600, 0, 0), ONLY(LAG_BLOCKED));
    s->p[0].committed_offset = 7;
    assert_int_equal(observe(s), NOTHING);
}

TEST(a_blocked_group_is_not_expected_to_catch_up)
{
    struct scene *s = *state;
    s->log[0].end_offset = s->log[0].producer_id = 70;
    s->log[0].stable_offset = 60;
    s->log[0].transaction_age_ms = 60000;
    assert_int_equal(run(s, 60, 0, 1), ONLY(LAG_BLOCKED));
    assert_int_equal(s->g.summary.catches_up_in_ms, -1);
}

TEST(time_without_a_leader_is_unknown_and_not_held_against_the_consumer)
{
    struct scene *s = *state;
    run(s, 30, 1, 0);
    s->log[0].end_offset = -1;
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
    assert_false(s->g.summary.is_complete);
    assert_int_equal(s->g.summary.age_ms, -1);
    s->log[0].end_offset = 30;
    assert_int_equal(observe(s), NOTHING);
}

TEST(offsets_beyond_the_end_have_no_lag)
{
    struct scene *s = *state;
    observe(s);
    s->p[0].committed_offset = s->p[1].committed_offset = INT64_MAX;
    assert_int_equal(run(s, 600, 10, 0), NOTHING);
    assert_int_equal(s->g.summary.records, 0);
}

TEST(a_rebalance_is_stalled_only_while_it_waits_for_the_same_member)
{
    struct scene *s = *state;
    s->is_awaited = true;
    for (s->g.wait_id = 1; s->g.wait_id < 5; s->g.wait_id++)
        assert_int_equal(run(s, 50, 0, 0), NOTHING);
    assert_int_equal(run(s, 70, 0, 0), ONLY(LAG_REBALANCE_STALLED));
}

TEST(a_deployment_and_its_rollback_do_not_repeat_but_a_crash_loop_does)
{
    struct scene *s = *state;
    struct member_name name = { .id = slice_of_text("m") };
    uint32_t joined[20] = { 0 };
    for (int i = 0; i < 40; i++) {
        rebalance_causes_leave(&s->causes, name, joined[i % 20]);
        joined[i % 20] = rebalance_causes_join(&s->causes);
        rebalance_causes_request(&s->causes, name);
        assert_int_equal(observe(s), NOTHING);
    }
    run(s, 600, 0, 0);
    for (int i = 1; i <= 4; i++) {
        rebalance_causes_leave(&s->causes, name, rebalance_causes_join(&s->causes));
        assert_int_equal(run(s, 300, 0, 0), i == 4 ? ONLY(LAG_REBALANCE_REPEATING) : NOTHING);
    }
    run(s, 600, 0, 0);
    assert_int_equal(observe(s), NOTHING);
}

TEST_FIXTURE(setup, teardown)
