#include "controller/decode/json_tree.h"

#include "common/base/assert.h"
#include "common/base/json_scan.h"
#include "common/base/utf8.h"
#include "controller/decode/decimal.h"
#include "controller/decode/json_text.h"

/* ---- parsing ---- */

/* It reads the output of json_text_compact, so it can fail only if the arena is full. */
struct parser {
    const char *at, *end;
    struct arena *arena;
    struct printer scratch;
};

static bool parse_string(struct parser *p, const char **out, uint32_t *size_bytes)
{
    const char *begin = p->at + 1;
    p->at += json_scan_string_bytes(slice_of(p->at, (size_t)(p->end - p->at)));
    struct slice escaped = slice_of(begin, (size_t)(p->at - 1 - begin));
    struct slice text = json_unescape(escaped, &p->scratch);
    *out = text.at == escaped.at ? begin : arena_text(p->arena, text);
    *size_bytes = (uint32_t)text.n;
    return *out != NULL;
}

static enum json_node_kind kind_of(char first)
{
    switch (first) {
    case '{': return JSON_NODE_OBJECT;
    case '[': return JSON_NODE_ARRAY;
    case '"': return JSON_NODE_STRING;
    case 'n': return JSON_NODE_NULL;
    case 't':
    case 'f': return JSON_NODE_BOOLEAN;
    default: return JSON_NODE_NUMBER;
    }
}

static bool parse_value(struct parser *p, struct json_node *node);

static bool parse_children(struct parser *p, struct json_node *parent)
{
    const struct json_node **link = &parent->first;
    for (p->at++; *p->at != '}' && *p->at != ']'; p->at += *p->at == ',') {
        struct json_node *child = arena_alloc(p->arena, sizeof *child);
        if (child == NULL) return false;
        *child = (struct json_node){ .parent = parent, .index = parent->children_n++ };
        *link = child;
        link = &child->next;
        if (parent->kind == JSON_NODE_OBJECT) {
            if (!parse_string(p, &child->name, &child->name_bytes)) return false;
            p->at++;
        }
        if (!parse_value(p, child)) return false;
    }
    p->at++;
    return true;
}

static bool parse_value(struct parser *p, struct json_node *node)
{
    bool is_parsed = true;
    node->source = node->text = p->at;
    node->kind = kind_of(*p->at);
    if (node->kind == JSON_NODE_STRING)
        is_parsed = parse_string(p, &node->text, &node->text_bytes);
    else if (node->kind == JSON_NODE_ARRAY || node->kind == JSON_NODE_OBJECT)
        is_parsed = parse_children(p, node);
    else
        p->at += strcspn(p->at, ",]}");
    node->source_bytes = (uint32_t)(p->at - node->source);
    if (node->kind != JSON_NODE_STRING) node->text_bytes = node->source_bytes;
    return is_parsed;
}

const struct json_node *json_tree_parse(struct slice text, struct arena *a, struct err *err)
{
    struct parser p = { .arena = a };
    struct json_node *root = arena_alloc(a, sizeof *root);
    printer_reset(&p.scratch, INT32_MAX);
    bool is_parsed = json_text_compact(text, &p.scratch, err);
    if (is_parsed) {
        p.at = arena_text(a, printer_text(&p.scratch));
        p.end = p.at != NULL ? p.at + printer_text(&p.scratch).n : NULL;
        is_parsed = root != NULL && p.at != NULL && parse_value(&p, root);
        if (!is_parsed) err_set(err, "the JSON has too many values");
    }
    printer_close(&p.scratch);
    return is_parsed ? root : NULL;
}

const struct json_node *json_tree_member(const struct json_node *object, struct slice name)
{
    const struct json_node *member = object->kind == JSON_NODE_OBJECT ? object->first : NULL;
    while (member != NULL && !slice_equal(json_tree_name(member), name)) member = member->next;
    return member;
}

/* ---- comparing ---- */

struct child {
    const struct json_node *node;
};

static int compare_siblings(const struct json_node *a, const struct json_node *b)
{
    return a->name != NULL ? slice_compare(json_tree_name(a), json_tree_name(b))
                           : json_tree_compare(a, b);
}

static int compare_for_sort(const void *left, const void *right)
{
    const struct child *a = left, *b = right;
    int order = compare_siblings(a->node, b->node);
    return order != 0 ? order : (int)a->node->index - (int)b->node->index;
}

/* Members by name, or elements by value. The caller frees the result. */
static struct child *sorted_children(const struct json_node *parent)
{
    struct child *all = calloc(parent->children_n + 1, sizeof *all);
    ASSERT(all != NULL);
    for (const struct json_node *c = parent->first; c != NULL; c = c->next) all[c->index].node = c;
    qsort(all, parent->children_n, sizeof *all, compare_for_sort);
    return all;
}

static int compare_members(const struct json_node *a, const struct json_node *b)
{
    struct child *left = sorted_children(a), *right = sorted_children(b);
    int order = 0;
    for (uint32_t i = 0; order == 0 && i < a->children_n; i++) {
        order = compare_siblings(left[i].node, right[i].node);
        if (order == 0) order = json_tree_compare(left[i].node, right[i].node);
    }
    free(left);
    free(right);
    return order;
}

int json_tree_compare(const struct json_node *a, const struct json_node *b)
{
    struct decimal x, y;
    int order = 0;
    if (a->kind != b->kind) return a->kind < b->kind ? -1 : 1;
    if (a->children_n != b->children_n) return a->children_n < b->children_n ? -1 : 1;
    if (a->kind == JSON_NODE_OBJECT) return compare_members(a, b);
    if (a->kind == JSON_NODE_NUMBER && decimal_parse(json_tree_text(a), &x) &&
        decimal_parse(json_tree_text(b), &y))
        return decimal_compare(&x, &y);
    if (a->kind != JSON_NODE_ARRAY) return slice_compare(json_tree_text(a), json_tree_text(b));
    for (a = a->first, b = b->first; order == 0 && a != NULL; a = a->next, b = b->next)
        order = json_tree_compare(a, b);
    return order;
}

const struct json_node *json_tree_find_repeated(const struct json_node *parent)
{
    const struct json_node *repeated = NULL;
    struct child *all = sorted_children(parent);
    for (uint32_t i = 1; repeated == NULL && i < parent->children_n; i++)
        if (compare_siblings(all[i - 1].node, all[i].node) == 0) repeated = all[i].node;
    free(all);
    return repeated;
}

static bool is_unicode(struct slice text)
{
    return utf8_valid_bytes(text) == text.n;
}

bool json_tree_check(const struct json_node *node, struct err *err)
{
    const struct json_node *repeated =
        node->kind == JSON_NODE_OBJECT ? json_tree_find_repeated(node) : NULL;
    if (repeated != NULL) return json_node_fail(repeated, err, "it occurs twice");
    if (!is_unicode(json_tree_name(node)) || !is_unicode(json_tree_string(node)))
        return json_node_fail(node, err, "it contains half of a surrogate pair");
    for (const struct json_node *child = node->first; child != NULL; child = child->next)
        if (!json_tree_check(child, err)) return false;
    return true;
}
