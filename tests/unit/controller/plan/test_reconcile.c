#include "tests/lib/c/test.h"
#include "tests/unit/controller/plan/scene.h"

#define EXPECT(s, expected)                                                                        \
    do {                                                                                           \
        char told[4096];                                                                           \
        assert_string_equal(scene_tell(s, told, sizeof told), expected);                           \
    } while (0)

static void assert_says(const char *text, const char *part)
{
    if (strstr(text, part) == NULL) fail_msg("'%s' does not say '%s'", text, part);
}

/* ---- create ---- */

TEST(a_new_partition_is_started_at_all_its_founding_voters)
{
    struct scene s;
    scene_init(&s, 3);
    scene_partition(&s, "1@1:F 2@2:F 3@3:F");
    EXPECT(&s, "start 1@1 join=false [1 2 3] | start 2@2 join=false [1 2 3] | "
               "start 3@3 join=false [1 2 3]");
    scene_close(&s);
}

TEST(an_answer_or_a_report_of_creation_is_recorded_and_not_asked_for_again)
{
    struct scene s;
    scene_init(&s, 3);
    scene_partition(&s, "1@1:F 2@2:F 3@3:FC");
    scene_do(&s, NULL);
    scene_has(&s, 2, "2:R");
    scene_has(&s, 3, "3:R");
    EXPECT(&s, "record 1 created | record 2 created");
    scene_close(&s);
}

TEST(a_start_that_failed_waits_for_its_back_off_and_says_so)
{
    struct scene s;
    scene_init(&s, 1);
    scene_partition(&s, "1@1:F");
    scene_do(&s, "no space left on the device");
    EXPECT(&s, "");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_int_equal(v.kind, VERDICT_BLOCKED);
    assert_says(v.blocked, "start on broker 1 failed 1 time: no space left on the device");
    assert_string_equal(v.next_action, "start replica 1 on broker 1");
    assert_int_equal(v.next_try_ms, s.now_ms + ATTEMPT_BACKOFF_FIRST_MS);
    s.now_ms += ATTEMPT_BACKOFF_FIRST_MS;
    EXPECT(&s, "start 1@1 join=false [1]");
    scene_close(&s);
}

TEST(a_new_partition_is_blocked_only_if_its_first_election_takes_long)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 3);
    struct wanted_partition *p = scene_partition(&s, "1@1:F 2@2:F 3@3:F");
    scene_explain(&s, 0, &v);
    assert_int_equal(v.kind, VERDICT_WORKING);
    scene_do(&s, NULL);
    scene_has(&s, 1, "1:R");
    scene_has(&s, 2, "2:R");
    scene_has(&s, 3, "3:R");
    for (size_t i = 0; i < p->n; i++) p->replicas[i].created = true;
    scene_explain(&s, 0, &v);
    assert_int_equal(v.kind, VERDICT_WORKING);
    s.now_ms += 10000;
    scene_explain(&s, 0, &v);
    assert_int_equal(v.kind, VERDICT_BLOCKED);
    scene_close(&s);
}

TEST(a_leader_with_an_own_entry_is_recorded_as_founded)
{
    struct scene s;
    scene_init(&s, 3);
    scene_partition(&s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R"), scene_has(&s, 3, "3:R");
    scene_leads(&s, 2, "1v 2v 3v")->leader.serving = false;
    EXPECT(&s, "");
    s.led[0][0].leader.serving = true;
    EXPECT(&s, "record founded");
    scene_close(&s);
}

TEST(after_founding_nobody_gets_join_false_a_latecomer_comes_under_a_new_id)
{
    struct scene s;
    scene_init(&s, 3);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:F");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R");
    scene_leads(&s, 2, "1v 2v 3v");
    EXPECT(&s, "replace 3@3");
    scene_close(&s);
}

TEST(a_latecomer_that_was_started_after_all_is_only_recorded)
{
    struct scene s;
    scene_init(&s, 3);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:F");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R"), scene_has(&s, 3, "3:R");
    scene_leads(&s, 2, "1v 2v 3v");
    EXPECT(&s, "record 3 created");
    scene_close(&s);
}

TEST(a_latecomer_whose_start_is_not_answered_is_waited_for)
{
    struct scene s;
    scene_init(&s, 3);
    struct wanted_partition *p = scene_partition(&s, "1@1:FC 2@2:FC 3@3:F");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R");
    struct action actions[SCENE_ACTIONS];
    assert_int_equal(scene_plan(&s, actions), 1);
    attempts_started(&s.attempts, actions[0].key, actions[0].basis, s.now_ms);
    p->founded = true;
    scene_leads(&s, 2, "1v 2v 3v");
    EXPECT(&s, "");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_says(v.next_action, "wait for broker 3 to start its replica");
    scene_close(&s);
}

/* The connection ended before the answer: only a report says what came of it. */
TEST(a_latecomer_is_not_replaced_before_its_broker_has_reported_again)
{
    struct scene s;
    scene_init(&s, 3);
    struct wanted_partition *p = scene_partition(&s, "1@1:FC 2@2:FC 3@3:F");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R");
    scene_do(&s, "the connection was closed");
    p->founded = true;
    scene_leads(&s, 2, "1v 2v 3v");
    s.now_ms += 5000;
    EXPECT(&s, "");
    s.seen_brokers[2].heard_ms = s.now_ms;
    EXPECT(&s, "replace 3@3");
    scene_close(&s);
}

TEST(founders_that_leave_are_still_founded_with_the_same_set)
{
    struct scene s;
    scene_init(&s, 3);
    scene_partition(&s, "3@2 1@1:FL");
    EXPECT(&s, "start 1@1 join=false [1]");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_null(strstr(v.blocked, "topic delete"));
    scene_close(&s);
}

TEST(the_founding_set_has_one_order_whatever_is_preferred_by_now)
{
    struct scene s;
    scene_init(&s, 3);
    scene_partition(&s, "3@3:F 1@1:F 2@2:FC");
    scene_has(&s, 2, "2:R");
    EXPECT(&s, "start 3@3 join=false [1 2 3] | start 1@1 join=false [1 2 3]");
    scene_close(&s);
}

/* ---- running ---- */

TEST(what_is_as_it_should_be_needs_nothing_and_says_so)
{
    struct scene s;
    scene_init(&s, 3);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R"), scene_has(&s, 3, "3:R");
    scene_leads(&s, 4, "2v 1v 3v");
    EXPECT(&s, "");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_int_equal(v.kind, VERDICT_SETTLED);
    assert_string_equal(v.wanted, "voters on brokers 1, 2, 3");
    assert_string_equal(v.is, "leader on broker 2 in term 4; broker 1 voter running; "
                              "broker 2 voter running; broker 3 voter running");
    assert_string_equal(v.blocked, "");
    assert_true(reconcile_is_ready(&s.partitions[0], &s.seen));
    scene_close(&s);
}

TEST(a_stopped_replica_is_started_from_its_own_folder)
{
    struct scene s;
    scene_init(&s, 3);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R"), scene_has(&s, 3, "3:S");
    scene_leads(&s, 4, "2v 1v 3v");
    EXPECT(&s, "start 3@3 join=true [1 2 3]");
    scene_close(&s);
}

TEST(a_lost_folder_is_never_started_again_and_waits_for_a_person)
{
    struct scene s;
    scene_init(&s, 3);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R");
    scene_leads(&s, 4, "2v 1v 3v");
    EXPECT(&s, "");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_int_equal(v.kind, VERDICT_BLOCKED);
    assert_says(
        v.blocked,
        "broker 3 no longer has replica 3; to replace it, run: flotilla partition replace orders-0 3");
    assert_says(v.is, "broker 3 voter missing");
    scene_close(&s);
}

TEST(a_founding_voter_lost_before_the_founding_is_not_made_anew)
{
    struct scene s;
    scene_init(&s, 1);
    scene_partition(&s, "1@1:FC");
    EXPECT(&s, "");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "broker 1 no longer has initial voter 1");
    assert_says(v.blocked, "0 of 1 initial voters online");
    assert_says(v.blocked, "flotilla topic delete orders --force");
    scene_close(&s);
}

TEST(a_faulty_replica_is_named_and_left_alone)
{
    struct scene s;
    scene_init(&s, 3);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R"), scene_has(&s, 3, "3:B");
    scene_leads(&s, 4, "2v 1v 3v");
    EXPECT(&s, "");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_says(
        v.blocked,
        "is faulty: 00000000000000000003.log at 61; to replace it, run: flotilla partition replace");
    scene_close(&s);
}

TEST(a_broker_that_is_away_or_held_is_named_and_not_asked)
{
    struct scene s;
    scene_init(&s, 3);
    scene_partition(&s, "1@1:F 2@2:F 3@3:F");
    scene_away(&s, 2);
    s.wanted_brokers[2].held = true;
    EXPECT(&s, "start 1@1 join=false [1 2 3]");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "broker 2 is not connected (last heartbeat 12 s ago)");
    assert_says(
        v.blocked,
        "Mount the old directory. Otherwise, to replace it, run: flotilla broker replace 3");
    scene_close(&s);
}

TEST(without_a_majority_nothing_acts_alone)
{
    struct scene s;
    scene_init(&s, 2);
    scene_founded(&s, "1@1:FC 2@2:FC");
    scene_has(&s, 1, "1:R");
    EXPECT(&s, "");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_int_equal(v.kind, VERDICT_BLOCKED);
    assert_says(v.blocked, "no quorum: 1 of 2 voters online");
    assert_says(v.blocked, "flotilla partition recover orders-0 --from 1");
    assert_false(reconcile_is_ready(&s.partitions[0], &s.seen));
    scene_close(&s);
}

TEST(of_those_that_are_left_the_longest_log_is_proposed)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 5);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC 4@4:FC 5@5:C");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R"), scene_has(&s, 5, "5:R");
    s.replicas[1][0].last_index = s.replicas[0][0].last_index + 1;
    s.replicas[4][0].last_index = s.replicas[1][0].last_index + 1; /* never voted */
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "flotilla partition recover orders-0 --from 2");
    scene_close(&s);
}

/* There was one replica and its folder is gone, or it came anew and has nothing: no log, no recovery. */
TEST(where_no_log_is_left_only_a_new_topic_is_proposed)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 2);
    scene_founded(&s, "1@1:FC");
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "first run: flotilla topic delete orders");
    assert_null(strstr(v.blocked, "partition recover"));
    scene_away(&s, 1); /* it may come back with it */
    scene_explain(&s, 0, &v);
    assert_null(strstr(v.blocked, "topic delete"));
    s.seen_brokers[0].connected = true;
    s.wanted.partitions_n = 0;
    scene_founded(&s, "2@1:C 1@1:FCX");
    scene_has(&s, 1, "2:R");
    s.replicas[0][0].last_index = 0;
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "first run: flotilla topic delete orders");
    assert_null(strstr(v.blocked, "partition recover"));
    s.replicas[0][0].last_index = 7; /* it was copying when the other one was lost */
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "flotilla partition recover orders-0 --from 1");
    scene_close(&s);
}

/* Damaged, but the only one: whoever replaces it has nothing to copy from. */
TEST(the_only_log_is_not_proposed_to_be_given_up)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 1);
    scene_founded(&s, "1@1:FC");
    scene_has(&s, 1, "1:B");
    scene_look(&s, 700000);
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "replica 1 on broker 1 is faulty");
    assert_says(v.blocked, "If the logs cannot be restored, the records are lost");
    assert_null(strstr(v.blocked, "partition replace"));
    assert_null(strstr(v.blocked, "partition recover"));
    scene_close(&s);
}

TEST(what_cannot_close_says_how_its_name_is_freed)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 2);
    scene_founded(&s, "1@1:FC")->deleting = true;
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "0 of 1 voters have closed");
    assert_says(v.blocked, "flotilla topic delete orders --force");
    assert_null(strstr(v.blocked, "partition recover"));
    scene_close(&s);
}

TEST(of_two_that_say_they_lead_the_higher_term_counts)
{
    struct scene s;
    scene_init(&s, 4);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC 4@4:C");
    for (int b = 1; b <= 4; b++) scene_has(&s, b, (char[]){ (char)('0' + b), ':', 'R', 0 });
    scene_leads(&s, 4, "1v 2v 3v");
    scene_leads(&s, 5, "2v 1v 3v");
    EXPECT(&s, "add_standby 4 at 2 term=5");
    scene_close(&s);

    scene_init(&s, 4); /* whoever is asked first */
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC 4@4:C");
    for (int b = 1; b <= 4; b++) scene_has(&s, b, (char[]){ (char)('0' + b), ':', 'R', 0 });
    scene_leads(&s, 5, "1v 2v 3v");
    scene_leads(&s, 4, "2v 1v 3v");
    EXPECT(&s, "add_standby 4 at 1 term=5");
    scene_close(&s);
}

/* ---- grow, move ---- */

/* It says what was so before the members changed: whoever came since would be erased on its word. */
TEST(a_leader_that_was_succeeded_has_no_say_while_its_successor_is_away)
{
    struct scene s;
    scene_init(&s, 5);
    scene_founded(&s, "1@1:V 2@2:V 3@3:V 4@4:VL 5@5:VL");
    for (int b = 1; b <= 5; b++) scene_has(&s, b, (char[]){ (char)('0' + b), ':', 'R', 0 });
    scene_leads(&s, 5, "1v 2v 3v");
    scene_leads(&s, 6, "4v 5v 1v");
    scene_away(&s, 4);
    EXPECT(&s, "");
    scene_close(&s);
}

TEST(a_new_replica_is_started_added_promoted_and_recorded)
{
    struct scene s;
    scene_init(&s, 4);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC 4@4");
    for (int b = 1; b <= 3; b++) scene_has(&s, b, (char[]){ (char)('0' + b), ':', 'R', 0 });
    struct seen_group *g = scene_leads(&s, 4, "2v 1v 3v");
    EXPECT(&s, "start 4@4 join=true [1 2 3 4s]");
    scene_has(&s, 4, "4:R");
    EXPECT(&s, "record 4 created");
    s.partitions[0].replicas[3].created = true;
    EXPECT(&s, "add_standby 4 at 2 term=4");
    g->leader.members[g->leader.members_n++] =
        (struct seen_member){ .replica_id = 4, .node_id = 4, .match_index = 100 };
    EXPECT(&s, "");
    g->leader.members[3].match_index = 990;
    EXPECT(&s, "promote 4 at 2 term=4");
    g->leader.members[3].voter = true;
    EXPECT(&s, "record 4 voter");
    s.partitions[0].replicas[3].voter = true;
    EXPECT(&s, "");
    scene_close(&s);
}

TEST(a_replica_that_leaves_is_removed_then_gets_its_tombstone)
{
    struct scene s;
    scene_init(&s, 4);
    scene_founded(&s, "1@1:FC 2@2:FC 4@4:V 3@3:FCL");
    for (int b = 1; b <= 4; b++) scene_has(&s, b, (char[]){ (char)('0' + b), ':', 'R', 0 });
    struct seen_group *g = scene_leads(&s, 4, "2v 1v 3v 4v");
    EXPECT(&s, "remove 3 at 2 term=4");
    g->leader.members[2] = g->leader.members[--g->leader.members_n];
    g->leader.configuration_committed = false;
    EXPECT(&s, "");
    g->leader.configuration_committed = true;
    EXPECT(&s, "tombstone 3@3");
    scene_close(&s);
}

/* Whoever cancels the move meanwhile gets the voters of the table, and would be left with two. */
TEST(one_that_made_way_keeps_its_row_until_its_successor_votes)
{
    struct scene s;
    scene_init(&s, 4);
    scene_founded(&s, "1@1:FC 2@2:FC 4@4:C 3@3:FCL");
    for (int b = 1; b <= 4; b++) scene_has(&s, b, (char[]){ (char)('0' + b), ':', 'R', 0 });
    scene_away(&s, 3);
    struct seen_group *g = scene_leads(&s, 4, "2v 1v 3v 4s");
    EXPECT(&s, "remove 3 at 2 term=4");
    g->leader.members[2] = g->leader.members[--g->leader.members_n];
    EXPECT(&s, "promote 4 at 2 term=4");
    g->leader.members[2].voter = true;
    EXPECT(&s, "record 4 voter");
    s.partitions[0].replicas[2].voter = true;
    EXPECT(&s, "tombstone 3@3");
    scene_close(&s);
}

TEST(one_change_of_members_runs_at_a_time_and_the_next_follows_the_report)
{
    struct scene s;
    scene_init(&s, 5);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC 4@4:C 5@5:C");
    for (int b = 1; b <= 5; b++) scene_has(&s, b, (char[]){ (char)('0' + b), ':', 'R', 0 });
    struct seen_group *g = scene_leads(&s, 4, "2v 1v 3v");
    EXPECT(&s, "add_standby 4 at 2 term=4");
    struct action x[SCENE_ACTIONS];
    scene_plan(&s, x);
    attempts_started(&s.attempts, x[0].key, x[0].basis, s.now_ms);
    g->leader.members[g->leader.members_n++] =
        (struct seen_member){ .replica_id = 4, .node_id = 4, .match_index = 1000 };
    g->leader.configuration_index = 10;
    EXPECT(&s, ""); /* seen, but not answered */
    attempts_ended(&s.attempts, x[0].key, NULL, s.now_ms);
    EXPECT(&s, "add_standby 5 at 2 term=4");
    scene_close(&s);
}

TEST(a_success_is_not_repeated_until_the_report_could_show_it)
{
    struct scene s;
    scene_init(&s, 4);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC 4@4:C");
    for (int b = 1; b <= 4; b++) scene_has(&s, b, (char[]){ (char)('0' + b), ':', 'R', 0 });
    scene_leads(&s, 4, "2v 1v 3v");
    scene_do(&s, NULL);
    EXPECT(&s, "");
    s.now_ms += ATTEMPT_BELIEVED_MS;
    EXPECT(&s, "add_standby 4 at 2 term=4");
    scene_close(&s);
}

TEST(the_leadership_leaves_before_its_holder_does)
{
    struct scene s;
    scene_init(&s, 4);
    scene_founded(&s, "1@1:FC 3@3:FC 4@4:V 2@2:FCL");
    for (int b = 1; b <= 4; b++) scene_has(&s, b, (char[]){ (char)('0' + b), ':', 'R', 0 });
    scene_leads(&s, 4, "2v 1v 3v 4v");
    EXPECT(&s, "transfer 1 at 2 term=4");
    scene_close(&s);
}

TEST(the_preferred_leader_is_elected_on_request)
{
    struct scene s;
    scene_init(&s, 3);
    struct wanted_partition *p = scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC");
    for (int b = 1; b <= 3; b++) scene_has(&s, b, (char[]){ (char)('0' + b), ':', 'R', 0 });
    scene_leads(&s, 4, "2v 1v 3v");
    EXPECT(&s, "");
    p->elect_preferred = true;
    EXPECT(&s, "transfer 1 at 2 term=4");
    scene_has(&s, 1, "1:D"); /* it would hand over as soon as somebody reads there */
    EXPECT(&s, "");
    scene_close(&s);
}

TEST(an_unfulfilled_wish_is_raised_when_brokers_have_joined)
{
    struct scene s;
    scene_init(&s, 3);
    struct wanted_partition *p = scene_founded(&s, "1@1:FC");
    p->replication_wish = -1;
    scene_has(&s, 1, "1:R");
    scene_leads(&s, 4, "1v");
    EXPECT(&s, "raise_replication 1 2 3");
    scene_away(&s, 3); /* two brokers make no better number than one */
    EXPECT(&s, "");
    p->replication_wish = 1;
    s.seen_brokers[2].connected = true;
    EXPECT(&s, "");
    scene_close(&s);
}

TEST(wishes_raised_together_are_spread_over_the_brokers)
{
    struct scene s;
    scene_init(&s, 5);
    for (size_t i = 0; i < 2; i++) {
        scene_founded(&s, i == 0 ? "1@1:FC" : "2@1:FC")->replication_wish = -1;
        scene_has_of(&s, 1, 1001 + i, i == 0 ? "1:R" : "2:R");
        scene_leads_of(&s, i, 4, i == 0 ? "1v" : "2v");
    }
    s.wanted_brokers[0].place.replicas = 2;
    EXPECT(&s, "raise_replication 1 2 3 | raise_replication 1 4 5");
    scene_close(&s);
}

/* ---- delete ---- */

static struct wanted_partition *deleting(struct scene *s, const char *rows)
{
    struct wanted_partition *p = scene_founded(s, rows);
    p->deleting = true;
    return p;
}

TEST(deleting_closes_then_frees_the_name_when_every_partition_has_closed)
{
    struct scene s;
    scene_init(&s, 3);
    deleting(&s, "1@1:FC 2@2:FC 3@3:FC");
    deleting(&s, "4@1:FC 5@2:FC 6@3:FC");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R"), scene_has(&s, 3, "3:R");
    scene_has_of(&s, 1, 1002, "4:K"), scene_has_of(&s, 2, 1002, "5:K");
    scene_leads(&s, 4, "1v 2v 3v");
    EXPECT(&s, "close p0 at 1 term=4");
    s.led[0][0].closing_in_log = true;
    EXPECT(&s, "");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "0 of 3 voters have closed");
    s.replicas[0][0].closing_committed = true;
    EXPECT(&s, "");
    s.replicas[1][0].closing_committed = true;
    EXPECT(&s, "finish_delete");
    scene_close(&s);
}

TEST(a_closing_batch_that_is_lost_with_its_leader_is_written_again)
{
    struct scene s;
    scene_init(&s, 3);
    deleting(&s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R"), scene_has(&s, 3, "3:R");
    scene_leads(&s, 4, "1v 2v 3v")->closing_in_log = true;
    EXPECT(&s, "");
    scene_leads(&s, 5, "2v 1v 3v");
    EXPECT(&s, "close p0 at 2 term=5");
    scene_close(&s);
}

TEST(the_name_is_not_free_while_a_majority_is_away)
{
    struct scene s;
    scene_init(&s, 3);
    deleting(&s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(&s, 1, "1:R");
    scene_away(&s, 2), scene_away(&s, 3);
    EXPECT(&s, "");
    struct verdict v;
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "0 of 3 voters have closed their log");
    assert_says(v.blocked, "broker 2 is not connected");
    scene_close(&s);
}

TEST(a_replica_that_was_given_up_holds_no_name)
{
    struct scene s;
    scene_init(&s, 1);
    struct wanted_partition *p = deleting(&s, "1@1:FC");
    p->replicas[0].fate = FATE_LOST;
    EXPECT(&s, "finish_delete");
    scene_close(&s);
}

/* As one with damage that stays, which is being replaced: two of them are a majority. */
TEST(one_that_was_given_up_and_still_runs_has_to_close_too)
{
    struct scene s;
    scene_init(&s, 3);
    struct wanted_partition *p = deleting(&s, "1@1:FC 2@2:FC 3@3:FC");
    p->replicas[0].fate = p->replicas[1].fate = FATE_LOST;
    scene_has(&s, 1, "1:D"), scene_has(&s, 2, "2:D"), scene_has(&s, 3, "3:R");
    scene_leads(&s, 4, "1v 2v 3v");
    EXPECT(&s, "close p0 at 1 term=4");
    scene_close(&s);
}

/* A person had two of three replaced, whose brokers are only cut off: they elect a leader over there. */
TEST(those_that_were_given_up_while_away_may_still_be_a_majority)
{
    struct scene s;
    scene_init(&s, 3);
    struct wanted_partition *p = deleting(&s, "1@1:FC 2@2:FC 3@3:FC");
    p->replicas[1].fate = p->replicas[2].fate = FATE_LOST;
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R"), scene_has(&s, 3, "3:R");
    scene_away(&s, 2), scene_away(&s, 3);
    EXPECT(&s, "");
    s.seen.brokers_n = 1; /* to a new leading controller they never said a word */
    EXPECT(&s, "");
    scene_close(&s);
}

TEST(one_that_was_given_up_and_is_being_opened_will_run)
{
    struct scene s;
    scene_init(&s, 1);
    struct wanted_partition *p = deleting(&s, "1@1:FC");
    p->replicas[0].fate = FATE_LOST;
    scene_has(&s, 1, "1:O");
    EXPECT(&s, "");
    s.replicas[0][0].state = SEEN_FAULTY;
    EXPECT(&s, "finish_delete");
    scene_close(&s);
}

TEST(what_a_broker_said_before_it_left_still_counts_as_closed)
{
    struct scene s;
    scene_init(&s, 3);
    deleting(&s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(&s, 1, "1:K"), scene_has(&s, 2, "2:K");
    scene_away(&s, 2), scene_away(&s, 3);
    EXPECT(&s, "finish_delete");
    scene_close(&s);
}

TEST(a_topic_deleted_before_it_was_founded_is_founded_to_be_closed)
{
    struct scene s;
    scene_init(&s, 3);
    struct wanted_partition *p = deleting(&s, "1@1:F 2@2:F 3@3:F");
    p->founded = false;
    EXPECT(&s, "start 1@1 join=false [1 2 3] | start 2@2 join=false [1 2 3] | "
               "start 3@3 join=false [1 2 3]");
    scene_close(&s);
}

/* ---- erase ---- */

TEST(a_tombstone_stops_then_erases_then_is_forgotten)
{
    struct scene s;
    scene_init(&s, 1);
    scene_tombstone(&s, 9, 1);
    scene_has(&s, 1, "9:R");
    EXPECT(&s, "stop 9@1");
    scene_do(&s, NULL);
    EXPECT(&s, "erase 9@1");
    scene_do(&s, NULL);
    EXPECT(&s, "erased 9@1");
    scene_close(&s);
}

TEST(a_broker_that_reports_nothing_is_told_of_the_tombstone_all_the_same)
{
    struct scene s;
    scene_init(&s, 1);
    scene_tombstone(&s, 9, 1);
    EXPECT(&s, "erase 9@1");
    scene_do(&s, NULL);
    s.seen_brokers[0].heard_ms = s.now_ms += 500; /* a report after it */
    EXPECT(&s, "erased 9@1");
    scene_close(&s);
}

TEST(an_erasing_that_did_not_help_is_tried_again)
{
    struct scene s;
    scene_init(&s, 1);
    scene_tombstone(&s, 9, 1);
    scene_has(&s, 1, "9:S");
    EXPECT(&s, "erase 9@1");
    scene_do(&s, NULL);
    s.now_ms += ATTEMPT_BELIEVED_MS;
    s.seen_brokers[0].heard_ms = s.now_ms;
    EXPECT(&s, "erase 9@1");
    scene_close(&s);
}

TEST(nobody_is_asked_to_erase_while_away_or_held)
{
    struct scene s;
    scene_init(&s, 2);
    scene_tombstone(&s, 9, 1);
    scene_tombstone(&s, 8, 2);
    scene_away(&s, 1);
    s.wanted_brokers[1].held = true;
    EXPECT(&s, "");
    scene_close(&s);
}

TEST(whom_a_person_gave_up_is_stopped_and_kept_until_the_raft_group_lives_again)
{
    struct scene s;
    scene_init(&s, 3);
    scene_tombstone(&s, 9, 1);
    s.tombstones[0].is_kept = true;
    scene_has(&s, 1, "9:R");
    EXPECT(&s, "stop 9@1");
    s.replicas[0][0].state = SEEN_STOPPED;
    EXPECT(&s, "");
    s.tombstones[0].is_kept = false;
    EXPECT(&s, "erase 9@1");
    scene_close(&s);
}

TEST(replicas_that_nobody_knows_are_reported_and_left_alone)
{
    struct scene s;
    scene_init(&s, 1);
    scene_founded(&s, "1@1:FC");
    scene_tombstone(&s, 2, 1);
    scene_has(&s, 1, "1:R 2:S 77:R");
    scene_leads(&s, 3, "1v");
    EXPECT(&s, "erase 2@1");
    struct stranger found[4];
    assert_int_equal(reconcile_strangers(&s.wanted, &s.seen, found, 4), 1);
    assert_int_equal(found[0].replica_id, 77);
    assert_int_equal(found[0].broker, 1);
    scene_close(&s);
}

/* ---- recover ---- */

TEST(recovering_refounds_from_the_survivor_then_grows)
{
    struct scene s;
    scene_init(&s, 3);
    struct wanted_partition *p = scene_partition(&s, "10@1:F 11@2 12@3 1@1:CL");
    p->replicas[0].refound_from = 1;
    scene_has(&s, 1, "1:R");
    EXPECT(&s, "refound 10@1 from 1 [10]");
    scene_do(&s, NULL);
    EXPECT(&s, "record 10 created");
    p->replicas[0].created = true;
    scene_has(&s, 1, "10:R");
    scene_leads(&s, 9, "10v");
    EXPECT(&s, "record founded");
    p->founded = true;
    EXPECT(&s, "start 11@2 join=true [1s 10 11s 12s] | start 12@3 join=true [1s 10 11s 12s] | "
               "tombstone 1@1");
    scene_close(&s);
}

TEST(a_recovery_whose_log_is_lost_proposes_another_one)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 3);
    struct wanted_partition *p = scene_partition(&s, "13@1 11@2 12@3 10@1:FX 1@1:CX");
    p->replicas[3].refound_from = 1;
    EXPECT(&s, "");
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "another replica, run: flotilla partition recover orders-0");
    scene_close(&s);
}

TEST(what_an_old_replica_leads_founds_nothing)
{
    struct scene s;
    scene_init(&s, 2);
    struct wanted_partition *p = scene_partition(&s, "10@1:F 1@1:CL");
    p->replicas[0].refound_from = 1;
    scene_has(&s, 1, "1:R");
    scene_leads(&s, 9, "1v 2v");
    EXPECT(&s, "refound 10@1 from 1 [10]");
    scene_close(&s);
}

/* Its founder is moved away before it runs; the log that it was to go on from is whole. */
TEST(who_waits_for_a_recovery_is_not_told_to_delete_the_topic)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 2);
    struct wanted_partition *p = scene_partition(&s, "11@2:C 10@1:FL");
    p->replicas[1].refound_from = 1;
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "0 of 1 initial voters online");
    assert_null(strstr(v.blocked, "topic delete"));
    scene_close(&s);
}

/* ---- replace ---- */

/* Replicas 1 to 3 of the partition are on brokers 1 to 3; the first leads, the last is not there. */
static void third_is_lost(struct scene *s)
{
    scene_init(s, 3);
    scene_founded(s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(s, 1, "1:R"), scene_has(s, 2, "2:R");
    scene_leads(s, 4, "1v 2v 3v");
}

TEST(a_damaged_replica_is_replaced_after_a_while_and_the_status_says_when)
{
    struct scene s;
    struct verdict v;
    third_is_lost(&s);
    scene_has(&s, 3, "3:B");
    scene_look(&s, 599999);
    EXPECT(&s, "");
    s.now_ms -= 239999;
    scene_explain(&s, 0, &v);
    assert_int_equal(v.kind, VERDICT_BLOCKED);
    assert_says(
        v.blocked,
        "replica 3 on broker 3 is faulty: 00000000000000000003.log at 61; it is "
        "replaced automatically in 4 min, or now with: flotilla partition replace orders-0 3");
    assert_string_equal(v.next_action, "replace replica 3 on broker 3");
    assert_int_equal(v.next_try_ms, s.now_ms + 240000);
    s.now_ms += 240000;
    EXPECT(&s, "replace 3@3");
    scene_close(&s);
}

TEST(one_that_runs_on_with_damage_is_replaced_if_the_others_are_a_majority)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 3);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(&s, 1, "1:D"), scene_has(&s, 2, "2:R"), scene_has(&s, 3, "3:S");
    scene_leads(&s, 4, "1v 2v 3v");
    scene_look(&s, 600000);
    EXPECT(&s, "start 3@3 join=true [1 2 3]"); /* 1 is needed until then, though it leads */
    s.replicas[2][0].state = SEEN_RUNNING;
    scene_explain(&s, 0, &v);
    assert_says(
        v.blocked,
        "replica 1 on broker 1 is running, but has corruption that could not be repaired: 00000000000000000003.log at 61; it is replaced automatically in");
    EXPECT(&s, "replace 1@1");
    scene_close(&s);
}

/* A new leading controller begins the clocks of all at one moment. */
TEST(of_several_damaged_replicas_one_is_given_up_and_only_beside_a_whole_one)
{
    struct scene s;
    scene_init(&s, 3);
    scene_founded(&s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(&s, 1, "1:D"), scene_has(&s, 2, "2:D"), scene_has(&s, 3, "3:D");
    scene_leads(&s, 4, "1v 2v 3v");
    scene_look(&s, 600000);
    EXPECT(&s, "");
    s.replicas[0][0].state = SEEN_RUNNING;
    EXPECT(&s, "replace 2@2");
    scene_close(&s);
}

TEST(the_last_whole_copy_does_not_leave)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 2);
    scene_founded(&s, "2@2:FC 1@1:FCL");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:D");
    scene_leads(&s, 4, "2v 1v");
    EXPECT(&s, "");
    scene_explain(&s, 0, &v);
    assert_says(v.blocked,
                "replica 1 on node 1 cannot be removed until another voter is free of corruption");
    scene_close(&s);
}

/* Its successor is made on the same disk, which may have no room for both. */
TEST(a_faulty_voter_goes_first_where_the_others_are_needed_anyway)
{
    struct scene s;
    scene_init(&s, 3);
    scene_founded(&s, "1@1:FC 2@2:FC 4@3:C 3@3:FCX");
    scene_has(&s, 1, "1:R"), scene_has(&s, 2, "2:R"), scene_has(&s, 3, "3:B 4:R");
    scene_leads(&s, 4, "1v 2v 3v");
    EXPECT(&s, "remove 3 at 1 term=4");
    s.replicas[2][0].state = SEEN_FULL; /* closed, it hears of no retention either */
    EXPECT(&s, "remove 3 at 1 term=4");
    s.partitions[0].replicas[3].fate = FATE_LEAVES; /* not given up: it may be mending itself */
    EXPECT(&s, "add_standby 4 at 1 term=4");
    s.partitions[0].replicas[3].fate = FATE_LOST;
    s.replicas[1][0].state = SEEN_DAMAGED; /* it may have what that one lacks */
    EXPECT(&s, "add_standby 4 at 1 term=4");
    scene_close(&s);
}

/* To make it anew from others was what the status advised, and the copy waited at the damage for ever. */
TEST(the_only_replica_is_not_replaced_whatever_its_damage)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 3);
    scene_founded(&s, "1@1:FC");
    scene_has(&s, 1, "1:D");
    scene_leads(&s, 4, "1v");
    scene_look(&s, 600000);
    EXPECT(&s, "");
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "it is the only replica, so the corrupt records are lost");
    assert_null(strstr(v.blocked, "partition replace"));
    scene_close(&s);
}

TEST(a_lost_folder_is_replaced_after_a_while)
{
    struct scene s;
    third_is_lost(&s);
    scene_look(&s, 600000);
    EXPECT(&s, "replace 3@3");
    s.partitions[0].deleting = true;
    EXPECT(&s, "close p0 at 1 term=4");
    scene_close(&s);
}

TEST(nobody_is_replaced_without_a_person_if_that_is_not_wanted)
{
    struct scene s;
    third_is_lost(&s);
    ailments_look(&s.ailments, &s.wanted, &s.seen, s.now_ms);
    s.now_ms += UINT64_C(1) << 40;
    ailments_look(&s.ailments, &s.wanted, &s.seen, s.now_ms);
    EXPECT(&s, "");
    scene_close(&s);
}

TEST(what_was_well_meanwhile_is_counted_anew)
{
    struct scene s;
    third_is_lost(&s);
    scene_has(&s, 3, "3:B");
    scene_look(&s, 599000);
    s.replicas[2][0].state = SEEN_RUNNING;
    scene_look(&s, 0);
    s.replicas[2][0].state = SEEN_FAULTY;
    scene_look(&s, 599000);
    EXPECT(&s, "");
    scene_look(&s, 1000);
    EXPECT(&s, "replace 3@3");
    scene_close(&s);
}

TEST(a_broker_that_is_away_for_a_moment_makes_nothing_well)
{
    struct scene s;
    third_is_lost(&s);
    scene_has(&s, 3, "3:B");
    scene_look(&s, 300000);
    scene_away(&s, 3);
    scene_look(&s, 300000);
    EXPECT(&s, ""); /* there is nobody to tell */
    s.seen_brokers[2].connected = true;
    scene_look(&s, 0);
    EXPECT(&s, "replace 3@3");
    scene_close(&s);
}

/* Of three, one is damaged and one is behind: the leader alone has everything. */
TEST(nobody_is_replaced_where_the_others_are_not_well)
{
    struct scene s;
    struct verdict v;
    third_is_lost(&s);
    scene_has(&s, 3, "3:B");
    s.led[0][0].leader.members[1].match_index = 100;
    scene_look(&s, 700000);
    EXPECT(&s, "");
    scene_explain(&s, 0, &v);
    assert_says(v.blocked,
                "once a majority of the other replicas is healthy, or now with: flotilla "
                "partition replace orders-0 3");
    s.led[0][0].leader.members[1].match_index = 1000;
    EXPECT(&s, "replace 3@3");
    s.seen_brokers[0].led_n = 0; /* no leader: nothing acts alone */
    EXPECT(&s, "");
    scene_close(&s);
}

TEST(a_held_broker_is_replaced_once_every_partition_can_do_without_it)
{
    struct scene s;
    struct verdict v;
    third_is_lost(&s);
    scene_founded(&s, "4@2:FC 5@3:FC"); /* two have no majority without one of them */
    scene_has_of(&s, 2, 1002, "4:R");
    s.wanted_brokers[2].held = true;
    scene_look(&s, 60000);
    scene_explain(&s, 0, &v);
    assert_says(
        v.blocked,
        "Mount the old directory. Otherwise, it is replaced automatically in 9 min if its partitions have a quorum, or now with: flotilla broker replace 3");
    assert_string_equal(v.next_action, "replace all of the broker's replicas");
    assert_int_equal(v.next_try_ms, s.now_ms + 540000);
    scene_look(&s, 600000);
    EXPECT(&s, "");
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "once each of its partitions has a healthy majority without it");
    s.partitions[1].replicas[1].fate = FATE_LOST; /* a person has decided about that one */
    EXPECT(&s, "replace_broker 3");
    scene_away(&s, 3);
    EXPECT(&s, "");
    scene_close(&s);
}

/* ---- bounds ---- */

TEST(more_actions_than_room_come_with_the_next_comparison)
{
    struct scene s;
    scene_init(&s, 3);
    scene_partition(&s, "1@1:F 2@2:F 3@3:F");
    struct action x[2];
    assert_int_equal(reconcile_plan(&s.wanted, &s.seen, &s.attempts, s.now_ms, x, 2), 2);
    for (size_t i = 0; i < 2; i++) attempts_started(&s.attempts, x[i].key, x[i].basis, s.now_ms);
    EXPECT(&s, "start 3@3 join=false [1 2 3]");
    scene_close(&s);
}

TEST(a_broker_that_does_not_answer_leaves_room_for_requests_to_others)
{
    struct scene s;
    struct verdict v;
    scene_init(&s, 2);
    scene_partition(&s, "1@1:F");
    scene_partition(&s, "2@1:F");
    scene_partition(&s, "3@2:F");
    s.wanted_brokers[0].requests = PLAN_REQUESTS_MAX - 1;
    EXPECT(&s, "start 1@1 join=false [1] | start 3@2 join=false [3]");
    s.wanted_brokers[0].requests = PLAN_REQUESTS_UNREACHED_MAX;
    s.wanted_brokers[0].unreached = true;
    EXPECT(&s, "start 3@2 join=false [3]");
    scene_explain(&s, 0, &v);
    assert_says(v.blocked, "wait for broker 1 to respond to 16 earlier requests");
    scene_close(&s);
}

TEST(asked_twice_it_answers_the_same)
{
    struct scene s;
    scene_init(&s, 3);
    scene_partition(&s, "1@1:F 2@2:F 3@3:FC");
    scene_tombstone(&s, 9, 1);
    char first[4096], second[4096];
    assert_string_equal(scene_tell(&s, first, sizeof first), scene_tell(&s, second, sizeof second));
    scene_close(&s);
}
