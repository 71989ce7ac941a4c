/* Indexes a message for filters. A field is indexed when the first filter asks for it, so the parts of a
 * body that no filter names are only checked for their syntax.
 *
 * As at Amazon, an array is transparent, and {"a.b":1} is the same as {"a":{"b":1}}. */
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/json_scan.h"
#include "common/base/order.h"
#include "common/filter/filter_impl.h"

/* One occurrence of a name in the body. */
struct filter_member {
    struct slice name; /* up to its first period */
    struct slice rest; /* of the name, behind that period; null without one */
    struct slice json;
};

struct filter_input {
    struct arena *arena;
    const struct filter_attribute *attributes;
    size_t attributes_n;
    struct slice body;
    struct filter_field roots[2]; /* by scope */
    enum { BODY_UNREAD, BODY_OBJECT, BODY_OTHER } body_state;
};

/* ---- values ---- */

static bool begins_with_digit(struct slice text)
{
    return text.n > 0 && text.at[0] >= '0' && text.at[0] <= '9';
}

static int take_sign(struct slice *text)
{
    if (slice_take_prefix(text, "-")) return -1;
    slice_take_prefix(text, "+");
    return 1;
}

static struct slice take_digits(struct slice *text)
{
    size_t n = 0;
    while (begins_with_digit(slice_after(*text, n))) n++;
    return slice_take(text, n);
}

/* The number that the first `count` of the digits spell, rounded by the next one. Zeros follow them. */
static filter_number scale(struct slice whole, struct slice fraction, int64_t count)
{
    filter_number number = 0;
    for (size_t i = 0; (int64_t)i <= count; i++) {
        if (i >= whole.n + fraction.n && number == 0) break;
        int digit = i < whole.n                ? whole.at[i] - '0'
                    : i < whole.n + fraction.n ? fraction.at[i - whole.n] - '0'
                                               : 0;
        number = (int64_t)i < count ? 10 * number + digit : number + (digit >= 5);
        if (number >= FILTER_NUMBER_BOUND) return FILTER_NUMBER_BOUND - 1;
    }
    return number;
}

static bool parse_number(struct slice text, filter_number *out)
{
    enum { DECIMALS = 5 };
    int sign = take_sign(&text);
    struct slice whole = take_digits(&text);
    struct slice fraction = slice_take_prefix(&text, ".") ? take_digits(&text) : SLICE_NULL;
    int64_t exponent = 0;
    if (slice_take_prefix(&text, "e") || slice_take_prefix(&text, "E")) {
        int exponent_sign = take_sign(&text);
        if (!begins_with_digit(text)) return false;
        while (begins_with_digit(text))
            exponent = min_i64(10 * exponent + (slice_take(&text, 1).at[0] - '0'), INT32_MAX);
        exponent *= exponent_sign;
    }
    if (text.n > 0 || whole.n + fraction.n == 0) return false;
    *out = sign * scale(whole, fraction, (int64_t)whole.n + exponent + DECIMALS);
    return true;
}

static struct slice unquote(struct slice json, struct arena *a)
{
    struct slice text = slice_of(json.at + 1, json.n - 2);
    return slice_contains(text, '\\') ? json_scan_unescape(text, arena_alloc(a, text.n)) : text;
}

static struct filter_value value_of_unquoted(struct slice text)
{
    struct filter_value v = { .word = slice_equal_text(text, "true")    ? FILTER_TRUE
                                      : slice_equal_text(text, "false") ? FILTER_FALSE
                                                                        : FILTER_NO_WORD };
    v.is_number = parse_number(text, &v.number);
    return v;
}

struct filter_value filter_value_of_json(struct slice json, struct arena *a)
{
    if (json.at[0] == '"') return (struct filter_value){ .string = unquote(json, a) };
    if (json.at[0] == 'n') return (struct filter_value){ .word = FILTER_NULL };
    return value_of_unquoted(json);
}

int filter_value_compare(const void *a, const void *b)
{
    const struct filter_value *x = a, *y = b;
    if (x->word != y->word) return (int)x->word - (int)y->word;
    if (x->is_number != y->is_number) return x->is_number - y->is_number;
    if (x->is_number) return (x->number > y->number) - (x->number < y->number);
    return slice_compare(x->string, y->string);
}

/* ---- the body ---- */

struct contents {
    ARRAY_OF(struct filter_value) values;
    ARRAY_OF(struct filter_member) members;
    struct arena *arena;
};

/* Takes the text up to the first period. *rest becomes null if there is none. */
static struct slice take_segment(struct slice *rest)
{
    const uint8_t *period = rest->n > 0 ? memchr(rest->at, '.', rest->n) : NULL;
    struct slice segment = period != NULL ? slice_of(rest->at, (size_t)(period - rest->at)) : *rest;
    *rest = period != NULL ? slice_after(*rest, segment.n + 1) : SLICE_NULL;
    return segment;
}

static void add_member(struct contents *c, struct slice name, struct slice json)
{
    struct slice first = take_segment(&name);
    ARRAY_APPEND(&c->members, (struct filter_member){ first, name, json });
}

/* FILTER_DEPTH_MAX bounds the recursion. */
static void add_json(struct contents *c, struct slice json)
{
    uint8_t kind = json.at[0];
    if (kind != '[' && kind != '{') {
        ARRAY_APPEND(&c->values, filter_value_of_json(json, c->arena));
        return;
    }
    for (struct slice part; !slice_is_null(part = json_scan_next(&json));)
        if (kind == '[')
            add_json(c, part);
        else
            add_member(c, unquote(part, c->arena), json_scan_next(&json));
}

static void *keep(struct arena *a, const void *elements, size_t n, size_t element_bytes)
{
    return n == 0 ? NULL : memcpy(arena_array(a, n, element_bytes), elements, n * element_bytes);
}

static void set_values(struct filter_field *f, struct contents *c)
{
    f->values = keep(c->arena, c->values.at, c->values.n, sizeof *f->values);
    f->values_n = c->values.n;
    f->is_indexed = true;
}

static void set_children(struct filter_field *f, struct contents *c)
{
    size_t n = c->members.n, names = 0;
    if (n == 0) return;
    struct filter_member *members = keep(c->arena, c->members.at, n, sizeof *members);
    qsort(members, n, sizeof *members, order_slices);
    for (size_t i = 0; i < n; i++)
        names += i == 0 || !slice_equal(members[i].name, members[i - 1].name);
    f->children = arena_array(c->arena, names, sizeof *f->children);
    for (size_t i = 0; i < n; i++) {
        if (i == 0 || !slice_equal(members[i].name, members[i - 1].name))
            f->children[f->children_n++] =
                (struct filter_field){ .name = members[i].name, .members = &members[i] };
        f->children[f->children_n - 1].members_n++;
    }
}

static void index_field(struct filter_field *f, struct arena *a)
{
    struct contents c = { .arena = a };
    for (const struct filter_member *m = f->members; m < f->members + f->members_n; m++)
        if (slice_is_null(m->rest))
            add_json(&c, m->json);
        else
            add_member(&c, m->rest, m->json);
    set_values(f, &c);
    set_children(f, &c);
    ARRAY_FREE(&c.values);
    ARRAY_FREE(&c.members);
}

static bool is_json(struct slice text)
{
    return json_scan(text, &(struct json_scan){ .depth_max = FILTER_DEPTH_MAX }) == JSON_VALID;
}

static void index_body(struct filter_input *input)
{
    struct slice body = input->body;
    slice_take_prefix(&body, "\xef\xbb\xbf");
    struct filter_member whole = { .json = slice_trim(body) };
    input->body_state =
        slice_has_prefix(whole.json, "{") && is_json(body) ? BODY_OBJECT : BODY_OTHER;
    if (input->body_state != BODY_OBJECT) return;
    struct filter_field *root = &input->roots[FILTER_ON_BODY];
    root->members = keep(input->arena, &whole, 1, sizeof whole);
    root->members_n = 1;
    index_field(root, input->arena);
}

/* ---- attributes ---- */

static void add_attribute(struct contents *c, const struct filter_attribute *x)
{
    struct filter_value v = { .word = FILTER_NULL };
    if (x->type == FILTER_ATTRIBUTE_ARRAY && is_json(x->value)) {
        add_json(c, slice_trim(x->value));
        return;
    }
    if (!slice_is_null(x->value)) {
        bool is_text = x->type == FILTER_ATTRIBUTE_STRING || x->type == FILTER_ATTRIBUTE_ARRAY;
        v = is_text ? (struct filter_value){ 0 } : value_of_unquoted(x->value);
        if (x->type != FILTER_ATTRIBUTE_NUMBER || !v.is_number) v.string = x->value;
    }
    ARRAY_APPEND(&c->values, v);
}

/* A record may repeat a header, which then has several values. */
static void index_attributes(struct filter_input *input)
{
    struct filter_field *root = &input->roots[FILTER_ON_ATTRIBUTES];
    size_t n = input->attributes_n;
    root->is_indexed = true;
    if (n == 0) return;
    struct filter_attribute *all = keep(input->arena, input->attributes, n, sizeof *all);
    qsort(all, n, sizeof *all, order_slices);
    root->children = arena_array(input->arena, n, sizeof *root->children);
    struct contents c = { .arena = input->arena };
    for (size_t i = 0; i < n; i++) {
        add_attribute(&c, &all[i]);
        if (i + 1 < n && slice_equal(all[i + 1].name, all[i].name)) continue;
        struct filter_field *f = &root->children[root->children_n++];
        f->name = all[i].name;
        set_values(f, &c);
        c.values.n = 0;
    }
    ARRAY_FREE(&c.values);
    ARRAY_FREE(&c.members);
}

/* ---- looking up ---- */

struct filter_input *filter_input_new(const struct filter_attribute *attributes, size_t n,
                                      struct slice body, struct arena *a)
{
    struct filter_input *input = arena_alloc(a, sizeof *input);
    *input = (struct filter_input){
        .arena = a, .attributes = attributes, .attributes_n = n, .body = body
    };
    return input;
}

struct filter_field *filter_input_root(struct filter_input *input, enum filter_scope scope)
{
    struct filter_field *root = &input->roots[scope];
    if (scope == FILTER_ON_ATTRIBUTES && !root->is_indexed) index_attributes(input);
    if (scope == FILTER_ON_BODY && input->body_state == BODY_UNREAD) index_body(input);
    return root->is_indexed ? root : NULL;
}

bool message_filter_can_read(const struct message_filter *f, struct filter_input *input)
{
    return f->scope != FILTER_ON_BODY || message_filter_is_empty(f) || slice_is_null(input->body) ||
           filter_input_root(input, FILTER_ON_BODY) != NULL;
}

static struct filter_field *child_of(struct filter_field *parent, struct slice name)
{
    if (parent->children_n == 0) return NULL;
    return bsearch(&name, parent->children, parent->children_n, sizeof *parent, order_slices);
}

struct filter_field *filter_input_find(struct filter_input *input, struct filter_field *parent,
                                       struct slice name)
{
    if (parent == &input->roots[FILTER_ON_ATTRIBUTES]) return child_of(parent, name);
    struct filter_field *f = parent;
    while (f != NULL && !slice_is_null(name)) {
        f = child_of(f, take_segment(&name));
        if (f != NULL && !f->is_indexed) index_field(f, input->arena);
    }
    return f;
}
