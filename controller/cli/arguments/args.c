#include "controller/cli/arguments/args.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/slice.h"
#include "common/config/quantity.h"

enum { ARGUMENT_BYTES_MAX = INT16_MAX }; /* the longest string of the Kafka protocol */

struct parsing {
    struct args *args;
    struct err *err;
    int argc, at;
    char *const *argv;
};

__attribute__((format(printf, 2, 3))) static bool refuse(struct parsing *p, const char *format, ...)
{
    va_list list;
    struct err said;
    va_start(list, format);
    vsnprintf(said.text, sizeof said.text, format, list);
    va_end(list);
    const struct command *c = p->args->command;
    const struct command_group *g = p->args->group;
    if (c != NULL && c->group != NULL)
        err_set(p->err, "%s (see: flotilla %s %s --help)", said.text, c->group, c->name);
    else if (c != NULL)
        err_set(p->err, "%s (see: flotilla %s --help)", said.text, c->name);
    else if (g != NULL && g->name != NULL)
        err_set(p->err, "%s (see: flotilla %s --help)", said.text, g->name);
    else
        err_set(p->err, "%s (see: flotilla --help)", said.text);
    return false;
}

/* ---- values ---- */

static bool number_parse(const char *text, int64_t *out, const char **rest)
{
    char *end;
    errno = 0;
    *out = strtoll(text, &end, 10);
    *rest = end;
    return end != text && errno == 0 && text[0] != ' ' && text[0] != '+';
}

static bool duration_parse(const char *text, int64_t *out_ms)
{
    const char *why;
    while (text[0] == '0' && isdigit((unsigned char)text[1])) text++; /* 05m is not octal here */
    return quantity_parse(QUANTITY_DURATION, slice_of_text(text), out_ms, &why);
}

static bool is_choice(const char *choices, const char *text)
{
    size_t n = strlen(text);
    for (const char *at = choices; n > 0 && at != NULL; at = strchr(at, '|')) {
        at += *at == '|';
        if (strncmp(at, text, n) == 0 && (at[n] == '|' || at[n] == '\0')) return true;
    }
    return false;
}

static bool check_number(const struct option *o, const char *text, int64_t *out, struct err *err)
{
    const char *rest = "";
    if (!number_parse(text, out, &rest) || *rest != '\0') {
        err_set(err, "'%s' is not a whole number", text);
        return false;
    }
    if (*out >= o->min && *out <= o->max) return true;
    err_set(err, "%s is not in the range %" PRId64 " to %" PRId64, text, o->min, o->max);
    return false;
}

static bool check_duration(const struct option *o, const char *text, int64_t *out_ms,
                           struct err *err)
{
    char min[32], max[32];
    if (strcmp(text, "never") == 0 && strcmp(o->value, "DURATION|never") == 0) {
        *out_ms = INT64_MAX;
        return true;
    }
    if (!duration_parse(text, out_ms)) {
        err_set(err, "'%s' is not a valid duration; write it as in 500ms, 30s, 5m or 1h", text);
        return false;
    }
    if (*out_ms >= o->min && *out_ms <= o->max) return true;
    quantity_format(QUANTITY_DURATION, o->min, min, sizeof min);
    quantity_format(QUANTITY_DURATION, o->max, max, sizeof max);
    err_set(err, "%s is not in the range %s to %s", text, min, max);
    return false;
}

bool args_check_value(const struct option *o, const char *text, int64_t *number, struct err *err)
{
    if (o->kind == OPTION_NUMBER) return check_number(o, text, number, err);
    if (o->kind == OPTION_DURATION) return check_duration(o, text, number, err);
    if (o->kind != OPTION_CHOICE || is_choice(o->choices, text)) return true;
    err_set(err, "'%s' is not one of %s", text, o->choices);
    return false;
}

/* These have a number for each partition, and are never sent as a string. */
static bool lists_offsets(const struct option *o)
{
    return strcmp(o->name, "offsets") == 0 || strcmp(o->name, "ends") == 0;
}

static bool take_value(struct parsing *p, const struct option *o, const char *text)
{
    struct args *a = p->args;
    struct args_option given = { .option = o, .text = text };
    struct err why;
    if (!o->is_repeatable && args_has(a, o->name)) return refuse(p, "--%s is given twice", o->name);
    if (a->options_n == ARGS_OPTIONS_MAX)
        return refuse(p, "a command takes at most %d options", ARGS_OPTIONS_MAX);
    if (strlen(text) > ARGUMENT_BYTES_MAX && !lists_offsets(o))
        return refuse(p, "--%s: the value is longer than %d bytes", o->name, ARGUMENT_BYTES_MAX);
    if (!args_check_value(o, text, &given.number, &why))
        return refuse(p, "--%s: %s", o->name, why.text);
    a->options[a->options_n++] = given;
    return true;
}

/* ---- options ---- */

static bool unknown_option(struct parsing *p, const char *word, size_t n, bool is_long)
{
    char name[64];
    slice_to_text(slice_of(word + 2 * is_long, n - 2 * is_long), name, sizeof name);
    const char *near = is_long ? option_nearest(p->args->command, name) : NULL;
    return near != NULL ? refuse(p, "unknown option --%s; did you mean --%s?", name, near)
                        : refuse(p, "unknown option %.*s", (int)n, word);
}

/* No address, path or user is spelled like an option, so the option before it lacks its value. A
 * command's own options are exempt, because their values can be any text. */
static bool would_swallow_option(const struct parsing *p, const struct option *o, const char *word)
{
    return o == option_find(NULL, slice_of_text(o->name)) && strncmp(word, "--", 2) == 0 &&
           option_find(p->args->command, slice_of(word + 2, strcspn(word + 2, "="))) != NULL;
}

static bool take_option(struct parsing *p, const char *word)
{
    bool is_long = word[1] == '-';
    const char *name = is_long ? word + 2 : word + 1;
    size_t n = is_long ? strcspn(name, "=") : 1;
    const char *value = name[n] == '\0' ? NULL : name + n + (is_long ? 1 : 0);
    const struct option *o = is_long ? option_find(p->args->command, slice_of(name, n))
                                     : option_find_letter(p->args->command, name[0]);
    if (o == NULL) return unknown_option(p, word, (size_t)(name + n - word), is_long);
    if (o->kind == OPTION_FLAG)
        return value == NULL ? take_value(p, o, "") : refuse(p, "--%s takes no value", o->name);
    if (value == NULL && p->at < p->argc) value = p->argv[p->at++];
    if (value == NULL || would_swallow_option(p, o, value))
        return refuse(p, "--%s needs a value", o->name);
    return take_value(p, o, value);
}

/* ---- the other words ---- */

static bool unknown_word(struct parsing *p, const char *word)
{
    const struct command_group *g = p->args->group;
    const char *near = command_nearest(p->args->groups, g, word);
    if (g != NULL && command_group_of(p->args->groups, word) != NULL)
        return refuse(p, "unknown command '%s'; did you mean 'flotilla %s'?", word, word);
    if (near != NULL) return refuse(p, "unknown command '%s'; did you mean '%s'?", word, near);
    return refuse(p, "unknown command '%s'", word);
}

static bool take_word(struct parsing *p, const char *word)
{
    struct args *a = p->args;
    if (a->command != NULL) {
        if (strlen(word) > ARGUMENT_BYTES_MAX)
            return refuse(p, "an argument is longer than %d bytes", ARGUMENT_BYTES_MAX);
        if (a->positionals_n == ARGS_POSITIONALS_MAX)
            return refuse(p, "a command takes at most %d arguments", ARGS_POSITIONALS_MAX);
        a->positionals[a->positionals_n++] = word;
        return true;
    }
    if (a->group == NULL && strcmp(word, "help") == 0 && a->action == ARGS_RUN) {
        a->action = ARGS_HELP;
        return true;
    }
    if (a->group == NULL && strcmp(word, "version") == 0) {
        a->action = ARGS_VERSION;
        return true;
    }
    if (a->group == NULL && (a->group = command_group_find(a->groups, word)) != NULL) return true;
    const struct command_group *subgroup = command_subgroup_find(a->groups, a->group, word);
    if (subgroup != NULL) {
        a->group = subgroup;
        return true;
    }
    const struct command_group *g = a->group != NULL ? a->group : command_group_of(a->groups, word);
    a->command = g != NULL ? command_find(g, word) : NULL;
    return a->command != NULL || unknown_word(p, word);
}

/* How many words "TOPIC [PARTITION...]" asks for. */
static void count_positionals(const char *form, size_t *min, size_t *max)
{
    *min = *max = 0;
    for (const char *at = form; at != NULL && *at != '\0';) {
        size_t n = strcspn(at, " ");
        *min += at[0] != '[';
        *max += 1;
        if (memmem(at, n, "...", 3) != NULL) *max = SIZE_MAX / 2;
        at += n + (at[n] == ' ');
    }
}

static bool check(struct parsing *p)
{
    struct args *a = p->args;
    size_t min, max;
    if (args_has(a, "help")) a->action = ARGS_HELP;
    if (a->action != ARGS_RUN) return true;
    if (a->command == NULL)
        return a->group == NULL ? refuse(p, "missing command")
                                : refuse(p, "missing subcommand after '%s'", a->group->name);
    count_positionals(a->command->positionals, &min, &max);
    if (a->positionals_n < min)
        return refuse(p, "missing argument: expected %s", a->command->positionals);
    if (a->positionals_n > max) return refuse(p, "unexpected argument '%s'", a->positionals[max]);
    return true;
}

enum status args_parse(const struct command_group *groups, int argc, char *const *argv,
                       struct args *out, struct err *err)
{
    struct parsing p = { .args = out, .err = err, .argc = argc, .at = 1, .argv = argv };
    bool is_fine = true, are_options = true;
    memset(out, 0, sizeof *out);
    out->groups = groups;
    while (is_fine && p.at < argc) {
        const char *word = argv[p.at++];
        if (are_options && strcmp(word, "--") == 0)
            are_options = false;
        else if (strcmp(word, "--version") == 0 && out->command == NULL)
            out->action = ARGS_VERSION;
        else if (are_options && word[0] == '-' && word[1] != '\0')
            is_fine = take_option(&p, word);
        else
            is_fine = take_word(&p, word);
    }
    return is_fine && check(&p) ? STATUS_OK : STATUS_INVALID;
}

/* ---- asking for them ---- */

static const struct args_option *given_find(const struct args *a, const char *name, size_t skip)
{
    ASSERT(args_has_option(a, name));
    for (size_t i = 0; i < a->options_n; i++)
        if (strcmp(a->options[i].option->name, name) == 0 && skip-- == 0) return &a->options[i];
    return NULL;
}

bool args_has_option(const struct args *a, const char *name)
{
    return option_find(a->command, slice_of_text(name)) != NULL;
}

bool args_has(const struct args *a, const char *name)
{
    return given_find(a, name, 0) != NULL;
}

void args_inherit(struct args *inner, const struct args *outer)
{
    for (size_t i = 0; i < outer->options_n && inner->options_n < ARGS_OPTIONS_MAX; i++) {
        const char *name = outer->options[i].option->name;
        if (args_has_option(inner, name) && !args_has(inner, name))
            inner->options[inner->options_n++] = outer->options[i];
    }
}

const char *args_text(const struct args *a, const char *name, const char *otherwise)
{
    const struct args_option *o = given_find(a, name, 0);
    return o != NULL ? o->text : otherwise;
}

int64_t args_number(const struct args *a, const char *name, int64_t otherwise)
{
    const struct args_option *o = given_find(a, name, 0);
    return o != NULL ? o->number : otherwise;
}

const char *args_repeated(const struct args *a, const char *name, size_t i)
{
    const struct args_option *o = given_find(a, name, i);
    return o != NULL ? o->text : NULL;
}

const char *args_positional(const struct args *a, size_t i)
{
    return i < a->positionals_n ? a->positionals[i] : NULL;
}

bool args_is_dry_run(const struct args *a)
{
    return args_has_option(a, "dry-run") && args_has(a, "dry-run");
}

bool args_is_read_only(const struct args *a)
{
    const struct command *c = a->command;
    if (args_is_dry_run(a)) return true;
    for (size_t i = 0; i < a->options_n; i++)
        if (a->options[i].option->is_change) return false;
    return c->is_read_only && !(c->is_argument_a_change && a->positionals_n > 0);
}
