/* ClusterStatus: what people are told beside what the tables say. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/api/scene.h"

#include "proto/gen/cluster_status.h"

/* A heartbeat of broker 2, which runs a replica and has a folder that nobody here knows. */
static void report_strangers(struct scene *s)
{
    struct broker_heartbeat_request q;
    struct broker_heartbeat_response a;
    struct slice folder = slice_of_text("lost+found");
    struct writer w;
    broker_heartbeat_request_init(&q);
    q.node_id = 2;
    q.boot = q.draw = 1;
    q.sequence = 2;
    q.is_full = true;
    broker_heartbeat_replica_array_init(&q.replicas, &s->c.arena, 1);
    q.replicas.at[0].raft_group = 1005;
    q.replicas.at[0].replica_id = 77;
    q.replicas.at[0].state = BROKER_HEARTBEAT_REPLICA_STATE_RUNNING;
    q.strangers = (struct string_array){ .at = &folder, .n = 1 };
    greet(s, council_leader(&s->c), 2);
    writer_init(&w, NULL);
    broker_heartbeat_request_encode(&w, 0, &q);
    struct reader r = council_send(&s->c, API_BROKER_HEARTBEAT, 0, &w);
    broker_heartbeat_response_decode(&r, 0, &s->c.arena, &a);
    assert_int_equal(a.error_code, 0);
}

static struct cluster_status_response status(struct council *c)
{
    struct cluster_status_request q;
    struct cluster_status_response a;
    struct writer w;
    cluster_status_request_init(&q);
    writer_init(&w, NULL);
    cluster_status_request_encode(&w, 0, &q);
    struct reader r = council_ask(c, c->outside, council_leader(c), API_CLUSTER_STATUS, 0, &w);
    cluster_status_response_decode(&r, 0, &c->arena, &a);
    assert_int_equal(a.error_code, 0);
    return a;
}

TEST(what_no_table_knows_is_told_with_its_broker)
{
    struct scene s;
    begin(&s);
    report_strangers(&s);
    struct cluster_status_response a = status(&s.c);
    assert_int_equal(a.brokers.n, 3);
    assert_int_equal(a.brokers.at[0].strangers.n, 0);
    assert_int_equal(a.brokers.at[1].strangers.n, 2);
    assert_true(slice_equal_text(a.brokers.at[1].strangers.at[0], "lost+found"));
    assert_true(slice_equal_text(a.brokers.at[1].strangers.at[1], "raft group 1005 replica 77"));
    end(&s);
}

/* They said hello when there was no cluster yet, and are its members since. */
TEST(who_founded_the_cluster_is_connected_from_the_first_look_on)
{
    struct council c;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    struct cluster_status_response a = status(&c);
    assert_int_equal(a.controllers.n, 3);
    for (uint32_t i = 0; i < a.controllers.n; i++) assert_true(a.controllers.at[i].is_connected);
    council_free(&c);
}

/* The command that helps stands where a person looks, and helps. */
TEST(of_a_wiped_controller_it_says_how_it_is_taken_in)
{
    struct council c;
    char wanted[128], problem[256];
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    struct seat *wiped = &c.seats[council_leader(&c) % 3 + 1];
    seat_kill(wiped, SIM_KILL);
    seat_wipe(wiped);
    assert_true(seat_start(wiped));
    sim_run_for(c.sim, 5000);
    struct cluster_status_response a = status(&c);
    slice_to_text(a.controllers.at[wiped->n - 1].problem, problem, sizeof problem);
    snprintf(wanted, sizeof wanted, "flotilla controller add %d@", wiped->n);
    assert_non_null(strstr(problem, wanted));
    snprintf(wanted, sizeof wanted, "--replaces %d", wiped->n);
    assert_non_null(strstr(problem, wanted));
    council_free(&c);
}

/* It spoke of its data folder, and somebody went to look at a disk. */
TEST(of_a_controller_that_ended_it_says_that_nobody_is_there)
{
    struct council c;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    struct seat *ended = &c.seats[council_leader(&c) % 3 + 1];
    seat_kill(ended, SIM_KILL);
    sim_run_for(c.sim, 5000);
    struct cluster_status_response a = status(&c);
    assert_false(a.controllers.at[ended->n - 1].is_connected);
    assert_true(
        slice_equal_text(a.controllers.at[ended->n - 1].problem, status_text(STATUS_REFUSED)));
    council_free(&c);
}
