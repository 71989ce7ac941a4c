/* The keywords that constrain the items of an array and the properties of an object. */
#include <stdio.h>

#include "common/regex/re2_shim.h"
#include "controller/decode/helper/json_schema_compare_private.h"

enum { PATTERN_MEMORY_BYTES = 1 << 20 };

static bool accepts_at(struct comparison *c, const char *step, const json_t *reader,
                       const json_t *writer)
{
    size_t mark = comparison_enter(c, step[0] == '[' ? "" : ".", step);
    bool holds = json_schema_accepts(c, reader, writer, KINDS_ALL);
    comparison_leave(c, mark);
    return holds;
}

/* ---- arrays ---- */

struct tuple {
    const json_t *first; /* a list of schemas */
    const json_t *rest;
};

static struct tuple tuple_of(const json_t *schema)
{
    const json_t *items = json_object_get(schema, "items");
    if (json_is_array(items))
        return (struct tuple){ items, json_object_get(schema, "additionalItems") };
    return (struct tuple){ json_object_get(schema, "prefixItems"), items };
}

static const json_t *item_of(struct tuple tuple, size_t i)
{
    return i < json_array_size(tuple.first) ? json_array_get(tuple.first, i) : tuple.rest;
}

bool json_schema_accepts_items(struct comparison *c, const json_t *reader, const json_t *writer)
{
    struct tuple read = tuple_of(reader), written = tuple_of(writer);
    bool holds = accepts_at(c, "[]", read.rest, written.rest);
    for (size_t i = 0; i < json_array_size(read.first) || i < json_array_size(written.first); i++) {
        char step[24];
        snprintf(step, sizeof step, "[%zu]", i);
        holds &= accepts_at(c, step, item_of(read, i), item_of(written, i));
    }
    if (json_is_true(json_object_get(reader, "uniqueItems")) &&
        !json_is_true(json_object_get(writer, "uniqueItems")))
        holds =
            comparison_fail(c, "BOUND_NARROWED", "only the %s schema has uniqueItems", c->reader);
    return holds;
}

/* ---- objects ---- */

struct object {
    json_t *declared, *patterns;
    const json_t *additional;
};

/* RE2 lacks lookaround and backreferences, so the result of such a pattern is unknown. */
enum match { MATCH_NO, MATCH_UNKNOWN, MATCH_YES };

static struct object object_of(const struct comparison *c, const json_t *schema)
{
    return (struct object){
        json_object_get(schema, "properties"), json_object_get(schema, "patternProperties"),
        json_schema_resolved(c, json_object_get(schema, "additionalProperties"))
    };
}

static enum match match_pattern(const char *pattern, const char *name)
{
    struct re2_shim *re = re2_shim_new(pattern, strlen(pattern), PATTERN_MEMORY_BYTES);
    enum match match = MATCH_UNKNOWN;
    if (re2_shim_error(re) == NULL)
        match = re2_shim_partial_match(re, name, strlen(name)) ? MATCH_YES : MATCH_NO;
    re2_shim_free(re);
    return match;
}

/* A schema that each value of this property passes. */
static const json_t *written_property(const struct object *writer, const char *name)
{
    const json_t *otherwise = writer->additional;
    const char *pattern;
    json_t *schema = json_object_get(writer->declared, name);
    if (schema != NULL) return schema;
    json_object_foreach(writer->patterns, pattern, schema)
    {
        enum match match = match_pattern(pattern, name);
        if (match == MATCH_YES) return schema;
        if (match == MATCH_UNKNOWN) otherwise = json_true();
    }
    return otherwise;
}

static bool accepts_property(struct comparison *c, const struct object *reader,
                             const struct object *writer, const char *name)
{
    const json_t *written = written_property(writer, name),
                 *declared = json_object_get(reader->declared, name);
    bool holds = true, is_additional = declared == NULL;
    const char *pattern;
    json_t *schema;
    if (json_object_get(writer->declared, name) == NULL && json_is_true(written) &&
        json_schema_resolved(c, declared) != json_true())
        return comparison_fail(
            c, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
            "only the %s schema declares this property; the %s schema allows any value for it, because it lacks \"additionalProperties\": false",
            c->reader, c->writer);
    json_object_foreach(reader->patterns, pattern, schema)
    {
        enum match match = match_pattern(pattern, name);
        is_additional &= match != MATCH_YES;
        /* accepts_undeclared compares the patterns that both have. */
        if (match != MATCH_NO && json_object_get(writer->patterns, pattern) == NULL)
            holds &= json_schema_accepts(c, schema, written, KINDS_ALL);
    }
    if (is_additional && json_is_false(reader->additional) && !json_is_false(written))
        return comparison_fail(
            c, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
            "the %s schema lacks this property, and has \"additionalProperties\": false",
            c->reader);
    return json_schema_accepts(c, is_additional ? reader->additional : declared, written,
                               KINDS_ALL) &&
           holds;
}

static bool accepts_declared(struct comparison *c, const struct object *reader,
                             const struct object *writer)
{
    json_t *names = json_object(), *schema;
    const char *name;
    bool holds = true;
    json_object_update(names, writer->declared);
    json_object_update(names, reader->declared);
    json_object_foreach(names, name, schema)
    {
        size_t mark = comparison_enter(c, ".", name);
        holds &= accepts_property(c, reader, writer, name);
        comparison_leave(c, mark);
    }
    json_decref(names);
    return holds;
}

/* A pattern that the writer lacks may match any name that the writer does not declare. */
static bool accepts_pattern(struct comparison *c, const char *pattern, const json_t *reader,
                            const struct object *writer)
{
    json_t *schema = json_object_get(writer->patterns, pattern);
    const char *other;
    if (schema != NULL) return accepts_at(c, pattern, reader, schema);
    json_object_foreach(writer->patterns, other, schema)
    {
        if (!accepts_at(c, pattern, reader, schema)) return false;
    }
    return accepts_at(c, pattern, reader, writer->additional);
}

static bool accepts_undeclared(struct comparison *c, const struct object *reader,
                               const struct object *writer)
{
    bool holds = accepts_at(c, "*", reader->additional, writer->additional);
    const char *pattern;
    json_t *schema;
    json_object_foreach(reader->patterns, pattern, schema)
    {
        holds &= accepts_pattern(c, pattern, schema, writer);
    }
    json_object_foreach(writer->patterns, pattern, schema)
    {
        if (json_object_get(reader->patterns, pattern) == NULL)
            holds &= accepts_at(c, pattern, reader->additional, schema);
    }
    return holds;
}

static bool accepts_required(struct comparison *c, const json_t *read, const json_t *written)
{
    bool holds = true;
    for (size_t i = 0; i < json_array_size(read); i++) {
        if (json_list_contains(written, json_array_get(read, i), i)) continue;
        size_t mark = comparison_enter(c, ".", json_string_value(json_array_get(read, i)));
        holds = comparison_fail(c, "REQUIRED_ATTRIBUTE_ADDED",
                                "only the %s schema requires this property", c->reader);
        comparison_leave(c, mark);
    }
    return holds;
}

static bool accepts_dependencies(struct comparison *c, const json_t *reader, const json_t *writer,
                                 const char *keyword)
{
    json_t *dependencies = json_object_get(reader, keyword), *read;
    const char *name;
    bool holds = true;
    json_object_foreach(dependencies, name, read)
    {
        const json_t *written = json_object_get(json_object_get(writer, keyword), name);
        if (json_is_array(read))
            holds &= accepts_required(c, read, written);
        else
            holds &=
                json_schema_accepts(c, read, json_is_array(written) ? NULL : written, KINDS_OBJECT);
    }
    return holds;
}

bool json_schema_accepts_properties(struct comparison *c, const json_t *reader,
                                    const json_t *writer)
{
    struct object read = object_of(c, reader), written = object_of(c, writer);
    bool holds = accepts_declared(c, &read, &written);
    holds &= accepts_undeclared(c, &read, &written);
    holds &= accepts_required(c, json_object_get(reader, "required"),
                              json_object_get(writer, "required"));
    holds &= accepts_dependencies(c, reader, writer, "dependencies");
    holds &= accepts_dependencies(c, reader, writer, "dependentRequired");
    holds &= accepts_dependencies(c, reader, writer, "dependentSchemas");
    size_t mark = comparison_enter(c, ".", "(propertyNames)");
    holds &= json_schema_accepts(c, json_object_get(reader, "propertyNames"),
                                 json_object_get(writer, "propertyNames"), KINDS_STRING);
    comparison_leave(c, mark);
    return holds;
}
