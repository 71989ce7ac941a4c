#include <string.h>

#include "common/base/feature_level.h"
#include "controller/cli/views/missed_topic_view.h"
#include "tests/lib/c/test.h"

static bool advises(struct uuid namesake_id, int32_t leader, const char *words)
{
    char line[512];
    struct cluster_status_missed_topic missed = { .topic = slice_of_text("orders"),
                                                  .topic_id = { { 1 } } };
    struct cluster_status_partition namesake = { .topic = missed.topic,
                                                 .topic_id = namesake_id,
                                                 .leader_broker_id = leader };
    const struct cluster_status_response s = { .feature_level = FEATURE_LEVEL_4,
                                               .missed_topics = { .at = &missed, .n = 1 },
                                               .partitions = { .at = &namesake, .n = 1 } };
    assert_false(missed_topic_view_is_clear(&s, line, sizeof line));
    return strstr(line, words) != NULL;
}

TEST(a_missed_topic_gets_another_name_only_if_a_working_topic_has_taken_its_own)
{
    const struct uuid same = { { 1 } }, other = { { 2 } };
    assert_true(advises(other, 1, "adopt orders-recovered --id "));
    assert_true(advises(other, 1, " --force"));
    assert_true(advises(other, -1, "adopt orders --id "));
    assert_true(advises(same, 1, "adopt orders --id "));
}
