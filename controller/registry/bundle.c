#include "controller/registry/bundle.h"

#include "controller/decode/limits.h"

struct loader {
    struct store *store;
    struct arena *arena;
    struct err *err;
    bool refuses_rivals;
    /* The references to the files that are loaded or being loaded. */
    const struct stored_reference *named[SCHEMA_REFERENCES_MAX];
    size_t named_n;
    struct bundle_file *files;
    size_t files_n, size_bytes;
};

/* If two references of a stored schema have one name, the first counts. */
static const struct stored_reference *first_with_name(const struct loader *l, struct slice name)
{
    for (size_t i = 0; i < l->named_n; i++)
        if (slice_equal(l->named[i]->name, name)) return l->named[i];
    return NULL;
}

static bool are_rivals(struct loader *l, const struct stored_reference *a,
                       const struct stored_reference *b)
{
    struct stored_version one, other;
    struct stored_schema schema;
    if ((a->version == b->version && slice_equal(a->subject, b->subject)) ||
        !schemas_version(l->store, a->subject, a->version, &one) ||
        !schemas_version(l->store, b->subject, b->version, &other) || one.id == other.id ||
        !schemas_get(l->store, l->arena, other.id, &schema) ||
        schemas_has_content(l->store, one.id, schema))
        return false;
    err_set(l->err,
            "the name '%.*s' leads to version %d of subject '%.*s' and to version %d of '%.*s', "
            "and clients would choose differently; refer to only one of them",
            (int)a->name.n, (const char *)a->name.at, a->version, (int)a->subject.n,
            (const char *)a->subject.at, b->version, (int)b->subject.n,
            (const char *)b->subject.at);
    return true;
}

static enum status find(struct loader *l, const struct stored_reference *r, enum schema_type type,
                        struct stored_schema *out)
{
    struct stored_version v;
    bool exists = schemas_version(l->store, r->subject, r->version, &v) &&
                  schemas_get(l->store, l->arena, v.id, out);
    if (exists && out->type == type) return STATUS_OK;
    err_set(l->err, "it refers to version %d of subject '%.*s', which %s", r->version,
            (int)r->subject.n, (const char *)r->subject.at,
            exists ? "has another schema type" : "does not exist");
    return exists ? STATUS_INVALID : STATUS_NOT_FOUND;
}

/* NOLINTNEXTLINE(misc-no-recursion): each level takes one of SCHEMA_REFERENCES_MAX names */
static enum status load_references(struct loader *l, const struct stored_schema *schema)
{
    for (uint32_t i = 0; i < schema->references.n; i++) {
        const struct stored_reference *r = &schema->references.at[i];
        struct stored_schema target;
        const struct stored_reference *first = first_with_name(l, r->name);
        if (first != NULL && l->refuses_rivals && are_rivals(l, first, r)) return STATUS_CONFLICT;
        if (first != NULL) continue;
        enum status s = find(l, r, schema->type, &target);
        if (s != STATUS_OK) return s;
        struct bundle_file file = { arena_slice(l->arena, r->name),
                                    schemas_text(l->arena, &target) };
        l->size_bytes += file.text.n;
        if (l->named_n == SCHEMA_REFERENCES_MAX || l->size_bytes > SCHEMA_BYTES_MAX) {
            err_set(l->err,
                    "with its direct and indirect references, it exceeds %d MiB or %d references",
                    SCHEMA_BYTES_MAX >> 20, SCHEMA_REFERENCES_MAX);
            return STATUS_TOO_BIG;
        }
        l->named[l->named_n++] = r;
        s = load_references(l, &target);
        if (s != STATUS_OK) return s;
        l->files[l->files_n++] = file;
    }
    return STATUS_OK;
}

enum status bundle_load(struct store *s, struct arena *a, const struct stored_schema *schema,
                        struct slice text, struct schema_bundle *out, struct err *err)
{
    static const enum schema_language languages[] = {
        [SCHEMA_TYPE_AVRO] = SCHEMA_LANGUAGE_AVRO,
        [SCHEMA_TYPE_PROTOBUF] = SCHEMA_LANGUAGE_PROTOBUF,
        [SCHEMA_TYPE_JSON] = SCHEMA_LANGUAGE_JSON,
    };
    struct loader l = { .store = s, .arena = a, .err = err, .size_bytes = text.n };
    l.files = arena_array(a, SCHEMA_REFERENCES_MAX, sizeof *l.files);
    enum status status = load_references(&l, schema);
    *out = (struct schema_bundle){ .language = languages[schema->type],
                                   .text = arena_slice(a, text),
                                   .references = l.files,
                                   .references_n = l.files_n };
    return status;
}

bool bundle_is_unambiguous(struct store *s, const struct stored_schema *schema, struct err *err)
{
    struct arena scratch;
    arena_init(&scratch, SIZE_MAX);
    struct loader l = { .store = s, .arena = &scratch, .err = err, .refuses_rivals = true };
    l.files = arena_array(&scratch, SCHEMA_REFERENCES_MAX, sizeof *l.files);
    enum status status = load_references(&l, schema);
    arena_close(&scratch);
    return status != STATUS_CONFLICT;
}
