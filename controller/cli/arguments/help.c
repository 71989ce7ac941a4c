#include "controller/cli/arguments/help.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"

enum { WIDTH = 96, COLUMN = 28 };

static const char about[] =
    "flotilla manages the topics, partitions, brokers, controllers and consumer groups of a "
    "Flotilla\n"
    "cluster. Every command needs the address of one broker or of one controller.\n";

static const char surroundings[] =
    "environment:\n"
    "  FLOTILLA_CONTROLLERS      default for --controllers\n"
    "  FLOTILLA_BOOTSTRAP        default for --bootstrap\n"
    "  FLOTILLA_PROFILE          default for --profile\n"
    "  FLOTILLA_COMMAND_CONFIG   default for --command-config\n"
    "  FLOTILLA_CERTS            default for --certs\n"
    "  FLOTILLA_CA               default for --ca\n"
    "  FLOTILLA_USER             default for --user\n"
    "  FLOTILLA_PASSWORD_FILE    default for --password-file\n"
    "  FLOTILLA_SASL_MECHANISM   default for --sasl-mechanism\n"
    "  FLOTILLA_TOKEN_FILE       default for --token-file\n"
    "  FLOTILLA_TOKEN_COMMAND    default for --token-command\n"
    "  FLOTILLA_OAUTH_URL        default for --oauth-url\n"
    "  FLOTILLA_OAUTH_SCOPE      default for --oauth-scope\n"
    "  FLOTILLA_OAUTH_CA         default for --oauth-ca\n"
    "  FLOTILLA_AWS_CREDENTIALS  default for --aws-credentials\n"
    "  FLOTILLA_REGISTRY         default for --registry\n"
    "  FLOTILLA_TOKEN_PROXY      proxy for requests to token endpoints\n"
    "\n"
    "exit status:\n"
    "  0  success\n"
    "  1  the request was rejected or failed; standard error gives the reason\n"
    "  2  the command line is invalid\n"
    "  3  timeout or no response; the request may still take effect\n"
    "  4  the named object, such as a topic, group, node, user, ACL, mirror or schema, does not exist\n"
    "  5  the object to be created already exists\n"
    "  6  a restore has ended, but some records, offsets or topics have not returned\n";

static const char first_steps[] =
    "examples:\n"
    "  export FLOTILLA_CONTROLLERS=10.0.0.1:9190,10.0.0.2:9190,10.0.0.3:9190\n"
    "  flotilla cluster status\n"
    "  flotilla topic create orders --partitions 6\n"
    "  echo hello | flotilla produce orders\n"
    "  flotilla consume orders --from beginning\n";

/* "  --partitions, -p N   how many" with the words wrapped behind the column. */
static void add_row(struct text *t, const char *left, const char *words)
{
    char prefix[COLUMN + 1];
    struct text wrapped = { 0 };
    bool is_long = strlen(left) + 3 > COLUMN;
    memset(prefix, ' ', COLUMN);
    prefix[COLUMN] = '\0';
    text_wrap(&wrapped, prefix, WIDTH, words);
    char *lines = text_take(&wrapped);
    text_add(t, "  %s", left);
    if (is_long)
        text_add(t, "\n");
    else
        text_pad(t, COLUMN);
    text_add(t, "%s", is_long ? lines : lines + COLUMN);
    free(lines);
}

static void add_options(struct text *t, const struct option *table)
{
    for (const struct option *o = table; o != NULL && o->name != NULL; o++) {
        char letter[3] = { '-', o->letter, '\0' };
        bool is_short = o->letter != '\0';
        struct text left = { 0 };
        text_add(&left, "%s%s--%s%s%s", is_short ? letter : "", is_short ? ", " : "    ", o->name,
                 o->value != NULL ? " " : "", o->value != NULL ? o->value : "");
        char *text = text_take(&left);
        add_row(t, text, o->help);
        free(text);
    }
}

/* The lines of `text`, each two columns in. */
static void add_indented(struct text *t, const char *text)
{
    while (*text != '\0') {
        size_t n = strcspn(text, "\n");
        text_add(t, "%s%.*s\n", n > 0 ? "  " : "", (int)n, text);
        text += n + (text[n] == '\n');
    }
}

static void add_words(struct text *t, const struct command *c)
{
    text_add(t, "flotilla %s%s%s%s%s", c->group != NULL ? c->group : "",
             c->group != NULL ? " " : "", c->name, c->positionals != NULL ? " " : "",
             c->positionals != NULL ? c->positionals : "");
}

static void add_command_row(struct text *t, const struct command *c)
{
    struct text left = { 0 };
    text_add(&left, "%s%s%s", c->name, c->positionals != NULL ? " " : "",
             c->positionals != NULL ? c->positionals : "");
    char *text = text_take(&left);
    add_row(t, text, c->summary);
    free(text);
}

static void help_of_command(struct text *t, const struct command *c)
{
    text_add(t, "%s.\n\nusage:\n  ", c->summary);
    add_words(t, c);
    text_add(t, " [OPTIONS]\n\n");
    if (c->help != NULL) text_add(t, "%s\n", c->help);
    if (c->options != NULL) {
        text_add(t, "options:\n");
        add_options(t, c->options);
        text_add(t, "\n");
    }
    text_add(t, "examples:\n");
    add_indented(t, c->examples);
    text_add(
        t,
        "\nRun flotilla --help for the global options: addresses, logins, --json and --timeout.\n");
}

static void help_of_group(struct text *t, const struct command_group *groups,
                          const struct command_group *g)
{
    text_add(t, "%s.\n\ncommands:\n", g->summary);
    for (const struct command *c = g->commands; c->name != NULL; c++) add_command_row(t, c);
    for (const struct command_group *sub = groups; sub->commands != NULL; sub++) {
        const char *word = command_subgroup_word(g, sub);
        if (word != NULL) add_row(t, word, sub->summary);
    }
    text_add(t,
             "\n"
             "Run flotilla %s SUBCOMMAND --help for details.\n",
             g->name);
}

static void help_of_all(struct text *t, const struct command_group *groups)
{
    text_add(t,
             "%s\n"
             "usage:\n"
             "  flotilla COMMAND [SUBCOMMAND] [ARGUMENTS] [OPTIONS]\n",
             about);
    for (const struct command_group *g = groups; g->commands != NULL; g++) {
        text_add(t, "\n%s -- %s\n", g->name != NULL ? g->name : g->heading, g->summary);
        for (const struct command *c = g->commands; c->name != NULL; c++) add_command_row(t, c);
    }
    text_add(t, "\nglobal options:\n");
    add_options(t, common_options);
    text_add(t,
             "\n"
             "%s\n"
             "%s\n"
             "Run flotilla COMMAND [SUBCOMMAND] --help for details. The usual options of Kafka's "
             "scripts, rpk\nand kcat work too, or fail with the equivalent command.\n",
             first_steps, surroundings);
}

char *help_text(const struct command_group *groups, const struct command_group *g,
                const struct command *c)
{
    struct text t = { 0 };
    if (c != NULL)
        help_of_command(&t, c);
    else if (g != NULL && g->name != NULL)
        help_of_group(&t, groups, g);
    else
        help_of_all(&t, groups);
    return text_take(&t);
}
