/* command -- one thing that flotilla does: its words, options, help and function. The tables are
 * generated from ../interface, and ../cli_main.c lists the groups. */
#ifndef FLOTILLA_CLI_COMMAND_H
#define FLOTILLA_CLI_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/slice.h"

struct args;
struct cli;

enum option_kind {
    OPTION_FLAG,
    OPTION_TEXT,
    OPTION_NUMBER,   /* min to max */
    OPTION_DURATION, /* 500ms, 30s, 5m, 1h; kept in milliseconds */
    OPTION_CHOICE,   /* one of choices */
};

struct option {
    const char *name; /* without the dashes; NULL ends a table */
    char letter;      /* '\0' = none */
    enum option_kind kind;
    const char *value; /* what --help calls it; NULL for a flag */
    const char *help;
    int64_t min, max;
    const char *choices; /* "table|json" */
    unsigned is_repeatable : 1;
    unsigned is_change : 1; /* with it, a read-only command changes the cluster */
};

struct command {
    const char *group; /* "topic"; NULL: the command has no group */
    const char *name;  /* "create" */
    /* What stands without dashes: "TOPIC", "[TOPIC...]", "PARTITION BROKER". */
    const char *positionals;
    const char *summary;  /* one line */
    const char *help;     /* paragraphs, lines as they are */
    const char *examples; /* lines; those that begin with "flotilla " are parsed by a test */
    const struct option *options; /* NULL = only those of all commands */
    /* An enum cli_exit. */
    int (*run)(struct cli *cli, const struct args *args);
    bool is_read_only;         /* see args_is_read_only */
    bool is_argument_a_change; /* like an option with is_change */
    bool uses_only_brokers;    /* and waits for them */
    bool is_local;             /* it contacts no cluster */
};

struct command_group {
    const char *name; /* NULL: commands without a group. "user key" is a subgroup of "user". */
    const char *summary;
    const struct command *commands; /* ends with one without a name */
    const char *heading;            /* in --help, if there is no name */
};

/* Options of every command. */
extern const struct option common_options[];

/* An option of the command, which may be NULL, or else of all commands. NULL if there is none. */
const struct option *option_find(const struct command *c, struct slice name);
const struct option *option_find_letter(const struct command *c, char letter);

/* `groups` ends with a group without commands. These return NULL if nothing matches. */
const struct command_group *command_group_find(const struct command_group *groups,
                                               const char *name);
/* The word that leads from `parent`, which may be NULL, to its subgroup `g`. */
const char *command_subgroup_word(const struct command_group *parent,
                                  const struct command_group *g);
const struct command_group *command_subgroup_find(const struct command_group *groups,
                                                  const struct command_group *parent,
                                                  const char *word);
/* The group without a name that has this command, or NULL. */
const struct command_group *command_group_of(const struct command_group *groups,
                                             const char *command_name);
const struct command *command_find(const struct command_group *g, const char *name);
/* The nearest word to one that does not exist, NULL if none is near. group NULL: a group's name or a
 * command without one. */
const char *command_nearest(const struct command_group *groups, const struct command_group *g,
                            const char *word);
/* The same for the name of an option. command NULL: of those that all have. */
const char *option_nearest(const struct command *c, const char *word);

#endif
