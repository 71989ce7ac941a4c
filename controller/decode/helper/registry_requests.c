#include "controller/decode/helper/registry_requests.h"

#include <openssl/evp.h>

#include "common/base/assert.h"
#include "controller/decode/helper/avro_canonical.h"
#include "controller/decode/helper/avro_compare.h"
#include "controller/decode/helper/avro_resolved.h"
#include "controller/decode/helper/parsed_bundle.h"
#include "controller/decode/helper/schema_json.h"
#include "controller/decode/json_text.h"
#include "controller/decode/limits.h"
#include "controller/decode/scalar.h"
#include "proto/wire.h"

/* ---- describe ---- */

/* The canonical and the loose forms are only hashed. The others are in the order of the response. */
enum form {
    FORM_CANONICAL,
    FORM_TEXT,
    FORM_NORMALIZED,
    FORM_DESCRIPTOR,
    FORM_NORMALIZED_DESCRIPTOR,
    FORM_RESOLVED,
    FORM_LOOSE,            /* empty if it is the canonical form */
    FORM_LOOSE_NORMALIZED, /* empty if it is the normalized form */
    FORMS_N
};

static void print_sorted(json_t *take_json, struct printer *out)
{
    if (take_json != NULL) schema_json_print(take_json, MEMBERS_SORTED, out);
    json_decref(take_json);
}

static bool print_json_forms(struct slice text, const json_t *json,
                             enum member_order canonical_order, struct printer forms[FORMS_N],
                             struct err *err)
{
    if (!json_text_compact(text, &forms[FORM_TEXT], err)) return false;
    if (schema_json_is_exact(text)) {
        schema_json_print(json, canonical_order, &forms[FORM_CANONICAL]);
        schema_json_print(json, MEMBERS_SORTED, &forms[FORM_NORMALIZED]);
    } else { /* rounded numbers would give different schemas one id */
        print_raw(&forms[FORM_CANONICAL], printer_text(&forms[FORM_TEXT]));
        print_raw(&forms[FORM_NORMALIZED], printer_text(&forms[FORM_TEXT]));
        print_sorted(schema_json_parse_unrounded(text), &forms[FORM_LOOSE_NORMALIZED]);
    }
    return true;
}

/* A schema stays valid if it is too large for these forms. */
static void print_resolved_forms(const struct schema_bundle *schema, const struct avro_type *root,
                                 struct printer forms[FORMS_N])
{
    json_t *json = avro_resolved(root);
    printer_reset(&forms[FORM_RESOLVED], SCHEMA_BYTES_MAX);
    if (schema->references_n > 0)
        schema_json_print(json, MEMBERS_AS_WRITTEN, &forms[FORM_RESOLVED]);
    if (forms[FORM_RESOLVED].is_full) printer_reset(&forms[FORM_RESOLVED], SCHEMA_BYTES_MAX);
    if (schema_json_is_exact(printer_text(&forms[FORM_TEXT]))) {
        schema_json_print(json, MEMBERS_SORTED, &forms[FORM_LOOSE]);
        print_sorted(avro_resolved_normalized(root), &forms[FORM_LOOSE_NORMALIZED]);
    }
    json_decref(json);
}

static bool print_avro_forms(const struct schema_bundle *schema, const struct parsed_bundle *parsed,
                             struct printer forms[FORMS_N], struct err *err)
{
    json_t *json = avro_canonical(avro_schema_last_document(parsed->avro), parsed->avro_root, err);
    struct printer plain = schema_json_without_comments(schema->text);
    bool is_valid =
        json != NULL && print_json_forms(printer_text(&plain), json, MEMBERS_SORTED, forms, err);
    if (is_valid) print_resolved_forms(schema, parsed->avro_root, forms);
    printer_close(&plain);
    json_decref(json);
    return is_valid;
}

static void print_protobuf(struct printer *out, struct protobuf_shim *shim, enum protobuf_form form)
{
    print_raw(out, slice_of_text(protobuf_schema_print(shim, form)));
}

static bool print_protobuf_forms(struct schema_bundle schema, struct protobuf_shim *shim,
                                 struct printer forms[FORMS_N], struct err *err)
{
    struct parsed_bundle normalized;
    /* The parser goes on after an error in a token, such as an open comment, but protoc fails. */
    if (protobuf_shim_text(shim)[0] != '\0') {
        err_set(err, "%s", protobuf_shim_text(shim));
        return false;
    }
    if (protobuf_schema_came_as_descriptor(shim))
        print_protobuf(&forms[FORM_TEXT], shim, PROTOBUF_INDEXED);
    else
        print_raw(&forms[FORM_TEXT], schema.text);
    print_protobuf(&forms[FORM_CANONICAL], shim, PROTOBUF_CANONICAL);
    print_protobuf(&forms[FORM_NORMALIZED], shim, PROTOBUF_NORMALIZED);
    print_protobuf(&forms[FORM_DESCRIPTOR], shim, PROTOBUF_DESCRIPTOR);
    print_protobuf(&forms[FORM_LOOSE], shim, PROTOBUF_LOOSE);
    print_protobuf(&forms[FORM_LOOSE_NORMALIZED], shim, PROTOBUF_LOOSE_NORMALIZED);
    schema.text = printer_text(&forms[FORM_NORMALIZED]);
    bool is_valid = parsed_bundle_init(&normalized, &schema, err);
    if (is_valid)
        print_protobuf(&forms[FORM_NORMALIZED_DESCRIPTOR], normalized.protobuf,
                       PROTOBUF_DESCRIPTOR);
    else
        err_wrap(err, "it cannot be written as a .proto file");
    parsed_bundle_close(&normalized);
    return is_valid;
}

static bool print_forms(const struct schema_bundle *schema, const struct parsed_bundle *parsed,
                        struct printer forms[FORMS_N], struct err *err)
{
    if (parsed->avro != NULL) return print_avro_forms(schema, parsed, forms, err);
    if (parsed->protobuf != NULL)
        return print_protobuf_forms(*schema, parsed->protobuf, forms, err);
    return print_json_forms(schema->text, parsed->json.root, MEMBERS_AS_WRITTEN, forms, err);
}

static void print_fingerprint(struct printer *out, enum schema_language language, struct slice text)
{
    uint8_t digest[SCHEMA_FINGERPRINT_BYTES], prefix = (uint8_t)language;
    EVP_MD_CTX *hash = EVP_MD_CTX_new();
    bool is_hashed = hash != NULL && EVP_DigestInit_ex(hash, EVP_sha256(), NULL) &&
                     EVP_DigestUpdate(hash, &prefix, 1) &&
                     EVP_DigestUpdate(hash, text.at, text.n) &&
                     EVP_DigestFinal_ex(hash, digest, NULL);
    ASSERT(is_hashed);
    EVP_MD_CTX_free(hash);
    print_raw(out, slice_of(digest, sizeof digest));
}

static struct slice text_or(const struct printer *form, const struct printer *otherwise)
{
    return printer_text(form->is_full || printer_text(form).n == 0 ? otherwise : form);
}

static bool print_description(enum schema_language language, const struct printer forms[FORMS_N],
                              struct printer *out, struct err *err)
{
    bool is_full = forms[FORM_CANONICAL].is_full;
    print_fingerprint(out, language, printer_text(&forms[FORM_CANONICAL]));
    print_fingerprint(out, language, printer_text(&forms[FORM_NORMALIZED]));
    for (enum form form = FORM_TEXT; form < FORM_LOOSE; form++) {
        uint8_t size[4];
        scalar_store(printer_text(&forms[form]).n, size, sizeof size);
        print_raw(out, slice_of(size, sizeof size));
        print_raw(out, printer_text(&forms[form]));
        is_full |= forms[form].is_full;
    }
    print_fingerprint(out, language, text_or(&forms[FORM_LOOSE], &forms[FORM_CANONICAL]));
    print_fingerprint(out, language,
                      text_or(&forms[FORM_LOOSE_NORMALIZED], &forms[FORM_NORMALIZED]));
    is_full |= out->is_full;
    if (is_full) err_set(err, "it is too large when its names are written in full");
    return !is_full;
}

bool registry_request_describe(const struct schema_bundle *schema, struct printer *out,
                               struct err *err)
{
    struct printer forms[FORMS_N] = { 0 };
    struct parsed_bundle parsed;
    for (size_t i = 0; i < FORMS_N; i++) printer_reset(&forms[i], DECODE_TEXT_BYTES_MAX);
    bool is_valid = parsed_bundle_init(&parsed, schema, err) &&
                    print_forms(schema, &parsed, forms, err) &&
                    print_description(schema->language, forms, out, err);
    parsed_bundle_close(&parsed);
    for (size_t i = 0; i < FORMS_N; i++) printer_close(&forms[i]);
    return is_valid;
}

/* ---- compare ---- */

static void report_protobuf(void *context, const char *rule, const char *place,
                            const char *explanation)
{
    size_t mark = comparison_enter(context, "", place);
    comparison_fail(context, rule, "%s", explanation);
    comparison_leave(context, mark);
}

static void compare(struct comparison c, const struct parsed_bundle *reader,
                    const struct parsed_bundle *writer)
{
    bool holds = true;
    if (reader->avro != NULL)
        holds = avro_compare(&c, reader->avro_root, writer->avro_root);
    else if (reader->json.refs != NULL)
        holds = json_schema_compare(&c, reader->json, writer->json);
    else
        protobuf_schema_compare(reader->protobuf, writer->protobuf,
                                &(struct protobuf_reporter){ c.reader, c.writer, report_protobuf,
                                                             &c });
    ASSERT(holds || c.problems_n > 0); /* an empty response means compatible */
    comparison_close(&c);
}

static void compare_versions(const struct parsed_bundle *newer, const struct parsed_bundle *older,
                             enum schema_direction direction, struct printer *out)
{
    if (direction != SCHEMA_DIRECTION_FORWARD)
        compare((struct comparison){ .reader = "new", .writer = "old", .problems = out }, newer,
                older);
    if (direction != SCHEMA_DIRECTION_BACKWARD)
        compare((struct comparison){ .reader = "old", .writer = "new", .problems = out }, older,
                newer);
}

/* Some validators obey every keyword of a JSON Schema, and others only those of its draft. Returns
 * whether that makes a difference, and the schemas must be compared again. */
static bool apply_drafts(struct parsed_bundle *newer, struct parsed_bundle *older)
{
    if (newer->json.refs == NULL) return false;
    bool has_changed = json_schema_refs_apply_drafts(newer->json.refs);
    return json_schema_refs_apply_drafts(older->json.refs) || has_changed;
}

bool registry_request_compare(const struct schema_bundle *new_schema,
                              const struct schema_bundle *old_schema,
                              enum schema_direction direction, struct printer *out, struct err *err)
{
    static const char *const languages[] = { "Avro", "Protobuf", "JSON Schema" };
    struct comparison whole = { .problems = out };
    struct parsed_bundle newer, older = { 0 };
    if (!parsed_bundle_init(&newer, new_schema, err)) {
        parsed_bundle_close(&newer);
        return false;
    }
    if (new_schema->language != old_schema->language) {
        comparison_fail(&whole, "SCHEMA_TYPE_CHANGED",
                        "the old schema is %s, and the new one is %s",
                        languages[old_schema->language], languages[new_schema->language]);
    } else if (!parsed_bundle_init(&older, old_schema, err)) {
        comparison_fail(&whole, "OLD_SCHEMA_INVALID", "%s", err->text);
    } else {
        compare_versions(&newer, &older, direction, out);
        if (printer_text(out).n == 0 && apply_drafts(&newer, &older))
            compare_versions(&newer, &older, direction, out);
    }
    parsed_bundle_close(&newer);
    parsed_bundle_close(&older);
    return true;
}

/* ---- the protocol ---- */

static struct schema_bundle read_bundle(struct reader *r,
                                        struct bundle_file references[SCHEMA_REFERENCES_MAX])
{
    struct schema_bundle bundle = { .language = read_uint8(r), .references = references };
    bundle.references_n = read_uint8(r);
    ASSERT(bundle.language <= SCHEMA_LANGUAGE_JSON && bundle.references_n <= SCHEMA_REFERENCES_MAX);
    for (size_t i = 0; i < bundle.references_n; i++) {
        references[i].name = read_bytes(r, WIRE_CLASSIC);
        references[i].text = read_bytes(r, WIRE_CLASSIC);
    }
    bundle.text = read_bytes(r, WIRE_CLASSIC);
    ASSERT(reader_ok(r));
    return bundle;
}

bool registry_request_serve(enum helper_request request, struct slice body, struct printer *out,
                            struct err *err)
{
    struct bundle_file references[2][SCHEMA_REFERENCES_MAX];
    struct reader r = reader_of(body);
    struct schema_bundle schema = read_bundle(&r, references[0]);
    bool is_served;
    if (request == HELPER_DESCRIBE) {
        is_served = registry_request_describe(&schema, out, err);
    } else {
        struct schema_bundle old_schema = read_bundle(&r, references[1]);
        is_served = registry_request_compare(&schema, &old_schema, read_uint8(&r), out, err);
    }
    if (!is_served) comparison_clean_message(err->text);
    return is_served;
}
