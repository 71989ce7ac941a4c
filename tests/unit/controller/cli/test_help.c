#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "controller/cli/arguments/args.h"
#include "controller/cli/arguments/help.h"
#include "controller/cli/cli_main.h"
#include "tests/lib/c/test.h"

/* Every command of every group. */
static size_t all_commands(const struct command *out[], size_t max)
{
    size_t n = 0;
    for (const struct command_group *g = command_groups; g->commands != NULL; g++)
        for (const struct command *c = g->commands; c->name != NULL; c++) {
            assert_true(n < max);
            out[n++] = c;
        }
    return n;
}

/* The words of one line of a shell: quotes are kept together, a pipe, a redirection or a comment ends
 * them. Cuts the line. */
static int shell_words(char *line, char *argv[], int max)
{
    int n = 0;
    for (char *at = line; *at != '\0' && n < max;) {
        at += strspn(at, " ");
        if (*at == '|' || *at == '<' || *at == '>' || *at == '#' || *at == '\0') break;
        argv[n++] = at;
        at += strcspn(at, " ");
        if (*at != '\0') *at++ = '\0';
    }
    return n;
}

static void parses(char *line)
{
    char *argv[64];
    struct args a;
    struct err err = { { 0 } };
    char *flotilla = strstr(line, "flotilla ");
    assert_non_null(flotilla);
    int argc = shell_words(flotilla, argv, 64);
    if (args_parse(command_groups, argc, argv, &a, &err) != STATUS_OK)
        fail_msg("%s: %s", line, err.text);
}

/* Lines with a backslash at the end are joined. */
static size_t each_example(const char *examples, void (*each)(char *line))
{
    char *text = strdup(examples), *at;
    size_t n = 0;
    while ((at = strstr(text, "\\\n")) != NULL) memmove(at, at + 2, strlen(at + 2) + 1);
    char *rest = NULL;
    for (char *line = strtok_r(text, "\n", &rest); line != NULL;
         line = strtok_r(NULL, "\n", &rest)) {
        if (line[0] == '#' || strstr(line, "flotilla ") == NULL) continue;
        each(line);
        n++;
    }
    free(text);
    return n;
}

TEST(every_example_is_a_command_line_that_is_understood)
{
    const struct command *commands[256];
    size_t n = all_commands(commands, 256), examples = 0;
    for (size_t i = 0; i < n; i++) {
        size_t of_this = each_example(commands[i]->examples, parses);
        assert_true(of_this >= 1);
        examples += of_this;
    }
    assert_true(examples > 30);
}

TEST(an_example_that_is_wrong_would_be_seen)
{
    char wrong[] = "echo x | flotilla topic create orders --partition 3 # no such option";
    char *argv[64];
    struct args a;
    struct err err;
    int argc = shell_words(strstr(wrong, "flotilla "), argv, 64);
    assert_int_equal(argc, 6);
    assert_int_equal(args_parse(command_groups, argc, argv, &a, &err), STATUS_INVALID);
}

TEST(every_command_teaches)
{
    const struct command *commands[256];
    size_t n = all_commands(commands, 256);
    for (size_t i = 0; i < n; i++) {
        char *help = help_text(command_groups, NULL, commands[i]);
        assert_non_null(strstr(help, commands[i]->summary));
        assert_non_null(strstr(help, commands[i]->help));
        assert_non_null(strstr(help, "examples:"));
        for (const struct option *o = commands[i]->options; o != NULL && o->name != NULL; o++)
            assert_non_null(strstr(help, o->name));
        for (const char *line = help; *line != '\0'; line += strcspn(line, "\n") + 1) {
            size_t width = strcspn(line, "\n");
            assert_in_range(width, 0, 100);
            assert_true(width == 0 || line[width - 1] != ' ');
        }
        free(help);
    }
}

TEST(no_option_hides_one_of_all_commands)
{
    const struct command *commands[256];
    size_t n = all_commands(commands, 256);
    for (size_t i = 0; i < n; i++)
        for (const struct option *o = commands[i]->options; o != NULL && o->name != NULL; o++)
            for (const struct option *c = common_options; c->name != NULL; c++) {
                assert_string_not_equal(o->name, c->name);
                /* In version 0.1.0, partition reassign already had -b for --brokers, and consume had
                 * -F for --follow. */
                if (o->letter != '\0' && strcmp(o->name, "brokers") != 0 &&
                    strcmp(o->name, "follow") != 0)
                    assert_int_not_equal(o->letter, c->letter);
            }
}

TEST(the_whole_names_every_command_variable_and_exit_status)
{
    const struct command *commands[256];
    size_t n = all_commands(commands, 256);
    char *help = help_text(command_groups, NULL, NULL);
    for (size_t i = 0; i < n; i++) {
        char row[64];
        const char *words = commands[i]->positionals;
        snprintf(row, sizeof row, "\n  %s%s%s", commands[i]->name, words != NULL ? " " : "",
                 words != NULL ? words : "");
        assert_non_null(strstr(help, row));
    }
    assert_non_null(strstr(help, "FLOTILLA_CONTROLLERS"));
    assert_non_null(strstr(help, "FLOTILLA_BOOTSTRAP"));
    for (char status = '0'; status <= '5'; status++) {
        char line[8] = { '\n', ' ', ' ', status, ' ', ' ', '\0' };
        assert_non_null(strstr(help, line));
    }
    free(help);
}

TEST(a_group_names_its_commands)
{
    char *help = help_text(command_groups, command_group_find(command_groups, "partition"), NULL);
    assert_non_null(strstr(help, "reassign TOPIC-PARTITION"));
    assert_null(strstr(help, "grow"));
    free(help);
}

TEST(the_nearest_word_is_near)
{
    assert_string_equal(command_nearest(command_groups, NULL, "brokr"), "broker");
    assert_string_equal(command_nearest(command_groups, NULL, "consum"), "consume");
    assert_string_equal(command_nearest(command_groups, command_group_find(command_groups, "topic"),
                                        "lst"),
                        "list");
    assert_null(
        command_nearest(command_groups, command_group_find(command_groups, "topic"), "consume"));
    assert_null(command_nearest(command_groups, NULL, "x"));
    assert_null(
        command_nearest(command_groups, NULL, "a-word-that-is-longer-than-any-command-of-ours"));
}

TEST(a_commands_help_refers_to_the_global_options)
{
    char *help = help_text(command_groups, NULL,
                           command_find(command_group_find(command_groups, "topic"), "delete"));
    assert_null(strstr(help, "--oauth-url"));
    assert_non_null(strstr(help, "Run flotilla --help for the global options"));
    free(help);
}

TEST(the_overview_lists_the_variable_of_every_global_option)
{
    char *help = help_text(command_groups, NULL, NULL);
    for (const struct option *o = common_options; o->name != NULL; o++) {
        char row[64];
        snprintf(row, sizeof row, "default for --%s\n", o->name);
        if (strstr(o->help, "$FLOTILLA_") != NULL) assert_non_null(strstr(help, row));
    }
    free(help);
}

TEST(every_command_that_asks_for_confirmation_has_a_dry_run)
{
    const struct command *commands[256];
    size_t n = all_commands(commands, 256);
    for (size_t i = 0; i < n; i++)
        if (option_find(commands[i], slice_of_text("yes")) != NULL &&
            option_find(commands[i], slice_of_text("dry-run")) == NULL)
            fail_msg("%s %s has no --dry-run", commands[i]->group, commands[i]->name);
}
