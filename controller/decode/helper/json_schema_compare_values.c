/* The keywords that constrain a value as a whole: its type, enumeration and bounds. */
#include "controller/decode/helper/json_schema_compare_private.h"

static const struct bound_keyword {
    const char *name, *exclusive_name;
    int sign; /* -1 turns an upper bound into a lower one */
} bounds[] = {
    { "minimum", "exclusiveMinimum", 1 },
    { "maximum", "exclusiveMaximum", -1 },
    { "minLength", NULL, 1 },
    { "maxLength", NULL, -1 },
    { "minItems", NULL, 1 },
    { "maxItems", NULL, -1 },
    { "minProperties", NULL, 1 },
    { "maxProperties", NULL, -1 },
};

/* If the reader has the first keyword of a row, the writer must have the same of all. */
static const char *const unchangeable[][4] = {
    { "pattern" },
    { "format" },
    { "$dynamicRef" },
    { "$recursiveRef" },
    { "if", "then", "else" },
    { "contains", "minContains", "maxContains" },
};

/* Their meaning depends on all the keywords beside them. */
static const char *const unevaluated[] = { "unevaluatedItems", "unevaluatedProperties" };

struct bound {
    long double value;
    bool is_set, is_exclusive;
};

static bool applies(const json_t *schema, const char *keyword, unsigned kinds)
{
    return json_object_get(schema, keyword) != NULL &&
           (json_schema_keyword(keyword)->kinds & kinds) != 0;
}

static bool is_tighter(struct bound a, struct bound b)
{
    return a.is_set && (!b.is_set || a.value > b.value ||
                        (a.value == b.value && a.is_exclusive && !b.is_exclusive));
}

static struct bound bound_of(const json_t *schema, const struct bound_keyword *k)
{
    const json_t *plain = json_object_get(schema, k->name);
    const json_t *exclusive = json_object_get(schema, k->exclusive_name);
    bool starts_at_zero = k->exclusive_name == NULL && k->sign > 0;
    struct bound a = { .value = k->sign * schema_json_number(plain),
                       .is_set = plain != NULL || starts_at_zero,
                       .is_exclusive = json_is_true(exclusive) };
    struct bound b = { .value = k->sign * schema_json_number(exclusive),
                       .is_set = json_is_number(exclusive),
                       .is_exclusive = true };
    return is_tighter(b, a) ? b : a;
}

static bool accepts_bounds(struct comparison *c, const json_t *reader, const json_t *writer,
                           unsigned kinds)
{
    bool holds = true;
    for (const struct bound_keyword *k = bounds; k < bounds + sizeof bounds / sizeof *bounds; k++) {
        struct bound bound = bound_of(reader, k);
        if (is_tighter(bound, bound_of(writer, k)) &&
            (json_schema_keyword(k->name)->kinds & kinds) != 0)
            holds = comparison_fail(
                c, "BOUND_NARROWED",
                "the %s schema has %s %.15Lg, and the %s schema allows values beyond that",
                c->reader, bound.is_exclusive ? k->exclusive_name : k->name, k->sign * bound.value,
                c->writer);
    }
    return holds;
}

static bool accepts_multiples(struct comparison *c, const json_t *reader, const json_t *writer,
                              unsigned kinds)
{
    const json_t *divisor = json_object_get(reader, "multipleOf"),
                 *step = json_object_get(writer, "multipleOf");
    if (!applies(reader, "multipleOf", kinds) || schema_json_equal(divisor, step)) return true;
    if (json_is_integer(divisor) && json_is_integer(step) &&
        json_integer_value(step) % json_integer_value(divisor) == 0)
        return true;
    return comparison_fail(c, "BOUND_NARROWED",
                           "the %s schema has a multipleOf that the %s schema does not imply",
                           c->reader, c->writer);
}

static bool accepts_value(struct comparison *c, const json_t *reader, const json_t *value,
                          size_t hint)
{
    const json_t *constant = json_object_get(reader, "const"),
                 *list = json_object_get(reader, "enum");
    if ((constant == NULL || schema_json_equal(constant, value)) &&
        (list == NULL || json_list_contains(list, value, hint)))
        return true;
    char *text = json_dumps(value, JSON_ENCODE_ANY);
    comparison_fail(c, "ENUM_NARROWED", "the %s schema lacks the value %s", c->reader,
                    text != NULL ? text : "");
    free(text);
    return false;
}

static bool accepts_listed(struct comparison *c, const json_t *reader, const json_t *writer,
                           unsigned kinds)
{
    bool holds = true;
    if (!applies(reader, "enum", kinds) && !applies(reader, "const", kinds)) return true;
    if (kinds == KINDS_NULL) return accepts_value(c, reader, json_null(), 0);
    if (json_schema_listed(writer, 0) == NULL)
        return comparison_fail(c, "ENUM_NARROWED", "only the %s schema lists the allowed values",
                               c->reader);
    for (size_t i = 0; json_schema_listed(writer, i) != NULL; i++)
        if ((json_kinds_of_value(json_schema_listed(writer, i)) & kinds) != 0)
            holds &= accepts_value(c, reader, json_schema_listed(writer, i), i);
    return holds;
}

static bool accepts_unchangeable(struct comparison *c, const json_t *reader, const json_t *writer,
                                 unsigned kinds)
{
    bool holds = true;
    for (size_t i = 0; i < sizeof unchangeable / sizeof *unchangeable; i++) {
        if (!applies(reader, unchangeable[i][0], kinds)) continue;
        for (const char *const *name = unchangeable[i]; *name != NULL; name++)
            if (!json_schema_same_keyword(c, reader, writer, *name))
                holds = comparison_fail(
                    c, "KEYWORD_CHANGED",
                    "\"%s\" %s, so the %s schema may reject documents of the %s one", *name,
                    **name == '$' ? "may lead to a changed schema" : "differs", c->reader,
                    c->writer);
    }
    for (size_t i = 0; i < sizeof unevaluated / sizeof *unevaluated; i++)
        if (applies(reader, unevaluated[i], kinds) &&
            !json_is_true(json_object_get(reader, unevaluated[i])))
            holds =
                comparison_fail(c, "KEYWORD_CHANGED",
                                "the %s schema has \"%s\", beside which no change can be checked",
                                c->reader, unevaluated[i]);
    return holds;
}

bool json_schema_accepts_values(struct comparison *c, const json_t *reader, const json_t *writer,
                                unsigned kinds)
{
    unsigned lost = kinds & ~json_kinds_of_type(json_object_get(reader, "type"));
    if (lost != 0)
        return comparison_fail(c, "TYPE_NARROWED",
                               "the %s schema allows the type %s, and the %s schema does not",
                               c->writer, json_kinds_name(lost), c->reader);
    bool holds = accepts_listed(c, reader, writer, kinds);
    holds &= accepts_bounds(c, reader, writer, kinds);
    holds &= accepts_multiples(c, reader, writer, kinds);
    holds &= accepts_unchangeable(c, reader, writer, kinds);
    return holds;
}
