#include "controller/cli/commands/records/record_input.h"

#include <string.h>

#include "common/base/assert.h"
#include "common/base/base64.h"
#include "controller/cli/commands/records/record_commands.h"
#include "controller/cli/records/partitioner.h"
#include "controller/cli/records/record_view.h"

static struct slice encode_headers(const struct record_header *headers, uint32_t n, struct arena *a)
{
    struct writer w;
    if (n == 0) return SLICE_NULL;
    writer_init(&w, NULL);
    for (uint32_t i = 0; i < n; i++) record_header_encode(&w, headers[i].key, headers[i].value);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL); /* no larger than the line or the arguments that it came from */
    struct slice copy = arena_slice(a, buf_slice(encoded));
    buf_unref(encoded);
    return copy;
}

/* ---- options ---- */

void record_input_add_header(struct record_input *in, struct cli *cli, struct record_header header)
{
    struct record_header *headers = arena_array(&cli->arena, in->headers_n + 1, sizeof *headers);
    ASSERT(headers != NULL);
    for (uint32_t i = 0; i < in->headers_n; i++) headers[i] = in->headers[i];
    headers[in->headers_n++] = header;
    in->headers = headers;
}

int record_input_init(struct record_input *in, struct cli *cli)
{
    const char *format = record_format_option(cli), *text;
    struct err err;
    *in = (struct record_input){
        .topic = args_positional(cli->args, 0),
        .is_json = strcmp(args_text(cli->args, "input", "lines"), "json") == 0,
        .separator = record_key_separator(cli),
    };
    if (in->is_json + (format != NULL) + !slice_is_null(in->separator) > 1)
        return cli_fail(cli, CLI_USAGE, "give only one of --key, --format and --input json");
    if (format != NULL && !record_format_for_input(format, &cli->arena, &in->format, &err))
        return cli_fail(cli, CLI_USAGE, "invalid --format '%s': %s", format, err.text);
    for (size_t i = 0; (text = args_repeated(cli->args, "header", i)) != NULL; i++) {
        size_t n = strcspn(text, "=:");
        if (n == 0 || text[n] == '\0')
            return cli_fail(cli, CLI_USAGE, "invalid --header '%s': expected NAME=VALUE", text);
        record_input_add_header(in, cli,
                                (struct record_header){ slice_of(text, n),
                                                        slice_of_text(text + n + 1) });
    }
    return CLI_DONE;
}

/* ---- JSON ---- */

static const struct json_node *member_of(const struct json_node *object, const char *name,
                                         const char *suffix)
{
    for (const struct json_node *m = object->kind == JSON_NODE_OBJECT ? object->first : NULL;
         m != NULL; m = m->next) {
        struct slice rest = json_tree_name(m);
        if (slice_take_prefix(&rest, name) && slice_equal_text(rest, suffix)) return m;
    }
    return NULL;
}

static bool is_bytes(const struct json_node *node)
{
    return node == NULL || node->kind == JSON_NODE_NULL || node->kind == JSON_NODE_STRING;
}

/* Reads `name` or `name_base64`; null if there is neither. */
static bool bytes_of(const struct json_node *object, const char *name, struct arena *a,
                     struct slice *out, struct err *err)
{
    const struct json_node *plain = json_node_member(object, name);
    const struct json_node *base64 = member_of(object, name, "_base64");
    *out = json_tree_string(plain);
    if (base64 != NULL) {
        bool is_fit = plain == NULL && base64->kind == JSON_NODE_STRING;
        *out = is_fit ? base64_decode_in(a, json_tree_text(base64)) : SLICE_NULL;
        if (!slice_is_null(*out)) return true;
        err_set(err, "\"%s_base64\" must be a string in base64, and excludes \"%s\"", name, name);
        return false;
    }
    if (is_bytes(plain)) return plain == NULL || json_tree_check(plain, err);
    err_set(err, "\"%s\" must be a string or null", name);
    return false;
}

/* Reads the members that consume --decode adds to `name_decoded`. */
static bool description_of(const struct json_node *object, const char *name, struct arena *a,
                           struct input_part *out, struct err *err)
{
    const struct json_node *format = member_of(object, name, "_format");
    const struct json_node *schema = member_of(object, name, "_schema");
    if (schema != NULL && schema->kind != JSON_NODE_NULL) {
        out->schema = arena_text(a, json_tree_text(schema));
        out->format = FORMAT_REGISTRY;
    }
    if (format != NULL && !data_format_parse(arena_text(a, json_tree_text(format)), &out->format))
        return json_node_fail_expected(format, "the name of a format", err);
    if (!data_format_has_schema(out->format)) out->schema = NULL;
    if (out->format != FORMAT_AVRO) /* its JSON names the branch of a union */
        out->message = arena_text(a, json_tree_string(member_of(object, name, "_type")));
    return true;
}

static bool part_of(const struct json_node *object, enum record_part part, struct arena *a,
                    struct input_line *line, struct err *err)
{
    const char *name = record_part_name(part);
    const struct json_node *plain = json_node_member(object, name);
    struct input_part *out = &line->parts[part];
    out->decoded = member_of(object, name, "_decoded");
    out->is_undecodable = member_of(object, name, "_error") != NULL;
    if (out->decoded == NULL && !is_bytes(plain)) {
        out->decoded = plain;
        plain = NULL;
    }
    out->has_bytes = plain != NULL || member_of(object, name, "_base64") != NULL;
    if (out->has_bytes && !bytes_of(object, name, a, record_part_of(&line->record, part), err))
        return false;
    /* A tool such as jq creates the member when it assigns a field of it in every line. */
    bool is_null = plain != NULL && plain->kind == JSON_NODE_NULL;
    if (out->decoded != NULL && (is_null || out->is_undecodable)) {
        err_set(
            err,
            "the line has \"%s_decoded\", although its %s %s; remove either that member or \"%s%s\"",
            name, name, is_null ? "is null" : "could not be decoded", name,
            is_null ? "" : "_error");
        return false;
    }
    if (out->decoded != NULL) return description_of(object, name, a, out, err);
    if (out->has_bytes) return true;
    if (member_of(object, name, "_format") != NULL || out->is_undecodable) {
        err_set(
            err,
            "the line describes a %s, but has neither its bytes nor \"%s_decoded\"; keep one of them, or omit --decode from the consume command",
            name, name);
        return false;
    }
    if (part == RECORD_KEY) return true;
    err_set(err, "expected an object with \"value\", \"value_base64\" or \"value_decoded\"");
    return false;
}

static bool headers_of(const struct record_input *in, const struct json_node *array,
                       struct arena *a, struct record *record, struct err *err)
{
    uint32_t own = array != NULL ? array->children_n : 0;
    struct record_header *headers = arena_array(a, own + in->headers_n, sizeof *headers);
    bool is_valid =
        array == NULL || (array->kind == JSON_NODE_ARRAY && json_tree_check(array, NULL));
    ASSERT(headers != NULL);
    for (const struct json_node *h = own > 0 ? array->first : NULL; is_valid && h != NULL;
         h = h->next)
        is_valid = bytes_of(h, "key", a, &headers[h->index].key, NULL) &&
                   bytes_of(h, "value", a, &headers[h->index].value, NULL) &&
                   !slice_is_null(headers[h->index].key);
    if (!is_valid) {
        err_set(err, "\"headers\" must be an array of objects with the strings key and value");
        return false;
    }
    for (uint32_t i = 0; i < in->headers_n; i++) headers[own + i] = in->headers[i];
    record->headers_n = own + in->headers_n;
    record->headers = encode_headers(headers, record->headers_n, a);
    return true;
}

/* A misspelled or repeated key must not silently drop a part of the record. */
static bool check_keys(const struct json_node *object, struct err *err)
{
    static const char *const known[] = { "key",           "key_base64",   "key_decoded",
                                         "key_format",    "key_schema",   "key_type",
                                         "key_error",     "value",        "value_base64",
                                         "value_decoded", "value_format", "value_schema",
                                         "value_type",    "value_error",  "headers",
                                         "timestamp_ms",  "topic",        "partition",
                                         "offset",        "transaction",  NULL };
    if (object->kind != JSON_NODE_OBJECT)
        return json_node_fail_expected(object, "one JSON object per line", err);
    for (const struct json_node *m = object->first; m != NULL; m = m->next) {
        const char *const *name = known;
        while (*name != NULL && !slice_equal_text(json_tree_name(m), *name)) name++;
        if (*name == NULL)
            return json_node_fail(
                object, err,
                "unknown key \"%.*s\"; to send JSON lines as values, omit --input json",
                (int)m->name_bytes, m->name);
        if (json_node_member(object, *name) != m) return json_node_fail(m, err, "it occurs twice");
    }
    return true;
}

static bool integer_of(const struct json_node *node, size_t width, int64_t *out)
{
    return node != NULL && node->kind == JSON_NODE_NUMBER &&
           json_node_signed(node, width, out, NULL);
}

static bool timestamp_of(const struct json_node *timestamp, struct record *record, struct err *err)
{
    if (timestamp == NULL) return true;
    if (integer_of(timestamp, 8, &record->timestamp_ms) &&
        record->timestamp_ms >= -1) /* -1: none */
        return true;
    err_set(err, "\"timestamp_ms\" must be a whole number of milliseconds since 1970");
    return false;
}

static void origin_of(const struct record_input *in, const struct json_node *object,
                      struct input_line *line)
{
    int64_t n;
    if (!slice_equal_text(json_tree_string(json_node_member(object, "topic")), in->topic)) return;
    if (integer_of(json_node_member(object, "partition"), 4, &n) && n >= 0)
        line->partition = (int32_t)n;
    if (integer_of(json_node_member(object, "offset"), 8, &n)) line->offset = n;
}

static bool parse_json(const struct record_input *in, struct slice line, struct arena *a,
                       struct input_line *out, struct err *err)
{
    const struct json_node *object = json_tree_parse(line, a, err);
    if (object == NULL) err_wrap(err, "expected one JSON object per line");
    bool is_valid = object != NULL && check_keys(object, err) &&
                    part_of(object, RECORD_KEY, a, out, err) &&
                    part_of(object, RECORD_VALUE, a, out, err) &&
                    timestamp_of(json_node_member(object, "timestamp_ms"), &out->record, err) &&
                    headers_of(in, json_node_member(object, "headers"), a, &out->record, err);
    if (is_valid) origin_of(in, object, out);
    return is_valid;
}

static bool is_blank(struct slice line)
{
    for (size_t i = 0; i < line.n; i++)
        if (line.at[i] != ' ' && line.at[i] != '\t' && line.at[i] != '\r') return false;
    return true;
}

enum status record_input_parse(const struct record_input *in, struct slice line, struct arena *a,
                               struct input_line *out, struct err *err)
{
    struct record *record = &out->record;
    if ((in->is_json || in->skips_blank_lines) && is_blank(line)) return STATUS_NOT_FOUND;
    if (in->is_json) return parse_json(in, line, a, out, err) ? STATUS_OK : STATUS_INVALID;
    record->headers_n = in->headers_n;
    record->headers = encode_headers(in->headers, in->headers_n, a);
    if (in->format.parts != NULL) {
        if (record_format_scan(&in->format, line, record, &out->partition, err)) return STATUS_OK;
        return is_blank(line) ? STATUS_NOT_FOUND : STATUS_INVALID;
    }
    line_split(line, in->separator, &record->key, &record->value);
    return STATUS_OK;
}
