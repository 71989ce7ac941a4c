#include "proto/dump.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/array.h"
#include "common/base/assert.h"

void dump_init(struct dump *d)
{
    *d = (struct dump){ 0 };
}

void dump_close_text(struct dump *d)
{
    free(d->text);
    dump_init(d);
}

static void put(struct dump *d, const char *text, size_t n)
{
    ARRAY_GROW(d->text, d->capacity, d->n + n + 1);
    memcpy(d->text + d->n, text, n);
    d->n += n;
    d->text[d->n] = '\0';
}

static void put_text(struct dump *d, const char *text)
{
    put(d, text, strlen(text));
}

__attribute__((format(printf, 2, 3))) static void put_format(struct dump *d, const char *format,
                                                             ...)
{
    char text[64];
    va_list args;
    va_start(args, format);
    int n = vsnprintf(text, sizeof text, format, args);
    va_end(args);
    ASSERT(n >= 0 && (size_t)n < sizeof text);
    put(d, text, (size_t)n);
}

/* A space between two values; none after an opening bracket or a name. */
static void separate(struct dump *d)
{
    if (d->n > 0 && strchr("{[=", d->text[d->n - 1]) == NULL) put(d, " ", 1);
}

void dump_name(struct dump *d, const char *name)
{
    if (d->is_bare) return;
    separate(d);
    put_text(d, name);
    put(d, "=", 1);
}

void dump_open(struct dump *d, char bracket)
{
    separate(d);
    put(d, &bracket, 1);
}

void dump_close(struct dump *d, char bracket)
{
    put(d, &bracket, 1);
}

void dump_open_array(struct dump *d, bool is_null)
{
    if (is_null)
        dump_word(d, "null");
    else
        dump_open(d, '[');
}

void dump_close_array(struct dump *d, bool is_null)
{
    if (!is_null) dump_close(d, ']');
}

void dump_word(struct dump *d, const char *word)
{
    separate(d);
    put_text(d, word);
}

bool dump_hides_secret(struct dump *d)
{
    if (!d->shows_secrets) dump_word(d, "<secret>");
    return !d->shows_secrets;
}

void dump_bool(struct dump *d, bool value)
{
    dump_word(d, value ? "true" : "false");
}

void dump_int(struct dump *d, int64_t value)
{
    separate(d);
    put_format(d, "%" PRId64, value);
}

void dump_uint(struct dump *d, uint64_t value)
{
    separate(d);
    put_format(d, "%" PRIu64, value);
}

void dump_float64(struct dump *d, double value)
{
    separate(d);
    put_format(d, "%.17g", value);
}

void dump_uuid(struct dump *d, struct uuid value)
{
    char text[UUID_TEXT_SIZE];
    uuid_to_text(value, text);
    dump_word(d, text);
}

void dump_string(struct dump *d, struct slice value)
{
    if (slice_is_null(value)) {
        dump_word(d, "null");
        return;
    }
    separate(d);
    put(d, "\"", 1);
    for (size_t i = 0; i < value.n; i++) {
        uint8_t c = value.at[i];
        if (c >= ' ' && c <= '~' && c != '"' && c != '\\')
            put(d, (const char *)&c, 1);
        else
            put_format(d, "\\x%02x", c);
    }
    put(d, "\"", 1);
}

static void put_hex(struct dump *d, struct slice value)
{
    for (size_t i = 0; i < value.n; i++) put_format(d, "%02x", value.at[i]);
}

void dump_bytes(struct dump *d, struct slice value)
{
    dump_word(d, slice_is_null(value) ? "null" : "0x");
    put_hex(d, value);
}

void dump_records(struct dump *d, const struct records *value)
{
    separate(d);
    if (value->is_null)
        put_text(d, "null");
    else
        put_format(d, "%zu bytes", records_size_bytes(value));
}

/* A macro makes the list: one per element type. */
#define DUMP_ARRAY(name, dump_element)                                                             \
    void dump_##name##_array(struct dump *d, const struct name##_array *value, bool is_null)       \
    {                                                                                              \
        dump_open_array(d, is_null);                                                               \
        for (uint32_t i = 0; i < value->n; i++) dump_element(d, value->at[i]);                     \
        dump_close_array(d, is_null);                                                              \
    }

DUMP_ARRAY(int8, dump_int)
DUMP_ARRAY(int16, dump_int)
DUMP_ARRAY(int32, dump_int)
DUMP_ARRAY(int64, dump_int)
DUMP_ARRAY(uint64, dump_uint)
DUMP_ARRAY(uuid, dump_uuid)
DUMP_ARRAY(string, dump_string)
