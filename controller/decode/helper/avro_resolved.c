#include "controller/decode/helper/avro_resolved.h"

#include <float.h>
#include <math.h>
#include <stdlib.h>
#include <strings.h>

#include "controller/decode/helper/schema_json.h"

struct scope {
    json_t *defined;    /* the set of full names that have been written */
    struct slice space; /* the namespace of the enclosing named type */
    bool is_normalized;
};

static json_t *resolve(struct scope s, const struct avro_type *type);

/* Copies what the specification does not reserve, such as logicalType. */
static void put_custom_attributes(json_t *out, const json_t *declaration,
                                  const char *const *reserved)
{
    json_t *custom = json_copy((json_t *)declaration);
    for (; *reserved != NULL; reserved++) json_object_del(custom, *reserved);
    json_object_update_new(out, custom);
}

static void put_doc(json_t *out, const json_t *declaration)
{
    json_t *doc = json_object_get(declaration, "doc");
    if (json_is_string(doc)) json_object_set(out, "doc", doc);
}

/* Aliases are a set. Within a namespace, a leading dot marks a name that has none. */
static void put_aliases(json_t *out, struct avro_aliases aliases, struct slice space)
{
    ARRAY_OF(const char *) sorted = { 0 };
    if (aliases.n == 0) return;
    for (size_t i = 0; i < aliases.n; i++) ARRAY_APPEND(&sorted, aliases.at[i]);
    schema_json_sort_names(sorted.at, sorted.n);
    json_t *list = json_array();
    for (size_t i = 0; i < sorted.n; i++) {
        if (i > 0 && strcmp(sorted.at[i - 1], sorted.at[i]) == 0) continue;
        bool needs_dot = space.n > 0 && strchr(sorted.at[i], '.') == NULL;
        json_array_append_new(list, json_sprintf("%s%s", needs_dot ? "." : "", sorted.at[i]));
    }
    json_object_set_new(out, "aliases", list);
    ARRAY_FREE(&sorted);
}

/* Java reads the default "1.5" of a float or a double as a number. */
static json_t *default_of(const struct avro_member *field)
{
    const char *text = json_string_value(field->default_value);
    if (text != NULL && (field->type->kind == AVRO_FLOAT || field->type->kind == AVRO_DOUBLE)) {
        char *end;
        double number = strtod(text, &end);
        if (end != text && *end == '\0' && isfinite(number)) return json_real(number);
    }
    return json_incref((json_t *)field->default_value);
}

/* Java converts a string or a number by the field's type, and takes other defaults as they are. */
static bool java_keeps_default(enum avro_kind kind, const json_t *value)
{
    if (json_is_string(value))
        return kind == AVRO_STRING || kind == AVRO_ENUM || kind == AVRO_BYTES || kind == AVRO_FIXED;
    if (json_is_integer(value) && (kind == AVRO_INT || kind == AVRO_LONG)) return true;
    return !json_is_number(value);
}

static json_t *normalized_default_of(const struct avro_member *field)
{
    const struct avro_type *type = field->type;
    if (type->kind == AVRO_UNION && type->members_n > 0) type = type->members[0].type;
    if (type->kind != AVRO_FLOAT && type->kind != AVRO_DOUBLE)
        return java_keeps_default(type->kind, field->default_value) ? default_of(field) : NULL;
    json_t *value = default_of(field);
    double number = json_number_value(value);
    if (type->kind == AVRO_DOUBLE || !json_is_number(value) || fabs(number) > FLT_MAX) return value;
    json_decref(value);
    return json_real((float)number);
}

static const char *order_of(const struct avro_member *field)
{
    const char *order = json_string_value(json_object_get(field->json, "order"));
    if (order == NULL) return NULL;
    if (strcasecmp(order, "descending") == 0) return "descending";
    return strcasecmp(order, "ignore") == 0 ? "ignore" : NULL;
}

static json_t *resolve_field(struct scope s, const struct avro_member *field)
{
    static const char *const reserved[] = { "name", "type",    "default", "order",
                                            "doc",  "aliases", NULL };
    json_t *out =
        json_pack("{s:s, s:o, s:o*, s:s*}", "name", field->name, "type", resolve(s, field->type),
                  "default", s.is_normalized ? normalized_default_of(field) : default_of(field),
                  "order", order_of(field));
    put_doc(out, field->json);
    put_aliases(out, field->aliases, SLICE_NULL);
    put_custom_attributes(out, field->json, reserved);
    return out;
}

static json_t *resolve_members(struct scope s, const struct avro_type *type)
{
    json_t *list = json_array();
    for (size_t i = 0; i < type->members_n; i++) {
        const struct avro_member *m = &type->members[i];
        json_array_append_new(list,
                              type->kind == AVRO_UNION ? resolve(s, m->type) : resolve_field(s, m));
    }
    return list;
}

static void put_definition(struct scope s, json_t *out, const struct avro_type *type)
{
    const char *name = avro_simple_name(type);
    struct slice space =
        slice_of(type->name, name > type->name ? (size_t)(name - type->name) - 1 : 0);
    json_object_set(s.defined, type->name, json_true());
    json_object_set_new(out, "name", json_string(name));
    if (!slice_equal(space, s.space))
        json_object_set_new(out, "namespace", json_stringn(type->name, space.n));
    s.space = space;
    if (!s.is_normalized || json_string_length(json_object_get(type->json, "doc")) > 0)
        put_doc(out, type->json);
    if (type->kind == AVRO_RECORD)
        json_object_set_new(out, "fields", resolve_members(s, type));
    else if (type->kind == AVRO_ENUM)
        json_object_set(out, "symbols", json_object_get(type->json, "symbols"));
    else
        json_object_set(out, "size", json_object_get(type->json, "size"));
    put_aliases(out, type->aliases, space);
}

static json_t *resolve(struct scope s, const struct avro_type *type)
{
    static const char *const reserved[] = { "type",  "name",   "namespace", "aliases",
                                            "doc",   "fields", "symbols",   "size",
                                            "items", "values", NULL };
    if (type->kind == AVRO_UNION) return resolve_members(s, type);
    if (json_is_string(type->json) ||
        (type->name != NULL && json_object_get(s.defined, type->name) != NULL))
        return json_string(avro_type_name(type));
    json_t *out = json_pack("{s:O}", "type", json_object_get(type->json, "type"));
    if (type->name != NULL) put_definition(s, out, type);
    if (type->items != NULL)
        json_object_set_new(out, type->kind == AVRO_MAP ? "values" : "items",
                            resolve(s, type->items));
    put_custom_attributes(out, type->json, reserved);
    if (type->kind == AVRO_ENUM && type->default_symbol == NULL) json_object_del(out, "default");
    if (json_object_size(out) > 1) return out;
    json_decref(out);
    return json_string(avro_type_name(type));
}

static json_t *resolve_root(struct scope s, const struct avro_type *type)
{
    s.defined = json_object();
    s.space = slice_of_text("");
    json_t *out = resolve(s, type);
    json_decref(s.defined);
    return out;
}

json_t *avro_resolved(const struct avro_type *type)
{
    return resolve_root((struct scope){ .is_normalized = false }, type);
}

json_t *avro_resolved_normalized(const struct avro_type *type)
{
    return resolve_root((struct scope){ .is_normalized = true }, type);
}
