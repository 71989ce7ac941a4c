#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <string.h>

#include "common/config/option.h"
#include "common/config/state.h"
#include "common/config/value.h"

static size_t size_of_type(enum config_type type)
{
    switch (type) {
    case CONFIG_BOOL: return sizeof(bool);
    case CONFIG_INT: return sizeof(int32_t);
    case CONFIG_BYTES:
    case CONFIG_DURATION: return sizeof(int64_t);
    case CONFIG_ENUM: return sizeof(int);
    case CONFIG_TEXT: return CONFIG_TEXT_SIZE;
    case CONFIG_ADDRESS: return sizeof(struct config_address);
    case CONFIG_CONTROLLERS: return sizeof(struct config_controllers);
    case CONFIG_NETWORKS: return sizeof(struct config_networks);
    case CONFIG_FLAGS: return sizeof(unsigned);
    case CONFIG_PRINCIPALS: return sizeof(struct config_principals);
    }
    fail();
    return 0;
}

TEST(every_row_fits_its_field)
{
    assert_in_range(config_options_count, 20, CONFIG_OPTIONS_MAX);
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        assert_int_equal(o->size_bytes, size_of_type(o->type));
        assert_true(config_option_is_of(o, CONFIG_BROKER) ||
                    config_option_is_of(o, CONFIG_CONTROLLER));
        assert_true(o->type != CONFIG_TEXT || o->max < CONFIG_TEXT_SIZE);
        assert_true(o->type != CONFIG_INT || (o->min >= INT32_MIN && o->max <= INT32_MAX));
        assert_true(o->type != CONFIG_ENUM || o->names != NULL);
        assert_true(o->min <= o->max);
    }
}

TEST(every_row_can_be_understood_without_the_code)
{
    for (size_t i = 0; i < config_options_count; i++) {
        const struct config_option *o = &config_options[i];
        assert_true(strlen(o->help) > 30);
        assert_int_equal(o->help[strlen(o->help) - 1], '.');
        assert_true(strlen(o->key) < 64);                       /* what did-you-mean looks at */
        bool is_bind = strcmp(o->key, "listeners.*.bind") == 0; /* the one without a default */
        assert_true(is_bind || o->preset != NULL || o->preset_help != NULL);
    }
}

TEST(no_two_fields_of_a_program_share_bytes_and_none_is_without_a_row)
{
    static const size_t sizes[] = { sizeof(struct config_broker),
                                    sizeof(struct config_controller) };
    static uint8_t used[sizeof(struct config_broker) + sizeof(struct config_controller)];
    for (int program = 0; program < CONFIG_PROGRAMS; program++) {
        size_t unused = 0;
        memset(used, 0, sizeof used);
        for (size_t i = 0; i < config_options_count; i++) {
            const struct config_option *o = &config_options[i];
            if (!config_option_is_of(o, program) || config_option_is_of_listener(o)) continue;
            for (size_t at = 0; at < o->size_bytes; at++)
                assert_int_equal(used[(size_t)o->at[program] + at]++, 0);
        }
        for (size_t at = 0; at < sizes[program]; at++) unused += used[at] == 0;
        unused -= sizeof((struct config_security){ 0 }.restart_options); /* a result of reloads */
        size_t listeners = program == CONFIG_BROKER ? sizeof(struct config_listeners) : 0;
        assert_in_range(unused, listeners, listeners + 64); /* the rest is padding */
    }
}

TEST(a_key_is_found_in_its_own_program_only)
{
    assert_non_null(config_option_find(CONFIG_BROKER, "rack"));
    assert_null(config_option_find(CONFIG_CONTROLLER, "rack"));
    assert_non_null(config_option_find(CONFIG_CONTROLLER, "listen"));
    assert_null(config_option_find(CONFIG_BROKER, "listen"));
    assert_ptr_not_equal(config_option_find(CONFIG_BROKER, "data"),
                         config_option_find(CONFIG_CONTROLLER, "data"));
    assert_non_null(config_option_find(CONFIG_BROKER, "listeners.any-name.bind"));
    assert_null(config_option_find(CONFIG_BROKER, "listeners.a.b.bind"));
    assert_null(config_option_find(CONFIG_BROKER, "listeners..bind"));
    assert_null(config_option_find(CONFIG_BROKER, "listeners.a.bin"));
    assert_null(config_option_find(CONFIG_BROKER, "listeners.a.bindx"));
    assert_null(config_option_find(CONFIG_BROKER, ""));
    assert_null(config_option_find(CONFIG_BROKER, "log"));
}

TEST(sections_are_the_true_beginnings_of_keys)
{
    static const char *const yes[] = { "log",       "log.retention", "log.retention.check",
                                       "listeners", "listeners.x",   "auto.create" };
    static const char *const no[] = {
        "", ".", "lo", "log.", "log.retention.ms", "listeners.x.bind", "listeners.", "rack", "logs"
    };
    for (size_t i = 0; i < sizeof yes / sizeof yes[0]; i++)
        assert_true(config_option_is_section(CONFIG_BROKER, yes[i]));
    for (size_t i = 0; i < sizeof no / sizeof no[0]; i++)
        assert_false(config_option_is_section(CONFIG_BROKER, no[i]));
    assert_false(config_option_is_section(CONFIG_CONTROLLER, "listeners"));
}

TEST(a_guess_is_made_only_when_it_is_near)
{
    static const char *const near[][2] = {
        { "node.id", "node_id" },
        { "NodeId", "node_id" },
        { "rakc", "rack" },
        { "retention.ms", "log.retention.ms" },
        { "segment_bytes", "log.segment.bytes" },
        { "bind", "listeners.<name>.bind" },
        { "listeners.ext.advertise", "listeners.ext.advertised" },
        { "auto_create_topics_enable", "auto.create.topics.enable" },
    };
    static const char *const far[] = { "", "x", "zookeeper.connect", "....",
                                       "a-key-that-is-longer-than-any-key-of-ours-can-ever-become-"
                                       "and-so-is-not-even-looked-at" };
    char out[CONFIG_KEY_SIZE];
    for (size_t i = 0; i < sizeof near / sizeof near[0]; i++) {
        assert_true(config_option_suggest(CONFIG_BROKER, near[i][0], out, sizeof out));
        assert_string_equal(out, near[i][1]);
    }
    for (size_t i = 0; i < sizeof far / sizeof far[0]; i++)
        assert_false(config_option_suggest(CONFIG_BROKER, far[i], out, sizeof out));
}
