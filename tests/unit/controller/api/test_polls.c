/* GetTopicMetadata: when brokers are told what. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/api/scene.h"
#include "tests/unit/controller/state/fixture.h"

#include "proto/gen/get_topic_metadata.h"
#include "proto/status_code.h"

static uint64_t now_ms(struct scene *s)
{
    return env_now_ms(sim_process_env(s->c.outside));
}

/* On the connection of the moment. */
static void ask(struct scene *s, int64_t since, int32_t max_wait_ms)
{
    struct get_topic_metadata_request q;
    struct writer w;
    get_topic_metadata_request_init(&q);
    q.since_version = since;
    q.max_wait_ms = max_wait_ms;
    q.topics.is_null = true;
    writer_init(&w, NULL);
    get_topic_metadata_request_encode(&w, 0, &q);
    council_put(&s->c, API_GET_TOPIC_METADATA, 0, &w);
}

static struct get_topic_metadata_response told(struct scene *s)
{
    struct get_topic_metadata_response a;
    struct reader r = council_answer(&s->c, API_GET_TOPIC_METADATA, 0);
    get_topic_metadata_response_decode(&r, 0, &s->c.arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return a;
}

/* Its version, once there is nothing new: broker 1 asks. */
static int64_t know_all(struct scene *s)
{
    greet(s, council_leader(&s->c), 1);
    ask(s, -1, 0);
    struct get_topic_metadata_response a = told(s);
    assert_int_equal(a.error_code, 0);
    return (int64_t)a.image.version;
}

struct creation {
    struct scene *s;
    struct command_op op;
    uint32_t partitions;
};

static void on_created(struct command_op *op, enum status result)
{
    assert_int_equal(result, STATUS_OK);
    assert_int_equal(op->applied.status, STATUS_OK);
}

static void propose_topic(void *arg)
{
    struct creation *x = arg;
    struct arena *a = &x->s->c.arena;
    struct metadata_command command = create_command(a, 1, "t", "1");
    struct command_placement one = command.create_topic.partitions.at[0];
    command_placement_array_init(&command.create_topic.partitions, a, x->partitions);
    for (uint32_t i = 0; i < x->partitions; i++) command.create_topic.partitions.at[i] = one;
    x->op.cb = on_created;
    command_start(x->s->c.seats[council_leader(&x->s->c)].controller->metadata, &x->op, &command);
}

static void create_topic(struct scene *s, uint32_t partitions)
{
    struct creation x = { .s = s, .partitions = partitions };
    sim_process_call(s->c.seats[council_leader(&s->c)].process, propose_topic, &x);
    sim_run_for(s->c.sim, 100);
}

TEST(what_is_new_is_told_at_once)
{
    struct scene s;
    begin(&s);
    int64_t known = know_all(&s);
    ask(&s, known, 20000);
    sim_run_for(s.c.sim, 1000);
    assert_int_equal(raw_frame(&s.c.raw).n, 0);
    uint64_t before_ms = now_ms(&s);
    create_topic(&s, 1);
    struct get_topic_metadata_response a = told(&s);
    assert_true(now_ms(&s) - before_ms < 200);
    assert_int_equal(a.error_code, 0);
    assert_true((int64_t)a.image.version > known);
    assert_int_equal(a.image.topics.n, 1);
    assert_true(slice_equal_text(a.image.topics.at[0].name, "t"));
    end(&s);
}

TEST(without_news_the_wait_ends_with_nothing)
{
    struct scene s;
    begin(&s);
    int64_t known = know_all(&s);
    uint64_t before_ms = now_ms(&s);
    ask(&s, known, 2000);
    struct get_topic_metadata_response a = told(&s);
    assert_in_range(now_ms(&s) - before_ms, 2000, 2100);
    assert_int_equal(a.error_code, 0);
    assert_int_equal(a.image.version, known);
    assert_int_equal(a.image.topics.n, 0);
    end(&s);
}

TEST(a_broker_that_falls_silent_is_news)
{
    struct scene s;
    begin(&s);
    int64_t known = know_all(&s);
    ask(&s, known, 60000);
    struct get_topic_metadata_response a = told(&s);
    assert_int_equal(a.image.version, known);
    assert_true(a.image.are_brokers_full);
    bool is_one_silent = false;
    for (uint32_t i = 0; i < a.image.brokers.n; i++)
        is_one_silent |= a.image.brokers.at[i].state == CLUSTER_IMAGE_BROKER_STATE_SILENT;
    assert_true(is_one_silent);
    end(&s);
}

TEST(who_leads_no_more_sends_away_who_waits)
{
    struct scene s;
    begin_with(&s, 3);
    int64_t known = know_all(&s);
    int old = council_leader(&s.c);
    ask(&s, known, 60000);
    sim_run_for(s.c.sim, 100);
    for (int i = 1; i <= 3; i++)
        if (i != old) sim_cut(s.c.seats[old].process, s.c.seats[i].process, SIM_BOTH_WAYS);
    struct get_topic_metadata_response a = told(&s);
    assert_int_equal(a.error_code, status_code(STATUS_NOT_LEADER));
    end(&s);
}

/* Each step of a large topic is news for every broker: the leader must be able to do something else. */
TEST(after_a_large_answer_the_next_waits_a_little)
{
    enum { PARTITIONS = 10000, REST_MS = 20, TIMES = 4 };
    struct scene s;
    begin(&s);
    know_all(&s);
    create_topic(&s, PARTITIONS);
    uint64_t before_ms = now_ms(&s);
    for (int i = 0; i < TIMES; i++) {
        greet(&s, 1, 1); /* on a connection of its own */
        ask(&s, -1, 20000);
        struct get_topic_metadata_response a = told(&s);
        assert_int_equal(a.error_code, 0);
        assert_int_equal(a.image.topics.at[0].partitions.n, PARTITIONS);
    }
    assert_in_range(now_ms(&s) - before_ms, (TIMES - 1) * REST_MS, 1000);
    end(&s);
}

struct proposing {
    struct scene *s;
    struct command_op op;
    struct metadata_command command;
};

static void propose(void *arg)
{
    struct proposing *x = arg;
    x->op.cb = on_created;
    command_start(x->s->c.seats[1].controller->metadata, &x->op, &x->command);
}

/* Applies the command while a broker polls, and returns how long the broker waited. */
static uint64_t told_after_ms(struct scene *s, struct metadata_command command, int64_t *known)
{
    struct proposing x = { .s = s, .command = command };
    uint64_t before_ms = now_ms(s);
    ask(s, *known, 20000);
    sim_process_call(s->c.seats[1].process, propose, &x);
    struct get_topic_metadata_response a = told(s);
    assert_true((int64_t)a.image.version > *known);
    *known = (int64_t)a.image.version;
    return now_ms(s) - before_ms;
}

TEST(a_large_topic_is_not_resent_at_once_but_other_news_is_sent)
{
    enum { PARTITIONS = 2500, RESEND_MS = 500 };
    struct scene s;
    begin(&s);
    int64_t known = know_all(&s);
    ask(&s, known, 20000);
    create_topic(&s, PARTITIONS);
    known = (int64_t)told(&s).image.version;
    struct metadata_command touch = command_of(METADATA_COMMAND_SET_TOPIC_CONFIGS);
    touch.set_topic_configs.topic_id = uuid_of(1);
    assert_in_range(told_after_ms(&s, touch, &known), RESEND_MS / 2, RESEND_MS + 200);
    struct metadata_command other = create_command(&s.c.arena, 2, "other", "1");
    assert_in_range(told_after_ms(&s, other, &known), 0, 200);
    assert_in_range(told_after_ms(&s, touch, &known), 0, 200);
    struct metadata_command deletion = command_of(METADATA_COMMAND_DELETE_TOPIC);
    deletion.delete_topic.topic_id = uuid_of(1);
    assert_in_range(told_after_ms(&s, deletion, &known), 0, 200);
    end(&s);
}

/* Of hundreds of brokers each wants to know of each that comes or goes. */
TEST(of_many_brokers_one_is_told_after_the_other)
{
    enum { BROKERS = 300, REST_MS = 3, ASKING = 21 };
    struct scene s;
    begin(&s);
    for (int32_t id = 4; id <= BROKERS; id++) {
        greet(&s, 1, id);
        register_broker(&s, id);
    }
    know_all(&s);
    uint64_t before_ms = now_ms(&s);
    for (int i = 0; i < ASKING; i++) ask(&s, -1, 20000);
    for (int told = 0; told < ASKING && now_ms(&s) - before_ms < 2000;) {
        sim_run_for(s.c.sim, 1);
        told += raw_frame(&s.c.raw).n > 0;
    }
    assert_in_range(now_ms(&s) - before_ms, (ASKING - 1) * REST_MS, 1000);
    end(&s);
}
