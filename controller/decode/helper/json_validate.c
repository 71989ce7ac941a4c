#include "controller/decode/helper/json_validate.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "controller/decode/decimal.h"
#include "controller/decode/helper/json_pattern.h"
#include "controller/decode/helper/json_schema_keywords.h"
#include "controller/decode/helper/json_schema_syntax.h"
#include "controller/decode/scalar.h"

/* References can form a cycle that never descends into the document, and nested alternatives take
 * exponential time. */
enum { DEPTH_MAX = 1000, STEPS_MIN = 100000, STEPS_PER_BYTE = 100 };

struct json_validator {
    struct json_schema_refs *refs;
    struct json_patterns patterns;
    json_t *root;
    /* Of the current document: */
    int64_t steps_left;
    struct err obstacle; /* why it cannot be checked, or empty */
};

struct failure {
    struct err err;
    /* Of the alternatives that fail, the one with the highest relevance is reported. */
    int relevance;
};

/* One schema, applied to one value. */
struct check {
    struct json_validator *validator;
    json_t *schema;
    const struct json_node *node;
    bool *evaluated; /* by the index of each child; NULL unless an unevaluated* keyword needs it */
    struct failure *failure;
    int depth;
};

struct json_validator *json_validator_new(void)
{
    struct json_validator *v = calloc(1, sizeof *v);
    ASSERT(v != NULL);
    v->refs = json_schema_refs_new();
    return v;
}

void json_validator_free(struct json_validator *v)
{
    json_patterns_close(&v->patterns);
    json_schema_refs_free(v->refs);
    free(v);
}

bool json_validator_add(struct json_validator *v, const char *name, struct slice text,
                        struct err *err)
{
    v->root = json_schema_refs_add(v->refs, name, text, err);
    return v->root != NULL;
}

bool json_validator_use_files(struct json_validator *v, struct err *err)
{
    json_schema_refs_match_paths(v->refs);
    return json_schema_syntax_check(v->refs, v->root, err);
}

/* ---- reading the schema ---- */

static json_t *keyword(const struct check *c, const char *name)
{
    return json_object_get(c->schema, name);
}

static struct slice string_of(const json_t *string)
{
    return slice_of(json_string_value(string), json_string_length(string));
}

static json_t *entry_for(const json_t *object, const struct json_node *member)
{
    return json_object_getn(object, member->name, member->name_bytes);
}

struct number {
    char text[SCALAR_TEXT_SIZE];
    struct decimal value;
};

static bool number_of(const json_t *json, struct number *out)
{
    if (!json_is_number(json)) return false;
    if (json_is_integer(json))
        snprintf(out->text, sizeof out->text, "%" JSON_INTEGER_FORMAT, json_integer_value(json));
    else
        scalar_float_text(json_real_value(json), 8, out->text);
    return decimal_parse(slice_of_text(out->text), &out->value);
}

static bool is_equal(const struct json_node *node, const json_t *json)
{
    struct number number;
    struct decimal own;
    for (const struct json_node *child = node->first; child != NULL; child = child->next)
        if (!is_equal(child, child->name != NULL ? entry_for(json, child)
                                                 : json_array_get(json, child->index)))
            return false;
    switch (node->kind) {
    case JSON_NODE_NULL: return json_is_null(json);
    case JSON_NODE_BOOLEAN: return node->text[0] == 't' ? json_is_true(json) : json_is_false(json);
    case JSON_NODE_NUMBER:
        return number_of(json, &number) && decimal_parse(json_tree_text(node), &own) &&
               decimal_compare(&own, &number.value) == 0;
    case JSON_NODE_STRING:
        return json_is_string(json) && slice_equal(json_tree_text(node), string_of(json));
    case JSON_NODE_ARRAY: return json_is_array(json) && json_array_size(json) == node->children_n;
    default: return json_is_object(json) && json_object_size(json) == node->children_n;
    }
}

/* ---- failures ---- */

/* A failure deep in the document shows that its alternative was nearly right. */
static struct err *blame(const struct check *c)
{
    c->failure->relevance = 0;
    for (const struct json_node *n = c->node; n != NULL; n = n->parent) c->failure->relevance += 4;
    return &c->failure->err;
}

/* Says "expected", the phrase, and the value of the keyword. */
static bool fail_expected(const struct check *c, const char *phrase, const json_t *value)
{
    char wanted[200];
    char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(15));
    ASSERT(text != NULL);
    snprintf(wanted, sizeof wanted, "%s %s", phrase, text);
    free(text);
    return json_node_fail_expected(c->node, wanted, blame(c));
}

/* ---- applying a subschema; NULL allows anything ---- */

static bool apply(struct check c, json_t *schema);

static bool apply_to_child(struct check c, json_t *schema, const struct json_node *child)
{
    bool *evaluated = c.evaluated;
    c.node = child;
    c.evaluated = NULL;
    bool is_valid = apply(c, schema);
    if (is_valid && schema != NULL && evaluated != NULL) evaluated[child->index] = true;
    return is_valid;
}

/* ---- keywords for any value ---- */

static bool has_type(const struct json_node *node, const json_t *type)
{
    static const char *const names[] = { "null", "boolean", "number", "string", "array", "object" };
    struct decimal d;
    if (node->kind == JSON_NODE_NUMBER && slice_equal_text(string_of(type), "integer"))
        return decimal_parse(json_tree_text(node), &d) && decimal_places(&d) <= 0;
    for (size_t i = 0; i < json_array_size(type); i++)
        if (has_type(node, json_array_get(type, i))) return true;
    return slice_equal_text(string_of(type), names[node->kind]);
}

static bool check_type(const struct check *c)
{
    const json_t *type = keyword(c, "type");
    if (type == NULL || has_type(c->node, type)) return true;
    fail_expected(c, "the type", type);
    c->failure->relevance--;
    return false;
}

static bool check_constants(const struct check *c)
{
    const json_t *constant = keyword(c, "const"), *choices = keyword(c, "enum");
    if (constant != NULL && !is_equal(c->node, constant)) {
        fail_expected(c, "the value", constant);
        c->failure->relevance = 1; /* it usually tells the alternatives apart */
        return false;
    }
    for (size_t i = 0; i < json_array_size(choices); i++)
        if (is_equal(c->node, json_array_get(choices, i))) return true;
    return !json_is_array(choices) || fail_expected(c, "one of", choices);
}

static bool is_only_null(const struct check *c, const json_t *schema)
{
    const json_t *target = json_schema_refs_target(c->validator->refs, schema);
    if (target != NULL) schema = target;
    const json_t *choices = json_object_get(schema, "enum");
    return json_kinds_of_type(json_object_get(schema, "type")) == KINDS_NULL ||
           json_is_null(json_object_get(schema, "const")) ||
           (json_array_size(choices) == 1 && json_is_null(json_array_get(choices, 0)));
}

static bool check_alternatives(const struct check *c, const char *name, size_t matches_max)
{
    const json_t *alternatives = keyword(c, name);
    if (json_array_size(alternatives) == 0) return true;
    struct failure closest = { .relevance = -1 };
    size_t matches = 0;
    for (size_t i = 0; i < json_array_size(alternatives); i++) {
        json_t *alternative = json_array_get(alternatives, i);
        if (apply(*c, alternative)) {
            matches++;
            continue;
        }
        /* An optional field's wrong value was meant for another alternative. */
        if (is_only_null(c, alternative)) c->failure->relevance = 0;
        if (c->failure->relevance > closest.relevance) closest = *c->failure;
    }
    if (matches > matches_max)
        return json_node_fail(c->node, blame(c), "it fits %zu alternatives of oneOf", matches);
    if (matches == 0) *c->failure = closest;
    return matches > 0;
}

static bool check_combinations(const struct check *c)
{
    json_t *all = keyword(c, "allOf"), *excluded = keyword(c, "not"), *condition = keyword(c, "if");
    for (size_t i = 0; i < json_array_size(all); i++)
        if (!apply(*c, json_array_get(all, i))) return false;
    if (excluded != NULL && apply(*c, excluded))
        return fail_expected(c, "a value that does not fit", excluded);
    if (condition != NULL && !apply(*c, keyword(c, apply(*c, condition) ? "then" : "else")))
        return false;
    return check_alternatives(c, "anyOf", SIZE_MAX) && check_alternatives(c, "oneOf", 1);
}

static bool check_reference(const struct check *c)
{
    struct json_validator *v = c->validator;
    const char *reference = json_string_value(keyword(c, "$ref"));
    if (keyword(c, "$dynamicRef") != NULL || keyword(c, "$recursiveRef") != NULL)
        return json_node_fail(c->node, &v->obstacle,
                              "$dynamicRef and $recursiveRef are not supported");
    if (reference == NULL) return true;
    json_t *target = json_schema_refs_target(v->refs, c->schema);
    if (target != NULL) return apply(*c, target);
    return json_node_fail(c->node, &v->obstacle,
                          "the $ref %.200s is not among the schema's references", reference);
}

/* ---- numbers and strings ---- */

static bool check_number(const struct check *c)
{
    static const struct {
        const char *inclusive, *exclusive, *inclusive_phrase, *exclusive_phrase;
        int inside; /* the result of comparing a valid number with the bound */
    } sides[] = { { "minimum", "exclusiveMinimum", "at least", "more than", 1 },
                  { "maximum", "exclusiveMaximum", "at most", "less than", -1 } };
    const json_t *divisor = keyword(c, "multipleOf");
    struct decimal own;
    struct number n;
    if (!decimal_parse(json_tree_text(c->node), &own))
        return json_node_fail(c->node, &c->validator->obstacle, "its exponent is too large");
    for (size_t i = 0; i < sizeof sides / sizeof *sides; i++) {
        const json_t *inclusive = keyword(c, sides[i].inclusive);
        const json_t *exclusive = keyword(c, sides[i].exclusive);
        if (json_is_true(exclusive)) exclusive = inclusive; /* draft 4 */
        if (number_of(exclusive, &n) && decimal_compare(&own, &n.value) != sides[i].inside)
            return fail_expected(c, sides[i].exclusive_phrase, exclusive);
        if (number_of(inclusive, &n) && decimal_compare(&own, &n.value) == -sides[i].inside)
            return fail_expected(c, sides[i].inclusive_phrase, inclusive);
    }
    return !number_of(divisor, &n) || decimal_is_multiple(&own, &n.value) ||
           fail_expected(c, "a multiple of", divisor);
}

static bool check_count(const struct check *c, size_t n, const json_t *min, const json_t *max,
                        const char *noun)
{
    bool is_low = (double)n < json_number_value(min);
    if (!is_low && (!json_is_number(max) || (double)n <= json_number_value(max))) return true;
    return json_node_fail(c->node, blame(c), "the number of its %s is %zu, but must be at %s %.0f",
                          noun, n, is_low ? "least" : "most",
                          json_number_value(is_low ? min : max));
}

static bool matches(const struct check *c, struct slice pattern, struct slice text)
{
    return json_patterns_match(&c->validator->patterns, pattern, text, &c->validator->obstacle);
}

static bool check_string(const struct check *c)
{
    const json_t *pattern = keyword(c, "pattern");
    struct slice text = json_tree_text(c->node);
    size_t n = utf8_length(text);
    if (json_is_string(pattern) && !matches(c, string_of(pattern), text))
        return fail_expected(c, "a match of", pattern);
    return check_count(c, n, keyword(c, "minLength"), keyword(c, "maxLength"), "characters");
}

/* ---- arrays ---- */

static bool check_contains(const struct check *c)
{
    json_t *wanted = keyword(c, "contains"), *min = keyword(c, "minContains");
    size_t n = 0;
    if (wanted == NULL) return true;
    for (const struct json_node *item = c->node->first; item != NULL; item = item->next)
        n += apply_to_child(*c, wanted, item);
    if (n == 0 && min == NULL) return fail_expected(c, "an item that fits", wanted);
    return check_count(c, n, min, keyword(c, "maxContains"), "items that fit `contains`");
}

static bool check_array(const struct check *c)
{
    json_t *prefix = keyword(c, "prefixItems"), *rest = keyword(c, "items");
    if (json_is_array(rest)) {
        prefix = rest;
        rest = keyword(c, "additionalItems");
    }
    for (const struct json_node *item = c->node->first; item != NULL; item = item->next) {
        json_t *own = json_array_get(prefix, item->index);
        if (!apply_to_child(*c, own != NULL ? own : rest, item)) return false;
    }
    const struct json_node *repeated =
        json_is_true(keyword(c, "uniqueItems")) ? json_tree_find_repeated(c->node) : NULL;
    if (repeated != NULL)
        return json_node_fail(repeated, blame(c), "it equals an earlier item, but must be unique");
    return check_count(c, c->node->children_n, keyword(c, "minItems"), keyword(c, "maxItems"),
                       "items") &&
           check_contains(c);
}

/* ---- objects ---- */

static bool check_required(const struct check *c, const json_t *names)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        const json_t *name = json_array_get(names, i);
        if (json_is_string(name) && json_tree_member(c->node, string_of(name)) == NULL)
            return json_node_fail_missing(c->node, json_string_value(name), blame(c));
    }
    return true;
}

static bool check_dependents(const struct check *c, const json_t *all,
                             const struct json_node *member)
{
    json_t *dependent = entry_for(all, member);
    return json_is_array(dependent) ? check_required(c, dependent) : apply(*c, dependent);
}

static bool check_name(struct check c, const struct json_node *member)
{
    struct json_node name = { .kind = JSON_NODE_STRING, .parent = c.node };
    name.name = name.source = name.text = member->name;
    name.name_bytes = name.source_bytes = name.text_bytes = member->name_bytes;
    c.evaluated = NULL;
    return apply_to_child(c, keyword(&c, "propertyNames"), &name);
}

static bool check_member(const struct check *c, const struct json_node *member)
{
    json_t *own = entry_for(keyword(c, "properties"), member), *schema;
    json_t *by_pattern = keyword(c, "patternProperties");
    const char *pattern;
    bool is_declared = own != NULL;
    json_object_foreach(by_pattern, pattern, schema)
    {
        if (!matches(c, slice_of_text(pattern), json_tree_name(member))) continue;
        if (!apply_to_child(*c, schema, member)) return false;
        is_declared = true;
    }
    return apply_to_child(*c, is_declared ? own : keyword(c, "additionalProperties"), member);
}

static bool check_object(const struct check *c)
{
    for (const struct json_node *m = c->node->first; m != NULL; m = m->next)
        if (!check_name(*c, m) || !check_member(c, m) ||
            !check_dependents(c, keyword(c, "dependencies"), m) ||
            !check_dependents(c, keyword(c, "dependentRequired"), m) ||
            !check_dependents(c, keyword(c, "dependentSchemas"), m))
            return false;
    return check_required(c, keyword(c, "required")) &&
           check_count(c, c->node->children_n, keyword(c, "minProperties"),
                       keyword(c, "maxProperties"), "fields");
}

/* ---- a whole schema ---- */

static bool check_keywords(const struct check *c)
{
    if (!check_reference(c)) return false;
    if (!check_type(c) || !check_constants(c) || !check_combinations(c)) return false;
    switch (c->node->kind) {
    case JSON_NODE_NUMBER: return check_number(c);
    case JSON_NODE_STRING: return check_string(c);
    case JSON_NODE_ARRAY: return check_array(c);
    case JSON_NODE_OBJECT: return check_object(c);
    default: return true;
    }
}

/* The enclosing schema learns which children were evaluated only if this one succeeds. */
static bool check_with_unevaluated(struct check c, json_t *unevaluated)
{
    bool *outer = c.evaluated, *own = calloc(c.node->children_n + 1, sizeof *own);
    ASSERT(own != NULL);
    c.evaluated = own;
    bool is_valid = check_keywords(&c);
    for (const struct json_node *child = c.node->first; is_valid && child != NULL;
         child = child->next)
        is_valid = own[child->index] || apply_to_child(c, unevaluated, child);
    for (uint32_t i = 0; is_valid && outer != NULL && i < c.node->children_n; i++)
        outer[i] |= own[i];
    free(own);
    return is_valid;
}

static bool apply(struct check c, json_t *schema)
{
    struct json_validator *v = c.validator;
    if (v->obstacle.text[0] != '\0') return false;
    if (json_is_false(schema))
        return json_node_fail(c.node, blame(&c), "the schema does not allow it");
    if (!json_is_object(schema)) return true;
    if (c.depth++ == DEPTH_MAX || v->steps_left-- == 0)
        return json_node_fail(c.node, &v->obstacle,
                              "references and alternatives take too many steps");
    c.schema = schema;
    json_t *unevaluated =
        keyword(&c, c.node->kind == JSON_NODE_ARRAY ? "unevaluatedItems" : "unevaluatedProperties");
    if (unevaluated == NULL && c.evaluated == NULL) return check_keywords(&c);
    return check_with_unevaluated(c, unevaluated);
}

bool json_validator_check(struct json_validator *v, const struct json_node *document,
                          struct err *err)
{
    struct failure failure = { 0 };
    json_schema_refs_apply_drafts(v->refs);
    v->obstacle.text[0] = '\0';
    v->steps_left = STEPS_MIN + (int64_t)document->source_bytes * STEPS_PER_BYTE;
    bool is_valid =
        apply((struct check){ .validator = v, .node = document, .failure = &failure }, v->root);
    if (v->obstacle.text[0] != '\0') {
        err_set(err, "cannot be checked: %s", v->obstacle.text);
        return false;
    }
    if (!is_valid) err_set(err, "%s", failure.err.text);
    return is_valid;
}
