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
    { "stable", FIELD(stable), NULL },
    { "until", FIELD(until), NULL },
    { "ended_ms", FIELD(ended_ms), NULL },
};

static const char *const removals[] = {
    [SUBSCRIPTION_REMOVE_ALL] = "remove=all", [SUBSCRIPTION_REMOVE_HISTORY] = "remove=history"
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

static struct slice take_topic(struct slice *list)
{
    struct slice item = take_until(list, ';');
    slice_take_prefix(&item, MUST_EXIST);
    return take_until(&item, '?');
}

bool subscriptions_next_topic(struct slice *list, struct slice *topic)
{
    if (list->n == 0) return false;
    *topic = take_topic(list);
    for (struct slice rest = *list; rest.n > 0 && slice_equal(take_topic(&rest), *topic);)
        *list = rest;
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

int64_t subscription_first_offset(const struct subscription *s, int32_t partition)
{
    return subscription_offset(s->stable.n > 0 ? s->stable : s->from, partition);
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
    for (size_t i = SUBSCRIPTION_REMOVE_ALL; i < sizeof removals / sizeof *removals; i++) {
        if (!slice_equal_text(pair, removals[i])) continue;
        out->removal = (enum subscription_removal)i;
        return true;
    }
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
    return (are_offsets(out->to.from) && are_offsets(out->to.stable) &&
            are_offsets(out->to.until) && are_offsets(out->to.ended_ms)) ||
           fail(err, "invalid offsets for topic", out->to.topic);
}

static size_t count_items(struct slice list)
{
    size_t n = 0;
    for (; list.n > 0; n++) take_until(&list, ';');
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
    size_t n = 0;
    if (list.n > LIMIT_LONG_SETTING_BYTES) return false;
    for (struct slice topic; subscriptions_next_topic(&list, &topic);) n++;
    return n <= LIMIT_SUBSCRIPTIONS_PER_QUEUE;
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
    size_t room = count_items(list) + spare;
    struct subscriptions all = { .at = arena_array(a, room, sizeof *all.at),
                                 .earlier = arena_array(a, room, sizeof *all.earlier) };
    if (all.at == NULL || all.earlier == NULL) return too_many(err);
    while (list.n > 0) {
        struct subscription_change item;
        if (!subscription_change_next(&list, a, &item, err)) return STATUS_INVALID;
        if (item.to.until.n > 0)
            all.earlier[all.earlier_n++] = item.to;
        else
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

struct subscription_periods subscriptions_periods(struct slice list, struct slice topic,
                                                  struct arena *a)
{
    struct subscriptions all;
    if (parse(list, 0, a, &all, NULL) != STATUS_OK) return (struct subscription_periods){ 0 };
    struct subscription_periods out = { .at = all.earlier };
    for (size_t i = 0; i < all.earlier_n; i++)
        if (slice_equal(all.earlier[i].topic, topic)) out.at[out.n++] = all.earlier[i];
    const struct subscription *current = subscriptions_find(&all, topic);
    if (current != NULL) out.at[out.n++] = *current;
    return out;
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

static void write_item(struct text *t, const struct subscription *s, unsigned named,
                       enum subscription_removal removal)
{
    char separator = removal == SUBSCRIPTION_REMOVE_CURRENT ? '?' : '&';
    text_append(t, s->topic.at, s->topic.n);
    if (removal != SUBSCRIPTION_REMOVE_CURRENT) text_add(t, "?%s", removals[removal]);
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

static void write_period(struct text *t, const struct subscription *s)
{
    static const struct subscription none;
    if (t->n > 0) text_put(t, ";");
    write_item(t, s, subscription_differences(s, &none), SUBSCRIPTION_REMOVE_CURRENT);
}

/* The sort of the earlier periods is stable, because their order is that of time. */
static const char *sorted_text(struct subscriptions *all, struct arena *a)
{
    qsort(all->at, all->n, sizeof *all->at, by_topic);
    for (size_t i = 1; i < all->earlier_n; i++) {
        struct subscription s = all->earlier[i];
        size_t k = i;
        for (; k > 0 && by_topic(&all->earlier[k - 1], &s) > 0; k--)
            all->earlier[k] = all->earlier[k - 1];
        all->earlier[k] = s;
    }
    struct text t = { 0 };
    for (size_t i = 0, k = 0; i < all->n || k < all->earlier_n;) {
        bool is_earlier =
            k < all->earlier_n && (i == all->n || by_topic(&all->earlier[k], &all->at[i]) <= 0);
        write_period(&t, is_earlier ? &all->earlier[k++] : &all->at[i++]);
    }
    return move_to_arena(&t, a);
}

const char *subscription_change_text(const struct subscription_change *change, struct arena *a)
{
    struct text t = { 0 };
    if (change->must_exist) text_put(&t, MUST_EXIST);
    write_item(&t, &change->to, change->named, change->removal);
    return move_to_arena(&t, a);
}

bool subscription_change_add(struct slice *items, const struct subscription_change *change,
                             struct arena *a)
{
    const char *item = subscription_change_text(change, a);
    if (item != NULL && items->n > 0)
        item = arena_printf(a, "%.*s;%s", (int)items->n, (const char *)items->at, item);
    *items = slice_of_text(item);
    return item != NULL;
}

/* ---- changing ---- */

static void set_values(struct subscription *s, const struct subscription *to, unsigned named)
{
    for (size_t i = 0; i < ATTRIBUTES; i++)
        if ((named & 1U << i) != 0) set_value(s, i, value_of(to, i));
}

/* Keeps `s` as an earlier period, unless no record was written since it began. */
static void end_period(struct subscriptions *all, struct subscription s,
                       const struct subscription *change)
{
    struct slice began = s.stable.n > 0 ? s.stable : s.from;
    for (size_t i = 0; i < all->earlier_n; i++)
        if (slice_equal(all->earlier[i].topic, s.topic) &&
            slice_equal(all->earlier[i].until, change->until))
            began = change->until;
    if (change->until.n == 0 || slice_equal(began, change->until)) return;
    s.until = change->until;
    s.ended_ms = change->ended_ms;
    s.queue_arn = s.redrive_policy = SLICE_NULL;
    all->earlier[all->earlier_n++] = s;
}

static bool ends_by(const struct subscription *period, struct slice offsets)
{
    for (struct slice until = period->until; until.n > 0;)
        if (take_offset(&until) > (offsets.n > 0 ? take_offset(&offsets) : 0)) return false;
    return true;
}

static void subtract(struct subscriptions *all, const struct subscription_change *item)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->earlier_n; i++) {
        const struct subscription *s = &all->earlier[i];
        bool is_removed =
            slice_equal(s->topic, item->to.topic) &&
            (item->removal == SUBSCRIPTION_REMOVE_ALL ||
             (item->removal == SUBSCRIPTION_REMOVE_HISTORY && ends_by(s, item->to.until)));
        if (!is_removed) all->earlier[kept++] = *s;
    }
    all->earlier_n = kept;
    const struct subscription *found = subscriptions_find(all, item->to.topic);
    if (found == NULL || item->removal == SUBSCRIPTION_REMOVE_HISTORY) return;
    if (item->removal == SUBSCRIPTION_REMOVE_CURRENT) end_period(all, *found, &item->to);
    all->at[found - all->at] = all->at[all->n - 1];
    all->n--;
}

/* `from` stays, because the later of two concurrent subscribers has seen later offsets. */
static enum status append(struct subscriptions *all, const struct subscription_change *item,
                          struct err *err)
{
    const struct subscription *found = subscriptions_find(all, item->to.topic);
    unsigned named = item->named & ~(unsigned)(SUBSCRIPTION_UNTIL | SUBSCRIPTION_ENDED);
    if (found != NULL) {
        if ((subscription_differences(found, &item->to) & named & SUBSCRIPTION_CONTENT) != 0)
            end_period(all, *found, &item->to);
        set_values(&all->at[found - all->at], &item->to, named & ~(unsigned)SUBSCRIPTION_BOUNDS);
    } else if (item->must_exist) {
        fail(err, "no subscription to this topic", item->to.topic);
        return STATUS_NOT_FOUND;
    } else {
        all->at[all->n] = (struct subscription){ .topic = item->to.topic };
        set_values(&all->at[all->n++], &item->to, named);
    }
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
        if (!subscription_change_next(&items, a, &item, err))
            status = STATUS_INVALID;
        else if (change == TOPIC_LIST_SUBTRACT)
            subtract(&all, &item);
        else
            status = append(&all, &item, err);
    }
    if (status != STATUS_OK) return status;
    *out = sorted_text(&all, a);
    return *out != NULL && is_within_limits(slice_of_text(*out)) ? STATUS_OK : too_many(err);
}
