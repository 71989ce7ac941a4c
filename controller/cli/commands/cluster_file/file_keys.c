#include "controller/cli/commands/cluster_file/file_keys.h"

#include <ctype.h>

#include "common/base/assert.h"
#include "common/base/edit_distance.h"
#include "common/security/quota.h"
#include "controller/cli/commands/cluster_file/file_reader.h"

static const struct option schema_keys[] = {
    { .name = "file", .kind = OPTION_TEXT, .value = "FILE" },
    { 0 },
};

static const struct option user_keys[] = {
    { .name = "password-env", .kind = OPTION_TEXT, .value = "VARIABLE" },
    { .name = "password-file", .kind = OPTION_TEXT, .value = "FILE" },
    { 0 },
};

static const struct option acl_keys[] = {
    { .name = "absent", .kind = OPTION_FLAG },
    { 0 },
};

/* If two commands have an option of one name, the first one's counts. */
static const struct {
    const char *group, *commands[2];
    const struct option *own_keys;
} sources[DECLARED_KINDS_N] = {
    [DECLARED_TOPIC] = { "topic", { "create" }, NULL },
    [DECLARED_QUEUE] = { "queue", { "create", "config" }, NULL },
    [DECLARED_SUBSCRIPTION] = { "queue", { "subscribe" }, NULL },
    [DECLARED_GROUP] = { "group", { "config" }, NULL },
    [DECLARED_SCHEMA] = { "schema", { "config", "register" }, schema_keys },
    [DECLARED_USER] = { "user", { "create" }, user_keys },
    [DECLARED_ACL] = { "acl", { "add" }, acl_keys },
    [DECLARED_QUOTA] = { "quota", { "set" }, NULL },
};

/* These steer one run of a command, choose its object, or undo something. None is a state. */
static bool steers_a_run(const char *name)
{
    static const char *const names[] = {
        "dry-run",
        "yes",
        "wait",
        "if-not-exists",
        "listener",
        "share-group",
        "sqs",
        "subject",
        "global",
        "restrict-registration",
        "unset",
        "reset",
        "no-dead-letters",
    };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(names[i], name) == 0) return true;
    return false;
}

const struct file_key *file_keys_find(const struct file_keys *keys, const char *name)
{
    for (size_t i = 0; i < keys->n; i++)
        if (strcmp(keys->at[i].name, name) == 0) return &keys->at[i];
    return NULL;
}

static void add_key(struct file_keys *keys, const char *name, enum file_key_role role,
                    const struct option *option)
{
    if (file_keys_find(keys, name) != NULL) return;
    ASSERT(keys->n < FILE_KEYS_MAX);
    keys->at[keys->n++] = (struct file_key){ .name = name, .role = role, .option = option };
}

static void add_options(struct file_keys *keys, const struct option *options)
{
    for (const struct option *o = options; o != NULL && o->name != NULL; o++) {
        if (strcmp(o->name, "config") == 0 || strcmp(o->name, "set") == 0)
            add_key(keys, "config", FILE_KEY_CONFIG, NULL);
        else if (!steers_a_run(o->name))
            add_key(keys, o->name, FILE_KEY_OPTION, o);
    }
}

static const struct command *command_of(const struct command_group *groups,
                                        enum declaration_kind kind, size_t i)
{
    const char *name = sources[kind].commands[i];
    return name != NULL ? command_find(command_group_find(groups, sources[kind].group), name)
                        : NULL;
}

void file_keys_of_object(const struct command_group *groups, enum declaration_kind kind,
                         struct file_keys *out)
{
    out->n = 0;
    if (kind == DECLARED_ACL) add_key(out, "principal", FILE_KEY_PRINCIPAL, NULL);
    if (kind == DECLARED_CLUSTER) add_key(out, "config", FILE_KEY_CONFIG, NULL);
    add_options(out, sources[kind].own_keys);
    for (size_t i = 0; i < 2; i++) {
        const struct command *c = command_of(groups, kind, i);
        if (c != NULL) add_options(out, c->options);
    }
    if (kind == DECLARED_QUEUE && command_of(groups, DECLARED_SUBSCRIPTION, 0) != NULL)
        add_key(out, "subscriptions", FILE_KEY_SUBSCRIPTIONS, NULL);
    for (enum quota_kind limit = 0; kind == DECLARED_QUOTA && limit < QUOTA_KINDS; limit++)
        add_key(out, quota_kind_name(limit), FILE_KEY_LIMIT, NULL);
    if (kind != DECLARED_ACL && kind != DECLARED_QUOTA && kind != DECLARED_USER)
        add_key(out, "accept", FILE_KEY_ACCEPT, NULL);
}

void file_keys_of_top_level(struct file_keys *out)
{
    out->n = 0;
    add_key(out, "owns", FILE_KEY_OWNS, NULL);
    add_key(out, "cluster-id", FILE_KEY_CLUSTER_ID, NULL);
    for (enum declaration_kind kind = 0; kind < DECLARED_KINDS_N; kind++)
        if (kind != DECLARED_SUBSCRIPTION)
            add_key(out, declaration_section(kind), FILE_KEY_SECTION, NULL);
}

const struct option *cluster_file_option(const struct command_group *groups,
                                         enum declaration_kind kind, const char *key)
{
    struct file_keys keys;
    file_keys_of_object(groups, kind, &keys);
    const struct file_key *found = file_keys_find(&keys, key);
    return found != NULL ? found->option : NULL;
}

/* ---- advice ---- */

/* Other tools spell max-attempts as maxAttempts or max_attempts. */
static void keep_letters(const char *word, char out[EDIT_DISTANCE_BYTES_MAX])
{
    size_t n = 0;
    for (; *word != '\0' && n + 1 < EDIT_DISTANCE_BYTES_MAX; word++)
        if (isalnum((unsigned char)*word)) out[n++] = (char)tolower((unsigned char)*word);
    out[n] = '\0';
}

static const char *nearest_key(const struct file_keys *keys, const char *unknown)
{
    enum { NEAR = 2, STEM_BYTES_MIN = 4 };
    char typed[EDIT_DISTANCE_BYTES_MAX], valid[EDIT_DISTANCE_BYTES_MAX];
    const char *best = NULL;
    size_t best_distance = SIZE_MAX;
    keep_letters(unknown, typed);
    for (size_t i = 0; i < keys->n; i++) {
        keep_letters(keys->at[i].name, valid);
        size_t distance = edit_distance(typed, valid);
        bool is_part = strlen(typed) >= STEM_BYTES_MIN &&
                       (strstr(typed, valid) != NULL || strstr(valid, typed) != NULL);
        if (distance >= best_distance || (distance > NEAR && !is_part)) continue;
        best = keys->at[i].name;
        best_distance = distance;
    }
    return best;
}

const char *file_keys_advice(const struct file_keys *keys, const char *unknown, struct arena *arena)
{
    if (strcmp(unknown, "password") == 0 && file_keys_find(keys, "password-env") != NULL)
        return "a file never holds a password, so use password-env or password-file";
    if (strchr(unknown, '.') != NULL && file_keys_find(keys, "config") != NULL)
        return "put settings under 'config'";
    const char *nearest = nearest_key(keys, unknown);
    if (nearest != NULL) return arena_printf(arena, "did you mean '%s'?", nearest);
    const char *all = "the keys are";
    for (size_t i = 0; i < keys->n; i++)
        all = arena_printf(arena, "%s%s %s", all, i > 0 ? "," : "", keys->at[i].name);
    return all;
}
