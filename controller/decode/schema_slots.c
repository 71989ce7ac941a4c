#include "controller/decode/schema_slots.h"

#include <stdio.h>

#include "common/base/assert.h"

struct schema_slot *schema_slots_find(const struct schema_slots *s, const char *key)
{
    struct schema_slot *slot;
    HASH_FIND_STR(s->by_key, key, slot);
    return slot;
}

uint32_t schema_slots_used(const struct schema_slots *s)
{
    return HASH_COUNT(s->by_key);
}

/* A linear congruential generator, whose high bits are the better ones. */
static uint32_t next_random(struct schema_slots *s)
{
    s->random = s->random * 1664525 + 1013904223;
    return s->random >> 16;
}

uint32_t schema_slots_vacate(struct schema_slots *s)
{
    ASSERT(s->capacity > 0);
    if (s->empty != NULL) return s->empty->number;
    if (s->by_number.n < s->capacity) {
        s->empty = calloc(1, sizeof *s->empty);
        ASSERT(s->empty != NULL);
        s->empty->number = (uint32_t)s->by_number.n;
        ARRAY_APPEND(&s->by_number, s->empty);
    } else {
        s->empty = s->by_number.at[next_random(s) % s->by_number.n];
        HASH_DEL(s->by_key, s->empty);
    }
    return s->empty->number;
}

struct schema_slot *schema_slots_fill(struct schema_slots *s, const char *key,
                                      enum data_format format)
{
    schema_slots_vacate(s);
    struct schema_slot *slot = s->empty;
    s->empty = NULL;
    slot->format = format;
    snprintf(slot->key, sizeof slot->key, "%s", key);
    HASH_ADD_STR(s->by_key, key, slot);
    return slot;
}

void schema_slots_clear(struct schema_slots *s)
{
    HASH_CLEAR(hh, s->by_key);
    for (size_t i = 0; i < s->by_number.n; i++) free(s->by_number.at[i]);
    ARRAY_FREE(&s->by_number);
    s->empty = NULL;
}
