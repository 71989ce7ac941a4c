/* A command line that is put together from parts in any order, and then written as arguments for
 * args_parse or as text for a shell. Pure. Everything lives in the arena. */
#ifndef FLOTILLA_CLI_COMMAND_LINE_H
#define FLOTILLA_CLI_COMMAND_LINE_H

#include "common/base/arena.h"
#include "controller/cli/arguments/args.h"

enum line_part_kind {
    LINE_OPTION,
    LINE_DEFAULT,   /* an option that gives way to another part of its name */
    LINE_CANCELLED, /* it only makes a default give way */
    LINE_ARGUMENT,
    LINE_UNKNOWN, /* a word that args_parse will reject */
};

struct line_part {
    enum line_part_kind kind;
    /* Of an option, without dashes. For an argument, what the usage calls it, or NULL if its
     * position decides. */
    const char *name;
    const char *value; /* NULL for a flag */
};

enum { LINE_PARTS_MAX = ARGS_OPTIONS_MAX + ARGS_POSITIONALS_MAX };

struct command_line {
    struct arena *arena;
    const struct command *command; /* NULL: the first arguments are the unknown command's words */
    struct line_part parts[LINE_PARTS_MAX];
    size_t n;
    bool is_too_long; /* parts were dropped */
};

struct line_words {
    char **at; /* begins with the program's name */
    int n;
};

void command_line_add(struct command_line *l, struct line_part part);
/* NULL if there is no such part. */
const struct line_part *command_line_find(const struct command_line *l, enum line_part_kind kind,
                                          const char *name);
size_t command_line_count_arguments(const struct command_line *l);
/* Puts the arguments into the order of the command's usage. False if one would take the place of
 * another, such as a topic that of the group. */
bool command_line_arrange(struct command_line *l, struct err *err);

struct line_words command_line_words(const struct command_line *l);
const char *command_line_text(const struct command_line *l);

/* Whether the command's usage has an argument that begins with this name. */
bool command_has_argument(const struct command *c, const char *name);
/* The usage of the i-th argument without its bracket, as in "TOPIC...]". Empty if there is none. */
struct slice command_argument(const struct command *c, size_t i);

#endif
