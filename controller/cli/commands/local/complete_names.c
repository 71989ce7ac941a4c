#include "controller/cli/commands/local/complete_names.h"

#include <string.h>
#include <sys/stat.h>

#include "controller/cli/arguments/habits.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/client/cluster_sources.h"
#include "controller/cli/client/profiles.h"
#include "controller/cli/format/escape.h"
#include "proto/gen/api.h"
#include "proto/gen/list_groups.h"
#include "proto/gen/metadata.h"

enum { NAMES_MAX = 10000, TIMEOUT_MS = 1000 };
enum name_kind { NAME_NONE, NAME_TOPIC, NAME_GROUP };

/* Stands for the word that is being completed while the line is read. */
static const char cursor[] = "CURSOR\001";

static const struct exchange metadata = EXCHANGE(API_METADATA, 12);
static const struct exchange list_groups = EXCHANGE(API_LIST_GROUPS, 5);

/* ---- what the word is ---- */

static enum name_kind kind_of_usage(struct slice usage)
{
    size_t n = 0;
    while (n < usage.n && usage.at[n] != '.' && usage.at[n] != ']') n++;
    usage.n = n;
    if (slice_equal_text(usage, "TOPIC") || slice_equal_text(usage, "TARGET")) return NAME_TOPIC;
    return slice_equal_text(usage, "GROUP") ? NAME_GROUP : NAME_NONE;
}

static enum name_kind kind_of_option(const struct command *c, const char *name)
{
    const struct option *o = option_find(c, slice_of_text(name));
    if (o == NULL) return NAME_NONE;
    if (strcmp(name, "topic") == 0) return NAME_TOPIC;
    return strcmp(name, "group") == 0 ? NAME_GROUP : kind_of_usage(slice_of_text(o->value));
}

static enum name_kind kind_at_cursor(struct command_line *line)
{
    const struct command *c = line->command;
    if (c == NULL) return NAME_NONE;
    bool takes_new_names = strcmp(c->name, "create") == 0 || strcmp(c->name, "adopt") == 0;
    command_line_arrange(line, NULL); /* an incomplete line has the names of its arguments */
    for (size_t i = 0, arguments = 0; i < line->n; i++) {
        const struct line_part *p = &line->parts[i];
        bool is_cursor = p->value != NULL && strcmp(p->value, cursor) == 0;
        if (is_cursor && p->kind == LINE_OPTION) return kind_of_option(c, p->name);
        if (is_cursor && p->kind == LINE_ARGUMENT && !takes_new_names)
            return kind_of_usage(p->name != NULL ? slice_of_text(p->name)
                                                 : command_argument(c, arguments));
        arguments += p->kind == LINE_ARGUMENT;
    }
    return NAME_NONE;
}

/* ---- asking the cluster ---- */

struct offering {
    FILE *out;
    struct slice typed;
    size_t n;
};

/* A name with a line feed or an escape sequence cannot be offered as text, and one with a leading
 * dash would be read as an option. */
static void offer(struct offering *o, struct slice name)
{
    if (name.n == 0 || name.n < o->typed.n || memcmp(name.at, o->typed.at, o->typed.n) != 0) return;
    if (name.at[0] == '-' || !escape_is_printable(name) || o->n++ >= NAMES_MAX) return;
    fprintf(o->out, "%.*s\t\n", (int)name.n, (const char *)name.at);
}

static uint64_t left_ms(struct cli *cli, uint64_t until_ms)
{
    uint64_t now_ms = loop_now_ms(&cli->loop);
    return until_ms > now_ms ? until_ms - now_ms : 1;
}

static void offer_topics(struct cli *cli, uint64_t until_ms, struct offering *o)
{
    struct metadata_request q = { .topics.is_null = true };
    struct metadata_response r;
    struct err err;
    if (brokers_ask(cli->brokers, BROKERS_ANY, &metadata, &q, left_ms(cli, until_ms), &cli->arena,
                    &r, &err) != STATUS_OK)
        return;
    for (uint32_t i = 0; i < r.topics.n; i++)
        if (!r.topics.at[i].is_internal || o->typed.n > 0) offer(o, r.topics.at[i].name);
}

static void offer_groups(struct cli *cli, uint64_t until_ms, struct offering *o)
{
    struct list_groups_request q;
    struct list_groups_response r;
    struct int32_array brokers;
    struct err err;
    list_groups_request_init(&q);
    if (brokers_all(cli->brokers, until_ms, &cli->arena, &brokers) != CLI_DONE) return;
    for (uint32_t b = 0; b < brokers.n; b++) {
        /* One broker that hangs must leave time for the others. */
        uint64_t timeout_ms = left_ms(cli, until_ms) / (b + 1 < brokers.n ? 2 : 1) + 1;
        if (brokers_ask(cli->brokers, brokers.at[b], &list_groups, &q, timeout_ms, &cli->arena, &r,
                        &err) != STATUS_OK)
            continue;
        for (uint32_t i = 0; i < r.groups.n; i++) offer(o, r.groups.at[i].group_id);
    }
}

/* Reading a pipe or a terminal would wait, or take the user's keystrokes. A command that is still
 * being typed must not run. */
static bool has_only_plain_files(const struct cli *cli)
{
    if (args_has(cli->args, "token-command")) return false;
    for (const struct profile_setting *s = profile_settings; s->option != NULL; s++) {
        const char *path = args_text(cli->args, s->option, cli_variable(cli, s->variable));
        struct stat file;
        if (s->is_path && path != NULL && stat(path, &file) == 0 && !S_ISREG(file.st_mode) &&
            !S_ISDIR(file.st_mode))
            return false;
    }
    return true;
}

static int offer_names(struct cli *cli,
                       void (*offer_all)(struct cli *, uint64_t, struct offering *))
{
    uint64_t until_ms = loop_now_ms(&cli->loop) + cli->timeout_ms;
    struct offering o = { .out = cli->opts->out,
                          .typed = slice_of_text(args_positional(cli->args, 0)) };
    enum cli_exit exit;
    if (cluster_sources_select(cli, has_only_plain_files) == CLI_DONE &&
        cli_brokers(cli, &exit) != NULL && brokers_have_responded(cli->brokers))
        offer_all(cli, until_ms, &o);
    return CLI_DONE;
}

static int run_for_topics(struct cli *cli, const struct args *args)
{
    return offer_names(cli, offer_topics);
}

static int run_for_groups(struct cli *cli, const struct args *args)
{
    return offer_names(cli, offer_groups);
}

/* ---- the command that asks ---- */

static void add_option(struct args *args, const char *name, const char *text, int64_t number)
{
    args->options[args->options_n++] =
        (struct args_option){ option_find(args->command, slice_of_text(name)), text, number };
}

/* A shell passes the words as they were typed. */
static const char *with_home(struct cli *cli, const char *path)
{
    const char *home = cli_variable(cli, "HOME");
    if (home == NULL || strncmp(path, "~/", 2) != 0) return path;
    return arena_printf(&cli->arena, "%s%s", home, path + 1);
}

static void copy_option(struct cli *cli, const struct command_line *line, const char *name,
                        struct args *to)
{
    const struct line_part *p = command_line_find(line, LINE_OPTION, name);
    if (p != NULL) add_option(to, name, with_home(cli, p->value), 0);
}

static void ask_cluster(struct cli *cli, const struct command_line *line, enum name_kind kind,
                        const char *typed)
{
    const struct command command = { .name = "list",
                                     .is_read_only = true,
                                     .options = shared_listener_options,
                                     .run = kind == NAME_TOPIC ? run_for_topics : run_for_groups };
    struct args args = { .command = &command, .positionals = { typed }, .positionals_n = 1 };
    struct cli_opts opts = *cli->opts;
    add_option(&args, "timeout", "", args_number(cli->args, "timeout", TIMEOUT_MS));
    copy_option(cli, line, "profile", &args);
    copy_option(cli, line, "listener", &args);
    for (const struct profile_setting *s = profile_settings; s->option != NULL; s++)
        copy_option(cli, line, s->option, &args);
    opts.err = fopen("/dev/null", "we");
    if (opts.err == NULL) return;
    cli_run(&opts, &args);
    fclose(opts.err);
}

void complete_names(struct cli *cli)
{
    const struct args *args = cli->args;
    const char *words[ARGS_POSITIONALS_MAX + 1] = { "flotilla" };
    size_t n = args->positionals_n;
    struct command_line line;
    struct arena arena;
    if (n == 0) return;
    memcpy(words + 1, args->positionals, n * sizeof *words);
    words[n] = cursor;
    arena_init(&arena, SIZE_MAX / 2);
    habits_read(args->groups, (struct line_words){ (char **)words, (int)n + 1 }, &arena, &line);
    enum name_kind kind = kind_at_cursor(&line);
    if (kind != NAME_NONE) ask_cluster(cli, &line, kind, args->positionals[n - 1]);
    arena_close(&arena);
}
