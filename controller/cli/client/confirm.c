#include "controller/cli/client/confirm.h"

#include <stdarg.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "controller/cli/client/stakes.h"
#include "controller/cli/client/topic_status.h"
#include "controller/cli/files/lines.h"
#include "controller/cli/format/escape.h"

bool confirm_has_terminal(const struct cli *cli)
{
    return isatty(cli->opts->in) && isatty(fileno(cli->opts->err));
}

bool confirm_is_explicit(const struct cli *cli)
{
    return args_has(cli->args, "yes") || confirm_has_terminal(cli);
}

bool confirm_is_missing(const struct cli *cli)
{
    return cli->step == NULL && cli->opts->relay == NULL && !confirm_is_explicit(cli);
}

/* The console also asks this about commands that have no --yes. */
bool confirm_will_ask(const struct cli *cli)
{
    if (cli->step != NULL) return !cli->step->is_accepted;
    return confirm_has_terminal(cli) && !args_has(cli->args, "yes");
}

void confirm_foresee(struct cli *cli)
{
    if (cli->step != NULL) cli->step->would_ask = true;
}

static bool read_yes(int fd)
{
    struct lines lines;
    struct slice line;
    char word[8] = "";
    lines_init(&lines, fd);
    bool has_word = lines_fill(&lines) == STATUS_OK && lines_next(&lines, &line) &&
                    slice_to_text(line, word, sizeof word);
    lines_close(&lines);
    return has_word && (strcasecmp(word, "y") == 0 || strcasecmp(word, "yes") == 0);
}

/* A profile or a variable chooses the cluster without a trace on the command line. */
static void name_cluster(struct cli *cli)
{
    const struct cluster_choice *c = &cli->cluster;
    const char *addresses = c->controllers != NULL ? c->controllers : c->bootstrap;
    char *line = escape_line(
        slice_of_text(arena_printf(&cli->arena, "Cluster: %s, from %s", addresses, c->label)));
    fprintf(cli->opts->err, "%s\n", line);
    free(line);
}

__attribute__((format(printf, 2, 0))) static bool ask(struct cli *cli, const char *format,
                                                      va_list list)
{
    char *question = NULL;
    int n = vasprintf(&question, format, list);
    ASSERT(n >= 0);
    char *escaped = escape_line(slice_of_text(question));
    cli_progress(cli, NULL);
    name_cluster(cli);
    fprintf(cli->opts->err, "%s [y/N] ", escaped);
    fflush(cli->opts->err);
    free(escaped);
    free(question);
    if (read_yes(cli->opts->in)) return true;
    cli_fail(cli, CLI_FAILED, "not confirmed; nothing was changed");
    return false;
}

bool confirm_step(struct cli *cli, const char *question_format, ...)
{
    va_list list;
    ASSERT(confirm_has_terminal(cli));
    va_start(list, question_format);
    bool is_confirmed = ask(cli, question_format, list);
    va_end(list);
    return is_confirmed;
}

static int identify_topic(struct cli *cli, const struct pin *pin, json_t **id)
{
    struct uuid topic_id;
    int failed = topic_status_id(cli, pin->name, &topic_id);
    if (failed == CLI_DONE && !uuid_is_zero(topic_id)) *id = show_uuid(topic_id);
    return failed;
}

const struct pin_kind topic_pin_kind = { "topic", "was deleted and created again", identify_topic };

int pin_find_change(struct cli *cli, const struct pin *pin, const json_t *shown,
                    const char **change)
{
    json_t *id = NULL;
    int failed = pin->kind->identify(cli, pin, &id);
    *change = id == shown || json_equal(id, shown) ? NULL
              : id == NULL                         ? "was deleted, or hidden from you,"
              : shown == NULL                      ? "was created"
                                                   : pin->kind->change;
    json_decref(id);
    return failed;
}

static bool is_unchanged(struct cli *cli, const struct pin *pin, const json_t *shown)
{
    const char *change = NULL;
    if (pin_find_change(cli, pin, shown, &change) != CLI_DONE) return false;
    if (change != NULL)
        cli_fail(cli, CLI_FAILED, "%s %s %s during the question; nothing was changed",
                 pin->kind->name, cli_name(cli, pin->name), change);
    return change == NULL;
}

__attribute__((format(printf, 4, 0))) static bool
ask_pinned(struct cli *cli, const struct pin *pins, size_t n, const char *format, va_list list)
{
    ASSERT(!args_is_dry_run(cli->args));
    if (!confirm_will_ask(cli)) return true;
    if (!confirm_has_terminal(cli)) {
        confirm_foresee(cli);
        cli_fail(cli, CLI_FAILED, "the files do not accept this change, so it was not made");
        return false;
    }
    const char *only = n == 1 ? pins->name : NULL;
    json_t **ids = calloc(n + 1, sizeof(json_t *));
    ASSERT(ids != NULL);
    bool is_confirmed = true;
    for (size_t i = 0; is_confirmed && i < n; i++)
        is_confirmed = pins[i].kind->identify(cli, &pins[i], &ids[i]) == CLI_DONE;
    if (is_confirmed) stakes_show(cli, only);
    is_confirmed = is_confirmed && ask(cli, format, list);
    for (size_t i = 0; i < n; i++) {
        is_confirmed = is_confirmed && is_unchanged(cli, &pins[i], ids[i]);
        json_decref(ids[i]);
    }
    free(ids);
    return is_confirmed && stakes_hold(cli, only);
}

bool confirm(struct cli *cli, const char *question_format, ...)
{
    va_list list;
    va_start(list, question_format);
    bool is_confirmed = ask_pinned(cli, NULL, 0, question_format, list);
    va_end(list);
    return is_confirmed;
}

bool confirm_pinned(struct cli *cli, const struct pin *pin, const char *question_format, ...)
{
    va_list list;
    va_start(list, question_format);
    bool is_confirmed = ask_pinned(cli, pin, 1, question_format, list);
    va_end(list);
    return is_confirmed;
}

bool confirm_for_topics(struct cli *cli, const char *const *topics, size_t n,
                        const char *question_format, ...)
{
    struct pin *pins = arena_array(&cli->arena, n + 1, sizeof *pins);
    ASSERT(pins != NULL);
    for (size_t i = 0; i < n; i++) pins[i] = (struct pin){ &topic_pin_kind, topics[i] };
    va_list list;
    va_start(list, question_format);
    bool is_confirmed = ask_pinned(cli, pins, n, question_format, list);
    va_end(list);
    return is_confirmed;
}

void dry_run_remind(struct cli *cli, const char *what_is_unchanged)
{
    if (cli->opts->relay == NULL && cli->step == NULL)
        cli_warn(cli, "dry run: %s", what_is_unchanged);
}

int dry_run_done(struct cli *cli, json_t *take_tree, const char *action_format, ...)
{
    char *action = NULL;
    va_list list;
    va_start(list, action_format);
    int n = vasprintf(&action, action_format, list);
    va_end(list);
    ASSERT(n >= 0);
    json_object_set_new(take_tree, "is_dry_run", json_true());
    int result = cli_done(cli, take_tree, "Dry run: would %s\n", action);
    free(action);
    return result;
}
