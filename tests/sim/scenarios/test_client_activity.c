/* What the operator learns about clients through the real CLI.
 *
 * C1: A client's listed bytes are exactly those that it wrote and read, also after it has disconnected.
 * C2: A broker that does not report never makes a rate look like zero.
 * C3: Harmless load causes no finding. An incident does, and its finding ends after the remedy.
 * C4: No listing names a topic that the caller may not describe.
 * C5: Each error response is counted exactly once. */
#include <stdlib.h>

#include "common/config/group.h"
#include "proto/config_resource.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/registry_client.h"
#include "tests/sim/cluster/sim_operator.h"

enum { PARTITIONS = 3, VALUE_BYTES_MAX = 300000 };

struct story {
    struct flotilla *f;
    struct kafka *k;
    struct sim_operator o;
    uint64_t written_bytes, read_bytes, steps;
};

#define RUN(s, ...) WANT((s)->f, operator_runs(&(s)->o, __VA_ARGS__) == 0)

static void story_begin(struct story *s, uint64_t seed)
{
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = 3,
                                  .broker_sets = { "authorization=enforce" } };
    *s = (struct story){ .f = flotilla_new(seed, &opts) };
    flotilla_start_all(s->f);
    flotilla_settle(s->f, 20000);
    s->o = (struct sim_operator){ .f = s->f, .admin = sysadmin_new(s->f, "operator") };
    RUN(s, "acl add User:* --operation all --topic orders --cluster");
    RUN(s, "topic create orders --partitions %d --replication 1", PARTITIONS);
    flotilla_run(s->f, 3000);
    s->k = kafka_new(s->f, "app", (int[]){ 1, 2, 3, 0 });
}

static void story_end(struct story *s)
{
    sysadmin_free(s->o.admin);
    end(s->f, s->k);
}

static void produce(struct story *s, int32_t partition, size_t value_bytes)
{
    static const uint8_t value[VALUE_BYTES_MAX];
    struct record record = { .timestamp_ms = env_wall_ms(s->k->env),
                             .value = slice_of(value, value_bytes) };
    struct buf *batch = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    size_t size_bytes = batch->size_bytes;
    if (blocking_produce(s->k, "orders", partition, batch, NULL) == 0)
        s->written_bytes += size_bytes;
}

static void fetch(struct story *s, int32_t partition)
{
    struct arena arena;
    struct fetch_partition_result result;
    arena_init(&arena, MIB(16));
    assert_int_equal(blocking_fetch(s->k, "orders", partition, 0, &arena, &result), 0);
    s->read_bytes += records_size_bytes(&result.records);
    arena_close(&arena);
}

static json_t *activity_at(const json_t *described, const char *list, size_t i, const char *key)
{
    json_t *rows = json_object_get(json_object_get(described, "activity"), list);
    return json_object_get(json_array_get(rows, i), key);
}

static void count_exactly(void *arg, uint64_t seed)
{
    struct story s;
    story_begin(&s, seed);
    struct sim *sim = flotilla_sim(s.f);
    for (int i = 0; i < 60; i++) {
        produce(&s, (int32_t)sim_random(sim, PARTITIONS), sim_random(sim, 2000));
        fetch(&s, (int32_t)sim_random(sim, PARTITIONS));
        flotilla_run(s.f, sim_random(sim, 1000));
    }
    kafka_free(s.k);
    s.k = kafka_new(s.f, "other", (int[]){ 1, 0 });
    flotilla_run(s.f, 30000);
    json_t *d = operator_reads(&s.o, "topic describe --clients orders -o json");
    assert_true(s.written_bytes > 0 && s.read_bytes > 0);
    assert_int_equal(json_integer_value(activity_at(d, "clients", 0, "written_bytes")),
                     s.written_bytes);
    assert_int_equal(json_integer_value(activity_at(d, "clients", 0, "read_bytes")), s.read_bytes);
    assert_int_equal(json_integer_value(activity_at(d, "clients", 0, "connections")), 0);
    assert_true(json_is_integer(activity_at(d, "partitions", 0, "written_bytes_per_second")));
    json_decref(d);

    flotilla_kill(s.f, BROKER(flotilla_partition_leader(s.f, "orders", 0)), SIM_CRASH_LOSES_CACHE);
    flotilla_run(s.f, sim_random(sim, 10000));
    d = operator_reads(&s.o, "topic describe --clients orders -o json");
    assert_true(json_is_null(activity_at(d, "partitions", 0, "written_bytes_per_second")));
    json_decref(d);
    story_end(&s);
}

TEST(a_departed_client_is_counted_exactly_and_a_dead_broker_is_unknown)
{
    sim_for_seeds(1, 4, count_exactly, NULL);
}

static void keep_doing(struct story *s, void (*step)(struct story *s), uint64_t duration_ms)
{
    uint64_t until_ms = sim_now_ms(flotilla_sim(s->f)) + duration_ms;
    for (; sim_now_ms(flotilla_sim(s->f)) < until_ms; s->steps++) step(s);
}

static void assert_no_finding(struct story *s)
{
    json_t *status = operator_status(&s->o), *findings = json_object_get(status, "findings");
    assert_true(json_is_array(findings));
    if (json_array_size(findings) > 0) fail_msg("C3: %s", json_dumps(findings, 0));
    json_decref(status);
}

static void follow_remedy(struct story *s, enum problem_code code)
{
    WANT(s->f, operator_sees(&s->o, code));
    json_t *status = operator_status(&s->o), *arguments;
    char line[512] = "";
    assert_true(json_is_true(json_object_get(status, "is_healthy")));
    assert_int_equal(json_unpack(status, "{s:[{s:[{s:o}]}!]}", "findings", "remedies", "arguments",
                                 &arguments),
                     0);
    for (size_t i = 1; i < json_array_size(arguments); i++)
        snprintf(line + strlen(line), sizeof line - strlen(line), " %s",
                 json_string_value(json_array_get(arguments, i)));
    RUN(s, "%s", line + 1);
    json_decref(status);
}

static void write_evenly(struct story *s)
{
    produce(s, (int32_t)(s->steps % PARTITIONS), 100000);
    flotilla_run(s->f, 400);
}

static void write_one_key(struct story *s)
{
    produce(s, 1, 100000);
    flotilla_run(s->f, 1000);
}

static void write_little(struct story *s)
{
    produce(s, 0, 1500);
    flotilla_run(s->f, 100);
}

static void read_again(struct story *s)
{
    fetch(s, 0);
    flotilla_run(s->f, 200);
}

TEST(only_a_lasting_and_heavy_skew_makes_a_partition_hot)
{
    struct story s;
    story_begin(&s, 1);
    keep_doing(&s, write_little, 70000);
    for (int i = 0; i < 25; i++) produce(&s, 2, VALUE_BYTES_MAX);
    for (int i = 0; i < 14; i++) {
        keep_doing(&s, i < 5 ? write_little : write_evenly, 10000);
        assert_no_finding(&s);
    }
    keep_doing(&s, write_one_key, 90000);
    follow_remedy(&s, FINDING_PARTITION_HOT);
    flotilla_run(s.f, 50000);
    assert_no_finding(&s);
    story_end(&s);
}

TEST(the_suggested_quota_ends_the_flood_of_a_looping_reader)
{
    struct story s;
    story_begin(&s, 2);
    produce(&s, 0, VALUE_BYTES_MAX);
    keep_doing(&s, read_again, 30000);
    follow_remedy(&s, FINDING_CLIENT_FLOODING);
    keep_doing(&s, read_again, 40000);
    assert_false(operator_sees(&s.o, FINDING_CLIENT_FLOODING));
    story_end(&s);
}

TEST(the_suggested_commands_end_throttling_and_denials)
{
    struct story s;
    story_begin(&s, 3);
    RUN(&s, "quota set --default-client-id producer_byte_rate=8500");
    keep_doing(&s, write_little, 60000);
    follow_remedy(&s, FINDING_CLIENT_THROTTLED);
    keep_doing(&s, write_little, 20000);
    assert_no_finding(&s);

    RUN(&s, "acl add User:* --operation describe --topic orders");
    RUN(&s, "acl delete User:* --operation all --topic orders");
    RUN(&s, "acl add User:* --deny --operation write --topic ord --prefixed");
    for (int obstacle = 0; obstacle < 2; obstacle++) {
        keep_doing(&s, write_little, 15000);
        follow_remedy(&s, FINDING_CLIENT_REFUSED);
    }
    s.written_bytes = 0;
    keep_doing(&s, write_little, 5000);
    assert_true(s.written_bytes > 0);
    assert_no_finding(&s);
    story_end(&s);
}

static bool lists(struct story *s, const char *words)
{
    json_t *listed = operator_reads(&s->o, "cluster connections --clients -o json");
    char *text = json_dumps(listed, 0);
    bool has_words = strstr(text, words) != NULL;
    free(text);
    json_decref(listed);
    return has_words;
}

TEST(a_listing_hides_the_topics_that_its_caller_may_not_describe)
{
    struct story s;
    story_begin(&s, 4);
    write_little(&s);
    RUN(&s, "acl add User:* --deny --operation write --topic orders");
    keep_doing(&s, write_little, 2000);
    assert_true(lists(&s, "\"topic\": \"orders\"") && lists(&s, "denied Write on topic orders"));
    RUN(&s, "acl add User:* --deny --operation describe --topic orders");
    flotilla_run(s.f, 2000);
    assert_false(lists(&s, "orders"));
    json_t *described = operator_reads(&s.o, "topic describe --clients orders -o json");
    assert_null(json_object_get(described, "activity"));
    json_decref(described);
    story_end(&s);
}

static int16_t turn_limit_off(struct story *s, const char *group)
{
    struct incremental_alter_configs_config change = { .name = slice_of_text(GROUP_LAG_LIMIT),
                                                       .value = slice_of_text("-1") };
    struct incremental_alter_configs_resource resource = { CONFIG_RESOURCE_GROUP,
                                                           slice_of_text(group),
                                                           { .at = &change, .n = 1 } };
    struct incremental_alter_configs_request q = { .resources = { .at = &resource, .n = 1 } };
    struct incremental_alter_configs_response r;
    struct blocking_call c;
    struct arena arena;
    arena_init(&arena, MIB(1));
    incremental_alter_configs_request_encode(blocking_call_begin(&c, s->k, 1,
                                                                 API_INCREMENTAL_ALTER_CONFIGS, 1),
                                             1, &q);
    assert_true(blocking_call_run(&c, &arena));
    incremental_alter_configs_response_decode(&c.body, 1, &arena, &r);
    int16_t code = r.responses.at[0].error_code;
    arena_close(&arena);
    return code;
}

TEST(the_settings_of_a_prefix_need_the_permission_on_each_of_its_groups)
{
    struct story s;
    story_begin(&s, 6);
    RUN(&s, "acl add User:* --operation all --group shop- --prefixed");
    RUN(&s, "acl add User:* --deny --operation all --group shop-billing");
    assert_int_equal(turn_limit_off(&s, "shop-web-*"), KAFKA_NONE);
    assert_int_equal(turn_limit_off(&s, "shop-*"), KAFKA_GROUP_AUTHORIZATION_FAILED);
    story_end(&s);
}

static int64_t listed_errors(struct story *s, const char *cause)
{
    json_t *listed = operator_reads(&s->o, "cluster connections --clients -o json");
    const json_t *clients = json_object_get(listed, "clients");
    int64_t count = 0;
    for (size_t i = 0; i < json_array_size(clients); i++) {
        const json_t *errors = json_object_get(json_array_get(clients, i), "errors");
        for (size_t j = 0; j < json_array_size(errors); j++) {
            const json_t *e = json_array_get(errors, j);
            if (strcmp(json_string_value(json_object_get(e, "cause")), cause) == 0)
                count += json_integer_value(json_object_get(e, "count"));
        }
    }
    json_decref(listed);
    return count;
}

static void write_too_much(struct story *s)
{
    produce(s, (int32_t)(s->steps % PARTITIONS), 5000);
    flotilla_run(s->f, 1000);
}

static void read_beyond_the_end(struct story *s)
{
    struct arena arena;
    struct fetch_partition_result result;
    arena_init(&arena, MIB(1));
    assert_int_equal(blocking_fetch(s->k, "orders", 0, 1000000, &arena, &result),
                     KAFKA_OFFSET_OUT_OF_RANGE);
    arena_close(&arena);
    flotilla_run(s->f, 1000);
}

/* NULL asks for all topics. */
static void ask_metadata(struct story *s, const char *topic, uint64_t pause_ms)
{
    struct metadata_topic wanted = { .name = slice_of_text(topic) };
    struct metadata_request q = {
        .topics = { .at = &wanted, .n = topic != NULL, .is_null = topic == NULL }
    };
    struct blocking_call c;
    struct arena arena;
    arena_init(&arena, MIB(1));
    blocking_call_begin(&c, s->k, 1, API_METADATA, 8);
    metadata_request_encode(blocking_call_as_consumer(&c), 8, &q);
    assert_true(blocking_call_run(&c, &arena));
    arena_close(&arena);
    flotilla_run(s->f, pause_ms);
}

static void ask_often_for_a_typo(struct story *s)
{
    ask_metadata(s, "ordres", 5000);
}

static void ask_rarely_for_a_typo(struct story *s)
{
    ask_metadata(s, "ordres", 120000);
}

static void ask_for_a_topic_without_a_leader(struct story *s)
{
    ask_metadata(s, "orders", 5000);
}

static void expect_in_status(struct story *s, const char *words)
{
    RUN(s, "cluster status");
    if (strstr(s->o.output, words) == NULL) fail_msg("C3: no '%s' in:\n%s", words, s->o.output);
}

TEST(an_error_is_a_finding_once_one_client_has_kept_getting_it_for_minutes)
{
    struct story s;
    story_begin(&s, 7);
    RUN(&s, "acl add User:* --operation describe --topic ordres");
    keep_doing(&s, ask_rarely_for_a_typo, 480000);
    assert_no_finding(&s);
    keep_doing(&s, ask_rarely_for_a_typo, 480000);
    expect_in_status(&s, "was rejected with UNKNOWN_TOPIC_OR_PARTITION on topic ordres");
    flotilla_run(s.f, 300000);
    assert_no_finding(&s);
    keep_doing(&s, ask_often_for_a_typo, 150000);
    assert_no_finding(&s);
    keep_doing(&s, ask_often_for_a_typo, 60000);
    expect_in_status(&s, "was rejected with UNKNOWN_TOPIC_OR_PARTITION on topic ordres");
    flotilla_run(s.f, 70000);
    assert_no_finding(&s);
    story_end(&s);
}

TEST(a_client_that_has_listed_all_topics_is_still_listed_for_a_misspelled_one)
{
    struct story s;
    story_begin(&s, 7);
    RUN(&s, "acl add User:* --operation describe --topic ordres");
    ask_metadata(&s, NULL, 0);
    keep_doing(&s, ask_often_for_a_typo, 240000);
    expect_in_status(&s, "UNKNOWN_TOPIC_OR_PARTITION on topic ordres");
    story_end(&s);
}

TEST(a_pattern_subscriber_that_still_asks_for_a_deleted_topic_is_no_finding)
{
    struct story s;
    story_begin(&s, 7);
    RUN(&s, "acl add User:* --operation describe --topic ordres");
    RUN(&s, "topic create ordres --wait");
    RUN(&s, "topic delete ordres --wait");
    ask_metadata(&s, NULL, 0);
    keep_doing(&s, ask_often_for_a_typo, 240000);
    assert_true(listed_errors(&s, "UNKNOWN_TOPIC_OR_PARTITION") > 40);
    assert_no_finding(&s);
    story_end(&s);
}

TEST(a_producer_with_an_incompatible_schema_is_listed)
{
    const char *target = "/subjects/orders-value/versions";
    struct story s;
    story_begin(&s, 10);
    struct registry_client *c = registry_client_new(s.f);
    RUN(&s, "acl add User:* --operation all --topic *");
    assert_int_equal(
        registry_client_ask(c, 1, "POST", target, "{\"schema\": \"family=a\"}")->status, 200);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(
            registry_client_ask(c, 1, "POST", target, "{\"schema\": \"family=b\"}")->status, 409);
        flotilla_run(s.f, 5000);
    }
    expect_in_status(&s, "on topic orders: its schema is incompatible");
    registry_client_free(c);
    story_end(&s);
}

TEST(a_client_of_the_registry_is_listed_for_an_unregistered_schema_but_not_for_browsing)
{
    struct story s;
    story_begin(&s, 10);
    struct registry_client *c = registry_client_new(s.f);
    RUN(&s, "acl add User:* --operation all --topic *");
    for (int i = 0; i < 25; i++) {
        assert_int_equal(registry_client_ask(c, 1, "GET", "/config/stock-value", NULL)->status,
                         404);
        assert_int_equal(
            registry_client_ask(c, 1, "GET", "/subjects/stock-key/versions/latest", NULL)->status,
            404);
        assert_int_equal(registry_client_ask(c, 1, "POST", "/subjects/orders-value",
                                             "{\"schema\": \"\\\"int\\\"\"}")
                             ->status,
                         404);
        flotilla_run(s.f, 10000);
    }
    expect_in_status(
        &s, "(client id flotilla-http) was rejected with registry error 40401 on topic orders");
    expect_in_status(&s, "remedy  register the schema");
    assert_null(strstr(s.o.output, "stock"));
    registry_client_free(c);
    story_end(&s);
}

TEST(no_client_is_blamed_for_the_errors_of_an_outage)
{
    struct story s;
    story_begin(&s, 8);
    flotilla_kill(s.f, BROKER(2), SIM_KILL);
    keep_doing(&s, ask_for_a_topic_without_a_leader, 240000);
    assert_true(listed_errors(&s, "LEADER_NOT_AVAILABLE") > 36);
    assert_no_finding(&s);
    story_end(&s);
}

static void write_to_one_partition(struct story *s)
{
    produce(s, 1, 10);
    flotilla_run(s->f, 20000);
    assert_no_finding(s);
}

TEST(only_a_topic_whose_partitions_are_all_silent_beyond_its_limit_is_listed)
{
    struct story s;
    story_begin(&s, 9);
    RUN(&s, "topic config orders --set flotilla.silence.limit.ms=1m");
    flotilla_run(s.f, 90000);
    WANT(s.f, operator_sees(&s.o, FINDING_TOPIC_SILENT)); /* its producer never started */
    produce(&s, 0, 10);
    keep_doing(&s, write_to_one_partition, 150000);
    flotilla_run(s.f, 60000);
    WANT(s.f, operator_sees(&s.o, FINDING_TOPIC_SILENT));
    expect_in_status(&s, "topic orders has had no write for ");
    for (int n = 0; n <= 3; n++) {
        flotilla_stop(s.f, n == 0 ? CONTROLLER(1) : BROKER(n));
        flotilla_start(s.f, n == 0 ? CONTROLLER(1) : BROKER(n));
    }
    flotilla_settle(s.f, 30000);
    flotilla_run(s.f, 5000);
    WANT(s.f, operator_sees(&s.o, FINDING_TOPIC_SILENT));
    write_to_one_partition(&s);
    story_end(&s);
}

TEST(each_error_is_counted_once_and_only_repeated_rejections_are_a_finding)
{
    struct story s;
    story_begin(&s, 5);
    RUN(&s, "topic config orders --set max.message.bytes=2000");
    keep_doing(&s, read_beyond_the_end, 30000);
    assert_true(listed_errors(&s, "OFFSET_OUT_OF_RANGE") > 10);
    assert_no_finding(&s);

    for (s.steps = 0; s.steps < 30; s.steps++) write_too_much(&s);
    assert_int_equal(listed_errors(&s, "MESSAGE_TOO_LARGE"), 30);
    WANT(s.f, operator_sees(&s.o, FINDING_CLIENT_REFUSED));
    flotilla_run(s.f, 70000);
    assert_no_finding(&s);

    RUN(&s, "acl add User:* --deny --operation describe --topic orders");
    flotilla_run(s.f, 2000);
    assert_false(lists(&s, "orders"));
    story_end(&s);
}
