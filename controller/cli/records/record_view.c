#include "controller/cli/records/record_view.h"

#include <stdlib.h>

#include "common/base/assert.h"

static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

char *base64_text(struct slice bytes)
{
    char *text = malloc((bytes.n + 2) / 3 * 4 + 1), *to = text;
    ASSERT(text != NULL);
    for (size_t i = 0; i < bytes.n; i += 3) {
        size_t n = bytes.n - i < 3 ? bytes.n - i : 3;
        uint32_t three = (uint32_t)bytes.at[i] << 16;
        if (n > 1) three |= (uint32_t)bytes.at[i + 1] << 8;
        if (n > 2) three |= bytes.at[i + 2];
        *to++ = letters[three >> 18];
        *to++ = letters[three >> 12 & 63];
        *to++ = n > 1 ? letters[three >> 6 & 63] : '=';
        *to++ = n > 2 ? letters[three & 63] : '=';
    }
    *to = '\0';
    return text;
}

bool base64_bytes(struct slice text, struct arena *a, struct slice *out)
{
    uint8_t *bytes = arena_alloc(a, text.n);
    uint32_t bits = 0;
    size_t n = 0;
    for (int i = 0; i < 2 && text.n > 0 && text.at[text.n - 1] == '='; i++) text.n--;
    if (bytes == NULL || text.n % 4 == 1) return false;
    for (size_t i = 0; i < text.n; i++) {
        const char *letter = memchr(letters, text.at[i], sizeof letters - 1);
        if (letter == NULL) return false;
        bits = (bits & 0xff) << 6 | (uint32_t)(letter - letters);
        if (i % 4 != 0) bytes[n++] = (uint8_t)(bits >> (6 - 2 * (i % 4)));
    }
    *out = slice_of(bytes, n);
    return true;
}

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
    char *encoded = base64_text(bytes);
    snprintf(base64_name, sizeof base64_name, "%s_base64", name);
    json_object_set_new(object, base64_name, json_string(encoded));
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
