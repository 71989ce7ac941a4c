/* How a mirror that copies schemas translates Confluent's settings of schema validation. */
#include "common/config/mirror_settings.h"
#include "tests/lib/c/test.h"

static struct source_setting setting(const char *name, const char *value)
{
    return (struct source_setting){ .name = slice_of_text(name), .value = slice_of_text(value) };
}

TEST(validation_is_translated_unless_its_strategy_is_unknown)
{
    const struct source_setting source[] = {
        setting("confluent.key.schema.validation", "true"),
        setting("confluent.key.subject.name.strategy", "com.example.OwnStrategy"),
        setting("confluent.value.schema.validation", "true"),
        setting("confluent.value.subject.name.strategy",
                "io.confluent.kafka.serializers.subject.RecordNameStrategy"),
    };
    struct topic_config copy = topic_config_default();
    struct mirror_settings plan;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    assert_true(mirror_settings_plan(source, 4, &copy,
                                     (struct settings_source){ .copies_schemas = true }, &arena,
                                     &plan));
    for (size_t i = 0; i < plan.copied_n; i++) {
        assert_false(topic_option_has_confluent_name(plan.copied[i].option));
        topic_config_apply(&copy, slice_of_text(plan.copied[i].option->name),
                           slice_of_text(plan.copied[i].value));
    }
    assert_true(copy.validates_values && !copy.validates_keys);
    assert_int_equal(copy.value_strategy, SUBJECT_STRATEGY_RECORD_NAME);
    assert_non_null(strstr(plan.skipped[0], "the copy is not validated"));
    arena_close(&arena);
}
