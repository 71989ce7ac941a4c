/* Translates a command line that uses the words of other tools into Flotilla's own, before
 * args_parse reads it. Pure; habit_table.h has the words. */
#ifndef FLOTILLA_CLI_HABITS_H
#define FLOTILLA_CLI_HABITS_H

#include "controller/cli/arguments/command_line.h"

struct translation {
    struct line_words words; /* the given ones, if they have no habit */
    const char *error;       /* not NULL: the line must not run */
    const char *warning;
};

/* The result points into `typed` and into the arena, which should have no limit. */
struct translation habits_translate(const struct command_group *groups, struct line_words typed,
                                    struct arena *a);
/* Only reads the line, which may be incomplete. */
void habits_read(const struct command_group *groups, struct line_words typed, struct arena *a,
                 struct command_line *out);

#endif
