#include "controller/registry/bundle.h"

#include "controller/decode/limits.h"

struct loader {
    struct store *store;
    struct arena *arena;
    struct err *err;
    struct slice names[SCHEMA_REFERENCES_MAX]; /* of the files that are loaded or being loaded */
    size_t names_n;
    struct bundle_file *files;
    size_t files_n, size_bytes;
};

/* If two references have one name, the first counts, as in Confluent's registry and its clients. */
static bool is_known(const struct loader *l, struct slice name)
{
    for (size_t i = 0; i < l->names_n; i++)
        if (slice_equal(l->names[i], name)) return true;
    return false;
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
        if (is_known(l, r->name)) continue;
        enum status s = find(l, r, schema->type, &target);
        if (s != STATUS_OK) return s;
        struct bundle_file file = { arena_slice(l->arena, r->name),
                                    schemas_text(l->arena, &target) };
        l->size_bytes += file.text.n;
        if (l->names_n == SCHEMA_REFERENCES_MAX || l->size_bytes > SCHEMA_BYTES_MAX) {
            err_set(l->err,
                    "with its direct and indirect references, it exceeds %d MiB or %d references",
                    SCHEMA_BYTES_MAX >> 20, SCHEMA_REFERENCES_MAX);
            return STATUS_TOO_BIG;
        }
        l->names[l->names_n++] = file.name;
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

static bool agrees_with(const struct schema_bundle *bundle, const struct bundle_file *file)
{
    for (size_t i = 0; i < bundle->references_n; i++)
        if (slice_equal(bundle->references[i].name, file->name))
            return slice_equal(bundle->references[i].text, file->text);
    return true;
}

bool bundle_resolves_alike(struct store *s, const struct stored_schema *one,
                           const struct stored_schema *other)
{
    struct arena scratch;
    struct schema_bundle left, right;
    struct err ignored;
    arena_init(&scratch, SIZE_MAX);
    bool is_alike =
        bundle_load(s, &scratch, one, slice_of_text(""), &left, &ignored) == STATUS_OK &&
        bundle_load(s, &scratch, other, slice_of_text(""), &right, &ignored) == STATUS_OK;
    for (size_t i = 0; is_alike && i < left.references_n; i++)
        is_alike = agrees_with(&right, &left.references[i]);
    arena_close(&scratch);
    return is_alike;
}
