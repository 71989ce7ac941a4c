/* What the console's pages may ask for. An action is either a command of the CLI, whose JSON output
 * is the result, or a view of the console's own. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_ACTIONS_H
#define FLOTILLA_CONTROLLER_CONSOLE_ACTIONS_H

#include "controller/cli/client/cli.h"

struct console_action {
    const char *name; /* its path below /console/api/ */
    /* A command: its words, and the options that a page may set, separated by spaces. */
    const char *group, *command, *options;
    /* Or a view, which prints its result with view_print and returns an enum cli_exit. */
    int (*view)(struct cli *cli, const json_t *parameters);
    bool is_change;         /* it gets more time */
    bool has_findings;      /* whose remedies a page offers (remedies.h) */
    bool is_never_repeated; /* a second run would double it */
    bool spares_own_user;   /* its argument is a user, who must not be the one who is signed in */
    bool rejects_arguments; /* they would turn the command into another one */
};

/* NULL if there is none of that name. */
const struct console_action *console_action_find(const char *name);
/* Whether it is a change, and no dry run. */
bool console_action_changes(const struct console_action *action, const json_t *parameters);
/* For tests that check every action. NULL behind the last. */
const struct console_action *console_action_at(size_t i);
/* The command's option of that name, or NULL unless a page may set it. */
const struct option *console_action_option(const struct console_action *action, const char *name);

/* Turns {"args": ["orders"], "options": {"partitions": 3, "config": ["a=1", "b=2"]}} into the
 * arguments of the action's command, in the arena. A value never becomes an option, whatever it
 * begins with. Returns STATUS_INVALID if `err` says what is wrong. */
enum status console_action_args(const struct console_action *action, const json_t *parameters,
                                struct arena *a, struct args *out, struct err *err);

#endif
