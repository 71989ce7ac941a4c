#include "broker/sqs/sqs_printer.h"

#include <stdint.h>
#include <string.h>

#include "broker/sqs/sqs_text.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/json_escape.h"
#include "common/base/text.h"

/* ---- JSON ---- */

static void put(void *p, const void *bytes, size_t n)
{
    text_append(p, bytes, n);
}

static void put_string(struct text *p, const char *text, size_t n)
{
    text_append(p, "\"", 1);
    json_escape(text, n, JSON_ESCAPE_JANSSON, put, p);
    text_append(p, "\"", 1);
}

static int put_dumped(const char *bytes, size_t n, void *printer)
{
    text_append(printer, bytes, n);
    return 0;
}

static void put_value(struct text *p, const json_t *value);

static void put_object(struct text *p, const json_t *object)
{
    const char *name;
    const json_t *member;
    size_t printed = 0;
    text_append(p, "{", 1);
    json_object_foreach((json_t *)object, name, member)
    {
        if (printed++ > 0) text_append(p, ",", 1);
        put_string(p, name, strlen(name));
        text_append(p, ":", 1);
        put_value(p, member);
    }
    text_append(p, "}", 1);
}

static void put_array(struct text *p, const json_t *array)
{
    text_append(p, "[", 1);
    for (size_t i = 0; i < json_array_size(array); i++) {
        if (i > 0) text_append(p, ",", 1);
        put_value(p, json_array_get(array, i));
    }
    text_append(p, "]", 1);
}

/* The protocol fixes the depth of a response. */
static void put_value(struct text *p, const json_t *value)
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
    struct text p = { 0 };
    ARRAY_GROW(p.at, p.capacity, 512); /* most responses then need one allocation */
    put_value(&p, value);
    *size_bytes = p.n;
    return p.at;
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

static void put_tag(struct text *p, const char *opening, const char *name)
{
    text_put(p, opening);
    text_put(p, name);
    text_append(p, ">", 1);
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
static void put_characters(struct text *p, struct slice text)
{
    while (text.n > 0) {
        size_t valid = sqs_text_valid_bytes(text), start = 0;
        for (size_t i = 0; i < valid; i++) {
            const char *entity = entity_of(text.at[i]);
            if (entity == NULL) continue;
            text_append(p, (const char *)text.at + start, i - start);
            text_put(p, entity);
            start = i + 1;
        }
        text_append(p, (const char *)text.at + start, valid - start);
        if (valid == text.n) return;
        text_put(p, "\xef\xbf\xbd");
        text = slice_of(text.at + valid + 1, text.n - valid - 1);
    }
}

static void put_members(struct text *p, const json_t *object, const char *entry);

static void put_element(struct text *p, const char *name, const json_t *value, const char *entry)
{
    if (json_is_object(value) && json_object_size(value) == 0) {
        text_put(p, "<");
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

static void put_map(struct text *p, const struct flattened *f, const json_t *map)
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
static void put_members(struct text *p, const json_t *object, const char *entry)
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
    struct text p = { 0 };
    char entry[64];
    snprintf(entry, sizeof entry, "%sResultEntry", operation);
    text_put(&p, "<?xml version=\"1.0\"?><");
    text_put(&p, root);
    text_put(&p, " xmlns=\"http://queue.amazonaws.com/doc/2012-11-05/\">");
    put_members(&p, object, entry);
    put_tag(&p, "</", root);
    *size_bytes = p.n;
    return p.at;
}

/* ---- SNS's XML, in which a list or a map is an element around its items ---- */

static void put_sns_element(struct text *p, const char *name, const json_t *value);

static void put_sns_members(struct text *p, const json_t *object, bool is_map)
{
    const char *name;
    const json_t *member;
    json_object_foreach((json_t *)object, name, member)
    {
        if (!is_map) {
            put_sns_element(p, name, member);
            continue;
        }
        text_put(p, "<entry><key>");
        put_characters(p, slice_of_text(name));
        text_put(p, "</key>");
        put_element(p, "value", member, NULL);
        text_put(p, "</entry>");
    }
}

static void put_sns_element(struct text *p, const char *name, const json_t *value)
{
    if (!json_is_object(value) && !json_is_array(value)) {
        put_element(p, name, value, NULL);
        return;
    }
    put_tag(p, "<", name);
    for (size_t i = 0; i < json_array_size(value); i++)
        put_sns_element(p, "member", json_array_get(value, i));
    put_sns_members(p, value, strcmp(name, "Attributes") == 0);
    put_tag(p, "</", name);
}

char *sns_print_xml(const char *root, const json_t *object, size_t *size_bytes)
{
    struct text p = { 0 };
    text_put(&p, "<?xml version=\"1.0\"?><");
    text_put(&p, root);
    text_put(&p, " xmlns=\"http://sns.amazonaws.com/doc/2010-03-31/\">");
    put_sns_members(&p, object, false);
    put_tag(&p, "</", root);
    *size_bytes = p.n;
    return p.at;
}
