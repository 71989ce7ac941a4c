#include "controller/cli/records/record_view.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/base64.h"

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
