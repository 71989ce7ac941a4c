#include "controller/cli/format/aliases.h"

#include <string.h>

static const struct {
    const char *word, *group;
} groups[] = {
    { "topics", "topic" },         { "groups", "group" },     { "brokers", "broker" },
    { "partitions", "partition" }, { "acls", "acl" },         { "users", "user" },
    { "context", "profile" },      { "profiles", "profile" },
};

/* As the group of a word, "" means none and "*" means any. As that of a command, "" means none and
 * "*" means the same. */
static const struct command_alias {
    const char *word_group, *word, *group, *command;
    struct alias_option implied;
} commands[] = {
    { "topic", "produce", "", "produce", { 0 } },
    { "topic", "consume", "", "consume", { 0 } },
    { "topic", "trim-prefix", "topic", "trim", { 0 } },
    { "topic", "purge", "topic", "trim", { "to", "end" } },
    { "topic", "alter-config", "topic", "config", { 0 } },
    { "group", "seek", "group", "reset", { 0 } },
    { "cluster", "health", "cluster", "status", { "check", "" } },
    { "cluster", "info", "cluster", "status", { 0 } },
    { "cluster", "logdirs", "cluster", "disk", { 0 } },
    { "cluster", "loggers", "cluster", "log-level", { 0 } },
    { "cluster", "balance", "cluster", "rebalance", { 0 } },
    { "", "status", "cluster", "status", { 0 } },
    { "", "pub", "", "produce", { 0 } },
    { "", "sub", "", "consume", { "follow", "" } },
    { "*", "ls", "*", "list", { 0 } },
    { "*", "rm", "*", "delete", { 0 } },
    { "*", "info", "*", "describe", { 0 } },
};

static const struct {
    const char *name;
    struct alias_option option;
} flags[] = {
    { "from-beginning", { "from", "beginning" } },
    { "to-earliest", { "to", "beginning" } },
    { "to-latest", { "to", "end" } },
};

const struct command_group *alias_group(const struct command_group *all, const char *word)
{
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++)
        if (strcmp(groups[i].word, word) == 0) return command_group_find(all, groups[i].group);
    return NULL;
}

const struct command *alias_command(const struct command_group *all,
                                    const struct command_group *group, const char *word,
                                    struct alias_option *implied)
{
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        const struct command_alias *a = &commands[i];
        bool is_for_any = strcmp(a->word_group, "*") == 0;
        if (strcmp(a->word, word) != 0) continue;
        if (is_for_any && group != NULL) return command_find(group, a->command);
        if (strcmp(a->word_group, group != NULL ? group->name : "") != 0) continue;
        *implied = a->implied;
        return command_find(a->group[0] != '\0' ? command_group_find(all, a->group)
                                                : command_group_of(all, a->command),
                            a->command);
    }
    return NULL;
}

const struct alias_option *alias_flag(struct slice name)
{
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (slice_equal_text(name, flags[i].name)) return &flags[i].option;
    return NULL;
}
