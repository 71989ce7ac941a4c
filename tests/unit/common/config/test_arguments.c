#include "tests/lib/c/test.h"
#include "tests/unit/common/config/load.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/arguments.h"
#include "common/config/option.h"

enum { ARGC_MAX = 300 };

/* argv without the program's name, NULL at the end */
static enum status parse(const char *const *words, struct arguments *out, struct err *err)
{
    char *argv[ARGC_MAX + 1] = { (char *)"flotilla-broker" };
    int argc = 1;
    for (; *words != NULL; words++) argv[argc++] = (char *)*words;
    err->text[0] = '\0';
    return arguments_parse(argc, argv, out, err);
}

#define WORDS(...) ((const char *const[]){ __VA_ARGS__, NULL })

TEST(without_words_the_program_runs)
{
    struct arguments a;
    struct err err;
    const char *const none[] = { NULL };
    assert_int_equal(parse(none, &a, &err), STATUS_OK);
    assert_int_equal(a.action, ARGUMENTS_RUN);
    assert_null(a.config_file);
    assert_int_equal(a.sets_count, 0);
}

TEST(a_value_follows_its_word_or_an_equals_sign)
{
    struct arguments a;
    struct err err;
    assert_int_equal(parse(WORDS("--config", "f.yaml", "--set=rack=a=b", "--set", "--x=1"), &a,
                           &err),
                     STATUS_OK);
    assert_string_equal(a.config_file, "f.yaml");
    assert_int_equal(a.sets_count, 2);
    assert_string_equal(a.sets[0], "rack=a=b");
    assert_string_equal(a.sets[1], "--x=1");
    assert_int_equal(parse(WORDS("--config=f=g.yaml"), &a, &err), STATUS_OK);
    assert_string_equal(a.config_file, "f=g.yaml");
}

TEST(help_wins_over_version_over_everything_else)
{
    struct arguments a;
    struct err err;
    assert_int_equal(parse(WORDS("--help", "--version", "--check-config"), &a, &err), STATUS_OK);
    assert_int_equal(a.action, ARGUMENTS_HELP);
    assert_int_equal(parse(WORDS("--print-config", "--version"), &a, &err), STATUS_OK);
    assert_int_equal(a.action, ARGUMENTS_VERSION);
    assert_int_equal(parse(WORDS("--check-config", "--print-config"), &a, &err), STATUS_OK);
    assert_int_equal(a.action, ARGUMENTS_PRINT_CONFIG);
    assert_int_equal(parse(WORDS("-h"), &a, &err), STATUS_OK);
    assert_int_equal(a.action, ARGUMENTS_HELP);
}

TEST(what_is_not_understood_is_refused)
{
    static const struct {
        const char *words[3], *expected;
    } cases[] = {
        { { "--confg", "x" }, "--confg: unknown option; see --help" },
        { { "config.yaml" },
          "config.yaml: unexpected argument (a configuration file is given "
          "with --config FILE); see --help" },
        { { "" },
          ": unexpected argument (a configuration file is given with --config FILE); "
          "see --help" },
        { { "--config" }, "--config: needs a value; see --help" },
        { { "--config=" }, "--config: needs a file name; see --help" },
        { { "--config=a", "--config=b" }, "--config: given twice; see --help" },
        { { "--set" }, "--set: needs a value; see --help" },
        { { "--version=2" }, "--version: takes no value; see --help" },
        { { "--" }, "--: unknown option; see --help" },
        { { "--conf\x1b" }, "--conf\\x1b: unknown option; see --help" },
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct arguments a;
        struct err err;
        assert_int_equal(parse(cases[i].words, &a, &err), STATUS_INVALID);
        assert_string_equal(err.text, cases[i].expected);
    }
}

TEST(the_sets_have_an_end)
{
    const char *words[ARGUMENTS_SETS_MAX + 2] = { NULL };
    struct arguments a;
    struct err err;
    for (size_t i = 0; i < ARGUMENTS_SETS_MAX; i++) words[i] = "--set=a=b";
    assert_int_equal(parse(words, &a, &err), STATUS_OK);
    words[ARGUMENTS_SETS_MAX] = "--set=a=b";
    assert_int_equal(parse(words, &a, &err), STATUS_INVALID);
    assert_string_equal(err.text,
                        "--set: given too many times; use a configuration file; see --help");
}

TEST(help_names_every_option_of_its_program_and_none_of_the_other)
{
    for (int program = 0; program < CONFIG_PROGRAMS; program++) {
        char *help = arguments_help(program);
        for (size_t i = 0; i < config_options_count; i++) {
            const struct config_option *o = &config_options[i];
            char line[80];
            snprintf(line, sizeof line, "\n  %s%s", o->key,
                     o->preset == NULL && o->preset_help == NULL ? "\n" : "");
            const char *at = strstr(help, line);
            bool whole = at != NULL && strchr(" \n", at[strlen(line)]) != NULL;
            bool is_in_both = config_option_find(!program, o->key) != NULL;
            if (config_option_is_of(o, program))
                assert_true(whole || line[strlen(line) - 1] == '\n');
            else if (!is_in_both)
                assert_false(whole);
        }
        for (const char *line = help; *line != '\0';) {
            const char *end = strchr(line, '\n');
            assert_in_range(end - line, 0, 120);
            line = end + 1;
        }
        free(help);
    }
}
