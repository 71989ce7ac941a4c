/* Each file is parsed into a tree and laid over the earlier ones. The result is then checked and
 * turned into declarations, so an environment's file may hold any part of an object. */
#include "controller/cli/commands/cluster_file/file_reader.h"

#include <stdio.h>
#include <strings.h>

#include "common/base/text.h"
#include "common/config/tree.h"
#include "common/env/small_file.h"
#include "controller/cli/arguments/args.h"
#include "controller/cli/commands/cluster_file/file_keys.h"
#include "proto/mirror_selection.h"

struct reading {
    struct config_forest forest;
    struct config_node merged; /* the top level of the files so far */
    struct file_keys top_keys, keys[DECLARED_KINDS_N];
    struct declarations *out;
    struct err *err;
};

__attribute__((format(printf, 3, 4))) static bool
refuse(struct reading *r, const struct config_node *at, const char *format, ...)
{
    va_list list;
    struct err said;
    va_start(list, format);
    vsnprintf(said.text, sizeof said.text, format, list);
    va_end(list);
    err_set(r->err, "%s:%u: %s", at->file, at->line, said.text);
    return false;
}

static struct file_place place_of(const struct config_node *node)
{
    return (struct file_place){ .file = node->file, .line = node->line };
}

static void declare(struct reading *r, declared_values *values, const char *key, const char *text,
                    const struct config_node *at)
{
    declarations_append(r->out, values,
                        (struct declared_value){ .key = key, .text = text, .place = place_of(at) });
}

/* ---- shapes ---- */

static bool is_null(const struct config_node *node)
{
    return node->kind == CONFIG_NODE_NULL || node->kind == CONFIG_NODE_REMOVED;
}

/* A misspelled name would otherwise leave in place what the file means to remove. */
static bool expect_removal(struct reading *r, const struct config_node *node)
{
    return node->kind == CONFIG_NODE_REMOVED ||
           refuse(r, node, "null removes '%s', but no earlier file sets it", node->key);
}

static bool expect_mapping(struct reading *r, const struct config_node *node, const char *what)
{
    return (node->kind != CONFIG_NODE_TEXT && node->kind != CONFIG_NODE_LIST) ||
           refuse(r, node, "%s must be a mapping of 'key: value' pairs, but it is %s", what,
                  node->kind == CONFIG_NODE_LIST ? "a list" : "a single value");
}

static bool expect_text(struct reading *r, const struct config_node *node, const char *key)
{
    if (node->kind == CONFIG_NODE_TEXT) return true;
    if (node->kind == CONFIG_NODE_LIST || node->kind == CONFIG_NODE_MAPPING)
        return refuse(r, node, "'%s' takes a single value here; put JSON or brackets in quotes",
                      key);
    return refuse(r, node,
                  "'%s' has no value; write 'key: value' with a space, and quote a value that is "
                  "empty, is the word null or has a comma",
                  key);
}

/* A single value stands for a list of one. */
static const struct config_node *first_item(const struct config_node *node)
{
    if (node->kind == CONFIG_NODE_EMPTY || is_null(node)) return NULL;
    return node->kind == CONFIG_NODE_LIST ? node->first : node;
}

static const struct config_node *next_item(const struct config_node *node,
                                           const struct config_node *item)
{
    return item == node ? NULL : item->next;
}

static bool read_texts(struct reading *r, const struct config_node *node, declared_values *out)
{
    for (const struct config_node *i = first_item(node); i != NULL; i = next_item(node, i)) {
        if (!expect_text(r, i, node->key)) return false;
        declare(r, out, NULL, i->text, i);
    }
    return true;
}

static bool refuse_key(struct reading *r, const struct config_node *entry,
                       const struct file_keys *keys, const char *where)
{
    /* Without its space, "password:secret" is one key, and must not be shown. */
    size_t name_bytes = strcspn(entry->key, ":=");
    if (entry->key[name_bytes] != '\0')
        return refuse(r, entry, "write '%.*s: value', with a colon and a space", (int)name_bytes,
                      entry->key);
    return refuse(r, entry, "unknown key '%.80s' %s; %s", entry->key, where,
                  file_keys_advice(keys, entry->key, &r->forest.arena));
}

/* ---- the keys of an object ---- */

static const char *path_beside(struct reading *r, const struct config_node *node)
{
    const char *slash = strrchr(node->file, '/');
    if (slash == NULL || node->text[0] == '/') return node->text;
    return arena_printf(&r->forest.arena, "%.*s/%s", (int)(slash - node->file), node->file,
                        node->text);
}

static bool is_variable_name(const char *text)
{
    static const char valid[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_";
    return text[0] != '\0' && text[strspn(text, valid)] == '\0';
}

static bool read_option_value(struct reading *r, struct declaration *d, const struct option *o,
                              const struct config_node *node)
{
    struct err why;
    int64_t number;
    if (!expect_text(r, node, o->name)) return false;
    if (o->kind == OPTION_FLAG) {
        bool is_set = strcasecmp(node->text, "true") == 0;
        if (is_set) declare(r, &d->options, o->name, "true", node);
        return is_set || strcasecmp(node->text, "false") == 0 ||
               refuse(r, node, "%s: '%s' is neither true nor false", o->name, node->text);
    }
    if (!args_check_value(o, node->text, &number, &why))
        return refuse(r, node, "%s: %s", o->name, why.text);
    if (strcmp(o->value, "VARIABLE") == 0 && !is_variable_name(node->text))
        return refuse(r, node, "%s takes only the name of an environment variable, without $",
                      o->name);
    bool is_path = strcmp(o->value, "FILE") == 0;
    if (is_path && node->text[0] == '\0') return refuse(r, node, "%s is empty", o->name);
    declare(r, &d->options, o->name, is_path ? path_beside(r, node) : node->text, node);
    return true;
}

static bool read_option(struct reading *r, struct declaration *d, const struct option *o,
                        const struct config_node *node)
{
    if (!o->is_repeatable || node->kind != CONFIG_NODE_LIST)
        return read_option_value(r, d, o, node);
    for (const struct config_node *item = node->first; item != NULL; item = item->next)
        if (!read_option_value(r, d, o, item)) return false;
    return true;
}

/* A list stands for its items with commas between them, as in cleanup.policy: [compact, delete]. */
static bool read_setting(struct reading *r, struct declaration *d, const struct config_node *node)
{
    if (is_null(node)) return expect_removal(r, node);
    if (strchr(node->key, '=') != NULL)
        return refuse(r, node, "write '%s' with a colon and a space instead of =", node->key);
    if (node->kind == CONFIG_NODE_EMPTY) return expect_text(r, node, node->key);
    struct text joined = { 0 };
    bool is_valid = true;
    for (const struct config_node *i = first_item(node); is_valid && i != NULL;
         i = next_item(node, i)) {
        is_valid = expect_text(r, i, node->key);
        if (is_valid) text_add(&joined, "%s%s", i == first_item(node) ? "" : ",", i->text);
    }
    if (is_valid) declare(r, &d->settings, node->key, joined.n > 0 ? joined.at : "", node);
    text_close(&joined);
    return is_valid;
}

static bool read_config(struct reading *r, struct declaration *d, const struct config_node *node)
{
    if (!expect_mapping(r, node, "'config'")) return false;
    if (node->children_n > CLUSTER_FILE_SETTINGS_MAX)
        return refuse(r, node, "an object takes at most %d settings", CLUSTER_FILE_SETTINGS_MAX);
    for (const struct config_node *entry = node->first; entry != NULL; entry = entry->next)
        if (!read_setting(r, d, entry)) return false;
    return true;
}

static const char *describe(struct reading *r, const struct declaration *d)
{
    const char *noun = declaration_noun(d->kind);
    return d->name[0] == '\0' || d->kind == DECLARED_ACL
               ? arena_printf(&r->forest.arena, "the %s", noun)
               : arena_printf(&r->forest.arena, "%s %.100s", noun,
                              d->topic != NULL ? d->topic : d->name);
}

static bool read_entry(struct reading *r, struct declaration *d, const struct config_node *entry)
{
    const struct file_key *key = file_keys_find(&r->keys[d->kind], entry->key);
    if (key == NULL)
        return refuse_key(r, entry, &r->keys[d->kind],
                          arena_printf(&r->forest.arena, "in %s", describe(r, d)));
    if (key->role == FILE_KEY_CONFIG) return read_config(r, d, entry);
    if (key->role == FILE_KEY_ACCEPT) return read_texts(r, entry, &d->accepted);
    if (key->role == FILE_KEY_LIMIT) return read_setting(r, d, entry);
    if (key->role != FILE_KEY_OPTION) return true; /* the caller reads the principal and the like */
    return is_null(entry) ? expect_removal(r, entry) : read_option(r, d, key->option, entry);
}

static bool read_object(struct reading *r, struct declaration *d, const struct config_node *node)
{
    if (node->kind != CONFIG_NODE_MAPPING) return expect_mapping(r, node, describe(r, d));
    for (const struct config_node *entry = node->first; entry != NULL; entry = entry->next)
        if (!read_entry(r, d, entry)) return false;
    const struct declared_value *file = declared_find(&d->options, "password-file");
    if (file == NULL || declared_find(&d->options, "password-env") == NULL) return true;
    return refuse(r, config_node_find(node, file->key),
                  "%s has both password-env and password-file; remove one, or set it to null",
                  describe(r, d));
}

/* ---- sections ---- */

static bool read_subscriptions(struct reading *r, const struct config_node *queue)
{
    const struct config_node *node = config_node_find(queue, "subscriptions");
    if (node == NULL) return true;
    if (!expect_mapping(r, node, "'subscriptions'")) return false;
    for (const struct config_node *topic = node->first; topic != NULL; topic = topic->next) {
        if (is_null(topic) && !expect_removal(r, topic)) return false;
        if (is_null(topic)) continue;
        struct declaration *d =
            declarations_add_subscription(r->out, queue->key, topic->key, place_of(topic));
        if (!read_object(r, d, topic)) return false;
    }
    return true;
}

static bool read_named_objects(struct reading *r, enum declaration_kind kind,
                               const struct config_node *section)
{
    for (const struct config_node *node = section->first; node != NULL; node = node->next) {
        if (node->kind == CONFIG_NODE_REMOVED) continue;
        if (node->kind == CONFIG_NODE_NULL)
            return refuse(r, node,
                          "null removes the %s %s, but no earlier file declares it; to declare "
                          "it, write {}",
                          declaration_noun(kind), node->key);
        if (!read_object(r, declarations_add(r->out, kind, node->key, place_of(node)), node) ||
            (kind == DECLARED_QUEUE && !read_subscriptions(r, node)))
            return false;
    }
    return true;
}

static bool expect_item(struct reading *r, const struct config_node *item, const char *example)
{
    return item->kind == CONFIG_NODE_MAPPING ||
           refuse(r, item, "an item of this list must be a mapping, as in %s", example);
}

static bool read_acls(struct reading *r, const struct config_node *section)
{
    for (const struct config_node *item = section->first; item != NULL; item = item->next) {
        if (!expect_item(r, item, "{principal: shop, producer: true, topic: orders}")) return false;
        const struct config_node *principal = config_node_find(item, "principal");
        if (principal != NULL && !expect_text(r, principal, "principal")) return false;
        const char *name = principal != NULL ? principal->text : "";
        if (!read_object(r, declarations_add(r->out, DECLARED_ACL, name, place_of(item)), item))
            return false;
        if (name[0] == '\0') return refuse(r, item, "the ACL has no principal");
    }
    return true;
}

/* Equal for two quotas of the same clients. */
static const char *clients_of(struct reading *r, const struct config_node *quota)
{
    const struct file_keys *keys = &r->keys[DECLARED_QUOTA];
    struct text clients = { 0 };
    for (const struct file_key *key = keys->at; key < keys->at + keys->n; key++) {
        const struct config_node *entry = config_node_find(quota, key->name);
        if (key->role != FILE_KEY_OPTION || entry == NULL || entry->text == NULL ||
            strcmp(key->name, "force") == 0)
            continue;
        if (key->option->kind != OPTION_FLAG)
            text_add(&clients, "%s %zu %s", key->name, strlen(entry->text), entry->text);
        else if (strcasecmp(entry->text, "true") == 0)
            text_put(&clients, key->name);
    }
    const char *copy = arena_printf(&r->forest.arena, "%s", clients.n > 0 ? clients.at : "");
    text_close(&clients);
    return copy;
}

/* The clients are the name of a quota, so a later file overrides its single limits. */
static bool read_quotas(struct reading *r, const struct config_node *section)
{
    struct config_node *by_clients = arena_alloc(&r->forest.arena, sizeof *by_clients);
    by_clients->kind = CONFIG_NODE_MAPPING;
    for (struct config_node *item = section->first, *next; item != NULL; item = next) {
        next = item->next;
        if (!expect_item(r, item, "{for-user: shop, producer_byte_rate: 10MiB}")) return false;
        item->key = clients_of(r, item);
        struct config_node *earlier = config_node_find(by_clients, item->key);
        if (earlier != NULL && earlier->file == item->file)
            return refuse(r, item, "line %u has a quota for the same clients; join the two",
                          earlier->line);
        config_node_overlay(&r->forest, by_clients, item);
        if (earlier == NULL) continue;
        earlier->file = item->file;
        earlier->line = item->line;
    }
    for (const struct config_node *item = by_clients->first; item != NULL; item = item->next)
        if (!read_object(r, declarations_add(r->out, DECLARED_QUOTA, "", place_of(item)), item))
            return false;
    return true;
}

static bool read_section(struct reading *r, enum declaration_kind kind)
{
    const struct config_node *node = config_node_find(&r->merged, declaration_section(kind));
    if (node == NULL || is_null(node) || node->kind == CONFIG_NODE_EMPTY) return true;
    if (kind == DECLARED_ACL) return read_acls(r, node);
    if (kind == DECLARED_QUOTA) return read_quotas(r, node);
    if (kind != DECLARED_CLUSTER) return read_named_objects(r, kind, node);
    return read_object(r, declarations_add(r->out, kind, "", place_of(node)), node);
}

static bool read_owns(struct reading *r)
{
    const struct config_node *node = config_node_find(&r->merged, "owns");
    r->out->has_owns = node != NULL && !is_null(node);
    if (!r->out->has_owns) return true;
    if (node->children_n > MIRROR_PATTERNS_MAX)
        return refuse(r, node, "'owns' takes at most %d patterns", MIRROR_PATTERNS_MAX);
    for (const struct config_node *item = node->first; item != NULL; item = item->next) {
        struct err why;
        if (!expect_text(r, item, node->key)) return false;
        struct slice pattern = slice_of_text(item->text);
        if (mirror_patterns_check(&(struct string_array){ .at = &pattern, .n = 1 }, &why) !=
            STATUS_OK)
            return refuse(r, item, "owns: %s", why.text);
        declare(r, &r->out->owns, NULL, item->text, item);
    }
    return true;
}

/* ---- files ---- */

static bool has_text(const declared_values *values, const char *text)
{
    for (size_t i = 0; i < values->n; i++)
        if (strcmp(values->at[i].text, text) == 0) return true;
    return false;
}

/* Each file names the clusters that it may reach, so together they reach only the common ones. */
static bool restrict_clusters(struct reading *r, const struct config_node *node)
{
    declared_values earlier = r->out->cluster_ids, listed = { 0 }, common = { 0 };
    bool is_valid =
        (node->children_n <= CLUSTER_FILE_CLUSTER_IDS_MAX ||
         refuse(r, node, "'cluster-id' takes at most %d ids", CLUSTER_FILE_CLUSTER_IDS_MAX)) &&
        read_texts(r, node, &listed);
    for (size_t i = 0; i < listed.n; i++)
        if (earlier.n == 0 || has_text(&earlier, listed.at[i].text))
            ARRAY_APPEND(&common, listed.at[i]);
    if (is_valid && listed.n == 0 && !is_null(node))
        is_valid = refuse(r, node, "'cluster-id' names no cluster; remove it to allow all");
    else if (is_valid && listed.n > 0 && common.n == 0)
        is_valid = refuse(r, node, "'cluster-id' has no cluster in common with %s:%u",
                          earlier.at[0].place.file, earlier.at[0].place.line);
    r->out->cluster_ids = common;
    ARRAY_FREE(&earlier);
    ARRAY_FREE(&listed);
    return is_valid;
}

static bool join_list(struct reading *r, struct config_node *node)
{
    bool is_single_pattern = node->kind == CONFIG_NODE_TEXT && strcmp(node->key, "owns") == 0;
    if (is_single_pattern) {
        struct config_node *item = arena_alloc(&r->forest.arena, sizeof *item);
        *item = *node;
        node->kind = CONFIG_NODE_LIST;
        config_node_append(node, item);
    }
    if (node->kind == CONFIG_NODE_TEXT || node->kind == CONFIG_NODE_MAPPING)
        return refuse(r, node, "'%s' must be a list; begin each item with '- '", node->key);
    struct config_node *earlier = config_node_find(&r->merged, node->key);
    if (earlier == NULL || earlier->kind != CONFIG_NODE_LIST || node->kind != CONFIG_NODE_LIST) {
        config_node_overlay(&r->forest, &r->merged, node);
        return true;
    }
    for (struct config_node *item = node->first, *next; item != NULL; item = next) {
        next = item->next;
        config_node_append(earlier, item);
    }
    return true;
}

static bool merge_top_entry(struct reading *r, struct config_node *entry)
{
    if (slice_has_prefix(slice_of_text(entry->key), "x-")) return true; /* a place for anchors */
    const struct file_key *key = file_keys_find(&r->top_keys, entry->key);
    if (key == NULL) return refuse_key(r, entry, &r->top_keys, "at the top level");
    if (key->role == FILE_KEY_CLUSTER_ID) return restrict_clusters(r, entry);
    if (key->role == FILE_KEY_OWNS || strcmp(key->name, declaration_section(DECLARED_ACL)) == 0 ||
        strcmp(key->name, declaration_section(DECLARED_QUOTA)) == 0)
        return join_list(r, entry);
    if (!expect_mapping(r, entry, arena_printf(&r->forest.arena, "'%s'", key->name))) return false;
    config_node_overlay(&r->forest, &r->merged, entry);
    return true;
}

static bool merge_file(struct reading *r, const struct cluster_file *file)
{
    struct small_file text;
    const char *path = arena_text(&r->out->arena, slice_of_text(file->path));
    if (small_file_decode(file->bytes, path, &text, r->err) != STATUS_OK) return false;
    const struct config_node *root =
        config_tree_parse(&r->forest, path, slice_of(text.text, text.size_bytes), r->err);
    small_file_close(&text);
    if (root == NULL || !expect_mapping(r, root, "the file")) return false;
    for (struct config_node *entry = root->first, *next; entry != NULL; entry = next) {
        next = entry->next;
        if (!merge_top_entry(r, entry)) return false;
    }
    return true;
}

enum status cluster_files_parse(const struct command_group *groups,
                                const struct cluster_file *files, size_t files_n,
                                struct declarations *out, struct err *err)
{
    struct reading r = { .merged = { .kind = CONFIG_NODE_MAPPING }, .out = out, .err = err };
    config_forest_init(&r.forest);
    file_keys_of_top_level(&r.top_keys);
    for (enum declaration_kind kind = 0; kind < DECLARED_KINDS_N; kind++)
        file_keys_of_object(groups, kind, &r.keys[kind]);
    bool is_valid = true;
    for (size_t i = 0; is_valid && i < files_n; i++) is_valid = merge_file(&r, &files[i]);
    is_valid = is_valid && read_owns(&r);
    for (enum declaration_kind kind = 0; is_valid && kind < DECLARED_KINDS_N; kind++)
        is_valid = read_section(&r, kind);
    config_forest_close(&r.forest);
    return is_valid ? STATUS_OK : STATUS_INVALID;
}
