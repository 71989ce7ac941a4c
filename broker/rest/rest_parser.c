/* Reads the body of POST /topics/T. An unknown member is an error, because a misspelled "value" would
 * otherwise write a tombstone. */
#include "broker/rest/record_json.h"

#include <stdlib.h>

#include "broker/rest/routes.h"
#include "common/base/assert.h"
#include "common/base/base64.h"
#include "common/base/json_scan.h"
#include "common/base/utf8.h"

struct parser {
    struct exchange *exchange;
    enum field_encoding usual;
    uint32_t index;
};

/* Each encoding follows its field. A header has only those before HEADERS. */
enum member { KEY, KEY_ENCODING, VALUE, VALUE_ENCODING, HEADERS, PARTITION, MEMBERS };

static const char *const member_names[MEMBERS] = { "key",     "key_encoding",
                                                   "value",   "value_encoding",
                                                   "headers", "partition" };

/* The source text of each member; null if it is missing. */
struct members {
    struct slice at[MEMBERS];
};

/* For a repeated name or half of a surrogate pair, which strict JSON parsers reject. */
static bool fail_syntax(const struct parser *p, const char *member, const char *problem)
{
    return route_fail(p->exchange, ROUTE_BAD_REQUEST, "records[%u]: '%s' %s.", p->index, member,
                      problem);
}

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

static bool begins_with(struct slice source, uint8_t c)
{
    return source.n > 0 && source.at[0] == c;
}

static bool is_absent(struct slice source)
{
    return source.n == 0 || begins_with(source, 'n');
}

/* Null if the source is no string, or has half of a surrogate pair, which UTF-8 cannot express. */
static struct slice string_of(const struct parser *p, struct slice source)
{
    if (!begins_with(source, '"')) return SLICE_NULL;
    struct slice text = slice_of(source.at + 1, source.n - 2);
    if (!slice_contains(text, '\\')) return text;
    text = json_scan_unescape(text, allocate(p->exchange, text.n));
    return utf8_valid_bytes(text) == text.n ? text : SLICE_NULL;
}

static struct slice from_base64(struct exchange *x, struct slice text)
{
    return text.n % 4 == 0 ? base64_decode(text, allocate(x, text.n / 4 * 3)) : SLICE_NULL;
}

static bool decode(const struct parser *p, const char *name, struct slice source,
                   enum field_encoding encoding, struct slice *out)
{
    *out = is_absent(source) ? SLICE_NULL : source;
    if (is_absent(source) || encoding == FIELD_JSON) return true;
    if (!begins_with(source, '"')) return fail(p, name, "must be a string or null");
    *out = string_of(p, source);
    if (slice_is_null(*out))
        return fail_syntax(p, name, "has half of a surrogate pair, which is no text");
    if (encoding == FIELD_BASE64) *out = from_base64(p->exchange, *out);
    return !slice_is_null(*out) || fail(p, name, "is not padded base64");
}

static bool parse_field(const struct parser *p, const struct members *m, enum member field,
                        enum field_encoding usual, struct slice *out)
{
    struct slice named = m->at[field + 1];
    for (enum field_encoding e = FIELD_JSON; e < FIELD_ENCODINGS; e++)
        if (is_absent(named) ? e == usual
                             : slice_equal_text(string_of(p, named), field_encoding_name(e)))
            return decode(p, member_names[field], m->at[field], e, out);
    return fail(p, member_names[field + 1], "must be json, text or base64");
}

/* For an error message: the name as it was written, without its quotes. */
enum { NAME_SIZE = 256 };
static const char *name_text(struct slice source, char out[NAME_SIZE])
{
    slice_to_text(slice_of(source.at + 1, source.n - 2), out, NAME_SIZE);
    return out;
}

/* Anything but an object has no members. */
static bool find_members(const struct parser *p, struct slice object, enum member end,
                         struct members *out)
{
    *out = (struct members){ 0 };
    if (!begins_with(object, '{')) return true;
    for (struct slice source; !slice_is_null(source = json_scan_next(&object));) {
        struct slice name = string_of(p, source);
        char text[NAME_SIZE];
        enum member m = KEY;
        while (m < end && !slice_equal_text(name, member_names[m])) m++;
        if (m == end)
            return fail(p, name_text(source, text),
                        "is unknown; a record has a key, a value, headers and a partition");
        if (out->at[m].n > 0) return fail_syntax(p, member_names[m], "is repeated");
        out->at[m] = json_scan_next(&object);
    }
    return true;
}

static bool parse_header_element(const struct parser *p, struct slice item, struct record_header *h)
{
    struct members m;
    if (!find_members(p, item, HEADERS, &m) || !parse_field(p, &m, KEY, FIELD_TEXT, &h->key) ||
        !parse_field(p, &m, VALUE, field_encoding_of_headers(p->usual), &h->value))
        return false;
    return !slice_is_null(h->key) || fail(p, "headers", "has an element without a key");
}

static bool parse_header_member(const struct parser *p, struct slice name, struct slice value,
                                struct record_header *h)
{
    char text[NAME_SIZE];
    return decode(p, name_text(name, text), name, FIELD_TEXT, &h->key) &&
           decode(p, text, value, field_encoding_of_headers(p->usual), &h->value);
}

static bool parse_headers(const struct parser *p, struct slice headers, struct record *out)
{
    bool is_array = begins_with(headers, '['), is_valid = true;
    if (is_absent(headers)) return true;
    if (!is_array && !begins_with(headers, '{'))
        return fail(p, "headers", "must be an array or an object");
    struct writer w;
    writer_init(&w, NULL);
    for (struct slice item; is_valid && !slice_is_null(item = json_scan_next(&headers));) {
        struct record_header h = { 0 };
        is_valid = is_array ? parse_header_element(p, item, &h)
                            : parse_header_member(p, item, json_scan_next(&headers), &h);
        if (is_valid) record_header_encode(&w, h.key, h.value);
        out->headers_n++;
    }
    struct buf *encoded = writer_finish_buf(&w);
    out->headers = arena_slice(&p->exchange->arena, buf_slice(encoded));
    buf_unref(encoded);
    return is_valid;
}

/* A comma or a brace follows the source. */
static bool parse_partition(const struct parser *p, struct slice source, int32_t *out)
{
    char *end = NULL;
    double number = is_absent(source) ? -1 : strtod((const char *)source.at, &end);
    *out = number >= 0 && number <= INT32_MAX ? (int32_t)number : -1;
    return is_absent(source) || (end != (const char *)source.at && *out >= 0 && *out == number) ||
           fail(p, "partition", "must be an integer from 0");
}

static bool parse_record(const struct parser *p, struct slice item, struct posted_record *out)
{
    struct members m;
    *out = (struct posted_record){ .index = p->index };
    if (!find_members(p, item, MEMBERS, &m)) return false;
    if (m.at[VALUE].n == 0) return fail(p, "value", "is missing; a tombstone has the value null");
    return parse_field(p, &m, KEY, p->usual, &out->record.key) &&
           parse_field(p, &m, VALUE, p->usual, &out->record.value) &&
           parse_headers(p, m.at[HEADERS], &out->record) &&
           parse_partition(p, m.at[PARTITION], &out->partition);
}

/* Null unless the body has only that array. */
static struct slice find_records(const struct parser *p, struct slice body)
{
    if (!begins_with(body, '{') ||
        !slice_equal_text(string_of(p, json_scan_next(&body)), "records"))
        return SLICE_NULL;
    struct slice records = json_scan_next(&body);
    return begins_with(records, '[') && body.n == 1 ? records : SLICE_NULL;
}

uint32_t record_json_parse(struct exchange *x, enum field_encoding usual,
                           struct posted_record **out)
{
    struct slice text = x->request.body;
    size_t n = 0;
    struct json_scan scan = { .depth_max = RECORD_JSON_DEPTH_MAX, .out = allocate(x, text.n) };
    enum json_verdict verdict = json_scan(text, &scan);
    const char *problem = verdict == JSON_TOO_DEEP    ? "it nests deeper than 2048 levels"
                          : verdict != JSON_TRUNCATED ? "an unexpected character"
                          : text.n > 0                ? "it ends too early"
                                                      : "it is empty";
    if (verdict != JSON_VALID)
        return route_fail(x, ROUTE_BAD_REQUEST,
                          "The body is not valid JSON in UTF-8: %s at byte %zu.", problem,
                          scan.position);
    struct parser p = { .exchange = x, .usual = usual };
    struct slice records = find_records(&p, scan.compact);
    for (struct slice rest = records; !slice_is_null(json_scan_next(&rest));) n++;
    if (n == 0 || n > LIMIT_HTTP_API_RECORDS)
        return route_fail(x, ROUTE_INVALID_RECORD,
                          "The body must have only 'records', an array of 1 to %d objects such as "
                          "{\"key\":\"k\",\"value\":\"v\"}.",
                          LIMIT_HTTP_API_RECORDS);
    *out = allocate(x, n * sizeof **out);
    for (; p.index < n; p.index++)
        if (!parse_record(&p, json_scan_next(&records), &(*out)[p.index])) return 0;
    return p.index;
}
