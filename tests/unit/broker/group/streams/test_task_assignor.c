#include "tests/lib/c/test.h"

#include "broker/group/streams/task_assignor.h"
#include "common/base/rng.h"

enum { MEMBERS = 12, TASKS = 60, COPIES = 2 + LIMIT_STREAMS_STANDBYS };

static struct task_member members[MEMBERS];
static struct task_placement tasks[TASKS];
static struct task_state states[TASKS * COPIES];
static struct task_assignment a;

static void remember(uint32_t task, int32_t member, enum task_state_kind kind)
{
    if (member != TASK_NO_MEMBER && (uint32_t)member < a.members_n && tasks[task].is_stateful)
        states[a.states_n++] = (struct task_state){ task, member, kind, 0, true };
}

/* Returns the number of zones that have a copy. */
static int check_copies(const struct task_placement *t)
{
    const int32_t copies[COPIES] = { t->active, t->warmup, t->standbys[0], t->standbys[1] };
    unsigned processes = 0, zones = 0;
    assert_in_range(t->active, 0, a.members_n - 1);
    for (int i = 0; i < COPIES; i++) {
        if (copies[i] == TASK_NO_MEMBER) continue;
        assert_false(processes >> members[copies[i]].process & 1);
        processes |= 1U << members[copies[i]].process;
        zones |= 1U << members[copies[i]].tags[0];
    }
    return __builtin_popcount(zones);
}

static unsigned process_bit(int32_t member)
{
    return member == TASK_NO_MEMBER ? 0 : 1U << members[member].process;
}

/* No copy that has the state is replaced by one that lacks it. */
static void check_state_is_kept(uint32_t task)
{
    const struct task_placement *t = &tasks[task];
    unsigned had = 0, has = process_bit(t->active) | process_bit(t->standbys[0]) |
                            process_bit(t->standbys[1]);
    for (uint32_t k = 0; k < a.states_n; k++)
        if (states[k].task == task) had |= process_bit(states[k].member);
    assert_true(had == 0 || (had & process_bit(t->active)));
    assert_true((had & ~has) == 0 || (has & ~had) == 0);
}

/* Every copy of the last run has caught up. Returns the number of warm-up tasks. */
static uint32_t run_again(void)
{
    uint32_t warmups = 0;
    a.states_n = 0;
    for (uint32_t i = 0; i < a.tasks_n; i++) {
        struct task_placement *t = &tasks[i];
        t->previous = (uint32_t)t->active < a.members_n ? t->active : TASK_NO_MEMBER;
        remember(i, t->active, TASK_STATE_ACTIVE);
        remember(i, t->warmup, TASK_STATE_WARMUP);
        for (int k = 0; k < LIMIT_STREAMS_STANDBYS; k++)
            remember(i, t->standbys[k], TASK_STATE_STANDBY);
    }
    task_assignor_run(&a);
    for (uint32_t i = 0; i < a.tasks_n; i++) {
        check_state_is_kept(i);
        check_copies(&tasks[i]);
        warmups += tasks[i].warmup != TASK_NO_MEMBER;
    }
    assert_true(warmups <= a.warmups_max);
    return warmups;
}

/* Without its last task, no process has more tasks per member than another. */
static void check_processes(const int *tasks_of_member)
{
    int counts[MEMBERS] = { 0 }, threads[MEMBERS] = { 0 };
    uint32_t last = members[a.members_n - 1].process;
    for (uint32_t m = 0; m < a.members_n; m++) {
        counts[members[m].process] += tasks_of_member[m];
        threads[members[m].process]++;
    }
    for (uint32_t from = 0; from <= last; from++)
        for (uint32_t to = 0; to <= last; to++)
            assert_true((counts[from] - 1) * threads[to] <= counts[to] * threads[from]);
}

static void check_balance(void)
{
    int all[MEMBERS] = { 0 }, stateful[MEMBERS] = { 0 };
    for (uint32_t i = 0; i < a.tasks_n; i++) {
        uint32_t others = members[a.members_n - 1].process,
                 standbys = a.standbys < others ? a.standbys : others;
        assert_int_equal(check_copies(&tasks[i]), tasks[i].is_stateful ? 1 + standbys : 1);
        all[tasks[i].active]++;
        stateful[tasks[i].active] += tasks[i].is_stateful;
    }
    for (uint32_t m = 0; m < a.members_n; m++)
        for (uint32_t k = 0; k < a.members_n; k++)
            assert_true(all[m] - all[k] <= 1 && stateful[m] - stateful[k] <= 1);
    check_processes(all);
    check_processes(stateful);
}

static void draw_group(struct rng *rng)
{
    a = (struct task_assignment){ members, tasks, states, .members_n = 1, .warmups_max = 2 };
    a.tasks_n = (uint32_t)rng_below(rng, TASKS);
    a.standbys = (uint32_t)rng_below(rng, 3);
    for (uint32_t m = 0, process = 0; m < MEMBERS; m++, process += (uint32_t)rng_below(rng, 2))
        members[m] = (struct task_member){ process, true, .tags = { 1 + process % 3 } };
    for (int32_t i = 0; i < TASKS; i++)
        tasks[i] =
            (struct task_placement){ i % 7, rng_below(rng, 3) > 0, .previous = TASK_NO_MEMBER };
    task_assignor_run(&a);
}

TEST(random_groups_reach_every_goal_without_a_cold_start_and_then_stay)
{
    struct rng rng = { 1 };
    for (int group = 0; group < 1000; group++) {
        draw_group(&rng);
        for (int change = 0; change < 4; change++) {
            a.members_n = 1 + (uint32_t)rng_below(&rng, MEMBERS);
            for (int runs = 0; run_again() > 0; runs++) assert_true(runs < 3 * TASKS);
            check_balance();
            run_again();
            for (uint32_t i = 0; i < a.tasks_n; i++)
                assert_int_equal(tasks[i].active, tasks[i].previous);
        }
    }
}

TEST(fewer_tasks_than_members_spread_over_the_processes)
{
    int counts[3] = { 0 };
    a = (struct task_assignment){ members, tasks, states, .members_n = MEMBERS, .tasks_n = 6 };
    for (uint32_t m = 0; m < MEMBERS; m++) members[m] = (struct task_member){ .process = m / 4 };
    for (int32_t i = 0; i < 6; i++)
        tasks[i] = (struct task_placement){ i, true, .previous = TASK_NO_MEMBER };
    task_assignor_run(&a);
    for (int i = 0; i < 6; i++) counts[members[tasks[i].active].process]++;
    assert_true(counts[0] == 2 && counts[1] == 2 && counts[2] == 2);
}

/* The first process has the members below `first_n`, and all tasks. */
static void begin_with_one_process(uint32_t first_n, uint32_t second_n, uint32_t tasks_n)
{
    a = (struct task_assignment){ members,
                                  tasks,
                                  states,
                                  .members_n = first_n,
                                  .tasks_n = tasks_n,
                                  .warmups_max = 2,
                                  .acceptable_lag = 10 };
    for (uint32_t m = 0; m < MEMBERS; m++)
        members[m] = (struct task_member){ m >= first_n, .can_warm_up = true };
    for (int32_t i = 0; i < TASKS; i++)
        tasks[i] = (struct task_placement){ i, true, .previous = TASK_NO_MEMBER };
    task_assignor_run(&a);
    a.members_n += second_n;
}

static uint32_t share_of_second_process(uint32_t first_n, uint32_t second_n, uint32_t tasks_n)
{
    uint32_t share = 0;
    begin_with_one_process(first_n, second_n, tasks_n);
    for (int runs = 0; run_again() > 0; runs++) assert_true(runs < TASKS);
    for (uint32_t i = 0; i < tasks_n; i++) share += members[tasks[i].active].process;
    return share;
}

TEST(a_second_process_gets_tasks_although_the_first_has_a_member_for_each)
{
    assert_int_equal(share_of_second_process(4, 4, 4), 2);
    assert_int_equal(share_of_second_process(8, 1, 4), 1);
    assert_int_equal(share_of_second_process(4, 4, 12), 6);
    assert_int_equal(share_of_second_process(2, 4, 9), 6);
}

TEST(a_task_waits_at_its_owner_only_if_that_runs_it_or_has_a_head_start)
{
    struct rng rng = { 2 };
    for (int group = 0; group < 200; group++) {
        begin_with_one_process(1, 1, 2);
        bool runs = rng_below(&rng, 2);
        int64_t restored = (int64_t)rng_below(&rng, 40), on_disk = (int64_t)rng_below(&rng, 40);
        for (uint32_t i = 0; i < 2; i++) {
            tasks[i].previous = 0;
            states[a.states_n++] = (struct task_state){ i, 0, TASK_STATE_ACTIVE, restored, runs };
        }
        states[a.states_n++] = (struct task_state){ 0, 1, TASK_STATE_ON_DISK, on_disk, false };
        task_assignor_run(&a);
        bool waits = runs || restored > on_disk + a.acceptable_lag;
        assert_int_equal(waits ? tasks[0].warmup : tasks[0].active, 1);
        assert_int_equal(tasks[1].active, 0);
    }
}

TEST(a_returning_process_with_spare_members_gets_the_tasks_on_its_disk)
{
    begin_with_one_process(4, 4, 4);
    for (uint32_t i = 0; i < 4; i++) tasks[i].previous = tasks[i].active;
    for (uint32_t i = 0; i < 2; i++)
        states[a.states_n++] = (struct task_state){ i, 4, TASK_STATE_ON_DISK, 100, false };
    task_assignor_run(&a);
    for (uint32_t i = 0; i < 4; i++) assert_int_equal(members[tasks[i].active].process, i < 2);
}

TEST(new_processes_end_up_with_their_share_of_the_standbys)
{
    int counts[4] = { 0 };
    a = (struct task_assignment){ members,       tasks,         states,          .members_n = 2,
                                  .tasks_n = 24, .standbys = 1, .warmups_max = 2 };
    for (uint32_t m = 0; m < 4; m++) members[m] = (struct task_member){ m, .can_warm_up = true };
    for (int32_t i = 0; i < 24; i++)
        tasks[i] = (struct task_placement){ i, true, .previous = TASK_NO_MEMBER };
    task_assignor_run(&a);
    a.members_n = 4;
    for (int runs = 0; run_again() > 0; runs++) assert_true(runs < TASKS);
    for (int i = 0; i < 24; i++) counts[tasks[i].standbys[0]]++;
    for (int m = 0; m < 4; m++) assert_in_range(counts[m], 5, 7);
}
