#include "common/config/queue_tags.h"

#include <ctype.h>
#include <strings.h>

#include "common/base/utf8.h"
#include "common/config/sqs_queue.h"

bool queue_tags_is_setting(const struct topic_option *option)
{
    return strcmp(option->name, SQS_SETTING_TAGS) == 0;
}

/* Amazon accepts the letters of all scripts, so every character beyond ASCII counts as one. */
static bool is_tag_text(struct slice text, size_t characters_max)
{
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.at[i];
        if (c < 0x80 && !isalnum(c) && (c == '\0' || strchr(" _.:/=+-@", c) == NULL)) return false;
    }
    return utf8_length(text) <= characters_max;
}

bool queue_tag_check(struct queue_tag tag, struct err *err)
{
    if (tag.key.n == 0 || !is_tag_text(tag.key, QUEUE_TAG_KEY_CHARACTERS_MAX) ||
        !is_tag_text(tag.value, QUEUE_TAG_VALUE_CHARACTERS_MAX)) {
        err_set(
            err,
            "a key of 1 to %d and a value of at most %d letters, digits, spaces and _ . : / = + - @",
            QUEUE_TAG_KEY_CHARACTERS_MAX, QUEUE_TAG_VALUE_CHARACTERS_MAX);
        return false;
    }
    if (tag.key.n < 4 || strncasecmp((const char *)tag.key.at, "aws:", 4) != 0) return true;
    err_set(err, "a key without the reserved prefix aws:");
    return false;
}

static bool take_byte(struct slice *text, uint8_t c)
{
    if (text->n == 0 || text->at[0] != c) return false;
    *text = slice_of(text->at + 1, text->n - 1);
    return true;
}

static bool take_quoted(struct slice *text, struct slice *out)
{
    const uint8_t *end = take_byte(text, '"') ? memchr(text->at, '"', text->n) : NULL;
    if (end == NULL) return false;
    *out = slice_of(text->at, (size_t)(end - text->at));
    *text = slice_of(end + 1, text->n - out->n - 1);
    return true;
}

bool queue_tags_next(struct slice *list, struct queue_tag *out)
{
    struct slice rest = *list;
    out->value = SLICE_NULL;
    if (!take_quoted(&rest, &out->key) ||
        (take_byte(&rest, ':') && !take_quoted(&rest, &out->value)))
        return false;
    if (rest.n > 0 && (!take_byte(&rest, ',') || rest.n == 0)) return false;
    *list = rest;
    return true;
}

struct slice queue_tags_find(struct slice list, struct slice key)
{
    for (struct queue_tag tag; queue_tags_next(&list, &tag);)
        if (slice_equal(tag.key, key))
            return slice_is_null(tag.value) ? slice_of("", 0) : tag.value;
    return SLICE_NULL;
}

static bool check_list(struct slice list, bool has_values, struct err *err)
{
    struct queue_tag tag;
    bool fits = list.n <= QUEUE_TAGS_BYTES_MAX;
    for (int n = 1; list.n > 0; n++) {
        if (!fits || n > QUEUE_TAGS_MAX) {
            err_set(err, "at most %d tags, in at most %d bytes", QUEUE_TAGS_MAX,
                    QUEUE_TAGS_BYTES_MAX);
            return false;
        }
        if (!queue_tags_next(&list, &tag) || slice_is_null(tag.value) == has_values ||
            !slice_is_null(queue_tags_find(list, tag.key))) {
            err_set(err, "a comma-separated list of %s, with distinct keys",
                    has_values ? "\"KEY\":\"VALUE\"" : "\"KEY\"");
            return false;
        }
        if (!queue_tag_check(tag, err)) return false;
    }
    return true;
}

bool queue_tags_check(struct slice list, struct err *err)
{
    return check_list(list, true, err);
}

static void append(uint8_t *list, size_t *n, struct slice items)
{
    if (items.n == 0) return;
    if (*n > 0) list[(*n)++] = ',';
    memcpy(list + *n, items.at, items.n);
    *n += items.n;
}

struct slice queue_tags_change(struct slice list, enum topic_list_change change, struct slice items,
                               struct arena *a, struct err *err)
{
    if (!check_list(items, change == TOPIC_LIST_APPEND, err)) return SLICE_NULL;
    uint8_t *changed = arena_alloc(a, list.n + 1 + items.n);
    size_t n = 0;
    if (changed == NULL) {
        err_set(err, "a smaller request");
        return SLICE_NULL;
    }
    for (struct queue_tag tag; queue_tags_next(&list, &tag);) {
        if (slice_is_null(tag.value) || !slice_is_null(queue_tags_find(items, tag.key))) continue;
        const uint8_t *first = tag.key.at - 1, *end = tag.value.at + tag.value.n + 1;
        append(changed, &n, slice_of(first, (size_t)(end - first)));
    }
    if (change == TOPIC_LIST_APPEND) append(changed, &n, items);
    return queue_tags_check(slice_of(changed, n), err) ? slice_of(changed, n) : SLICE_NULL;
}
