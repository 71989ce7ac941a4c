#include "broker/group/core/subscription.h"

#include <stdlib.h>

#include "common/base/limits.h"
#include "common/base/order.h"

static bool read_topics(struct slice subscription, struct arena *a, struct string_array *topics)
{
    struct reader rd = reader_of(subscription);
    read_int16(&rd); /* version */
    *topics = read_string_array(&rd, WIRE_CLASSIC, a);
    return reader_ok(&rd);
}

bool subscription_add_topics(struct slice subscription, struct name_counts *names)
{
    struct string_array topics;
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    bool is_readable = read_topics(subscription, &a, &topics);
    for (uint32_t i = 0; is_readable && i < topics.n; i++) name_counts_add(names, topics.at[i]);
    arena_close(&a);
    return is_readable;
}

/* Clients list topics in the order of a hash table, another one after each start. */
static bool is_same_set(struct string_array *a, struct string_array *b)
{
    if (a->n != b->n) return false;
    if (a->n == 0) return true;
    qsort(a->at, a->n, sizeof *a->at, order_slices);
    qsort(b->at, b->n, sizeof *b->at, order_slices);
    for (uint32_t i = 0; i < a->n; i++)
        if (!slice_equal(a->at[i], b->at[i])) return false;
    return true;
}

bool subscription_is_same(struct slice subscription, struct slice other)
{
    struct string_array topics, others;
    struct arena a;
    arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
    bool is_same = read_topics(subscription, &a, &topics) && read_topics(other, &a, &others) &&
                   is_same_set(&topics, &others);
    arena_close(&a);
    return is_same;
}

struct string_array subscription_in_order(struct string_array names)
{
    uint32_t kept = 0;
    if (names.n == 0) return (struct string_array){ .at = names.at };
    qsort(names.at, names.n, sizeof *names.at, order_slices);
    for (uint32_t i = 1; i < names.n; i++)
        if (!slice_equal(names.at[kept], names.at[i])) names.at[++kept] = names.at[i];
    names.n = kept + 1;
    return names;
}
