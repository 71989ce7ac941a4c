#include "controller/cli/client/stakes.h"

#include <stdarg.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "controller/cli/client/confirm.h"

struct rule {
    const char *group, *name;
    const char *const *keys; /* of the result or its rows that must not change; NULL: all */
    const char *change;      /* the sentence of that stake, or NULL */
    bool is_exempt;          /* no second dry run is made */
    bool asks_for_each;      /* of its arguments */
    bool shows_result;       /* because its question does not name what it will change */
};

#define KEYS(...) .keys = ((const char *const[]){ __VA_ARGS__ __VA_OPT__(, ) NULL })

static const struct rule rules[] = {
    { "group", "reset", KEYS("topic", "partition", "previous_offset"),
      .change = "the group had other offsets" },
    { "mirror", "resume", .change = "it concerned other topics, groups or users",
      .shows_result = true },
    { "mirror", "delete", .change = "the mirror had other topics", .shows_result = true },
    { "queue", "redrive", KEYS("dead_letter_topic"),
      .change = "the dead letters were in another topic" },
    { "acl", "delete", .change = "other ACLs matched", .shows_result = true },
    { "quota", "delete", .change = "the quotas had other values", .shows_result = true },
    /* Their results are counts, and they note their losses. */
    { "topic", "config", KEYS(), .asks_for_each = true },
    { "cluster", "config", KEYS() },
    { "queue", "config", KEYS() },
    { "queue", "delete", KEYS() },
    { "mirror", "failover", KEYS() },
    /* Their requests carry the previewed offsets or ids. */
    { "topic", "trim", .is_exempt = true },
    { "queue", "purge", .is_exempt = true },
    { "dlq", "replay", .is_exempt = true },
    { "topic", "restore", .is_exempt = true },
    { "cluster", "restore", .is_exempt = true },
    /* They state a goal, and the steps are planned again until it is reached. */
    { "topic", "replication", .is_exempt = true },
    { "cluster", "rebalance", .is_exempt = true },
    { "cluster", "scale", .is_exempt = true },
    { "broker", "decommission", .is_exempt = true },
    { "mirror", "promote", .is_exempt = true },
    { "mirror", "return", .is_exempt = true },
    { "", "migrate", .is_exempt = true },
};

static struct rule rule_of(const struct command *c)
{
    for (const struct rule *r = rules; r < rules + sizeof rules / sizeof *rules; r++)
        if (strcmp(r->group, c->group != NULL ? c->group : "") == 0 &&
            strcmp(r->name, c->name) == 0)
            return *r;
    return (struct rule){ 0 };
}

static thread_local json_t *noted = NULL;

void stakes_begin(void)
{
    json_decref(noted);
    noted = json_object();
}

json_t *stakes_take(void)
{
    json_t *taken = noted;
    noted = NULL;
    return taken;
}

bool stakes_are_wanted(const struct cli *cli)
{
    return noted != NULL || confirm_will_ask(cli);
}

static void note(uint32_t sum, const char *sentence)
{
    char key[9];
    snprintf(key, sizeof key, "%08x", sum);
    json_object_set_new(noted, key, show_text(slice_of_text(sentence)));
}

void stakes_note(struct cli *cli, const char *identity, const char *sentence_format, ...)
{
    if (!stakes_are_wanted(cli)) return;
    if (noted == NULL) stakes_begin();
    char *sentence = NULL;
    va_list list;
    va_start(list, sentence_format);
    int n = vasprintf(&sentence, sentence_format, list);
    va_end(list);
    ASSERT(n >= 0);
    note(crc32c(0, identity, strlen(identity)), sentence);
    free(sentence);
}

void stakes_warn(struct cli *cli, const char *identity, const char *sentence)
{
    stakes_note(cli, identity, "%s", sentence);
    if (stakes_are_wanted(cli)) cli_warn(cli, "at this preview, %s", sentence);
}

static int add_to_sum(const char *text, size_t n, void *sum)
{
    *(uint32_t *)sum = crc32c(*(uint32_t *)sum, text, n);
    return 0;
}

void stakes_note_result(const struct command *command, const char *output)
{
    const struct rule rule = rule_of(command);
    if (noted == NULL || rule.is_exempt) return;
    uint32_t sum = rule.keys == NULL ? crc32c(0, output, strlen(output)) : 0;
    json_t *result = rule.keys != NULL ? json_loads(output, JSON_ALLOW_NUL, NULL) : NULL;
    json_t *rows = json_is_object(result) ? json_pack("[o]", result) : result;
    for (size_t i = 0; i < json_array_size(rows); i++)
        for (const char *const *key = rule.keys; *key != NULL; key++) {
            json_dump_callback(json_object_get(json_array_get(rows, i), *key), add_to_sum, &sum,
                               JSON_ENCODE_ANY);
            add_to_sum(",", 1, &sum);
        }
    json_decref(rows);
    note(sum, rule.change != NULL ? rule.change : "its dry run had another result");
}

/* What a dry run has printed. The caller frees both. */
struct printed {
    char *out, *err;
};

/* Runs the command as a dry run, on the same connections. */
static int preview_again(struct cli *cli, const struct args *args, bool is_json,
                         struct printed *printed)
{
    const struct option *dry_run = option_find(args->command, slice_of_text("dry-run"));
    ASSERT(dry_run != NULL);
    if (args->options_n == ARGS_OPTIONS_MAX) return cli_fail(cli, CLI_USAGE, "too many options");
    const struct cli_opts *outer_opts = cli->opts;
    const struct args *outer_args = cli->args;
    bool was_json = cli->is_json;
    struct cli_opts silent = *outer_opts;
    struct args dry = *args;
    size_t out_bytes = 0, err_bytes = 0;
    dry.options[dry.options_n++] = (struct args_option){ .option = dry_run, .text = "" };
    silent.out = open_memstream(&printed->out, &out_bytes);
    silent.err = open_memstream(&printed->err, &err_bytes);
    silent.out_width = silent.err_width = 0;
    ASSERT(silent.out != NULL && silent.err != NULL);
    cli->opts = &silent;
    cli->args = &dry;
    cli->is_json = is_json;
    int result = dry.command->run(cli, &dry);
    cli->opts = outer_opts;
    cli->args = outer_args;
    cli->is_json = was_json;
    fclose(silent.out);
    fclose(silent.err);
    return result;
}

int stakes_check(struct cli *cli, const struct args *args, const json_t *shown, json_t **present)
{
    if (rule_of(args->command).is_exempt) return CLI_DONE;
    bool is_on_terminal = confirm_will_ask(cli);
    const char *key = NULL, *unseen = NULL;
    struct printed printed = { 0 };
    json_t *sentence = NULL;
    stakes_begin();
    int failed = preview_again(cli, args, true, &printed);
    /* A button without a dialog has shown nothing, and is refused only for a loss. */
    if (failed == CLI_DONE && (is_on_terminal || json_object_size(shown) > 0))
        stakes_note_result(args->command, printed.out);
    json_t *now = stakes_take();
    json_object_foreach(now, key, sentence)
    {
        if (failed == CLI_DONE && unseen == NULL && json_object_get(shown, key) == NULL)
            unseen = json_string_value(sentence);
    }
    if (printed.err != NULL && (failed != CLI_DONE || (unseen != NULL && is_on_terminal)))
        fputs(printed.err, cli->opts->err);
    free(printed.out);
    free(printed.err);
    if (unseen != NULL) {
        *present = now;
        return cli_fail(cli, CLI_FAILED,
                        "nothing was changed, because the preview became outdated %s: at the "
                        "confirmation, %s",
                        is_on_terminal ? "during the question" : "in the meantime", unseen);
    }
    json_object_foreach(now, key, sentence)
    {
        if (failed == CLI_DONE && !json_equal(json_object_get(shown, key), sentence))
            cli_warn(cli, "at the confirmation, %s", json_string_value(sentence));
    }
    json_decref(now);
    return failed;
}

static struct args narrowed(const struct args *all, const char *only)
{
    struct args args = *all;
    if (only == NULL || !rule_of(all->command).asks_for_each) return args;
    args.positionals[0] = only;
    args.positionals_n = 1;
    args.options_n = 0;
    for (size_t i = 0; i < all->options_n; i++)
        if (strcmp(all->options[i].option->name, "regex") != 0)
            args.options[args.options_n++] = all->options[i];
    return args;
}

/* Of the losses, only those count as shown that the command itself has noted. A dry run that fails here
 * leaves no result, so stakes_hold refuses. */
void stakes_show(struct cli *cli, const char *only)
{
    const struct args args = narrowed(cli->args, only);
    const struct rule rule = rule_of(args.command);
    struct printed json = { 0 }, text = { 0 };
    if (rule.is_exempt) return;
    json_t *shown = noted != NULL ? stakes_take() : json_object();
    int failed = preview_again(cli, &args, true, &json);
    if (failed == CLI_DONE && rule.shows_result &&
        preview_again(cli, &args, false, &text) == CLI_DONE)
        fputs(text.out, cli->opts->err);
    json_decref(noted);
    noted = shown;
    if (failed == CLI_DONE) stakes_note_result(args.command, json.out);
    free(json.out);
    free(json.err);
    free(text.out);
    free(text.err);
}

bool stakes_hold(struct cli *cli, const char *only)
{
    if (!confirm_will_ask(cli)) return true;
    const struct args args = narrowed(cli->args, only);
    json_t *shown = stakes_take(), *present = NULL;
    int failed = stakes_check(cli, &args, shown, &present);
    noted = shown; /* for the command's next question */
    json_decref(present);
    return failed == CLI_DONE;
}
