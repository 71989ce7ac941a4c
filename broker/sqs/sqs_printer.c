#include "broker/sqs/sqs_printer.h"

#include <stdint.h>
#include <string.h>

#include "common/base/assert.h"

struct printer {
    char *text;
    size_t n, capacity;
};

static void put(struct printer *p, const char *bytes, size_t n)
{
    if (p->n + n >= p->capacity) {
        p->capacity = 512 + (p->n + n) * 3 / 2;
        char *larger = realloc(p->text, p->capacity);
        ASSERT(larger != NULL);
        p->text = larger;
    }
    memcpy(p->text + p->n, bytes, n);
    p->n += n;
    p->text[p->n] = '\0';
}

static void put_escape(struct printer *p, char c)
{
    static const char named[] = "\"\\\b\f\n\r\t", names[] = "\"\\bfnrt";
    const char *found = memchr(named, c, sizeof named - 1);
    char escape[sizeof "\\u0000"] = "\\";
    if (found != NULL)
        escape[1] = names[found - named];
    else
        snprintf(escape, sizeof escape, "\\u%04X", (uint8_t)c);
    put(p, escape, strlen(escape));
}

static void put_string(struct printer *p, const char *text, size_t n)
{
    size_t start = 0;
    put(p, "\"", 1);
    for (size_t i = 0; i < n; i++) {
        if ((uint8_t)text[i] >= ' ' && text[i] != '"' && text[i] != '\\') continue;
        put(p, text + start, i - start);
        put_escape(p, text[i]);
        start = i + 1;
    }
    put(p, text + start, n - start);
    put(p, "\"", 1);
}

static int put_dumped(const char *bytes, size_t n, void *printer)
{
    put(printer, bytes, n);
    return 0;
}

static void put_value(struct printer *p, const json_t *value);

static void put_object(struct printer *p, const json_t *object)
{
    const char *name;
    const json_t *member;
    size_t printed = 0;
    put(p, "{", 1);
    json_object_foreach((json_t *)object, name, member)
    {
        if (printed++ > 0) put(p, ",", 1);
        put_string(p, name, strlen(name));
        put(p, ":", 1);
        put_value(p, member);
    }
    put(p, "}", 1);
}

static void put_array(struct printer *p, const json_t *array)
{
    put(p, "[", 1);
    for (size_t i = 0; i < json_array_size(array); i++) {
        if (i > 0) put(p, ",", 1);
        put_value(p, json_array_get(array, i));
    }
    put(p, "]", 1);
}

/* The protocol fixes the depth of a response. */
static void put_value(struct printer *p, const json_t *value)
{
    switch (json_typeof(value)) {
    case JSON_OBJECT: put_object(p, value); break;
    case JSON_ARRAY: put_array(p, value); break;
    case JSON_STRING: put_string(p, json_string_value(value), json_string_length(value)); break;
    default: json_dump_callback(value, put_dumped, p, JSON_ENCODE_ANY);
    }
}

char *sqs_print(const json_t *value, size_t *size_bytes)
{
    struct printer p = { 0 };
    put_value(&p, value);
    *size_bytes = p.n;
    return p.text;
}
