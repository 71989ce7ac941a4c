#include "controller/registry/similar_schemas.h"

#include <float.h>
#include <stdlib.h>

#include "controller/registry/registry_private.h"

/* Confluent's registry adds this property by itself. */
#define VERSION_PROPERTY "confluent:version"

static bool has_reference(const struct stored_schema *schema, const struct stored_reference *wanted)
{
    for (uint32_t i = 0; i < schema->references.n; i++) {
        const struct stored_reference *r = &schema->references.at[i];
        if (r->version == wanted->version && slice_equal(r->name, wanted->name) &&
            slice_equal(r->subject, wanted->subject))
            return true;
    }
    return false;
}

static bool has_references_of(const struct stored_schema *schema, const struct stored_schema *other)
{
    for (uint32_t i = 0; i < other->references.n; i++)
        if (!has_reference(schema, &other->references.at[i])) return false;
    return true;
}

/* Removes the version property, and returns its value, or `otherwise` without one. */
static int32_t take_version(json_t *metadata, int32_t otherwise)
{
    json_t *properties = json_object_get(metadata, "properties");
    int32_t version = 0;
    if (schema_member_number(properties, VERSION_PROPERTY, &version))
        json_object_del(properties, VERSION_PROPERTY);
    if (json_object_size(properties) == 0) json_object_del(metadata, "properties");
    return version != 0 ? version : otherwise;
}

static json_t *as_string(json_t *value)
{
    if (!json_is_number(value) && !json_is_boolean(value)) return json_incref(value);
    char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(DBL_DIG));
    json_t *string = json_string(text);
    free(text);
    return string;
}

/* Turns an array of strings into the keys of an object. */
static json_t *as_set(json_t *list)
{
    if (!json_is_array(list)) return json_incref(list);
    json_t *set = json_object();
    for (size_t i = 0; i < json_array_size(list); i++) {
        if (json_object_set(set, json_string_value(json_array_get(list, i)), json_true()) == 0)
            continue;
        json_decref(set);
        return json_incref(list);
    }
    return set;
}

static void convert_members(json_t *object, json_t *(*convert)(json_t *value))
{
    for (void *it = json_object_iter(object); it != NULL; it = json_object_iter_next(object, it))
        json_object_iter_set_new(object, it, convert(json_object_iter_value(it)));
}

/* Confluent's registry stores properties as strings, and the lists as sets. */
static json_t *loose_metadata(const struct stored_schema *schema)
{
    json_t *metadata = schema_metadata_json(schema);
    convert_members(json_object_get(metadata, "properties"), as_string);
    convert_members(json_object_get(metadata, "tags"), as_set);
    convert_members(metadata, as_set);
    return metadata;
}

static bool has_similar_metadata(const struct rest_call *c, const struct stored_schema *stored)
{
    if (c->at.schema.metadata.n == 0) return true;
    json_t *wanted = loose_metadata(&c->at.schema), *own = loose_metadata(stored);
    int32_t version = take_version(own, c->at.version.version);
    bool is_similar = take_version(wanted, version) == version && json_equal(wanted, own);
    json_decref(wanted);
    json_decref(own);
    return is_similar;
}

static bool is_candidate(const struct rest_call *c, const struct stored_schema *stored)
{
    const struct stored_schema *given = &c->at.schema;
    return stored->type == given->type &&
           (c->at.given_version <= 0 || c->at.given_version == c->at.version.version) &&
           (given->references.n == 0 ||
            (has_references_of(stored, given) && has_references_of(given, stored))) &&
           has_similar_metadata(c, stored);
}

static bool has_similar_content(const struct rest_call *c, const struct loose_fingerprints *stored)
{
    const struct loose_fingerprints *given = &c->at.description.loose;
    return memcmp(given->plain, stored->plain, sizeof given->plain) == 0 ||
           (memcmp(given->normalized, stored->normalized, sizeof given->normalized) == 0 &&
            rest_normalizes(c));
}

static bool is_entry_of(const struct loose_cache_entry *entry, const struct stored_schema *schema)
{
    return entry->id == schema->id && uuid_equal(entry->text_hash, schema->text_hash) &&
           uuid_equal(entry->fingerprint, schema->fingerprint);
}

/* Examines the newest version that is not above at.version. */
static void examine_version(struct rest_call *c)
{
    struct stored_version *v = &c->at.version;
    if (c->at.similar_id != 0 || c->at.versions_searched == LIMIT_SIMILAR_VERSIONS ||
        !schemas_version_at_most(c->store, c->subject, v->version, rest_filter(c), v)) {
        rest_continue(c, c->at.after_searching);
        return;
    }
    const struct loose_cache_entry *known = &c->registry->loose_cache[v->id % LOOSE_CACHE_ENTRIES];
    struct arena scratch;
    struct stored_schema stored;
    arena_init(&scratch, SIZE_MAX);
    bool may_match = schemas_get(c->store, &scratch, v->id, &stored) && is_candidate(c, &stored);
    arena_close(&scratch);
    if (may_match && !is_entry_of(known, &stored)) {
        rest_describe_stored(c, examine_version);
        return;
    }
    if (may_match && has_similar_content(c, &known->loose)) c->at.similar_id = v->id;
    c->at.versions_searched++;
    v->version--;
    rest_continue(c, examine_version);
}

void rest_find_similar(struct rest_call *c, rest_step *next)
{
    struct schema_registry *r = c->registry;
    if (r->loose_cache == NULL)
        r->loose_cache = calloc(LOOSE_CACHE_ENTRIES, sizeof *r->loose_cache);
    ASSERT(r->loose_cache != NULL);
    c->at.after_searching = next;
    c->at.version.version = INT32_MAX;
    rest_continue(c, examine_version);
}
