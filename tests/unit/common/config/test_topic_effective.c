#include "common/config/internal_topic.h"
#include "common/config/topic_effective.h"
#include "tests/lib/c/test.h"

static void expect(const char *name, const char *inherited, struct topic_traits topic,
                   const char *in_force)
{
    struct topic_value value;
    bool differs =
        topic_effective_value(topic_option_find(slice_of_text(name)), inherited, topic, &value);
    assert_string_equal(differs ? value.text : inherited, in_force);
    assert_int_equal(differs, strcmp(inherited, in_force) != 0);
}

TEST(min_insync_replicas_lies_between_the_majority_and_all_voters)
{
    static const char *const of_one[] = { "1", "1", "2", "2", "3", "3" };
    static const char *const of_four[] = { "4", "1", "2", "3", "4", "4" };
    for (int32_t n = 0; n <= 5; n++) {
        expect("min.insync.replicas", "1", (struct topic_traits){ .voters = n }, of_one[n]);
        expect("min.insync.replicas", "4", (struct topic_traits){ .voters = n }, of_four[n]);
    }
}

TEST(an_internal_topic_does_not_inherit_tiering)
{
    struct topic_traits topic = { .voters = 3 };
    expect("remote.storage.enable", "true", topic, "true");
    topic.topic_id = internal_topic_id(slice_of_text(CONSUMER_OFFSETS_TOPIC), topic.topic_id);
    expect("remote.storage.enable", "true", topic, "false");
}
