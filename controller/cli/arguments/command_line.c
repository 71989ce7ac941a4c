#include "controller/cli/arguments/command_line.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "controller/cli/format/escape.h"

/* ---- parts ---- */

void command_line_add(struct command_line *l, struct line_part part)
{
    if (l->n < LINE_PARTS_MAX)
        l->parts[l->n++] = part;
    else
        l->is_too_long = true;
}

const struct line_part *command_line_find(const struct command_line *l, enum line_part_kind kind,
                                          const char *name)
{
    for (const struct line_part *p = l->parts; p < l->parts + l->n; p++)
        if (p->kind == kind && p->name != NULL && strcmp(p->name, name) == 0) return p;
    return NULL;
}

size_t command_line_count_arguments(const struct command_line *l)
{
    size_t n = 0;
    for (size_t i = 0; i < l->n; i++) n += l->parts[i].kind == LINE_ARGUMENT;
    return n;
}

static bool is_written(const struct command_line *l, const struct line_part *p)
{
    if (p->kind != LINE_DEFAULT) return p->kind == LINE_OPTION;
    return command_line_find(l, LINE_DEFAULT, p->name) == p &&
           command_line_find(l, LINE_OPTION, p->name) == NULL &&
           command_line_find(l, LINE_CANCELLED, p->name) == NULL;
}

/* ---- arguments ---- */

static bool is_variadic(struct slice usage)
{
    return usage.n > 0 && memmem(usage.at, usage.n, "...", 3) != NULL;
}

struct slice command_argument(const struct command *c, size_t i)
{
    for (const char *at = c->positionals; at != NULL && *at != '\0'; i--) {
        at += *at == '[';
        struct slice usage = slice_of(at, strcspn(at, " "));
        if (i == 0 || is_variadic(usage)) return usage;
        at += usage.n + (at[usage.n] == ' ');
    }
    return SLICE_NULL;
}

bool command_has_argument(const struct command *c, const char *name)
{
    for (size_t i = 0;; i++) {
        struct slice usage = command_argument(c, i);
        if (slice_has_prefix(usage, name)) return true;
        if (usage.n == 0 || is_variadic(usage)) return false;
    }
}

/* The argument that belongs in this place, among the parts from `first` on. */
static struct line_part *find_argument(struct command_line *l, size_t first, struct slice usage)
{
    struct line_part *unnamed = NULL;
    for (struct line_part *p = l->parts + first; p < l->parts + l->n; p++) {
        if (p->kind != LINE_ARGUMENT) continue;
        /* A name of another kind is left from a command that was replaced. */
        bool is_named = p->name != NULL && command_has_argument(l->command, p->name);
        if (is_named && slice_has_prefix(usage, p->name))
            return unnamed != NULL && is_variadic(usage) ? unnamed : p;
        if (!is_named && unnamed == NULL) unnamed = p;
    }
    return unnamed;
}

bool command_line_arrange(struct command_line *l, struct err *err)
{
    size_t n = l->command != NULL ? command_line_count_arguments(l) : 0;
    for (size_t i = 0; i < n && command_argument(l->command, i).n > 0; i++) {
        struct line_part *found = find_argument(l, i, command_argument(l->command, i));
        if (found == NULL) {
            err_set(err, "missing or repeated argument: expected %s", l->command->positionals);
            return false;
        }
        struct line_part part = *found;
        memmove(l->parts + i + 1, l->parts + i, (size_t)(found - (l->parts + i)) * sizeof part);
        l->parts[i] = part;
    }
    return true;
}

/* ---- writing ---- */

static void add_word(struct line_words *w, const char *word)
{
    ASSERT(word != NULL);
    w->at[w->n++] = (char *)word;
}

static void add_all(const struct command_line *l, enum line_part_kind kind, struct line_words *w)
{
    for (const struct line_part *p = l->parts; p < l->parts + l->n; p++)
        if (p->kind == kind) add_word(w, p->value);
}

static bool needs_end_of_options(const struct command_line *l)
{
    for (const struct line_part *p = l->parts; p < l->parts + l->n; p++)
        if (p->kind == LINE_ARGUMENT && p->value[0] == '-') return true;
    return false;
}

struct line_words command_line_words(const struct command_line *l)
{
    struct line_words w = { .at = arena_array(l->arena, 2 * l->n + 4, sizeof *w.at) };
    bool are_arguments_last = needs_end_of_options(l);
    ASSERT(w.at != NULL);
    add_word(&w, "flotilla");
    if (l->command != NULL && l->command->group != NULL) add_word(&w, l->command->group);
    if (l->command != NULL) add_word(&w, l->command->name);
    if (!are_arguments_last) add_all(l, LINE_ARGUMENT, &w);
    for (const struct line_part *p = l->parts; p < l->parts + l->n; p++) {
        if (!is_written(l, p)) continue;
        add_word(&w, arena_printf(l->arena, "--%s", p->name));
        if (p->value != NULL) add_word(&w, p->value);
    }
    int known_n = w.n;
    add_all(l, LINE_UNKNOWN, &w);
    if (are_arguments_last && w.n == known_n) { /* an option without its value would take "--" */
        add_word(&w, "--");
        add_all(l, LINE_ARGUMENT, &w);
    }
    return w;
}

const char *command_line_text(const struct command_line *l)
{
    struct line_words w = command_line_words(l);
    struct text text = { 0 };
    for (int i = 0; i < w.n; i++) {
        char *word = escape_shell_word(slice_of_text(w.at[i]));
        text_add(&text, "%s%s", i > 0 ? " " : "", word);
        free(word);
    }
    char *joined = text_take(&text);
    const char *copy = arena_text(l->arena, slice_of_text(joined));
    ASSERT(copy != NULL);
    free(joined);
    return copy;
}
