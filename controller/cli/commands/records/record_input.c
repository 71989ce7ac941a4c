#include "controller/cli/commands/records/record_input.h"

#include <string.h>

#include "common/base/assert.h"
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

/* Reads `name` or `name_base64`; null if there is neither. */
static bool bytes_of(const json_t *object, const char *name, struct arena *a, struct slice *out,
                     struct err *err)
{
    char base64_name[16];
    snprintf(base64_name, sizeof base64_name, "%s_base64", name);
    const json_t *plain = json_object_get(object, name);
    const json_t *base64 = json_object_get(object, base64_name);
    *out = SLICE_NULL;
    if (base64 != NULL) {
        err_set(err, "\"%s\" must be a string in base64, and excludes \"%s\"", base64_name, name);
        return plain == NULL && json_is_string(base64) && base64_bytes(show_string(base64), a, out);
    }
    if (json_is_string(plain)) *out = arena_slice(a, show_string(plain));
    err_set(err, "\"%s\" must be a string or null", name);
    return plain == NULL || json_is_null(plain) || json_is_string(plain);
}

static bool headers_of(const struct record_input *in, const json_t *array, struct arena *a,
                       struct record *record, struct err *err)
{
    uint32_t own = (uint32_t)json_array_size(array);
    struct record_header *headers = arena_array(a, own + in->headers_n, sizeof *headers);
    bool is_valid = array == NULL || json_is_array(array);
    ASSERT(headers != NULL);
    for (uint32_t i = 0; is_valid && i < own; i++)
        is_valid = bytes_of(json_array_get(array, i), "key", a, &headers[i].key, NULL) &&
                   bytes_of(json_array_get(array, i), "value", a, &headers[i].value, NULL) &&
                   !slice_is_null(headers[i].key);
    if (!is_valid) {
        err_set(err, "\"headers\" must be an array of objects with the strings key and value");
        return false;
    }
    for (uint32_t i = 0; i < in->headers_n; i++) headers[own + i] = in->headers[i];
    record->headers_n = own + in->headers_n;
    record->headers = encode_headers(headers, record->headers_n, a);
    return true;
}

static bool is_added_by_decode(const char *key)
{
    static const char *const names[] = { "key_format",   "key_decoded",  "key_schema",
                                         "key_error",    "value_format", "value_decoded",
                                         "value_schema", "value_error",  "key_type",
                                         "value_type" };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (strcmp(names[i], key) == 0) return true;
    return false;
}

/* A misspelled key must not silently drop a part of the record. */
static bool check_keys(json_t *object, struct err *err)
{
    static const char *const known[] = {
        "key",          "key_base64", "value",     "value_base64", "headers",
        "timestamp_ms", "topic",      "partition", "offset",       NULL
    };
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value)
    {
        const char *const *name = known;
        while (*name != NULL && strcmp(*name, key) != 0) name++;
        if (*name != NULL) continue;
        err_set(err, "unknown key \"%s\"; %s", key,
                is_added_by_decode(key)
                    ? "omit --decode from the consume command that wrote this line"
                    : "to send JSON lines as values, omit --input json");
        return false;
    }
    err_set(err, "expected an object with \"value\" or \"value_base64\"");
    return json_object_get(object, "value") != NULL ||
           json_object_get(object, "value_base64") != NULL;
}

static bool timestamp_of(const json_t *timestamp, struct record *record, struct err *err)
{
    if (timestamp == NULL) return true;
    record->timestamp_ms = json_integer_value(timestamp);
    err_set(err, "\"timestamp_ms\" must be a whole number of milliseconds since 1970");
    return json_is_integer(timestamp) && record->timestamp_ms >= -1; /* -1: none */
}

static void partition_of(const struct record_input *in, const json_t *object, int32_t *partition)
{
    const char *topic = json_string_value(json_object_get(object, "topic"));
    const json_t *number = json_object_get(object, "partition");
    json_int_t n = json_is_integer(number) ? json_integer_value(number) : -1;
    if (topic != NULL && strcmp(topic, in->topic) == 0 && n >= 0 && n <= INT32_MAX)
        *partition = (int32_t)n;
}

static bool parse_json(const struct record_input *in, struct slice line, struct arena *a,
                       struct record *record, int32_t *partition, struct err *err)
{
    json_error_t syntax;
    json_t *object =
        json_loadb((const char *)line.at, line.n, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &syntax);
    if (object == NULL) err_set(err, "expected one JSON object per line: %s", syntax.text);
    bool is_valid = object != NULL && check_keys(object, err) &&
                    bytes_of(object, "key", a, &record->key, err) &&
                    bytes_of(object, "value", a, &record->value, err) &&
                    timestamp_of(json_object_get(object, "timestamp_ms"), record, err) &&
                    headers_of(in, json_object_get(object, "headers"), a, record, err);
    if (is_valid) partition_of(in, object, partition);
    json_decref(object);
    return is_valid;
}

static bool is_blank(struct slice line)
{
    for (size_t i = 0; i < line.n; i++)
        if (line.at[i] != ' ' && line.at[i] != '\t' && line.at[i] != '\r') return false;
    return true;
}

enum status record_input_parse(const struct record_input *in, struct slice line, struct arena *a,
                               struct record *record, int32_t *partition, struct err *err)
{
    if (in->is_json && is_blank(line)) return STATUS_NOT_FOUND;
    if (in->is_json)
        return parse_json(in, line, a, record, partition, err) ? STATUS_OK : STATUS_INVALID;
    record->headers_n = in->headers_n;
    record->headers = encode_headers(in->headers, in->headers_n, a);
    if (in->format.parts != NULL) {
        if (record_format_scan(&in->format, line, record, partition, err)) return STATUS_OK;
        return is_blank(line) ? STATUS_NOT_FOUND : STATUS_INVALID;
    }
    line_split(line, in->separator, &record->key, &record->value);
    return STATUS_OK;
}
