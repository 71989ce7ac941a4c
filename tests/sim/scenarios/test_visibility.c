/* A user asks a broker for findings, events and charts. The invariant: no byte of a response names a
 * hidden topic, and no figure counts it. */
#include <string.h>

#include "common/health/problems.h"
#include "proto/gen/describe_history.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_operator.h"

static struct flotilla *f;
static struct kafka *k;
static struct sim_operator cli;
static struct arena arena;

#define RUN(...) WANT(f, operator_runs(&cli, __VA_ARGS__) == 0)

static int set_up(void **state)
{
    arena_init(&arena, SIZE_MAX);
    f = flotilla_new(1, &(struct flotilla_opts){
                            .controllers = 1,
                            .brokers = 1,
                            .broker_sets = { "authorization=enforce",
                                             "offsets.topic.num.partitions=1" } });
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    cli = (struct sim_operator){ .f = f, .admin = sysadmin_new(f, "operator") };
    k = kafka_new(f, "app", (int[]){ 1, 0 });
    RUN("acl add User:* --operation all --topic * --group * --cluster");
    for (int i = 0; i < 2; i++) {
        const char *topic = i == 0 ? "SECRET" : "public"; /* problems name the first topic */
        RUN("topic create %s --partitions 1 --wait", topic);
        assert_int_equal(blocking_produce_values(k, topic, 0, 0, 10), 0);
        RUN("group reset billing %s --to 0", topic);
    }
    return 0;
}

static int tear_down(void **state)
{
    sysadmin_free(cli.admin);
    end(f, k);
    arena_close(&arena);
    return 0;
}

static void hide_secret(void)
{
    RUN("acl add User:* --deny --operation all --topic SECRET");
    flotilla_run(f, 3000);
}

/* Returns whether the response names the topic `SECRET`. */
static bool ask_history(struct describe_history_request q, struct describe_history_response *out)
{
    struct blocking_call call;
    q.until_ms = INT64_MAX;
    q.broker_id = -1;
    q.events_max = UINT32_MAX;
    describe_history_request_encode(blocking_call_begin(&call, k, 1, API_DESCRIBE_HISTORY, 0), 0,
                                    &q);
    assert_true(blocking_call_run(&call, &arena));
    struct reader copy = call.body;
    struct slice bytes = read_rest(&copy);
    describe_history_response_decode(&call.body, 0, &arena, out);
    assert_int_equal(out->error_code, 0);
    return memmem(bytes.at, bytes.n, "SECRET", strlen("SECRET")) != NULL;
}

TEST(no_kind_of_event_names_a_hidden_topic)
{
    static const char *const kinds[] = { "change", "setting", "reset", "finding", "problem" };
    struct describe_history_response r;
    RUN("topic delete public --yes");
    RUN("topic config SECRET --set retention.ms=1d");
    assert_int_equal(blocking_delete_records(k, "SECRET", 0, 5), 0);
    flotilla_run(f, 40000);
    flotilla_kill(f, BROKER(1), SIM_KILL);
    flotilla_run(f, 40000);
    flotilla_start(f, BROKER(1));
    flotilla_settle(f, 30000);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        assert_true(
            ask_history((struct describe_history_request){ .kind = slice_of_text(kinds[i]) }, &r));
    hide_secret();
    assert_false(ask_history((struct describe_history_request){ 0 }, &r));
    assert_true(r.events.n > 0);
}

/* -1 if the chart is empty. */
static int charted_lag(const char *topic, const char *group)
{
    struct describe_history_response r;
    (void)ask_history((struct describe_history_request){ .topic = slice_of_text(topic),
                                                         .group = slice_of_text(group),
                                                         .step_ms = 1 },
                      &r);
    return r.points.n > 0 ? (int)r.points.at[r.points.n - 1].backlog.lag : -1;
}

TEST(charts_have_the_backlog_of_groups_and_queues_without_hidden_topics)
{
    RUN("group reset workers SECRET --share --to 3");
    flotilla_run(f, 60000);
    assert_int_equal(charted_lag(NULL, "billing"), 20);
    assert_int_equal(charted_lag(NULL, "workers"), 7);
    assert_int_equal(charted_lag("SECRET", NULL), 0);
    hide_secret();
    assert_int_equal(charted_lag(NULL, "billing"), 10);
    assert_int_equal(charted_lag(NULL, "workers"), -1);
    assert_int_equal(charted_lag("SECRET", NULL), -1);
}

static struct cluster_status_response ask_status(void)
{
    struct blocking_call call;
    struct cluster_status_request q;
    struct cluster_status_response r;
    cluster_status_request_init(&q);
    cluster_status_request_encode(blocking_call_begin(&call, k, 1, API_CLUSTER_STATUS, 0), 0, &q);
    assert_true(blocking_call_run(&call, &arena));
    cluster_status_response_decode(&call.body, 0, &arena, &r);
    return r;
}

TEST(a_full_list_counts_no_hidden_finding_and_is_called_incomplete)
{
    struct slice code = slice_of_text("group_overtaken");
    for (int i = 0; i < FINDINGS_LISTED_PER_CODE; i++) RUN("group reset g%d public --to 0", i);
    assert_int_equal(blocking_delete_records(k, "public", 0, 5), 0);
    assert_int_equal(blocking_delete_records(k, "SECRET", 0, 5), 0);
    flotilla_run(f, 30000);
    struct cluster_status_response r = ask_status();
    assert_int_equal(problems_count(&r.findings, code), FINDINGS_LISTED_PER_CODE + 2);
    assert_int_equal(r.brokers_without_findings.n, 0);
    hide_secret();
    r = ask_status();
    assert_int_equal(problems_count(&r.findings, code), r.findings.n);
    assert_int_equal(r.brokers_without_findings.n, 1);
}

TEST(a_user_without_the_cluster_gets_the_findings_about_its_topics_and_nothing_else)
{
    struct blocking_call call;
    struct cluster_status_request q;
    struct cluster_status_response r;
    assert_int_equal(blocking_delete_records(k, "public", 0, 5), 0);
    assert_int_equal(blocking_delete_records(k, "SECRET", 0, 5), 0);
    hide_secret();
    RUN("acl add User:* --deny --operation write --topic public");
    RUN("acl add User:* --deny --operation describe --cluster");
    for (int i = 0; i < 30; i++) {
        (void)blocking_produce_values(k, "public", 0, 0, 1);
        flotilla_run(f, 1000);
    }
    assert_int_not_equal(ask_status().error_code, 0);
    cluster_status_request_init(&q);
    q.wants_only_findings = true;
    cluster_status_request_encode(blocking_call_begin(&call, k, 1, API_CLUSTER_STATUS, 0), 0, &q);
    assert_true(blocking_call_run(&call, &arena));
    cluster_status_response_decode(&call.body, 0, &arena, &r);
    assert_int_equal(r.error_code, 0);
    assert_int_equal(r.brokers.n + r.controllers.n + r.partitions.n + r.problems.n, 0);
    assert_int_equal(r.findings.n, 1);
    assert_true(slice_equal_text(r.findings.at[0].topic, "public"));
    assert_true(slice_equal_text(r.findings.at[0].group, "billing"));
    RUN("cluster status --findings"); /* at the controller, which enforces no ACLs here */
    assert_non_null(strstr(cli.output, "group billing has missed 5 records of topic public"));
    assert_non_null(strstr(cli.output, "client_refused"));
    assert_null(strstr(cli.output, "BROKER"));
}

TEST_FIXTURE(set_up, tear_down)
