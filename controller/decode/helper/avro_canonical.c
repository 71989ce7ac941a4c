#include "controller/decode/helper/avro_canonical.h"

#include <ctype.h>
#include <strings.h>

struct walk {
    json_t *defined;    /* the set of full names that the document has defined */
    bool has_namespace; /* one was declared, so a type without one must say so */
    struct err *err;
};

static json_t *canonical(struct walk *w, const json_t *json, const struct avro_type *type);

/* Apache Avro also allows letters beyond ASCII. */
static bool check_name(struct walk *w, const char *name)
{
    bool is_valid = name[0] != '\0' && !isdigit((uint8_t)name[0]);
    for (const uint8_t *at = (const uint8_t *)name; *at != '\0'; at++)
        is_valid &= isalnum(*at) || *at == '_' || *at >= 0x80;
    if (!is_valid)
        err_set(
            w->err,
            "the name \"%.100s\" must consist of letters, digits and _, and not begin with a digit",
            name);
    return is_valid;
}

static bool add_once(struct walk *w, json_t *set, const char *what, const char *name)
{
    if (json_object_get(set, name) == NULL) return json_object_set(set, name, json_true()) == 0;
    err_set(w->err, "the %s %.200s occurs twice", what, name);
    return false;
}

static bool put_aliases(struct walk *w, json_t *out, struct avro_aliases aliases)
{
    const json_t *written = json_object_get(out, "aliases");
    if (written == NULL) return true;
    if (!json_is_array(written) || json_array_size(written) != aliases.n) {
        err_set(w->err, "aliases must be an array of strings");
        return false;
    }
    if (aliases.n == 0) return json_object_del(out, "aliases") == 0;
    json_t *list = json_array();
    for (size_t i = 0; i < aliases.n; i++) {
        if (strchr(aliases.at[i], '.') != NULL && aliases.at[i][0] != '.')
            json_array_append_new(list, json_string(aliases.at[i]));
        else
            json_array_append(list, json_array_get(written, i));
    }
    return json_object_set_new(out, "aliases", list) == 0;
}

static bool put_name(struct walk *w, json_t *out, const struct avro_type *type)
{
    const char *name = avro_simple_name(type);
    size_t space_bytes = name > type->name ? (size_t)(name - type->name) - 1 : 0;
    for (enum avro_kind kind = AVRO_NULL; kind <= AVRO_STRING; kind++) {
        if (strcmp(type->name, avro_kind_name(kind)) != 0) continue;
        err_set(w->err, "%s is the name of a primitive type", name);
        return false;
    }
    if (type->name[0] == '.') return check_name(w, type->name);
    json_object_set_new(out, "name", json_string(name));
    if (space_bytes > 0 || w->has_namespace)
        json_object_set_new(out, "namespace", json_stringn(type->name, space_bytes));
    else
        json_object_del(out, "namespace");
    w->has_namespace |= space_bytes > 0;
    return check_name(w, name) && add_once(w, w->defined, "definition of", type->name) &&
           put_aliases(w, out, type->aliases);
}

static bool put_type(struct walk *w, json_t *out, const char *key, const struct avro_type *type)
{
    return json_object_set_new(out, key, canonical(w, json_object_get(out, key), type)) == 0;
}

static bool put_order(struct walk *w, json_t *field)
{
    const char *order = json_string_value(json_object_get(field, "order"));
    if (order == NULL || strcasecmp(order, "descending") == 0 || strcasecmp(order, "ignore") == 0)
        return true;
    if (strcasecmp(order, "ascending") == 0) return json_object_del(field, "order") == 0;
    err_set(w->err, "order must be ascending, descending or ignore");
    return false;
}

static bool put_fields(struct walk *w, json_t *out, const struct avro_type *record, json_t *seen)
{
    json_t *fields = json_array();
    json_object_set_new(out, "fields", fields);
    for (size_t i = 0; i < record->members_n; i++) {
        const struct avro_member *member = &record->members[i];
        json_t *field = json_copy((json_t *)member->json);
        json_array_append_new(fields, field);
        if (!check_name(w, member->name) || !add_once(w, seen, "field", member->name)) return false;
        if (!put_aliases(w, field, member->aliases) || !put_order(w, field) ||
            !put_type(w, field, "type", member->type)) {
            if (strlen(w->err->text) < 300) err_wrap(w->err, "field %.100s", member->name);
            return false;
        }
    }
    return true;
}

static bool check_symbols(struct walk *w, const struct avro_type *type, json_t *seen)
{
    for (size_t i = 0; i < type->members_n; i++)
        if (!check_name(w, type->members[i].name) ||
            !add_once(w, seen, "symbol", type->members[i].name))
            return false;
    if (type->default_symbol == NULL || json_object_get(seen, type->default_symbol) != NULL)
        return true;
    err_set(w->err, "the default of the enum %.200s is not one of its symbols", type->name);
    return false;
}

static bool put_branches(struct walk *w, json_t *out, const struct avro_type *type, json_t *seen)
{
    for (size_t i = 0; i < type->members_n; i++) {
        const struct avro_type *branch = type->members[i].type;
        if (branch->kind == AVRO_UNION) {
            err_set(w->err, "a union cannot directly contain a union");
            return false;
        }
        if (!add_once(w, seen, "union branch", avro_type_name(branch)) ||
            json_array_set_new(out, i, canonical(w, json_array_get(out, i), branch)) != 0)
            return false;
    }
    return true;
}

/* `out` is a shallow copy of the declaration. `seen` is an empty set for the members' names. */
static bool put_attributes(struct walk *w, json_t *out, const struct avro_type *type, json_t *seen)
{
    switch (type->kind) {
    case AVRO_RECORD: return put_name(w, out, type) && put_fields(w, out, type, seen);
    case AVRO_ENUM: return put_name(w, out, type) && check_symbols(w, type, seen);
    case AVRO_FIXED: return put_name(w, out, type);
    case AVRO_ARRAY: return put_type(w, out, "items", type->items);
    case AVRO_MAP: return put_type(w, out, "values", type->items);
    case AVRO_UNION: return put_branches(w, out, type, seen);
    default: return true;
    }
}

static json_t *canonical(struct walk *w, const json_t *json, const struct avro_type *type)
{
    json_t *tag = json_is_object(json) ? json_object_get(json, "type") : (json_t *)json;
    if (json_is_object(json) && !json_is_string(tag)) {
        err_set(w->err,
                "\"type\" must be a name here; write the inner type without the object around it");
        return NULL;
    }
    if (json != type->json) /* a use of a named type */
        return strchr(type->name, '.') != NULL ? json_string(type->name) : json_incref(tag);
    if (json_object_size(json) == 1) return json_incref(tag);
    json_t *out = json_copy((json_t *)json), *seen = json_object();
    bool is_valid = put_attributes(w, out, type, seen);
    json_decref(seen);
    if (is_valid) return out;
    json_decref(out);
    return NULL;
}

json_t *avro_canonical(const json_t *document, const struct avro_type *type, struct err *err)
{
    struct walk w = { .defined = json_object(), .err = err };
    json_t *out = canonical(&w, document, type);
    json_decref(w.defined);
    return out;
}
