#include "controller/cli/records/record_view.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/base64.h"
#include "common/base/json_escape.h"
#include "common/base/utf8.h"

/* Under `name` as a string, or under `name_base64`. */
static void put_bytes(json_t *object, const char *name, struct slice bytes)
{
    char base64_name[32];
    if (slice_is_null(bytes)) {
        json_object_set_new(object, name, json_null());
        return;
    }
    json_t *text = json_stringn((const char *)bytes.at, bytes.n);
    if (text != NULL) {
        json_object_set_new(object, name, text);
        return;
    }
    char *encoded = malloc(BASE64_SIZE(bytes.n));
    ASSERT(encoded != NULL);
    snprintf(base64_name, sizeof base64_name, "%s_base64", name);
    json_object_set_new(object, base64_name, json_string(base64_encode(bytes, encoded)));
    free(encoded);
}

json_t *record_tree(const char *topic, int32_t partition, const struct record *record)
{
    json_t *o = json_object(), *headers = json_array();
    struct reader r = reader_of(record->headers);
    struct record_header header;
    json_object_set_new(o, "topic", json_string(topic));
    json_object_set_new(o, "partition", json_integer(partition));
    json_object_set_new(o, "offset", json_integer(record->offset));
    json_object_set_new(o, "timestamp_ms", json_integer(record->timestamp_ms));
    put_bytes(o, "key", record->key);
    put_bytes(o, "value", record->value);
    while (record_header_next(&r, &header)) {
        json_t *one = json_object();
        put_bytes(one, "key", header.key);
        put_bytes(one, "value", header.value);
        json_array_append_new(headers, one);
    }
    json_object_set_new(o, "headers", headers);
    return o;
}

/* ---- the same as text ---- */

static void append(void *t, const void *bytes, size_t n)
{
    text_append(t, bytes, n);
}

/* Adds `before`, which ends with the opening quote, and the rest of the string. */
static void add_string(struct text *t, const char *before, struct slice utf8)
{
    text_put(t, before);
    json_escape(utf8.at, utf8.n, JSON_ESCAPE_JANSSON, append, t);
    text_put(t, "\"");
}

void record_json_string(struct text *t, struct slice text)
{
    if (utf8_valid_bytes(text) == text.n)
        add_string(t, "\"", text);
    else
        text_put(t, "null");
}

/* `name` ends before the closing quote of the member's name. */
static void add_bytes(struct text *t, const char *name, struct slice bytes)
{
    text_put(t, name);
    if (slice_is_null(bytes)) {
        text_put(t, "\":null");
    } else if (utf8_valid_bytes(bytes) == bytes.n) {
        add_string(t, "\":\"", bytes);
    } else {
        text_put(t, "_base64\":\"");
        ARRAY_GROW(t->at, t->capacity, t->n + BASE64_SIZE(bytes.n));
        t->n += strlen(base64_encode(bytes, t->at + t->n));
        text_put(t, "\"");
    }
}

void record_json_open(struct text *t, const char *topic, int32_t partition,
                      const struct record *record)
{
    struct reader r = reader_of(record->headers);
    struct record_header header;
    add_string(t, "{\"topic\":\"", slice_of_text(topic));
    text_add(t, ",\"partition\":%d,\"offset\":%" PRId64 ",\"timestamp_ms\":%" PRId64, partition,
             record->offset, record->timestamp_ms);
    add_bytes(t, ",\"key", record->key);
    add_bytes(t, ",\"value", record->value);
    text_put(t, ",\"headers\":[");
    for (const char *key = "{\"key"; record_header_next(&r, &header); key = ",{\"key") {
        add_bytes(t, key, header.key);
        add_bytes(t, ",\"value", header.value);
        text_put(t, "}");
    }
    text_put(t, "]");
}
