/* When a partition counts as settled, and when leadership returns to the preferred replica. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/plan/scene.h"

struct fixture {
    struct scene scene;
    struct rebalance rebalance;
};

static void elect(struct scene *s, uint32_t term, const char *members)
{
    for (size_t i = 0; i < 3; i++) s->seen_brokers[i].led_n = 0;
    struct seen_leader *l = &scene_leads(s, term, members)->leader;
    for (size_t i = 0; i < l->members_n; i++) l->members[i].sync = SEEN_SYNC_CAUGHT_UP;
}

/* Broker 2 leads a partition that prefers broker 1. */
static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    struct scene *s = &f->scene;
    scene_init(s, 3);
    scene_founded(s, "1@1:FC 2@2:FC 3@3:FC");
    scene_has(s, 1, "1:R"), scene_has(s, 2, "2:R"), scene_has(s, 3, "3:R");
    elect(s, 2, "2v 1v 3v");
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    rebalance_clear(&f->rebalance);
    scene_close(&f->scene);
    free(f);
    return 0;
}

static struct seen_member *first_replica(struct scene *s)
{
    return &s->led[1][0].leader.members[1];
}

static struct verdict verdict_of(struct scene *s)
{
    struct verdict v;
    scene_explain(s, 0, &v);
    return v;
}

/* ---- settled ---- */

TEST(a_voter_behind_in_time_is_working_however_few_entries_it_lacks)
{
    struct scene *s = *state;
    assert_int_equal(verdict_of(s).kind, VERDICT_SETTLED);
    first_replica(s)->sync = SEEN_SYNC_BEHIND;
    first_replica(s)->match_index = 997;
    struct verdict v = verdict_of(s);
    assert_int_equal(v.kind, VERDICT_WORKING);
    assert_string_equal(v.blocked, "");
    assert_string_equal(v.next_action,
                        "wait for replica 1 on broker 1 to catch up (3 entries behind)");
}

TEST(a_leader_of_an_older_version_is_judged_by_entries)
{
    struct scene *s = *state;
    first_replica(s)->sync = SEEN_SYNC_UNREPORTED;
    assert_int_equal(verdict_of(s).kind, VERDICT_SETTLED);
    first_replica(s)->match_index = 100;
    assert_int_equal(verdict_of(s).kind, VERDICT_WORKING);
}

TEST(a_report_from_before_a_restart_does_not_settle_the_partition)
{
    struct scene *s = *state;
    s->seen_brokers[0].connected_ms = s->now_ms + 1;
    assert_int_equal(verdict_of(s).kind, VERDICT_WORKING);
    s->seen_brokers[1].heard_ms = s->now_ms + 2;
    assert_int_equal(verdict_of(s).kind, VERDICT_SETTLED);
}

TEST(a_replica_that_loads_its_log_is_not_settled)
{
    struct scene *s = *state;
    s->replicas[0][0].state = SEEN_OPENING;
    assert_int_equal(verdict_of(s).kind, VERDICT_WORKING);
}

TEST(a_running_replica_that_the_leader_cannot_reach_is_blocked)
{
    struct scene *s = *state;
    first_replica(s)->sync = SEEN_SYNC_UNRESPONSIVE;
    assert_int_equal(verdict_of(s).kind, VERDICT_BLOCKED);
    s->seen_brokers[0].connected_ms = s->now_ms - 1000;
    assert_int_equal(verdict_of(s).kind, VERDICT_WORKING);
}

TEST(a_standby_that_is_catching_up_is_working)
{
    struct scene *s = *state;
    s->partitions[0].replicas[2] =
        (struct wanted_replica){ .replica_id = 3, .broker = 3, .created = true };
    elect(s, 2, "2v 1v 3s~");
    assert_int_equal(verdict_of(s).kind, VERDICT_WORKING);
}

TEST(no_destructive_command_is_advised_while_the_logs_are_intact)
{
    static const enum seen_state states[] = { SEEN_OPENING, SEEN_STOPPED, SEEN_FULL };
    struct scene *s = *state;
    s->replicas[0][0].state = SEEN_FULL;
    assert_null(strstr(verdict_of(s).blocked, "flotilla"));
    s->seen_brokers[1].led_n = 0;
    for (size_t i = 0; i < sizeof states / sizeof *states; i++) {
        s->replicas[0][0].state = s->replicas[1][0].state = states[i];
        assert_null(strstr(verdict_of(s).blocked, "flotilla"));
    }
    for (int32_t broker = 1; broker <= 3; broker++) scene_away(s, broker);
    assert_null(strstr(verdict_of(s).blocked, "flotilla"));
}

/* ---- rebalancing ---- */

static void compare(struct fixture *f)
{
    struct scene *s = &f->scene;
    s->seen.rebalance = &f->rebalance;
    rebalance_update(&f->rebalance, &s->wanted, &s->seen, &s->attempts, s->now_ms);
}

/* Seconds until a transfer to the preferred replica is planned; -1: not within ten minutes. */
static int seconds_until_transfer(struct fixture *f)
{
    struct action actions[SCENE_ACTIONS];
    for (int seconds = 0; seconds < 600; seconds++, f->scene.now_ms += 1000) {
        compare(f);
        if (scene_plan(&f->scene, actions) == 0) continue;
        assert_int_equal(actions[0].kind, ACTION_TRANSFER);
        assert_int_equal(actions[0].replica_id, 1);
        return seconds;
    }
    return -1;
}

static void return_and_lose(struct fixture *f, uint32_t *term, uint64_t lasts_ms)
{
    scene_do(&f->scene, NULL);
    elect(&f->scene, ++*term, "1v 2v 3v");
    f->scene.now_ms += lasts_ms;
    compare(f);
    elect(&f->scene, ++*term, "2v 1v 3v");
}

TEST(a_pending_return_is_working_even_before_the_next_comparison)
{
    struct fixture *f = *state;
    f->scene.seen.rebalance = &f->rebalance;
    assert_int_equal(verdict_of(&f->scene).kind, VERDICT_WORKING);
    assert_int_equal(seconds_until_transfer(f), 1);
}

TEST(leadership_does_not_return_to_a_replica_that_is_unfit)
{
    struct fixture *f = *state;
    struct scene *s = &f->scene;
    first_replica(s)->sync = SEEN_SYNC_BEHIND;
    assert_int_equal(seconds_until_transfer(f), -1);
    first_replica(s)->sync = SEEN_SYNC_CAUGHT_UP;
    s->seen_brokers[0].is_disk_low = true;
    assert_int_equal(seconds_until_transfer(f), -1);
    s->seen_brokers[0].is_disk_low = false;
    s->partitions[0].replicas[0].is_in_maintenance = true;
    assert_int_equal(seconds_until_transfer(f), -1);
    s->partitions[0].replicas[0].is_in_maintenance = false;
    s->seen_brokers[0].connected = false;
    assert_int_equal(seconds_until_transfer(f), -1);
}

TEST(returns_that_do_not_last_back_off_until_one_does)
{
    static const int delays[] = { 1, 5, 25, 125, 300, 300 };
    struct fixture *f = *state;
    uint32_t term = 2;
    for (size_t i = 0; i < sizeof delays / sizeof *delays; i++) {
        assert_int_equal(seconds_until_transfer(f), delays[i]);
        return_and_lose(f, &term, 10000);
    }
    compare(f);
    assert_int_equal(verdict_of(&f->scene).kind, VERDICT_SETTLED);
    assert_int_equal(seconds_until_transfer(f), 300);
    return_and_lose(f, &term, REBALANCE_DELAY_MAX_MS);
    assert_int_equal(seconds_until_transfer(f), 1);
}

TEST(a_failed_transfer_backs_off)
{
    struct fixture *f = *state;
    assert_int_equal(seconds_until_transfer(f), 1);
    scene_do(&f->scene, "timed out");
    assert_int_equal(seconds_until_transfer(f), 5);
    scene_do(&f->scene, "timed out");
    assert_int_equal(seconds_until_transfer(f), 25);
}

TEST(a_clean_restart_does_not_back_off)
{
    struct fixture *f = *state;
    uint32_t term = 2;
    assert_int_equal(seconds_until_transfer(f), 1);
    return_and_lose(f, &term, 10000);
    f->scene.seen_brokers[0].is_stopping = true;
    compare(f);
    f->scene.seen_brokers[0].is_stopping = false;
    assert_int_equal(seconds_until_transfer(f), 1);
}

TEST(a_requested_election_ignores_the_back_off)
{
    struct fixture *f = *state;
    uint32_t term = 2;
    assert_int_equal(seconds_until_transfer(f), 1);
    return_and_lose(f, &term, 10000);
    f->scene.partitions[0].elect_preferred = true;
    assert_int_equal(seconds_until_transfer(f), 0);
}

TEST_FIXTURE(setup, teardown)

TEST(a_return_that_backs_off_is_announced_with_its_time)
{
    struct fixture *f = *state;
    for (int failures = 0; failures < 2; failures++) {
        seconds_until_transfer(f);
        scene_do(&f->scene, "timed out");
    }
    compare(f);
    struct verdict v = verdict_of(&f->scene);
    assert_int_equal(v.kind, VERDICT_SETTLED);
    assert_string_equal(v.next_action, "transfer leadership to replica 1 on broker 1");
    assert_int_equal(v.next_try_ms, f->scene.now_ms + 25000);
}

TEST(a_slow_broker_gets_no_leadership_and_is_awaited_while_it_has_one)
{
    struct fixture *f = *state;
    f->scene.seen_brokers[0].slow_reason = SLOW_DISK;
    assert_int_equal(seconds_until_transfer(f), -1);
    assert_int_equal(verdict_of(&f->scene).kind, VERDICT_SETTLED);
    elect(&f->scene, 3, "1v 2v 3v");
    assert_int_equal(verdict_of(&f->scene).kind, VERDICT_WORKING);
}
