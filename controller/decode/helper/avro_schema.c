#include "controller/decode/helper/avro_schema.h"

#include "common/base/arena.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "controller/decode/helper/schema_json.h"
#include "controller/decode/limits.h"

enum { ARENA_BYTES_MAX = 64 << 20 };
enum { WRAPPED_ERROR_BYTES_MAX = 200 }; /* the names of further fields would displace the cause */

struct avro_schema {
    struct arena arena;
    json_t *indexes; /* from a full name to its index in `named` */
    ARRAY_OF(const struct avro_type *) named;
    json_t *documents; /* the types point into them */
    bool has_choices;
};

struct scope {
    struct avro_schema *schema;
    struct slice space; /* the namespace of the enclosing named type */
    int depth;
    struct err *err;
};

static const char *const kind_names[] = {
    [AVRO_NULL] = "null",   [AVRO_BOOLEAN] = "boolean", [AVRO_INT] = "int",
    [AVRO_LONG] = "long",   [AVRO_FLOAT] = "float",     [AVRO_DOUBLE] = "double",
    [AVRO_BYTES] = "bytes", [AVRO_STRING] = "string",   [AVRO_RECORD] = "record",
    [AVRO_ENUM] = "enum",   [AVRO_FIXED] = "fixed",     [AVRO_ARRAY] = "array",
    [AVRO_MAP] = "map",     [AVRO_UNION] = "union",
};

static const struct {
    const char *name;
    enum avro_kind kind;
    enum avro_logical logical;
    int32_t scale;
} logical_types[] = {
    { "decimal", AVRO_BYTES, AVRO_DECIMAL, 0 },
    { "decimal", AVRO_FIXED, AVRO_DECIMAL, 0 },
    { "big-decimal", AVRO_BYTES, AVRO_BIG_DECIMAL, 0 },
    { "uuid", AVRO_FIXED, AVRO_UUID, 0 },
    { "duration", AVRO_FIXED, AVRO_DURATION, 0 },
    { "date", AVRO_INT, AVRO_DATE, 0 },
    { "time-millis", AVRO_INT, AVRO_TIME, 3 },
    { "time-micros", AVRO_LONG, AVRO_TIME, 6 },
    { "timestamp-millis", AVRO_LONG, AVRO_TIMESTAMP, 3 },
    { "timestamp-micros", AVRO_LONG, AVRO_TIMESTAMP, 6 },
    { "timestamp-nanos", AVRO_LONG, AVRO_TIMESTAMP, 9 },
    { "local-timestamp-millis", AVRO_LONG, AVRO_LOCAL_TIMESTAMP, 3 },
    { "local-timestamp-micros", AVRO_LONG, AVRO_LOCAL_TIMESTAMP, 6 },
    { "local-timestamp-nanos", AVRO_LONG, AVRO_LOCAL_TIMESTAMP, 9 },
};

struct avro_schema *avro_schema_new(void)
{
    struct avro_schema *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    arena_init(&s->arena, ARENA_BYTES_MAX);
    s->indexes = json_object();
    s->documents = json_array();
    return s;
}

void avro_schema_free(struct avro_schema *s)
{
    arena_close(&s->arena);
    json_decref(s->indexes);
    json_decref(s->documents);
    ARRAY_FREE(&s->named);
    free(s);
}

static const char *text_at(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

/* Returns -1 unless it is a number from 0 to INT32_MAX. */
static int32_t count_at(const json_t *object, const char *key)
{
    const json_t *number = json_object_get(object, key);
    double value = json_is_number(number) ? json_number_value(number) : -1;
    return value >= 0 && value <= INT32_MAX ? (int32_t)value : -1;
}

static bool fail(const struct scope *s, const char *problem)
{
    err_set(s->err, "%s", problem);
    return false;
}

static bool is_allocated(const struct scope *s, const void *memory)
{
    return memory != NULL || fail(s, "it is too large");
}

/* ---- names ---- */

static const char *full_name(const struct scope *s, struct slice space, const char *name)
{
    struct arena *a = &s->schema->arena;
    if (space.n == 0 || strchr(name, '.') != NULL)
        return arena_text(a, slice_of_text(name + (name[0] == '.')));
    return arena_printf(a, "%.*s.%s", (int)space.n, (const char *)space.at, name);
}

static bool parse_aliases(const struct scope *s, const json_t *json, struct slice space,
                          struct avro_aliases *out)
{
    const json_t *list = json_object_get(json, "aliases");
    if (json_array_size(list) == 0) return true;
    out->at = (const char **)arena_array(&s->schema->arena, json_array_size(list), sizeof *out->at);
    if (!is_allocated(s, (const void *)out->at)) return false;
    for (size_t i = 0; i < json_array_size(list); i++) {
        const char *alias = json_string_value(json_array_get(list, i));
        if (alias == NULL) continue;
        out->at[out->n] = full_name(s, space, alias);
        if (!is_allocated(s, out->at[out->n++])) return false;
    }
    return true;
}

/* Registers the type before its members are parsed, so that they can refer to it. */
static bool define(struct scope *s, const json_t *json, struct avro_type *type)
{
    const char *name = text_at(json, "name"), *space = text_at(json, "namespace");
    if (name == NULL) return fail(s, "a record, enum or fixed has no name");
    const char *full = full_name(s, space != NULL ? slice_of_text(space) : s->space, name);
    if (!is_allocated(s, full)) return false;
    type->name = full;
    const char *dot = strrchr(full, '.');
    s->space = slice_of(full, dot != NULL ? (size_t)(dot - full) : 0);
    json_object_set_new(s->schema->indexes, full, json_integer((json_int_t)s->schema->named.n));
    ARRAY_APPEND(&s->schema->named, type);
    return parse_aliases(s, json, s->space, &type->aliases);
}

static const struct avro_type *look_up(const struct scope *s, const char *name)
{
    const char *full = full_name(s, s->space, name);
    if (!is_allocated(s, full)) return NULL;
    const json_t *index = json_object_get(s->schema->indexes, full);
    if (index == NULL) index = json_object_get(s->schema->indexes, name);
    if (index != NULL) return s->schema->named.at[json_integer_value(index)];
    err_set(s->err, "the type %.200s is not defined", full);
    return NULL;
}

/* ---- types ---- */

static const struct avro_type *parse(struct scope s, const json_t *json);

static bool parse_member(const struct scope *s, enum avro_kind kind, const json_t *json,
                         struct avro_member *out)
{
    if (kind != AVRO_UNION) {
        const char *name = kind == AVRO_ENUM ? json_string_value(json) : text_at(json, "name");
        if (name == NULL) return fail(s, "a field or a symbol has no name");
        out->name = arena_text(&s->schema->arena, slice_of_text(name));
        if (!is_allocated(s, out->name)) return false;
    }
    if (kind == AVRO_ENUM) return true;
    if (kind == AVRO_RECORD) {
        out->json = json;
        out->default_value = json_object_get(json, "default");
        if (!parse_aliases(s, json, SLICE_NULL, &out->aliases)) return false;
    }
    out->type = parse(*s, kind == AVRO_UNION ? json : json_object_get(json, "type"));
    if (out->type == NULL && kind == AVRO_RECORD && strlen(s->err->text) < WRAPPED_ERROR_BYTES_MAX)
        err_wrap(s->err, "field %.60s", out->name);
    return out->type != NULL;
}

static bool parse_members(const struct scope *s, const json_t *list, struct avro_type *type)
{
    if (!json_is_array(list)) return fail(s, "a record has no fields, or an enum has no symbols");
    type->members_n = json_array_size(list);
    type->members = arena_array(&s->schema->arena, type->members_n, sizeof *type->members);
    if (!is_allocated(s, type->members)) return false;
    for (size_t i = 0; i < type->members_n; i++)
        if (!parse_member(s, type->kind, json_array_get(list, i), &type->members[i])) return false;
    size_t values_n = 0;
    for (size_t i = 0; type->kind == AVRO_UNION && i < type->members_n; i++) {
        type->records_n += type->members[i].type->kind == AVRO_RECORD;
        values_n += type->members[i].type->kind != AVRO_NULL;
    }
    s->schema->has_choices |= values_n > 1;
    return true;
}

bool avro_schema_has_choices(const struct avro_schema *s)
{
    return s->has_choices;
}

/* The specification says to ignore a logical type that is unknown or invalid. */
static void parse_logical(const json_t *json, struct avro_type *type)
{
    const char *name = text_at(json, "logicalType");
    for (size_t i = 0; name != NULL && i < sizeof logical_types / sizeof *logical_types; i++) {
        if (logical_types[i].kind != type->kind || strcmp(logical_types[i].name, name) != 0)
            continue;
        type->logical = logical_types[i].logical;
        type->scale = logical_types[i].scale;
    }
    type->precision = count_at(json, "precision");
    if (type->logical != AVRO_DECIMAL || json_object_get(json, "scale") == NULL) return;
    type->scale = count_at(json, "scale");
    if (type->scale < 0) type->logical = AVRO_PLAIN;
}

static bool parse_attributes(struct scope *s, const json_t *json, struct avro_type *type)
{
    parse_logical(json, type);
    switch (type->kind) {
    case AVRO_UNION: return parse_members(s, json, type);
    case AVRO_RECORD:
        return define(s, json, type) && parse_members(s, json_object_get(json, "fields"), type);
    case AVRO_ENUM:
        type->default_symbol = text_at(json, "default");
        return define(s, json, type) && parse_members(s, json_object_get(json, "symbols"), type);
    case AVRO_FIXED:
        if (count_at(json, "size") < 0) return fail(s, "a fixed has no valid size");
        type->size_bytes = (size_t)count_at(json, "size");
        return define(s, json, type);
    case AVRO_ARRAY:
    case AVRO_MAP:
        type->items = parse(*s, json_object_get(json, type->kind == AVRO_MAP ? "values" : "items"));
        return type->items != NULL;
    default: return true;
    }
}

/* A bare name can only be a primitive type or a named one. */
static bool find_kind(const char *name, bool is_bare, enum avro_kind *out)
{
    if (!is_bare && strcmp(name, "error") == 0) name = "record";
    for (*out = AVRO_NULL; *out <= (is_bare ? AVRO_STRING : AVRO_MAP); (*out)++)
        if (strcmp(kind_names[*out], name) == 0) return true;
    return false;
}

static const struct avro_type *parse(struct scope s, const json_t *json)
{
    const json_t *tag = json_is_object(json) ? json_object_get(json, "type") : json;
    enum avro_kind kind = AVRO_UNION;
    if (s.depth++ > DECODE_DEPTH_MAX) {
        err_set(s.err, "it nests deeper than %d levels", DECODE_DEPTH_MAX);
        return NULL;
    }
    if (json_is_string(tag)) {
        if (!find_kind(json_string_value(tag), tag == json, &kind))
            return look_up(&s, json_string_value(tag));
    } else if (json_is_object(json)) {
        return parse(s, tag);
    } else if (!json_is_array(json)) {
        fail(&s, "a type is missing, or is not a name, an object or an array");
        return NULL;
    }
    struct avro_type *type = arena_alloc(&s.schema->arena, sizeof *type);
    if (!is_allocated(&s, type)) return NULL;
    type->kind = kind;
    type->json = json;
    return parse_attributes(&s, json, type) ? type : NULL;
}

const struct avro_type *avro_schema_add(struct avro_schema *s, struct slice text, struct err *err)
{
    struct printer plain = schema_json_without_comments(text);
    json_t *json = schema_json_parse(printer_text(&plain), err);
    printer_close(&plain);
    if (json == NULL) return NULL;
    json_array_append_new(s->documents, json);
    return parse((struct scope){ .schema = s, .err = err }, json);
}

const json_t *avro_schema_last_document(const struct avro_schema *s)
{
    return json_array_get(s->documents, json_array_size(s->documents) - 1);
}

const char *avro_kind_name(enum avro_kind kind)
{
    return kind_names[kind];
}

const char *avro_type_name(const struct avro_type *type)
{
    return type->name != NULL ? type->name : kind_names[type->kind];
}

const char *avro_simple_name(const struct avro_type *type)
{
    const char *name = avro_type_name(type), *dot = strrchr(name, '.');
    return dot != NULL ? dot + 1 : name;
}
