#include "controller/cli/commands/cluster/deployment_options.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/config/value.h"

static enum config_program program_of(const struct deployment_node *node)
{
    return node->is_broker ? CONFIG_BROKER : CONFIG_CONTROLLER;
}

const struct config_option *deployment_option(const struct deployment_node *node, const char *key)
{
    return config_option_resolve(program_of(node), key);
}

/* ---- entries ---- */

static struct option_file_entry *copy_of(const struct option_file_entry *entry, struct arena *arena)
{
    struct option_file_entry *copy = arena_alloc(arena, sizeof *copy);
    ASSERT(copy != NULL);
    *copy = *entry;
    copy->next = NULL;
    return copy;
}

struct option_file_entry *deployment_entry_with(const struct option_file_entry *entry,
                                                const char *value, struct arena *arena)
{
    struct option_file_entry *copy = copy_of(entry, arena);
    copy->values = arena_alloc(arena, sizeof *copy->values);
    ASSERT(copy->values != NULL);
    *copy->values = (struct option_file_value){ .text = value };
    return copy;
}

/* The value as --print-config shows it, or as it is written if it is invalid. The caller frees it. */
static char *plain_value(const struct option_file_entry *e)
{
    const struct config_option *o = config_option_find(CONFIG_BROKER, e->key);
    if (o == NULL) o = config_option_find(CONFIG_CONTROLLER, e->key);
    ASSERT(o != NULL);
    struct text text = { 0 };
    const char *why;
    void *field = calloc(1, o->size_bytes);
    bool is_valid = true;
    ASSERT(field != NULL);
    for (const struct option_file_value *v = e->values; v != NULL && is_valid; v = v->next)
        is_valid = config_value_parse(o, slice_of_text(v->text), field, &why);
    if (is_valid) config_value_print(o, field, &text);
    for (const struct option_file_value *v = e->values; v != NULL && !is_valid; v = v->next)
        text_add(&text, "%s\n", v->text);
    free(field);
    return text_take(&text);
}

bool deployment_entries_equal(const struct option_file_entry *a, const struct option_file_entry *b)
{
    if (a == NULL || b == NULL) return a == b;
    char *x = plain_value(a), *y = plain_value(b);
    bool is_equal = strcmp(x, y) == 0;
    free(x);
    free(y);
    return is_equal;
}

void deployment_options_set(struct option_file *options, const char *key,
                            const struct option_file_entry *entry, struct arena *arena)
{
    struct option_file_entry **at = &options->entries;
    while (*at != NULL && strcmp((*at)->key, key) != 0) at = &(*at)->next;
    if (entry == NULL) {
        if (*at != NULL) *at = (*at)->next;
    } else if (*at != NULL) {
        (*at)->values = entry->values;
    } else {
        *at = copy_of(entry, arena);
        (*at)->section = NULL; /* a file can open a section only once */
    }
}

/* ---- common.yaml ---- */

static const char *replaced(const char *text, const char *word, const char *by, struct arena *arena)
{
    const char *done = "";
    for (const char *at; (at = strstr(text, word)) != NULL; text = at + strlen(word))
        done = arena_printf(arena, "%s%.*s%s", done, (int)(at - text), text, by);
    return arena_printf(arena, "%s%s", done, text);
}

/* The nodes of one machine cannot share a port. The node's own check reports a value that is no
 * address, or a port that has become too high. */
static const char *with_own_port(const char *text, const struct deployment_node *node,
                                 const char *key, struct arena *arena)
{
    struct config_address address;
    const char *why;
    size_t step = node->is_broker ? node->slot * DEPLOYMENT_SLOT_STEP : strcmp(key, "http") == 0;
    if (!config_address_parse(slice_of_text(text), &address, &why)) return text;
    return arena_printf(arena, "%.*s:%zu", (int)(strrchr(text, ':') - text), text,
                        address.port + step);
}

static struct option_file_entry *entry_for_node(const struct deployment *d,
                                                const struct deployment_node *node,
                                                const struct option_file_entry *e,
                                                struct arena *arena)
{
    enum config_type type = deployment_option(node, e->key)->type;
    const char *host = d->machines[node->machine].hosts[0];
    if ((type == CONFIG_ADDRESS || type == CONFIG_CONTROLLERS) && strchr(host, ':') != NULL)
        host = arena_printf(arena, "[%s]", host);
    struct option_file_entry *own = copy_of(e, arena);
    struct option_file_value **end = &own->values;
    for (const struct option_file_value *v = e->values; v != NULL; v = v->next) {
        const char *text = replaced(v->text, DEPLOYMENT_HOST_WORD, host, arena);
        text = replaced(text, DEPLOYMENT_NODE_WORD, node->name, arena);
        if (type == CONFIG_ADDRESS) text = with_own_port(text, node, e->key, arena);
        *end = arena_alloc(arena, sizeof **end);
        ASSERT(*end != NULL);
        **end = (struct option_file_value){ .text = text };
        end = &(*end)->next;
    }
    return own;
}

static struct option_file parse_own(const char *text, struct arena *arena)
{
    struct option_file own;
    struct err err;
    bool is_valid = option_file_parse("", slice_of_text(text), arena, &own, &err);
    ASSERT(is_valid);
    return own;
}

struct option_file deployment_options(const struct deployment *d,
                                      const struct deployment_node *node,
                                      const struct option_file *common, struct arena *arena)
{
    char *text = deployment_node_yaml(d, node);
    struct option_file options = parse_own(text, arena), added = { NULL };
    struct option_file_entry **end = &added.entries;
    free(text);
    for (const struct option_file_entry *e = common->entries; e != NULL; e = e->next) {
        if (deployment_option(node, e->key) == NULL) continue;
        struct option_file_entry *own = entry_for_node(d, node, e, arena);
        if (option_file_find(&options, e->key) != NULL) {
            deployment_options_set(&options, e->key, own, arena);
        } else {
            *end = own;
            end = &own->next;
        }
    }
    for (end = &options.entries; *end != NULL;) end = &(*end)->next;
    *end = added.entries;
    return options;
}

/* ---- the file ---- */

/* Appends ": VALUE" and the end of the line. */
static void add_value(const struct deployment_node *node, const struct option_file_entry *e,
                      struct text *out)
{
    struct option_file_entry alone = { .key = e->key, .is_list = e->is_list, .values = e->values };
    struct text text = { 0 };
    option_file_append(&(struct option_file){ &alone }, program_of(node),
                       &(struct option_file){ NULL }, &text);
    char *line = text_take(&text);
    text_add(out, "%s", strchr(line, ':'));
    free(line);
}

/* Whether any option of the section that opens at this line is left. */
static bool has_options_below(const struct option_file_entry *first, const char *line,
                              const struct option_file *options)
{
    size_t depth = strspn(line, " ") / 2, n = strcspn(first->key, ".");
    for (; depth > 0; depth--) n += 1 + strcspn(first->key + n + 1, ".");
    for (const struct option_file_entry *e = first; e != NULL; e = e->next)
        if (strncmp(e->key, first->key, n + 1) == 0 && option_file_find(options, e->key) != NULL)
            return true;
    return false;
}

/* Every option of deployment_node_yaml has one line, which is kept, changed or left out. */
static void add_own_lines(const struct deployment_node *node, const char *own_text,
                          const struct option_file *own, const struct option_file *options,
                          struct text *out)
{
    const struct option_file_entry *next = own->entries;
    int number = 1;
    for (const char *line = own_text; next != NULL; line = strchr(line, '\n') + 1, number++) {
        int length = (int)strcspn(line, "\n") + 1;
        if (number < next->line) {
            if (line[0] == '#' || has_options_below(next, line, options))
                text_add(out, "%.*s", length, line);
            continue;
        }
        const struct option_file_entry *wanted = option_file_find(options, next->key);
        if (deployment_entries_equal(wanted, next)) {
            text_add(out, "%.*s", length, line);
        } else if (wanted != NULL) {
            text_add(out, "%.*s", (int)strcspn(line, ":"), line);
            add_value(node, wanted, out);
        }
        next = next->next;
    }
}

const char *deployment_options_text(const struct deployment *d, const struct deployment_node *node,
                                    const struct option_file *options, struct arena *arena)
{
    struct text out = { 0 };
    char *own_text = deployment_node_yaml(d, node);
    struct option_file own = parse_own(own_text, arena), added = { NULL };
    struct option_file_entry **end = &added.entries;
    add_own_lines(node, own_text, &own, options, &out);
    free(own_text);
    for (const struct option_file_entry *e = options->entries; e != NULL; e = e->next) {
        if (option_file_find(&own, e->key) != NULL) continue;
        *end = copy_of(e, arena);
        end = &(*end)->next;
    }
    if (added.entries != NULL) text_add(&out, "# From common.yaml, and from edits:\n");
    option_file_append(&added, program_of(node), &own, &out);
    char *text = text_take(&out);
    const char *kept = arena_printf(arena, "%s", text);
    free(text);
    return kept;
}

struct config *deployment_options_load(const struct deployment_node *node, const char *text,
                                       struct err *err)
{
    struct config *config;
    struct err located;
    struct config_sources sources = { .program = program_of(node),
                                      .file_name = node->name,
                                      .file_text = slice_of_text(text) };
    if (config_load(&sources, &config, &located) == STATUS_OK) return config;
    /* The message begins with a place in a file that has not been written. */
    const char *cause = strstr(located.text, ": ");
    err_set(err, "%s", cause != NULL ? cause + 2 : located.text);
    return NULL;
}
