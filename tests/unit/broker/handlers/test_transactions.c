/* The transaction coordinator as clients see it, on virtual time. Tests that name an issue of another
 * system script the situation in which that system failed. */
#include <stdio.h>

#include "broker/transactions/transaction_limits.h"
#include "proto/gen/delete_groups.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/transactions_fixture.h"

/* ---- without faults ---- */

TEST(both_protocols_commit_and_abort_in_all_partitions)
{
    struct scene *s = *state;
    for (enum protocol protocol = CLASSIC; protocol <= KIP890; protocol++) {
        struct producer p = producer_new(s, protocol == CLASSIC ? "classic" : "kip890", protocol);
        assert_int_equal(p.epoch, 0);
        for (int32_t i = 0; i < PARTITIONS; i++) send_record(&p, i, "a");
        assert_stable_log(s, 0, protocol == CLASSIC ? "" : "a+b-");
        assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
        for (int32_t i = 0; i < PARTITIONS; i++) send_record(&p, i, "b");
        assert_int_equal(end(&p, ABORT), KAFKA_NONE);
        assert_int_equal(p.epoch, protocol == CLASSIC ? 0 : 2);
        await_state(s, p.id, TRANSACTION_COMPLETE_ABORT);
    }
    for (int32_t i = 0; i < PARTITIONS; i++) assert_stable_log(s, i, "a+b-a+b-");
}

TEST(consecutive_transactions_take_two_state_writes_and_no_retry)
{
    enum { TRANSACTIONS = 20 };
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", CLASSIC);
    uint64_t before = shard_of(s)->topic->records_written;
    /* Each enrolment is sent right behind the EndTxn, so it arrives before the markers commit. */
    assert_int_equal(enrol(&p, 0), KAFKA_NONE);
    for (int i = 0; i < TRANSACTIONS; i++) {
        struct question x;
        assert_int_equal(produce(&p, 0, "a"), KAFKA_NONE);
        end_send(&x, &p, coordinator_of(s), 3, COMMIT);
        assert_int_equal(enrol(&p, 0), KAFKA_NONE);
        assert_int_equal(end_wait(&x, &p), KAFKA_NONE);
    }
    assert_in_range(shard_of(s)->topic->records_written - before, 2 * TRANSACTIONS + 1,
                    2 * TRANSACTIONS + TRANSACTIONS / 2);
}

TEST(a_new_producer_aborts_the_transaction_and_fences_the_old_one)
{
    struct scene *s = *state;
    struct producer zombie = producer_new(s, "a", CLASSIC);
    struct int32_array first = { .at = (int32_t[]){ 0 }, .n = 1 };
    send_record(&zombie, 0, "z");
    struct producer p = producer_new(s, "a", CLASSIC);
    assert_int_equal(stored_value(s, "a")->state, TRANSACTION_EMPTY);
    assert_int_equal(produce(&zombie, 0, "z"), KAFKA_INVALID_PRODUCER_EPOCH);
    assert_int_equal(produce(&zombie, 1, "z"), KAFKA_INVALID_PRODUCER_EPOCH);
    assert_int_equal(commit_offset_as(&zombie, 5, -1, 1), KAFKA_INVALID_PRODUCER_EPOCH);
    assert_int_equal(add_partitions(&zombie, 1, "t", first), KAFKA_INVALID_PRODUCER_EPOCH);
    assert_int_equal(add_partitions(&zombie, 2, "t", first), KAFKA_PRODUCER_FENCED);
    assert_int_equal(end_with(&zombie, 1, COMMIT), KAFKA_INVALID_PRODUCER_EPOCH);
    assert_int_equal(end_with(&zombie, 5, ABORT), KAFKA_PRODUCER_FENCED);
    assert_int_equal(init(&zombie, 3), KAFKA_INVALID_PRODUCER_EPOCH);
    assert_int_equal(init(&zombie, 4), KAFKA_PRODUCER_FENCED);
    send_record(&p, 0, "a");
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_stable_log(s, 0, "z-a+");
}

TEST(invalid_requests_get_kafkas_errors_and_change_nothing)
{
    struct scene *s = *state;
    struct producer p = uninitialized(s, "", CLASSIC);
    struct int32_array one_missing = { .at = (int32_t[]){ 0, 9 }, .n = 2 };
    struct int32_array first = { .at = (int32_t[]){ 0 }, .n = 1 };
    assert_int_equal(init(&p, 5), KAFKA_INVALID_REQUEST);
    p.id = "a";
    assert_int_equal(enrol(&p, 0), KAFKA_INVALID_PRODUCER_ID_MAPPING);
    p.timeout_ms = 3600001;
    assert_int_equal(init(&p, 5), KAFKA_INVALID_TRANSACTION_TIMEOUT);
    p.timeout_ms = 0;
    assert_int_equal(init(&p, 5), KAFKA_INVALID_TRANSACTION_TIMEOUT);
    assert_null(stored_value(s, "a"));

    p = producer_new(s, "a", CLASSIC);
    assert_int_equal(add_partitions(&p, 3, "t", one_missing), KAFKA_OPERATION_NOT_ATTEMPTED);
    assert_int_equal(add_partitions(&p, 3, "none", first), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(add_partitions(&p, 3, TRANSACTION_STATE_TOPIC, first), KAFKA_INVALID_TOPIC);
    assert_int_equal(produce(&p, 0, "a"), KAFKA_INVALID_TXN_STATE);
    assert_int_equal(commit_offset_as(&p, 3, -1, 1), KAFKA_INVALID_TXN_STATE);
    assert_int_equal(commit_offset_as(&p, 4, -1, 1), KAFKA_TRANSACTION_ABORTABLE);
    assert_int_equal(end(&p, COMMIT), KAFKA_INVALID_TXN_STATE);
    assert_int_equal(stored_value(s, "a")->state, TRANSACTION_EMPTY);

    struct question x;
    end_send(&x, &p, coordinator_of(s) % BROKERS + 1, 3, COMMIT);
    assert_int_equal(end_wait(&x, &p), KAFKA_NOT_COORDINATOR);
}

TEST(a_transaction_times_out_on_time_and_its_producer_can_recover)
{
    struct scene *s = *state;
    struct producer p = uninitialized(s, "a", CLASSIC);
    p.timeout_ms = 2000;
    assert_int_equal(init(&p, 5), KAFKA_NONE);
    send_record(&p, 0, "a");
    flotilla_run(s->f, 1700);
    assert_stable_log(s, 0, "");
    flotilla_run(s->f, 200);
    assert_stable_log(s, 0, "a-");
    assert_int_equal(end(&p, COMMIT), KAFKA_PRODUCER_FENCED);
    assert_int_equal(init(&p, 5), KAFKA_NONE);
    send_record(&p, 0, "b");
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_stable_log(s, 0, "a-b+");
}

TEST(an_idle_id_expires_but_one_with_an_open_transaction_does_not)
{
    struct scene *s = *state;
    struct producer open = producer_new(s, "open", KIP890);
    send_record(&open, 0, "a");
    struct producer idle = producer_new(s, "idle", CLASSIC), before = idle;
    flotilla_run(s->f, 25000);
    assert_non_null(stored_value(s, "idle"));
    flotilla_run(s->f, 16000);
    assert_null(stored_value(s, "idle"));
    assert_int_equal(end(&open, COMMIT), KAFKA_NONE);
    assert_int_equal(enrol(&idle, 0), KAFKA_INVALID_PRODUCER_ID_MAPPING);
    assert_int_equal(init(&idle, 5), KAFKA_NONE);
    assert_int_not_equal(idle.producer_id, before.producer_id);
    assert_int_equal(idle.epoch, 0);
}

/* Flink's sink stores the producer id and epoch, and commits after a restart. */
TEST(another_process_can_repeat_a_commit_in_either_version)
{
    struct scene *s = *state;
    for (int16_t first = 4; first <= 5; first++) {
        struct producer p = producer_new(s, first == 4 ? "a" : "b", KIP890);
        send_record(&p, 0, "a");
        for (int i = 0; i < 4; i++) {
            struct producer restored = p;
            int16_t version = (int16_t)(4 + (first + i) % 2);
            assert_int_equal(end_with(&restored, version, COMMIT), KAFKA_NONE);
        }
        assert_int_equal(end_with(&p, 4, ABORT), KAFKA_INVALID_TXN_STATE);
    }
    assert_stable_log(s, 0, "a+a+");
}

/* ---- offsets ---- */

TEST(offsets_are_pending_until_the_marker)
{
    struct scene *s = *state;
    for (enum protocol protocol = CLASSIC; protocol <= KIP890; protocol++) {
        struct producer p = producer_new(s, "a", protocol);
        int64_t before = fetch_offset(s, STABLE_OFFSET);
        send_offset(&p, 10 + protocol);
        assert_int_equal(fetch_offset(s, STABLE_OFFSET), -KAFKA_UNSTABLE_OFFSET_COMMIT);
        assert_int_equal(fetch_offset(s, ANY_OFFSET), before);
        assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
        send_offset(&p, 20);
        assert_int_equal(end(&p, ABORT), KAFKA_NONE);
        await_state(s, "a", TRANSACTION_COMPLETE_ABORT);
        assert_int_equal(fetch_offset(s, STABLE_OFFSET), 10 + protocol);
    }
}

TEST(offsets_of_a_consumer_that_is_no_member_are_rejected)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890);
    assert_int_equal(commit_offset_as(&p, 5, 3, 1), KAFKA_ILLEGAL_GENERATION);
    assert_int_equal(commit_offset_as(&p, 6, 3, 1), KAFKA_GROUP_ID_NOT_FOUND);
    send_offset(&p, 2);
    assert_int_equal(commit_offset_as(&p, 5, 3, 1), KAFKA_UNKNOWN_MEMBER_ID);
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    await_state(s, "a", TRANSACTION_COMPLETE_COMMIT);
    assert_int_equal(fetch_offset(s, STABLE_OFFSET), 2);
}

TEST(deleting_a_group_erases_its_pending_offsets)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890);
    struct question x;
    struct slice group = slice_of_text("g");
    struct delete_groups_response a;
    send_offset(&p, 5);
    begin_at(&x, &p, leader_of(s, CONSUMER_OFFSETS_TOPIC, 0), API_DELETE_GROUPS, 2);
    delete_groups_request_encode(&x.w, 2,
                                 &(struct delete_groups_request){ { .at = &group, .n = 1 } });
    question_ask(&x);
    delete_groups_response_decode(&x.body, 2, &x.arena, &a);
    assert_int_equal(a.results.at[0].error_code, KAFKA_NONE);
    question_end(&x);
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    await_state(s, "a", TRANSACTION_COMPLETE_COMMIT);
    assert_int_equal(fetch_offset(s, STABLE_OFFSET), -1);
}

/* Redpanda 6423 */
TEST(abandoned_offsets_survive_a_failover_and_go_at_the_timeout)
{
    struct scene *s = *state;
    struct producer p = uninitialized(s, "a", CLASSIC);
    p.timeout_ms = 10000;
    assert_int_equal(init(&p, 5), KAFKA_NONE);
    send_offset(&p, 5);
    restart_broker(s, leader_of(s, CONSUMER_OFFSETS_TOPIC, 0));
    restart_broker(s, coordinator_of(s));
    assert_int_equal(fetch_offset(s, STABLE_OFFSET), -KAFKA_UNSTABLE_OFFSET_COMMIT);
    flotilla_run(s->f, 4200); /* the new coordinator does not start the timeout again */
    assert_int_equal(fetch_offset(s, STABLE_OFFSET), -1);
}

/* ---- delayed requests ---- */

/* KAFKA-17754 */
TEST(a_delayed_end_does_not_end_the_next_kip890_transaction)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890);
    send_record(&p, 0, "a");
    struct producer delayed = p;
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    send_record(&p, 0, "b");
    assert_int_equal(end(&delayed, COMMIT), KAFKA_PRODUCER_FENCED);
    assert_int_equal(produce(&delayed, 1, "x"), KAFKA_INVALID_PRODUCER_EPOCH);
    assert_int_equal(end(&p, ABORT), KAFKA_NONE);
    assert_stable_log(s, 0, "a+b-");
}

/* KAFKA-17754 */
TEST(a_classic_end_on_an_abandoned_connection_closes_it)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", CLASSIC);
    send_record(&p, 0, "a");
    struct producer delayed = p;
    p.k = kafka_new(s->f, "reconnected", (int[]){ 1, 2, 3, 0 });
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    flotilla_run(s->f, 1000);
    send_record(&p, 0, "b");
    assert_int_equal(end(&delayed, COMMIT), KAFKA_NO_ANSWER);
    assert_int_equal(end(&p, ABORT), KAFKA_NONE);
    assert_stable_log(s, 0, "a+b-");
    kafka_free(p.k);
}

/* ---- faults ---- */

/* A partition whose leader is another broker than the coordinator. */
static int32_t remote_partition(struct scene *s)
{
    for (int32_t i = 0; i < PARTITIONS; i++)
        if (leader_of(s, "t", i) != coordinator_of(s)) return i;
    fail_msg("the coordinator leads all partitions");
    return 0;
}

/* Commits while the coordinator cannot reach the partition's leader, so that the marker is stuck. */
static int32_t commit_with_a_stuck_marker(struct scene *s, struct producer *p)
{
    int32_t partition = remote_partition(s);
    send_record(p, partition, "a");
    sim_cut(flotilla_process(s->f, BROKER(coordinator_of(s))),
            flotilla_process(s->f, BROKER(leader_of(s, "t", partition))), SIM_BOTH_WAYS);
    assert_int_equal(end(p, COMMIT), KAFKA_NONE);
    flotilla_run(s->f, 50);
    assert_int_equal(stored_value(s, p->id)->state, TRANSACTION_PREPARE_COMMIT);
    return partition;
}

/* Redpanda 17827 */
TEST(the_next_coordinator_finishes_a_prepared_commit)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890), retry = p;
    int32_t partition = commit_with_a_stuck_marker(s, &p);
    flotilla_kill(s->f, BROKER(coordinator_of(s)), SIM_KILL);
    await_state(s, "a", TRANSACTION_COMPLETE_COMMIT);
    assert_stable_log(s, partition, "a+");
    assert_int_equal(end(&retry, COMMIT), KAFKA_NONE);
    assert_int_equal(retry.epoch, p.epoch);
}

TEST(a_request_behind_stuck_markers_gets_concurrent_transactions)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", CLASSIC);
    int32_t partition = commit_with_a_stuck_marker(s, &p);
    assert_int_equal(enrol(&p, partition), KAFKA_CONCURRENT_TRANSACTIONS);
    sim_heal_all(flotilla_sim(s->f));
    await_state(s, "a", TRANSACTION_COMPLETE_COMMIT);
    assert_stable_log(s, partition, "a+");
}

TEST(a_broker_stops_cleanly_with_markers_and_requests_in_flight)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890);
    struct question waiting;
    int32_t partition = commit_with_a_stuck_marker(s, &p);
    int coordinator = coordinator_of(s);
    end_send(&waiting, &p, coordinator, 5, ABORT);
    flotilla_run(s->f, 10);
    flotilla_stop(s->f, BROKER(coordinator));
    int16_t error = end_wait(&waiting, &p);
    assert_true(error == KAFKA_NOT_COORDINATOR || error == KAFKA_CONCURRENT_TRANSACTIONS);
    await_state(s, "a", TRANSACTION_COMPLETE_COMMIT);
    assert_stable_log(s, partition, "a+");
}

/* Redpanda 6018 */
TEST(a_transaction_survives_new_leaders_of_its_partition_and_coordinator)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", CLASSIC);
    send_record(&p, 0, "a");
    restart_broker(s, leader_of(s, "t", 0));
    assert_int_equal(produce(&p, 0, "b"), KAFKA_NONE);
    restart_broker(s, coordinator_of(s));
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_stable_log(s, 0, "ab+");
}

/* KAFKA-16386 */
TEST(a_verification_follows_the_coordinator_to_its_successor)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890);
    struct question x;
    int32_t partition = remote_partition(s);
    int coordinator = coordinator_of(s);
    sim_process_pause(flotilla_process(s->f, BROKER(coordinator)));
    produce_send(&x, &p, leader_of(s, "t", partition), partition, "a");
    flotilla_run(s->f, 50);
    flotilla_kill(s->f, BROKER(coordinator), SIM_KILL);
    assert_int_equal(produce_wait(&x, &p), KAFKA_NONE);
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_stable_log(s, partition, "a+");
}

/* KAFKA-14904 */
TEST(concurrent_enrolments_all_succeed)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890);
    struct question x[PARTITIONS];
    for (int32_t i = 0; i < PARTITIONS; i++) produce_send(&x[i], &p, leader_of(s, "t", i), i, "a");
    for (int32_t i = 0; i < PARTITIONS; i++) assert_int_equal(produce_wait(&x[i], &p), KAFKA_NONE);
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    for (int32_t i = 0; i < PARTITIONS; i++) assert_stable_log(s, i, "a+");
}

/* KAFKA-5202 */
TEST(a_commit_completes_although_one_of_its_topics_is_deleted)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", CLASSIC);
    struct int32_array first = { .at = (int32_t[]){ 0 }, .n = 1 };
    assert_int_equal(kafka_create_topic(s->k, "doomed", 1, 3, SETTLE_MS, NULL), 0);
    flotilla_run(s->f, 200);
    assert_int_equal(add_partitions(&p, 3, "doomed", first), KAFKA_NONE);
    send_record(&p, 0, "a");
    assert_int_equal(kafka_delete_topic(s->k, "doomed", SETTLE_MS, NULL), 0);
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    await_state(s, "a", TRANSACTION_COMPLETE_COMMIT);
    assert_stable_log(s, 0, "a+");
}

static void on_enrolled(struct transaction_request *r)
{
    assert_int_equal(r->result.error, KAFKA_NONE);
}

TEST(a_topic_that_the_coordinator_never_saw_counts_as_deleted_once_it_should)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", CLASSIC);
    struct broker *coordinator = flotilla_broker(s->f, coordinator_of(s));
    struct transaction_topic unseen = { .name = slice_of_text("unseen"),
                                        .topic_id = { .bytes = { 1, 2, 3 } },
                                        .partitions = { .at = (int32_t[]){ 0 }, .n = 1 } };
    struct transaction_request enrolment = {
        .transactional_id = slice_of_text("a"),
        .event = { .kind = TRANSACTION_EVENT_ENROL,
                   .producer_id = stored_value(s, "a")->producer_id,
                   .topics = { .at = &unseen, .n = 1 },
                   .metadata_version = cluster_version(coordinator->cluster) + 1 },
        .cb = on_enrolled,
    };
    transaction_request_start(coordinator->transactions, &enrolment);
    await_state(s, "a", TRANSACTION_ONGOING);
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    flotilla_run(s->f, 2000);
    assert_int_equal(stored_value(s, "a")->state, TRANSACTION_PREPARE_COMMIT);

    assert_int_equal(kafka_create_topic(s->k, "other", 1, 3, SETTLE_MS, NULL), 0);
    await_state(s, "a", TRANSACTION_COMPLETE_COMMIT);
}

TEST(a_deposed_coordinator_gives_no_fatal_error)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890);
    struct question x;
    int deposed = coordinator_of(s);
    for (int n = 1; n <= BROKERS; n++)
        if (n != deposed)
            sim_cut(flotilla_process(s->f, BROKER(deposed)), flotilla_process(s->f, BROKER(n)),
                    SIM_BOTH_WAYS);
    p.epoch++; /* as its successor may have answered */
    end_send(&x, &p, deposed, 5, COMMIT);
    assert_int_equal(end_wait(&x, &p), KAFKA_NOT_COORDINATOR);
}

TEST(transactions_work_without_controllers_even_after_a_failover)
{
    struct scene *s = *state;
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    restart_broker(s, coordinator_of(s));
    assert_int_equal(find_coordinator(s, 1, "new"), coordinator_of(s));
    struct producer p = producer_new(s, "new", KIP890);
    for (int32_t i = 0; i < PARTITIONS; i++) send_record(&p, i, "a");
    send_offset(&p, 7);
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    for (int32_t i = 0; i < PARTITIONS; i++) assert_stable_log(s, i, "a+");
    assert_int_equal(fetch_offset(s, STABLE_OFFSET), 7);
}

/* ---- limits ---- */

struct forged {
    struct coordinator_write write;
    struct coordinator_shard *shard;
    struct slice id;
    struct transaction_value value;
    bool is_written;
};

static void on_forged(struct coordinator_write *w, enum kafka_error result)
{
    assert_int_equal(result, KAFKA_NONE);
    CONTAINER_OF(w, struct forged, write)->is_written = true;
}

static void write_forged(void *arg)
{
    struct forged *x = arg;
    struct buf *key = transaction_store_encode_key(x->id);
    struct buf *value = transaction_store_encode_value(&x->value);
    x->write.cb = on_forged;
    assert_true(
        coordinator_write_begin(x->shard, &x->write, &(struct coordinator_write_opts){ 0 }));
    coordinator_write_add(x->shard, buf_slice(key), buf_slice(value));
    coordinator_write_finish(x->shard);
    buf_unref(key);
    buf_unref(value);
}

/* Stores a state that would take too long to reach. */
static void forge(struct scene *s, const char *id, struct transaction_value value)
{
    struct forged x = { .shard = shard_of(s), .id = slice_of_text(id), .value = value };
    sim_process_call(flotilla_process(s->f, BROKER(coordinator_of(s))), write_forged, &x);
    while (!x.is_written) flotilla_run(s->f, 1);
}

TEST(a_commit_at_the_last_epoch_continues_with_a_new_producer_id)
{
    struct scene *s = *state;
    struct producer p = producer_new(s, "a", KIP890);
    struct transaction_value value = *stored_value(s, "a");
    p.epoch = value.producer_epoch = TRANSACTION_EPOCH_EXHAUSTED - 1;
    forge(s, "a", value);
    send_record(&p, 0, "a");
    struct producer retry = p;
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_int_not_equal(p.producer_id, retry.producer_id);
    assert_int_equal(p.epoch, 0);
    assert_int_equal(end(&retry, COMMIT), KAFKA_NONE);
    assert_int_equal(retry.producer_id, p.producer_id);
    send_record(&p, 0, "b");
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_stable_log(s, 0, "a+b+");
}

static void expect_full_at(struct scene *s, size_t limit_bytes)
{
    enum { BALLAST_TOPICS = 100000 }; /* each takes much more memory than log */
    /* Its id is in the partition of "a". */
    struct producer p = producer_new(s, "a", KIP890), late = uninitialized(s, "!", KIP890);
    const struct transaction_store *store = partition_content(shard_of(s)->partition);
    struct transaction_value ballast = *stored_value(s, "a");
    ballast.topics.at = calloc(BALLAST_TOPICS, sizeof *ballast.topics.at);
    ballast.topics.n = BALLAST_TOPICS;
    for (char id[] = "A"; transaction_store_bytes(store) < limit_bytes; id[0]++)
        forge(s, id, ballast);
    free(ballast.topics.at);
    assert_int_equal(init(&late, 5), KAFKA_COORDINATOR_NOT_AVAILABLE);
    send_record(&p, 0, "a");
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    assert_stable_log(s, 0, "a+");
}

TEST(a_full_store_rejects_new_ids_and_serves_the_others)
{
    expect_full_at(*state, LIMIT_TRANSACTION_STORE_BYTES);
}

/* The store is far above its limit, as it is after an upgrade or a reassignment. */
TEST_WITH(the_partitions_on_a_broker_divide_its_memory_for_ids, NULL, scene_teardown)
{
    enum { STATE_PARTITIONS = 64 };
    scene_setup_with(state, "transaction.state.log.num.partitions=64");
    struct scene *s = *state;
    s->state_partition = coordinator_partition(slice_of_text("a"), STATE_PARTITIONS);
    flotilla_settle(s->f, SETTLE_MS);
    expect_full_at(s, 2 * TRANSACTION_BROKER_BYTES_MAX / STATE_PARTITIONS);
}

TEST_FIXTURE(scene_setup, scene_teardown)
