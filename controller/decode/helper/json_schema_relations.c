/* Facts about one JSON Schema, and the symmetric relations between two. */
#include "controller/decode/helper/json_schema_compare_private.h"

const json_t *json_schema_target(const struct comparison *c, const json_t *schema)
{
    const struct json_schema_pair *pair = c->context;
    const json_t *target = json_schema_refs_target(pair->reader.refs, schema);
    return target != NULL ? target : json_schema_refs_target(pair->writer.refs, schema);
}

const json_t *json_schema_resolved(const struct comparison *c, const json_t *schema)
{
    while (json_object_get(schema, "$ref") != NULL && json_schema_keyword_count(schema) == 1)
        schema = json_schema_target(c, schema);
    bool is_empty = !json_is_false(schema) && json_schema_keyword_count(schema) == 0;
    return is_empty ? json_true() : schema;
}

const json_t *json_schema_listed(const json_t *schema, size_t i)
{
    const json_t *constant = json_object_get(schema, "const");
    if (constant != NULL) return i == 0 ? constant : NULL;
    return json_array_get(json_object_get(schema, "enum"), i);
}

unsigned json_schema_kinds(const json_t *schema)
{
    unsigned listed = 0;
    for (size_t i = 0; json_schema_listed(schema, i) != NULL; i++)
        listed |= json_kinds_of_value(json_schema_listed(schema, i));
    if (json_is_false(schema)) return 0;
    return json_kinds_of_type(json_object_get(schema, "type")) & (listed != 0 ? listed : KINDS_ALL);
}

bool json_list_contains(const json_t *list, const json_t *value, size_t hint)
{
    for (size_t i = 0, n = json_array_size(list); i < n; i++)
        if (schema_json_equal(json_array_get(list, index_near(hint, i, n)), value)) return true;
    return false;
}

/* ---- sameness ---- */

static bool same_maps(struct comparison *c, const json_t *a, const json_t *b)
{
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)a, name, value)
    {
        const json_t *other = json_object_get(b, name);
        bool has_schemas = other != NULL && !json_is_array(value) && !json_is_array(other);
        if (has_schemas ? !json_schema_same(c, value, other) : !schema_json_equal(value, other))
            return false;
    }
    return json_object_size(a) == json_object_size(b);
}

bool json_schema_same_keyword(struct comparison *c, const json_t *a, const json_t *b,
                              const char *name)
{
    const struct json_schema_pair *pair = c->context;
    enum keyword_shape shape = json_schema_keyword(name)->shape;
    const json_t *x = json_object_get(a, name), *y = json_object_get(b, name);
    if (x == NULL || y == NULL) return x == y;
    /* The target of a dynamic reference depends on the way to it, so any change may affect it. */
    if (!pair->has_equal_documents &&
        (strcmp(name, "$dynamicRef") == 0 || strcmp(name, "$recursiveRef") == 0))
        return false;
    if (shape == KEYWORD_REFERENCE)
        return json_schema_same(c, json_schema_target(c, a), json_schema_target(c, b));
    if (shape < KEYWORD_SCHEMA) return schema_json_equal(x, y);
    if (shape >= KEYWORD_SCHEMA_MAP) return same_maps(c, x, y);
    if (json_is_array(x) != json_is_array(y) || json_array_size(x) != json_array_size(y))
        return false;
    for (size_t i = 0; i < json_array_size(x); i++)
        if (!json_schema_same(c, json_array_get(x, i), json_array_get(y, i))) return false;
    return json_is_array(x) || json_schema_same(c, x, y);
}

static bool decide_same(struct comparison *c, const struct comparison_question *q)
{
    const json_t *a = q->reader, *b = q->writer;
    const char *name;
    json_t *value;
    if (json_is_boolean(a) || json_is_boolean(b)) return a == b;
    json_object_foreach((json_t *)a, name, value)
    {
        if (json_schema_keyword(name) != NULL && !json_schema_same_keyword(c, a, b, name))
            return false;
    }
    return json_schema_keyword_count(a) == json_schema_keyword_count(b);
}

static bool ask_muted(struct comparison *c, struct comparison_question q)
{
    q.reader = json_schema_resolved(c, q.reader);
    q.writer = json_schema_resolved(c, q.writer);
    c->muted++;
    bool holds = comparison_ask(c, q);
    c->muted--;
    return holds;
}

bool json_schema_same(struct comparison *c, const json_t *a, const json_t *b)
{
    return ask_muted(c, (struct comparison_question){ decide_same, a, b, KINDS_ALL });
}

/* ---- disjointness ---- */

static bool list_different_values(const json_t *a, const json_t *b)
{
    for (size_t i = 0; json_schema_listed(a, i) != NULL; i++)
        for (size_t k = 0; json_schema_listed(b, k) != NULL; k++)
            if (schema_json_equal(json_schema_listed(a, i), json_schema_listed(b, k))) return false;
    return json_schema_listed(a, 0) != NULL && json_schema_listed(b, 0) != NULL;
}

static const json_t *property_of(const json_t *schema, const char *name)
{
    const json_t *declared = json_object_get(json_object_get(schema, "properties"), name);
    if (declared != NULL || json_object_get(schema, "patternProperties") != NULL) return declared;
    return json_object_get(schema, "additionalProperties");
}

/* Whether a part of `a`, or a property that it requires, rules out `b`. */
static bool excludes(struct comparison *c, const json_t *a, const json_t *b, unsigned kinds)
{
    const json_t *required = json_object_get(a, "required"), *parts = json_object_get(a, "allOf");
    for (size_t i = 0; kinds == KINDS_OBJECT && i < json_array_size(required); i++) {
        const char *name = json_string_value(json_array_get(required, i));
        if (json_schema_disjoint(c, property_of(a, name), property_of(b, name), KINDS_ALL))
            return true;
    }
    for (size_t i = 0; i < json_array_size(parts); i++)
        if (json_schema_disjoint(c, json_array_get(parts, i), b, kinds)) return true;
    return false;
}

static bool decide_disjoint(struct comparison *c, const struct comparison_question *q)
{
    const json_t *a = q->reader, *b = q->writer;
    unsigned kinds = (unsigned)q->detail & json_schema_kinds(a) & json_schema_kinds(b);
    return kinds == 0 || list_different_values(a, b) || excludes(c, a, b, kinds) ||
           excludes(c, b, a, kinds);
}

static bool has_parts(const json_t *schema)
{
    return json_object_get(schema, "required") != NULL ||
           json_object_get(schema, "allOf") != NULL || json_object_get(schema, "$ref") != NULL;
}

bool json_schema_disjoint(struct comparison *c, const json_t *a, const json_t *b, unsigned kinds)
{
    /* Without recursion, deciding is cheaper than remembering the result. */
    if (!has_parts(a) && !has_parts(b))
        return decide_disjoint(c, &(struct comparison_question){ NULL, a, b, kinds });
    return ask_muted(c, (struct comparison_question){ decide_disjoint, a, b, kinds });
}

/* A document must pass the target of a $ref, whatever is beside it. */
static const json_t *followed(const struct comparison *c, const json_t *schema)
{
    return json_object_get(schema, "$ref") != NULL ? json_schema_target(c, schema) : schema;
}

bool json_schema_has_discriminator(const struct comparison *c, const json_t *a, const json_t *b,
                                   size_t *hint)
{
    a = followed(c, a);
    b = followed(c, b);
    const json_t *required = json_object_get(a, "required");
    for (size_t i = 0, n = json_array_size(required); i < n; i++) {
        size_t index = (*hint + i) % n;
        const char *name = json_string_value(json_array_get(required, index));
        const json_t *other = property_of(b, name);
        if (json_is_false(other) || list_different_values(property_of(a, name), other)) {
            *hint = index;
            return true;
        }
    }
    return false;
}
