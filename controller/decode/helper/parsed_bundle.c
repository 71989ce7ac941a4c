#include "controller/decode/helper/parsed_bundle.h"

#include <ctype.h>

#include "common/base/utf8.h"
#include "controller/decode/helper/json_schema_syntax.h"
#include "controller/decode/helper/protobuf_builtins.h"
#include "controller/decode/limits.h"

#define ROOT_FILE "(schema)"

/* Confluent's serializers import these options without a reference. Decoding does not need them. */
static const char confluent_meta[] =
    "syntax = 'proto3'; package confluent; import 'google/protobuf/descriptor.proto';"
    "message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }"
    "extend google.protobuf.FileOptions { Meta file_meta = 1088; }"
    "extend google.protobuf.MessageOptions { Meta message_meta = 1088; }"
    "extend google.protobuf.FieldOptions { Meta field_meta = 1088; }"
    "extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }"
    "extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }";

static const char *builtin(const char *name)
{
    return strcmp(name, "confluent/meta.proto") == 0 ? confluent_meta : protobuf_builtin(name);
}

static bool is_blank(struct slice text)
{
    while (text.n > 0 && isspace(text.at[text.n - 1])) text.n--;
    return text.n == 0;
}

static bool add_file(struct parsed_bundle *p, const char *name, struct slice text, struct err *err)
{
    if (is_blank(text) || utf8_valid_bytes(text) < text.n ||
        memchr(text.at, '\0', text.n) != NULL) {
        err_set(err, "it is %s", is_blank(text) ? "empty" : "not text in UTF-8");
        return false;
    }
    if (p->avro != NULL) {
        p->avro_root = avro_schema_add(p->avro, text, err);
        return p->avro_root != NULL;
    }
    if (p->json.refs != NULL) {
        p->json.root = json_schema_refs_add(p->json.refs, name, text, err);
        return p->json.root != NULL;
    }
    if (protobuf_shim_add(p->protobuf, name, text.at, text.n)) return true;
    err_set(err, "%s", protobuf_shim_text(p->protobuf));
    return false;
}

static bool add_reference(struct parsed_bundle *p, const struct bundle_file *file, struct err *err)
{
    char name[2048];
    if (!slice_to_text(file->name, name, sizeof name) || strcmp(name, ROOT_FILE) == 0)
        err_set(err, "its name is reserved, or longer than %zu bytes", sizeof name - 1);
    else if (add_file(p, name, file->text, err))
        return true;
    err_wrap(err, "reference %.200s", name);
    return false;
}

bool parsed_bundle_init(struct parsed_bundle *out, const struct schema_bundle *bundle,
                        struct err *err)
{
    *out = (struct parsed_bundle){ 0 };
    switch (bundle->language) {
    case SCHEMA_LANGUAGE_AVRO: out->avro = avro_schema_new(); break;
    case SCHEMA_LANGUAGE_JSON: out->json.refs = json_schema_refs_new(); break;
    case SCHEMA_LANGUAGE_PROTOBUF:
        out->protobuf = protobuf_shim_new(builtin, DECODE_DEPTH_MAX);
        break;
    }
    for (size_t i = 0; i < bundle->references_n; i++)
        if (!add_reference(out, &bundle->references[i], err)) return false;
    if (out->protobuf != NULL) protobuf_schema_keep_options(out->protobuf);
    return add_file(out, ROOT_FILE, bundle->text, err) &&
           (out->json.refs == NULL ||
            json_schema_syntax_check(out->json.refs, out->json.root, err));
}

void parsed_bundle_close(struct parsed_bundle *p)
{
    if (p->avro != NULL) avro_schema_free(p->avro);
    if (p->protobuf != NULL) protobuf_shim_free(p->protobuf);
    if (p->json.refs != NULL) json_schema_refs_free(p->json.refs);
    *p = (struct parsed_bundle){ 0 };
}
