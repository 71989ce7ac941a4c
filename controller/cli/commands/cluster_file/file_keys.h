/* The keys that a cluster file may have. Those of an object come from the tables of its commands, so
 * a new option needs no change here. Pure. */
#ifndef FLOTILLA_CLI_FILE_KEYS_H
#define FLOTILLA_CLI_FILE_KEYS_H

#include "controller/cli/arguments/command.h"
#include "controller/cli/commands/cluster_file/declarations.h"

enum file_key_role {
    FILE_KEY_OPTION,
    FILE_KEY_CONFIG, /* a mapping of settings */
    FILE_KEY_LIMIT,  /* one setting of a quota */
    FILE_KEY_ACCEPT,
    FILE_KEY_PRINCIPAL,
    FILE_KEY_SUBSCRIPTIONS,
    FILE_KEY_SECTION,
    FILE_KEY_OWNS,
    FILE_KEY_CLUSTER_ID,
};

struct file_key {
    const char *name;
    enum file_key_role role;
    const struct option *option; /* only for FILE_KEY_OPTION */
};

enum { FILE_KEYS_MAX = 48 };

struct file_keys {
    struct file_key at[FILE_KEYS_MAX];
    size_t n;
};

void file_keys_of_object(const struct command_group *groups, enum declaration_kind kind,
                         struct file_keys *out);
void file_keys_of_top_level(struct file_keys *out);

/* NULL if there is none. */
const struct file_key *file_keys_find(const struct file_keys *keys, const char *name);
/* What to write instead of an unknown key, as the end of a sentence; in the arena. */
const char *file_keys_advice(const struct file_keys *keys, const char *unknown,
                             struct arena *arena);

#endif
