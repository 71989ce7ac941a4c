/* help -- what --help prints: of everything, of a group, of one command. Made from the tables. */
#ifndef FLOTILLA_CLI_HELP_H
#define FLOTILLA_CLI_HELP_H

#include "controller/cli/arguments/command.h"

/* Text from malloc. Both NULL: the whole; command NULL: the group. */
char *help_text(const struct command_group *groups, const struct command_group *g,
                const struct command *c);

#endif
