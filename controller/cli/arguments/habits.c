/* A line is translated in three steps:
 *
 * 1. Find the command: Flotilla's own words, or else a row of habit_commands.
 * 2. Read each option by the first row of habit_options that matches, or else as Flotilla's own.
 * 3. Decide, by the kinds of the rows that were used, whether the line runs, runs with a warning,
 *    or fails with the equivalent command.
 *
 * A word that is not understood is passed on, so that args_parse reports it. */
#include "controller/cli/arguments/habits.h"

#include <ctype.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "controller/cli/arguments/habit_table.h"

enum { COMMAND_WORDS_MAX = 3, PATTERN_GROUPS = 4 };

struct reading {
    const struct command_group *groups;
    struct line_words typed;
    int at; /* the next word */
    bool ignores_ambiguous;
    struct command_line *line;
    const char *path, *scope; /* the names by which rows refer to the command */
    /* Positions in `typed`: the first words that are not options, and the action or 0. */
    int words[COMMAND_WORDS_MAX], action_at;
    size_t words_n, command_words_n;
    const char *used[HABIT_KINDS]; /* the first spelling that matched a row of each kind */
    const char *advice;
    const char *without_value; /* an option of another tool that lacks its value */
    bool is_preview;
};

/* An option as it was typed. */
struct spelling {
    const char *name;     /* with its dashes */
    const char *attached; /* the value in the same word, or NULL */
};

static const char *copy(const struct reading *r, struct slice text)
{
    const char *result = text.n > 0 ? arena_text(r->line->arena, text) : "";
    ASSERT(result != NULL);
    return result;
}

/* Takes the next word off a list with spaces. */
static bool next_word(const char **list, struct slice *word)
{
    if (*list == NULL || **list == '\0') return false;
    *word = slice_of(*list, strcspn(*list, " "));
    *list += word->n + ((*list)[word->n] == ' ');
    return true;
}

static bool is_listed(const char *list, const char *name)
{
    for (struct slice word; name != NULL && next_word(&list, &word);)
        if (slice_equal_text(word, name)) return true;
    return false;
}

static bool is_option(const char *word)
{
    return word[0] == '-' && word[1] != '\0';
}

static void note(struct reading *r, enum habit_kind kind, const char *spelling, const char *meaning)
{
    if (r->used[kind] != NULL) return;
    r->used[kind] = spelling;
    if (kind == HABIT_REFUSED) r->advice = meaning;
}

/* ---- meanings ---- */

static const struct command *command_named(const struct reading *r, const char *first,
                                           const char *second)
{
    const struct command_group *g =
        second != NULL ? command_group_find(r->groups, first) : command_group_of(r->groups, first);
    return g != NULL ? command_find(g, second != NULL ? second : first) : NULL;
}

static const struct command *command_at(const struct reading *r, const char *path)
{
    const char *slash = strchr(path, '/');
    const struct command *c =
        slash != NULL ? command_named(r, copy(r, slice_of(path, (size_t)(slash - path))), slash + 1)
                      : command_named(r, path, NULL);
    ASSERT(c != NULL);
    return c;
}

static const char *expand(const struct reading *r, const char *text, const char *value,
                          const regmatch_t *groups)
{
    struct text out = { 0 };
    for (; *text != '\0'; text++) {
        if (*text != '$') {
            text_add(&out, "%c", *text);
            continue;
        }
        ASSERT(groups != NULL);
        const regmatch_t *group = &groups[*++text - '0'];
        text_add(&out, "%.*s", (int)(group->rm_eo - group->rm_so), value + group->rm_so);
    }
    char *expanded = text_take(&out);
    const char *result = copy(r, slice_of_text(expanded));
    free(expanded);
    return result;
}

/* The value of the part is not expanded yet. Another command is returned as LINE_UNKNOWN. */
static struct line_part part_of(const struct reading *r, struct slice item)
{
    const char *text = copy(r, item), *equals = strchr(text, '=');
    const char *name = text + strspn(text, "?!-");
    return (struct line_part){
        .kind = text[0] == '-'                    ? LINE_OPTION
                : text[0] == '?'                  ? LINE_DEFAULT
                : text[0] == '!'                  ? LINE_CANCELLED
                : isupper((unsigned char)text[0]) ? LINE_ARGUMENT
                                                  : LINE_UNKNOWN,
        .name = copy(r, slice_of(name, strcspn(name, "="))),
        .value = equals != NULL ? equals + 1 : NULL,
    };
}

static void add_meaning(struct reading *r, const char *meaning, const char *value,
                        const regmatch_t *groups)
{
    for (struct slice item; next_word(&meaning, &item);) {
        struct line_part part = part_of(r, item);
        if (part.value != NULL) part.value = expand(r, part.value, value, groups);
        if (part.kind == LINE_UNKNOWN)
            r->line->command = command_at(r, part.name);
        else
            command_line_add(r->line, part);
    }
}

static bool has_meaning(const struct reading *r, const struct command *c, const char *meaning)
{
    for (struct slice item; next_word(&meaning, &item);) {
        struct line_part part = part_of(r, item);
        if (part.kind == LINE_ARGUMENT ? c == NULL || !command_has_argument(c, part.name)
                                       : option_find(c, slice_of_text(part.name)) == NULL)
            return false;
    }
    return true;
}

/* ---- options ---- */

static struct spelling spelling_of(const struct reading *r, const char *word)
{
    bool is_long = word[1] == '-';
    size_t n = is_long ? strcspn(word, "=") : 2;
    return (struct spelling){ copy(r, slice_of(word, n)),
                              word[n] != '\0' ? word + n + is_long : NULL };
}

static const struct option *own_option(const struct command *c, struct spelling s)
{
    return s.name[1] == '-' ? option_find(c, slice_of_text(s.name + 2))
                            : option_find_letter(c, s.name[1]);
}

static bool matches(const char *pattern, const char *value, regmatch_t groups[PATTERN_GROUPS])
{
    regex_t regex;
    int failed = regcomp(&regex, pattern, REG_EXTENDED);
    ASSERT(failed == 0);
    bool is_whole = regexec(&regex, value, PATTERN_GROUPS, groups, 0) == 0 &&
                    groups[0].rm_so == 0 && value[groups[0].rm_eo] == '\0';
    regfree(&regex);
    return is_whole;
}

/* `c` is NULL to find only the rows for all commands. */
static bool is_in_scope(const struct reading *r, const struct command *c,
                        const struct habit_option *row, struct spelling s)
{
    if (!is_listed(row->typed, s.name) || (row->pattern == NULL && s.attached != NULL))
        return false;
    if (row->kind == HABIT_AMBIGUOUS && r->ignores_ambiguous) return false;
    if (row->scopes != NULL)
        return c != NULL && (is_listed(row->scopes, r->path) || is_listed(row->scopes, r->scope));
    return own_option(c, s) == NULL &&
           (row->kind == HABIT_REFUSED || has_meaning(r, c, row->meaning));
}

static const struct habit_option *find_row(const struct reading *r, const struct command *c,
                                           struct spelling s, const char *value,
                                           regmatch_t groups[PATTERN_GROUPS])
{
    for (const struct habit_option *row = habit_options; row->typed != NULL; row++) {
        if (!is_in_scope(r, c, row, s)) continue;
        if (row->pattern == NULL) return row;
        if (value == NULL ? row->pattern[0] == '\0' : matches(row->pattern, value, groups))
            return row;
    }
    return NULL;
}

static bool takes_list(const struct reading *r, const struct command *c, struct spelling s)
{
    for (const struct habit_option *row = habit_options; row->typed != NULL; row++)
        if (row->is_list && is_in_scope(r, c, row, s)) return true;
    return false;
}

/* Commas in brackets belong to the item, as in cleanup.policy=[compact,delete]. */
static size_t item_length(const char *list)
{
    size_t n = 0;
    for (bool is_in_brackets = false; list[n] != '\0' && (list[n] != ',' || is_in_brackets); n++)
        if (list[n] == '[' || list[n] == ']') is_in_brackets = list[n] == '[';
    return n;
}

static const struct habit_option *apply_row(struct reading *r, const struct command *c,
                                            struct spelling s, const char *value)
{
    regmatch_t groups[PATTERN_GROUPS];
    const struct habit_option *row = find_row(r, c, s, value, groups);
    if (row == NULL) return NULL;
    note(r, row->kind, s.name, row->meaning);
    r->is_preview |= row->is_preview;
    if (row->kind != HABIT_REFUSED) add_meaning(r, row->meaning, value, groups);
    return row;
}

static const char *value_of(const struct reading *r, struct spelling s)
{
    return s.attached != NULL ? s.attached : r->at < r->typed.n ? r->typed.at[r->at] : NULL;
}

/* Whether only habits explain the option, and all of them take a value. */
static bool needs_value(const struct reading *r, const struct command *c, struct spelling s)
{
    bool has_row = false;
    for (const struct habit_option *row = habit_options; row->typed != NULL; row++) {
        if (!is_in_scope(r, c, row, s)) continue;
        if (row->pattern == NULL || row->pattern[0] == '\0') return false;
        has_row = true;
    }
    return has_row && own_option(c, s) == NULL;
}

static bool is_known_option(const struct reading *r, const char *word)
{
    if (strncmp(word, "--", 2) != 0) return false;
    struct spelling s = spelling_of(r, word);
    for (const struct habit_option *row = habit_options; row->typed != NULL; row++)
        if (is_listed(row->typed, s.name)) return true;
    return own_option(r->line->command, s) != NULL ||
           (r->action_at != 0 && word == r->typed.at[r->action_at]);
}

static bool read_habit(struct reading *r, const struct command *c, struct spelling s)
{
    const char *value = value_of(r, s), *rest = value;
    if (s.attached == NULL && (value == NULL || is_known_option(r, value)) &&
        needs_value(r, c, s)) {
        r->without_value = s.name;
        note(r, HABIT_ACCEPTED, s.name, NULL);
        return true;
    }
    if (value != NULL && takes_list(r, c, s)) {
        do {
            size_t n = item_length(rest);
            apply_row(r, c, s, copy(r, slice_of(rest, n)));
            rest += n;
        } while (*rest++ == ',' && !r->line->is_too_long);
    } else {
        const struct habit_option *row = apply_row(r, c, s, value);
        if (row == NULL) return false;
        if (row->pattern == NULL) return true;
    }
    r->at += s.attached == NULL && value != NULL;
    return true;
}

static bool read_own(struct reading *r, const struct command *c, struct spelling s)
{
    const struct option *o = own_option(c, s);
    if (o == NULL) return false;
    bool is_flag = o->kind == OPTION_FLAG;
    const char *value = is_flag ? s.attached : value_of(r, s);
    if (is_flag != (value == NULL)) return false;
    r->at += !is_flag && s.attached == NULL;
    command_line_add(r->line, (struct line_part){ LINE_OPTION, o->name, value });
    return true;
}

static bool read_option(struct reading *r, const char *word)
{
    struct spelling s = spelling_of(r, word);
    const struct command *c = r->line->command;
    /* Before the command's words, the options of all commands win over its own. */
    bool is_early = r->command_words_n > 0 && r->at <= r->words[r->command_words_n - 1];
    if (is_early && r->action_at == 0 && (read_habit(r, NULL, s) || read_own(r, NULL, s)))
        return true;
    return read_habit(r, c, s) || read_own(r, c, s);
}

/* ---- the command ---- */

static bool takes_value_anywhere(const struct reading *r, struct spelling s)
{
    const struct option *o = own_option(NULL, s);
    if (o != NULL) return o->kind != OPTION_FLAG;
    for (const struct habit_option *row = habit_options; row->typed != NULL; row++)
        if (is_listed(row->typed, s.name)) return row->pattern != NULL;
    return false;
}

static void find_words(struct reading *r)
{
    for (int i = 1; i < r->typed.n && r->words_n < COMMAND_WORDS_MAX; i++) {
        const char *word = r->typed.at[i];
        if (is_option(word)) {
            struct spelling s = spelling_of(r, word);
            i += s.attached == NULL && takes_value_anywhere(r, s);
        } else if (r->words_n > 0 || strcmp(word, "help") != 0) {
            r->words[r->words_n++] = i;
        }
    }
}

static const char *synonym(const struct habit_synonym *table, const char *word)
{
    for (; table->typed != NULL; table++)
        if (strcmp(table->typed, word) == 0) return table->word;
    return word;
}

/* Empty if the line has no such word. "kafka-topics.sh" becomes "topic". */
static const char *command_word(const struct reading *r, size_t i)
{
    const char *word = i < r->words_n ? r->typed.at[r->words[i]] : "";
    if (i > 0) return word;
    if (strncmp(word, "kafka-", strlen("kafka-")) == 0) {
        word += strlen("kafka-");
        word = copy(r, slice_of(word, strcspn(word, ".")));
    }
    return synonym(habit_groups, word);
}

static int find_action(const struct reading *r, const char *action)
{
    for (int i = 1; i < r->typed.n && strcmp(r->typed.at[i], "--") != 0; i++)
        if (strcmp(r->typed.at[i], action) == 0) return i;
    return 0;
}

/* A misspelled subcommand must not become the topic of --delete. `n` counts the row's words. */
static bool may_have_action(const struct reading *r, const struct habit_command *row, size_t n)
{
    if (n > 0) return r->words_n == n || r->words[n] != r->words[n - 1] + 1;
    if (r->words_n > 0)
        return row->kind != HABIT_SUGGESTED &&
               command_group_find(r->groups, command_word(r, 0)) == NULL;
    return find_action(r, "--help") + find_action(r, "-h") + find_action(r, "help") +
               find_action(r, "--version") ==
           0;
}

static bool take_command_row(struct reading *r, const struct habit_command *row)
{
    const char *typed = row->typed;
    size_t n = 0;
    for (struct slice word; next_word(&typed, &word); n++)
        if (!slice_equal_text(word, command_word(r, n))) return false;
    if (row->action != NULL) {
        if (!may_have_action(r, row, n)) return false;
        if ((r->action_at = find_action(r, row->action)) == 0) return false;
    }
    note(r, row->kind, row->action != NULL ? row->action : row->typed, row->meaning);
    r->command_words_n = n;
    r->scope = row->scope;
    if (row->command == NULL) return true;
    r->line->command = command_at(r, row->command);
    add_meaning(r, row->meaning, NULL, NULL);
    return true;
}

static bool take_command(struct reading *r, const char *first, const char *second)
{
    r->line->command = command_named(r, first, second);
    if (r->line->command == NULL) return false;
    r->command_words_n = second != NULL ? 2 : 1;
    return true;
}

static void find_command(struct reading *r)
{
    const char *first = command_word(r, 0), *second = command_word(r, 1);
    if (r->words_n > 0 && strcmp(first, r->typed.at[r->words[0]]) != 0)
        note(r, HABIT_ACCEPTED, first, NULL);
    if (take_command(r, first, NULL) || take_command(r, first, second)) return;
    if (take_command(r, first, synonym(habit_verbs, second))) {
        note(r, HABIT_ACCEPTED, second, NULL);
        return;
    }
    for (const struct habit_command *row = habit_commands; row->typed != NULL; row++)
        if (take_command_row(r, row)) return;
}

/* ---- the line ---- */

static void read_word(struct reading *r, int at)
{
    const char *word = r->typed.at[at];
    for (size_t i = 0; i < r->command_words_n; i++)
        if (r->words[i] == at) return;
    if (strcmp(word, "help") == 0 && r->words_n > 0 && at < r->words[0]) {
        command_line_add(r->line, (struct line_part){ LINE_OPTION, "help", NULL });
        return;
    }
    if (r->line->command == NULL && r->words_n > 0 && at == r->words[0] &&
        command_group_find(r->groups, command_word(r, 0)) != NULL)
        word = command_word(r, 0);
    command_line_add(r->line, (struct line_part){ LINE_ARGUMENT, NULL, word });
}

static void read_line(struct reading *r, struct arena *a)
{
    *r->line = (struct command_line){ .arena = a };
    find_words(r);
    find_command(r);
    const struct command *c = r->line->command;
    if (c != NULL)
        r->path = c->group != NULL ? arena_printf(a, "%s/%s", c->group, c->name) : c->name;
    bool are_options = true;
    for (r->at = 1; r->at < r->typed.n && !r->line->is_too_long;) {
        int at = r->at++;
        const char *word = r->typed.at[at];
        if (are_options && strcmp(word, "--") == 0) {
            are_options = false;
        } else if (!are_options || !is_option(word)) {
            read_word(r, at);
        } else if (!read_option(r, word) && at != r->action_at) {
            command_line_add(r->line, (struct line_part){ LINE_UNKNOWN, NULL, word });
            return; /* the next word may be its value */
        }
    }
}

void habits_read(const struct command_group *groups, struct line_words typed, struct arena *a,
                 struct command_line *out)
{
    read_line(&(struct reading){ .groups = groups, .typed = typed, .line = out }, a);
}

/* ---- deciding ---- */

static bool has(const struct reading *r, enum line_part_kind kind, const char *name)
{
    return command_line_find(r->line, kind, name) != NULL;
}

static bool is_reset(const struct reading *r)
{
    return r->path != NULL && strcmp(r->path, "group/reset") == 0;
}

static const char *check_line(struct reading *r)
{
    struct arena *a = r->line->arena;
    struct err err;
    if (r->advice != NULL)
        return arena_printf(a, "%s is not supported: %s", r->used[HABIT_REFUSED], r->advice);
    if (r->without_value != NULL && !has(r, LINE_OPTION, "help"))
        return arena_printf(a, "%s needs a value", r->without_value);
    if (r->line->is_too_long) return "too many options or arguments";
    if (is_reset(r) && command_line_count_arguments(r->line) > 1)
        command_line_add(r->line, (struct line_part){ LINE_CANCELLED, "all-topics", NULL });
    if (has(r, LINE_OPTION, "help") || command_line_arrange(r->line, &err)) return NULL;
    return copy(r, slice_of_text(err.text));
}

/* Kafka's script previews a reset unless it gets --execute, and Flotilla carries it out unless it
 * gets --dry-run. Flotilla also has a default position, which the other tools lack. */
static void check_reset(struct reading *r, struct translation *out)
{
    struct arena *a = r->line->arena;
    bool executes = has(r, LINE_CANCELLED, "dry-run"), previews = has(r, LINE_OPTION, "dry-run");
    bool has_position = has(r, LINE_OPTION, "to") || has(r, LINE_OPTION, "shift-by") ||
                        has(r, LINE_OPTION, "offsets");
    if (executes && previews) {
        out->error = "--execute and --dry-run contradict each other";
    } else if (!has_position) {
        out->error = "missing position: add --to WHERE or --shift-by N";
    } else if (executes || previews) {
        return;
    } else if (has(r, LINE_DEFAULT, "dry-run")) {
        out->warning = "as in Kafka, --reset-offsets only previews; add --execute to commit";
    } else if (r->is_preview) {
        out->error = arena_printf(a,
                                  "add --execute or --dry-run, because Kafka's script would only "
                                  "preview this reset; to commit it, run: %s",
                                  command_line_text(r->line));
    }
}

/* Beside --fixed-key, --key can only mean the separator. */
static bool repeats_fixed_key(const struct command_line *line)
{
    size_t n = 0;
    for (const struct line_part *p = line->parts; p < line->parts + line->n; p++)
        n += p->kind == LINE_OPTION && strcmp(p->name, "fixed-key") == 0;
    return n > 1;
}

static void read_unambiguously(struct reading *r, struct arena *a)
{
    *r = (struct reading){
        .groups = r->groups, .typed = r->typed, .line = r->line, .ignores_ambiguous = true
    };
    read_line(r, a);
}

struct translation habits_translate(const struct command_group *groups, struct line_words typed,
                                    struct arena *a)
{
    struct translation out = { .words = typed };
    struct command_line line;
    struct reading r = { .groups = groups, .typed = typed, .line = &line };
    struct args args;
    bool has_habit = false;
    read_line(&r, a);
    if (r.used[HABIT_AMBIGUOUS] != NULL && repeats_fixed_key(&line)) read_unambiguously(&r, a);
    for (size_t kind = 0; kind < HABIT_KINDS; kind++) has_habit |= r.used[kind] != NULL;
    if (!has_habit || (out.error = check_line(&r)) != NULL) return out;
    out.words = command_line_words(&line);
    if (args_parse(groups, out.words.n, out.words.at, &args, NULL) != STATUS_OK) {
        /* A line that is valid as it was typed keeps its meaning. For any other, the caller's
         * args_parse reports the mistake. */
        if (args_parse(groups, typed.n, typed.at, &args, NULL) == STATUS_OK) out.words = typed;
        return out;
    }
    if (args.action != ARGS_RUN) return out;
    if (is_reset(&r)) check_reset(&r, &out);
    const char *ambiguous = r.used[HABIT_AMBIGUOUS], *suggested = r.used[HABIT_SUGGESTED];
    if (out.error != NULL || (ambiguous == NULL && suggested == NULL)) return out;
    if (suggested != NULL || r.used[HABIT_ACCEPTED] != NULL) {
        out.error =
            arena_printf(a, "%s is not supported in this sense; run: %s",
                         suggested != NULL ? suggested : ambiguous, command_line_text(&line));
        return out;
    }
    out.warning =
        arena_printf(a, "%s has another meaning in rpk and kcat; if you meant theirs, run: %s",
                     ambiguous, command_line_text(&line));
    read_unambiguously(&r, a);
    out.error = check_line(&r);
    out.words = command_line_words(&line);
    return out;
}
