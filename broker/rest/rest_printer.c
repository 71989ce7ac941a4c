/* Writes the response of a read. A field that does not fit the usual encoding gets a later one, which
 * the response names, so that one odd record cannot stop a reader. */
#include "broker/rest/record_json.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/rest/routes.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/base64.h"
#include "common/base/json_escape.h"
#include "common/base/json_scan.h"
#include "common/base/utf8.h"

enum { TEXT_BYTES_MAX = MIB(4) }; /* escapes can make a text six times as long */

/* Returns room for n more bytes and a NUL, or NULL. */
static char *extend(struct rest_printer *p, size_t n)
{
    if (!p->has_failed && p->size_bytes + n >= p->capacity) {
        size_t capacity = p->size_bytes + n + p->capacity / 2 + KIB(1);
        p->has_failed = !exchange_reserve(p->exchange, capacity - p->capacity);
        if (p->has_failed) return NULL;
        ARRAY_RESIZE(p->text, capacity);
        p->capacity = capacity;
    }
    if (p->has_failed) return NULL;
    p->size_bytes += n;
    return p->text + p->size_bytes - n;
}

static void append(void *printer, const void *bytes, size_t n)
{
    char *room = extend(printer, n);
    if (room != NULL) memcpy(room, bytes, n);
}

static void print(struct rest_printer *p, const char *text)
{
    append(p, text, strlen(text));
}

/* The JSON value null is not printed as such, because it would look like a tombstone. */
static bool print_json(struct rest_printer *p, struct slice bytes)
{
    size_t first = 0;
    struct json_scan scan = { .depth_max = RECORD_JSON_DEPTH_MAX };
    if (json_scan(bytes, &scan) != JSON_VALID || scan.is_unportable) return false;
    while (bytes.at[first] <= ' ') first++;
    if (bytes.at[first] == 'n') return false;
    append(p, bytes.at, bytes.n);
    return true;
}

static bool print_text(struct rest_printer *p, struct slice bytes)
{
    if (bytes.n > TEXT_BYTES_MAX || utf8_valid_bytes(bytes) < bytes.n) return false;
    print(p, "\"");
    json_escape(bytes.at, bytes.n, JSON_ESCAPE_JANSSON, append, p);
    print(p, "\"");
    return true;
}

static void print_base64(struct rest_printer *p, struct slice bytes)
{
    print(p, "\"");
    char *room = extend(p, BASE64_SIZE(bytes.n) - 1);
    if (room != NULL) base64_encode(bytes, room);
    print(p, "\"");
}

static void print_field(struct rest_printer *p, const char *name, struct slice bytes,
                        enum field_encoding usual)
{
    print(p, "\"");
    print(p, name);
    print(p, slice_is_null(bytes) ? "\":null" : "\":");
    if (slice_is_null(bytes)) return;
    enum field_encoding used = usual;
    if (used == FIELD_JSON && !print_json(p, bytes)) used = FIELD_TEXT;
    if (used == FIELD_TEXT && !print_text(p, bytes)) used = FIELD_BASE64;
    if (used == FIELD_BASE64) print_base64(p, bytes);
    if (used == usual) return;
    char text[64];
    snprintf(text, sizeof text, ",\"%s_encoding\":\"%s\"", name, field_encoding_name(used));
    print(p, text);
}

static void print_headers(struct rest_printer *p, const struct record *record)
{
    struct reader headers = reader_of(record->headers);
    struct record_header header;
    for (uint32_t i = 0; !p->has_failed && record_header_next(&headers, &header); i++) {
        print(p, i == 0 ? ",\"headers\":[{" : ",{");
        print_field(p, "key", header.key, FIELD_TEXT);
        print(p, ",");
        print_field(p, "value", header.value, field_encoding_of_headers(p->usual));
        print(p, i + 1 == record->headers_n ? "}]" : "}");
    }
}

bool rest_printer_add(struct rest_printer *p, const struct record *record)
{
    char position[128];
    snprintf(position, sizeof position, ",\"partition\":%d,\"offset\":%lld,\"timestamp\":%lld,",
             p->partition, (long long)record->offset, (long long)record->timestamp_ms);
    print(p, p->records_n++ == 0 ? "[{" : ",\n{");
    print_field(p, "topic", p->topic, FIELD_TEXT);
    print(p, position);
    print_field(p, "key", record->key, p->usual);
    print(p, ",");
    print_field(p, "value", record->value, p->usual);
    print_headers(p, record);
    print(p, "}");
    return !p->has_failed;
}

bool rest_printer_respond(struct rest_printer *p)
{
    print(p, p->records_n == 0 ? "[]\n" : "]\n");
    if (p->has_failed) return false;
    exchange_respond(p->exchange, 200, p->usual == FIELD_JSON ? ROUTE_TYPE_JSON : ROUTE_TYPE_BINARY,
                     p->text, p->size_bytes);
    p->text = NULL;
    return true;
}

void rest_printer_close(struct rest_printer *p)
{
    free(p->text);
}
