#include "broker/sqs/sqs_printer.h"

#include <stdint.h>
#include <string.h>

#include "broker/sqs/sqs_text.h"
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

/* ---- JSON ---- */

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

/* ---- XML ---- */

/* A list or a map has no element of its own, but one for each item. */
/* clang-format off */
static const struct flattened {
    const char *member, *item;
    const char *key; /* the element that names an item of a map */
} flattened[] = {
    { "Attributes",        "Attribute",             "Name" },
    { "Failed",            "BatchResultErrorEntry", NULL },
    { "MessageAttributes", "MessageAttribute",      "Name" },
    { "Messages",          "Message",               NULL },
    { "QueueUrls",         "QueueUrl",              NULL },
    { "Tags",              "Tag",                   "Key" },
    { "queueUrls",         "QueueUrl",              NULL },
};
/* clang-format on */

static const struct flattened *find_flattened(const char *member)
{
    for (size_t i = 0; i < sizeof flattened / sizeof *flattened; i++)
        if (strcmp(member, flattened[i].member) == 0) return &flattened[i];
    return NULL;
}

static void put_text(struct printer *p, const char *text)
{
    put(p, text, strlen(text));
}

static void put_tag(struct printer *p, const char *opening, const char *name)
{
    put_text(p, opening);
    put_text(p, name);
    put(p, ">", 1);
}

static const char *entity_of(uint8_t c)
{
    switch (c) {
    case '&': return "&amp;";
    case '<': return "&lt;";
    case '>': return "&gt;";
    case '\r': return "&#xD;"; /* a parser would turn it into a line feed */
    default: return NULL;
    }
}

/* Messages have only characters of XML. In any other text, U+FFFD replaces each byte that is not one. */
static void put_characters(struct printer *p, struct slice text)
{
    while (text.n > 0) {
        size_t valid = sqs_text_valid_bytes(text), start = 0;
        for (size_t i = 0; i < valid; i++) {
            const char *entity = entity_of(text.at[i]);
            if (entity == NULL) continue;
            put(p, (const char *)text.at + start, i - start);
            put_text(p, entity);
            start = i + 1;
        }
        put(p, (const char *)text.at + start, valid - start);
        if (valid == text.n) return;
        put_text(p, "\xef\xbf\xbd");
        text = slice_of(text.at + valid + 1, text.n - valid - 1);
    }
}

static void put_members(struct printer *p, const json_t *object, const char *entry);

static void put_element(struct printer *p, const char *name, const json_t *value, const char *entry)
{
    if (json_is_object(value) && json_object_size(value) == 0) {
        put_text(p, "<");
        put_tag(p, name, "/");
        return;
    }
    put_tag(p, "<", name);
    if (json_is_object(value))
        put_members(p, value, entry);
    else if (json_is_string(value))
        put_characters(p, slice_of(json_string_value(value), json_string_length(value)));
    else
        put_value(p, value);
    put_tag(p, "</", name);
}

static void put_map(struct printer *p, const struct flattened *f, const json_t *map)
{
    const char *key;
    const json_t *value;
    json_object_foreach((json_t *)map, key, value)
    {
        put_tag(p, "<", f->item);
        put_tag(p, "<", f->key);
        put_characters(p, slice_of_text(key));
        put_tag(p, "</", f->key);
        put_element(p, "Value", value, NULL);
        put_tag(p, "</", f->item);
    }
}

/* `entry` names the items of the lists that are not in the table. Only the keys of maps come from users. */
static void put_members(struct printer *p, const json_t *object, const char *entry)
{
    const char *name;
    const json_t *member;
    json_object_foreach((json_t *)object, name, member)
    {
        const struct flattened *f = find_flattened(name);
        if (json_is_array(member))
            for (size_t i = 0; i < json_array_size(member); i++)
                put_element(p, f != NULL ? f->item : entry, json_array_get(member, i), entry);
        else if (f != NULL && f->key != NULL)
            put_map(p, f, member);
        else
            put_element(p, name, member, entry);
    }
}

char *sqs_print_xml(const char *root, const char *operation, const json_t *object,
                    size_t *size_bytes)
{
    struct printer p = { 0 };
    char entry[64];
    snprintf(entry, sizeof entry, "%sResultEntry", operation);
    put_text(&p, "<?xml version=\"1.0\"?><");
    put_text(&p, root);
    put_text(&p, " xmlns=\"http://queue.amazonaws.com/doc/2012-11-05/\">");
    put_members(&p, object, entry);
    put_tag(&p, "</", root);
    *size_bytes = p.n;
    return p.text;
}
