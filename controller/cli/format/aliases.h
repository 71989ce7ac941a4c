/* The words that users of Kafka's tools, rpk, kcat and nats type by habit, and what each means
 * here. An alias never hides a real command or option. */
#ifndef FLOTILLA_CLI_ALIASES_H
#define FLOTILLA_CLI_ALIASES_H

#include "common/base/slice.h"
#include "controller/cli/format/command.h"

/* An option that an alias stands for or implies. */
struct alias_option {
    const char *name; /* NULL: none */
    const char *value;
};

/* All three return NULL if the word is no alias. `group` is NULL before the first word. */
const struct command_group *alias_group(const struct command_group *groups, const char *word);
const struct command *alias_command(const struct command_group *groups,
                                    const struct command_group *group, const char *word,
                                    struct alias_option *implied);
const struct alias_option *alias_flag(struct slice name);

#endif
