#include "controller/decode/helper/json_schema_keywords.h"

#include <stdint.h>
#include <string.h>

static const struct json_schema_keyword keywords[] = {
    { "type", KEYWORD_TYPES, KINDS_ALL },
    { "enum", KEYWORD_ARRAY, KINDS_ALL },
    { "const", KEYWORD_ANY, KINDS_ALL },
    { "$ref", KEYWORD_REFERENCE, KINDS_ALL },
    { "$dynamicRef", KEYWORD_STRING, KINDS_ALL },
    { "$recursiveRef", KEYWORD_STRING, KINDS_ALL },
    { "allOf", KEYWORD_SCHEMA_LIST, KINDS_ALL },
    { "anyOf", KEYWORD_SCHEMA_LIST, KINDS_ALL },
    { "oneOf", KEYWORD_SCHEMA_LIST, KINDS_ALL },
    { "not", KEYWORD_SCHEMA, KINDS_ALL },
    { "if", KEYWORD_SCHEMA, KINDS_ALL },
    { "then", KEYWORD_SCHEMA, KINDS_ALL },
    { "else", KEYWORD_SCHEMA, KINDS_ALL },
    { "minimum", KEYWORD_NUMBER, KINDS_NUMBER },
    { "maximum", KEYWORD_NUMBER, KINDS_NUMBER },
    { "exclusiveMinimum", KEYWORD_EXCLUSIVE, KINDS_NUMBER },
    { "exclusiveMaximum", KEYWORD_EXCLUSIVE, KINDS_NUMBER },
    { "multipleOf", KEYWORD_POSITIVE, KINDS_NUMBER },
    { "minLength", KEYWORD_COUNT, KINDS_STRING },
    { "maxLength", KEYWORD_COUNT, KINDS_STRING },
    { "pattern", KEYWORD_STRING, KINDS_STRING },
    { "format", KEYWORD_STRING, KINDS_STRING },
    { "items", KEYWORD_SCHEMA_OR_LIST, KINDS_ARRAY },
    { "prefixItems", KEYWORD_SCHEMA_LIST, KINDS_ARRAY },
    { "additionalItems", KEYWORD_SCHEMA, KINDS_ARRAY },
    { "unevaluatedItems", KEYWORD_SCHEMA, KINDS_ARRAY },
    { "contains", KEYWORD_SCHEMA, KINDS_ARRAY },
    { "minItems", KEYWORD_COUNT, KINDS_ARRAY },
    { "maxItems", KEYWORD_COUNT, KINDS_ARRAY },
    { "minContains", KEYWORD_COUNT, KINDS_ARRAY },
    { "maxContains", KEYWORD_COUNT, KINDS_ARRAY },
    { "uniqueItems", KEYWORD_BOOLEAN, KINDS_ARRAY },
    { "properties", KEYWORD_SCHEMA_MAP, KINDS_OBJECT },
    { "patternProperties", KEYWORD_SCHEMA_MAP, KINDS_OBJECT },
    { "dependentSchemas", KEYWORD_SCHEMA_MAP, KINDS_OBJECT },
    { "additionalProperties", KEYWORD_SCHEMA, KINDS_OBJECT },
    { "unevaluatedProperties", KEYWORD_SCHEMA, KINDS_OBJECT },
    { "propertyNames", KEYWORD_SCHEMA, KINDS_OBJECT },
    { "required", KEYWORD_NAMES, KINDS_OBJECT },
    { "minProperties", KEYWORD_COUNT, KINDS_OBJECT },
    { "maxProperties", KEYWORD_COUNT, KINDS_OBJECT },
    { "dependencies", KEYWORD_DEPENDENCIES, KINDS_OBJECT },
    { "dependentRequired", KEYWORD_DEPENDENCIES, KINDS_OBJECT },
};

static const struct {
    const char *name;
    unsigned kinds;
} types[] = {
    { "null", KINDS_NULL },     { "boolean", KINDS_BOOLEAN }, { "integer", KINDS_INTEGER },
    { "number", KINDS_NUMBER }, { "string", KINDS_STRING },   { "array", KINDS_ARRAY },
    { "object", KINDS_OBJECT },
};

const struct json_schema_keyword *json_schema_keyword(const char *name)
{
    for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++)
        if (keywords[i].name[0] == name[0] && strcmp(keywords[i].name, name) == 0)
            return &keywords[i];
    return NULL;
}

size_t json_schema_keyword_count(const json_t *schema)
{
    size_t n = 0;
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)schema, name, value)
    {
        n += json_schema_keyword(name) != NULL;
    }
    return n;
}

int json_schema_draft(const json_t *document)
{
    static const struct {
        const char *path;
        int draft;
    } drafts[] = {
        { "/draft-04/", 4 },   { "/draft-06/", 6 },   { "/draft-07/", 7 },
        { "/2019-09/", 2019 }, { "/2020-12/", 2020 },
    };
    const char *uri = json_string_value(json_object_get(document, "$schema"));
    for (size_t i = 0; uri != NULL && i < sizeof drafts / sizeof *drafts; i++)
        if (strstr(uri, drafts[i].path) != NULL) return drafts[i].draft;
    return 0;
}

bool json_schema_draft_ignores(int draft, const json_t *schema, const char *name)
{
    static const struct {
        int draft;
        const char *names[8];
    } additions[] = {
        { 6, { "const", "contains", "propertyNames" } },
        { 7, { "if", "then", "else" } },
        { 2019,
          { "$recursiveRef", "dependentRequired", "dependentSchemas", "minContains", "maxContains",
            "unevaluatedItems", "unevaluatedProperties" } },
        { 2020, { "$dynamicRef", "prefixItems" } },
    };
    if (draft == 0 || json_schema_keyword(name) == NULL) return false;
    if (draft <= 7 && json_object_get(schema, "$ref") != NULL) return strcmp(name, "$ref") != 0;
    for (size_t i = 0; i < sizeof additions / sizeof *additions; i++)
        for (const char *const *added = additions[i].names; *added != NULL; added++)
            if (strcmp(*added, name) == 0) return draft < additions[i].draft;
    return draft > 7 && strcmp(name, "dependencies") == 0;
}

static unsigned kinds_named(const json_t *name)
{
    for (size_t i = 0; json_is_string(name) && i < sizeof types / sizeof *types; i++)
        if (strcmp(types[i].name, json_string_value(name)) == 0) return types[i].kinds;
    return 0;
}

unsigned json_kinds_of_type(const json_t *type)
{
    unsigned kinds = type == NULL ? KINDS_ALL : kinds_named(type);
    for (size_t i = 0; i < json_array_size(type); i++) {
        unsigned named = kinds_named(json_array_get(type, i));
        if (named == 0) return 0;
        kinds |= named;
    }
    return kinds;
}

static bool is_integral(double value)
{
    return value <= -0x1p53 || value >= 0x1p53 || value == (double)(int64_t)value;
}

unsigned json_kinds_of_value(const json_t *value)
{
    switch (json_typeof(value)) {
    case JSON_OBJECT: return KINDS_OBJECT;
    case JSON_ARRAY: return KINDS_ARRAY;
    case JSON_STRING: return KINDS_STRING;
    case JSON_INTEGER: return KINDS_INTEGER;
    case JSON_REAL: return is_integral(json_real_value(value)) ? KINDS_INTEGER : KINDS_FRACTION;
    case JSON_NULL: return KINDS_NULL;
    default: return KINDS_BOOLEAN;
    }
}

const char *json_kinds_name(unsigned kinds)
{
    size_t i = 0;
    while (i + 1 < sizeof types / sizeof *types && (types[i].kinds & kinds) == 0) i++;
    return types[i].name;
}
