#include "controller/cli/client/undo.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "controller/cli/client/profiles.h"
#include "controller/cli/format/escape.h"

static void add_quoted(struct undo *u, struct slice word)
{
    char *quoted = escape_shell_word(word);
    text_add(&u->text, " %s", quoted);
    free(quoted);
}

void undo_word(struct undo *u, struct slice word)
{
    if (word.n > 0 && word.at[0] == '-' && !u->has_ended_options) {
        text_add(&u->text, " --");
        u->has_ended_options = true;
    }
    add_quoted(u, word);
}

void undo_option(struct undo *u, const char *name, struct slice value)
{
    text_add(&u->text, " --%s", name);
    add_quoted(u, value);
}

void undo_format(struct undo *u, const char *option, const char *value_format, ...)
{
    char *value = NULL;
    va_list list;
    va_start(list, value_format);
    int n = vasprintf(&value, value_format, list);
    va_end(list);
    ASSERT(n >= 0);
    undo_option(u, option, slice_of_text(value));
    free(value);
}

static void repeat_option(struct undo *u, const char *name)
{
    if (args_has(u->cli->args, name))
        undo_option(u, name, slice_of_text(args_text(u->cli->args, name, NULL)));
}

void undo_command(struct undo *u, const char *words)
{
    text_add(&u->text, "%s  flotilla %s", u->commands++ > 0 ? "\n" : "", words);
    u->has_ended_options = false;
    repeat_option(u, "profile");
    for (const struct profile_setting *s = profile_settings; s->option != NULL; s++)
        repeat_option(u, s->option);
}

int undo_finish(struct undo *u, int result, const char *heading)
{
    char *text = text_take(&u->text);
    bool is_from_console = u->cli->opts->relay != NULL;
    if (u->commands > 0 && !is_from_console && (result == CLI_DONE || result == CLI_TIMED_OUT))
        fprintf(u->cli->opts->err, "%s\n%s\n", heading, text);
    free(text);
    return result;
}
