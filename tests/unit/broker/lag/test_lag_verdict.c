/* Feeds lag_verdict with one observation every ten seconds, of a member that owns two partitions. */
#include <stdlib.h>

#include "broker/lag/lag_verdict.h"
#include "tests/lib/c/test.h"

enum { STEP_S = 10, HOUR_MS = 3600000, LIMIT_S = 100, STEPS_MAX = 1000, NOTHING = 0 };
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
    int64_t ends[STEPS_MAX]; /* of partition 0, at each observation */
    int steps;
    uint32_t leader_term;
    bool is_stopped, is_awaited, is_unassigned, is_standby, has_old_leader, has_commits;
    bool is_unlimited;
};

static int setup(void **state)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    lag_reading_init(&s->note);
    s->g.now_ms = HOUR_MS;
    s->leader_term = 1;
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
    struct lag_reading *r = &p->reading;
    *r = s->note;
    int64_t offset = reader.follows_fetches && r->fetches > 0 ? r->fetch_offset : reader.offset;
    if (offset < 0) return;
    if (offset < p->log->start_offset) offset = p->log->start_offset;
    r->has_record = offset < p->log->stable_offset - s->markers;
    r->next_offset =
        r->has_record || offset > p->log->stable_offset ? offset : p->log->stable_offset;
    for (int i = s->steps - 1; !s->has_old_leader && i >= 0 && s->ends[i] > r->next_offset; i--) {
        r->waited_ms = (int64_t)(s->steps - 1 - i) * STEP_S * 1000;
        r->sampled_offset = s->ends[i];
    }
}

/* Returns the findings as a set. */
static unsigned observe(struct scene *s)
{
    int64_t now_ms = s->g.now_ms + STEP_S * 1000;
    unsigned found = 0;
    assert_true(s->steps < STEPS_MAX);
    s->ends[s->steps++] = s->log[0].end_offset;
    s->t = (struct lag_topic){ .retention_ms = HOUR_MS,
                               .limit_ms = s->is_unlimited ? -1 : LIMIT_S * 1000,
                               .is_standby = s->is_standby,
                               .partitions = s->p,
                               .partitions_n = 2,
                               .history = s->t.history };
    s->g = (struct lag_group){ .now_ms = now_ms,
                               .wall_ms = now_ms,
                               .has_members = !s->is_stopped,
                               .rebalances = { .awaited = s->is_awaited ? &s->member : NULL,
                                               .wait_id = s->g.rebalances.wait_id,
                                               .causes = &s->causes },
                               .topics = &s->t,
                               .topics_n = 1,
                               .history = s->g.history };
    for (int i = 0; i < 2; i++) {
        if (s->log[i].producer_id < 0) s->log[i].stable_offset = s->log[i].end_offset;
        s->p[i] =
            (struct lag_partition){ .index = i,
                                    .committed_offset = s->p[i].committed_offset,
                                    .awaits_commit = s->has_commits && s->p[i].committed_offset < 0,
                                    .leader_term = s->leader_term,
                                    .owner = s->is_stopped || s->is_unassigned ? NULL : &s->member,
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

TEST(a_group_is_listed_exactly_while_a_record_has_waited_beyond_the_limit)
{
    struct scene *s = *state;
    assert_int_equal(run(s, 3000, 0, 0), NOTHING);
    s->log[0].end_offset = 1;
    assert_int_equal(run(s, LIMIT_S + STEP_S, 0, 0), NOTHING);
    assert_int_equal(observe(s), ONLY(LAG_STUCK));
    assert_int_equal(s->g.summary.age_ms, (LIMIT_S + STEP_S) * 1000);
    assert_int_equal(s->p[0].wait.cause, WAIT_NO_PROGRESS);
    s->p[0].committed_offset = 1;
    assert_int_equal(observe(s), NOTHING);
}

TEST(a_dead_consumer_falls_behind_with_the_time_at_which_it_left)
{
    struct scene *s = *state;
    run(s, 60, 5, 5);
    s->is_stopped = true;
    int64_t left_ms = s->g.wall_ms + STEP_S * 1000;
    assert_int_equal(run(s, 2 * LIMIT_S, 5, 0), ONLY(LAG_FALLING_BEHIND));
    assert_int_equal(s->p[0].wait.cause, WAIT_NO_MEMBER);
    assert_int_equal(s->p[0].wait.cause_since_ms, left_ms);
    assert_in_range(s->g.summary.loses_records_in_ms, HOUR_MS - 2 * LIMIT_S * 1000, HOUR_MS);
}

TEST(a_partition_without_a_member_counts_the_records_since_the_subscription)
{
    struct scene *s = *state;
    s->is_unassigned = true;
    s->p[0].committed_offset = -1;
    s->log[0].end_offset = 1000;
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
    assert_int_equal(run(s, 2 * LIMIT_S, 1, 0), ONLY(LAG_FALLING_BEHIND));
    assert_int_equal(s->p[0].wait.cause, WAIT_UNASSIGNED);
    assert_int_equal(s->p[0].wait.position, WAIT_POSITION_SUBSCRIPTION);
    assert_int_equal(s->g.summary.records, 2 * LIMIT_S);
}

TEST(a_reader_without_commits_is_measured_at_its_latest_fetch)
{
    struct scene *s = *state;
    s->p[0].committed_offset = -1;
    s->note.fetches = 1;
    for (int i = 0; i < 60; i++) {
        s->note.fetch_offset = s->log[0].end_offset;
        assert_int_equal(run(s, STEP_S, 1, 0), NOTHING);
    }
    assert_int_equal(run(s, 2 * LIMIT_S, 1, 0), ONLY(LAG_STUCK));
    assert_int_equal(s->p[0].wait.position, WAIT_POSITION_FETCH);
}

/* The member's library has fetched the whole backlog of partition 0, which has no commit. */
static void prefetch_backlog(struct scene *s)
{
    s->p[0].committed_offset = -1;
    s->note.fetches = 1;
    s->note.first_offset = 0;
    s->note.fetch_offset = s->log[0].end_offset = 5000;
}

TEST(prefetching_is_no_progress_in_a_group_that_commits_even_after_a_reconnection)
{
    struct scene *s = *state;
    s->has_commits = true;
    prefetch_backlog(s);
    assert_int_equal(observe(s), NOTHING);
    assert_int_equal(s->g.summary.records, 5000);
    s->note.first_offset = 5000;
    assert_int_equal(run(s, 2 * LIMIT_S, 0, 0), ONLY(LAG_STUCK));
    assert_int_equal(s->g.summary.records, 5000);
    assert_string_equal(wait_cause_text(&s->p[0].wait).text, "no first commit for 3 min");
    s->p[0].committed_offset = 5000;
    assert_int_equal(observe(s), NOTHING);
}

TEST(the_first_commit_in_another_partition_reveals_what_was_only_prefetched)
{
    struct scene *s = *state;
    prefetch_backlog(s);
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
    s->has_commits = true;
    assert_int_equal(run(s, LIMIT_S, 0, 0) & ONLY(LAG_STUCK), ONLY(LAG_STUCK));
    assert_int_equal(s->g.summary.records, 5000);
}

TEST(a_successor_without_a_commit_is_measured_from_where_it_begins)
{
    struct scene *s = *state;
    s->has_commits = true;
    prefetch_backlog(s);
    observe(s);
    s->member.id_hash++;
    observe(s);
    s->note.first_offset = 5000;
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
    assert_int_equal(s->g.summary.records, 0);
}

TEST(a_consumer_that_dies_before_any_commit_keeps_its_backlog)
{
    struct scene *s = *state;
    prefetch_backlog(s);
    run(s, 300, 0, 0);
    s->is_stopped = true;
    s->note.fetches = 0;
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
    assert_int_equal(s->g.summary.records, 5000);
}

TEST(the_backlog_of_a_consumer_that_died_before_any_commit_has_a_wait)
{
    struct scene *s = *state;
    prefetch_backlog(s);
    run(s, 100, 0, 0);
    s->is_stopped = s->is_unlimited = true;
    s->note.fetches = 0;
    assert_int_equal(run(s, 300, 0, 0), NOTHING);
    assert_int_equal(s->g.summary.records, 5000);
    assert_in_range(s->g.summary.age_ms, 390000, 400000);
}

TEST(a_member_that_hangs_on_the_first_record_after_a_quiet_hour_keeps_its_backlog)
{
    struct scene *s = *state;
    s->p[0].committed_offset = -1;
    s->note.fetches = 1;
    s->note.first_offset = 0;
    run(s, 3600, 0, 0);
    prefetch_backlog(s);
    run(s, 300, 0, 0);
    assert_int_equal(s->g.summary.records, 5000);
}

TEST(a_member_that_outlasts_its_poll_timeout_without_any_commit_has_read_what_it_fetched)
{
    struct scene *s = *state;
    prefetch_backlog(s);
    assert_int_equal(run(s, 300, 0, 0), NOTHING);
    assert_int_equal(s->g.summary.records, 5000);
    assert_int_equal(run(s, 60, 0, 0), NOTHING);
    assert_int_equal(s->g.summary.records, 0);
}

TEST(a_slow_reader_falls_behind_with_its_rates_and_then_catches_up)
{
    struct scene *s = *state;
    assert_int_equal(run(s, 300, 10, 4), ONLY(LAG_FALLING_BEHIND));
    assert_string_equal(wait_cause_text(&s->p[0].wait).text, "reads 4.0/s while 10.0/s arrive");
    assert_int_equal(s->g.summary.trend, LAG_TREND_GROWING);
    run(s, 180, 10, 15);
    assert_int_equal(s->g.summary.trend, LAG_TREND_SHRINKING);
    assert_int_equal(s->g.summary.catches_up_in_ms, 180000);
}

TEST(a_backlog_that_grows_in_bursts_is_listed_and_never_shrinks)
{
    struct scene *s = *state;
    for (int i = 0; i < 100; i++) {
        unsigned found = run(s, STEP_S, i % 5 == 0 ? 50 : 0, 4);
        if (i < 20) continue;
        assert_int_equal(found, ONLY(LAG_FALLING_BEHIND));
        assert_int_equal(s->g.summary.trend, LAG_TREND_GROWING);
    }
}

TEST(markers_and_the_copied_groups_of_a_standby_are_never_listed)
{
    struct scene *s = *state;
    s->log[0].end_offset = s->markers = 1;
    assert_int_equal(run(s, 600, 0, 0), NOTHING);
    s->is_standby = true;
    assert_int_equal(run(s, 600, 1, 0), NOTHING);
    s->is_standby = false;
    assert_int_not_equal(observe(s), NOTHING);
}

TEST(a_wait_behind_a_transaction_keeps_its_code)
{
    struct scene *s = *state;
    s->log[0].end_offset = s->log[0].producer_id = 7;
    assert_int_equal(run(s, LIMIT_S, 0, 0), NOTHING);
    assert_int_equal(run(s, 600, 0, 0), ONLY(LAG_BLOCKED));
    assert_int_equal(s->g.summary.catches_up_in_ms, -1);
    s->p[0].committed_offset = 7;
    assert_int_equal(observe(s), NOTHING);
}

TEST(a_group_without_members_is_not_blocked_by_a_transaction)
{
    struct scene *s = *state;
    observe(s);
    s->is_stopped = true;
    s->log[0].end_offset = s->log[0].producer_id = 7;
    assert_int_equal(run(s, 600, 0, 0), ONLY(LAG_FALLING_BEHIND));
    assert_int_equal(s->p[0].wait.cause, WAIT_NO_MEMBER);
}

TEST(a_leader_without_samples_gives_a_wait_of_at_least_what_the_coordinator_has_seen)
{
    struct scene *s = *state;
    s->has_old_leader = true;
    s->log[0].end_offset = 1000;
    assert_int_equal(run(s, LIMIT_S, 0, 1), NOTHING);
    assert_int_equal(run(s, 2 * STEP_S, 0, 1), ONLY(LAG_FALLING_BEHIND));
    assert_true(s->p[0].wait.is_at_least);
}

TEST(a_partition_without_a_leader_has_an_unknown_wait_and_ends_no_finding)
{
    struct scene *s = *state;
    run(s, 2 * LIMIT_S, 1, 0);
    s->log[0].end_offset = -1;
    assert_int_equal(observe(s), ONLY(LAG_STUCK));
    assert_true(s->t.is_carried[LAG_STUCK] && !s->g.summary.is_complete);
    assert_int_equal(s->g.summary.age_ms, -1);
}

TEST(missed_records_count_up_to_the_next_fetch)
{
    struct scene *s = *state;
    s->is_stopped = true;
    s->log[0] = (struct lag_log){ .start_offset = 100, .end_offset = 1000, .producer_id = -1 };
    assert_int_equal(observe(s), ONLY(LAG_OVERTAKEN));
    assert_int_equal(s->g.summary.missed_records, 100);
    s->is_stopped = false;
    s->note.first_offset = s->p[0].committed_offset = 1000;
    assert_int_equal(observe(s), ONLY(LAG_OVERTAKEN));
    assert_int_equal(s->g.summary.missed_records, 1000);
}

TEST(a_member_that_rejoins_whenever_a_broker_restarts_is_not_blamed)
{
    struct scene *s = *state;
    struct member_name name = { .id = slice_of_text("m") };
    observe(s);
    while (s->leader_term++ < 10) {
        rebalance_causes_leave(&s->causes, name, rebalance_causes_join(&s->causes));
        assert_int_equal(run(s, 30, 0, 0), NOTHING);
    }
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
    for (s->g.rebalances.wait_id = 1; s->g.rebalances.wait_id < 5; s->g.rebalances.wait_id++)
        assert_int_equal(run(s, 50, 0, 0), NOTHING);
    assert_int_equal(run(s, 70, 0, 0), ONLY(LAG_REBALANCE_STALLED));
}

TEST(autoscaling_that_leaves_no_record_unread_does_not_repeat)
{
    struct scene *s = *state;
    struct member_name name = { .id = slice_of_text("m") };
    for (int i = 0; i < 10; i++) {
        rebalance_causes_leave(&s->causes, name, rebalance_causes_join(&s->causes));
        assert_int_equal(run(s, 100, 1, 1), NOTHING);
    }
}

TEST(frequent_deployments_do_not_repeat_but_a_loop_that_leaves_a_record_unread_does)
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
    for (int i = 0; i < 6; i++) {
        rebalance_causes_leave(&s->causes, name, rebalance_causes_join(&s->causes));
        assert_int_equal(run(s, 180, 1, 1), NOTHING);
    }
    s->is_standby = true; /* so that the record that now waits has no finding of its own */
    run(s, 30, 1, 0);
    for (int i = 1; i <= 4; i++) {
        rebalance_causes_leave(&s->causes, name, rebalance_causes_join(&s->causes));
        assert_int_equal(run(s, 300, 0, 0), i == 4 ? ONLY(LAG_REBALANCE_REPEATING) : NOTHING);
    }
    run(s, 600, 0, 0);
    assert_int_equal(observe(s), NOTHING);
}

TEST_FIXTURE(setup, teardown)
