#include "controller/decode/helper/avro_compare.h"

#include "controller/decode/decimal.h"
#include "controller/decode/helper/schema_json.h"

static bool can_read(struct comparison *c, const struct avro_type *reader,
                     const struct avro_type *writer);

/* ---- defaults ---- */

static bool fits(struct comparison *c, const struct avro_type *type, const json_t *value);

static bool fits_items(struct comparison *c, const struct avro_type *items, const json_t *container)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)container, key, value)
    {
        if (!fits(c, items, value)) return false;
    }
    for (size_t i = 0; i < json_array_size(container); i++)
        if (!fits(c, items, json_array_get(container, i))) return false;
    return true;
}

static bool fits_fields(struct comparison *c, const struct avro_type *record, const json_t *object)
{
    for (size_t i = 0; i < record->members_n; i++) {
        const struct avro_member *field = &record->members[i];
        const json_t *value = json_object_get(object, field->name);
        if (value != NULL ? !fits(c, field->type, value) : field->default_value == NULL)
            return false;
    }
    return true;
}

static bool is_text(const json_t *value, const char *text)
{
    return json_is_string(value) && strcmp(json_string_value(value), text) == 0;
}

static bool is_integer_within(const json_t *value, int64_t min, int64_t max)
{
    long double number = schema_json_number(value);
    return json_is_number(value) && number >= (long double)min && number <= (long double)max &&
           number == (long double)(int64_t)number;
}

/* Apache Avro for Java also reads a floating-point default from a string. */
static bool is_float(const json_t *value)
{
    struct decimal ignored;
    if (!json_is_string(value)) return json_is_number(value);
    return is_text(value, "NaN") || is_text(value, "Infinity") || is_text(value, "-Infinity") ||
           decimal_parse(slice_of_text(json_string_value(value)), &ignored);
}

static bool decide_fit(struct comparison *c, const struct comparison_question *q)
{
    const struct avro_type *type = q->reader;
    const json_t *value = q->writer;
    switch (type->kind) {
    case AVRO_NULL: return json_is_null(value);
    case AVRO_BOOLEAN: return json_is_boolean(value);
    case AVRO_INT: return is_integer_within(value, INT32_MIN, INT32_MAX);
    case AVRO_LONG: return is_integer_within(value, INT64_MIN, INT64_MAX);
    case AVRO_FLOAT:
    case AVRO_DOUBLE: return is_float(value);
    case AVRO_RECORD: return json_is_object(value) && fits_fields(c, type, value);
    case AVRO_ARRAY: return json_is_array(value) && fits_items(c, type->items, value);
    case AVRO_MAP: return json_is_object(value) && fits_items(c, type->items, value);
    case AVRO_ENUM:
        for (size_t i = 0; i < type->members_n; i++)
            if (is_text(value, type->members[i].name)) return true;
        return false;
    case AVRO_UNION:
        for (size_t i = 0; i < type->members_n; i++)
            if (fits(c, type->members[i].type, value)) return true;
        return false;
    default: return json_is_string(value);
    }
}

static bool fits(struct comparison *c, const struct avro_type *type, const json_t *value)
{
    return comparison_ask(c, (struct comparison_question){
                                 .decide = decide_fit, .reader = type, .writer = value });
}

/* ---- named types ---- */

static bool names_match(const struct avro_type *reader, const struct avro_type *writer)
{
    if (reader->name == NULL || writer->name == NULL) return true;
    for (size_t i = 0; i < reader->aliases.n; i++)
        if (strcmp(reader->aliases.at[i], writer->name) == 0) return true;
    return strcmp(avro_simple_name(reader), avro_simple_name(writer)) == 0;
}

/* Returns a new table from the name of each field or symbol to its index. */
static json_t *index_members(const struct avro_type *type)
{
    json_t *indexes = json_object();
    for (size_t i = 0; i < type->members_n; i++)
        json_object_set_new(indexes, type->members[i].name, json_integer((json_int_t)i));
    return indexes;
}

static bool can_read_field(struct comparison *c, const struct avro_member *field,
                           const struct avro_type *writer, const json_t *indexes)
{
    const json_t *index = json_object_get(indexes, field->name);
    for (size_t i = 0; i < field->aliases.n; i++) {
        const json_t *aliased = json_object_get(indexes, field->aliases.at[i]);
        if (index == NULL) index = aliased;
        if (aliased != NULL && aliased != index)
            return comparison_fail(
                c, "AMBIGUOUS_ALIAS",
                "the field's name and aliases match several fields of the %s schema", c->writer);
    }
    if (index != NULL)
        return can_read(c, field->type, writer->members[json_integer_value(index)].type);
    if (field->default_value != NULL && fits(c, field->type, field->default_value)) return true;
    return comparison_fail(c, "READER_FIELD_MISSING_DEFAULT_VALUE",
                           "the %s schema lacks this field, and the %s schema gives it %s",
                           c->writer, c->reader,
                           field->default_value == NULL ? "no default"
                                                        : "a default of another type");
}

static bool can_read_record(struct comparison *c, const struct avro_type *reader,
                            const struct avro_type *writer)
{
    json_t *indexes = index_members(writer);
    bool holds = true;
    for (size_t i = 0; i < reader->members_n; i++) {
        size_t mark = comparison_enter(c, ".", reader->members[i].name);
        holds &= can_read_field(c, &reader->members[i], writer, indexes);
        comparison_leave(c, mark);
    }
    json_decref(indexes);
    return holds;
}

static bool can_read_enum(struct comparison *c, const struct avro_type *reader,
                          const struct avro_type *writer)
{
    json_t *symbols = index_members(reader);
    bool has_default = json_object_get(symbols, reader->default_symbol) != NULL, holds = true;
    for (size_t i = 0; !has_default && i < writer->members_n; i++)
        if (json_object_get(symbols, writer->members[i].name) == NULL)
            holds = comparison_fail(
                c, "MISSING_ENUM_SYMBOLS",
                "the enum %s of the %s schema lacks the symbol %s, and has no default",
                reader->name, c->reader, writer->members[i].name);
    json_decref(symbols);
    return holds;
}

/* ---- other types ---- */

static bool can_read_at(struct comparison *c, const char *step, const struct avro_type *reader,
                        const struct avro_type *writer)
{
    size_t mark = comparison_enter(c, "", step);
    bool holds = can_read(c, reader, writer);
    comparison_leave(c, mark);
    return holds;
}

static bool can_read_with_a_branch(struct comparison *c, const struct avro_type *reader,
                                   const struct avro_type *writer)
{
    const struct avro_type *counterpart = NULL;
    bool holds = false;
    c->muted++;
    for (size_t i = 0; !holds && i < reader->members_n; i++) {
        const struct avro_type *branch = reader->members[i].type;
        if (!names_match(branch, writer)) continue;
        if (branch->kind == writer->kind) counterpart = branch;
        holds = can_read(c, branch, writer);
    }
    c->muted--;
    if (holds) return true;
    if (counterpart == NULL)
        return comparison_fail(c, "MISSING_UNION_BRANCH",
                               "the union of the %s schema has no branch that reads %s", c->reader,
                               avro_type_name(writer));
    /* The field within the branch says more than that no branch fits. */
    size_t mark = reader->records_n > 1 ? comparison_enter(c, ".", avro_simple_name(counterpart))
                                        : comparison_enter(c, "", "");
    holds = can_read(c, counterpart, writer);
    comparison_leave(c, mark);
    return holds;
}

static bool is_promotion(enum avro_kind from, enum avro_kind to)
{
    return (from >= AVRO_INT && from < to && to <= AVRO_DOUBLE) ||
           (from == AVRO_STRING && to == AVRO_BYTES) || (from == AVRO_BYTES && to == AVRO_STRING);
}

/* Schema resolution converts neither a unit nor a scale, so the reader would get another value. */
static bool changes_meaning(const struct avro_type *reader, const struct avro_type *writer)
{
    return reader->logical != AVRO_PLAIN && writer->logical != AVRO_PLAIN &&
           (reader->logical != writer->logical || reader->scale != writer->scale);
}

static bool decide_read(struct comparison *c, const struct comparison_question *q)
{
    const struct avro_type *reader = q->reader, *writer = q->writer;
    if (writer->kind == AVRO_UNION) {
        bool holds = true;
        for (size_t i = 0; i < writer->members_n; i++)
            holds &= can_read(c, reader, writer->members[i].type);
        return holds;
    }
    if (reader->kind == AVRO_UNION) return can_read_with_a_branch(c, reader, writer);
    if (changes_meaning(reader, writer))
        return comparison_fail(
            c, "LOGICAL_TYPE_CHANGED",
            "the %s schema has another logical type, unit or scale than the %s schema", c->reader,
            c->writer);
    if (reader->kind != writer->kind)
        return is_promotion(writer->kind, reader->kind) ||
               comparison_fail(c, "TYPE_MISMATCH",
                               "the %s schema's %s cannot read the %s schema's %s", c->reader,
                               avro_kind_name(reader->kind), c->writer,
                               avro_kind_name(writer->kind));
    if (!names_match(reader, writer))
        return comparison_fail(c, "NAME_MISMATCH",
                               "the %s schema names the type %s, and lacks the alias %s", c->reader,
                               reader->name, writer->name);
    switch (reader->kind) {
    case AVRO_RECORD: return can_read_record(c, reader, writer);
    case AVRO_ENUM: return can_read_enum(c, reader, writer);
    case AVRO_ARRAY: return can_read_at(c, "[]", reader->items, writer->items);
    case AVRO_MAP: return can_read_at(c, ".*", reader->items, writer->items);
    case AVRO_FIXED:
        return reader->size_bytes == writer->size_bytes ||
               comparison_fail(c, "FIXED_SIZE_MISMATCH",
                               "the size is %zu in the %s schema and %zu in the %s one",
                               reader->size_bytes, c->reader, writer->size_bytes, c->writer);
    default: return true;
    }
}

static bool can_read(struct comparison *c, const struct avro_type *reader,
                     const struct avro_type *writer)
{
    return comparison_ask(c, (struct comparison_question){
                                 .decide = decide_read, .reader = reader, .writer = writer });
}

bool avro_compare(struct comparison *c, const struct avro_type *reader,
                  const struct avro_type *writer)
{
    return can_read_at(c, reader->name != NULL ? avro_simple_name(reader) : "$", reader, writer);
}
