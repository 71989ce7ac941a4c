/* How a request of the HTTP API reaches a partition's leader, and what happens to it on the way. */
#include "tests/lib/c/test.h"

#include <jansson.h>
#include <stdlib.h>

#include "broker/context/context.h"
#include "broker/gateway/gateway_impl.h"
#include "broker/partition/producers.h"
#include "common/base/feature_level.h"
#include "common/base/text.h"
#include "common/config/sqs_queue.h"
#include "controller/controller.h"
#include "proto/gen/describe_producers.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/sim_operator.h"

struct story {
    struct flotilla *f;
    struct kafka *k;
    int leader, other;
};

static struct story story_without_topic(uint64_t seed, int feature_level)
{
    /* A lone controller would choose the level before the test could lower it. */
    int controllers = feature_level == FEATURE_LEVEL_NEWEST ? 1 : 3;
    struct flotilla_opts opts = { .controllers = controllers, .brokers = 3 };
    struct story s = { .f = flotilla_new(seed, &opts) };
    for (int n = 1; n <= controllers; n++) flotilla_start(s.f, CONTROLLER(n));
    flotilla_controller(s.f, controllers)->node.identity.feature_level_max = feature_level;
    for (int n = 1; n <= 3; n++) flotilla_start(s.f, BROKER(n));
    flotilla_settle(s.f, 20000);
    s.k = kafka_new(s.f, "client", (const int[]){ 1, 2, 3, 0 });
    return s;
}

static void find_leader(struct story *s, const char *topic)
{
    flotilla_run(s->f, 1000);
    s->leader = flotilla_partition_leader(s->f, topic, 0);
    assert_int_not_equal(s->leader, 0);
    s->other = s->leader % 3 + 1;
}

static struct story story_new(uint64_t seed)
{
    struct story s = story_without_topic(seed, FEATURE_LEVEL_NEWEST);
    create(s.k, "t", 1, 3);
    find_leader(&s, "t");
    return s;
}

/* Below feature level 8, its writes have no producer id, so only the calls keep them from doubling. */
static struct story deduplicating_story(uint64_t seed, int feature_level)
{
    struct story s = story_without_topic(seed, feature_level);
    struct sysadmin *admin = sysadmin_new(s.f, "operator");
    struct sim_operator op = { s.f, .admin = admin };
    if (operator_runs(&op, "topic create t --partitions 1 --wait --config %s=true",
                      TOPIC_QUEUE_DEDUPLICATE) != 0)
        fail_msg("%s", op.error);
    sysadmin_free(admin);
    find_leader(&s, "t");
    assert_int_equal(cluster_feature_level(flotilla_broker(s.f, 1)->cluster), feature_level);
    return s;
}

static struct sim_http *start_write(struct flotilla *f, int broker)
{
    struct slice body = slice_of_text("{\"records\":[{\"value\":1}]}");
    return sim_http_start(f, &(struct sim_http_request){
                                 .broker = broker, .target = "/topics/t", .body = body });
}

static struct sim_http *start_poll(const struct story *s)
{
    struct sim_http *h =
        sim_http_start(s->f, &(struct sim_http_request){
                                 .broker = s->other,
                                 .target = "/topics/t/partitions/0/records?timeout=30000" });
    for (int i = 0; i < 10; i++, flotilla_run(s->f, 20)) assert_int_equal(sim_http_poll(h), 0);
    return h;
}

static void expect(struct sim_http *take_h, int status, const char *text)
{
    assert_int_equal(sim_http_wait(take_h), status);
    const struct exchange_response *r = sim_http_response(take_h);
    if (memmem(r->body, r->body_bytes, text, strlen(text)) == NULL)
        fail_msg("%s is not in %.*s", text, (int)r->body_bytes, r->body);
    sim_http_free(take_h);
}

static struct sim_process *process_of(const struct story *s, int broker)
{
    return flotilla_process(s->f, BROKER(broker));
}

TEST(a_write_visits_the_loop_once_and_needs_no_controller)
{
    struct story s = story_new(1);
    flotilla_kill(s.f, CONTROLLER(1), SIM_KILL);
    flotilla_run(s.f, 20000);
    struct sim_http *h = start_write(s.f, s.other);
    sim_http_wait(h);
    assert_int_equal(sim_http_runs(h), 1);
    expect(h, 200, "\"offset\":0");
    expect(sim_http_start(s.f, &(struct sim_http_request){ .broker = 1, .target = "/readyz" }), 200,
           "ready");
    expect(sim_http_start(s.f, &(struct sim_http_request){ .broker = 1, .target = "/topics" }), 200,
           "[\"t\"]");
    end(s.f, s.k);
}

static size_t json_allocations;

static void *count_allocation(size_t size_bytes)
{
    json_allocations++;
    return malloc(size_bytes);
}

static size_t json_allocations_of(struct flotilla *f, struct sim_http_request request,
                                  const char *expected)
{
    json_allocations = 0;
    json_set_alloc_funcs(count_allocation, free);
    expect(sim_http_start(f, &request), 200, expected);
    json_set_alloc_funcs(malloc, free);
    return json_allocations;
}

TEST(a_write_and_a_read_build_no_json_tree_for_each_record)
{
    struct story s = story_new(1);
    struct text body = { 0 };
    for (int i = 0; i < 1000; i++)
        text_add(&body, "%s{\"value\":%d,\"headers\":{\"a\":\"b\"}}",
                 i == 0 ? "{\"records\":[" : ",", i);
    text_put(&body, "]}");
    struct sim_http_request write = { .broker = s.other,
                                      .target = "/topics/t",
                                      .body = slice_of(body.at, body.n) };
    struct sim_http_request read = { .broker = s.other,
                                     .target = "/topics/t/partitions/0/records" };
    size_t of_write = json_allocations_of(s.f, write, ",{\"partition\":0,\"offset\":999}]}\n");
    size_t of_read = json_allocations_of(
        s.f, read, "\"key\":null,\"value\":999,\"headers\":[{\"key\":\"a\",\"value\":\"b\"}]}]");
    if (of_write > 100 || of_read > 100)
        fail_msg("a write made %zu JSON allocations, and a read %zu", of_write, of_read);
    text_close(&body);
    end(s.f, s.k);
}

static void repeat_while_it_commits(struct story s)
{
    share_admin_delay_commits(s.k, 1400);
    expect(start_write(s.f, s.other), 200, "\"offset\":0");
    share_admin_delay_commits(s.k, 0);
    expect(start_write(s.f, s.other), 200, "\"offset\":1");
    end(s.f, s.k);
}

TEST(a_write_that_is_repeated_while_it_commits_is_appended_once)
{
    repeat_while_it_commits(story_new(1));
    repeat_while_it_commits(deduplicating_story(1, FEATURE_LEVEL_7));
}

TEST(a_write_whose_reply_is_lost_gets_the_remembered_one)
{
    struct story s = story_new(1);
    sim_cut(process_of(&s, s.leader), process_of(&s, s.other), SIM_ONE_WAY);
    struct sim_http *h = start_write(s.f, s.other);
    flotilla_run(s.f, 200);
    assert_int_equal(blocking_log_end(s.k, "t", 0), 1);
    assert_int_equal(sim_http_poll(h), 0);
    sim_reset_streams(process_of(&s, s.leader), process_of(&s, s.other));
    sim_heal_all(flotilla_sim(s.f));
    expect(h, 200, "\"offset\":0");
    end(s.f, s.k);
}

enum { WRITES = 150 };

struct steady_writer {
    struct story story;
    struct sim_http *writes[WRITES];
    size_t n;
};

static void write_next(void *arg)
{
    struct steady_writer *w = arg;
    w->writes[w->n++] = start_write(w->story.f, w->story.other);
    if (w->n < WRITES) sim_at(flotilla_sim(w->story.f), 4, write_next, w);
}

/* The old leader's replies are slower than its successor's announcement. */
static void hand_over_under_load(void *arg, uint64_t seed)
{
    struct steady_writer w = { .story = arg != NULL ? deduplicating_story(seed, *(int *)arg)
                                                    : story_new(seed) };
    struct story *s = &w.story;
    sim_link_delay(process_of(s, s->leader), process_of(s, s->other), SIM_ONE_WAY,
                   (struct sim_range){ 150000, 150000 });
    write_next(&w);
    flotilla_run(s->f, 100);
    flotilla_stop(s->f, BROKER(s->leader));
    flotilla_run(s->f, 1000);
    for (size_t i = 0; i < WRITES; i++) expect(w.writes[i], 200, "offset");
    assert_int_equal(blocking_log_end(s->k, "t", 0), WRITES);
    end(s->f, s->k);
}

TEST(a_clean_stop_of_the_leader_neither_fails_nor_duplicates_writes)
{
    sim_for_seeds(1, 3, hand_over_under_load, NULL);
    sim_for_seeds(1, 2, hand_over_under_load, &(int){ FEATURE_LEVEL_7 });
}

/* ---- a write is stored at most once (H8) ---- */

static struct sim_http *start_sqs(const struct story *s, const char *operation, const char *body)
{
    return sim_http_start(s->f, &(struct sim_http_request){ .broker = s->other,
                                                            .sqs_operation = operation,
                                                            .body = slice_of_text(body) });
}

/* The leader commits the next write with the third broker, and its reply never arrives. */
static void lose_replies(const struct story *s)
{
    sim_cut(process_of(s, s->leader), process_of(s, s->other), SIM_ONE_WAY);
}

static void await_commit(const struct story *s, const char *topic, int64_t end)
{
    flotilla_run(s->f, 200);
    assert_int_equal(blocking_log_end(s->k, topic, 0), end);
}

static void crash_before_the_reply(struct story s, int64_t offset)
{
    char text[32];
    snprintf(text, sizeof text, "\"offset\":%d}", (int)offset);
    lose_replies(&s);
    struct sim_http *h = start_write(s.f, s.other);
    await_commit(&s, "t", offset + 1);
    flotilla_kill(s.f, BROKER(s.leader), SIM_POWER_LOSS);
    expect(h, 200, text);
    assert_true(blocking_wait_for_end(s.k, "t", 0, offset + 1, 5000));
    end(s.f, s.k);
}

TEST(a_write_whose_leader_crashes_before_its_reply_is_stored_once)
{
    crash_before_the_reply(story_new(1), 0);
    crash_before_the_reply(deduplicating_story(1, FEATURE_LEVEL_8), 0);
}

TEST(a_broker_that_restarts_without_controllers_stores_each_write_once)
{
    struct story s = story_new(1);
    expect(start_write(s.f, s.other), 200, "\"offset\":0");
    flotilla_run(s.f, 5000);
    flotilla_kill(s.f, CONTROLLER(1), SIM_KILL);
    flotilla_kill(s.f, BROKER(s.other), SIM_POWER_LOSS);
    flotilla_start(s.f, BROKER(s.other));
    flotilla_run(s.f, 5000);
    expect(start_write(s.f, s.other), 200, "\"offset\":1");
    crash_before_the_reply(s, 2);
}

TEST(sends_of_every_kind_are_stored_once_if_their_leader_crashes_before_its_reply)
{
    static const struct {
        const char *queue, *topic, *operation, *body;
        int64_t records;
    } sends[] = {
        { "{\"QueueName\":\"q\"}", "q", "SendMessage", "{\"QueueUrl\":\"q\",\"MessageBody\":\"a\"}",
          1 },
        { "{\"QueueName\":\"q\"}", "q", "SendMessageBatch",
          "{\"QueueUrl\":\"q\",\"Entries\":[{\"Id\":\"a\",\"MessageBody\":\"a\"},"
          "{\"Id\":\"b\",\"MessageBody\":\"b\"}]}",
          2 },
        { "{\"QueueName\":\"q\"}", "q" SQS_STAGING_SUFFIX, "SendMessage",
          "{\"QueueUrl\":\"q\",\"MessageBody\":\"a\",\"DelaySeconds\":900}", 1 },
        { "{\"QueueName\":\"q.fifo\",\"Attributes\":{\"FifoQueue\":\"true\"}}", "q.fifo",
          "SendMessage",
          "{\"QueueUrl\":\"q.fifo\",\"MessageBody\":\"a\",\"MessageGroupId\":\"g\","
          "\"MessageDeduplicationId\":\"a\"}",
          1 },
    };
    for (size_t i = 0; i < sizeof sends / sizeof *sends; i++) {
        struct story s = story_new(1);
        expect(start_sqs(&s, "CreateQueue", sends[i].queue), 200, "QueueUrl");
        find_leader(&s, sends[i].topic);
        lose_replies(&s);
        struct sim_http *h = start_sqs(&s, sends[i].operation, sends[i].body);
        await_commit(&s, sends[i].topic, sends[i].records);
        flotilla_kill(s.f, BROKER(s.leader), SIM_POWER_LOSS);
        expect(h, 200, "MessageId");
        assert_true(blocking_wait_for_end(s.k, sends[i].topic, 0, sends[i].records, 5000));
        end(s.f, s.k);
    }
}

static void stall_under_load(void *arg, uint64_t seed)
{
    struct steady_writer w = { .story = story_new(seed) };
    struct story *s = &w.story;
    if (seed % 2 == 0) s->other = s->leader; /* the stalled broker also has the clients */
    write_next(&w);
    flotilla_run(s->f, 101);
    sim_process_stall(process_of(s, s->leader), 4000);
    flotilla_run(s->f, 1000);
    for (size_t i = 0; i < WRITES; i++) expect(w.writes[i], 200, "offset");
    flotilla_run(s->f, 5000);
    assert_int_equal(blocking_log_end(s->k, "t", 0), WRITES);
    end(s->f, s->k);
}

TEST(a_stall_of_the_leader_neither_fails_nor_duplicates_writes)
{
    sim_for_seeds(1, 4, stall_under_load, NULL);
}

static struct sim_http *start_large_write(const struct story *s)
{
    char body[2048];
    snprintf(body, sizeof body, "{\"records\":[{\"value\":\"%01500d\"}]}", 0);
    return sim_http_start(s->f, &(struct sim_http_request){ .broker = s->other,
                                                            .target = "/topics/t",
                                                            .body = slice_of_text(body) });
}

static void reject_large_writes(const struct story *s)
{
    share_admin_configure_topic(s->k, "t", (const char *[]){ "max.message.bytes", "1024", NULL });
}

TEST(a_stored_write_that_the_next_leader_rejects_has_an_unknown_outcome)
{
    struct story s = story_new(1);
    lose_replies(&s);
    struct sim_http *h = start_large_write(&s);
    await_commit(&s, "t", 1);
    reject_large_writes(&s);
    flotilla_kill(s.f, BROKER(s.leader), SIM_POWER_LOSS);
    expect(h, 503, "50302");
    end(s.f, s.k);
}

TEST(a_rejected_write_fails_no_later_one)
{
    struct story s = story_new(1);
    reject_large_writes(&s);
    flotilla_run(s.f, 1000);
    expect(start_write(s.f, s.other), 200, "\"offset\":0");
    expect(start_large_write(&s), 413, "max.message.bytes");
    expect(start_write(s.f, s.other), 200, "\"offset\":1");
    end(s.f, s.k);
}

static uint32_t described_producers(const struct story *s)
{
    struct arena arena;
    struct blocking_call call;
    struct describe_producers_response a;
    struct describe_producers_topic topic = { slice_of_text("t"), { &(int32_t){ 0 }, .n = 1 } };
    arena_init(&arena, MIB(1));
    describe_producers_request_encode(blocking_call_begin(&call, s->k, s->leader,
                                                          API_DESCRIBE_PRODUCERS, 0),
                                      0,
                                      &(struct describe_producers_request){ { &topic, .n = 1 } });
    assert_true(blocking_call_run(&call, &arena));
    describe_producers_response_decode(&call.body, 0, &arena, &a);
    assert_int_equal(a.topics.at->partitions.at->error_code, KAFKA_NONE);
    uint32_t n = a.topics.at->partitions.at->producers.n;
    arena_close(&arena);
    return n;
}

TEST(concurrent_writes_commit_together_and_reuse_their_producers)
{
    enum { AT_ONCE = 40, ROUNDS = 10 };
    struct story s = story_new(1);
    share_admin_delay_commits(s.k, 50);
    for (int round = 0; round < ROUNDS; round++) {
        struct sim_http *writes[AT_ONCE];
        for (size_t i = 0; i < AT_ONCE; i++) writes[i] = start_write(s.f, s.other);
        flotilla_run(s.f, 300);
        for (size_t i = 0; i < AT_ONCE; i++) assert_int_equal(sim_http_poll(writes[i]), 200);
        for (size_t i = 0; i < AT_ONCE; i++) sim_http_free(writes[i]);
        if (round % 3 == 0) flotilla_run(s.f, 3000);
    }
    assert_int_equal(blocking_log_end(s.k, "t", 0), AT_ONCE * ROUNDS);
    const struct broker *b = flotilla_broker(s.f, s.leader);
    const struct cluster_topic *t = cluster_topic_by_name(b->cluster, slice_of_text("t"));
    const struct partition *p = catalog_leader(b->catalog, t->partitions[0].raft_group);
    assert_int_equal(producers_count(partition_producers(p)), AT_ONCE);
    assert_int_equal(described_producers(&s), 0);
    end(s.f, s.k);
}

/* ---- clients that have gone (H9) ---- */

TEST(a_request_whose_client_has_gone_neither_writes_nor_purges_nor_deletes)
{
    static const char message[] = "{\"QueueUrl\":\"q\",\"MessageBody\":\"a\"}";
    static const char *const operations[] = { "SendMessage", "PurgeQueue", "DeleteQueue" };
    struct story s = story_new(1);
    expect(start_sqs(&s, "CreateQueue", "{\"QueueName\":\"q\"}"), 200, "QueueUrl");
    expect(start_sqs(&s, "SendMessage", message), 200, "MessageId");
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++)
        expect(sim_http_start(s.f, &(struct sim_http_request){ .broker = s.other,
                                                               .sqs_operation = operations[i],
                                                               .body = slice_of_text(message),
                                                               .has_left = true }),
               503, "closed its connection");
    flotilla_run(s.f, 1000);
    assert_int_equal(blocking_log_end(s.k, "q", 0), 1);
    expect(start_sqs(&s, "ReceiveMessage", "{\"QueueUrl\":\"q\"}"), 200, "ReceiptHandle");
    end(s.f, s.k);
}

static void cut_off(const struct story *s, int broker)
{
    for (int n = 1; n <= 3; n++)
        if (n != broker) sim_cut(process_of(s, n), process_of(s, broker), SIM_BOTH_WAYS);
}

/* The heal resets the links, as the other brokers' kernels do for those that they have closed. */
static void write_while_cut_off(uint64_t cut_ms, bool does_client_leave, int status,
                                const char *text)
{
    struct story s = story_new(1);
    cut_off(&s, s.other);
    struct sim_http *h = start_write(s.f, s.other);
    flotilla_run(s.f, cut_ms);
    if (does_client_leave) sim_http_disconnect(h);
    for (int n = 1; n <= 3; n++)
        if (n != s.other) sim_reset_streams(process_of(&s, n), process_of(&s, s.other));
    sim_heal_all(flotilla_sim(s.f));
    expect(h, status, text);
    flotilla_run(s.f, 5000);
    assert_int_equal(blocking_log_end(s.k, "t", 0), status == 200);
    end(s.f, s.k);
}

TEST(a_write_is_repeated_after_a_short_cut_only_if_its_client_still_waits)
{
    write_while_cut_off(3000, false, 200, "\"offset\":0");
    write_while_cut_off(3000, true, 503, "closed its connection");
}

TEST(a_broker_that_was_cut_off_for_long_writes_nothing_after_its_return)
{
    write_while_cut_off(8000, false, 503, "50302");
}

TEST(a_write_without_a_quorum_reports_an_unknown_outcome)
{
    struct story s = story_new(1);
    flotilla_kill(s.f, BROKER(s.other), SIM_POWER_LOSS);
    flotilla_kill(s.f, BROKER(s.other % 3 + 1), SIM_POWER_LOSS);
    expect(start_write(s.f, s.leader), 503, "50302");
    end(s.f, s.k);
}

TEST(records_without_a_key_avoid_a_partition_whose_broker_is_dead)
{
    struct flotilla *f = begin(1, 1, 3);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 0 });
    create(k, "t", 3, 1);
    flotilla_kill(f, BROKER(3), SIM_KILL);
    flotilla_run(f, 20000);
    for (int i = 0; i < 20; i++) expect(start_write(f, 1), 200, "offset");
    end(f, k);
}

TEST(a_poll_whose_client_leaves_is_canceled_at_the_leader)
{
    struct story s = story_new(1);
    const struct gateway *leader = flotilla_broker(s.f, s.leader)->gateway;
    struct sim_http *h = start_poll(&s);
    flotilla_run(s.f, 12000);
    assert_int_equal(leader->served_n, 1);
    sim_http_disconnect(h);
    expect(h, 503, "closed its connection");
    flotilla_run(s.f, 100);
    assert_int_equal(leader->served_n, 0);
    end(s.f, s.k);
}

TEST(a_poll_follows_a_new_leader)
{
    struct story s = story_new(1);
    struct sim_http *h = start_poll(&s);
    flotilla_kill(s.f, BROKER(s.leader), SIM_POWER_LOSS);
    expect(start_write(s.f, s.other), 200, "\"offset\":0");
    expect(h, 200, "\"value\":1");
    end(s.f, s.k);
}

TEST(a_poll_of_a_deleted_topic_gets_nothing_of_its_successor)
{
    struct story s = story_new(1);
    char why[256];
    struct sim_http *h = start_poll(&s);
    assert_int_equal(kafka_delete_topic(s.k, "t", 20000, why), 0);
    create(s.k, "t", 1, 3);
    assert_int_equal(blocking_produce_values(s.k, "t", 0, 0, 1), 0);
    expect(h, 404, "40401");
    end(s.f, s.k);
}

static void deny_before_and_after_a_restart(const char *setting, int32_t level, int status,
                                            const char *reason)
{
    struct flotilla *f =
        flotilla_new(1, &(struct flotilla_opts){
                            .controllers = 3, .brokers = 1, .broker_sets = { setting } });
    struct sim_http_request request = { .broker = 1,
                                        .target = "/topics/t/partitions/0/records",
                                        .headers = "Authorization: Basic YTpi" };
    flotilla_start_all(f);
    flotilla_controller(f, 3)->node.identity.feature_level_max = level;
    flotilla_settle(f, 20000);
    flotilla_run(f, 1000);
    expect(sim_http_start(f, &request), status, "user");
    for (int n = 1; n <= 3; n++) sim_process_pause(flotilla_process(f, CONTROLLER(n)));
    flotilla_kill(f, BROKER(1), SIM_KILL);
    flotilla_start(f, BROKER(1));
    expect(sim_http_start(f, &request), 503, reason);
    flotilla_free(f);
}

TEST(a_broker_with_incomplete_metadata_gives_no_final_denial)
{
    static const char logins[] = "listeners.kafka.authentication=SCRAM-SHA-256";
    static const char denied[] = "does not accept the user";
    deny_before_and_after_a_restart("authorization=enforce", FEATURE_LEVEL_NEWEST, 403, denied);
    deny_before_and_after_a_restart(logins, FEATURE_LEVEL_7, 401, denied);
    /* Its access tables now have the options in force, so it withholds them after the restart. */
    deny_before_and_after_a_restart(logins, FEATURE_LEVEL_NEWEST, 401, "cannot be checked now");
}

TEST(a_broker_without_metadata_says_so)
{
    struct flotilla *f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 3, .brokers = 1 });
    flotilla_start(f, BROKER(1));
    expect(start_write(f, 1), 503, "no current metadata");
    flotilla_free(f);
}
