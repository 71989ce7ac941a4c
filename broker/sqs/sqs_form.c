/* A form flattens lists and maps into names such as MessageAttribute.2.Value.DataType. Parameters come
 * in any order, so there are two passes:
 *
 * 1. Put each parameter into a tree, in which a list or a map is an object of its items by number.
 * 2. Turn those objects into JSON's arrays and maps. */
#include "broker/sqs/sqs_form.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/sqs/sqs_json.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/percent.h"
#include "common/config/staging_topic.h"

#define VALUE "Value"

/* clang-format off */
struct collection {
    const char *item;   /* its name in a form; NULL ends a table */
    const char *member; /* its name in JSON, which some clients use in forms too */
    const char *key;    /* the field that names an item of a map; NULL for a list */
    bool has_fields;    /* otherwise an item is a string */
};

static const struct collection sqs_collections[] = {
    { "Attribute",                                "Attributes",                  "Name", true },
    { "MessageAttribute",                         "MessageAttributes",           "Name", true },
    { "MessageSystemAttribute",                   "MessageSystemAttributes",     "Name", true },
    { "Tag",                                      "Tags",                        "Key",  true },
    { "ChangeMessageVisibilityBatchRequestEntry", "Entries",                     NULL,   true },
    { "DeleteMessageBatchRequestEntry",           "Entries",                     NULL,   true },
    { "SendMessageBatchRequestEntry",             "Entries",                     NULL,   true },
    { "AttributeName",                            "AttributeNames",              NULL,   false },
    { "BinaryListValue",                          "BinaryListValues",            NULL,   false },
    { "MessageAttributeName",                     "MessageAttributeNames",       NULL,   false },
    { "MessageSystemAttributeName",               "MessageSystemAttributeNames", NULL,   false },
    { "StringListValue",                          "StringListValues",            NULL,   false },
    { "TagKey",                                   "TagKeys",                     NULL,   false },
    { 0 },
};

/* Its tags stay a list, because SNS refuses a repeated key. */
static const struct collection sns_collections[] = {
    { "Attributes",                 "Attributes",        "key",  true },
    { "MessageAttributes",          "MessageAttributes", "Name", true },
    { "PublishBatchRequestEntries", "Entries",           NULL,   true },
    { "TagKeys",                    "TagKeys",           NULL,   false },
    { "Tags",                       "Tags",              NULL,   true },
    { 0 },
};

static const char *const integers[] = {
    "DelaySeconds", "MaxNumberOfMessages", "MaxNumberOfMessagesPerSecond", "MaxResults",
    "VisibilityTimeout", "WaitTimeSeconds",
};
/* clang-format on */

static const struct collection *find_collection(const struct collection *table, struct slice name)
{
    for (const struct collection *c = table; c->item != NULL; c++)
        if (slice_equal_text(name, c->item) || slice_equal_text(name, c->member)) return c;
    return NULL;
}

/* Removes the text up to the first separator, and that separator, from `rest`. */
static struct slice take_part(struct slice *rest, char separator)
{
    const uint8_t *end = rest->n > 0 ? memchr(rest->at, separator, rest->n) : NULL;
    struct slice part = slice_of(rest->at, end != NULL ? (size_t)(end - rest->at) : rest->n);
    *rest = end != NULL ? slice_of(end + 1, rest->n - part.n - 1) : slice_of("", 0);
    return part;
}

/* ---- the first pass ---- */

struct parameter {
    struct slice name, value; /* decoded; each is followed by a NUL */
    struct sqs_error *error;
};

static bool fail_parameter(const struct parameter *p, const char *fault)
{
    return sqs_fail(p->error, SQS_MALFORMED, "The parameter %.*s %s.", SQS_QUOTE(p->name), fault);
}

/* Null if a percent sign lacks its two digits. */
static struct slice decode(struct slice text, struct arena *a)
{
    if (!percent_is_valid(text)) return SLICE_NULL;
    return percent_decode(text, PERCENT_FORM, arena_alloc(a, text.n + 1));
}

/* A malformed number stays a string, which the operation rejects as it does in JSON. */
static json_t *value_of(const char *member, struct slice text)
{
    for (size_t i = 0; i < sizeof integers / sizeof *integers; i++) {
        if (strcmp(member, integers[i]) != 0) continue;
        struct slice digits = text;
        int64_t sign = sqs_text_strip_prefix(&digits, "-") ? -1 : 1, number;
        if (staging_number_parse(digits, &number)) return json_integer(sign * number);
    }
    return json_stringn((const char *)text.at, text.n);
}

static bool set_value(json_t *object, const char *member, const struct parameter *p)
{
    json_t *value = value_of(member, p->value), *earlier = json_object_get(object, member);
    if (value == NULL) return fail_parameter(p, "is not valid UTF-8");
    bool is_consistent = earlier == NULL || json_equal(earlier, value);
    json_object_set_new(object, member, value);
    return is_consistent || fail_parameter(p, "has two values");
}

/* NULL if the member is a value. */
static json_t *child_of(json_t *object, const char *member)
{
    if (json_object_get(object, member) == NULL) json_object_set_new(object, member, json_object());
    json_t *child = json_object_get(object, member);
    return json_is_object(child) ? child : NULL;
}

/* Amazon's own examples leave out the number of a single item. */
static int64_t take_number(struct slice *rest)
{
    struct slice after = *rest;
    int64_t number;
    if (!sqs_text_strip_prefix(&after, "member.")) sqs_text_strip_prefix(&after, "entry.");
    if (!staging_number_parse(take_part(&after, '.'), &number)) return 1;
    *rest = after;
    return number;
}

static bool place(json_t *object, const struct collection *table, const struct parameter *p)
{
    struct slice name = p->name;
    for (int depth = 0; object != NULL; depth++) {
        struct slice rest = name, head = take_part(&rest, '.');
        const struct collection *c = find_collection(table, head);
        if (c == NULL && (rest.n == 0 || !slice_equal_text(head, VALUE)))
            return set_value(object, (const char *)name.at, p);
        if (depth == SQS_FORM_DEPTH_MAX) return fail_parameter(p, "is nested too deeply");
        /* This is how SDKs send an empty list. */
        if (c != NULL && rest.n == 0 && p->value.n == 0) return true;
        object = child_of(object, c != NULL ? c->member : VALUE);
        if (c != NULL && object != NULL) {
            char number[24];
            snprintf(number, sizeof number, "%lld", (long long)take_number(&rest));
            if (c->has_fields != (rest.n > 0))
                return fail_parameter(p, c->has_fields ? "must name a field of its item"
                                                       : "must end with the number of its item");
            if (!c->has_fields) return set_value(object, number, p);
            object = child_of(object, number);
        }
        name = rest;
    }
    return fail_parameter(p, "is a field of something that has a value");
}

static bool place_all(json_t *object, const struct collection *table, struct slice form,
                      size_t *count, struct arena *a, struct sqs_error *e)
{
    while (form.n > 0) {
        struct slice value = take_part(&form, '&'), name = take_part(&value, '=');
        if (name.n == 0) continue;
        if (++*count > SQS_FORM_PARAMETERS_MAX || name.n > SQS_FORM_NAME_BYTES_MAX)
            return sqs_fail(e, SQS_MALFORMED,
                            "A request may have %d parameters, with names of at most %d bytes.",
                            SQS_FORM_PARAMETERS_MAX, SQS_FORM_NAME_BYTES_MAX);
        struct parameter p = { decode(name, a), decode(value, a), e };
        if (slice_is_null(p.name) || slice_is_null(p.value) || !sqs_text_is_valid(p.name))
            return sqs_fail(e, SQS_MALFORMED,
                            "The parameter %.*s is not percent-encoded text. Write '%%' as %%25.",
                            SQS_QUOTE(name));
        if (!place(object, table, &p)) return false;
    }
    return true;
}

/* ---- the second pass ---- */

struct item {
    int64_t number;
    json_t *value;
};

static int compare_items(const void *a, const void *b)
{
    const struct item *x = a, *y = b;
    return (x->number > y->number) - (x->number < y->number);
}

static struct item *sort_items(json_t *numbered, struct arena *a)
{
    struct item *items = arena_array(a, json_object_size(numbered), sizeof *items);
    const char *number;
    json_t *value;
    size_t n = 0;
    json_object_foreach(numbered, number, value)
    {
        items[n++] = (struct item){ strtoll(number, NULL, 10), value };
    }
    qsort(items, n, sizeof *items, compare_items);
    return items;
}

static bool add_to_map(json_t *map, const struct collection *c, const json_t *item,
                       struct sqs_error *e)
{
    struct slice key = sqs_json_slice(json_object_get(item, c->key));
    json_t *value = json_object_get(item, strcmp(c->key, "key") == 0 ? "value" : VALUE);
    if (slice_is_null(key) || memchr(key.at, '\0', key.n) != NULL)
        return sqs_fail(e, SQS_MALFORMED, "Each %s needs a %s without NUL characters.", c->item,
                        c->key);
    /* Some clients leave out an empty value. */
    json_object_set_new(map, (const char *)key.at,
                        value != NULL ? json_incref(value) : json_string(""));
    return true;
}

/* SQS_FORM_DEPTH_MAX bounds the recursion. */
static bool assemble(json_t *object, const struct collection *table, struct arena *a,
                     struct sqs_error *e)
{
    const char *member;
    json_t *child;
    json_object_foreach(object, member, child)
    {
        const struct collection *c = find_collection(table, slice_of_text(member));
        if (c == NULL) {
            if (!assemble(child, table, a, e)) return false;
            continue;
        }
        struct item *items = sort_items(child, a);
        json_t *all = c->key != NULL ? json_object() : json_array();
        bool is_valid = true;
        for (size_t i = 0; is_valid && i < json_object_size(child); i++)
            is_valid = assemble(items[i].value, table, a, e) &&
                       (c->key != NULL ? add_to_map(all, c, items[i].value, e)
                                       : json_array_append(all, items[i].value) == 0);
        json_object_iter_set_new(object, json_object_key_to_iter(member), all);
        if (!is_valid) return false;
    }
    return true;
}

static json_t *parse(const struct collection *table, struct slice query, struct slice body,
                     struct arena *a, struct sqs_error *e)
{
    json_t *in = json_object();
    size_t count = 0;
    if (place_all(in, table, query, &count, a, e) && place_all(in, table, body, &count, a, e) &&
        assemble(in, table, a, e))
        return in;
    json_decref(in);
    return NULL;
}

json_t *sqs_form_parse(struct slice query, struct slice body, struct arena *a, struct sqs_error *e)
{
    return parse(sqs_collections, query, body, a, e);
}

json_t *sns_form_parse(struct slice query, struct slice body, struct arena *a, struct sqs_error *e)
{
    return parse(sns_collections, query, body, a, e);
}
