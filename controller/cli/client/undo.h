/* Collects the commands that reverse a destructive one, and prints them to standard error in a form
 * that a shell accepts. Start with { .cli = cli }, and always end with undo_finish. */
#ifndef FLOTILLA_CLI_UNDO_H
#define FLOTILLA_CLI_UNDO_H

#include "common/base/text.h"
#include "controller/cli/client/cli.h"

struct undo {
    struct cli *cli;
    /* private */
    struct text text;
    size_t commands;
    bool has_ended_options;
};

/* Begins "flotilla WORDS", with the options that chose the cluster for the running command. */
void undo_command(struct undo *u, const char *words);
/* An argument. Arguments follow all of the command's options. */
void undo_word(struct undo *u, struct slice word);
void undo_option(struct undo *u, const char *name, struct slice value);
__attribute__((format(printf, 3, 4))) void undo_format(struct undo *u, const char *option,
                                                       const char *value_format, ...);
/* Prints the commands under `heading`, unless `result` says that nothing was changed. A timeout may
 * have changed something. Returns `result`. */
int undo_finish(struct undo *u, int result, const char *heading);

#endif
