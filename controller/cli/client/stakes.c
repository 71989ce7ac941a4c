#include "controller/cli/client/stakes.h"

#include <stdarg.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "controller/cli/client/confirm.h"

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
    json_object_set_new(noted,
                        arena_printf(&cli->arena, "%08x", crc32c(0, identity, strlen(identity))),
                        show_text(slice_of_text(sentence)));
    free(sentence);
}

/* Runs the command as a dry run, on the same connections. The caller frees *printed. */
static int preview_again(struct cli *cli, const struct args *args, char **printed)
{
    const struct option *dry_run = args->command->options;
    while (dry_run->name != NULL && strcmp(dry_run->name, "dry-run") != 0) dry_run++;
    ASSERT(dry_run->name != NULL);
    if (args->options_n == ARGS_OPTIONS_MAX) return cli_fail(cli, CLI_USAGE, "too many options");
    const struct cli_opts *outer_opts = cli->opts;
    const struct args *outer_args = cli->args;
    struct cli_opts silent = *outer_opts;
    struct args dry = *args;
    size_t printed_bytes = 0;
    dry.options[dry.options_n++] = (struct args_option){ .option = dry_run, .text = "" };
    silent.out = silent.err = open_memstream(printed, &printed_bytes);
    silent.out_width = silent.err_width = 0;
    ASSERT(silent.out != NULL);
    cli->opts = &silent;
    cli->args = &dry;
    int result = dry.command->run(cli, &dry);
    cli->opts = outer_opts;
    cli->args = outer_args;
    fclose(silent.out);
    return result;
}

int stakes_check(struct cli *cli, const struct args *args, const json_t *shown, json_t **present)
{
    bool is_on_terminal = confirm_will_ask(cli);
    const char *key = NULL, *unseen = NULL;
    char *printed = NULL;
    json_t *sentence = NULL;
    stakes_begin();
    int failed = preview_again(cli, args, &printed);
    json_t *now = stakes_take();
    json_object_foreach(now, key, sentence)
    {
        if (failed == CLI_DONE && json_object_get(shown, key) == NULL)
            unseen = json_string_value(sentence);
    }
    if (printed != NULL && (failed != CLI_DONE || (unseen != NULL && is_on_terminal)))
        fputs(printed, cli->opts->err);
    free(printed);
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

bool stakes_hold(struct cli *cli, const char *only)
{
    if (!confirm_will_ask(cli)) return true;
    struct args args = *cli->args;
    if (only != NULL) {
        args.positionals[0] = only;
        args.positionals_n = 1;
        args.options_n = 0;
        for (size_t i = 0; i < cli->args->options_n; i++)
            if (strcmp(cli->args->options[i].option->name, "regex") != 0)
                args.options[args.options_n++] = cli->args->options[i];
    }
    json_t *shown = stakes_take(), *present = NULL;
    int failed = stakes_check(cli, &args, shown, &present);
    json_decref(shown);
    json_decref(present);
    return failed == CLI_DONE;
}
