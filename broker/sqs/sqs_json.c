#include "broker/sqs/sqs_json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/gateway/exchange.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/assert.h"
#include "common/base/decimal.h"
#include "common/base/json_scan.h"

/* Bounds the work of matching a request's names with a message's attributes. */
enum { NAMES_MAX = 256 };

/* Deeper than any request. Each level reads its text again. */
enum { DEPTH_MAX = 8 };

/* Half of a surrogate pair becomes U+FFFE, which no message may contain either. jansson would fail a whole
 * batch for it, and now only its entry fails. */
static struct slice unquote(struct slice string, uint8_t *out)
{
    struct slice text = slice_of(string.at + 1, string.n - 2);
    if (!slice_contains(text, '\\')) return text;
    text = json_scan_unescape(text, out);
    for (uint8_t *at = out; (at = memchr(at, 0xed, text.n - (size_t)(at - out))) != NULL; at++)
        if (at[1] >= 0xa0) memcpy(at, (uint8_t[]){ 0xef, 0xbf, 0xbe }, 3);
    return text;
}

/* Builds the tree of valid JSON, because jansson's parser makes several calls for each byte of a message.
 * `scratch` has the size of the text. Returns NULL for what jansson refuses. */
static json_t *tree_of(struct slice text, uint8_t *scratch)
{
    if (text.at[0] == '"') {
        text = unquote(text, scratch);
        return json_stringn_nocheck((const char *)text.at, text.n);
    }
    if (text.at[0] != '{' && text.at[0] != '[') {
        int64_t whole = slice_decimal(text, INT64_MAX);
        return whole >= 0 ? json_integer(whole)
                          : json_loadb((const char *)text.at, text.n, JSON_DECODE_ANY, NULL);
    }
    json_t *parent = text.at[0] == '{' ? json_object() : json_array();
    bool ok = true;
    for (struct slice part; ok && !slice_is_null(part = json_scan_next(&text));) {
        if (json_is_array(parent)) {
            ok = json_array_append_new(parent, tree_of(part, scratch)) == 0;
            continue;
        }
        json_t *value = tree_of(json_scan_next(&text), scratch);
        struct slice name = unquote(part, scratch);
        ok = json_object_setn_new_nocheck(parent, (const char *)name.at, name.n, value) == 0 &&
             !slice_contains(name, '\0');
    }
    if (!ok) json_decref(parent);
    return ok ? parent : NULL;
}

json_t *sqs_json_parse(struct slice body, struct sqs_error *e)
{
    json_error_t why;
    if (body.n == 0) return json_object();
    /* A request has few values, and jansson needs seconds for a tree of a million. */
    if (body.n > KIB(64) && exchange_json_bytes(body) > 5 * LIMIT_HTTP_API_BODY_BYTES) {
        sqs_fail(e, SQS_MALFORMED, "The body has far more JSON values than any request needs.");
        return NULL;
    }
    uint8_t *scratch = malloc(body.n);
    ASSERT(scratch != NULL);
    struct slice text = slice_trim(body);
    bool is_ordinary =
        json_scan(body, &(struct json_scan){ .depth_max = DEPTH_MAX }) == JSON_VALID &&
        text.at[0] == '{';
    json_t *in = is_ordinary ? tree_of(text, scratch) : NULL;
    free(scratch);
    /* jansson words the error. */
    if (in == NULL) in = json_loadb((const char *)body.at, body.n, JSON_ALLOW_NUL, &why);
    if (json_is_object(in)) return in;
    sqs_fail(e, SQS_MALFORMED, "The body is not a valid JSON request: %s.",
             in != NULL ? "it is an array" : why.text);
    json_decref(in);
    return NULL;
}

struct slice sqs_json_slice(const json_t *value)
{
    return slice_of(json_string_value(value), json_string_length(value));
}

bool sqs_json_get(const json_t *in, const char *name, json_type type, json_t **out,
                  struct sqs_error *e)
{
    static const char *const type_names[] = { [JSON_OBJECT] = "an object",
                                              [JSON_ARRAY] = "an array",
                                              [JSON_STRING] = "a string",
                                              [JSON_INTEGER] = "a whole number" };
    json_t *value = json_object_get(in, name);
    *out = NULL;
    if (value == NULL || json_is_null(value)) return true;
    if (json_typeof(value) != type)
        return sqs_fail(e, SQS_MALFORMED, "The parameter %s must be %s.", name, type_names[type]);
    *out = value;
    return true;
}

bool sqs_json_text(const json_t *in, const char *name, struct slice *out, struct sqs_error *e)
{
    json_t *value;
    bool is_valid = sqs_json_get(in, name, JSON_STRING, &value, e);
    *out = sqs_json_slice(value);
    return is_valid;
}

bool sqs_json_names(const json_t *in, const char *name, json_t **out, struct sqs_error *e)
{
    if (!sqs_json_get(in, name, JSON_ARRAY, out, e)) return false;
    for (size_t i = 0; i < json_array_size(*out); i++)
        if (i == NAMES_MAX || slice_is_null(sqs_json_slice(json_array_get(*out, i))))
            return sqs_fail(e, SQS_MALFORMED,
                            "The parameter %s must be an array of at most %d strings.", name,
                            NAMES_MAX);
    return true;
}

bool sqs_json_fail_missing(struct sqs_error *e, const char *name)
{
    return sqs_fail(e, SQS_MISSING_PARAMETER, "The request must contain the parameter %s.", name);
}

bool sqs_json_required_text(const json_t *in, const char *name, struct slice *out,
                            struct sqs_error *e)
{
    return sqs_json_text(in, name, out, e) && (out->n > 0 || sqs_json_fail_missing(e, name));
}

static bool fail_range(struct sqs_error *e, const char *name, int64_t value, const char *range,
                       int64_t max)
{
    return sqs_fail(e, SQS_INVALID_PARAMETER,
                    "Value %" PRId64 " for parameter %s is invalid. Reason: Must be %s %" PRId64
                    ", if provided.",
                    value, name, range, max);
}

bool sqs_json_count(const json_t *in, const char *name, int64_t max, int64_t *value,
                    struct sqs_error *e)
{
    json_t *given;
    if (!sqs_json_get(in, name, JSON_INTEGER, &given, e)) return false;
    if (given == NULL) return true;
    *value = json_integer_value(given);
    return (*value >= 1 && *value <= max) || fail_range(e, name, *value, "between 1 and", max);
}

bool sqs_json_duration(const json_t *in, const char *name, int64_t max_s, int64_t *value_ms,
                       struct sqs_error *e)
{
    json_t *given;
    if (!sqs_json_get(in, name, JSON_INTEGER, &given, e)) return false;
    if (given == NULL) return true;
    int64_t seconds = json_integer_value(given);
    if (seconds < 0 || seconds > max_s) return fail_range(e, name, seconds, ">= 0 and <=", max_s);
    *value_ms = 1000 * seconds;
    return true;
}

bool sqs_json_names_have(const json_t *names, const char *name)
{
    for (size_t i = 0; i < json_array_size(names); i++)
        if (slice_equal_text(sqs_json_slice(json_array_get(names, i)), name)) return true;
    return false;
}

void sqs_json_set_text(json_t *out, const char *name, struct slice text)
{
    if (!slice_is_null(text))
        json_object_set_new(out, name, json_stringn_nocheck((const char *)text.at, text.n));
}

void sqs_json_set_number(json_t *out, const char *name, int64_t number)
{
    json_object_set_new(out, name, json_sprintf("%" PRId64, number));
}

void sqs_json_set_unless_empty(json_t *out, const char *name, json_t *take_value)
{
    if (json_array_size(take_value) + json_object_size(take_value) > 0)
        json_object_set(out, name, take_value);
    json_decref(take_value);
}

bool sqs_json_texts_equal(const char *a, const char *b)
{
    if (a == NULL || b == NULL) return a == b;
    if (strcmp(a, b) == 0) return true;
    json_t *x = json_loads(a, 0, NULL), *y = json_loads(b, 0, NULL);
    bool is_equal = json_equal(x, y);
    json_decref(x);
    json_decref(y);
    return is_equal;
}
