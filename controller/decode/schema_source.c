#include "controller/decode/schema_source.h"

#include "common/base/assert.h"
#include "controller/decode/clock.h"
#include "controller/decode/limits.h"
#include "controller/decode/printer.h"

struct download {
    struct registry *registry;
    struct printer files;
    size_t size_bytes;
    json_t *seen; /* the names of the references so far, as keys; this also ends cycles */
    int64_t until_ms;
    struct err err;
};

struct schema_source schema_source_copy(const struct schema_source *from)
{
    struct schema_source copy = *from;
    copy.bytes = malloc(from->size_bytes + 1);
    ASSERT(copy.bytes != NULL);
    memcpy(copy.bytes, from->bytes, from->size_bytes);
    return copy;
}

struct schema_source schema_source_failure(enum status status, const char *reason)
{
    return schema_source_copy(&(struct schema_source){
        .status = status, .bytes = (uint8_t *)reason, .size_bytes = strlen(reason) + 1 });
}

static struct slice string_at(const json_t *object, const char *key)
{
    const json_t *string = json_object_get(object, key);
    return slice_of(json_string_value(string), json_string_length(string));
}

/* The prefix :.CONTEXT: of a subject. Empty if it has none. */
static struct slice context_of(struct slice subject)
{
    bool is_qualified = subject.n > 2 && memcmp(subject.at, ":.", 2) == 0;
    const uint8_t *colon = is_qualified ? memchr(subject.at + 2, ':', subject.n - 2) : NULL;
    return slice_of(subject.at, colon != NULL ? (size_t)(colon + 1 - subject.at) : 0);
}

static enum status add_schema(struct download *d, struct slice name, const json_t *schema,
                              struct slice context);

/* A subject without a context lies in that of the schema that refers to it. */
static enum status add_reference(struct download *d, const json_t *reference, struct slice context)
{
    struct slice name = string_at(reference, "name"), subject = string_at(reference, "subject");
    json_int_t version = json_integer_value(json_object_get(reference, "version"));
    if (slice_is_null(name) || slice_is_null(subject) || version < -1 || version > INT32_MAX) {
        err_set(&d->err, "a reference lacks a name, a subject or a valid version");
        return STATUS_INVALID;
    }
    if (json_object_getn(d->seen, (const char *)name.at, name.n) != NULL) return STATUS_OK;
    if (json_object_size(d->seen) == SCHEMA_REFERENCES_MAX) {
        err_set(&d->err, "it has more than %d references", SCHEMA_REFERENCES_MAX);
        return STATUS_INVALID;
    }
    if (monotonic_ms() > d->until_ms) {
        err_set(&d->err, "its references did not arrive within %d s",
                SCHEMA_DOWNLOAD_MS_MAX / 1000);
        return STATUS_UNREACHABLE;
    }
    json_object_setn_new(d->seen, (const char *)name.at, name.n, json_true());
    json_t *schema;
    struct printer qualified = { 0 };
    printer_reset(&qualified, SIZE_MAX);
    if (context_of(subject).n == 0) print_raw(&qualified, context);
    print_raw(&qualified, subject);
    enum status s = registry_get_version(d->registry, printer_text(&qualified), (int32_t)version,
                                         &schema, &d->err);
    if (s == STATUS_OK)
        s = add_schema(d, name, schema, context_of(printer_text(&qualified)));
    else
        err_wrap(&d->err, "reference %.200s, version %d", (const char *)subject.at, (int)version);
    printer_close(&qualified);
    json_decref(schema);
    return s;
}

static enum status add_schema(struct download *d, struct slice name, const json_t *schema,
                              struct slice context)
{
    const json_t *references = json_object_get(schema, "references");
    struct slice text = string_at(schema, "schema");
    enum status s = STATUS_OK;
    /* Counted before the references are followed, because each level holds its response. */
    d->size_bytes += name.n + text.n;
    if (d->size_bytes > SCHEMA_BYTES_MAX) {
        err_set(&d->err, "with its references it is larger than %d MiB", SCHEMA_BYTES_MAX >> 20);
        return STATUS_INVALID;
    }
    for (size_t i = 0; s == STATUS_OK && i < json_array_size(references); i++)
        s = add_reference(d, json_array_get(references, i), context);
    print_field(&d->files, name);
    print_field(&d->files, text);
    return s;
}

/* Older registries do not name the subject in their response, so the context takes another request. */
static enum status add_root(struct download *d, const char *id, const char *subject,
                            const json_t *schema)
{
    json_t *uses = NULL;
    struct slice qualified = string_at(schema, "subject");
    if (slice_is_null(qualified) && subject[0] != '\0' &&
        json_array_size(json_object_get(schema, "references")) > 0 &&
        registry_get_uses(d->registry, id, subject, &uses, &d->err) == STATUS_OK)
        qualified = string_at(json_array_get(uses, 0), "subject");
    enum status s = add_schema(d, SLICE_NULL, schema, context_of(qualified));
    json_decref(uses);
    return s;
}

static enum status read_type(const json_t *schema, enum data_format *out, struct err *err)
{
    struct slice type = string_at(schema, "schemaType");
    if (slice_is_null(type) || slice_equal_text(type, "AVRO")) {
        *out = FORMAT_AVRO;
    } else if (slice_equal_text(type, "PROTOBUF")) {
        *out = FORMAT_PROTOBUF;
    } else if (slice_equal_text(type, "JSON")) {
        *out = FORMAT_JSON_SCHEMA;
    } else {
        err_set(err, "its type %.40s is not supported", (const char *)type.at);
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

void schema_source_download(struct registry *r, const char *id, const char *subject,
                            enum schema_purpose purpose, struct schema_source *out)
{
    struct download d = { .registry = r,
                          .seen = json_object(),
                          .until_ms = monotonic_ms() + SCHEMA_DOWNLOAD_MS_MAX };
    enum data_format format = FORMAT_AUTO;
    json_t *schema;
    printer_reset(&d.files, SIZE_MAX);
    enum status s = registry_get_schema(r, id, subject, &schema, &d.err);
    if (s == STATUS_OK) s = read_type(schema, &format, &d.err);
    if (s == STATUS_OK && (format != FORMAT_JSON_SCHEMA || purpose == SCHEMA_FOR_ENCODING))
        s = add_root(&d, id, subject, schema);
    struct slice files = printer_text(&d.files);
    *out = s != STATUS_OK
               ? schema_source_failure(s, d.err.text)
               : schema_source_copy(&(struct schema_source){
                     .format = format, .bytes = (uint8_t *)files.at, .size_bytes = files.n });
    printer_close(&d.files);
    json_decref(schema);
    json_decref(d.seen);
}
