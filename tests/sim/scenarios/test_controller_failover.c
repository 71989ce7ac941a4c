/* A new controller leader knows nothing about the brokers until they report to it.
 *
 * Invariant: until then it neither reports a healthy partition as unavailable, nor acts as if it were. */
#include <stdlib.h>
#include <string.h>

#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { PATIENCE_MS = 30000 };

struct scene {
    struct flotilla *f;
    struct sysadmin *admin;
    struct kafka *kafka;
    int partition_leader, controller;
    struct arena arena;
};

static bool has_controller_leader(void *f)
{
    return flotilla_leader(f) != 0;
}

/* The partition's leader goes on serving, but the next controller leader cannot hear from it. */
static void fail_over_without_a_report(struct scene *s, uint64_t seed)
{
    struct flotilla_opts opts = { .controllers = 3,
                                  .brokers = 3,
                                  .controller_sets = { "broker.session.timeout.ms=20s" } };
    *s = (struct scene){ .f = flotilla_new(seed, &opts) };
    arena_init(&s->arena, MIB(16));
    flotilla_start_all(s->f);
    flotilla_settle(s->f, PATIENCE_MS);
    s->kafka = kafka_new(s->f, "client", (int[]){ 1, 2, 3, 0 });
    s->admin = sysadmin_new(s->f, "desk");
    assert_int_equal(kafka_create_topic(s->kafka, "orders", 1, 3, PATIENCE_MS, NULL), 0);
    assert_true(sysadmin_settle(s->admin, PATIENCE_MS));
    s->partition_leader = flotilla_partition_leader(s->f, "orders", 0);
    flotilla_kill(s->f, CONTROLLER(flotilla_leader(s->f)), SIM_KILL);
    for (int c = 1; c <= 3; c++)
        sim_cut(flotilla_process(s->f, CONTROLLER(c)),
                flotilla_process(s->f, BROKER(s->partition_leader)), SIM_BOTH_WAYS);
    assert_true(flotilla_run_until(s->f, has_controller_leader, s->f, PATIENCE_MS));
    s->controller = flotilla_leader(s->f);
    flotilla_run(s->f, 500);
}

static void end(struct scene *s)
{
    arena_close(&s->arena);
    sysadmin_free(s->admin);
    kafka_free(s->kafka);
    flotilla_free(s->f);
}

static void report_unknown_then_offline(void *arg, uint64_t seed)
{
    struct scene s;
    struct cluster_status_response status;
    fail_over_without_a_report(&s, seed);
    const struct reconciler *reconciler = flotilla_controller(s.f, s.controller)->reconciler;
    assert_int_equal(reconciler_leaderless(reconciler), 0);
    assert_true(sysadmin_status(s.admin, &s.arena, &status));
    assert_true(slice_equal_text(status.brokers.at[s.partition_leader - 1].state, "unknown"));
    assert_int_equal(status.partitions.at[0].verdict, CLUSTER_STATUS_VERDICT_WORKING);

    flotilla_run(s.f, PATIENCE_MS);
    assert_int_equal(reconciler_leaderless(reconciler), 0); /* its followers name the leader */
    assert_true(sysadmin_status(s.admin, &s.arena, &status));
    assert_true(slice_equal_text(status.brokers.at[s.partition_leader - 1].state, "silent"));
    assert_int_equal(status.partitions.at[0].verdict, CLUSTER_STATUS_VERDICT_BLOCKED);
    end(&s);
}

TEST(a_broker_is_unknown_until_it_reports_or_is_known_to_be_offline)
{
    sim_for_seeds(1, 2, report_unknown_then_offline, NULL);
}

static void recover_a_healthy_partition(void *arg, uint64_t seed)
{
    struct scene s;
    char text[512];
    fail_over_without_a_report(&s, seed);
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_RECOVER);
    q.topic = slice_of_text("orders");
    q.partition = 0;
    q.broker_id = (s.partition_leader % 3) + 1;
    q.is_forced = true;
    flotilla_run(s.f, 1000);
    assert_int_not_equal(sysadmin_command(s.admin, &q, 1000, text), 0);
    assert_non_null(strstr(text, "has not reported"));
    end(&s);
}

TEST(a_forced_recovery_waits_for_the_reports_of_the_brokers)
{
    sim_for_seeds(1, 2, recover_a_healthy_partition, NULL);
}
