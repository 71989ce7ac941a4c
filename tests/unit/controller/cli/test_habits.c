/* The translation itself. tests/integration/cli/test_cli_habits.py checks what the lines do. */
#include <regex.h>
#include <stdio.h>
#include <string.h>

#include "controller/cli/arguments/habit_table.h"
#include "controller/cli/arguments/habits.h"
#include "controller/cli/cli_main.h"
#include "tests/lib/c/test.h"

enum { WORDS_MAX = 32 };

static struct translation translate(const char *line, struct arena *a)
{
    struct line_words typed = { .at = arena_array(a, WORDS_MAX, sizeof(char *)) };
    char *rest = NULL;
    for (char *word = strtok_r(arena_printf(a, "flotilla %s", line), " ", &rest); word != NULL;
         word = strtok_r(NULL, " ", &rest))
        typed.at[typed.n++] = word;
    return habits_translate(command_groups, typed, a);
}

static void assert_becomes(const char *line, const char *expected)
{
    struct arena a;
    arena_init(&a, SIZE_MAX / 2);
    struct translation t = translate(line, &a);
    const char *text = t.words.at[1];
    for (int i = 2; i < t.words.n; i++) text = arena_printf(&a, "%s %s", text, t.words.at[i]);
    if (t.error != NULL) fail_msg("%s: %s", line, t.error);
    assert_string_equal(text, expected);
    arena_close(&a);
}

TEST(words_of_other_tools_are_translated)
{
    static const char *const rows[][2] = {
        { "topic create t --replication-factor 3 --format=json",
          "topic create t --replication 3 --output json" },
        { "topics rm a --topic b --no-confirm", "topic delete a b --yes" },
        { "topic purge t", "topic trim t --to end" },
        { "topic purge t --to 5", "topic trim t --to 5" },
        { "topic trim t --to-latest", "topic trim t --to end" },
        { "sub t -F --offset -1 --num 2", "consume t --follow --from -1 --count 2" },
        { "-F file sub t", "consume t --follow --command-config file" },
        { "cluster health", "cluster status --check" },
        { "cluster info", "cluster status" },
        { "cluster logdirs t", "cluster disk t" },
        { "context use p", "profile use p" },
        { "help topics ls", "topic list --help" },
        { "topics --help", "topic --help" },
        { "group seek g t --to 17", "group reset g t --to 17" },
        { "group pending --group g --topic t", "group pending g t" },
        { "groups info -- -g", "group describe -- -g" },
        { "pub t -k :", "produce t --key :" },
        { "--brokers h:1 partitions reassign t-0 --brokers 1,2",
          "partition reassign t-0 --bootstrap h:1 --brokers 1,2" },
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) assert_becomes(rows[i][0], rows[i][1]);
}

TEST(kcat_and_rpk_lines_get_advice_that_works)
{
    static const char *const rows[][2] = {
        { "-C -b localhost -t orders -J -e", "--bootstrap localhost:9092 " },
        { "-C -b a,b -t orders -J", "--bootstrap a:9092,b:9092 " },
        { "-C -b a:1 -t orders -J", "--bootstrap a:1 " },
        { "-C -t av -s value=avro -r http://h", "--registry URL" },
        { "topic consume av --use-schema-registry", "--registry URL" },
    };
    struct arena a;
    arena_init(&a, SIZE_MAX / 2);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *error = translate(rows[i][0], &a).error;
        if (error == NULL || strstr(error, rows[i][1]) == NULL)
            fail_msg("%s: %s", rows[i][0], error != NULL ? error : "no error");
    }
    arena_close(&a);
    assert_becomes("topic consume t --offset @-1h:end", "consume t --from -1h");
}

TEST(own_options_are_left_alone)
{
    static const char *const lines[] = {
        "consume t -t 5m -o json -c h:1 -f -1h -k :",
        "consume t -t 1.5min --format %v",
        "produce t -k : --fixed-key -C",
        "topic create t -c 1@h:1",
        "consume -n 1 -c 1 -h",
        "dlq replay g --topic t --offset 5",
        "topic list --replicas 3",
        "complete -- topics --list -t orders",
        "-t 5s --help",
        "-t 5s version",
    };
    for (size_t i = 0; i < sizeof lines / sizeof *lines; i++) assert_becomes(lines[i], lines[i]);
}

TEST(a_list_cannot_grow_a_line_without_bound)
{
    struct arena a;
    char topics[2 * LINE_PARTS_MAX + 1] = "";
    arena_init(&a, SIZE_MAX / 2);
    for (size_t i = 0; i + 1 < sizeof topics; i++) topics[i] = "t,"[i % 2];
    const char *line = arena_printf(&a, "group seek g --to end --topics %s", topics);
    assert_string_equal(translate(line, &a).error, "too many options or arguments");
    arena_close(&a);
}

/* A row's pattern is compiled, and its commands are looked up, only when a line uses the row. */
TEST(every_row_is_well_formed)
{
    struct arena a;
    arena_init(&a, SIZE_MAX / 2);
    for (const struct habit_option *row = habit_options; row->typed != NULL; row++) {
        regex_t regex;
        assert_int_equal(regcomp(&regex, row->pattern != NULL ? row->pattern : "x", REG_EXTENDED),
                         0);
        for (const char *at = row->meaning; (at = strchr(at, '$')) != NULL; at++) {
            assert_non_null(row->pattern);
            assert_in_range(at[1] - '0', 0, regex.re_nsub < 3 ? regex.re_nsub : 3);
        }
        regfree(&regex);
    }
    for (const struct habit_command *row = habit_commands; row->typed != NULL; row++) {
        struct args args;
        struct translation t = translate(arena_printf(&a, "%s %s --help", row->typed,
                                                      row->action != NULL ? row->action : ""),
                                         &a);
        if (row->command == NULL || row->typed[0] == '\0') continue;
        assert_int_equal(args_parse(command_groups, t.words.n, t.words.at, &args, NULL), STATUS_OK);
        assert_non_null(strstr(row->command, args.command->name));
    }
    arena_close(&a);
}
