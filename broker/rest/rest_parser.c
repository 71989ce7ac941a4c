/* Reads the body of POST /topics/T. An unknown member is an error, because a misspelled "value" would
 * otherwise write a tombstone. */
#include "broker/rest/record_json.h"

#include <openssl/evp.h>

#include "broker/rest/json_source.h"
#include "broker/rest/routes.h"
#include "common/base/assert.h"

struct parser {
    struct exchange *exchange;
    enum field_encoding usual;
    uint32_t index;
};

static const struct field {
    const char *name, *encoding;
} key_field = { "key", "key_encoding" }, value_field = { "value", "value_encoding" };

static const char *const header_members[] = { "key", "key_encoding", "value", "value_encoding",
                                              NULL };
static const char *const record_members[] = { "key",     "key_encoding", "value", "value_encoding",
                                              "headers", "partition",    NULL };

static bool fail(const struct parser *p, const char *member, const char *problem)
{
    return route_fail(p->exchange, ROUTE_INVALID_RECORD, "records[%u]: '%s' %s.", p->index, member,
                      problem);
}

/* The limit of a body is far below that of the arena. */
static void *allocate(struct exchange *x, size_t size_bytes)
{
    void *memory = arena_alloc(&x->arena, size_bytes);
    ASSERT(memory != NULL);
    return memory;
}

static bool is_absent(const json_t *value)
{
    return value == NULL || json_is_null(value);
}

static struct slice string_of(const json_t *value)
{
    return slice_of(json_string_value(value), json_string_length(value));
}

/* `text` is followed by a NUL. OpenSSL alone would accept padding in the middle. */
static struct slice from_base64(struct exchange *x, struct slice text)
{
    const char *at = (const char *)text.at;
    size_t digits = strspn(at, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/");
    size_t padding = strspn(at + digits, "=");
    if (digits + padding != text.n || text.n % 4 != 0 || padding > 2) return SLICE_NULL;
    uint8_t *bytes = allocate(x, text.n / 4 * 3);
    if (EVP_DecodeBlock(bytes, text.at, (int)text.n) < 0) return SLICE_NULL;
    return slice_of(bytes, text.n / 4 * 3 - padding);
}

static bool decode(const struct parser *p, const char *name, struct json_source source,
                   enum field_encoding encoding, struct slice *out)
{
    *out = is_absent(source.value) ? SLICE_NULL : source.text;
    if (is_absent(source.value) || encoding == FIELD_JSON) return true;
    if (!json_is_string(source.value)) return fail(p, name, "must be a string or null");
    *out = encoding == FIELD_TEXT ? arena_slice(&p->exchange->arena, string_of(source.value))
                                  : from_base64(p->exchange, string_of(source.value));
    return !slice_is_null(*out) || fail(p, name, "is not padded base64");
}

static bool parse_field(const struct parser *p, struct json_source object,
                        const struct field *field, enum field_encoding usual, struct slice *out)
{
    const json_t *named = json_object_get(object.value, field->encoding);
    for (enum field_encoding e = FIELD_JSON; e < FIELD_ENCODINGS; e++)
        if (is_absent(named) ? e == usual
                             : slice_equal_text(string_of(named), field_encoding_name(e)))
            return decode(p, field->name, json_source_member(object, field->name), e, out);
    return fail(p, field->encoding, "must be json, text or base64");
}

static bool check_members(const struct parser *p, json_t *object, const char *const *known)
{
    for (void *it = json_object_iter(object); it != NULL; it = json_object_iter_next(object, it)) {
        const char *const *name = known;
        while (*name != NULL && strcmp(*name, json_object_iter_key(it)) != 0) name++;
        if (*name == NULL)
            return fail(p, json_object_iter_key(it),
                        "is unknown; a record has a key, a value, headers and a partition");
    }
    return true;
}

static bool parse_header_array(const struct parser *p, struct json_source headers, struct writer *w)
{
    for (size_t i = 0; i < json_array_size(headers.value); i++) {
        struct json_source item = { json_array_get(headers.value, i),
                                    json_source_next(&headers.text) };
        struct record_header h = { 0 };
        if (!check_members(p, item.value, header_members) ||
            !parse_field(p, item, &key_field, FIELD_TEXT, &h.key) ||
            !parse_field(p, item, &value_field, field_encoding_of_headers(p->usual), &h.value))
            return false;
        if (slice_is_null(h.key)) return fail(p, "headers", "has an element without a key");
        record_header_encode(w, h.key, h.value);
    }
    return true;
}

static bool parse_header_object(const struct parser *p, json_t *headers, struct writer *w)
{
    if (!json_is_object(headers)) return fail(p, "headers", "must be an array or an object");
    for (void *it = json_object_iter(headers); it != NULL;
         it = json_object_iter_next(headers, it)) {
        const char *key = json_object_iter_key(it);
        struct json_source source = { .value = json_object_iter_value(it) };
        struct slice value;
        if (!decode(p, key, source, field_encoding_of_headers(p->usual), &value)) return false;
        record_header_encode(w, slice_of_text(key), value);
    }
    return true;
}

static bool parse_headers(const struct parser *p, struct json_source headers, struct record *out)
{
    if (is_absent(headers.value)) return true;
    struct writer w;
    writer_init(&w, NULL);
    bool is_valid = json_is_array(headers.value) ? parse_header_array(p, headers, &w)
                                                 : parse_header_object(p, headers.value, &w);
    struct buf *encoded = writer_finish_buf(&w);
    out->headers = arena_slice(&p->exchange->arena, buf_slice(encoded));
    out->headers_n = (uint32_t)(json_array_size(headers.value) + json_object_size(headers.value));
    buf_unref(encoded);
    return is_valid;
}

static bool parse_partition(const struct parser *p, const json_t *value, int32_t *out)
{
    double number = json_is_number(value) ? json_number_value(value) : -1;
    *out = number >= 0 && number <= INT32_MAX ? (int32_t)number : -1;
    return is_absent(value) || (*out >= 0 && *out == number) ||
           fail(p, "partition", "must be an integer from 0");
}

static bool parse_record(const struct parser *p, struct json_source item, struct posted_record *out)
{
    out->index = p->index;
    if (!check_members(p, item.value, record_members)) return false;
    if (json_object_get(item.value, "value") == NULL)
        return fail(p, "value", "is missing; a tombstone has the value null");
    return parse_field(p, item, &key_field, p->usual, &out->record.key) &&
           parse_field(p, item, &value_field, p->usual, &out->record.value) &&
           parse_headers(p, json_source_member(item, "headers"), &out->record) &&
           parse_partition(p, json_object_get(item.value, "partition"), &out->partition);
}

static bool parse_records(struct parser *p, struct json_source body, struct posted_record **out)
{
    struct json_source records = json_source_member(body, "records");
    size_t n = json_array_size(records.value);
    if (n == 0 || n > LIMIT_HTTP_API_RECORDS || json_object_size(body.value) != 1)
        return route_fail(p->exchange, ROUTE_INVALID_RECORD,
                          "The body must have only 'records', an array of 1 to %d objects such as "
                          "{\"key\":\"k\",\"value\":\"v\"}.",
                          LIMIT_HTTP_API_RECORDS);
    *out = allocate(p->exchange, n * sizeof **out);
    for (; p->index < n; p->index++) {
        struct json_source item = { json_array_get(records.value, p->index),
                                    json_source_next(&records.text) };
        if (!parse_record(p, item, &(*out)[p->index])) return false;
    }
    return true;
}

uint32_t record_json_parse(struct exchange *x, enum field_encoding usual,
                           struct posted_record **out)
{
    struct slice text = x->request.body;
    if (memchr(text.at, '\0', text.n) != NULL) { /* jansson overlooks one after a number */
        route_fail(x, ROUTE_BAD_REQUEST, "The body contains a NUL byte. It must be JSON in UTF-8.");
        return 0;
    }
    json_error_t error;
    json_t *body =
        json_loadb((const char *)text.at, text.n,
                   JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL | JSON_ALLOW_NUL, &error);
    if (body == NULL) {
        route_fail(x, ROUTE_BAD_REQUEST, "The body is not valid JSON: %s at byte %d.", error.text,
                   error.position);
        return 0;
    }
    struct parser p = { .exchange = x, .usual = usual };
    struct json_source source = { body, json_source_compact(text, allocate(x, text.n)) };
    bool is_valid = parse_records(&p, source, out);
    json_decref(body);
    return is_valid ? p.index : 0;
}
