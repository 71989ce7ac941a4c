/* The day's history in whole clusters. Two invariants recur:
 *
 * Survival: what a client was shown SPREAD_MS before one node fails is shown afterwards.
 * Gaps: no point covers the middle of a time in which nothing was measured. */
#include <stdlib.h>

#include "broker/agent/agent_impl.h"
#include "broker/broker.h"
#include "common/health/problems.h"
#include "controller/controller.h"
#include "proto/gen/describe_history.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { SPREAD_MS = 5000, MINUTE_MS = 60000, ALL_BROKERS = -1 };

static struct flotilla *f;
static struct kafka *k;
static struct arena arena;

static void start(uint64_t seed, int controllers)
{
    arena_init(&arena, SIZE_MAX);
    f = begin(seed, controllers, 3);
    k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 2, 3);
    assert_int_equal(blocking_produce_values(k, "orders", 0, 0, 70), 0);
    flotilla_run(f, MINUTE_MS);
}

static void finish(void)
{
    end(f, k);
    arena_close(&arena);
}

static struct describe_history_response history_of(int32_t broker_id)
{
    struct describe_history_request q = { 0, INT64_MAX, .broker_id = broker_id,
                                          .events_max = UINT32_MAX, .step_ms = 1 };
    struct describe_history_response r = { .error_code = -1 };
    for (int i = 0; i < 9 && r.error_code != 0; i++) {
        struct blocking_call call;
        if (!flotilla_is_alive(f, BROKER(1 + i % 3))) continue;
        describe_history_request_encode(blocking_call_begin(&call, k, 1 + i % 3,
                                                            API_DESCRIBE_HISTORY, 0),
                                        0, &q);
        if (blocking_call_run(&call, &arena))
            describe_history_response_decode(&call.body, 0, &arena, &r);
    }
    WANT(f, r.error_code == 0);
    return r;
}

static size_t count_events(const char *kind, const char *object)
{
    struct describe_history_response r = history_of(ALL_BROKERS);
    size_t n = 0;
    for (uint32_t i = 0; i < r.events.n; i++)
        n += slice_equal_text(r.events.at[i].event->kind, kind) &&
             slice_equal_text(r.events.at[i].event->object, object);
    return n;
}

static const struct describe_history_point *point_at(int32_t broker_id, int64_t time_ms)
{
    struct describe_history_response r = history_of(broker_id);
    for (uint32_t i = 0; i < r.points.n; i++) {
        const struct describe_history_point *p = &r.points.at[i];
        if (p->time_ms - p->duration_ms <= time_ms && time_ms <= p->time_ms) return p;
    }
    return NULL;
}

static struct describe_history_response spread_history(void)
{
    struct describe_history_response r = history_of(ALL_BROKERS);
    flotilla_run(f, SPREAD_MS);
    return r;
}

static void expect_survival(const struct describe_history_response *before)
{
    struct describe_history_response now = history_of(ALL_BROKERS);
    uint32_t kept = 0;
    uint64_t records = 0;
    for (uint32_t i = 0; i < now.events.n && kept < before->events.n; i++)
        kept +=
            now.events.at[i].time_ms == before->events.at[kept].time_ms &&
            slice_equal(now.events.at[i].event->message, before->events.at[kept].event->message);
    assert_int_equal(kept, before->events.n);
    assert_true(now.points.n >= before->points.n);
    for (uint32_t i = 0; i < before->points.n; i++) {
        assert_int_equal(now.points.at[i].time_ms, before->points.at[i].time_ms);
        records += now.points.at[i].traffic.produced_records;
    }
    assert_int_equal(records, 70);
    assert_int_equal(count_events("change", "topic orders"), 1);
}

static void restart(int node)
{
    flotilla_start(f, node);
    flotilla_settle(f, 30000);
    flotilla_run(f, SPREAD_MS);
}

static void lose_one_file_after_another(void *arg, uint64_t seed)
{
    start(seed, seed % 2 == 0 ? 3 : 1);
    for (uint64_t round = seed; round < seed + 8; round++) {
        int node = round % 2 == 0 ? CONTROLLER(flotilla_leader(f)) : BROKER(1 + (int)(round % 3));
        struct describe_history_response before = spread_history();
        flotilla_kill(f, node, round % 3 == 0 ? SIM_KILL : SIM_POWER_LOSS);
        sim_disk_put(flotilla_disk(f, node), "data/history", "FLHY and garbage", round % 17);
        restart(node);
        expect_survival(&before);
    }
    finish();
}

TEST(history_survives_the_loss_of_each_copy_in_turn)
{
    sim_for_seeds(1, 4, lose_one_file_after_another, NULL);
}

TEST(a_new_leader_continues_without_a_gap_and_repeats_no_problem)
{
    start(1, 3);
    flotilla_kill(f, BROKER(3), SIM_POWER_LOSS);
    flotilla_run(f, MINUTE_MS);
    struct describe_history_response before = spread_history();
    flotilla_kill(f, CONTROLLER(flotilla_leader(f)), SIM_POWER_LOSS);
    flotilla_run(f, MINUTE_MS);
    expect_survival(&before);
    assert_int_equal(count_events("problem_ended", "broker 3"), 0);
    restart(BROKER(3));
    flotilla_run(f, MINUTE_MS);
    assert_int_equal(count_events("problem", "broker 3"), 1);
    assert_int_equal(count_events("problem_ended", "broker 3"), 1);
    assert_int_equal(count_events("crash", "broker 3"), 1);
    struct describe_history_response r = history_of(ALL_BROKERS);
    for (uint32_t i = 1; i < r.points.n; i++) assert_false(r.points.at[i].follows_gap);
    assert_null(point_at(3, before.wall_ms));
    assert_false(point_at(1, before.wall_ms)->is_partial);
    assert_true(point_at(ALL_BROKERS, before.wall_ms)->is_partial);
    assert_false(r.points.at[r.points.n - 1].is_partial);
    finish();
}

TEST(time_without_a_controller_is_a_gap_whose_events_arrive_later)
{
    start(2, 1);
    struct describe_history_response before = spread_history();
    flotilla_stop(f, CONTROLLER(1));
    flotilla_stop(f, BROKER(2));
    flotilla_start(f, BROKER(2));
    flotilla_run(f, 2 * (uint64_t)MINUTE_MS);
    restart(CONTROLLER(1));
    flotilla_run(f, MINUTE_MS);
    assert_null(point_at(ALL_BROKERS, before.wall_ms + MINUTE_MS));
    assert_true(history_of(ALL_BROKERS).points.n > before.points.n);
    assert_int_equal(count_events("stop", "broker 2"), 1);
    assert_int_equal(count_events("crash", "broker 2"), 0);
    finish();
}

static void restart_all(void)
{
    flotilla_kill(f, CONTROLLER(1), SIM_KILL);
    for (int i = 1; i <= 3; i++) {
        flotilla_kill(f, BROKER(i), SIM_KILL);
        sim_disk_remove(flotilla_disk(f, BROKER(i)), "data/history");
        flotilla_start(f, BROKER(i));
    }
    restart(CONTROLLER(1));
}

TEST(a_failing_file_stops_no_node_and_is_written_when_the_disk_recovers)
{
    start(3, 1);
    struct sim_disk *disk = flotilla_disk(f, CONTROLLER(1));
    for (int fault = SIM_FAULT_IO; fault <= SIM_FAULT_DENIED; fault++) {
        sim_disk_fail_always(disk, SIM_OP_READ | SIM_OP_WRITE | SIM_OP_SYNC, "data/history*",
                             (enum sim_fault)fault, 0);
        flotilla_stop(f, CONTROLLER(1));
        restart(CONTROLLER(1));
        assert_int_equal(count_events("crash", "controller 1"), fault - SIM_FAULT_IO);
        struct describe_history_response before = spread_history();
        sim_disk_heal(disk);
        flotilla_run(f, 31000);
        restart_all();
        expect_survival(&before);
    }
    finish();
}

TEST(an_idle_cluster_adds_no_event_and_no_metadata)
{
    start(4, 3);
    struct store *store = metadata_group_store(flotilla_controller(f, 1)->metadata);
    uint64_t index = store_facts(store)->applied_index;
    struct describe_history_response before = history_of(ALL_BROKERS);
    flotilla_run(f, 2 * (uint64_t)MINUTE_MS);
    assert_int_equal(history_of(ALL_BROKERS).events.n, before.events.n);
    assert_in_range(history_of(ALL_BROKERS).points.n - before.points.n, 3, 5);
    assert_int_equal(store_facts(store)->applied_index, index);
    assert_int_equal(count_events("problem", "partitions"), 0);
    finish();
}

static enum { NO_FINDING, STUCK, NOT_LOOKED } verdict;

static void report_verdict(void *owner, struct arena *a, struct broker_heartbeat_request *q)
{
    struct problem_array *out = &q->findings;
    struct problems ps = { .arena = a, .list = out };
    q->has_all_findings = verdict != NOT_LOOKED;
    if (verdict == STUCK &&
        problems_add(&ps, FINDING_QUEUE_UNATTENDED, "billing", "billing is stuck"))
        remedy_wait(&ps);
}

TEST(a_queue_finding_ends_only_when_the_brokers_have_looked)
{
    verdict = STUCK;
    start(5, 1);
    create(k, "billing", 3, 3); /* broker 1 leads one partition */
    flotilla_broker(f, 1)->agent->opts.add_to_heartbeat = report_verdict;
    flotilla_run(f, MINUTE_MS);
    verdict = NOT_LOOKED;
    flotilla_run(f, MINUTE_MS);
    assert_int_equal(count_events("finding", "topic billing"), 1);
    assert_int_equal(count_events("finding_ended", "topic billing"), 0);
    verdict = NO_FINDING;
    flotilla_run(f, MINUTE_MS);
    assert_int_equal(count_events("finding_ended", "topic billing"), 1);
    finish();
}
