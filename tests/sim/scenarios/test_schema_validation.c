/* Validation at Produce. Its invariants are that a validated topic stores no record with a foreign
 * id, and that an id whose registration was acknowledged is never called invalid. */
#include "tests/lib/c/test.h"

#include "common/config/staging_topic.h"
#include "proto/gen/produce.h"
#include "tests/sim/cluster/schema_story.h"

enum { PRODUCE_VERSION = 12 };

static int32_t own_id, foreign_id;

static void begin_validating(uint64_t seed, int nodes)
{
    arena_init(&arena, SIZE_MAX);
    t.target = served_cluster_start(
        flotilla_new(seed, &(struct flotilla_opts){ .controllers = nodes, .brokers = nodes }));
    allow_any_change(TARGET);
    own_id = must_register(TARGET, "t-value", "own");
    foreign_id = must_register(TARGET, "t-key", "foreign");
    create_configured(TARGET, "t", validated);
}

static int end_validating(void **state)
{
    if (t.target.f != NULL) served_cluster_free(TARGET);
    t.target.f = NULL;
    arena_close(&arena);
    return 0;
}

static struct sim_process *process_of(int node)
{
    return flotilla_process(t.target.f, node);
}

static void delay_metadata(int controller, int broker, uint64_t us)
{
    sim_link_delay(process_of(CONTROLLER(controller)), process_of(BROKER(broker)), SIM_ONE_WAY,
                   (struct sim_range){ us, us });
}

/* Two batches for one partition, so that the second is in line while the first waits. */
static const struct produce_partition_result *produce_two(int32_t first_id, unsigned codec,
                                                          int32_t second_id)
{
    struct buf *first = batch_with_id(TARGET, first_id, codec),
               *second = batch_with_id(TARGET, second_id, CODEC_NONE);
    struct piece pieces[] = { { first, buf_slice(first) }, { second, buf_slice(second) } };
    struct produce_partition parts[] = { { .records = records_of(&pieces[0]) },
                                         { .records = records_of(&pieces[1]) } };
    struct produce_topic topic = { .name = slice_of_text("t"),
                                   .partitions = { .at = parts, .n = 2 } };
    struct produce_request q = { .acks = -1,
                                 .timeout_ms = 10000,
                                 .topics = { .at = &topic, .n = 1 } };
    struct produce_response r;
    CALL(TARGET, 1, API_PRODUCE, produce, PRODUCE_VERSION, &q, &r);
    buf_unref(first);
    buf_unref(second);
    return r.topics.at[0].partitions.at;
}

TEST(foreign_id_is_rejected_with_its_subject_and_writes_no_metadata)
{
    begin_validating(1, 1);
    flotilla_run(t.target.f, 5000);
    struct store *store = metadata_group_store(flotilla_controller(t.target.f, 1)->metadata);
    uint64_t applied_index = store_facts(store)->applied_index;
    for (unsigned codec = CODEC_NONE; codec <= CODEC_ZSTD; codec++) {
        const struct produce_partition_result *r = produce_two(foreign_id, codec, own_id);
        assert_int_equal(r[0].error_code, KAFKA_INVALID_RECORD);
        assert_int_equal(r[0].record_errors.n, 1);
        expect_words(r[0].error_message, "id 2, which is not a version of subject t-value");
        expect_words(r[0].record_errors.at[0].message, "subject t-value");
        assert_int_equal(r[1].base_offset, codec);
    }
    assert_int_equal(store_facts(store)->applied_index, applied_index);
}

TEST(batch_with_a_new_id_waits_for_the_metadata_and_is_not_overtaken)
{
    begin_validating(2, 1);
    delay_metadata(1, 1, 300000);
    for (unsigned codec = CODEC_NONE; codec <= CODEC_GZIP; codec++) {
        /* The poll is then on its way back, so the refresh's response comes before the image. */
        must_register(TARGET, "other", TEXT("other%u", codec));
        int32_t id = must_register(TARGET, "t-value", TEXT("new%u", codec));
        const struct produce_partition_result *r = produce_two(id, codec, own_id);
        assert_int_equal(r[0].error_code, 0);
        assert_int_equal(r[1].base_offset, r[0].base_offset + 1);
    }
}

TEST(without_controllers_known_ids_pass_and_unknown_ones_are_retriable)
{
    begin_validating(3, 1);
    flotilla_run(t.target.f, 5000);
    flotilla_kill(t.target.f, CONTROLLER(1), SIM_KILL);
    flotilla_stop(t.target.f, BROKER(1));
    flotilla_start(t.target.f, BROKER(1));
    EVENTUALLY(produce_id(TARGET, "t", own_id) == 0);
    assert_int_equal(produce_one(TARGET, "t"), KAFKA_INVALID_RECORD);
    assert_int_equal(produce_id(TARGET, "t", foreign_id), KAFKA_NOT_ENOUGH_REPLICAS);
    uint64_t before_ms = now_ms();
    const struct produce_partition_result *r = produce_two(foreign_id, CODEC_LZ4, own_id);
    assert_int_equal(r[0].error_code, KAFKA_NOT_ENOUGH_REPLICAS);
    assert_int_equal(r[1].error_code, 0);
    assert_in_range(now_ms() - before_ms, 0, 1000); /* of virtual time: it did not wait again */
    flotilla_stop(t.target.f, BROKER(1));           /* during a refresh */
    flotilla_start_all(t.target.f);
    EVENTUALLY(produce_id(TARGET, "t", foreign_id) == KAFKA_INVALID_RECORD);
}

TEST(deleting_a_version_and_changing_the_settings_reach_the_leader)
{
    begin_validating(4, 1);
    flotilla_run(t.target.f, 5000);
    assert_int_equal(rest(TARGET, "DELETE", "/subjects/t-value", "").http_status, 200);
    EVENTUALLY(produce_id(TARGET, "t", own_id) == KAFKA_INVALID_RECORD);
    assert_int_equal(sysadmin_set(t.target.admin, SYSADMIN_TOPIC, "t", TOPIC_VALUE_VALIDATION,
                                  "false"),
                     0);
    EVENTUALLY(produce_one(TARGET, "t") == 0);
}

TEST(staging_topic_validates_for_its_target)
{
    begin_validating(5, 1);
    create_configured(TARGET, "later", (const char *[]){ STAGING_DELIVER_TO, "t", NULL });
    assert_int_equal(produce_id(TARGET, "later", must_register(TARGET, "later-value", "staged")),
                     KAFKA_INVALID_RECORD);
    assert_int_equal(produce_id(TARGET, "later", own_id), 0);
    await_end(TARGET, "t", 1);
    assert_int_equal(sysadmin_set(t.target.admin, SYSADMIN_TOPIC, "later", TOPIC_VALUE_VALIDATION,
                                  "true"),
                     KAFKA_INVALID_CONFIG);
}

static void create_with_strategy(const char *topic, const char *strategy)
{
    create_configured(TARGET, topic,
                      (const char *[]){ "confluent.value.schema.validation", "true",
                                        TOPIC_VALUE_STRATEGY, strategy, NULL });
}

TEST(record_strategies_tell_a_hyphen_in_a_topic_from_one_in_a_namespace)
{
    static const struct {
        const char *subject, *text, *accepted_by;
    } cases[] = {
        { "shop.Order", "shop Order", "rs" },    { "prod-db.Row", "prod-db Row", "rs" },
        { "e-shop.Refund", "shop Refund", "e" }, { "e-prod-db.Key", "prod-db Key", "e" },
        { "e-eu-shop.Tax", "shop Tax", "" },     { "e-value", "value", "" },
        { "scratch", "shop Draft", "" },
    };
    begin_validating(6, 1);
    create_with_strategy("e", "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy");
    create_with_strategy("r", "RecordNameStrategy");
    create_with_strategy("s", "RecordNameStrategy");
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int32_t id = must_register(TARGET, cases[i].subject, cases[i].text);
        for (const char *topic = "ers"; *topic != '\0'; topic++)
            assert_int_equal(produce_id(TARGET, TEXT("%c", *topic), id),
                             strchr(cases[i].accepted_by, *topic) != NULL ? 0
                                                                          : KAFKA_INVALID_RECORD);
    }
    int32_t id = must_register(TARGET, cases[0].subject, cases[0].text);
    flotilla_run(t.target.f, 5000);
    flotilla_kill(t.target.f, CONTROLLER(1), SIM_KILL);
    flotilla_stop(t.target.f, BROKER(1));
    flotilla_start(t.target.f, BROKER(1));
    EVENTUALLY(produce_id(TARGET, "r", id) == 0 && produce_id(TARGET, "s", id) == 0);
}

TEST(both_names_of_a_setting_must_agree)
{
    static const char name[] = "confluent.value.schema.validation";
    begin_validating(7, 1);
    assert_int_equal(sysadmin_set(t.target.admin, SYSADMIN_TOPIC, "t", name, "false"),
                     KAFKA_INVALID_CONFIG);
    assert_int_equal(sysadmin_set(t.target.admin, SYSADMIN_TOPIC, "t", name, "true"), 0);
}

TEST(topic_whose_subject_is_an_alias_accepts_the_versions_of_its_target)
{
    begin_validating(8, 1);
    assert_int_equal(rest(TARGET, "PUT", "/config/t-value", "{\"alias\":\"shared\"}").http_status,
                     200);
    EVENTUALLY(produce_id(TARGET, "t", own_id) == KAFKA_INVALID_RECORD);
    flotilla_run(t.target.f, 5000);
    assert_int_equal(produce_id(TARGET, "t", must_register(TARGET, "shared", "new")), 0);
    assert_int_equal(rest(TARGET, "DELETE", "/config/t-value", "").http_status, 200);
    assert_int_equal(produce_id(TARGET, "t", own_id), 0);
}

/* ---- under faults ---- */

static int draw(int below)
{
    return (int)sim_random(flotilla_sim(t.target.f), (uint64_t)below);
}

static void inject_fault(void)
{
    int controller = 1 + draw(3), broker = 1 + draw(3),
        node = draw(2) == 0 ? CONTROLLER(controller) : BROKER(2 + draw(2));
    delay_metadata(controller, broker, 1000 * (uint64_t)(1 + draw(400)));
    if (draw(3) == 0)
        sim_reset_streams(process_of(CONTROLLER(controller)), process_of(BROKER(broker)));
    if (draw(3) != 0) return;
    flotilla_kill(t.target.f, node, SIM_CRASH_LOSES_CACHE);
    flotilla_start(t.target.f, node);
}

static void run_with_faults(void *arg, uint64_t seed)
{
    int64_t accepted = 0, in_doubt = 0;
    static const char *const strategies[] = { "TopicNameStrategy", "TopicRecordNameStrategy",
                                              "RecordNameStrategy" };
    static const char *const subjects[] = { "t-value", "t-Event", "Event" };
    begin_validating(seed, 3);
    assert_int_equal(sysadmin_set(t.target.admin, SYSADMIN_TOPIC, "t", TOPIC_VALUE_STRATEGY,
                                  strategies[seed % 3]),
                     0);
    for (int step = 0; step < 40; step++) {
        bool is_own = draw(2) == 0;
        inject_fault();
        int32_t id = try_register(TARGET, subjects[(seed + !is_own) % 3], TEXT("Event %d", step));
        if (id == 0) continue;
        int16_t error = blocking_produce(t.target.client, "t", 0,
                                         batch_with_id(TARGET, id, (unsigned)draw(2)), NULL);
        if (is_own && error == KAFKA_INVALID_RECORD)
            fail_msg("the acknowledged id %d was rejected", id);
        if (!is_own && error == 0) fail_msg("the foreign id %d was accepted", id);
        accepted += error == 0;
        in_doubt += is_own && error != 0;
    }
    int64_t stored;
    EVENTUALLY((stored = blocking_log_end(t.target.client, "t", 0)) >= 0);
    assert_in_range(stored, accepted > 0 ? accepted : 1, accepted + in_doubt);
    end_validating(NULL);
}

TEST(only_own_ids_are_stored_and_none_is_rejected_while_nodes_fail)
{
    sim_for_seeds(1, 3, run_with_faults, NULL);
}

TEST_FIXTURE(NULL, end_validating)
