#include "controller/decode/helper/json_schema_syntax.h"

#include <stdio.h>

#include "controller/decode/helper/json_schema_keywords.h"
#include "controller/decode/helper/schema_json.h"
#include "controller/decode/limits.h"

struct walk {
    const struct json_schema_refs *refs;
    ARRAY_OF(const json_t *) referrers; /* one for each target, which is checked in its turn */
    json_t *targets;                    /* the set of their addresses */
    json_t *finite;                     /* the set of the addresses that have passed is_finite */
    char pointer[256];
    struct err *err;
};

static bool is_names(const json_t *list)
{
    for (size_t i = 0; i < json_array_size(list); i++)
        if (!json_is_string(json_array_get(list, i))) return false;
    return json_is_array(list);
}

static bool expect(struct walk *w, bool holds, const char *what)
{
    if (!holds) err_set(w->err, "%s must be %s", w->pointer, what);
    return holds;
}

/* Returns the size of the pointer before the step. */
static size_t descend(struct walk *w, const char *step)
{
    size_t mark = strlen(w->pointer);
    snprintf(w->pointer + mark, sizeof w->pointer - mark, "/%s", step);
    return mark;
}

static bool check_schema(struct walk *w, const json_t *schema, int depth);

static bool check_element(struct walk *w, const char *step, const json_t *schema, int depth)
{
    size_t mark = descend(w, step);
    bool is_valid = check_schema(w, schema, depth);
    w->pointer[mark] = '\0';
    return is_valid;
}

static bool check_list(struct walk *w, const json_t *list, int depth)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        char step[24];
        snprintf(step, sizeof step, "%zu", i);
        if (!check_element(w, step, json_array_get(list, i), depth)) return false;
    }
    return expect(w, json_is_array(list), "an array of schemas");
}

static bool check_map(struct walk *w, const json_t *map, enum keyword_shape shape, int depth)
{
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)map, name, value)
    {
        if (shape == KEYWORD_DEPENDENCIES && is_names(value)) continue;
        if (!check_element(w, name, value, depth)) return false;
    }
    return expect(w, json_is_object(map), "an object");
}

static bool check_reference(struct walk *w, const json_t *schema)
{
    const json_t *target = json_schema_refs_target(w->refs, schema);
    if (target == NULL) {
        err_set(w->err, "%s: \"%.150s\" is neither in the schema nor among its references",
                w->pointer, json_string_value(json_object_get(schema, "$ref")));
        return false;
    }
    if (json_object_get(w->targets, address_key_of(target).text) != NULL) return true;
    json_object_set(w->targets, address_key_of(target).text, json_true());
    ARRAY_APPEND(&w->referrers, schema);
    return true;
}

static bool check_value(struct walk *w, const json_t *value, enum keyword_shape shape, int depth)
{
    switch (shape) {
    case KEYWORD_ANY: break;
    case KEYWORD_ARRAY: return expect(w, json_is_array(value), "an array");
    case KEYWORD_BOOLEAN: return expect(w, json_is_boolean(value), "true or false");
    case KEYWORD_COUNT:
        return expect(w,
                      json_kinds_of_value(value) == KINDS_INTEGER && json_number_value(value) >= 0,
                      "an integer of at least 0");
    case KEYWORD_NUMBER: return expect(w, json_is_number(value), "a number");
    case KEYWORD_POSITIVE: return expect(w, json_number_value(value) > 0, "a number above 0");
    case KEYWORD_EXCLUSIVE:
        return expect(w, json_is_number(value) || json_is_boolean(value), "a number");
    case KEYWORD_STRING:
    case KEYWORD_REFERENCE: return expect(w, json_is_string(value), "a string");
    case KEYWORD_NAMES: return expect(w, is_names(value), "an array of strings");
    case KEYWORD_TYPES:
        return expect(
            w, json_kinds_of_type(value) != 0,
            "null, boolean, integer, number, string, array or object, or a list of these");
    case KEYWORD_SCHEMA: return check_schema(w, value, depth);
    case KEYWORD_SCHEMA_LIST: return check_list(w, value, depth);
    case KEYWORD_SCHEMA_OR_LIST:
        return json_is_array(value) ? check_list(w, value, depth) : check_schema(w, value, depth);
    case KEYWORD_SCHEMA_MAP:
    case KEYWORD_DEPENDENCIES: return check_map(w, value, shape, depth);
    }
    return true;
}

static bool check_schema(struct walk *w, const json_t *schema, int depth)
{
    const char *name;
    json_t *value;
    if (depth > DECODE_DEPTH_MAX) {
        err_set(w->err, "it nests deeper than %d levels", DECODE_DEPTH_MAX);
        return false;
    }
    json_object_foreach((json_t *)schema, name, value)
    {
        const struct json_schema_keyword *keyword = json_schema_keyword(name);
        if (keyword == NULL) continue;
        size_t mark = descend(w, name);
        if (!check_value(w, value, keyword->shape, depth + 1)) return false;
        if (keyword->shape == KEYWORD_REFERENCE && !check_reference(w, schema)) return false;
        w->pointer[mark] = '\0';
    }
    return expect(w, json_is_object(schema) || json_is_boolean(schema),
                  "a schema: an object, true or false");
}

/* ---- cycles ---- */

static bool is_finite(struct walk *w, const json_t *schema, int depth);

static bool is_finite_keyword(struct walk *w, const struct json_schema_keyword *keyword,
                              json_t *value, int depth)
{
    if (keyword->shape == KEYWORD_DEPENDENCIES || strcmp(keyword->name, "dependentSchemas") == 0) {
        const char *name;
        json_t *schema;
        json_object_foreach(value, name, schema)
        {
            if (!is_finite(w, schema, depth)) return false;
        }
    }
    if (keyword->shape < KEYWORD_SCHEMA || keyword->kinds != KINDS_ALL) return true;
    for (size_t i = 0; i < json_array_size(value); i++)
        if (!is_finite(w, json_array_get(value, i), depth)) return false;
    return is_finite(w, value, depth);
}

/* Follows the keywords that apply another schema to the same value. No validator leaves a cycle of
 * them, and the comparison would take such a cycle for a proof of whatever it was asked. */
static bool is_finite(struct walk *w, const json_t *schema, int depth)
{
    const char *name;
    json_t *value;
    if (!json_is_object(schema) || json_object_get(w->finite, address_key_of(schema).text) != NULL)
        return true;
    if (depth > DECODE_DEPTH_MAX ||
        !is_finite(w, json_schema_refs_target(w->refs, schema), depth + 1))
        return false;
    json_object_foreach((json_t *)schema, name, value)
    {
        const struct json_schema_keyword *keyword = json_schema_keyword(name);
        if (keyword != NULL && !is_finite_keyword(w, keyword, value, depth + 1)) return false;
    }
    json_object_set(w->finite, address_key_of(schema).text, json_true());
    return true;
}

/* ---- the whole schema ---- */

/* Both are often saved as .json. The second would pass for a schema that accepts everything. */
static bool check_language(const json_t *root, struct err *err)
{
    if (slice_equal_text(slice_of_text(json_string_value(json_object_get(root, "type"))), "record"))
        err_set(err,
                "it is an Avro schema, not a JSON Schema; the name of an Avro file ends in .avsc");
    else if (json_is_string(json_object_get(root, "schema")) &&
             json_schema_keyword_count(root) == 0)
        err_set(err, "it is a request or a response of a registry; use the text of its \"schema\"");
    else
        return true;
    return false;
}

bool json_schema_syntax_check(const struct json_schema_refs *refs, const json_t *root,
                              struct err *err)
{
    struct walk w = {
        .refs = refs, .targets = json_object(), .finite = json_object(), .pointer = "#", .err = err
    };
    bool is_valid = check_language(root, err) && check_schema(&w, root, 0);
    for (size_t i = 0; is_valid && i < w.referrers.n; i++) {
        const json_t *referrer = w.referrers.at[i];
        snprintf(w.pointer, sizeof w.pointer, "%s",
                 json_string_value(json_object_get(referrer, "$ref")));
        const json_t *target = json_schema_refs_target(refs, referrer);
        is_valid = check_schema(&w, target, 0) &&
                   expect(&w, is_finite(&w, target, 0),
                          "free of any cycle of references that passes no property or item");
    }
    ARRAY_FREE(&w.referrers);
    json_decref(w.targets);
    json_decref(w.finite);
    return is_valid;
}
