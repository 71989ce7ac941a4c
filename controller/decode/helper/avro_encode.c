#include "controller/decode/helper/avro_encode.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "controller/decode/helper/avro_datum.h"
#include "controller/decode/helper/avro_logical_parse.h"
#include "controller/decode/limits.h"
#include "proto/wire.h"

/* Nested unions and nested defaults can take exponential time, so the steps are counted. */
enum { STEPS_MIN = 100000, STEPS_PER_BYTE = 100 };

/* Passed by value, so that a change lasts for one value and those within it. */
struct encoding {
    struct printer *out;
    struct err *err;
    int64_t *steps_left;
    int depth;
    bool is_default; /* the JSON comes from the schema, which has its own spelling of bytes */
    /* The same place before an edit, as avro_datum_to_branches prints it. NULL if it is unknown. */
    const struct json_node *original;
};

static struct encoding with_original(struct encoding e, const struct json_node *original)
{
    e.original = original;
    return e;
}

static bool encode(struct encoding e, const struct avro_type *type, const struct json_node *node);

/* Lists the symbols of an enum, or the branches of a union. */
static bool fail_with_choices(const struct encoding *e, const struct avro_type *type,
                              const struct json_node *node)
{
    char wanted[200] = "one of";
    for (size_t i = 0, n = strlen(wanted); i < type->members_n && n < sizeof wanted; i++) {
        const struct avro_member *m = &type->members[i];
        n += (size_t)snprintf(wanted + n, sizeof wanted - n, "%s %s", i > 0 ? "," : "",
                              type->kind == AVRO_ENUM ? m->name : avro_type_name(m->type));
    }
    memcpy(wanted + sizeof wanted - sizeof "...", "...", sizeof "..."); /* shows if it was cut */
    return json_node_fail_expected(node, wanted, e->err);
}

/* Of a field or a symbol. Returns members_n if there is none of that name. */
static size_t index_of(const struct avro_type *type, struct slice name)
{
    size_t i = 0;
    while (i < type->members_n && !slice_equal_text(name, type->members[i].name)) i++;
    return i;
}

/* The namespace may be left out. */
static bool is_named(const struct avro_type *type, struct slice name)
{
    const char *full = avro_type_name(type), *dot = strrchr(full, '.');
    return slice_equal_text(name, full) || (dot != NULL && slice_equal_text(name, dot + 1));
}

/* ---- scalars ---- */

static void write_sized(struct printer *out, struct slice bytes)
{
    print_varint(out, (int64_t)bytes.n);
    print_raw(out, bytes);
}

static bool encode_integer(const struct encoding *e, const struct avro_type *type,
                           const struct json_node *node)
{
    int64_t value;
    if (!avro_logical_parse_number(type, node, &value, e->err)) return false;
    print_varint(e->out, value);
    return true;
}

static bool encode_float(const struct encoding *e, size_t width, const struct json_node *node)
{
    union {
        double wide;
        float narrow;
        uint64_t wide_bits;
        uint32_t narrow_bits;
    } number;
    double value;
    if (!json_node_float(node, width, &value, e->err)) return false;
    if (width == 4)
        number.narrow = (float)value;
    else
        number.wide = value;
    print_little_endian(e->out, width == 4 ? number.narrow_bits : number.wide_bits, width);
    return true;
}

/* A default has one character from U+0000 to U+00FF for each byte. */
static bool parse_default_bytes(const struct json_node *node, struct printer *out)
{
    struct slice text = json_tree_string(node);
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.at[i];
        if (c > 0xc3) return false;
        print_char(out, (char)(c < 0x80 ? c : c << 6 | (text.at[++i] & 0x3f)));
    }
    return !slice_is_null(text);
}

static bool encode_binary(const struct encoding *e, const struct avro_type *type,
                          const struct json_node *node)
{
    struct printer parsed = { 0 };
    printer_reset(&parsed, DECODE_TEXT_BYTES_MAX);
    bool is_valid = e->is_default ? parse_default_bytes(node, &parsed)
                                  : avro_logical_parse_bytes(type, node, &parsed, e->err);
    struct slice bytes = printer_text(&parsed);
    *e->steps_left -= (int64_t)bytes.n / STEPS_PER_BYTE;
    if (is_valid && type->kind == AVRO_FIXED && bytes.n != type->size_bytes)
        is_valid = json_node_fail(node, e->err, "it has %zu bytes, but %.200s has %zu", bytes.n,
                                  type->name, type->size_bytes);
    (type->kind == AVRO_FIXED ? print_raw : write_sized)(e->out, bytes);
    printer_close(&parsed);
    return is_valid;
}

static bool encode_enum(const struct encoding *e, const struct avro_type *type,
                        const struct json_node *node)
{
    size_t index = index_of(type, json_tree_text(node));
    if (index == type->members_n) return fail_with_choices(e, type, node);
    print_varint(e->out, (int64_t)index);
    return true;
}

/* ---- records, arrays and maps ---- */

static bool encode_default(struct encoding e, const struct avro_member *field,
                           const struct json_node *record)
{
    struct arena a;
    if (field->default_value == NULL) return json_node_fail_missing(record, field->name, e.err);
    char *text = json_dumps(field->default_value, JSON_ENCODE_ANY | JSON_COMPACT);
    ASSERT(text != NULL);
    arena_init(&a, ENCODE_TREE_BYTES_MAX);
    const struct json_node *value = json_tree_parse(slice_of_text(text), &a, NULL);
    e.is_default = true;
    e.original = NULL;
    bool is_encoded = value != NULL && encode(e, field->type, value);
    arena_close(&a);
    free(text);
    return is_encoded ||
           json_node_fail(record, e.err, "%.200s is missing, and its default does not fit its type",
                          field->name);
}

/* Members usually come in the order of the fields, so this and encode_record try that first. */
static bool check_members(const struct encoding *e, const struct avro_type *type,
                          const struct json_node *node)
{
    size_t next = 0;
    for (const struct json_node *m = node->first; m != NULL; m = m->next) {
        struct slice name = json_tree_name(m);
        if (next >= type->members_n || !slice_equal_text(name, type->members[next].name))
            next = index_of(type, name);
        if (next++ < type->members_n) continue;
        if (!slice_equal_text(name, "@type"))
            return json_node_fail(m, e->err, "%.200s has no such field", type->name);
        if (!is_named(type, json_tree_string(m)))
            return json_node_fail_expected(m, type->name, e->err);
    }
    return true;
}

static bool encode_record(const struct encoding *e, const struct avro_type *type,
                          const struct json_node *node)
{
    const struct json_node *next = node->first,
                           *was = e->original != NULL ? e->original->first : NULL;
    if (!e->is_default && !check_members(e, type, node)) return false;
    for (const struct avro_member *f = type->members; f < type->members + type->members_n; f++) {
        bool is_next = next != NULL && slice_equal_text(json_tree_name(next), f->name);
        const struct json_node *value = is_next ? next : json_node_member(node, f->name);
        if (!(value != NULL ? encode(with_original(*e, was), f->type, value)
                            : encode_default(*e, f, node)))
            return false;
        if (value != NULL) next = value->next;
        if (was != NULL) was = was->next;
    }
    return true;
}

static bool encode_block(const struct encoding *e, const struct avro_type *type,
                         const struct json_node *node)
{
    const struct json_node *was = e->original != NULL ? e->original->first : NULL;
    if (node->children_n > 0) print_varint(e->out, node->children_n);
    for (const struct json_node *item = node->first; item != NULL; item = item->next) {
        if (type->kind == AVRO_MAP) write_sized(e->out, json_tree_name(item));
        if (type->kind == AVRO_MAP && e->original != NULL &&
            (was == NULL || !slice_equal(json_tree_name(was), json_tree_name(item))))
            was = json_tree_member(e->original, json_tree_name(item));
        if (!encode(with_original(*e, was), type->items, item)) return false;
        if (was != NULL) was = was->next;
    }
    print_varint(e->out, 0);
    return true;
}

/* NULL if the type takes JSON of this kind, and otherwise what it takes. */
static const char *wanted_instead(const struct avro_type *type, enum json_node_kind kind)
{
    bool is_scalar = kind == JSON_NODE_NUMBER || kind == JSON_NODE_STRING;
    if (type->logical == AVRO_DURATION && kind == JSON_NODE_OBJECT) return NULL;
    if (type->logical != AVRO_PLAIN && is_scalar) return NULL;
    switch (type->kind) {
    case AVRO_NULL: return kind == JSON_NODE_NULL ? NULL : "null";
    case AVRO_BOOLEAN: return kind == JSON_NODE_BOOLEAN ? NULL : "true or false";
    case AVRO_INT:
    case AVRO_LONG:
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return is_scalar ? NULL : "a number";
    case AVRO_ARRAY: return kind == JSON_NODE_ARRAY ? NULL : "an array";
    case AVRO_RECORD:
    case AVRO_MAP: return kind == JSON_NODE_OBJECT ? NULL : "an object";
    case AVRO_UNION: return NULL;
    default: return kind == JSON_NODE_STRING ? NULL : "a string";
    }
}

/* ---- unions ----
 *
 * The JSON of a union is its value alone, which may fit several branches. Each of them is tried,
 * and the first with the highest rank is taken. In an edited record, a value keeps its original
 * branch if that shows it as it was given. */

enum rank {
    RANK_REJECTED,
    RANK_WRAPPED, /* as in Avro's JSON encoding: {"string": "a"} */
    /* The value would be printed differently. */
    RANK_CONVERTED,
    RANK_CONVERTED_DOUBLE,
    RANK_QUOTED_INTEGER, /* a double would round it */
    /* The value would be printed as it was given. */
    RANK_EXACT_FLOAT,
    RANK_EXACT_DOUBLE,
    RANK_EXACT,
};

struct trial {
    struct printer bytes;
    enum rank rank;
    const struct avro_type *branch;
};

struct choice {
    const struct avro_type *type;
    const struct json_node *node;
    struct trial best;
    const struct avro_type *rival; /* another record that fits as well as the best one */
};

static bool is_wrapped(const struct avro_type *branch, const struct json_node *node)
{
    return node->kind == JSON_NODE_OBJECT && node->children_n == 1 &&
           is_named(branch, json_tree_name(node->first));
}

static bool is_candidate(const struct avro_type *branch, const struct json_node *node)
{
    const struct json_node *tag =
        branch->kind == AVRO_RECORD ? json_node_member(node, "@type") : NULL;
    if (tag == NULL || index_of(branch, json_tree_name(tag)) < branch->members_n)
        return wanted_instead(branch, node->kind) == NULL;
    return is_named(branch, json_tree_string(tag));
}

static bool is_printed_as_given(const struct choice *c, struct slice bytes)
{
    struct printer printed = { 0 };
    struct arena a;
    arena_init(&a, ENCODE_TREE_BYTES_MAX);
    printer_reset(&printed, DECODE_TEXT_BYTES_MAX);
    bool is_same = avro_datum_to_json(c->type, bytes, &printed, NULL);
    if (is_same && !slice_equal(printer_text(&printed), json_tree_source(c->node))) {
        /* The spelling of a number counts, so that 1.0 and -0 do not become integers. */
        const struct json_node *tree = json_tree_parse(printer_text(&printed), &a, NULL);
        is_same =
            tree != NULL && tree->kind != JSON_NODE_NUMBER && json_tree_compare(tree, c->node) == 0;
    }
    printer_close(&printed);
    arena_close(&a);
    return is_same;
}

static enum rank rank_of(const struct choice *c, const struct trial *t)
{
    bool is_exact = is_printed_as_given(c, printer_text(&t->bytes));
    if (t->branch->kind == AVRO_DOUBLE) return is_exact ? RANK_EXACT_DOUBLE : RANK_CONVERTED_DOUBLE;
    bool is_quoted_integer = c->node->kind == JSON_NODE_STRING &&
                             t->branch->logical == AVRO_PLAIN &&
                             (t->branch->kind == AVRO_INT || t->branch->kind == AVRO_LONG);
    if (!is_exact) return is_quoted_integer ? RANK_QUOTED_INTEGER : RANK_CONVERTED;
    return t->branch->kind == AVRO_FLOAT ? RANK_EXACT_FLOAT : RANK_EXACT;
}

/* Returns members_n if it is unknown. */
static size_t original_branch(const struct encoding *e, const struct avro_type *type)
{
    uint64_t index;
    bool is_known = e->original != NULL && json_node_unsigned(e->original->first, 4, &index, NULL);
    return is_known ? index : type->members_n;
}

static struct encoding in_branch(const struct encoding *e, const struct avro_type *type,
                                 size_t index)
{
    return with_original(*e, index == original_branch(e, type) ? e->original->first->next : NULL);
}

/* `value` is the union's node, or the one that it wraps. */
static void try_branch(struct encoding e, struct choice *c, size_t index,
                       const struct json_node *value)
{
    struct trial t = { .branch = c->type->members[index].type };
    printer_reset(&t.bytes, DECODE_TEXT_BYTES_MAX);
    print_varint(&t.bytes, (int64_t)index);
    e.out = &t.bytes;
    if (encode(in_branch(&e, c->type, index), t.branch, value) && !t.bytes.is_full) {
        /* A default belongs to the first branch that it fits. */
        t.rank = e.is_default ? RANK_EXACT : value != c->node ? RANK_WRAPPED : rank_of(c, &t);
    }
    if (t.rank > c->best.rank) {
        printer_close(&c->best.bytes);
        c->best = t;
        c->rival = NULL;
        return;
    }
    if (t.rank != RANK_REJECTED && t.rank == c->best.rank && t.branch->kind == AVRO_RECORD &&
        c->best.branch->kind == AVRO_RECORD)
        c->rival = t.branch;
    printer_close(&t.bytes);
}

static bool choose_branch(const struct encoding *e, struct choice *c)
{
    const struct avro_member *branches = c->type->members;
    bool has_own_error = false;
    size_t original = original_branch(e, c->type);
    if (original < c->type->members_n && is_candidate(branches[original].type, c->node)) {
        try_branch(*e, c, original, c->node);
        if (c->best.rank >= RANK_EXACT_FLOAT) return true;
        c->best.rank = RANK_REJECTED;
    }
    for (size_t i = 0; i < c->type->members_n && c->best.rank < RANK_EXACT; i++)
        if (is_candidate(branches[i].type, c->node)) try_branch(*e, c, i, c->node);
    for (size_t i = 0; i < c->type->members_n && c->best.rank <= RANK_WRAPPED; i++) {
        if (!is_wrapped(branches[i].type, c->node)) continue;
        try_branch(*e, c, i, c->node->first);
        has_own_error = true;
    }
    if (c->rival != NULL)
        return json_node_fail(c->node, e->err,
                              "it fits both %.100s and %.100s; name one of them in \"@type\"",
                              c->best.branch->name, c->rival->name);
    if (c->best.rank != RANK_REJECTED) return true;
    if (has_own_error) return false;
    if (c->type->records_n > 1 && c->node->kind == JSON_NODE_OBJECT &&
        json_node_member(c->node, "@type") == NULL)
        return json_node_fail(
            c->node, e->err,
            "it fits none of the union's records; name one in \"@type\" to see why");
    return fail_with_choices(e, c->type, c->node);
}

static bool encode_union(const struct encoding *e, const struct avro_type *type,
                         const struct json_node *node)
{
    size_t candidates_n = 0, index = 0;
    bool may_be_wrapped = false;
    for (size_t i = 0; i < type->members_n; i++) {
        may_be_wrapped |= is_wrapped(type->members[i].type, node);
        if (is_candidate(type->members[i].type, node) && candidates_n++ == 0) index = i;
    }
    if (candidates_n == 1 && !may_be_wrapped) {
        print_varint(e->out, (int64_t)index);
        return encode(in_branch(e, type, index), type->members[index].type, node);
    }
    struct choice c = { .type = type, .node = node };
    bool is_chosen = choose_branch(e, &c);
    print_raw(e->out, printer_text(&c.best.bytes));
    printer_close(&c.best.bytes);
    return is_chosen;
}

/* ---- any value ---- */

static bool encode(struct encoding e, const struct avro_type *type, const struct json_node *node)
{
    const char *wanted = wanted_instead(type, node->kind);
    if (--*e.steps_left < 0) return false;
    if (wanted != NULL) return json_node_fail_expected(node, wanted, e.err);
    if (type->kind != AVRO_UNION && e.depth++ == DECODE_DEPTH_MAX)
        return json_node_fail(node, e.err, "it nests deeper than %d levels", DECODE_DEPTH_MAX);
    switch (type->kind) {
    case AVRO_NULL: break;
    case AVRO_BOOLEAN: print_char(e.out, (char)(node->text[0] == 't')); break;
    case AVRO_STRING: write_sized(e.out, json_tree_text(node)); break;
    case AVRO_INT:
    case AVRO_LONG: return encode_integer(&e, type, node);
    case AVRO_FLOAT: return encode_float(&e, 4, node);
    case AVRO_DOUBLE: return encode_float(&e, 8, node);
    case AVRO_BYTES:
    case AVRO_FIXED: return encode_binary(&e, type, node);
    case AVRO_ENUM: return encode_enum(&e, type, node);
    case AVRO_RECORD: return encode_record(&e, type, node);
    case AVRO_ARRAY:
    case AVRO_MAP: return encode_block(&e, type, node);
    case AVRO_UNION: return encode_union(&e, type, node);
    }
    return true;
}

bool avro_encode(const struct avro_type *type, const struct json_node *value, struct slice original,
                 struct printer *out, struct err *err)
{
    int64_t steps_left = STEPS_MIN + (int64_t)value->source_bytes * STEPS_PER_BYTE;
    struct encoding e = { .out = out, .err = err, .steps_left = &steps_left };
    struct printer branches = { 0 };
    struct arena a;
    arena_init(&a, ENCODE_TREE_BYTES_MAX);
    printer_reset(&branches, DECODE_TEXT_BYTES_MAX);
    if (original.n > 0 && avro_datum_to_branches(type, original, &branches))
        e.original = json_tree_parse(printer_text(&branches), &a, NULL);
    printer_close(&branches);
    bool is_encoded = encode(e, type, value);
    arena_close(&a);
    if (steps_left >= 0) return is_encoded;
    err_set(err, "its unions and defaults take too many steps; name each record in \"@type\"");
    return false;
}

bool avro_encode_framed(const struct avro_type *type, struct slice name,
                        const struct json_node *value, struct slice original, struct printer *out,
                        struct err *err)
{
    if (type->kind == AVRO_BYTES) return avro_logical_parse_bytes(type, value, out, err);
    if (type->kind != AVRO_UNION || name.n == 0)
        return avro_encode(type, value, original, out, err);
    for (size_t i = 0; i < type->members_n; i++) {
        if (!is_named(type->members[i].type, name)) continue;
        print_varint(out, (int64_t)i);
        struct reader r = reader_of(original);
        bool is_same_branch = read_varlong(&r) == (int64_t)i;
        return avro_encode(type->members[i].type, value,
                           is_same_branch ? read_rest(&r) : SLICE_NULL, out, err);
    }
    err_set(err, "its union has no branch %.*s", (int)name.n, (const char *)name.at);
    return false;
}
