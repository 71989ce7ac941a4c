#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "common/config/topic_role.h"
#include "tests/lib/c/test.h"

#define CREATED SQS_SETTING_CREATED, "1"
#define RESOLVE(id, ...) resolve(id, (const char *const[]){ __VA_ARGS__, NULL })

static const struct uuid plain;

static struct topic_config resolve(struct uuid topic_id, const char *const *settings)
{
    struct topic_config c = topic_config_default();
    for (; *settings != NULL; settings += 2)
        topic_config_apply(&c, slice_of_text(settings[0]), slice_of_text(settings[1]));
    topic_role_resolve(&c, topic_id, slice_of_text("jobs.fifo"), false);
    return c;
}

/* NOLINTBEGIN(bugprone-suspicious-missing-comma): the names of settings have a shared prefix */
TEST(an_sns_topic_has_append_times_and_is_neither_compacted_nor_a_queue)
{
    struct topic_config c = RESOLVE(plain, SNS_SETTING_CREATED, "1", "cleanup.policy", "compact",
                                    TOPIC_QUEUE_RETENTION, "true", TOPIC_QUEUE_DEDUPLICATE, "true");
    assert_int_equal(c.role.kind, TOPIC_SNS);
    assert_true(c.is_log_append_time && c.is_deleted && c.role.deduplicates);
    assert_false(c.is_compacted || c.has_queue_retention || c.role.is_fifo);
}

TEST(a_topic_is_a_queue_by_its_group_or_its_retention_unless_it_is_a_staging_topic)
{
    assert_int_equal(RESOLVE(plain, TOPIC_QUEUE_PERIOD, "5").role.kind, TOPIC_ORDINARY);
    assert_int_equal(RESOLVE(plain, TOPIC_QUEUE_GROUP, "g").role.kind, TOPIC_QUEUE);
    assert_int_equal(RESOLVE(plain, TOPIC_QUEUE_RETENTION, "true").role.kind, TOPIC_QUEUE);
    struct topic_config staging = RESOLVE(staging_topic_id(plain), CREATED, TOPIC_QUEUE_GROUP, "g");
    assert_int_equal(staging.role.kind, TOPIC_STAGING);
    assert_false(staging.has_queue_retention || staging.queue_group[0] != '\0');
}

TEST(retention_ms_is_the_period_only_of_an_older_sqs_queue_without_the_setting)
{
    const struct {
        struct topic_config config;
        int64_t expiry_ms;
        bool keeps_finished;
    } rows[] = {
        { RESOLVE(plain, CREATED, "retention.ms", "60000"), 60000, false },
        { RESOLVE(plain, CREATED, "retention.ms", "1209600000"), -1, true },
        { RESOLVE(plain, CREATED, "retention.ms", "60000", TOPIC_QUEUE_RETENTION, "true"), -1,
          false },
        { RESOLVE(plain, CREATED, "retention.ms", "60000", TOPIC_QUEUE_PERIOD, "7"), 7, false },
        { RESOLVE(plain, CREATED, "retention.ms", "-1", TOPIC_QUEUE_PERIOD, "7"), 7, false },
        { RESOLVE(plain, TOPIC_QUEUE_RETENTION, "true", TOPIC_QUEUE_PERIOD, "7"), 7, false },
        { RESOLVE(plain, CREATED, TOPIC_QUEUE_PERIOD, "7", "cleanup.policy", ""), -1, false },
        { RESOLVE(plain, "retention.ms", "60000", TOPIC_QUEUE_PERIOD, "7"), 60000, false },
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_int_equal(topic_config_expiry_ms(&rows[i].config), rows[i].expiry_ms);
        assert_int_equal(rows[i].config.role.keeps_finished, rows[i].keeps_finished);
    }
}
/* NOLINTEND(bugprone-suspicious-missing-comma) */
