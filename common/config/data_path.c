/* The `data` option as people type it. No shell sees a configuration file, so ~ and $VARIABLES
 * are expanded here, and a list of directories is rejected.
 *
 * Version 0.1.0 took all of these literally and created a directory of that name. A directory that
 * exists under the literal name may therefore hold the node's data, and it stays in use. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "common/config/state.h"
#include "common/config/value.h"

static const char create_it[] = "If this is the literal name, create the directory first";

static bool begins_variable(const char *at)
{
    return at[0] == '$' && (at[1] == '{' || at[1] == '_' || isalpha((unsigned char)at[1]));
}

static bool needs_expansion(const char *path)
{
    for (const char *at = path; *at != '\0'; at++)
        if (begins_variable(at)) return true;
    return path[0] == '~';
}

static bool is_list(const char *path)
{
    return strchr(path, ',') != NULL || strstr(path, ";/") != NULL || strstr(path, " /") != NULL ||
           strstr(path, ":/") != NULL;
}

/* Quotes and spaces that were not meant as part of the name, which make the path a relative one. */
static bool has_stray_prefix(const char *path)
{
    static const char *const prefixes[] = { " ", "\"", "'", "\xc2\xa0", "\xe2\x80" };
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (strncmp(path, prefixes[i], strlen(prefixes[i])) == 0) return true;
    return false;
}

static bool exists(const struct config_sources *from, const char *path)
{
    return from->is_directory != NULL && from->is_directory(path);
}

static bool add_variable(const struct config_sources *from, struct slice name, struct text *out,
                         struct err *why)
{
    for (char *const *entry = from->environment; entry != NULL && *entry != NULL; entry++) {
        if (strncmp(*entry, (const char *)name.at, name.n) != 0 || (*entry)[name.n] != '=')
            continue;
        if ((*entry)[name.n + 1] == '\0') break;
        text_add(out, "%s", *entry + name.n + 1);
        return true;
    }
    err_set(why, "needs the environment variable %.*s, which is empty or not set", (int)name.n,
            (const char *)name.at);
    return false;
}

static bool expand(const struct config_sources *from, const char *at, struct text *out,
                   struct err *why)
{
    if (at[0] == '~' && at[1] != '/' && at[1] != '\0') {
        err_set(why, "uses ~user, which is not expanded; write the full path");
        return false;
    }
    if (at[0] == '~' && !add_variable(from, slice_of_text("HOME"), out, why)) return false;
    for (at += at[0] == '~'; *at != '\0';) {
        if (!begins_variable(at)) {
            text_add(out, "%c", *at++);
            continue;
        }
        bool has_braces = at[1] == '{';
        const char *name = at + 1 + has_braces, *end = name;
        while (isalnum((unsigned char)*end) || *end == '_') end++;
        if (end == name || (has_braces && *end != '}')) {
            err_set(why, "has a variable that is written neither as $NAME nor as ${NAME}");
            return false;
        }
        if (!add_variable(from, slice_of(name, (size_t)(end - name)), out, why)) return false;
        at = end + has_braces;
    }
    return true;
}

static bool expand_slot(struct config *c, const struct config_sources *from,
                        const struct config_slot *slot, struct err *err)
{
    struct text text = { 0 };
    struct err why;
    const char *invalid;
    bool ok = expand(from, slot->field, &text, &why);
    char *expanded = text_take(&text);
    if (ok && !config_value_parse(slot->option, slice_of_text(expanded), slot->field, &invalid)) {
        err_set(&why, "expands to a path that %s", invalid);
        ok = false;
    }
    free(expanded);
    return ok ||
           config_refuse(c, slot, slice_of_text(slot->field), err, "%s. %s", why.text, create_it);
}

bool config_resolve_data_path(struct config *c, const struct config_sources *from, struct err *err)
{
    struct config_slot slot = config_slot_named(c, "data");
    const char *path = slot.field;
    char where[CONFIG_WHERE_SIZE];
    config_where(c, slot.origin, slot.key, where);
    if (has_stray_prefix(path))
        config_warn(c,
                    "data directory begins with a space or quote and is a relative path "
                    "source=\"%s\" data=\"%s\"",
                    where, path);
    if (needs_expansion(path) && !exists(from, path) && !expand_slot(c, from, &slot, err))
        return false;
    if (!needs_expansion(path) && !is_list(path)) return true;
    if (exists(from, path)) {
        config_warn(c,
                    "data directory exists under its literal name and stays in use "
                    "source=\"%s\" data=\"%s\"",
                    where, path);
        return true;
    }
    return config_refuse(c, &slot, slice_of_text(path), err, "%s. %s",
                         is_list(path) ? "looks like a list, but a node has one data directory"
                                       : "still contains ~ or a variable after expansion",
                         create_it);
}
