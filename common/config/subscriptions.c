#include "common/config/subscriptions.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/limits.h"
#include "common/base/percent.h"
#include "common/base/siphash.h"
#include "common/base/text.h"
#include "common/base/utf8.h"

#define MUST_EXIST "~"
#define FIELD(name) offsetof(struct subscription, name)

/* In the order of the bits of enum subscription_attribute. */
static const struct attribute {
    const char *name;
    size_t position;
    const char *if_true; /* the only value of a bool; NULL for a slice */
} attributes[] = {
    { "filter", FIELD(filter), NULL },
    { "scope", FIELD(filters_body), "body" },
    { "envelope", FIELD(has_envelope), "true" },
    { "topic_arn", FIELD(topic_arn), NULL },
    { "queue_arn", FIELD(queue_arn), NULL },
    { "redrive_policy", FIELD(redrive_policy), NULL },
    { "owner", FIELD(owner), NULL },
    { "from", FIELD(from), NULL },
    { "until", FIELD(until), NULL },
    { "earlier_filter", FIELD(earlier_filter), NULL },
    { "earlier_scope", FIELD(earlier_filters_body), "body" },
};

enum { ATTRIBUTES = sizeof attributes / sizeof *attributes };

static struct slice value_of(const struct subscription *s, size_t i)
{
    const void *field = (const char *)s + attributes[i].position;
    if (attributes[i].if_true == NULL) return *(const struct slice *)field;
    return *(const bool *)field ? slice_of_text(attributes[i].if_true) : SLICE_NULL;
}

static bool set_value(struct subscription *s, size_t i, struct slice value)
{
    void *field = (char *)s + attributes[i].position;
    if (attributes[i].if_true == NULL) {
        *(struct slice *)field = value.n > 0 ? value : SLICE_NULL;
        return true;
    }
    *(bool *)field = value.n > 0;
    return value.n == 0 || slice_equal_text(value, attributes[i].if_true);
}

unsigned subscription_differences(const struct subscription *a, const struct subscription *b)
{
    unsigned different = 0;
    for (size_t i = 0; i < ATTRIBUTES; i++)
        if (!slice_equal(value_of(a, i), value_of(b, i))) different |= 1U << i;
    return different;
}

struct uuid subscription_id(struct slice queue, struct slice topic)
{
    struct fingerprint of_queue = siphash(&(struct siphash_secret){ 0, 0 }, queue);
    struct fingerprint of_both =
        siphash(&(struct siphash_secret){ of_queue.low, of_queue.high }, topic);
    uint8_t bytes[16];
    for (int i = 0; i < 8; i++) {
        bytes[i] = (uint8_t)(of_both.low >> (8 * i));
        bytes[8 + i] = (uint8_t)(of_both.high >> (8 * i));
    }
    return uuid_from_random(bytes);
}

/* ---- reading ---- */

/* Takes what precedes the separator, or everything, off *text, and the separator too. */
static struct slice take_until(struct slice *text, char separator)
{
    const uint8_t *at = text->n > 0 ? memchr(text->at, separator, text->n) : NULL;
    struct slice head = slice_take(text, at != NULL ? (size_t)(at - text->at) : text->n);
    if (at != NULL) *text = slice_after(*text, 1);
    return head;
}

bool subscriptions_next_topic(struct slice *list, struct slice *topic)
{
    if (list->n == 0) return false;
    struct slice item = take_until(list, ';');
    slice_take_prefix(&item, MUST_EXIST);
    *topic = take_until(&item, '?');
    return true;
}

bool subscriptions_have(struct slice list, struct slice topic)
{
    for (struct slice name; subscriptions_next_topic(&list, &name);)
        if (slice_equal(name, topic)) return true;
    return false;
}

/* Returns -1 unless the next item is a number. */
static int64_t take_offset(struct slice *offsets)
{
    enum { DIGITS_MAX = 19 };
    struct slice digits = take_until(offsets, ',');
    uint64_t offset = 0;
    for (size_t i = 0; i < digits.n; i++) {
        if (digits.at[i] < '0' || digits.at[i] > '9') return -1;
        offset = offset * 10 + (uint64_t)(digits.at[i] - '0');
    }
    return digits.n > 0 && digits.n <= DIGITS_MAX && offset <= INT64_MAX ? (int64_t)offset : -1;
}

static bool are_offsets(struct slice offsets)
{
    while (offsets.n > 0)
        if (take_offset(&offsets) < 0) return false;
    return true;
}

int64_t subscription_offset(struct slice offsets, int32_t partition)
{
    while (offsets.n > 0 && partition-- > 0) take_until(&offsets, ',');
    return offsets.n > 0 ? take_offset(&offsets) : 0;
}

static bool fail(struct err *err, const char *reason, struct slice about)
{
    about = utf8_shorten(about, 80);
    err_set(err, "%s: '%.*s'", reason, (int)about.n, about.n > 0 ? (const char *)about.at : "");
    return false;
}

static bool read_attribute(struct slice pair, struct arena *a, struct subscription_change *out,
                           struct err *err)
{
    struct slice value = pair, name = take_until(&value, '=');
    size_t i = 0;
    while (i < ATTRIBUTES && !slice_equal_text(name, attributes[i].name)) i++;
    if (i == ATTRIBUTES) return fail(err, "unknown attribute", name);
    if ((out->named & 1U << i) != 0) return fail(err, "repeated attribute", name);
    out->named |= 1U << i;
    if (slice_contains(value, '%')) {
        char *decoded = arena_alloc(a, value.n + 1);
        if (decoded == NULL) return fail(err, "no memory for attribute", name);
        if (!percent_is_valid(value)) return fail(err, "write % as %25", pair);
        value = percent_decode(value, PERCENT_SEGMENT, decoded);
    }
    if (slice_contains(value, '\0')) return fail(err, "NUL byte in attribute", name);
    return set_value(&out->to, i, value) || fail(err, "invalid attribute", pair);
}

bool subscription_change_next(struct slice *items, struct arena *a, struct subscription_change *out,
                              struct err *err)
{
    struct slice item = take_until(items, ';');
    *out = (struct subscription_change){ .must_exist = slice_take_prefix(&item, MUST_EXIST) };
    out->to.topic = take_until(&item, '?');
    if (!topic_name_is_valid(out->to.topic)) return fail(err, "invalid topic name", out->to.topic);
    while (item.n > 0)
        if (!read_attribute(take_until(&item, '&'), a, out, err)) return false;
    return (are_offsets(out->to.from) && are_offsets(out->to.until)) ||
           fail(err, "invalid offsets for topic", out->to.topic);
}

static size_t count_items(struct slice list)
{
    size_t n = 0;
    for (struct slice topic; subscriptions_next_topic(&list, &topic);) n++;
    return n;
}

static enum status too_many(struct err *err)
{
    err_set(err, "a queue can have at most %d subscriptions, in at most %d bytes",
            LIMIT_SUBSCRIPTIONS_PER_QUEUE, LIMIT_LONG_SETTING_BYTES);
    return STATUS_INVALID;
}

static bool is_within_limits(struct slice list)
{
    return list.n <= LIMIT_LONG_SETTING_BYTES && count_items(list) <= LIMIT_SUBSCRIPTIONS_PER_QUEUE;
}

static int by_topic(const void *a, const void *b)
{
    return slice_compare(((const struct subscription *)a)->topic,
                         ((const struct subscription *)b)->topic);
}

/* Leaves room for `spare` more. */
static enum status parse(struct slice list, size_t spare, struct arena *a,
                         struct subscriptions *out, struct err *err)
{
    *out = (struct subscriptions){ 0 };
    if (!is_within_limits(list)) return too_many(err);
    struct subscriptions all = { arena_array(a, count_items(list) + spare, sizeof *all.at), 0 };
    if (all.at == NULL) return too_many(err);
    while (list.n > 0) {
        struct subscription_change item;
        if (!subscription_change_next(&list, a, &item, err)) return STATUS_INVALID;
        all.at[all.n++] = item.to;
    }
    qsort(all.at, all.n, sizeof *all.at, by_topic);
    for (size_t i = 1; i < all.n; i++) {
        if (by_topic(&all.at[i - 1], &all.at[i]) != 0) continue;
        fail(err, "repeated topic", all.at[i].topic);
        return STATUS_INVALID;
    }
    *out = all;
    return STATUS_OK;
}

enum status subscriptions_parse(struct slice list, struct arena *a, struct subscriptions *out,
                                struct err *err)
{
    return parse(list, 0, a, out, err);
}

const struct subscription *subscriptions_find(const struct subscriptions *all, struct slice topic)
{
    for (size_t i = 0; i < all->n; i++)
        if (slice_equal(all->at[i].topic, topic)) return &all->at[i];
    return NULL;
}

/* ---- writing ---- */

/* Not utf8_printable_bytes: every controller must write the same, whatever its Unicode tables. */
static void write_value(struct text *t, struct slice value)
{
    while (value.n > 0) {
        uint8_t c = value.at[0];
        size_t n = c < ' ' || c == 0x7f || strchr("%&;", c) != NULL ? 0 : utf8_char_bytes(value);
        if (n == 0)
            text_add(t, "%%%02X", c);
        else
            text_append(t, value.at, n);
        value = slice_after(value, n > 0 ? n : 1);
    }
}

static void write_item(struct text *t, const struct subscription *s, unsigned named)
{
    char separator = '?';
    text_append(t, s->topic.at, s->topic.n);
    for (size_t i = 0; i < ATTRIBUTES; i++) {
        if ((named & 1U << i) == 0) continue;
        text_add(t, "%c%s=", separator, attributes[i].name);
        write_value(t, value_of(s, i));
        separator = '&';
    }
}

static const char *move_to_arena(struct text *t, struct arena *a)
{
    const char *kept = arena_text(a, slice_of(t->n > 0 ? t->at : "", t->n));
    text_close(t);
    return kept;
}

const char *subscriptions_text(const struct subscriptions *all, struct arena *a)
{
    static const struct subscription none;
    struct text t = { 0 };
    for (size_t i = 0; i < all->n; i++) {
        if (i > 0) text_put(&t, ";");
        write_item(&t, &all->at[i], subscription_differences(&all->at[i], &none));
    }
    return move_to_arena(&t, a);
}

const char *subscription_change_text(const struct subscription_change *change, struct arena *a)
{
    struct text t = { 0 };
    if (change->must_exist) text_put(&t, MUST_EXIST);
    write_item(&t, &change->to, change->named);
    return move_to_arena(&t, a);
}

/* ---- changing ---- */

static void set_values(struct subscription *s, const struct subscription *to, unsigned named)
{
    for (size_t i = 0; i < ATTRIBUTES; i++)
        if ((named & 1U << i) != 0) set_value(s, i, value_of(to, i));
}

/* `from` stays, because the later of two concurrent subscribers may have seen the feed advance. `until`
 * changes only with the filter, so that a repeated change does not replace the earlier filter. */
static void update(struct subscription *s, const struct subscription_change *item)
{
    unsigned different = subscription_differences(s, &item->to) & item->named;
    if ((different & (SUBSCRIPTION_FILTER | SUBSCRIPTION_SCOPE)) != 0 &&
        (item->named & SUBSCRIPTION_UNTIL) != 0) {
        s->until = item->to.until;
        s->earlier_filter = s->until.n > 0 ? s->filter : SLICE_NULL;
        s->earlier_filters_body = s->until.n > 0 && s->filters_body;
    }
    set_values(s, &item->to,
               item->named &
                   ~(unsigned)(SUBSCRIPTION_FROM | SUBSCRIPTION_UNTIL | SUBSCRIPTION_EARLIER));
}

/* `all` has room for one more. */
static enum status apply(struct subscriptions *all, enum topic_list_change change,
                         const struct subscription_change *item, struct err *err)
{
    const struct subscription *found = subscriptions_find(all, item->to.topic);
    size_t at = found != NULL ? (size_t)(found - all->at) : all->n;
    if (change == TOPIC_LIST_SUBTRACT) {
        if (found != NULL) all->at[at] = all->at[--all->n];
        return STATUS_OK;
    }
    if (found == NULL && item->must_exist) {
        fail(err, "no subscription to this topic", item->to.topic);
        return STATUS_NOT_FOUND;
    }
    if (found == NULL) all->at[all->n++] = (struct subscription){ .topic = item->to.topic };
    if (found != NULL)
        update(&all->at[at], item);
    else
        set_values(&all->at[at], &item->to, item->named);
    return STATUS_OK;
}

enum status subscriptions_change(struct slice list, enum topic_list_change change,
                                 struct slice items, struct arena *a, const char **out,
                                 struct err *err)
{
    struct subscriptions all;
    if (!is_within_limits(items)) return too_many(err);
    enum status status = parse(list, count_items(items), a, &all, err);
    while (status == STATUS_OK && items.n > 0) {
        struct subscription_change item;
        status = subscription_change_next(&items, a, &item, err) ? apply(&all, change, &item, err)
                                                                 : STATUS_INVALID;
    }
    if (status != STATUS_OK) return status;
    qsort(all.at, all.n, sizeof *all.at, by_topic);
    *out = subscriptions_text(&all, a);
    return *out != NULL && is_within_limits(slice_of_text(*out)) ? STATUS_OK : too_many(err);
}
