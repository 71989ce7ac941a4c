/* ShareFetch, ShareAcknowledge and ShareRecords as clients see them, on virtual time. */
#include <stdio.h>

#include "controller/controller.h"
#include "proto/gen/alter_client_quotas.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/share_fixture.h"

/* ---- acquiring and acknowledging ---- */

TEST(members_get_disjoint_records_and_accepted_ones_never_return)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    append(s, "......");
    a.max_records = 4;
    assert_string_equal(take(&a), "0-3x1");
    assert_string_equal(take(&b), "4-5x1");
    assert_int_equal(ack_range(&b, 3, 4, "A"), KAFKA_INVALID_RECORD_STATE);
    assert_pending(s, "0:acquired:1:a 1:acquired:1:a 2:acquired:1:a 3:acquired:1:a "
                      "4:acquired:1:b 5:acquired:1:b");
    ack(&a, 0, "ALAR");
    assert_int_equal(ack_range(&a, 0, 0, "A"), KAFKA_INVALID_RECORD_STATE);
    assert_int_equal(describe_state(s).start_offset, 1);
    assert_int_equal(describe_state(s).lag, 3);
    assert_metric(s, "share_group_lag", "{group=\"g\",topic=\"t\"} 3\n");
    assert_metric(s, "share_records_unfinished", "{group=\"g\",topic=\"t\"} 3\n");
    assert_metric(s, "share_acknowledgements_total", "topic=\"t\",type=\"accept\"} 2\n");
    /* A new leader knows what was acknowledged, and forgets who held what. */
    fail_over(s);
    assert_string_equal(take(&b), "1x2 4-5x1");
}

TEST(batch_optimized_mode_ends_at_a_batch_and_small_parts_are_trimmed)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, "..........");
    a.max_records = 2;
    a.acquire_mode = 0;
    assert_string_equal(take(&a), "0-9x1");
    ack(&a, 0, "ALAAAAAALA");
    assert_string_equal(take(&a), "1x2 8x2");
    assert_int_equal(a.records_sent, 2);
    append_batch(s, 0, batch_of(s, "abcdefghijklmnopqrstuvwxyz", CODEC_ZSTD));
    a.acquire_mode = 1;
    assert_string_equal(take(&a), "10-11x1");
    assert_int_equal(a.records_sent, 2);
    a.max_records = 13;
    assert_string_equal(take(&a), "12-24x1");
    assert_int_equal(a.records_sent, 26);
}

TEST(waiting_fetch_is_woken_by_a_produce_and_by_a_release)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    struct kafka *other = a.k = kafka_new(s->f, "other", (int[]){ 1, 2, 3, 0 });
    assert_string_equal(take(&b), "");
    a.max_wait_ms = 3000;
    fetch_send_to(&a, b.broker);
    flotilla_run(s->f, 100);
    append(s, "..");
    flotilla_run(s->f, 100);
    assert_true(a.question.is_done);
    assert_string_equal(fetch_receive(&a), "0-1x1");
    b.max_wait_ms = 3000;
    fetch_send_to(&b, b.broker);
    flotilla_run(s->f, 100);
    ack(&a, 1, "L");
    flotilla_run(s->f, 100);
    assert_true(b.question.is_done);
    assert_string_equal(fetch_receive(&b), "1x2");
    kafka_free(other);
}

TEST(fetch_carries_acknowledgements_and_reports_their_error_apart)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    int8_t accept = SHARE_ACK_ACCEPT;
    struct share_fetch_acknowledgement first_two = { 0, 1, { .at = &accept, .n = 1 } };
    append(s, "......");
    a.max_records = 2;
    assert_string_equal(take(&a), "0-1x1");
    a.acks = (struct share_fetch_acknowledgement_array){ .at = &first_two, .n = 1 };
    assert_string_equal(take(&a), "2-3x1");
    assert_int_equal(a.ack_error, KAFKA_NONE);
    assert_int_equal(describe_state(s).start_offset, 2);
    a.acks.n = 1;
    assert_string_equal(take(&a), "4-5x1");
    assert_int_equal(a.ack_error, KAFKA_INVALID_RECORD_STATE);
    a.acks.n = 1;
    a.epoch = 0;
    take(&a);
    assert_int_equal(a.error, KAFKA_INVALID_REQUEST);
}

TEST(malformed_acknowledgements_change_nothing)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, "...");
    take(&a);
    assert_int_equal(ack_range(&a, 2, 1, "A"), KAFKA_INVALID_REQUEST);
    assert_int_equal(ack_range(&a, -5, 1, "A"), KAFKA_INVALID_REQUEST);
    assert_int_equal(ack_range(&a, 0, 2, "AA"), KAFKA_INVALID_REQUEST);
    assert_int_equal(ack_range(&a, 0, 2, ""), KAFKA_INVALID_REQUEST);
    assert_int_equal(ack_range(&a, 0, 2, "AA?"), KAFKA_INVALID_REQUEST);
    assert_int_equal(ack_range(&a, 0, INT64_MAX, "A"), KAFKA_INVALID_REQUEST);
    assert_int_equal(ack_range(&a, 0, INT64_MAX - 1, "A"), KAFKA_INVALID_RECORD_STATE);
    assert_pending(s, "0:acquired:1:a 1:acquired:1:a 2:acquired:1:a");
    ack(&a, 1, "GAG"); /* a gap may name an offset that the member does not hold */
    assert_pending(s, "0:acquired:1:a");
}

TEST(follower_names_the_leader)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    int leader = leader_of(s, "t", 0);
    a.max_wait_ms = 60000;
    fetch_send_to(&a, leader % BROKERS + 1);
    flotilla_run(s->f, 100);
    assert_true(a.question.is_done);
    fetch_receive(&a);
    assert_int_equal(a.partition_error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(a.leader_id, leader);
}

static void set_consumer_byte_rate(struct scene *s, double rate)
{
    struct alter_client_quotas_entity any_client = { .type = slice_of_text("client-id") };
    struct alter_client_quotas_op op = { .key = slice_of_text("consumer_byte_rate"),
                                         .value = rate };
    struct alter_client_quotas_entry entry = { .entity = { .at = &any_client, .n = 1 },
                                               .ops = { .at = &op, .n = 1 } };
    struct alter_client_quotas_request q = { .entries = { .at = &entry, .n = 1 } };
    struct alter_client_quotas_response a;
    struct question x;
    question_begin(&x, s->k, 0, API_ALTER_CLIENT_QUOTAS, 1);
    alter_client_quotas_request_encode(&x.w, 1, &q);
    question_ask(&x);
    alter_client_quotas_response_decode(&x.body, 1, &x.arena, &a);
    assert_int_equal(a.entries.at->error_code, KAFKA_NONE);
    question_end(&x);
    flotilla_run(s->f, 500);
}

TEST(member_over_its_quota_acquires_nothing)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    append_many(s, '.', 400);
    append(s, ".");
    set_consumer_byte_rate(s, 100);
    assert_string_equal(take(&a), "0-399x1");
    b.k = kafka_new(s->f, "other", (int[]){ 1, 2, 3, 0 });
    assert_string_equal(take(&b), "");
    assert_int_equal(describe_state(s).unfinished, 400);
    kafka_free(b.k);
}

/* ---- locks and retries ---- */

TEST(lock_expires_unless_it_is_renewed)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    configure(s, SETTINGS("share.record.lock.duration.ms", "2000"));
    append(s, "..");
    take(&a);
    flotilla_run(s->f, 1500);
    ack(&a, 1, "N");
    assert_string_equal(take(&b), "");
    flotilla_run(s->f, 1000);
    assert_string_equal(take(&b), "0x2");
    assert_int_equal(ack_range(&a, 0, 0, "A"), KAFKA_INVALID_RECORD_STATE);
    assert_metric(s, "share_lock_timeouts_total", "} 1\n");
    configure(s, SETTINGS("share.renew.acknowledge.enable", "false"));
    assert_int_equal(ack_range(&a, 1, 1, "N"), KAFKA_INVALID_RECORD_STATE);
    ack(&a, 1, "A");
}

TEST(backoff_grows_and_survives_a_failover)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS("share.retry.backoff.ms", "1000", "share.retry.backoff.multiplier", "10",
                          "share.retry.backoff.max.ms", "8000"));
    append(s, ".");
    take(&a);
    ack(&a, 0, "L");
    assert_pending(s, "0:backoff:1");
    flotilla_run(s->f, 900);
    assert_string_equal(take(&a), "");
    flotilla_run(s->f, 150);
    assert_string_equal(take(&a), "0x2");
    uint64_t released_ms = sim_now_ms(s->k->sim);
    ack(&a, 0, "L");
    fail_over(s);
    flotilla_run(s->f, released_ms + 7900 - sim_now_ms(s->k->sim));
    assert_string_equal(take(&a), "");
    flotilla_run(s->f, 200);
    assert_string_equal(take(&a), "0x3");
}

TEST(slow_clock_of_a_new_leader_does_not_prolong_the_backoff)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS("share.retry.backoff.ms", "5000"));
    append(s, ".");
    take(&a);
    ack(&a, 0, "L");
    sim_wall_jump(s->k->sim, -3600000);
    fail_over(s);
    flotilla_run(s->f, 5100);
    assert_string_equal(take(&a), "0x2");
}

TEST(last_attempt_is_delivered_alone_and_then_archived)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS("share.delivery.count.limit", "2"));
    append(s, "...");
    take(&a);
    ack(&a, 0, "LLA");
    append(s, ".");
    assert_string_equal(take(&a), "0x2");
    assert_int_equal(a.records_sent, 1);
    assert_string_equal(take(&a), "1x2");
    assert_string_equal(take(&a), "3x1");
    ack(&a, 0, "LA");
    assert_pending(s, "3:acquired:1:a");
    assert_metric(s, "share_records_discarded_total", "} 1\n");
}

TEST(stuck_record_does_not_stall_the_partition)
{
    struct scene *s = *state;
    struct share_member stuck = member_of(s, "stuck"), a = member_of(s, "a");
    configure(s, SETTINGS("share.partition.max.record.locks", "100"));
    append_many(s, '.', 1000);
    stuck.max_records = 1;
    take(&stuck);
    for (int64_t first = 1; first < 900; first += 99) {
        char expected[32];
        snprintf(expected, sizeof expected, "%" PRId64 "-%" PRId64 "x1", first, first + 98);
        assert_string_equal(take(&a), expected);
        assert_string_equal(take(&stuck), "");
        assert_int_equal(ack_range(&a, first, first + 98, "A"), KAFKA_NONE);
    }
    assert_int_equal(describe_state(s).start_offset, 0);
}

/* ---- sessions ---- */

TEST(session_checks_its_epoch)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    a.broker = leader_of(s, "t", 0);
    a.epoch = 1;
    take(&a);
    assert_int_equal(a.error, KAFKA_SHARE_SESSION_NOT_FOUND);
    a.epoch = 0;
    assert_int_equal(ack_range(&a, 0, 0, "A"), KAFKA_INVALID_SHARE_SESSION_EPOCH);
    take(&a);
    a.epoch = 7;
    take(&a);
    assert_int_equal(a.error, KAFKA_INVALID_SHARE_SESSION_EPOCH);
    close_session(&a);
    a.epoch = -1;
    assert_int_equal(ack_range(&a, -1, -1, ""), KAFKA_SHARE_SESSION_NOT_FOUND);
    a = member_of(s, "");
    take(&a);
    assert_int_equal(a.error, KAFKA_INVALID_REQUEST);
}

/* The counts are those of Kafka 4.4. */
TEST(record_that_makes_each_worker_close_reaches_the_delivery_limit)
{
    static const char *const deliveries[] = { "0x1", "0x2", "0x3", "0x4", "0x5", "" };
    struct scene *s = *state;
    configure(s, SETTINGS("share.delivery.count.limit", "5"));
    append(s, ".");
    for (size_t i = 0; i < sizeof deliveries / sizeof *deliveries; i++) {
        struct share_member worker = member_of(s, "a");
        worker.max_wait_ms = 500;
        assert_string_equal(take(&worker), deliveries[i]);
        close_session(&worker);
    }
    assert_int_equal(describe_state(s).start_offset, 1);
}

TEST(group_can_exempt_closing_but_not_a_lost_connection_from_the_count)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a"), b = member_of(s, "b");
    configure(s, SETTINGS("share.delivery.count.on.close", "false"));
    append(s, "..");
    take(&a);
    close_session(&a);
    b.k = kafka_new(s->f, "other", (int[]){ 1, 2, 3, 0 });
    assert_string_equal(take(&b), "0-1x1");
    kafka_free(b.k);
    flotilla_run(s->f, 100);
    assert_string_equal(take(&a), "0-1x2");
    assert_metric(s, "share_sessions", "share_sessions 1\n");
}

/* ---- ordering by key ---- */

TEST(key_waits_for_its_predecessor_while_other_keys_proceed)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS("share.ordering", "key"));
    append_batch(s, 0, batch_of(s, "abab..a", CODEC_LZ4));
    assert_string_equal(take(&a), "0-1x1 4-5x1");
    ack(&a, 0, "LA");
    ack(&a, 4, "AA");
    assert_pending(s, "0:available:1 2:blocked:0 3:available:0 6:blocked:0");
    fail_over(s); /* the new leader reads the keys from the log */
    assert_string_equal(take(&a), "0x2 3x1");
    ack(&a, 0, "R");
    assert_string_equal(take(&a), "2x1");
    configure(s, SETTINGS("share.ordering", "none"));
    assert_string_equal(take(&a), "6x1");
}

TEST(new_records_stop_at_the_limit_of_unfinished_ones)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS("share.ordering", "key"));
    append_many(s, 'a', SHARE_UNFINISHED_MAX / 2);
    append_many(s, 'a', SHARE_UNFINISHED_MAX / 2);
    append(s, "b");
    assert_string_equal(take(&a), "0x1");
    assert_string_equal(take(&a), "");
    assert_int_equal(describe_state(s).unfinished, SHARE_UNFINISHED_MAX);
    ack(&a, 0, "A");
    assert_string_equal(take(&a), "1x1 65536x1");
}

TEST(groups_of_a_partition_share_one_limit_of_unfinished_records)
{
    static const char *const groups[] = { "g", "1", "2", "3", "4", "5", "6" };
    enum { FULL_GROUPS = SHARE_PARTITION_UNFINISHED_MAX / SHARE_UNFINISHED_MAX };
    struct scene *s = *state;
    append_many(s, 'a', SHARE_UNFINISHED_MAX / 2);
    append_many(s, 'a', SHARE_UNFINISHED_MAX / 2);
    for (int i = 0; i <= FULL_GROUPS; i++) {
        struct share_member a = member_of(s, "a");
        struct share_call call = { .group_id = slice_of_text(a.group = groups[i]),
                                   .state_epoch = 10,
                                   .start_timestamp_ms = -1 };
        share_admin_configure_group(s->k, a.group, SETTINGS("share.ordering", "key"));
        assert_int_equal(share_admin_call(s->k, "t", 0, &call, NULL), KAFKA_NONE);
        assert_string_equal(take(&a), i < FULL_GROUPS ? "0x1" : "");
        assert_string_equal(take(&a), "");
    }
}

/* ---- what the broker archives ---- */

TEST(read_committed_skips_aborted_records_and_markers)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS("share.isolation.level", "read_committed"));
    assert_in_range(find_coordinator(s, 1, "p"), 1, BROKERS);
    flotilla_run(s->f, 1200);
    struct producer p = producer_new(s, "p", KIP890);
    assert_int_equal(produce(&p, 0, "v"), KAFKA_NONE);
    append(s, ".");
    assert_string_equal(take(&a), "");
    assert_int_equal(end(&p, ABORT), KAFKA_NONE);
    assert_int_equal(produce(&p, 0, "v"), KAFKA_NONE);
    assert_int_equal(end(&p, COMMIT), KAFKA_NONE);
    flotilla_run(s->f, 200);
    assert_string_equal(take(&a), "1x1 3x1");
    ack(&a, 1, "A");
    ack(&a, 3, "A");
    assert_int_equal(describe_state(s).start_offset, 5);
    assert_int_equal(describe_state(s).lag, 0);
}

TEST(records_below_the_log_start_expire)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, "......");
    a.max_records = 3;
    take(&a);
    ack(&a, 0, "L");
    delete_below(s, 5);
    assert_string_equal(take(&a), "5x1");
    ack(&a, 1, "AL"); /* a holder can still finish, but nothing is retried */
    assert_string_equal(take(&a), "");
    assert_pending(s, "5:acquired:1:a");
    assert_metric(s, "share_records_expired_total", "} 4\n");
}

TEST(holes_left_by_compaction_are_archived)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    share_admin_configure_topic(s->k, "t",
                                SETTINGS("cleanup.policy", "compact", "segment.ms", "500",
                                         "min.cleanable.dirty.ratio", "0.01"));
    append(s, "a");
    append(s, "bxcyd");
    a.max_records = 1;
    take(&a);
    ack(&a, 0, "L");
    append(s, "axy");
    flotilla_run(s->f, 5000);
    append(s, "z");
    flotilla_run(s->f, 5000);
    a.max_records = 100;
    assert_string_equal(take(&a), "1x1 3x1 5-9x1");
    flotilla_run(s->f, 100);
    assert_int_equal(describe_state(s).unfinished, 7);
}

/* ---- the coordinator's calls ---- */

TEST(state_epoch_fences_delayed_calls)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, "....");
    take(&a);
    ack(&a, 0, "AA");
    assert_int_equal(set_state(s, SHARE_ACTION_INITIALIZE, 11, -1), KAFKA_NONE);
    assert_int_equal(set_state(s, SHARE_ACTION_RESET, 9, 0), KAFKA_FENCED_STATE_EPOCH);
    assert_int_equal(describe_state(s).start_offset, 2);
    assert_int_equal(set_state(s, SHARE_ACTION_RESET, 12, 1), KAFKA_NONE);
    assert_int_equal(ack_range(&a, 2, 2, "A"), KAFKA_INVALID_RECORD_STATE);
    assert_string_equal(take(&a), "1-3x1");
    ack(&a, 1, "A");
    assert_int_equal(set_state(s, SHARE_ACTION_RESET, 12, 1), KAFKA_NONE);
    assert_int_equal(describe_state(s).start_offset, 2);
    assert_int_equal(set_state(s, SHARE_ACTION_DELETE, 13, -1), KAFKA_NONE);
    assert_int_equal(set_state(s, SHARE_ACTION_INITIALIZE, 10, -2), KAFKA_FENCED_STATE_EPOCH);
    assert_int_equal(describe_state(s).start_offset, -1);
    take(&a);
    assert_int_equal(a.partition_error, KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(set_state(s, SHARE_ACTION_INITIALIZE, 14, -1), KAFKA_NONE);
    assert_int_equal(describe_state(s).start_offset, 4);
}

TEST(leader_reports_work_only_while_a_record_can_be_acquired)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    assert_false(describe_state(s).has_work);
    append(s, "..");
    assert_true(describe_state(s).has_work);
    take(&a);
    assert_false(describe_state(s).has_work);
    ack(&a, 0, "L");
    assert_true(describe_state(s).has_work);
}

TEST(group_can_start_at_a_time)
{
    struct scene *s = *state;
    struct share_reply reply;
    append(s, "..");
    flotilla_run(s->f, 1000);
    struct share_call call = { .action = SHARE_ACTION_RESET,
                               .group_id = slice_of_text("g"),
                               .state_epoch = 11,
                               .start_timestamp_ms = env_wall_ms(s->k->env) - 500 };
    append(s, "...");
    assert_int_equal(share_admin_call(s->k, "t", 0, &call, &reply), KAFKA_NONE);
    assert_int_equal(reply.start_offset, 2);
    call.state_epoch++;
    call.start_timestamp_ms += 60000;
    assert_int_equal(share_admin_call(s->k, "t", 0, &call, &reply), KAFKA_NONE);
    assert_int_equal(reply.start_offset, 5);
}

TEST(unfinished_records_are_listed_in_pages_and_a_replay_of_an_old_cli_is_refused)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    append(s, ".....");
    take(&a);
    ack(&a, 0, "RRALL");
    struct share_records_request q = { .replay_offsets = { .at = &(int64_t){ 0 }, .n = 1 } };
    struct share_reply reply;
    char summary[SUMMARY_SIZE];
    assert_int_equal(ask_records(s, q, &reply, summary), KAFKA_INVALID_REQUEST);
    q = (struct share_records_request){ .from_offset = 0, .max_records = 1 };
    assert_int_equal(ask_records(s, q, &reply, summary), KAFKA_NONE);
    assert_int_equal(strncmp(summary, "3:", 2), 0);
    assert_int_equal(reply.next_offset, 4);
    q.group_id = slice_of_text("nobody");
    assert_int_equal(ask_records(s, q, &reply, summary), KAFKA_GROUP_ID_NOT_FOUND);
}

/* ---- replicas ---- */

static const struct share_partition *state_at(struct scene *s, int broker, int32_t partition)
{
    return partition_extension(catalog_find(flotilla_broker(s->f, broker)->catalog, s->topic_id,
                                            partition, CATALOG_ANY_RAFT_GROUP),
                               EXTENSION_SHARE);
}

TEST(state_survives_checkpoints_restarts_and_a_snapshot_transfer)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    share_admin_configure_topic(s->k, "t", SETTINGS("segment.ms", "500"));
    int absent = leader_of(s, "t", 0) % BROKERS + 1;
    flotilla_kill(s->f, BROKER(absent), SIM_KILL);
    append(s, "....");
    flotilla_run(s->f, 1500);
    append(s, "....");
    take(&a);
    ack(&a, 0, "AAAAALAL");
    delete_below(s, 4);
    flotilla_run(s->f, 5000);
    flotilla_start(s->f, BROKER(absent));
    flotilla_run(s->f, 5000);
    for (int n = 1; n <= BROKERS; n++) flotilla_stop(s->f, BROKER(n));
    flotilla_start_all(s->f);
    flotilla_settle(s->f, SETTLE_MS);
    flotilla_run(s->f, 1000);
    for (int n = 1; n <= BROKERS; n++) {
        const struct share_group_state *g =
            share_state_find(&state_at(s, n, 0)->state, slice_of_text("g"));
        assert_int_equal(g->frontier, 8);
        assert_int_equal(g->ranges.n, 2);
        assert_null(state_at(s, n, 1)); /* a partition without share groups has nothing */
    }
    a.broker = 0;
    assert_string_equal(take(&a), "5x2 7x2");
}

TEST(broker_stops_cleanly_with_requests_and_reads_in_flight)
{
    struct scene *s = *state;
    struct share_member a = member_of(s, "a");
    configure(s, SETTINGS("share.ordering", "key"));
    append(s, "abc");
    take(&a);
    a.max_wait_ms = 60000;
    fetch_send_to(&a, a.broker);
    flotilla_run(s->f, 50);
    flotilla_stop(s->f, BROKER(a.broker));
    fetch_receive(&a);
    assert_int_equal(a.partition_error, KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_string_equal(take(&a), "0-2x1"); /* the new leader has inherited its locks */
    assert_int_equal(kafka_delete_topic(s->k, "t", SETTLE_MS, NULL), 0);
}

TEST_FIXTURE(share_setup, scene_teardown)
