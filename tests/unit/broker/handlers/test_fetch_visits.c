/* A Fetch visits only the partitions that moved, and misses none of those. Each test reads a wide,
 * idle topic and the topic "full" from the broker that leads the latter. */
#include "broker/broker.h"
#include "broker/handlers/fetch_session.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/unit/broker/handlers/fetch_fixture.h"

enum { WIDE = 40, FULL_END = 3, PERIOD_MS = 10000 };

static int setup(void **state)
{
    static struct fetch_partition wide[WIDE];
    struct scene *s = *state = scene_new(1);
    s->empty = create(s, "wide");
    assert_int_equal(kafka_grow_topic(s->k, "wide", WIDE, 20000, NULL), 0);
    flotilla_run(s->f, 3000);
    want(s, s->full, FULL_END);
    const struct fetch_partition *first = want(s, s->empty, 0);
    for (int32_t i = 0; i < WIDE; i++) {
        wide[i] = *first;
        wide[i].index = i;
    }
    s->topics[1].partitions = (struct fetch_partition_array){ .at = wide, .n = WIDE };
    return 0;
}

static int setup_three_brokers(void **state)
{
    struct scene *s = *state = scene_new(3);
    want(s, s->full, FULL_END);
    return 0;
}

static uint64_t visits(struct scene *s)
{
    return fetch_sessions_facts(flotilla_broker(s->f, 1)->fetch_sessions).partition_visits;
}

/* Through another connection, because the consumer's waits for its response. */
static void write_meanwhile(struct scene *s, struct uuid topic)
{
    struct scene producer = { .k = kafka_new(s->f, "producer", (int[]){ 1, 0 }) };
    flotilla_run(s->f, 20);
    write_one(&producer, topic);
    kafka_free(producer.k);
}

static void send_next(struct scene *s, struct question *x)
{
    s->q.session_epoch++;
    fetch_send(s, x);
    s->q.topics.n = 0;
}

static struct seen fetch_next(struct scene *s)
{
    struct question x;
    send_next(s, &x);
    return fetch_see(s, &x);
}

/* Returns just after a periodic visit, so that the next one cannot hide a missed wake-up. */
static void open_session(struct scene *s)
{
    s->q.session_id = fetch_next(s).session;
    assert_int_not_equal(s->q.session_id, 0);
    const struct broker *b = flotilla_broker(s->f, flotilla_partition_leader(s->f, "full", 0));
    flotilla_run(s->f, PERIOD_MS - (env_now_ms(b->env) + (uint64_t)s->q.session_id) % PERIOD_MS);
    assert_true(fetch_next(s).has_waited);
}

static void assert_prompt(struct seen seen, uint32_t batches)
{
    assert_false(seen.has_waited);
    assert_int_equal(seen.error, KAFKA_NONE);
    assert_int_equal(seen.batches, batches);
}

TEST(without_a_session_an_idle_partition_is_visited_once)
{
    struct scene *s = *state;
    assert_true(fetch(s).has_waited);
    assert_int_equal(visits(s), WIDE + 1);
}

TEST(without_a_session_a_write_causes_one_more_visit)
{
    struct scene *s = *state;
    struct question x;
    fetch_send(s, &x);
    write_meanwhile(s, s->full);
    assert_prompt(fetch_see(s, &x), 1);
    assert_int_equal(visits(s), WIDE + 2);
}

TEST(an_idle_session_waits_without_visits)
{
    struct scene *s = *state;
    open_session(s);
    uint64_t before = visits(s);
    for (int i = 0; i < 3; i++) assert_true(fetch_next(s).has_waited);
    assert_int_equal(visits(s), before);
}

TEST(a_write_wakes_a_waiting_session_with_one_visit)
{
    struct scene *s = *state;
    struct question x;
    open_session(s);
    uint64_t before = visits(s);
    send_next(s, &x);
    write_meanwhile(s, s->full);
    assert_prompt(fetch_see(s, &x), 1);
    assert_int_equal(visits(s), before + 1);
}

TEST(a_write_between_requests_is_sent_until_the_consumer_moves_on)
{
    struct scene *s = *state;
    open_session(s);
    write_one(s, s->full);
    assert_prompt(fetch_next(s), 1);
    assert_prompt(fetch_next(s), 1);
    want(s, s->full, FULL_END + 1);
    assert_true(fetch_next(s).has_waited);
}

TEST(a_seek_unparks_its_partition)
{
    struct scene *s = *state;
    open_session(s);
    want(s, s->full, 0);
    assert_prompt(fetch_next(s), FULL_END);
}

TEST(min_bytes_add_up_over_partitions_that_wake_one_by_one)
{
    struct scene *s = *state;
    struct question x;
    open_session(s);
    s->q.min_bytes = 2000;
    send_next(s, &x);
    write_meanwhile(s, s->empty);
    write_meanwhile(s, s->full);
    assert_prompt(fetch_see(s, &x), 2);
}

TEST(a_change_of_metadata_revisits_every_partition)
{
    struct scene *s = *state;
    open_session(s);
    uint64_t before = visits(s);
    create(s, "other");
    fetch_next(s);
    assert_true(visits(s) > before + WIDE);
}

TEST(the_deletion_of_a_parked_partition_is_reported)
{
    struct scene *s = *state;
    open_session(s);
    assert_int_equal(kafka_delete_topic(s->k, "full", 20000, NULL), 0);
    assert_int_not_equal(fetch_next(s).errors[0], KAFKA_NONE);
}

TEST(a_new_log_start_of_a_parked_partition_is_reported)
{
    struct scene *s = *state;
    open_session(s);
    assert_int_equal(blocking_delete_records(s->k, "full", 0, FULL_END), KAFKA_NONE);
    assert_int_equal(fetch_next(s).high_watermark, FULL_END); /* The response names it. */
    assert_int_equal(fetch_next(s).high_watermark, 0);
}

TEST(a_newer_request_takes_the_session_from_a_waiting_one)
{
    struct scene *s = *state;
    struct question older, newer;
    open_session(s);
    struct scene reconnected = *s;
    reconnected.k = kafka_new(s->f, "reconnected", (int[]){ 1, 0 });
    reconnected.at = 0;
    reconnected.q.session_epoch++;
    send_next(s, &older);
    flotilla_run(s->f, 20);
    send_next(&reconnected, &newer);
    assert_int_equal(fetch_see(s, &older).error, KAFKA_INVALID_FETCH_SESSION_EPOCH);
    write_meanwhile(s, s->full);
    assert_prompt(fetch_see(&reconnected, &newer), 1);
    kafka_free(reconnected.k);
}

TEST(a_broker_stops_while_partitions_are_parked)
{
    struct scene *s = *state;
    open_session(s);
    flotilla_stop(s->f, BROKER(1));
    flotilla_start(s->f, BROKER(1));
    flotilla_run(s->f, 3000);
    assert_int_equal(fetch_next(s).error, KAFKA_FETCH_SESSION_ID_NOT_FOUND);
}

/* Returns as soon as the leader of "full" refuses a Fetch without a session. */
static void isolate_leader(struct scene *sessionless)
{
    struct flotilla *f = sessionless->f;
    int leader = flotilla_partition_leader(f, "full", 0);
    sessionless->q.max_wait_ms = 0;
    for (int n = 1; n <= 3; n++)
        if (n != leader)
            sim_cut(flotilla_process(f, BROKER(n)), flotilla_process(f, BROKER(leader)),
                    SIM_BOTH_WAYS);
    for (int i = 0; i < 1000 && fetch(sessionless).errors[0] == KAFKA_NONE; i++) flotilla_run(f, 5);
}

TEST_WITH(an_isolated_leader_refuses_a_parked_partition_as_early_as_any_other, setup_three_brokers,
          teardown)
{
    struct scene *s = *state;
    struct scene sessionless = *s;
    open_session(s);
    s->q.max_wait_ms = 0;
    isolate_leader(&sessionless);
    assert_int_equal(fetch_next(s).errors[0], KAFKA_NOT_LEADER_OR_FOLLOWER);
}

/* Adds a topic that the leader of "full" still serves when it is isolated. */
static struct uuid want_single_replica(struct scene *s)
{
    struct uuid alone[4];
    int leader = flotilla_partition_leader(s->f, "full", 0);
    create_alone(s, alone);
    s->at = kafka_at(s->k, leader);
    want(s, alone[leader], 1);
    return alone[leader];
}

TEST(an_isolated_leader_refuses_a_parked_partition_beside_one_that_it_still_serves)
{
    for (int earlier_requests = 0; earlier_requests < 2; earlier_requests++) {
        teardown(state);
        setup_three_brokers(state);
        struct scene *s = *state;
        want_single_replica(s);
        struct scene sessionless = *s;
        open_session(s);
        s->q.max_wait_ms = 0;
        for (int i = 0; i < earlier_requests; i++) fetch_next(s);
        isolate_leader(&sessionless);
        assert_int_equal(fetch_next(s).errors[0], KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
}

TEST_WITH(a_waiting_fetch_reports_no_high_watermark_once_the_majority_is_lost, setup_three_brokers,
          teardown)
{
    struct scene *s = *state;
    struct question x;
    struct uuid alone = want_single_replica(s);
    struct scene other = *s;
    other.k = kafka_new(s->f, "other", (int[]){ flotilla_partition_leader(s->f, "full", 0), 0 });
    other.at = 0;
    s->q.max_wait_ms = 5000;
    fetch_send(s, &x);
    isolate_leader(&other);
    write_one(&other, alone);
    assert_int_equal(fetch_see(s, &x).errors[0], KAFKA_NOT_LEADER_OR_FOLLOWER);
    kafka_free(other.k);
}

TEST_FIXTURE(setup, teardown)
