/* Asks before a destructive command goes ahead. The question is asked only if standard input and
 * standard error are both a terminal, so scripts are never interrupted. */
#ifndef FLOTILLA_CLI_CONFIRM_H
#define FLOTILLA_CLI_CONFIRM_H

#include "controller/cli/client/cli.h"

/* Every command that calls confirm has this option. */
#define CONFIRM_OPTION                                                                             \
    { .name = "yes",                                                                               \
      .letter = 'y',                                                                               \
      .kind = OPTION_FLAG,                                                                         \
      .help = "do not ask for confirmation on a terminal" }

/* Whether a confirmation is the user's own: with --yes, or on a terminal. */
bool confirm_is_explicit(const struct cli *cli);
/* False if the user declined. That has been reported, and the command exits with CLI_FAILED. */
__attribute__((format(printf, 2, 3))) bool confirm(struct cli *cli, const char *question_format,
                                                   ...);

#endif
