#include "controller/decode/helper/json_schema_syntax.h"

#include <stdio.h>

#include "controller/decode/helper/json_schema_keywords.h"
#include "controller/decode/helper/schema_json.h"
#include "controller/decode/limits.h"

struct walk {
    const struct json_schema_refs *refs;
    ARRAY_OF(const json_t *) referrers; /* one for each target, which is checked in its turn */
    json_t *targets;                    /* the set of their addresses */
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
    for (int i = 0; target != NULL && i < DECODE_DEPTH_MAX; i++)
        target = json_schema_refs_target(w->refs, target);
    return expect(w, target == NULL, "a reference to a schema, not a cycle of references");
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

bool json_schema_syntax_check(const struct json_schema_refs *refs, const json_t *root,
                              struct err *err)
{
    struct walk w = { .refs = refs, .targets = json_object(), .pointer = "#", .err = err };
    bool is_valid = check_schema(&w, root, 0);
    for (size_t i = 0; is_valid && i < w.referrers.n; i++) {
        const json_t *referrer = w.referrers.at[i];
        snprintf(w.pointer, sizeof w.pointer, "%s",
                 json_string_value(json_object_get(referrer, "$ref")));
        is_valid = check_schema(&w, json_schema_refs_target(refs, referrer), 0);
    }
    ARRAY_FREE(&w.referrers);
    json_decref(w.targets);
    return is_valid;
}
