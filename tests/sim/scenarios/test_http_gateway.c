/* How a request of the HTTP API reaches a partition's leader, and what happens to it on the way. */
#include "tests/lib/c/test.h"

#include "broker/context/context.h"
#include "broker/gateway/gateway_impl.h"
#include "common/base/feature_level.h"
#include "controller/controller.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/sim_http.h"

struct story {
    struct flotilla *f;
    struct kafka *k;
    int leader, other;
};

static struct story story_new(uint64_t seed)
{
    struct story s = { .f = begin(seed, 1, 3) };
    s.k = kafka_new(s.f, "client", (const int[]){ 1, 2, 3, 0 });
    create(s.k, "t", 1, 3);
    flotilla_run(s.f, 1000);
    s.leader = flotilla_partition_leader(s.f, "t", 0);
    s.other = s.leader % 3 + 1;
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

TEST(a_write_that_is_repeated_while_it_commits_is_appended_once)
{
    struct story s = story_new(1);
    share_admin_delay_commits(s.k, 1400);
    expect(start_write(s.f, s.other), 200, "\"offset\":0");
    share_admin_delay_commits(s.k, 0);
    expect(start_write(s.f, s.other), 200, "\"offset\":1");
    end(s.f, s.k);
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
    struct steady_writer w = { .story = story_new(seed) };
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

static void deny_before_and_after_a_restart(const char *setting, int status)
{
    struct flotilla *f =
        flotilla_new(1, &(struct flotilla_opts){
                            .controllers = 1, .brokers = 1, .broker_sets = { setting } });
    struct sim_http_request request = { .broker = 1,
                                        .target = "/topics/t/partitions/0/records",
                                        .headers = "Authorization: Basic YTpi" };
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    flotilla_run(f, 1000);
    expect(sim_http_start(f, &request), status, "user");
    sim_process_pause(flotilla_process(f, CONTROLLER(1)));
    flotilla_kill(f, BROKER(1), SIM_KILL);
    flotilla_start(f, BROKER(1));
    expect(sim_http_start(f, &request), 503, "does not accept the user");
    flotilla_free(f);
}

TEST(a_broker_with_incomplete_metadata_gives_no_final_denial)
{
    deny_before_and_after_a_restart("authorization=enforce", 403);
    deny_before_and_after_a_restart("listeners.kafka.authentication=SCRAM-SHA-256", 401);
}

TEST(a_broker_without_metadata_or_below_feature_level_5_says_so)
{
    struct flotilla *f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 3, .brokers = 1 });
    flotilla_start(f, BROKER(1));
    expect(start_write(f, 1), 503, "no current metadata");
    for (int n = 1; n <= 3; n++) flotilla_start(f, CONTROLLER(n));
    flotilla_controller(f, 3)->node.identity.feature_level_max = FEATURE_LEVEL_4;
    flotilla_settle(f, 20000);
    expect(start_write(f, 1), 501, "cluster upgrade --finalize");
    flotilla_free(f);
}
