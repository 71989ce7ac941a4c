#include "controller/registry/schema_json.h"

#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "controller/decode/limits.h"

/* ---- names ---- */

/* By the values of their enums. */
static const char *const type_names[] = { "AVRO", "PROTOBUF", "JSON", NULL };
static const char *const level_names[] = { "",         "NONE",
                                           "BACKWARD", "BACKWARD_TRANSITIVE",
                                           "FORWARD",  "FORWARD_TRANSITIVE",
                                           "FULL",     "FULL_TRANSITIVE",
                                           NULL };
static const char *const mode_names[] = { "",       "READWRITE", "READONLY", "READONLY_OVERRIDE",
                                          "IMPORT", NULL };

static int index_of(const char *const *names, const char *name, int otherwise)
{
    for (int i = 0; name != NULL && names[i] != NULL; i++)
        if (strcasecmp(names[i], name) == 0) return i;
    return otherwise;
}

enum compatibility_level compatibility_level_parse(const char *name)
{
    return (enum compatibility_level)index_of(level_names, name, COMPATIBILITY_LEVEL_UNSET);
}

enum registry_mode registry_mode_parse(const char *name)
{
    return (enum registry_mode)index_of(mode_names, name, REGISTRY_MODE_UNSET);
}

const char *compatibility_level_name(enum compatibility_level level)
{
    return level_names[level];
}

const char *registry_mode_name(enum registry_mode mode)
{
    return mode_names[mode];
}

static struct slice without_prefix(struct slice text, const char *prefix)
{
    size_t n = strlen(prefix);
    return text.n >= n && memcmp(text.at, prefix, n) == 0 ? slice_of(text.at + n, text.n - n)
                                                          : text;
}

struct slice subject_without_context(struct slice subject)
{
    return without_prefix(subject, ":.:");
}

struct slice schema_without_bom(struct slice text)
{
    return without_prefix(text, "\xef\xbb\xbf");
}

const char *subject_name_problem(struct slice subject)
{
    if (subject.n == 0 || subject.n > LIMIT_SUBJECT_BYTES) return "it must have 1 to 1024 bytes";
    if (slice_equal_text(subject, ".") || slice_equal_text(subject, ".."))
        return "HTTP clients cannot put it into a path";
    if (subject.n >= 2 && memcmp(subject.at, ":.", 2) == 0) return "contexts are not supported";
    return utf8_is_printable(subject) ? NULL : "it must be UTF-8 without control characters";
}

bool schema_guid_parse(struct slice text, struct uuid *out)
{
    return text.n == UUID_HEX_SIZE - 1 && uuid_from_hex(text, out->bytes);
}

/* ---- from JSON ---- */

static struct slice string_of(const json_t *value)
{
    return slice_of(json_string_value(value), json_string_length(value));
}

static bool is_empty(const json_t *value)
{
    return value == NULL || json_is_null(value) ||
           (json_is_array(value) && json_array_size(value) == 0) ||
           (json_is_object(value) && json_object_size(value) == 0) ||
           (json_is_string(value) && json_string_length(value) == 0);
}

bool schema_member_is_set(const json_t *object, const char *name)
{
    json_t *value = json_object_get(object, name);
    if (!json_is_object(value)) return !is_empty(value);
    for (void *it = json_object_iter(value); it != NULL; it = json_object_iter_next(value, it))
        if (!is_empty(json_object_iter_value(it))) return true;
    return false;
}

bool schema_member_number(const json_t *object, const char *name, int32_t *out)
{
    const json_t *value = json_object_get(object, name);
    char *end = NULL;
    long long number = json_is_string(value) ? strtoll(json_string_value(value), &end, 10)
                                             : json_integer_value(value);
    bool is_number = json_is_integer(value) || is_empty(value) || (end != NULL && *end == '\0');
    if (!is_number || number < -1 || number > INT32_MAX) return false;
    *out = (int32_t)number;
    return true;
}

static enum status read_references(const json_t *list, struct arena *a,
                                   struct stored_reference_array *out, struct err *err)
{
    if (json_array_size(list) > SCHEMA_REFERENCES_MAX) {
        err_set(err, "it has more than %d references", SCHEMA_REFERENCES_MAX);
        return STATUS_TOO_BIG;
    }
    bool is_valid = (json_is_array(list) || is_empty(list)) &&
                    stored_reference_array_init(out, a, (uint32_t)json_array_size(list));
    for (uint32_t i = 0; is_valid && i < out->n; i++) {
        const json_t *item = json_array_get(list, i);
        struct stored_reference *r = &out->at[i];
        r->name = arena_slice(a, string_of(json_object_get(item, "name")));
        r->subject =
            arena_slice(a, subject_without_context(string_of(json_object_get(item, "subject"))));
        is_valid = !slice_is_null(r->name) && r->name.n <= LIMIT_SUBJECT_BYTES &&
                   subject_name_problem(r->subject) == NULL &&
                   schema_member_number(item, "version", &r->version) && r->version != 0;
    }
    if (is_valid) return STATUS_OK;
    err_set(err, "'references' must be an array of objects with a name, a subject and a version");
    return STATUS_INVALID;
}

/* Clients differ in whether they send the empty members, so those do not count. */
static enum status read_metadata(json_t *given, struct arena *a, struct slice *out, struct err *err)
{
    if (!json_is_object(given)) {
        err_set(err, "'metadata' must be an object");
        return STATUS_INVALID;
    }
    json_t *kept = json_object();
    for (void *it = json_object_iter(given); it != NULL; it = json_object_iter_next(given, it))
        if (!is_empty(json_object_iter_value(it)))
            json_object_set(kept, json_object_iter_key(it), json_object_iter_value(it));
    char *text = json_dumps(kept, JSON_COMPACT | JSON_SORT_KEYS);
    ASSERT(text != NULL);
    *out = arena_slice(a, slice_of_text(text));
    free(text);
    json_decref(kept);
    if (out->n <= LIMIT_SCHEMA_METADATA_BYTES) return STATUS_OK;
    err_set(err, "its metadata is larger than %d KiB", (int)(LIMIT_SCHEMA_METADATA_BYTES >> 10));
    return STATUS_TOO_BIG;
}

/* Returns what is wrong, or NULL. */
static const char *read_scalars(const json_t *object, struct stored_schema *out)
{
    const json_t *type = json_object_get(object, "schemaType");
    const json_t *guid = json_object_get(object, "guid");
    int type_index =
        is_empty(type) ? SCHEMA_TYPE_AVRO : index_of(type_names, json_string_value(type), -1);
    if (json_string_length(json_object_get(object, "schema")) == 0)
        return "'schema' must be a string that holds the schema's text";
    if (type_index < 0) return "'schemaType' must be AVRO, PROTOBUF or JSON";
    if (!schema_member_number(object, "id", &out->id))
        return "'id' must be a positive 32-bit integer";
    if (!is_empty(guid) && !schema_guid_parse(string_of(guid), &out->guid))
        return "'guid' must be a UUID";
    out->type = (enum schema_type)type_index;
    if (out->id < 0) out->id = 0;
    return NULL;
}

enum status schema_from_json(const json_t *object, struct arena *a, struct stored_schema *out,
                             struct slice *text, struct err *err)
{
    stored_schema_init(out);
    if (schema_member_is_set(object, "ruleSet")) {
        err_set(err, "rule sets are not supported");
        return STATUS_DENIED;
    }
    const char *problem = read_scalars(object, out);
    if (problem != NULL) {
        err_set(err, "%s", problem);
        return STATUS_INVALID;
    }
    *text = arena_slice(a, string_of(json_object_get(object, "schema")));
    if (text->n > SCHEMA_TEXT_BYTES_MAX) {
        err_set(err, "it is larger than %d MiB", SCHEMA_TEXT_BYTES_MAX >> 20);
        return STATUS_TOO_BIG;
    }
    enum status s =
        read_references(json_object_get(object, "references"), a, &out->references, err);
    if (s == STATUS_OK && schema_member_is_set(object, "metadata"))
        s = read_metadata(json_object_get(object, "metadata"), a, &out->metadata, err);
    return s;
}

/* ---- to JSON ---- */

json_t *schema_metadata_json(const struct stored_schema *schema)
{
    if (schema->metadata.n == 0) return json_object();
    return json_loadb((const char *)schema->metadata.at, schema->metadata.n, JSON_ALLOW_NUL, NULL);
}

json_t *schema_to_json(const struct stored_schema *schema, struct slice text)
{
    char guid[UUID_HEX_SIZE];
    json_t *references = schema->references.n > 0 ? json_array() : NULL;
    json_t *metadata = schema->metadata.n > 0 ? schema_metadata_json(schema) : NULL;
    for (uint32_t i = 0; i < schema->references.n; i++) {
        const struct stored_reference *r = &schema->references.at[i];
        json_array_append_new(references, json_pack("{s:s%, s:s%, s:i}", "name", r->name.at,
                                                    r->name.n, "subject", r->subject.at,
                                                    r->subject.n, "version", r->version));
    }
    return json_pack("{s:s, s:s*, s:o*, s:o*, s:o?}", "guid", uuid_to_hex(schema->guid.bytes, guid),
                     "schemaType",
                     schema->type == SCHEMA_TYPE_AVRO ? NULL : type_names[schema->type],
                     "references", references, "metadata", metadata, "schema",
                     json_stringn((const char *)text.at, text.n));
}

/* ---- hashes ---- */

static void hash_number(EVP_MD_CTX *hash, size_t n)
{
    const uint8_t bytes[] = { (uint8_t)(n >> 24), (uint8_t)(n >> 16), (uint8_t)(n >> 8),
                              (uint8_t)n };
    EVP_DigestUpdate(hash, bytes, sizeof bytes);
}

static void hash_field(EVP_MD_CTX *hash, struct slice bytes)
{
    hash_number(hash, bytes.n);
    EVP_DigestUpdate(hash, bytes.at, bytes.n);
}

static int compare_references(const void *left, const void *right)
{
    const struct stored_reference *a = left, *b = right;
    int order = slice_compare(a->name, b->name);
    if (order == 0) order = slice_compare(a->subject, b->subject);
    return order != 0 ? order : (a->version > b->version) - (a->version < b->version);
}

/* The hashes are stored, so their input is a format: it must never change. Some clients keep the
 * references in a hash map, so their order does not count. */
static struct uuid identity_of(const struct stored_schema *schema, struct slice content)
{
    struct stored_reference sorted[SCHEMA_REFERENCES_MAX];
    ASSERT(schema->references.n <= SCHEMA_REFERENCES_MAX);
    for (uint32_t i = 0; i < schema->references.n; i++) sorted[i] = schema->references.at[i];
    qsort(sorted, schema->references.n, sizeof *sorted, compare_references);

    uint8_t digest[EVP_MAX_MD_SIZE];
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    bool is_ready = hash != NULL && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) == 1;
    ASSERT(is_ready);
    hash_number(hash, schema->type);
    hash_field(hash, content);
    hash_field(hash, schema->metadata);
    for (uint32_t i = 0; i < schema->references.n; i++) {
        hash_field(hash, sorted[i].name);
        hash_field(hash, sorted[i].subject);
        hash_number(hash, (size_t)sorted[i].version);
    }
    EVP_DigestFinal_ex(hash, digest, NULL);
    EVP_MD_CTX_free(hash);
    return uuid_from_random(digest);
}

void schema_set_hashes(struct stored_schema *schema, struct slice text,
                       const struct schema_description *description)
{
    schema->text_hash = identity_of(schema, text);
    schema->fingerprint = schema->normalized_fingerprint = (struct uuid){ { 0 } };
    if (description == NULL) return;
    schema->fingerprint =
        identity_of(schema, slice_of(description->fingerprint, SCHEMA_FINGERPRINT_BYTES));
    schema->normalized_fingerprint =
        identity_of(schema,
                    slice_of(description->normalized_fingerprint, SCHEMA_FINGERPRINT_BYTES));
}

/* A GUID that follows from the content means the same in every cluster, and after any recovery. */
void schema_pack(struct stored_schema *schema, struct slice text, struct arena *a)
{
    schema->packed_text = schemas_pack_text(a, text);
    if (uuid_is_zero(schema->guid))
        schema->guid = uuid_is_zero(schema->fingerprint) ? schema->text_hash : schema->fingerprint;
}
