/* args -- a command line, understood: which command, its options and its other words. Pure; every
 * mistake is one sentence. Options may stand anywhere behind the command: --name VALUE, --name=VALUE,
 * -n VALUE, -nVALUE; "--" ends them. */
#ifndef FLOTILLA_CLI_ARGS_H
#define FLOTILLA_CLI_ARGS_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/err.h"
#include "common/base/status.h"
#include "controller/cli/arguments/command.h"

enum { ARGS_OPTIONS_MAX = 256, ARGS_POSITIONALS_MAX = 4096 };

enum args_action {
    ARGS_RUN,
    ARGS_HELP, /* of the command, else of the group, else of the whole */
    ARGS_VERSION,
};

struct args_option {
    const struct option *option;
    const char *text;
    int64_t number;
};

struct args {
    enum args_action action;
    const struct command_group *groups;           /* the table that the line was parsed against */
    const struct command_group *group;            /* NULL: none was named */
    const struct command *command;                /* NULL: help of a group, or of all */
    struct args_option options[ARGS_OPTIONS_MAX]; /* texts point into argv */
    size_t options_n;
    const char *positionals[ARGS_POSITIONALS_MAX];
    size_t positionals_n;
};

/* INVALID: err says what is wrong, and where to read on. */
enum status args_parse(const struct command_group *groups, int argc, char *const *argv,
                       struct args *out, struct err *err);

/* Checks one value as args_parse does. It sets *number only for a number or a duration. */
bool args_check_value(const struct option *o, const char *text, int64_t *number, struct err *err);

/* Gives `inner` the options of `outer` that its command has too, and that it was not given. */
void args_inherit(struct args *inner, const struct args *outer);

/* Whether the command takes this option at all. */
bool args_has_option(const struct args *a, const char *name);
/* `name` is one of the command's options or of all commands'. */
bool args_has(const struct args *a, const char *name);
const char *args_text(const struct args *a, const char *name, const char *otherwise);
int64_t args_number(const struct args *a, const char *name, int64_t otherwise);
/* The i-th time a repeatable option was given; NULL behind the last. */
const char *args_repeated(const struct args *a, const char *name, size_t i);
/* NULL if there are not so many. */
const char *args_positional(const struct args *a, size_t i);

bool args_is_dry_run(const struct args *a);
/* Whether this command line cannot change a cluster. */
bool args_is_read_only(const struct args *a);

#endif
