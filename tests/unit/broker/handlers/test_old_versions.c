/* Fields and errors that Kafka sends only from a later version than the schema allows. */
#include "broker/broker.h"
#include "broker/group/coordinator.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/txn_offset_commit.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/fetch_fixture.h"

static int setup(void **state)
{
    *state = scene_new(3);
    return 0;
}

TEST_FIXTURE(setup, teardown)

struct outcome {
    int16_t error;
    int32_t leader;
    uint32_t endpoints_n;
};

static struct outcome fetch_as(struct scene *s, const char *topic, struct uuid id, int16_t version)
{
    struct question x;
    struct fetch_response a;
    struct arena arena;
    s->version = version;
    s->q.topics.n = 0;
    want(s, id, 0);
    s->topics[0].name = slice_of_text(topic);
    fetch_send(s, &x);
    struct reader body = wait_on(&x);
    arena_init(&arena, MIB(1));
    fetch_response_decode(&body, version, &arena, &a);
    const struct fetch_partition_result *p = &a.topics.at[0].partitions.at[0];
    struct outcome out = { p->error_code, p->current_leader.leader_id, a.node_endpoints.n };
    arena_close(&arena);
    buf_unref(x.body);
    return out;
}

TEST(fetch_names_the_leader_only_in_versions_that_carry_its_address)
{
    struct scene *s = *state;
    int leader = flotilla_partition_leader(s->f, "full", 0);
    s->at = kafka_at(s->k, leader % 3 + 1);
    for (int16_t version = 11; version <= api_find(API_FETCH)->version_max; version++) {
        struct outcome out = fetch_as(s, "full", s->full, version);
        assert_int_equal(out.error, KAFKA_NOT_LEADER_OR_FOLLOWER);
        assert_int_equal(out.leader, version >= 16 ? leader : -1);
        assert_int_equal(out.endpoints_n, version >= 16);
    }
}

static void make_reads_fail(struct scene *s, int broker)
{
    sim_disk_heal(flotilla_disk(s->f, BROKER(broker)));
    flotilla_stop(s->f, BROKER(broker)); /* so that no record is cached */
    flotilla_start(s->f, BROKER(broker));
    flotilla_run(s->f, 5000);
    sim_disk_fail_always(flotilla_disk(s->f, BROKER(broker)), SIM_OP_READ, "*.log", SIM_FAULT_IO,
                         0);
}

TEST(fetch_reports_a_storage_error_only_from_version_6)
{
    struct scene *s = *state;
    s->replication = 1;
    struct uuid id = create(s, "alone");
    int broker = flotilla_partition_leader(s->f, "alone", 0);
    write_one(s, id);
    make_reads_fail(s, broker);
    assert_int_equal(fetch_as(s, "alone", id, 5).error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    make_reads_fail(s, broker);
    assert_int_equal(fetch_as(s, "alone", id, 6).error, KAFKA_STORAGE_ERROR);
}

static int find_coordinator(struct scene *s)
{
    struct question x = { 0 };
    struct find_coordinator_request q = { .key = slice_of_text("g") };
    struct find_coordinator_response a;
    struct writer w;
    kafka_begin_as(s->k, &x.request, 0, API_FIND_COORDINATOR, 0, &w);
    find_coordinator_request_encode(&w, 0, &q);
    struct reader body = wait_for(s, &x, &w);
    find_coordinator_response_decode(&body, 0, NULL, &a);
    buf_unref(x.body);
    return a.error_code == KAFKA_NONE ? a.node_id : 0;
}

static int16_t commit_in_transaction(struct scene *s, int broker, int16_t version)
{
    struct question x = { 0 };
    struct txn_offset_commit_partition p = { .committed_leader_epoch = -1 };
    struct txn_offset_commit_topic t = { slice_of_text("full"), s->full, { .at = &p, .n = 1 } };
    struct txn_offset_commit_request q;
    struct txn_offset_commit_response a;
    struct arena arena;
    struct writer w;
    txn_offset_commit_request_init(&q);
    q.transactional_id = slice_of_text("t");
    q.group_id = slice_of_text("g");
    q.topics = (struct txn_offset_commit_topic_array){ .at = &t, .n = 1 };
    kafka_begin_as(s->k, &x.request, kafka_at(s->k, broker), API_TXN_OFFSET_COMMIT, version, &w);
    txn_offset_commit_request_encode(&w, version, &q);
    struct reader body = wait_for(s, &x, &w);
    arena_init(&arena, MIB(1));
    txn_offset_commit_response_decode(&body, version, &arena, &a);
    int16_t error = a.topics.at[0].partitions.at[0].error_code;
    arena_close(&arena);
    buf_unref(x.body);
    return error;
}

static int loading_coordinator(struct scene *s)
{
    struct desk *desk;
    for (int n = 1; n <= 3; n++)
        if (flotilla_is_alive(s->f, BROKER(n)) &&
            coordinator_desk(flotilla_broker(s->f, n)->coordinator, slice_of_text("g"), &desk) ==
                KAFKA_COORDINATOR_LOAD_IN_PROGRESS)
            return n;
    return 0;
}

TEST(txn_offset_commit_reports_a_loading_coordinator_only_from_version_2)
{
    struct scene *s = *state;
    int old, next = 0;
    while ((old = find_coordinator(s)) == 0) flotilla_run(s->f, 1000);
    flotilla_run(s->f, 5000);
    old = find_coordinator(s);
    for (int n = 1; n <= 3; n++) /* so that the next coordinator takes a while to serve */
        sim_disk_fail_always(flotilla_disk(s->f, BROKER(n)), SIM_OP_SYNC | SIM_OP_SYNCFS, "*",
                             SIM_FAULT_HANG, 100);
    flotilla_kill(s->f, BROKER(old), SIM_KILL);
    for (int ms = 0; ms < 20000 && (next = loading_coordinator(s)) == 0; ms++)
        flotilla_run(s->f, 1);
    assert_int_not_equal(next, 0);
    assert_int_equal(commit_in_transaction(s, next, 1), KAFKA_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(commit_in_transaction(s, next, 2), KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
}
