#include <stdio.h>

#include "common/activity/client_findings.h"
#include "common/base/metrics.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/security/acls.h"

enum { STEP_MS = 100, MEGABYTE = 1 << 20 };

static struct {
    struct activity activity;
    struct refusals refusals;
    struct metrics *metrics;
    struct authorizer *authorizer;
    struct principal alice;
    struct env_ip ip;
    struct arena arena;
    uint64_t now_ms;
} f;

static const char *topic_name(void *owner, struct uuid topic_id)
{
    return "orders";
}

static int setup(void **state)
{
    f.now_ms = 1000000;
    f.metrics = metrics_new();
    f.authorizer = authorizer_new(NULL, f.metrics, NULL);
    authorizer_set_mode(f.authorizer, AUTHORIZER_ENFORCE);
    activity_init(&f.activity);
    f.activity.topic_name = topic_name;
    refusals_init(&f.refusals, f.authorizer);
    arena_init(&f.arena, (size_t)16 * MEGABYTE);
    assert_true(principal_init(&f.alice, PRINCIPAL_USER, slice_of_text("alice")));
    assert_true(ip_parse(slice_of_text("10.0.0.7"), &f.ip));
    return 0;
}

static int teardown(void **state)
{
    activity_close(&f.activity);
    refusals_close(&f.refusals);
    authorizer_free(f.authorizer);
    metrics_free(f.metrics);
    arena_close(&f.arena);
    return 0;
}

TEST_FIXTURE(setup, teardown)

static struct recent_ref identify(const char *id)
{
    struct activity_identity identity = { f.ip, "User:alice", id, "lib 1.0" };
    return activity_identify(&f.activity, &identity, f.now_ms);
}

static struct activity_client *client(const char *id)
{
    return recent_ref_get(identify(id));
}

static void produce(const char *id, uint64_t size_bytes, uint64_t duration_ms)
{
    struct activity_transfer t = { .size_bytes = size_bytes, .duration_ms = duration_ms };
    activity_add_transfer(&f.activity, client(id), &t, f.now_ms);
}

static void fetch(const char *id, int64_t offset)
{
    struct activity_transfer t = { ACTIVITY_READ, .size_bytes = MEGABYTE, .has_offset = true,
                                   .offset = offset };
    activity_add_transfer(&f.activity, client(id), &t, f.now_ms);
}

/* Each message on a line, followed by its commands. */
static const char *findings(void)
{
    struct problem_array list = { 0 };
    struct problems ps = { .arena = &f.arena, .list = &list };
    const char *text = "";
    floods_add_findings(&f.activity, 1, f.now_ms, &ps);
    refusals_add_findings(&f.refusals, f.now_ms, &ps);
    for (uint32_t i = 0; i < list.n; i++) {
        const struct problem *p = &list.at[i];
        assert_true(p->remedies.n > 0);
        text = problems_text(&ps, "%s%s\n", text, problems_copy(&ps, p->message));
        for (const struct remedy *r = p->remedies.at; r < p->remedies.at + p->remedies.n; r++)
            for (uint32_t j = 0; j < r->command.n; j++)
                text = problems_text(&ps, "%s%s ", text, problems_copy(&ps, r->command.at[j]));
    }
    assert_false(ps.is_incomplete);
    return text;
}

static void assert_found(const char *words)
{
    if (strstr(findings(), words) == NULL) fail_msg("'%s' is not in: %s", words, findings());
}

#define FOR_SECONDS(step, seconds)                                                                 \
    for (int step = 0; (step) < (seconds) * 1000 / STEP_MS; (step)++, f.now_ms += STEP_MS)

TEST(a_meter_gives_a_steady_rate_at_any_moment_and_forgets_it)
{
    struct rate_meter m = { 0 };
    FOR_SECONDS(i, 60)
    {
        if (i >= 250) assert_int_equal((int)rate_meter_per_second(&m, f.now_ms), 70);
        assert_int_equal((int)rate_meter_sustained(&m, f.now_ms), i >= 200 ? 70 : 0);
        rate_meter_add(&m, f.now_ms, 7);
    }
    assert_true(rate_meter_sustained(&m, f.now_ms + RATE_BUCKET_MS) == 0);
    assert_true(rate_meter_per_second(&m, f.now_ms + RATE_WINDOW_MS) == 0);
    assert_int_equal(m.total, 4200);
}

TEST(a_full_table_forgets_its_longest_silent_client_and_voids_references_to_it)
{
    struct recent_ref steady = identify("steady"), silent = identify("silent");
    for (int i = 0; i < 2 * ACTIVITY_CLIENTS_MAX; i++, f.now_ms++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        produce(id, 1, 1);
        assert_int_equal(client(id)->load.bytes[ACTIVITY_WRITE].total, 1);
        assert_ptr_equal(client("steady"), recent_ref_get(steady));
    }
    assert_null(recent_ref_get(silent));
    assert_int_equal(recent_table_count(&f.activity.clients), ACTIVITY_CLIENTS_MAX);
}

TEST(a_dominant_writer_floods_only_while_other_writers_are_slow)
{
    for (uint64_t others_ms = 5; others_ms <= 500; others_ms *= 100) {
        assert_string_equal(findings(), "");
        FOR_SECONDS(i, 30)
        {
            produce("bulk", MEGABYTE, 500);
            fetch("follower", (int64_t)f.now_ms);
            produce("checkout", 100, others_ms);
        }
    }
    assert_string_equal(
        findings(), "User:alice at 10.0.0.7 (client id bulk, lib 1.0) floods broker 1: it writes "
                    "10.0 MiB/s, mainly of topic orders, while 100% of other clients' writes take "
                    "over 100 ms\nflotilla quota set producer_byte_rate=5242880 --for-user alice "
                    "--client-id bulk ");
}

TEST(a_loop_is_a_flood_but_a_backfill_by_many_like_consumers_is_not)
{
    FOR_SECONDS(i, 60)
    {
        for (int consumer = 0; consumer < 20; consumer++) fetch("cache", i);
        assert_string_equal(findings(), "");
    }
    FOR_SECONDS(i, 60) fetch("cache", i % 10);
    assert_found("reads topic orders in a loop at 10.0 MiB/s");
}

TEST(reconnecting_is_a_flood_but_opening_lasting_connections_is_not)
{
    FOR_SECONDS(i, 30) rate_meter_add(&client("web")->connects, f.now_ms, 10);
    assert_found("it opens 100 connections a second");
    client("web")->connections = 3000;
    assert_string_equal(findings(), "");
}

static void deny(int seconds, enum acl_resource_type type, struct slice name)
{
    struct authorizer_client c = { &f.alice, &f.ip, .client_id = slice_of_text("app\n") };
    struct authorizer_action action = { ACL_OP_DESCRIBE, type, .resource_name = name };
    FOR_SECONDS(i, seconds) refusals_add_denial(&f.refusals, &c, &action, f.now_ms);
}

TEST(a_denial_is_a_finding_once_it_lasts_and_until_it_is_allowed)
{
    deny(5, ACL_RESOURCE_TOPIC, slice_of_text("orders"));
    f.now_ms += 60000;
    assert_string_equal(findings(), "");
    deny(1, ACL_RESOURCE_TOPIC, slice_of_text("orders"));
    assert_found("(client id app\\x0a) was denied Describe on topic orders: no ACL allows it");
    assert_found("acl add User:alice --operation Write --topic orders");
    struct acl_set *acls = ACL_SET(ALLOW("User:alice", WRITE, "orders"));
    authorizer_set_acls(f.authorizer, acls);
    assert_string_equal(findings(), "");
    acl_set_free(acls);
}

TEST(a_remedy_forces_a_real_name_that_the_command_would_take_for_a_typo)
{
    struct authorizer_client c = { &f.alice, .ip = &f.ip };
    struct quota_usage usage = { .kind = QUOTA_REQUEST_PERCENTAGE,
                                 .user = slice_of_text("alice"),
                                 .rate = 25e4 };
    deny(15, ACL_RESOURCE_GROUP, slice_of_text("a b"));
    assert_null(strstr(findings(), "--force"));
    deny(15, ACL_RESOURCE_GROUP, slice_of_text("a,b"));
    assert_found("--group a,b --force");
    deny(15, ACL_RESOURCE_GROUP, slice_of_text("jobs-*"));
    assert_found("--group jobs-* --force");
    deny(15, ACL_RESOURCE_GROUP, slice_of_text("'jobs'"));
    assert_found("--group 'jobs' --force");
    assert_true(principal_init(&f.alice, PRINCIPAL_USER, slice_of_text("a;b")));
    deny(15, ACL_RESOURCE_GROUP, slice_of_text("jobs"));
    assert_found("--group jobs --force");
    FOR_SECONDS(i, 120) refusals_add_throttle(&f.refusals, &c, &usage, 500, f.now_ms);
    assert_found("--for-user a;b --force");
}

TEST(no_remedy_grants_another_resource_than_the_requested_one)
{
    char long_name[2 * ACL_NAME_BYTES_MAX];
    memset(long_name, 'g', sizeof long_name);
    deny(15, ACL_RESOURCE_GROUP, slice_of_text("*"));
    deny(15, ACL_RESOURCE_GROUP, slice_of("billing\0x", 9));
    deny(15, ACL_RESOURCE_GROUP, slice_of(long_name, sizeof long_name));
    assert_found("on group *");
    assert_null(strstr(findings(), "acl add"));
}

TEST(a_finding_names_no_transactional_id)
{
    deny(15, ACL_RESOURCE_TRANSACTIONAL_ID, slice_of_text("payroll"));
    assert_found("was denied a transactional id");
    assert_null(strstr(findings(), "payroll"));
}

static void fail_login_after(uint64_t pause_s)
{
    struct authorizer_client c = { &f.alice, .ip = &f.ip };
    f.now_ms += pause_s * 1000;
    refusals_add_login(&f.refusals, &c, "PLAIN", "the password is wrong", f.now_ms);
}

TEST(a_login_that_fails_at_each_restart_stays_listed_through_the_back_off)
{
    static const uint64_t pauses_s[] = { 40, 80, 160, 300, 300 };
    for (uint64_t pause_s = 0; pause_s <= 20; pause_s += 10) fail_login_after(pause_s);
    for (size_t i = 0; i < sizeof pauses_s / sizeof *pauses_s; i++) {
        f.now_ms += pauses_s[i] * 1000;
        assert_found("failed to log in with PLAIN");
        fail_login_after(0);
    }
    f.now_ms += ACTIVITY_RESTART_GAP_MS;
    assert_string_equal(findings(), "");
}

TEST(two_bursts_of_failures_are_no_finding_but_three_are)
{
    for (int i = 0; i < 9; i++) {
        if (i <= 6) assert_string_equal(findings(), "");
        fail_login_after(i % 3 == 0 ? 240 : 1);
    }
    assert_found("failed to log in with PLAIN");
}

static void fail_handshake(const char *reason)
{
    struct authorizer_client c = { &(struct principal){ 0 }, .ip = &f.ip };
    struct client_error e = { "unknown",
                              "a failed handshake",
                              .message = slice_of_text(reason),
                              .subject = slice_of_text(reason),
                              .precedes_login = true,
                              .is_handshake = true,
                              .advice = "correct it" };
    activity_begin_errors(&f.activity);
    if (activity_error_is_lasting(activity_add_error(&f.activity, identify(""), &e, f.now_ms)))
        refusals_add_rejection(&f.refusals, &c, &e, f.now_ms);
}

TEST(a_monitor_is_no_finding_and_each_reason_of_lasting_failed_handshakes_is_one)
{
    for (int i = 0; i < 60; i++, f.now_ms += 15000) fail_handshake("it closed");
    assert_string_equal(findings(), "");
    for (int i = 0; i < 50; i++, f.now_ms += 5000) fail_handshake(i % 2 ? "no TLS" : "unknown CA");
    struct problem_array list = { 0 };
    refusals_add_findings(&f.refusals, f.now_ms,
                          &(struct problems){ .arena = &f.arena, .list = &list });
    assert_int_equal(list.n, 2);
    assert_false(slice_equal(list.at[0].object, list.at[1].object));
    assert_found("a failed handshake: no TLS");
    assert_found("a failed handshake: unknown CA");
}

TEST(throttling_is_a_finding_only_while_it_lasts)
{
    struct authorizer_client c = { &f.alice, .ip = &f.ip };
    struct quota_usage usage = { .kind = QUOTA_REQUEST_PERCENTAGE,
                                 .user = slice_of_text("alice"),
                                 .rate = 25e4 };
    FOR_SECONDS(i, 120)
    {
        if (i % 100 == 0) refusals_add_throttle(&f.refusals, &c, &usage, 500, f.now_ms);
        assert_string_equal(findings(), "");
    }
    FOR_SECONDS(i, 20) refusals_add_throttle(&f.refusals, &c, &usage, 500, f.now_ms);
    assert_found("quota set request_percentage=50 --for-user alice");
    f.now_ms += 6000;
    assert_string_equal(findings(), "");
}
