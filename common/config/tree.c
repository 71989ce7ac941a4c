#include "common/config/tree.h"

#include <stdio.h>
#include <unictype.h>
#include <uniname.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/base/utf8.h"
#include "common/config/yaml_fault.h"

enum { UNINDEXED_KEYS_MAX = 16 };

/* A key of a large mapping, or an anchor. */
struct config_name {
    struct config_node *node;
    UT_hash_handle hh;
};

struct parsing {
    struct config_forest *forest;
    const char *file;
    struct slice text;
    struct err *err;
    yaml_parser_t parser;
    yaml_event_t event; /* the current one, owned */
    struct config_name *anchors;
};

void config_forest_init(struct config_forest *f)
{
    *f = (struct config_forest){ 0 };
    arena_init(&f->arena, SIZE_MAX / 2);
}

void config_forest_close(struct config_forest *f)
{
    for (size_t i = 0; i < f->indexed.n; i++) HASH_CLEAR(hh, f->indexed.at[i]->index);
    ARRAY_FREE(&f->indexed);
    arena_close(&f->arena);
}

/* ---- lists and mappings ---- */

static struct config_name *find_name(struct config_name *table, const char *text)
{
    struct config_name *found = NULL;
    HASH_FIND(hh, table, text, strlen(text), found);
    return found;
}

static void put_name(struct config_forest *f, struct config_name **table, const char *text,
                     struct config_node *node)
{
    struct config_name *name = find_name(*table, text);
    if (name == NULL) {
        name = arena_alloc(&f->arena, sizeof *name);
        HASH_ADD_KEYPTR(hh, *table, text, strlen(text), name);
    }
    name->node = node;
}

struct config_node *config_node_find(const struct config_node *mapping, const char *key)
{
    if (mapping->index != NULL) {
        const struct config_name *name = find_name(mapping->index, key);
        return name != NULL ? name->node : NULL;
    }
    struct config_node *entry = mapping->first;
    while (entry != NULL && strcmp(entry->key, key) != 0) entry = entry->next;
    return entry;
}

void config_node_append(struct config_node *list, struct config_node *take_item)
{
    take_item->next = NULL;
    *(list->last != NULL ? &list->last->next : &list->first) = take_item;
    list->last = take_item;
    list->children_n++;
}

static void add_child(struct config_forest *f, struct config_node *parent,
                      struct config_node *take_child)
{
    config_node_append(parent, take_child);
    if (parent->kind != CONFIG_NODE_MAPPING || parent->children_n <= UNINDEXED_KEYS_MAX) return;
    struct config_node *unindexed = parent->index == NULL ? parent->first : take_child;
    if (parent->index == NULL) ARRAY_APPEND(&f->indexed, parent);
    for (; unindexed != NULL; unindexed = unindexed->next)
        put_name(f, &parent->index, unindexed->key, unindexed);
}

/* Gives `node` the content and place of `value`, and keeps its position among its siblings. */
static void replace_value(struct config_forest *f, struct config_node *node,
                          struct config_node *take_value)
{
    struct config_node *next = node->next;
    HASH_CLEAR(hh, node->index);
    *node = *take_value;
    node->next = next;
    take_value->index = NULL;
    if (node->index != NULL) ARRAY_APPEND(&f->indexed, node);
}

/* NOLINTNEXTLINE(misc-no-recursion): CONFIG_TREE_DEPTH_MAX bounds it */
void config_node_overlay(struct config_forest *f, struct config_node *mapping,
                         struct config_node *take_entry)
{
    ASSERT(mapping->kind == CONFIG_NODE_MAPPING && take_entry->key != NULL);
    struct config_node *earlier = config_node_find(mapping, take_entry->key);
    if (earlier == NULL) {
        add_child(f, mapping, take_entry);
        return;
    }
    bool is_mapping = earlier->kind == CONFIG_NODE_MAPPING;
    if (take_entry->kind == CONFIG_NODE_EMPTY && (is_mapping || earlier->kind == CONFIG_NODE_LIST))
        return;
    if (take_entry->kind == CONFIG_NODE_MAPPING && is_mapping) {
        for (struct config_node *entry = take_entry->first, *next; entry != NULL; entry = next) {
            next = entry->next;
            config_node_overlay(f, earlier, entry);
        }
        return;
    }
    if (take_entry->kind == CONFIG_NODE_NULL) take_entry->kind = CONFIG_NODE_REMOVED;
    replace_value(f, earlier, take_entry);
}

/* ---- events ---- */

static unsigned current_line(const struct parsing *p)
{
    return (unsigned)p->event.start_mark.line + 1;
}

__attribute__((format(printf, 2, 3))) static bool refuse(struct parsing *p, const char *format, ...)
{
    va_list list;
    struct err said;
    va_start(list, format);
    vsnprintf(said.text, sizeof said.text, format, list);
    va_end(list);
    err_set(p->err, "%s:%u: %s", p->file, current_line(p), said.text);
    return false;
}

static bool refuse_syntax(struct parsing *p)
{
    struct err what;
    int line = yaml_fault_describe(&p->parser, p->text, &what).line;
    const char *context = p->parser.context;
    int context_line = yaml_fault_mark(p->parser.context_mark).line;
    if (context != NULL && strstr(context, "an alias") != NULL)
        err_set(&what, "not valid YAML: put a text that begins with * in quotes");
    else if (strstr(p->parser.problem, "cannot start any token") != NULL)
        err_set(&what, "not valid YAML: a text begins with `, @, %% or a tab; remove a Markdown "
                       "fence, indent with spaces, or put the text in quotes");
    yaml_fault_add_hidden_cause(p->text, line, &what);
    if (context != NULL && context_line != line)
        err_set(p->err, "%s:%d: %s (%s from line %d)", p->file, line, what.text, context,
                context_line);
    else
        err_set(p->err, "%s:%d: %s", p->file, line, what.text);
    return false;
}

static bool next_event(struct parsing *p)
{
    yaml_event_delete(&p->event);
    return yaml_parser_parse(&p->parser, &p->event) || refuse_syntax(p);
}

static bool count_text(struct parsing *p, size_t size_bytes)
{
    p->forest->text_bytes += size_bytes;
    return p->forest->text_bytes <= CONFIG_TREE_BYTES_MAX ||
           refuse(p, "the files hold more than %d MiB of text, counting each use of an alias",
                  CONFIG_TREE_BYTES_MAX >> 20);
}

static struct config_node *new_node(struct parsing *p, enum config_node_kind kind, unsigned depth)
{
    if (depth > CONFIG_TREE_DEPTH_MAX) {
        refuse(p, "values are nested more than %d levels deep", CONFIG_TREE_DEPTH_MAX);
        return NULL;
    }
    if (++p->forest->nodes_n > CONFIG_TREE_NODES_MAX) {
        refuse(p, "the files hold more than %d values, counting each use of an alias",
               CONFIG_TREE_NODES_MAX);
        return NULL;
    }
    struct config_node *node = arena_alloc(&p->forest->arena, sizeof *node);
    *node = (struct config_node){ .kind = kind, .file = p->file, .line = current_line(p) };
    return node;
}

/* ---- scalars ---- */

static bool is_plain(const struct parsing *p, const char *word)
{
    return p->event.data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           strcmp((const char *)p->event.data.scalar.value, word) == 0;
}

/* Text that was copied from a web page or a word processor looks like syntax, but YAML would make
 * it part of a name. */
static bool check_lookalikes(struct parsing *p, struct slice text)
{
    for (struct slice rest = text; rest.n > 0;) {
        char name[UNINAME_MAX];
        uint32_t c;
        bool is_first = rest.n == text.n;
        size_t n = utf8_decode(rest, &c);
        slice_take(&rest, n > 0 ? n : 1);
        if (yaml_fault_is_hidden(c) || (is_first && uc_is_general_category(c, UC_CATEGORY_Pi)))
            return refuse(p,
                          "the line contains a %s; replace it, or put the text in straight quotes",
                          unicode_character_name(c, name));
    }
    return true;
}

static const char *read_text(struct parsing *p)
{
    struct slice text = slice_of(p->event.data.scalar.value, p->event.data.scalar.length);
    bool is_valid =
        (text.n <= CONFIG_TREE_TEXT_BYTES_MAX ||
         refuse(p, "a text is longer than %d bytes", CONFIG_TREE_TEXT_BYTES_MAX)) &&
        (memchr(text.at, '\0', text.n) == NULL || refuse(p, "a text contains a NUL character")) &&
        (p->event.data.scalar.style != YAML_PLAIN_SCALAR_STYLE || check_lookalikes(p, text)) &&
        count_text(p, text.n);
    return is_valid ? arena_text(&p->forest->arena, text) : NULL;
}

static struct config_node *read_scalar(struct parsing *p, unsigned depth)
{
    if (is_plain(p, "")) return new_node(p, CONFIG_NODE_EMPTY, depth);
    if (is_plain(p, "null") || is_plain(p, "~") || is_plain(p, "Null") || is_plain(p, "NULL"))
        return new_node(p, CONFIG_NODE_NULL, depth);
    struct config_node *node = new_node(p, CONFIG_NODE_TEXT, depth);
    return node != NULL && (node->text = read_text(p)) != NULL ? node : NULL;
}

/* ---- nodes ---- */

/* NOLINTBEGIN(misc-no-recursion): new_node bounds the depth */

static struct config_node *copy_node(struct parsing *p, const struct config_node *from,
                                     unsigned depth)
{
    size_t text_bytes = slice_of_text(from->key).n + slice_of_text(from->text).n;
    struct config_node *copy = count_text(p, text_bytes) ? new_node(p, from->kind, depth) : NULL;
    if (copy == NULL) return NULL;
    copy->line = from->line;
    copy->text = from->text;
    for (const struct config_node *child = from->first; child != NULL; child = child->next) {
        struct config_node *child_copy = copy_node(p, child, depth + 1);
        if (child_copy == NULL) return NULL;
        child_copy->key = child->key;
        add_child(p->forest, copy, child_copy);
    }
    return copy;
}

static struct config_node *read_alias(struct parsing *p, unsigned depth)
{
    const char *name = (const char *)p->event.data.alias.anchor;
    const struct config_name *anchor = find_name(p->anchors, name);
    if (anchor != NULL) return copy_node(p, anchor->node, depth);
    refuse(p, "no value before *%s has the anchor &%s; put a text that begins with * in quotes",
           name, name);
    return NULL;
}

static struct config_node *read_node(struct parsing *p, unsigned depth);

static struct config_node *read_list(struct parsing *p, unsigned depth)
{
    struct config_node *list = new_node(p, CONFIG_NODE_LIST, depth);
    while (list != NULL && next_event(p)) {
        if (p->event.type == YAML_SEQUENCE_END_EVENT) return list;
        struct config_node *item = read_node(p, depth + 1);
        if (item == NULL) break;
        config_node_append(list, item);
    }
    return NULL;
}

/* The mapping's own keys win, and then those of the first source that has them. */
static bool merge_into(struct parsing *p, struct config_node *mapping,
                       const struct config_node *merged, unsigned depth)
{
    bool is_list = merged->kind == CONFIG_NODE_LIST;
    for (const struct config_node *source = is_list ? merged->first : merged; source != NULL;
         source = source->next) {
        if (source->kind != CONFIG_NODE_MAPPING) {
            err_set(p->err, "%s:%u: << takes a mapping, as in <<: *defaults", p->file,
                    merged->line);
            return false;
        }
        for (const struct config_node *entry = source->first; entry != NULL; entry = entry->next) {
            struct config_node *own = config_node_find(mapping, entry->key);
            if (own != NULL && own->kind == CONFIG_NODE_NULL) own->kind = CONFIG_NODE_REMOVED;
            if (own != NULL) continue;
            struct config_node *copy = copy_node(p, entry, depth + 1);
            if (copy == NULL) return false;
            copy->key = entry->key;
            add_child(p->forest, mapping, copy);
        }
    }
    return true;
}

static const char *read_key(struct parsing *p)
{
    if (p->event.type == YAML_SCALAR_EVENT && p->event.data.scalar.length > 0 &&
        p->event.data.scalar.tag == NULL && p->event.data.scalar.anchor == NULL)
        return read_text(p);
    refuse(p, "a key must be text that is not empty; quote one that begins with a symbol, and "
              "replace {{ templates }} beforehand");
    return NULL;
}

static struct config_node *read_mapping(struct parsing *p, unsigned depth)
{
    struct config_node *mapping = new_node(p, CONFIG_NODE_MAPPING, depth), *merged = NULL;
    while (mapping != NULL && next_event(p)) {
        if (p->event.type == YAML_MAPPING_END_EVENT)
            return merged == NULL || merge_into(p, mapping, merged, depth) ? mapping : NULL;
        unsigned line = current_line(p);
        const char *key = read_key(p);
        if (key == NULL) break;
        bool is_merge = is_plain(p, "<<");
        const struct config_node *earlier = is_merge ? merged : config_node_find(mapping, key);
        if (earlier != NULL) {
            refuse(p, "'%s' is set twice, first on line %u", key, earlier->line);
            break;
        }
        struct config_node *entry = next_event(p) ? read_node(p, depth + 1) : NULL;
        if (entry == NULL) break;
        entry->key = key;
        entry->line = line;
        if (is_merge)
            merged = entry;
        else
            add_child(p->forest, mapping, entry);
    }
    return NULL;
}

/* An anchor counts from the end of its value, so no value can contain itself. */
static struct config_node *read_with(struct parsing *p, unsigned depth, const yaml_char_t *anchor,
                                     const yaml_char_t *tag,
                                     struct config_node *(*read)(struct parsing *, unsigned))
{
    if (tag != NULL) {
        refuse(p, "YAML tags (!name) are not supported; put a text that begins with ! in quotes");
        return NULL;
    }
    const char *name = arena_text(&p->forest->arena, slice_of_text((const char *)anchor));
    struct config_node *node = read(p, depth);
    if (node != NULL && name != NULL) put_name(p->forest, &p->anchors, name, node);
    return node;
}

static struct config_node *read_node(struct parsing *p, unsigned depth)
{
    const yaml_event_t *e = &p->event;
    switch (e->type) {
    case YAML_ALIAS_EVENT: return read_alias(p, depth);
    case YAML_SCALAR_EVENT:
        return read_with(p, depth, e->data.scalar.anchor, e->data.scalar.tag, read_scalar);
    case YAML_SEQUENCE_START_EVENT:
        return read_with(p, depth, e->data.sequence_start.anchor, e->data.sequence_start.tag,
                         read_list);
    case YAML_MAPPING_START_EVENT:
        return read_with(p, depth, e->data.mapping_start.anchor, e->data.mapping_start.tag,
                         read_mapping);
    default: UNREACHABLE();
    }
}

/* NOLINTEND(misc-no-recursion) */

/* libyaml compares each %TAG directive with all earlier ones before it returns an event. */
static bool check_directives(struct parsing *p)
{
    size_t directives_n = 0;
    for (struct slice rest = p->text; rest.n > 0; slice_take(&rest, 1))
        directives_n += rest.at[0] == '%' && slice_has_prefix(rest, "%TAG");
    return directives_n < 100 || refuse(p, "YAML tags (%%TAG) are not supported");
}

/* Tools that write YAML often end it with "---", so empty documents do not count. */
static struct config_node *read_stream(struct parsing *p)
{
    struct config_node *root = new_node(p, CONFIG_NODE_EMPTY, 1);
    while (root != NULL && next_event(p)) {
        if (p->event.type == YAML_STREAM_END_EVENT) return root;
        if (p->event.type != YAML_DOCUMENT_START_EVENT) continue;
        if (!next_event(p)) break;
        if (p->event.type == YAML_SCALAR_EVENT && is_plain(p, "")) continue;
        if (root->kind != CONFIG_NODE_EMPTY) {
            refuse(p, "a second YAML document begins here; give each one a file of its own");
            break;
        }
        root = read_node(p, 1);
    }
    return NULL;
}

struct config_node *config_tree_parse(struct config_forest *f, const char *file, struct slice text,
                                      struct err *err)
{
    struct parsing p = { .forest = f, .file = file, .text = text, .err = err };
    int is_initialized = yaml_parser_initialize(&p.parser);
    ASSERT(is_initialized);
    yaml_parser_set_encoding(&p.parser, YAML_UTF8_ENCODING);
    yaml_parser_set_input_string(&p.parser, text.n == 0 ? (const uint8_t *)"" : text.at, text.n);
    struct config_node *root = check_directives(&p) ? read_stream(&p) : NULL;
    HASH_CLEAR(hh, p.anchors);
    yaml_event_delete(&p.event);
    yaml_parser_delete(&p.parser);
    return root;
}
