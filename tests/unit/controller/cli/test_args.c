#include <stdio.h>
#include <string.h>

#include "controller/cli/arguments/args.h"
#include "controller/cli/cli_main.h"
#include "tests/lib/c/test.h"

static enum status parse(const char *const *words, struct args *out, struct err *err)
{
    char *argv[300] = { (char *)"flotilla" };
    int argc = 1;
    while (*words != NULL) argv[argc++] = (char *)*words++;
    err->text[0] = '\0';
    return args_parse(command_groups, argc, argv, out, err);
}

#define PARSE(out, err, ...) parse((const char *const[]){ __VA_ARGS__, NULL }, out, err)

TEST(a_command_is_found_by_its_words)
{
    struct args a;
    struct err err;
    assert_int_equal(PARSE(&a, &err, "topic", "create", "orders"), STATUS_OK);
    assert_int_equal(a.action, ARGS_RUN);
    assert_string_equal(a.command->name, "create");
    assert_string_equal(args_positional(&a, 0), "orders");
    assert_null(args_positional(&a, 1));
    assert_int_equal(PARSE(&a, &err, "produce", "orders"), STATUS_OK);
    assert_null(a.command->group);
    assert_string_equal(a.command->name, "produce");
}

TEST(options_may_stand_anywhere_and_in_every_form)
{
    struct args a;
    struct err err;
    assert_int_equal(PARSE(&a, &err, "-o", "json", "topic", "create", "--partitions=6", "orders",
                           "-r3", "--config", "a=b", "--wait", "--config=c=d", "-t", "90s"),
                     STATUS_OK);
    assert_string_equal(args_text(&a, "output", "table"), "json");
    assert_int_equal(args_number(&a, "partitions", -1), 6);
    assert_int_equal(args_number(&a, "replication", -1), 3);
    assert_string_equal(args_repeated(&a, "config", 0), "a=b");
    assert_string_equal(args_repeated(&a, "config", 1), "c=d");
    assert_null(args_repeated(&a, "config", 2));
    assert_true(args_has(&a, "wait"));
    assert_false(args_has(&a, "if-not-exists"));
    assert_int_equal(args_number(&a, "timeout", 0), 90000);
    assert_string_equal(args_positional(&a, 0), "orders");
}

TEST(a_value_may_begin_with_a_dash_and_two_dashes_end_the_options)
{
    struct args a;
    struct err err;
    assert_int_equal(PARSE(&a, &err, "consume", "orders", "--from", "-10"), STATUS_OK);
    assert_string_equal(args_text(&a, "from", NULL), "-10");
    assert_int_equal(PARSE(&a, &err, "consume", "--", "--orders"), STATUS_OK);
    assert_string_equal(args_positional(&a, 0), "--orders");
}

TEST(times_have_units)
{
    static const struct {
        const char *text;
        int64_t ms;
    } rows[] = { { "1ms", 1 },      { "30s", 30000 },  { "5m", 300000 },
                 { "1h", 3600000 }, { "05m", 300000 }, { "1.5 s", 1500 } };
    struct args a;
    struct err err;
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        assert_int_equal(PARSE(&a, &err, "topic", "list", "--timeout", rows[i].text), STATUS_OK);
        assert_int_equal(args_number(&a, "timeout", 0), rows[i].ms);
    }
    static const char *const wrong[] = { "30", "s", "0s", "-1s", "1.5ms", "25h", "2d", "" };
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        assert_int_equal(PARSE(&a, &err, "topic", "list", "--timeout", wrong[i]), STATUS_INVALID);
}

TEST(help_is_of_what_was_named)
{
    struct args a;
    struct err err;
    assert_int_equal(PARSE(&a, &err, "--help"), STATUS_OK);
    assert_int_equal(a.action, ARGS_HELP);
    assert_null(a.group);
    assert_int_equal(PARSE(&a, &err, "topic", "-h"), STATUS_OK);
    assert_int_equal(a.action, ARGS_HELP);
    assert_string_equal(a.group->name, "topic");
    assert_null(a.command);
    assert_int_equal(PARSE(&a, &err, "help", "topic", "create"), STATUS_OK);
    assert_int_equal(a.action, ARGS_HELP);
    assert_string_equal(a.command->name, "create");
    assert_int_equal(PARSE(&a, &err, "--version"), STATUS_OK);
    assert_int_equal(a.action, ARGS_VERSION);
}

TEST(what_is_not_understood_is_said_in_one_sentence)
{
    static const struct {
        const char *words[6];
        const char *says;
    } rows[] = {
        { { "topc" }, "unknown command 'topc'; did you mean 'topic'? (see: flotilla --help)" },
        { { "topic", "creat" },
          "unknown command 'creat'; did you mean 'create'? (see: flotilla topic --help)" },
        { { "topic", "dev" },
          "unknown command 'dev'; did you mean 'flotilla dev'? (see: flotilla topic --help)" },
        { { "xyzzy" }, "unknown command 'xyzzy' (see: flotilla --help)" },
        { { "topic" }, "missing subcommand after 'topic' (see: flotilla topic --help)" },
        { { "topic", "create" },
          "missing argument: expected TOPIC... (see: flotilla topic create "
          "--help)" },
        { { "group", "list", "orders" },
          "unexpected argument 'orders' (see: flotilla group list --help)" },
        { { "topic", "create", "t", "--partition", "3" },
          "unknown option --partition; did you mean --partitions? (see: flotilla topic create --help)" },
        { { "topic", "create", "t", "--xyzzy=3" },
          "unknown option --xyzzy (see: flotilla topic create --help)" },
        { { "topic", "create", "t", "-x" },
          "unknown option -x (see: flotilla topic create --help)" },
        { { "topic", "create", "t", "--partitions" },
          "--partitions needs a value (see: flotilla topic create --help)" },
        { { "topic", "create", "t", "--partitions", "six" },
          "--partitions: 'six' is not a whole number (see: flotilla topic create --help)" },
        { { "topic", "create", "t", "--partitions", "0" },
          "--partitions: 0 is not in the range 1 to 10000 (see: flotilla topic create --help)" },
        { { "topic", "create", "t", "--wait=yes" },
          "--wait takes no value (see: flotilla topic create --help)" },
        { { "produce", "t", "-p1", "-p2" },
          "--partition is given twice (see: flotilla produce --help)" },
        { { "topic", "list", "-o", "tab" },
          "--output: 'tab' is not one of table|json (see: flotilla topic list --help)" },
        { { NULL }, "missing command (see: flotilla --help)" },
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct args a;
        struct err err;
        assert_int_equal(parse(rows[i].words, &a, &err), STATUS_INVALID);
        assert_string_equal(err.text, rows[i].says);
    }
}

TEST(words_have_an_end)
{
    char *argv[ARGS_OPTIONS_MAX + 8] = { (char *)"flotilla", (char *)"topic", (char *)"create",
                                         (char *)"t" };
    struct args a;
    struct err err;
    int argc = 4;
    while (argc < ARGS_OPTIONS_MAX + 4) argv[argc++] = (char *)"--config=a=b";
    assert_int_equal(args_parse(command_groups, argc, argv, &a, &err), STATUS_OK);
    argv[argc++] = (char *)"--config=a=b";
    assert_int_equal(args_parse(command_groups, argc, argv, &a, &err), STATUS_INVALID);
}
